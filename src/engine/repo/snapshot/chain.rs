//! Adds a snapshot to its host's chain: each holds its predecessor's hash, so that a lost one leaves a gap.
//!
//! The chain continues from the head that this machine remembers (`repo::snapshot::local_heads`), or from a newer record
//! in the store. If the head is lost, the next snapshot still links to it, and the gap reveals the loss to every
//! machine.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::path::PathBuf;

use bytes::Bytes;

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::repo::layout::host_for_key;
use crate::repo::open::Repository;
use crate::repo::snapshot::local_heads::{self, ChainHead};
use crate::repo::snapshot::{Snapshot, SnapshotError, decode, object_key, parse_key, spares};
use crate::repo::status::SnapshotStatus;
use crate::repo::status::records::ValidityRecords;
use crate::repo::validity::epoch::Epoch;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::get_stable;
use crate::sys::error::SysError;
use crate::sys::file::create_private_dir;
use crate::sys::lock::{FileLock, acquire_waiting};

/// How many of its predecessors a head remembers.
const PREDECESSORS_MAX: usize = 256;
/// No backup has a sequence number above this; following a forged one would use up the numbers.
const SEQUENCE_MAX: u64 = 1 << 62;

#[derive(Debug, thiserror::Error)]
pub enum ChainError {
    #[error("the host's earlier snapshots cannot be listed")]
    Store(#[source] StoreError),
    #[error("cannot record the host's newest snapshot")]
    Local(#[source] SysError),
}

/// The exclusive right to add the next snapshot, held by one process of this host at a time.
#[derive(Debug)]
pub(crate) struct ChainLock {
    state_dir: PathBuf,
    /// The host's name as in keys.
    host: String,
    /// `None` without a state directory. Concurrent backups may then fork the chain, which `check` reports.
    _lock: Option<FileLock>,
    /// The number of the next snapshot.
    sequence: u64,
    /// The value of the next snapshot's `previous` field.
    previous: Option<ObjectHash>,
    follows_loss: bool,
    predecessors: Vec<SnapshotId>,
    /// The store's timestamps of the host's snapshots, plus the head's commit time by the local clock.
    pub stored_times: Vec<Timestamp>,
}

impl ChainLock {
    /// Finds the end of `host`'s chain and reserves it; `epoch` is the record that the backup has read.
    pub(crate) fn acquire(repository: &Repository, host: &str, epoch: &Epoch) -> Result<Self, ChainError> {
        let (client, state_dir, host) = (repository.client(), repository.history_dir(), host_for_key(host));
        let dir = local_heads::directory(&state_dir);
        let lock = create_private_dir(&dir).ok();
        let lock = lock.and_then(|()| acquire_waiting(&dir.join(format!("{host}.lock"))).ok());
        let head = ChainHead::read(&state_dir, &host);
        let mut listed = list_host_records(repository, &host, head.as_ref()).map_err(ChainError::Store)?;
        listed.sort_by_key(|meta| Reverse(meta.modified));
        let ids: Vec<SnapshotId> = listed.iter().filter_map(id_of).collect();
        let unacknowledged = ChainHead::read_unacknowledged(&state_dir, &host);
        // The replicas that are left may be behind, so a head that they lack is not lost.
        if client.is_below_quorum()
            && let Some(head) = unacknowledged
                .clone()
                .filter(|one| ids.contains(&one.id))
                .or(head.clone().filter(|one| !ids.contains(&one.id)))
        {
            let sequence = unacknowledged.map_or(0, |one| one.sequence).max(head.sequence) + 1;
            let (previous, predecessors) = (Some(head.hash), predecessor_ids(ids, Some(head)));
            return Ok(Self {
                state_dir,
                host,
                _lock: lock,
                sequence,
                previous,
                follows_loss: false,
                predecessors,
                stored_times: Vec::new(),
            });
        }
        let stored_head = head.as_ref().filter(|head| ids.contains(&head.id));
        let missing_head = head.as_ref().filter(|_| stored_head.is_none());
        // The records matter only after a prune or a loss. They are read after the listing, so that they show every
        // deletion that it reflects.
        let needs_records =
            missing_head.is_some() || head.as_ref().map_or(0, |head| head.epoch) < epoch.settled;
        let records = needs_records
            .then(|| ValidityRecords::read_gc_state(client, repository.keyring()).ok())
            .flatten();
        let is_lost = head.as_ref().is_some_and(|head| {
            let head = head.load_retained(&state_dir, &host).unwrap_or_else(|| head.clone());
            match records.as_ref().map(|records| records.status_of_head(&host, &head, stored_head.is_some()))
            {
                Some(status) => {
                    head.record_status(&state_dir, &host, status == SnapshotStatus::Lost);
                    return status == SnapshotStatus::Lost;
                }
                // Leave the decision to a later command.
                None if needs_records => head.retain(&state_dir, &host),
                None => {}
            }
            head.is_lost
        });
        let newest = find_predecessor(repository, &host, &listed, stored_head)?;
        let follows_loss = is_lost && missing_head.is_some();
        let previous = match missing_head {
            Some(head) if follows_loss || newest.is_none() && records.is_none() => Some(head.hash),
            _ => newest.map(|(_, hash)| hash),
        };
        // A replica may have brought snapshots with higher numbers and older dates, which a rollback had taken away.
        let knows_all = |head: &&ChainHead| unknown_ids(ids.clone(), head).is_empty();
        let last_sequence =
            match stored_head.filter(|head| newest.is_some_and(|(id, _)| id == head.id)).filter(knows_all) {
                Some(head) => head.sequence,
                None => head.as_ref().map_or(0, |head| head.sequence).max(sequence_above_all(&listed)),
            };
        // Never reuse a number that a prune has seen, or the loss of that snapshot would look like a deletion.
        let pruned_sequence = records.and_then(|records| records.heads?.highest(&host));
        // Snapshots from rotating disks may be copied into one repository, where the numbers determine their order.
        let other_heads =
            repository.other_history_dirs().into_iter().filter_map(|dir| ChainHead::read(&dir, &host));
        let last_sequence =
            other_heads.chain(unacknowledged).map(|head| head.sequence).fold(last_sequence, u64::max);
        let sequence =
            last_sequence.max(pruned_sequence.filter(|seen| *seen < SEQUENCE_MAX).unwrap_or(0)) + 1;
        let finished = head.as_ref().and_then(|head| head.finished);
        let stored_times = listed.iter().filter_map(|meta| meta.modified).chain(finished).collect();
        let earlier = predecessor_ids(ids, head);
        Ok(Self {
            state_dir,
            host,
            _lock: lock,
            sequence,
            previous,
            follows_loss,
            predecessors: earlier,
            stored_times,
        })
    }

    /// Makes `snapshot` the next in the chain.
    pub(crate) fn link(&self, snapshot: &mut Snapshot) {
        (snapshot.sequence, snapshot.previous) = (self.sequence, self.previous);
        snapshot.follows_loss = self.follows_loss;
    }

    /// Records the snapshot that was just committed as the new head, if enough replicas have it.
    pub(crate) fn extend(
        self,
        id: SnapshotId,
        hash: ObjectHash,
        epoch: u64,
        now: Timestamp,
        has_quorum: bool,
    ) -> Result<(), ChainError> {
        let (sequence, earlier) = (self.sequence, self.predecessors);
        let head = ChainHead { id, sequence, hash, epoch, finished: Some(now), is_lost: false, earlier };
        let write = if has_quorum { ChainHead::write } else { ChainHead::write_unacknowledged };
        write(&head, &self.state_dir, &self.host).map_err(ChainError::Local)
    }
}

/// The records of `host`. Redundant copies are checked only if the `head` is not among them, which saves most backups a
/// request.
fn list_host_records(
    repository: &Repository,
    host: &str,
    head: Option<&ChainHead>,
) -> Result<Vec<ObjectMeta>, StoreError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let prefix = format!("{}{host}/", ObjectKind::Snapshot.prefix());
    let Some(head) = head else { return spares::list(client, keyring, &prefix) };
    let (mut listed, key) = (client.list(&prefix)?, object_key(host, &head.id)?);
    let is_head_visible =
        |records: ValidityRecords| records.status_of_head(host, head, true) == SnapshotStatus::Visible;
    if listed.iter().all(|meta| id_of(meta) != Some(head.id))
        && spares::matches_hash(client, &key, &head.hash)
        && ValidityRecords::read_gc_state(client, keyring).is_ok_and(is_head_visible)
    {
        client.repair_tracker().record_repaired(&key);
        listed.push(ObjectMeta { key, size: 0, modified: head.finished });
    }
    Ok(listed)
}

/// A sequence number above those of all `listed` snapshots, for a machine that did not create the newest one and may
/// be unable to read it. The store's timestamps in milliseconds exceed any earlier number.
fn sequence_above_all(listed: &[ObjectMeta]) -> u64 {
    let millis = |time: Timestamp| {
        u64::try_from(time.seconds).ok()?.checked_mul(1000)?.checked_add(u64::from(time.nanos / 1_000_000))
    };
    listed.iter().filter_map(|meta| millis(meta.modified?)).fold(listed.len() as u64, u64::max)
}

/// The last snapshots before the next: those in `stored` that are new to this machine, then those it knows.
fn predecessor_ids(stored: Vec<SnapshotId>, head: Option<ChainHead>) -> Vec<SnapshotId> {
    let all = match head {
        Some(head) => [unknown_ids(stored, &head), vec![head.id], head.earlier].concat(),
        None => stored,
    };
    all.into_iter().take(PREDECESSORS_MAX).collect()
}

/// Those of `stored`, which are newest first, that are new to the machine with this `head`.
fn unknown_ids(mut stored: Vec<SnapshotId>, head: &ChainHead) -> Vec<SnapshotId> {
    let known: HashSet<&SnapshotId> = head.earlier.iter().chain([&head.id]).collect();
    // Snapshots older than the oldest known one were already dropped from the list.
    stored.truncate(stored.iter().rposition(|id| known.contains(id)).unwrap_or(stored.len()));
    stored.retain(|id| !known.contains(id));
    stored
}

fn id_of(meta: &ObjectMeta) -> Option<SnapshotId> {
    parse_key(meta.key.as_str()).map(|(_, id)| id)
}

/// The hash of the record that the next snapshot follows, with its id: the first of `by_age` that is still
/// stored. The store's clock only selects it: a wrong choice causes a fork that `check` reports.
fn find_predecessor(
    repository: &Repository,
    host: &str,
    by_age: &[ObjectMeta],
    stored_head: Option<&ChainHead>,
) -> Result<Option<(SnapshotId, ObjectHash)>, ChainError> {
    // A link to damaged bytes would break when the record is repaired. A writer's key cannot detect the damage.
    let is_damaged = |id: &SnapshotId, object: &[u8]| {
        matches!(decode(repository.keyring(), host, id, object), Err(SnapshotError::Damaged { .. }))
    };
    for meta in by_age {
        let Some(id) = id_of(meta) else { continue };
        // The hash of the host's own last snapshot is already known. Any other snapshot must be fetched and
        // checked for corruption in transit, even though the host may be unable to decrypt it.
        if let Some(head) = stored_head.filter(|head| head.id == id) {
            return Ok(Some((id, head.hash)));
        }
        // A damaged or restored record has a new timestamp. Linking to it would leave the head without a successor.
        if stored_head.is_some_and(|head| head.earlier.contains(&id)) {
            continue;
        }
        let accept = |object: &Bytes| (!is_damaged(&id, object)).then(|| object.clone());
        let repaired =
            || repository.client().get_repaired(&meta.key, limits::SNAPSHOT_MAX_BYTES, accept).ok()?;
        let read = match most_common_copy(repository.client(), &meta.key) {
            Ok(object) if decode(repository.keyring(), host, &id, &object).is_ok() => Ok(object),
            Err(error)
                if error.is_not_found() && !repository.client().repair_tracker().is_lost(&meta.key) =>
            {
                continue;
            }
            read => repaired().map_or(read, Ok),
        };
        match read {
            Ok(object) if is_damaged(&id, &object) => continue,
            Ok(object) => return Ok(Some((id, ObjectHash(*blake3::hash(&object).as_bytes())))),
            Err(error) if error.is_not_found() || error.is_unreadable() => continue,
            Err(error) => return Err(ChainError::Store(error)),
        }
    }
    Ok(None)
}

/// The record `key` as most replicas have it. A link to a damaged copy would break when that is repaired.
fn most_common_copy(client: &Client, key: &ObjectKey) -> Result<Bytes, StoreError> {
    let copies = client.copies(key, limits::SNAPSHOT_MAX_BYTES);
    let rank = |copy: &&Bytes| (copies.iter().filter(|other| other == copy).count(), copy.len());
    match copies.iter().max_by_key(rank).filter(|copy| copies.len() > 1 && !copy.is_empty()) {
        Some(copy) => Ok(copy.clone()),
        None => get_stable(client, key, limits::SNAPSHOT_MAX_BYTES),
    }
}
