//! Runs a program to completion, with optional input and a time limit.
//!
//! The program runs in its own process group. On a timeout or interrupt, the whole group, including a shell's
//! children, gets SIGTERM and, after a grace period, SIGKILL. Background processes that outlive the program
//! are left alone and not waited for.
//!
//! Left out: shells (callers use `sh -c`), and input that depends on the output (`child_session`).

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::base::monitor::Interrupt;
use crate::sys::child::{ChildEnvironment, ExitReason, KeptEnd, OUTPUT_GRACE, OutputCapture};
use crate::sys::error::{SysError, SysResult};
use crate::sys::secret_variables::{private_variables, secret_variables};
use crate::sys::{process, quote};

/// Default maximum bytes of standard output to keep.
const OUTPUT_MAX_BYTES: usize = 1 << 20;
/// The time between SIGTERM and SIGKILL.
const KILL_GRACE: Duration = Duration::from_secs(5);
/// Minimum and maximum interval for polling a running program.
const POLL_INTERVAL_RANGE: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(20));

/// A program to run, as data that can be shown before it runs.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    /// The program, looked up in `PATH`.
    pub program: OsString,
    pub arguments: Vec<OsString>,
    /// Working directory and environment.
    pub environment: ChildEnvironment,
    /// Start with an empty environment instead of ours.
    pub clean_environment: bool,
    /// The uid and gid to run as, without supplementary groups; ours if `None`. Another account never inherits
    /// our secrets.
    pub user: Option<(u32, u32)>,
    /// `None` lets the program run indefinitely.
    pub timeout: Option<Duration>,
    /// Maximum bytes of standard output to keep (default `OUTPUT_MAX_BYTES`). The rest is discarded.
    pub output_max_bytes: Option<usize>,
    /// The program inherits our standard output and error, so nothing is captured.
    pub inherits_output: bool,
}

pub enum ChildInput<'a> {
    Nothing,
    Bytes(&'a [u8]),
    /// Streams input from a reader. A read error kills the program and is returned.
    Stream(&'a mut (dyn Read + Send)),
}

/// Takes a program's standard output, on a thread of its own.
pub type OutputReader<'a> = &'a mut (dyn FnMut(&mut dyn Read) + Send);

/// Why we terminated a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KillReason {
    TimedOut,
    Interrupted,
}

/// The result and output of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutput {
    pub exit: ExitReason,
    pub kill_reason: Option<KillReason>,
    /// The start of standard output, up to the limit.
    pub stdout: Vec<u8>,
    pub is_stdout_truncated: bool,
    /// The end of standard error, escaped for display.
    pub stderr_tail: String,
    pub elapsed: Duration,
}

impl CommandOutput {
    /// Whether the program exited with status 0, without a timeout or interrupt.
    pub fn is_success(&self) -> bool {
        self.kill_reason.is_none() && self.exit.is_success()
    }

    /// Standard output as text; invalid UTF-8 is replaced.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.stdout).into_owned()
    }

    /// The result as a phrase to follow the program's name: "exited with status 3: no such table".
    pub fn describe(&self) -> String {
        let outcome = match self.kill_reason {
            Some(KillReason::TimedOut) => {
                format!("exceeded its time limit and was stopped after {:.1} s", self.elapsed.as_secs_f64())
            }
            Some(KillReason::Interrupted) => "was interrupted".to_owned(),
            None => self.exit.to_string(),
        };
        match self.stderr_tail.trim() {
            "" => outcome,
            tail => format!("{outcome}: {tail}"),
        }
    }
}

impl Invocation {
    /// `program` with `arguments`, in our environment and without a time limit.
    pub fn new<A: Into<OsString>>(
        program: impl Into<OsString>,
        arguments: impl IntoIterator<Item = A>,
    ) -> Self {
        Self {
            program: program.into(),
            arguments: arguments.into_iter().map(Into::into).collect(),
            ..Self::default()
        }
    }

