//! Live databases are dumped and restored elsewhere. The result must be a consistent point-in-time state.
//!
//! Every writer transfers amounts between rows and logs each transfer in the same transaction. So in a consistent
//! state the sum is unchanged, and the number of log rows equals the number of transfers.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::program::Run;
use crate::servers::{Server, Writer, are_there, directory, find, succeed, unprivileged};
use crate::world::World;

/// Asserts that the writer was active during the backup, and that the restored state is from that interval.
fn assert_between(before: &str, restored: &str, after: &str) {
    let [before, restored, after] = [before, restored, after].map(|text| text.parse::<u64>().unwrap());
    assert!(before < after, "nothing was written meanwhile: {before}, {after}");
    assert!((before..=after).contains(&restored), "{before} ≤ {restored} ≤ {after}");
}

/// The number of backups under load. Each is restored and compared.
const ROUNDS: usize = 3;

/// A job `db` with the database `main`.
pub fn configure(world: &World, keys: &str) {
    let text = format!(
        "[repository.main]\nurl = {:?}\n[job.db]\n[[job.db.database]]\nname = \"main\"\n{keys}\n",
        world.path("repo")
    );
    fs::write(world.path("lifeboat.toml"), text).unwrap();
}

pub fn run(world: &World, words: &[&str]) -> Run {
    let mut command = world.command(words);
    command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env("REDIS_PASSWORD", "secret word");
    crate::program::finish(command)
}

pub fn json(world: &World, words: &[&str]) -> serde_json::Value {
    let run = run(world, words);
    assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    serde_json::from_str(&run.stdout).unwrap()
}

pub fn back_up(world: &World) -> serde_json::Value {
    let report = json(world, &["backup", "db", "--json"]);
    assert_eq!(report["faults"], 0, "{report}");
    report["attachments"][0].clone()
}

fn restore(world: &World, more: &[&str]) -> Run {
    let mut words = vec!["database", "restore", "latest", "main"];
    words.extend(more);
    run(world, &words)
}

fn assert_restored(world: &World, more: &[&str]) {
    let run = restore(world, more);
    assert_eq!(run.status, Some(0), "{run:?}");
}

pub fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

// --- PostgreSQL

pub const PG_PROGRAMS: &[&str] =
    &["initdb", "postgres", "psql", "pg_dump", "pg_basebackup", "pg_verifybackup"];

pub fn psql(dir: &Path, database: &str) -> Command {
    let mut command = Command::new(find("psql").unwrap());
    command.args(["-X", "-q", "-A", "-t", "-U", "postgres", "-h", text(dir), "-d", database]);
    command.args(["-v", "ON_ERROR_STOP=1"]);
    command
}

pub fn pg_query(dir: &Path, database: &str, query: &str) -> String {
    let mut command = psql(dir, database);
    command.args(["-c", query]);
    succeed(command)
}

pub fn pg_start(dir: &Path, data: &Path) -> Server {
    let mut command = unprivileged("postgres");
    command.args(["-D", text(data), "-k", text(dir), "-c", "listen_addresses=", "-c", "fsync=off"]);
    command.args(["-c", "shared_buffers=16MB", "-c", "wal_keep_size=256MB"]);
    Server::start(dir, command, || {
        let mut command = psql(dir, "postgres");
        command.args(["-c", "SELECT 1"]);
        command
    })
}

pub fn pg_new(dir: &Path) -> Server {
    let dir = directory(dir);
    let mut command = unprivileged("initdb");
    command.args(["-D", text(&dir.join("data")), "-A", "trust", "-U", "postgres", "--no-sync", "-E", "UTF8"]);
    succeed(command);
    pg_start(&dir, &dir.join("data"))
}

pub const PG_SHOP: &str = "
    CREATE TABLE account(id int PRIMARY KEY, balance int NOT NULL);
    INSERT INTO account SELECT i, 100 FROM generate_series(1, 100) i;
    CREATE TABLE moved(id serial PRIMARY KEY, amount int);
    CREATE TABLE counted(moves int); INSERT INTO counted VALUES (0);
    CREATE TABLE \"odd \"\"name\"(x bytea); INSERT INTO \"odd \"\"name\"
        SELECT decode(repeat('ab', 3000), 'hex') FROM generate_series(1, 500);";
pub const PG_MOVE: &str =
    "BEGIN; UPDATE account SET balance = balance - 7 WHERE id = 1 + (SELECT moves FROM counted) % 40;
    UPDATE account SET balance = balance + 7 WHERE id = 50; UPDATE counted SET moves = moves + 1;
    INSERT INTO moved(amount) VALUES (7); COMMIT;\n";
/// Two invariants of a consistent state. A lost or gained amount would show in the first.
const PG_INVARIANT: &str = "SELECT (SELECT sum(balance) FROM account) || ' ' || \
    ((SELECT moves FROM counted) = (SELECT count(*) FROM moved))";

