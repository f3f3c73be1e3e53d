//! The writes that each replica has missed: one small journal per replica, in the state directory, fsynced.
//!
//! The journal holds keys, not bodies: a missing object is copied from a replica that has it. Before a write
//! is acknowledged, a line is appended under a file lock and synced, so a process killed at any moment leaves
//! a queue that lists everything missing. Surplus entries are detected when the queue is drained. A line
//! truncated by a crash has no end mark and is skipped. Writes that were never acknowledged may not be
//! listed; comparing listings finds them.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use crate::base::time::Clock as _;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::spec::ReplicaRole;
use crate::sys::clock::SystemClock;
use crate::sys::error::{SysError, SysResult};
use crate::sys::file::{atomic_write, create_private_dir, read_bounded, sync_dir};
use crate::sys::lock::{FileLock, FileLockError, acquire_waiting};
use crate::sys::parallel::lock;

const JOURNAL_MAX_BYTES: u64 = 1 << 30;
/// A journal is compacted once it exceeds `2 * entries + SLACK_LINES` lines.
const SLACK_LINES: usize = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MissedOperation {
    /// The replica lacks the object, or its copy differs from the others.
    Put,
    /// The replica still has an object that was deleted.
    Delete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueueEntry {
    pub operation: MissedOperation,
    /// When the operation was missed, in Unix seconds.
    pub missed_at: i64,
}

impl QueueEntry {
    fn journal_line(&self, key: &ObjectKey) -> String {
        let verb = if self.operation == MissedOperation::Put { "put" } else { "del" };
        format!("{verb} {} {key}", self.missed_at)
    }
}

/// The queue of one replica, shared by the processes of this machine.
#[derive(Debug, Default)]
pub struct ReplicaQueue {
    role: ReplicaRole,
    /// `None` for an in-memory queue.
    path: Option<PathBuf>,
    pending: Mutex<BTreeMap<ObjectKey, QueueEntry>>,
}

impl ReplicaQueue {
    /// The queue of replica `name` in `directory`, which is created if necessary.
    pub(crate) fn open(directory: &Path, name: &str, role: ReplicaRole) -> SysResult<Self> {
        create_private_dir(directory)?;
        let queue = Self { role, path: Some(directory.join(format!("{name}.queue"))), ..Self::default() };
        queue.reload()?;
        Ok(queue)
    }

    /// Records durably that `operation` has to be done for `key`; `false` if that was recorded before.
    pub(crate) fn add(&self, key: &ObjectKey, operation: MissedOperation) -> SysResult<bool> {
        let entry = QueueEntry { operation, missed_at: SystemClock.now().seconds };
        // Many reads may miss the same object at once: only the first records it.
        if lock(&self.pending).insert(key.clone(), entry).is_some_and(|before| before.operation == operation)
        {
            return Ok(false);
        }
        self.append(&entry.journal_line(key)).map(|()| true)
    }

    pub(crate) fn mark_done(&self, key: &ObjectKey) -> SysResult<()> {
        if lock(&self.pending).remove(key).is_none() {
            return Ok(());
        }
        self.append(&format!("end 0 {key}"))
    }

    pub(crate) fn entries(&self) -> BTreeMap<ObjectKey, QueueEntry> {
        lock(&self.pending).clone()
    }

    /// Whether the replica still has `key` although it was deleted.
    pub fn has_pending_delete(&self, key: &ObjectKey) -> bool {
        lock(&self.pending).get(key).is_some_and(|entry| entry.operation == MissedOperation::Delete)
    }

    /// Whether the replica has missed an object that `is_match`.
    pub(crate) fn has_pending_put(&self, is_match: impl Fn(&ObjectKey) -> bool) -> bool {
        lock(&self.pending)
            .iter()
            .any(|(key, entry)| entry.operation == MissedOperation::Put && is_match(key))
    }

    pub(crate) fn contains(&self, key: &ObjectKey) -> bool {
        lock(&self.pending).contains_key(key)
    }

    pub(crate) fn len(&self) -> usize {
        lock(&self.pending).len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads what other processes have recorded, and rewrites the journal if most of it is obsolete.
    pub(crate) fn reload(&self) -> SysResult<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let _lock = lock_journal(path)?;
        let text = if path.exists() { read_bounded(path, JOURNAL_MAX_BYTES)? } else { Vec::new() };
        let (mut entries, line_count) = parse(&text);
        // Release 0.4 has queued every deletion for mirrors too; see `remove`.
        entries.retain(|key, entry| {
            let is_record =
                matches!(key.kind(), ObjectKind::Slot | ObjectKind::Session | ObjectKind::Decision);
            is_record || entry.operation == MissedOperation::Put || self.role == ReplicaRole::Required
        });
        if line_count > entries.len() * 2 + SLACK_LINES || (entries.is_empty() && line_count > 0) {
            let line = |(key, entry): (&ObjectKey, &QueueEntry)| format!("\n{} .", entry.journal_line(key));
            atomic_write(path, entries.iter().map(line).collect::<String>().as_bytes())?;
        }
        *lock(&self.pending) = entries;
        Ok(())
    }

    fn append(&self, line: &str) -> SysResult<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let _lock = lock_journal(path)?;
        let is_new = !path.exists();
        let append = || {
            let mut file = OpenOptions::new()
                .append(true)
                .create(true)
                .mode(0o600)
                .custom_flags(libc::O_NOFOLLOW)
                .open(path)?;
            // Begins with a line feed, so that a line truncated by a crash stays separate.
            file.write_all(format!("\n{line} .").as_bytes())?;
            file.sync_data()
        };
        append().map_err(|error| SysError::at("write", path, error))?;
        path.parent().filter(|_| is_new).map_or(Ok(()), sync_dir)
    }
}

