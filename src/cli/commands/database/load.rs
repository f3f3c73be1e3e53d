//! Runs the programs that load a dump, with the database's password and without lifeboat's own secrets.

use std::ffi::OsString;
use std::time::Duration;

use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Event;
use crate::base::secret::SecretText;
use crate::browse::path::SnapPath;
use crate::browse::pipe::with_contents;
use crate::browse::reading::Reading;
use crate::cli::databases;
use crate::cli::exit::Failure;
use crate::cli::settings::database::DatabaseSettings;
use crate::repo::snapshot::Snapshot;
use crate::sys::command::{Finished, Input, Invocation};
use crate::sys::meta::owners::account;
use crate::system::action::{Action, Check, CommandLine, Operation, Stdin};
use crate::text::escape;

/// Environment variables with passwords, which never appear in an argument or a plan.
pub struct Secrets(Vec<(OsString, OsString)>);

impl Secrets {
    /// The password selected by `settings`, in the variable that the engine reads.
    pub fn of(settings: &DatabaseSettings) -> Result<Self, Failure> {
        let password: Option<SecretText> = databases::password(settings)?;
        let name = match settings.engine.as_str() {
            "mysql" | "mariadb" => "MYSQL_PWD",
            "redis" => "REDISCLI_AUTH",
            _ => "PGPASSWORD",
        };
        Ok(Self(password.map(|password| (name.into(), password.expose().into())).into_iter().collect()))
    }
}

/// Runs an action's commands until one fails. Returns true if an earlier attempt already did the action.
pub fn execute(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    action: &Action,
    secrets: &Secrets,
) -> Result<bool, Failure> {
    let Operation::Run { commands } = &action.operation else {
        return Err(Failure::new(ErrorKind::Failed, "a step that loads a database must be a command"));
    };
    if let Some(Check::Prints { command, text }) = &action.check {
        let finished = run_command(reading, snapshot, command, secrets)?;
        if command.is_accepted(&finished) && finished.text().trim() == text {
            return Ok(true);
        }
    }
    for command in commands {
        reading.monitor.event(Event::Detail(&command.display()));
        let finished = run_command(reading, snapshot, command, secrets)?;
        if !command.is_accepted(&finished) {
            let what = command.failure(&finished);
            return Err(Failure::new(ErrorKind::Failed, escape::lines(&what).into_owned()));
        }
        if !finished.stderr_tail.trim().is_empty() {
            reading.monitor.event(Event::Detail(&finished.stderr_tail));
        }
    }
    Ok(false)
}

fn run_command(
    reading: &Reading<'_>,
    snapshot: &Snapshot,
    command: &CommandLine,
    secrets: &Secrets,
) -> Result<Finished, Failure> {
    let invocation = invocation(command, secrets)?;
    let run = |input: Input<'_>| {
        invocation.run(input, Some(reading.interrupt)).map_err(|error| Failure::of(ErrorKind::Failed, &error))
    };
    match &command.stdin {
        Stdin::Nothing => run(Input::Nothing),
        Stdin::Text(text) => run(Input::Bytes(text.as_bytes())),
        Stdin::Secret(name) => Err(Failure::usage(format!("cannot prompt for the secret {name}"))),
        Stdin::Entry(path) => {
            let path = SnapPath::parse(path.as_bytes())?;
            with_contents(reading, snapshot, &path, |contents| run(Input::Stream(contents)))
        }
    }
}

fn invocation(command: &CommandLine, secrets: &Secrets) -> Result<Invocation, Failure> {
    let mut words = command.argv.iter();
    let program = words.next().ok_or_else(|| Failure::usage("a command without a program"))?;
    let mut invocation = Invocation::new(program, words).without_secrets();
    for (name, value) in &command.env {
        invocation = invocation.variable(name, value);
    }
    for (name, value) in &secrets.0 {
        invocation = invocation.variable(name, value);
    }
    invocation.time_limit = command.limit_seconds.map(Duration::from_secs);
    if let Some(name) = &command.user {
        let account = account(name)
            .ok_or_else(|| Failure::usage(format!("there is no account {name:?} on this machine")))?;
        invocation.user = Some((account.uid, account.gid));
        invocation.environment.directory = Some("/".into());
        invocation = invocation.variable("HOME", account.home).variable("USER", name);
    }
    Ok(invocation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_that_load_a_database_do_not_learn_our_own_secrets() {
        let secrets = Secrets(vec![("PGPASSWORD".into(), "theirs".into())]);
        let run = |script: &str| {
            let invocation = invocation(&CommandLine::new(["sh", "-c", script]), &secrets).unwrap();
            let names = ["LIFEBOAT_PASSPHRASE", "AWS_SECRET_ACCESS_KEY"];
            for name in names {
                let name = OsString::from(name);
                assert!(invocation.environment.without.contains(&name), "{name:?} is passed on");
            }
            invocation.run(Input::Nothing, None).unwrap().text()
        };
        assert_eq!(run("echo \"$PGPASSWORD ${LIFEBOAT_PASSPHRASE-none}\""), "theirs none\n");
    }
}