#[test]
#[ignore = "system"]
fn postgres_under_load_is_restored_to_a_consistent_state() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let dir = server.dir.clone();
    pg_query(&dir, "postgres", "CREATE ROLE app LOGIN PASSWORD 'secret'");
    for name in ["shop", "it's \"odd\"=x"] {
        pg_query(&dir, "postgres", &format!("CREATE DATABASE \"{}\" OWNER app", name.replace('"', "\"\"")));
        pg_query(&dir, &format!("dbname='{}'", name.replace('\'', "\\'")), PG_SHOP);
    }
    let before = pg_query(&dir, "shop", PG_INVARIANT);
    assert_eq!(before, "10000 true");
    let bin = find("pg_dump").unwrap().parent().unwrap().to_owned();
    let reach = format!("engine = 'postgres'\nsocket = {dir:?}\nuser = 'postgres'\nbin_dir = {bin:?}\n");

    // Restore the whole cluster first. It becomes the server that the dumps are restored into.
    configure(&world, &format!("{reach}method = 'base'"));
    let mut writer = Writer::start(psql(&dir, "shop"), PG_MOVE);
    let before_it = pg_query(&dir, "shop", "SELECT count(*) FROM moved");
    let attachment = back_up(&world);
    let after_it = pg_query(&dir, "shop", "SELECT count(*) FROM moved");
    assert!(attachment["position"].as_str().unwrap().contains("timeline 1"), "{attachment}");
    let copy = directory(&world.path("two"));
    let data = copy.join("data");
    let verified = json(
        &world,
        &["database", "restore", "latest", "--to", text(&data), "--bin-dir", text(&bin), "--json"],
    );
    assert_eq!(verified["actions"].as_array().unwrap().len(), 1, "{verified}");
    succeed({
        let mut command = Command::new("chown");
        command.args(["-R", "--reference", text(&copy), text(&data)]);
        command
    });
    let other = pg_start(&copy, &data);
    assert_eq!(pg_query(&other.dir, "shop", PG_INVARIANT), before);
    assert_between(&before_it, &pg_query(&other.dir, "shop", "SELECT count(*) FROM moved"), &after_it);
    assert_eq!(restore(&world, &["--to", text(&data)]).status, Some(1), "a directory that is not empty");

    configure(&world, &reach);
    let to = format!("postgres@{}", text(&other.dir));
    let more = ["--to", &to, "--bin-dir", text(&bin), "--replace"];
    let mut seen = Vec::new();
    let moved = "SELECT count(*) FROM moved";
    let still = "SELECT md5(string_agg(md5(x), '' ORDER BY x)) FROM \"odd \"\"name\"";
    for round in 0..ROUNDS {
        let before_it = pg_query(&dir, "shop", moved);
        let attachment = back_up(&world);
        let after_it = pg_query(&dir, "shop", moved);
        assert!(writer.is_writing());
        let files = attachment["files"].as_array().unwrap();
        assert_eq!(files.len(), 5, "globals, three dumps, manifest: {attachment}");
        // Rows are counted in the snapshot of the dump; restoring compares them.
        assert_restored(&world, &more);
        assert_eq!(pg_query(&other.dir, "shop", PG_INVARIANT), before, "round {round}");
        assert_between(&before_it, &pg_query(&other.dir, "shop", moved), &after_it);
        assert_eq!(pg_query(&other.dir, "shop", still), pg_query(&dir, "shop", still), "round {round}");
        seen.push(pg_query(&other.dir, "shop", moved));
    }
    seen.dedup();
    assert_eq!(seen.len(), ROUNDS, "the writer wrote: {seen:?}");
    let owner = "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'shop'";
    assert_eq!(pg_query(&other.dir, "postgres", owner), "app");
    let refused = restore(&world, &["--to", &to, "--bin-dir", text(&bin), "--only", "shop"]);
    assert!(refused.stderr.contains("already exist: shop"), "{refused:?}");
    assert!(refused.stderr.contains("--to loads the dump elsewhere; --replace"), "{refused:?}");
    // A database that has changed since its dump is reported as different.
    let manifest = run(&world, &["cat", "latest:/.lifeboat/databases/main/manifest.json"]);
    assert!(manifest.stdout.contains("SELECT count(*) FROM ONLY public.account"), "{manifest:?}");
    drop(writer);
    let listed = run(&world, &["database", "list", "latest"]);
    assert!(listed.stdout.contains("postgres") && listed.stdout.contains("shop.dump"), "{listed:?}");
}

#[test]
#[ignore = "system"]
fn a_bad_part_of_a_server_dump_does_not_block_the_other_parts() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let (dir, space) = (server.dir.clone(), directory(&world.path("fast")));
    let ask = |query: &str| pg_query(&dir, "postgres", query);
    ask("CREATE ROLE app LOGIN PASSWORD 'secret'");
    ask(&format!("CREATE TABLESPACE fast OWNER app LOCATION {:?}", space).replace('"', "'"));
    for (name, more) in [("shop", ""), ("blog", ""), ("wiki", " TABLESPACE fast")] {
        ask(&format!("CREATE DATABASE {name} OWNER app{more}"));
        pg_query(&dir, name, "CREATE TABLE t(a int); ALTER TABLE t OWNER TO app; INSERT INTO t VALUES (7)");
    }
    configure(
        &world,
        &format!("engine = 'postgres'\nsocket = {dir:?}\nuser = 'postgres'\nrun_as = 'nobody'"),
    );
    // While a dump is loaded, only schema-qualified names resolve.
    pg_query(&dir, "blog", "CREATE FUNCTION f() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t'");
    pg_query(&dir, "blog", "CREATE MATERIALIZED VIEW m AS SELECT f()");
    back_up(&world);
    let roles = "/.lifeboat/databases/main/globals.sql";
    let rewritten = run(&world, &["rewrite", "latest", "--exclude", roles]);
    assert_eq!(rewritten.status, Some(0), "{rewritten:?}");
    for what in ["DATABASE shop", "DATABASE blog", "DATABASE wiki", "TABLESPACE fast", "ROLE app"] {
        ask(&format!("DROP {what}"));
    }
    fs::remove_dir_all(&space).unwrap();
    let restored = restore(&world, &[]);
    assert_eq!(restored.status, Some(3), "{restored:?}");
    let is_named = |what: &str| restored.stderr.contains(what);
    assert!(is_named("cannot load the database blog") && is_named("with --only blog\n"), "{restored:?}");
    for name in ["shop", "wiki"] {
        assert_eq!(pg_query(&dir, name, "SELECT a FROM t"), "7");
        let owner = format!("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = '{name}'");
        assert_eq!(ask(&owner), "app");
    }
    assert_eq!(ask("SELECT count(*) FROM pg_database WHERE datname = 'blog'"), "0");
}

