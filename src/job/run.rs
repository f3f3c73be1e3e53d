//! The order of a job's steps.

use std::path::Path;

use crate::backup;
use crate::backup::error::BackupError;
use crate::backup::prepare::{Resolved, prepare};
use crate::backup::restart;
use crate::health::change::suspicion;
use crate::job::after::{self, Done};
use crate::job::caller::Caller;
use crate::job::error::JobError;
use crate::job::spec::{Job, Work};
use crate::job::{hooks, project, still};
use crate::sys::clock::SystemClock;
use crate::sys::file::create_private_dir;
use crate::sys::lock::{Lock, LockError};
use crate::system::capture::contribute::SystemContributor;
use crate::system::coverage::Scope;

/// A job that no other process runs: one might stop an application that the other is about to start.
#[derive(Debug)]
pub struct Reserved<'a> {
    job: &'a Job,
    _lock: Lock,
}

impl<'a> Reserved<'a> {
    /// Takes the job's lock, which lies in the state directory `state`.
    pub fn new(job: &'a Job, state: &Path) -> Result<Self, JobError> {
        let directory = state.join("jobs");
        create_private_dir(&directory)?;
        let file = blake3::hash(job.name.as_bytes()).to_hex()[..32].to_owned();
        match Lock::acquire(&directory.join(format!("{file}.lock"))) {
            Ok(lock) => Ok(Self { job, _lock: lock }),
            Err(LockError::Busy { pid, .. }) => Err(JobError::Busy { name: job.name.clone(), pid }),
            Err(error) => Err(error.into()),
        }
    }

    /// Backs up between the job's hooks.
    pub fn run<C: Caller>(&self, caller: &C) -> Result<Done, C::Failure> {
        hooks::around(self.job, caller, || back_up(caller))
    }
}

/// Makes the snapshot, and does what follows it. By itself, this is a backup without a job.
pub fn back_up<C: Caller>(caller: &C) -> Result<Done, C::Failure> {
    let work = complete(caller)?;
    let mut first = Some(resolve(&work, caller)?);
    let destination = caller.destination()?;
    let progress = caller.progress();
    let engine = backup::Context { monitor: &*progress, interrupt: caller.interrupt(), clock: &SystemClock };
    let report = restart::until_valid(&work.options, &engine, || {
        let resolved = first.take().map_or_else(|| resolve(&work, caller), Ok)?;
        let repository = destination.repository.clone();
        let runners = still::Runners::new(&work, engine.interrupt);
        let (resolved, held) = still::hold(&work, &repository.state_dir(), resolved, &runners, caller)?;
        let result = backup::run::backup(repository, &work.options, resolved, &engine);
        held.release(caller);
        Ok::<_, C::Failure>(result)
    })?;
    drop(progress);
    let done = after::follow(report, &work, &destination, caller.earlier().as_ref(), caller.interrupt());
    caller.backed_up(&done)?;
    Ok(done)
}

/// The caller's work, with the paths of its project and with its dumps.
pub fn complete<C: Caller>(caller: &C) -> Result<Work, C::Failure> {
    let mut work = caller.work()?;
    if let Some(spec) = &work.project {
        work.project_record = Some(project::add(spec, &mut work.options)?);
    }
    work.dumps = caller.dumps()?;
    Ok(work)
}

/// Finds the sources, and adds the dumps and the system's state.
pub fn resolve(work: &Work, caller: &impl Caller) -> Result<Resolved, BackupError> {
    let interrupt = caller.interrupt();
    let mut attached: Vec<_> = work.dumps.iter().map(|dump| dump.contributor(interrupt)).collect();
    attached.extend(work.project_record.clone().map(|record| Box::new(record) as _));
    let prepared = prepare(&work.options)?;
    if let Some(options) = &work.system {
        let scope = Scope { sources: prepared.source_paths(), rules: prepared.rules(), spared: Vec::new() };
        let (stores, wishes) = (work.options.filter.own.clone(), work.boot.clone());
        attached.push(Box::new(SystemContributor::new(
            options.clone(),
            scope,
            stores,
            wishes,
            interrupt.clone(),
        )));
    }
    let mut resolved = prepared.attach(attached)?;
    if let Some(before) = caller.earlier() {
        resolved.judge = Some(Box::new(move |counts| suspicion(&before, counts).map(|(sign, _)| sign)));
    }
    Ok(resolved)
}
