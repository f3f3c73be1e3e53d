//! The hooks of a job: `before`, `after` and `on_failure`.
//!
//! `after` undoes the work of `before`, so it runs whenever `before` has started and cannot be interrupted:
//! an application that was stopped for its backup must be restarted, whatever the result.

use std::time::Duration;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::settings::model::Job;
use crate::sys::command::{Cut, Input, Invocation};

const HOOK_LIMIT: Duration = Duration::from_secs(3600);

pub struct Done {
    pub outcome: Outcome,
    pub snapshot: String,
}

/// Runs `work` between the hooks of `job`.
pub fn around(
    context: &Context,
    job: Job<'_>,
    work: impl FnOnce() -> Result<Done, Failure>,
) -> CommandResult {
    let interrupt = context.interrupt()?;
    let hooks = &job.1.hooks;
    let begun = hooks.before.iter().try_for_each(|script| run(job, "before", script, &[], Some(interrupt)));
    let done = begun.and_then(|()| work());
    if interrupt.is_set() && !hooks.after.is_empty() {
        context.output.note(&format!("interrupted; the hook `after` of job {} still runs", job.0));
    }
    let facts = facts(&done);
    // Every `after` hook runs, even if an earlier one failed.
    let undone = hooks.after.iter().map(|script| run(job, "after", script, &facts, None));
    let undone = undone.fold(Ok(()), Result::and);
    let result = match (done, undone) {
        (Ok(done), Ok(())) => return Ok(done.outcome),
        (Ok(_), Err(hook)) => hook.hint("the backup itself is valid"),
        (Err(failure), Ok(())) => failure,
        (Err(failure), Err(hook)) => failure.and(&hook),
    };
    Err(failed(job, result))
}

/// Runs the `on_failure` hooks of `job`; returns `failure` with any hook errors appended.
pub fn failed(job: Job<'_>, failure: Failure) -> Failure {
    let facts = facts(&Err(failure.clone()));
    let failures = job.1.hooks.on_failure.iter().map(|script| run(job, "on_failure", script, &facts, None));
    failures.filter_map(Result::err).fold(failure, |failure, hook| failure.and(&hook))
}

/// The variables that describe the result to hooks.
fn facts(done: &Result<Done, Failure>) -> Vec<(&'static str, String)> {
    match done {
        Ok(done) => vec![
            ("LIFEBOAT_STATUS", done.outcome.exit_status().to_string()),
            ("LIFEBOAT_SNAPSHOT", done.snapshot.clone()),
        ],
        Err(failure) => vec![
            ("LIFEBOAT_STATUS", failure.exit_status().to_string()),
            ("LIFEBOAT_ERROR", failure.message().to_owned()),
        ],
    }
}

fn run(
    (name, job): Job<'_>,
    which: &str,
    script: &str,
    facts: &[(&str, String)],
    interrupt: Option<&Interrupt>,
) -> Result<(), Failure> {
    // Both output streams become part of the message if the command fails.
    let words = ["-c", "exec >&2; exec /bin/sh -c \"$1\"", "sh", script];
    let mut hook = Invocation::new("/bin/sh", words).without_secrets();
    hook = hook.within(job.hooks.timeout.unwrap_or(HOOK_LIMIT)).variable("LIFEBOAT_JOB", name);
    for (name, value) in facts {
        hook = hook.variable(name, value);
    }
    let finished =
        hook.run(Input::Nothing, interrupt).map_err(|error| Failure::of(ErrorKind::Failed, &error))?;
    if finished.is_success() {
        return Ok(());
    }
    let kind = match finished.cut {
        Some(Cut::Interrupted) => ErrorKind::Interrupted,
        _ => ErrorKind::Failed,
    };
    let failure = Failure::new(kind, format!("the hook `{which}` of job {name} {}", finished.describe()));
    Err(if which == "before" { failure.hint("nothing was backed up") } else { failure })
}
