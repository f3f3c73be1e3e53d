//! `lifeboat schedule`: runs backups, and the maintenance of repositories, automatically.

mod crontab;
mod install;
mod installed;
mod last_valid;
mod needs;
mod place;
mod tasks;
pub mod trial;

use std::os::unix::process::CommandExt as _;
use std::path::{Component, Path, PathBuf};
use std::process;
use std::time::Duration;

use crate::app::context::{Context, RepositoryChoice};
use crate::app::disks;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::cli::commands::schedule::place::Place;
use crate::cli::commands::schedule::tasks::{plain, tasks};
use crate::health::kind::Kind;
use crate::health::picture::{Problem, SCHEDULE, span};
use crate::health::record::Records;
use crate::notify::alarm::advice;
use crate::notify::event::Outcome as EventOutcome;
use crate::notifying::{self, Activity};
use crate::repo::config::config_key;
use crate::repo::open::stores::{ConnectError, Expect, connect};
use crate::schedule::files::{Scheduler, Task, WATCH};
use crate::schedule::later::{POWER, is_metered, is_on_battery};
use crate::settings;
use crate::settings::environment;
use crate::settings::model::JobSettings;
use crate::store::directory_of;
use crate::store::error::StoreError;
use crate::sys::error::SysError;
use crate::text::escape;
use crate::text::table::{Shrink, Table};

const INACTIVE: &str =
    "will not start (its timer or cron line is deleted, stopped or refused, or the program has moved)";

