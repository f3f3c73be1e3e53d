//! A restore into the dump's own server gives nobody access again. A server from the same image is another one.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::binary_log::dumps::{asking, mysql, mysql_start};
use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, back_up, configure, mariadb_install, mariadb_query, mariadb_start, pg_new,
    pg_query, pg_start, run, text,
};
use crate::empty_results::expect;
use crate::program::Run;
use crate::servers::{Server, are_there, succeed};
use crate::skip::{has_root, tool};
use crate::world::World;

fn restore(world: &World, more: &[&str]) -> Run {
    run(world, &[&["database", "restore", "latest", "main"], more].concat())
}

/// A copy of the directory of a stopped server.
fn from_image(world: &World, name: &str) -> PathBuf {
    let mut copy = Command::new("cp");
    copy.arg("-a").args([world.path("image"), world.path(name)]);
    succeed(copy);
    world.path(name)
}

/// Stops `server`, and returns the other place to which its data have moved, as for a new container.
fn moved(world: &World, server: Server) -> PathBuf {
    let dir = server.dir.clone();
    drop(server);
    fs::rename(dir, world.path("moved")).unwrap();
    world.path("moved")
}

#[test]
#[ignore = "system"]
fn postgres_gives_its_roles_only_to_another_server() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    drop(pg_new(&world.path("image")));
    let start = |dir: PathBuf| pg_start(&dir, &dir.join("data"));
    let own = start(from_image(&world, "own"));
    pg_query(&own.dir, "postgres", "CREATE DATABASE shop");
    pg_query(
        &own.dir,
        "shop",
        "CREATE ROLE former LOGIN SUPERUSER PASSWORD 'a'; CREATE ROLE payroll; CREATE ROLE intern LOGIN IN ROLE payroll;
        CREATE ROLE app LOGIN; CREATE TABLE t AS SELECT 7; CREATE TABLE remade (); GRANT SELECT ON t, remade TO intern, app",
    );
    configure(&world, &format!("engine = 'postgres'\nuser = 'postgres'\nsocket = {:?}", own.dir));
    back_up(&world);
    let access = |dir: &Path| {
        let facts = "(SELECT count(*) FROM pg_authid WHERE rolname = 'former' AND rolpassword > ''), pg_has_role('intern', 'payroll', 'MEMBER'),
            has_table_privilege('intern', 't', 'SELECT'), has_database_privilege('intern', 'shop', 'CONNECT'),
            has_table_privilege('app', 't', 'SELECT') AND has_table_privilege('app', 'remade', 'SELECT')
            AND has_database_privilege('app', 'shop', 'CONNECT'), (TABLE t)";
        pg_query(dir, "shop", &format!("SELECT concat_ws(' ', {facts})"))
    };

    pg_query(
        &own.dir,
        "shop",
        "DROP ROLE former; REVOKE payroll FROM intern; REVOKE SELECT ON t FROM intern; DELETE FROM t; ALTER ROLE app CREATEDB;
        REVOKE CONNECT ON DATABASE shop FROM PUBLIC; GRANT CONNECT ON DATABASE shop TO app; DROP TABLE remade; CREATE TABLE remade ()",
    );
    let replaced = restore(&world, &["--replace"]);
    expect(&replaced, 0, "get no login again: former");
    expect(
        &replaced,
        0,
        "stay revoked: CONNECT ON DATABASE FROM PUBLIC; SELECT ON TABLE public.t FROM intern",
    );
    assert_eq!(access(&own.dir), "0 f f f t 7");
    expect(&restore(&world, &["--replace", "--only", "shop", "--table", "t"]), 0, "stay revoked");
    assert_eq!(access(&own.dir), "0 f f f t 7");

    pg_query(
        &own.dir,
        "shop",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t TO app USING (false)",
    );
    expect(&restore(&world, &["--replace"]), 0, "row security hides in public.t");
    expect(&restore(&world, &["--only", "shop", "--as", "copy"]), 0, "stay revoked");
    for database in ["shop", "copy"] {
        let facts = "SELECT concat_ws(' ', (SELECT count(*) FROM t), (SELECT count(*) FROM pg_policy),
            has_table_privilege('intern', 't', 'SELECT'), has_database_privilege('intern', current_database(), 'CONNECT'))";
        let seen = pg_query(&own.dir, database, &format!("SET ROLE app; {facts}"));
        assert_eq!(seen.lines().last(), Some("0 1 f f"), "{database}");
    }

    let allow = |is_allowed| {
        pg_query(&own.dir, "postgres", &format!("ALTER DATABASE shop ALLOW_CONNECTIONS {is_allowed}"))
    };
    allow(false);
    expect(
        &restore(&world, &["--only", "shop", "--as", "blind"]),
        0,
        "not checked: what was revoked in shop",
    );
    allow(true);

    let own = start(moved(&world, own));
    expect(&restore(&world, &["--replace", "--to", text(&own.dir)]), 0, "");
    assert_eq!(access(&own.dir), "0 f f f t 7");
    pg_query(&own.dir, "postgres", "DROP DATABASE shop");
    expect(&restore(&world, &["--to", text(&own.dir)]), 0, "");
    assert_eq!(access(&own.dir), "0 f t t t 7", "the database's own privileges went with it");

    let replacement = start(from_image(&world, "own"));
    expect(&restore(&world, &["--replace"]), 0, "");
    assert_eq!(access(&replacement.dir), "1 t t t t 7");
}

