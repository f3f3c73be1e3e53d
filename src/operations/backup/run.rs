//! The order of a job's steps.

use std::cell::RefCell;
use std::path::Path;
use std::sync::{Arc, Mutex};

use config::model::NamedJob;
use context::console::ProgressDisplay;
use context::exit::{CommandResult, Failure};
use context::rotation;
use context::{Context, RepositoryChoice};
use context::{histories, locks, opening, repair_log, replicas, unacknowledged};
use database::client::DumpSource;
use engine::backup::error::BackupError;
use engine::backup::options::{BackupOptions, BackupSource};
use engine::backup::prepare::{DamageDetector, PreparedSources, prepare};
use engine::backup::report::BackupReport;
use engine::backup::run::backup;
use engine::backup::{BackupContext, restart};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::SnapshotId;
use engine::base::monitor::{Interrupt, LocalDir};
use engine::maintain::replicas::catch_up;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::snapshot::object_key;
use engine::store::scheme::Scheme;
use engine::sys::file::create_private_dir;
use engine::sys::lock::{FileLock, FileLockError};
use engine::sys::parallel::lock;
use machine::capture::contribute::SystemContributor;
use machine::container::pause::{resume_leftovers, script_path};
use machine::coverage::BackupScope;
use monitoring::health::change::history::{FinishedSnapshot, LossHistory};
use monitoring::health::record::{ReplicaHealth, RunMetrics, TaskHistory, TaskHistoryStore};
use monitoring::health::report::title;

use crate::backup::dumps::JobDump;
use crate::backup::error::JobError;
use crate::backup::post_backup::{self, JobOutcome};
use crate::backup::request::BackupRequest;
use crate::backup::spec::{BackupSpec, JobDestination};
use crate::backup::{binlog, covered, databases, moved, project, quiesce, task};
use crate::inventory;
use crate::kit::passphrase_files;
use crate::status::host_report::RepositoryAccess;
use crate::status::inventory::job_scopes;
use crate::status::rotation::record_write;
use crate::wal_archiver;

/// Shows a finished backup. It is called before the hook `after`, which may take long.
pub type ShowResult<'a> = &'a dyn Fn(&JobOutcome) -> CommandResult;

/// Takes the lock of the job `name`, in the state directory. Of two runs, one might stop an application that the
/// other is about to start.
pub(crate) fn lock_job(name: &str, state: &Path) -> Result<FileLock, JobError> {
    let directory = state.join("jobs");
    create_private_dir(&directory)?;
    let file_stem = blake3::hash(name.as_bytes()).to_hex()[..32].to_owned();
    match FileLock::acquire(&directory.join(format!("{file_stem}.lock"))) {
        Ok(lock) => Ok(lock),
        Err(FileLockError::Busy { pid, .. }) => Err(JobError::Busy { name: name.to_owned(), pid }),
        Err(error) => Err(error.into()),
    }
}

/// One backup, with or without a job.
pub struct JobRun<'a> {
    request: &'a BackupRequest,
    context: &'a Context,
    job: Option<NamedJob<'a>>,
    interrupt: &'a Interrupt,
    /// The name of the job's records. Backups without a job often have different sources, so they are not compared.
    pub record_name: Option<String>,
    /// True if the backup does not go to the job's repository. Suspected data loss is then reported once, and needs no
    /// acknowledgement.
    pub is_other_repository: bool,
    change_history: Arc<Mutex<LossHistory>>,
    /// How far the backup got with its repository.
    pub repository_access: RefCell<RepositoryAccess>,
    /// The metrics and warnings for the notification. They are kept even if the hook `after` fails.
    pub findings: RefCell<(RunMetrics, String)>,
}

impl<'a> JobRun<'a> {
    pub fn new(
        request: &'a BackupRequest,
        context: &'a Context,
        job: Option<NamedJob<'a>>,
    ) -> Result<Self, Failure> {
        let (record_name, history, repository_access, findings) = Default::default();
        Ok(Self {
            request,
            context,
            job,
            interrupt: context.interrupt()?,
            record_name,
            is_other_repository: false,
            change_history: history,
            repository_access,
            findings,
        })
    }

    fn choice(&self) -> Result<RepositoryChoice, Failure> {
        self.context.repository(self.job.map(|(_, job)| job))
    }

