//! Supervises one backup: records the run, notifies the job's recipients, and reports the result to the repository.

use std::time::Duration;

use config::model::NamedJob;
use context::Context;
use context::deadline::ExitDeadline;
use context::exit::{CommandOutcome, CommandResult};
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use monitoring::health::kind::ProblemKind;
use monitoring::health::record::TaskHistoryStore;
use monitoring::health::uptime::WakeHistory;
use monitoring::notify::event::{EventOutcome, EventSeverity};

use crate::backup::hooks;
use crate::backup::request::BackupRequest;
use crate::backup::run::{JobRun, ShowResult, lock_job};
use crate::notify::{self, Activity};
use crate::status::{alarms, fleet, host_report};

/// How long an interrupted backup may take to finish its uploads.
const UPLOAD_GRACE: Duration = Duration::from_secs(15);

/// Runs one job with its hooks, or backs up the typed paths, and sends notifications about the result.
pub fn run_one(
    request: &BackupRequest,
    context: &Context,
    job: Option<NamedJob<'_>>,
    show: ShowResult<'_>,
) -> CommandResult {
    let lock = |job @ (name, _)| match context.state_dir().and_then(|state| Ok(lock_job(name, &state)?)) {
        Err(failure) if failure.kind() != ErrorKind::Busy => Err(hooks::run_on_failure(job, failure)),
        reserved => reserved,
    };
    let _lock = job.map(lock).transpose()?;
    let mut activity = activity(context, job);
    let is_other_repository =
        activity.as_ref().is_some_and(|activity| activity.record_name_override.is_some());
    let _running = job.filter(|_| !is_other_repository).and_then(|(name, _)| {
        let state = context.state_dir().ok()?;
        WakeHistory::update(&state, context.clock.now());
        TaskHistoryStore::open(&state).begin(
            "backup",
            name,
            selection::event_host(context),
            context.clock.now(),
        )
    });
    if let Some(activity) = &activity {
        notify::report_start(context, activity);
    }
    let mut run = JobRun::new(request, context, job)?;
    let separate_name = activity.as_ref().and_then(|activity| activity.record_name_override.clone());
    (run.record_name, run.is_other_repository) =
        (separate_name.or(job.map(|(name, _)| name.to_owned())), is_other_repository);
    let job_result = match job {
        Some(job) => hooks::with_hooks(job, context, || run.back_up(show)),
        None => {
            // Force an exit after an interrupt: reading a dead mount may hang, and there is nothing to undo.
            let interrupted_status = ErrorKind::Interrupted.exit_status();
            let _deadline = ExitDeadline::start(context.interrupt_flag(), UPLOAD_GRACE, interrupted_status);
            run.back_up(show)
        }
    };
    let misses_packs = job_result.as_ref().is_ok_and(|done| !done.report.missing_packs.packs.is_empty());
    let result =
        job_result.map(|done| done.error_kind().map_or(CommandOutcome::Done, CommandOutcome::Reported));
    if let Some(activity) = &mut activity {
        (activity.metrics, activity.findings) = run.findings.take();
        raise_mass_change_alarm(context, activity);
        if misses_packs {
            alarms::raise(context, ProblemKind::PacksMissing);
        }
        // The job's recipients are notified of a failure even if the backup went to another repository.
        activity.job =
            activity.job.take().or(job.filter(|_| result.is_err()).map(|(name, _)| name.to_owned()));
        // The all-clear of this backup must not stand for a disk that was taken away incomplete.
        if activity.metrics.replicas.as_ref().is_some_and(|all| !all.is_empty())
            && !context.output.console.is_interactive()
        {
            alarms::raise(context, ProblemKind::DiskDue);
        }
        notify::report_result(context, activity, &result);
    }
    if let Some(job) = job.filter(|_| !is_other_repository && !context.interrupt_flag().is_set()) {
        host_report::after_backup(
            context,
            job,
            request.host.as_ref(),
            run.repository_access.take(),
            result.is_err(),
        );
    }
    result
}

/// Warns about a suspected mass change until it is acknowledged. The alarm is raised before the backup's success is
/// sent, or a heartbeat monitor would treat that success as the final state.
fn raise_mass_change_alarm(context: &Context, activity: &Activity) {
    let Some(text) = &activity.metrics.suspicion else { return };
    let (name, quoted_name) = (&activity.name, escape::shell(&activity.name));
    if activity.record_name_override.is_some() {
        context.output.warning(&format!("{name}: {text}"));
        let (outcome_text, severity) = (Some("was found".into()), Some(EventSeverity::Error));
        let notice = Activity { kind: "mass-change", outcome_text, severity, ..activity.clone() };
        return notify::notify(context, &notice, EventOutcome::Notice, text);
    }
    context
        .output
        .warning(&format!("{name}: {text}; if that was intended, run `lifeboat notify ack {quoted_name}`"));
    alarms::raise(context, ProblemKind::MassChange);
}

/// The activity for notifications: named after the job, or else after the repository.
fn activity(context: &Context, job: Option<NamedJob<'_>>) -> Option<Activity> {
    let choice = context.repository(job.map(|(_, job)| job)).ok();
    let activity = choice.as_ref().map(|choice| Activity::of_repository("backup", choice));
    let Some((name, job)) = job else { return activity };
    let activity = activity.unwrap_or_else(|| Activity::begin("backup", name));
    let settings = context.settings().ok()?;
    let job_repository = settings.repository_of(job);
    let Some(other) = choice.filter(|choice| !fleet::is_same_repository(settings, job_repository, choice))
    else {
        return Some(Activity { name: name.to_owned(), job: Some(name.to_owned()), ..activity });
    };
    // Recorded under a separate name, so that it does not count as the job's backup, clear its alarm or ping its
    // heartbeat.
    let (other, job_repository) = (other.title(), job_repository.unwrap_or_default());
    let override_source = if context.global.repo.is_some() { "--repo" } else { "LIFEBOAT_REPO" };
    context.output.warning(&format!(
        "{override_source} sends {name} to {other}; that does not count as its backup in {job_repository}"
    ));
    let separate_name = Some(format!("{name} to {other}"));
    Some(Activity {
        name: name.to_owned(),
        key_subject: separate_name.clone(),
        record_name_override: separate_name,
        ..activity
    })
}
