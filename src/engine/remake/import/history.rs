//! What a repository has imported before.

use std::collections::HashMap;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::remake::error::RemakeError;
use crate::remake::import::{ImportOutcome, ImportStatus};
use crate::repo::open::Repository;
use crate::repo::snapshot::{Snapshot, listing};
use crate::repo::status::protections::{self, Protections};
use crate::repo::validity::visible::Visibility;

/// The imported snapshots of a repository, by their identity.
#[derive(Default)]
pub(crate) struct ImportHistory {
    /// The best import of each, and whether it is forgotten.
    imports: HashMap<String, (Snapshot, bool)>,
    protected: Protections,
    superseded: Vec<SnapshotId>,
}

impl ImportHistory {
    pub(crate) fn read(repository: &Repository, now: Timestamp) -> Result<Self, RemakeError> {
        let (client, keyring) = (repository.client(), repository.keyring());
        let visibility = Visibility::read(client, keyring)?;
        let mut history =
            Self { protected: protections::in_force(repository, &visibility, now), ..Self::default() };
        let stored = listing::list_all(client, keyring)?.into_iter().filter_map(|entry| entry.snapshot.ok());
        for snapshot in stored.filter(|one| visibility.is_valid(one) && one.trusted_import().is_some()) {
            let is_forgotten = visibility.decisions.is_forgotten(&snapshot.id);
            history.add(snapshot, is_forgotten);
        }
        Ok(history)
    }

    fn add(&mut self, snapshot: Snapshot, is_forgotten: bool) {
        let Some(identity) = snapshot.imported.as_ref().map(|source| source.identity.clone()) else { return };
        let rank = |(snapshot, is_forgotten): &(Snapshot, bool)| (*is_forgotten, snapshot.faults);
        let new = (snapshot, is_forgotten);
        let (better, worse) = match self.imports.remove(&identity) {
            Some(old) if rank(&old) <= rank(&new) => (old, Some(new)),
            old => (new, old),
        };
        let is_superseded = |(one, is_forgotten): &(Snapshot, bool)| {
            !is_forgotten && one.faults > better.0.faults && !self.protected.contains_key(&one.id)
        };
        let superseded = worse.filter(is_superseded).map(|(one, _)| one.id);
        self.superseded.extend(superseded);
        self.imports.insert(identity, better);
    }

    /// Records a new import, which takes the place of any earlier one.
    pub(crate) fn replace(&mut self, new: Snapshot) {
        let Some(identity) = new.imported.as_ref().map(|source| source.identity.clone()) else { return };
        if let Some((old, false)) = self.imports.insert(identity, (new, false))
            && !self.protected.contains_key(&old.id)
        {
            self.superseded.push(old.id);
        }
    }

    /// The import of `identity`, unless it is forgotten.
    pub(crate) fn get(&self, identity: &str) -> Option<&Snapshot> {
        self.imports.get(identity).filter(|(_, is_forgotten)| !is_forgotten).map(|(snapshot, _)| snapshot)
    }

    /// Whether `identity` is to be imported. An incomplete import is tried again, unless it was rewritten:
    /// that would bring back what was removed from it.
    pub(crate) fn plan(&self, identity: &str) -> ImportOutcome {
        match self.imports.get(identity) {
            None => ImportOutcome::new(ImportStatus::Planned, None),
            Some((one, true)) => ImportOutcome::new(ImportStatus::Forgotten, Some(one.id)),
            Some((one, _)) if one.faults > 0 && one.replaces.is_none() => {
                ImportOutcome::new(ImportStatus::Planned, None)
            }
            Some((one, _)) => ImportOutcome::new(ImportStatus::Present, Some(one.id)),
        }
    }

    /// The import of `identity`, if another one with `faults` would be no better.
    pub(crate) fn find_at_least_as_good(&self, identity: &str, faults: u64) -> Option<SnapshotId> {
        self.get(identity).filter(|one| one.faults <= faults).map(|one| one.id)
    }

    /// Incomplete imports that a better one has replaced, and which are to be forgotten.
    pub(crate) fn take_superseded(&mut self) -> Vec<SnapshotId> {
        std::mem::take(&mut self.superseded)
    }
}
