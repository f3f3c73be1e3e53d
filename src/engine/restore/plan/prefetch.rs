//! Threads that read the next directories while the walk plans the current one.
//!
//! These threads only save time: whatever they fail to read, the walk reads itself, and it alone reports damage.
//!
//! They hide the round trips to a remote store. A local one gets none, because handing a directory to another
//! thread costs more than decoding it.

use std::sync::{Arc, Mutex, Weak};
use std::thread;

use crossbeam_channel::{Sender, unbounded};

use crate::base::budget::MemoryBudget;
use crate::repo::tree::ChunkList;
use crate::sys::parallel::{self, lock};

/// More threads would only wait for the walk.
const THREADS_MAX: usize = 4;
/// A longer tree is left to the walk, so that it is in memory only once.
const TREE_CHUNKS_MAX: usize = 2;

/// A directory that the walk will need.
pub(in crate::restore) struct PrefetchTicket<D> {
    list: ChunkList,
    /// Locked while a thread reads the directory.
    state: Mutex<PrefetchState<D>>,
}

enum PrefetchState<D> {
    Waiting,
    Read(D),
    Taken,
}

impl<D> PrefetchTicket<D> {
    /// The directory, unless prefetching has not started on it or has failed.
    pub(crate) fn take(&self) -> Option<D> {
        match std::mem::replace(&mut *lock(&self.state), PrefetchState::Taken) {
            PrefetchState::Read(read) => Some(read),
            PrefetchState::Waiting | PrefetchState::Taken => None,
        }
    }

    fn prefetch(&self, read: impl Fn(&ChunkList) -> Option<D>) {
        let mut state = lock(&self.state);
        if matches!(*state, PrefetchState::Waiting)
            && let Some(directory) = read(&self.list)
        {
            *state = PrefetchState::Read(directory);
        }
    }
}

pub(in crate::restore) struct TreePrefetcher<D> {
    tickets: Sender<Weak<PrefetchTicket<D>>>,
    /// How many of a directory's subdirectories are read ahead.
    pub lookahead: usize,
}

impl<D: Send> TreePrefetcher<D> {
    /// Calls `walk` with a prefetcher whose threads `read` directories until it is dropped.
    pub(crate) fn scoped<T>(
        read: impl Fn(&ChunkList) -> Option<D> + Sync,
        workers: usize,
        is_remote: bool,
        walk: impl FnOnce(Self) -> T,
    ) -> T {
        let should_prefetch = is_remote && !MemoryBudget::current().is_tight();
        let thread_count = if should_prefetch { parallel::worker_count(workers).min(THREADS_MAX) } else { 0 };
        let (tickets, queue) = unbounded::<Weak<PrefetchTicket<D>>>();
        thread::scope(|scope| {
            for _ in 0..thread_count {
                let work =
                    || queue.iter().filter_map(|ticket| ticket.upgrade()).for_each(|one| one.prefetch(&read));
                // Without the thread, the walk reads all by itself.
                let _ = thread::Builder::new().name("scout".into()).spawn_scoped(scope, work);
            }
            walk(Self { tickets, lookahead: 2 * thread_count })
        })
    }

    /// Asks for the directory `list`, unless it is large.
    pub(crate) fn request(&self, list: &ChunkList) -> Option<Arc<PrefetchTicket<D>>> {
        if list.indirect || list.ids.len() > TREE_CHUNKS_MAX {
            return None;
        }
        let ticket =
            Arc::new(PrefetchTicket { list: list.clone(), state: Mutex::new(PrefetchState::Waiting) });
        self.tickets.send(Arc::downgrade(&ticket)).ok().map(|()| ticket)
    }
}
