//! The account, environment and password with which a database's programs run.

use std::time::Duration;

use database::engines;
use database::error::LoadError;
use engine::base::secret::SecretText;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::sys::command::Invocation;
use engine::sys::meta::owners::account;
use machine::action::CommandLine;
use machine::action::task::FailureCause;

/// The account, environment and namespaces in which a database's programs run.
pub trait CommandEnvironment {
    fn prepare(&self, command: &CommandLine) -> Result<Invocation, LoadError>;
}

/// Finds the password that a local job uses to connect to a dump's server.
pub trait PasswordLookup: std::fmt::Debug + Send + Sync {
    fn password_for(&self, dump: &Attachment) -> Option<SecretText>;
}

/// Adds the password for `dump`, unless the user has given one.
pub(crate) struct JobEnvironment<'a> {
    pub inner: &'a dyn CommandEnvironment,
    pub dump: Option<&'a Attachment>,
    pub passwords: &'a dyn PasswordLookup,
}

impl CommandEnvironment for JobEnvironment<'_> {
    fn prepare(&self, command: &CommandLine) -> Result<Invocation, LoadError> {
        let invocation = self.inner.prepare(command)?;
        let missing_password = self.dump.and_then(|dump| {
            let name = engines::properties(dump.engine()?).password_variable?;
            let is_given = invocation.environment.variables.iter().any(|(given, _)| given == name);
            if is_given { None } else { Some((name, self.passwords.password_for(dump)?)) }
        });
        Ok(missing_password
            .into_iter()
            .fold(invocation, |invocation, (name, password)| invocation.with_env(name, password.expose())))
    }
}

/// The user's own environment, with the database's password and without Lifeboat's secrets.
#[derive(Default)]
pub struct InheritedEnvironment {
    /// The variable with the password, which never appears in an argument or a plan.
    password: Option<(&'static str, SecretText)>,
}

impl InheritedEnvironment {
    pub fn new(engine: Option<DatabaseEngine>, password: Option<SecretText>) -> Self {
        Self {
            password: engine.and_then(|engine| engines::properties(engine).password_variable).zip(password),
        }
    }
}

impl CommandEnvironment for InheritedEnvironment {
    fn prepare(&self, command: &CommandLine) -> Result<Invocation, LoadError> {
        let mut host_command = command.to_host_command();
        if let Some((container_exec, host_command)) = command.container.as_ref().zip(host_command.as_mut()) {
            host_command.argv.splice(..0, container_exec.load_wrapper_argv());
        }
        let command = host_command.as_ref().unwrap_or(command);
        let mut argv = command.argv.iter();
        let program = argv.next().ok_or_else(|| LoadError::usage("the command is empty"))?;
        let mut invocation = Invocation::new(program, argv).without_secrets();
        for (name, value) in &command.env {
            invocation = invocation.with_env(name, value);
        }
        if let Some((name, password)) = &self.password {
            invocation = invocation.with_env(*name, password.expose());
        }
        invocation.timeout = command.limit_seconds.map(Duration::from_secs);
        if let Some(name) = &command.user {
            let account = account(name).ok_or_else(|| {
                LoadError::usage(format!("there is no account {name:?} on this machine"))
                    .with_cause(FailureCause::NotInstalled)
            })?;
            invocation.user = Some((account.uid, account.gid));
            invocation.environment.directory = Some("/".into());
            invocation = invocation.with_env("HOME", account.home).with_env("USER", name);
        }
        Ok(invocation)
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use engine::sys::command::ChildInput;

    use super::*;

    #[test]
    fn programs_that_load_a_database_do_not_learn_our_own_secrets() {
        let inherited = InheritedEnvironment::new(
            Some(DatabaseEngine::Postgres),
            Some(SecretText::new("theirs".to_owned())),
        );
        let script = "echo \"$PGPASSWORD ${LIFEBOAT_PASSPHRASE-none}\"";
        let invocation = inherited.prepare(&CommandLine::new(["sh", "-c", script])).unwrap();
        for name in ["LIFEBOAT_PASSPHRASE", "AWS_SECRET_ACCESS_KEY"].map(OsString::from) {
            assert!(invocation.environment.removed_variables.contains(&name), "{name:?} is passed on");
        }
        assert_eq!(invocation.run(ChildInput::Nothing, None).unwrap().text(), "theirs none\n");
    }
}
