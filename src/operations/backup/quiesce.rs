//! Keeps a job's files unchanged while they are read: freezes or snapshots them, and undoes that afterwards.

use std::path::Path;

use context::output::Output;
use engine::backup::guard::QuiesceHook;
use engine::backup::prepare::PreparedSources;
use engine::base::error_kind::chain;
use engine::base::monitor::Interrupt;
use engine::sys::file::create_private_dir;
use engine::sys::lock::FileLock;
use engine::sys::mounts::MountTable;
use machine::container::ContainerError;
use machine::freeze::{FreezeGuard, FreezeSpec, freeze};
use machine::volume::{self, ProcessToolRunner, VolumeSnapshots};

use crate::backup::error::JobError;
use crate::backup::pause::ProjectPause;
use crate::backup::spec::BackupSpec;

/// Runners for commands: one for making snapshots, and one that ignores interrupts for removing them.
pub(super) struct VolumeRunners {
    job_name: String,
    creator: ProcessToolRunner,
    remover: ProcessToolRunner,
}

/// A job's volume snapshots, with the lock that stops another run from removing them.
pub(super) struct HeldVolumes<'r> {
    snapshots: Option<VolumeSnapshots<'r>>,
    _lock: Option<FileLock>,
}

impl VolumeRunners {
    pub(crate) fn new(backup_spec: &BackupSpec, interrupt: &Interrupt) -> Self {
        let name = backup_spec.options.job.clone().unwrap_or_default();
        let variables = vec![("LIFEBOAT_JOB".to_owned(), name.clone())];
        let creator = ProcessToolRunner { variables: variables.clone(), interrupt: Some(interrupt.clone()) };
        Self { job_name: name, creator, remover: ProcessToolRunner { variables, interrupt: None } }
    }
}

/// Freezes or snapshots the sources of `resolved`, as the job specifies. Snapshots last until the `HeldVolumes` is dropped.
pub(super) fn quiesce_sources<'r>(
    backup_spec: &BackupSpec,
    state_dir: &Path,
    resolved: PreparedSources,
    runners: &'r VolumeRunners,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<(PreparedSources, HeldVolumes<'r>), JobError> {
    let (name, pause) = (&runners.job_name, ProjectPause::for_backup(backup_spec, interrupt));
    let Some(method) = &backup_spec.snapshot_method else {
        let resolved = match (backup_spec.freeze.clone(), pause) {
            (_, Some(pause)) => resolved.point_in_time(Box::new(pause)),
            (Some(spec), _) => resolved.with_quiesce_hook(Box::new(FreezeWhileReading {
                spec,
                interrupt: interrupt.clone(),
                guard: None,
            })),
            (None, None) => resolved,
        };
        return Ok((resolved, HeldVolumes { snapshots: None, _lock: None }));
    };
    let dir = state_dir.join("volumes");
    create_private_dir(&dir)?;
    let file_stem = blake3::hash(name.as_bytes()).to_hex()[..32].to_owned();
    let lock = FileLock::acquire(&dir.join(format!("{file_stem}.lock")))?;
    let record_path = dir.join(format!("{file_stem}.json"));
    if volume::remove_leftovers(&record_path, &runners.remover)? > 0 {
        output.warn(&format!("job {name}: an earlier run was killed; the snapshots it left were removed"));
    }
    let mounts = MountTable::read()?;
    let sources = resolved.source_paths();
    let planned = volume::plan(method, &sources, name, &dir, &mounts, &runners.creator)?;
    let paused = pause
        .map(|pause| pause.prepare())
        .transpose()
        .map_err(|why| JobError::Project(ContainerError(why)))?;
    let freeze_guard = paused
        .as_ref()
        .map(|(_, spec)| spec)
        .or(backup_spec.freeze.as_ref())
        .map(|spec| freeze(spec, interrupt))
        .transpose()?;
    let snapshots = volume::make(&planned, &record_path, &runners.creator, &runners.remover);
    // Thaw first, even if the snapshot failed.
    let thawed = freeze_guard.map(FreezeGuard::thaw).transpose()?;
    let snapshots = snapshots?;
    if thawed.is_some_and(|thawed| !thawed.in_time) {
        return Err(JobError::ThawedEarly { name: name.clone() });
    }
    let missing =
        volume::missing_paths(planned, &sources, &mounts, backup_spec.options.filter.one_file_system);
    let resolved = resolved.redirected(snapshots.redirects.clone(), missing);
    Ok((resolved, HeldVolumes { snapshots: Some(snapshots), _lock: Some(lock) }))
}

impl HeldVolumes<'_> {
    /// Removes the volume snapshots. A failure is only a warning, because the next run cleans up.
    pub(crate) fn release(self, output: &Output) {
        if let Some(Err(error)) = self.snapshots.map(VolumeSnapshots::remove) {
            let why = chain(&error);
            output.warn(&format!("a file system snapshot could not be removed, and still uses space: {why}"));
        }
    }
}

/// Freezes while files are read, if there is no snapshot to read instead.
struct FreezeWhileReading {
    spec: FreezeSpec,
    interrupt: Interrupt,
    guard: Option<FreezeGuard>,
}

impl QuiesceHook for FreezeWhileReading {
    fn quiesce(&mut self) -> Result<(), String> {
        let frozen = freeze(&self.spec, &self.interrupt).map_err(|error| error.to_string())?;
        self.guard = Some(frozen);
        Ok(())
    }

    fn resume(&mut self) -> Result<Option<String>, String> {
        let Some(frozen) = self.guard.take() else { return Ok(None) };
        let thawed = frozen.thaw().map_err(|error| error.to_string())?;
        let deadline = self.spec.deadline.as_secs_f64();
        Ok((!thawed.in_time).then(|| {
            format!(
                "thawed at the deadline of {deadline} s, before everything was read: the files may not be \
                 from the same moment"
            )
        }))
    }
}
