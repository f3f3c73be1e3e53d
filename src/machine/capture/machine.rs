//! Access to the examined machine: its programs and its files.
//!
//! Collectors have no other access, so tests can replace the machine with a recording. Programs run with a
//! time limit, in the C locale, with the system directories in `PATH` (cron's often lacks `/usr/sbin`), and
//! never through a shell.
//!
//! For a system rooted in another directory, paths are resolved inside that directory (`sys::rooted`), so
//! that absolute symlinks do not lead to the running system's files.

use std::path::Path;
use std::time::Duration;

use engine::base::limits;
use engine::base::monitor::Interrupt;
use engine::sys::child::{ChildEnvironment, ExitReason};
use engine::sys::command::{ChildInput, Invocation, KillReason};
use engine::sys::error::SysResult;
use engine::sys::rooted::{FilePrefix, RootedDir};

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProgramCall {
    /// The file name under which the output is kept, such as `lsblk.json`.
    pub name: String,
    pub program: String,
    pub arguments: Vec<String>,
}

impl ProgramCall {
    pub(crate) fn display(&self) -> String {
        let words = std::iter::once(&self.program).chain(&self.arguments);
        words.map(String::as_str).collect::<Vec<_>>().join(" ")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    NotInstalled,
    Ran {
        output: Vec<u8>,
        is_truncated: bool,
        /// The exit status, if the program exited normally.
        status: Option<i32>,
        is_timed_out: bool,
        /// How the program ended, worded to follow its name in a message.
        exit_description: String,
    },
}

pub(crate) trait MachineAccess: Send + Sync {
    /// The directory that is treated as `/`, as the user named it.
    fn root(&self) -> &str;

    /// True if this is the running system, so that programs may query the kernel about it.
    fn is_live(&self) -> bool;

    fn run(&self, call: &ProgramCall, timeout: Duration, interrupt: &Interrupt) -> CallOutcome;

    /// Reads at most `max_bytes` of a file. Block devices are allowed only if `allow_devices` is set.
    fn read(&self, path: &str, max_bytes: usize, allow_devices: bool) -> SysResult<FilePrefix>;

    fn list(&self, path: &str) -> SysResult<Vec<String>>;

    fn read_link(&self, path: &str) -> SysResult<String>;

    fn exists(&self, path: &str) -> bool;

    fn is_dir(&self, path: &str) -> bool;
}

#[derive(Debug)]
pub(crate) struct RealMachine {
    root: String,
    files: RootedDir,
    is_live: bool,
}

impl RealMachine {
    pub(crate) fn open(root: &Path) -> SysResult<Self> {
        let files = RootedDir::open(root)?;
        let is_live = files.is_process_root();
        // With the real root, `/proc` and `/dev` are accessed in the usual way.
        let files = if is_live { RootedDir::open(Path::new("/"))? } else { files };
        let root = if is_live { "/".to_owned() } else { root.to_string_lossy().into_owned() };
        Ok(Self { root, files, is_live })
    }
}

impl MachineAccess for RealMachine {
    fn root(&self) -> &str {
        &self.root
    }

    fn is_live(&self) -> bool {
        self.is_live
    }

    fn run(&self, call: &ProgramCall, timeout: Duration, interrupt: &Interrupt) -> CallOutcome {
        let variables =
            [("PATH", PATH), ("LC_ALL", "C"), ("LANGUAGE", ""), ("LVM_SUPPRESS_FD_WARNINGS", "1")];
        let invocation = Invocation {
            environment: ChildEnvironment {
                directory: Some("/".into()),
                variables: variables.map(|(name, value)| (name.into(), value.into())).into(),
                ..ChildEnvironment::default()
            },
            timeout: Some(timeout),
            output_max_bytes: Some(limits::SYSTEM_OUTPUT_MAX_BYTES),
            ..Invocation::new(&call.program, &call.arguments)
        };
        match invocation.run(ChildInput::Nothing, Some(interrupt)) {
            Ok(finished) => CallOutcome::Ran {
                status: match (finished.kill_reason, finished.exit) {
                    (None, ExitReason::Exited(status)) => Some(status),
                    _ => None,
                },
                is_timed_out: finished.kill_reason == Some(KillReason::TimedOut),
                exit_description: finished.describe(),
                is_truncated: finished.is_stdout_truncated,
                output: finished.stdout,
            },
            Err(error) if error.is_not_found() => CallOutcome::NotInstalled,
            Err(error) => CallOutcome::Ran {
                output: Vec::new(),
                is_truncated: false,
                status: None,
                is_timed_out: false,
                exit_description: format!("could not be run: {}", error.source),
            },
        }
    }

    fn read(&self, path: &str, max_bytes: usize, allow_devices: bool) -> SysResult<FilePrefix> {
        self.files.read(path, max_bytes, allow_devices)
    }

    fn list(&self, path: &str) -> SysResult<Vec<String>> {
        self.files.list(path, limits::SYSTEM_NAMES_MAX)
    }

    fn read_link(&self, path: &str) -> SysResult<String> {
        self.files.read_link(path)
    }

    fn exists(&self, path: &str) -> bool {
        self.files.exists(path)
    }

    fn is_dir(&self, path: &str) -> bool {
        self.files.is_dir(path)
    }
}
