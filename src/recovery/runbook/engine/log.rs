//! The journal and state of a run in progress, shared by all threads.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use engine::base::time::Clock;
use engine::sys::journal::Journal;

use crate::runbook::error::RunbookError;
use crate::runbook::record::{RunbookEntry, RunbookRecord};
use crate::runbook::services::RunObserver;
use crate::runbook::state::RunState;

/// A run's journal and state, kept consistent with each other.
pub(crate) struct RunLog<'a> {
    inner: Mutex<LogState>,
    changed: Condvar,
    clock: &'a dyn Clock,
    observer: &'a dyn RunObserver,
}

struct LogState {
    journal: Journal,
    state: RunState,
}

impl<'a> RunLog<'a> {
    /// Combines a journal with the state computed from it.
    pub(crate) fn new(
        journal: Journal,
        state: RunState,
        clock: &'a dyn Clock,
        observer: &'a dyn RunObserver,
    ) -> Self {
        Self { inner: Mutex::new(LogState { journal, state }), changed: Condvar::new(), clock, observer }
    }

    fn lock(&self) -> MutexGuard<'_, LogState> {
        // Every change is written to the journal first, so the state stays valid even if a thread panicked.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a record; it is durable when this returns.
    pub(crate) fn write(&self, record: RunbookRecord) -> Result<(), RunbookError> {
        let time = self.clock.now();
        let mut inner = self.lock();
        inner.journal.append(time, &record)?;
        let entry = RunbookEntry { time, record };
        inner.state.apply(&entry);
        self.observer.on_entry(&entry, &inner.state);
        drop(inner);
        self.changed.notify_all();
        Ok(())
    }

    pub(crate) fn with_state<T>(&self, read: impl FnOnce(&RunState) -> T) -> T {
        read(&self.lock().state)
    }

    /// Waits until a record is written or `timeout` has elapsed.
    pub(crate) fn wait(&self, timeout: Duration) {
        let inner = self.lock();
        // The caller rechecks the state whether or not the wait timed out.
        drop(self.changed.wait_timeout(inner, timeout).unwrap_or_else(PoisonError::into_inner));
    }

    pub(crate) fn wake(&self) {
        self.changed.notify_all();
    }

    pub(crate) fn into_state(self) -> RunState {
        self.inner.into_inner().unwrap_or_else(PoisonError::into_inner).state
    }
}
