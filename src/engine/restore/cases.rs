//! Detects name collisions on case-insensitive targets, such as memory cards, Windows shares and some Mac
//! disks, where a snapshot's `file` would silently replace its `File`.

use std::collections::HashSet;

use crate::repo::tree::Entry;
use crate::sys::dir::DirHandle;

/// The names in `entries` that collide with earlier ones because `dir` ignores case.
pub fn repeated(dir: &DirHandle, entries: &[Entry]) -> HashSet<Vec<u8>> {
    let mut met = HashSet::with_capacity(entries.len());
    let mut is_repeated = |entry: &&Entry| !met.insert(String::from_utf8_lossy(&entry.name).to_lowercase());
    let repeated: Vec<&Entry> = entries.iter().filter(&mut is_repeated).collect();
    if repeated.is_empty() || !ignores_case(dir, entries) {
        return HashSet::new();
    }
    repeated.into_iter().map(|entry| entry.name.clone()).collect()
}

/// True if `dir` ignores case, tested by looking up an existing entry with its case flipped.
fn ignores_case(dir: &DirHandle, entries: &[Entry]) -> bool {
    let has = |name: &[u8]| entries.binary_search_by(|entry| entry.name.as_slice().cmp(name)).is_ok();
    let answer = entries.iter().find_map(|entry| {
        let mut other = entry.name.clone();
        other.iter_mut().filter(|byte| byte.is_ascii_alphabetic()).for_each(|byte| *byte ^= 0x20);
        // Skip names whose flipped form is also in the snapshot: both may exist as separate entries.
        let stat = (!has(&other)).then(|| dir.stat_child(&entry.name).ok()).flatten()?;
        Some(dir.stat_child(&other).is_ok_and(|there| there.is_same_file(&stat)))
    });
    answer.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repo::tree::EntryKind;
    use crate::restore::tests::world::entry;

    #[test]
    fn names_that_differ_in_case_alone_are_one_only_where_the_target_takes_them_for_one() {
        let place = tempfile::tempdir().unwrap();
        std::fs::write(place.path().join("File"), "x").unwrap();
        let dir = DirHandle::open_root(place.path()).unwrap();
        let entries = ["File", "file", "other"].map(|name| entry(name, EntryKind::File));
        assert!(repeated(&dir, &entries).is_empty());
        // Another case that leads to the same file: as good as a directory that ignores it.
        std::fs::hard_link(place.path().join("File"), place.path().join("fILE")).unwrap();
        assert_eq!(repeated(&dir, &entries), HashSet::from([b"file".to_vec()]));
    }
}
