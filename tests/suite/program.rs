//! Runs the program as a user does, in an environment of its own.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A home directory that nobody else uses, and what is run in it.
pub struct Sandbox {
    /// Removed with everything in it at the end.
    pub home: tempfile::TempDir,
}

/// How a run ended.
#[derive(Debug)]
pub struct Run {
    /// The exit status; `None` where a signal ended it.
    pub status: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Sandbox {
    /// An empty one.
    pub fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap() }
    }

    /// A path in it.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.home.path().join(name)
    }

    /// The program with nothing in its environment but a home directory and a search path.
    pub fn command(&self, words: &[&str]) -> Command {
        self.command_of(Path::new(env!("CARGO_BIN_EXE_lifeboat")), words)
    }

    /// Another `program` in the same environment.
    pub fn command_of(&self, program: &Path, words: &[&str]) -> Command {
        if LACKS_SIDE_FILES.get() {
            remove_side_files(self.home.path(), 2);
        }
        let mut command = Command::new(program);
        command
            .args(words)
            .env_clear()
            .env("HOME", self.home.path())
            .env("PATH", "/usr/bin:/bin")
            .env("TZ", "UTC");
        command.current_dir(self.home.path()).stdin(Stdio::null());
        command
    }

    /// Runs it to its end.
    pub fn run(&self, words: &[&str]) -> Run {
        finish(self.command(words))
    }
}

/// Runs a command to its end.
pub fn finish(mut command: Command) -> Run {
    let output = command.output().unwrap();
    Run {
        status: output.status.code(),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Runs a command that captures this machine, without the loop devices and networks that other tests add and remove.
pub fn finish_undisturbed(command: &Command) -> Run {
    let script = r#"mount -t tmpfs none /usr/local/sbin
        printf '#!/bin/sh\n/bin/lsblk --exclude 1,7 "$@"' > /usr/local/sbin/lsblk
        printf '#!/bin/sh\n/sbin/blkid "$@" $(lsblk -lnpo NAME)' > /usr/local/sbin/blkid
        chmod 755 /usr/local/sbin/*
        exec "$@""#;
    let mut inside = Command::new("unshare");
    inside.args(["--mount", "--net", "sh", "-ec", script, "sh"]);
    inside.arg(command.get_program()).args(command.get_args()).stdin(Stdio::null());
    inside.env_clear().envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    inside.current_dir(command.get_current_dir().unwrap());
    finish(inside)
}

thread_local! {
    static LACKS_SIDE_FILES: Cell<bool> = const { Cell::new(false) };
}

/// For tests of what is lost. While it lives, each command of this thread finds the repositories of its sandbox
/// without parity and spares, as an earlier release leaves them.
pub struct NoSideFiles;

impl NoSideFiles {
    pub fn begin() -> Self {
        LACKS_SIDE_FILES.set(true);
        Self
    }
}

impl Drop for NoSideFiles {
    fn drop(&mut self) {
        LACKS_SIDE_FILES.set(false);
    }
}

fn remove_side_files(dir: &Path, depth: u32) {
    let _ = std::fs::remove_dir_all(dir.join("parity"));
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        if depth > 0 && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_side_files(&entry.path(), depth - 1);
        }
    }
}
