//! Runs one job in a second process, inside the user namespace of a rootless container runtime.

use std::ffi::OsString;
use std::process::Command;

use config::environment;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;

/// Repeats this command line after `prefix`, for the job `name` alone. That process prints and records the result.
pub(super) fn run_job(name: &str, prefix: &[String]) -> CommandResult {
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let options_end = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
    arguments.insert(options_end, format!("--only-job={name}").into());
    let mut command = Command::new(&prefix[0]);
    command.args(&prefix[1..]).arg(environment::current_exe()?).args(arguments);
    let failure = |why: String| Failure::new(ErrorKind::Failed, format!("`{}` {why}", prefix[..2].join(" ")));
    let status = command.status().map_err(|error| failure(format!("cannot be run: {error}")))?;
    match ErrorKind::ALL.into_iter().find(|kind| status.code() == Some(kind.exit_status().into())) {
        Some(ErrorKind::Interrupted) => {
            Err(Failure::new(ErrorKind::Interrupted, "the backup was interrupted"))
        }
        Some(kind) => Ok(CommandOutcome::Reported(kind)),
        None if status.success() => Ok(CommandOutcome::Done),
        None => Err(failure(format!("failed: {status}"))),
    }
}