#[test]
#[ignore = "system"]
fn a_cluster_with_extra_tablespaces_is_refused_as_a_tar_and_saved_by_the_other_methods() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let dir = server.dir.clone();
    let space = directory(&dir.join("elsewhere"));
    pg_query(&dir, "postgres", &format!("CREATE TABLESPACE fast LOCATION '{}'", text(&space)));
    pg_query(&dir, "postgres", "CREATE TABLE t(x int) TABLESPACE fast; INSERT INTO t VALUES (7)");
    let bin = find("pg_dump").unwrap().parent().unwrap().to_owned();
    let reach = format!("engine = 'postgres'\nsocket = {dir:?}\nuser = 'postgres'\nbin_dir = {bin:?}\n");
    configure(&world, &format!("{reach}method = 'base'\noptions = ['--max-rate=1000M']"));
    let refused = run(&world, &["backup", "db"]);
    assert_eq!(refused.status, Some(1), "{refused:?}");
    assert!(refused.stderr.contains("cannot stream the tablespace fast"), "{refused:?}");
    assert!(refused.stderr.contains("remove `options`"), "what to do instead: {refused:?}");
    configure(&world, &format!("{reach}method = 'base'"));
    back_up(&world);
    configure(&world, &reach);
    back_up(&world);
}

// --- MariaDB

pub const MARIADB_PROGRAMS: &[&str] = &["mariadb-install-db", "mariadbd", "mariadb", "mariadb-dump"];

pub fn mariadb(dir: &Path) -> Command {
    let mut command = Command::new(find("mariadb").unwrap());
    command.args(["--no-defaults", "-uroot", "-N", "-B", "-S", text(&dir.join("s"))]);
    command
}

pub fn mariadb_query(dir: &Path, query: &str) -> String {
    let mut command = mariadb(dir);
    command.args(["-e", query]);
    succeed(command)
}

/// A small server with a binary log.
pub fn mariadb_start(dir: &Path) -> Server {
    mariadb_with(
        dir,
        &["--server-id=1", "--innodb-buffer-pool-size=16M", "--innodb-log-file-size=8M", "--log-bin=bin"],
    )
}

pub fn mariadb_with(dir: &Path, options: &[&str]) -> Server {
    let mut command = unprivileged("mariadbd");
    // At startup, a server deletes other servers' temporary tables in the same directory.
    command.env("TMPDIR", dir);
    command.args(["--no-defaults", "--skip-networking"]).args(options);
    command.arg(format!("--datadir={}", text(&dir.join("data"))));
    command.arg(format!("--socket={}", text(&dir.join("s"))));
    command.arg(format!("--pid-file={}", text(&dir.join("pid"))));
    Server::start(dir, command, || {
        let mut command = mariadb(dir);
        command.args(["-e", "SELECT 1"]);
        command
    })
}

pub fn mariadb_new(dir: &Path) -> Server {
    mariadb_start(&mariadb_install(dir))
}

pub fn mariadb_install(dir: &Path) -> PathBuf {
    let dir = directory(dir);
    let mut install = unprivileged("mariadb-install-db");
    install.env("TMPDIR", &dir);
    install.args(["--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db"]);
    install.arg(format!("--datadir={}", text(&dir.join("data"))));
    install.arg("--innodb-log-file-size=8M");
    succeed(install);
    dir
}

