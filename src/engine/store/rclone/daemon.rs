//! Starts and ends `rclone rcd`. All stores of a process share one.
//!
//! Its interface can run commands, so it listens only on a Unix socket in a private directory, which also holds the
//! files that are being uploaded. A shell supervises it, and removes both when its pipe from this process closes: that
//! happens after `kill -9` too. If the shell was killed as well, the next start removes the directory, which nobody has
//! locked then.

use std::fs::{self, DirBuilder, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::{Duration, Instant};

use crate::store::rclone::program::RcloneOptions;
use crate::sys::child::OutputCapture;
use crate::sys::file::{absolute, create_private_dir};
use crate::sys::parallel::lock;
use crate::sys::{process, quote};

const DIR_PREFIX: &str = "lifeboat-rclone-";
const SOCKET: &str = "socket";
/// `sun_path` has 108 bytes (unix(7)).
const SOCKET_PATH_MAX_BYTES: usize = 107;
const START_TIMEOUT: Duration = Duration::from_secs(60);
const START_POLL_INTERVAL: Duration = Duration::from_millis(2);

const ARGUMENTS: [&str; 8] = [
    "rcd",
    "--rc-no-auth",
    "--rc-serve",
    "--ask-password=false",
    // Otherwise a bucket's listing takes one more request for each object.
    "--use-server-modtime",
    // A remote keeps the options of the call that opened it, so it must never be opened again by another.
    "--fs-cache-expire-duration=87600h",
    // Uploads come from local files, so reading ahead only takes memory.
    "--buffer-size=0",
    // Finished calls are kept with their results, which may be long listings.
    "--rc-job-expire-duration=30s",
];

#[derive(Debug)]
pub(super) struct RcloneDaemon {
    pub options: RcloneOptions,
    pub program: PathBuf,
    pub dir: PathBuf,
    supervisor: Child,
    /// Holds the lock on `dir`.
    _locked_dir: File,
    has_died: AtomicBool,
}

impl RcloneDaemon {
    /// The running daemon with these options, or a new one. Blocks; the error says what to do.
    pub(super) fn shared(options: &RcloneOptions) -> Result<Arc<Self>, String> {
        static DAEMONS: Mutex<Vec<Weak<RcloneDaemon>>> = Mutex::new(Vec::new());
        let mut daemons = lock(&DAEMONS);
        daemons.retain(|daemon| daemon.strong_count() > 0);
        let mut running = daemons.iter().filter_map(Weak::upgrade);
        if let Some(daemon) = running.find(|daemon| daemon.options == *options && !daemon.has_died()) {
            return Ok(daemon);
        }
        let daemon = Arc::new(Self::start(options)?);
        daemons.push(Arc::downgrade(&daemon));
        Ok(daemon)
    }

    fn start(options: &RcloneOptions) -> Result<Self, String> {
        let program = options.find_program()?;
        let (dir, locked_dir) = create_dir(&options.work_dirs)?;
        let mut command = Command::new("/bin/sh");
        command.args(["-c", include_str!("supervise.sh"), "lifeboat-rclone"]).arg(&dir);
        command.arg(&program).args(ARGUMENTS).arg(format!("--rc-addr=unix://{}/{SOCKET}", dir.display()));
        // In a group of its own, it does not get the terminal's Ctrl-C, after which a command still has to write.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        options.environment().apply(&mut command);
        let mut supervisor = command.spawn().map_err(|error| {
            let _ = fs::remove_dir(&dir);
            format!("cannot run /bin/sh to start rclone: {error}")
        })?;
        let log = supervisor.stderr.take().map(OutputCapture::tail);
        let (options, has_died) = (options.clone(), AtomicBool::new(false));
        let daemon = Self { options, program, dir, supervisor, _locked_dir: locked_dir, has_died };
        let started_at = Instant::now();
        while UnixStream::connect(daemon.socket()).is_err() {
            if log.as_ref().is_some_and(OutputCapture::has_ended) || started_at.elapsed() > START_TIMEOUT {
                let output = log.map(OutputCapture::text).unwrap_or_default();
                return Err(daemon.explain_failed_start(&output));
            }
            thread::sleep(START_POLL_INTERVAL);
        }
        Ok(daemon)
    }

    fn explain_failed_start(&self, output: &str) -> String {
        let last_line = output.lines().last().unwrap_or("it printed nothing");
        format!("rclone did not start: {last_line}; try `{}`", self.command_line(&["listremotes"]))
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.dir.join(SOCKET)
    }

    pub(super) fn has_died(&self) -> bool {
        self.has_died.load(Ordering::Relaxed)
    }

    /// Notes that the socket is closed, so that the next attempt starts another daemon.
    pub(super) fn mark_dead(&self) {
        self.has_died.store(true, Ordering::Relaxed);
    }

    /// The shell command that runs this rclone with `words`, for messages.
    pub(super) fn command_line(&self, words: &[&str]) -> String {
        self.options.command_line(&self.program, words)
    }
}

impl Drop for RcloneDaemon {
    fn drop(&mut self) {
        // This closes its standard input first.
        let _ = self.supervisor.wait();
    }
}

pub(super) fn random_name() -> String {
    format!("{:016x}", RandomState::new().hash_one(std::process::id()))
}

/// Creates and locks a private directory in the first of `parents` that can hold a socket.
fn create_dir(parents: &[PathBuf]) -> Result<(PathBuf, File), String> {
    let mut problem = "there is no place for it".to_owned();
    for parent in parents.iter().map(absolute) {
        let dir = parent.join(format!("{DIR_PREFIX}{}", random_name()));
        // rclone reads its address as a list of comma-separated values.
        let fits = |path: &str| path.len() <= SOCKET_PATH_MAX_BYTES && !path.contains([',', '"']);
        if !dir.join(SOCKET).to_str().is_some_and(fits) {
            continue;
        }
        match create_locked(&parent, &dir) {
            Ok(locked) => return Ok((dir, locked)),
            Err(error) => problem = format!("{}: {error}", quote::for_display(&parent)),
        }
    }
    Err(format!("cannot create a directory for rclone's socket: {problem}; choose another with --cache-dir"))
}

fn create_locked(parent: &Path, dir: &Path) -> io::Result<File> {
    if !parent.exists() {
        create_private_dir(parent).map_err(|error| error.source)?;
    }
    remove_abandoned(parent);
    DirBuilder::new().mode(0o700).create(dir)?;
    let locked = File::open(dir)?;
    locked.lock()?;
    Ok(locked)
}

/// Removes this user's directories that no process has locked.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_own = |stat: fs::Metadata| stat.is_dir() && stat.uid() == process::uid_and_gid().0;
        // One without a socket may be so new that it is not locked yet.
        if entry.file_name().to_string_lossy().starts_with(DIR_PREFIX)
            && entry.metadata().is_ok_and(is_own)
            && entry.path().join(SOCKET).exists()
            && File::open(entry.path()).is_ok_and(|dir| dir.try_lock().is_ok())
        {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}
