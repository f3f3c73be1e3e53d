//! What a timer does: starts its task, unless it must be deferred because of the battery, the network or a missing
//! disk.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process;
use std::time::Duration;

use config::{self, environment};
use context::disks;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::successor::take_over_if_rebuilt;
use context::{Context, RepositoryChoice, SCHEDULE_TRIAL_MARKER};
use context::{container, opening, rotation};
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::repo::config::config_key;
use engine::repo::open::stores::{ConnectError, ExpectedContents, connect};
use engine::store::directory_of;
use engine::store::error::StoreError;
use engine::sys::error::SysError;
use engine::sys::terminal;
use engine::text::escape;
use monitoring::health::record::TaskHistoryStore;
use monitoring::health::report::format_span;
use monitoring::notify::alarm::alarm_body;
use monitoring::notify::event::EventOutcome;
use support::schedule::files::{ScheduledTask, WATCH_TASK};
use support::schedule::postpone::{POWER_SUPPLY_DIR, is_metered, is_on_battery};

use crate::notify::{self, Activity};
use crate::schedule::location::ScheduleLocation;
use crate::schedule::missed::ScheduleHistory;
use crate::schedule::tasks::tasks;
use crate::schedule::{
    ScheduleOptions, activity, check_watch_timer, last_valid, needs, repository_of, resolve_alarm,
};

/// Runs one scheduled task: checks whether it should run now, and replaces this process with its command.
pub fn run_task(name: &str, context: &Context) -> CommandResult {
    context.state_dir().iter().for_each(|state_dir| take_over_if_rebuilt(state_dir));
    let lookup = tasks(context).and_then(|tasks| {
        if container::runs_schedule(context) {
            needs::ensure_host(context)?;
        }
        tasks.into_iter().find(|task| task.name == name).ok_or_else(|| {
            Failure::usage(format!("nothing called {name} is scheduled"))
                .hint("`lifeboat schedule install` removes timers of jobs that no longer exist")
        })
    });
    let task = lookup.inspect_err(|failure| {
        if terminal::is_interactive() {
            return;
        }
        if context.has_settings() {
            let text = alarm_body(failure.message(), "lifeboat schedule install");
            notify::notify(context, &Activity::begin("schedule", name), EventOutcome::Failed, &text);
        } else if last_valid::load(context).is_some() {
            let task = tasks(context).unwrap_or_default().into_iter().find(|task| task.name == name);
            let activity = task.as_ref().map_or_else(|| Activity::begin("schedule", name), activity);
            // The remaining lines quote the configuration, which may contain passwords.
            let text =
                alarm_body(failure.message().lines().next().unwrap_or_default(), "lifeboat config check");
            notify::notify(context, &activity, EventOutcome::Failed, &text);
        }
    })?;
    last_valid::save(context);
    // A task that was started by hand may still have a stopped timer.
    let location = ScheduleLocation::new(&ScheduleOptions::default(), context);
    if !location.as_ref().is_ok_and(|location| matches!(location.state(&task, context), Ok("inactive"))) {
        resolve_alarm(&task, context);
    }
    location.iter().for_each(|location| check_watch_timer(location, context));
    let choice = repository_of(&task, context)?;
    disks::record_mounts(context, &choice);
    let (history, all_tasks) = (ScheduleHistory::read(context)?, tasks(context)?);
    if name == WATCH_TASK {
        for (other, location) in
            all_tasks.iter().filter(|other| other.name != WATCH_TASK).zip(location.iter().cycle())
        {
            history
                .run_if_missed(other, location, context)
                .unwrap_or_else(|failure| context.output.warning(failure.message()));
        }
    } else if task.arguments[0] == "drill"
        && all_tasks.iter().any(|other| history.is_catching_up(other, context))
    {
        // The drill would report the last backup as too old.
        return postpone(&task, "a missed backup must run first", &history, context);
    } else if task.arguments[0] == "drill" && is_disk_behind(&choice, context) {
        return postpone(&task, "this disk has had no backup since it was connected", &history, context);
    } else if is_on_battery(Path::new(POWER_SUPPLY_DIR)) && !is_urgent(&task, &history, context)? {
        return postpone(&task, "this machine is on battery", &history, context);
    } else if let Some(why) = reason_to_wait(choice, context) {
        return postpone(&task, &why, &history, context);
    }
    let program = environment::current_exe()?;
    let mut command = process::Command::new(&program);
    command.args(&task.arguments).env("LIFEBOAT_TASK", name);
    if let Some(path) = config::locate(context.global.config.as_deref(), &context.environment) {
        command.env("LIFEBOAT_CONFIG", path);
    }
    // `exec` returns only on failure.
    Err(SysError::at("run", &program, command.exec()).into())
}

