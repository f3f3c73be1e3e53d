//! Stores chunks: from blocks to durable packs and published segments.
//!
//! Each worker gathers its own blocks (`blocks`). All workers share one open pack of each kind (`packs`), which
//! leaves few half-filled packs. A full pack is stored in the background. Once it is durable, its rows go
//! into the next segment. Segments are published after a set number of chunks or a set time; `unpublished`
//! saves the packs in between if the backup is killed.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::backup::error::BackupError;
use crate::backup::packs::{FinishedPack, OpenPack, PackPart};
use crate::backup::unpublished::PackJournal;
use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, ChunkKind};
use crate::base::limits;
use crate::base::monitor::{Monitor, MonitorEvent, NullMonitor};
use crate::base::time::Clock;
use crate::chunker::Chunker;
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::index::session::SessionChunks;
use crate::pack::block::BlockFrame;
use crate::pack::directory::PackDirectory;
use crate::pack::folders::PackFolders;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::session::WriteSession;
use crate::store::client::PendingCreate;
use crate::sys::parallel::lock;

/// Maximum concurrent pack uploads. For a remote store, each pack is held in memory.
const UPLOADS_MAX: usize = 3;
/// Interval after which durable packs are published in a segment.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(30);

/// Totals of a backup, counted by all threads.
#[derive(Debug, Default)]
pub(crate) struct UploadCounts {
    pub new_chunks: AtomicU64,
    pub new_bytes: AtomicU64,
    pub stored_bytes: AtomicU64,
    /// The part of `stored_bytes` that the store has acknowledged.
    pub durable_bytes: AtomicU64,
    pub pack_count: AtomicU64,
}

/// The part of the pipeline that all workers share.
pub(crate) struct PackUploader<'a> {
    repository: &'a IndexedRepository,
    session: &'a WriteSession,
    clock: &'a dyn Clock,
    chunker: Chunker,
    pub(super) level: i32,
    /// The target size of the next data block, based on the compression ratio of the last one.
    pub(super) block_bytes: AtomicUsize,
    claimed: SessionChunks,
    folders: PackFolders,
    data_pack: Mutex<Option<OpenPack>>,
    meta_pack: Mutex<Option<OpenPack>>,
    uploads: Mutex<VecDeque<PackUpload>>,
    /// Stored packs that wait for their sidecars. They are no longer in memory, so they do not count as uploads.
    sidecars: Mutex<VecDeque<PackUpload>>,
    durable: Mutex<DurablePacks>,
    /// Rows of segments that could not be stored.
    unpublished: Mutex<Vec<SegmentRows>>,
    journal: PackJournal<'a>,
    pub counts: UploadCounts,
}

struct PackUpload {
    pending: PendingCreate,
    pack: PackRow,
    directory: PackDirectory,
}

/// Rows of durable packs that are not in a segment yet.
struct DurablePacks {
    rows: SegmentRows,
    last_published: Duration,
}

impl<'a> PackUploader<'a> {
    /// Creates the uploader for one session; `level` is the zstd level.
    pub(crate) fn new(
        repository: &'a IndexedRepository,
        session: &'a WriteSession,
        clock: &'a dyn Clock,
        chunker: Chunker,
        level: i32,
    ) -> Self {
        Self {
            repository,
            session,
            clock,
            chunker,
            level,
            claimed: SessionChunks::default(),
            folders: PackFolders::new(repository.repository().client(), || repository.index().packs().len()),
            block_bytes: AtomicUsize::new(limits::BLOCK_TARGET_BYTES),
            data_pack: Mutex::default(),
            meta_pack: Mutex::default(),
            uploads: Mutex::default(),
            sidecars: Mutex::default(),
            durable: Mutex::new(DurablePacks {
                rows: SegmentRows::default(),
                last_published: clock.elapsed(),
            }),
            unpublished: Mutex::default(),
            journal: PackJournal::new(repository.repository(), session),
            counts: UploadCounts::default(),
        }
    }

    pub(crate) fn chunker(&self) -> &Chunker {
        &self.chunker
    }

    /// True if a chunk is stored, or will be before the commit.
    pub(crate) fn has(&self, id: &ChunkId) -> bool {
        self.claimed.contains(id) || self.repository.is_stored(id)
    }

    pub(super) fn id_of(&self, kind: ChunkKind, plain: &[u8]) -> ChunkId {
        self.repository.id_of(kind, plain)
    }

