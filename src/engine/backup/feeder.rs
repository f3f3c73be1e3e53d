//! Feeds streams into the pipeline, for contents that do not come from the walk.
//!
//! A feeder has its own workers and stores one stream after another; a single stream keeps every CPU busy. If
//! a stream fails, no tree refers to the chunks stored so far, and the next backup reuses them.

use std::io::{self, Read};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crossbeam_channel::{Receiver, Sender, unbounded};

use crate::backup::BackupContext;
use crate::backup::entries::EntryBuilder;
use crate::backup::error::BackupError;
use crate::backup::pieces::{PieceSplitter, SlotId};
use crate::backup::read::{FileRead, READ_BYTES};
use crate::backup::tracker::BackupTracker;
use crate::backup::trees::{DirSlots, EntrySlot, EntryState, TreeJob};
use crate::backup::uploader::PackUploader;
use crate::backup::worker::{WorkerJob, WorkerResult, piece_queue, run_worker};
use crate::base::ids::ChunkId;
use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::repo::snapshot::attachment::ContentSource;
use crate::repo::tree::{ChunkList, EntryKind, OmittedEntries, TreeEntry};
use crate::sources::files_cache::StatKey;
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};

#[derive(Debug)]
pub(crate) enum FeedError {
    /// The stream cannot be read to its end.
    Content(io::Error),
    /// The backup cannot continue.
    Fatal(BackupError),
}

impl From<BackupError> for FeedError {
    fn from(error: BackupError) -> Self {
        FeedError::Fatal(error)
    }
}

pub(crate) struct StreamFeeder<'f, 'w> {
    uploader: &'f PackUploader<'w>,
    context: &'f BackupContext<'f>,
    tracker: &'f BackupTracker<'f>,
    builder: EntryBuilder,
    jobs: Sender<WorkerJob<'static>>,
    results: Receiver<WorkerResult>,
    /// The number of files started so far.
    file_count: u64,
}

/// Runs `body` with a feeder of `threads` workers, and returns its result once the workers have ended.
pub(crate) fn with_feeder<T>(
    uploader: &PackUploader<'_>,
    tracker: &BackupTracker<'_>,
    context: &BackupContext<'_>,
    threads: usize,
    body: impl FnOnce(&mut StreamFeeder<'_, '_>) -> Result<T, BackupError>,
) -> Result<T, BackupError> {
    let stopped = AtomicBool::new(false);
    let (jobs, job_queue) = piece_queue(threads);
    let (result_sender, results) = unbounded();
    thread::scope(|scope| {
        for _ in 0..threads {
            let (queue, results, stopped) = (job_queue.clone(), result_sender.clone(), &stopped);
            scope.spawn(move || run_worker(uploader, vec![queue], &results, stopped));
        }
        drop((job_queue, result_sender));
        let builder = EntryBuilder::new(false);
        let mut feeder = StreamFeeder { uploader, context, tracker, builder, jobs, results, file_count: 0 };
        let result = body(&mut feeder);
        if result.is_err() {
            stopped.store(true, Ordering::Release);
        }
        let StreamFeeder { jobs, results, .. } = feeder;
        drop(jobs);
        match (result, results.iter().find_map(WorkerResult::into_error)) {
            (Ok(_) | Err(BackupError::WorkerPanicked), Some(error)) => Err(error),
            (result, _) => result,
        }
    })
}

impl StreamFeeder<'_, '_> {
    /// Stores all of `content` as a private file `name`, and returns its entry. `display_name` is the name for the
    /// progress display.
    pub(crate) fn store_file(
        &mut self,
        display_name: &str,
        name: &str,
        content: &mut dyn Read,
    ) -> Result<TreeEntry, FeedError> {
        self.feed(display_name, None, &mut ReaderFill { content, buffer: vec![0; READ_BYTES] })?;
        let (_, read) = self.next_finished(true)?.ok_or(BackupError::WorkerPanicked)?;
        Ok(self.builder.file(name.as_bytes(), &read))
    }

    /// Reads all of `content` for a file with the metadata `stat`, and returns its length. [`StreamFeeder::next_finished`] has
    /// the result, which must be taken before any other method waits for the workers.
    pub(crate) fn begin_file(
        &mut self,
        display_name: &str,
        stat: &Stat,
        content: &mut dyn ContentSource,
    ) -> Result<(SlotId, u64), FeedError> {
        self.feed(display_name, Some(stat), content)
    }

    /// Like [`StreamFeeder::begin_file`], for contents that an earlier backup has stored as `ids`; `None` if a chunk is missing.
    pub(crate) fn begin_stored_file(
        &mut self,
        stat: &Stat,
        ids: &[ChunkId],
    ) -> Result<Option<SlotId>, BackupError> {
        if !ids.iter().all(|id| self.uploader.has(id)) {
            return Ok(None);
        }
        let (slot, read) = (self.next_slot(), Box::new(live_read(stat, stat.size)));
        self.send(WorkerJob::Piece(
            PieceSplitter::new(self.uploader, slot).with_stored_chunks(ids).finish(read),
        ))?;
        self.tracker.count_server_bytes(stat.size, false);
        Ok(Some(slot))
    }

    /// Returns a file that the workers have finished, if any. With `should_wait`, blocks until there is one.
    pub(crate) fn next_finished(
        &self,
        should_wait: bool,
    ) -> Result<Option<(SlotId, Box<FileRead>)>, BackupError> {
        match if should_wait { Some(self.receive()?) } else { self.results.try_recv().ok() } {
            None => Ok(None),
            Some(WorkerResult::File(slot, Ok(read))) => Ok(Some((slot, read))),
            Some(WorkerResult::Failed(error)) => Err(error),
            Some(_) => Err(BackupError::WorkerPanicked),
        }
    }

