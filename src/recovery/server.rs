//! Finds the command that starts a database server when a restore finds none running.
//!
//! Only an empty server is started automatically. A server with data may have been stopped on purpose.

use std::fs;
use std::path::Path;

use crate::app::context::Context;
use crate::app::exit::Failure;
use crate::repo::snapshot::engine::Engine;
use crate::sys::command::{Input, Invocation};
use crate::sys::process::is_root;
use crate::system::programs::PATH;

/// Databases in a new cluster: `postgres` and two templates.
const POSTGRES_OWN: usize = 3;
/// Directories in the data directory of a new MariaDB.
const MARIADB_OWN: [&str; 4] = ["mysql", "performance_schema", "sys", "lost+found"];

/// What the clients of PostgreSQL, MySQL and MariaDB print if no server is running.
const NO_SERVER: [&str; 4] = ["Is the server running", "Connection refused", "ERROR 2002 ", "ERROR 2003 "];

/// The command that starts a server of `engine` on this machine, if its programs are missing or a client's
/// `message` means that none is running.
pub fn how_to_start(engine: Option<Engine>, message: &str, lacks_programs: bool) -> Option<String> {
    if !lacks_programs && !NO_SERVER.iter().any(|part| message.contains(part)) {
        return None;
    }
    let looked_for = looked_for(message);
    let command = match engine? {
        Engine::Postgres => postgres(Path::new("/"), looked_for),
        engine @ (Engine::Mariadb | Engine::Mysql) => Some(mysql(engine.name(), Path::new("/"))),
        _ => return None,
    };
    let place = looked_for.map(|place| format!("no server answers {place}; choose another with --to"));
    Some(match (command, place) {
        (Some(command), Some(place)) => format!("start a server, and repeat this: {command} ({place})"),
        (Some(command), None) => format!("start a server, and repeat this: {command}"),
        (None, place) => format!("start the server, and repeat this: {}", place.unwrap_or_default()),
    })
}

/// The address at which `psql` found no server.
fn looked_for(message: &str) -> Option<&str> {
    Some(message.split_once("connection to server ")?.1.split_once(" failed")?.0)
}

/// Starts an empty server if `message` shows that nothing is listening where Debian's packaged server would.
/// Returns whether a server was started.
pub fn start_empty(engine: Option<Engine>, message: &str, context: &Context) -> Result<bool, Failure> {
    if !is_root() || !NO_SERVER.iter().any(|part| message.contains(part)) {
        return Ok(false);
    }
    let command = match engine {
        Some(Engine::Postgres) => looked_for(message).and_then(empty_postgres),
        Some(Engine::Mariadb) if message.contains("/run/mysqld/mysqld.sock'") => empty_mariadb(),
        _ => None,
    };
    let Some(command) = command else { return Ok(false) };
    context.output.note(&format!("no server is running; starting an empty one: {command}"));
    // The server outlives this program, so it must share neither its session nor its pipes.
    let script = format!("exec > /dev/null 2>&1; cd /; umask 022; {command}");
    let start = Invocation::new("setsid", ["--wait", "sh", "-c", &script]).without_secrets();
    let start = start.variable("PATH", PATH).variable("LC_ALL", "C.UTF-8");
    let is_up = start.run(Input::Nothing, Some(context.interrupt()?)).is_ok_and(|end| end.is_success());
    if !is_up {
        context.output.warn("the server did not start; run that command to see why");
    }
    Ok(is_up)
}

fn empty_postgres(place: &str) -> Option<String> {
    let command = postgres(Path::new("/"), Some(place))?;
    let words: Vec<&str> = command.split(' ').collect();
    let ["pg_createcluster" | "pg_ctlcluster", version, name, _] = words[..] else { return None };
    let data = format!("/var/lib/postgresql/{version}/{name}");
    let is_usual = match fs::read_to_string(format!("/etc/postgresql/{version}/{name}/postgresql.conf")) {
        Ok(settings) => settings.contains(&format!("\ndata_directory = '{data}'")),
        Err(_) => listens("", place),
    };
    let databases = fs::read_dir(format!("{data}/base")).into_iter().flatten().count();
    (is_usual && databases <= POSTGRES_OWN).then_some(command)
}

fn empty_mariadb() -> Option<String> {
    let options = Invocation::new("/usr/sbin/mariadbd", ["--print-defaults"]).without_secrets();
    let options = options.run(Input::Nothing, None).ok()?.text();
    let data = options.split_whitespace().rev().find_map(|option| option.strip_prefix("--datadir="));
    let data = Path::new(data.unwrap_or("/var/lib/mysql"));
    let mut entries = fs::read_dir(data).into_iter().flatten().flatten().map(|entry| entry.path());
    let create = if data.join("mysql").exists() {
        let is_own = |path: &Path| !path.is_dir() || MARIADB_OWN.iter().any(|own| path.ends_with(own));
        entries.all(|path| is_own(&path)).then_some("")
    } else {
        let is_empty = entries.all(|path| path.ends_with("lost+found"));
        is_empty.then_some("mariadb-install-db --user=mysql --skip-test-db && ")
    };
    Some(format!("{}service mariadb start", create?))
}