    /// Creates the snapshot, and runs the post-backup steps.
    pub(crate) fn back_up(&self, show: ShowResult<'_>) -> Result<JobOutcome, Failure> {
        if let Some((name, _)) = self.job.filter(|(_, job)| job.project().is_some())
            && resume_leftovers(&script_path(&self.context.state_dir()?, name))
        {
            self.context
                .output
                .warn(&format!("job {name}: an earlier run was killed; its project was resumed"));
        }
        let mut backup_spec = self.build_spec()?;
        let mut initial_sources = Some(self.resolve(&backup_spec)?);
        let destination = self.destination()?;
        if self.job.is_some() && !self.is_other_repository {
            moved::ensure_not_left(&destination.repository, &backup_spec.options.host, &self.choice()?.url)?;
        }
        let client = destination.repository.client();
        let disks = rotation::load(self.context, &client.location());
        let others = disks.disconnected().filter(|_| client.store().replicas().is_none());
        backup_spec.options.other_disks = others.map(|disk| disk.name.clone()).collect();
        catch_up::restore_quorum(client, self.interrupt);
        let replica_set = replicas::replica_set(client).ok();
        replica_set.inspect(|set| set.allow_below_quorum(true));
        self.repair_archivers(&backup_spec, &destination);
        let progress = self.progress();
        let engine =
            BackupContext { monitor: &*progress, interrupt: self.interrupt, clock: self.context.clock };
        let report = restart::retry_until_valid(&backup_spec.options, &engine, || {
            let mut resolved = initial_sources.take().map_or_else(|| self.resolve(&backup_spec), Ok)?;
            resolved.damage_detector = self.mass_change_detector(&destination, &backup_spec.options.host);
            let repository = destination.repository.clone();
            let runners = quiesce::VolumeRunners::new(&backup_spec, engine.interrupt);
            let (resolved, held_volumes) = quiesce::quiesce_sources(
                &backup_spec,
                &repository.state_dir(),
                resolved,
                &runners,
                self.interrupt,
                &self.context.output,
            )?;
            let result = backup(repository, &backup_spec.options, resolved, &engine);
            held_volumes.release(&self.context.output);
            Ok::<_, Failure>(result.inspect_err(|error| {
                self.advise_pause(&backup_spec, matches!(error, BackupError::Attachment { .. }))
            }))
        });
        replica_set.inspect(|set| set.allow_below_quorum(false));
        let report = report?;
        self.advise_pause(
            &backup_spec,
            report.changing_files > 0 && report.faults > 0 || !report.live_servers.is_empty(),
        );
        drop(progress);
        let suspicion = self.save_change_history(report.snapshot);
        if let Err(error) =
            repair_log::save_missing_packs(self.context, &self.choice()?, &report.missing_packs)
        {
            self.context.listener.report_unusable_dir(LocalDir::State, &chain(&error));
        }
        if let Some(cause) = replica_set.and_then(|set| set.quorum_failure()) {
            return Err(self.quorum_failure(&cause, &report, &destination, suspicion));
        }
        let archive =
            |(name, _)| binlog::archive_after_backup(name, &report, &destination.repository, self.context);
        let log_warnings = self.job.map(archive).unwrap_or_default();
        let mut outcome = post_backup::finish_backup(
            report,
            &backup_spec,
            &destination,
            self.previous_runs().as_ref(),
            self.interrupt,
        );
        outcome.lacks_log = !log_warnings.is_empty();
        outcome.warnings.extend(log_warnings);
        outcome.metrics.suspicion = suspicion;
        let job = self.job.filter(|_| !outcome.metrics.lacks_source);
        let completed_job = job.map(|(name, _)| (title(&outcome.report.host, name), outcome.report.time));
        outcome.has_disk_problem = !record_write(
            self.context,
            (&self.choice()?, &destination.repository),
            outcome.replicas.as_ref(),
            completed_job,
        );
        self.report_backup(&outcome)?;
        show(&outcome)?;
        Ok(outcome)
    }

    /// A failure is no reason to skip the backup, which tests the archiving itself.
    fn repair_archivers(&self, backup_spec: &BackupSpec, destination: &JobDestination) {
        let Some((_, job)) = self.job.filter(|_| !self.is_other_repository) else { return };
        for dump in &backup_spec.dumps {
            let JobDump::Ready(spec) = dump else { continue };
            let source = DumpSource { spec: (**spec).clone(), interrupt: self.interrupt.clone() };
            if let Some(misplaced) = wal_archiver::find_misplaced(&source)
                && let Err(failure) =
                    wal_archiver::repair(misplaced, &destination.repository, job, self.context)
            {
                self.context.output.warn(failure.context(&spec.name).message_with_hint().trim_end());
            }
        }
    }

