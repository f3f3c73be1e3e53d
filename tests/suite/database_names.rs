//! Two jobs have a database of one name, as those of two compose projects do. No command guesses which is meant.

use std::fs;

use crate::databases::{MARIADB_PROGRAMS, mariadb_new, mariadb_query, run};
use crate::empty_results::expect;
use crate::servers::are_there;
use crate::world::{World, this_machine};

const BOTH: &str = "could be any of cloud/db, wiki/db";

#[test]
#[ignore = "system"]
fn a_name_of_two_jobs_is_refused_and_job_slash_name_reaches_only_its_server() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let servers = ["cloud", "wiki"].map(|job| (job, mariadb_new(&world.path(job))));
    let mut config = format!("[repository.main]\nurl = {:?}\n", world.path("repo"));
    for (job, server) in &servers {
        mariadb_query(&server.dir, "CREATE DATABASE shop; CREATE TABLE shop.t SELECT 1 AS i");
        config += &format!(
            "[[job.{job}.database]]\nname = 'db'\nengine = 'mariadb'\nuser = 'root'\nsocket = {:?}\npoint_in_time = '14d'\n",
            server.dir.join("s")
        );
    }
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let lifeboat = |line: &str| run(&world, &Vec::from_iter(line.split(' ')));
    let apply = |keys: &str| {
        let plan = format!(
            "schema = 'lifeboat.plan-file/1'\nname = 'back'\n[target]\nkind = 'running-system'\n\
             [component.data]\nkind = 'databases'\nmethod = 'replace'\n{keys}\n"
        );
        fs::write(world.path("plan.toml"), plan).unwrap();
        lifeboat(&format!("plan apply plan.toml --confirm {}", this_machine()))
    };
    let on_both = |sql: &str| servers.each_ref().map(|(_, server)| mariadb_query(&server.dir, sql));
    expect(&lifeboat("backup cloud"), 0, "");
    expect(&lifeboat("backup wiki"), 0, "");
    on_both("UPDATE shop.t SET i = 2");

    for line in [
        "database restore db --replace",
        "database restore latest db --replace",
        "database restore latest --replace",
        "database restore db --at latest --replace",
        "database restore latest db --replace --unambiguous",
        "database list db",
        "wal setup db --apply",
        "wal archive db",
        "wal show db",
    ] {
        expect(&lifeboat(line), 2, BOTH);
    }
    for keys in ["", "only = ['db']"] {
        expect(&apply(keys), 2, BOTH);
    }
    expect(&lifeboat("database restore latest@/wiki cloud/db --replace"), 2, "is not a database of");
    assert_eq!(on_both("SELECT i FROM shop.t"), ["2", "2"]);

    for line in [
        "database list cloud/db",
        "wal setup cloud/db",
        "wal archive cloud/db",
        "wal archive wiki",
        "wal show wiki/db",
    ] {
        expect(&lifeboat(line), 0, "");
    }
    expect(&lifeboat("database restore cloud/db --replace"), 0, "");
    assert_eq!(on_both("SELECT i FROM shop.t"), ["1", "2"]);
    on_both("UPDATE shop.t SET i = 3");
    expect(&apply("only = ['cloud/db']"), 0, "");
    assert_eq!(on_both("SELECT i FROM shop.t"), ["1", "3"]);
}
