//! Puts the configuration's schedule into systemd or cron, watches it there, and starts its tasks.
//!
//! `schedule`, in a lower layer, has the calendars and the text of the units.

pub mod crontab;
pub mod install;
pub mod installed;
pub mod last_valid;
mod missed;
pub mod needs;
pub mod place;
pub mod start;
pub mod tasks;
pub mod trial;

use std::path::{Component, Path, PathBuf};

use config::environment;
use config::model::JobSettings;
use context::exit::Failure;
use context::{Context, RepositoryChoice};
use engine::base::check::{CheckRecord, CheckResult};
use monitoring::health::kind::Kind;
use monitoring::health::picture::{Problem, SCHEDULE};
use monitoring::notify::alarm::advice;
use monitoring::notify::event::Outcome as EventOutcome;
use support::schedule::files::{Scheduler, Task, WATCH};

use crate::notify::{self, Activity};
use crate::schedule::place::Place;
use crate::schedule::tasks::{plain, tasks};

const INACTIVE: &str =
    "will not start (its timer or cron line is deleted, stopped or refused, or the program has moved)";

/// The options of `lifeboat schedule`, whose help explains them.
#[derive(Debug, Default)]
pub struct Request {
    pub names: Vec<String>,
    pub with: Option<Scheduler>,
    pub dir: Option<PathBuf>,
}

/// `path` as a scheduled run needs it: absolute, and without `..`, which systemd refuses.
fn settled(path: &Path) -> PathBuf {
    let mut settled = PathBuf::new();
    for name in std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if name == Component::ParentDir {
            settled = settled.canonicalize().unwrap_or(settled);
            settled.pop();
        } else {
            settled.push(name);
        }
    }
    settled
}

/// Whether `name` selects the task: by its own name, or by the job that it backs up.
fn is_selected(name: &str, task: &str) -> bool {
    name == task || format!("backup-{}", plain(name)) == task
}

/// All tasks, each flagged if selected. Without names, every task is selected.
pub fn chosen(request: &Request, context: &Context) -> Result<Vec<(Task, bool)>, Failure> {
    let tasks = tasks(context)?;
    if tasks.is_empty() {
        return Err(Failure::usage("the configuration schedules nothing").hint(
            "add `schedule = \"daily 02:17\"` to a [job.NAME] of lifeboat.toml, or end all scheduled runs \
             with `lifeboat schedule remove`",
        ));
    }
    if let Some(name) =
        request.names.iter().find(|name| !tasks.iter().any(|task| is_selected(name, &task.name)))
    {
        return Err(Failure::usage(format!("nothing called {name} is scheduled"))
            .hint("`lifeboat schedule list` shows the scheduled tasks"));
    }
    let is_chosen = |task: &Task| {
        request.names.is_empty() || request.names.iter().any(|name| is_selected(name, &task.name))
    };
    Ok(tasks.into_iter().map(|task| (task.clone(), is_chosen(&task))).collect())
}

/// Whether every task is installed as configured and active, with no orphaned tasks.
pub fn is_installed(context: &Context) -> Result<bool, Failure> {
    let (place, tasks) = (Place::new(&Request::default(), context)?, tasks(context)?);
    let is_there = |task: &Task| matches!(place.state(task, context), Ok("yes"));
    Ok(tasks.iter().all(is_there) && place.orphans(&tasks, context).is_empty())
}

/// Whether any task is installed, whatever its state.
pub fn has_any(context: &Context) -> bool {
    Place::new(&Request::default(), context).is_ok_and(|place| place.has_any())
}

/// The problem that `status` shows for missing and outdated tasks. Monitors leave this out, because the
/// result depends on the caller's user and environment.
pub fn uninstalled(context: &Context) -> Option<Problem> {
    let (place, mut tasks) = (Place::new(&Request::default(), context).ok()?, tasks(context).ok()?);
    tasks.retain(|task| matches!(place.state(task, context), Ok("no" | "outdated")));
    Some(problem("not installed, or outdated", &tasks)?.of_kind(Kind::ScheduleOutdated))
}