/// The command that starts PostgreSQL: per cluster on Debian, a single service elsewhere. `None` if `place`
/// is not the address of a local server.
fn postgres(root: &Path, place: Option<&str>) -> Option<String> {
    let names = |dir: &str| {
        let entries = fs::read_dir(root.join(dir)).into_iter().flatten().flatten();
        let mut names: Vec<String> =
            entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.sort_by_key(|name| name.parse::<u32>().unwrap_or_default());
        names
    };
    let is_elsewhere = |place: &str| {
        place.starts_with("at ")
            && !["\"localhost\"", "\"127.", "\"::1\""].iter().any(|own| place.contains(own))
    };
    if place.is_some_and(is_elsewhere) {
        return None;
    }
    let versions = names("usr/lib/postgresql");
    let Some(newest) = versions.last() else {
        return Some(if root.join("etc/debian_version").exists() {
            "apt-get install postgresql".into()
        } else {
            "install PostgreSQL's server, then `systemctl start postgresql`".into()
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
        place.is_none_or(|place| listens(&settings, place))
    })?;
    Some(format!("pg_ctlcluster {version} {name} start"))
}

/// True if a server with `settings` would listen at `place`, an address as printed by `psql`.
fn listens(settings: &str, place: &str) -> bool {
    let setting = |name: &str, default: &str| {
        let mut lines =
            settings.lines().filter_map(|line| line.trim_start().strip_prefix(name)?.split('#').next());
        lines.next_back().unwrap_or(default).trim_matches([' ', '\t', '=', '\'']).to_owned()
    };
    let port = setting("port", "5432");
    let Some((directory, rest)) = place.split_once("/.s.PGSQL.") else {
        return place.ends_with(&format!("port {port}"));
    };
    let directory = directory.trim_start_matches("on socket \"").trim_start_matches("/var");
    let sockets = setting("unix_socket_directories", "/var/run/postgresql");
    rest.trim_end_matches('"') == port
        && sockets.split(',').any(|one| one.trim().trim_start_matches("/var") == directory)
}

fn mysql(engine: &str, root: &Path) -> String {
    let is_there = |path: &str| root.join(path).exists();
    if !["usr/sbin/mariadbd", "usr/sbin/mysqld", "usr/libexec/mariadbd"].iter().any(|path| is_there(path)) {
        return if is_there("etc/debian_version") {
            format!("apt-get install {engine}-server")
        } else {
            format!("install the server of {engine}, then `systemctl start {engine}`")
        };
    }
    let has_script_only = !is_there("run/systemd/system") && is_there(&format!("etc/init.d/{engine}"));
    let start =
        if has_script_only { format!("service {engine} start") } else { format!("systemctl start {engine}") };
    if is_there("var/lib/mysql/mysql") || !is_there("usr/bin/mariadb-install-db") {
        start
    } else {
        format!("mariadb-install-db --user=mysql && {start}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_fits_what_is_installed() {
        assert_eq!(how_to_start(Some(Engine::Postgres), "ERROR: the role is missing", false), None);
        let root = tempfile::tempdir().unwrap();
        let make = |path: &str| fs::create_dir_all(root.path().join(path)).unwrap();
        make("etc/debian_version");
        assert_eq!(postgres(root.path(), None).unwrap(), "apt-get install postgresql");
        make("usr/lib/postgresql/9");
        make("usr/lib/postgresql/15");
        assert_eq!(postgres(root.path(), None).unwrap(), "pg_createcluster 15 main --start");
        make("etc/postgresql/15/main");
        assert_eq!(postgres(root.path(), None).unwrap(), "pg_ctlcluster 15 main start");
        make("etc/postgresql/15/shop");
        let settings =
            "port = 5650   # (change requires restart)\nunix_socket_directories = '/run/postgresql'\n";
        fs::write(root.path().join("etc/postgresql/15/shop/postgresql.conf"), settings).unwrap();
        for (place, name) in [
            ("on socket \"/var/run/postgresql/.s.PGSQL.5650\"", Some("shop")),
            ("on socket \"/var/run/postgresql/.s.PGSQL.5432\"", Some("main")),
            ("at \"localhost\" (127.0.0.1), port 5650", Some("shop")),
            ("on socket \"/var/run/postgresql/.s.PGSQL.5651\"", None),
            ("on socket \"/tmp/own/.s.PGSQL.5650\"", None),
            ("at \"db1\" (10.0.0.1), port 5650", None),
        ] {
            let command = name.map(|name| format!("pg_ctlcluster 15 {name} start"));
            assert_eq!(postgres(root.path(), Some(place)), command, "{place}");
        }
        assert_eq!(mysql("mariadb", root.path()), "apt-get install mariadb-server");
        make("usr/sbin/mariadbd");
        make("usr/bin/mariadb-install-db");
        assert_eq!(
            mysql("mariadb", root.path()),
            "mariadb-install-db --user=mysql && systemctl start mariadb"
        );
        make("var/lib/mysql/mysql");
        assert_eq!(mysql("mariadb", root.path()), "systemctl start mariadb");
    }
}
