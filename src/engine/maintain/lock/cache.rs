//! A local record of when each object's lock expires in one store.
//!
//! It is a cache; without it, every object is queried once. An entry is only used while plenty of time is
//! left. If somebody shortens a retention, which is possible in governance mode, that remains unnoticed
//! until the next query or `lock audit`.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::base::time::Timestamp;
use crate::maintain::lock::LockStore;
use crate::repo::open::LocalPaths;
use crate::store::vault::{LockMode, ObjectRetention};
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write, create_private_dir, read_bounded};

const HEADER: &str = "lifeboat locks 1";
/// Maximum file size, enough for about ten million objects.
const FILE_MAX_BYTES: u64 = 1 << 30;

/// Retentions by key.
#[derive(Debug, Default)]
pub struct LockCache {
    path: Option<PathBuf>,
    retentions: HashMap<String, ObjectRetention>,
}

impl LockCache {
    /// Opens this machine's lock cache for `store`.
    pub fn for_store(local: &LocalPaths, store: &LockStore) -> Self {
        Self::open(&local.cache.join("locks"), &store.client.location())
    }

    /// Reads the file for the store at `location` from `directory`; empty if it is missing or damaged.
    fn open(directory: &Path, location: &str) -> Self {
        let name = blake3::hash(location.as_bytes()).to_hex();
        let path = directory.join(format!("{}.locks", &name[..16]));
        let retentions = read_bounded(&path, FILE_MAX_BYTES).ok().and_then(|bytes| decode(&bytes));
        Self { path: Some(path), retentions: retentions.unwrap_or_default() }
    }

    pub(crate) fn get(&self, key: &str) -> Option<ObjectRetention> {
        self.retentions.get(key).copied()
    }

    pub(crate) fn set(&mut self, key: &str, retention: Option<ObjectRetention>) {
        match retention {
            Some(retention) => drop(self.retentions.insert(key.to_owned(), retention)),
            None => drop(self.retentions.remove(key)),
        }
    }

    /// Writes the file, dropping retentions that have expired by `now`.
    pub fn save(&mut self, now: Timestamp) -> Result<(), SysError> {
        self.retentions.retain(|_, retention| retention.until > now);
        let Some(path) = &self.path else { return Ok(()) };
        if let Some(directory) = path.parent() {
            create_private_dir(directory)?;
        }
        atomic_write(path, &self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        let mut text = format!("{HEADER}\n");
        for (key, ObjectRetention { mode, until }) in &self.retentions {
            let letter = &mode.as_str()[..1];
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{letter} {} {key}", until.seconds);
        }
        let hash = blake3::hash(text.as_bytes()).to_hex();
        text.push_str(&hash);
        text.into_bytes()
    }
}

fn decode(bytes: &[u8]) -> Option<HashMap<String, ObjectRetention>> {
    let end = bytes.len().checked_sub(64)?;
    let (text, hash) = bytes.split_at(end);
    if blake3::hash(text).to_hex().as_bytes() != hash {
        return None;
    }
    let mut lines = std::str::from_utf8(text).ok()?.lines();
    lines.next().filter(|head| *head == HEADER)?;
    let entry = |line: &str| {
        let mut words = line.splitn(3, ' ');
        let mode = match words.next()? {
            "g" => LockMode::Governance,
            "c" => LockMode::Compliance,
            _ => return None,
        };
        let seconds = words.next()?.parse().ok()?;
        Some((words.next()?.to_owned(), ObjectRetention { mode, until: Timestamp { seconds, nanos: 0 } }))
    };
    lines.map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::LockCache;
    use crate::base::time::Timestamp;
    use crate::store::vault::{LockMode, ObjectRetention};

    fn until(mode: LockMode, seconds: i64) -> ObjectRetention {
        ObjectRetention { mode, until: Timestamp { seconds, nanos: 0 } }
    }

    #[test]
    fn what_was_learned_is_there_next_time_unless_it_ended_or_was_altered() {
        let directory = tempfile::tempdir().unwrap();
        let now = Timestamp { seconds: 100, nanos: 0 };
        let mut ledger = LockCache::open(directory.path(), "s3://b");
        ledger.set("packs/00/a", Some(until(LockMode::Compliance, 200)));
        ledger.set("packs/00/b", Some(until(LockMode::Governance, 100)));
        ledger.set("config", Some(until(LockMode::Governance, 101)));
        ledger.save(now).unwrap();
        let again = LockCache::open(directory.path(), "s3://b");
        assert_eq!(again.get("packs/00/a"), Some(until(LockMode::Compliance, 200)));
        assert_eq!(again.get("config"), Some(until(LockMode::Governance, 101)));
        assert_eq!(again.get("packs/00/b"), None, "it has ended");
        assert_eq!(LockCache::open(directory.path(), "s3://other").get("config"), None);
        let path = std::fs::read_dir(directory.path()).unwrap().next().unwrap().unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap().replace("200", "900");
        std::fs::write(&path, text).unwrap();
        assert_eq!(LockCache::open(directory.path(), "s3://b").get("packs/00/a"), None);
    }
}
