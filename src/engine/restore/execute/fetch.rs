//! Fetches file contents and hands them to the writing threads, block by block.
//!
//! One request may bring a hundred blocks, which all threads then share. With a remote store, fetching has
//! threads of its own, so that it overlaps with writing.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::base::buffer_pool;
use crate::base::error_kind::{ErrorKind, chain};
use crate::restore::error::RestoreError;
use crate::restore::execute::content::FileWriter;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::schedule::{FetchSchedule, FetchSpan};
use crate::restore::source::SourceError;

/// A job's number, and the frame of its block, or why that is lost.
type FetchedBlock = (usize, Result<Bytes, String>);

pub(crate) fn write_all(run: &RestoreRun<'_>, schedule: &FetchSchedule) -> Result<(), RestoreError> {
    let fetcher = &Fetcher { run, schedule, next: AtomicUsize::new(0) };
    let fetchers = run.options.fetchers.min(schedule.spans.len());
    // A fetching thread waits until its blocks are taken, which limits memory. A writing thread fetches only
    // when none is left.
    let (give, take) = if fetchers > 0 { bounded(0) } else { unbounded() };
    thread::scope(|scope| {
        for _ in 0..fetchers {
            let give = give.clone();
            scope.spawn(move || while fetcher.fetch_next(&give) {});
        }
        for _ in 0..run.workers.min(schedule.jobs.len()) {
            let (give, take) = ((fetchers == 0).then(|| give.clone()), take.clone());
            scope.spawn(move || fetcher.write(give, &take));
        }
        // Drop our channel ends, so that fetchers and writers each notice when the other side exits.
        drop((give, take));
    });
    run.check_stopped()
}

struct Fetcher<'a> {
    run: &'a RestoreRun<'a>,
    schedule: &'a FetchSchedule,
    /// The next span to fetch.
    next: AtomicUsize,
}

impl Fetcher<'_> {
    /// Writes blocks until there are no more. With `give`, fetches them as well.
    fn write(&self, mut give: Option<Sender<FetchedBlock>>, take: &Receiver<FetchedBlock>) {
        let mut writer = match FileWriter::new(self.run) {
            Ok(writer) => writer,
            Err(error) => return self.run.stop(no_writer(&error)),
        };
        while !self.run.stopped() {
            let fetched = if give.is_some() { take.try_recv().ok() } else { take.recv().ok() };
            match (fetched, &give) {
                (Some((job, frame)), _) => writer.write_job(self.schedule, &self.schedule.jobs[job], frame),
                (None, Some(sender)) if self.fetch_next(sender) => {}
                (None, Some(_)) => give = None,
                (None, None) => return,
            }
        }
    }

    /// Fetches the next span; false if there is none, or the restore has ended.
    fn fetch_next(&self, give: &Sender<FetchedBlock>) -> bool {
        let span = self.schedule.spans.get(self.next.fetch_add(1, Ordering::Relaxed));
        span.is_some_and(|span| self.fetch(span, give))
    }

    fn fetch(&self, span: &FetchSpan, give: &Sender<FetchedBlock>) -> bool {
        let (run, mut jobs) = (self.run, span.jobs.clone());
        if run.stopped() {
            return false;
        }
        let block = |job: usize| &run.plan.blocks[self.schedule.jobs[job].block as usize];
        run.counters.fetched(span.plain.end - span.plain.start);
        match run.source.read_plain(&run.plan.packs[span.pack as usize], span.plain.clone()) {
            Ok(plain) => {
                let plain = buffer_pool::into_bytes(plain);
                jobs.all(|job| {
                    let start = (u64::from(block(job).offset) - span.plain.start) as usize;
                    let frame = plain.get(start..start + block(job).frame_len as usize).unwrap_or_default();
                    give.send((job, Ok(plain.slice_ref(frame)))).is_ok()
                })
            }
            // Part of it may still be intact: try each block separately.
            Err(error) if error.kind == ErrorKind::Damage && jobs.len() > 1 => jobs.all(|job| {
                let plain = u64::from(block(job).offset)..block(job).end();
                self.fetch(&FetchSpan { pack: span.pack, plain, jobs: job..job + 1 }, give)
            }),
            Err(error) if error.kind == ErrorKind::Damage => {
                give.send((jobs.start, Err(chain(&error)))).is_ok()
            }
            Err(error) => {
                run.stop(error.into());
                false
            }
        }
    }
}

fn no_writer(error: &SourceError) -> RestoreError {
    RestoreError::Source(SourceError { kind: error.kind, what: chain(error), source: None })
}
