//! File system snapshots as backup sources: created read-only, read under the original paths, then removed.
//!
//! A plan ([`VolumeSnapshotPlan`]) describes how a snapshot is created, found and removed. Before any snapshot is
//! created, a record of how to remove them all is written to the state directory. If a run is killed, the
//! record remains, and the job's next run first removes everything listed there. `btrfs`, `lvm` and `zfs`
//! build their plans from their tools' output, through a [`VolumeToolRunner`] so that tests can use recorded output.
//!
//! The walk reads contents from the snapshot, but paths, patterns and the files cache use the original names. A btrfs
//! snapshot keeps inode numbers and change times, so unchanged files are not read again.
//!
//! A snapshot contains one file system, subvolume or dataset: other file systems mounted below it are not
//! included. Those that are sources get their own snapshots; the others are listed in [`VolumeSnapshotPlan::missing`].

mod btrfs;
mod lvm;
mod zfs;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present};
use engine::sys::mounts::MountTable;
use serde::{Deserialize, Serialize};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(600);
const RECORD_MAX_BYTES: u64 = 1 << 20;
const SNAPSHOT_PREFIX: &str = "lifeboat";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotMethod {
    Btrfs,
    Zfs,
    Lvm {
        /// The space for changes during the backup, such as `5G` or `10%ORIGIN`; not used for thin volumes.
        size: String,
    },
    Commands {
        /// The directory to snapshot.
        of: PathBuf,
        /// Shell commands that create the snapshot.
        create: Vec<String>,
        path: PathBuf,
        /// Shell commands that remove the snapshot. They also clean up after a killed run.
        remove: Vec<String>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VolumeSnapshotPlan {
    /// The original directory that the snapshot covers.
    pub origin: PathBuf,
    /// Where the contents of `origin` appear in the snapshot.
    pub snapshot_path: PathBuf,
    pub create: Vec<Vec<String>>,
    pub remove: Vec<RemovalCommand>,
    /// Paths below `origin` that the snapshot does not include, each with the reason.
    pub missing: Vec<(PathBuf, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalCommand {
    /// Run only if this path exists; always if `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub while_there: Option<PathBuf>,
    /// Run only if something is mounted here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub while_mounted: Option<PathBuf>,
    pub argv: Vec<String>,
}

impl RemovalCommand {
    fn if_exists(path: &Path, argv: Vec<String>) -> Self {
        Self { while_there: Some(path.to_owned()), while_mounted: None, argv }
    }
}

/// A snapshot that cannot be created or removed.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    /// A source is not on a file system that this method supports.
    #[error("{path:?} cannot be backed up from a snapshot: {why}")]
    Unsupported { path: PathBuf, why: String },
    #[error("`{command}` {how}")]
    Command { command: String, how: String },
    /// A program's output has an unknown format.
    #[error("unexpected output from {program}: {what}")]
    Output { program: &'static str, what: String },
    /// A file in the local state directory cannot be accessed.
    #[error("{what}")]
    Local { what: String, source: SysError },
    /// The record of a killed run is damaged.
    #[error(
        "cannot read {path:?}, which lists the snapshots left by a killed run: remove those snapshots \
         manually, then delete this file"
    )]
    Record { path: PathBuf, source: io::Error },
}

pub trait VolumeToolRunner {
    /// Runs `argv` and returns its output; fails if the program does.
    fn run(&self, argv: &[&str]) -> Result<String, VolumeError>;
}

#[derive(Clone, Debug, Default)]
pub struct ProcessToolRunner {
    pub variables: Vec<(String, String)>,
    /// Stops running commands when set. Not used while snapshots are being removed.
    pub interrupt: Option<Interrupt>,
}

impl VolumeToolRunner for ProcessToolRunner {
    fn run(&self, argv: &[&str]) -> Result<String, VolumeError> {
        let (program, words) = argv.split_first().unwrap_or((&"", &[]));
        let mut invocation = Invocation::new(*program, words.iter().copied()).with_timeout(COMMAND_TIMEOUT);
        invocation = invocation.with_env("LC_ALL", "C").without_secrets();
        for (name, value) in &self.variables {
            invocation = invocation.with_env(name, value);
        }
        let command_error = |how: String| VolumeError::Command { command: invocation.display(), how };
        let finished = invocation
            .run(ChildInput::Nothing, self.interrupt.as_ref())
            .map_err(|error| command_error(format!("cannot be run: {}", error.source)))?;
        if finished.is_success() { Ok(finished.text()) } else { Err(command_error(finished.describe())) }
    }
}

/// Plans snapshots that contain all of `sources`, for `job`, with mount points below `mount_dir`.
pub fn plan(
    method: &SnapshotMethod,
    sources: &[PathBuf],
    job: &str,
    mount_dir: &Path,
    mounts: &MountTable,
    runner: &dyn VolumeToolRunner,
) -> Result<Vec<VolumeSnapshotPlan>, VolumeError> {
    let name = format!("{SNAPSHOT_PREFIX}-{}", sanitize(job));
    let mut plans: Vec<VolumeSnapshotPlan> = Vec::new();
    for source in sources {
        let result = match method {
            SnapshotMethod::Btrfs => btrfs::plan(source, &name, mounts, runner),
            SnapshotMethod::Zfs => zfs::plan(source, &name, runner),
            SnapshotMethod::Lvm { size } => {
                lvm::plan(source, &name, size, &mount_dir.join(sanitize(job)), mounts, runner)
            }
            SnapshotMethod::Commands { of, create, path, remove } => {
                if !source.starts_with(of) {
                    let why = format!("it is not below {}, the directory set in `of`", of.display());
                    return Err(VolumeError::Unsupported { path: source.clone(), why });
                }
                let shell = |script: &String| vec!["sh".into(), "-c".into(), script.clone()];
                let unconditional = |argv| RemovalCommand { while_there: None, while_mounted: None, argv };
                Ok(VolumeSnapshotPlan {
                    origin: of.clone(),
                    snapshot_path: path.clone(),
                    create: create.iter().map(shell).collect(),
                    remove: remove.iter().map(shell).map(unconditional).collect(),
                    missing: Vec::new(),
                })
            }
        };
        let mut snapshot = match (result, enclosing_snapshot(&mut plans, source)) {
            (Ok(one), _) => one,
            // For example `/boot` on a plain partition, which must not prevent the backup of `/`.
            (Err(_), Some(outer)) if outer.why_missing(source).is_some() => continue,
            (Err(error), _) => return Err(error),
        };
        if plans.iter().any(|other| other.origin == snapshot.origin) {
            continue;
        }
        if plans.iter().any(|other| other.create == snapshot.create) {
            // Two mounts of one volume share a snapshot.
            (snapshot.create, snapshot.remove) = (Vec::new(), Vec::new());
        }
        let nested_mounts =
            mounts.mount_points_below(&snapshot.origin).filter(|mount| !mount.starts_with(mount_dir));
        snapshot
            .missing
            .extend(nested_mounts.map(|mount| (mount.to_owned(), "it is on a separate mount".to_owned())));
        plans.push(snapshot);
    }
    narrow_missing(&mut plans, sources);
    Ok(plans)
}

impl VolumeSnapshotPlan {
    fn why_missing(&self, path: &Path) -> Option<&String> {
        self.missing.iter().find(|(gap, _)| path.starts_with(gap)).map(|(_, why)| why)
    }
}

/// The innermost snapshot above `path`, from which the walk reads that path.
fn enclosing_snapshot<'p>(
    plans: &'p mut [VolumeSnapshotPlan],
    path: &Path,
) -> Option<&'p mut VolumeSnapshotPlan> {
    let above = plans.iter_mut().filter(|one| path.starts_with(&one.origin));
    above.max_by_key(|one| one.origin.as_os_str().len())
}

