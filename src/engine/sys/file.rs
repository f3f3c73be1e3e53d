//! Our own files: state, caches, keys. Written completely or not at all, and readable only by the owner.
//!
//! For the user's data see `dir` and `target`.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::ops::Deref;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use memmap2::{Mmap, UncheckedAdvice};
use serde::{Serialize, de::DeserializeOwned};

use crate::base::text_decode;
use crate::sys::capabilities;
use crate::sys::error::{SysError, SysResult, show_path};

/// The largest file that is kept in memory if it cannot be copied.
const MEMORY_MAX_BYTES: u64 = 512 << 20;

/// Whether `file` is a regular one that begins with the given bytes.
pub(crate) fn begins_with(file: &Path, magic: &[u8]) -> bool {
    let mut prefix = vec![0; magic.len()];
    // Opening a pipe would wait for a writer.
    file.is_file()
        && File::open(file).and_then(|mut file| file.read_exact(&mut prefix)).is_ok()
        && prefix == magic
}

/// Replaces `path` with these bytes (mode 0600). A crash leaves either the old or the new file.
pub fn atomic_write(path: &Path, bytes: &[u8]) -> SysResult<()> {
    atomic_write_with(path, |file| file.write_all(bytes))
}

/// Like [`atomic_write`], with contents that `fill` writes piece by piece. If it fails, `path` is unchanged.
pub fn atomic_write_with(path: &Path, fill: impl FnOnce(&mut File) -> io::Result<()>) -> SysResult<()> {
    atomic_replace(path, |file| fill(file).and_then(|()| capabilities::sync_file(file)))?;
    sync_dir(parent_of(path))
}

/// Replaces a file without syncing. Only for files that can be recreated after a power cut.
pub(crate) fn atomic_replace(path: &Path, fill: impl FnOnce(&mut File) -> io::Result<()>) -> SysResult<()> {
    let (mut file, temp_path) = create_temp_file(path).map_err(|error| SysError::at("write", path, error))?;
    fill(&mut file).and_then(|()| fs::rename(&temp_path, path)).map_err(|error| {
        // Best-effort clean-up; the original error is reported.
        let _ = fs::remove_file(&temp_path);
        SysError::at("write", path, error)
    })
}

/// Creates the file `path` (mode 0600), which must not exist. Removes it if the write fails.
pub fn create_private(path: &Path, bytes: &[u8]) -> SysResult<()> {
    let failed = |error| SysError::at("create", path, error);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).map_err(failed)?;
    if let Err(error) = file.write_all(bytes).and_then(|()| capabilities::sync_file(&file)) {
        // Best-effort clean-up of the file just created; the original error is reported.
        let _ = fs::remove_file(path);
        return Err(failed(error));
    }
    sync_dir(parent_of(path))
}

/// Makes renames, creations and removals in the directory `path` durable.
pub fn sync_dir(path: &Path) -> SysResult<()> {
    let synced = File::open(path).and_then(capabilities::sync_directory);
    synced.map_err(|error| SysError::at("sync the directory", path, error))
}

/// Makes everything written to the file system of `path` durable.
pub fn sync_file_system(path: &Path) -> SysResult<()> {
    File::open(path)
        .and_then(|file| Ok(rustix::fs::syncfs(file)?))
        .map_err(|error| SysError::at("sync the file system of", path, error))
}

/// The file name `STEM.EXTENSION`. If that is too long for a file system, a hash replaces the stem's end.
pub fn bounded_file_name(stem: &str, extension: &str) -> String {
    const NAME_MAX_BYTES: usize = 255;
    const STEM_PREFIX_BYTES: usize = 100;
    let full_name = format!("{stem}.{extension}");
    if full_name.len() <= NAME_MAX_BYTES {
        return full_name;
    }
    let stem_prefix: String = stem.chars().take_while(char::is_ascii).take(STEM_PREFIX_BYTES).collect();
    format!("{stem_prefix}+{}.{extension}", blake3::hash(stem.as_bytes()).to_hex())
}

fn parent_of(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) => Path::new("."),
        None => path,
    }
}

/// Creates a new file beside `path`, with a unique name.
fn create_temp_file(path: &Path) -> io::Result<(File, PathBuf)> {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    if path.file_name().is_none() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it has no file name"));
    }
    loop {
        let number = COUNTER.fetch_add(1, Ordering::Relaxed);
        // Not derived from the file's own name, which may already be 255 bytes long.
        let name = format!(".lifeboat-{}-{number}.tmp", std::process::id());
        let temp_path = parent_of(path).join(name);
        match OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temp_path) {
            Ok(file) => return Ok((file, temp_path)),
            // Left by a crashed process with the same pid.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
}

