//! Groups snapshots by host and job, or by host and sources if they have no job.
//!
//! Machines that share a host name have their own groups, so that none pushes out another's snapshots. So do imported
//! snapshots, because the policy was not written for them.
//!
//! A policy applies to each group separately. It is not applied if something is wrong with the job, because
//! the old snapshots may then be the only good ones.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::maintain::retention::machines;
use crate::maintain::retention::order::SequenceNumber;
use crate::maintain::retention::{RetentionCandidate, RetentionDecision, RetentionPolicy, evaluate};
use crate::repo::config::RepositoryId;
use crate::repo::snapshot::choose::host_of;
use crate::repo::snapshot::mass_change;
use crate::repo::snapshot::{Snapshot, SnapshotOrigin};
use crate::repo::validity::visible::Visibility;
use crate::repo::wal::window;

/// The snapshot that shows a mass change is kept too, or the next run would not know of the change.
const MASS_CHANGE_REASON: &str = "contains a mass change; kept with the previous snapshot";

/// The snapshots of one group, oldest first.
#[derive(Clone, Debug, Default)]
pub struct SnapshotGroup {
    /// The job's name, if there is one.
    pub job: Option<String>,
    pub host: String,
    /// The host name, plus a machine suffix if several machines share the name.
    pub title: String,
    /// The sources of the newest backup.
    pub sources: Vec<String>,
    /// Never empty.
    pub snapshots: Vec<Snapshot>,
    /// Ids of snapshots whose validity a garbage collection has yet to decide.
    pub undecided: HashSet<SnapshotId>,
    /// Ids of snapshots that have missed the write quorum.
    pub unacknowledged: HashSet<SnapshotId>,
    /// Ids of snapshots in which a check has found damage.
    pub damaged: HashSet<SnapshotId>,
    /// Ids of snapshots with which a recovery to a point in time resumes after a gap.
    pub after_gaps: HashSet<SnapshotId>,
    /// Maps each snapshot left behind by an interrupted `rewrite` or `copy` to its replacement.
    pub outdated: HashMap<SnapshotId, SnapshotId>,
}

/// Groups `snapshots`, given oldest first. Read `visibility` after listing the snapshots.
pub fn group(
    snapshots: Vec<Snapshot>,
    visibility: &Visibility,
    repository: RepositoryId,
) -> Vec<SnapshotGroup> {
    let mut groups: BTreeMap<_, Vec<Snapshot>> = BTreeMap::new();
    for snapshot in snapshots {
        // A job keeps its group even if its sources change.
        let sources = if snapshot.job.is_some() { Vec::new() } else { snapshot.sources.clone() };
        let source_key = (sources, snapshot.trusted_import().is_none());
        groups.entry((snapshot.job.clone(), host_of(&snapshot), source_key)).or_default().push(snapshot);
    }
    let group = |((job, title, _), snapshots): (_, Vec<Snapshot>)| {
        let newest = snapshots.last();
        let sources = newest.map(|newest| newest.sources.clone()).unwrap_or_default();
        let host = newest.map(|newest| newest.host.clone()).unwrap_or_default();
        let undecided =
            snapshots.iter().filter(|one| !visibility.is_decided(one)).map(|one| one.id).collect();
        let outdated = outdated(&snapshots, repository);
        SnapshotGroup {
            job,
            host,
            title,
            sources,
            snapshots,
            undecided,
            outdated,
            ..SnapshotGroup::default()
        }
    };
    groups.into_iter().map(group).collect()
}

/// Maps each superseded version of a snapshot to the best version: fewest faults, then newest.
fn outdated(snapshots: &[Snapshot], repository: RepositoryId) -> HashMap<SnapshotId, SnapshotId> {
    let mut best: HashMap<SnapshotOrigin, &Snapshot> = HashMap::new();
    let rank = |one: &Snapshot| (one.faults, Reverse(one.sequence));
    for snapshot in snapshots {
        let current_best = best.entry(snapshot.original(repository)).or_insert(snapshot);
        if rank(snapshot) < rank(current_best) {
            *current_best = snapshot;
        }
    }
    let replacement = |one: &Snapshot| Some((one.id, best.get(&one.original(repository))?.id));
    let copies = snapshots.iter().filter_map(replacement).filter(|(old, new)| old != new);
    copies.chain(snapshots.iter().filter_map(|new| Some((new.replaces?, new.id)))).collect()
}

/// The last snapshot before each recent mass change: it may be the only one that an intruder has not encrypted.
fn before_mass_changes(snapshots: &[&Snapshot], now: Timestamp) -> Vec<(SnapshotId, &'static str)> {
    const BEFORE_MASS_CHANGE_REASON: &str = "the last before a mass change; kept for 30 days and until the change is acknowledged, or until --force";
    const HIGH_ENTROPY_REASON: &str =
        "the last before some files became high-entropy data; kept in case more follow";
    let recent = mass_change::recent(snapshots, now).into_iter();
    let held = mass_change::snapshots_to_retain(snapshots)
        .into_iter()
        .map(|before| (before.id, HIGH_ENTROPY_REASON));
    recent
        .flat_map(|[before, marked]| {
            [(before.id, BEFORE_MASS_CHANGE_REASON), (marked.id, MASS_CHANGE_REASON)]
        })
        .chain(held)
        .collect()
}

impl SnapshotGroup {
    /// The reason, if any, to forget nothing from this group now. `expected` is the usual time between runs.
    pub fn skip_reason(&self, expected_interval: Option<Duration>, now: Timestamp) -> Option<String> {
        let newest = self.snapshots.iter().rfind(|snapshot| snapshot.time <= now)?;
        let age = u64::try_from(now.seconds.saturating_sub(newest.time.seconds)).unwrap_or(0);
        let is_overdue = expected_interval.is_some_and(|expected| age > expected.as_secs());
        is_overdue.then(|| "the job is overdue".into())
    }

