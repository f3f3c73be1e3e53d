//! Finds databases that have been used since an earlier rescue restored them, so that they are not
//! overwritten.
//!
//! A finished rescue leaves a timestamped marker for each job and target. A database is in use if its file or log has
//! changed since then. A later rescue changes files too, so before it writes, it replaces the timestamp with a list of
//! the databases in use. If that rescue is interrupted, unlisted databases are checked by their contents.
//!
//! An existing database file with no marker is also left alone, just like an existing database in a server, because the
//! markers may have been lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};

use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::restore::databases::in_use::is_database;
use engine::sys::exact_path::{ExactPath, bytes_of, path_of};
use engine::sys::file::{atomic_write, read_bounded};
use serde::{Deserialize, Serialize};

use crate::plan::artefact::{BuiltPlan, PlanStep, StepWork};
use crate::rescue::error::RescueError;
use crate::rescue::record::{FindingCause, FindingSubject, JobRecovery, RecoveryFinding};
use crate::rescue::state::{DumpKey, dump_key_of};

/// The file with all markers, in the state directory.
const MARKERS_FILE: &str = "restored.json";
const MARKERS_MAX_BYTES: u64 = 16 << 20;
/// The finding about a database file that no rescue is known to have restored.
pub(crate) const EXISTING_DATABASE: &str =
    "a database already exists here and may have newer data; it is left unchanged";

/// A database that is left untouched.
pub(crate) struct PreservedDatabase {
    /// `HOST/JOB`.
    pub job: String,
    /// The dump that would have replaced the file; `None` if the snapshot has only the file.
    pub dump: Option<String>,
    /// Whether an earlier rescue has restored the database completely.
    pub was_restored: bool,
}

/// The state in which rescues on this machine left one job in one target directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RescueMarker {
    /// `HOST/JOB`.
    job: String,
    target: String,
    /// When the last rescue ended; `None` while a rescue is writing.
    until: Option<Timestamp>,
    /// Database files that were in use when the latest rescue began.
    used: BTreeSet<ExactPath>,
    /// Paths and dumps that were not restored completely.
    lacks: BTreeSet<ExactPath>,
    /// Database files that no rescue has restored.
    #[serde(default)]
    taken: BTreeSet<ExactPath>,
}

impl RescueMarker {
    /// The marker of `job` while it is being restored.
    fn of(job: &JobRecovery) -> Self {
        let existing_files = job.findings.iter().filter_map(|finding| match &finding.problem {
            FindingCause::ExistingFile(file) => Some(ExactPath(file.clone())),
            _ => None,
        });
        Self {
            job: job.name.clone(),
            target: job.target.clone(),
            used: job.files_in_use.iter().cloned().map(ExactPath).collect(),
            taken: existing_files.collect(),
            ..Self::default()
        }
    }

    fn is_of(&self, job: &JobRecovery) -> bool {
        self.job == job.name && self.target == job.target
    }

    /// Whether this job has restored the database `file` completely, from `dump` if any.
    fn has_restored(&self, file: &ExactPath, dump: Option<&str>) -> bool {
        let covers_file =
            |path: &ExactPath| path.is_absolute() && file.starts_with(target_path(&self.target, path));
        // An interrupted rescue may have left the file incomplete.
        (self.until.is_some() || self.used.contains(file))
            && !self.taken.contains(file)
            && match dump {
                Some(name) => !self.lacks.contains(&ExactPath(name.into())),
                None => !self.lacks.iter().any(covers_file),
            }
    }

    /// Whether the database `file` may have data that no rescue has written.
    fn may_be_modified(&self, file: &ExactPath, is_unchanged: &dyn Fn(&Path) -> bool) -> bool {
        let has_changed = |until| last_changed(file).is_some_and(|time| time > until);
        self.used.contains(file)
            || self.taken.contains(file)
            || self.until.map_or_else(|| !is_unchanged(file), has_changed)
    }
}

/// The database that `file` belongs to, if any. Redis's AOF directory is treated as one database.
fn database_of(file: &Path) -> Option<PathBuf> {
    if let Some(logs) = file.parent().filter(|parent| parent.ends_with("appendonlydir")) {
        return Some(logs.to_owned());
    }
    let logged =
        ["-wal", "-journal"].into_iter().filter_map(|end| bytes_of(file).strip_suffix(end.as_bytes()));
    [file.to_owned()].into_iter().chain(logged.map(path_of)).find(|file| is_database(file))
}

/// `file` with `suffix` added to its name.
fn with_suffix(file: &Path, suffix: &str) -> PathBuf {
    path_of([bytes_of(file), suffix.as_bytes()].concat())
}

/// The latest ctime of the database `file` and its logs.
fn last_changed(file: &Path) -> Option<Timestamp> {
    let mut paths = vec![file.to_owned()];
    paths.extend(["-wal", "-journal"].map(|end| with_suffix(file, end)));
    if is_redis(file) {
        let siblings = fs::read_dir(file.parent()?).into_iter().flatten().flatten().map(|entry| entry.path());
        for log in siblings.filter(|path| path.to_string_lossy().contains("/appendonly")) {
            paths.extend(fs::read_dir(&log).into_iter().flatten().flatten().map(|entry| entry.path()));
            paths.push(log);
        }
    }
    let time = |path: &PathBuf| {
        let stat = fs::symlink_metadata(path).ok()?;
        Some(Timestamp { seconds: stat.ctime(), nanos: stat.ctime_nsec() as u32 })
    };
    paths.iter().filter_map(time).max()
}

