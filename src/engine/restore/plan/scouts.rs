//! Threads that read the next directories while the walk plans the current one.
//!
//! These threads only save time: whatever they fail to read, the walk reads itself, and it alone reports damage.
//!
//! They hide the round trips to a remote store. A local one gets none, because handing a directory to another
//! thread costs more than decoding it.

use std::sync::{Arc, Mutex, Weak};
use std::thread;

use crossbeam_channel::{Sender, unbounded};

use crate::base::budget::Budget;
use crate::repo::tree::ChunkList;
use crate::sys::parallel::{self, lock};

/// More would only wait for the walk.
const SCOUTS_MAX: usize = 4;
/// A longer tree is left to the walk, so that it is in memory only once.
const TREE_CHUNKS_MAX: usize = 2;

/// A directory that the walk will need.
pub(in crate::restore) struct Ticket<D> {
    list: ChunkList,
    /// Locked while a thread reads the directory.
    state: Mutex<State<D>>,
}

enum State<D> {
    Waiting,
    Read(D),
    Taken,
}

impl<D> Ticket<D> {
    /// The directory, unless prefetching has not started on it or has failed.
    pub fn take(&self) -> Option<D> {
        match std::mem::replace(&mut *lock(&self.state), State::Taken) {
            State::Read(read) => Some(read),
            State::Waiting | State::Taken => None,
        }
    }

    fn scout(&self, read: impl Fn(&ChunkList) -> Option<D>) {
        let mut state = lock(&self.state);
        if matches!(*state, State::Waiting)
            && let Some(directory) = read(&self.list)
        {
            *state = State::Read(directory);
        }
    }
}

pub(in crate::restore) struct Scouts<D> {
    tickets: Sender<Weak<Ticket<D>>>,
    /// How many of a directory's subdirectories are read ahead.
    pub reach: usize,
}

impl<D: Send> Scouts<D> {
    /// Calls `walk` with a prefetcher whose threads `read` directories until it is dropped.
    pub fn beside<T>(
        read: impl Fn(&ChunkList) -> Option<D> + Sync,
        workers: usize,
        is_distant: bool,
        walk: impl FnOnce(Self) -> T,
    ) -> T {
        let is_worth_it = is_distant && !Budget::of_process().is_tight();
        let count = if is_worth_it { parallel::workers(workers).min(SCOUTS_MAX) } else { 0 };
        let (tickets, queue) = unbounded::<Weak<Ticket<D>>>();
        thread::scope(|scope| {
            for _ in 0..count {
                let scout =
                    || queue.iter().filter_map(|ticket| ticket.upgrade()).for_each(|one| one.scout(&read));
                // Without the thread, the walk reads all by itself.
                let _ = thread::Builder::new().name("scout".into()).spawn_scoped(scope, scout);
            }
            walk(Self { tickets, reach: 2 * count })
        })
    }

    /// Asks for the directory `list`, unless it is large.
    pub fn send(&self, list: &ChunkList) -> Option<Arc<Ticket<D>>> {
        if list.indirect || list.ids.len() > TREE_CHUNKS_MAX {
            return None;
        }
        let ticket = Arc::new(Ticket { list: list.clone(), state: Mutex::new(State::Waiting) });
        self.tickets.send(Arc::downgrade(&ticket)).ok().map(|()| ticket)
    }
}