/// Whether systemd runs this user's timers also after the last logout.
fn lingers() -> bool {
    environment::named("USER").is_some_and(|user| Path::new("/var/lib/systemd/linger").join(user).exists())
}

/// Updates the `problems` of the configured tasks with the scheduler's current state.
pub fn refresh(problems: &mut Vec<Problem>, context: &Context) {
    if let Some((inactive, _)) = inactive_and_active(context) {
        problems.retain(|one| one.kind != Kind::ScheduleInactive || one.occasion.is_some());
        problems.extend(problem(INACTIVE, &inactive));
    }
}

/// The check of the schedule, if tasks are installed and the scheduler does not say whether they will start.
pub fn not_checked(context: &Context) -> Option<CheckRecord> {
    let is_unknown = has_any(context)
        && tasks(context).is_ok_and(|tasks| !tasks.is_empty())
        && inactive_and_active(context).is_none();
    let result = CheckResult::not_checked("the scheduler cannot be asked from here");
    is_unknown.then(|| CheckRecord::optional("whether the scheduled tasks will start", result))
}

/// Raises an alarm for each installed task that will not start, and resolves the alarms of the others.
pub fn watch(context: &Context) -> Option<Problem> {
    let (inactive, active) = inactive_and_active(context)?;
    inactive.iter().for_each(|task| raise(task, context));
    active.iter().for_each(|task| resolve(task, context));
    problem(INACTIVE, &inactive)
}

/// Splits the installed tasks by whether they will start; `None` if the scheduler cannot be queried.
fn inactive_and_active(context: &Context) -> Option<(Vec<Task>, Vec<Task>)> {
    let tasks = tasks(context).ok().filter(|tasks| !tasks.is_empty())?;
    let place = Place::new(&Request::default(), context).ok().filter(Place::is_reachable)?;
    let (mut inactive, mut active) = (Vec::new(), Vec::new());
    for task in tasks {
        match place.state(&task, context).ok()? {
            "no" => {}
            "inactive" => inactive.push(task),
            _ => active.push(task),
        }
    }
    Some((inactive, active))
}

fn problem(what: &str, tasks: &[Task]) -> Option<Problem> {
    let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
    let text = format!("{what}: {}", names.join(", "));
    (!names.is_empty()).then(|| {
        Problem::new(SCHEDULE, text, "lifeboat schedule install".into()).of_kind(Kind::ScheduleInactive)
    })
}

/// The activity for alarms about a task that cannot start.
fn activity(task: &Task) -> Activity {
    let (job, repository) = (task.job().cloned(), Some(task.repository.clone()));
    Activity { job, repository, ..Activity::begin("schedule", &task.name) }
}

fn raise(task: &Task, context: &Context) {
    let text = advice(&format!("The task {INACTIVE}."), "lifeboat schedule install");
    notify::tell(context, &activity(task), EventOutcome::Failed, &text);
}

/// Raises an alarm if the timer of `watch` was deleted: `watch` notices that for the other tasks only.
fn look_after_watch(place: &Place, context: &Context) {
    let tasks = tasks(context).unwrap_or_default();
    place.remember(tasks.iter(), context);
    let lost = tasks.iter().filter(|task| task.name == WATCH && place.has_lost(task, context));
    lost.for_each(|task| raise(task, context));
}

fn repository_of(task: &Task, context: &Context) -> Result<RepositoryChoice, Failure> {
    let named = JobSettings { repository: Some(task.repository.clone()), ..JobSettings::default() };
    context.repository(Some(&named))
}

/// Ends the alarm for a task that could not start. The title must not suggest that the task has run.
fn resolve(task: &Task, context: &Context) {
    notify::resolve(context, &Activity { says: Some("is active again".into()), ..activity(task) }, None);
}
