//! Runs a database's programs inside its container, for dumps and loads alike.
//!
//! A command is built as for a server on this machine, and wrapped here as a whole, scripts too. Variables are passed
//! by name, so no password appears in an argument. Where none is configured, the container's own is used: the usual
//! images have it in their environment.

use std::ffi::OsString;
use std::path::PathBuf;

use engine::repo::snapshot::attachment::Attachment;
use engine::sys::command::Invocation;
use serde::{Deserialize, Serialize};

use crate::container::{self, ContainerError, ContainerRuntime};
use crate::model::containers::Container;
use crate::script;

/// The variables that may carry the password for a load.
const PASSWORD_VARIABLES: [&str; 3] = ["PGPASSWORD", "MYSQL_PWD", "REDISCLI_AUTH"];

/// Takes user and password from the variables of the official images, then runs its arguments.
const ENTRY_SCRIPT: &str = script!("exec/enter.sh").trim_ascii();

/// Runs its arguments, without the options that pass on a variable which is not set.
const DROP_UNSET_SCRIPT: &str = script!("exec/only_set.sh").trim_ascii();

/// The container in which a database's programs run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContainerExec {
    pub runtime: ContainerRuntime,
    pub name: String,
    /// The account inside the container; the container's own if `None`.
    pub account: Option<String>,
}

impl ContainerExec {
    /// Wraps a command whose output matters, and drains any input that it leaves unread. Otherwise podman may drop the
    /// end of the output, and still exit with 0.
    pub(crate) const DRAIN_STDIN: [&str; 4] = ["sh", "-c", r#""$@" && cat > /dev/null"#, "sh"];

    /// Finds the running container `name`, and returns it with its `inspect` data.
    pub fn find(name: &str, account: Option<String>) -> Result<(Self, Container), ContainerError> {
        let (runtime, inspected) = container::find(name)?;
        if !inspected.is_running {
            let program = runtime.program();
            return Err(ContainerError(format!(
                "the container {name} is not running; start it: {program} start {name}"
            )));
        }
        Ok((Self { runtime, name: inspected.name.clone(), account }, inspected))
    }

    /// The container that `dump` was taken in. Prefers the runtime that currently has it to the recorded one.
    pub fn from_dump(dump: &Attachment) -> Option<Self> {
        let name = dump.details.get("container").filter(|name| container::is_valid_name(name))?;
        let recorded_runtime = ContainerRuntime::ALL
            .into_iter()
            .find(|one| dump.details.get("runtime").is_some_and(|was| was == one.program()));
        let runtime = container::find(name).ok().map(|(runtime, _)| runtime).or(recorded_runtime)?;
        Some(Self { runtime, name: name.clone(), account: dump.details.get("container_user").cloned() })
    }

    /// The container details that are stored with a dump.
    fn dump_details(&self, container: &Container) -> Vec<(&'static str, String)> {
        let common_details = [
            ("container", self.name.clone()),
            ("runtime", self.runtime.program().to_owned()),
            ("image", container.image.clone()),
            ("image_id", container.image_id.clone()),
        ];
        common_details
            .into_iter()
            .chain(self.account.clone().map(|account| ("container_user", account)))
            .collect()
    }

    /// The `exec` arguments that precede a program and its arguments; `variables` are passed on.
    fn exec_argv(&self, variables: impl Iterator<Item = String>) -> Vec<String> {
        let mut words: Vec<String> = [self.runtime.program(), "exec", "-i"].map(str::to_owned).into();
        words.extend(self.account.iter().map(|account| format!("--user={account}")));
        words.extend(variables.map(|name| format!("--env={name}")));
        words.extend([&self.name, "sh", "-c", ENTRY_SCRIPT, "sh"].map(str::to_owned));
        words
    }

    pub fn invocation(&self, mut inner: Invocation) -> Invocation {
        let variables =
            inner.environment.variables.iter().map(|(name, _)| name.to_string_lossy().into_owned());
        let mut words = self.exec_argv(variables).into_iter().map(OsString::from);
        let program = std::mem::replace(&mut inner.program, words.next().unwrap_or_default());
        inner.arguments = words.chain([program]).chain(inner.arguments).collect();
        inner
    }

    /// The wrapper that precedes `load_argv`, and drops unset variables. Docker's client may be talking to podman,
    /// which refuses a variable without a value.
    pub fn load_wrapper_argv(&self) -> Vec<String> {
        let words = ["sh", "-c", DROP_UNSET_SCRIPT, "sh"].map(str::to_owned);
        if self.runtime == ContainerRuntime::Docker { words.into() } else { Vec::new() }
    }

    /// The `exec` arguments that precede a load command, which has `variables` and perhaps a password.
    pub(crate) fn load_argv(&self, variables: impl Iterator<Item = String>) -> Vec<String> {
        self.exec_argv(variables.chain(PASSWORD_VARIABLES.map(str::to_owned)))
    }
}

/// A database's container as found at backup time.
#[derive(Clone, Debug)]
pub struct DatabaseContainer {
    pub exec: ContainerExec,
    pub container: Container,
}

impl DatabaseContainer {
    /// Records the container in `dump`, and converts the recorded path of its file to the host path, where a load
    /// writes it.
    pub fn record_in(&self, dump: &mut Attachment) {
        dump.details.extend(
            self.exec.dump_details(&self.container).into_iter().map(|(name, value)| (name.to_owned(), value)),
        );
        let host_path =
            dump.details.remove("path").and_then(|path| self.container.host_path(&PathBuf::from(path)));
        dump.details.extend(host_path.map(|path| ("path".to_owned(), path.to_string_lossy().into_owned())));
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::{Command, Stdio};

    use super::*;
    use crate::action::checksums::DataFormat;
    use crate::action::{CommandLine, StdoutHandling};

    #[test]
    fn a_compared_command_leaves_no_input_unread_unless_it_fails() {
        for (program, is_read, status) in [("true", true, 0), ("false", false, 1)] {
            let container =
                Some(ContainerExec { runtime: ContainerRuntime::Podman, name: "db".into(), account: None });
            let command = CommandLine {
                container,
                stdout: StdoutHandling::Loaded(DataFormat::Postgres),
                ..CommandLine::new([program])
            };
            let mut words =
                command.to_host_command().unwrap().argv.into_iter().skip_while(|word| word != "db").skip(1);
            let mut child =
                Command::new(words.next().unwrap()).args(words).stdin(Stdio::piped()).spawn().unwrap();
            let written = child.stdin.take().unwrap().write_all(&vec![0; 2 << 20]);
            assert_eq!((written.is_ok(), child.wait().unwrap().code()), (is_read, Some(status)));
        }
    }
}