/// Creates the directory `path` and its parents, private to the owner. Existing directories, such as `/tmp`,
/// keep their mode. `path` must belong to us and not be world-writable, and no component may have been
/// planted by another user.
pub fn create_private_dir(path: &Path) -> SysResult<()> {
    let create = || {
        let mut prefix = PathBuf::new();
        let mut is_world_writable = false;
        for part in std::path::absolute(path)?.components() {
            prefix.push(part);
            is_world_writable = ensure_component(&prefix, is_world_writable)?;
        }
        if is_world_writable || fs::metadata(&prefix)?.uid() != rustix::process::geteuid().as_raw() {
            let text = if is_world_writable { "it is world-writable" } else { "it belongs to another user" };
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, text));
        }
        Ok(())
    };
    create().map_err(|error| SysError::at("use the private directory", path, error))
}

/// Creates one directory of a path if it is missing; returns whether it is world-writable. If its parent is
/// world-writable, it must belong to us or root.
fn ensure_component(prefix: &Path, is_world_writable: bool) -> io::Result<bool> {
    let metadata = match fs::symlink_metadata(prefix) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            match DirBuilder::new().mode(0o700).create(prefix) {
                Ok(()) => return Ok(false),
                // Another process has just created it.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => fs::symlink_metadata(prefix)?,
                Err(error) => return Err(error),
            }
        }
        found => found?,
    };
    if (is_world_writable || metadata.is_symlink()) && !is_trusted(metadata.uid()) {
        let text = format!("{} belongs to another user", show_path(prefix.as_os_str().as_encoded_bytes()));
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, text));
    }
    let metadata = if metadata.is_symlink() { fs::metadata(prefix)? } else { metadata };
    if !metadata.is_dir() {
        return Err(io::Error::from_raw_os_error(libc::ENOTDIR));
    }
    Ok(metadata.mode() & 0o002 != 0)
}

/// Whether files of the user `uid` are as trustworthy as our own.
fn is_trusted(uid: u32) -> bool {
    [0, rustix::process::geteuid().as_raw()].contains(&uid)
}

/// Opens one of our own files. It must be regular, owned by us or root, and not writable by others.
pub(crate) fn open_owned_file(path: &Path) -> SysResult<File> {
    open_trusted(path).map_err(|error| SysError::at("open", path, error))
}

fn open_trusted(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    if !is_trusted(metadata.uid()) || metadata.mode() & 0o022 != 0 {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "it is writable by another user"));
    }
    Ok(file)
}

/// The contents of `path`; an error if they exceed `max_bytes`, whatever length is reported.
pub fn read_bounded(path: &Path, max_bytes: u64) -> SysResult<Vec<u8>> {
    let read = || {
        let file = File::open(path)?;
        let expected_len = file.metadata()?.len().min(max_bytes);
        let mut bytes = Vec::with_capacity(usize::try_from(expected_len).unwrap_or(0).min(16 << 20));
        file.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > max_bytes {
            let text = format!("it is longer than {max_bytes} bytes");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
        }
        Ok(bytes)
    };
    read().map_err(|error| SysError::at("read", path, error))
}

/// The value in the JSON file `path`; `None` if the file is missing, damaged or too long.
pub fn read_json<T: DeserializeOwned>(path: &Path, max_bytes: u64) -> Option<T> {
    serde_json::from_slice(&read_bounded(path, max_bytes).ok()?).ok()
}

/// The values in those files of `dir` that [`read_json`] can read, in any order.
pub fn read_json_files<T: DeserializeOwned>(dir: &Path, max_bytes: u64) -> Vec<T> {
    let files = fs::read_dir(dir).into_iter().flatten().flatten();
    files.filter_map(|file| read_json(&file.path(), max_bytes)).collect()
}

/// Replaces `path` with `value` as JSON, and first creates its private directory.
pub fn write_json(path: &Path, value: &impl Serialize) -> SysResult<()> {
    create_private_dir(parent_of(path))?;
    atomic_write_with(path, |file| file.write_all(&serde_json::to_vec(value)?))
}

