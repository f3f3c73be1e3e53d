//! Finds the database servers that run on this machine, also in containers, and how to reach each.
//!
//! Servers are found by their processes. All of them change into their data directory, which tells them apart.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::repo::snapshot::engine::DatabaseEngine;
use engine::sys::command::ChildInput;
use engine::sys::meta::owners::{OwnerCache, account};
use engine::sys::open_files::identity;
use machine::container::compose::SANDBOX_LABEL;
use machine::container::exec::{ContainerExec, DatabaseContainer};
use machine::container::processes::container_id;

use crate::driver::ConnectionProbe;
use crate::engines;
use crate::spec::ServerConnection;

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// The flags of a listening socket in `/proc/net/unix`, and its state in `/proc/net/tcp`.
const LISTENING_STATES: (&str, &str) = ("00010000", "0A");

#[derive(Clone)]
pub struct RunningServer {
    /// One of its processes.
    pub pid: u32,
    pub engine: DatabaseEngine,
    /// The data directory on this machine; `None` if it is only inside a container.
    pub directory: Option<PathBuf>,
    pub server: ServerConnection,
}

/// The servers that this process may inspect, each once.
pub fn servers() -> Vec<RunningServer> {
    let mut seen = HashSet::new();
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let found = processes.filter_map(|process| {
        let name = fs::read_to_string(process.join("comm")).ok()?;
        let matches_process = |probe: ConnectionProbe| probe.processes.contains(&name.trim_end());
        let engine = DatabaseEngine::ALL
            .into_iter()
            .find(|engine| engines::properties(*engine).probe.is_some_and(matches_process))?;
        let directory = identity(process.join("cwd"))?;
        seen.insert((engine.name(), directory)).then(|| describe(engine, &process, directory))?
    });
    found.collect()
}

fn describe(engine: DatabaseEngine, process: &Path, directory: (u64, u64)) -> Option<RunningServer> {
    let (path, pid) =
        (fs::read_link(process.join("cwd")).ok()?, process.file_name()?.to_str()?.parse().ok()?);
    if let Some((container_exec, container)) =
        container_id(process).and_then(|id| ContainerExec::find(&id, None).ok())
    {
        // This container belongs to a drill.
        if container.labels.contains_key(SANDBOX_LABEL) {
            return None;
        }
        let directory = container.host_path(&path);
        let server = ServerConnection {
            container: Some(DatabaseContainer { exec: container_exec, container }),
            ..ServerConnection::default()
        };
        return Some(RunningServer { pid, engine, directory, server });
    }
    // Otherwise it runs in a mount namespace that we cannot enter.
    identity(&path).filter(|found| *found == directory)?;
    let mut server = ServerConnection::default();
    let bin_dir = fs::read_link(process.join("exe")).ok()?.parent()?.to_owned();
    // Debian's PostgreSQL has wrappers in /usr/bin, which choose the version.
    server.bin_dir = (!bin_dir.starts_with("/usr") || bin_dir.starts_with("/usr/local")).then_some(bin_dir);
    if let Some(address) = engines::driver(engine).address_in(&path) {
        (server.socket, server.port) = address.ok()?;
        server.host = server.socket.is_none().then(|| "localhost".to_owned());
        let owner = OwnerCache::new().user_name(process.metadata().ok()?.uid())?.to_string();
        server.run_as = account(&owner).map(|found| (owner, found));
    } else {
        (server.socket, server.port) = listener(process);
        server.host = server.port.map(|_| "127.0.0.1".to_owned());
    }
    Some(RunningServer { pid, engine, directory: Some(path), server })
}

/// The socket on which `process` listens, or else its lowest port.
fn listener(process: &Path) -> (Option<PathBuf>, Option<u16>) {
    let files = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    let open_files: HashSet<PathBuf> = files.filter_map(|file| fs::read_link(file.path()).ok()).collect();
    let is_own = |inode: &str| open_files.contains(Path::new(&format!("socket:[{inode}]")));
    let table = |name: &str| fs::read_to_string(process.join("net").join(name)).unwrap_or_default();
    let socket =
        table("unix").lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            // MySQL's second socket speaks another protocol.
            [_, _, _, flags, _, _, inode, path]
                if flags == LISTENING_STATES.0 && is_own(inode) && !path.ends_with("mysqlx.sock") =>
            {
                Some(PathBuf::from(path))
            }
            _ => None,
        });
    let ports = table("tcp") + &table("tcp6");
    let ports = ports.lines().filter_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, address, _, state, _, _, _, _, _, inode, ..] if state == LISTENING_STATES.1 && is_own(inode) => {
            u16::from_str_radix(address.rsplit(':').next()?, 16).ok()
        }
        _ => None,
    });
    let port = ports.min().filter(|_| socket.is_none());
    (socket, port)
}

impl RunningServer {
    /// Finds a user that can log in without a configured password; returns whether there is one.
    pub fn find_user(&mut self) -> bool {
        let Some(probe) = engines::properties(self.engine).probe else { return false };
        self.accepts_login(&probe) || {
            self.server.user = probe.fallback_user.map(str::to_owned);
            self.server.user.is_some() && self.accepts_login(&probe)
        }
    }

    fn accepts_login(&self, probe: &ConnectionProbe) -> bool {
        let ConnectionProbe { clients, flags, query: query_args, expected_output: expected, .. } = *probe;
        let server = &self.server;
        let socket = server.socket.iter().map(|socket| (flags[0], socket.to_string_lossy().into_owned()));
        let host = server.host.iter().map(|host| ("-h", host.clone()));
        let options = socket.chain(host).chain(server.port.map(|port| (flags[1], port.to_string())));
        let options = options.chain(server.user.clone().map(|user| ("-U", user)));
        let args = options.flat_map(|(flag, value)| [flag.to_owned(), value]);
        let args: Vec<String> = args.chain(query_args.iter().map(|word| (*word).to_owned())).collect();
        clients.iter().any(|client| {
            let result = server
                .wrap_for_container(server.invocation(client, &args))
                .with_timeout(PROBE_TIMEOUT)
                .run(ChildInput::Nothing, None);
            result.is_ok_and(|finished| finished.text().trim() == expected)
        })
    }
}
