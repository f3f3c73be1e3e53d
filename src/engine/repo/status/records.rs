//! The signed records about snapshots, and the status that they give each individual snapshot.

use std::collections::HashSet;

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::repo::keys::keyring::Keyring;
use crate::repo::snapshot::local_heads::ChainHead;
use crate::repo::snapshot::{Snapshot, StoredSnapshot};
use crate::repo::status::SnapshotStatus;
use crate::repo::validity::decisions::{DecisionError, Decisions};
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::repo::validity::heads::HeadsList;
use crate::repo::validity::visible::Visibility;
use crate::store::client::Client;

#[derive(Clone, Debug, Default)]
pub(crate) struct ValidityRecords {
    pub visibility: Visibility,
    /// `None` if no prune has written the list, or it is lost.
    pub heads: Option<HeadsList>,
}

impl ValidityRecords {
    pub(in crate::repo) fn read(client: &Client, keyring: &Keyring) -> Result<Self, DecisionError> {
        let (decisions, records) =
            client.join(|| Decisions::read(client, keyring), || Self::read_gc_state(client, keyring));
        let (decisions, mut records) = (decisions?, records?);
        records.visibility.decisions = decisions;
        Ok(records)
    }

    /// Reads only the records written by `prune`, which every role can read.
    pub(crate) fn read_gc_state(client: &Client, keyring: &Keyring) -> Result<Self, EpochError> {
        epoch_store::with_lists(client, keyring, |epoch| {
            let (ledger, heads) =
                client.join(|| epoch_store::read_ledger(client, epoch), || HeadsList::read(client, epoch));
            let visibility = Visibility { epoch: epoch.clone(), ledger: ledger?, ..Visibility::default() };
            Ok(Self { visibility, heads: heads? })
        })
    }

    /// The snapshots that must be stored: those in the ledger, and protected ones.
    pub(super) fn expected(&self) -> HashSet<SnapshotId> {
        let Visibility { epoch, ledger, decisions } = &self.visibility;
        // A prune can only have deleted a snapshot whose protection had ended by then.
        let protected = decisions.protected(epoch.time).into_keys();
        protected.filter(|id| !decisions.is_forgotten(id)).chain(ledger.iter().copied()).collect()
    }

    pub(in crate::repo) fn status_of(&self, entry: &StoredSnapshot) -> SnapshotStatus {
        let visibility = &self.visibility;
        match &entry.snapshot {
            Ok(snapshot) if visibility.can_accept(snapshot) => SnapshotStatus::Revoked,
            Ok(snapshot) if !visibility.is_valid(snapshot) => SnapshotStatus::Void,
            _ if visibility.decisions.is_forgotten(&entry.id) => SnapshotStatus::Forgotten,
            Ok(_) => SnapshotStatus::Visible,
            Err(_) => SnapshotStatus::Unreadable,
        }
    }

    /// The status of a locally recorded head: visible, void or lost. A record that reappears after being missing during
    /// a prune stays lost, because its data may be gone.
    pub(in crate::repo) fn status_of_head(
        &self,
        host: &str,
        head: &ChainHead,
        is_stored: bool,
    ) -> SnapshotStatus {
        if !self.visibility.is_void(&head.id, head.epoch) {
            return if is_stored { SnapshotStatus::Visible } else { SnapshotStatus::Lost };
        }
        let is_discarded =
            !head.is_lost && self.was_discarded(host, &head.id, head.sequence, head.epoch, &head.hash);
        if is_discarded { SnapshotStatus::Void } else { SnapshotStatus::Lost }
    }

    /// Whether the prune that made this snapshot void had seen it, according to the heads list.
    pub(super) fn was_discarded(
        &self,
        host: &str,
        id: &SnapshotId,
        sequence: u64,
        epoch: u64,
        hash: &ObjectHash,
    ) -> bool {
        self.heads.as_ref().is_none_or(|heads| {
            // The number alone proves little: another machine with the host's name may have a higher one.
            let would_be_named = heads.deletions_from().is_some_and(|from| from <= epoch);
            let is_named = heads.has_deleted(hash) || heads.has_discarded(id) || heads.saw_unreadable(id);
            heads.covers(host, id, sequence, epoch) && (is_named || !would_be_named)
        })
    }

    /// True if no prune can have deleted the record of `snapshot`, which has this `hash`.
    pub(in crate::repo) fn would_keep(&self, snapshot: &Snapshot, hash: &ObjectHash) -> bool {
        // A release without redundant copies could not read a damaged record, and the user may then have forgotten it.
        let was_abandoned = self.heads.as_ref().is_some_and(|heads| heads.saw_unreadable(&snapshot.id));
        self.visibility.ledger.contains(&snapshot.id)
            || !self.visibility.is_void(&snapshot.id, snapshot.epoch)
                && !self.has_deleted(hash)
                && !was_abandoned
    }

    /// Whether `entry` is void although no prune has seen it, because it was missing at the time or was stored too
    /// late.
    pub(in crate::repo) fn is_unseen_void(&self, entry: &StoredSnapshot) -> bool {
        entry.snapshot.as_ref().is_ok_and(|one| {
            self.visibility.is_void(&one.id, one.epoch)
                && !self.visibility.is_revoked(one)
                && !self.visibility.decisions.is_forgotten(&one.id)
                && !self.has_deleted(&entry.hash)
                && !self.was_discarded(&entry.host, &one.id, one.sequence, one.epoch, &entry.hash)
        })
    }

    pub(super) fn has_deleted(&self, hash: &ObjectHash) -> bool {
        self.heads.as_ref().is_some_and(|heads| heads.has_deleted(hash))
    }

    /// Whether a prune has seen `snapshot`, which implies that there was no unaccepted gap before it. The ledger alone
    /// does not show this, because removing a key also adds to it.
    pub(super) fn has_seen(&self, host: &str, snapshot: &Snapshot, hash: &ObjectHash) -> bool {
        let (settled, Snapshot { id, sequence, epoch, .. }) = (self.visibility.epoch.settled, snapshot);
        let is_settled = *epoch < settled || settled > 0 && self.visibility.ledger.contains(id);
        let is_covered = self.heads.as_ref().is_none_or(|heads| heads.covers(host, id, *sequence, *epoch));
        is_settled && (is_covered || self.has_deleted(hash))
    }
}
