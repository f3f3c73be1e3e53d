//! File trees for tests: generated contents, and a description of everything that a restore must preserve. The unit
//! tests in `src/` use them too.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// Everything about the entries below `root` that a restore must preserve, by relative path.
pub fn tree(root: &Path) -> BTreeMap<OsString, String> {
    let mut found = BTreeMap::new();
    let mut names: BTreeMap<(u64, u64), OsString> = BTreeMap::new();
    let mut open = vec![root.to_owned()];
    while let Some(dir) = open.pop() {
        let mut children: Vec<PathBuf> =
            fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().path()).collect();
        children.sort();
        for path in children {
            let stat = fs::symlink_metadata(&path).unwrap();
            let name = path.strip_prefix(root).unwrap().as_os_str().to_owned();
            let kind = stat.file_type();
            let content = if kind.is_file() {
                let first = names.entry((stat.dev(), stat.ino())).or_insert_with(|| name.clone()).clone();
                format!("{} {} {first:?}", blake3::hash(&fs::read(&path).unwrap()), stat.len())
            } else if kind.is_symlink() {
                format!("{:?}", fs::read_link(&path).unwrap())
            } else if kind.is_dir() {
                open.push(path.clone());
                String::new()
            } else {
                format!("{} {} {}", kind.is_fifo(), kind.is_socket(), stat.rdev())
            };
            let facts = format!(
                "{:o} {}:{} {}.{:09} {content}",
                stat.mode(),
                stat.uid(),
                stat.gid(),
                stat.mtime(),
                stat.mtime_nsec()
            );
            found.insert(name, facts);
        }
    }
    found
}

/// `len` bytes that do not compress and are the same each time.
pub fn noise(len: usize, seed: u64) -> Vec<u8> {
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
