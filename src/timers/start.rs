//! What a timer does: starts its task, unless the battery, the network or a missing disk says to wait.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process;
use std::time::Duration;

use crate::app::context::{Context, RepositoryChoice};
use crate::app::disks;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::health::picture::span;
use crate::health::record::Records;
use crate::notify::alarm::advice;
use crate::notify::event::Outcome as EventOutcome;
use crate::notifying::{self, Activity};
use crate::repo::config::config_key;
use crate::repo::open::stores::{ConnectError, Expect, connect};
use crate::schedule::files::{Task, WATCH};
use crate::schedule::later::{POWER, is_metered, is_on_battery};
use crate::settings::{self, environment};
use crate::store::directory_of;
use crate::store::error::StoreError;
use crate::sys::error::SysError;
use crate::text::escape;
use crate::timers::place::Place;
use crate::timers::tasks::tasks;
use crate::timers::{Request, activity, last_valid, look_after_watch, repository_of, resolve};

/// Runs one scheduled task: checks whether it should run now, and replaces this process with its command.
pub fn run_task(name: &str, context: &Context) -> CommandResult {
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
    let place = Place::new(&Request::default(), context);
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
