//! The cached result of the last repository query: the hosts, and the newest backup of each job.
//!
//! This cache covers other hosts, as well as backups that are no longer in this machine's own records.

use std::collections::{BTreeMap, HashSet};
use std::path::Path;

use engine::base::hex::percent_encode_component;
use engine::base::time::Timestamp;
use engine::repo::config::RepositoryId;
use engine::repo::hosts::info::HostInfo;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::SnapshotMachine;
use engine::repo::snapshot::choose::host_of;
use engine::sys::error::SysError;
use engine::sys::file::{bounded_file_name, read_json, read_json_files, write_json};
use serde::{Deserialize, Serialize};

const FILE_MAX_BYTES: u64 = 256 << 20;
/// The placeholder job name for a host without jobs: it makes only manual backups, or none yet.
pub const NO_JOB: &str = "*";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RepositoryView {
    /// The repository's name in the configuration, or its address if it has none.
    pub repository: String,
    /// Which repository that was; `None` in the files of earlier releases.
    #[serde(default)]
    pub source: Option<ViewSource>,
    pub asked: Timestamp,
    pub snapshots: u64,
    /// Size of all packs.
    pub stored_bytes: u64,
    /// When the packs were last listed to compute that size.
    #[serde(default)]
    pub sized: Timestamp,
    pub series: Vec<SnapshotSeries>,
    /// The series without a job, one for each host that has any.
    #[serde(default)]
    pub manual: Vec<SnapshotSeries>,
    #[serde(default)]
    pub members: Vec<HostInfo>,
    /// The required replicas that lacked this machine's newest snapshot, and the replicas with another history.
    #[serde(default)]
    pub stale_replicas: Vec<String>,
    /// True if data that `rewrite` has removed was still stored.
    #[serde(default)]
    pub awaits_purge: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ViewSource {
    /// Object-by-object copies of a repository share this id.
    pub id: RepositoryId,
    /// Its address, or that of its first replica. A directory is absolute.
    pub url: String,
}

/// The snapshots of one job on one host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SnapshotSeries {
    pub host: String,
    pub job: String,
    /// The newest snapshot that lacks no source, disk or dump; the oldest if all do.
    pub newest: Timestamp,
    /// Total length of all files in the newest snapshot.
    pub source_bytes: u64,
    #[serde(default)]
    pub snapshots: u64,
    /// When the oldest snapshot began.
    #[serde(default)]
    pub oldest: Timestamp,
    /// The newest snapshot, complete or not.
    #[serde(default)]
    pub last: Option<SnapshotRun>,
    /// The identity of the machine that made it.
    #[serde(default)]
    pub machine: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotRun {
    pub began: Timestamp,
    pub ended: Timestamp,
    /// Sources that could not be read completely.
    pub faults: u64,
}

impl SnapshotSeries {
    /// Summarises the snapshots in `snapshots`; `None` if there are none.
    fn of(host: String, job: &str, snapshots: &[&Snapshot]) -> Option<Self> {
        let last = snapshots.iter().max_by_key(|one| one.time)?;
        let is_complete = |one: &&&Snapshot| {
            one.missing.is_empty() && one.attachments.iter().all(|dump| dump.fault.is_none())
        };
        let oldest = snapshots.iter().map(|one| one.time).min()?;
        Some(Self {
            host,
            job: job.to_owned(),
            newest: snapshots.iter().filter(is_complete).map(|one| one.time).max().unwrap_or(oldest),
            source_bytes: last.statistics.total_bytes,
            snapshots: snapshots.len() as u64,
            oldest,
            last: Some(SnapshotRun { began: last.time, ended: last.finished, faults: last.faults }),
            machine: last.machine.as_ref().map(SnapshotMachine::identity),
        })
    }
}

/// The snapshots of one job under one host name, by the title of their machine.
type SnapshotsByMachine<'a> = BTreeMap<String, Vec<&'a Snapshot>>;

/// Leaves out a machine that stopped before another with the same name appeared: it was probably reinstalled.
fn drop_replaced(machines: &mut SnapshotsByMachine<'_>) {
    let newest = |snapshots: &[&'_ Snapshot]| {
        let last = snapshots.iter().max_by_key(|one| one.time)?;
        Some((last.time, last.machine.as_ref().map(|machine| machine.since)))
    };
    let latest = machines.values().filter_map(|own| newest(own)?.1).max();
    machines.retain(|_, own| newest(own).is_some_and(|(ended, _)| latest.is_none_or(|since| since <= ended)));
}

impl RepositoryView {
    /// Summarises the snapshots as of `now`. Future-dated snapshots are ignored: they come from a wrong clock
    /// and prove nothing about today. If several machines share a host name, only the backups of this machine
    /// (`machine`) keep the plain name, so that another machine's backups cannot make them look recent.
    pub fn new(
        repository: &str,
        snapshots: &[Snapshot],
        stored_bytes: u64,
        machine: Option<&str>,
        now: Timestamp,
    ) -> Self {
        let is_own = |one: &Snapshot| {
            one.machine.as_ref().zip(machine).is_some_and(|(one, own)| one.has_identity(own))
        };
        let own_machines: HashSet<String> = snapshots.iter().filter(|one| is_own(one)).map(host_of).collect();
        let mut jobs: BTreeMap<(&str, Option<&str>), SnapshotsByMachine<'_>> = BTreeMap::new();
        // Imports are history: they neither protect a host nor make it a member of the fleet.
        for snapshot in snapshots.iter().filter(|one| one.time <= now && one.trusted_import().is_none()) {
            let machines = jobs.entry((&snapshot.host, snapshot.job.as_deref())).or_default();
            machines.entry(host_of(snapshot)).or_default().push(snapshot);
        }
        let (repository, count) = (repository.to_owned(), snapshots.len() as u64);
        let mut view =
            Self { repository, asked: now, snapshots: count, stored_bytes, sized: now, ..Self::default() };
        for ((host, job), mut machines) in jobs {
            let Some(job) = job else {
                let manual_snapshots: Vec<&Snapshot> = machines.into_values().flatten().collect();
                view.manual.extend(SnapshotSeries::of(host.to_owned(), NO_JOB, &manual_snapshots));
                continue;
            };
            if machines.len() > 1 {
                drop_replaced(&mut machines);
            }
            let is_only_machine = machines.len() == 1;
            for (title, machine_snapshots) in machines {
                let host =
                    if is_only_machine || own_machines.contains(&title) { host.to_owned() } else { title };
                view.series.extend(SnapshotSeries::of(host, job, &machine_snapshots));
            }
        }
        view
    }

    /// The cached view of one repository.
    pub fn load(state_dir: &Path, repository: &str) -> Option<Self> {
        let file =
            state_dir.join("seen").join(bounded_file_name(&percent_encode_component(repository), "json"));
        read_json(&file, FILE_MAX_BYTES)
    }

    pub fn save(&self, state_dir: &Path) -> Result<(), SysError> {
        write_json(
            &state_dir
                .join("seen")
                .join(bounded_file_name(&percent_encode_component(&self.repository), "json")),
            self,
        )
    }

    /// All cached results. Damaged files are skipped.
    pub fn list(state_dir: &Path) -> Vec<Self> {
        let mut views: Vec<Self> = read_json_files(&state_dir.join("seen"), FILE_MAX_BYTES);
        views.sort_by(|left, right| left.repository.cmp(&right.repository));
        views
    }
}

#[cfg(test)]
mod tests {
    use engine::base::time::Timestamp;
    use engine::repo::snapshot::machines;
    use engine::repo::snapshot::{Snapshot, SnapshotMachine};

    use super::RepositoryView;
    use crate::health::snapshots::snapshot;

    /// A backup of the job `home` on `web`, by the machine `id` that made its first one on day `since`.
    fn made(day: i64, id: &str, since: i64) -> Snapshot {
        let at = |day| Timestamp { seconds: day * 86_400, nanos: 0 };
        let machine = Some(SnapshotMachine { id: id.into(), since: at(since), ..SnapshotMachine::default() });
        Snapshot { time: at(day), machine, ..snapshot(day as u8, "web", Some("home"), 0) }
    }

    /// Hosts, and the days of their newest backups.
    fn seen(mut snapshots: Vec<Snapshot>, machine: &str) -> Vec<(String, i64)> {
        machines::label_clones(snapshots.iter_mut());
        let view = RepositoryView::new(
            "main",
            &snapshots,
            0,
            Some(machine),
            Timestamp { seconds: 1 << 40, nanos: 0 },
        );
        view.series.into_iter().map(|one| (one.host, one.newest.seconds / 86_400)).collect()
    }

    #[test]
    fn the_backup_of_another_machine_does_not_make_this_ones_look_young() {
        let (web, other) = ("web".to_owned(), |id| format!("web[{id}]"));
        let both = vec![made(1, "aaaa", 1), made(2, "bbbb", 2), made(3, "aaaa", 1), made(9, "bbbb", 2)];
        assert_eq!(seen(both.clone(), "aaaa"), [(web.clone(), 3), (other("bbbb"), 9)]);
        assert_eq!(seen(both, "cccc"), [(other("aaaa"), 3), (other("bbbb"), 9)]);
        // Reinstalled: the old machine is not missed.
        let anew = vec![made(1, "aaaa", 1), made(3, "bbbb", 3)];
        assert_eq!(seen(anew, "cccc"), [(web, 3)]);
    }
}
