//! Permits for deleting objects from a repository. Only this module can create them.
//!
//! A lost or unreadable snapshot may be restored from another copy, and until then it is unknown which data it needs.
//! So no prune permit is issued until every such loss has been accepted.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::layout::{CONFIG_KEY, host_for_key};
use crate::repo::objects::{delete, quarantine, spare};
use crate::repo::open::Repository;
use crate::repo::snapshot::{StoredSnapshot, parse_key, snapshot_key};
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, StatusInputs};
use crate::repo::validity::heads::HeadsList;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;

/// Why nothing may be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PruneBlocker {
    /// A decision cannot be read; it may undelete a forgotten snapshot.
    Decision {
        key: String,
        reason: String,
    },
    /// This many losses are not accepted.
    Lost {
        count: usize,
    },
    Unreadable {
        id: SnapshotId,
    },
}

/// What to do with snapshots whose status is [`SnapshotStatus::Revoked`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevokedPolicy {
    Keep,
    Delete,
}

/// Proof that every snapshot is accounted for, so that garbage may be deleted.
#[derive(Clone, Debug)]
pub struct PrunePermit {
    /// The keys of the snapshots that may be deleted.
    deletable_keys: BTreeSet<String>,
    /// The records of sessions that explain why an announced snapshot is missing.
    protected_sessions: HashSet<String>,
}

impl SnapshotStatuses {
    pub fn prune_permit(&self, revoked: RevokedPolicy) -> Result<PrunePermit, PruneBlocker> {
        if let Some((key, what)) = self.visibility().decisions.damaged.first() {
            return Err(PruneBlocker::Decision { key: key.to_string(), reason: what.clone() });
        }
        let count = self.unaccepted_losses().count();
        if count > 0 {
            return Err(PruneBlocker::Lost { count });
        }
        if let Some((entry, _)) = self.stored().find(|(_, status)| *status == SnapshotStatus::Unreadable) {
            return Err(PruneBlocker::Unreadable { id: entry.id });
        }
        let records = &self.inputs.records;
        let previous_hash = |entry: &StoredSnapshot| {
            entry
                .snapshot
                .as_ref()
                .ok()
                .filter(|one| !records.has_seen(&entry.host, one, &entry.hash))?
                .previous
        };
        let followed: HashSet<ObjectHash> = self.inputs.listed.iter().filter_map(previous_hash).collect();
        // Delete a record only if the resulting gap in the chain cannot be mistaken for a loss. Other records wait for
        // the next prune, which lists them as deleted.
        let is_deletable =
            |(entry, status): &(&StoredSnapshot, SnapshotStatus)| match (status, &entry.snapshot) {
                (SnapshotStatus::Void, Ok(one)) => {
                    records.has_deleted(&entry.hash)
                        || !followed.contains(&entry.hash)
                            && records.was_discarded(
                                &entry.host,
                                &one.id,
                                one.sequence,
                                one.epoch,
                                &entry.hash,
                            )
                }
                (SnapshotStatus::Revoked, _) => {
                    revoked == RevokedPolicy::Delete && records.has_deleted(&entry.hash)
                }
                (SnapshotStatus::Forgotten, Err(_)) => {
                    !records.visibility.ledger.contains(&entry.id)
                        && records.heads.as_ref().is_none_or(|heads| heads.saw_unreadable(&entry.id))
                }
                _ => false,
            };
        let deletable_keys =
            self.stored().filter(is_deletable).map(|(entry, _)| snapshot_key(&entry.host, &entry.id));
        let StatusInputs { commit_markers, listed, .. } = &self.inputs;
        let unlisted =
            commit_markers.unresolved(&self.inputs.records, listed).into_iter().map(|marker| marker.session);
        let unseen =
            listed.iter().filter(|entry| self.inputs.records.is_unseen_void(entry)).map(|entry| entry.id);
        let protected_sessions =
            unlisted.chain(unseen).filter_map(|id| commit_markers.unfinished_sessions.get(&id).cloned());
        Ok(PrunePermit {
            deletable_keys: deletable_keys.collect(),
            protected_sessions: protected_sessions.collect(),
        })
    }

    /// The ledger and heads list for the epoch record that dooms packs. This needs a permit, because every snapshot
    /// from before the epoch floor that is not in this ledger becomes void.
    pub(crate) fn next_ledger_and_heads(&self, _: &PrunePermit) -> (HashSet<SnapshotId>, HeadsList) {
        let epoch = &self.visibility().epoch;
        let mut heads = self.inputs.records.heads.clone().unwrap_or_else(|| HeadsList::begin(epoch));
        heads.advance(epoch.floor);
        heads.record_decisions(&self.visibility().decisions.all);
        let mut ledger = HashSet::new();
        for (entry, status) in self.stored() {
            let is_valid = matches!(status, SnapshotStatus::Visible | SnapshotStatus::Forgotten);
            match &entry.snapshot {
                Ok(snapshot) if is_valid => {
                    // The two names can differ on a case-insensitive share.
                    heads.record_sequence(&entry.host, snapshot.sequence);
                    heads.record_sequence(&host_for_key(&snapshot.host), snapshot.sequence);
                }
                Ok(_) => {}
                Err(_) => heads.record_unreadable(&entry.id),
            }
            // Later snapshots are valid without the ledger. It names them so that their loss is noticed.
            let is_later = entry.snapshot.as_ref().is_ok_and(|one| one.epoch >= epoch.floor);
            if status == SnapshotStatus::Visible || is_valid && is_later {
                ledger.insert(entry.id);
            } else {
                heads.record_deleted(&entry.hash);
                heads.record_discarded(&entry.id);
            }
        }
        (ledger, heads)
    }
}

