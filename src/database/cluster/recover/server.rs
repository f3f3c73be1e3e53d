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
const FIND: &str = script!("server/find.sh");

/// Runs a server in `$1` until it is ready, or ends by itself; also if we are killed. Its descriptors 3 and 4 are pipes
/// to this process.
const SERVE: &str = script!("server/serve.sh");

/// Maximum number of server log lines quoted in a message.
const QUOTED_MAX: usize = 12;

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
    pub programs: Option<String>,
}

/// How a server's run has ended.
pub(crate) struct ServerRun {
    pub was_ready: bool,
    pub is_clean: bool,
    pub log: String,
}

impl ServerRun {
    /// The end of the log, without the lines that every start has.
    pub(crate) fn log_excerpt(&self) -> String {
        let is_usual =
            |line: &&str| ["starting PostgreSQL", "listening on"].iter().any(|usual| line.contains(usual));
        let lines: Vec<&str> = self.log.lines().filter(|line| !is_usual(line)).collect();
        lines[lines.len().saturating_sub(QUOTED_MAX)..].join("\n")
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
        let is_there = |name: &&str| account(name).is_some_and(|found| found.uid != 0);
        let named =
            recovery.account.as_deref().filter(|name| account(name).is_none_or(|found| found.uid != 0));
        let usual = || layout.account.as_deref().into_iter().chain(["postgres"]).find(is_there);
        let (uid, gid) = process::own_ids();
        let owner = match (named.or_else(usual), layout.owner) {
            _ if !process::is_root() => AccountIds { uid, gid },
            (_, Some(owner))
                if layout.mounts.is_some() && (image.is_some() || named.is_none() && usual().is_none()) =>
            {
                owner
            }
            (Some(name), _) => account(name)
                .map(|found| AccountIds { uid: found.uid, gid: found.gid })
                .ok_or_else(|| no_account(name))?,
            (None, _) if recovery.replay.is_none() => AccountIds { uid, gid },
            (None, _) => return Err(no_account("postgres")),
        };
        let account = OwnerCache::new()
            .user_name(owner.uid)
            .filter(|_| process::is_root())
            .map(|name| name.to_string());
        Ok(Self { context, recovery, major, owner, account, image, programs: None })
    }

