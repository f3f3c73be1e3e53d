//! The preconditions of each step of a collection, and the snapshots that the step is based on.

use std::collections::HashSet;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::collect::CollectOptions;
use crate::maintain::collect::error::CollectError;
use crate::repo::open::Repository;
use crate::repo::snapshot::{StoredSnapshot, parse_key};
use crate::repo::status::permit::{PruneBlocker, PrunePermit, RevokedPolicy};
use crate::repo::status::retained::RetainedSet;
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, compute};

/// The snapshots at one point in time, with none unaccounted for.
pub(super) struct LiveSnapshots {
    pub statuses: SnapshotStatuses,
    pub permit: PrunePermit,
    /// A collection keeps only visible snapshots: it discards the snapshots that `undelete` could bring back.
    pub retained: RetainedSet,
}

impl LiveSnapshots {
    /// Reads the status of all snapshots, reusing the records of an `previous_listing` listing. Fails unless deleting is safe.
    pub(crate) fn load(
        repository: &Repository,
        options: &CollectOptions,
        previous_listing: Vec<StoredSnapshot>,
        now: Timestamp,
    ) -> Result<Self, CollectError> {
        let statuses = compute::refresh(repository, previous_listing)?;
        let revoked_count = statuses.snapshots(SnapshotStatus::Revoked).count();
        let revoked_policy =
            if options.deletes_revoked { RevokedPolicy::Delete } else { RevokedPolicy::Keep };
        let permit = match statuses.prune_permit(revoked_policy) {
            Ok(_) if revoked_count > 0 && revoked_policy == RevokedPolicy::Keep => {
                return Err(CollectError::RevokedSnapshots { count: revoked_count });
            }
            Ok(clearance) => clearance,
            Err(refusal) => return Err(blocker_error(refusal, statuses)),
        };
        // A store that has lost one record may have lost another along with its redundant copy, and left no trace of
        // it.
        let (tracker, is_visible) = (repository.client().repair_tracker(), |id| {
            statuses.snapshots(SnapshotStatus::Visible).any(|one| one.id == id)
        });
        let mut reconstructed =
            tracker.repaired_keys().into_iter().filter(|key| tracker.is_lost(key) && !options.only_deletes);
        if let Some(key) =
            reconstructed.find(|key| parse_key(key.as_str()).is_some_and(|(_, id)| is_visible(id)))
        {
            return Err(CollectError::NeedsRepair { key: key.to_string() });
        }
        Ok(Self { retained: RetainedSet::of(&statuses, now), statuses, permit })
    }

    /// True if a visible snapshot lacks data that a forgotten version of it refers to.
    pub(crate) fn has_replaced(&self, repository: &Repository) -> bool {
        let forgotten = || self.statuses.snapshots(SnapshotStatus::Forgotten);
        let mut incomplete = self.retained.visible.iter().filter(|one| one.is_incomplete_version());
        incomplete.any(|new| forgotten().any(|old| new.has_lost_more_than(old, repository.id())))
    }

    /// The number of stored snapshots that are not visible.
    pub(crate) fn hidden_count(&self) -> usize {
        self.statuses.stored().count() - self.retained.visible.len()
    }

    pub(crate) fn ids(&self) -> Vec<SnapshotId> {
        let mut ids: Vec<SnapshotId> = self.retained.visible.iter().map(|snapshot| snapshot.id).collect();
        ids.sort_unstable();
        ids
    }

    pub(crate) fn stored_ids(&self) -> HashSet<SnapshotId> {
        self.statuses.stored().map(|(entry, _)| entry.id).collect()
    }

    /// The signing keys that were removed.
    pub(crate) fn revoked_keys(&self) -> HashSet<[u8; 32]> {
        self.statuses.visibility().epoch.revoked.iter().map(|key| key.0).collect()
    }
}

fn blocker_error(blocker: PruneBlocker, statuses: SnapshotStatuses) -> CollectError {
    match blocker {
        PruneBlocker::Decision { key, reason: what } => CollectError::InvalidDecision { key, what },
        PruneBlocker::Lost { count } => CollectError::LostSnapshots { count },
        PruneBlocker::Unreadable { id } => {
            let remedy = statuses.remedy_for_unreadable(id);
            let mut entries = statuses.into_listed().into_iter().filter(|entry| entry.id == id);
            match entries.find_map(|entry| entry.snapshot.err()) {
                Some(source) => CollectError::UnreadableSnapshot { id, remedy, source: Box::new(source) },
                None => CollectError::LostSnapshots { count: 1 },
            }
        }
    }
}