#[test]
#[ignore = "system"]
fn mariadb_under_load_is_restored_to_a_consistent_state() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (server, other) = (mariadb_new(&world.path("one")), mariadb_new(&world.path("two")));
    let (one, two) = (server.dir.clone(), other.dir.clone());
    mariadb_query(
        &one,
        "CREATE DATABASE shop; USE shop; CREATE TABLE account(id INT PRIMARY KEY, balance INT NOT NULL);
        INSERT INTO account SELECT seq, 100 FROM seq_1_to_100;
        CREATE TABLE moved(id INT AUTO_INCREMENT PRIMARY KEY, amount INT);
        CREATE TABLE counted(moves INT); INSERT INTO counted VALUES (0);
        CREATE TABLE old(x INT) ENGINE=MyISAM; CREATE TABLE bin(b BLOB); INSERT INTO bin VALUES (x'00ff27');
        CREATE PROCEDURE p() SELECT 1; CREATE TRIGGER t BEFORE INSERT ON old FOR EACH ROW SET NEW.x = 1;
        CREATE DATABASE `it's odd`; CREATE TABLE `it's odd`.t(x INT);
        CREATE USER app@localhost IDENTIFIED BY 'secret'; GRANT ALL ON shop.* TO app@localhost",
    );
    let invariant = "SELECT CONCAT((SELECT SUM(balance) FROM shop.account), ' ', \
        (SELECT moves FROM shop.counted) = (SELECT COUNT(*) FROM shop.moved))";
    assert_eq!(mariadb_query(&one, invariant), "10000 1");
    let mut writing = mariadb(&one);
    writing.arg("shop");
    let mut writer = Writer::start(
        writing,
        "START TRANSACTION; UPDATE account SET balance = balance - 7
        WHERE id = 1 + (SELECT moves FROM counted) % 40;
        UPDATE account SET balance = balance + 7 WHERE id = 50; UPDATE counted SET moves = moves + 1;
        INSERT INTO moved(amount) VALUES (7); COMMIT;\n",
    );
    configure(&world, &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}", one.join("s")));
    let to = format!("root@{}", text(&two.join("s")));
    let mut seen = Vec::new();
    let moved = "SELECT COUNT(*) FROM shop.moved";
    for round in 0..ROUNDS {
        let before_it = mariadb_query(&one, moved);
        let made = run(&world, &["backup", "db", "--json"]);
        let after_it = mariadb_query(&one, moved);
        assert!(made.status == Some(0) && !made.stderr.contains("MyISAM"), "it is locked: {made:?}");
        let report: serde_json::Value = serde_json::from_str(&made.stdout).unwrap();
        let position = report["attachments"][0]["position"].as_str().unwrap();
        assert!(position.starts_with("GTID 0-1-") && position.contains("bin.0000"), "{position}");
        assert!(writer.is_writing());
        assert_restored(&world, &["--to", &to, "--replace"]);
        assert_eq!(mariadb_query(&two, invariant), "10000 1", "round {round}");
        assert_between(&before_it, &mariadb_query(&two, moved), &after_it);
        seen.push(mariadb_query(&two, moved));
    }
    seen.dedup();
    assert_eq!(seen.len(), ROUNDS, "the writer wrote: {seen:?}");
    drop(writer);
    assert_eq!(mariadb_query(&two, "SELECT HEX(b) FROM shop.bin"), "00FF27");
    // With the writer stopped, the contents match table by table.
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    assert_restored(&world, &["--to", &to, "--replace"]);
    let sums = "CHECKSUM TABLE shop.account, shop.moved, shop.counted, shop.bin, shop.old, `it's odd`.t";
    assert_eq!(mariadb_query(&two, sums), mariadb_query(&one, sums));
    assert!(mariadb_query(&two, "SHOW GRANTS FOR app@localhost").contains("shop"));
    assert_eq!(mariadb_query(&two, "CALL shop.p()"), "1");
    let refused = restore(&world, &["--to", &to]);
    assert!(
        refused.status == Some(1)
            && refused.stderr.contains("already exist")
            && refused.stderr.contains("it's odd"),
        "{refused:?}"
    );
    drop((server, other));
}

#[test]
#[ignore = "system"]
fn a_mariadb_user_without_enough_privileges_is_told_how_to_get_them() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let (ask, socket) = (|sql: &str| mariadb_query(&server.dir, sql), server.dir.join("s"));
    ask("CREATE DATABASE my_crm; USE my_crm; CREATE TABLE t(x INT); CREATE PROCEDURE p() SELECT 1;
        CREATE TRIGGER tr BEFORE INSERT ON t FOR EACH ROW SET NEW.x = 7; CREATE VIEW v AS SELECT * FROM t;
        CREATE USER backup@localhost; GRANT SELECT, SHOW VIEW, EVENT ON `my\\_crm`.* TO backup@localhost");
    let keys = format!("engine = 'mariadb'\nuser = 'backup'\nsocket = {socket:?}");
    let programs = "latest:/.lifeboat/databases/main/my_crm.programs.sql";
    let assert_whole = || {
        back_up(&world);
        let text = run(&world, &["cat", programs]).stdout;
        assert!(text.contains(" TRIGGER tr ") && text.contains(" PROCEDURE `p`"), "{text}");
    };

    configure(&world, &format!("{keys}\nglobals = false"));
    let refused = run(&world, &["backup", "db"]);
    assert_ne!(refused.status, Some(0), "{refused:?}");
    let grants = refused.stderr.split_once("the missing privileges: ").unwrap().1.lines().next().unwrap();
    assert!(grants.contains("GRANT TRIGGER ON `my\\_crm`.* TO `backup`@`localhost`;"), "{grants}");
    ask(grants);
    // Other databases would be invisible, and silently omitted.
    let part = run(&world, &["backup", "db"]);
    assert_eq!(part.status, Some(3), "{part:?}");
    ask(part.stderr.split_once("see all: ").unwrap().1.lines().next().unwrap());
    assert_whole();

    // The statement in the guide grants enough for everything, including users.
    let guide = include_str!("../../docs/mysql.md");
    let grant = guide.lines().find(|line| line.starts_with("    GRANT ")).unwrap();
    ask(&format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM backup@localhost; {grant}"));
    configure(&world, &keys);
    assert_whole();

    ask("DROP DATABASE my_crm");
    let to = format!("root@{}", text(&socket));
    let refused = restore(&world, &[]);
    assert!(refused.status == Some(1) && refused.stderr.contains(&format!("--to {to}")), "{refused:?}");
    assert_restored(&world, &["--to", &to]);
    assert_eq!(ask("INSERT INTO my_crm.t VALUES (1); SELECT x FROM my_crm.v; CALL my_crm.p()"), "7\n1");
}

// --- SQLite

#[test]
#[ignore = "system"]
fn sqlite_under_load_is_restored_to_a_consistent_state() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let ask = |path: &Path, query: &str| {
        let mut command = Command::new("sqlite3");
        command.args(["-batch", "-cmd", ".timeout 20000", text(path), query]);
        succeed(command)
    };
    for mode in ["wal", "delete"] {
        let world = World::new();
        let path = world.path("app.db");
        ask(&path, &format!("PRAGMA journal_mode = {mode}"));
        ask(
            &path,
            "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INT);
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100)
            INSERT INTO account SELECT i, 100 FROM n;
            CREATE TABLE moved(amount INT); CREATE TABLE counted(moves INT); INSERT INTO counted VALUES (0);
            CREATE TABLE odd(x REAL, y BLOB, z TEXT);
            INSERT INTO odd VALUES (0.1, x'00ff', 'it''s' || char(10)), (9e999, NULL, '');
            DELETE FROM odd WHERE z = ''; INSERT INTO odd VALUES (1, 2, 3);
            CREATE VIEW v AS SELECT 1; CREATE INDEX i ON moved(amount); PRAGMA user_version = 42;
            PRAGMA application_id = 7",
        );
        let mut writing = Command::new("sqlite3");
        writing.args(["-batch", "-cmd", ".timeout 20000", text(&path)]);
        let mut writer = Writer::start(
            writing,
            "BEGIN IMMEDIATE; UPDATE account SET balance = balance - 7
            WHERE id = 1 + (SELECT moves FROM counted) % 40;
            UPDATE account SET balance = balance + 7 WHERE id = 50; UPDATE counted SET moves = moves + 1;
            INSERT INTO moved VALUES (7); COMMIT;\n",
        );
        configure(&world, &format!("engine = 'sqlite'\npath = {path:?}"));
        let invariant =
            "SELECT sum(balance), (SELECT moves FROM counted) = (SELECT count(*) FROM moved) FROM account";
        let restored = world.path("restored.db");
        let mut seen = Vec::new();
        let moved = "SELECT count(*) FROM moved";
        for round in 0..ROUNDS {
            let before_it = ask(&path, moved);
            back_up(&world);
            let after_it = ask(&path, moved);
            assert!(writer.is_writing());
            assert_restored(&world, &["--to", text(&restored), "--replace"]);
            assert_eq!(ask(&restored, invariant), "10000|1", "{mode} round {round}");
            assert_between_or_held(mode, &before_it, &ask(&restored, moved), &after_it);
            seen.push(ask(&restored, moved));
        }
        seen.dedup();
        assert_eq!(seen.len(), ROUNDS, "the writer wrote: {seen:?}");
        drop(writer);
        assert_eq!(ask(&restored, "PRAGMA user_version; PRAGMA application_id"), "42\n7");
        assert_eq!(ask(&restored, "PRAGMA journal_mode"), mode);
        // With the writer stopped, the contents match exactly.
        back_up(&world);
        assert_restored(&world, &["--to", text(&restored), "--replace"]);
        assert_eq!(ask(&restored, ".sha3sum"), ask(&path, ".sha3sum"));
        let refused = restore(&world, &["--to", text(&restored)]);
        assert!(refused.status == Some(1) && refused.stderr.contains("is there already"), "{refused:?}");
    }
}

