//! Installs the archiver's files in a server's data directory, without breaking a working setup.
//!
//! Everything runs as the directory's owner, who could otherwise redirect root with a symlink, and inside the server's
//! container if it has one. New files are tested in a staging directory before they replace the old ones.

use std::io::Read;
use std::path::PathBuf;

use engine::repo::snapshot::attachment::ContributeError;
use engine::sys::command::{Input, Invocation};
use engine::sys::owner::Owner;
use engine::sys::process;
use machine::container::inside::Inside;
use machine::script;

use crate::client::Source;
use crate::cluster::archiver::DIRECTORY;

/// The directories for the staged files and for the files that they replaced. Base backups leave both out.
pub const NEW: &str = "pgsql_tmp.lifeboat-new";
const OLD: &str = "pgsql_tmp.lifeboat-old";

const WRITE: &str = script!("home/write.sh");

/// Moves the files of `$1` into `$2`, one rename each, and keeps those that were there in `$3`.
const INSTALL: &str = script!("home/install.sh");

pub struct Home<'a> {
    source: &'a Source,
    /// As the server sees it.
    directory: PathBuf,
    pub owner: Owner,
}

impl<'a> Home<'a> {
    pub fn open(source: &'a Source, directory: PathBuf) -> Result<Self, ContributeError> {
        let mut invocation = Invocation::new("ls", ["-dnL", "--"]).without_secrets();
        // The directory may have another group than the server.
        invocation.arguments.push(directory.join("postmaster.pid").into());
        let answer = source.ask(invocation, "")?;
        let mut numbers = answer.split_whitespace().skip(2).map(|number| number.parse().ok());
        let ids = numbers.next().flatten().zip(numbers.next().flatten());
        let (uid, gid) =
            ids.ok_or_else(|| ContributeError(format!("unexpected answer from ls: {answer:?}")))?;
        Ok(Self { source, directory, owner: Owner { uid, gid } })
    }

    fn shell(&self, script: &str, words: &[&str], input: Input<'_>) -> Result<Vec<u8>, ContributeError> {
        let Owner { uid, gid } = self.owner;
        let script = format!("set -e; umask 077; cd -- \"$0\"\n{script}");
        let mut invocation = Invocation::new("/bin/sh", ["-c", &script]).without_secrets();
        invocation
            .arguments
            .extend([self.directory.clone().into()].into_iter().chain(words.iter().map(Into::into)));
        if let Some(found) = &self.source.spec.server.container {
            invocation = Inside { account: Some(format!("{uid}:{gid}")), ..found.inside.clone() }
                .invocation(invocation);
        } else {
            invocation = invocation.variable("PATH", "/usr/bin:/bin");
            (invocation.user, invocation.clean_environment) =
                ((uid != process::own_ids().0).then_some((uid, gid)), true);
            invocation.environment.directory = Some("/".into());
        }
        let finished = invocation.run(input, Some(&self.source.interrupt));
        match finished.map_err(|error| ContributeError(format!("{error}: {}", error.source)))? {
            finished if finished.is_success() => Ok(finished.stdout),
            finished => Err(ContributeError(format!("sh {}", finished.describe()))),
        }
    }

    /// The file `name` in `directory`, if it is there.
    pub fn read(&self, directory: &str, name: &str) -> Option<Vec<u8>> {
        self.shell(r#"cat -- "$1""#, &[&format!("{directory}/{name}")], Input::Nothing).ok()
    }

    /// Writes one of the new files.
    pub fn write(
        &self,
        name: &str,
        mut contents: impl Read + Send,
        is_program: bool,
    ) -> Result<(), ContributeError> {
        let (path, mode) = (format!("{NEW}/{name}"), if is_program { "700" } else { "600" });
        self.shell(WRITE, &[&path, mode], Input::Stream(&mut contents)).map(drop)
    }

    /// Runs the new command as the server would, without a file.
    pub fn try_new(&self) -> Result<(), ContributeError> {
        self.shell(r#"exec sh "$1/push" --check"#, &[NEW], Input::Nothing).map(drop)
    }

    pub fn install(&self) -> Result<(), ContributeError> {
        self.shell(INSTALL, &[NEW, DIRECTORY, OLD], Input::Nothing).map(drop)
    }

    /// Puts back the files that `install` has replaced.
    pub fn revert(&self) -> Result<(), ContributeError> {
        self.shell(INSTALL, &[OLD, DIRECTORY, NEW], Input::Nothing).map(drop)
    }

    /// Deletes the files that `install` has replaced.
    pub fn confirm(&self) -> Result<(), ContributeError> {
        self.shell(r#"rm -rf -- "$1""#, &[OLD], Input::Nothing).map(drop)
    }
}
