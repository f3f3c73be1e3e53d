//! Runs the scheduled backups now, as their scheduler will: without this shell's variables, agent and terminal.
//!
//! systemd starts the installed service itself. cron cannot start a job on demand, so its environment is reproduced
//! here.

use config::environment;
use context::exit::Failure;
use context::{Context, ON_TRIAL};
use engine::base::error_kind::ErrorKind;
use engine::sys::child::Ending;
use engine::sys::command::{Input, Invocation};
use engine::sys::file::{atomic_write, remove_if_present};
use support::schedule::files::{CRON_PATH, Scheduler, Task};

use crate::schedule::place::Place;
use crate::schedule::tasks::tasks;
use crate::schedule::{Request, lingers};

/// The result of the trial runs, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trial {
    Complete,
    Partial,
    Postponed,
}

pub fn run(context: &Context) -> Result<Trial, Failure> {
    let mark = context.state_dir()?.join(ON_TRIAL);
    atomic_write(&mark, b"")?;
    let trial = run_each(context);
    remove_if_present(&mark)?;
    trial
}

fn run_each(context: &Context) -> Result<Trial, Failure> {
    let (place, mut worst) = (Place::new(&Request::default(), context)?, Trial::Complete);
    for task in tasks(context)?.iter().filter(|task| task.job().is_some()) {
        let (scheduler, (ending, said)) = match place.scheduler {
            Scheduler::Systemd => ("systemd", by_systemd(task, context)?),
            Scheduler::Cron => ("cron", as_cron(&place, task, context)?),
        };
        let (what, said) = (format!("{} in the environment of {scheduler}", task.name), said.trim());
        let is = |kind: ErrorKind| ending == Ending::Exited(kind.exit_status().into());
        if ending == Ending::Exited(0) {
            context.output.note(&format!("{what}: done"));
        } else if is(ErrorKind::Partial) || is(ErrorKind::Degraded) {
            context.output.warning(&format!("{what} was done only in part: {}", said.replace('\n', "; ")));
            worst = worst.max(Trial::Partial);
        } else if is(ErrorKind::NotNow) || is(ErrorKind::Busy) {
            let why = said.lines().last().unwrap_or("it is running already");
            context
                .output
                .warning(&format!("{what} has not been tried ({why}); run `lifeboat setup` again later"));
            worst = Trial::Postponed;
        } else {
            return Err(Failure::new(ErrorKind::Failed, format!("{what} fails:\n{said}")).hint(advice()));
        }
    }
    if place.scheduler == Scheduler::Systemd && !context.environment.is_root && !lingers() {
        context
            .output
            .warning("no backup runs while you are logged out, until you run `loginctl enable-linger`");
    }
    Ok(worst)
}

fn advice() -> &'static str {
    if environment::named("SSH_AUTH_SOCK").is_some() {
        "scheduled runs have neither this shell's variables nor its ssh agent; for a server, make a key without a \
         passphrase, install it with ssh-copy-id, and name it with `identity=FILE` in the repository's url"
    } else {
        "scheduled runs have none of this shell's variables, and cannot ask for a password"
    }
}

fn as_cron(place: &Place, task: &Task, context: &Context) -> Result<(Ending, String), Failure> {
    let installation = place.installation(task, context)?;
    let command = task.cron_command(&installation).replace("\\%", "%");
    let mut run = Invocation::new("/bin/sh", ["-c", &format!("exec {command}")]).variable("PATH", CRON_PATH);
    // Two variables are kept: cron sets `LOGNAME` itself, and `AWS_EC2_METADATA_DISABLED` only turns off a lookup.
    let names = environment::names();
    run.environment
        .without
        .extend(names.filter(|name| name != "LOGNAME" && name != "AWS_EC2_METADATA_DISABLED"));
    run.environment.directory = context.environment.path("HOME").filter(|home| home.is_dir());
    let run = installation.variables.iter().fold(run, |run, (name, value)| run.variable(name, value));
    let finished = run.run(Input::Nothing, Some(context.interrupt()?))?;
    Ok((finished.ending, finished.stderr_tail))
}

fn by_systemd(task: &Task, context: &Context) -> Result<(Ending, String), Failure> {
    let (unit, interrupt) = (format!("lifeboat-{}.service", task.name), context.interrupt()?);
    let scope = if context.environment.is_root { "--system" } else { "--user" };
    let systemctl = |words: &[&str]| {
        Invocation::new("systemctl", [&[scope], words, &[&unit]].concat())
            .run(Input::Nothing, Some(interrupt))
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
        return Ok((started.ending, String::new()));
    }
    let status = property("ExecMainStatus")
        .parse()
        .ok()
        .filter(|status| *status != 0 && property("Result") == "exit-code");
    let of_run = format!("_SYSTEMD_INVOCATION_ID={}", property("InvocationID"));
    let journal = Invocation::new("journalctl", ["--quiet", "--output=cat", "--lines=10", &of_run]);
    let said =
        journal.run(Input::Nothing, None).ok().map(|read| read.text()).filter(|text| !text.trim().is_empty());
    Ok((Ending::Exited(status.unwrap_or(1)), said.unwrap_or(started.stderr_tail)))
}
