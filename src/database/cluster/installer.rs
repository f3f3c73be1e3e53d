//! Installs the archiver's files in a server's data directory, without breaking a working setup.
//!
//! Everything runs as the directory's owner, who could otherwise redirect root with a symlink, and inside the server's
//! container if it has one. New files are tested in a staging directory before they replace the old ones.

use std::io::Read;
use std::path::PathBuf;

use engine::repo::snapshot::attachment::ContributeError;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::owner::AccountIds;
use engine::sys::process;
use machine::container::exec::ContainerExec;
use machine::script;

use crate::client::DumpSource;
use crate::cluster::archiver::DIRECTORY;

/// The directories for the staged files and for the files that they replaced. Base backups leave both out.
pub const STAGING_DIR: &str = "pgsql_tmp.lifeboat-new";
const PREVIOUS_DIR: &str = "pgsql_tmp.lifeboat-old";

const WRITE: &str = script!("installer/write.sh");

/// Moves the files of `$1` into `$2`, one rename each, and keeps those that were there in `$3`.
const INSTALL: &str = script!("installer/install.sh");

pub struct ArchiverInstaller<'a> {
    source: &'a DumpSource,
    /// The path as the server sees it.
    directory: PathBuf,
    pub owner: AccountIds,
}

impl<'a> ArchiverInstaller<'a> {
    pub fn open(source: &'a DumpSource, directory: PathBuf) -> Result<Self, ContributeError> {
        let mut invocation = Invocation::new("ls", ["-dnL", "--"]).without_secrets();
        // The directory's group may differ from the server's.
        invocation.arguments.push(directory.join("postmaster.pid").into());
        let output = source.output_of(invocation, "")?;
        let mut numbers = output.split_whitespace().skip(2).map(|number| number.parse().ok());
        let ids = numbers.next().flatten().zip(numbers.next().flatten());
        let (uid, gid) =
            ids.ok_or_else(|| ContributeError(format!("unexpected output from ls: {output:?}")))?;
        Ok(Self { source, directory, owner: AccountIds { uid, gid } })
    }

    fn run_script(
        &self,
        script: &str,
        args: &[&str],
        input: ChildInput<'_>,
    ) -> Result<Vec<u8>, ContributeError> {
        let AccountIds { uid, gid } = self.owner;
        let script = format!("set -e; umask 077; cd -- \"$0\"\n{script}");
        let mut invocation = Invocation::new("/bin/sh", ["-c", &script]).without_secrets();
        invocation
            .arguments
            .extend([self.directory.clone().into()].into_iter().chain(args.iter().map(Into::into)));
        if let Some(container) = &self.source.spec.server.container {
            invocation = ContainerExec { account: Some(format!("{uid}:{gid}")), ..container.exec.clone() }
                .invocation(invocation);
        } else {
            invocation = invocation.with_env("PATH", "/usr/bin:/bin");
            (invocation.user, invocation.clean_environment) =
                ((uid != process::uid_and_gid().0).then_some((uid, gid)), true);
            invocation.environment.directory = Some("/".into());
        }
        let finished = invocation.run(input, Some(&self.source.interrupt));
        match finished.map_err(|error| ContributeError(format!("{error}: {}", error.source)))? {
            finished if finished.is_success() => Ok(finished.stdout),
            finished => Err(ContributeError(format!("sh {}", finished.describe()))),
        }
    }

    /// Reads the file `name` in `directory`, if it exists.
    pub fn read(&self, directory: &str, name: &str) -> Option<Vec<u8>> {
        self.run_script(r#"cat -- "$1""#, &[&format!("{directory}/{name}")], ChildInput::Nothing).ok()
    }

    /// Writes one of the new files.
    pub fn write(
        &self,
        name: &str,
        mut contents: impl Read + Send,
        is_program: bool,
    ) -> Result<(), ContributeError> {
        let (path, mode) = (format!("{STAGING_DIR}/{name}"), if is_program { "700" } else { "600" });
        self.run_script(WRITE, &[&path, mode], ChildInput::Stream(&mut contents)).map(drop)
    }

    /// Runs the staged archive command as the server would, but without a WAL file.
    pub fn test_staged(&self) -> Result<(), ContributeError> {
        self.run_script(r#"exec sh "$1/push" --check"#, &[STAGING_DIR], ChildInput::Nothing).map(drop)
    }

    pub fn install(&self) -> Result<(), ContributeError> {
        self.run_script(INSTALL, &[STAGING_DIR, DIRECTORY, PREVIOUS_DIR], ChildInput::Nothing).map(drop)
    }

    /// Restores the files that `install` has replaced.
    pub fn revert(&self) -> Result<(), ContributeError> {
        self.run_script(INSTALL, &[PREVIOUS_DIR, DIRECTORY, STAGING_DIR], ChildInput::Nothing).map(drop)
    }

    /// Deletes the files that `install` has replaced.
    pub fn confirm(&self) -> Result<(), ContributeError> {
        self.run_script(r#"rm -rf -- "$1""#, &[PREVIOUS_DIR], ChildInput::Nothing).map(drop)
    }
}
