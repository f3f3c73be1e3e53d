//! The workers: read files, cut them into chunks, and store the new ones.
//!
//! Small files come in batches of about one block, and one thread reads, hashes and compresses them while
//! they are in its cache. A large file is read and cut by a separate thread that passes its pieces to all
//! workers, so that a single file keeps every CPU busy.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crossbeam_channel::{Receiver, Select, Sender, bounded};

use crate::backup::blocks::BlockWriter;
use crate::backup::disk::{DiskJob, read_disk};
use crate::backup::error::BackupError;
use crate::backup::pieces::{FilePiece, PieceSplitter, SlotId, store_piece};
use crate::backup::read::{ContentSink, FileRead, READ_BYTES, read_file, read_small_unchanged};
use crate::backup::trees::{EncodedTree, TreeJob, encode_tree};
use crate::backup::uploader::PackUploader;
use crate::base::buffer_pool;
use crate::base::ids::ChunkKind;
use crate::base::monitor::{Monitor, MonitorEvent, NullMonitor};
use crate::sources::open_dirs::WalkDir;
use crate::sys::error::{SysError, SysResult};
use crate::sys::stat::Stat;

/// Files up to this length are read in batches; longer ones are streamed.
pub(crate) const SMALL_FILE_MAX_BYTES: u64 = 2 << 20;
/// Size at which a file that seemed small is streamed after all, because it has grown.
const GROWN_FILE_BYTES: usize = 8 << 20;

/// Maximum number of times to read a file that keeps changing.
const READ_ATTEMPTS_MAX: usize = 4;

/// Maximum size of a large file that is retried once after a write in place. Covers systemd's journal files.
const RETRIED_MAX_BYTES: u64 = 128 << 20;

#[derive(Debug)]
pub(crate) struct FileJob {
    pub slot: SlotId,
    pub dir: Arc<WalkDir>,
    pub name: Vec<u8>,
    /// Its metadata from the walk, if the file is small and is read in place.
    pub listed_stat: Option<Stat>,
    /// Whether the file system's ctime is unreliable.
    pub ignore_ctime: bool,
    /// The device to read instead, if the source is one.
    pub disk: Option<DiskJob>,
}

impl FileJob {
    /// Whether a ctime change, and nothing else, suggests that the file was modified during `read`.
    fn is_torn(&self, read: &FileRead) -> bool {
        read.is_ctime_only_change && !self.ignore_ctime
    }
}

pub(crate) enum WorkerJob<'c> {
    Batch(Vec<FileJob>),
    Piece(FilePiece),
    /// A directory whose entries are all finished.
    Tree(Box<TreeJob<'c>>),
}

pub(crate) enum WorkerResult {
    File(SlotId, Result<Box<FileRead>, SysError>),
    /// The files of a batch. One message for all, so that the assembler is not woken for each file.
    Batch(Vec<(SlotId, Result<Box<FileRead>, SysError>)>),
    Tree(EncodedTree),
    /// The backup cannot continue.
    Failed(BackupError),
}

impl WorkerResult {
    pub(crate) fn into_error(self) -> Option<BackupError> {
        if let WorkerResult::Failed(error) = self { Some(error) } else { None }
    }
}

/// A queue for pieces. It is short, because they are large.
pub(crate) fn piece_queue<'c>(threads: usize) -> (Sender<WorkerJob<'c>>, Receiver<WorkerJob<'c>>) {
    bounded(threads.div_ceil(2))
}

/// The next job of any of `queues`; closed queues are removed.
fn next_job<'c>(queues: &mut Vec<Receiver<WorkerJob<'c>>>) -> Option<WorkerJob<'c>> {
    while !queues.is_empty() {
        let mut select = Select::new();
        for queue in queues.iter() {
            select.recv(queue);
        }
        let ready = select.select();
        let index = ready.index();
        match ready.recv(&queues[index]) {
            Ok(job) => return Some(job),
            Err(_) => drop(queues.swap_remove(index)),
        }
    }
    None
}

/// Processes jobs until there are no more; run by each worker thread.
pub(crate) fn run_worker(
    uploader: &PackUploader<'_>,
    mut queues: Vec<Receiver<WorkerJob<'_>>>,
    results: &Sender<WorkerResult>,
    stopped: &AtomicBool,
) {
    let result = BlockWriter::new(uploader).and_then(|mut writer| {
        let mut sink = SmallFileSink::default();
        while let Some(job) = next_job(&mut queues) {
            if stopped.load(Ordering::Acquire) {
                continue;
            }
            let send_result = |answer| {
                // If nobody is listening, the backup has already failed.
                let _ = results.send(answer);
            };
            match job {
                WorkerJob::Batch(files) => {
                    let store =
                        |file: &FileJob| Ok((file.slot, store_small(file, &mut writer, &mut sink, stopped)?));
                    send_result(WorkerResult::Batch(
                        files.iter().map(store).collect::<Result<_, BackupError>>()?,
                    ));
                }
                WorkerJob::Piece(piece) => {
                    if let Some((slot, read)) = store_piece(piece, &mut writer)? {
                        send_result(WorkerResult::File(slot, Ok(read)));
                    }
                }
                WorkerJob::Tree(tree) => send_result(WorkerResult::Tree(encode_tree(*tree, &mut writer)?)),
            }
        }
        writer.flush()
    });
    if let Err(error) = result {
        let _ = results.send(WorkerResult::Failed(error));
    }
}

