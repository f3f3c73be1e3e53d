//! A host's chain of snapshots: each holds its predecessor's hash, so `check` can detect tampering.
//!
//! The host remembers its newest snapshot, the head. If that local record is lost, the chain continues from
//! the newest object in the store. A head missing from the store raises an alarm, because the repository may
//! have been rolled back. The lost head is remembered alongside the new one until somebody acknowledges it.
//! No data depends on this record; it only makes attacks visible.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::repo::epoch::Epoch;
use crate::repo::heads::Heads;
use crate::repo::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::{Snapshot, parse_key, snapshot_key};
use crate::repo::visible::Visibility;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::refetch::get_settled;
use crate::sys::error::{SysError, SysResult};
use crate::sys::file::{atomic_write, create_private_dir, remove_if_present};
use crate::sys::lock::{Lock, acquire_waiting};

/// The newest snapshot of a chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub id: SnapshotId,
    pub sequence: u64,
    pub hash: ObjectHash,
    /// The number of the epoch record that its backup used.
    #[serde(default)]
    pub epoch: u64,
    /// When the snapshot was committed, by this machine's clock.
    #[serde(default)]
    pub finished: Option<Timestamp>,
    /// True once it was found missing, though no collection had deleted it. Later ones do not change that.
    #[serde(default)]
    pub is_lost: bool,
}

/// The heads that this machine remembers, by host, including lost heads not yet acknowledged.
pub fn remembered(state_dir: &Path) -> Vec<(String, Head)> {
    let files = std::fs::read_dir(state_dir.join("chain")).into_iter().flatten().flatten();
    let head = |path: PathBuf| {
        let name = path.file_name()?.to_str()?;
        let lost = || name.strip_suffix(".lost")?.rsplit_once('.').map(|(host, _)| host);
        let host = name.strip_suffix(".json").or_else(lost)?.to_owned();
        Some((host, Head::decode(&std::fs::read(&path).ok()?)?))
    };
    let mut heads: Vec<(String, Head)> = files.filter_map(|file| head(file.path())).collect();
    heads.sort_by_key(|(_, head)| (head.id, !head.is_lost));
    heads.dedup_by_key(|(_, head)| head.id);
    heads
}

/// The keys of remembered heads that are missing from the store. Excludes heads that the store cannot be
/// queried for, and heads that garbage collection deleted according to its signed records.
pub fn lost(client: &Client, keyring: &Keyring, state_dir: &Path) -> Vec<String> {
    let is_missing = |(host, head): &(String, Head)| {
        let found = Key::new(snapshot_key(host, &head.id)).and_then(|key| client.stat(&key));
        matches!(found, Err(StoreError::NotFound { .. }))
    };
    let mut missing = remembered(state_dir);
    missing.retain(|one| one.1.is_lost || is_missing(one));
    let collected = (!missing.is_empty()).then(|| Visibility::read_collected(client, keyring));
    if let Some(Err(error)) = &collected {
        // A damaged epoch record is reported separately, and hides what was deleted on purpose.
        missing.retain(|(_, head)| head.is_lost || !error.is_loss());
    } else if let Some(Ok(collected)) = collected {
        missing.retain(|one @ (host, head)| {
            // A record that is put back after a collection has ended stays void.
            let is_back = head.is_lost && !collected.is_void(&head.id, head.epoch) && !is_missing(one);
            let is_lost = !is_back && !head.was_collected(host, client, &collected);
            let path = lost_path(&state_dir.join("chain"), host, &head.id);
            // Best effort: otherwise the next command reaches the same conclusion.
            let _ = match (is_lost, head.is_lost) {
                (true, true) => Ok(()),
                (true, false) => atomic_write(&path, &Head { is_lost, ..head.clone() }.encode()),
                (false, _) => remove_if_present(&path),
            };
            is_lost
        });
    }
    let mut keys: Vec<String> = missing.iter().map(|(host, head)| snapshot_key(host, &head.id)).collect();
    keys.sort();
    keys.dedup();
    keys
}

