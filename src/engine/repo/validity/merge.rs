//! Writes the epoch record that ends a divergence: it follows both histories, and accepts what counts in either.
//!
//! That takes two records, as in a collection. The first raises the floor, so every backup that was acknowledged before is
//! in the next listing. The second has the ledger. Both are written to one store, and the other is then only behind.
//! Their numbers leave so much room that all earlier records are obsolete, because the two stores may have different
//! records under the same numbers.

use std::collections::HashSet;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::spare;
use crate::repo::snapshot::{SnapshotError, StoredSnapshot, listing};
use crate::repo::status::SnapshotStatus;
use crate::repo::status::records::ValidityRecords;
use crate::repo::validity::decisions::{Decision, DecisionKind, name_of};
use crate::repo::validity::epoch::{Epoch, PREFIX};
use crate::repo::validity::epoch_store::{self, EpochError, NewestEpoch, RECORDS_KEPT};
use crate::repo::validity::heads::HeadsList;
use crate::store::client::Client;
use crate::store::key::ObjectKey;

/// The records and the snapshots of one store.
pub(crate) struct MergeSide {
    records: ValidityRecords,
    listed: Vec<StoredSnapshot>,
}

impl MergeSide {
    pub(crate) fn read(client: &Client, keyring: &Keyring) -> Result<Self, SnapshotError> {
        let records = ValidityRecords::read(client, keyring)?;
        Ok(Self { records, listed: listing::list_all(client, keyring)? })
    }

    pub(crate) fn epoch(&self) -> &Epoch {
        &self.records.visibility.epoch
    }

    fn counted(&self) -> impl Iterator<Item = &StoredSnapshot> {
        self.listed.iter().filter(|entry| {
            use SnapshotStatus::{Forgotten, Unreadable, Visible};
            matches!(self.records.status_of(entry), Visible | Forgotten | Unreadable)
        })
    }

    fn has_discarded(&self, id: &SnapshotId) -> bool {
        self.records.heads.as_ref().is_some_and(|heads| heads.has_discarded(id))
    }

    fn has_deleted(&self, entry: &StoredSnapshot) -> bool {
        self.has_discarded(&entry.id)
            || self.records.heads.as_ref().is_some_and(|heads| heads.has_deleted(&entry.hash))
    }

    /// Whether a prune here has deleted `entry`, which still counts at `other`. Release 0.4 names only its last deletions:
    /// an earlier one cannot be told from a snapshot that it has never seen, so that snapshot stays.
    fn has_deleted_since(&self, entry: &StoredSnapshot, other: &Self) -> bool {
        let (visibility, theirs) = (&self.records.visibility, &other.records.visibility);
        let is_missed_undelete = |one: &Decision| {
            let has_missed = |heads: &HeadsList| heads.has_missed_decision(&name_of(&one.name));
            one.kind == DecisionKind::Undo
                && !one.is_release
                && one.snapshots.contains(&entry.id)
                && self.records.heads.as_ref().is_some_and(has_missed)
        };
        // One that the other side has deleted too, and that counts there, was undeleted.
        self.has_deleted(entry)
            && !visibility.ledger.contains(&entry.id)
            && !other.has_deleted(entry)
            && (theirs.decisions.is_forgotten(&entry.id)
                || !theirs.decisions.all.iter().any(is_missed_undelete))
            && !theirs.decisions.protected(visibility.epoch.time).contains_key(&entry.id)
    }

    fn follows(&self, other: &Self) -> bool {
        other.epoch().hash().is_some_and(|hash| {
            self.epoch().previous.contains(&hash)
                || self.records.heads.as_ref().is_some_and(|heads| heads.has_ancestor(&hash))
        })
    }

    /// Whether this side has removed the key that signed `entry`, and has not accepted it.
    fn has_revoked(&self, entry: &StoredSnapshot) -> bool {
        entry.snapshot.as_ref().is_ok_and(|one| self.records.visibility.is_revoked(one))
    }
}

/// What the record above two histories says about their snapshots.
pub(crate) struct Merge<'a> {
    sides: [&'a MergeSide; 2],
    ledger: HashSet<SnapshotId>,
    /// The snapshots that count on one side, and whose key the other has removed.
    pub revoked: Vec<SnapshotId>,
    /// The snapshots that stay, and that count only at the other store.
    pub arriving: Vec<&'a StoredSnapshot>,
}

