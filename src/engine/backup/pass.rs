//! One pass over the sources: the walkers, the assembler and the workers, from their start to their end.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crossbeam_channel::{bounded, unbounded};

use crate::backup::Context;
use crate::backup::assemble::{self, assemble};
use crate::backup::copies::Copies;
use crate::backup::error::BackupError;
use crate::backup::notes::Notes;
use crate::backup::options::BackupOptions;
use crate::backup::prepare::Resolved;
use crate::backup::storer::Storer;
use crate::backup::worker::{Done, piece_queue, read_large, work};
use crate::repo::tree::{ChunkList, Entry};
use crate::sources::catalogue::{Catalogue, CatalogueWriter};
use crate::sources::root::RootNode;
use crate::sources::walk::Walk;
use crate::sys::{memory, parallel, process};

#[derive(Clone, Copy)]
pub(super) struct Pass<'p> {
    pub options: &'p BackupOptions,
    pub context: &'p Context<'p>,
    pub storer: &'p Storer<'p>,
    pub notes: &'p Notes<'p>,
    pub resolved: &'p Resolved,
    pub roots: &'p RootNode,
    /// The entry of `/.lifeboat`.
    pub attached: Option<&'p Entry>,
    /// What is known of the files from an earlier backup or pass.
    pub old: Option<&'p Catalogue>,
    /// True if all chunks in `old` are known to be stored.
    pub all_there: bool,
}

impl Pass<'_> {
    /// Returns the chunks of the root's tree. With `copies`, the writers are paused, and resume during the pass.
    pub fn run(
        &self,
        catalogue: &mut CatalogueWriter,
        copies: Option<Copies<'_>>,
    ) -> Result<ChunkList, BackupError> {
        let Self { storer, resolved, roots, .. } = *self;
        // The buffers that are needed again are pooled. The others would stay behind in each worker's heap.
        memory::return_large_buffers();
        let stopped = AtomicBool::new(false);
        let walk = Walk::new(&resolved.filter, process::raise_open_files_limit())
            .reserving(self.attached.is_some())
            .redirected(&resolved.redirects);
        let threads = parallel::workers(self.options.threads);
        let (jobs, job_queue) = bounded(2 * threads);
        let (large, large_queue) = bounded(16);
        let (pieces, piece_queue) = piece_queue(threads);
        let (done_sender, done) = unbounded();
        thread::scope(|scope| {
            for _ in 0..threads {
                let (queues, done) = (vec![job_queue.clone(), piece_queue.clone()], done_sender.clone());
                let (walk, stopped) = (&walk, &stopped);
                scope.spawn(move || work(storer, queues, &done, stopped));
                scope.spawn(move || walk.help());
            }
            drop((job_queue, piece_queue));
            let (reports, stop) = (done_sender.clone(), &stopped);
            let monitor = self.context.monitor;
            scope.spawn(move || {
                process::name_thread(c"read-large");
                read_large(storer, &large_queue, &pieces, &reports, stop, monitor)
            });
            drop(done_sender);
            let context = assemble::Context {
                options: self.options,
                walk: &walk,
                storer,
                catalogue: self.old,
                sources: roots.sources().len(),
                is_frozen: resolved.is_frozen,
                all_there: self.all_there,
                jobs,
                large,
                done,
                notes: self.notes,
                clock: self.context.clock,
                interrupt: self.context.interrupt,
                stopped: &stopped,
            };
            let root = walk.start(roots.clone());
            let result = assemble(&context, &root, self.attached.cloned(), catalogue, copies);
            if result.is_err() {
                stopped.store(true, Ordering::Release);
            }
            walk.stop();
            let assemble::Context { jobs, large, done, .. } = context;
            drop((jobs, large));
            // Workers flush their blocks before they end, so their errors arrive last.
            match (result, done.iter().find_map(Done::failure)) {
                (Ok(_), Some(error)) => Err(error),
                (result, _) => result,
            }
        })
    }
}
