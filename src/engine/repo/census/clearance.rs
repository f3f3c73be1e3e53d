//! Permits for deleting objects from a repository. Only this module can create them.
//!
//! A lost or unreadable snapshot may be restored from another copy, and until then it is unknown which data it needs.
//! So no prune permit is issued until every such loss has been accepted.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::census::{Census, Evidence, Standing};
use crate::repo::layout::{CONFIG_KEY, host_for_key};
use crate::repo::objects::{aside, delete, spare};
use crate::repo::open::Repository;
use crate::repo::snapshot::{Listed, parse_key, snapshot_key};
use crate::repo::validity::heads::Heads;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::side;

/// Why nothing may be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// A decision cannot be read; it may bring a forgotten snapshot back.
    Decision {
        key: String,
        what: String,
    },
    /// This many losses are not accepted.
    Lost {
        count: usize,
    },
    Unreadable {
        id: SnapshotId,
    },
}

/// What to do with snapshots whose status is [`Standing::Revoked`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revoked {
    Keep,
    Delete,
}

/// Proof that every snapshot is accounted for, so that garbage may be deleted.
#[derive(Clone, Debug)]
pub struct Clearance {
    /// The keys of the snapshots that may be deleted.
    records: BTreeSet<String>,
    /// The records of sessions that explain why an announced snapshot is missing.
    excuses: HashSet<String>,
}

impl Census {
    pub fn clearance(&self, revoked: Revoked) -> Result<Clearance, Refusal> {
        if let Some((key, what)) = self.visibility().decisions.damaged.first() {
            return Err(Refusal::Decision { key: key.to_string(), what: what.clone() });
        }
        let count = self.open_losses().count();
        if count > 0 {
            return Err(Refusal::Lost { count });
        }
        if let Some((entry, _)) = self.stored().find(|(_, standing)| *standing == Standing::Unreadable) {
            return Err(Refusal::Unreadable { id: entry.id });
        }
        let records = &self.evidence.records;
        let link = |entry: &Listed| {
            entry
                .snapshot
                .as_ref()
                .ok()
                .filter(|one| !records.has_seen(&entry.host, one, &entry.hash))?
                .previous
        };
        let followed: HashSet<ObjectHash> = self.evidence.listed.iter().filter_map(link).collect();
        // Delete a record only if the resulting gap in the chain cannot be mistaken for a loss. Other records wait for
        // the next prune, which lists them as deleted.
        let may_go = |(entry, standing): &(&Listed, Standing)| match (standing, &entry.snapshot) {
            (Standing::Void, Ok(one)) => {
                records.has_deleted(&entry.hash)
                    || !followed.contains(&entry.hash)
                        && records.has_given_up(&entry.host, &one.id, one.sequence, one.epoch, &entry.hash)
            }
            (Standing::Revoked, _) => revoked == Revoked::Delete && records.has_deleted(&entry.hash),
            (Standing::Forgotten, Err(_)) => {
                !records.visibility.ledger.contains(&entry.id)
                    && records.heads.as_ref().is_none_or(|heads| heads.saw_unreadable(&entry.id))
            }
            _ => false,
        };
        let records = self.stored().filter(may_go).map(|(entry, _)| snapshot_key(&entry.host, &entry.id));
        let Evidence { witnesses, listed, .. } = &self.evidence;
        let unlisted = witnesses.open(&self.evidence.records, listed).into_iter().map(|sign| sign.session);
        let unseen =
            listed.iter().filter(|entry| self.evidence.records.is_unseen_void(entry)).map(|entry| entry.id);
        let excuses = unlisted.chain(unseen).filter_map(|id| witnesses.explained.get(&id).cloned());
        Ok(Clearance { records: records.collect(), excuses: excuses.collect() })
    }

    /// The ledger and heads list for the epoch record that dooms packs. This needs a permit, because every snapshot
    /// from before the epoch floor that is not in this ledger becomes void.
    pub fn next_lists(&self, _: &Clearance) -> (HashSet<SnapshotId>, Heads) {
        let epoch = &self.visibility().epoch;
        let mut heads = self.evidence.records.heads.clone().unwrap_or_else(|| Heads::begin(epoch));
        heads.advance(epoch.floor);
        let mut ledger = HashSet::new();
        for (entry, standing) in self.stored() {
            let counts = matches!(standing, Standing::There | Standing::Forgotten);
            match &entry.snapshot {
                Ok(snapshot) if counts => {
                    // The two names can differ on a case-insensitive share.
                    heads.see(&entry.host, snapshot.sequence);
                    heads.see(&host_for_key(&snapshot.host), snapshot.sequence);
                }
                Ok(_) => {}
                Err(_) => heads.see_unreadable(&entry.id),
            }
            // Later snapshots are valid without the ledger. It names them so that their loss is noticed.
            let is_later = entry.snapshot.as_ref().is_ok_and(|one| one.epoch >= epoch.floor);
            if standing == Standing::There || counts && is_later {
                ledger.insert(entry.id);
            } else {
                heads.see_deleted(&entry.hash);
            }
        }
        (ledger, heads)
    }
}

