//! A real sshd on loopback, with its own configuration and keys, behind a relay that can cut connections.
//!
//! Each connection gets an `sshd -i`, as from inetd, so no port has to be guessed and nothing outlives a test.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use engine::crypto::x25519::Identity;

use crate::program::{Run, Sandbox, finish};
use crate::servers::succeed;
use crate::skip;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_lifeboat");

/// The relay's fault settings and counters.
#[derive(Default)]
pub struct Line {
    /// A connection is cut when it has carried this many bytes in one direction; 0 for never.
    pub cut_after_bytes: AtomicU64,
    /// The maximum number of concurrent connections, or 0 for no limit.
    pub open_max: AtomicU64,
    /// While set, every transfer is delayed by 10 ms.
    pub is_distant: AtomicBool,
    pub cuts: AtomicU64,
    pub connections: AtomicU64,
    open: AtomicU64,
    is_over: AtomicBool,
}

pub struct Sshd {
    dir: tempfile::TempDir,
    pub port: u16,
    pub user: String,
    pub line: Arc<Line>,
}

impl Sshd {
    /// Starts a server with these extra `settings`. The key `admin` has full access.
    pub fn start(settings: &str) -> Option<Self> {
        let program = PathBuf::from("/usr/sbin/sshd");
        if !program.exists() {
            skip::skip("there is no sshd");
            return None;
        }
        if !skip::are_there(&["ssh", "ssh-keygen"]) {
            return None;
        }
        // sshd requires this only when it runs as root.
        let _ = fs::create_dir_all("/run/sshd");
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut id = Command::new("id");
        id.arg("-un");
        let (port, user) = (listener.local_addr().unwrap().port(), succeed(id).trim().to_owned());
        // The stores sync every object, which is free on an in-memory file system.
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let sshd = Self { dir, port, user, line: Arc::default() };
        let dir = sshd.dir.path().display();
        let server = format!(
            "HostKey {dir}/host\nAuthorizedKeysFile {dir}/authorized_keys\nStrictModes no\nUsePAM no\n\
             PermitUserRC no\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n\
             KexAlgorithms curve25519-sha256\nSubsystem sftp internal-sftp\n{settings}\n"
        );
        fs::write(sshd.path("sshd_config"), server).unwrap();
        let client = format!(
            "Host nas\nHostName 127.0.0.1\nPort {port}\nUser {}\nIdentityFile {dir}/admin\n\
             Host *\nUserKnownHostsFile {dir}/known_hosts\nIdentityAgent none\n",
            sshd.user
        );
        fs::write(sshd.path("ssh_config"), client).unwrap();
        sshd.trust(port, &sshd.make_key("host"));
        sshd.authorize(&sshd.make_key("admin"));
        let (line, config) = (Arc::clone(&sshd.line), sshd.path("sshd_config"));
        thread::spawn(move || {
            for socket in listener.incoming().flatten().take_while(|_| !line.is_over.load(Ordering::Relaxed))
            {
                let (line, program, config) = (Arc::clone(&line), program.clone(), config.clone());
                thread::spawn(move || line.carry(&socket, &program, &config));
            }
        });
        Some(sshd)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Generates a key with this name, and returns its public key.
    pub fn make_key(&self, name: &str) -> String {
        let mut keygen = Command::new("ssh-keygen");
        keygen.args(["-q", "-t", "ed25519", "-N", "", "-C", name, "-f"]).arg(self.path(name));
        succeed(keygen);
        fs::read_to_string(self.path(&format!("{name}.pub"))).unwrap().trim().to_owned()
    }

    fn append(&self, name: &str, line: &str) {
        let mut file = fs::File::options().create(true).append(true).open(self.path(name)).unwrap();
        writeln!(file, "{line}").unwrap();
    }

    pub fn authorize(&self, line: &str) {
        self.append("authorized_keys", line);
    }

    pub fn trust(&self, port: u16, host_key: &str) {
        self.append("known_hosts", &format!("[127.0.0.1]:{port} {host_key}"));
    }

    /// The options of an address that logs in with `key`.
    pub fn options(&self, key: &str) -> String {
        format!("ssh-config={}&identity={}", self.path("ssh_config").display(), self.path(key).display())
    }

    pub fn url(&self, scheme: &str, path: impl AsRef<Path>, key: &str) -> String {
        let (user, port, path) = (&self.user, self.port, path.as_ref().display());
        let program = if scheme == "ssh" { format!("&program={PROGRAM}") } else { String::new() };
        format!("{scheme}://{user}@127.0.0.1:{port}{path}?{}{program}", self.options(key))
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        self.line.is_over.store(true, Ordering::Relaxed);
        // Wakes the listener.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

impl Line {
    fn carry(&self, socket: &TcpStream, program: &Path, config: &Path) {
        self.connections.fetch_add(1, Ordering::Relaxed);
        let (others, open_max) =
            (self.open.fetch_add(1, Ordering::Relaxed), self.open_max.load(Ordering::Relaxed));
        if open_max == 0 || others < open_max {
            let mut sshd = Command::new(program);
            sshd.args(["-i", "-e", "-f"]).arg(config).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut sshd = sshd.stderr(Stdio::null()).spawn().unwrap();
            let (input, output) = (sshd.stdin.take().unwrap(), sshd.stdout.take().unwrap());
            socket.set_nodelay(true).unwrap();
            thread::scope(|scope| {
                scope.spawn(|| self.pump(socket, input, socket));
                self.pump(output, socket, socket);
            });
            sshd.wait().unwrap();
        }
        self.open.fetch_sub(1, Ordering::Relaxed);
    }

    fn pump(&self, mut from: impl Read, mut to: impl Write, socket: &TcpStream) {
        let (mut buffer, mut carried) = (vec![0; 1 << 16], 0);
        while let Ok(read @ 1..) = from.read(&mut buffer) {
            carried += read as u64;
            if self.is_distant.load(Ordering::Relaxed) {
                thread::sleep(Duration::from_millis(10));
            }
            if (1..carried).contains(&self.cut_after_bytes.load(Ordering::Relaxed)) {
                self.cuts.fetch_add(1, Ordering::Relaxed);
                break;
            }
            if to.write_all(&buffer[..read]).is_err() {
                break;
            }
        }
        let _ = socket.shutdown(Shutdown::Both);
    }
}

/// A machine whose key has full permissions in the repositories that it creates.
pub struct Machine {
    pub sandbox: Sandbox,
    recipient: String,
}

impl Machine {
    pub fn new() -> Self {
        let (sandbox, identity) = (Sandbox::new(), Identity::generate());
        fs::write(sandbox.path("identity"), identity.to_secret_text().expose()).unwrap();
        Self { sandbox, recipient: identity.to_recipient().to_string() }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.sandbox.path(name)
    }

    pub fn run(&self, url: &str, words: &[&str]) -> Run {
        let mut command = self.sandbox.command(words);
        command.env("LIFEBOAT_REPO", url).env("LIFEBOAT_IDENTITY_FILE", self.path("identity"));
        finish(command)
    }

    #[track_caller]
    pub fn must(&self, url: &str, words: &[&str]) -> Run {
        let run = self.run(url, words);
        assert_eq!(run.status, Some(0), "{words:?}: {run:?}");
        run
    }

    pub fn init(&self, url: &str) -> Run {
        self.run(url, &["init", "--recipient", &self.recipient])
    }

    /// Restores the directory `source` of the newest snapshot, and compares it with the original.
    #[track_caller]
    pub fn expect_restored(&self, url: &str, source: &Path) {
        let target = tempfile::tempdir_in(self.path("")).unwrap();
        let target = target.path().join("out");
        self.must(
            url,
            &["restore", &format!("latest:{}", source.display()), "--target", target.to_str().unwrap()],
        );
        crate::world::assert_same(source, &target);
    }
}