    /// The current target size of a data block.
    pub(crate) fn block_bytes(&self) -> usize {
        self.block_bytes.load(Ordering::Relaxed)
    }

    /// True if the chunk `id` of `len` bytes is new; the caller must then store it.
    pub(super) fn claim(&self, id: &ChunkId, len: usize) -> bool {
        let is_new = !self.repository.is_stored(id) && self.claimed.claim(id);
        if is_new {
            self.counts.new_chunks.fetch_add(1, Ordering::Relaxed);
            self.counts.new_bytes.fetch_add(len as u64, Ordering::Relaxed);
        }
        is_new
    }

    /// Adds a block to the open pack; `buffer` is for encrypting it.
    pub(super) fn push_block(
        &self,
        kind: ChunkKind,
        frame: BlockFrame<'_>,
        buffer: &mut Vec<u8>,
    ) -> Result<(), BackupError> {
        let mut open = self.lock_pack(kind);
        let pack = match &mut *open {
            Some(pack) => pack,
            // This blocks the other workers too, which limits the number of packs in memory.
            None => {
                self.wait_for_uploads(UPLOADS_MAX - 1)?;
                open.insert(OpenPack::create(self.repository.repository(), kind, &self.folders)?)
            }
        };
        let part = pack.push(frame);
        let full = open.take_if(|pack| pack.is_full());
        drop(open);
        self.write(part, buffer)?;
        full.map_or(Ok(()), |pack| self.write(pack.close(&mut Vec::new()), buffer))
    }

    fn lock_pack(&self, kind: ChunkKind) -> MutexGuard<'_, Option<OpenPack>> {
        // A panicking worker ends the backup; its half-filled block is never used.
        match kind {
            ChunkKind::Data => self.data_pack.lock(),
            ChunkKind::Meta => self.meta_pack.lock(),
        }
        .unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes `part`, and stores its pack if that is complete now.
    fn write(&self, part: PackPart<'_>, buffer: &mut Vec<u8>) -> Result<(), BackupError> {
        let Some(FinishedPack { draft, row, directory }) = part.write(buffer)? else { return Ok(()) };
        self.counts.pack_count.fetch_add(1, Ordering::Relaxed);
        self.counts.stored_bytes.fetch_add(row.sealed_len, Ordering::Relaxed);
        self.journal.record(row, &directory);
        let pending = draft.create_in_background(self.repository.repository().client(), row.sealed_len);
        let pending = pending.map_err(|source| BackupError::Pack { pack: row.name, source })?;
        lock(&self.uploads).push_back(PackUpload { pending, pack: row, directory });
        self.wait_for_uploads(UPLOADS_MAX)?;
        self.publish_if_due()
    }

    fn durable(&self) -> MutexGuard<'_, DurablePacks> {
        self.durable.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no pack is being stored.
    pub(super) fn wait_until_idle(&self) -> Result<(), BackupError> {
        self.wait_for_uploads(0)
    }

    /// Waits until at most `max_pending` packs are being stored, and collects those that are finished.
    fn wait_for_uploads(&self, max_pending: usize) -> Result<(), BackupError> {
        self.collect(&self.uploads, max_pending)?;
        self.collect(&self.sidecars, 2 * max_pending)
    }

    /// Takes the finished writes from the front of `queue`, and waits for more while it is longer than `max_pending`.
    fn collect(&self, queue: &Mutex<VecDeque<PackUpload>>, max_pending: usize) -> Result<(), BackupError> {
        loop {
            let upload = {
                let mut uploads = lock(queue);
                let is_done = uploads.front_mut().is_some_and(|upload| upload.pending.is_done());
                if uploads.len() > max_pending || is_done { uploads.pop_front() } else { None }
            };
            let Some(PackUpload { pending, pack, directory }) = upload else { return Ok(()) };
            match pending.wait_for_object().map_err(|source| BackupError::Pack { pack: pack.name, source })? {
                Some(pending) => lock(&self.sidecars).push_back(PackUpload { pending, pack, directory }),
                None => {
                    self.counts.durable_bytes.fetch_add(pack.sealed_len, Ordering::Relaxed);
                    self.durable().rows.add_pack(pack, &directory);
                }
            }
        }
    }