/// Reads a user-edited text file, normalising its encoding; see `base::text_decode`.
pub fn read_text(path: &Path, max_bytes: u64) -> SysResult<String> {
    let bytes = zeroize::Zeroizing::new(read_bounded(path, max_bytes)?);
    text_decode::text(&bytes)
        .map_err(|why| SysError::at("read", path, io::Error::new(io::ErrorKind::InvalidData, why)))
}

/// Certificates in PEM, however they were saved or pasted. Comments between them may be in any encoding.
pub fn read_pem(path: &Path, max_bytes: u64) -> SysResult<Vec<u8>> {
    let bytes = read_bounded(path, max_bytes)?;
    let unindent =
        |decoded: &[u8]| text_decode::strip_indentation(&String::from_utf8_lossy(decoded)).into_bytes();
    Ok(text_decode::bytes(&bytes).map(|plain| unindent(&plain)).unwrap_or(bytes))
}

/// The absolute form of `path`; unchanged if the working directory is unknown.
pub fn absolute(path: impl AsRef<Path>) -> PathBuf {
    std::path::absolute(&path).unwrap_or_else(|_| path.as_ref().to_owned())
}

/// Removes the file `path`. A missing file is not an error.
pub fn remove_if_present(path: &Path) -> SysResult<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(SysError::at("remove", path, error)),
        _ => Ok(()),
    }
}

/// A private copy of one of our files, mapped for reading; dereferences to its bytes.
///
/// The copy has no name, so nobody can truncate the mapped file, which would kill the process, or change its
/// contents after they were checked. If there is no space for a copy, the bytes are kept in memory.
#[derive(Debug)]
pub(crate) enum MappedFile {
    File(Mmap),
    Memory(Vec<u8>),
}

impl MappedFile {
    /// Copies and maps `path`; an error if it exceeds `max_bytes`, or [`open_owned_file`] refuses it.
    pub(crate) fn open(path: &Path, max_bytes: u64) -> SysResult<Self> {
        Self::map(path, max_bytes).map_err(|error| SysError::at("map", path, error))
    }

    fn map(path: &Path, max_bytes: u64) -> io::Result<Self> {
        let mut file = open_trusted(path)?;
        let len = file.metadata()?.len();
        if len > max_bytes {
            let text = format!("it is longer than {max_bytes} bytes");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
        }
        match unnamed_copy(&mut file, path) {
            // SAFETY: the bytes must not change while they are borrowed, nor may the file become shorter. It
            // was just created for the owner only, has no name any more, and its only handle ends here.
            Ok(copy) if len > 0 => return Ok(Self::File(unsafe { Mmap::map(&copy)? })),
            Ok(_) => return Ok(Self::Memory(Vec::new())),
            Err(_) if len <= MEMORY_MAX_BYTES => {}
            Err(error) => return Err(error),
        }
        let mut bytes = Vec::new();
        file.rewind()?;
        file.take(MEMORY_MAX_BYTES).read_to_end(&mut bytes)?;
        Ok(Self::Memory(bytes))
    }

    /// Releases the pages read so far; they are faulted in again on the next access.
    pub(crate) fn release(&self) {
        if let Self::File(map) = self {
            // SAFETY: the mapping is shared and read-only, so its bytes come from the copy again, unchanged.
            let _ = unsafe { map.unchecked_advise(UncheckedAdvice::DontNeed) };
        }
    }
}

/// Reads once, appending at most `max_bytes` to `buffer`. Returns the number of bytes read.
pub fn read_append(file: &File, buffer: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
    buffer.reserve(max_bytes);
    let spare_capacity = &mut buffer.spare_capacity_mut()[..max_bytes];
    let read_len = rustix::io::retry_on_intr(|| Ok(rustix::io::read(file, &mut *spare_capacity)?.0.len()))?;
    // SAFETY: the read has initialised that many bytes after the end.
    unsafe { buffer.set_len(buffer.len() + read_len) };
    Ok(read_len)
}

/// An unlinked copy of `file`, on the same file system as its `path`.
fn unnamed_copy(file: &mut File, path: &Path) -> io::Result<File> {
    let (_, temp_path) = create_temp_file(path)?;
    let copy = OpenOptions::new().read(true).write(true).open(&temp_path);
    fs::remove_file(&temp_path)?;
    let mut copy = copy?;
    // Shares the blocks if the file system supports that.
    io::copy(file, &mut copy)?;
    Ok(copy)
}

