//! Puts the configuration's schedule into systemd or cron, watches it there, and starts its tasks. In a container,
//! `foreground` takes their place, and `manifest` prints what starts the container.
//!
//! `schedule`, in a lower layer, has the calendars and the text of the units.

mod agenda;
mod crontab;
pub mod foreground;
mod heartbeat;
pub mod install;
mod installed;
mod last_valid;
pub mod location;
pub mod manifest;
mod missed;
mod needs;
pub mod probe;
mod rclone;
pub mod start;
pub mod tasks;
pub(crate) mod trial;

use std::path::{Component, Path, PathBuf};

use config::environment;
use config::model::JobSettings;
use context::exit::Failure;
use context::{Context, RepositoryChoice};
use engine::base::check::{CheckRecord, CheckResult};
use monitoring::health::kind::ProblemKind;
use monitoring::health::report::{HealthProblem, SCHEDULE_SUBJECT};
use monitoring::notify::alarm::alarm_body;
use monitoring::notify::event::EventOutcome;
use support::schedule::files::{ScheduledTask, Scheduler, WATCH_TASK};

use crate::notify::{self, Activity};
use crate::schedule::location::ScheduleLocation;
use crate::schedule::tasks::{escape_name, tasks};

const INACTIVE_MESSAGE: &str =
    "will not start (its timer or cron line is deleted, stopped or refused, or the program has moved)";

/// Why an inactive task will not start, and the command that fixes it.
fn inactive_advice(context: &Context) -> (&'static str, &'static str) {
    let location = ScheduleLocation::new(&ScheduleOptions::default(), context);
    let location = location.ok().filter(|location| location.foreground.is_some());
    location.map_or((INACTIVE_MESSAGE, "lifeboat schedule install"), |location| {
        ("will not start (its scheduler has stopped, or is stuck)", location.fix_command())
    })
}

/// The options of `lifeboat schedule`, whose help explains them.
#[derive(Debug, Default)]
pub struct ScheduleOptions {
    pub names: Vec<String>,
    pub with: Option<Scheduler>,
    pub dir: Option<PathBuf>,
}

/// `path` as a scheduled run needs it: absolute, and without `..`, which systemd refuses.
fn normalized_path(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::new();
    for name in std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if name == Component::ParentDir {
            normalized = normalized.canonicalize().unwrap_or(normalized);
            normalized.pop();
        } else {
            normalized.push(name);
        }
    }
    normalized
}

/// Whether `name` selects the task: by its own name, or by the job that it backs up.
fn is_selected(name: &str, task: &str) -> bool {
    name == task || format!("backup-{}", escape_name(name)) == task
}

/// All tasks, each flagged if selected. Without names, every task is selected.
pub fn select_tasks(
    request: &ScheduleOptions,
    context: &Context,
) -> Result<Vec<(ScheduledTask, bool)>, Failure> {
    let tasks = tasks(context)?;
    if tasks.is_empty() {
        return Err(Failure::usage("the configuration schedules nothing").hint(
            "add `schedule = \"daily 02:17\"` to a [job.NAME] of lifeboat.toml, or stop all scheduled runs \
             with `lifeboat schedule remove`",
        ));
    }
    if let Some(name) =
        request.names.iter().find(|name| !tasks.iter().any(|task| is_selected(name, &task.name)))
    {
        return Err(Failure::usage(format!("nothing called {name} is scheduled"))
            .hint("`lifeboat schedule list` shows the scheduled tasks"));
    }
    let is_chosen = |task: &ScheduledTask| {
        request.names.is_empty() || request.names.iter().any(|name| is_selected(name, &task.name))
    };
    Ok(tasks.into_iter().map(|task| (task.clone(), is_chosen(&task))).collect())
}

/// Whether every task is installed as configured and active, with no orphaned tasks.
pub(crate) fn is_installed(context: &Context) -> Result<bool, Failure> {
    let (location, tasks) = (ScheduleLocation::new(&ScheduleOptions::default(), context)?, tasks(context)?);
    let is_current = |task: &ScheduledTask| matches!(location.state(task, context), Ok("yes"));
    Ok(tasks.iter().all(is_current) && location.orphans(&tasks, context).is_empty())
}

/// Whether the installed tasks would use rclone with other settings than this shell does.
pub(crate) fn lacks_rclone_variables(context: &Context) -> Result<bool, Failure> {
    let repositories = &context.settings()?.repository;
    let uses_rclone =
        |task: &ScheduledTask| repositories.get(&task.repository).is_some_and(rclone::is_used_by);
    Ok(tasks(context)?.iter().any(uses_rclone)
        && !context::rclone::are_variables_saved(context.rclone_options(), &context.environment))
}

/// Whether any task is installed, whatever its state.
pub(crate) fn has_any_task(context: &Context) -> bool {
    ScheduleLocation::new(&ScheduleOptions::default(), context).is_ok_and(|location| location.has_any_task())
}

