//! Finds the command that starts a database server when a restore finds none running.
//!
//! Only an empty server is started automatically. A server with data may have been stopped on purpose.

use context::Context;
use context::exit::Failure;
use database::engines;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::process::is_root;
use machine::programs::PATH;

/// What the clients of PostgreSQL, MySQL and MariaDB print if no server is running.
const NO_SERVER_MESSAGES: [&str; 4] =
    ["Is the server running", "Connection refused", "ERROR 2002 ", "ERROR 2003 "];

/// The command that starts a server of `engine` on this machine, if its programs are missing or a client's
/// `message` means that none is running.
pub fn start_hint(
    engine: Option<DatabaseEngine>,
    message: &str,
    are_programs_missing: bool,
) -> Option<String> {
    if !are_programs_missing && !NO_SERVER_MESSAGES.iter().any(|part| message.contains(part)) {
        return None;
    }
    let (command, tried_address) = engines::server(engine)?.start_hint(message);
    let place = tried_address.map(|place| format!("no server responds {place}; choose another with --to"));
    Some(match (command, place) {
        (Some(command), Some(place)) => format!("start a server, then retry: {command} ({place})"),
        (Some(command), None) => format!("start a server, then retry: {command}"),
        (None, place) => format!("start the server, then retry: {}", place.unwrap_or_default()),
    })
}

/// Starts an empty server if `message` shows that nothing is listening where Debian's packaged server would.
/// Returns whether a server was started.
pub fn start_empty_server(
    engine: Option<DatabaseEngine>,
    message: &str,
    context: &Context,
) -> Result<bool, Failure> {
    if !is_root() || !NO_SERVER_MESSAGES.iter().any(|part| message.contains(part)) {
        return Ok(false);
    }
    let command = engines::server(engine).and_then(|server| server.start_command_if_empty(message));
    let Some(command) = command else { return Ok(false) };
    context.output.note(&format!("no server is running; starting an empty one: {command}"));
    // The server outlives this program, so it must share neither its session nor its pipes.
    let script = format!("exec > /dev/null 2>&1; cd /; umask 022; {command}");
    let start = Invocation::new("setsid", ["--wait", "sh", "-c", &script]).without_secrets();
    let start = start.with_env("PATH", PATH).with_env("LC_ALL", "C.UTF-8");
    let is_up = start.run(ChildInput::Nothing, Some(context.interrupt()?)).is_ok_and(|end| end.is_success());
    if !is_up {
        context.output.warn("the server did not start; run that command to see why");
    }
    Ok(is_up)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_errors_do_not_ask_for_a_server() {
        assert_eq!(start_hint(Some(DatabaseEngine::Postgres), "ERROR: the role is missing", false), None);
    }
}