impl Deref for MappedFile {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            MappedFile::File(map) => map,
            MappedFile::Memory(bytes) => bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_write_replaces_the_whole_file_and_leaves_nothing_beside_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("n".repeat(255));
        for contents in [&b"first"[..], b"", b"second and longer"] {
            atomic_write(&path, contents).unwrap();
            assert_eq!(fs::read(&path).unwrap(), contents);
        }
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_write_that_fails_keeps_the_old_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        atomic_write(&path, b"old").unwrap();
        let failed = atomic_write_with(&path, |file| {
            file.write_all(b"half")?;
            Err(io::Error::from_raw_os_error(libc::ENOSPC))
        });
        assert!(failed.unwrap_err().io_kind() == io::ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn reading_stops_at_the_bound_even_where_the_length_is_a_lie() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        fs::write(&path, [1; 100]).unwrap();
        assert_eq!(read_bounded(&path, 100).unwrap().len(), 100);
        assert!(read_bounded(&path, 99).unwrap_err().io_kind() == io::ErrorKind::FileTooLarge);
        assert!(read_bounded(Path::new("/dev/zero"), 1 << 20).is_err());
        assert!(read_bounded(&dir.path().join("none"), 9).unwrap_err().is_not_found());
    }

    #[test]
    fn private_directories_are_made_closed_and_one_that_was_there_keeps_its_mode() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a/b");
        let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o7777;
        create_private_dir(&path).unwrap();
        assert_eq!((mode(&path), mode(&dir.path().join("a"))), (0o700, 0o700));
        for wanted in [0o755, 0o775] {
            fs::set_permissions(&path, fs::Permissions::from_mode(wanted)).unwrap();
            create_private_dir(&path).unwrap();
            assert_eq!(mode(&path), wanted);
        }
        fs::set_permissions(&path, fs::Permissions::from_mode(0o1777)).unwrap();
        assert!(create_private_dir(&path).unwrap_err().is_denied());
        create_private_dir(&path.join("c")).unwrap();
        assert_eq!((mode(&path), mode(&path.join("c"))), (0o1777, 0o700));
    }

    #[test]
    #[ignore = "system"]
    fn nothing_that_another_user_put_in_the_way_is_followed() {
        if !rustix::process::geteuid().is_root() {
            return testutils::skip::skip("only root can make files of another user");
        }
        let dir = tempfile::tempdir().unwrap();
        let open = dir.path().join("open");
        let victim = dir.path().join("victim");
        [&open, &victim].iter().for_each(|path| fs::create_dir(path).unwrap());
        fs::set_permissions(&open, fs::Permissions::from_mode(0o1777)).unwrap();
        std::os::unix::fs::symlink(&victim, open.join("link")).unwrap();
        create_private_dir(&open.join("link/ours")).unwrap();
        std::os::unix::fs::lchown(open.join("link"), Some(1234), Some(1234)).unwrap();
        fs::create_dir(open.join("theirs")).unwrap();
        std::os::unix::fs::chown(open.join("theirs"), Some(1234), Some(1234)).unwrap();
        for path in ["link", "link/new", "theirs", "theirs/new"] {
            assert!(create_private_dir(&open.join(path)).unwrap_err().is_denied(), "{path}");
        }
        assert_eq!(fs::read_dir(&victim).unwrap().count(), 1);
    }

    #[test]
    fn a_file_that_is_cut_off_while_it_is_mapped_harms_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        atomic_write(&path, &[7; 100_000]).unwrap();
        let mapped = MappedFile::open(&path, 1 << 20).unwrap();
        File::create(&path).unwrap();
        assert!(mapped.iter().all(|byte| *byte == 7));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn files_are_mapped_unless_they_are_too_long_or_others_may_write_them() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        atomic_write(&path, b"bytes").unwrap();
        let mapped = MappedFile::open(&path, 5).unwrap();
        assert_eq!(&*mapped, b"bytes");
        atomic_write(&path, b"").unwrap();
        assert_eq!(&*mapped, b"bytes");
        assert_eq!(&*MappedFile::open(&path, 5).unwrap(), b"");
        atomic_write(&path, b"longer").unwrap();
        assert!(MappedFile::open(&path, 5).is_err());
        fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).unwrap();
        assert!(MappedFile::open(&path, 9).unwrap_err().is_denied());
        assert!(MappedFile::open(Path::new("/dev/zero"), 9).is_err());
    }
}