/// Reduces each snapshot's missing paths to those that affect the sources read from that snapshot.
fn narrow_missing(plans: &mut [VolumeSnapshotPlan], sources: &[PathBuf]) {
    let origins: Vec<_> = sources
        .iter()
        .map(|source| enclosing_snapshot(plans, source).map(|one| one.origin.clone()))
        .collect();
    for plan in plans {
        let plan_sources: Vec<&PathBuf> = sources
            .iter()
            .zip(&origins)
            .filter(|(_, origin)| origin.as_ref() == Some(&plan.origin))
            .map(|(source, _)| source)
            .collect();
        let hidden: Vec<_> = plan_sources
            .iter()
            .filter_map(|&source| Some((source.clone(), plan.why_missing(source)?.clone())))
            .collect();
        plan.missing.retain(|(path, _)| {
            let innermost = sources.iter().filter(|source| path.starts_with(source)).max();
            innermost.is_some_and(|source| source != path && plan_sources.contains(&source))
        });
        plan.missing.extend(hidden);
    }
}

/// Paths that the job includes but the snapshots do not. With `one_file_system`, the job excludes mounts
/// that are not sources, but still includes subvolumes that are not mounted separately.
pub fn missing_paths(
    plans: Vec<VolumeSnapshotPlan>,
    sources: &[PathBuf],
    mounts: &MountTable,
    one_file_system: bool,
) -> Vec<(PathBuf, String)> {
    let mount_point_of = |path: &Path| mounts.containing(path).map(|mount| &mount.mount_point);
    let mut missing = Vec::new();
    for plan in plans {
        let is_wanted = |path: &PathBuf| {
            !one_file_system || sources.contains(path) || mount_point_of(path) == mount_point_of(&plan.origin)
        };
        missing.extend(plan.missing.into_iter().filter(|(path, _)| is_wanted(path)));
    }
    missing
}

/// Sanitises `job` for use in a snapshot name.
fn sanitize(job: &str) -> String {
    let clean = |c: char| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '_' };
    job.chars().map(clean).collect()
}