impl PrunePermit {
    /// The keys of the snapshots that may be deleted.
    pub(crate) fn deletable_keys(&self) -> impl Iterator<Item = &str> {
        self.deletable_keys.iter().map(String::as_str)
    }

    /// False for the record of a snapshot or a session that has to stay.
    pub(crate) fn allows(&self, key: &str) -> bool {
        (parse_key(key).is_none() || self.deletable_keys.contains(key))
            && !self.protected_sessions.contains(key)
    }

    /// Deletes those of `keys` that it [allows](Self::allows), in any order.
    pub fn delete(&self, client: &Client, keys: &[ObjectKey]) -> Result<(), StoreError> {
        let allowed: Vec<ObjectKey> = keys.iter().filter(|key| self.allows(key.as_str())).cloned().collect();
        delete::all(client, &allowed)
    }

    /// Deletes a small record after its redundant copy.
    pub(crate) fn delete_with_spare(&self, client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
        if self.allows(key.as_str()) { spare::delete(client, key) } else { Ok(()) }
    }
}

/// True if `key` is a snapshot, a pack or a WAL file. These cannot be recreated from other objects.
fn is_data(key: &str) -> bool {
    ObjectKind::of(key).properties().is_data
}

/// A permit to delete a damaged or unneeded object, even while a snapshot is lost, because its readable bytes were
/// quarantined first. Never covers a snapshot or a pack.
#[derive(Debug)]
pub(crate) struct QuarantinePermit(Vec<ObjectKey>);

impl QuarantinePermit {
    /// Quarantines `keys`, and appends the locations of the copies to the last argument. The keys are later deleted in
    /// this order.
    pub(crate) fn quarantine(
        repository: &Repository,
        keys: &[&ObjectKey],
        locations: &mut Vec<String>,
    ) -> Result<Self, StoreError> {
        let keys: Vec<ObjectKey> =
            keys.iter().copied().filter(|key| !is_data(key.as_str())).cloned().collect();
        for key in &keys {
            locations.extend(quarantine::save(repository, key)?);
        }
        Ok(Self(keys))
    }

    pub(crate) fn delete(self, client: &Client) -> Result<(), StoreError> {
        self.0.iter().try_for_each(|key| delete::one(client, key))
    }
}

/// A permit to hide any object behind a delete marker. In a versioned bucket, that destroys nothing.
#[derive(Debug)]
pub(crate) struct DeleteMarkerPermit<'a>(&'a Client);

impl<'a> DeleteMarkerPermit<'a> {
    /// `None` unless the store says that it keeps versions now.
    pub(crate) fn of(client: &'a Client) -> Option<Self> {
        let protection = client.block_on(client.store().vault()?.protection()).ok()?;
        (protection.versioning == Some(true)).then_some(Self(client))
    }

    pub(crate) fn hide(&self, key: &ObjectKey) -> Result<(), StoreError> {
        // Keep the redundant copy: if the object is corrupt rather than forged, that copy is the only intact one.
        delete::keeping_sidecar(self.0, key)
    }
}

/// A permit to empty one replica: each of its objects is on another replica, or is garbage that may be deleted.
#[derive(Debug)]
pub struct ReplicaPurgePermit {
    keys: Vec<ObjectKey>,
}

impl ReplicaPurgePermit {
    /// Checks the objects `keys` by a replica. Fails with the keys of those that would be lost with it. Snapshots and
    /// packs in `garbage` count as garbage only if a prune permit allows it.
    pub fn of(
        keys: Vec<ObjectKey>,
        is_elsewhere: impl Fn(&ObjectKey) -> bool,
        garbage: &BTreeSet<String>,
        permit: Option<&PrunePermit>,
    ) -> Result<Self, Vec<String>> {
        let is_garbage =
            |key: &str| garbage.contains(key) && permit.map_or(!is_data(key), |cleared| cleared.allows(key));
        let is_deletable = |key: &ObjectKey| is_elsewhere(key) || is_garbage(key.as_str());
        let only_here = keys.iter().filter(|key| {
            !is_deletable(key) && !sidecar::object_of(key).is_some_and(|object| is_deletable(&object))
        });
        let only_here: Vec<String> = only_here.map(ObjectKey::to_string).collect();
        if only_here.is_empty() { Ok(Self { keys }) } else { Err(only_here) }
    }

    /// Deletes the objects that were checked from the `replica`, and returns their number.
    pub fn delete(mut self, replica: &Client) -> Result<u64, StoreError> {
        // The config is deleted last, so that the remains of an interrupted run can still be recognised.
        self.keys.sort_by_key(|key| key.as_str() == CONFIG_KEY);
        self.keys.iter().try_for_each(|key| delete::one(replica, key))?;
        Ok(self.keys.len() as u64)
    }
}