fn store_small(
    file: &FileJob,
    writer: &mut BlockWriter<'_, '_>,
    sink: &mut SmallFileSink,
    stopped: &AtomicBool,
) -> Result<SysResult<Box<FileRead>>, BackupError> {
    let read = read_small(file, sink);
    if sink.has_grown() {
        return stream_inline(file, writer, stopped);
    }
    Ok(match read {
        Ok(mut read) => {
            let ids = writer.put_all(ChunkKind::Data, sink.contents())?;
            read.chunks = writer.put_list(&ids)?;
            Ok(Box::new(read))
        }
        Err(error) => Err(error),
    })
}

/// Collects a file that is expected to be small.
#[derive(Default)]
struct SmallFileSink {
    buffer: Vec<u8>,
    start: usize,
}

impl SmallFileSink {
    fn clear(&mut self) {
        self.start = buffer_pool::align(&mut self.buffer, SMALL_FILE_MAX_BYTES as usize + READ_BYTES);
    }

    fn contents(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    fn has_grown(&self) -> bool {
        self.contents().len() > GROWN_FILE_BYTES
    }
}

impl ContentSink for SmallFileSink {
    fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.buffer
    }

    fn on_appended(&mut self, _: usize) -> bool {
        !self.has_grown()
    }
}

/// Reads a small file, retrying if it changes.
fn read_small(file: &FileJob, sink: &mut SmallFileSink) -> SysResult<FileRead> {
    sink.clear();
    if let Some(read) = file
        .listed_stat
        .as_ref()
        .and_then(|stat| read_small_unchanged(&file.dir, &file.name, stat, &mut sink.buffer))
    {
        return Ok(read);
    }
    let mut attempts = 0;
    loop {
        attempts += 1;
        sink.clear();
        let mut read = read_file(&file.dir, &file.name, attempts > 1, sink)?;
        let has_changed = read.has_changed || file.is_torn(&read);
        if !has_changed || sink.has_grown() {
            return Ok(read);
        }
        if attempts == READ_ATTEMPTS_MAX {
            read.mark_changed();
            return Ok(read);
        }
    }
}

/// Reads and stores a file of any length in this thread.
fn stream_inline(
    file: &FileJob,
    writer: &mut BlockWriter<'_, '_>,
    stopped: &AtomicBool,
) -> Result<SysResult<Box<FileRead>>, BackupError> {
    let uploader = writer.uploader;
    let mut stored = Ok(None);
    let streamed = stream_file(uploader, file, stopped, &NullMonitor, &mut |piece| {
        if stored.is_ok() {
            stored = store_piece(piece, writer);
        }
    });
    match (stored?, streamed) {
        (_, Err(error)) => Ok(Err(error)),
        (Some((_, read)), Ok(())) => Ok(Ok(read)),
        (None, Ok(())) => Err(BackupError::WorkerPanicked),
    }
}

/// Reads and cuts large files one after another, and passes their pieces to the workers.
pub(crate) fn read_large<'c>(
    uploader: &PackUploader<'_>,
    files: &Receiver<FileJob>,
    jobs: &Sender<WorkerJob<'c>>,
    results: &Sender<WorkerResult>,
    stopped: &AtomicBool,
    monitor: &dyn Monitor,
) {
    for file in files {
        if stopped.load(Ordering::Acquire) {
            continue;
        }
        let mut emit = |piece| drop(jobs.send(WorkerJob::Piece(piece)));
        if let Err(error) = stream_file(uploader, &file, stopped, monitor, &mut emit) {
            let _ = results.send(WorkerResult::File(file.slot, Err(error)));
        }
    }
}

/// Cuts a large file into pieces while it is read.
struct LargeFileSink<'a> {
    pieces: PieceSplitter<'a>,
    emit: &'a mut dyn FnMut(FilePiece),
    stopped: &'a AtomicBool,
    monitor: &'a dyn Monitor,
}

impl LargeFileSink<'_> {
    /// Appends data that was read elsewhere; returns whether to continue.
    fn push(&mut self, data: &[u8]) -> bool {
        self.pieces.push(data, self.emit);
        self.on_appended(data.len())
    }
}

impl ContentSink for LargeFileSink<'_> {
    fn buffer(&mut self) -> &mut Vec<u8> {
        self.pieces.buffer()
    }

    fn on_appended(&mut self, len: usize) -> bool {
        self.pieces.process_appended(self.emit);
        self.monitor.event(MonitorEvent::Advance { files: 0, bytes: len as u64 });
        !self.stopped.load(Ordering::Acquire)
    }
}

fn stream_file(
    uploader: &PackUploader<'_>,
    file: &FileJob,
    stopped: &AtomicBool,
    monitor: &dyn Monitor,
    emit: &mut dyn FnMut(FilePiece),
) -> SysResult<()> {
    let mut attempts = 0;
    loop {
        let (pieces, monitor) =
            (PieceSplitter::new(uploader, file.slot), if attempts == 0 { monitor } else { &NullMonitor });
        let mut sink = LargeFileSink { pieces, emit: &mut *emit, stopped, monitor };
        let mut read = match &file.disk {
            Some(disk) => read_disk(disk, &mut |data| sink.push(data))?,
            None => read_file(&file.dir, &file.name, attempts > 0, &mut sink)?,
        };
        let hole_bytes = read.size.saturating_sub(read.read_bytes);
        monitor.event(MonitorEvent::Advance { files: 0, bytes: hole_bytes });
        attempts += 1;
        let is_worth_retry = read.has_changed && attempts == 1 && read.size <= RETRIED_MAX_BYTES;
        if file.is_torn(&read) || read.has_unverified_growth || is_worth_retry {
            // Retry. Usually the file was only renamed or appended to, so little new data is stored.
            if attempts < READ_ATTEMPTS_MAX && !stopped.load(Ordering::Acquire) {
                continue;
            }
            read.mark_changed();
        }
        (sink.emit)(sink.pieces.finish(Box::new(read)));
        return Ok(());
    }
}
