//! One running `ssh`: its pipes, its exit status, and the tail of its standard error.

use std::ffi::OsString;
use std::io;
use std::os::fd::AsFd;
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::{ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::store::ssh::SshTuning;
use crate::store::ssh::address::{Protocol, SshAddress};
use crate::store::ssh::command::{self, PROGRAM};
use crate::store::ssh::fault::Fault;
use crate::sys::child::SECRETS;

const TAIL_MAX_BYTES: usize = 4 << 10;
const LAST_LINES: usize = 4;
/// How long ssh gets to say why its channel has closed.
const LAST_WORDS_LIMIT: Duration = Duration::from_secs(2);
/// A master connection that stays in the background keeps standard error open.
const TAIL_LIMIT: Duration = Duration::from_millis(500);
/// Room for a few SFTP packets, so that neither side is woken for each 64 KiB.
const PIPE_BYTES: usize = 512 << 10;
/// The status with which ssh reports its own failures; any other is the remote command's.
const OWN_FAILURE: i32 = 255;

/// What ssh prints for permanent failures. All share one exit status, and the messages are not localised.
const LOGIN_FAILURES: &[&str] = &[
    "Permission denied",
    "Host key verification failed",
    "Too many authentication failures",
    "Unable to negotiate",
    "onfiguration option",
    "Can't open user config",
    "Bad owner or permissions",
    "subsystem request failed",
];
/// What it prints if nothing is there, which may be a mistyped address or a server that is restarting.
const ABSENCES: &[&str] = &["Connection refused", "Could not resolve hostname"];
/// What it prints if nobody answers.
const SILENCES: &[&str] = &["connect to host", "timed out"];

/// Dropping it kills ssh.
#[derive(Debug)]
pub struct Process {
    tail: Arc<Mutex<Vec<u8>>>,
    /// The exit status, or `None` for a signal, once ssh has ended.
    ending: watch::Receiver<Option<Option<i32>>>,
    keeper: JoinHandle<()>,
}

impl Process {
    /// Starts ssh, with further `options`; must be called inside the runtime.
    pub fn start(
        address: &SshAddress,
        tuning: &SshTuning,
        options: &[OsString],
        may_prompt: bool,
    ) -> Result<(Self, ChildStdout, ChildStdin), Fault> {
        let mut ssh = Command::new(PROGRAM);
        ssh.args(options).args(command::arguments(address, tuning, may_prompt)).kill_on_drop(true);
        ssh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        for name in SECRETS {
            ssh.env_remove(name);
        }
        if !may_prompt {
            // BatchMode does not reach the ssh of a jump host, but these do: its questions get no answer.
            ssh.env("SSH_ASKPASS_REQUIRE", "force").env("SSH_ASKPASS", "false");
            // Ctrl-C must leave the connection to the run, which needs it to shut down cleanly.
            ssh.process_group(0);
        }
        let mut child = ssh.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                Fault::Login { why: "there is no `ssh`; install OpenSSH's client".into() }
            }
            _ => Fault::Unreachable {
                cause: io::ErrorKind::NotConnected,
                why: format!("cannot run ssh: {error}"),
            },
        })?;
        let (Some(input), Some(output), Some(errors)) =
            (child.stdout.take(), child.stdin.take(), child.stderr.take())
        else {
            return Err(Fault::lost("ssh has no pipes"));
        };
        for pipe in [input.as_fd(), output.as_fd()] {
            // Smaller pipes are only slower.
            let _ = rustix::pipe::fcntl_setpipe_size(pipe, PIPE_BYTES);
        }
        let tail = Arc::<Mutex<Vec<u8>>>::default();
        let listener = tokio::spawn(keep_tail(errors, Arc::clone(&tail)));
        let (tell, ending) = watch::channel(None);
        let keeper = tokio::spawn(async move {
            let status = child.wait().await.ok().and_then(|status| status.code());
            let _ = timeout(TAIL_LIMIT, listener).await;
            let _ = tell.send(Some(status));
        });
        Ok((Self { tail, ending, keeper }, input, output))
    }

    pub fn is_running(&self) -> bool {
        !self.keeper.is_finished()
    }

    /// Waits for the end of ssh, and returns its status if it has one.
    pub async fn ended(&self) -> Option<i32> {
        let mut ending = self.ending.clone();
        let status = ending.wait_for(Option::is_some).await.map(|status| *status);
        status.ok().flatten().flatten()
    }

    /// The status of ssh, if it ends soon, and the last lines that it printed.
    async fn last_words(&self) -> (Option<i32>, String) {
        let status = timeout(LAST_WORDS_LIMIT, self.ended()).await.ok().flatten();
        let tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        let text = String::from_utf8_lossy(&tail);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let words = lines[lines.len().saturating_sub(LAST_LINES)..].join(" ");
        (status, words.trim_end_matches('.').to_owned())
    }

    /// Why a connection that worked has ended; `seen` is what the protocol noticed.
    pub async fn explain_loss(&self, seen: &str) -> String {
        match self.last_words().await {
            (_, words) if words.is_empty() => seen.to_owned(),
            (_, words) => format!("{seen}; ssh says: {words}"),
        }
    }

    /// Why the session could not be established; `seen` is what the protocol noticed.
    pub async fn explain_refusal(&self, seen: &str, address: &SshAddress, tuning: &SshTuning) -> Fault {
        let (status, words) = self.last_words().await;
        let says = |phrases: &[&str]| phrases.iter().any(|phrase| words.contains(phrase));
        let said = if words.is_empty() { seen.to_owned() } else { format!("ssh says: {words}") };
        let advice = match address.protocol {
            // sshd drops what a subsystem prints, so `lifeboat serve` cannot say this itself.
            Protocol::Sftp => {
                "the account must offer SFTP, and its login scripts must print nothing; if the key is for \
                 `lifeboat serve`, use an ssh:// address"
            }
            Protocol::Serve => {
                "the server needs Lifeboat: force `lifeboat serve` for this key, or name the program with \
                 ?program=PATH; sftp:// needs nothing there"
            }
        };
        match status {
            Some(OWN_FAILURE) if says(LOGIN_FAILURES) => {
                let by_hand = command::by_hand(address, tuning);
                let is_box = address.host.ends_with(".your-storagebox.de") && address.port != Some(23);
                let port = if is_box {
                    "; a Storage Box takes OpenSSH's keys on port 23: sftp://USER@HOST:23/~/PATH"
                } else {
                    ""
                };
                let why = format!(
                    "cannot log in; {said}; `{by_hand}` must get through without a question, with a known host \
                     key and a key that needs no passphrase{port}"
                );
                Fault::Login { why }
            }
            Some(OWN_FAILURE) if says(ABSENCES) => {
                Fault::Unreachable { cause: io::ErrorKind::ConnectionRefused, why: said }
            }
            Some(OWN_FAILURE) if says(SILENCES) => {
                Fault::Unreachable { cause: io::ErrorKind::NotConnected, why: said }
            }
            Some(OWN_FAILURE) | None => {
                Fault::Unreachable { cause: io::ErrorKind::ConnectionAborted, why: said }
            }
            Some(status) => Fault::Login {
                why: format!("the server's side ended with status {status}; {said}; {advice}"),
            },
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.keeper.abort();
    }
}

async fn keep_tail(mut errors: ChildStderr, tail: Arc<Mutex<Vec<u8>>>) {
    let mut buffer = [0; 1024];
    while let Ok(read @ 1..) = errors.read(&mut buffer).await {
        let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.extend_from_slice(&buffer[..read]);
        let excess = tail.len().saturating_sub(TAIL_MAX_BYTES);
        tail.drain(..excess);
    }
}
