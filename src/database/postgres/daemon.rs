//! Finds and starts PostgreSQL's server.

use std::fs;
use std::path::Path;

use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::engine::DatabaseEngine;
use machine::action::CommandLine;
use machine::script;

use crate::driver::{ServerControl, ServerDefaults, ServerLaunch};
use crate::postgres::roles::literal;
use crate::restore::LoadPlanner;

/// Databases in a new cluster: `postgres` and two templates.
const NEW_CLUSTER_DATABASE_COUNT: usize = 3;

/// What a dump of PostgreSQL records of its cluster, in the order in which `resident.sh` takes it.
pub(crate) const CLUSTER_FACTS: [&str; 5] =
    ["superuser", "template_encoding", "collate", "ctype", "data_checksums"];

/// The settings that a dump records because its extensions load only with them, in the order in which `start.sh` takes them.
pub(crate) const LOAD_SETTINGS: [&str; 2] = ["shared_preload_libraries", "cron.database_name"];

/// PostgreSQL's program directories, as the text before and after the major version.
const BIN_DIR_PATTERNS: [(&str, &str); 2] = [("/usr/lib/postgresql/", "/bin"), ("/usr/pgsql-", "/bin")];

/// How many newer major versions to look for, beyond the requested one.
const NEWER_MAJORS_MAX: u32 = 8;

/// Creates a cluster and marks it as complete. An incomplete cluster is recreated.
const CREATE_CLUSTER: &str = script!("daemon/new.sh");

/// Uses the files of a cluster that root has unpacked.
const USE_UNPACKED_CLUSTER: &str = script!("daemon/unpacked.sh");

/// Starts PostgreSQL with fresh settings: the originals refer to the lost machine's files. It preloads those of the libraries `$7`
/// that are here, without the workers that would begin their scheduled jobs.
const START: &str = script!("daemon/start.sh");

/// PostgreSQL's server, by the kind of backup that it is started for.
#[derive(Clone, Copy)]
pub(crate) enum Postmaster {
    Dump,
    BaseBackup,
}

impl ServerControl for Postmaster {
    fn defaults(&self) -> ServerDefaults {
        let (programs, start) = match self {
            Self::Dump => {
                ("postgres, initdb and pg_ctl of that version or a newer one", &[CREATE_CLUSTER, START])
            }
            Self::BaseBackup => {
                ("postgres and pg_ctl of exactly that major version", &[USE_UNPACKED_CLUSTER, START])
            }
        };
        ServerDefaults {
            account: "postgres",
            superuser: "postgres",
            port: 5432,
            unit: "postgresql",
            data_root: "/var/lib/postgresql",
            table_path_condition: "$0 ~ \"/(base|pg_tblspc)/\" && $NF + 0 >= 16384",
            required_programs: programs,
            socket_suffix: "",
            start_script: start,
        }
    }

    fn source_engine(&self, _: &Attachment) -> DatabaseEngine {
        match self {
            Self::Dump => DatabaseEngine::Postgres,
            Self::BaseBackup => DatabaseEngine::PostgresBase,
        }
    }

    fn settings(&self, dump: &Attachment) -> Vec<String> {
        let [libraries, database] =
            LOAD_SETTINGS.map(|name| dump.details.get(name).map_or("", String::as_str));
        // A snapshot may choose among the installed libraries, but cannot name any other file.
        let names = libraries
            .split(',')
            .map(|name| name.trim_matches([' ', '"']).trim_start_matches("$libdir/").trim_end_matches(".so"));
        let safe_names =
            names.filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c)));
        let line = (!database.is_empty()).then(|| {
            format!(
                "{} = {}",
                LOAD_SETTINGS[1],
                literal(&database.replace('\\', "\\\\").replace('\n', "\\n"))
            )
        });
        vec![Vec::from_iter(safe_names).join(" "), line.unwrap_or_default()]
    }

    fn is_installed_in(&self, dir: &Path) -> bool {
        let has_all = |names: &[&str]| names.iter().all(|name| dir.join(name).is_file());
        has_all(&["postgres", "pg_ctl", "psql", "pg_isready"])
            && (matches!(self, Self::BaseBackup) || has_all(&["initdb", "pg_restore"]))
    }

    fn find_bin_dir(&self, major: Option<u32>) -> Option<Option<String>> {
        let lowest = major.unwrap_or(10);
        let newer_count = if matches!(self, Self::Dump) { NEWER_MAJORS_MAX } else { 0 };
        let mut dirs = (lowest..=lowest + newer_count)
            .flat_map(|version| BIN_DIR_PATTERNS.map(|(before, after)| format!("{before}{version}{after}")));
        dirs.find(|dir| self.is_installed_in(Path::new(dir))).map(Some)
    }

    fn has_database_command(&self, planner: &LoadPlanner<'_>, database: &str) -> CommandLine {
        planner.postgres_has_database(database)
    }

    fn ping_command(&self, socket: &str, port: &str) -> CommandLine {
        CommandLine::new(["pg_isready", "-q", "-h", socket, "-p", port])
    }

    fn start_hint<'m>(&self, message: &'m str) -> (Option<String>, Option<&'m str>) {
        (start_command(Path::new("/"), unreachable_address(message)), unreachable_address(message))
    }

    fn start_command_if_empty(&self, message: &str) -> Option<String> {
        unreachable_address(message).and_then(start_command_if_empty_postgres)
    }

    fn launch<'a>(&self, dump: &'a Attachment, socket_dir: &str) -> ServerLaunch<'a> {
        let facts = CLUSTER_FACTS.map(|name| dump.details.get(name).map_or("", String::as_str));
        ServerLaunch {
            script: include_str!("resident.sh"),
            arguments: facts.to_vec(),
            stop_signal: "INT",
            socket: socket_dir.to_owned(),
            port: Some("5432"),
            user: if facts[0].is_empty() { "postgres" } else { facts[0] },
            login: None,
        }
    }
}

