//! The preconditions of each step of a collection, and the snapshots that the step is based on.

use std::collections::HashSet;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::collect::CollectOptions;
use crate::maintain::collect::error::CollectError;
use crate::repo::census::clearance::{Clearance, Refusal, Revoked};
use crate::repo::census::kept::Kept;
use crate::repo::census::{Census, Standing, take};
use crate::repo::open::Repository;
use crate::repo::snapshot::{Listed, parse_key};

/// The snapshots at one moment, all accounted for.
pub(super) struct Live {
    pub census: Census,
    pub clearance: Clearance,
    /// A collection keeps only visible snapshots: it discards the snapshots that `undelete` could bring back.
    pub kept: Kept,
}

impl Live {
    /// Reads the status of all snapshots, reusing the records of an `earlier` listing. Fails unless deleting is safe.
    pub fn take(
        repository: &Repository,
        options: &CollectOptions,
        earlier: Vec<Listed>,
        now: Timestamp,
    ) -> Result<Self, CollectError> {
        let census = take::again(repository, earlier)?;
        let count = census.snapshots(Standing::Revoked).count();
        let revoked = if options.deletes_revoked { Revoked::Delete } else { Revoked::Keep };
        let clearance = match census.clearance(revoked) {
            Ok(_) if count > 0 && revoked == Revoked::Keep => return Err(CollectError::Revoked { count }),
            Ok(clearance) => clearance,
            Err(refusal) => return Err(refused(refusal, census)),
        };
        // A store that has lost one record may have lost another along with its redundant copy, and left no trace of
        // it.
        let (watch, is_shown) =
            (repository.client().watch(), |id| census.snapshots(Standing::There).any(|one| one.id == id));
        let mut spared = watch.mended().into_iter().filter(|key| watch.is_lost(key) && !options.only_deletes);
        if let Some(key) = spared.find(|key| parse_key(key.as_str()).is_some_and(|(_, id)| is_shown(id))) {
            return Err(CollectError::Mendable { key: key.to_string() });
        }
        Ok(Self { kept: Kept::of(&census, now), census, clearance })
    }

    /// True if a visible snapshot lacks data that a forgotten version of it refers to.
    pub fn has_replaced(&self, repository: &Repository) -> bool {
        let forgotten = || self.census.snapshots(Standing::Forgotten);
        let mut incomplete = self.kept.shown.iter().filter(|one| one.is_incomplete_version());
        incomplete.any(|new| forgotten().any(|old| new.has_lost_more_than(old, repository.id())))
    }

    /// The number of stored snapshots that are not visible.
    pub fn hidden(&self) -> usize {
        self.census.stored().count() - self.kept.shown.len()
    }

    pub fn ids(&self) -> Vec<SnapshotId> {
        let mut ids: Vec<SnapshotId> = self.kept.shown.iter().map(|snapshot| snapshot.id).collect();
        ids.sort_unstable();
        ids
    }

    pub fn stored_ids(&self) -> HashSet<SnapshotId> {
        self.census.stored().map(|(entry, _)| entry.id).collect()
    }

    /// The signing keys that were removed.
    pub fn revoked(&self) -> HashSet<[u8; 32]> {
        self.census.visibility().epoch.revoked.iter().map(|key| key.0).collect()
    }
}

fn refused(refusal: Refusal, census: Census) -> CollectError {
    match refusal {
        Refusal::Decision { key, what } => CollectError::Decision { key, what },
        Refusal::Lost { count } => CollectError::Lost { count },
        Refusal::Unreadable { id } => {
            let remedy = census.remedy_for_unreadable(id);
            let mut entries = census.into_listed().into_iter().filter(|entry| entry.id == id);
            match entries.find_map(|entry| entry.snapshot.err()) {
                Some(source) => CollectError::Snapshot { id, remedy, source: Box::new(source) },
                None => CollectError::Lost { count: 1 },
            }
        }
    }
}
