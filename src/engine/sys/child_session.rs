//! A program whose output is read while it runs.
//!
//! The output stream ends normally only if the program succeeded, so truncated output never looks complete.
//! If the program fails, reading returns an error with the tail of its standard error. A timeout or interrupt
//! is a read error too. As with `command::Invocation::run`, the program runs in its own process group, which
//! is terminated as a whole.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::base::monitor::Interrupt;
use crate::sys::child::{ExitReason, OutputCapture};
use crate::sys::command::{ChildInput, Invocation};
use crate::sys::error::{SysError, SysResult};

/// The longest time between two checks of the interrupt and the clock.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time between SIGTERM and SIGKILL.
const KILL_GRACE: Duration = Duration::from_secs(5);
/// The shorter grace period after an interrupt, when the user is waiting.
const INTERRUPTED_GRACE: Duration = Duration::from_secs(1);
const LINE_MAX_BYTES: usize = 16 << 20;
/// Bytes read at a time.
const READ_BUFFER_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub struct ChildSession {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: ChildStdout,
    stderr_capture: Option<OutputCapture>,
    program: String,
    deadline: Option<Instant>,
    interrupt: Interrupt,
    /// Output that was read but not passed on yet, starting at `read_position`.
    buffer: Vec<u8>,
    read_position: usize,
    exit: Option<ExitReason>,
}

impl ChildSession {
    /// Starts the program of `invocation`; its time limit applies to the whole session.
    pub fn start(invocation: &Invocation, interrupt: &Interrupt) -> SysResult<Self> {
        let run_error = |error| SysError::new("run", invocation.program.as_bytes(), error);
        let mut command = invocation.command(&ChildInput::Nothing);
        command.stdin(Stdio::piped());
        let mut child = command.spawn().map_err(run_error)?;
        let stderr_capture = child.stderr.take().map(OutputCapture::tail);
        let stdin = child.stdin.take();
        let Some(stdout) = child.stdout.take() else {
            return Err(run_error(io::Error::other("it has no standard output")));
        };
        Ok(Self {
            child,
            stdin,
            stdout,
            stderr_capture,
            program: invocation.program.to_string_lossy().into_owned(),
            deadline: invocation.timeout.map(|limit| Instant::now() + limit),
            interrupt: interrupt.clone(),
            buffer: Vec::new(),
            read_position: 0,
            exit: None,
        })
    }

    /// Starts the program with its standard input closed.
    pub fn start_without_stdin(invocation: &Invocation, interrupt: &Interrupt) -> SysResult<Self> {
        let mut session = Self::start(invocation, interrupt)?;
        session.close_stdin();
        Ok(session)
    }

    pub fn send(&mut self, text: &str) -> io::Result<()> {
        let Some(stdin) = &mut self.stdin else {
            return Err(io::Error::other("the program's standard input is closed"));
        };
        match stdin.write_all(text.as_bytes()).and_then(|()| stdin.flush()) {
            // The program has exited. Report its standard error rather than the broken pipe.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Err(self.early_exit_error()),
            other => other,
        }
    }

    pub fn close_stdin(&mut self) {
        self.stdin = None;
    }

    /// The next output line, without the line feed. End of output is an error.
    pub fn next_line(&mut self) -> io::Result<String> {
        let mut search_start = self.read_position;
        loop {
            if let Some(len) = self.buffer[search_start..].iter().position(|byte| *byte == b'\n') {
                let end = search_start + len;
                let line = String::from_utf8_lossy(&self.buffer[self.read_position..end]).into_owned();
                self.read_position = end + 1;
                return Ok(line);
            }
            if self.buffer.len() - self.read_position > LINE_MAX_BYTES {
                return Err(io::Error::other(format!("{} printed a line that is too long", self.program)));
            }
            self.buffer.drain(..self.read_position);
            self.read_position = 0;
            search_start = self.buffer.len();
            self.wait_for_output()?;
            self.buffer.resize(search_start + READ_BUFFER_BYTES, 0);
            let read = self.stdout.read(&mut self.buffer[search_start..]);
            self.buffer.truncate(search_start + *read.as_ref().unwrap_or(&0));
            if read? == 0 {
                return Err(self.early_exit_error());
            }
        }
    }

    /// Discards the remaining output and waits for the program to exit. Fails if the program did.
    pub fn finish(mut self) -> io::Result<()> {
        self.close_stdin();
        io::copy(&mut self, &mut io::sink()).map(drop)
    }

    /// The tail of standard error; complete once standard output has been read to the end.
    pub fn stderr_tail(&mut self) -> String {
        self.stderr_capture.take().map(OutputCapture::text).unwrap_or_default()
    }

    fn wait_for_output(&mut self) -> io::Result<()> {
        loop {
            if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("{} exceeded its time limit", self.program),
                ));
            }
            if is_readable(self.stdout.as_fd(), &self.interrupt)? {
                return Ok(());
            }
        }
    }

    fn early_exit_error(&mut self) -> io::Error {
        match self.wait_for_success() {
            Ok(()) => self.error_with_stderr("exited too early"),
            Err(error) => error,
        }
    }

    fn error_with_stderr(&mut self, message: &str) -> io::Error {
        let stderr = self.stderr_tail();
        io::Error::other(match stderr.trim() {
            "" => format!("{} {message}", self.program),
            stderr => format!("{} {message}: {stderr}", self.program),
        })
    }

    /// Waits for the program to exit; any result but success is an error.
    fn wait_for_success(&mut self) -> io::Result<()> {
        self.close_stdin();
        let exit = match self.exit {
            Some(exit) => exit,
            None => {
                let exit = self.wait()?;
                self.exit = Some(exit);
                exit
            }
        };
        if exit.is_success() { Ok(()) } else { Err(self.error_with_stderr(&exit.to_string())) }
    }

    /// Polls until the program exits or times out. Its output has ended, so the wait is usually short.
    fn wait(&mut self) -> io::Result<ExitReason> {
        loop {
            if let Some(status) = self.child.try_wait()? {
                return Ok(ExitReason::from_status(status));
            }
            if self.interrupt.is_set() || self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(io::Error::other(format!("{} did not exit", self.program)));
            }
            thread::sleep(Duration::from_millis(2));
        }
    }
}

