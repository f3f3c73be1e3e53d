//! Objects that recently needed repair. No data is lost, but their disk should be replaced.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::base::time::Timestamp;

/// How long a repaired object stays in the log.
pub const RETENTION_DAYS: i64 = 30;
/// Keeps the record small when a whole disk goes bad.
const ENTRIES_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RepairEntry {
    /// When the damage was found, or when it was repaired.
    pub time: Timestamp,
    /// False while the object is still damaged in the store.
    pub is_repaired: bool,
}

/// Repair entries, by object key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairLog(BTreeMap<String, RepairEntry>);

impl RepairLog {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn get(&self, key: &str) -> Option<&RepairEntry> {
        self.0.get(key)
    }

    /// When an object was last found damaged, or repaired.
    pub fn newest(&self) -> Option<Timestamp> {
        self.0.values().map(|entry| entry.time).max()
    }

    /// The objects that are still damaged in the store.
    pub fn unrepaired(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, entry)| !entry.is_repaired).map(|(key, _)| key.as_str())
    }

    /// Notes that `key` is damaged, but repairable.
    pub fn record_damaged(&mut self, key: &str, time: Timestamp) {
        if self.get(key).is_none_or(|entry| entry.is_repaired) {
            self.set(key, RepairEntry { time, is_repaired: false });
        }
    }

    pub(crate) fn record_repaired(&mut self, key: &str, time: Timestamp) {
        self.set(key, RepairEntry { time, is_repaired: true });
    }

    fn set(&mut self, key: &str, entry: RepairEntry) {
        if self.0.len() < ENTRIES_MAX || self.0.contains_key(key) {
            self.0.insert(key.to_owned(), entry);
        }
    }

    /// Merges the entries of `other`. If both have an entry for an object, the later one wins.
    pub fn merge(&mut self, other: &Self) {
        for (key, entry) in &other.0 {
            self.set(key, *self.get(key).map_or(entry, |own| own.max(entry)));
        }
    }

    pub fn retain(&mut self, keep: impl Fn(&str, &RepairEntry) -> bool) {
        self.0.retain(|key, entry| keep(key, entry));
    }

    /// Drops the objects that were repaired too long before `now`.
    pub fn expire(&mut self, now: Timestamp) {
        let is_recent = |time: Timestamp| now.seconds.saturating_sub(time.seconds) < RETENTION_DAYS * 86_400;
        self.retain(|_, entry| !entry.is_repaired || is_recent(entry.time));
    }
}