/// The record of everything that must be removed.
#[derive(Debug, Serialize, Deserialize)]
struct RemovalRecord {
    removals: Vec<RemovalCommand>,
}

/// Snapshots that have been created. Dropping this value removes them on a best-effort basis.
pub struct VolumeSnapshots<'r> {
    /// Pairs of an original directory and the snapshot directory to read instead.
    pub redirects: Vec<(PathBuf, PathBuf)>,
    record_path: PathBuf,
    removals: Vec<RemovalCommand>,
    runner: &'r dyn VolumeToolRunner,
    is_removed: bool,
}

/// Removes a killed run's leftovers, as listed in `record_path`. Returns the number of commands run.
pub fn remove_leftovers(record_path: &Path, runner: &dyn VolumeToolRunner) -> Result<usize, VolumeError> {
    let text = match read_bounded(record_path, RECORD_MAX_BYTES) {
        Ok(text) => text,
        Err(error) if error.is_not_found() => return Ok(0),
        Err(source) => return Err(local_error("cannot read the snapshot cleanup record", source)),
    };
    let old: RemovalRecord = serde_json::from_slice(&text)
        .map_err(|error| VolumeError::Record { path: record_path.to_owned(), source: error.into() })?;
    let count = remove_all(&old.removals, runner)?;
    remove_if_present(record_path)
        .map_err(|source| local_error("cannot remove the snapshot cleanup record", source))?;
    Ok(count)
}

/// Writes the removal commands to `record_path`, then creates the snapshots in `plans`.
pub fn make<'r>(
    plans: &[VolumeSnapshotPlan],
    record_path: &Path,
    runner: &'r dyn VolumeToolRunner,
    remover: &'r dyn VolumeToolRunner,
) -> Result<VolumeSnapshots<'r>, VolumeError> {
    let removals: Vec<RemovalCommand> =
        plans.iter().rev().flat_map(|one| one.remove.iter().cloned()).collect();
    let text = serde_json::to_vec_pretty(&RemovalRecord { removals: removals.clone() })
        .map_err(|error| VolumeError::Record { path: record_path.to_owned(), source: error.into() })?;
    if let Some(dir) = record_path.parent() {
        create_private_dir(dir).map_err(|source| local_error("cannot create the state directory", source))?;
    }
    atomic_write(record_path, &text)
        .map_err(|source| local_error("cannot write the snapshot cleanup record", source))?;
    let redirects = plans.iter().map(|one| (one.origin.clone(), one.snapshot_path.clone())).collect();
    let snapshots = VolumeSnapshots {
        redirects,
        record_path: record_path.to_owned(),
        removals,
        runner: remover,
        is_removed: false,
    };
    for argv in plans.iter().flat_map(|one| &one.create) {
        // On an error `snapshots` is dropped, which removes the snapshots created so far.
        runner.run(&words(argv))?;
    }
    Ok(snapshots)
}

impl VolumeSnapshots<'_> {
    pub fn remove(mut self) -> Result<(), VolumeError> {
        self.is_removed = true;
        remove_all(&self.removals, self.runner)?;
        remove_if_present(&self.record_path)
            .map_err(|source| local_error("cannot remove the snapshot cleanup record", source))
    }
}

impl Drop for VolumeSnapshots<'_> {
    fn drop(&mut self) {
        if !self.is_removed && remove_all(&self.removals, self.runner).is_ok() {
            // If something cannot be removed now, the record remains, and the next run tries again.
            let _ = remove_if_present(&self.record_path);
        }
    }
}

/// Runs the removals that are still needed. Continues after a failure, and returns the first error.
fn remove_all(removals: &[RemovalCommand], runner: &dyn VolumeToolRunner) -> Result<usize, VolumeError> {
    let mut first_error = None;
    let mut count = 0;
    for removal in removals {
        let exists = removal.while_there.as_ref().is_none_or(|path| path.symlink_metadata().is_ok());
        let is_mounted = removal
            .while_mounted
            .as_ref()
            .is_none_or(|path| MountTable::read().is_ok_and(|mounts| mounts.is_mount_point(path)));
        if !exists || !is_mounted {
            continue;
        }
        count += 1;
        if let Err(error) = runner.run(&words(&removal.argv)) {
            first_error.get_or_insert(error);
        }
    }
    first_error.map_or(Ok(count), Err)
}

fn words(argv: &[String]) -> Vec<&str> {
    argv.iter().map(String::as_str).collect()
}

fn local_error(what: &str, source: SysError) -> VolumeError {
    VolumeError::Local { what: what.to_owned(), source }
}

/// `path` as text, for the arguments of commands.
fn text(path: &Path) -> Result<String, VolumeError> {
    let not_text = || VolumeError::Unsupported { path: path.to_owned(), why: "its path is not UTF-8".into() };
    path.to_str().map(str::to_owned).ok_or_else(not_text)
}

#[cfg(test)]
mod tests;