    /// Finds the server of the cluster's major version.
    pub(crate) fn find_programs(&mut self) -> Result<&str, LoadError> {
        if self.programs.is_none() {
            let major = self.major.to_string();
            let usual = [format!("/usr/lib/postgresql/{major}/bin"), format!("/usr/pgsql-{major}/bin")];
            let named =
                self.recovery.programs.iter().chain(self.context.dump.details.get("bin_dir")).chain(&usual);
            let words: Vec<String> = [major.clone()].into_iter().chain(named.cloned()).collect();
            let command = self.in_image(script(FIND, words), &[]);
            let found =
                self.run_checked(&(self.context.prepare)(&command)?, &command, ChildInput::Nothing)?;
            self.programs = found.lines().next().map(str::to_owned);
        }
        self.programs.as_deref().ok_or_else(|| {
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
        let fixed =
            [runtime.program(), "run", "--rm", "-i", "--pull=never", "--network=none", "--no-healthcheck"];
        let mut words: Vec<String> = fixed.map(String::from).into();
        words.extend(["--security-opt=label=disable", "--env=LC_ALL=C", "--entrypoint=sh"].map(String::from));
        words.push(format!("--user={}:{}", self.owner.uid, self.owner.gid));
        words.extend(
            (*runtime == ContainerRuntime::Podman && !process::is_root())
                .then(|| "--userns=keep-id".to_owned()),
        );
        words.extend(dirs.iter().map(|dir| format!("--volume={0}:{0}", dir.display())));
        words.push(name.clone());
        words.extend(command.argv.into_iter().skip(1));
        CommandLine { unconfined: true, ..CommandLine::new(words) }
    }

    fn needs_dir_fd(&self, dir: &Path) -> bool {
        let is_plain = self.recovery.purpose != ClusterRole::Throwaway
            && self.account.is_some()
            && self.owner.can_access(dir);
        process::is_root() && self.owner.uid != 0 && !is_plain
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
        let own = [
            dir.display().to_string(),
            self.owner.uid.to_string(),
            self.owner.gid.to_string(),
            groups.into(),
        ];
        script(AS_OWNER, own.into_iter().chain(command.argv))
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
        let finished = invocation.run(input, Some(self.context.reading.interrupt))?;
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
        self.run_checked(&(self.context.prepare)(&command)?, &command, input).map(drop)
    }

    /// Compares the files in `dir` with their `backup_manifest`.
    pub(crate) fn verify(&mut self, dir: &Path) -> Result<(), LoadError> {
        let program = format!("{}/pg_verifybackup", self.find_programs()?);
        let command = self.wrap_command(
            script(r#"cd / && exec "$1" --quiet "$2""#, [program, self.access_path(dir)]),
            &[dir.to_owned()],
        );
        self.run_checked(&(self.context.prepare)(&command)?, &command, ChildInput::Nothing).map(drop)
    }

    /// Runs a server on the data directory `dirs[0]` with `options`, until it is ready or has ended. Its
    /// `restore_command` may ask us for a file, and exits with the status that `provide` gives.
    pub(crate) fn run(
        &mut self,
        dirs: &[PathBuf],
        options: &[(String, String)],
        provide: &mut dyn FnMut(&str) -> Result<u8, LoadError>,
    ) -> Result<ServerRun, LoadError> {
        let (program, data) = (format!("{}/postgres", self.find_programs()?), self.access_path(&dirs[0]));
        let options = options.iter().map(|(name, value)| format!("--{name}={value}"));
        let words = [data.clone(), program, "-D".into(), data].into_iter().chain(options);
        let command = self.wrap_command(script(SERVE, words), dirs);
        let interrupt = self.context.reading.interrupt;
        let mut dialogue = ChildSession::start(&(self.context.prepare)(&command)?, interrupt)?;
        let lost = |error: std::io::Error| {
            let kind = if interrupt.is_set() { ErrorKind::Interrupted } else { ErrorKind::Failed };
            LoadError::new(kind, chain(&error))
        };
        let (mut was_ready, mut failure) = (false, None);
        loop {
            let line = dialogue.next_line().map_err(lost)?;
            if let Some(status) = line.strip_prefix("ended ") {
                dialogue.close_stdin();
                std::io::copy(&mut dialogue, &mut std::io::sink()).map_err(lost)?;
                return failure.map_or(
                    Ok(ServerRun { was_ready, is_clean: status == "0", log: dialogue.stderr_tail() }),
                    Err,
                );
            }
            if line == "ready" {
                was_ready = true;
                continue;
            }
            // After a failure the server is told to give up, so that it has ended before its files are removed.
            let status = if failure.is_some() { Ok(FATAL) } else { provide(&line) };
            let status = status.unwrap_or_else(|error| {
                failure = Some(error);
                FATAL
            });
            dialogue.send(&format!("{status}\n")).map_err(lost)?;
        }
    }
}

/// The `restore_command` for [`RecoveryServer::run`].
pub(crate) const RESTORE_COMMAND: &str = "echo %f >&4 && read -r status <&3 && exit $status; exit 200";
/// Exit statuses of that command: the first aborts the recovery, the second makes the server look in `pg_wal`.
pub(crate) const FATAL: u8 = 200;
pub(crate) const NOT_ARCHIVED: u8 = 1;

fn script(text: &str, words: impl IntoIterator<Item = String>) -> CommandLine {
    CommandLine::new(["sh", "-c", text, "sh"].map(String::from).into_iter().chain(words))
        .variable("LC_ALL", "C")
}

fn no_account(name: &str) -> LoadError {
    LoadError::usage(format!("there is no account {name:?} on this machine; specify the server's account with --run-as"))
        .with_cause(FailureCause::NotInstalled)
}
