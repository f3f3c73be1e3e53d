//! Chooses the snapshots to make valid again, and writes the records that revive them.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::time::Timestamp;
use crate::maintain::lock::chosen::ChosenSnapshots;
use crate::maintain::lock::references::PackReferences;
use crate::maintain::lock::{LockContext, parallel_map};
use crate::maintain::recover::history::{VersionHistory, VersionStack};
use crate::maintain::recover::{RecoverError, RecoverOptions};
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::{Snapshot, StoredSnapshot, snapshot_key};
use crate::repo::status::{SnapshotStatus, SnapshotStatuses, protections};
use crate::repo::validity::amend::{self, EpochAmendment};
use crate::repo::validity::decisions::{self, Decision, DecisionKind, Decisions};
use crate::repo::validity::epoch_store;
use crate::store::kind::ObjectKind;

/// A snapshot that was forgotten or deleted.
#[derive(Clone, Debug)]
pub struct DroppedSnapshot {
    pub snapshot: Snapshot,
    /// When it was forgotten or deleted, by the store's clock.
    pub dropped_at: Option<Timestamp>,
}

/// What a recovery does about snapshots.
#[derive(Clone, Debug, Default)]
pub struct RevivalPlan {
    /// The snapshots that the recovered repository must list, oldest first.
    pub expected_snapshots: Vec<SnapshotId>,
    pub revived: Vec<DroppedSnapshot>,
    /// Snapshots that cannot be revived because some of their data is missing.
    pub broken: Vec<DroppedSnapshot>,
    /// True if a `broken` snapshot had a protection that had not expired.
    pub has_broken_protected: bool,
    /// Number of complete snapshots that stay forgotten because of `as_of`.
    pub earlier_count: usize,
    /// The protections to reinstate, with their expiry times.
    pub protections: BTreeMap<SnapshotId, Option<Timestamp>>,
    pub amendment: EpochAmendment,
}

impl RevivalPlan {
    /// `statuses` and `indexed` are those of the view of `history`.
    pub(super) fn choose(
        history: &VersionHistory,
        (indexed, statuses): (&IndexedRepository, &SnapshotStatuses),
        options: &RecoverOptions,
        now: Timestamp,
        context: &LockContext<'_>,
    ) -> Result<Self, RecoverError> {
        let (repository, visibility) = (indexed.repository(), statuses.visibility());
        let mut candidates: Vec<DroppedSnapshot> = Vec::new();
        let mut ledgers = None;
        for (entry, status) in statuses.stored() {
            let Ok(snapshot) = &entry.snapshot else { continue };
            // A snapshot signed by a removed key is revived only if it was still valid after the removal.
            if visibility.is_revoked(snapshot) {
                let ledgers = match &ledgers {
                    Some(ledgers) => ledgers,
                    None => {
                        ledgers.insert(epoch_store::all_ledgers(repository.client(), repository.keyring())?)
                    }
                };
                if !ledgers.contains(&snapshot.id) {
                    continue;
                }
            }
            if status != SnapshotStatus::Visible {
                let since = dropped_at(history, entry, &visibility.decisions, options.as_of);
                candidates.push(DroppedSnapshot { snapshot: snapshot.clone(), dropped_at: since });
            }
        }
        let snapshots = candidates.iter().map(|one| one.snapshot.clone()).collect();
        let references =
            PackReferences::of(indexed, ChosenSnapshots { snapshots, damaged: Vec::new() }, context)?;
        let faulty = references.min_by_pack(|_| ()).into_iter().filter(|(.., fault)| fault.is_some());
        let faulty: HashSet<SnapshotId> = faulty.map(|(root, ..)| root.id).collect();

        let mut revival = Self {
            expected_snapshots: statuses.snapshots(SnapshotStatus::Visible).map(|one| one.id).collect(),
            ..Self::default()
        };
        for candidate in candidates {
            let is_earlier =
                candidate.dropped_at.zip(options.as_of).is_some_and(|(since, time)| since <= time);
            match (is_earlier, faulty.contains(&candidate.snapshot.id)) {
                (false, false) => revival.revived.push(candidate),
                // A backup that a prune has invalidated was never acknowledged.
                (false, true) if candidate.dropped_at.is_some() => revival.broken.push(candidate),
                (true, false) => revival.earlier_count += 1,
                _ => {}
            }
        }
        let protections = visibility.decisions.all.iter().filter(|one| one.kind == DecisionKind::Protect);
        let protections = Decisions::of(protections.cloned().collect());
        let was_protected = |one: &DroppedSnapshot| {
            protections.protected(one.dropped_at.unwrap_or(now)).contains_key(&one.snapshot.id)
        };
        revival.has_broken_protected = revival.broken.iter().any(was_protected);
        revival.expected_snapshots.extend(revival.revived.iter().map(|one| one.snapshot.id));
        revival.protections = revival.protections(history, &visibility.decisions, options, now);
        let void = revival.revived.iter().map(|one| &one.snapshot).filter(|one| !visibility.is_valid(one));
        revival.amendment.snapshots = void.cloned().collect();
        revival.amendment.forged_records = planted_predecessors(history, statuses, context)?;
        Ok(revival)
    }