/// The database files that `plan` would overwrite even though they may have been used.
pub(crate) fn find(
    plan: &BuiltPlan,
    jobs: &[JobRecovery],
    state_dir: &Path,
    is_unchanged: &dyn Fn(&Path) -> bool,
) -> BTreeMap<PathBuf, PreservedDatabase> {
    let (markers, mut preserved) = (read(state_dir), BTreeMap::<PathBuf, PreservedDatabase>::new());
    let mut inspect = |id: SnapshotId, file: &Path, dump: Option<&str>| {
        let Some(job) = jobs.iter().find(|job| job.uses_snapshot(id)) else { return };
        let Some(file) = database_of(file).map(ExactPath) else { return };
        let marker = markers.iter().find(|mark| mark.is_of(job));
        // A dump takes precedence over a plain copy of the same file.
        let is_new = dump.is_some() || !preserved.contains_key(&file.0);
        if is_new && marker.is_none_or(|mark| mark.may_be_modified(&file, is_unchanged)) {
            let is_restored = marker.is_some_and(|mark| mark.has_restored(&file, dump));
            preserved.insert(
                file.0,
                PreservedDatabase {
                    job: job.name.clone(),
                    dump: dump.map(str::to_owned),
                    was_restored: is_restored,
                },
            );
        }
    };
    for step in &plan.content.steps {
        let dump = step.dump().map(|dump| dump.name.as_str());
        match &step.work {
            StepWork::Files(files) => {
                files.overwritten.iter().for_each(|file| inspect(step.snapshot, file, None))
            }
            StepWork::Action(action) => {
                action.writes.iter().for_each(|file| inspect(step.snapshot, Path::new(file), dump))
            }
            StepWork::Verify(_) => {}
        }
    }
    // Also check files in use: a database's log may have changed even if its main file has not.
    for (id, used) in &plan.forecast.in_use {
        inspect(*id, &target_path(&plan.content.target.root, &used.relative_path), None);
    }
    preserved
}

/// Maps the snapshot path `path` to its location under `root`.
pub fn target_path(root: impl AsRef<Path>, path: &Path) -> PathBuf {
    root.as_ref().components().chain(path.components().filter(|name| *name != Component::RootDir)).collect()
}

/// The path in a snapshot of `file`, which is under `root`.
pub(crate) fn snapshot_path(root: &Path, file: &Path) -> Option<PathBuf> {
    file.strip_prefix(root).ok().map(|below| Path::new("/").join(below))
}

/// The dumps that `plan` would write to one of the `preserved` files.
pub(crate) fn affected_dumps(
    plan: &BuiltPlan,
    preserved: &BTreeMap<PathBuf, PreservedDatabase>,
) -> BTreeSet<DumpKey> {
    let writes = |step: &&PlanStep| match &step.work {
        StepWork::Action(action) => {
            action.writes.as_ref().is_some_and(|file| preserved.contains_key(Path::new(file)))
        }
        _ => false,
    };
    let steps = plan.content.steps.iter().filter(writes);
    steps.filter_map(dump_key_of).collect()
}

/// The paths in a snapshot, restored to `root`, of the database `file` and everything that belongs to it.
pub(crate) fn database_paths(file: &Path, root: &Path) -> Vec<PathBuf> {
    let Some(path) = snapshot_path(root, file) else { return Vec::new() };
    let sqlite_files = ["", "-wal", "-shm", "-journal"].map(|end| with_suffix(&path, end));
    let redis_logs = ["appendonlydir", "appendonly.aof"].map(|name| path.with_file_name(name));
    sqlite_files.into_iter().chain(redis_logs.into_iter().filter(|_| is_redis(&path))).collect()
}

fn is_redis(file: &Path) -> bool {
    file.extension().is_some_and(|end| end == "rdb") || file.ends_with("appendonlydir")
}

/// Records that a rescue is about to write the files of `jobs`. Returns the previous markers, which [`write`] can put
/// back if nothing gets written.
pub fn begin(jobs: &[JobRecovery], state_dir: &Path) -> Result<Vec<RescueMarker>, RescueError> {
    let previous = read(state_dir);
    let mut markers = previous.clone();
    for job in jobs {
        match markers.iter_mut().find(|mark| mark.is_of(job)) {
            Some(mark) => *mark = RescueMarker { lacks: mark.lacks.clone(), ..RescueMarker::of(job) },
            None => markers.push(RescueMarker::of(job)),
        }
    }
    write(&markers, state_dir)?;
    Ok(previous)
}

/// Records that a rescue of `jobs` has ended at the time `now`.
pub fn end(jobs: &[JobRecovery], now: Timestamp, state_dir: &Path) -> Result<(), RescueError> {
    let mut markers = read(state_dir);
    for job in jobs {
        markers.retain(|mark| !mark.is_of(job));
        let missing_path = |finding: &RecoveryFinding| match &finding.subject {
            FindingSubject::Path(path)
                if finding.problem == FindingCause::InUse || !target_path(&job.target, path).exists() =>
            {
                Some(path.clone())
            }
            FindingSubject::Dump(name) => Some(name.into()),
            _ => None,
        };
        let lacks = job.findings.iter().filter_map(missing_path).map(ExactPath).collect();
        markers.push(RescueMarker { until: Some(now), lacks, ..RescueMarker::of(job) });
    }
    write(&markers, state_dir)
}

fn read(state_dir: &Path) -> Vec<RescueMarker> {
    let text = read_bounded(&state_dir.join(MARKERS_FILE), MARKERS_MAX_BYTES);
    text.ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

pub fn write(markers: &[RescueMarker], state_dir: &Path) -> Result<(), RescueError> {
    let text = serde_json::to_vec(markers).map_err(RescueError::Encode)?;
    Ok(atomic_write(&state_dir.join(MARKERS_FILE), &text)?)
}
