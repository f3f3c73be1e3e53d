//! Decides which snapshots are visible to readers.
//!
//! A snapshot is *void* if its signing key had been removed, or if a garbage collection invalidated its backup, which
//! was then never acknowledged and may lack chunks. It is *forgotten* if a maintainer decided so. All others are
//! visible. A snapshot voided by a collection stays void if a copy of it reappears: only `undelete` and a recovery
//! `amend` that, once they have found all its data.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::SnapshotId;
use crate::repo::keys::keyring::Keyring;
use crate::repo::snapshot::newest::NewestNote;
use crate::repo::snapshot::{Snapshot, StoredSnapshot, machines};
use crate::repo::validity::decisions::{DecisionError, Decisions};
use crate::repo::validity::epoch::Epoch;
use crate::repo::validity::epoch_store::{self, EpochError};
use crate::store::client::Client;
use crate::text::format;

/// The records that decide whether a snapshot is visible.
#[derive(Clone, Debug, Default)]
pub struct Visibility {
    pub epoch: Epoch,
    /// Snapshots accepted before the last collection.
    pub ledger: HashSet<SnapshotId>,
    /// User decisions: forget, protect and undo.
    pub decisions: Decisions,
}

impl Visibility {
    /// Reads the epoch record, ledger and decisions. Call before listing the snapshots.
    pub fn read(client: &Client, keyring: &Keyring) -> Result<Self, DecisionError> {
        let (decisions, gc_state) =
            client.join(|| Decisions::read(client, keyring), || Self::read_gc_state(client, keyring));
        Ok(Self { decisions: decisions?, ..gc_state? })
    }

    /// Reads only the records about void snapshots, which every role can read.
    pub(crate) fn read_gc_state(client: &Client, keyring: &Keyring) -> Result<Self, EpochError> {
        epoch_store::with_lists(client, keyring, |epoch| {
            let ledger = epoch_store::read_ledger(client, epoch)?;
            Ok(Self { epoch: epoch.clone(), ledger, decisions: Decisions::default() })
        })
    }

    /// Like [`Self::read`], but falls back on the newest intact record if the newest is lost, and returns a warning.
    /// Void snapshots may then appear valid, so this is only for reading them.
    pub(crate) fn read_despite_damage(
        client: &Client,
        keyring: &Keyring,
    ) -> Result<(Self, Option<String>), DecisionError> {
        let damage = match Self::read(client, keyring) {
            Err(DecisionError::Epoch(error)) if error.is_loss() => {
                format!("invalid snapshots may be shown: {error}")
            }
            read => return Ok((read?, None)),
        };
        let mut epoch = epoch_store::newest_intact(client, keyring)?;
        let ledger = match epoch_store::read_ledger(client, &epoch) {
            Err(error) if error.is_loss() => {
                // Nothing shows which snapshots were accepted, so none is hidden.
                (epoch.settled, epoch.ledger, epoch.revoked) = (0, None, BTreeSet::new());
                HashSet::new()
            }
            ledger => ledger?,
        };
        Ok((Self { epoch, ledger, decisions: Decisions::read(client, keyring)? }, Some(damage)))
    }

    pub(crate) fn newest_note(&self, client: &Client, keyring: &Keyring) -> Option<NewestNote> {
        NewestNote::read(client, keyring, &self.epoch, self.ledger.len())
    }

    pub fn is_visible(&self, snapshot: &Snapshot) -> bool {
        self.is_valid(snapshot) && !self.decisions.is_forgotten(&snapshot.id)
    }

    /// Whether `snapshot` is not void.
    pub fn is_valid(&self, snapshot: &Snapshot) -> bool {
        !self.is_void(&snapshot.id, snapshot.epoch) && !self.is_revoked(snapshot)
    }

    /// True if `snapshot` is certain to stay valid when the current collection ends, which is not so if the collection
    /// has invalidated its backup. The snapshot must have been stored before these records were read.
    pub(crate) fn is_decided(&self, snapshot: &Snapshot) -> bool {
        !self.epoch.has_invalidated(snapshot.epoch) || self.ledger.contains(&snapshot.id)
    }

    /// Whether `snapshot` was signed by a key that had been removed.
    pub(crate) fn is_revoked(&self, snapshot: &Snapshot) -> bool {
        let has_removed_signer =
            snapshot.signer.as_ref().is_some_and(|signer| self.epoch.revoked.contains(&signer.public_key));
        has_removed_signer && !self.ledger.contains(&snapshot.id)
    }

    /// Whether `snapshot` is void only because its key was revoked, so the user can still accept it.
    pub fn can_accept(&self, snapshot: &Snapshot) -> bool {
        self.is_revoked(snapshot) && snapshot.epoch >= self.epoch.settled
    }

    /// Whether `snapshot` is void only because of a collection, so that it can be undeleted if its data is left.
    pub fn is_collected(&self, snapshot: &Snapshot) -> bool {
        self.is_void(&snapshot.id, snapshot.epoch) && !self.is_revoked(snapshot)
    }

    /// Whether a garbage collection has invalidated the backup `id`, which began at the epoch `number`.
    pub(crate) fn is_void(&self, id: &SnapshotId, number: u64) -> bool {
        number < self.epoch.settled && !self.ledger.contains(id)
    }
}

/// Whether a `prune` has discarded `snapshot` since it was read. Its missing data is then no damage.
pub fn is_pruned(client: &Client, keyring: &Keyring, snapshot: &Snapshot) -> bool {
    Visibility::read_gc_state(client, keyring).is_ok_and(|now| now.is_void(&snapshot.id, snapshot.epoch))
}

/// The visible ones among `listed`, and the host of each that is void because its key was removed.
pub(crate) fn filter_visible(
    visibility: &Visibility,
    mut listed: Vec<StoredSnapshot>,
) -> (Vec<StoredSnapshot>, Vec<String>) {
    let mut revoked = Vec::new();
    listed.retain(|entry| match &entry.snapshot {
        Ok(snapshot) => {
            revoked.extend(visibility.is_revoked(snapshot).then(|| snapshot.host.clone()));
            visibility.is_visible(snapshot)
        }
        Err(_) => !visibility.decisions.is_forgotten(&entry.id),
    });
    machines::label_clones(listed.iter_mut().filter_map(|entry| entry.snapshot.as_mut().ok()));
    (listed, revoked)
}

/// A message that the snapshots of these hosts are void; `hosts` has one entry per snapshot.
pub fn describe_revoked(hosts: &[&str]) -> Option<String> {
    let names: BTreeSet<&str> = hosts.iter().copied().collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    let count = format::pluralize(hosts.len() as u64, "snapshot", "snapshots");
    let why = "signed with a key that had been removed; see `lifeboat undelete`";
    let text = || format!("{count} of {names} not listed: {why}");
    (!hosts.is_empty()).then(text)
}

/// The result of undeleting a forgotten snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UndeleteOutcome {
    /// The snapshot is visible again and complete.
    Restored,
    /// A garbage collection has already discarded the snapshot.
    TooLate,
    /// A garbage collection is in progress, and the result is only known when it ends.
    Undecided,
}

impl Visibility {
    /// Whether `snapshot` was undeleted in time. Call after storing the undo decision.
    pub fn undelete_outcome(&self, snapshot: &Snapshot) -> UndeleteOutcome {
        if !self.is_valid(snapshot) {
            UndeleteOutcome::TooLate
        } else if self.epoch.condemned.is_some() && snapshot.epoch < self.epoch.since {
            UndeleteOutcome::Undecided
        } else {
            UndeleteOutcome::Restored
        }
    }
}
