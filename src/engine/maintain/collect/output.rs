//! Puts the blocks that `prune` and `repair` have made into packs, uploads these, and publishes them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::segments;
use crate::pack::directory::PackDirectory;
use crate::pack::folders::PackFolders;
use crate::pack::grouping::PackGrouping;
use crate::pack::reader::{PackReader, pack_key};
use crate::pack::writer::PackWriter;
use crate::repo::objects::copies::slice;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::read::{IndexedRepository, ReadError, pack_error};
use crate::store::client::PendingCreate;
use crate::store::key::ObjectKey;
use crate::sys::parallel::{self, lock};

/// Concurrent uploads to a remote store; each holds a whole pack in memory.
const UPLOADS_MAX: usize = 2;
/// A new pack takes at most this fraction of the repository. Small repositories get smaller packs, which
/// need less memory now and less rewriting next time.
const PACK_SIZE_DIVISOR: u64 = 256;
const PACK_MIN_BYTES: u64 = 4 << 20;

/// Only blocks of the same class share a pack.
type PackClass = (ChunkKind, PackGrouping);

/// Collects blocks from all workers into packs, and uploads them.
pub(super) struct PackOutput<'a> {
    indexed: &'a IndexedRepository,
    reads_back: bool,
    pack_bytes: usize,
    folders: PackFolders,
    unpublished: Mutex<PendingPacks>,
}

#[derive(Default)]
struct PendingPacks {
    open_packs: BTreeMap<PackClass, PackWriter>,
    /// Uploads in progress, each with the index rows that are added once it has succeeded.
    uploads: VecDeque<(PendingCreate, PackRow, PackDirectory)>,
    rows: SegmentRows,
    written: Vec<PackName>,
}

impl PendingPacks {
    /// Waits until at most `max_pending` uploads are in progress.
    fn wait_for_uploads(&mut self, max_pending: usize) -> Result<(), CollectError> {
        while self.uploads.len() > max_pending
            && let Some((upload, pack, directory)) = self.uploads.pop_front()
        {
            upload.wait()?;
            self.written.push(pack.name);
            self.rows.add_pack(pack, &directory);
        }
        Ok(())
    }
}

impl Drop for PendingPacks {
    /// After a failure, no upload may outlive the run. The next run deletes its pack.
    fn drop(&mut self) {
        self.uploads.drain(..).for_each(|(upload, ..)| drop(upload.wait()));
    }
}

impl<'a> PackOutput<'a> {
    pub(crate) fn new(survey: &'a IndexAndPacks) -> Self {
        let pack_bytes = (survey.stored_packs.values().sum::<u64>() / PACK_SIZE_DIVISOR).max(PACK_MIN_BYTES);
        let pack_bytes = pack_bytes.min(MemoryBudget::current().pack_bytes() as u64) as usize;
        let folders = PackFolders::new(survey.indexed.repository().client(), || survey.stored_packs.len());
        Self {
            indexed: &survey.indexed,
            reads_back: false,
            pack_bytes,
            folders,
            unpublished: Mutex::default(),
        }
    }

    /// Like [`Self::new`], but publishes a pack only after reading it back from the store and verifying every chunk.
    pub(crate) fn with_read_back(survey: &'a IndexAndPacks) -> Self {
        Self { reads_back: true, ..Self::new(survey) }
    }

    pub(crate) fn push(
        &self,
        class: PackClass,
        frame: &[u8],
        chunks: Vec<(ChunkId, u32)>,
    ) -> Result<(), CollectError> {
        let mut state = lock(&self.unpublished);
        let pack = state.open_packs.entry(class).or_insert_with(|| PackWriter::create(class.0));
        pack.push(frame, chunks.iter().map(|(_, len)| len).sum(), chunks);
        if pack.is_full(self.pack_bytes) {
            self.upload(&mut state, class)?;
        }
        if state.rows.chunks.len() >= MemoryBudget::current().segment_chunks() {
            self.publish(&mut state)
        } else {
            Ok(())
        }
    }

    fn upload(&self, state: &mut PendingPacks, (kind, grouping): PackClass) -> Result<(), CollectError> {
        let Some(pack) = state.open_packs.remove(&(kind, grouping)) else { return Ok(()) };
        let (client, keyring) = (self.indexed.repository().client(), self.indexed.repository().keyring());
        let sealed = pack.finish(keyring.pack_recipient(kind)).map_err(CollectError::Seal)?;
        let row = PackRow {
            name: grouping.encode_in_name(self.folders.place(sealed.name)),
            kind,
            sealed_len: sealed.body.len() as u64,
        };
        self.indexed.expect_own_pack(row.name);
        state.wait_for_uploads(client.concurrency(UPLOADS_MAX) - 1)?;
        let upload = client.create_in_background(ObjectKey::new(pack_key(&row.name))?, sealed.body);
        state.uploads.push_back((upload, row, sealed.directory));
        Ok(())
    }

    fn publish(&self, state: &mut PendingPacks) -> Result<(), CollectError> {
        let mut rows = std::mem::take(&mut state.rows);
        if rows.packs.is_empty() {
            return Ok(());
        }
        if self.reads_back {
            parallel::try_map(UPLOADS_MAX, &rows.packs, |pack| self.read_back(pack))
                .map_err(CollectError::Repack)?;
        }
        segments::write(
            self.indexed.repository(),
            &mut rows,
            self.indexed.repository().keyring().certificate(),
            Vec::new(),
        )
    }

    fn read_back(&self, pack: &PackRow) -> Result<(), ReadError> {
        let fetch_error = |source| ReadError::Fetch { pack: pack.name, source };
        let key = ObjectKey::new(pack_key(&pack.name)).map_err(fetch_error)?;
        let body = self.indexed.fetch(&pack.name, 0..pack.sealed_len).map_err(fetch_error)?;
        let mut fetch = |range| slice(&key, &body, range);
        let reader = PackReader::open(self.indexed.identities(pack.kind)?, pack.sealed_len, fetch);
        let result = reader.and_then(|reader| {
            reader.verify_all_chunks(&mut fetch, |kind, id, chunk| self.indexed.verify(kind, id, chunk))
        });
        result.map(drop).map_err(|error| pack_error(pack.name, error))
    }

    /// Makes the next block begin a new pack.
    pub(crate) fn close_packs(&self) -> Result<(), CollectError> {
        let mut state = lock(&self.unpublished);
        while let Some(class) = state.open_packs.keys().next().copied() {
            self.upload(&mut state, class)?;
        }
        Ok(())
    }

    pub(crate) fn finish(&self) -> Result<Vec<PackName>, CollectError> {
        self.close_packs()?;
        let mut state = lock(&self.unpublished);
        state.wait_for_uploads(0)?;
        self.publish(&mut state)?;
        Ok(std::mem::take(&mut state.written))
    }
}
