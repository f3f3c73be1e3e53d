//! Installs the archiver's files beside a server's data directory, without breaking a working setup.
//!
//! Everything runs as the directory's owner, who could otherwise redirect root with a symlink, and inside the server's
//! container if it has one. Root only creates the private directory, if the owner may not. New files are tested in a
//! staging directory before they replace the old ones.

use std::ffi::OsStr;
use std::io::Read;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::attachment::ContributeError;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::owner::AccountIds;
use engine::sys::process;
use engine::text::escape;
use machine::container::exec::ContainerExec;
use machine::script;

use crate::client::DumpSource;
use crate::cluster::archiver::{ArchiverLocation, DIRECTORY, FORWARD_SCRIPT, private_directory};

/// In the private directory: the staged files, and the files that they replaced.
const STAGING_DIR: &str = "new";
const PREVIOUS_DIR: &str = "old";

const WRITE: &str = script!("installer/write.sh");

/// Moves the files of `$1` into `$2`, one rename each, and keeps those that were there in `$3`.
const INSTALL: &str = script!("installer/install.sh");

/// Gives the directory `$1`, which is new or this account's, to the account `$2`.
const GRANT: &str = script!("installer/grant.sh");

/// Copies an archiver from the data directory's `$1` to `$2`, unless an earlier attempt has.
const COPY: &str = script!("installer/copy.sh");

/// Leaves only the path `$2`, the host `$3` and the script `$4` in the data directory's `$1`.
const LINK: &str = script!("installer/link.sh");

pub struct ArchiverInstaller<'a> {
    source: &'a DumpSource,
    /// The data directory and the private directory, as the server sees them.
    directory: PathBuf,
    pub private_dir: PathBuf,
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
        Ok(Self {
            source,
            private_dir: private_directory(&directory),
            directory,
            owner: AccountIds { uid, gid },
        })
    }

    fn run_script(&self, script: &str, args: &[&OsStr]) -> Result<Vec<u8>, ContributeError> {
        self.run_as(self.owner, script, args, ChildInput::Nothing)
    }

    fn run_as(
        &self,
        AccountIds { uid, gid }: AccountIds,
        script: &str,
        args: &[&OsStr],
        input: ChildInput<'_>,
    ) -> Result<Vec<u8>, ContributeError> {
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

    /// Reads a file of the server, if it exists. A relative path begins at the data directory.
    pub fn read(&self, path: &Path) -> Option<Vec<u8>> {
        self.run_script(r#"cat -- "$1""#, &[path.as_ref()]).ok()
    }

    pub fn location(&self) -> ArchiverLocation {
        ArchiverLocation::find(|path| self.read(path))
    }

    pub fn staging_dir(&self) -> PathBuf {
        self.private_dir.join(STAGING_DIR)
    }

    /// Makes the private directory one that only the server's account can enter.
    pub fn create_private_dir(&self) -> Result<(), ContributeError> {
        let dir = self.private_dir.as_os_str();
        let create = || self.run_script(r#"mkdir -p -- "$1"; chmod 700 "$1""#, &[dir]).map(drop);
        let owner = format!("{}:{}", self.owner.uid, self.owner.gid);
        let may_be_root = self.source.spec.server.container.is_some() || process::is_root();
        let created = match create() {
            Err(_) if may_be_root => self
                .run_as(AccountIds { uid: 0, gid: 0 }, GRANT, &[dir, owner.as_ref()], ChildInput::Nothing)
                .and_then(|_| create()),
            created => created,
        };
        created.map_err(|error| ContributeError(format!("cannot create {}: {error}", escape::path(dir))))
    }

    /// Writes one of the new files.
    pub fn write(
        &self,
        name: &str,
        mut contents: impl Read + Send,
        is_program: bool,
    ) -> Result<(), ContributeError> {
        let (path, mode) = (self.staging_dir().join(name), if is_program { "700" } else { "600" });
        self.run_as(self.owner, WRITE, &[path.as_ref(), mode.as_ref()], ChildInput::Stream(&mut contents))
            .map(drop)
    }

    /// Runs the staged archive command as the server would, but without a WAL file.
    pub fn test_staged(&self) -> Result<(), ContributeError> {
        self.run_script(r#"exec sh "$1/push" --check"#, &[self.staging_dir().as_ref()]).map(drop)
    }

    /// Puts the staged files to use. Their key signs for `key_host`.
    pub fn install(&self, key_host: &str) -> Result<(), ContributeError> {
        self.exchange(STAGING_DIR, PREVIOUS_DIR)?;
        self.link(key_host)
    }

    /// Moves an archiver that is [`ArchiverLocation::Exposed`] into the private directory, as it is.
    pub fn move_out(&self, key_host: &str) -> Result<(), ContributeError> {
        self.run_script(COPY, &[DIRECTORY.as_ref(), self.private_dir.as_ref()])?;
        self.link(key_host)
    }

    fn link(&self, key_host: &str) -> Result<(), ContributeError> {
        let args: [&OsStr; 4] =
            [DIRECTORY.as_ref(), self.private_dir.as_ref(), key_host.as_ref(), FORWARD_SCRIPT.as_ref()];
        self.run_script(LINK, &args).map(drop)
    }

    fn exchange(&self, from: &str, aside: &str) -> Result<(), ContributeError> {
        let [from, aside] = [from, aside].map(|name| self.private_dir.join(name));
        self.run_script(INSTALL, &[from.as_ref(), self.private_dir.as_ref(), aside.as_ref()]).map(drop)
    }

    /// Restores the files that `install` has replaced.
    pub fn revert(&self) -> Result<(), ContributeError> {
        self.exchange(PREVIOUS_DIR, STAGING_DIR)
    }

    /// Deletes the files that `install` has replaced.
    pub fn confirm(&self) -> Result<(), ContributeError> {
        self.run_script(r#"rm -rf -- "$1""#, &[self.private_dir.join(PREVIOUS_DIR).as_ref()]).map(drop)
    }
}
