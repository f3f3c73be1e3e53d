//! Runs PostgreSQL's programs on a cluster that is being recovered, as its account.
//!
//! That account may be unable to reach the directory, as below root's home or in a sandbox. Root then opens the
//! directory for it, and the programs get there through `/proc/self/fd`.

use std::path::{Path, PathBuf};

use engine::base::error_kind::{ErrorKind, chain};
use engine::sys::child_session::ChildSession;
use engine::sys::command::{ChildInput, Invocation, KillReason};
use engine::sys::meta::owners::{OwnerCache, account};
use engine::sys::owner::AccountIds;
use engine::sys::process;
use machine::action::CommandLine;
use machine::action::recovery::{ClusterRecovery, ClusterRole};
use machine::action::task::FailureCause;
use machine::container::ContainerRuntime;
use machine::script;

use crate::cluster::recover::RecoveryContext;
use crate::error::LoadError;
use crate::manifest::layout::ClusterLayout;
use crate::throwaway::image::ServerImage;

const DIR_FD_PATH: &str = "/proc/self/fd/5";
const AS_OWNER: &str = script!("server/as_owner.sh");

/// Prints the first directory, among the arguments and in `PATH`, with the server of the major version `$1`.
const FIND_SERVER: &str = script!("server/find.sh");

/// Runs a server in `$1` until it is ready, or ends by itself; also if we are killed. Its descriptors 3 and 4 are pipes
/// to this process.
const SERVE: &str = script!("server/serve.sh");

/// Maximum number of server log lines quoted in a message.
const QUOTED_LINES_MAX: usize = 12;

pub(crate) struct RecoveryServer<'a> {
    context: &'a RecoveryContext<'a>,
    recovery: &'a ClusterRecovery,
    pub major: u32,
    pub owner: AccountIds,
    /// The owner's name, if this is root's process and the owner has one.
    pub account: Option<String>,
    /// The image of the original's container, if this machine has it.
    pub image: Option<ServerImage>,
    /// The directory of the server's programs, once it is found.
    pub bin_dir: Option<String>,
}

/// How a server's run has ended.
pub(crate) struct ServerRun {
    pub was_ready: bool,
    pub exited_cleanly: bool,
    pub log: String,
}

impl ServerRun {
    /// The end of the log, without the lines that every start has.
    pub(crate) fn log_excerpt(&self) -> String {
        let is_routine =
            |line: &&str| ["starting PostgreSQL", "listening on"].iter().any(|usual| line.contains(usual));
        let lines: Vec<&str> = self.log.lines().filter(|line| !is_routine(line)).collect();
        lines[lines.len().saturating_sub(QUOTED_LINES_MAX)..].join("\n")
    }
}

impl<'a> RecoveryServer<'a> {
    /// Chooses the account that will own the cluster. No server runs as root.
    pub(crate) fn choose(
        recovery: &'a ClusterRecovery,
        layout: &ClusterLayout,
        context: &'a RecoveryContext<'a>,
    ) -> Result<Self, LoadError> {
        let version = context.dump.version.as_deref().unwrap_or_default();
        let major =
            version.split(|c: char| !c.is_ascii_digit()).next().and_then(|it| it.parse().ok()).unwrap_or(0);
        let image = layout.owner.and_then(|_| ServerImage::of(context.dump));
        let is_non_root_account = |name: &&str| account(name).is_some_and(|found| found.uid != 0);
        let requested_account =
            recovery.account.as_deref().filter(|name| account(name).is_none_or(|found| found.uid != 0));
        let default_account =
            || layout.account.as_deref().into_iter().chain(["postgres"]).find(is_non_root_account);
        let (uid, gid) = process::uid_and_gid();
        let owner = match (requested_account.or_else(default_account), layout.owner) {
            _ if !process::is_root() => AccountIds { uid, gid },
            (_, Some(owner))
                if layout.mounts.is_some()
                    && (image.is_some() || requested_account.is_none() && default_account().is_none()) =>
            {
                owner
            }
            (Some(name), _) => account(name)
                .map(|found| AccountIds { uid: found.uid, gid: found.gid })
                .ok_or_else(|| unknown_account_error(name))?,
            (None, _) if recovery.replay.is_none() => AccountIds { uid, gid },
            (None, _) => return Err(unknown_account_error("postgres")),
        };
        let account = OwnerCache::new()
            .user_name(owner.uid)
            .filter(|_| process::is_root())
            .map(|name| name.to_string());
        Ok(Self { context, recovery, major, owner, account, image, bin_dir: None })
    }