    /// The entry of a stored file, with no name set yet.
    pub(crate) fn entry(&mut self, read: &FileRead) -> TreeEntry {
        self.builder.file(b"", read)
    }

    fn next_slot(&mut self) -> SlotId {
        self.file_count += 1;
        (self.file_count, 0)
    }

    fn feed(
        &mut self,
        display_name: &str,
        live_stat: Option<&Stat>,
        content: &mut dyn ContentSource,
    ) -> Result<(SlotId, u64), FeedError> {
        self.context.monitor.event(MonitorEvent::CurrentItem(display_name));
        let slot = self.next_slot();
        let (mut pieces, mut size) = (PieceSplitter::new(self.uploader, slot), 0u64);
        loop {
            if self.context.interrupt.is_set() {
                return Err(BackupError::Interrupted.into());
            }
            let len = match content.fill(pieces.buffer(), READ_BYTES) {
                Ok(0) => break,
                Ok(len) => len,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(FeedError::Content(error)),
            };
            size += len as u64;
            self.context.monitor.event(MonitorEvent::Advance { files: 0, bytes: len as u64 });
            let (jobs, mut failed) = (&self.jobs, false);
            pieces.process_appended(&mut |piece| failed |= jobs.send(WorkerJob::Piece(piece)).is_err());
            if failed {
                return Err(BackupError::WorkerPanicked.into());
            }
        }
        let read = live_stat
            .map_or_else(|| synthetic_read(self.context.clock.now(), size), |stat| live_read(stat, size));
        self.send(WorkerJob::Piece(pieces.finish(Box::new(read))))?;
        match live_stat {
            Some(_) => self.tracker.count_server_bytes(size, true),
            None => self.tracker.count_stream(size),
        }
        Ok((slot, size))
    }

    /// Stores the tree of the directory `path` with these entries, and returns its chunks.
    pub(crate) fn store_tree(
        &mut self,
        path: &[u8],
        mut entries: Vec<TreeEntry>,
    ) -> Result<ChunkList, BackupError> {
        entries.sort_by(|one, two| one.name.cmp(&two.name));
        let slots = DirSlots::from_sorted(
            entries.into_iter().map(|entry| slot(entry, self.context.clock.now())).collect(),
        );
        // The real `/` also has entries that are not in this tree.
        let omitted = if path == b"/" { OmittedEntries::everything() } else { OmittedEntries::default() };
        self.send(WorkerJob::Tree(Box::new(TreeJob { node: 0, path: path.to_vec(), slots, omitted })))?;
        match self.receive()? {
            WorkerResult::Tree(encoded) => Ok(encoded.chunks),
            WorkerResult::Failed(error) => Err(error),
            WorkerResult::File(..) | WorkerResult::Batch(_) => Err(BackupError::WorkerPanicked),
        }
    }

    /// The entry of a directory `name` whose tree is stored in `chunks`. Without `live_stat` metadata it is private.
    pub(crate) fn dir_entry(
        &mut self,
        name: &[u8],
        live_stat: Option<&Stat>,
        chunks: ChunkList,
    ) -> TreeEntry {
        self.tracker.count_dir();
        let read =
            live_stat.map_or_else(|| synthetic_read(self.context.clock.now(), 0), |stat| live_read(stat, 0));
        let mut entry = self.builder.file(name, &read);
        (entry.kind, entry.mode, entry.chunks) =
            (EntryKind::Dir, live_stat.map_or(0o700, |stat| stat.mode12), chunks);
        entry
    }

    fn send(&self, job: WorkerJob<'static>) -> Result<(), BackupError> {
        self.jobs.send(job).map_err(|_| BackupError::WorkerPanicked)
    }

    fn receive(&self) -> Result<WorkerResult, BackupError> {
        self.results.recv().map_err(|_| BackupError::WorkerPanicked)
    }
}

struct ReaderFill<'a> {
    content: &'a mut dyn Read,
    buffer: Vec<u8>,
}

impl ContentSource for ReaderFill<'_> {
    fn fill(&mut self, out: &mut Vec<u8>, max_bytes: usize) -> io::Result<usize> {
        let len = self.content.read(&mut self.buffer[..max_bytes])?;
        out.extend_from_slice(&self.buffer[..len]);
        Ok(len)
    }
}

/// Wraps `entry` for a directory being built; the next backup always reads it again.
pub(crate) fn slot(entry: TreeEntry, now: Timestamp) -> EntrySlot<'static> {
    EntrySlot {
        name: entry.name.clone(),
        key: StatKey::of(&synthetic_stat(now, entry.size)),
        is_trusted: false,
        state: EntryState::Fresh(Box::new(entry)),
    }
}

/// Synthetic metadata for a stream: a private file created now and owned by the current user.
fn synthetic_stat(now: Timestamp, size: u64) -> Stat {
    let (uid, gid) = process::uid_and_gid();
    Stat {
        kind: FileKind::File,
        mode12: 0o600,
        uid,
        gid,
        size,
        blocks512: size.div_ceil(512),
        mtime: now,
        ctime: now,
        atime: now,
        btime: None,
        ino: 0,
        dev: 0,
        rdev: (0, 0),
        nlink: 1,
        mount_id: None,
        attributes: 0,
    }
}

/// Hard links are stored as independent files, because `pg_upgrade --link` leaves the other link in the old cluster.
fn live_read(stat: &Stat, size: u64) -> FileRead {
    FileRead {
        stat: Stat { nlink: 1, ..stat.clone() },
        all_ids: Some(Vec::new()),
        ..synthetic_read(stat.mtime, size)
    }
}

fn synthetic_read(now: Timestamp, size: u64) -> FileRead {
    FileRead::complete(synthetic_stat(now, size), size)
}
