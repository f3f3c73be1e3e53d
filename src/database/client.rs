//! Runs the databases' own programs.
//!
//! A password is passed in the variable that the database's own library reads, never in an argument, which
//! every user of the machine can see. On Linux, only the same user and root can read a process's variables.
//! Lifeboat's own secrets are not passed on.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{AttachedFile, ContributeError, Sink};
use engine::sys::command::{Input, Invocation};
use engine::sys::dialogue::Dialogue;
use engine::sys::error::SysError;

use crate::spec::{DatabaseSpec, Server};

/// Time limit for a program that only reports its version or similar.
const VERSION_LIMIT: Duration = Duration::from_secs(20);
/// Time limit for a query to the server.
const QUESTION_LIMIT: Duration = Duration::from_secs(300);
const ANSWER_MAX_BYTES: usize = 16 << 20;

/// An error that names the failed operation.
pub fn fault(what: impl AsRef<str>) -> impl Fn(io::Error) -> ContributeError {
    move |error| ContributeError(format!("{}: {error}", what.as_ref()))
}

impl Server {
    pub fn invocation<A: Into<OsString>>(
        &self,
        program: &str,
        arguments: impl IntoIterator<Item = A>,
    ) -> Invocation {
        let program = match &self.bin_dir {
            Some(dir) if !program.contains('/') => dir.join(program).into_os_string(),
            _ => program.into(),
        };
        let mut invocation = Invocation::new(program, arguments).variable("LC_ALL", "C").without_secrets();
        if let Some((name, account)) = &self.run_as {
            invocation.user = Some((account.uid, account.gid));
            invocation = invocation.variable("HOME", &account.home).variable("USER", name);
            // The account may not be able to enter the current directory.
            invocation.environment.directory = Some("/".into());
        }
        invocation
    }

    /// `invocation` as it is run: in the server's container, if it has one.
    pub fn placed(&self, invocation: Invocation) -> Invocation {
        match &self.container {
            Some(found) => found.inside.invocation(invocation),
            None => invocation,
        }
    }
}

/// A database to dump with its own programs.
pub struct Source {
    pub spec: DatabaseSpec,
    pub interrupt: Interrupt,
}

impl Source {
    /// Runs a program and returns its output; fails if the program does.
    pub fn ask(&self, mut invocation: Invocation, input: &str) -> Result<String, ContributeError> {
        let program = Path::new(&invocation.program).display().to_string();
        invocation.output_max_bytes = Some(ANSWER_MAX_BYTES);
        invocation.time_limit = invocation.time_limit.or(Some(QUESTION_LIMIT));
        let input = if input.is_empty() { Input::Nothing } else { Input::Bytes(input.as_bytes()) };
        let finished =
            self.spec.server.placed(invocation).run(input, Some(&self.interrupt)).map_err(not_started)?;
        if finished.is_success() {
            Ok(finished.text())
        } else {
            Err(ContributeError(format!("{program} {}", finished.describe())))
        }
    }

    /// The version of a program: the first line of `--version`.
    pub fn version_of(&self, program: &str) -> Result<String, ContributeError> {
        let invocation = self.spec.server.invocation(program, ["--version"]).within(VERSION_LIMIT);
        let text = self.ask(invocation, "")?;
        Ok(text.lines().next().unwrap_or_default().trim().to_owned())
    }

    /// The first of `programs` that can be run, with its version.
    pub fn first_of<'p>(&self, programs: &[&'p str]) -> Result<(&'p str, String), ContributeError> {
        let mut first = None;
        for program in programs {
            match self.version_of(program) {
                Ok(version) => return Ok((program, version)),
                Err(error) => {
                    first.get_or_insert(error);
                }
            }
        }
        Err(first.unwrap_or_else(|| ContributeError("no program is given".into())))
    }

    /// Starts a program, subject to the dump's time limit.
    pub fn start(&self, mut invocation: Invocation) -> Result<Dialogue, ContributeError> {
        invocation.time_limit = self.spec.time_limit;
        Dialogue::start(&self.spec.server.placed(invocation), &self.interrupt).map_err(not_started)
    }

    /// Starts a program with its standard input closed.
    pub fn listen(&self, invocation: Invocation) -> Result<Dialogue, ContributeError> {
        let mut dialogue = self.start(invocation)?;
        dialogue.hang_up();
        Ok(dialogue)
    }

    /// Streams the output of `invocation` into `sink`; fails if the program does.
    pub fn stream(
        &self,
        invocation: Invocation,
        file: AttachedFile,
        sink: &mut dyn Sink,
    ) -> Result<u64, ContributeError> {
        let mut output = self.listen(invocation)?;
        let name = if file.subject.is_empty() { file.path.clone() } else { file.subject.clone() };
        sink.put(file, &mut output).map_err(fault(name))
    }
}

fn not_started(error: SysError) -> ContributeError {
    ContributeError(format!("{error}: {}", error.source))
}

/// An attachment's file, before its length is known.
pub fn file(path: impl Into<String>, role: &str, subject: &str) -> AttachedFile {
    AttachedFile { path: path.into(), bytes: 0, role: role.into(), subject: subject.into() }
}
