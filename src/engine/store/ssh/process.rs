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
use crate::sys::secret_variables::secret_variables;

const STDERR_TAIL_MAX_BYTES: usize = 4 << 10;
const STDERR_TAIL_LINES: usize = 4;
/// How long ssh gets to say why its channel has closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// A master connection that stays in the background keeps standard error open.
const STDERR_DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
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
    stderr_tail: Arc<Mutex<Vec<u8>>>,
    /// The exit status, or `None` for a signal, once ssh has ended.
    exit_status: watch::Receiver<Option<Option<i32>>>,
    waiter: JoinHandle<()>,
}

impl SshProcess {
    /// Starts ssh, with further `extra_arguments`; must be called inside the runtime.
    pub(crate) fn start(
        address: &SshAddress,
        ssh_options: &SshOptions,
        extra_arguments: &[OsString],
        may_prompt: bool,
    ) -> Result<(Self, ChildStdout, ChildStdin), RemoteError> {
        let mut ssh = Command::new(PROGRAM);
        ssh.args(extra_arguments)
            .args(command::arguments(address, ssh_options, may_prompt))
            .kill_on_drop(true);
        ssh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        for name in secret_variables() {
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
        let (Some(input), Some(output), Some(stderr)) =
            (child.stdout.take(), child.stdin.take(), child.stderr.take())
        else {
            return Err(RemoteError::lost("ssh has no pipes"));
        };
        for pipe in [input.as_fd(), output.as_fd()] {
            // Smaller pipes are only slower.
            let _ = rustix::pipe::fcntl_setpipe_size(pipe, PIPE_BYTES);
        }
        let stderr_tail = Arc::<Mutex<Vec<u8>>>::default();
        let stderr_reader = tokio::spawn(capture_stderr_tail(stderr, Arc::clone(&stderr_tail)));
        let (sender, exit_status) = watch::channel(None);
        let waiter = tokio::spawn(async move {
            let status = child.wait().await.ok().and_then(|status| status.code());
            let _ = timeout(STDERR_DRAIN_TIMEOUT, stderr_reader).await;
            let _ = sender.send(Some(status));
        });
        Ok((Self { stderr_tail, exit_status, waiter }, input, output))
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
        let tail = self.stderr_tail.lock().unwrap_or_else(PoisonError::into_inner);
        let text = String::from_utf8_lossy(&tail);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let stderr = lines[lines.len().saturating_sub(STDERR_TAIL_LINES)..].join(" ");
        (status, stderr.trim_end_matches('.').to_owned())
    }

    /// Why a connection that worked has ended; `protocol_error` is what the protocol noticed.
    pub(crate) async fn explain_loss(&self, protocol_error: &str) -> String {
        match self.exit_details().await {
            (_, stderr) if stderr.is_empty() => protocol_error.to_owned(),
            (_, stderr) => format!("{protocol_error}; ssh says: {stderr}"),
        }
    }

    /// Why the session could not be established; `protocol_error` is what the protocol noticed.
    pub(crate) async fn explain_refusal(
        &self,
        protocol_error: &str,
        address: &SshAddress,
        ssh_options: &SshOptions,
    ) -> RemoteError {
        let (status, stderr) = self.exit_details().await;
        let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| stderr.contains(phrase));
        let message =
            if stderr.is_empty() { protocol_error.to_owned() } else { format!("ssh says: {stderr}") };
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
                let manual_command = command::manual_command(address, ssh_options);
                let is_storage_box =
                    address.host.ends_with(".your-storagebox.de") && address.port != Some(23);
                let port_hint = if is_storage_box {
                    "; a Storage Box accepts OpenSSH keys on port 23: sftp://USER@HOST:23/~/PATH"
                } else {
                    ""
                };
                let why = format!(
                    "cannot log in; {message}; `{manual_command}` must succeed without prompting, with a known host \
                     key and a key that needs no passphrase{port_hint}"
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

async fn capture_stderr_tail(mut stderr: ChildStderr, tail: Arc<Mutex<Vec<u8>>>) {
    let mut buffer = [0; 1024];
    while let Ok(read @ 1..) = stderr.read(&mut buffer).await {
        let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.extend_from_slice(&buffer[..read]);
        let excess = tail.len().saturating_sub(STDERR_TAIL_MAX_BYTES);
        tail.drain(..excess);
    }
}
