//! Stores chunks: from blocks to durable packs and published segments.
//!
//! Each worker gathers its own blocks (`blocks`). All workers share one open pack of each kind (`packs`), which
//! leaves few half-filled packs. A full pack is stored in the background. Once it is durable, its rows go
//! into the next segment. Segments are published after a set number of chunks or a set time; `unpublished`
//! saves the packs in between if the backup is killed.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::backup::error::BackupError;
use crate::backup::packs::{FinishedPack, OpenPack, PackPart, in_memory_target_bytes};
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
use crate::store::scheme::Scheme;
use crate::store::window::TransferWindow;
use crate::sys::parallel::lock;

/// The packs that may always be filled or stored at once. A remote store gets more if its line has room.
const UPLOADS_MIN: usize = 3;
/// The longest time between two checks for a failed upload or an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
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
    is_bucket: bool,
    window: Arc<TransferWindow>,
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
        let client = repository.repository().client();
        let max_bytes = if client.is_remote() { MemoryBudget::current().upload_bytes() } else { 0 };
        Self {
            repository,
            session,
            clock,
            chunker,
            level,
            claimed: SessionChunks::default(),
            folders: PackFolders::new(client, || repository.index().packs().len()),
            is_bucket: client.servers().iter().any(|(location, _)| Scheme::of(location).is_bucket()),
            window: TransferWindow::new(UPLOADS_MIN, limits::PACK_TARGET_BYTES as u64, max_bytes as u64),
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
            None => open.insert(self.open_pack(kind)?),
        };
        let part = pack.push(frame);
        let full = open.take_if(|pack| pack.is_full());
        drop(open);
        self.write(part, buffer)?;
        full.map_or(Ok(()), |pack| self.write(pack.close(&mut Vec::new()), buffer))
    }

    /// Waits until the window has room for another pack, and begins it.
    fn open_pack(&self, kind: ChunkKind) -> Result<OpenPack, BackupError> {
        let repository = self.repository.repository();
        let bytes = in_memory_target_bytes(self.is_bucket, self.repository.index().pack_row_count());
        if repository.client().is_remote() {
            self.window.set_request_bytes(bytes as u64);
        }
        loop {
            let has_room = self.window.wait_for_room(self.window.request_bytes(), POLL_INTERVAL);
            // Only the wait for an upload itself gives up on a store that hangs.
            let must_drain = !has_room && repository.client().is_interrupted();
            self.wait_for_uploads(if must_drain { 0 } else { usize::MAX })?;
            if has_room {
                return OpenPack::create(repository, kind, &self.folders, bytes);
            }
        }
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
        // The last block may take a pack a little beyond its target.
        let transfer = self.window.begin(row.sealed_len.min(self.window.request_bytes()));
        let pending =
            draft.create_in_background(self.repository.repository().client(), row.sealed_len, Some(transfer));
        let pending = pending.map_err(|source| BackupError::Pack { pack: row.name, source })?;
        lock(&self.uploads).push_back(PackUpload { pending, pack: row, directory });
        self.wait_for_uploads(usize::MAX)?;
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
        self.collect(&self.sidecars, 2 * max_pending.min(self.window.width()))
    }

    /// Takes the finished writes from `queue`, and waits for more while it is longer than `max_pending`.
    fn collect(&self, queue: &Mutex<VecDeque<PackUpload>>, max_pending: usize) -> Result<(), BackupError> {
        loop {
            let upload = {
                let mut uploads = lock(queue);
                let done = uploads.iter_mut().position(|upload| upload.pending.is_done());
                done.or((uploads.len() > max_pending).then_some(0)).and_then(|at| uploads.remove(at))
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
        let pending_count = lock(&self.uploads).len();
        for max_pending in (0..pending_count.max(1)).rev() {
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
