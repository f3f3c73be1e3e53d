//! A repeated rescue loads the databases that failed before, and leaves the others unchanged.

use std::fs;

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, back_up, configure, mariadb_new, mariadb_query, pg_new, pg_query, run,
};
use crate::program::Run;
use crate::servers::{Server, are_there, find};
use crate::world::{World, this_machine};

fn rescue(world: &World, status: i32) -> Run {
    let rescued = run(world, &["rescue", "--target", "new", "--confirm", &this_machine()]);
    assert_eq!(rescued.status, Some(status), "{rescued:?}");
    rescued
}

/// A server that has lost its databases. `ledger` cannot be loaded while there is a role `jam`.
fn jammed_postgres() -> Option<(World, Server)> {
    if !are_there(PG_PROGRAMS) {
        return None;
    }
    let world = World::new();
    let server = pg_new(&world.path("pg"));
    let ask = |database: &str, sql: &str| drop(pg_query(&server.dir, database, sql));
    ["intact", "ledger"].iter().for_each(|name| ask("postgres", &format!("CREATE DATABASE {name}")));
    ["intact", "ledger", "postgres"].iter().for_each(|name| ask(name, "CREATE TABLE t AS SELECT 7 a"));
    ask(
        "ledger",
        "CREATE MATERIALIZED VIEW v AS SELECT 1 / (1 - count(*)) FROM pg_roles WHERE rolname = 'jam'",
    );
    let bin = find("pg_dump").unwrap().parent().unwrap().to_owned();
    configure(
        &world,
        &format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'\nbin_dir = {bin:?}", server.dir),
    );
    back_up(&world);
    for sql in ["DROP DATABASE intact", "DROP DATABASE ledger", "DROP TABLE t", "CREATE ROLE jam"] {
        ask("postgres", sql);
    }
    Some((world, server))
}

#[test]
#[ignore = "system"]
fn a_database_of_postgres_that_failed_is_loaded_once_the_cause_is_gone() {
    let Some((world, server)) = jammed_postgres() else { return };
    let ask = |database: &str, sql: &str| pg_query(&server.dir, database, sql);
    assert!(rescue(&world, 3).stderr.contains(" main --only ledger"));
    ask("intact", "UPDATE t SET a = 8");
    ask("postgres", "UPDATE t SET a = 9");
    assert!(rescue(&world, 3).stderr.contains(" main --only ledger"));
    ask("postgres", "DROP ROLE jam");
    for _ in 0..2 {
        rescue(&world, 0);
        assert_eq!(["ledger", "intact", "postgres"].map(|name| ask(name, "TABLE t")), ["7", "8", "9"]);
    }
}

#[test]
#[ignore = "system"]
fn a_database_loaded_by_an_unfinished_rescue_is_restored_if_it_is_lost_again() {
    let Some((world, server)) = jammed_postgres() else { return };
    let ask = |database: &str, sql: &str| pg_query(&server.dir, database, sql);
    rescue(&world, 3);
    ["DROP DATABASE intact", "DROP TABLE t", "DROP ROLE jam"]
        .iter()
        .for_each(|sql| drop(ask("postgres", sql)));
    rescue(&world, 0);
    assert_eq!(["ledger", "intact", "postgres"].map(|name| ask(name, "TABLE t")), ["7"; 3]);
}

#[test]
#[ignore = "system"]
fn without_its_state_a_rescue_reports_the_missing_database_and_the_command_that_loads_it() {
    let Some((world, server)) = jammed_postgres() else { return };
    rescue(&world, 3);
    pg_query(&server.dir, "postgres", "DROP ROLE jam");
    fs::remove_dir_all(world.path("state")).unwrap();
    let again = rescue(&world, 3);
    let told = again.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        told.contains("already has intact,") && told.contains("the server is missing ledger"),
        "{again:?}"
    );
    let command = again.stderr.lines().find_map(|line| line.strip_prefix("  lifeboat ")).unwrap();
    assert_eq!(run(&world, &command.split(' ').collect::<Vec<_>>()).status, Some(0), "{command}");
    assert_eq!(pg_query(&server.dir, "ledger", "TABLE t"), "7");
}

#[test]
#[ignore = "system"]
fn a_database_of_mariadb_that_failed_is_loaded_once_the_cause_is_gone() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("maria"));
    let ask = |sql: &str| mariadb_query(&server.dir, sql);
    ask("CREATE DATABASE intact; CREATE TABLE intact.t AS SELECT 7 a; CREATE DATABASE ledger;
         CREATE TABLE ledger.t (a LONGTEXT); INSERT ledger.t VALUES (REPEAT('x', 300000))");
    configure(&world, &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}", server.dir.join("s")));
    back_up(&world);
    ask("DROP DATABASE intact; DROP DATABASE ledger; SET GLOBAL max_allowed_packet = 65536");
    assert!(rescue(&world, 3).stderr.contains(" main --only ledger"));
    ask("UPDATE intact.t SET a = 8; SET GLOBAL max_allowed_packet = 16777216");
    for _ in 0..2 {
        rescue(&world, 0);
        assert_eq!([ask("SELECT LENGTH(a) FROM ledger.t"), ask("SELECT a FROM intact.t")], ["300000", "8"]);
    }
}
