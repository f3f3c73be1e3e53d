//! Dumps during concurrent DDL, by a role with too few privileges, and of tables that refer to large objects.

use std::process::Command;

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, configure, mariadb, mariadb_new, mariadb_query, pg_new, pg_query, psql,
    run, text,
};
use crate::servers::{Writer, succeed};
use crate::skip::are_there;
use crate::world::World;

/// Runs backups while `client` repeats `statement`, and returns their exit statuses. No backup may hang, and the
/// client must keep running. Calls `after` after each complete backup.
fn back_up_during(world: &World, client: Command, statement: &str, after: impl Fn()) -> Vec<i32> {
    let mut writer = Writer::start(client, statement);
    let back_up = |_| {
        let done = run(world, &["backup", "db"]);
        assert!(!done.stderr.contains("time limit"), "{done:?}");
        if done.status == Some(0) {
            after();
        }
        done.status.unwrap()
    };
    let statuses = (0..4).map(back_up).collect();
    assert!(writer.is_writing());
    statuses
}

#[test]
#[ignore = "system"]
fn a_dump_of_postgres_neither_hangs_with_a_truncate_nor_misses_its_rows() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let dir = &server.dir;
    pg_query(dir, "postgres", "CREATE DATABASE shop");
    pg_query(dir, "shop", "CREATE TABLE stage AS SELECT 1 AS n");
    let keys = "engine = 'postgres'\nuser = 'postgres'\ndatabases = ['shop']\ntime_limit = '2m'";
    configure(&world, &format!("{keys}\nsocket = '{}'\n", text(dir)));
    let statement = "BEGIN; TRUNCATE stage; INSERT INTO stage VALUES (1); COMMIT; SELECT pg_sleep(0.1); \
        BEGIN; CREATE TABLE next AS TABLE stage; DROP TABLE stage; ALTER TABLE next RENAME TO stage; COMMIT; \
        SELECT pg_sleep(0.1);\n";
    let statuses = back_up_during(&world, psql(dir, "shop"), statement, || {
        assert_eq!(
            run(&world, &["database", "restore", "latest", "--as", "copy", "--replace"]).status,
            Some(0)
        );
        assert_eq!(pg_query(dir, "copy", "TABLE stage"), "1", "no moment has an empty table");
    });
    assert!(statuses.iter().all(|status| [0, 1, 3].contains(status)), "{statuses:?}");
}

#[test]
#[ignore = "system"]
fn a_dump_of_mariadb_does_not_hang_with_ddl() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let dir = &server.dir;
    // A FLOAT makes Lifeboat read the rows in a session of its own.
    mariadb_query(
        dir,
        "CREATE DATABASE shop; CREATE TABLE shop.stage (n FLOAT); CREATE VIEW shop.v AS SELECT * FROM shop.stage",
    );
    let socket = mariadb_query(dir, "SELECT @@socket");
    configure(
        &world,
        &format!("engine = 'mariadb'\nuser = 'root'\nsocket = '{socket}'\ntime_limit = '2m'\n"),
    );
    let statement =
        "RENAME TABLE shop.stage TO shop.was, shop.was TO shop.stage; TRUNCATE shop.stage; DO SLEEP(0.1);\n";
    let statuses = back_up_during(&world, mariadb(dir), statement, || {});
    assert!(statuses.iter().all(|status| [0, 1].contains(status)), "{statuses:?}");
}

#[test]
#[ignore = "system"]
fn a_copy_of_sqlite_does_not_hang_with_ddl() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let client = || {
        let mut client = Command::new("sqlite3");
        client.args(["-cmd", ".timeout 60000"]).arg(world.path("app.db"));
        client
    };
    let mut create = client();
    create.arg("CREATE TABLE stage (n)");
    succeed(create);
    configure(
        &world,
        &format!("engine = 'sqlite'\npath = '{}'\ntime_limit = '2m'\n", text(&world.path("app.db"))),
    );
    let statement =
        "BEGIN IMMEDIATE; DROP TABLE stage; CREATE TABLE stage (n); COMMIT;\n.system sleep 0.05\n";
    assert_eq!(back_up_during(&world, client(), statement, || {}), [0; 4]);
}

#[test]
#[ignore = "system"]
fn a_table_includes_its_large_objects_and_missing_privileges_are_reported() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let dir = &server.dir;
    pg_query(dir, "postgres", "CREATE DATABASE shop");
    pg_query(
        dir,
        "shop",
        "CREATE ROLE reader LOGIN; CREATE DOMAIN lo AS oid; CREATE SEQUENCE numbers; \
         CREATE TABLE scans AS SELECT n, lo_from_bytea(0, repeat(n::text, 50000)::bytea)::lo AS scan FROM generate_series(1, 2) n; \
         CREATE TABLE other AS SELECT lo_from_bytea(0, 'x'); ALTER TABLE other ENABLE ROW LEVEL SECURITY",
    );
    let job = |user: &str| {
        format!(
            "engine = 'postgres'\nuser = '{user}'\ndatabases = ['shop']\nglobals = false\nsocket = '{}'\n",
            text(dir)
        )
    };
    configure(&world, &job("reader"));
    let refused = run(&world, &["backup", "db"]).stderr;
    for right in [
        "SELECT on the tables public.other, public.scans",
        "sequences public.numbers",
        "BYPASSRLS",
        "large objects",
    ] {
        assert!(refused.contains(right), "{right}: {refused}");
    }

    configure(&world, &job("postgres"));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let scans = "SELECT string_agg(md5(lo_get(scan)), ' ' ORDER BY n), (SELECT count(*) FROM pg_largeobject_metadata) FROM scans";
    let before = pg_query(dir, "shop", scans);
    pg_query(dir, "shop", "SELECT lo_unlink(scan) FROM scans WHERE n = 1; DROP TABLE scans");
    for (more, database, objects) in [(&[][..], "shop", "|3"), (&["--as", "few"], "few", "|2")] {
        let done = run(&world, &[&["database", "restore", "latest", "--table", "scans"], more].concat());
        assert_eq!(done.status, Some(0), "{done:?}");
        assert_eq!(pg_query(dir, database, scans), before.replace("|3", objects));
    }
}