    /// The protections that were in force at `as_of`, or without it, any that a revived snapshot has had.
    fn protections(
        &self,
        history: &VersionHistory,
        decisions: &Decisions,
        options: &RecoverOptions,
        now: Timestamp,
    ) -> BTreeMap<SnapshotId, Option<Timestamp>> {
        let is_relevant = |one: &&Decision| {
            let is_in_time = |time| history.created_at(&decisions::name_of(&one.name)) <= Some(time);
            one.kind == DecisionKind::Protect || options.as_of.is_some_and(is_in_time)
        };
        let protected_as_of =
            Decisions::of(decisions.all.iter().filter(is_relevant).cloned().collect()).protected(now);
        let eligible: HashSet<SnapshotId> = match options.as_of {
            Some(_) => self.expected_snapshots.iter().copied().collect(),
            None => self.revived.iter().map(|one| one.snapshot.id).collect(),
        };
        let protected_now = decisions.protected(now);
        protected_as_of
            .into_iter()
            .filter(|(id, _)| eligible.contains(id) && !protected_now.contains_key(id))
            .collect()
    }

    /// True if nothing has to be signed.
    pub fn is_empty(&self) -> bool {
        self.revived.is_empty() && self.protections.is_empty() && self.amendment.is_empty()
    }

    /// Writes the records into `repository`, which has all its objects again. Can be repeated.
    pub fn sign(&self, repository: &Repository, now: Timestamp) -> Result<(), RecoverError> {
        let (client, keyring) = (repository.client(), repository.keyring());
        let decisions = Decisions::read(client, keyring)?;
        let revived = self.revived.iter().map(|one| one.snapshot.id);
        let forgotten: Vec<SnapshotId> = revived.filter(|id| decisions.is_forgotten(id)).collect();
        // Decisions come first: a collection would drop a forgotten snapshot from the ledger again.
        if !forgotten.is_empty() {
            decisions::write_decision(
                client,
                keyring,
                decisions.undo(DecisionKind::Forget, &forgotten),
                now,
            )?;
        }
        for until in self.protections.values().collect::<BTreeSet<_>>() {
            let ids = self.protections.iter().filter(|(_, end)| *end == until).map(|(id, _)| *id);
            protections::protect(repository, &ids.collect::<Vec<_>>(), *until, now)?;
        }
        Ok(amend::write(client, keyring, &self.amendment, now)?)
    }
}

/// When the snapshot of `entry` was last forgotten, or else when its record was hidden.
fn dropped_at(
    history: &VersionHistory,
    entry: &StoredSnapshot,
    decisions: &Decisions,
    as_of: Option<Timestamp>,
) -> Option<Timestamp> {
    let forgets_entry =
        |one: &&Decision| one.kind == DecisionKind::Forget && one.snapshots.contains(&entry.id);
    let forgets = decisions.all.iter().filter(forgets_entry).filter(|_| decisions.is_forgotten(&entry.id));
    let was_hidden = |key: &str| history.hidden_since(key).is_some_and(|since| Some(since) <= as_of);
    let record = snapshot_key(&entry.host, &entry.id);
    // If a decision was deleted before its snapshot, it had been undone, even though the undo record may be gone.
    let names = forgets
        .map(|one| decisions::name_of(&one.name))
        .filter(|key| !was_hidden(key) || was_hidden(&record));
    names.filter_map(|key| history.created_at(&key)).max().or_else(|| history.hidden_since(&record))
}

/// The hashes of planted or overwritten records that a backup has named as its predecessor: a writer cannot read
/// records to verify them.
fn planted_predecessors(
    history: &VersionHistory,
    statuses: &SnapshotStatuses,
    context: &LockContext<'_>,
) -> Result<Vec<ObjectHash>, RecoverError> {
    let stored: HashSet<ObjectHash> = statuses.stored().map(|(entry, _)| entry.hash).collect();
    let links = statuses.stored().filter_map(|(entry, _)| entry.snapshot.as_ref().ok()?.previous);
    let dangling: HashSet<ObjectHash> =
        links.filter(|hash| !stored.contains(hash) && !statuses.has_deleted(hash)).collect();
    let records =
        history.stacks().filter(|stack| stack.key().kind() == ObjectKind::Snapshot && !dangling.is_empty());
    let junk_of = |stack: &'_ VersionStack| {
        stack.distinct_indices().into_iter().filter(|at| !stack.is_valid(*at)).collect::<Vec<_>>()
    };
    let junk: Vec<(&VersionStack, usize)> =
        records.flat_map(|stack| junk_of(stack).into_iter().map(move |at| (stack, at))).collect();
    let hash = |(stack, at): &(&VersionStack, usize)| {
        history.read_version(stack, *at).ok().map(|body| ObjectHash(*blake3::hash(&body).as_bytes()))
    };
    Ok(parallel_map(&junk, context, hash)?
        .into_iter()
        .flatten()
        .filter(|hash| dangling.contains(hash))
        .collect())
}
