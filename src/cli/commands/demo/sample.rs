//! The demo's data: created, changed and damaged the same way every time.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _, symlink};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Directories of small files, and the number of files in each.
const FOLDERS: [&str; 6] = ["letters", "accounts", "projects/boat", "projects/harbour", "notes", "Überfahrt"];
const FILES_PER_FOLDER: usize = 50;
const PHOTO_BYTES: usize = 6 << 20;
/// Bytes of the sparse file, nearly all of them a hole.
const DISK_BYTES: u64 = 64 << 20;

pub(crate) const PHOTO_FILE: &str = "photo.raw";
const SPARSE_FILE: &str = "disk.img";
/// An executable file.
pub(crate) const EXECUTABLE_FILE: &str = "tool.sh";
pub(crate) const EMPTY: &str = "empty";
pub(crate) const LINK: &str = "current";

const WORDS: [&str; 16] = [
    "anchor", "beacon", "compass", "deck", "ebb", "flood", "gale", "helm", "keel", "lantern", "mast", "oar",
    "pilot", "rudder", "sail", "tide",
];

/// `count` bytes that look random, and are always the same for the same `seed`.
fn pseudo_random_bytes(seed: &str, count: usize) -> Vec<u8> {
    let mut bytes = vec![0; count];
    blake3::Hasher::new().update(seed.as_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

/// Lines of words, which compress like text.
fn text(seed: &str) -> String {
    let length = pseudo_random_bytes(seed, 2).iter().fold(200, |sum, byte| sum + 12 * usize::from(*byte));
    let mut text = String::new();
    for (index, byte) in pseudo_random_bytes(seed, length).iter().enumerate() {
        text.push_str(WORDS[usize::from(byte % 16)]);
        text.push(if index % 12 == 11 { '\n' } else { ' ' });
    }
    text
}

fn set_mtime(path: &Path, days: u64) -> io::Result<()> {
    let time = Duration::new(1_600_000_000 + days * 86_400, 123_456_789);
    File::open(path)?.set_modified(SystemTime::UNIX_EPOCH + time)
}

/// Creates the data in `root`, which must not exist.
pub(crate) fn create(root: &Path) -> io::Result<()> {
    for (number, folder) in (0u64..).zip(FOLDERS) {
        let directory = root.join(folder);
        fs::create_dir_all(&directory)?;
        for file in 0..FILES_PER_FOLDER {
            let name = format!("{folder}/{}-{file:02}.txt", WORDS[file % WORDS.len()]);
            let path = root.join(&name);
            fs::write(&path, text(&name))?;
            set_mtime(&path, number * 100 + file as u64)?;
        }
        set_mtime(&directory, number)?;
    }
    fs::write(root.join(PHOTO_FILE), pseudo_random_bytes(PHOTO_FILE, PHOTO_BYTES))?;
    let disk = File::create_new(root.join(SPARSE_FILE))?;
    disk.set_len(DISK_BYTES)?;
    disk.write_all_at(text(SPARSE_FILE).as_bytes(), DISK_BYTES / 2)?;
    fs::write(root.join(EXECUTABLE_FILE), "#!/bin/sh\necho ahoy\n")?;
    fs::set_permissions(root.join(EXECUTABLE_FILE), fs::Permissions::from_mode(0o750))?;
    fs::write(root.join("secret"), "the cook can't cook\n")?;
    fs::set_permissions(root.join("secret"), fs::Permissions::from_mode(0o600))?;
    fs::write(root.join(EMPTY), "")?;
    fs::create_dir(root.join("nothing in it"))?;
    fs::hard_link(root.join("secret"), root.join("notes/the same secret"))?;
    symlink("projects/boat", root.join(LINK))?;
    symlink("nowhere at all", root.join("dangling"))?;
    [PHOTO_FILE, SPARSE_FILE, EXECUTABLE_FILE, EMPTY, "nothing in it", "notes", "projects", ""]
        .iter()
        .try_for_each(|name| set_mtime(&root.join(name), 900))
}

/// Changes the data as an hour of work would.
pub(crate) fn change(root: &Path) -> io::Result<()> {
    for file in 0..5 {
        let name = format!("letters/new-{file}.txt");
        fs::write(root.join(&name), text(&name))?;
    }
    let appended = root.join("accounts/anchor-00.txt");
    File::options().append(true).open(appended)?.write_all(b"one boat\n")?;
    fs::remove_file(root.join("notes/beacon-01.txt"))?;
    // Shows that chunks are still deduplicated after a rename and after bytes are inserted.
    fs::rename(root.join("projects/harbour"), root.join("projects/port"))?;
    let photo = root.join(PHOTO_FILE);
    let body = fs::read(&photo)?;
    fs::write(&photo, [b"exif".as_slice(), &body].concat())
}

/// Destroys data: deletes, overwrites and corrupts files.
pub(crate) fn damage_files(root: &Path) -> io::Result<()> {
    fs::remove_dir_all(root.join("letters"))?;
    for file in 0..FILES_PER_FOLDER / 2 {
        let path = root.join(format!("accounts/{}-{file:02}.txt", WORDS[file % WORDS.len()]));
        fs::write(path, pseudo_random_bytes("ransom", 4096))?;
    }
    fs::write(root.join("READ ME TO GET YOUR FILES BACK.txt"), "pay up\n")?;
    fs::remove_file(root.join(LINK))?;
    fs::set_permissions(root.join(EXECUTABLE_FILE), fs::Permissions::from_mode(0o777))?;
    File::options().write(true).open(root.join(SPARSE_FILE))?.set_len(DISK_BYTES / 3)?;
    corrupt(&root.join(PHOTO_FILE))
}

/// Flips bits in the middle and restores the time, so that neither size nor time reveals the change.
fn corrupt(path: &Path) -> io::Result<()> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let modified = file.metadata()?.modified()?;
    let middle = file.metadata()?.len() / 2;
    let mut byte = [0];
    file.seek(SeekFrom::Start(middle))?;
    file.read_exact(&mut byte)?;
    file.write_all_at(&[!byte[0]], middle)?;
    file.set_modified(modified)
}