/// Values and settings that SQL text does not carry, or that only the application could load again.
const SQLITE_HARD: &str = "
    PRAGMA encoding = 'UTF-16le'; PRAGMA page_size = 8192; PRAGMA auto_vacuum = 2; PRAGMA user_version = -3;
    CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, x, y AS (x || 1) STORED);
    INSERT INTO a(x) VALUES ('before' || char(0) || 'after'), (5e-324), (-0.0), (9e999), (x'00'),
        (1.7976931348623157e308), (zeroblob(100000)), (9223372036854775807), (char(0xD800)), (0.1 + 0.2);
    DELETE FROM a WHERE id = 10;
    CREATE TABLE b(x); INSERT INTO b(rowid, x) VALUES (-5, 1), (7, 2);
    CREATE TABLE c(k TEXT PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO c VALUES ('k', NULL);
    CREATE VIRTUAL TABLE f USING fts5(text); INSERT INTO f VALUES ('find me');
    CREATE TABLE checked(x CHECK (x > 0));
    PRAGMA ignore_check_constraints = 1; INSERT INTO checked VALUES (-1);
    PRAGMA writable_schema = 1; INSERT INTO sqlite_master VALUES ('table', 'own', 'own', 0,
        'CREATE VIRTUAL TABLE own USING a_module_of_the_application(x)')";

/// The bytes of a database file, without its change counters.
fn sqlite_pages(path: &Path) -> Vec<u8> {
    let mut bytes = fs::read(path).unwrap();
    bytes[24..28].fill(0);
    bytes[40..44].fill(0);
    bytes[92..100].fill(0);
    bytes
}

#[test]
#[ignore = "system"]
fn sqlite_is_restored_page_by_page_with_its_owner_and_mode() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let (path, restored) = (world.path("it's 1.db"), world.path("new/restored.db"));
    let mut command = Command::new("sqlite3");
    command.args([text(&path), SQLITE_HARD]);
    succeed(command);
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    configure(&world, &format!("engine = 'sqlite'\npath = {path:?}"));
    let made = run(&world, &["backup", "db"]);
    assert!(made.status == Some(0) && made.stderr.contains("CHECK constraint failed in checked"), "{made:?}");
    assert_restored(&world, &["--to", text(&restored)]);
    assert!(sqlite_pages(&restored) == sqlite_pages(&path), "every page is the same");
    assert_eq!(fs::metadata(&restored).unwrap().permissions().mode() & 0o777, 0o640);

    // A program that has the file open would keep writing to the unlinked file.
    let open = fs::File::open(&restored).unwrap();
    let refused = restore(&world, &["--to", text(&restored), "--replace"]);
    assert!(refused.status == Some(1) && refused.stderr.contains("is open in process"), "{refused:?}");
    drop(open);
    assert_restored(&world, &["--to", text(&restored), "--replace"]);

    let directory = restored.parent().unwrap();
    let refused = restore(&world, &["--to", text(directory), "--replace"]);
    assert!(refused.status == Some(1) && refused.stderr.contains("is a directory"), "{refused:?}");
    assert_eq!(fs::read_dir(directory).unwrap().count(), 1, "nothing was written into it");
}

