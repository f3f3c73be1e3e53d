//! The order of a job's steps.

use std::cell::RefCell;
use std::path::Path;
use std::sync::{Arc, Mutex};

use config::model::Job;
use context::console::Progress;
use context::exit::{CommandResult, Failure};
use context::rotation;
use context::{Context, RepositoryChoice};
use context::{locks, opening, replicas};
use engine::backup::error::BackupError;
use engine::backup::options::BackupOptions;
use engine::backup::prepare::{Judge, Resolved, prepare};
use engine::backup::run::backup;
use engine::backup::{Context as Engine, restart};
use engine::base::error_kind::chain;
use engine::base::ids::SnapshotId;
use engine::base::monitor::{Interrupt, Local};
use engine::repo::open::prefetch::Purpose;
use engine::store::place::Scheme;
use engine::sys::file::create_private_dir;
use engine::sys::lock::{Lock, LockError};
use engine::sys::parallel::lock;
use machine::capture::contribute::SystemContributor;
use machine::container::pause::{resume_leftovers, script_of};
use machine::coverage::Scope;
use monitoring::health::change::trail::{Moment, Trail};
use monitoring::health::picture::title;
use monitoring::health::record::{Figures, Record, Records};

use crate::backup::after::{self, Done};
use crate::backup::error::JobError;
use crate::backup::request::Request;
use crate::backup::spec::{Destination, Work};
use crate::backup::{covered, databases, project, still, task};
use crate::inventory;
use crate::status::inventory::jobs;
use crate::status::rotation::written;
use crate::status::stating::Reached;

/// Shows a finished backup. It is called before the hook `after`, which may take long.
pub type Show<'a> = &'a dyn Fn(&Done) -> CommandResult;

/// Takes the lock of the job `name`, in the state directory. Of two runs, one might stop an application that the
/// other is about to start.
pub fn reserve(name: &str, state: &Path) -> Result<Lock, JobError> {
    let directory = state.join("jobs");
    create_private_dir(&directory)?;
    let file = blake3::hash(name.as_bytes()).to_hex()[..32].to_owned();
    match Lock::acquire(&directory.join(format!("{file}.lock"))) {
        Ok(lock) => Ok(lock),
        Err(LockError::Busy { pid, .. }) => Err(JobError::Busy { name: name.to_owned(), pid }),
        Err(error) => Err(error.into()),
    }
}

/// One backup, with or without a job.
pub struct Run<'a> {
    request: &'a Request,
    context: &'a Context,
    job: Option<Job<'a>>,
    interrupt: &'a Interrupt,
    /// The name of the job's records. Backups without a job often have different sources, so they are not compared.
    pub recorded_as: Option<String>,
    /// True if the backup does not go to the job's repository. Suspected data loss is then reported once, and needs no
    /// acknowledgement.
    pub is_elsewhere: bool,
    trail: Arc<Mutex<Trail>>,
    /// How far the backup got with its repository.
    pub reached: RefCell<Reached>,
    /// The metrics and warnings for the notification. They are kept even if the hook `after` fails.
    pub findings: RefCell<(Figures, String)>,
}

impl<'a> Run<'a> {
    pub fn new(request: &'a Request, context: &'a Context, job: Option<Job<'a>>) -> Result<Self, Failure> {
        let (recorded_as, trail, reached, findings) = Default::default();
        Ok(Self {
            request,
            context,
            job,
            interrupt: context.interrupt()?,
            recorded_as,
            is_elsewhere: false,
            trail,
            reached,
            findings,
        })
    }

    fn choice(&self) -> Result<RepositoryChoice, Failure> {
        self.context.repository(self.job.map(|(_, job)| job))
    }

