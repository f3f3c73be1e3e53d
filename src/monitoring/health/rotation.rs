//! This machine's record of the rotating disks at one repository location, and their health for `status`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::base::time::Timestamp;
use engine::repo::config::RepositoryId;
use engine::repo::config::disk::{DiskId, DiskLabel};
use engine::repo::snapshot::parse_key;
use engine::store::location;
use engine::text::escape::shell;
use serde::{Deserialize, Serialize};

use crate::health::kind::ProblemKind;
use crate::health::report::{DiskHealth, HealthProblem, format_elapsed, format_span};

/// The prefix of disk names, except for the disks of a replica.
pub const NAME_PREFIX: &str = "disk";
/// The name of the disk that has no label.
pub const UNLABELLED_NAME: &str = "disk-1";
/// What precedes the location of a replica in the name of its record.
pub const REPLICA_PREFIX: &str = "replica://";
/// The default of `swap_within`, which lets a monthly swap be a week late.
const SWAP_WITHIN: Duration = Duration::from_secs(40 * 86_400);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RotatingDisk {
    pub id: DiskId,
    pub name: String,
    /// True after `disk remove`.
    pub is_removed: bool,
    /// When it last received a backup or a copy, and lacked nothing.
    pub backed_up: Option<Timestamp>,
    /// When the newest complete snapshot of each `HOST/JOB` on it began. Empty for a replica.
    pub newest: BTreeMap<String, Timestamp>,
    pub slots: BTreeSet<String>,
    /// The digest of the configuration that was published on it.
    pub published: Option<String>,
    pub checked: Option<Timestamp>,
    pub is_damaged: bool,
    /// For a replica: the objects that its last check left damaged. A check with another disk connected finds them
    /// intact.
    pub suspects: BTreeSet<String>,
    /// For a replica: true if the last backup or sync with this disk has left it behind, as when it is full.
    pub is_incomplete: bool,
    /// The commands that delete from this disk what `rewrite` has removed while it was away.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub purge_commands: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskRotation {
    pub repository: Option<RepositoryId>,
    /// In the order in which they were last seen.
    pub disks: Vec<RotatingDisk>,
    /// When the current disk was swapped in.
    pub since: Timestamp,
    /// True once an earlier disk has been reconnected. Until then, a new one may only have replaced a broken one.
    pub has_turned: bool,
    /// For a replica: the keys of its snapshots that have missed the write quorum, each with its disk.
    #[serde(rename = "sole_copies")]
    pub unacknowledged: BTreeMap<String, Option<DiskId>>,
}

impl DiskRotation {
    /// Records that the disk `label` of `repository` is connected at `now`.
    pub fn record_connected(
        &mut self,
        repository: RepositoryId,
        label: DiskLabel,
        now: Timestamp,
    ) -> &mut RotatingDisk {
        if self.repository != Some(repository) {
            *self = Self { repository: Some(repository), ..Self::default() };
        }
        if self.disks.last().is_none_or(|last| last.id != label.id) {
            let known_disk = self.disks.extract_if(.., |disk| disk.id == label.id).next();
            (self.since, self.has_turned) = (now, self.has_turned || known_disk.is_some());
            let name = if self.find_by_name(&label.name).is_some() {
                self.next_unused_name(NAME_PREFIX)
            } else {
                label.name
            };
            self.disks.push(known_disk.unwrap_or(RotatingDisk {
                id: label.id,
                name,
                ..RotatingDisk::default()
            }));
        }
        let last = self.disks.len() - 1;
        &mut self.disks[last]
    }

    pub fn find_by_name(&self, name: &str) -> Option<&RotatingDisk> {
        self.in_use().find(|disk| disk.name == name)
    }

    /// A name with a higher number than any so far.
    pub fn next_unused_name(&self, prefix: &str) -> String {
        let numbers = self
            .disks
            .iter()
            .filter_map(|disk| disk.name.strip_prefix(prefix)?.strip_prefix('-')?.parse().ok());
        format!("{prefix}-{}", numbers.fold(self.disks.len(), usize::max).saturating_add(1))
    }

    pub fn in_use(&self) -> impl Iterator<Item = &RotatingDisk> {
        self.disks.iter().filter(|disk| !disk.is_removed)
    }