    fn publish_if_due(&self) -> Result<(), BackupError> {
        let rows = {
            let mut durable = self.durable();
            let is_overdue = self.clock.elapsed().saturating_sub(durable.last_published) >= PUBLISH_INTERVAL;
            let is_full = durable.rows.chunks.len() >= MemoryBudget::current().backup_segment_chunks();
            if durable.rows.packs.is_empty() || !(is_overdue || is_full) {
                return Ok(());
            }
            durable.last_published = self.clock.elapsed();
            std::mem::take(&mut durable.rows)
        };
        self.publish(rows)
    }

    fn publish(&self, rows: SegmentRows) -> Result<(), BackupError> {
        if rows.packs.is_empty() { Ok(()) } else { self.publish_segment(rows, false) }
    }

    fn publish_segment(&self, mut rows: SegmentRows, is_last: bool) -> Result<(), BackupError> {
        let keyring = self.repository.repository().keyring();
        let publish = if is_last { WriteSession::publish_last } else { WriteSession::publish };
        let name = match publish(self.session, keyring, &mut rows) {
            Ok(name) => name,
            Err(error) => {
                self.unpublished.lock().unwrap_or_else(PoisonError::into_inner).push(rows);
                return Err(error.into());
            }
        };
        rows.packs.iter().for_each(|pack| self.journal.mark_published(&pack.name));
        // From here on the index knows these chunks, and the session can forget them.
        self.repository.index().add_segment(name, &mut rows);
        self.claimed.release(rows.chunks.iter().map(|chunk| &chunk.id));
        Ok(())
    }

    /// Publishes the durable packs after a failure, so that the next backup can reuse them. This may succeed
    /// even on a full disk, because unfinished packs are removed first. Errors are ignored, so that the
    /// original failure is the one reported.
    pub(crate) fn salvage(&self) {
        drop((self.lock_pack(ChunkKind::Data).take(), self.lock_pack(ChunkKind::Meta).take()));
        for upload in
            [&self.sidecars, &self.uploads].into_iter().flat_map(|queue| std::mem::take(&mut *lock(queue)))
        {
            if upload.pending.wait().is_ok() {
                self.durable().rows.add_pack(upload.pack, &upload.directory);
            }
        }
        let mut unpublished =
            std::mem::take(&mut *self.unpublished.lock().unwrap_or_else(PoisonError::into_inner));
        unpublished.push(std::mem::take(&mut self.durable().rows));
        for rows in unpublished {
            let _ = self.publish(rows);
        }
    }

    /// Makes everything durable and publishes it. Call it after every `BlockWriter` has been flushed.
    pub(crate) fn finish(&self) -> Result<(), BackupError> {
        self.finish_with_progress(&NullMonitor, AfterUpload::NoSnapshot)
    }

    /// Like `finish`, and reports upload progress to `monitor`.
    pub(crate) fn finish_with_progress(
        &self,
        monitor: &dyn Monitor,
        next: AfterUpload,
    ) -> Result<(), BackupError> {
        let kinds = [ChunkKind::Data, ChunkKind::Meta];
        let report = || {
            let open =
                kinds.iter().filter_map(|kind| self.lock_pack(*kind).as_ref().map(OpenPack::frame_bytes));
            let open_bytes: usize = open.sum();
            let total_bytes = self.counts.stored_bytes.load(Ordering::Relaxed) + open_bytes as u64;
            monitor.event(MonitorEvent::Uploaded {
                bytes: self.counts.durable_bytes.load(Ordering::Relaxed),
                total_bytes,
            });
        };
        for kind in kinds {
            report();
            let pack = self.lock_pack(kind).take();
            pack.map_or(Ok(()), |pack| self.write(pack.close(&mut Vec::new()), &mut Vec::new()))?;
        }
        for max_pending in (0..UPLOADS_MAX).rev() {
            report();
            self.wait_for_uploads(max_pending)?;
        }
        report();
        let rows = std::mem::take(&mut self.durable().rows);
        let has_stored = !rows.packs.is_empty() || !self.session.segments().names.is_empty();
        match next {
            AfterUpload::FirstSnapshot => self.publish_segment(rows, true),
            // A snapshot that has stored nothing equals an earlier one, so the extra request is skipped.
            AfterUpload::Snapshot if has_stored => self.publish_segment(rows, true),
            AfterUpload::Snapshot | AfterUpload::NoSnapshot => self.publish(rows),
        }
    }
}

/// What follows the last pack of a session.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AfterUpload {
    /// The first snapshot of these sources.
    FirstSnapshot,
    Snapshot,
    /// No snapshot, or one that the caller announces itself.
    NoSnapshot,
}