/// `start` starts the server in a directory, and `keys` configure the job for it.
fn accounts_go_only_to_another_server(
    world: &World,
    keys: &str,
    start: &dyn Fn(&Path) -> Server,
    ask: &dyn Fn(&Path, &str) -> String,
) {
    let (neighbour, own) = (start(&from_image(world, "neighbour")), start(&from_image(world, "own")));
    ask(
        &own.dir,
        "CREATE DATABASE shop; CREATE TABLE shop.t SELECT 7 AS i; CREATE PROCEDURE shop.p() DO 1;
        CREATE USER former IDENTIFIED BY 'a', app, guest; GRANT ALL ON *.* TO former; GRANT PROCESS ON *.* TO guest;
        GRANT INSERT ON shop.* TO guest; GRANT SELECT ON shop.t TO guest, app; GRANT EXECUTE ON PROCEDURE shop.p TO app",
    );
    configure(world, &format!("{keys}\nuser = 'root'\nsocket = {:?}", own.dir.join("s")));
    back_up(world);
    let access = |dir: &Path| {
        let users = ask(dir, "SELECT user FROM mysql.user WHERE host = '%' ORDER BY 1");
        let grants = users.lines().map(|user| ask(dir, &format!("SHOW GRANTS FOR {user}")));
        [Vec::from_iter(grants).join("\n"), ask(dir, "SELECT i FROM shop.t; SHOW DATABASES")].concat()
    };
    let saved = access(&own.dir);
    let replace = |dir: &Path| restore(world, &["--replace", "--to", text(&dir.join("s"))]);

    ask(&own.dir, "DROP USER former; REVOKE ALL, GRANT OPTION FROM guest");
    let reduced = access(&own.dir);
    ask(&own.dir, "DELETE FROM shop.t");
    expect(&replace(&own.dir), 0, "stay dropped: former@%");
    assert_eq!(access(&own.dir), reduced);

    let own = start(&moved(world, own));
    ask(&own.dir, "DELETE FROM shop.t");
    expect(&replace(&own.dir), 0, "stay dropped: former@%");
    assert_eq!(access(&own.dir), reduced);

    let replacement = start(&from_image(world, "own"));
    for other in [&replacement, &neighbour] {
        expect(&replace(&other.dir), 0, "");
        assert_eq!(access(&other.dir), saved);
    }
}

#[test]
#[ignore = "system"]
fn mariadb_gives_its_accounts_only_to_another_server() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    mariadb_install(&world.path("image"));
    accounts_go_only_to_another_server(&world, "engine = 'mariadb'", &mariadb_start, &mariadb_query);
}

#[test]
#[ignore = "system"]
fn mysql_gives_its_accounts_only_to_another_server() {
    let Some(bin) = tool("LIFEBOAT_TEST_MYSQL", "MySQL").filter(|_| has_root()) else { return };
    let world = World::new();
    drop(mysql(&bin, &world.path("image")));
    let (start, ask) =
        (|dir: &Path| mysql_start(&bin, dir), |dir: &Path, sql: &str| succeed(asking(&bin, dir, sql)));
    accounts_go_only_to_another_server(&world, &format!("engine = 'mysql'\nbin_dir = {bin:?}"), &start, &ask);
}
