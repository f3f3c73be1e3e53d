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

use crate::store::ssh::SshOptions;
use crate::store::ssh::address::{SshAddress, SshProtocol};
use crate::store::ssh::command::{self, PROGRAM};
use crate::store::ssh::error::RemoteError;
use crate::sys::child::SECRET_VARIABLES;

const TAIL_MAX_BYTES: usize = 4 << 10;
const LAST_LINES: usize = 4;
/// How long ssh gets to say why its channel has closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// A master connection that stays in the background keeps standard error open.
const TAIL_LIMIT: Duration = Duration::from_millis(500);
/// Room for a few SFTP packets, so that neither side is woken for each 64 KiB.
const PIPE_BYTES: usize = 512 << 10;
/// The status with which ssh reports its own failures; any other is the remote command's.
const SSH_ERROR_STATUS: i32 = 255;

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
/// What ssh prints if no server is found, because of a mistyped address or a server that is restarting.
const NO_SERVER_MESSAGES: &[&str] = &["Connection refused", "Could not resolve hostname"];
/// What ssh prints if the connection times out.
const TIMEOUT_MESSAGES: &[&str] = &["connect to host", "timed out"];

/// Dropping it kills ssh.
#[derive(Debug)]
pub(crate) struct SshProcess {
    tail: Arc<Mutex<Vec<u8>>>,
    /// The exit status, or `None` for a signal, once ssh has ended.
    exit_status: watch::Receiver<Option<Option<i32>>>,
    waiter: JoinHandle<()>,
}

impl SshProcess {
    /// Starts ssh, with further `options`; must be called inside the runtime.
    pub(crate) fn start(
        address: &SshAddress,
        tuning: &SshOptions,
        options: &[OsString],
        may_prompt: bool,
    ) -> Result<(Self, ChildStdout, ChildStdin), RemoteError> {
        let mut ssh = Command::new(PROGRAM);
        ssh.args(options).args(command::arguments(address, tuning, may_prompt)).kill_on_drop(true);
        ssh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        for name in SECRET_VARIABLES {
            ssh.env_remove(name);
        }
        if !may_prompt {
            // BatchMode is not inherited by the ssh for a jump host, but these variables are: they make its prompts fail.
            ssh.env("SSH_ASKPASS_REQUIRE", "force").env("SSH_ASKPASS", "false");
            // Ctrl-C must not kill ssh: the run needs the connection to shut down cleanly.
            ssh.process_group(0);
        }
        let mut child = ssh.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                RemoteError::Login { why: "`ssh` was not found; install the OpenSSH client".into() }
            }
            _ => RemoteError::Unreachable {
                cause: io::ErrorKind::NotConnected,
                why: format!("cannot run ssh: {error}"),
            },
        })?;
        let (Some(input), Some(output), Some(errors)) =
            (child.stdout.take(), child.stdin.take(), child.stderr.take())
        else {
            return Err(RemoteError::lost("ssh has no pipes"));
        };
        for pipe in [input.as_fd(), output.as_fd()] {
            // Smaller pipes are only slower.
            let _ = rustix::pipe::fcntl_setpipe_size(pipe, PIPE_BYTES);
        }
        let tail = Arc::<Mutex<Vec<u8>>>::default();
        let listener = tokio::spawn(keep_tail(errors, Arc::clone(&tail)));
        let (sender, exit_status) = watch::channel(None);
        let waiter = tokio::spawn(async move {
            let status = child.wait().await.ok().and_then(|status| status.code());
            let _ = timeout(TAIL_LIMIT, listener).await;
            let _ = sender.send(Some(status));
        });
        Ok((Self { tail, exit_status, waiter }, input, output))
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.waiter.is_finished()
    }

    /// Waits for ssh to exit, and returns its status if it has one.
    pub(crate) async fn wait(&self) -> Option<i32> {
        let mut exit_status = self.exit_status.clone();
        let status = exit_status.wait_for(Option::is_some).await.map(|status| *status);
        status.ok().flatten().flatten()
    }

    /// The status of ssh, if it ends soon, and the last lines that it printed.
    async fn exit_details(&self) -> (Option<i32>, String) {
        let status = timeout(EXIT_TIMEOUT, self.wait()).await.ok().flatten();
        let tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        let text = String::from_utf8_lossy(&tail);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let stderr = lines[lines.len().saturating_sub(LAST_LINES)..].join(" ");
        (status, stderr.trim_end_matches('.').to_owned())
    }

    /// Why a connection that worked has ended; `seen` is what the protocol noticed.
    pub(crate) async fn explain_loss(&self, seen: &str) -> String {
        match self.exit_details().await {
            (_, stderr) if stderr.is_empty() => seen.to_owned(),
            (_, stderr) => format!("{seen}; ssh says: {stderr}"),
        }
    }

    /// Why the session could not be established; `seen` is what the protocol noticed.
    pub(crate) async fn explain_refusal(
        &self,
        seen: &str,
        address: &SshAddress,
        tuning: &SshOptions,
    ) -> RemoteError {
        let (status, stderr) = self.exit_details().await;
        let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| stderr.contains(phrase));
        let message = if stderr.is_empty() { seen.to_owned() } else { format!("ssh says: {stderr}") };
        let advice = match address.protocol {
            // sshd drops what a subsystem prints, so `lifeboat serve` cannot say this itself.
            SshProtocol::Sftp => {
                "the account must offer SFTP, and its login scripts must print nothing; if the key is for \
                 `lifeboat serve`, use an ssh:// address"
            }
            SshProtocol::Serve => {
                "the server needs Lifeboat: make `lifeboat serve` this key's forced command, or specify \
                 ?program=PATH; sftp:// does not need Lifeboat on the server"
            }
        };
        match status {
            Some(SSH_ERROR_STATUS) if mentions(LOGIN_FAILURES) => {
                let manual_command = command::manual_command(address, tuning);
                let is_box = address.host.ends_with(".your-storagebox.de") && address.port != Some(23);
                let port = if is_box {
                    "; a Storage Box accepts OpenSSH keys on port 23: sftp://USER@HOST:23/~/PATH"
                } else {
                    ""
                };
                let why = format!(
                    "cannot log in; {message}; `{manual_command}` must succeed without prompting, with a known host \
                     key and a key that needs no passphrase{port}"
                );
                RemoteError::Login { why }
            }
            Some(SSH_ERROR_STATUS) if mentions(NO_SERVER_MESSAGES) => {
                RemoteError::Unreachable { cause: io::ErrorKind::ConnectionRefused, why: message }
            }
            Some(SSH_ERROR_STATUS) if mentions(TIMEOUT_MESSAGES) => {
                RemoteError::Unreachable { cause: io::ErrorKind::NotConnected, why: message }
            }
            Some(SSH_ERROR_STATUS) | None => {
                RemoteError::Unreachable { cause: io::ErrorKind::ConnectionAborted, why: message }
            }
            Some(status) => RemoteError::Login {
                why: format!("the remote command exited with status {status}; {message}; {advice}"),
            },
        }
    }
}

impl Drop for SshProcess {
    fn drop(&mut self) {
        self.waiter.abort();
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
