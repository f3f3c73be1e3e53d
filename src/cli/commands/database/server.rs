//! Finds the command that starts a database server, for a restore without one.

use std::fs;
use std::path::Path;

/// Parts of error messages that mean that no server is running, or that its programs are missing.
const NO_SERVER: [&str; 7] = [
    "Is the server running",
    "there is no account",
    "Connection refused",
    "ERROR 2002 ",
    "ERROR 2003 ",
    "cannot run psql",
    "cannot run mariadb",
];

/// The command that starts a server of `engine` on this machine, if `message` means that none is running.
pub fn how_to_start(engine: &str, message: &str) -> Option<String> {
    if !NO_SERVER.iter().any(|part| message.contains(part)) {
        return None;
    }
    let looked_for =
        message.split_once("connection to server ").and_then(|(_, rest)| rest.split_once(" failed"));
    let command = match engine {
        "postgres" => postgres(Path::new("/"), looked_for.map(|(place, _)| place)),
        "mariadb" | "mysql" => Some(mysql(engine, Path::new("/"))),
        _ => return None,
    };
    let place = looked_for.map(|(place, _)| format!("none answers {place}; --to names another"));
    Some(match (command, place) {
        (Some(command), Some(place)) => format!("start a server, and repeat this: {command} ({place})"),
        (Some(command), None) => format!("start a server, and repeat this: {command}"),
        (None, place) => format!("start the server, and repeat this: {}", place.unwrap_or_default()),
    })
}

/// Debian's programs manage several clusters; elsewhere there is one service. None if the server that was
/// looked for at `place` is not one of this machine's.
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
        return Some(match root.join("etc/debian_version").exists() {
            true => "apt-get install postgresql".into(),
            false => "install PostgreSQL's server, then `systemctl start postgresql`".into(),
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

/// True if a server with `settings` would answer at `place`, which is as `psql` names it.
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
        return match is_there("etc/debian_version") {
            true => format!("apt-get install {engine}-server"),
            false => format!("install the server of {engine}, then `systemctl start {engine}`"),
        };
    }
    let has_script_only = !is_there("run/systemd/system") && is_there(&format!("etc/init.d/{engine}"));
    let start =
        if has_script_only { format!("service {engine} start") } else { format!("systemctl start {engine}") };
    match is_there("var/lib/mysql/mysql") || !is_there("usr/bin/mariadb-install-db") {
        true => start,
        false => format!("mariadb-install-db --user=mysql && {start}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_fits_what_is_installed() {
        assert_eq!(how_to_start("postgres", "ERROR: the role is missing"), None);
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
