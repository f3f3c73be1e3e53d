//! Runs the scheduled backups now, as their scheduler will: without this shell's variables, agent and terminal.
//!
//! systemd starts the installed service itself. cron cannot start a job on demand, so its environment is reproduced
//! here.

use config::environment;
use context::exit::Failure;
use context::{Context, SCHEDULE_TRIAL_MARKER};
use engine::base::error_kind::ErrorKind;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::file::{atomic_write, remove_if_present};
use support::schedule::files::{CRON_PATH, ScheduledTask, Scheduler};

use crate::schedule::location::ScheduleLocation;
use crate::schedule::tasks::tasks;
use crate::schedule::{ScheduleOptions, is_linger_enabled};

/// The result of the trial runs, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TrialOutcome {
    Complete,
    Partial,
    Postponed,
}

pub(crate) fn run(context: &Context) -> Result<TrialOutcome, Failure> {
    let marker = context.state_dir()?.join(SCHEDULE_TRIAL_MARKER);
    atomic_write(&marker, b"")?;
    let trial = run_each(context);
    remove_if_present(&marker)?;
    trial
}

fn run_each(context: &Context) -> Result<TrialOutcome, Failure> {
    let (location, mut worst) =
        (ScheduleLocation::new(&ScheduleOptions::default(), context)?, TrialOutcome::Complete);
    for task in tasks(context)?.iter().filter(|task| task.job().is_some()) {
        let (scheduler, (exit, output)) = match location.scheduler {
            Scheduler::Systemd => ("systemd", run_with_systemd(task, context)?),
            Scheduler::Cron => ("cron", run_like_cron(&location, task, context)?),
        };
        let (description, output) =
            (format!("{} in the environment of {scheduler}", task.name), output.trim());
        let exited_with = |kind: ErrorKind| exit == ExitReason::Exited(kind.exit_status().into());
        if exit == ExitReason::Exited(0) {
            context.output.note(&format!("{description}: done"));
        } else if exited_with(ErrorKind::Partial) || exited_with(ErrorKind::Degraded) {
            context
                .output
                .warning(&format!("{description} succeeded only partly: {}", output.replace('\n', "; ")));
            worst = worst.max(TrialOutcome::Partial);
        } else if exited_with(ErrorKind::Deferred) || exited_with(ErrorKind::Busy) {
            let why = output.lines().last().unwrap_or("it is already running");
            context
                .output
                .warning(&format!("{description} was not tested ({why}); run `lifeboat setup` again later"));
            worst = TrialOutcome::Postponed;
        } else {
            return Err(
                Failure::new(ErrorKind::Failed, format!("{description} fails:\n{output}")).hint(advice())
            );
        }
    }
    if location.scheduler == Scheduler::Systemd && !context.environment.is_root && !is_linger_enabled() {
        context
            .output
            .warning("no backup runs while you are logged out, until you run `loginctl enable-linger`");
    }
    Ok(worst)
}

fn advice() -> &'static str {
    if environment::named("SSH_AUTH_SOCK").is_some() {
        "scheduled runs have neither this shell's variables nor its ssh agent; for a server, create a key without a \
         passphrase, install it with ssh-copy-id, and specify it with `identity=FILE` in the repository's url"
    } else {
        "scheduled runs have none of this shell's variables, and cannot prompt for a password"
    }
}

fn run_like_cron(
    location: &ScheduleLocation,
    task: &ScheduledTask,
    context: &Context,
) -> Result<(ExitReason, String), Failure> {
    let installation = location.installation(task, context)?;
    let command = task.cron_command(&installation).replace("\\%", "%");
    let mut run = Invocation::new("/bin/sh", ["-c", &format!("exec {command}")]).with_env("PATH", CRON_PATH);
    // Two variables are kept: cron sets `LOGNAME` itself, and `AWS_EC2_METADATA_DISABLED` only turns off a lookup.
    let names = environment::variable_names();
    run.environment
        .removed_variables
        .extend(names.filter(|name| name != "LOGNAME" && name != "AWS_EC2_METADATA_DISABLED"));
    run.environment.directory = context.environment.path("HOME").filter(|home| home.is_dir());
    let run = installation.variables.iter().fold(run, |run, (name, value)| run.with_env(name, value));
    let finished = run.run(ChildInput::Nothing, Some(context.interrupt()?))?;
    Ok((finished.exit, finished.stderr_tail))
}

fn run_with_systemd(task: &ScheduledTask, context: &Context) -> Result<(ExitReason, String), Failure> {
    let (unit, interrupt) = (format!("lifeboat-{}.service", task.name), context.interrupt()?);
    let scope = if context.environment.is_root { "--system" } else { "--user" };
    let systemctl = |words: &[&str]| {
        Invocation::new("systemctl", [&[scope], words, &[&unit]].concat())
            .run(ChildInput::Nothing, Some(interrupt))
    };
    let property = |name: &str| {
        let shown = systemctl(&["show", "--property", name]).map(|shown| shown.text()).unwrap_or_default();
        shown.trim().split_once('=').unwrap_or_default().1.to_owned()
    };
    // A start would wait for the retry of a failed run.
    if property("SubState") == "auto-restart" {
        systemctl(&["stop"])?;
    }
    let started = systemctl(&["start"])?;
    if started.is_success() {
        return Ok((started.exit, String::new()));
    }
    let status = property("ExecMainStatus")
        .parse()
        .ok()
        .filter(|status| *status != 0 && property("Result") == "exit-code");
    let journal_match = format!("_SYSTEMD_INVOCATION_ID={}", property("InvocationID"));
    let journal = Invocation::new("journalctl", ["--quiet", "--output=cat", "--lines=10", &journal_match]);
    let output = journal
        .run(ChildInput::Nothing, None)
        .ok()
        .map(|read| read.text())
        .filter(|text| !text.trim().is_empty());
    Ok((ExitReason::Exited(status.unwrap_or(1)), output.unwrap_or(started.stderr_tail)))
}
