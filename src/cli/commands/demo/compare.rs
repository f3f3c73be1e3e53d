//! Records and compares directory trees, so that the demo can verify restores independently.
//!
//! This module deliberately shares no code with backup and restore, so it catches what both overlook. It
//! compares file type, contents, permissions, owner, modification time to the nanosecond, symlink targets,
//! hard links, and whether large holes are preserved.

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::sys::meta::sparse;
use engine::text::escape;

/// Minimum hole size compared; smaller holes depend on the file system's block allocation.
const HOLE_MIN_BYTES: u64 = 1 << 20;

/// Every entry of a tree, by its path.
#[derive(Debug, Default)]
pub(crate) struct TreeListing {
    properties: BTreeMap<PathBuf, EntryProperties>,
    /// Bytes of all files, including holes.
    pub bytes: u64,
}

/// An entry's properties as name-value pairs.
type EntryProperties = Vec<(&'static str, String)>;

impl TreeListing {
    /// Records everything below `root`, or a single file. Omits the directory `root` itself, whose time
    /// changes with any new entry.
    pub(crate) fn of(root: &Path) -> io::Result<Self> {
        let mut listing = Self::default();
        // The first path seen for each inode, to detect hard links.
        let mut paths_by_inode: HashMap<(u64, u64), PathBuf> = HashMap::new();
        let mut pending = vec![root.to_owned()];
        while let Some(path) = pending.pop() {
            let metadata = fs::symlink_metadata(&path)?;
            if metadata.is_dir() {
                let children = fs::read_dir(&path)?.map(|entry| Ok(entry?.path()));
                let mut children: Vec<PathBuf> = children.collect::<io::Result<_>>()?;
                // Sort (in reverse, for the stack) so that hard links are always visited in the same order.
                children.sort_by(|left, right| right.cmp(left));
                pending.append(&mut children);
                if path == root {
                    continue;
                }
            }
            let relative = path.strip_prefix(root).unwrap_or(&path).to_owned();
            let first_path =
                paths_by_inode.entry((metadata.dev(), metadata.ino())).or_insert_with(|| relative.clone());
            if metadata.is_file() && *first_path == relative {
                listing.bytes += metadata.len();
            }
            let mut properties = properties_of(&path, &metadata)?;
            properties.push(("hard links", first_path.display().to_string()));
            listing.properties.insert(relative, properties);
        }
        Ok(listing)
    }

    pub(crate) fn entry_count(&self) -> u64 {
        self.properties.len() as u64
    }

    /// The differences from `other`, one line per entry.
    pub(crate) fn differences(&self, other: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        for (path, properties) in &self.properties {
            match other.properties.get(path) {
                None => lines.push(format!("{} is missing", display_path(path))),
                Some(found) if found != properties => {
                    let differing =
                        properties.iter().filter(|fact| !found.contains(fact)).map(|(name, _)| *name);
                    let names: Vec<&str> = differing.collect();
                    lines.push(format!("{} differs in {}", display_path(path), names.join(", ")));
                }
                Some(_) => {}
            }
        }
        let added = other.properties.keys().filter(|path| !self.properties.contains_key(*path));
        lines.extend(added.map(|path| format!("{} should not be there", display_path(path))));
        lines
    }
}

fn display_path(path: &Path) -> String {
    if path.as_os_str().is_empty() { "the directory itself".into() } else { escape::path(path) }
}

fn properties_of(path: &Path, metadata: &Metadata) -> io::Result<EntryProperties> {
    let mut properties = vec![
        ("kind", format!("{:?}", metadata.file_type())),
        ("permissions", metadata.mode().to_string()),
        ("owner", format!("{}:{}", metadata.uid(), metadata.gid())),
    ];
    if metadata.is_symlink() {
        // Skip the time of symlinks: not every file system can set it.
        properties.push(("its link target", fs::read_link(path)?.display().to_string()));
    } else {
        properties.push(("time", format!("{}.{:09}", metadata.mtime(), metadata.mtime_nsec())));
    }
    if metadata.is_file() {
        let file = File::open(path)?;
        let has_holes = !sparse::holes(&file, metadata.len(), HOLE_MIN_BYTES, 1)?.is_empty();
        properties.push(("contents", blake3::Hasher::new().update_reader(&file)?.finalize().to_string()));
        properties.push(("holes", has_holes.to_string()));
    }
    Ok(properties)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::time::{Duration, SystemTime};

    use super::*;
    use crate::cli::commands::demo::sample;

    #[test]
    fn every_aspect_of_a_tree_is_compared() {
        let directory = tempfile::tempdir().unwrap();
        let tree = directory.path().join("tree");
        sample::create(&tree).unwrap();
        let before = TreeListing::of(&tree).unwrap();
        assert!(before.entry_count() > 200 && before.bytes > 4 << 20);
        assert_eq!(before.differences(&TreeListing::of(&tree).unwrap()), Vec::<String>::new());
        let touch = |name: &str| {
            let file = File::options().write(true).open(tree.join(name)).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_nanos(1)).unwrap();
        };
        touch(sample::PHOTO_FILE);
        fs::set_permissions(tree.join(sample::EXECUTABLE_FILE), fs::Permissions::from_mode(0o700)).unwrap();
        fs::remove_file(tree.join(sample::EMPTY)).unwrap();
        fs::remove_file(tree.join(sample::LINK)).unwrap();
        std::os::unix::fs::symlink("elsewhere", tree.join(sample::LINK)).unwrap();
        let differences = before.differences(&TreeListing::of(&tree).unwrap()).join("\n");
        for line in [
            format!("{} differs in time", sample::PHOTO_FILE),
            format!("{} differs in permissions", sample::EXECUTABLE_FILE),
            format!("{} is missing", sample::EMPTY),
            format!("{} differs in its link target", sample::LINK),
        ] {
            assert!(differences.contains(&line), "{line}\n{differences}");
        }
    }

    #[test]
    fn a_flipped_bit_and_a_filled_hole_are_seen_though_size_and_time_are_the_same() {
        let directory = tempfile::tempdir().unwrap();
        let (left, right) = (directory.path().join("left"), directory.path().join("right"));
        for path in [&left, &right] {
            fs::write(path, vec![0; 3 << 20]).unwrap();
            File::open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
        let whole = TreeListing::of(&left).unwrap();
        assert!(whole.differences(&TreeListing::of(&right).unwrap()).is_empty());
        let sparse = File::create(&right).unwrap();
        sparse.set_len(3 << 20).unwrap();
        sparse.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let lines = whole.differences(&TreeListing::of(&right).unwrap());
        assert_eq!(lines, ["the directory itself differs in holes"]);
        std::os::unix::fs::FileExt::write_all_at(&sparse, &[1], 5000).unwrap();
        sparse.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let lines = whole.differences(&TreeListing::of(&right).unwrap());
        assert_eq!(lines, ["the directory itself differs in contents, holes"]);
    }
}