#[test]
#[ignore = "system"]
fn a_damaged_sqlite_file_or_no_space_for_its_copy_is_reported_and_gives_no_dump() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let path = world.path("app.db");
    let mut command = Command::new("sqlite3");
    command.args([
        text(&path),
        "CREATE TABLE t(x); INSERT INTO t VALUES (zeroblob(300000)); CREATE INDEX i ON t(x)",
    ]);
    succeed(command);
    let sound = fs::read(&path).unwrap();
    configure(&world, &format!("engine = 'sqlite'\npath = {path:?}\nrequired = false"));
    let temporary = directory(&world.path("temporary"));
    let back_up = |limit: &str| {
        let mut command = world.command(&["backup", "db", "--json"]);
        command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env("TMPDIR", &temporary);
        let mut limited = Command::new("sh");
        limited
            .args(["-c", &format!("{limit} exec \"$0\" \"$@\"")])
            .arg(command.get_program())
            .args(command.get_args());
        limited.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let run = crate::program::finish(limited);
        assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0, "nothing is left");
        run
    };
    let mut bytes = sound.clone();
    bytes[5 * 4096..6 * 4096].fill(0xff);
    for (bytes, limit, complaint) in [
        (&bytes[..], "", "the database is damaged"),
        (&sound[..sound.len() / 2], "", "disk image is malformed"),
        (b"no database at all", "", "file is not a database"),
        (&sound, "ulimit -f 100; trap '' XFSZ;", "disk I/O error"),
    ] {
        fs::write(&path, bytes).unwrap();
        let run = back_up(limit);
        assert_eq!(run.status, Some(3), "{complaint}: {run:?}");
        assert!(run.stdout.contains(complaint) && run.stdout.contains("app.db"), "{complaint}: {run:?}");
    }
    fs::write(&path, &sound).unwrap();
    assert_eq!(back_up("").status, Some(0));
}

/// Without a WAL, a SQLite reader blocks writers, so there may have been no writes during the backup.
fn assert_between_or_held(mode: &str, before: &str, restored: &str, after: &str) {
    match mode {
        "wal" => assert_between(before, restored, after),
        _ => {
            let [before, restored, after] =
                [before, restored, after].map(|text| text.parse::<u64>().unwrap());
            assert!((before..=after).contains(&restored), "{before} ≤ {restored} ≤ {after}");
        }
    }
}

// --- Redis

pub fn redis(dir: &Path) -> Command {
    let mut command = Command::new("redis-cli");
    command.args(["-s", text(&dir.join("s"))]);
    command.env("REDISCLI_AUTH", "secret word");
    command
}

fn redis_start(dir: &Path) -> Server {
    redis_with(dir, &[])
}

pub fn redis_with(dir: &Path, more: &[&str]) -> Server {
    let mut command = unprivileged("redis-server");
    command.args([
        "--port",
        "0",
        "--unixsocket",
        text(&dir.join("s")),
        "--unixsocketperm",
        "777",
        "--save",
        "",
    ]);
    command.args(["--dir", text(dir), "--requirepass", "secret word", "--enable-debug-command", "local"]);
    command.args(more);
    Server::start(dir, command, || {
        let mut command = Command::new("sh");
        let script = "[ \"$(redis-cli -s \"$1\" ping)\" = PONG ]";
        command.args(["-c", script, "sh", text(&dir.join("s"))]).env("REDISCLI_AUTH", "secret word");
        command
    })
}

#[test]
#[ignore = "system"]
fn redis_under_load_is_restored_to_a_consistent_state_by_either_method() {
    if !are_there(&["redis-server", "redis-cli"]) {
        return;
    }
    let ask = |dir: &Path, words: &[&str]| {
        let mut command = redis(dir);
        command.args(words);
        succeed(command)
    };
    let world = World::new();
    let server = redis_start(&directory(&world.path("one")));
    ask(&server.dir, &["EVAL", "for i = 1, 20000 do redis.call('SET', 'key' .. i, 'value' .. i) end", "0"]);
    let mut writer = Writer::start(redis(&server.dir), "MULTI\nINCR a\nINCR b\nEXEC\n");
    // Wait for the writer's first transfer, so that there is something to count.
    while ask(&server.dir, &["GET", "a"]).is_empty() {}
    fs::write(world.path("password"), "secret word\n").unwrap();
    let password = format!("password_file = {:?}", world.path("password"));
    for (round, method) in ["stream", "bgsave", "stream"].into_iter().enumerate() {
        let socket = server.dir.join("s");
        let password = if round == 2 { "password_env = 'REDIS_PASSWORD'" } else { &password };
        configure(&world, &format!("engine = 'redis'\nmethod = '{method}'\nsocket = {socket:?}\n{password}"));
        let before_it = ask(&server.dir, &["GET", "a"]);
        let attachment = back_up(&world);
        let after_it = ask(&server.dir, &["GET", "a"]);
        assert!(attachment["version"].as_str().is_some_and(|version| version.contains('.')), "{attachment}");
        assert!(writer.is_writing());
        let copy = directory(&world.path(format!("copy{round}")));
        let to = text(&copy).to_owned();
        // Nothing is restored while a server is running that would overwrite the file.
        let running = restore(&world, &["--replace"]);
        assert!(running.stderr.contains("is running, and would write over it"), "{running:?}");
        let nowhere = world.path("nobody");
        let run = run(&world, &["database", "restore", "latest", "--to", &to, "--dry-run"]);
        assert!(run.stdout.contains("dump.rdb") && !nowhere.exists(), "{run:?}");
        let dump = world.restore(Path::new("/.lifeboat/databases/main"), &format!("plain{round}"), &[]);
        assert_eq!(dump.status, Some(0), "{dump:?}");
        fs::copy(world.path(format!("plain{round}/dump.rdb")), copy.join("dump.rdb")).unwrap();
        fs::set_permissions(copy.join("dump.rdb"), fs::Permissions::from_mode(0o644)).unwrap();
        let other = redis_start(&copy);
        assert_eq!(ask(&other.dir, &["GET", "key20000"]), "value20000");
        assert_eq!(ask(&other.dir, &["DBSIZE"]), "20002");
        let (a, b) = (ask(&other.dir, &["GET", "a"]), ask(&other.dir, &["GET", "b"]));
        assert!(a == b && a.parse::<u64>().unwrap() > 0, "{a} {b}");
        assert_between(&before_it, &a, &after_it);
    }
    drop(writer);
    // With the writer stopped, every key matches.
    back_up(&world);
    let digest = ask(&server.dir, &["DEBUG", "DIGEST"]);
    drop(server);
    // With the server stopped, the file is restored to where the server reads it.
    assert_restored(&world, &["--replace"]);
    let again = redis_start(&world.path("one"));
    assert_eq!(ask(&again.dir, &["DBSIZE"]), "20002");
    assert_eq!(ask(&again.dir, &["DEBUG", "DIGEST"]), digest);
}

