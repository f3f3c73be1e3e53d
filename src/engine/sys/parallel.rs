//! Distributes work over threads.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use crate::base::budget::MemoryBudget;
use crate::sys::process;

/// The requested number of threads; if that is 0, one per processor, as far as memory allows.
pub fn workers(requested: usize) -> usize {
    if requested == 0 { MemoryBudget::current().workers(process::cpus()) } else { requested }
}

/// Calls `act` for all of `0..count` until a call returns false. Each worker takes `step` consecutive numbers
/// at a time. `start` creates each worker's own state.
pub(crate) fn for_each<S>(
    workers: usize,
    count: usize,
    step: usize,
    start: impl Fn() -> S + Sync,
    act: impl Fn(&mut S, usize) -> bool + Sync,
) {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut own = start();
        loop {
            let first = next.fetch_add(step, Ordering::Relaxed);
            if first >= count {
                return;
            }
            for number in first..count.min(first + step) {
                if !act(&mut own, number) {
                    next.store(count, Ordering::Relaxed);
                    return;
                }
            }
        }
    };
    thread::scope(|scope| {
        for _ in 1..workers.min(count.div_ceil(step.max(1))) {
            // If a thread cannot be started, the others do the work.
            let _ = thread::Builder::new().spawn_scoped(scope, work);
        }
        work();
    });
}

/// The results of `act` for `items`, in order. The first error ends all work.
pub fn try_map<T: Sync, R: Send, E: Send>(
    workers: usize,
    items: &[T],
    act: impl Fn(&T) -> Result<R, E> + Sync,
) -> Result<Vec<R>, E> {
    let done = Mutex::new((Vec::with_capacity(items.len()), None));
    for_each(
        workers,
        items.len(),
        1,
        || (),
        |(), at| {
            let answer = act(&items[at]);
            let mut done = done.lock().unwrap_or_else(PoisonError::into_inner);
            match answer {
                Ok(answer) => done.0.push((at, answer)),
                Err(error) => drop(done.1.get_or_insert(error)),
            }
            done.1.is_none()
        },
    );
    let (mut answers, failure) = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    answers.sort_unstable_by_key(|(at, _)| *at);
    failure.map_or_else(|| Ok(answers.into_iter().map(|(_, answer)| answer).collect()), Err)
}

/// The results of `act` for `items`, in order.
pub fn map<T: Sync, R: Send>(workers: usize, items: &[T], act: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let Ok(answers) = try_map(workers, items, |item| Ok::<R, Infallible>(act(item)));
    answers
}

/// Locks a mutex, ignoring poisoning. For data that stays valid after a panic, such as a cache whose entries are
/// complete when they are inserted.
pub fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
