//! Handles termination signals: the first starts a clean shutdown, and a second Ctrl-C exits immediately.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::time::Timespec;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::base::monitor::Interrupt;
use crate::sys::error::{SysError, SysResult};

/// The first flag passed to [`watch`], so that a read notices signals that arrived before it began.
static WATCHED_INTERRUPT: OnceLock<Interrupt> = OnceLock::new();

/// True until [`watch`] is called. Until then, signals end the process directly.
static IS_UNWATCHED: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Until [`watch`] is called, makes SIGTERM and SIGHUP exit with `status`, as other interrupted commands do.
/// SIGINT needs no handler, because the shell reports it as 130.
pub fn exit_on_termination(status: u8) -> io::Result<()> {
    let unwatched = IS_UNWATCHED.get_or_init(|| Arc::new(AtomicBool::new(true)));
    for signal in [SIGTERM, SIGHUP] {
        if !is_ignored(signal)? {
            signal_hook::flag::register_conditional_shutdown(signal, status.into(), Arc::clone(unwatched))?;
        }
    }
    Ok(())
}

/// From now on, SIGINT, SIGTERM and SIGHUP set `interrupt`; a second SIGINT ends the process. Ignored signals
/// stay ignored: `nohup` ignores SIGHUP, and a shell script ignores SIGINT for its background processes.
pub fn watch(interrupt: &Interrupt) -> SysResult<()> {
    let failed = |source: io::Error| SysError::new("handle", *b"signals", source);
    let _ = WATCHED_INTERRUPT.set(interrupt.clone());
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        if is_ignored(signal).map_err(failed)? {
            continue;
        }
        // Register this handler first, so that no signal is lost while the others are added.
        signal_hook::flag::register(signal, interrupt.flag()).map_err(failed)?;
        if signal == SIGINT {
            let interrupted_once = Arc::new(AtomicBool::new(false));
            // The order matters: the first SIGINT must find the flag unset before setting it.
            signal_hook::flag::register_conditional_default(SIGINT, Arc::clone(&interrupted_once))
                .and_then(|_| signal_hook::flag::register(SIGINT, interrupted_once))
                .map_err(failed)?;
        }
    }
    if let Some(unwatched) = IS_UNWATCHED.get() {
        unwatched.store(false, Ordering::SeqCst);
    }
    Ok(())
}

fn is_ignored(signal: i32) -> io::Result<bool> {
    Ok(action_of(signal)?.sa_sigaction == libc::SIG_IGN)
}

fn action_of(signal: i32) -> io::Result<libc::sigaction> {
    // SAFETY: an all-zero sigaction (numbers and null pointers) is a valid value of the C struct.
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    // SAFETY: no new action is given, so only the live local is written.
    match unsafe { libc::sigaction(signal, std::ptr::null(), &mut action) } {
        0 => Ok(action),
        _ => Err(io::Error::last_os_error()),
    }
}

/// The signal that was postponed; 0 for none.
static POSTPONED_SIGNAL: AtomicI32 = AtomicI32::new(0);

extern "C" fn postpone(signal: libc::c_int) {
    POSTPONED_SIGNAL.store(signal, Ordering::SeqCst);
}

/// A guard that postpones termination signals until it is dropped. Used when the process must not be killed,
/// for example while terminal echo is off.
#[derive(Debug)]
struct PostponeGuard {
    previous_actions: Vec<(i32, libc::sigaction)>,
}

impl PostponeGuard {
    fn start() -> io::Result<Self> {
        let mut guard = Self { previous_actions: Vec::new() };
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            let previous_action = action_of(signal)?;
            if previous_action.sa_sigaction == libc::SIG_IGN {
                continue;
            }
            let mut action = previous_action;
            action.sa_sigaction = postpone as extern "C" fn(libc::c_int) as usize;
            action.sa_flags = 0;
            set_action(signal, &action)?;
            guard.previous_actions.push((signal, previous_action));
        }
        Ok(guard)
    }
}

impl Drop for PostponeGuard {
    fn drop(&mut self) {
        for (signal, previous_action) in &self.previous_actions {
            // Cannot fail: this action was installed before.
            let _ = set_action(*signal, previous_action);
        }
        let signal = POSTPONED_SIGNAL.swap(0, Ordering::SeqCst);
        if signal != 0 {
            // Fails only for an invalid signal number.
            let _ = signal_hook::low_level::raise(signal);
        }
    }
}

/// The error kind that a read returns after a signal. Not `Interrupted`, which callers would retry.
pub const TERMINATED: io::ErrorKind = io::ErrorKind::ConnectionAborted;
/// The longest time between two checks for a signal.
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 200_000_000 };

/// A reader for input that may block for a long time, such as a terminal or pipe. A termination signal makes
/// reads fail with [`TERMINATED`], and takes effect when the reader is dropped.
#[derive(Debug)]
pub struct SignalAwareReader<R> {
    input: R,
    _postpone_guard: PostponeGuard,
}

impl<R: Read + AsFd> SignalAwareReader<R> {
    /// Starts to postpone signals.
    pub fn new(input: R) -> io::Result<Self> {
        Ok(Self { input, _postpone_guard: PostponeGuard::start()? })
    }
}

impl SignalAwareReader<File> {
    /// Opens a file. If it is a named pipe without a writer, reading waits, but opening does not.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::new(OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path)?)
    }
}

impl<R: Read + AsFd> Read for SignalAwareReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if POSTPONED_SIGNAL.load(Ordering::SeqCst) != 0
                || WATCHED_INTERRUPT.get().is_some_and(Interrupt::is_set)
            {
                return Err(TERMINATED.into());
            }
            let mut fds = [PollFd::new(&self.input, PollFlags::IN)];
            match poll(&mut fds, Some(&POLL_INTERVAL)) {
                Ok(0) | Err(rustix::io::Errno::INTR) => continue,
                Ok(_) => {}
                Err(error) => return Err(error.into()),
            }
            match self.input.read(buffer) {
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::Interrupted | io::ErrorKind::WouldBlock) => {}
                result => return result,
            }
        }
    }
}

fn set_action(signal: i32, action: &libc::sigaction) -> io::Result<()> {
    // SAFETY: `action` came from the system, at most with a new handler that only stores an atomic.
    match unsafe { libc::sigaction(signal, action, std::ptr::null_mut()) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::Command;

    use super::*;

    const CHILD: &str = "LIFEBOAT_TEST_SIGNAL_CHILD";

    #[test]
    fn the_first_signal_is_a_request_and_a_second_ctrl_c_ends_the_process() {
        if std::env::var_os(CHILD).is_some() {
            // Whoever runs the tests may ignore signals (nohup does): this test is not about that.
            for signal in [SIGTERM, SIGHUP, SIGINT] {
                // SAFETY: the default action is a valid handler, and nothing else here handles signals.
                unsafe { libc::signal(signal, libc::SIG_DFL) };
            }
            for signal in [SIGTERM, SIGHUP, SIGINT] {
                let interrupt = Interrupt::default();
                watch(&interrupt).unwrap();
                signal_hook::low_level::raise(signal).unwrap();
                assert!(interrupt.is_set());
            }
            signal_hook::low_level::raise(SIGINT).unwrap();
            unreachable!("the second SIGINT ends the process");
        }
        let own_name =
            "sys::signal::tests::the_first_signal_is_a_request_and_a_second_ctrl_c_ends_the_process";
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", own_name, "--test-threads=1"])
            .env(CHILD, "1")
            .output()
            .unwrap();
        assert_eq!(child.status.signal(), Some(SIGINT), "{}", String::from_utf8_lossy(&child.stderr));
    }
}