fn lock_journal(path: &Path) -> SysResult<FileLock> {
    acquire_waiting(&path.with_extension("lock")).map_err(|error| match error {
        FileLockError::Sys(error) => error,
        busy => SysError::at("lock", path, std::io::Error::other(busy.to_string())),
    })
}

/// Replays a journal; returns the outstanding entries and the line count.
fn parse(text: &[u8]) -> (BTreeMap<ObjectKey, QueueEntry>, usize) {
    let mut entries = BTreeMap::new();
    let mut line_count = 0;
    for line in text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        line_count += 1;
        let words: Vec<&str> =
            std::str::from_utf8(line).map(|line| line.split(' ').collect()).unwrap_or_default();
        let [verb, missed_at, key, "."] = words[..] else { continue };
        let (Ok(missed_at), Ok(key)) = (missed_at.parse(), ObjectKey::new(key)) else { continue };
        let entry = |operation| QueueEntry { operation, missed_at };
        match verb {
            "put" => drop(entries.insert(key, entry(MissedOperation::Put))),
            "del" => drop(entries.insert(key, entry(MissedOperation::Delete))),
            "end" => drop(entries.remove(&key)),
            _ => {}
        }
    }
    (entries, line_count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::contract::key;

    fn open(dir: &tempfile::TempDir) -> ReplicaQueue {
        ReplicaQueue::open(dir.path(), "r", ReplicaRole::Required).unwrap()
    }

    #[test]
    fn entries_outlive_the_process_and_are_shared_between_processes() {
        let dir = tempfile::tempdir().unwrap();
        let (one, two) = (open(&dir), open(&dir));
        one.add(&key("packs/00/a"), MissedOperation::Put).unwrap();
        two.add(&key("sessions/b"), MissedOperation::Delete).unwrap();
        one.add(&key("packs/00/c"), MissedOperation::Put).unwrap();
        one.mark_done(&key("packs/00/c")).unwrap();
        drop(one);
        let again = open(&dir);
        assert_eq!(again.entries().into_keys().collect::<Vec<_>>(), [key("packs/00/a"), key("sessions/b")]);
        assert!(
            again.has_pending_delete(&key("sessions/b")) && !again.has_pending_delete(&key("packs/00/a"))
        );
        two.reload().unwrap();
        assert_eq!(two.entries(), again.entries());
    }

    #[test]
    fn a_mirror_ignores_the_deletions_of_data_that_an_earlier_release_has_queued() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("r.queue"), "del 1 packs/00/a .\ndel 1 sessions/c .\nput 1 index/d .")
            .unwrap();
        let queue = ReplicaQueue::open(dir.path(), "r", ReplicaRole::Mirror).unwrap();
        assert_eq!(Vec::from_iter(queue.entries().into_keys()), [key("index/d"), key("sessions/c")]);
    }

    #[test]
    fn a_torn_line_costs_only_itself() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("r.queue");
        let whole = "\nput 1 packs/00/a .\ndel 2 packs/00/b .\nend 0 packs/00/a .";
        for cut in 0..=whole.len() {
            std::fs::write(&path, &whole[..cut]).unwrap();
            let queue = open(&dir);
            queue.add(&key("packs/00/new"), MissedOperation::Put).unwrap();
            let entries = open(&dir).entries();
            assert!(entries.contains_key(&key("packs/00/new")), "{cut}");
            let put_whole = (19..whole.len()).contains(&cut);
            assert_eq!(entries.contains_key(&key("packs/00/a")), put_whole, "{cut}");
            assert!(entries.len() <= 3);
        }
    }

    #[test]
    fn history_is_written_away() {
        let dir = tempfile::tempdir().unwrap();
        let queue = open(&dir);
        for n in 0..20 {
            queue.add(&key(&format!("packs/00/{n}")), MissedOperation::Put).unwrap();
            queue.mark_done(&key(&format!("packs/00/{n}"))).unwrap();
        }
        queue.reload().unwrap();
        assert_eq!(std::fs::metadata(dir.path().join("r.queue")).unwrap().len(), 0);
    }
}