    /// Makes the snapshot, and does what follows it.
    pub fn back_up(&self, show: Show<'_>) -> Result<Done, Failure> {
        if let Some((name, _)) = self.job.filter(|(_, job)| job.compose.is_some())
            && resume_leftovers(&script_of(&self.context.state_dir()?, name))
        {
            self.context
                .output
                .warn(&format!("job {name}: an earlier run was killed; its project was resumed"));
        }
        let work = self.work()?;
        let mut first = Some(self.resolve(&work)?);
        let destination = self.destination()?;
        let progress = self.progress();
        let engine = Engine { monitor: &*progress, interrupt: self.interrupt, clock: self.context.clock };
        let report = restart::until_valid(&work.options, &engine, || {
            let mut resolved = first.take().map_or_else(|| self.resolve(&work), Ok)?;
            resolved.judge = self.judge(&destination, &work.options.host);
            let repository = destination.repository.clone();
            let runners = still::Runners::new(&work, engine.interrupt);
            let (resolved, held) = still::hold(
                &work,
                &repository.state_dir(),
                resolved,
                &runners,
                self.interrupt,
                &self.context.output,
            )?;
            let result = backup(repository, &work.options, resolved, &engine);
            held.release(&self.context.output);
            Ok::<_, Failure>(result.inspect_err(|error| {
                self.advise_pause(&work, matches!(error, BackupError::Attachment { .. }))
            }))
        })?;
        self.advise_pause(
            &work,
            report.changing_files > 0 && report.faults > 0 || !report.live_servers.is_empty(),
        );
        drop(progress);
        let suspicion = self.leave_trail(report.snapshot);
        let mut done = after::follow(report, &work, &destination, self.earlier().as_ref(), self.interrupt);
        done.figures.suspicion = suspicion;
        let job = self.job.filter(|_| !done.figures.lacks_source);
        let complete = job.map(|(name, _)| (title(&done.report.host, name), done.report.time));
        done.has_unfit_disk = !written(
            self.context,
            (&self.choice()?, &destination.repository),
            done.replicas.as_ref(),
            complete,
        );
        self.backed_up(&done)?;
        show(&done)?;
        Ok(done)
    }

    /// Suggests `pause`. It is never enabled automatically, because it blocks the application.
    fn advise_pause(&self, work: &Work, would_help: bool) {
        let is_still = work.volumes.is_some() || work.freeze.is_some();
        let is_live = work.project.as_ref().is_some_and(|project| project.pause.is_none()) && !is_still;
        if let Some((name, _)) = self.job.filter(|_| is_live && would_help) {
            self.context.output.warning(&format!(
            "`pause = true` in [job.{name}] saves any database of the project consistently, without a dump; \
             see `lifeboat man containers`"
        ));
        }
    }

    /// What a backup would read. No hook runs.
    pub fn preview(&self) -> Result<(BackupOptions, Resolved), Failure> {
        let work = self.work()?;
        let resolved = self.resolve(&work)?;
        Ok((work.options, resolved))
    }

    /// The databases come after the project, because a missing project explains why their containers are missing.
    fn work(&self) -> Result<Work, Failure> {
        let mut work = task::work(self.request, self.context, self.job)?;
        if let Some(spec) = &work.project {
            work.project_record = Some(project::add(spec, &mut work.options, self.context)?);
        }
        if let Some(job) = self.job.filter(|(_, job)| job.exclude_covered == Some(true)) {
            let project = work.project_record.as_ref().map(|own| &own.record);
            work.options.filter.exclude.extend(covered::patterns(job, project, self.context)?);
        }
        work.dumps = self.job.map_or(Ok(Vec::new()), |(_, job)| databases::dumps(job, self.context))?;
        // A stopped project's files contain its complete databases, and there is no server to dump.
        let stopped = work.project_record.as_ref().filter(|own| own.record.is_stopped());
        let in_files = stopped.and_then(|own| own.instant.as_deref()).unwrap_or_default();
        work.dumps.retain(|dump| !in_files.iter().any(|name| name == dump.name()));
        Ok(work)
    }