/// All the data types that a server supports besides plain strings.
const REDIS_HARD: &str = "
    redis.call('XADD', 'stream', '1-1', 'a', 'b') redis.call('XADD', 'stream', '2-1', 'a', 'c')
    redis.call('XGROUP', 'CREATE', 'stream', 'group', '0')
    redis.call('XREADGROUP', 'GROUP', 'group', 'me', 'COUNT', '1', 'STREAMS', 'stream', '>')
    redis.call('SET', 'soon', 'x\\r\\n\\255', 'PXAT', '4102444800123')
    redis.call('ZADD', 'z', '5e-324', 'a', '-inf', 'b', '0.1', 'c') redis.call('HSET', 'h', '', '')
    redis.call('PFADD', 'hll', 'a', 'b') redis.call('SETBIT', 'bits', '100001', '1')
    redis.call('SELECT', '7') redis.call('SADD', 's', '1', '2', 'three')";

#[test]
#[ignore = "system"]
fn redis_with_an_append_only_file_is_restored_with_its_data() {
    if !are_there(&["redis-server", "redis-cli"]) {
        return;
    }
    let ask = |dir: &Path, words: &[&str]| {
        let mut command = redis(dir);
        command.args(words);
        succeed(command)
    };
    let world = World::new();
    let append = ["--appendonly", "yes"];
    let server = redis_with(&directory(&world.path("one")), &append);
    let dir = server.dir.clone();
    assert_eq!(ask(&dir, &["EVAL", REDIS_HARD, "0"]), "");
    ask(&dir, &["FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 7 end)"]);
    fs::write(world.path("password"), "secret word\n").unwrap();
    let password = world.path("password");
    configure(
        &world,
        &format!("engine = 'redis'\nsocket = {:?}\npassword_file = {password:?}", dir.join("s")),
    );
    back_up(&world);
    let state = |dir: &Path| {
        [
            &["DEBUG", "DIGEST"][..],
            &["FCALL", "f", "0"],
            &["PEXPIRETIME", "soon"],
            &["XPENDING", "stream", "group"],
        ]
        .map(|words| ask(dir, words))
    };
    let before = state(&dir);
    drop(server);
    let refused = restore(&world, &["--replace"]);
    assert!(refused.stderr.contains("appendonlydir is there, and would be loaded instead"), "{refused:?}");
    fs::remove_dir_all(dir.join("appendonlydir")).unwrap();
    assert_restored(&world, &["--replace"]);
    let again = redis_with(&dir, &append);
    assert_eq!(state(&again.dir), before);
}

// --- Failures

#[test]
fn a_failed_dump_is_not_stored_as_a_dump() {
    let world = World::new();
    fs::create_dir(world.path("files")).unwrap();
    let configure = |required: bool, script: &str| {
        let text = format!(
            "[repository.main]\nurl = {:?}\n[job.db]\nsources = {:?}\n[[job.db.database]]\nname = 'main'\n\
             engine = 'command'\nrequired = {required}\nprogram = ['sh', '-c', {script:?}]\n\
             restore = ['sh', '-c', 'cat > \"$0\"', {:?}]\n",
            world.path("repo"),
            world.path("files"),
            world.path("restored"),
        );
        fs::write(world.path("lifeboat.toml"), text).unwrap();
    };
    let dies = "head -c 3000000 /dev/zero; echo these are the last words >&2; kill -9 $$";
    configure(true, dies);
    let failed = run(&world, &["backup", "db"]);
    assert_eq!(failed.status, Some(1), "{failed:?}");
    assert!(failed.stderr.contains("these are the last words"), "{failed:?}");
    assert!(failed.stderr.contains("required = false"), "the next step: {failed:?}");
    assert_eq!(world.json(&["snapshots", "--json"])["snapshots"].as_array().unwrap().len(), 0);
    configure(false, dies);
    let partial = run(&world, &["backup", "db", "--json"]);
    assert_eq!(partial.status, Some(3), "{partial:?}");
    let report: serde_json::Value = serde_json::from_str(&partial.stdout).unwrap();
    assert!(report["attachments"][0]["fault"].as_str().unwrap().contains("signal 9"), "{report}");
    let drill = run(&world, &["drill"]);
    assert!(drill.status == Some(3) && format!("{drill:?}").contains("signal 9"), "{drill:?}");
    let nothing = run(&world, &["database", "restore", "latest"]);
    assert_eq!(nothing.status, Some(2), "{nothing:?}");
    assert!(nothing.stderr.contains("dump is incomplete"), "{nothing:?}");
    configure(true, "no-such-program-at-all");
    let missing = run(&world, &["backup", "db"]);
    assert!(missing.status == Some(1) && missing.stderr.contains("no-such-program-at-all"), "{missing:?}");
    configure(true, "echo all of it");
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let shown = run(&world, &["database", "restore", "latest", "main", "--dry-run"]);
    let id = world.json(&["snapshots", "latest", "--json"])["snapshots"][0]["id"].as_str().unwrap()[..8]
        .to_owned();
    let cat = format!("lifeboat cat {id}:/.lifeboat/databases/main/dump |");
    assert!(shown.stdout.contains(&cat), "{shown:?}");
    assert!(!world.path("restored").exists());
    assert_eq!(run(&world, &["database", "restore", "latest", "main", "--replace"]).status, Some(0));
    assert_eq!(fs::read_to_string(world.path("restored")).unwrap(), "all of it\n");
}

