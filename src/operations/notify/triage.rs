//! Decides which failures become open problems. Failures of interactive commands do not, nor do interrupted runs that
//! will be resumed.

use std::time::Duration;

use config::environment::command_line_args;
use context::Context;
use context::exit::Failure;
use context::selection::event_host;
use engine::base::error_kind::ErrorKind;
use engine::base::password;
use engine::base::time::Timestamp;
use engine::sys::clock::awake_and_asleep_seconds;
use engine::sys::file::{read_json, write_json};
use engine::sys::terminal;
use engine::text::escape::shell;
use monitoring::health::reported::{ReportedFailure, ReportedFailures};
use monitoring::health::uptime::ASLEEP_MIN_SECONDS;
use monitoring::notify::event::EventOutcome;

use crate::notify::activity::event;
use crate::notify::{Activity, config_id};

const ROUTINES_FILE: &str = "routines.json";
const FILE_MAX_BYTES: u64 = 1 << 20;
const ROUTINES_MAX: usize = 200;
/// A command line that is repeated exactly after this time is not a typo.
const REPEATED_AFTER: Duration = Duration::from_secs(1800);

pub fn is_scheduled(context: &Context) -> bool {
    context.environment.get("LIFEBOAT_TASK").is_some()
}

/// Whether somebody is at the terminal. Always false for runbooks, which must notify others anyway.
pub(crate) fn is_interactive(context: &Context, activity: &Activity) -> bool {
    terminal::is_interactive() && !is_scheduled(context) && !activity.is_host_independent
}

/// Whether a run that has ended with the error `kind` looks mistyped. Without a terminal it may come from somebody's
/// own cron line, so a command line that has succeeded before, or is repeated later, does not count as a typo.
pub(super) fn is_likely_typo(context: &Context, activity: &Activity, kind: Option<ErrorKind>) -> bool {
    let Ok(settings) = context.settings() else { return false };
    if is_scheduled(context)
        || activity.job.is_some()
        || activity.is_host_independent
        || settings.repository.is_empty()
    {
        return false;
    }
    let may_be_typo = match kind {
        None | Some(ErrorKind::Usage) => true,
        Some(kind) => {
            activity.kind == "copy" || kind == ErrorKind::NoRepository && activity.repository.is_none()
        }
    };
    let Some(file) = context.state_dir().ok().filter(|_| may_be_typo).map(|state| state.join(ROUTINES_FILE))
    else {
        return false;
    };
    let (command_hash, now) =
        (blake3::hash(command_line().as_bytes()).to_hex()[..16].to_owned(), context.clock.now());
    // Each command line with the time from which it counts as routine, the last used first.
    let mut routines: Vec<(String, Timestamp)> = read_json(&file, FILE_MAX_BYTES).unwrap_or_default();
    let recorded_from =
        routines.extract_if(.., |(other, _)| *other == command_hash).next().map(|(_, from)| from);
    let routine_from =
        if kind.is_none() { Timestamp::default() } else { recorded_from.unwrap_or(now.plus(REPEATED_AFTER)) };
    routines.insert(0, (command_hash, routine_from));
    routines.truncate(ROUTINES_MAX);
    write_json(&file, &routines).is_ok() && now < routine_from
}

/// Whether a scheduled run has failed because it was stopped, or because the machine was suspended during the run.
pub(super) fn was_interrupted(context: &Context, activity: &Activity) -> bool {
    let has_slept = awake_and_asleep_seconds().1 > activity.asleep_seconds_at_start + ASLEEP_MIN_SECONDS;
    is_scheduled(context) && (context.interrupt_flag().is_set() || has_slept)
}

/// Adds a bad `outcome` to the list of problems, or removes the entry after a good one.
pub(super) fn update_failures(
    context: &Context,
    activity: &Activity,
    outcome: EventOutcome,
    text: &str,
) -> Result<(), Failure> {
    let (reports, event) = (
        ReportedFailures::open(&context.state_dir()?, &config_id(context)),
        event(&event_host(context), activity, outcome, text),
    );
    if outcome == EventOutcome::Ok {
        reports.resolve(&event.key)?;
    } else if outcome.is_bad() && !event.is_one_off() {
        let (about, repository) = (activity.name.clone(), activity.repository.clone());
        let command = activity.command.clone().unwrap_or_else(command_line);
        reports.put(&ReportedFailure { event, about, repository, command })?;
    }
    Ok(())
}

pub(super) fn command_line() -> String {
    command_line_args()
        .skip(1)
        .fold("lifeboat".into(), |line, word| format!("{line} {}", shell(&password::redact_all(&word))))
}
