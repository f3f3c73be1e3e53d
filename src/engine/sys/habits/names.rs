//! Detects names that a file system treats as equal.
//!
//! USB drives and Windows shares ignore case, Mac disks also Unicode normalisation, and ext4 may ignore case in single
//! directories. Each has its own folding tables, so nothing is predicted: a name is an alias if the directory finds it
//! but does not list it.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use crate::sys::dir::{DirHandle, Name};

/// A name that leads to an entry which is spelled differently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alias {
    pub asked: Vec<u8>,
    /// The entry's name in the directory; `None` if the file system does not reveal which it is.
    pub listed: Option<Vec<u8>>,
}

/// The aliases among the requested names. `listed` is everything in `dir`, sorted.
pub fn aliases<'a>(dir: &DirHandle, listed: &[Name], asked: impl Iterator<Item = &'a [u8]>) -> Vec<Alias> {
    let is_listed = |name: &[u8]| listed.binary_search_by(|one| one.name.as_slice().cmp(name)).is_ok();
    let unlisted = asked.filter(|name| !listed.is_empty() && !is_listed(name));
    let found: Vec<(&[u8], u64)> =
        unlisted.filter_map(|name| Some((name, dir.stat_child(name).ok()?.ino))).collect();
    if found.is_empty() {
        return Vec::new();
    }
    let (mut by_letters, mut by_inode) = (HashMap::new(), HashMap::new());
    for one in listed {
        // A key that matches two entries identifies neither.
        by_letters.entry(without_case(&one.name)).and_modify(|known| *known = None).or_insert(Some(one));
        by_inode.entry(one.ino).and_modify(|known| *known = None).or_insert(Some(one));
    }
    let identify = |(asked, ino): (&[u8], u64)| {
        // The case-folded name is tried first, because FUSE may give each spelling an inode number of its own.
        let one = by_letters.get(&without_case(asked)).copied().flatten();
        let one = one.or_else(|| by_inode.get(&ino).copied().flatten());
        Alias { asked: asked.to_vec(), listed: one.map(|one| one.name.clone()) }
    };
    found.into_iter().map(identify).collect()
}

/// Whether any two of `names` differ in their case alone.
pub fn have_twins<'a>(mut names: impl Iterator<Item = &'a [u8]>) -> bool {
    // Hashes take a fifth of the memory. A hash collision only costs the caller an extra check.
    let (mut met, hasher) = (HashSet::new(), RandomState::new());
    names.any(|name| !met.insert(hasher.hash_one(without_case(name))))
}

fn without_case(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_uppercase()
}
