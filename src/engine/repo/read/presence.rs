//! Makes sure that a pack is in the store before a backup relies on it.
//!
//! The index alone does not prove that: a pack may be lost, and a suspended backup may publish packs that `prune` has
//! deleted. If listing all packs takes many requests, only the folders of the packs that the backup uses are listed,
//! until that has cost as many requests. A writer has no permission to stat a single pack.

use std::collections::HashMap;
use std::sync::{PoisonError, RwLock};

use crate::base::error_kind::chain;
use crate::base::ids::{ChunkId, PackName};
use crate::index::rows::PackRow;
use crate::repo::open::Repository;
use crate::repo::open::cache::{read_cache_file, write_cache_file};
use crate::repo::read::IndexedRepository;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;

/// The cache file with the number of pages in the last full listing, if it was large.
const FILE: &str = "pack-pages";
const OBJECTS_PER_PAGE: usize = 1000;
const LARGE_LISTING_PAGES: usize = 5;
/// A backup that needs a quarter of the folders will need them all.
const FOLDERS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct PackPresence {
    /// The packs initially in the index whose presence has not been checked yet. Sorted.
    unchecked: Vec<PackRow>,
    folders_left: usize,
    /// Packs that were found to be missing.
    missing: Vec<PackName>,
}

impl PackPresence {
    /// How many folders a backup should list before it lists all packs; `None` to list all packs at once.
    pub(in crate::repo) fn folders_worth_listing(repository: &Repository) -> Option<usize> {
        let pages: usize = read_cache_file(repository, FILE);
        (pages >= LARGE_LISTING_PAGES).then_some(pages.min(FOLDERS_MAX))
    }

    /// All packs that count as stored.
    pub(in crate::repo) fn list_all(repository: &Repository) -> Result<HashMap<PackName, u64>, StoreError> {
        let stored = repository.stored_packs(true)?;
        let pages = stored.len().div_ceil(OBJECTS_PER_PAGE);
        if pages.max(read_cache_file(repository, FILE)) >= LARGE_LISTING_PAGES {
            write_cache_file(repository, FILE, &pages);
        }
        Ok(stored)
    }

    fn is_checked(&self, pack: &PackName) -> bool {
        self.unchecked.binary_search_by_key(pack, |row| row.name).is_err()
    }

    /// Lists at least the folder of `pack`, and makes the index ignore the packs that are missing from it.
    fn check_pack(&mut self, indexed: &IndexedRepository, pack: &PackName) {
        if self.is_checked(pack) {
            return;
        }
        let (repository, lists_all) = (indexed.repository(), self.folders_left == 0);
        self.folders_left = self.folders_left.saturating_sub(1);
        let prefix = format!("{}{:02x}/", ObjectKind::Pack.prefix(), pack.0[0]);
        let stored = if lists_all { Self::list_all(repository) } else { repository.packs_in(&prefix, true) };
        let packs: Vec<PackRow> =
            self.unchecked.extract_if(.., |row| lists_all || row.name.0[0] == pack.0[0]).collect();
        match stored {
            Ok(stored) => self.missing.extend(indexed.index().exclude_missing(&packs, &stored)),
            Err(error) => {
                repository.monitor().warn(&format!(
                    "storing data again, because the packs cannot be listed: {}",
                    chain(&error)
                ));
                indexed.index().exclude_missing(&packs, &HashMap::new());
            }
        }
    }
}

impl IndexedRepository {
    /// With `folders`, the index has not been compared with the store.
    pub(in crate::repo) fn listing_on_demand(mut self, folders: Option<usize>) -> Self {
        let presence = |folders_left| PackPresence {
            unchecked: self.index().packs(),
            folders_left,
            missing: Vec::new(),
        };
        self.presence = folders.map(presence).map(RwLock::new);
        self
    }

    /// True if all packs were listed. Otherwise a backup must also check the chunks of unchanged files.
    pub(crate) fn knows_lost_packs(&self) -> bool {
        self.presence.is_none()
    }

    /// The packs that this key would rely on, and that [`Self::is_stored`] has found missing.
    pub(crate) fn missed_packs(&self) -> Vec<PackName> {
        let mut missing = self
            .presence
            .as_ref()
            .map(|presence| presence.read().unwrap_or_else(PoisonError::into_inner).missing.clone())
            .unwrap_or_default();
        if !missing.is_empty() {
            let trusted_packs = self.index().trusted_packs();
            missing.retain(|pack| trusted_packs.contains(pack));
        }
        missing
    }

    /// Whether a backup may refer to the chunk `id` without storing it.
    pub(crate) fn is_stored(&self, id: &ChunkId) -> bool {
        let Some(presence) = &self.presence else { return self.index().contains(id) };
        loop {
            // Take the lock before the look-up, or another thread might find the pack missing in between.
            let guard = presence.read().unwrap_or_else(PoisonError::into_inner);
            let Some(pack) = self.index().trusted_pack_of(id) else { return false };
            if guard.is_checked(&pack) {
                return true;
            }
            drop(guard);
            presence.write().unwrap_or_else(PoisonError::into_inner).check_pack(self, &pack);
        }
    }
}
