//! The hooks of a job: `before`, `after` and `on_failure`.
//!
//! `after` undoes the work of `before`, so it runs whenever `before` has started and cannot be interrupted:
//! an application that was stopped for its backup must be restarted, whatever the result.

use std::time::Duration;

use config::model::NamedJob;
use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation, KillReason};

use crate::backup::error::{Hook, JobError};
use crate::backup::post_backup::JobOutcome;

const HOOK_TIMEOUT: Duration = Duration::from_secs(3600);

/// Runs `work` between the hooks of `job`.
pub(super) fn with_hooks(
    job @ (name, settings): NamedJob<'_>,
    context: &Context,
    work: impl FnOnce() -> Result<JobOutcome, Failure>,
) -> Result<JobOutcome, Failure> {
    let (hooks, interrupt) = (&settings.hooks, context.interrupt_flag());
    let before_result =
        hooks.before.iter().try_for_each(|script| run(job, Hook::Before, script, &[], Some(interrupt)));
    let result = before_result.map_err(Failure::from).and_then(|()| work());
    if interrupt.is_set() && !hooks.after.is_empty() {
        context.output.note(&format!("interrupted; the hook `after` of job {name} still runs"));
    }
    let variables = result_variables(result.as_ref());
    // Every `after` hook runs, even if an earlier one failed.
    let after_results = hooks.after.iter().map(|script| run(job, Hook::After, script, &variables, None));
    let after_result = after_results.fold(Ok(()), Result::and).map_err(Failure::from);
    let failure = match (result, after_result) {
        (Ok(done), Ok(())) => return Ok(done),
        (Ok(_), Err(hook)) => hook.hint("the backup itself is valid"),
        (Err(failure), Ok(())) => failure,
        (Err(failure), Err(hook)) => failure.and(&hook),
    };
    Err(run_on_failure(job, failure))
}

/// Runs the `on_failure` hooks of `job`; returns `failure` with any hook errors appended.
pub(crate) fn run_on_failure(job @ (_, settings): NamedJob<'_>, failure: Failure) -> Failure {
    let variables = result_variables(Err(&failure));
    let failures =
        settings.hooks.on_failure.iter().map(|script| run(job, Hook::OnFailure, script, &variables, None));
    failures.filter_map(Result::err).fold(failure, |failure, hook| failure.and(&hook.into()))
}

/// The variables that describe the result to hooks.
fn result_variables(result: Result<&JobOutcome, &Failure>) -> Vec<(&'static str, String)> {
    match result {
        Ok(done) => vec![
            ("LIFEBOAT_STATUS", done.error_kind().map_or(0, ErrorKind::exit_status).to_string()),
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
    (name, settings): NamedJob<'_>,
    hook: Hook,
    script: &str,
    variables: &[(&str, String)],
    interrupt: Option<&Interrupt>,
) -> Result<(), JobError> {
    // Both output streams become part of the message if the command fails.
    let args = ["-c", "exec >&2; exec /bin/sh -c \"$1\"", "sh", script];
    let mut shell = Invocation::new("/bin/sh", args).without_secrets();
    shell = shell.with_timeout(settings.hooks.timeout.unwrap_or(HOOK_TIMEOUT)).with_env("LIFEBOAT_JOB", name);
    for (name, value) in variables {
        shell = shell.with_env(name, value);
    }
    let output = shell.run(ChildInput::Nothing, interrupt).map_err(JobError::HookSpawn)?;
    if output.is_success() {
        return Ok(());
    }
    let is_interrupted = matches!(output.kill_reason, Some(KillReason::Interrupted));
    Err(JobError::Hook { name: name.to_owned(), hook, exit_description: output.describe(), is_interrupted })
}