    pub fn disconnected(&self) -> impl Iterator<Item = &RotatingDisk> {
        self.in_use().filter(|disk| Some(*disk) != self.disks.last())
    }

    /// The disk that has the newest backup, if it is disconnected.
    pub fn newer_disconnected(&self) -> Option<&RotatingDisk> {
        let connected = self.disks.last()?;
        self.disconnected()
            .max_by_key(|disk| disk.backed_up)
            .filter(|disk| disk.backed_up > connected.backed_up)
    }

    /// Whether the last backup of `HOST/JOB` has gone to a disk other than the connected one.
    pub fn has_moved(&self, job: &str) -> bool {
        self.disks
            .last()
            .is_some_and(|here| self.disks.iter().any(|disk| disk.newest.get(job) > here.newest.get(job)))
    }

    /// The start time of the newest available backup of `HOST/JOB`; `recorded_time` is the time according to runs and queries.
    /// A query sees only the connected disk, and a run may have gone to one that is lost.
    pub(crate) fn last_backup_time(
        &self,
        job: &str,
        recorded_time: Option<Timestamp>,
        now: Timestamp,
    ) -> Option<Timestamp> {
        let newest = |is_removed: bool| {
            let disks = self.disks.iter().filter(|disk| disk.is_removed == is_removed);
            disks.filter_map(|disk| disk.newest.get(job).copied()).filter(|time| *time <= now).max()
        };
        recorded_time.filter(|_| recorded_time > newest(true)).max(newest(false))
    }

    /// The replica `name` at `url` as messages name it: with its disk, if several take turns.
    pub fn replica_title(&self, name: &str, url: &str) -> String {
        let disk = self.disks.last().filter(|_| self.in_use().count() > 1);
        let disk = disk.map(|disk| format!(", last seen with disk {}", disk.name)).unwrap_or_default();
        format!("{name} ({}{disk})", location::without_options(url))
    }

    /// The disk to connect next.
    fn next_due(&self) -> Option<&RotatingDisk> {
        self.disconnected().min_by_key(|disk| disk.backed_up)
    }
}

/// The disks at one address of a repository.
#[derive(Clone, Debug)]
pub struct RotationStatus {
    /// The repository's title.
    pub repository: String,
    pub replica: Option<String>,
    /// True for a replica that is not a mirror.
    pub is_required: bool,
    /// The name under which `rotation` is stored.
    pub location: String,
    pub swap_within: Option<Duration>,
    pub rotation: DiskRotation,
}

impl RotationStatus {
    /// False for an address with one permanent disk, and for a replica whose disk has only been replaced.
    pub fn is_rotating(&self) -> bool {
        self.rotation.in_use().count() > 1
            || self.swap_within.is_some() && !self.is_required
            || self.replica.is_none() && self.rotation.disks.iter().any(|disk| disk.is_removed)
    }

    pub(crate) fn replica_title(&self) -> Option<String> {
        Some(
            self.rotation
                .replica_title(self.replica.as_ref()?, self.location.trim_start_matches(REPLICA_PREFIX)),
        )
    }

    /// Names the snapshots that only this replica has, on the first disk in use that `is_selected`.
    pub fn describe_unacknowledged(&self, is_selected: impl Fn(Option<DiskId>) -> bool) -> Option<String> {
        let (rotation, replica) = (&self.rotation, self.replica.as_ref()?);
        let disks = rotation.in_use().map(|disk| (Some(disk.id), format!("{replica}, disk {}", disk.name)));
        disks.chain([(None, replica.clone())]).filter(|(id, _)| is_selected(*id)).find_map(|(id, place)| {
            let keys = rotation.unacknowledged.iter().filter(|(_, disk)| **disk == id);
            match &Vec::from_iter(keys.filter_map(|(key, _)| Some(parse_key(key)?.1.short())))[..] {
                [] => None,
                [only] => Some(format!("snapshot {only} lies only on {place}")),
                several => Some(format!("snapshots {} lie only on {place}", several.join(", "))),
            }
        })
    }