    /// Finds the sources, and adds the dumps and the system's state.
    fn resolve(&self, work: &Work) -> Result<Resolved, BackupError> {
        let interrupt = self.interrupt;
        let mut attached: Vec<_> = work.dumps.iter().map(|dump| dump.contributor(interrupt)).collect();
        attached.extend(work.project_record.clone().map(|record| Box::new(record) as _));
        let prepared = prepare(&work.options)?;
        if let Some(options) = &work.system {
            let scope =
                Scope { sources: prepared.source_paths(), rules: prepared.rules(), spared: Vec::new() };
            let (stores, wishes) = (work.options.filter.own.clone(), work.boot.clone());
            let mut system =
                SystemContributor::new(options.clone(), scope, stores, wishes, interrupt.clone());
            if let Some(settings) = self.job.and_then(|_| self.context.settings().ok()) {
                let missing = jobs(settings, self.context).missing(&inventory::list(interrupt));
                system.not_covered = missing.into_iter().map(|(_, line)| line).collect();
            }
            attached.push(Box::new(system));
        }
        prepared.attach(attached)
    }

    fn judge(&self, destination: &Destination, host: &str) -> Option<Judge> {
        let mut trail = Trail::load(&self.context.state_dir().ok()?, self.recorded_as.as_ref()?);
        // After a disk swap, the data that is new to this disk is more than what changed since the last backup.
        let disks = rotation::load(self.context, &destination.repository.client().location());
        let has_moved = self.job.is_some_and(|(name, _)| disks.has_moved(&title(host, name)));
        let (before, judged) = (self.earlier().filter(|_| !has_moved), Arc::clone(&self.trail));
        Some(Box::new(move |snapshot, catalogues| {
            trail.judge(snapshot, catalogues, before.as_ref());
            *lock(&judged) = trail;
        }))
    }

    /// Saves the mass-change findings for the committed snapshot `id`, and returns any unacknowledged suspicion of data
    /// loss.
    fn leave_trail(&self, id: SnapshotId) -> Option<String> {
        let mut trail = lock(&self.trail);
        trail.last = Some(Moment { id, time: self.context.clock.now() });
        let open = if self.is_elsewhere { trail.open.take() } else { trail.open.clone() };
        if let Err(error) = trail.save(&self.context.state_dir().ok()?, self.recorded_as.as_ref()?) {
            self.context.listener.unusable(Local::State, &chain(&error));
        }
        Some(open?.text)
    }

    fn destination(&self) -> Result<Destination, Failure> {
        self.reached.replace(Reached::Refused);
        let repository =
            opening::repository_for(self.context, self.job.map(|(_, job)| job), Purpose::Backup)?;
        self.reached.replace(Reached::Open(Box::new(repository.clone())));
        let (choice, local) = (self.choice()?, self.context.local_paths()?);
        Ok(Destination { repository, title: choice.title(), windows: choice.windows, local })
    }

    fn earlier(&self) -> Option<Record> {
        Records::open(&self.context.state_dir().ok()?).load("backup", self.recorded_as.as_ref()?)
    }

    fn progress(&self) -> Box<dyn Progress> {
        let replicas = self.choice().map(|choice| choice.replicas).unwrap_or_default();
        let buckets = replicas.iter().filter(|one| Scheme::of(&one.url).is_bucket()).count();
        let progress = self.context.output.progress();
        progress.watch_traffic(&self.context.counters, buckets as u64);
        progress
    }

    fn backed_up(&self, done: &Done) -> Result<(), Failure> {
        let context = self.context;
        let behind = done.replicas.iter().flat_map(|set| &set.replicas).filter(|one| one.state != "ok");
        let behind = behind.map(|one| {
            format!(
                "replica {} is {}: {}",
                one.name,
                one.state,
                one.error.as_deref().unwrap_or("run `lifeboat replica sync`")
            )
        });
        let lines = Vec::from_iter(done.report.first_faults.iter().cloned().chain(behind));
        self.findings.replace((done.figures.clone(), lines.join("\n")));
        done.warnings.iter().for_each(|text| context.output.warning(text));
        if let Reached::Open(repository) = &*self.reached.borrow() {
            replicas::warn(context, repository.client(), done.replicas.as_ref());
        }
        done.unlocked.iter().for_each(|one| locks::report_failures(context, &one.store, &one.objects));
        Ok(())
    }
}