/// The address at which `psql` found no server.
fn unreachable_address(message: &str) -> Option<&str> {
    Some(message.split_once("connection to server ")?.1.split_once(" failed")?.0)
}

fn start_command_if_empty_postgres(address: &str) -> Option<String> {
    let command = start_command(Path::new("/"), Some(address))?;
    let words: Vec<&str> = command.split(' ').collect();
    let ["pg_createcluster" | "pg_ctlcluster", version, name, _] = words[..] else { return None };
    let data = format!("/var/lib/postgresql/{version}/{name}");
    let is_default_data_dir =
        match fs::read_to_string(format!("/etc/postgresql/{version}/{name}/postgresql.conf")) {
            Ok(settings) => settings.contains(&format!("\ndata_directory = '{data}'")),
            Err(_) => listens_at("", address),
        };
    let databases = fs::read_dir(format!("{data}/base")).into_iter().flatten().count();
    (is_default_data_dir && databases <= NEW_CLUSTER_DATABASE_COUNT).then_some(command)
}

/// The command that starts PostgreSQL: per cluster on Debian, a single service elsewhere. `None` if the address is not
/// that of a local server.
fn start_command(root: &Path, address: Option<&str>) -> Option<String> {
    let names = |dir: &str| {
        let entries = fs::read_dir(root.join(dir)).into_iter().flatten().flatten();
        let mut names: Vec<String> =
            entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.sort_by_key(|name| name.parse::<u32>().unwrap_or_default());
        names
    };
    let is_remote = |address: &str| {
        address.starts_with("at ")
            && !["\"localhost\"", "\"127.", "\"::1\""].iter().any(|own| address.contains(own))
    };
    if address.is_some_and(is_remote) {
        return None;
    }
    let versions = names("usr/lib/postgresql");
    let Some(newest) = versions.last() else {
        return Some(if root.join("etc/debian_version").exists() {
            "apt-get install postgresql".into()
        } else {
            "install the PostgreSQL server, then run `systemctl start postgresql`".into()
        });
    };
    let mut clusters = versions.iter().rev().flat_map(|version| {
        names(&format!("etc/postgresql/{version}")).into_iter().map(move |name| (version, name))
    });
    let mut clusters = clusters.by_ref().peekable();
    if clusters.peek().is_none() {
        return Some(format!("pg_createcluster {newest} main --start"));
    }
    let (version, name) = clusters.find(|(version, name)| {
        let file = root.join(format!("etc/postgresql/{version}/{name}/postgresql.conf"));
        let settings = fs::read_to_string(file).unwrap_or_default();
        address.is_none_or(|address| listens_at(&settings, address))
    })?;
    Some(format!("pg_ctlcluster {version} {name} start"))
}

/// True if a server with `settings` would listen at the given address, as printed by `psql`.
fn listens_at(settings: &str, address: &str) -> bool {
    let setting = |name: &str, default: &str| {
        let mut lines =
            settings.lines().filter_map(|line| line.trim_start().strip_prefix(name)?.split('#').next());
        lines.next_back().unwrap_or(default).trim_matches([' ', '\t', '=', '\'']).to_owned()
    };
    let port = setting("port", "5432");
    let Some((directory, rest)) = address.split_once("/.s.PGSQL.") else {
        return address.ends_with(&format!("port {port}"));
    };
    let directory = directory.trim_start_matches("on socket \"").trim_start_matches("/var");
    let sockets = setting("unix_socket_directories", "/var/run/postgresql");
    rest.trim_end_matches('"') == port
        && sockets.split(',').any(|one| one.trim().trim_start_matches("/var") == directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_fits_what_is_installed() {
        let root = tempfile::tempdir().unwrap();
        let make = |path: &str| fs::create_dir_all(root.path().join(path)).unwrap();
        make("etc/debian_version");
        assert_eq!(start_command(root.path(), None).unwrap(), "apt-get install postgresql");
        make("usr/lib/postgresql/9");
        make("usr/lib/postgresql/15");
        assert_eq!(start_command(root.path(), None).unwrap(), "pg_createcluster 15 main --start");
        make("etc/postgresql/15/main");
        assert_eq!(start_command(root.path(), None).unwrap(), "pg_ctlcluster 15 main start");
        make("etc/postgresql/15/shop");
        let settings =
            "port = 5650   # (change requires restart)\nunix_socket_directories = '/run/postgresql'\n";
        fs::write(root.path().join("etc/postgresql/15/shop/postgresql.conf"), settings).unwrap();
        for (address, name) in [
            ("on socket \"/var/run/postgresql/.s.PGSQL.5650\"", Some("shop")),
            ("on socket \"/var/run/postgresql/.s.PGSQL.5432\"", Some("main")),
            ("at \"localhost\" (127.0.0.1), port 5650", Some("shop")),
            ("on socket \"/var/run/postgresql/.s.PGSQL.5651\"", None),
            ("on socket \"/tmp/own/.s.PGSQL.5650\"", None),
            ("at \"db1\" (10.0.0.1), port 5650", None),
        ] {
            let command = name.map(|name| format!("pg_ctlcluster 15 {name} start"));
            assert_eq!(start_command(root.path(), Some(address)), command, "{address}");
        }
    }
}