    /// The snapshots as input for a policy, excluding superseded versions.
    pub fn candidates(&self) -> Vec<RetentionCandidate> {
        let to_candidate = |snapshot: &Snapshot| RetentionCandidate {
            id: snapshot.id,
            time: snapshot.time,
            tags: snapshot.tags.clone(),
            bytes: snapshot.statistics.total_bytes,
            is_undecided: self.undecided.contains(&snapshot.id),
            is_unacknowledged: self.unacknowledged.contains(&snapshot.id),
            is_complete: snapshot.faults == 0
                && snapshot.missing.is_empty()
                && !self.damaged.contains(&snapshot.id),
            sequence: snapshot.number().map(|(since, number)| SequenceNumber {
                since,
                number,
                finished: snapshot.finished,
            }),
        };
        self.current().into_iter().map(to_candidate).collect()
    }

    /// Whether another program has made these snapshots.
    pub fn is_imported(&self) -> bool {
        self.snapshots.iter().any(|one| one.trusted_import().is_some())
    }

    fn current(&self) -> Vec<&Snapshot> {
        self.snapshots.iter().filter(|one| !self.outdated.contains_key(&one.id)).collect()
    }

    /// Whether several machines make these snapshots, and nothing tells them apart.
    pub fn has_clones(&self, now: Timestamp) -> bool {
        machines::has_clones(&self.current(), now)
    }

    /// The decision about each snapshot; all stay if there is a `skip_reason`.
    pub fn evaluate(
        &self,
        policy: &RetentionPolicy,
        protected: &HashSet<SnapshotId>,
        skip_reason: Option<&str>,
        now: Timestamp,
    ) -> Vec<RetentionDecision> {
        let mut decisions = evaluate(policy, &self.candidates(), protected, now);
        let is_exempt = !policy.includes_imported && self.is_imported();
        if let Some(skip_reason) = skip_reason.or(is_exempt.then_some("imported; only --imported forgets it"))
        {
            for verdict in decisions.iter_mut().filter(|verdict| verdict.is_forgotten) {
                *verdict =
                    RetentionDecision { is_forgotten: false, reason: skip_reason.to_owned(), id: verdict.id };
            }
        }
        let current = self.current();
        let exempt = machines::kept_for_other_machines(&current, now)
            .into_iter()
            .chain(before_mass_changes(&current, now));
        for (id, reason) in exempt.filter(|_| !policy.ignores_data_loss) {
            for verdict in decisions.iter_mut().filter(|verdict| verdict.id == id && verdict.is_forgotten) {
                *verdict = RetentionDecision { id, is_forgotten: false, reason: reason.into() };
            }
        }
        let mut anchors = window::anchors(&self.snapshots, now);
        anchors.extend(&self.after_gaps);
        for verdict in decisions.iter_mut().filter(|one| one.is_forgotten && anchors.contains(&one.id)) {
            (verdict.is_forgotten, verdict.reason) =
                (false, "a base backup that `point_in_time` needs".into());
        }
        // Keep a superseded version as long as its replacement, in case replacing it was a mistake.
        for old in self.snapshots.iter().filter(|one| self.outdated.contains_key(&one.id)) {
            let mut id = old.id;
            for _ in 0..self.outdated.len() {
                id = self.outdated.get(&id).copied().unwrap_or(id);
            }
            let is_forgotten = decisions.iter().any(|one| one.id == id && one.is_forgotten);
            let is_forgotten = is_forgotten && !protected.contains(&old.id);
            let reason = format!("same as its replacement, {}", id.short());
            decisions.push(RetentionDecision { id: old.id, is_forgotten, reason });
        }
        decisions
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::group;
    use crate::base::time::Timestamp;
    use crate::maintain::retention::RetentionPolicy;
    use crate::repo::config::RepositoryId;
    use crate::repo::snapshot::choose::fixture::snapshot;
    use crate::repo::snapshot::{Snapshot, SnapshotOrigin};
    use crate::repo::validity::visible::Visibility;

    #[test]
    fn versions_of_one_snapshot_count_as_one_and_share_its_fate() {
        let repository = RepositoryId([7; 16]);
        let made = |number: u8, day: i64| snapshot(number, "web", Some("home"), day - 9);
        let old = [made(1, 1), made(2, 2), made(3, 3)];
        // Interrupted before the old ones were forgotten: 1 lost a file, 3 got a tag.
        let smaller = Snapshot { replaces: Some(old[0].id), ..made(4, 1) };
        let origin = Some(SnapshotOrigin { repository, snapshot: old[2].id });
        let tagged = Snapshot { origin, ..made(5, 3) };
        let mut all: Vec<Snapshot> = old.into_iter().chain([smaller, tagged]).collect();
        all.sort_by_key(|one| (one.time, one.sequence));
        let groups = group(all, &Visibility::default(), repository);
        let policy = RetentionPolicy { last: Some(2), ..RetentionPolicy::default() };
        let verdicts =
            groups[0].evaluate(&policy, &HashSet::new(), None, Timestamp { seconds: 1 << 40, nanos: 0 });
        let mut kept: Vec<u8> =
            verdicts.iter().filter(|one| !one.is_forgotten).map(|one| one.id.0[0]).collect();
        kept.sort_unstable();
        assert_eq!((groups.len(), verdicts.len(), kept), (1, 5, vec![2, 3, 5]));
    }
}