    /// The disks in use, by name.
    pub fn rows(&self) -> Vec<DiskHealth> {
        let connected = self.rotation.disks.last();
        let row = |disk: &RotatingDisk| DiskHealth {
            name: disk.name.clone(),
            repository: self.repository.clone(),
            replica: self.replica.clone(),
            backed_up: disk.backed_up,
            checked: disk.checked,
            is_in_use: Some(disk) == connected,
            is_due: Some(disk) == self.rotation.next_due(),
            is_damaged: disk.is_damaged,
            has_old_keys: connected
                .is_some_and(|here| !disk.slots.is_empty() && !here.slots.is_subset(&disk.slots)),
        };
        let mut rows: Vec<DiskHealth> = self.rotation.in_use().map(row).collect();
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        rows
    }

    /// Reports a disk that still has data that `rewrite` has removed from another.
    pub(crate) fn purge_problem(&self) -> Option<HealthProblem> {
        let (disk, command) =
            self.rotation.in_use().find_map(|disk| Some((disk, disk.purge_commands.first()?)))?;
        let text = format!("{} still has data that `rewrite` has removed; connect it", disk.name);
        Some(HealthProblem::new(&self.repository, text, command.clone()).acknowledgeable())
    }

    /// Reports damage or missing backups that a run with another disk would hide; otherwise an overdue swap.
    pub(crate) fn problem(&self, is_damage_reported: bool, now: Timestamp) -> Option<HealthProblem> {
        let Self { rotation, repository, .. } = self;
        let damaged = rotation.in_use().find(|disk| disk.is_damaged && !is_damage_reported);
        let incomplete = rotation.disconnected().find(|disk| disk.is_incomplete);
        let unsynced = self
            .describe_unacknowledged(|id| rotation.disconnected().any(|disk| Some(disk.id) == id))
            .or(incomplete
                .map(|disk| format!("{} could not take its last backups, and may be full", disk.name)));
        let (text, command) = match (damaged, unsynced) {
            (Some(disk), _) => (
                format!("the last check of {} found damage; connect it, and check again", disk.name),
                "check",
            ),
            (None, Some(text)) => (format!("{text}; connect it, and sync it"), "replica sync"),
            (None, None) => {
                let limit = self.swap_within.or(rotation.has_turned.then_some(SWAP_WITHIN))?;
                let due =
                    rotation.next_due().filter(|_| !limit.is_zero() && rotation.since.plus(limit) < now)?;
                let (age, limit) = (format_elapsed(rotation.since, now), format_span(limit.as_secs() as i64));
                (
                    format!(
                        "the disks have not been swapped for {age}; the limit is {limit}; connect {}",
                        due.name
                    ),
                    "disk list",
                )
            }
        };
        let command = format!("lifeboat {command} --repo {}", shell(repository));
        Some(HealthProblem::new(repository, text, command).of_kind(ProblemKind::DiskDue))
    }
}

#[cfg(test)]
mod tests {
    use engine::base::time::Timestamp;
    use engine::repo::config::RepositoryId;
    use engine::repo::config::disk::{DiskId, DiskLabel};

    use super::{DiskRotation, RotationStatus};

    /// The problem on `day`, after each of `disks` has had one day.
    fn problem(disks: &[u8], day: i64) -> Option<String> {
        let (time, mut rotation) =
            (|day: i64| Timestamp { seconds: day * 86_400, nanos: 0 }, DiskRotation::default());
        for (disk, day) in disks.iter().zip(0..) {
            let label = DiskLabel { id: DiskId([*disk; 8]), name: format!("disk-{disk}") };
            rotation.record_connected(RepositoryId([1; 16]), label, time(day)).backed_up = Some(time(day));
        }
        let turns = RotationStatus {
            repository: "main".into(),
            replica: None,
            is_required: false,
            location: String::new(),
            swap_within: None,
            rotation,
        };
        Some(turns.problem(false, time(day))?.text)
    }

    #[test]
    fn only_disks_that_have_taken_turns_ask_for_the_oldest() {
        assert_eq!(problem(&[1, 2], 400), None);
        assert_eq!(problem(&[1, 2, 3, 1], 40), None);
        assert!(problem(&[1, 2, 3, 1], 45).unwrap().ends_with("connect disk-2"));
    }
}