impl<'a> Merge<'a> {
    pub(crate) fn of(ours: &'a MergeSide, theirs: &'a MergeSide) -> Self {
        let (mut ledger, mut revoked) = (HashSet::new(), Vec::new());
        let stored: HashSet<SnapshotId> =
            ours.listed.iter().chain(&theirs.listed).map(|entry| entry.id).collect();
        for (side, other) in [(ours, theirs), (theirs, ours)] {
            for entry in side.counted().filter(|entry| !other.has_deleted_since(entry, side)) {
                if other.has_revoked(entry) {
                    revoked.push(entry.id);
                } else {
                    ledger.insert(entry.id);
                }
            }
            // A snapshot that both stores have lost stays a loss, unless a later ledger has settled that.
            let is_settled = other.follows(side);
            let is_lost = |id: &&SnapshotId| !stored.contains(id) && !other.has_discarded(id) && !is_settled;
            ledger.extend(side.records.visibility.ledger.iter().filter(is_lost));
        }
        let here: HashSet<SnapshotId> = ours.counted().map(|entry| entry.id).collect();
        let arriving = theirs
            .counted()
            .filter(|entry| ledger.contains(&entry.id) && !here.contains(&entry.id))
            .collect();
        Self { sides: [ours, theirs], ledger, revoked, arriving }
    }

    /// Writes the record after `fence`, which [`raise_floor`] has returned before our side was read. The store must have
    /// the data of the arriving snapshots, and gets their records afterwards.
    pub(crate) fn write(
        &self,
        client: &Client,
        keyring: &Keyring,
        fence: &NewestEpoch,
        now: Timestamp,
    ) -> Result<(), EpochError> {
        let [ours, theirs] = self.sides;
        let mut epoch = epoch_store::successor(fence, &fence.epoch.host, now);
        epoch.settled = epoch.floor;
        epoch.previous.splice(..0, theirs.epoch().previous.iter().copied().chain(theirs.epoch().hash()));
        epoch.protected.extend(theirs.epoch().protected.iter().filter(|id| self.ledger.contains(id)));
        epoch.revoked.extend(&theirs.epoch().revoked);
        epoch.closing = &(&epoch.closing | &theirs.epoch().closing) - &epoch.revoked;
        let ids = self.ledger.iter().map(|id| id.0).collect();
        epoch.ledger = Some(epoch_store::write_list(client, epoch.number, ids)?);

        let [own_heads, their_heads] = self
            .sides
            .map(|side| side.records.heads.clone().unwrap_or_else(|| HeadsList::begin(side.epoch())));
        let mut heads = own_heads.unite(their_heads, epoch.settled);
        // What is void here already keeps its status: it may be a loss that nobody has accepted.
        for entry in ours.counted().chain(&theirs.listed) {
            if let Ok(snapshot) = &entry.snapshot {
                heads.record_sequence(&entry.host, snapshot.sequence);
            }
            if !self.ledger.contains(&entry.id) {
                heads.record_deleted(&entry.hash);
                heads.record_discarded(&entry.id);
            }
        }
        let epoch = heads.attach_to(client, epoch)?;
        if !epoch_store::write(client, keyring, &epoch)? {
            return Err(EpochError::Contended);
        }
        // The next prune deletes what is left.
        let listed = client.list(PREFIX).unwrap_or_default();
        let keys = spare::logical_keys(listed.iter().map(|meta| meta.key.as_str())).into_iter();
        let mut obsolete = keys.filter(|key| epoch_store::is_obsolete(key, &epoch));
        let _ = obsolete.try_for_each(|key| spare::delete(client, &ObjectKey::new(key)?));
        Ok(())
    }
}

/// Writes a record far above the newest one and above `other`, which ends the backups that are running, and returns it.
pub(crate) fn raise_floor(
    client: &Client,
    keyring: &Keyring,
    other: &Epoch,
    now: Timestamp,
) -> Result<NewestEpoch, EpochError> {
    let write = |base: &Epoch, number: u64| {
        let base = NewestEpoch { epoch: base.clone(), next_number: number };
        // Keep the previous record's host, which determines the machine that may prune.
        let next = Epoch { floor: number, ..epoch_store::successor(&base, &base.epoch.host, now) };
        epoch_store::advance(client, keyring, &next)?.ok_or(EpochError::Contended)
    };
    let newest = epoch_store::newest_decided(client, keyring)?;
    let number = newest.next_number.max(other.number + 1) + RECORDS_KEPT;
    let fence = write(&newest.epoch, number)?;
    // No collector competes for that number. One that has written a record meanwhile stops at this one.
    let below = epoch_store::intact_below(client, keyring, number)?;
    if below == newest.epoch {
        return Ok(fence);
    }
    write(
        &Epoch { previous: below.previous.iter().copied().chain(fence.epoch.hash()).collect(), ..below },
        fence.next_number,
    )
}
