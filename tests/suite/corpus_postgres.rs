//! A corpus of small PostgreSQL databases, each dumped, loaded, and compared with its source.
//!
//! The oracle is the text that `pg_dump` prints of both, in the database's own encoding: the catalogue and the
//! raw bytes of every value. It shares no code with Lifeboat's own comparison.

mod accounts;
mod errors;
mod tables;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::databases::{PG_PROGRAMS, configure, run, text};
use crate::program::Run;
use crate::servers::{Server, are_there, directory, find, succeed, unprivileged};
use crate::world::World;

/// The database with most of the test cases.
const LARGEST: &str = "it's \"größe\"";

/// The programs of the system's PostgreSQL.
fn system() -> Option<PathBuf> {
    are_there(PG_PROGRAMS).then(|| find("initdb").unwrap().parent().unwrap().to_owned())
}

/// The programs of PostgreSQL 18, in a place that the servers' account can reach.
fn newest() -> Option<PathBuf> {
    let bin = std::env::var_os("LIFEBOAT_TEST_POSTGRES_18").map(PathBuf::from);
    if bin.is_none() {
        crate::skip::skip("LIFEBOAT_TEST_POSTGRES_18 does not say where the programs of PostgreSQL 18 are");
    }
    bin
}

/// A server with its programs and the name of its first superuser.
struct Postgres {
    server: Server,
    bin: PathBuf,
    user: &'static str,
}

impl Postgres {
    fn new(dir: &Path, bin: &Path, user: &'static str, zone: &str) -> Self {
        Self::with(dir, bin, user, &[&format!("--timezone={zone}")])
    }

    fn with(dir: &Path, bin: &Path, user: &'static str, options: &[&str]) -> Self {
        let (dir, program) = (directory(dir), |name: &str| unprivileged(text(&bin.join(name))));
        let data = dir.join("data");
        let mut initdb = program("initdb");
        initdb.args(["-D", text(&data), "-A", "trust", "-U", user, "--no-sync", "-E", "UTF8", "--locale=C"]);
        succeed(initdb);
        let mut command = program("postgres");
        command.args(["-D", text(&data), "-k", text(&dir), "--listen_addresses="]);
        command.args(options);
        let server = Server::start(&dir, command, || {
            let mut command = Command::new(bin.join("pg_isready"));
            command.args(["-h", text(&dir), "-U", user]);
            command
        });
        Self { server, bin: bin.to_owned(), user }
    }

    fn client(&self, program: &Path, database: &str) -> Command {
        let mut command = Command::new(program);
        command.args(["-h", text(&self.server.dir), "-U", self.user]).env("PGDATABASE", database);
        command.env("PGOPTIONS", "-c role=none");
        command
    }

    fn psql(&self, database: &str) -> Command {
        let mut command = self.client(&self.bin.join("psql"), database);
        command.args(["-XqAt", "-v", "ON_ERROR_STOP=1"]);
        command
    }

    fn ask(&self, database: &str, query: &str) -> String {
        let mut command = self.psql(database);
        command.args(["-c", query]);
        succeed(command)
    }

    fn play(&self, script: &str) {
        let path = self.server.dir.join("script.sql");
        fs::write(&path, script).unwrap();
        let mut command = self.psql("postgres");
        command.arg("-f").arg(path);
        succeed(command);
    }

    /// The output of the `pg_dump` in `bin` for `database`, without comments, and with its bytes escaped.
    fn printed(&self, bin: &Path, database: &str, options: &[&str]) -> Vec<String> {
        let encoding = self.ask(database, "SHOW server_encoding");
        let mut command = self.client(&bin.join("pg_dump"), database);
        let output = command.args(["-E", &encoding]).args(options).env("PGTZ", "<+00>0").output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let is_noise = |line: &&[u8]| {
            let starts = ["-- Dumped ", "\\restrict ", "\\unrestrict "];
            starts.iter().any(|start| line.starts_with(start.as_bytes()))
        };
        let lines = output.stdout.split(|byte| *byte == b'\n').filter(|line| !is_noise(line));
        let shown = |line: &[u8]| match line.len() {
            ..2000 => line.escape_ascii().to_string(),
            _ => blake3::hash(line).to_string(),
        };
        lines.map(shown).collect()
    }

    /// Makes this server the source of the job, dumped by the programs in `bin`.
    fn configure_as_source(&self, world: &World, bin: &Path, more: &str) {
        let (socket, user) = (&self.server.dir, self.user);
        configure(
            world,
            &format!("engine = 'postgres'\nsocket = {socket:?}\nuser = '{user}'\nbin_dir = {bin:?}\n{more}"),
        );
    }

    fn restore(&self, world: &World, bin: &Path, more: &[&str]) -> Run {
        let to = format!("{}@{}", self.user, text(&self.server.dir));
        run(
            world,
            &[&["database", "restore", "latest", "main", "--to", &to, "--bin-dir", text(bin)][..], more]
                .concat(),
        )
    }