    /// The failure of a backup whose snapshot has missed the write quorum because of `cause`. It says where that lies.
    fn quorum_failure(
        &self,
        cause: &str,
        report: &BackupReport,
        destination: &JobDestination,
        suspicion: Option<String>,
    ) -> Failure {
        let (repository, snapshot) = (&destination.repository, (report.host.as_str(), report.snapshot));
        let client = repository.client();
        let holders = catch_up::finish_without_quorum(client, snapshot, &report.live_packs, self.interrupt);
        rotation::record_replicas(self.context, (client, repository.config()), |name| {
            holders.iter().any(|one| one == name)
        });
        if let (Ok(choice), Ok(key)) = (self.choice(), object_key(&report.host, &report.snapshot)) {
            unacknowledged::record(self.context, &choice, &key, &holders);
        }
        let state = replicas::replica_set(client).map(|set| set.state().replicas).unwrap_or_default();
        let replicas = Some(state.iter().map(ReplicaHealth::from).collect());
        self.findings.replace((RunMetrics { replicas, suspicion, ..RunMetrics::default() }, String::new()));
        let (titles, id) =
            (self.replica_titles(|name| holders.iter().any(|one| one == name)), report.snapshot.short());
        let place = match titles.as_str() {
            "" => format!("no single replica has all the data of snapshot {id}"),
            titles => format!("snapshot {id} lies only on {titles}, and can be restored from there"),
        };
        let failed = self.replica_titles(|name| {
            state.iter().any(|one| one.name == name && one.role == "required" && one.state != "ok")
        });
        Failure::new(ErrorKind::Failed, format!("the backup did not reach {failed}; {place}; {cause}"))
            .hint("keep the other replicas connected: once that one works again, the next backup copies the snapshot to it")
    }

    fn replica_titles(&self, is_selected: impl Fn(&str) -> bool) -> String {
        let (specs, state) =
            (self.choice().map(|choice| choice.replicas), self.context.state_dir().unwrap_or_default());
        let selected = specs.iter().flatten().filter(|spec| is_selected(&spec.name));
        Vec::from_iter(selected.map(|spec| rotation::replica_title(&state, spec))).join(" and ")
    }

    /// Suggests `pause`. It is never enabled automatically, because it blocks the application.
    fn advise_pause(&self, backup_spec: &BackupSpec, would_help: bool) {
        let is_quiesced = backup_spec.snapshot_method.is_some() || backup_spec.freeze.is_some();
        let is_live =
            backup_spec.project.as_ref().is_some_and(|project| project.pause.is_none()) && !is_quiesced;
        if let Some((name, _)) = self.job.filter(|_| is_live && would_help) {
            self.context.output.warning(&format!(
            "`pause = true` in [job.{name}] saves any database of the project consistently, without a dump; \
             see `lifeboat man containers`"
        ));
        }
    }

    /// What a backup would read. No hook runs.
    pub fn preview(&self) -> Result<(BackupOptions, PreparedSources), Failure> {
        let backup_spec = self.build_spec()?;
        let resolved = self.resolve(&backup_spec)?;
        Ok((backup_spec.options, resolved))
    }

    /// The databases come after the project, because a missing project explains why their containers are missing.
    fn build_spec(&self) -> Result<BackupSpec, Failure> {
        let mut backup_spec = task::backup_spec(self.request, self.context, self.job)?;
        if let Some(spec) = &backup_spec.project {
            backup_spec.project_record =
                Some(project::add_project_sources(spec, &mut backup_spec.options, self.context)?);
        }
        if let Some(job) = self.job.filter(|(_, job)| job.exclude_covered == Some(true)) {
            let project = backup_spec.project_record.as_ref().map(|own| &own.record);
            backup_spec.options.filter.exclude.extend(covered::patterns(job, project, self.context)?);
        }
        if let BackupSource::Paths(sources) = &backup_spec.options.source {
            backup_spec.options.filter.exclude.extend(passphrase_files::patterns(sources, self.context));
        }
        backup_spec.dumps = self.job.map_or(Ok(Vec::new()), |job| databases::dumps(job, self.context))?;
        // A stopped project's files contain its complete databases, and there is no server to dump.
        let stopped = backup_spec.project_record.as_ref().filter(|own| own.record.is_stopped());
        let paused_dumps = stopped.and_then(|own| own.paused_dumps.as_deref()).unwrap_or_default();
        backup_spec.dumps.retain(|dump| !paused_dumps.iter().any(|name| name == dump.name()));
        Ok(backup_spec)
    }

