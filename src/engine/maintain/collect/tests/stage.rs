//! A stage for processes that share a store: only one of them moves at a time, and a seed decides which.
//!
//! Before each operation that others can notice, a process waits for its turn. So every run is one
//! interleaving of real code, with crashes and lost answers at any operation, and can be looked at between
//! any two.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::memory::MemoryStore;
use crate::store::random::mix;
use crate::store::{BlockingStore, ObjectMeta};

/// Numbers by a seed.
#[derive(Clone, Debug)]
pub struct Dice(u64);

impl Dice {
    pub fn new(seed: u64) -> Self {
        Self(mix(seed ^ 0x11fe_b0a7))
    }

    /// A number below `sides`.
    pub fn roll(&mut self, sides: u64) -> u64 {
        self.0 = mix(self.0.wrapping_add(1));
        (self.0 >> 11) % sides
    }
}

/// The fate of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    Go,
    /// It happens, and nobody hears of it.
    LoseAnswer,
    /// The process dies, before or after.
    Die {
        after: bool,
    },
}

#[derive(Debug, Default)]
struct State {
    /// Processes that neither wait nor have ended.
    running: usize,
    /// Those that wait, with how eager they are.
    waiting: BTreeMap<usize, u64>,
    granted: Option<(usize, Turn)>,
}

/// The stage.
#[derive(Debug, Default)]
pub struct Stage {
    state: Mutex<State>,
    /// Wakes the director once nobody runs.
    changed: Condvar,
    /// Wakes one process each.
    turns: Vec<Condvar>,
}

impl Stage {
    pub fn new(processes: usize) -> Arc<Self> {
        let state = State { running: processes, ..State::default() };
        Arc::new(Self {
            state: Mutex::new(state),
            changed: Condvar::new(),
            turns: (0..processes).map(|_| Condvar::new()).collect(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the turn of `process`.
    fn enter(&self, process: usize, eagerness: u64) -> Turn {
        let mut state = self.lock();
        state.waiting.insert(process, eagerness);
        state.running -= 1;
        self.changed.notify_all();
        loop {
            match state.granted {
                Some((granted, turn)) if granted == process => {
                    state.granted = None;
                    return turn;
                }
                _ => state = self.turns[process].wait(state).unwrap_or_else(PoisonError::into_inner),
            }
        }
    }

    /// A process has ended.
    pub fn leave(&self) {
        self.lock().running -= 1;
        self.changed.notify_all();
    }

    /// Lets the processes move until all have ended; calls `look` whenever none moves. Returns the number of
    /// operations.
    pub fn direct(&self, dice: &mut Dice, mishaps: u64, mut look: impl FnMut()) -> u64 {
        let mut operations = 0;
        loop {
            let mut state = self.lock();
            while state.running > 0 {
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
            if state.waiting.is_empty() {
                return operations;
            }
            operations += 1;
            look();
            let all: u64 = state.waiting.values().sum();
            let mut at = dice.roll(all);
            let chosen = state.waiting.iter().find(|(_, eagerness)| {
                let is_it = at < **eagerness;
                at = at.wrapping_sub(**eagerness);
                is_it
            });
            let process = *chosen.expect("somebody waits").0;
            let turn = match dice.roll(1000) {
                roll if roll >= mishaps => Turn::Go,
                roll if roll % 3 == 0 => Turn::LoseAnswer,
                roll => Turn::Die { after: roll % 3 == 1 },
            };
            state.waiting.remove(&process);
            state.granted = Some((process, turn));
            state.running += 1;
            drop(state);
            self.turns[process].notify_all();
        }
    }
}

/// Rules of the protocol that a store can break for a process, to see whether that is found out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Broken {
    /// None.
    #[default]
    Nothing,
    /// Snapshots are listed once only: a collector does not see those that came later.
    OldListings,
    /// A second creation replaces an epoch record.
    Numbers,
}

/// The store as one process sees it, until it dies.
#[derive(Clone, Debug)]
pub struct Staged {
    pub inner: MemoryStore,
    pub stage: Arc<Stage>,
    pub process: usize,
    pub eagerness: u64,
    pub broken: Broken,
    pub dead: Arc<Mutex<bool>>,
    pub listing: Arc<Mutex<Option<Vec<ObjectMeta>>>>,
}

impl Staged {
    pub fn act<T>(&self, operation: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
        self.act_in_parts(|| (), operation)
    }

    /// Like `act`, but a process that dies before `operation` has already done `begin`.
    pub fn act_in_parts<T>(
        &self,
        begin: impl FnOnce(),
        operation: impl FnOnce() -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut dead = self.dead.lock().unwrap_or_else(PoisonError::into_inner);
        if *dead {
            return Err(failure());
        }
        match self.stage.enter(self.process, self.eagerness) {
            Turn::Go => operation(),
            Turn::LoseAnswer => operation().and_then(|_| Err(failure())),
            Turn::Die { after } => {
                *dead = true;
                if after {
                    drop(operation());
                } else {
                    begin();
                }
                Err(failure())
            }
        }
    }
}

pub fn failure() -> StoreError {
    StoreError::Io {
        location: "memory".into(),
        key: "any".into(),
        action: "reach",
        source: io::Error::other("as the stage has it"),
    }
}

impl BlockingStore for Staged {
    fn blocking_location(&self) -> String {
        self.inner.blocking_location()
    }

    fn blocking_create(&self, key: &ObjectKey, body: &Bytes) -> Result<(), StoreError> {
        self.act(|| {
            if self.broken == Broken::Numbers && key.as_str().starts_with("epochs/") {
                self.inner.overwrite(key, body.clone());
                return Ok(());
            }
            self.inner.blocking_create(key, body)
        })
    }

    fn blocking_put(&self, _: &ObjectKey, _: &Bytes) -> Result<(), StoreError> {
        unreachable!("the protocol replaces nothing")
    }

    fn blocking_get(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        self.inner.blocking_get(key, max_bytes)
    }

    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.inner.blocking_get_range(key, range)
    }

    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        self.inner.blocking_stat(key)
    }

    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        if prefix == "index/" || prefix.starts_with("evidence/") {
            // Read beside the packs by threads of their own.
            return self.inner.blocking_list(prefix);
        }
        self.act(|| {
            let listed = self.inner.blocking_list(prefix)?;
            if self.broken != Broken::OldListings || prefix != "snapshots/" {
                return Ok(listed);
            }
            Ok(self.listing.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(listed).clone())
        })
    }

    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        if key.as_str().starts_with("sessions/") {
            // Removed beside the last look at the epoch records; nothing rests on it.
            return if *self.dead.lock().unwrap_or_else(PoisonError::into_inner) {
                Err(failure())
            } else {
                self.inner.blocking_delete(key)
            };
        }
        self.act(|| self.inner.blocking_delete(key))
    }
}
