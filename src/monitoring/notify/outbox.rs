//! The outbox: a directory with one file for each event.
//!
//! Files are replaced atomically and durably, so a killed process leaves either the old or the new state. A
//! lock is held while a file is read, changed and written, but never while a message is sent. Finished events
//! are kept for a while, both for lookup and to avoid reporting the same failure every hour.

use std::fs;
use std::path::{Path, PathBuf};

use engine::base::time::Timestamp;
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present, sync_dir};
use engine::sys::lock::{FileLock, acquire_waiting};

use crate::notify::entry::{OutboxEntry, VERSION};
use crate::notify::error::NotifyError;
use crate::notify::event::EventId;

const ENTRY_MAX_BYTES: u64 = 4 << 20;
/// Maximum entries kept. The oldest finished entries are removed first.
const ENTRIES_MAX: usize = 10_000;
const SUFFIX: &str = ".event.json";

#[derive(Clone, Debug)]
pub struct Outbox {
    dir: PathBuf,
}

#[derive(Debug, Default)]
pub struct OutboxListing {
    /// Entries, the oldest event first.
    pub entries: Vec<OutboxEntry>,
    /// Invalid files, with the reason.
    pub damaged: Vec<(PathBuf, String)>,
}

impl Outbox {
    /// Opens the outbox in the state directory `state_dir`; creates it if it is missing.
    pub fn open(state_dir: &Path) -> Result<Self, NotifyError> {
        let dir = state_dir.join("notify").join("outbox");
        create_private_dir(&dir)?;
        Ok(Self { dir })
    }

    /// Locks out other processes that change entries.
    pub(crate) fn lock(&self) -> Result<FileLock, NotifyError> {
        acquire_waiting(&self.dir.join("lock")).map_err(NotifyError::Lock)
    }

    fn path(&self, id: &EventId) -> PathBuf {
        self.dir.join(format!("{id}{SUFFIX}"))
    }

    /// Writes an entry, new or changed. It is durable when this returns.
    pub(crate) fn save(&self, entry: &OutboxEntry) -> Result<(), NotifyError> {
        let mut bytes = serde_json::to_vec_pretty(entry).map_err(|error| NotifyError::Damaged {
            path: self.path(&entry.event.id),
            why: error.to_string(),
        })?;
        bytes.push(b'\n');
        #[cfg(test)]
        crash::point();
        atomic_write(&self.path(&entry.event.id), &bytes)?;
        #[cfg(test)]
        crash::point();
        Ok(())
    }

    pub fn load(&self, id: &EventId) -> Result<OutboxEntry, NotifyError> {
        read(&self.path(id))
    }

    /// Changes an entry, if it exists, and returns it.
    pub fn update(
        &self,
        id: &EventId,
        change: impl FnOnce(&mut OutboxEntry),
    ) -> Result<OutboxEntry, NotifyError> {
        let _lock = self.lock()?;
        let mut entry = self.load(id)?;
        let original = entry.clone();
        change(&mut entry);
        if entry != original {
            self.save(&entry)?;
        }
        Ok(entry)
    }

    pub fn list(&self) -> Result<OutboxListing, NotifyError> {
        let mut listing = OutboxListing::default();
        let failed = |error| NotifyError::Sys(SysError::at("list", &self.dir, error));
        for item in fs::read_dir(&self.dir).map_err(failed)? {
            let path = item.map_err(failed)?.path();
            if !path.to_string_lossy().ends_with(SUFFIX) {
                continue;
            }
            match read(&path) {
                Ok(entry) => listing.entries.push(entry),
                // The file was removed after the directory was listed.
                Err(NotifyError::NoEvent(_)) => {}
                Err(error) => listing.damaged.push((path, error.to_string())),
            }
        }
        listing.entries.sort_by(|left, right| {
            (left.event.time, left.event.id.as_str()).cmp(&(right.event.time, right.event.id.as_str()))
        });
        Ok(listing)
    }

    pub(crate) fn find(&self, prefix: &str) -> Result<OutboxEntry, NotifyError> {
        let id_prefix =
            EventId::parse_prefix(prefix).ok_or_else(|| NotifyError::NoEvent(prefix.to_owned()))?;
        let entries = self.list()?.entries;
        let mut matches = entries.into_iter().filter(|entry| entry.event.id.as_str().starts_with(id_prefix));
        let first = matches.next().ok_or_else(|| NotifyError::NoEvent(prefix.to_owned()))?;
        match matches.next() {
            Some(_) => Err(NotifyError::Ambiguous(prefix.to_owned())),
            None => Ok(first),
        }
    }

    fn remove(&self, id: &EventId) -> Result<(), NotifyError> {
        remove_if_present(&self.path(id))?;
        Ok(sync_dir(&self.dir)?)
    }

    /// Corrects times that were written while the clock was ahead.
    pub(crate) fn correct_clock(&self, now: Timestamp) -> Result<(), NotifyError> {
        let _lock = self.lock()?;
        for mut entry in self.list()?.entries {
            if entry.correct_clock(now) {
                self.save(&entry)?;
            }
        }
        Ok(())
    }

    /// Removes finished entries older than `keep_seconds`, and the oldest if there are too many.
    pub(crate) fn remove_expired(&self, now: i64, keep_seconds: i64) -> Result<(), NotifyError> {
        let _lock = self.lock()?;
        let entries = self.list()?.entries;
        let mut excess = entries.len().saturating_sub(ENTRIES_MAX);
        for entry in &entries {
            if entry.is_pending() || entry.is_open() {
                continue;
            }
            let is_old = now.saturating_sub(entry.last.seconds) > keep_seconds;
            if is_old || excess > 0 {
                excess = excess.saturating_sub(1);
                self.remove(&entry.event.id)?;
            }
        }
        Ok(())
    }
}

fn read(path: &Path) -> Result<OutboxEntry, NotifyError> {
    let damaged = |why: String| NotifyError::Damaged { path: path.to_owned(), why };
    let bytes = read_bounded(path, ENTRY_MAX_BYTES).map_err(|error| {
        if error.is_not_found() {
            NotifyError::NoEvent(path.file_name().unwrap_or_default().to_string_lossy().into_owned())
        } else {
            NotifyError::Sys(error)
        }
    })?;
    let entry: OutboxEntry = serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
    match entry.version {
        VERSION => Ok(entry),
        other => Err(damaged(format!("it has format version {other}, which this release does not support"))),
    }
}

/// Simulates `kill -9` in tests by aborting at a chosen write.
#[cfg(test)]
pub mod crash {
    use std::cell::Cell;

    thread_local! {
        static LEFT: Cell<Option<u32>> = const { Cell::new(None) };
    }

    /// Arranges a panic at the `count`th crash point from now, counted from 0. `None` disables it.
    pub fn after(count: Option<u32>) {
        LEFT.set(count);
    }

    pub fn point() {
        match LEFT.get() {
            Some(0) => {
                LEFT.set(None);
                std::panic::panic_any("crash");
            }
            Some(left) => LEFT.set(Some(left - 1)),
            None => {}
        }
    }
}