    /// Finds the server of the cluster's major version.
    pub(crate) fn find_programs(&mut self) -> Result<&str, LoadError> {
        if self.bin_dir.is_none() {
            let major = self.major.to_string();
            let default_dirs =
                [format!("/usr/lib/postgresql/{major}/bin"), format!("/usr/pgsql-{major}/bin")];
            let candidate_dirs = self
                .recovery
                .programs
                .iter()
                .chain(self.context.dump.details.get("bin_dir"))
                .chain(&default_dirs);
            let args: Vec<String> = [major.clone()].into_iter().chain(candidate_dirs.cloned()).collect();
            let command = self.in_image(script(FIND_SERVER, args), &[]);
            let output =
                self.run_checked(&(self.context.prepare_command)(&command)?, &command, ChildInput::Nothing)?;
            self.bin_dir = output.lines().next().map(str::to_owned);
        }
        self.bin_dir.as_deref().ok_or_else(|| {
            let image =
                self.context.dump.details.get("image").map(|image| format!("pull the image {image}, "));
            let (major, image) = (self.major, image.unwrap_or_default());
            let text = format!(
                "the PostgreSQL {major} server is required: {image}install it, or specify its directory"
            );
            LoadError::failed(text).with_cause(FailureCause::NotInstalled)
        })
    }

    /// Wraps `command` to run in a container of the image, if there is one, with `dirs` mounted at the same paths.
    fn in_image(&self, command: CommandLine, dirs: &[PathBuf]) -> CommandLine {
        let Some(ServerImage { runtime, name }) = &self.image else { return command };
        let base_args =
            [runtime.program(), "run", "--rm", "-i", "--pull=never", "--network=none", "--no-healthcheck"];
        let mut args: Vec<String> = base_args.map(String::from).into();
        args.extend(["--security-opt=label=disable", "--env=LC_ALL=C", "--entrypoint=sh"].map(String::from));
        args.push(format!("--user={}:{}", self.owner.uid, self.owner.gid));
        args.extend(
            (*runtime == ContainerRuntime::Podman && !process::is_root())
                .then(|| "--userns=keep-id".to_owned()),
        );
        args.extend(dirs.iter().map(|dir| format!("--volume={0}:{0}", dir.display())));
        args.push(name.clone());
        args.extend(command.argv.into_iter().skip(1));
        CommandLine { unconfined: true, ..CommandLine::new(args) }
    }

    fn needs_dir_fd(&self, dir: &Path) -> bool {
        let has_direct_access = self.recovery.purpose != ClusterRole::Throwaway
            && self.account.is_some()
            && self.owner.can_access(dir);
        process::is_root() && self.owner.uid != 0 && !has_direct_access
    }

    /// The path by which a server accesses `dir`.
    pub(crate) fn access_path(&self, dir: &Path) -> String {
        if self.image.is_none() && self.needs_dir_fd(dir) {
            DIR_FD_PATH.to_owned()
        } else {
            dir.display().to_string()
        }
    }

    /// Wraps `command` to run as the owner, on this machine.
    fn as_owner(&self, command: CommandLine, dir: &Path) -> CommandLine {
        // Only `setpriv` gives the account its supplementary groups, such as the one that may read the TLS key.
        let has_groups =
            self.account.is_some() && self.owner.uid != 0 && Path::new("/usr/bin/setpriv").exists();
        if !self.needs_dir_fd(dir) && !has_groups {
            return CommandLine { user: self.account.clone().filter(|_| self.owner.uid != 0), ..command };
        }
        let groups = if has_groups { "--init-groups" } else { "--clear-groups" };
        let owner_args = [
            dir.display().to_string(),
            self.owner.uid.to_string(),
            self.owner.gid.to_string(),
            groups.into(),
        ];
        script(AS_OWNER, owner_args.into_iter().chain(command.argv))
    }

    fn wrap_command(&self, command: CommandLine, dirs: &[PathBuf]) -> CommandLine {
        if self.image.is_some() { self.in_image(command, dirs) } else { self.as_owner(command, &dirs[0]) }
    }