    /// `script` run by `sh -c`. Pass values as variables, and never insert them into the script.
    pub fn shell(script: &str) -> Self {
        Self::new("/bin/sh", ["-c", script])
    }

    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    pub fn with_env(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Self {
        self.environment.variables.push((name.into(), value.into()));
        self
    }

    /// Removes repository and store credentials from the environment, for user-configured programs.
    pub fn without_secrets(mut self) -> Self {
        self.environment.removed_variables.extend(secret_variables());
        self
    }

    /// The command as it could be typed into a shell; only for display.
    pub fn display(&self) -> String {
        let words = std::iter::once(&self.program).chain(&self.arguments);
        words.map(quote::for_display).collect::<Vec<_>>().join(" ")
    }

    /// Runs the program to completion. Fails if it cannot be started or its input cannot be read. An
    /// unsuccessful exit is reported in the result, not as an error.
    pub fn run(&self, input: ChildInput<'_>, interrupt: Option<&Interrupt>) -> SysResult<CommandOutput> {
        self.run_into(input, interrupt, None)
    }

    /// Like `run`, but `reader` gets the standard output while the program runs. Unread output is discarded.
    pub fn run_into(
        &self,
        input: ChildInput<'_>,
        interrupt: Option<&Interrupt>,
        reader: Option<OutputReader<'_>>,
    ) -> SysResult<CommandOutput> {
        let run_error = |error| SysError::new("run", self.program.as_bytes(), error);
        let started_at = Instant::now();
        let mut child = self.command(&input).spawn().map_err(run_error)?;
        let max_stdout_bytes = self.output_max_bytes.unwrap_or(OUTPUT_MAX_BYTES);
        let reader_and_pipe = reader.and_then(|reader| Some((reader, child.stdout.take()?)));
        let stdout =
            child.stdout.take().map(|pipe| OutputCapture::start(pipe, max_stdout_bytes, KeptEnd::Head));
        let stderr = child.stderr.take().map(OutputCapture::tail);
        let stdin = child.stdin.take();
        let (wait_result, stdin_result) = thread::scope(|scope| {
            let group = Pid::from_child(&child);
            if let Some((reader, mut pipe)) = reader_and_pipe {
                scope.spawn(move || {
                    reader(&mut pipe);
                    // The program's status tells whether its output was complete.
                    let _ = io::copy(&mut pipe, &mut io::sink());
                });
            }
            let stdin_writer = scope.spawn(move || write_stdin(stdin, input, group));
            let wait_result = self.wait(&mut child, started_at, interrupt, || stdin_writer.is_finished());
            (wait_result, stdin_writer.join())
        });
        let (exit, kill_reason) = wait_result.map_err(run_error)?;
        let elapsed = started_at.elapsed();
        let (stdout, is_stdout_truncated) = stdout.map(OutputCapture::bytes).unwrap_or_default();
        let stderr_tail = stderr.map(OutputCapture::text).unwrap_or_default();
        match stdin_result {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return Err(SysError::new("read the input of", self.program.as_bytes(), error)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
        Ok(CommandOutput { exit, kill_reason, stdout, is_stdout_truncated, stderr_tail, elapsed })
    }

    pub(super) fn command(&self, input: &ChildInput<'_>) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments);
        if self.clean_environment {
            command.env_clear();
        }
        if self.user.is_some_and(|(user, _)| user != process::uid_and_gid().0) {
            for name in private_variables() {
                command.env_remove(name);
            }
        }
        self.environment.apply(&mut command);
        if let Some((user, group)) = self.user {
            command.uid(user).gid(group);
        }
        let stdin = if matches!(input, ChildInput::Nothing) { Stdio::null() } else { Stdio::piped() };
        command.stdin(stdin).process_group(0);
        if !self.inherits_output {
            command.stdout(Stdio::piped()).stderr(Stdio::piped());
        }
        command
    }

    /// Waits for the program to exit, terminating it on a timeout or interrupt.
    fn wait(
        &self,
        child: &mut Child,
        started_at: Instant,
        interrupt: Option<&Interrupt>,
        is_stdin_done: impl Fn() -> bool,
    ) -> io::Result<(ExitReason, Option<KillReason>)> {
        let mut kill_reason: Option<(KillReason, Instant)> = None;
        let mut poll_interval = POLL_INTERVAL_RANGE.0;
        let group = Pid::from_child(child);
        loop {
            if let Some(status) = child.try_wait()? {
                let exited_at = Instant::now();
                while kill_reason.is_none() && !is_stdin_done() && exited_at.elapsed() < OUTPUT_GRACE {
                    thread::sleep(POLL_INTERVAL_RANGE.0);
                }
                if kill_reason.is_some() || !is_stdin_done() {
                    // Kill what is left of the group, which may be holding the input pipe open without
                    // reading. An error means the group is already gone.
                    let _ = kill_process_group(group, Signal::KILL);
                }
                return Ok((
                    ExitReason::from_status(status),
                    kill_reason.map(|(kill_reason, _)| kill_reason),
                ));
            }
            match kill_reason {
                None if interrupt.is_some_and(Interrupt::is_set) => {
                    kill_reason = Some((KillReason::Interrupted, Instant::now()));
                    // Fails if the program has just exited, which the next poll will detect.
                    let _ = kill_process_group(group, Signal::TERM);
                }
                None if self.timeout.is_some_and(|limit| started_at.elapsed() >= limit) => {
                    kill_reason = Some((KillReason::TimedOut, Instant::now()));
                    let _ = kill_process_group(group, Signal::TERM);
                }
                Some((_, since)) if since.elapsed() >= KILL_GRACE => {
                    let _ = kill_process_group(group, Signal::KILL);
                }
                _ => {}
            }
            thread::sleep(poll_interval);
            poll_interval = (poll_interval * 2).min(POLL_INTERVAL_RANGE.1);
        }
    }
}

/// Writes the input. A program may close its standard input before the end.
fn write_stdin(stdin: Option<ChildStdin>, input: ChildInput<'_>, group: Pid) -> io::Result<()> {
    let Some(mut stdin) = stdin else { return Ok(()) };
    let is_broken_pipe = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    match input {
        ChildInput::Nothing => Ok(()),
        ChildInput::Bytes(bytes) => {
            stdin.write_all(bytes).or_else(|e| if is_broken_pipe(&e) { Ok(()) } else { Err(e) })
        }
        ChildInput::Stream(stream) => {
            let mut buffer = vec![0; 64 << 10];
            loop {
                let count = match stream.read(&mut buffer) {
                    Ok(0) => return Ok(()),
                    Ok(count) => count,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    Err(error) => {
                        // Kill the program before closing the pipe, or it would treat the input as complete.
                        let _ = kill_process_group(group, Signal::KILL);
                        return Err(error);
                    }
                };
                match stdin.write_all(&buffer[..count]) {
                    Ok(()) => {}
                    Err(error) if is_broken_pipe(&error) => return Ok(()),
                    Err(error) => return Err(error),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(script: &str) -> CommandOutput {
        Invocation::shell(script).run(ChildInput::Nothing, None).unwrap()
    }

    #[test]
    fn output_last_words_and_status_come_back() {
        let finished = run("echo out; echo err >&2; exit 3");
        assert_eq!((finished.text().as_str(), finished.stderr_tail.as_str()), ("out\n", "err"));
        assert_eq!((finished.exit, finished.kill_reason), (ExitReason::Exited(3), None));
        assert_eq!(finished.describe(), "exited with status 3: err");
        assert!(!finished.is_success() && run("true").is_success());
    }

    #[test]
    fn a_flood_of_output_is_cut_and_blocks_nobody() {
        let mut invocation = Invocation::shell("head -c 9000000 /dev/zero; echo last >&2");
        invocation.output_max_bytes = Some(1000);
        let finished = invocation.run(ChildInput::Nothing, None).unwrap();
        assert_eq!((finished.stdout.len(), finished.is_stdout_truncated), (1000, true));
        assert!(finished.is_success() && finished.stderr_tail == "last");
    }

    #[test]
    fn input_arrives_whole_and_a_program_may_have_enough_of_it() {
        let bytes = vec![b'x'; 1 << 20];
        let count = Invocation::new("wc", ["-c"]).run(ChildInput::Bytes(&bytes), None).unwrap();
        assert_eq!(count.text().trim(), "1048576");
        let mut endless = io::repeat(b'y');
        let finished =
            Invocation::new("head", ["-c", "3"]).run(ChildInput::Stream(&mut endless), None).unwrap();
        assert_eq!(finished.text(), "yyy");
    }

    #[test]
    fn input_that_cannot_be_read_is_an_error_even_where_the_program_is_content() {
        struct Broken;
        impl Read for Broken {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::other("the pack is damaged"))
            }
        }
        let error = Invocation::new("cat", [""; 0]).run(ChildInput::Stream(&mut Broken), None).unwrap_err();
        assert_eq!(error.to_string(), "cannot read the input of cat");
        assert_eq!(error.source.to_string(), "the pack is damaged");
    }

    #[test]
    fn a_program_past_its_time_is_ended_with_its_children() {
        let mark = tempfile::NamedTempFile::new().unwrap();
        let script = "(sleep 3; echo late >> \"$MARK\") & sleep 1000";
        let begun = Instant::now();
        let finished = Invocation::shell(script)
            .with_env("MARK", mark.path())
            .with_timeout(Duration::from_millis(100))
            .run(ChildInput::Nothing, None)
            .unwrap();
        assert_eq!(finished.kill_reason, Some(KillReason::TimedOut));
        assert!(finished.describe().contains("time limit") && begun.elapsed() < Duration::from_secs(30));
        // The child that would have written belongs to the group, and is gone.
        let group = Invocation::shell("sleep 3.5; cat \"$MARK\"").with_env("MARK", mark.path());
        assert_eq!(group.run(ChildInput::Nothing, None).unwrap().text(), "");
    }

    #[test]
    fn one_that_heeds_no_request_is_made_to_end() {
        let script = "trap '' TERM; while :; do sleep 0.05; done";
        let finished = Invocation::shell(script)
            .with_timeout(Duration::from_millis(50))
            .run(ChildInput::Nothing, None)
            .unwrap();
        assert_eq!(
            (finished.exit, finished.kill_reason),
            (ExitReason::Killed(libc::SIGKILL), Some(KillReason::TimedOut))
        );
    }

    #[test]
    fn an_interrupt_ends_it() {
        let interrupt = Interrupt::default();
        interrupt.set();
        let finished = Invocation::new("sleep", ["1000"]).run(ChildInput::Nothing, Some(&interrupt)).unwrap();
        assert_eq!(finished.kill_reason, Some(KillReason::Interrupted));
    }

    #[test]
    fn something_left_in_the_background_holds_nobody_up_and_is_left_alone() {
        let finished = run("sleep 120 & echo $!");
        assert!(finished.is_success());
        let pid: u32 = finished.text().trim().parse().unwrap();
        assert!(crate::sys::process::is_alive(pid));
        assert!(run(&format!("kill {pid}")).is_success());
    }

    #[test]
    fn a_clean_environment_holds_only_what_is_given() {
        let mut invocation = Invocation::new("/usr/bin/env", [""; 0]).with_env("ONLY", "this");
        invocation.clean_environment = true;
        assert_eq!(invocation.run(ChildInput::Nothing, None).unwrap().text(), "ONLY=this\n");
    }

    #[test]
    fn what_is_run_without_secrets_is_asked_to_forget_each_of_them() {
        let invocation = Invocation::new("true", [""; 0]).without_secrets();
        let command = invocation.command(&ChildInput::Nothing);
        let forgotten: Vec<_> = command.get_envs().filter(|(_, value)| value.is_none()).collect();
        assert_eq!(forgotten.len(), secret_variables().count());
        assert!(forgotten.contains(&("LIFEBOAT_PASSPHRASE".as_ref(), None)), "{forgotten:?}");
    }

    #[test]
    fn it_is_shown_as_a_shell_would_need_it() {
        let invocation = Invocation::new("sfdisk", ["--label", "a b", "it's", ""]);
        assert_eq!(invocation.display(), "sfdisk --label 'a b' 'it'\\''s' ''");
    }

    #[test]
    fn what_cannot_be_started_is_named() {
        let error = Invocation::new("/no/such", [""; 0]).run(ChildInput::Nothing, None).unwrap_err();
        assert_eq!(error.to_string(), "cannot run /no/such");
    }
}
