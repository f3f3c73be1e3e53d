//! Chooses the folder of a new pack, which is the first byte of its name.
//!
//! Every backup and restore lists the packs, and most remotes of rclone need a request for each folder. So there, packs
//! go into about as many folders as a bucket's listing would have pages. Readers need not know this.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::base::ids::PackName;
use crate::base::limits::{FEW_DATA_FOLDERS, FEW_FOLDERS_META};
use crate::pack::reader::is_meta_name;
use crate::store::client::Client;
use crate::store::scheme::Scheme;

const PACKS_PER_FOLDER: usize = 1000;

#[derive(Debug)]
pub(crate) struct PackFolders {
    /// The number of packs in the repository; `None` if all folders are used.
    pack_count: Option<AtomicUsize>,
}

impl PackFolders {
    pub(crate) fn new(client: &Client, pack_count: impl FnOnce() -> usize) -> Self {
        let has_remote = client.servers().iter().any(|(location, _)| Scheme::of(location) == Scheme::Rclone);
        Self { pack_count: has_remote.then(|| pack_count().into()) }
    }

    /// The random `name` of a new pack, moved to its folder.
    pub(crate) fn place(&self, mut name: PackName) -> PackName {
        let Some(pack_count) = &self.pack_count else { return name };
        let needed = pack_count.fetch_add(1, Ordering::Relaxed) / PACKS_PER_FOLDER + 1;
        let offset = usize::from(name.0[0]) % needed.min(FEW_DATA_FOLDERS.len());
        name.0[0] =
            if is_meta_name(&name) { FEW_FOLDERS_META } else { FEW_DATA_FOLDERS.start + offset as u8 };
        name
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_folders_grow_with_the_repository_and_keep_trees_apart_from_contents() {
        for (pack_count, data_folders) in [(None, 240), (Some(0), 1), (Some(2500), 3), (Some(1_000_000), 16)]
        {
            let folders = PackFolders { pack_count: pack_count.map(AtomicUsize::new) };
            let mut used = BTreeSet::new();
            for name in (0..=u8::MAX).map(|byte| PackName([byte; 16])) {
                let placed = folders.place(name);
                assert_eq!((is_meta_name(&placed), &placed.0[1..]), (is_meta_name(&name), &name.0[1..]));
                used.extend((!is_meta_name(&placed)).then_some(placed.0[0]));
            }
            assert_eq!(used.len(), data_folders);
        }
    }
}
