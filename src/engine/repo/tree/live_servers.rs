//! Recognises the files of a database server that was running while they were read.
//!
//! Such a copy is inconsistent, and the server may not start from it. Detection uses files that exist only while a
//! server runs, so it works on both directories and snapshots, and for servers in containers.

use std::fmt;

use crate::repo::snapshot::engine::DatabaseEngine;

/// Servers that change their files in place. Redis is not among them: it replaces its file whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerFamily {
    Postgres,
    Mysql,
    Mongo,
}

/// A file that every data directory has, and one that exists and is not empty while its server runs.
const MARKER_FILES: [(ServerFamily, &[u8], &[u8]); 3] = [
    (ServerFamily::Postgres, b"PG_VERSION", b"postmaster.pid"),
    (ServerFamily::Mysql, b"ibdata1", b"ibtmp1"),
    (ServerFamily::Mongo, b"WiredTiger", b"mongod.lock"),
];

impl ServerFamily {
    /// The server that runs on a directory; `size_of` gives the length of a file in it.
    pub fn running_in(size_of: impl Fn(&[u8]) -> Option<u64>) -> Option<Self> {
        let is_running = |data_marker: &[u8], running_marker: &[u8]| {
            size_of(running_marker) > Some(0) && size_of(data_marker).is_some()
        };
        MARKER_FILES
            .iter()
            .find(|(_, always, running)| is_running(always, running))
            .map(|(family, ..)| *family)
    }

    /// The server whose data a directory holds, running or not; `has_file` says whether it has a file.
    pub fn stored_in(has_file: impl Fn(&[u8]) -> bool) -> Option<Self> {
        MARKER_FILES.iter().find(|(_, always, _)| has_file(always)).map(|(family, ..)| *family)
    }

    /// The family of a dump's engine.
    pub fn of_engine(engine: DatabaseEngine) -> Option<Self> {
        match engine {
            DatabaseEngine::Postgres | DatabaseEngine::PostgresBase => Some(ServerFamily::Postgres),
            DatabaseEngine::Mysql | DatabaseEngine::Mariadb => Some(ServerFamily::Mysql),
            DatabaseEngine::Sqlite | DatabaseEngine::Redis | DatabaseEngine::Command => None,
        }
    }
}

impl fmt::Display for ServerFamily {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ServerFamily::Postgres => "PostgreSQL",
            ServerFamily::Mysql => "MariaDB or MySQL",
            ServerFamily::Mongo => "MongoDB",
        })
    }
}

/// The data directory of a running server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveServer {
    pub family: ServerFamily,
    pub path: Vec<u8>,
}

/// A dump, as its settings or its attachment describe it.
#[derive(Clone, Copy, Debug)]
pub struct DumpTarget<'a> {
    pub engine: DatabaseEngine,
    pub host: Option<&'a str>,
}

/// The servers that `dumps` may not cover. Nothing ties a dump to a directory, so all servers of a family are
/// named if this machine has fewer dumps of it.
pub fn without_dump<'a>(servers: &'a [LiveServer], dumps: &[DumpTarget<'_>]) -> Vec<&'a LiveServer> {
    let is_local =
        |host: &str| ["localhost", "127.", "::1", "/"].iter().any(|prefix| host.starts_with(prefix));
    let has_no_dump = |server: &&LiveServer| {
        let covers_server = |dump: &&DumpTarget<'_>| {
            ServerFamily::of_engine(dump.engine) == Some(server.family) && dump.host.is_none_or(is_local)
        };
        dumps.iter().filter(covers_server).count()
            < servers.iter().filter(|other| other.family == server.family).count()
    };
    servers.iter().filter(has_no_dump).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_named_unless_this_machine_has_a_dump_for_each_of_its_family() {
        let server = |family, path: &str| LiveServer { family, path: path.into() };
        let servers = [
            server(ServerFamily::Postgres, "/a"),
            server(ServerFamily::Postgres, "/b"),
            server(ServerFamily::Mysql, "/c"),
        ];
        let named = |dumps: &[(&str, Option<&str>)]| {
            let dump = |&(engine, host)| DumpTarget { engine: DatabaseEngine::parse(engine).unwrap(), host };
            let dumps: Vec<DumpTarget<'_>> = dumps.iter().map(dump).collect();
            without_dump(&servers, &dumps).iter().flat_map(|server| server.path.clone()).collect::<Vec<u8>>()
        };
        assert_eq!(named(&[("postgres", None), ("mariadb", Some("localhost"))]), b"/a/b");
        assert_eq!(named(&[("postgres", None), ("postgres-base", None), ("mysql", Some("db1"))]), b"/c");
        assert_eq!(ServerFamily::running_in(|name| (name == b"PG_VERSION").then_some(3)), None);
    }
}
