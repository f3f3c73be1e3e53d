//! A separate process that runs clean-up commands by a deadline, even if this process dies.
//!
//! The watchdog is this executable, started with [`WATCHDOG_FLAG`] as its only argument. It has its own process group,
//! ignores termination signals, and is connected to us by a pipe. It runs its commands once and reports the
//! result: when we ask, when we die (the pipe closes, even after SIGKILL), or when the deadline passes. Only
//! the watchdog runs the commands, so they never run twice concurrently. They are skipped only if both
//! processes are killed, for example with the whole control group.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, poll};
use serde::{Deserialize, Serialize};

use crate::base::monitor::Interrupt;
use crate::sys::command::{ChildInput, Invocation};
use crate::sys::error::{SysError, SysResult};
use crate::sys::secret_variables::secret_variables;
use crate::sys::signal;

/// The argument that makes this program a watchdog.
pub const WATCHDOG_FLAG: &str = "--as-watchdog";
/// The number of attempts for a failing command, and the pause between them.
const ATTEMPTS_AND_DELAY: (u32, Duration) = (3, Duration::from_secs(1));
const SPEC_MAX_BYTES: u64 = 1 << 20;

/// The instructions for the watchdog: commands, and a deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogSpec {
    /// Time until the deadline, from now.
    pub deadline: Duration,
    /// Commands for `sh -c`, in order. A failing command is retried, and does not stop later ones.
    pub commands: Vec<String>,
    pub variables: Vec<(String, String)>,
    /// Time limit for each command.
    pub limit: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WatchdogTrigger {
    Asked,
    /// The parent process died.
    Orphaned,
    Deadline,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogReport {
    pub cause: WatchdogTrigger,
    /// Human-readable failure messages; empty if everything succeeded.
    pub failures: Vec<String>,
}

/// A handle to the watchdog. Dropping it triggers the commands and waits for them to finish.
#[derive(Debug)]
pub struct Watchdog {
    child: Child,
    stdin: Option<ChildStdin>,
    replies: BufReader<ChildStdout>,
}

impl Watchdog {
    /// Starts the watchdog and waits until it is armed.
    pub fn arm(spec: &WatchdogSpec) -> SysResult<Self> {
        let failed = |error| SysError::new("start", *b"the watchdog", error);
        // Works even if the executable has been replaced or deleted since we started.
        let mut command = Command::new("/proc/self/exe");
        command.arg(WATCHDOG_FLAG).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        for name in secret_variables() {
            command.env_remove(name);
        }
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut stdin, stdout) = pipes.ok_or_else(|| failed(io::Error::other("it has no pipes")))?;
        let mut text = serde_json::to_vec(spec).map_err(|error| failed(error.into()))?;
        text.push(b'\n');
        stdin.write_all(&text).and_then(|()| stdin.flush()).map_err(failed)?;
        let mut watchdog = Self { child, stdin: Some(stdin), replies: BufReader::new(stdout) };
        match watchdog.read_reply().map_err(failed)?.trim() {
            "armed" => Ok(watchdog),
            other => Err(failed(io::Error::other(format!("unexpected reply {other:?}")))),
        }
    }

    fn read_reply(&mut self) -> io::Result<String> {
        let mut line = String::new();
        match self.replies.read_line(&mut line)? {
            0 => Err(io::Error::other("the watchdog process has exited")),
            _ => Ok(line),
        }
    }

    /// Triggers the watchdog, unless it has already fired, and returns its report.
    pub fn trigger(mut self) -> io::Result<WatchdogReport> {
        if let Some(mut stdin) = self.stdin.take() {
            // The write may fail if the watchdog has already fired.
            let _ = stdin.write_all(b"act\n").and_then(|()| stdin.flush());
            let line = self.read_reply();
            drop(stdin);
            let _ = self.child.wait();
            return Ok(serde_json::from_str(&line?)?);
        }
        Err(io::Error::other("the watchdog was already triggered"))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        if self.stdin.take().is_some() {
            // Closing the pipe triggers the watchdog. `drop` has no way to report the result.
            let _ = self.read_reply();
            let _ = self.child.wait();
        }
    }
}

/// Entry point of the watchdog process, started with [`WATCHDOG_FLAG`]. Returns its exit status.
pub fn run() -> u8 {
    // Catch and ignore termination signals.
    let _ = signal::watch(&Interrupt::default());
    match serve() {
        Ok(()) => 0,
        Err(_) => 1,
    }
}

fn serve() -> io::Result<()> {
    let mut text = String::new();
    let mut input = BufReader::new(io::stdin());
    io::Read::take(&mut input, SPEC_MAX_BYTES).read_line(&mut text)?;
    let spec: WatchdogSpec = serde_json::from_str(&text)?;
    let deadline = Instant::now() + spec.deadline;
    let mut out = io::stdout();
    out.write_all(b"armed\n").and_then(|()| out.flush())?;
    let cause = wait_for_trigger(&mut input, deadline)?;
    let report = WatchdogReport { cause, failures: execute(&spec) };
    let mut reply = serde_json::to_vec(&report)?;
    reply.push(b'\n');
    out.write_all(&reply).and_then(|()| out.flush())
}

/// Waits for a request, the parent's death or the deadline, whichever comes first.
fn wait_for_trigger(input: &mut BufReader<io::Stdin>, deadline: Instant) -> io::Result<WatchdogTrigger> {
    loop {
        let time_left = deadline.saturating_duration_since(Instant::now());
        if time_left.is_zero() {
            return Ok(WatchdogTrigger::Deadline);
        }
        let step = time_left.min(Duration::from_secs(3600));
        // Both casts are lossless: `step` is at most an hour.
        let timeout =
            rustix::time::Timespec { tv_sec: step.as_secs() as _, tv_nsec: step.subsec_nanos() as _ };
        let mut fds = [PollFd::new(input.get_ref(), PollFlags::IN)];
        match poll(&mut fds, Some(&timeout)) {
            Ok(0) | Err(rustix::io::Errno::INTR) => continue,
            Ok(_) => {}
            Err(error) => return Err(error.into()),
        }
        let mut line = String::new();
        return Ok(match input.read_line(&mut line) {
            Ok(len) if len > 0 => WatchdogTrigger::Asked,
            _ => WatchdogTrigger::Orphaned,
        });
    }
}

fn execute(spec: &WatchdogSpec) -> Vec<String> {
    let mut failures = Vec::new();
    for script in &spec.commands {
        let mut last_failure = None;
        for attempt in 0..ATTEMPTS_AND_DELAY.0 {
            if attempt > 0 {
                thread::sleep(ATTEMPTS_AND_DELAY.1);
            }
            let mut invocation = Invocation::shell(script).with_timeout(spec.limit);
            let variables = spec.variables.iter();
            invocation.environment.variables =
                variables.map(|(name, value)| (OsString::from(name), OsString::from(value))).collect();
            last_failure = match invocation.run(ChildInput::Nothing, None) {
                Ok(finished) if finished.is_success() => None,
                Ok(finished) => Some(finished.describe()),
                Err(error) => Some(format!("{error}: {}", error.source)),
            };
            if last_failure.is_none() {
                break;
            }
        }
        failures.extend(last_failure.map(|why| format!("`{script}` {why}")));
    }
    failures
}