impl Clearance {
    /// The keys of the snapshots that may be deleted.
    pub fn records(&self) -> impl Iterator<Item = &str> {
        self.records.iter().map(String::as_str)
    }

    /// False for the record of a snapshot or a session that has to stay.
    pub fn allows(&self, key: &str) -> bool {
        (parse_key(key).is_none() || self.records.contains(key)) && !self.excuses.contains(key)
    }

    /// Deletes those of `keys` that it [allows](Self::allows), in any order.
    pub fn delete(&self, client: &Client, keys: &[Key]) -> Result<(), StoreError> {
        let allowed: Vec<Key> = keys.iter().filter(|key| self.allows(key.as_str())).cloned().collect();
        delete::all(client, &allowed)
    }

    /// Deletes a small record after its redundant copy.
    pub fn delete_with_spare(&self, client: &Client, key: &Key) -> Result<(), StoreError> {
        if self.allows(key.as_str()) { spare::delete(client, key) } else { Ok(()) }
    }
}

/// True if `key` is a snapshot, a pack or a WAL file. These cannot be recreated from other objects.
fn is_data(key: &str) -> bool {
    ObjectKind::of(key).traits().is_data
}

/// A permit to delete a damaged or unneeded object, even while a snapshot is lost, because its readable bytes were
/// quarantined first. Never covers a snapshot or a pack.
#[derive(Debug)]
pub struct KeptAside(Vec<Key>);

impl KeptAside {
    /// Quarantines `keys`, and appends the locations of the copies to the last argument. The keys are later deleted in
    /// this order.
    pub fn keep(
        repository: &Repository,
        keys: &[&Key],
        places: &mut Vec<String>,
    ) -> Result<Self, StoreError> {
        let keys: Vec<Key> = keys.iter().copied().filter(|key| !is_data(key.as_str())).cloned().collect();
        for key in &keys {
            places.extend(aside::keep(repository, key)?);
        }
        Ok(Self(keys))
    }

    pub fn delete(self, client: &Client) -> Result<(), StoreError> {
        self.0.iter().try_for_each(|key| delete::one(client, key))
    }
}

/// A permit to hide any object behind a delete marker. In a versioned bucket, that destroys nothing.
#[derive(Debug)]
pub struct Versioned<'a>(&'a Client);

impl<'a> Versioned<'a> {
    /// `None` unless the store says that it keeps versions now.
    pub fn of(client: &'a Client) -> Option<Self> {
        let guard = client.finish(client.store().vault()?.guard()).ok()?;
        (guard.versioning == Some(true)).then_some(Self(client))
    }

    pub fn hide(&self, key: &Key) -> Result<(), StoreError> {
        // Keep the redundant copy: if the object is corrupt rather than forged, that copy is the only intact one.
        delete::alone(self.0, key)
    }
}

/// A permit to empty one replica: each of its objects is on another replica, or is garbage that may be deleted.
#[derive(Debug)]
pub struct Redundant {
    keys: Vec<Key>,
}

impl Redundant {
    /// Checks the objects `held` by a replica. Fails with the keys of those that would be lost with it. Snapshots and
    /// packs in `garbage` count as garbage only if a prune permit allows it.
    pub fn of(
        held: Vec<Key>,
        is_elsewhere: impl Fn(&Key) -> bool,
        garbage: &BTreeSet<String>,
        clearance: Option<&Clearance>,
    ) -> Result<Self, Vec<String>> {
        let is_garbage = |key: &str| {
            garbage.contains(key) && clearance.map_or(!is_data(key), |cleared| cleared.allows(key))
        };
        let may_go = |key: &Key| is_elsewhere(key) || is_garbage(key.as_str());
        let only_here = held
            .iter()
            .filter(|key| !may_go(key) && !side::object_of(key).is_some_and(|object| may_go(&object)));
        let only_here: Vec<String> = only_here.map(Key::to_string).collect();
        if only_here.is_empty() { Ok(Self { keys: held }) } else { Err(only_here) }
    }

    /// Deletes the objects that were checked from the `replica`, and returns their number.
    pub fn delete(mut self, replica: &Client) -> Result<u64, StoreError> {
        // The config is deleted last, so that the remains of an interrupted run can still be recognised.
        self.keys.sort_by_key(|key| key.as_str() == CONFIG_KEY);
        self.keys.iter().try_for_each(|key| delete::one(replica, key))?;
        Ok(self.keys.len() as u64)
    }
}
