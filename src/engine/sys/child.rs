//! Shared support for child processes: environment, exit status and captured output.
//!
//! `command` runs a program to completion; `child_session` streams its output.

use std::ffi::OsString;
use std::fmt;
use std::io::{self, Read};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::sys::error::show_path;
use crate::sys::parallel::lock;

/// Maximum bytes kept from the end of a program's output.
pub(super) const TAIL_MAX_BYTES: usize = 16 << 10;
/// How long to wait for output after a program exits. A background process that it started may hold the pipe
/// open, and must not block us.
pub(super) const OUTPUT_GRACE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitReason {
    Exited(i32),
    Killed(i32),
}

impl ExitReason {
    pub fn is_success(self) -> bool {
        self == ExitReason::Exited(0)
    }

    pub(super) fn from_status(status: ExitStatus) -> Self {
        match (status.code(), status.signal()) {
            (Some(code), _) => ExitReason::Exited(code),
            (None, signal) => ExitReason::Killed(signal.unwrap_or(0)),
        }
    }
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExitReason::Exited(status) => write!(f, "exited with status {status}"),
            ExitReason::Killed(signal) => write!(f, "was killed by signal {signal}"),
        }
    }
}

/// The working directory and environment of a program, if they differ from ours.
#[derive(Clone, Debug, Default)]
pub struct ChildEnvironment {
    pub directory: Option<PathBuf>,
    pub variables: Vec<(OsString, OsString)>,
    /// Variables that the program must not inherit.
    pub removed_variables: Vec<OsString>,
}

impl ChildEnvironment {
    pub(crate) fn apply(&self, command: &mut Command) {
        for name in &self.removed_variables {
            command.env_remove(name);
        }
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
    }
}

/// The part of a stream that is kept if it is too long.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeptEnd {
    Head,
    Tail,
}

/// The head or tail of a stream, captured by a thread that may outlive this value.
#[derive(Debug)]
pub(crate) struct OutputCapture {
    state: Arc<Mutex<(Vec<u8>, bool)>>,
    /// Disconnected when the stream has ended.
    ended: Receiver<()>,
}

impl OutputCapture {
    /// Keeps the end of a program's output.
    pub(crate) fn tail(input: impl Read + Send + 'static) -> Self {
        Self::start(input, TAIL_MAX_BYTES, KeptEnd::Tail)
    }

    pub(super) fn start(mut input: impl Read + Send + 'static, max_bytes: usize, end: KeptEnd) -> Self {
        let state = Arc::new(Mutex::new((Vec::new(), false)));
        let (end_sender, ended) = mpsc::channel();
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            let _end_sender: mpsc::Sender<()> = end_sender;
            let mut buffer = [0; 8192];
            loop {
                match input.read(&mut buffer) {
                    Ok(0) => return,
                    Ok(count) => append_bounded(&mut lock(&shared), &buffer[..count], max_bytes, end),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(_) => return,
                }
            }
        });
        Self { state, ended }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.try_recv() == Err(TryRecvError::Disconnected)
    }

    /// Waits briefly for the stream to end; returns the captured bytes and whether they were truncated.
    pub(super) fn bytes(self) -> (Vec<u8>, bool) {
        // Continue whether the stream ended or the wait timed out.
        let _ = self.ended.recv_timeout(OUTPUT_GRACE);
        std::mem::take(&mut *lock(&self.state))
    }

    /// The kept bytes as lines, escaped for a terminal.
    pub(crate) fn text(self) -> String {
        let (bytes, _) = self.bytes();
        let lines: Vec<String> = bytes.trim_ascii_end().split(|byte| *byte == b'\n').map(show_path).collect();
        lines.join("\n")
    }
}

fn append_bounded(captured: &mut (Vec<u8>, bool), chunk: &[u8], max_bytes: usize, end: KeptEnd) {
    let (bytes, is_truncated) = captured;
    match end {
        KeptEnd::Head => {
            let room = max_bytes.saturating_sub(bytes.len()).min(chunk.len());
            bytes.extend_from_slice(&chunk[..room]);
            *is_truncated |= room < chunk.len();
        }
        KeptEnd::Tail => {
            bytes.extend_from_slice(chunk);
            let excess = bytes.len().saturating_sub(max_bytes);
            bytes.drain(..excess);
            *is_truncated |= excess > 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::monitor::Interrupt;
    use crate::sys::command::{ChildInput, Invocation};

    fn sh(script: &str, environment: &ChildEnvironment, interrupt: &Interrupt) -> ExitReason {
        let environment = environment.clone();
        let program = Invocation { environment, inherits_output: true, ..Invocation::shell(script) };
        program.run(ChildInput::Nothing, Some(interrupt)).unwrap().exit
    }

    #[test]
    fn a_program_runs_where_it_is_told_to_and_sees_what_it_is_meant_to_see() {
        let environment = ChildEnvironment {
            directory: Some("/".into()),
            variables: vec![("WHAT".into(), "this".into())],
            removed_variables: vec!["PATH".into()],
        };
        let script = "[ \"$(pwd) $WHAT\" = '/ this' ] && ! /usr/bin/env | /usr/bin/grep -q ^PATH= && exit 4";
        assert_eq!(sh(script, &environment, &Interrupt::default()), ExitReason::Exited(4));
    }

    #[test]
    fn an_interrupt_is_handed_on_and_the_program_may_end_in_its_own_way() {
        let interrupt = Interrupt::default();
        interrupt.set();
        let script = "trap 'exit 7' TERM; while :; do sleep 0.01; done";
        let ending = sh(script, &ChildEnvironment::default(), &interrupt);
        // The request may come before the shell has set its trap.
        assert!(matches!(ending, ExitReason::Exited(7) | ExitReason::Killed(libc::SIGTERM)), "{ending}");
    }

    #[test]
    fn the_last_words_are_kept_and_no_more() {
        let words =
            OutputCapture::tail(io::Cursor::new([&vec![b'x'; 9_000_000][..], b"\nlast\n"].concat())).text();
        assert!(words.ends_with("\nlast") && words.len() <= TAIL_MAX_BYTES);
    }

    #[test]
    fn what_cannot_be_started_is_named() {
        let program = Invocation::new("/no/such\nprogram", [""; 0]);
        let error = program.run(ChildInput::Nothing, None).unwrap_err();
        assert_eq!(error.to_string(), "cannot run /no/such\\nprogram");
    }
}