impl Read for ChildSession {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        if self.read_position < self.buffer.len() {
            let len = buffer.len().min(self.buffer.len() - self.read_position);
            buffer[..len].copy_from_slice(&self.buffer[self.read_position..self.read_position + len]);
            self.read_position += len;
            return Ok(len);
        }
        self.wait_for_output()?;
        match self.stdout.read(buffer)? {
            0 => self.wait_for_success().map(|()| 0),
            len => Ok(len),
        }
    }
}

/// Waits a moment for output, or for its end; an interrupt is an error.
fn is_readable(fd: BorrowedFd<'_>, interrupt: &Interrupt) -> io::Result<bool> {
    if interrupt.is_set() {
        return Err(io::Error::other("interrupted"));
    }
    let mut fds = [PollFd::from_borrowed_fd(fd, PollFlags::IN)];
    // `POLL_INTERVAL` is under a second, so it fits in `tv_nsec`.
    let timeout = rustix::time::Timespec { tv_sec: 0, tv_nsec: POLL_INTERVAL.subsec_nanos().into() };
    match poll(&mut fds, Some(&timeout)) {
        Ok(ready) => Ok(ready > 0),
        Err(rustix::io::Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Our own standard input. It may be silent for hours, so an interrupt ends the wait.
#[derive(Debug)]
pub struct InterruptibleStdin {
    input: File,
    interrupt: Interrupt,
}

impl InterruptibleStdin {
    /// Must be the only reader of standard input, because data buffered by another reader would be lost.
    pub fn open(interrupt: &Interrupt) -> io::Result<Self> {
        let input = io::stdin().as_fd().try_clone_to_owned()?.into();
        Ok(Self { input, interrupt: interrupt.clone() })
    }
}

impl Read for InterruptibleStdin {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !is_readable(self.input.as_fd(), &self.interrupt)? {}
        self.input.read(buffer)
    }
}

impl Drop for ChildSession {
    fn drop(&mut self) {
        if self.exit.is_some() {
            return;
        }
        self.stdin = None;
        let group = Pid::from_child(&self.child);
        // Fails only if the group has already exited.
        let _ = kill_process_group(group, Signal::TERM);
        let terminated_at = Instant::now();
        let grace = if self.interrupt.is_set() { INTERRUPTED_GRACE } else { KILL_GRACE };
        while terminated_at.elapsed() < grace && matches!(self.child.try_wait(), Ok(None)) {
            thread::sleep(Duration::from_millis(5));
        }
        let _ = kill_process_group(group, Signal::KILL);
        let _ = self.child.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(script: &str) -> ChildSession {
        ChildSession::start(&Invocation::shell(script), &Interrupt::default()).unwrap()
    }

    #[test]
    fn questions_are_answered_and_the_rest_is_a_stream() {
        let mut session = start("read q; echo \"you said $q\"; read r; printf '%s' \"$r\"");
        session.send("this\n").unwrap();
        assert_eq!(session.next_line().unwrap(), "you said this");
        session.send("all the rest\n").unwrap();
        let mut rest = String::new();
        session.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "all the rest");
    }

    #[test]
    fn the_end_of_a_program_that_fails_is_no_end() {
        let mut output = Vec::new();
        let error = start("echo half; echo why >&2; exit 3").read_to_end(&mut output).unwrap_err();
        assert_eq!(
            (&output[..], error.to_string()),
            (&b"half\n"[..], "/bin/sh exited with status 3: why".into())
        );
        let error = start("echo only; echo bye >&2")
            .next_line()
            .and_then(|_| start("echo bye >&2").next_line())
            .unwrap_err();
        assert_eq!(error.to_string(), "/bin/sh exited too early: bye");
    }

    #[test]
    fn what_takes_too_long_or_is_interrupted_is_ended_with_all_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("alive");
        let script =
            format!("(while :; do echo x > {0}; rm {0}; sleep 0.05; done) & sleep 1000", file.display());
        let invocation = Invocation::shell(&script).with_timeout(Duration::from_millis(300));
        let mut session = ChildSession::start_without_stdin(&invocation, &Interrupt::default()).unwrap();
        let error = session.read(&mut [0; 10]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut, "{error}");
        drop(session);
        let _ = std::fs::remove_file(&file);
        thread::sleep(Duration::from_millis(200));
        assert!(!file.exists(), "a child lives on");

        let interrupt = Interrupt::default();
        let mut session =
            ChildSession::start_without_stdin(&Invocation::shell("sleep 1000"), &interrupt).unwrap();
        interrupt.set();
        assert!(session.next_line().is_err());
        assert!(session.read(&mut [0; 10]).is_err());
    }

    #[test]
    fn large_output_comes_whole_and_a_flood_of_words_blocks_nobody() {
        let mut session = start("head -c 3000000 /dev/zero >&2; echo first; head -c 3000000 /dev/zero");
        assert_eq!(session.next_line().unwrap(), "first");
        assert_eq!(io::copy(&mut session, &mut io::sink()).unwrap(), 3_000_000);
    }
}
