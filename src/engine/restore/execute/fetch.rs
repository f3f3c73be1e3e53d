//! Fetches file contents and hands them to the writing threads, block by block.
//!
//! One request may bring a hundred blocks, which all threads then share. With a remote store, fetching has
//! threads of its own, so that it overlaps with writing.

use std::slice;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::base::budget::MemoryBudget;
use crate::base::buffer_pool;
use crate::base::error_kind::{ErrorKind, chain};
use crate::restore::error::RestoreError;
use crate::restore::execute::content::{BlockRead, FileWriter};
use crate::restore::execute::run::RestoreRun;
use crate::restore::options::DOWNLOADS_MIN;
use crate::restore::plan::schedule::{FetchSchedule, FetchSpan};
use crate::restore::source::SourceError;
use crate::store::window::TransferWindow;
use crate::sys::parallel::lock;

/// A job's number, and its block.
type FetchedBlock = (usize, BlockRead);

pub(crate) fn write_all(run: &RestoreRun<'_>, schedule: &FetchSchedule) -> Result<(), RestoreError> {
    let fetchers = run.options.fetchers.min(schedule.spans.len());
    let max_bytes = MemoryBudget::current().fetch_bytes() as u64;
    let window =
        (fetchers > 0).then(|| TransferWindow::new(DOWNLOADS_MIN, run.options.span_max_bytes, max_bytes));
    let fetcher = &Fetcher { run, schedule, spans: Mutex::new(schedule.spans.iter()), window };
    // A span stays in the window until its blocks are taken, which limits memory. A writing thread fetches only
    // when none is left.
    let (sender, receiver) = if fetchers > 0 { bounded(0) } else { unbounded() };
    thread::scope(|scope| {
        for _ in 0..fetchers {
            let sender = sender.clone();
            scope.spawn(move || while fetcher.fetch_next(&sender) {});
        }
        for _ in 0..run.workers.min(schedule.jobs.len()) {
            let (sender, receiver) = ((fetchers == 0).then(|| sender.clone()), receiver.clone());
            scope.spawn(move || fetcher.write(sender, &receiver));
        }
        // Drop our channel ends, so that fetchers and writers each notice when the other side exits.
        drop((sender, receiver));
    });
    run.check_stopped()
}

struct Fetcher<'a> {
    run: &'a RestoreRun<'a>,
    schedule: &'a FetchSchedule,
    /// The spans that are left. Locked while the next one waits for room, so that smaller ones do not overtake it.
    spans: Mutex<slice::Iter<'a, FetchSpan>>,
    /// `None` if the writing threads fetch.
    window: Option<Arc<TransferWindow>>,
}

impl Fetcher<'_> {
    /// Writes blocks until there are no more. With `give`, fetches them as well.
    fn write(&self, mut give: Option<Sender<FetchedBlock>>, receiver: &Receiver<FetchedBlock>) {
        let mut writer = match FileWriter::new(self.run) {
            Ok(writer) => writer,
            Err(error) => return self.run.stop(writer_error(&error)),
        };
        while !self.run.is_stopped() {
            let fetched = if give.is_some() { receiver.try_recv().ok() } else { receiver.recv().ok() };
            match (fetched, &give) {
                (Some((job, read)), _) => writer.write_job(self.schedule, &self.schedule.jobs[job], read),
                (None, Some(sender)) if self.fetch_next(sender) => {}
                (None, Some(_)) => give = None,
                (None, None) => return,
            }
        }
    }

    /// Fetches the next span; false if there is none, or the restore has ended.
    fn fetch_next(&self, sender: &Sender<FetchedBlock>) -> bool {
        let mut spans = lock(&self.spans);
        let Some(span) = spans.next() else { return false };
        let bytes = span.plain_range.end - span.plain_range.start;
        let _transfer = self.window.as_ref().map(|window| {
            // Every transfer ends, also if the restore stops.
            window.wait_for_room(bytes, Duration::MAX);
            window.begin(bytes)
        });
        drop(spans);
        self.fetch(span, sender)
    }

    fn fetch(&self, span: &FetchSpan, sender: &Sender<FetchedBlock>) -> bool {
        let (run, mut jobs) = (self.run, span.jobs.clone());
        if run.is_stopped() {
            return false;
        }
        let block = |job: usize| &run.plan.blocks[self.schedule.jobs[job].block as usize];
        run.counters.record_fetch(span.plain_range.end - span.plain_range.start);
        match run.source.read_plain(&run.plan.packs[span.pack as usize], span.plain_range.clone()) {
            Ok(plain) => {
                let plain = buffer_pool::into_bytes(plain);
                jobs.all(|job| {
                    let start = (u64::from(block(job).offset) - span.plain_range.start) as usize;
                    let frame = plain.get(start..start + block(job).frame_len as usize).unwrap_or_default();
                    sender.send((job, BlockRead::Frame(plain.slice_ref(frame)))).is_ok()
                })
            }
            // `prune` may have moved the chunks. This thread follows them, so that the window covers those requests too.
            Err(error) if error.is_missing_pack() => jobs.all(|job| {
                let assembled = run.assemble_block(self.schedule, &self.schedule.jobs[job]);
                let Ok(assembled) = assembled.map_err(|failure| run.stop(failure.into())) else {
                    return false;
                };
                let read = assembled.map_or_else(|| BlockRead::Damaged(chain(&error)), BlockRead::Assembled);
                !run.is_stopped() && sender.send((job, read)).is_ok()
            }),
            // Part of it may still be intact: try each block separately.
            Err(error) if error.kind == ErrorKind::Damage && jobs.len() > 1 => jobs.all(|job| {
                let plain = u64::from(block(job).offset)..block(job).end();
                self.fetch(&FetchSpan { pack: span.pack, plain_range: plain, jobs: job..job + 1 }, sender)
            }),
            Err(error) if error.kind == ErrorKind::Damage => {
                sender.send((jobs.start, BlockRead::Damaged(chain(&error)))).is_ok()
            }
            Err(error) => {
                run.stop(error.into());
                false
            }
        }
    }
}

fn writer_error(error: &SourceError) -> RestoreError {
    RestoreError::Source(SourceError { kind: error.kind, message: chain(error), source: None })
}
