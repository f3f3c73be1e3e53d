//! The hooks of a job: `before`, `after` and `on_failure`.
//!
//! `after` undoes the work of `before`, so it runs whenever `before` has started and cannot be interrupted:
//! an application that was stopped for its backup must be restarted, whatever the result.

use std::time::Duration;

use config::model::Job;
use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::sys::command::{Cut, Input, Invocation};

use crate::backup::after::Done;
use crate::backup::error::{Hook, JobError};

const HOOK_LIMIT: Duration = Duration::from_secs(3600);

/// Runs `work` between the hooks of `job`.
pub(super) fn around(
    job @ (name, settings): Job<'_>,
    context: &Context,
    work: impl FnOnce() -> Result<Done, Failure>,
) -> Result<Done, Failure> {
    let (hooks, interrupt) = (&settings.hooks, context.interrupt_flag());
    let begun =
        hooks.before.iter().try_for_each(|script| run(job, Hook::Before, script, &[], Some(interrupt)));
    let done = begun.map_err(Failure::from).and_then(|()| work());
    if interrupt.is_set() && !hooks.after.is_empty() {
        context.output.note(&format!("interrupted; the hook `after` of job {name} still runs"));
    }
    let facts = facts(done.as_ref());
    // Every `after` hook runs, even if an earlier one failed.
    let undone = hooks.after.iter().map(|script| run(job, Hook::After, script, &facts, None));
    let undone = undone.fold(Ok(()), Result::and).map_err(Failure::from);
    let failure = match (done, undone) {
        (Ok(done), Ok(())) => return Ok(done),
        (Ok(_), Err(hook)) => hook.hint("the backup itself is valid"),
        (Err(failure), Ok(())) => failure,
        (Err(failure), Err(hook)) => failure.and(&hook),
    };
    Err(failed(job, failure))
}

/// Runs the `on_failure` hooks of `job`; returns `failure` with any hook errors appended.
pub fn failed(job @ (_, settings): Job<'_>, failure: Failure) -> Failure {
    let facts = facts(Err(&failure));
    let failures =
        settings.hooks.on_failure.iter().map(|script| run(job, Hook::OnFailure, script, &facts, None));
    failures.filter_map(Result::err).fold(failure, |failure, hook| failure.and(&hook.into()))
}

/// The variables that describe the result to hooks.
fn facts(done: Result<&Done, &Failure>) -> Vec<(&'static str, String)> {
    match done {
        Ok(done) => vec![
            ("LIFEBOAT_STATUS", done.shortfall().map_or(0, ErrorKind::exit_status).to_string()),
            ("LIFEBOAT_SNAPSHOT", done.report.snapshot.to_string()),
        ],
        Err(failure) => {
            vec![
                ("LIFEBOAT_STATUS", failure.exit_status().to_string()),
                ("LIFEBOAT_ERROR", failure.message().to_owned()),
            ]
        }
    }
}

fn run(
    (name, settings): Job<'_>,
    hook: Hook,
    script: &str,
    facts: &[(&str, String)],
    interrupt: Option<&Interrupt>,
) -> Result<(), JobError> {
    // Both output streams become part of the message if the command fails.
    let words = ["-c", "exec >&2; exec /bin/sh -c \"$1\"", "sh", script];
    let mut shell = Invocation::new("/bin/sh", words).without_secrets();
    shell = shell.within(settings.hooks.timeout.unwrap_or(HOOK_LIMIT)).variable("LIFEBOAT_JOB", name);
    for (name, value) in facts {
        shell = shell.variable(name, value);
    }
    let finished = shell.run(Input::Nothing, interrupt).map_err(JobError::Start)?;
    if finished.is_success() {
        return Ok(());
    }
    let is_interrupted = matches!(finished.cut, Some(Cut::Interrupted));
    Err(JobError::Hook { name: name.to_owned(), hook, ending: finished.describe(), is_interrupted })
}
