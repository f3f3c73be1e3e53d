//! Detects names that a file system treats as equal.
//!
//! USB drives and Windows shares ignore case, Mac disks also Unicode normalisation, and ext4 may ignore case in single
//! directories. Each has its own folding tables, so nothing is predicted: a name is an alias if the directory finds it
//! but does not list it.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use crate::sys::dir::{DirHandle, DirName};

/// A name that leads to an entry which is spelled differently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NameAlias {
    pub requested: Vec<u8>,
    /// The entry's name in the directory; `None` if the file system does not reveal which it is.
    pub listed: Option<Vec<u8>>,
}

/// The aliases among the requested names. `listed` is everything in `dir`, sorted.
pub(crate) fn aliases<'a>(
    dir: &DirHandle,
    listed: &[DirName],
    requested: impl Iterator<Item = &'a [u8]>,
) -> Vec<NameAlias> {
    let is_listed = |name: &[u8]| listed.binary_search_by(|one| one.name.as_slice().cmp(name)).is_ok();
    let unlisted = requested.filter(|name| !listed.is_empty() && !is_listed(name));
    let resolved_names: Vec<(&[u8], u64)> =
        unlisted.filter_map(|name| Some((name, dir.stat_child(name).ok()?.ino))).collect();
    if resolved_names.is_empty() {
        return Vec::new();
    }
    let (mut by_folded_name, mut by_inode) = (HashMap::new(), HashMap::new());
    for entry in listed {
        // A key that matches two entries identifies neither.
        by_folded_name.entry(fold_case(&entry.name)).and_modify(|known| *known = None).or_insert(Some(entry));
        by_inode.entry(entry.ino).and_modify(|known| *known = None).or_insert(Some(entry));
    }
    let identify = |(requested, ino): (&[u8], u64)| {
        // The case-folded name is tried first, because FUSE may give each spelling an inode number of its own.
        let entry = by_folded_name.get(&fold_case(requested)).copied().flatten();
        let entry = entry.or_else(|| by_inode.get(&ino).copied().flatten());
        NameAlias { requested: requested.to_vec(), listed: entry.map(|one| one.name.clone()) }
    };
    resolved_names.into_iter().map(identify).collect()
}

/// Whether any two of `names` differ in their case alone.
pub(crate) fn have_case_collision<'a>(mut names: impl Iterator<Item = &'a [u8]>) -> bool {
    // Hashes take a fifth of the memory. A hash collision only costs the caller an extra check.
    let (mut seen, hasher) = (HashSet::new(), RandomState::new());
    names.any(|name| !seen.insert(hasher.hash_one(fold_case(name))))
}

fn fold_case(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_uppercase()
}
