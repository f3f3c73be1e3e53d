//! The cached result of the last repository query: the newest backup of each host and job.
//!
//! This cache covers other hosts, as well as backups that are no longer in this machine's own records.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::base::time::Timestamp;
use crate::notify::channel::percent;
use crate::repo::choose::host_of;
use crate::repo::snapshot::Snapshot;
use crate::repo::twins;
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write, create_private_dir, fitting_name, read_bounded};

const FILE_MAX_BYTES: u64 = 16 << 20;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Seen {
    /// The repository's name in the configuration, or its address if it has none.
    pub repository: String,
    pub asked: Timestamp,
    pub snapshots: u64,
    /// Size of all packs.
    pub stored_bytes: u64,
    pub series: Vec<Series>,
}

/// The snapshots of one job on one host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Series {
    pub host: String,
    pub job: String,
    /// The newest snapshot that lacks no source, disk or dump; the oldest if all do.
    pub newest: Timestamp,
    /// Total length of all files in the newest snapshot.
    pub source_bytes: u64,
}

impl Seen {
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
            one.machine.as_ref().zip(machine).is_some_and(|(one, own)| twins::is_same(&one.id, own))
        };
        let own: HashSet<String> = snapshots.iter().filter(|one| is_own(one)).map(host_of).collect();
        let mut newest: BTreeMap<(&str, String, &str), &Snapshot> = BTreeMap::new();
        for snapshot in snapshots.iter().filter(|snapshot| snapshot.time <= now) {
            let Some(job) = &snapshot.job else { continue };
            let one = newest.entry((&snapshot.host, host_of(snapshot), job)).or_insert(snapshot);
            if one.time < snapshot.time {
                *one = snapshot;
            }
        }
        // A machine that stopped before its namesake appeared was probably reinstalled, so is not overdue.
        let all = newest.clone();
        newest.retain(|(host, _, job), ended| {
            !all.iter().any(|((other, _, others), one)| {
                other == host
                    && others == job
                    && one.machine.as_ref().is_some_and(|one| one.since > ended.time)
            })
        });
        let is_alone =
            |host: &str, job: &str| newest.keys().filter(|one| one.0 == host && one.2 == job).count() == 1;
        let whole_at = |newest: &Snapshot| {
            let is_whole = |one: &&Snapshot| {
                one.missing.is_empty() && one.attachments.iter().all(|dump| dump.fault.is_none())
            };
            let own = snapshots.iter().filter(|one| {
                one.job == newest.job && one.time <= newest.time && host_of(one) == host_of(newest)
            });
            let whole = own.clone().filter(is_whole).map(|one| one.time).max();
            whole.or_else(|| own.map(|one| one.time).min()).unwrap_or(newest.time)
        };
        let series = newest.iter().map(|((host, title, job), snapshot)| Series {
            host: if own.contains(title) || is_alone(host, job) { (*host).to_owned() } else { title.clone() },
            job: (*job).to_owned(),
            newest: whole_at(snapshot),
            source_bytes: snapshot.statistics.total_bytes,
        });
        let series = series.collect();
        Self {
            repository: repository.to_owned(),
            asked: now,
            snapshots: snapshots.len() as u64,
            stored_bytes,
            series,
        }
    }

    pub fn save(&self, state: &Path) -> Result<(), SysError> {
        let dir = state.join("seen");
        create_private_dir(&dir)?;
        // These types can always be serialised.
        let bytes = serde_json::to_vec(self).unwrap_or_default();
        atomic_write(&dir.join(fitting_name(&percent(&self.repository), "json")), &bytes)
    }

    /// All cached results. Damaged files are skipped.
    pub fn list(state: &Path) -> Vec<Self> {
        let files = fs::read_dir(state.join("seen")).into_iter().flatten().flatten();
        let read = files.filter_map(|file| read_bounded(&file.path(), FILE_MAX_BYTES).ok());
        let mut seen: Vec<Self> = read.filter_map(|bytes| serde_json::from_slice(&bytes).ok()).collect();
        seen.sort_by(|left, right| left.repository.cmp(&right.repository));
        seen
    }
}

#[cfg(test)]
mod tests {
    use super::Seen;
    use crate::base::time::Timestamp;
    use crate::health::snapshots::snapshot;
    use crate::repo::snapshot::Machine;
    use crate::repo::snapshot::Snapshot;
    use crate::repo::twins;

    /// A backup of the job `home` on `web`, by the machine `id` that made its first one on day `since`.
    fn made(day: i64, id: &str, since: i64) -> Snapshot {
        let at = |day| Timestamp { seconds: day * 86_400, nanos: 0 };
        let machine = Some(Machine { id: id.into(), since: at(since), sequence: None });
        Snapshot { time: at(day), machine, ..snapshot(day as u8, "web", Some("home"), 0) }
    }

    /// Hosts, and the days of their newest backups.
    fn seen(mut snapshots: Vec<Snapshot>, machine: &str) -> Vec<(String, i64)> {
        twins::distinguish(snapshots.iter_mut());
        let seen = Seen::new("main", &snapshots, 0, Some(machine), Timestamp { seconds: 1 << 40, nanos: 0 });
        seen.series.into_iter().map(|one| (one.host, one.newest.seconds / 86_400)).collect()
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