    /// Finds the sources, and adds the dumps and the system's state.
    fn resolve(&self, backup_spec: &BackupSpec) -> Result<PreparedSources, BackupError> {
        let interrupt = self.interrupt;
        let mut contributors: Vec<_> =
            backup_spec.dumps.iter().map(|dump| dump.contributor(interrupt)).collect();
        contributors.extend(backup_spec.project_record.clone().map(|record| Box::new(record) as _));
        let prepared = prepare(&backup_spec.options)?;
        if let Some(options) = &backup_spec.system {
            let scope = BackupScope {
                sources: prepared.source_paths(),
                rules: prepared.rules(),
                empty_mounts: Vec::new(),
            };
            let (stores, boot_spec) = (backup_spec.options.filter.own_dirs.clone(), backup_spec.boot.clone());
            let mut system =
                SystemContributor::new(options.clone(), scope, stores, boot_spec, interrupt.clone());
            if let Some(settings) = self.job.and_then(|_| self.context.settings().ok()) {
                let missing = job_scopes(settings, self.context).missing(&inventory::list(interrupt));
                system.not_covered = missing.into_iter().map(|(_, line)| line).collect();
            }
            contributors.push(Box::new(system));
        }
        prepared.attach(contributors)
    }

    fn mass_change_detector(&self, destination: &JobDestination, host: &str) -> Option<DamageDetector> {
        let mut history = LossHistory::load(&self.context.state_dir().ok()?, self.record_name.as_ref()?);
        // After a disk swap, the data that is new to this disk is more than what changed since the last backup.
        let disks = rotation::load(self.context, &destination.repository.client().location());
        let has_moved = self.job.is_some_and(|(name, _)| disks.has_moved(&title(host, name)));
        let (previous_runs, shared_history) =
            (self.previous_runs().filter(|_| !has_moved), Arc::clone(&self.change_history));
        Some(Box::new(move |snapshot, catalogues| {
            history.evaluate(snapshot, catalogues, previous_runs.as_ref());
            *lock(&shared_history) = history;
        }))
    }

    /// Saves the mass-change findings for the committed snapshot `id`, and returns any unacknowledged suspicion of data
    /// loss.
    fn save_change_history(&self, id: SnapshotId) -> Option<String> {
        let mut history = lock(&self.change_history);
        history.last = Some(FinishedSnapshot { id, time: self.context.clock.now() });
        let open_suspicion =
            if self.is_other_repository { history.open.take() } else { history.open.clone() };
        if let Err(error) = history.save(&self.context.state_dir().ok()?, self.record_name.as_ref()?) {
            self.context.listener.report_unusable_dir(LocalDir::State, &chain(&error));
        }
        Some(open_suspicion?.text)
    }

    fn destination(&self) -> Result<JobDestination, Failure> {
        self.repository_access.replace(RepositoryAccess::Refused);
        let open =
            || opening::repository_for(self.context, self.job.map(|(_, job)| job), OpenPurpose::Backup);
        let mut repository = open()?;
        if histories::reconcile_replicas(self.context, &self.choice()?, repository.client(), false) {
            repository = open()?;
        }
        self.repository_access.replace(RepositoryAccess::Open(Box::new(repository.clone())));
        let (choice, local_paths) = (self.choice()?, self.context.local_paths()?);
        Ok(JobDestination {
            repository,
            title: choice.title(),
            lock_windows: choice.lock_windows,
            local_paths,
        })
    }

    fn previous_runs(&self) -> Option<TaskHistory> {
        TaskHistoryStore::open(&self.context.state_dir().ok()?).load("backup", self.record_name.as_ref()?)
    }

    fn progress(&self) -> Box<dyn ProgressDisplay> {
        let replicas = self.choice().map(|choice| choice.replicas).unwrap_or_default();
        let bucket_count = replicas.iter().filter(|one| Scheme::of(&one.url).is_bucket()).count();
        let progress = self.context.output.progress();
        progress.watch_traffic(&self.context.counters, bucket_count as u64);
        progress
    }

    fn report_backup(&self, outcome: &JobOutcome) -> Result<(), Failure> {
        let context = self.context;
        let lagging = outcome.replicas.iter().flat_map(|set| &set.replicas).filter(|one| one.state != "ok");
        let lagging_lines = lagging.map(|one| {
            format!(
                "replica {} is {}: {}",
                self.replica_titles(|name| name == one.name),
                one.state,
                one.error.as_deref().unwrap_or("run `lifeboat replica sync`")
            )
        });
        let lines = Vec::from_iter(outcome.report.first_faults.iter().cloned().chain(lagging_lines));
        self.findings.replace((outcome.metrics.clone(), lines.join("\n")));
        outcome.warnings.iter().for_each(|text| context.output.warning(text));
        if let RepositoryAccess::Open(repository) = &*self.repository_access.borrow() {
            replicas::warn(context, repository.client(), outcome.replicas.as_ref());
        }
        outcome
            .lock_failures
            .iter()
            .for_each(|one| locks::report_failures(context, &one.store, &one.objects));
        Ok(())
    }
}