/// Whether the repository's newest backups are on another disk than the one that is connected.
fn is_disk_behind(choice: &RepositoryChoice, context: &Context) -> bool {
    let rotations = || {
        rotation::rotations(context, choice)
            .into_iter()
            .filter(|at| at.replica.is_none())
            .map(|at| at.rotation)
    };
    rotations().any(|all| all.disks.len() > 1)
        && opening::store_and_config(context, choice).is_ok()
        && rotations().any(|all| all.newer_disconnected().is_some())
}

/// Whether a task runs even on battery: it has waited for a day, would soon miss its objective, or is being tried by `setup`.
fn is_urgent(task: &ScheduledTask, history: &ScheduleHistory, context: &Context) -> Result<bool, Failure> {
    let settings = context.settings()?;
    let rpo_seconds = task
        .job()
        .and_then(|job| settings.job[job].overdue_after())
        .map_or(u64::MAX, |limit| limit.as_secs());
    let slack_seconds = rpo_seconds.saturating_sub(task.calendar.overdue_hours() * 3600).min(86_400) as i64;
    Ok(history.lag_seconds(task) > slack_seconds - 3600
        || context.state_dir()?.join(SCHEDULE_TRIAL_MARKER).exists())
}

/// Exits with "not now", or reports a failure if the job's last backup is too old.
fn postpone(task: &ScheduledTask, why: &str, history: &ScheduleHistory, context: &Context) -> CommandResult {
    if let Some(job) = task.job() {
        let now = context.clock.now();
        let record = TaskHistoryStore::open(&context.state_dir()?).load_or_create("backup", job, now)?;
        let age_seconds = now.seconds - record.done_at().unwrap_or(record.known_since).seconds;
        let overdue_after = context.settings()?.job[job].overdue_after();
        let late_seconds =
            overdue_after.and_then(|limit| age_seconds.unsigned_abs().checked_sub(limit.as_secs()));
        if late_seconds.is_some_and(|late| {
            !history.wake_history.is_in_grace_period(now.seconds - late as i64, false, now)
        }) {
            let text = format!("{why}, and {job} has not been backed up for {}", format_span(age_seconds));
            let result = Err(Failure::new(ErrorKind::Failed, text));
            let repository = Some(task.repository.clone());
            let activity = Activity { job: Some(job.clone()), repository, ..Activity::begin("backup", job) };
            notify::report_result(context, &activity, &result);
            return result;
        }
    }
    context.output.note(&format!("not now: {why}"));
    Ok(CommandOutcome::Reported(ErrorKind::Deferred))
}

fn reason_to_wait(mut choice: RepositoryChoice, context: &Context) -> Option<String> {
    let remote: Vec<String> =
        choice.urls().filter(|url| directory_of(url).is_none()).map(str::to_owned).collect();
    let has_disk = choice.urls().filter_map(directory_of).any(|dir| !disks::is_disk_unmounted(context, &dir));
    if remote.is_empty() {
        return (!has_disk)
            .then(|| format!("the repository's disk is not mounted ({})", escape::text(&choice.url)));
    }
    if is_metered() {
        return Some("the network is metered".into());
    }
    choice.store_options.attempts_max = 1;
    choice.store_options.first_response_timeout = Duration::from_secs(10);
    choice.store_options.on_notice = None;
    let why_unreachable = |url: &String| {
        let client =
            connect(&choice.stores().only(url), ExpectedContents::Anything, None, &Interrupt::default());
        let probe = client.and_then(|client| Ok(client.stat(&config_key())?));
        // Any response proves that the server is reachable; the command itself handles other errors.
        match probe {
            Err(ConnectError::Store(StoreError::Io { source, .. })) => {
                Some(source.to_string().replace('\n', "; "))
            }
            _ => None,
        }
    };
    if has_disk {
        return None;
    }
    let reasons: Vec<String> = remote.iter().map(why_unreachable).collect::<Option<_>>()?;
    Some(format!("the repository cannot be reached ({})", escape::text(&reasons.join("; "))))
}
