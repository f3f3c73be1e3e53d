//! Keeps a job's files unchanged while they are read: freezes or snapshots them, and undoes that afterwards.

use std::path::PathBuf;
use std::time::Duration;

use crate::backup::guard::FilesGuard;
use crate::backup::prepare::Resolved;
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::settings::model::JobSettings;
use crate::cli::settings::protect::{FreezeSettings, SnapshotSettings};
use crate::sys::file::create_private_dir;
use crate::sys::lock::Lock;
use crate::sys::mounts::Mounts;
use crate::system::freeze::{FreezeError, FreezeSpec, Frozen, freeze};
use crate::system::volume::{self, Method, System, VolumeError, VolumeSnapshots};

/// Default time limit for a freeze.
const DEADLINE: Duration = Duration::from_secs(60);
const LVM_SIZE: &str = "10%ORIGIN";

/// Runners for commands: one for making snapshots, and one that ignores interrupts for removing them.
pub struct Runners {
    maker: System,
    remover: System,
}

/// A job's volume snapshots, with the lock that stops another run from removing them.
pub struct Protection<'r> {
    made: Option<VolumeSnapshots<'r>>,
    _lock: Option<Lock>,
}

impl Runners {
    pub fn new(name: &str, interrupt: &Interrupt) -> Self {
        let variables = vec![("LIFEBOAT_JOB".to_owned(), name.to_owned())];
        let maker = System { variables: variables.clone(), interrupt: Some(interrupt.clone()) };
        Self { maker, remover: System { variables, interrupt: None } }
    }
}

/// Freezes or snapshots the sources of `resolved`, as configured for the job `name`. Snapshots last until the
/// `Protection` is dropped.
pub fn begin<'r>(
    context: &Context,
    (name, job): (&str, &JobSettings),
    state_dir: PathBuf,
    resolved: Resolved,
    runners: &'r Runners,
) -> Result<(Resolved, Protection<'r>), Failure> {
    let interrupt = context.interrupt()?;
    let spec = job.freeze.as_ref().map(|settings| spec(name, settings));
    let Some(settings) = &job.snapshot else {
        let resolved = match spec {
            Some(spec) => {
                resolved.guarded(Box::new(Guard { spec, interrupt: interrupt.clone(), frozen: None }))
            }
            None => resolved,
        };
        return Ok((resolved, Protection { made: None, _lock: None }));
    };
    let dir = state_dir.join("volumes");
    create_private_dir(&dir).map_err(|error| Failure::of(ErrorKind::Failed, &error))?;
    let file = blake3::hash(name.as_bytes()).to_hex()[..32].to_owned();
    let lock = Lock::acquire(&dir.join(format!("{file}.lock")))?;
    let record = dir.join(format!("{file}.json"));
    let failed = |error: VolumeError| Failure::of(ErrorKind::Failed, &error);
    if volume::clean(&record, &runners.remover).map_err(failed)? > 0 {
        context
            .output
            .warn(&format!("job {name}: an earlier run was killed; the snapshots it left were removed"));
    }
    let mounts = Mounts::of_system()?;
    let sources = resolved.source_paths();
    let planned = volume::plan(&method(settings), &sources, name, &dir, &mounts, &runners.maker);
    let planned = planned.map_err(failed)?;
    let frozen = spec.map(|spec| freeze(&spec, interrupt)).transpose().map_err(|error| freezing(&error))?;
    let made = volume::make(&planned, &record, &runners.maker, &runners.remover);
    // Thaw first, even if the snapshot failed.
    let thawed = frozen.map(Frozen::thaw).transpose().map_err(|error| freezing(&error))?;
    let made = made.map_err(failed)?;
    if thawed.is_some_and(|thawed| !thawed.in_time) {
        return Err(Failure::of_job(
            ErrorKind::Failed,
            name,
            "was thawed at its deadline, before the snapshot was made",
        )
        .hint("make `deadline` longer, or find out why the snapshot takes so long; nothing was backed up"));
    }
    let missing = volume::missing(planned, &sources, &mounts, job.one_file_system == Some(true));
    let resolved = resolved.redirected(made.redirects.clone(), missing);
    Ok((resolved, Protection { made: Some(made), _lock: Some(lock) }))
}

impl Protection<'_> {
    /// Removes the volume snapshots. A failure is only a warning, because the next run cleans up.
    pub fn end(self, context: &Context) {
        if let Some(Err(error)) = self.made.map(VolumeSnapshots::remove) {
            let failure = Failure::of(ErrorKind::Failed, &error);
            let what = failure.for_people();
            context.output.warn(&format!(
                "a file system snapshot could not be removed, and still uses space: {}",
                what.trim_end()
            ));
        }
    }
}

fn spec(name: &str, settings: &FreezeSettings) -> FreezeSpec {
    FreezeSpec {
        freeze: settings.freeze.clone(),
        thaw: settings.thaw.clone(),
        deadline: settings.deadline.unwrap_or(DEADLINE),
        variables: vec![("LIFEBOAT_JOB".into(), name.into())],
    }
}

fn method(settings: &SnapshotSettings) -> Method {
    match settings.kind.as_str() {
        "btrfs" => Method::Btrfs,
        "zfs" => Method::Zfs,
        "lvm" => Method::Lvm { size: settings.size.clone().unwrap_or_else(|| LVM_SIZE.into()) },
        _ => Method::Commands {
            of: settings.of.clone().unwrap_or_default(),
            create: settings.create.clone(),
            path: settings.path.clone().unwrap_or_default(),
            remove: settings.remove.clone(),
        },
    }
}

fn freezing(error: &FreezeError) -> Failure {
    let failure = Failure::of(ErrorKind::Failed, error);
    match error {
        FreezeError::Thaw { .. } => failure.hint("run the commands of `thaw` by hand NOW"),
        _ => failure.hint("nothing was backed up"),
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
