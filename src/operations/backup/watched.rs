//! Supervises one backup: records the run, notifies the job's recipients, and reports the result to the repository.

use std::time::Duration;

use config::model::Job;
use context::Context;
use context::choosing;
use context::deadline::Deadline;
use context::exit::{CommandResult, Outcome};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use monitoring::health::awake::Awake;
use monitoring::health::kind::Kind;
use monitoring::health::record::Records;
use monitoring::notify::event::{Outcome as EventOutcome, Severity};

use crate::backup::hooks;
use crate::backup::request::Request;
use crate::backup::run::{Run, Show, reserve};
use crate::notify::{self, Activity};
use crate::status::{alarms, fleet, stating};

/// How long an interrupted backup may take to finish its uploads.
const UPLOAD_GRACE: Duration = Duration::from_secs(15);

/// Runs one job with its hooks, or backs up the typed paths, and sends notifications about the result.
pub fn run_one(request: &Request, context: &Context, job: Option<Job<'_>>, show: Show<'_>) -> CommandResult {
    let lock = |job @ (name, _)| match context.state_dir().and_then(|state| Ok(reserve(name, &state)?)) {
        Err(failure) if failure.kind() != ErrorKind::Busy => Err(hooks::failed(job, failure)),
        reserved => reserved,
    };
    let _lock = job.map(lock).transpose()?;
    let mut activity = activity(context, job);
    let is_elsewhere = activity.as_ref().is_some_and(|activity| activity.recorded_as.is_some());
    let _running = job.filter(|_| !is_elsewhere).and_then(|(name, _)| {
        let state = context.state_dir().ok()?;
        Awake::note(&state, context.clock.now());
        Records::open(&state).begin("backup", name, choosing::host(context), context.clock.now())
    });
    if let Some(activity) = &activity {
        notify::begun(context, activity);
    }
    let mut run = Run::new(request, context, job)?;
    let apart = activity.as_ref().and_then(|activity| activity.recorded_as.clone());
    (run.recorded_as, run.is_elsewhere) = (apart.or(job.map(|(name, _)| name.to_owned())), is_elsewhere);
    let done = match job {
        Some(job) => hooks::around(job, context, || run.back_up(show)),
        None => {
            // Force an exit after an interrupt: reading a dead mount may hang, and there is nothing to undo.
            let interrupted = ErrorKind::Interrupted.exit_status();
            let _deadline = Deadline::start(context.interrupt_flag(), UPLOAD_GRACE, interrupted);
            run.back_up(show)
        }
    };
    let result = done.map(|done| done.shortfall().map_or(Outcome::Done, Outcome::Told));
    if let Some(activity) = &mut activity {
        (activity.figures, activity.found) = run.findings.take();
        raise_suspicion(context, activity);
        // The job's recipients are notified of a failure even if the backup went to another repository.
        activity.job =
            activity.job.take().or(job.filter(|_| result.is_err()).map(|(name, _)| name.to_owned()));
        notify::ended(context, activity, &result);
    }
    if let Some(job) = job.filter(|_| !is_elsewhere && !context.interrupt_flag().is_set()) {
        stating::after_backup(context, job, request.host.as_ref(), run.reached.take(), result.is_err());
    }
    result
}

/// Warns about a suspected mass change until it is acknowledged. The alarm is raised before the backup's success is
/// sent, or a heartbeat monitor would treat that success as the final state.
fn raise_suspicion(context: &Context, activity: &Activity) {
    let Some(text) = &activity.figures.suspicion else { return };
    let (name, typed) = (&activity.name, escape::shell(&activity.name));
    if activity.recorded_as.is_some() {
        context.output.warning(&format!("{name}: {text}"));
        let (says, severity) = (Some("was found".into()), Some(Severity::Error));
        let notice = Activity { kind: "mass-change", says, severity, ..activity.clone() };
        return notify::tell(context, &notice, EventOutcome::Notice, text);
    }
    context.output.warning(&format!("{name}: {text}; if that was meant, run `lifeboat notify ack {typed}`"));
    alarms::raise(context, Kind::MassChange);
}

/// The activity for notifications: named after the job, or else after the repository.
fn activity(context: &Context, job: Option<Job<'_>>) -> Option<Activity> {
    let choice = context.repository(job.map(|(_, job)| job)).ok();
    let activity = choice.as_ref().map(|choice| Activity::of_repository("backup", choice));
    let Some((name, job)) = job else { return activity };
    let activity = activity.unwrap_or_else(|| Activity::begin("backup", name));
    let settings = context.settings().ok()?;
    let own = settings.repository_of(job);
    let Some(other) = choice.filter(|choice| !fleet::is_at(settings, own, choice)) else {
        return Some(Activity { name: name.to_owned(), job: Some(name.to_owned()), ..activity });
    };
    // Recorded under a separate name, so that it does not count as the job's backup, clear its alarm or ping its
    // heartbeat.
    let (other, own) = (other.title(), own.unwrap_or_default());
    let by = if context.global.repo.is_some() { "--repo" } else { "LIFEBOAT_REPO" };
    context
        .output
        .warning(&format!("{by} sends {name} to {other}; that does not count as its backup in {own}"));
    let apart = Some(format!("{name} to {other}"));
    Some(Activity { name: name.to_owned(), matter: apart.clone(), recorded_as: apart, ..activity })
}