    fn databases(&self) -> String {
        self.ask(
            "postgres",
            "SELECT string_agg(datname, ' ' ORDER BY datname) FROM pg_database WHERE oid > 16383",
        )
    }
}

#[track_caller]
fn expect(run: &Run, status: i32, words: &[&str]) {
    let said = format!("{}{}", run.stdout, run.stderr);
    assert!(
        run.status == Some(status) && words.iter().all(|word| said.contains(word)),
        "{:?}: {said}",
        run.status
    );
}

#[track_caller]
fn assert_same_lines(source: &[String], restored: &[String]) {
    let at = source.iter().zip(restored).position(|(one, other)| one != other);
    let from = at.unwrap_or(source.len().min(restored.len()));
    assert_eq!(
        source[from..].iter().take(6).collect::<Vec<_>>(),
        restored[from..].iter().take(6).collect::<Vec<_>>()
    );
}

/// The programs of `bin`, except that `script` runs in place of `name`, with the real one in `$real`.
fn altered(world: &World, bin: &Path, name: &str, script: &str) -> PathBuf {
    let dir = world.path(format!("altered-{name}"));
    fs::create_dir_all(&dir).unwrap();
    for program in
        ["psql", "pg_dump", "pg_dumpall", "pg_restore", "initdb", "postgres", "pg_ctl", "pg_isready"]
    {
        let script = if program == name { script } else { "exec \"$real\" \"$@\"" };
        fs::write(dir.join(program), format!("#!/bin/sh\nreal={:?}\n{script}\n", bin.join(program))).unwrap();
        fs::set_permissions(dir.join(program), fs::Permissions::from_mode(0o755)).unwrap();
    }
    dir
}

/// Creates the corpus in a server of `from`, dumps it with `dumper`, and loads it with `loader` into a server of
/// `into`.
/// The two servers have different time zones and first superusers.
fn assert_round_trip(world: &World, [from, dumper, loader, into]: [&Path; 4], more: &[&str]) {
    let one = Postgres::new(&world.path("one"), from, "admin", "<+0530>-05:30");
    let two = Postgres::new(&world.path("two"), into, "postgres", "<-08>+08");
    one.play(include_str!("corpus_postgres/roles.sql"));
    one.play(include_str!("corpus_postgres/databases.sql"));
    one.configure_as_source(world, dumper, "");
    expect(&run(world, &["backup", "db"]), 0, &[]);
    expect(&two.restore(world, loader, more), 0, &[]);

    assert_eq!(two.databases(), one.databases());
    // The data of these are compared below: their columns, partitions or number of logins may differ.
    let options = ["--create", "--exclude-table-data=child|spread_*|ddl"];
    for name in ["jp", "old", "raw", LARGEST] {
        assert_same_lines(&one.printed(into, name, &options), &two.printed(into, name, &options));
    }
    let in_place = |server: &Postgres| server.printed(into, "postgres", &[]);
    assert_same_lines(&in_place(&one), &in_place(&two));
    let members = "SELECT DISTINCT roleid::regrole::text, member::regrole::text, admin_option FROM pg_auth_members \
        WHERE member > 16383 ORDER BY 1, 2";
    for (name, query) in [
        (LARGEST, "SELECT a, b, c FROM child"),
        (LARGEST, "SELECT m FROM spread ORDER BY m"),
        (LARGEST, "SELECT tag FROM ddl WHERE tag <> 'LOGIN'"),
        (LARGEST, "TABLE tenant"),
        ("postgres", members),
        ("postgres", "SELECT rolpassword FROM pg_authid WHERE rolname = 'app'"),
    ] {
        assert_eq!(two.ask(name, query), one.ask(name, query), "{query}");
    }
    assert_eq!(two.ask(LARGEST, "SELECT count(*) FROM pg_stats WHERE tablename = 'made'"), "3");
}

#[test]
#[ignore = "system"]
fn the_corpus_is_restored_in_the_same_version() {
    let Some(bin) = system() else { return };
    assert_round_trip(&World::new(), [&bin, &bin, &bin, &bin].map(PathBuf::as_path), &["--jobs", "1"]);
}

#[test]
#[ignore = "system"]
fn the_corpus_is_restored_in_version_18() {
    let world = World::new();
    let Some(bin) = newest() else { return };
    assert_round_trip(&world, [&bin, &bin, &bin, &bin].map(PathBuf::as_path), &["--jobs", "3"]);
}

#[test]
#[ignore = "system"]
fn the_corpus_is_restored_from_a_newer_pg_dump() {
    let world = World::new();
    let (Some(old), Some(new)) = (system(), newest()) else { return };
    assert_round_trip(&world, [&old, &new, &old, &old].map(PathBuf::as_path), &["--jobs", "3"]);
}

#[test]
#[ignore = "system"]
fn the_corpus_is_restored_into_a_server_that_is_newer_than_all_programs() {
    let world = World::new();
    let (Some(old), Some(new)) = (system(), newest()) else { return };
    assert_round_trip(&world, [&old, &old, &old, &new].map(PathBuf::as_path), &[]);
}
