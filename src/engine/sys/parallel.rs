//! Distributes work over threads.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use crate::base::budget::MemoryBudget;
use crate::sys::process;

/// The requested number of threads; if that is 0, one per processor, as far as memory allows.
pub fn worker_count(requested: usize) -> usize {
    if requested == 0 { MemoryBudget::current().worker_count(process::cpu_count()) } else { requested }
}

/// Calls `action` for all of `0..count` until a call returns false. Each worker takes `batch_size` consecutive numbers
/// at a time. `init` creates each worker's own state.
pub(crate) fn for_each<S>(
    workers: usize,
    count: usize,
    batch_size: usize,
    init: impl Fn() -> S + Sync,
    action: impl Fn(&mut S, usize) -> bool + Sync,
) {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut state = init();
        loop {
            let first = next.fetch_add(batch_size, Ordering::Relaxed);
            if first >= count {
                return;
            }
            for number in first..count.min(first + batch_size) {
                if !action(&mut state, number) {
                    next.store(count, Ordering::Relaxed);
                    return;
                }
            }
        }
    };
    thread::scope(|scope| {
        for _ in 1..workers.min(count.div_ceil(batch_size.max(1))) {
            // If a thread cannot be started, the others do the work.
            let _ = thread::Builder::new().spawn_scoped(scope, work);
        }
        work();
    });
}

/// The results of `action` for `items`, in order. The first error ends all work.
pub fn try_map<T: Sync, R: Send, E: Send>(
    workers: usize,
    items: &[T],
    action: impl Fn(&T) -> Result<R, E> + Sync,
) -> Result<Vec<R>, E> {
    let collected = Mutex::new((Vec::with_capacity(items.len()), None));
    for_each(
        workers,
        items.len(),
        1,
        || (),
        |(), at| {
            let result = action(&items[at]);
            let mut collected = collected.lock().unwrap_or_else(PoisonError::into_inner);
            match result {
                Ok(answer) => collected.0.push((at, answer)),
                Err(error) => drop(collected.1.get_or_insert(error)),
            }
            collected.1.is_none()
        },
    );
    let (mut results, failure) = collected.into_inner().unwrap_or_else(PoisonError::into_inner);
    results.sort_unstable_by_key(|(at, _)| *at);
    failure.map_or_else(|| Ok(results.into_iter().map(|(_, answer)| answer).collect()), Err)
}

/// The results of `action` for `items`, in order.
pub fn map<T: Sync, R: Send>(workers: usize, items: &[T], action: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let Ok(results) = try_map(workers, items, |item| Ok::<R, Infallible>(action(item)));
    results
}

/// Locks a mutex, ignoring poisoning. For data that stays valid after a panic, such as a cache whose entries are
/// complete when they are inserted.
pub fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