    fn run_checked(
        &self,
        invocation: &Invocation,
        command: &CommandLine,
        input: ChildInput<'_>,
    ) -> Result<String, LoadError> {
        let finished = invocation.run(input, Some(self.context.browse.interrupt))?;
        let kind = if finished.kill_reason == Some(KillReason::Interrupted) {
            ErrorKind::Interrupted
        } else {
            ErrorKind::Failed
        };
        if finished.is_success() {
            Ok(finished.text())
        } else {
            Err(LoadError::new(kind, command.failure_message(&finished)))
        }
    }

    /// Unpacks the tar `input` into `dir`.
    pub(crate) fn unpack(&self, dir: &Path, input: ChildInput<'_>) -> Result<(), LoadError> {
        let path = if self.needs_dir_fd(dir) { DIR_FD_PATH.to_owned() } else { dir.display().to_string() };
        let command = self.as_owner(script(r#"exec tar --extract --file=- --directory "$1""#, [path]), dir);
        self.run_checked(&(self.context.prepare_command)(&command)?, &command, input).map(drop)
    }

    /// Compares the files in `dir` with their `backup_manifest`.
    pub(crate) fn verify(&mut self, dir: &Path) -> Result<(), LoadError> {
        let program = format!("{}/pg_verifybackup", self.find_programs()?);
        let command = self.wrap_command(
            script(r#"cd / && exec "$1" --quiet "$2""#, [program, self.access_path(dir)]),
            &[dir.to_owned()],
        );
        self.run_checked(&(self.context.prepare_command)(&command)?, &command, ChildInput::Nothing).map(drop)
    }

    /// Runs a server on the data directory `dirs[0]` with `options`, until it is ready or has ended. Its
    /// `restore_command` may ask us for a file, and exits with the status that `provide_wal` gives.
    pub(crate) fn run(
        &mut self,
        dirs: &[PathBuf],
        options: &[(String, String)],
        provide_wal: &mut dyn FnMut(&str) -> Result<u8, LoadError>,
    ) -> Result<ServerRun, LoadError> {
        let (program, data) = (format!("{}/postgres", self.find_programs()?), self.access_path(&dirs[0]));
        let options = options.iter().map(|(name, value)| format!("--{name}={value}"));
        let args = [data.clone(), program, "-D".into(), data].into_iter().chain(options);
        let command = self.wrap_command(script(SERVE, args), dirs);
        let interrupt = self.context.browse.interrupt;
        let mut session = ChildSession::start(&(self.context.prepare_command)(&command)?, interrupt)?;
        let session_error = |error: std::io::Error| {
            let kind = if interrupt.is_set() { ErrorKind::Interrupted } else { ErrorKind::Failed };
            LoadError::new(kind, chain(&error))
        };
        let (mut was_ready, mut failure) = (false, None);
        loop {
            let line = session.next_line().map_err(session_error)?;
            if let Some(status) = line.strip_prefix("ended ") {
                session.close_stdin();
                std::io::copy(&mut session, &mut std::io::sink()).map_err(session_error)?;
                return failure.map_or(
                    Ok(ServerRun { was_ready, exited_cleanly: status == "0", log: session.stderr_tail() }),
                    Err,
                );
            }
            if line == "ready" {
                was_ready = true;
                continue;
            }
            // After a failure the server is told to give up, so that it has ended before its files are removed.
            let status = if failure.is_some() { Ok(FATAL_STATUS) } else { provide_wal(&line) };
            let status = status.unwrap_or_else(|error| {
                failure = Some(error);
                FATAL_STATUS
            });
            session.send(&format!("{status}\n")).map_err(session_error)?;
        }
    }
}

/// The `restore_command` for [`RecoveryServer::run`].
pub(crate) const RESTORE_COMMAND: &str = "echo %f >&4 && read -r status <&3 && exit $status; exit 200";
/// Exit statuses of that command: the first aborts the recovery, the second makes the server look in `pg_wal`.
pub(crate) const FATAL_STATUS: u8 = 200;
pub(crate) const NOT_ARCHIVED_STATUS: u8 = 1;

fn script(text: &str, args: impl IntoIterator<Item = String>) -> CommandLine {
    CommandLine::new(["sh", "-c", text, "sh"].map(String::from).into_iter().chain(args))
        .with_env("LC_ALL", "C")
}

fn unknown_account_error(name: &str) -> LoadError {
    LoadError::usage(format!(
        "there is no account {name:?} on this machine; specify the server's account with --run-as"
    ))
    .with_cause(FailureCause::NotInstalled)
}