/// Stops tracking the lost or deliberately removed head `key`. Returns false if it was not tracked.
pub fn acknowledge(state_dir: &Path, key: &str) -> SysResult<bool> {
    let Some((host, id)) = parse_key(key) else { return Ok(false) };
    if !remembered(state_dir).iter().any(|(of, head)| of == host && head.id == id) {
        return Ok(false);
    }
    let dir = state_dir.join("chain");
    remove_if_present(&lost_path(&dir, host, &id))?;
    let path = dir.join(format!("{host}.json"));
    let head = std::fs::read(&path).ok().and_then(|bytes| Head::decode(&bytes));
    if head.is_some_and(|head| head.id == id) {
        remove_if_present(&path)?;
    }
    Ok(true)
}

fn lost_path(dir: &Path, host: &str, id: &SnapshotId) -> PathBuf {
    dir.join(format!("{host}.{id}.lost"))
}

#[derive(Debug, thiserror::Error)]
pub enum ChainError {
    #[error("the host's earlier snapshots cannot be listed")]
    Store(#[source] StoreError),
    #[error("cannot record the host's newest snapshot")]
    Local(#[source] SysError),
}

/// The exclusive right to add the next snapshot, held by one process of this host at a time.
#[derive(Debug)]
pub struct Chain {
    path: PathBuf,
    /// `None` without a state directory. Concurrent backups may then fork the chain, which `check` reports.
    _lock: Option<Lock>,
    /// The number of the next snapshot.
    sequence: u64,
    /// The value of the next snapshot's `previous` field.
    previous: Option<ObjectHash>,
    follows_loss: bool,
    /// The store's timestamps of the host's snapshots, plus the head's commit time by the local clock.
    pub stored: Vec<Timestamp>,
}

impl Chain {
    /// Finds the end of `host`'s chain and reserves it; `epoch` is the record that the backup has read.
    pub fn hold(client: &Client, state_dir: &Path, host: &str, epoch: &Epoch) -> Result<Self, ChainError> {
        let dir = state_dir.join("chain");
        let name = host_for_key(host);
        let lock = create_private_dir(&dir).ok();
        let lock = lock.and_then(|()| acquire_waiting(&dir.join(format!("{name}.lock"))).ok());
        let path = dir.join(format!("{name}.json"));
        let head = std::fs::read(&path).ok().and_then(|bytes| Head::decode(&bytes));
        let overlooked = || head.clone().filter(|head| head.was_overlooked(&name, client, epoch));
        let (listed, overlooked) = client.beside(|| client.list(&format!("snapshots/{name}/")), overlooked);
        let listed = listed.map_err(ChainError::Store)?;
        if let Some(head) = overlooked {
            let path = lost_path(&dir, &name, &head.id);
            // If this write fails, writing the new head will fail too, so the old head stays on record.
            let _ = atomic_write(&path, &Head { is_lost: true, ..head }.encode());
        }
        let newest = newest_link(client, &listed, head.as_ref())?;
        // A machine that was restored, or whose repository has moved, no longer knows its last sequence
        // number and may be unable to read it. Fall back on the store's timestamps in milliseconds, which
        // exceed any earlier number.
        let millis = |time: Timestamp| {
            u64::try_from(time.seconds)
                .ok()?
                .checked_mul(1000)?
                .checked_add(u64::from(time.nanos / 1_000_000))
        };
        let times = listed.iter().filter_map(|meta| millis(meta.modified?));
        let count = times.fold(listed.len() as u64, u64::max);
        let finished = head.as_ref().and_then(|head| head.finished);
        let has = |id: &SnapshotId| listed.iter().any(|meta| id_of(meta) == Some(*id));
        let mut follows_loss = false;
        let (sequence, previous) = match (head, newest) {
            (None, newest) => (count + 1, newest.map(|(_, hash)| hash)),
            (Some(head), newest) if !has(&head.id) => {
                let lost = lost_path(&dir, &name, &head.id);
                let known = std::fs::read(&lost).ok().and_then(|bytes| Head::decode(&bytes));
                let _ = if known.is_some() { Ok(()) } else { atomic_write(&lost, &head.encode()) };
                // The gap after a lost snapshot shows every machine that its data must not be pruned.
                follows_loss = known.is_some_and(|known| known.is_lost);
                let newest = newest.filter(|_| !follows_loss);
                (head.sequence.max(count) + 1, Some(newest.map_or(head.hash, |(_, hash)| hash)))
            }
            // The store is newer than this host's record: the host was restored, or its name is used twice.
            (Some(head), Some((id, hash))) if id != head.id => (head.sequence.max(count) + 1, Some(hash)),
            (Some(head), _) => (head.sequence + 1, Some(head.hash)),
        };
        let stored = listed.iter().filter_map(|meta| meta.modified).chain(finished).collect();
        Ok(Self { path, _lock: lock, sequence, previous, follows_loss, stored })
    }

    /// Makes `snapshot` the next in the chain.
    pub fn link(&self, snapshot: &mut Snapshot) {
        (snapshot.sequence, snapshot.previous) = (self.sequence, self.previous);
        snapshot.follows_loss = self.follows_loss;
    }

    /// Records the snapshot that was just committed as the new head.
    pub fn extend(
        self,
        id: SnapshotId,
        hash: ObjectHash,
        epoch: u64,
        now: Timestamp,
    ) -> Result<(), ChainError> {
        let head = Head { id, sequence: self.sequence, hash, epoch, finished: Some(now), is_lost: false };
        atomic_write(&self.path, &head.encode()).map_err(ChainError::Local)
    }
}

impl Head {
    /// Whether this snapshot of `host`, which is missing, may have been deleted by a collection.
    pub fn was_collected(&self, host: &str, client: &Client, visibility: &Visibility) -> bool {
        !self.is_lost
            && visibility.is_void(&self.id, self.epoch)
            && !self.was_overlooked(host, client, &visibility.epoch)
    }

    /// True if a collection has made this snapshot void without seeing it, whether or not it is stored now.
    pub fn was_overlooked(&self, host: &str, client: &Client, epoch: &Epoch) -> bool {
        let lacks_it = |heads: Heads| !heads.covers(host, &self.id, self.sequence, self.epoch);
        self.epoch < epoch.settled && Heads::read(client, epoch).ok().flatten().is_some_and(lacks_it)
    }

    /// A line of JSON and its hash, so that accidental changes are noticed.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = serde_json::to_vec(self).unwrap_or_default();
        let hash = blake3::hash(&bytes).to_hex();
        bytes.push(b'\n');
        bytes.extend_from_slice(hash.as_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let end = bytes.iter().position(|byte| *byte == b'\n')?;
        let (json, hash) = bytes.split_at(end);
        let is_whole = blake3::hash(json).to_hex().as_bytes() == &hash[1..];
        if is_whole { serde_json::from_slice(json).ok() } else { None }
    }
}

fn id_of(meta: &ObjectMeta) -> Option<SnapshotId> {
    parse_key(meta.key.as_str()).map(|(_, id)| id)
}

/// The newest snapshot by the store's clock, and the hash of its object. The clock only selects the
/// predecessor: a wrong choice causes a fork that `check` reports, but never data loss.
fn newest_link(
    client: &Client,
    listed: &[ObjectMeta],
    known: Option<&Head>,
) -> Result<Option<(SnapshotId, ObjectHash)>, ChainError> {
    let mut by_age: Vec<_> = listed.iter().collect();
    by_age.sort_by_key(|meta| std::cmp::Reverse(meta.modified));
    for meta in by_age {
        let Some(id) = id_of(meta) else { continue };
        // The hash of the host's own last snapshot is already known. Any other snapshot must be fetched and
        // checked for corruption in transit, even though the host may be unable to decrypt it.
        if let Some(head) = known.filter(|head| head.id == id) {
            return Ok(Some((id, head.hash)));
        }
        match most_common_copy(client, &meta.key) {
            Ok(object) => return Ok(Some((id, ObjectHash(*blake3::hash(&object).as_bytes())))),
            Err(StoreError::NotFound { .. }) => continue,
            Err(error) => return Err(ChainError::Store(error)),
        }
    }
    Ok(None)
}

/// The record `key` as most replicas have it. A link to a damaged copy would break when that is repaired.
fn most_common_copy(client: &Client, key: &Key) -> Result<Bytes, StoreError> {
    let mut copies = Vec::new();
    client.each_copy(key, limits::SNAPSHOT_MAX_BYTES, |copy| {
        copies.push(copy);
        false
    });
    let rank = |copy: &&Bytes| (copies.iter().filter(|other| other == copy).count(), copy.len());
    match copies.iter().max_by_key(rank).filter(|copy| copies.len() > 1 && !copy.is_empty()) {
        Some(copy) => Ok(copy.clone()),
        None => get_settled(client, key, limits::SNAPSHOT_MAX_BYTES),
    }
}