#[test]
fn a_missing_password_affects_only_the_optional_database() {
    let world = World::new();
    let configure = |required: bool| {
        let text = format!(
            "[job.files]\nsources = [{:?}]\n[[job.files.database]]\nname = \"cache\"\nengine = \"redis\"\n\
             password_file = \"/no/such/file\"\nrequired = {required}\n",
            world.path("identity"),
        );
        fs::write(world.path("lifeboat.toml"), text).unwrap();
    };
    configure(false);
    let partial = run(&world, &["backup", "files", "--json"]);
    assert_eq!(partial.status, Some(3), "{partial:?}");
    let report: serde_json::Value = serde_json::from_str(&partial.stdout).unwrap();
    let fault = report["attachments"][0]["fault"].as_str().unwrap();
    assert!(fault.contains("the password file /no/such/file"), "{report}");
    assert_eq!(world.restore(&world.path("identity"), "out", &[]).status, Some(0));
    configure(true);
    assert_eq!(run(&world, &["backup", "files"]).status, Some(12));
}

#[test]
fn configuration_errors_are_found_before_anything_is_run() {
    let world = World::new();
    for (keys, complaint) in [
        ("", "lacks the key `engine`"),
        ("engine = 'sqlite'", "lacks the key `path`"),
        ("engine = 'command'", "lacks the key `program`"),
        ("engine = 'oracle'", "`engine` cannot be `oracle`"),
        ("engine = 'redis'\nmethod = 'base'", "`base` is not supported for redis"),
        ("engine = 'postgres'\nport = 0", "out of range"),
        ("engine = 'redis'\npassword_env = 'A'\npassword_file = '/b'", "exclude each other"),
        (
            "engine = 'postgres'\n[[job.db.database]]\nname = 'main'\nengine = 'redis'",
            "two databases called `main`",
        ),
    ] {
        configure(&world, keys);
        let run = run(&world, &["backup", "db"]);
        assert_eq!(run.status, Some(2), "{keys}: {run:?}");
        assert!(run.stderr.contains(complaint), "{keys}: {run:?}");
    }
    configure(&world, "engine = 'redis'\npassword_env = 'NOT_SET'");
    let unset = run(&world, &["backup", "db"]);
    assert!(unset.status == Some(12) && unset.stderr.contains("NOT_SET"), "{unset:?}");
    configure(&world, "engine = 'redis'\nrun_as = 'no-such-account'");
    let nobody = run(&world, &["backup", "db"]);
    assert!(nobody.status == Some(2) && nobody.stderr.contains("no-such-account"), "{nobody:?}");
}

#[test]
#[ignore = "system"]
fn a_plan_loads_dumps_below_its_root_and_lets_no_server_be_reached_from_a_sandbox() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let path = world.path("app.db");
    let sqlite = |path: &Path, query: &str| {
        let mut command = Command::new("sqlite3");
        command.args(["-batch", text(path), query]);
        succeed(command)
    };
    sqlite(&path, "CREATE TABLE t(a); INSERT INTO t VALUES (1), (2)");
    configure(&world, &format!("engine = 'sqlite'\npath = {path:?}"));
    back_up(&world);
    let root = world.path("sandbox");
    let plan = |more: &str| {
        let text = format!(
            "schema = \"lifeboat.plan-file/1\"\nname = \"p\"\n[target]\nkind = \"sandbox\"\nroot = {root:?}\n\
             keep = true\n[component.db]\nkind = \"databases\"\n{more}"
        );
        fs::write(world.path("p.toml"), text).unwrap();
        run(&world, &["plan", "build", text_of(&world, "p.toml").as_str(), "--json"])
    };
    let built = plan("");
    assert_eq!(built.status, Some(0), "{built:?}");
    let below = format!("{}{}.lifeboat-restore", root.display(), path.display());
    assert!(built.stdout.contains(&below), "{built:?}");
    assert!(plan("only = [\"other\"]").stderr.contains("it has main"));
    let guess = plan("method = \"guess\"");
    assert!(
        guess.stderr.contains("`method` is not understood") || guess.stderr.contains("keep, replace"),
        "{guess:?}"
    );
    configure(&world, "engine = 'command'\nprogram = ['echo', 'x']\nrestore = 'cat'");
    back_up(&world);
    let refused = plan("");
    assert!(refused.status != Some(0) && refused.stderr.contains("needs a running server"), "{refused:?}");
}

fn text_of(world: &World, name: &str) -> String {
    text(&world.path(name)).to_owned()
}
