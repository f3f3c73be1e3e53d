//! Keeps a job's files unchanged while they are read: freezes or snapshots them, and undoes that afterwards.

use std::path::Path;

use context::output::Output;
use engine::backup::guard::FilesGuard;
use engine::backup::prepare::Resolved;
use engine::base::error_kind::chain;
use engine::base::monitor::Interrupt;
use engine::sys::file::create_private_dir;
use engine::sys::lock::Lock;
use engine::sys::mounts::Mounts;
use machine::container::ContainerError;
use machine::freeze::{FreezeSpec, Frozen, freeze};
use machine::volume::{self, System, VolumeSnapshots};

use crate::backup::error::JobError;
use crate::backup::pause::Pause;
use crate::backup::spec::Work;

/// Runners for commands: one for making snapshots, and one that ignores interrupts for removing them.
pub(super) struct Runners {
    name: String,
    maker: System,
    remover: System,
}

/// A job's volume snapshots, with the lock that stops another run from removing them.
pub(super) struct Held<'r> {
    made: Option<VolumeSnapshots<'r>>,
    _lock: Option<Lock>,
}

impl Runners {
    pub fn new(work: &Work, interrupt: &Interrupt) -> Self {
        let name = work.options.job.clone().unwrap_or_default();
        let variables = vec![("LIFEBOAT_JOB".to_owned(), name.clone())];
        let maker = System { variables: variables.clone(), interrupt: Some(interrupt.clone()) };
        Self { name, maker, remover: System { variables, interrupt: None } }
    }
}

/// Freezes or snapshots the sources of `resolved`, as the job specifies. Snapshots last until the `Held` is dropped.
pub(super) fn hold<'r>(
    work: &Work,
    state_dir: &Path,
    resolved: Resolved,
    runners: &'r Runners,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<(Resolved, Held<'r>), JobError> {
    let (name, pause) = (&runners.name, Pause::of(work, interrupt));
    let Some(method) = &work.volumes else {
        let resolved = match (work.freeze.clone(), pause) {
            (_, Some(pause)) => resolved.at_one_instant(Box::new(pause)),
            (Some(spec), _) => {
                resolved.guarded(Box::new(Guard { spec, interrupt: interrupt.clone(), frozen: None }))
            }
            (None, None) => resolved,
        };
        return Ok((resolved, Held { made: None, _lock: None }));
    };
    let dir = state_dir.join("volumes");
    create_private_dir(&dir)?;
    let file = blake3::hash(name.as_bytes()).to_hex()[..32].to_owned();
    let lock = Lock::acquire(&dir.join(format!("{file}.lock")))?;
    let record = dir.join(format!("{file}.json"));
    if volume::clean(&record, &runners.remover)? > 0 {
        output.warn(&format!("job {name}: an earlier run was killed; the snapshots it left were removed"));
    }
    let mounts = Mounts::of_system()?;
    let sources = resolved.source_paths();
    let planned = volume::plan(method, &sources, name, &dir, &mounts, &runners.maker)?;
    let paused = pause
        .map(|pause| pause.prepare())
        .transpose()
        .map_err(|why| JobError::Project(ContainerError(why)))?;
    let frozen = paused
        .as_ref()
        .map(|(_, spec)| spec)
        .or(work.freeze.as_ref())
        .map(|spec| freeze(spec, interrupt))
        .transpose()?;
    let made = volume::make(&planned, &record, &runners.maker, &runners.remover);
    // Thaw first, even if the snapshot failed.
    let thawed = frozen.map(Frozen::thaw).transpose()?;
    let made = made?;
    if thawed.is_some_and(|thawed| !thawed.in_time) {
        return Err(JobError::ThawedEarly { name: name.clone() });
    }
    let missing = volume::missing(planned, &sources, &mounts, work.options.filter.one_file_system);
    let resolved = resolved.redirected(made.redirects.clone(), missing);
    Ok((resolved, Held { made: Some(made), _lock: Some(lock) }))
}

impl Held<'_> {
    /// Removes the volume snapshots. A failure is only a warning, because the next run cleans up.
    pub fn release(self, output: &Output) {
        if let Some(Err(error)) = self.made.map(VolumeSnapshots::remove) {
            let why = chain(&error);
            output.warn(&format!("a file system snapshot could not be removed, and still uses space: {why}"));
        }
    }
}

/// Freezes while files are read, if there is no snapshot to read instead.
struct Guard {
    spec: FreezeSpec,
    interrupt: Interrupt,
    frozen: Option<Frozen>,
}

impl FilesGuard for Guard {
    fn before(&mut self) -> Result<(), String> {
        let frozen = freeze(&self.spec, &self.interrupt).map_err(|error| error.to_string())?;
        self.frozen = Some(frozen);
        Ok(())
    }

    fn after(&mut self) -> Result<Option<String>, String> {
        let Some(frozen) = self.frozen.take() else { return Ok(None) };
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