/// The problem that `status` shows for missing and outdated tasks. Monitors leave this out, because the
/// result depends on the caller's user and environment.
pub fn uninstalled_problem(context: &Context) -> Option<HealthProblem> {
    let (location, mut tasks) =
        (ScheduleLocation::new(&ScheduleOptions::default(), context).ok()?, tasks(context).ok()?);
    tasks.retain(|task| matches!(location.state(task, context), Ok("no" | "outdated")));
    Some(
        problem(("not installed, or outdated", location.fix_command()), &tasks)?
            .of_kind(ProblemKind::ScheduleOutdated),
    )
}

/// Whether systemd runs this user's timers also after the last logout.
fn is_linger_enabled() -> bool {
    environment::named("USER").is_some_and(|user| Path::new("/var/lib/systemd/linger").join(user).exists())
}

/// Updates the `problems` of the configured tasks with the scheduler's current state.
pub fn refresh_problems(problems: &mut Vec<HealthProblem>, context: &Context) {
    if let Some((inactive, _)) = inactive_and_active(context) {
        problems.retain(|one| one.kind != ProblemKind::ScheduleInactive || one.occasion.is_some());
        problems.extend(inactive_problem(&inactive, context));
    }
}

/// The check of the schedule, if tasks are installed and the scheduler does not say whether they will start.
pub fn unchecked_record(context: &Context) -> Option<CheckRecord> {
    let is_unknown = has_any_task(context)
        && tasks(context).is_ok_and(|tasks| !tasks.is_empty())
        && inactive_and_active(context).is_none();
    let result = CheckResult::not_checked("the scheduler cannot be queried from here");
    is_unknown.then(|| CheckRecord::optional("whether the scheduled tasks will start", result))
}

/// Raises an alarm for each installed task that will not start, and resolves the alarms of the others.
pub fn update_alarms(context: &Context) -> Option<HealthProblem> {
    let (inactive, active) = inactive_and_active(context)?;
    inactive.iter().for_each(|task| raise_alarm(task, context));
    active.iter().for_each(|task| resolve_alarm(task, context));
    inactive_problem(&inactive, context)
}

/// Splits the installed tasks by whether they will start; `None` if the scheduler cannot be queried.
fn inactive_and_active(context: &Context) -> Option<(Vec<ScheduledTask>, Vec<ScheduledTask>)> {
    let tasks = tasks(context).ok().filter(|tasks| !tasks.is_empty())?;
    let location = ScheduleLocation::new(&ScheduleOptions::default(), context)
        .ok()
        .filter(ScheduleLocation::is_reachable)?;
    let (mut inactive, mut active) = (Vec::new(), Vec::new());
    for task in tasks {
        match location.state(&task, context).ok()? {
            "no" => {}
            "inactive" => inactive.push(task),
            _ => active.push(task),
        }
    }
    Some((inactive, active))
}

fn inactive_problem(tasks: &[ScheduledTask], context: &Context) -> Option<HealthProblem> {
    tasks.first().and_then(|_| problem(inactive_advice(context), tasks))
}

fn problem((what, command): (&str, &str), tasks: &[ScheduledTask]) -> Option<HealthProblem> {
    let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
    let text = format!("{what}: {}", names.join(", "));
    (!names.is_empty()).then(|| {
        HealthProblem::new(SCHEDULE_SUBJECT, text, command.into()).of_kind(ProblemKind::ScheduleInactive)
    })
}

/// The activity for alarms about a task that cannot start.
fn activity(task: &ScheduledTask) -> Activity {
    let (job, repository) = (task.job().cloned(), Some(task.repository.clone()));
    Activity { job, repository, ..Activity::begin("schedule", &task.name) }
}

fn raise_alarm(task: &ScheduledTask, context: &Context) {
    let (why, command) = inactive_advice(context);
    let text = alarm_body(&format!("The task {why}."), command);
    notify::notify(context, &activity(task), EventOutcome::Failed, &text);
}

/// Raises an alarm if the timer of `watch` was deleted: `watch` notices that for the other tasks only.
fn check_watch_timer(location: &ScheduleLocation, context: &Context) {
    let tasks = tasks(context).unwrap_or_default();
    location.record_installed(tasks.iter(), context);
    let deleted = tasks.iter().filter(|task| task.name == WATCH_TASK && location.was_deleted(task, context));
    deleted.for_each(|task| raise_alarm(task, context));
}

fn repository_of(task: &ScheduledTask, context: &Context) -> Result<RepositoryChoice, Failure> {
    let job = JobSettings { repository: Some(task.repository.clone()), ..JobSettings::default() };
    context.repository(Some(&job))
}

/// Resolves the alarm for a task that could not start. The title must not suggest that the task has run.
fn resolve_alarm(task: &ScheduledTask, context: &Context) {
    notify::resolve(
        context,
        &Activity { outcome_text: Some("is active again".into()), ..activity(task) },
        None,
    );
}
