//! One pass over the sources: the walkers, the assembler and the workers, from their start to their end.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crossbeam_channel::{bounded, unbounded};

use crate::backup::BackupContext;
use crate::backup::assemble::{self, assemble};
use crate::backup::error::BackupError;
use crate::backup::options::BackupOptions;
use crate::backup::prepare::PreparedSources;
use crate::backup::staging::StagedCopies;
use crate::backup::tracker::BackupTracker;
use crate::backup::uploader::PackUploader;
use crate::backup::worker::{WorkerResult, piece_queue, read_large, run_worker};
use crate::repo::tree::{ChunkList, TreeEntry};
use crate::sources::files_cache::{FilesCache, FilesCacheWriter};
use crate::sources::root::RootNode;
use crate::sources::walk::SourceWalk;
use crate::sys::{memory, parallel, process};

#[derive(Clone, Copy)]
pub(super) struct BackupPass<'p> {
    pub options: &'p BackupOptions,
    pub context: &'p BackupContext<'p>,
    pub uploader: &'p PackUploader<'p>,
    pub tracker: &'p BackupTracker<'p>,
    pub prepared: &'p PreparedSources,
    pub roots: &'p RootNode,
    /// The entry of `/.lifeboat`.
    pub attached: Option<&'p TreeEntry>,
    /// The files cache of an earlier backup or pass.
    pub old_cache: Option<&'p FilesCache>,
    /// True if all chunks in `old_cache` are known to be stored.
    pub all_chunks_stored: bool,
}

impl BackupPass<'_> {
    /// Returns the chunks of the root's tree. With `copies`, the writers are paused, and resume during the pass.
    pub(crate) fn run(
        &self,
        files_cache: &mut FilesCacheWriter,
        copies: Option<StagedCopies<'_>>,
    ) -> Result<ChunkList, BackupError> {
        let Self { uploader, prepared, roots, .. } = *self;
        // Reusable buffers are pooled. Without this call, other large buffers would stay in each worker's heap.
        memory::release_large_allocations_on_free();
        let stopped = AtomicBool::new(false);
        let walk = SourceWalk::new(&prepared.filter, process::raise_open_files_limit())
            .reserving_attachment_dir(self.attached.is_some())
            .redirected(&prepared.redirects);
        let threads = parallel::worker_count(self.options.threads);
        let (jobs, job_queue) = bounded(2 * threads);
        let (large_files, large_queue) = bounded(16);
        let (pieces, piece_queue) = piece_queue(threads);
        let (result_sender, results) = unbounded();
        thread::scope(|scope| {
            for _ in 0..threads {
                let (queues, results) = (vec![job_queue.clone(), piece_queue.clone()], result_sender.clone());
                let (walk, stopped) = (&walk, &stopped);
                scope.spawn(move || run_worker(uploader, queues, &results, stopped));
                scope.spawn(move || walk.run_helper());
            }
            drop((job_queue, piece_queue));
            let (large_results, stop) = (result_sender.clone(), &stopped);
            let monitor = self.context.monitor;
            scope.spawn(move || {
                process::name_thread(c"read-large");
                read_large(uploader, &large_queue, &pieces, &large_results, stop, monitor)
            });
            drop(result_sender);
            let context = assemble::AssemblerContext {
                options: self.options,
                walk: &walk,
                uploader,
                files_cache: self.old_cache,
                source_count: roots.sources().len(),
                is_frozen: prepared.is_frozen,
                all_chunks_stored: self.all_chunks_stored,
                jobs,
                large_files,
                results,
                tracker: self.tracker,
                clock: self.context.clock,
                interrupt: self.context.interrupt,
                stopped: &stopped,
            };
            let root = walk.start(roots.clone());
            let result = assemble(&context, &root, self.attached.cloned(), files_cache, copies);
            if result.is_err() {
                stopped.store(true, Ordering::Release);
            }
            walk.stop();
            let assemble::AssemblerContext { jobs, large_files, results, .. } = context;
            drop((jobs, large_files));
            // Workers flush their blocks before they end, so their errors arrive last.
            match (result, results.iter().find_map(WorkerResult::into_error)) {
                (Ok(_), Some(error)) => Err(error),
                (result, _) => result,
            }
        })
    }
}
