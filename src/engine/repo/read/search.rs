//! Searches for a chunk before declaring it lost: tries all its locations, lists the segments again, tries
//! packs of the wrong length, and reads the directories of packs that no segment describes.

use std::collections::{HashMap, HashSet};
use std::sync::PoisonError;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::index::cache::missing_packs;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::segment::SegmentRows;
use crate::pack::directory::PackDirectory;
use crate::pack::reader::is_meta_name;
use crate::repo::read::{IndexedRepository, ReadError, pack_row};
use crate::store::error::StoreError;
use crate::sys::parallel;
use crate::text::format;

/// Number of pack directories read concurrently.
const READ_CONCURRENCY: usize = 8;

impl IndexedRepository {
    /// Reads the chunk from any location other than `bad_location`.
    pub(super) fn read_elsewhere(
        &self,
        kind: ChunkKind,
        id: &ChunkId,
        bad_location: &ChunkLocation,
        is_pack_missing: bool,
    ) -> Result<Option<Bytes>, ReadError> {
        self.complete_index()?;
        let mut tried = HashSet::from([*bad_location]);
        let mut found = self.read_untried(kind, id, &mut tried)?;
        if is_pack_missing {
            // Its other chunks are then sought elsewhere first.
            self.index().mark_suspect([bad_location.pack]);
        }
        if found.is_none() && is_pack_missing {
            self.follow_prune(bad_location.pack)?;
            found = self.read_untried(kind, id, &mut tried)?;
        }
        if found.is_none() {
            self.index_unindexed_packs()?;
            found = self.read_untried(kind, id, &mut tried)?;
        }
        Ok(found)
    }

    /// Reads the chunk from the first intact location in the index that is not in `tried`.
    fn read_untried(
        &self,
        kind: ChunkKind,
        id: &ChunkId,
        tried: &mut HashSet<ChunkLocation>,
    ) -> Result<Option<Bytes>, ReadError> {
        let locations = self.index().locations(id)?.into_iter();
        let untried = locations.filter(|location| location.kind == kind && tried.insert(*location));
        let mut reads = untried.map(|location| self.read_at(id, &location));
        reads.find(|read| read.as_ref().err().is_none_or(ReadError::is_store_failure)).transpose()
    }

    /// Refreshes the index, once for each missing pack: `prune` publishes the new packs before it deletes the old ones.
    fn follow_prune(&self, missing: PackName) -> Result<(), ReadError> {
        let mut followed = parallel::lock(&self.followed_packs);
        if !followed.contains(&missing) {
            self.index().refresh()?;
            followed.insert(missing);
        }
        Ok(())
    }

    /// False if the pack's directory shows that the chunk is not at `location`, so only the index is wrong.
    pub(super) fn is_at_location(&self, id: &ChunkId, location: &ChunkLocation) -> bool {
        let Ok(directory) = self.pack_directory(&pack_row(location)) else { return true };
        let block = directory.blocks.iter().find(|block| block.offset == location.block_offset);
        let mut offset = 0;
        block.is_some_and(|block| {
            block.chunks.iter().any(|(held, len)| {
                let is_match = (held, offset, *len) == (id, location.offset, location.len);
                offset += len;
                is_match
            })
        })
    }

    /// Announces a pack that this run writes, so that a search does not take it for one that the index has lost.
    pub(crate) fn expect_own_pack(&self, name: PackName) {
        parallel::lock(&self.own_packs).insert(name);
    }

    /// Adds unindexed packs, and those of the wrong length, to the index. This is slow, so it runs only once.
    pub(crate) fn index_unindexed_packs(&self) -> Result<(), ReadError> {
        let mut is_done = self.has_searched_packs.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_done {
            return Ok(());
        }
        if !self.complete_index()? {
            self.index().refresh()?;
        }
        let packs = self.index().packs();
        let indexed_names: HashSet<PackName> = packs.iter().map(|pack| pack.name).collect();
        let stored = self.repository().stored_packs(false).map_err(ReadError::List)?;
        // A pack of the wrong length still decrypts up to the change, and a replica may have it whole.
        let mut missing: HashSet<PackName> = missing_packs(&packs, &stored).into_iter().collect();
        let recoverable = self.packs_with_full_sidecar(&packs, &missing);
        missing.retain(|name| stored.contains_key(name) || recoverable.contains(name));
        self.index().readmit(&missing);
        let mut unindexed: Vec<(PackName, u64)> =
            stored.into_iter().filter(|(name, _)| !indexed_names.contains(name)).collect();
        unindexed.retain(|(name, _)| !parallel::lock(&self.own_packs).contains(name));
        unindexed.sort_unstable();
        let directories =
            parallel::try_map(READ_CONCURRENCY, &unindexed, |(name, size)| self.directory_of(*name, *size))?;
        let directories: Vec<(PackRow, PackDirectory)> = directories.into_iter().flatten().collect();
        if !directories.is_empty() {
            let mut rows = SegmentRows::default();
            directories.iter().for_each(|(pack, directory)| rows.add_pack(*pack, directory));
            self.index().add_undescribed(&mut rows);
            self.repository().monitor().warn(&format!(
                "the index in the repository lacks {}, which a search of the store found; run `lifeboat \
                 repair`",
                format::pluralize(directories.len() as u64, "pack", "packs")
            ));
        }
        *is_done = true;
        Ok(())
    }

    /// The packs in `missing` whose sidecar is large enough to be a full copy.
    fn packs_with_full_sidecar(&self, packs: &[PackRow], missing: &HashSet<PackName>) -> HashSet<PackName> {
        let sizes = if missing.is_empty() { HashMap::new() } else { self.repository().pack_sidecar_sizes() };
        let has_full_sidecar =
            |pack: &&PackRow| missing.contains(&pack.name) && sizes.get(&pack.name) > Some(&pack.sealed_len);
        packs.iter().filter(has_full_sidecar).map(|pack| pack.name).collect()
    }

    /// A pack's own directory; `None` if it is damaged, cold, or not readable with this key slot.
    fn directory_of(
        &self,
        name: PackName,
        sealed_len: u64,
    ) -> Result<Option<(PackRow, PackDirectory)>, ReadError> {
        // The name suggests the pack's kind, but try the other kind's key as well.
        let (likely_kind, other_kind) = if is_meta_name(&name) {
            (ChunkKind::Meta, ChunkKind::Data)
        } else {
            (ChunkKind::Data, ChunkKind::Meta)
        };
        for kind in [likely_kind, other_kind] {
            let row = PackRow { name, kind, sealed_len };
            match self.pack_directory(&row) {
                Ok(directory) if directory.kind == kind => return Ok(Some((row, directory))),
                Ok(_) | Err(ReadError::Key(_) | ReadError::Fetch { source: StoreError::Cold { .. }, .. }) => {
                }
                Err(error) if error.kind() == ErrorKind::Damage => {
                    let from_better_copy = self.read_better_copy(&row, |reader, fetch| {
                        reader.read_directory(&mut |range| fetch(range)).ok()
                    });
                    if let Some(directory) = from_better_copy.filter(|directory| directory.kind == kind) {
                        return Ok(Some((row, directory)));
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}