/// Commands for scheduled runs.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    /// Run the scheduled jobs automatically, by systemd timers or cron
    ///
    /// Jobs with a `schedule` are backed up at that time. Their repositories are maintained as well:
    /// snapshots are forgotten and pruned if a job has a retention policy, checks and drills run as often as
    /// [objectives] requires, replicas are synced, and locks renewed. The key decides what can run: a
    /// writer's key can only back up.
    ///
    /// Run it again after each change of the configuration: it updates changed files, and removes those that
    /// are no longer needed. Files that it did not write are never changed. As root it installs for the
    /// system, otherwise for the user. Each of them can schedule one configuration.
    #[command(after_help = examples! {
        "lifeboat schedule install": "Install everything that the configuration schedules.",
        "lifeboat schedule install home": "Only the backups of the job `home`.",
        "lifeboat schedule install --dir ./units --with systemd":
            "Write the files for another machine or an image, and start nothing.",
    })]
    Install(PlaceArgs),
    /// Show the systemd units or cron lines, and write nothing
    #[command(after_help = examples! {
        "lifeboat schedule print": "Show the files that `install` would write.",
        "lifeboat schedule print --with cron": "Lines for `crontab -e`, for machines without systemd.",
    })]
    Print(PlaceArgs),
    /// End scheduled runs, and remove their files
    #[command(after_help = examples! {
        "lifeboat schedule remove": "Remove all timers.",
        "lifeboat schedule remove home": "Remove only the timer of the job `home`.",
    })]
    Remove(PlaceArgs),
    /// List the scheduled runs with their times, and whether they are installed as configured
    #[command(after_help = examples! {
        "lifeboat schedule list": "What runs when, and is it installed?",
    })]
    List(PlaceArgs),
    /// Run a task of `schedule list` like its timer does, unless it should be postponed
    ///
    /// Exit status 14 if this machine is on battery, its network is metered, the repository's server cannot
    /// be reached, or its disk is not mounted; systemd then tries again every quarter of an hour. A backup
    /// that is overdue fails instead, and people are notified. Otherwise the exit status is that of the task's
    /// command.
    #[command(after_help = examples! {
        "lifeboat schedule run backup-home": "Do what the timer does.",
    })]
    Run {
        /// Its name in `lifeboat schedule list`
        task: String,
    },
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct PlaceArgs {
    /// Only these jobs, or tasks as `lifeboat schedule list` names them
    #[arg(value_name = "JOB|TASK")]
    pub names: Vec<String>,

    /// Use systemd or cron (default: systemd if it is running)
    #[arg(long, value_name = "systemd|cron", value_parser = parse_scheduler)]
    pub with: Option<Scheduler>,

    /// Write the files to this directory, and start or stop nothing
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

fn parse_scheduler(text: &str) -> Result<Scheduler, String> {
    match text {
        "systemd" => Ok(Scheduler::Systemd),
        "cron" => Ok(Scheduler::Cron),
        _ => Err("expected systemd or cron".into()),
    }
}

pub fn run(command: &Command, context: &Context) -> CommandResult {
    match command {
        Command::Install(args) => {
            install::install(&Place::new(args, context)?, &chosen(args, context)?, context)
        }
        Command::Print(args) => print(args, context),
        Command::Remove(args) => install::remove(&Place::new(args, context)?, args, context),
        Command::List(args) => list(args, context),
        Command::Run { task } => run_task(task, context),
    }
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
fn chosen(args: &PlaceArgs, context: &Context) -> Result<Vec<(Task, bool)>, Failure> {
    let tasks = tasks(context)?;
    if tasks.is_empty() {
        return Err(Failure::usage("the configuration schedules nothing").hint(
            "add `schedule = \"daily 02:17\"` to a [job.NAME] of lifeboat.toml, or end all scheduled runs \
             with `lifeboat schedule remove`",
        ));
    }
    if let Some(name) = args.names.iter().find(|name| !tasks.iter().any(|task| is_selected(name, &task.name)))
    {
        return Err(Failure::usage(format!("nothing called {name} is scheduled"))
            .hint("`lifeboat schedule list` shows the scheduled tasks"));
    }
    let is_chosen =
        |task: &Task| args.names.is_empty() || args.names.iter().any(|name| is_selected(name, &task.name));
    Ok(tasks.into_iter().map(|task| (task.clone(), is_chosen(&task))).collect())
}

fn print(args: &PlaceArgs, context: &Context) -> CommandResult {
    let place = Place::new(args, context)?;
    for (task, _) in chosen(args, context)?.iter().filter(|(_, is_chosen)| *is_chosen) {
        for (name, text) in place.files(task, context)? {
            context.output.text(&format!("# {}\n{text}\n", place.dir.join(name).display()))?;
        }
    }
    Ok(Outcome::Done)
}

fn list(args: &PlaceArgs, context: &Context) -> CommandResult {
    let place = Place::new(args, context)?;
    let tasks = tasks(context)?;
    let orphans = if args.names.is_empty() { place.orphans(&tasks, context) } else { Vec::new() };
    let chosen = if tasks.is_empty() && !orphans.is_empty() { Vec::new() } else { chosen(args, context)? };
    let row = |task: &str, when: &str, command: String, installed: &'static str| {
        object! { task: task.to_owned(), when: when.to_owned(), command, installed }
    };
    let mut rows = Vec::new();
    for (task, _) in chosen.iter().filter(|(_, is_chosen)| *is_chosen) {
        rows.push(row(&task.name, &task.when, task.words.join(" "), place.state(task, context)?));
    }
    rows.extend(orphans.iter().map(|name| row(name, "", String::new(), "orphaned")));
    if context.output.json {
        let document = object! { schema: "lifeboat.schedule/1", directory: &place.dir, tasks: rows };
        return context.output.document(&document);
    }
    let mut table = Table::of("TASK  WHEN");
    table = table.words("INSTALLED", Shrink::Never).words("COMMAND", Shrink::End);
    rows.iter().for_each(|row| table.row([row.task.as_str(), &row.when, row.installed, &row.command]));
    context.output.table(&table)?;
    if rows.iter().any(|row| row.installed != "yes") {
        context.output.note("to make the schedule match the configuration: lifeboat schedule install");
    }
    Ok(Outcome::Done)
}

/// Whether every task is installed as configured and active, with no orphaned tasks.
pub fn is_installed(context: &Context) -> Result<bool, Failure> {
    let (place, tasks) = (Place::new(&PlaceArgs::default(), context)?, tasks(context)?);
    let is_there = |task: &Task| matches!(place.state(task, context), Ok("yes"));
    Ok(tasks.iter().all(is_there) && place.orphans(&tasks, context).is_empty())
}

/// Whether any task is installed, whatever its state.
pub fn has_any(context: &Context) -> bool {
    Place::new(&PlaceArgs::default(), context).is_ok_and(|place| place.has_any())
}

/// The problem that `status` shows for missing and outdated tasks. Monitors leave this out, because the
/// result depends on the caller's user and environment.
pub fn uninstalled(context: &Context) -> Option<Problem> {
    let (place, mut tasks) = (Place::new(&PlaceArgs::default(), context).ok()?, tasks(context).ok()?);
    tasks.retain(|task| matches!(place.state(task, context), Ok("no" | "outdated")));
    Some(problem("not installed, or outdated", &tasks)?.of_kind(Kind::ScheduleOutdated))
}

/// The problem for tasks that are installed but will not start.
pub fn inactive(context: &Context) -> Option<Problem> {
    problem(INACTIVE, &inactive_and_active(context)?.0)
}

/// Raises an alarm for each installed task that will not start, and resolves the alarms of the other tasks.
pub fn watch(context: &Context) -> Option<Problem> {
    let (inactive, active) = inactive_and_active(context)?;
    inactive.iter().for_each(|task| raise(task, context));
    active.iter().for_each(|task| resolve(task, context));
    problem(INACTIVE, &inactive)
}

/// Splits the installed tasks by whether they will start; `None` if the scheduler cannot be queried.
fn inactive_and_active(context: &Context) -> Option<(Vec<Task>, Vec<Task>)> {
    let tasks = tasks(context).ok().filter(|tasks| !tasks.is_empty())?;
    let place = Place::new(&PlaceArgs::default(), context).ok().filter(Place::is_reachable)?;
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
    notifying::tell(context, &activity(task), EventOutcome::Failed, &text);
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
    notifying::resolve(context, &Activity { says: Some("is active again".into()), ..activity(task) }, None);
}

/// Runs one scheduled task: checks whether it should run now, and replaces this process with its command.
fn run_task(name: &str, context: &Context) -> CommandResult {
    let found = tasks(context).and_then(|tasks| {
        tasks.into_iter().find(|task| task.name == name).ok_or_else(|| {
            Failure::usage(format!("nothing called {name} is scheduled"))
                .hint("`lifeboat schedule install` removes timers of jobs that are gone")
        })
    });
    let task = found.inspect_err(|failure| {
        if context.has_settings() {
            let text = advice(failure.message(), "lifeboat schedule install");
            notifying::tell(context, &Activity::begin("schedule", name), EventOutcome::Failed, &text);
        } else if last_valid::load(context).is_some() {
            let task = tasks(context).unwrap_or_default().into_iter().find(|task| task.name == name);
            let activity = task.as_ref().map_or_else(|| Activity::begin("schedule", name), activity);
            // The remaining lines quote the configuration, which may contain passwords.
            let text = advice(failure.message().lines().next().unwrap_or_default(), "lifeboat config check");
            notifying::tell(context, &activity, EventOutcome::Failed, &text);
        }
    })?;
    last_valid::save(context);
    // A task that was started by hand may still have a stopped timer.
    let place = Place::new(&PlaceArgs::default(), context);
    if !place.as_ref().is_ok_and(|place| matches!(place.state(&task, context), Ok("inactive"))) {
        resolve(&task, context);
    }
    place.iter().for_each(|place| look_after_watch(place, context));
    let choice = repository_of(&task, context)?;
    disks::remember(context, &choice);
    if name != WATCH
        && let Some(why) = reason_to_wait(choice, context)
    {
        return postpone(&task, &why, context);
    }
    let program = environment::own_program()?;
    let mut command = process::Command::new(&program);
    command.args(&task.words);
    if let Some(path) = settings::locate(context.global.config.as_deref(), &context.environment) {
        command.env("LIFEBOAT_CONFIG", path);
    }
    // `exec` returns only on failure.
    Err(SysError::at("run", &program, command.exec()).into())
}

/// Exits with "not now", or reports a failure if the job's last backup is too old.
fn postpone(task: &Task, why: &str, context: &Context) -> CommandResult {
    if let Some(job) = task.job() {
        let now = context.clock.now();
        let record = Records::open(&context.state_dir()?).expected("backup", job, now)?;
        let age_seconds = now.seconds - record.done_at().unwrap_or(record.known_since).seconds;
        let limit = context.settings()?.job[job].overdue_after();
        if limit.is_some_and(|limit| age_seconds.unsigned_abs() > limit.as_secs()) {
            let text = format!("{why}, and {job} has not been backed up for {}", span(age_seconds));
            let result = Err(Failure::new(ErrorKind::Failed, text));
            let repository = Some(task.repository.clone());
            let activity = Activity { job: Some(job.clone()), repository, ..Activity::begin("backup", job) };
            notifying::ended(context, &activity, &result);
            return result;
        }
    }
    context.output.note(&format!("not now: {why}"));
    Ok(Outcome::Told(ErrorKind::NotNow))
}

fn reason_to_wait(mut choice: RepositoryChoice, context: &Context) -> Option<String> {
    if is_on_battery(Path::new(POWER)) {
        return Some("this machine is on battery".into());
    }
    let remote: Vec<String> =
        choice.urls().filter(|url| directory_of(url).is_none()).map(str::to_owned).collect();
    let has_disk = choice.urls().filter_map(directory_of).any(|dir| !disks::is_away(context, &dir));
    if remote.is_empty() {
        return (!has_disk).then(|| "the repository's disk is not mounted".into());
    }
    if is_metered() {
        return Some("the network is metered".into());
    }
    choice.tuning.attempts = 1;
    choice.tuning.first_answer_limit = Duration::from_secs(10);
    choice.tuning.notice = None;
    let why_away = |url: &String| {
        let client = connect(&choice.stores().only(url), Expect::Anything, None, &Interrupt::default());
        let asked = client.and_then(|client| Ok(client.stat(&config_key())?));
        // Any response proves that the server is reachable; the command itself handles other errors.
        match asked {
            Err(ConnectError::Store(StoreError::Io { source, .. })) => {
                Some(source.to_string().replace('\n', "; "))
            }
            _ => None,
        }
    };
    if has_disk {
        return None;
    }
    let reasons: Vec<String> = remote.iter().map(why_away).collect::<Option<_>>()?;
    Some(format!("the repository cannot be reached ({})", escape::text(&reasons.join("; "))))
}
