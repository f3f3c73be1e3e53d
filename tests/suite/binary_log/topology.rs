//! What lies beyond the job: databases that it leaves out, the source of a replica, and the server that takes over.

use super::Shop;
use super::dumps::{asking, mysql};
use crate::databases::{configure, mariadb_install, mariadb_with, run, text};
use crate::servers::succeed;
use crate::skip::{has_root, tool};
use crate::world::{World, this_machine};

const RESTORE: &str = "database restore main --at latest --only shop --as copy --replace";

#[test]
#[ignore = "system"]
fn tables_may_leave_the_jobs_databases_and_one_that_enters_is_a_gap() {
    let Some(shop) = Shop::archived("databases = ['shop']") else { return };
    shop.ask("CREATE DATABASE archive; CREATE TABLE shop.log (n INT); INSERT INTO shop.log VALUES (1)");
    shop.run("backup db", 0);
    shop.run("database restore main --only shop --as copy", 0);
    shop.ask(
        "USE shop; CREATE TABLE new LIKE log; RENAME TABLE log TO archive.log, new TO log; INSERT INTO log VALUES (2);
        CREATE TABLE archive.empty LIKE log; CREATE TABLE gone (n INT); DROP TABLE archive.empty, gone",
    );
    for _ in 0..2 {
        shop.run(RESTORE, 0);
        assert_eq!(shop.ask("SHOW TABLES FROM copy; SELECT n FROM copy.log"), "log\norders\n2");
    }

    shop.ask("RENAME TABLE shop.log TO archive.newer, archive.log TO shop.log");
    assert!(shop.run(RESTORE, 4).stderr.contains("a database that the job leaves out"));
    assert!(shop.run("wal archive", 4).stderr.contains("a new backup was made"));
    shop.ask("INSERT INTO shop.log VALUES (3)");
    shop.run(RESTORE, 0);
    assert_eq!(shop.ask("SELECT SUM(n) FROM copy.log"), "4");

    // A statement is logged as text, and fails without the table that it reads.
    shop.ask("INSERT INTO shop.log VALUES (4); INSERT INTO shop.log SELECT n FROM archive.newer");
    let failed = shop.run(RESTORE, 1).stderr;
    let position = failed.split_once("`--at ").unwrap().1.split_once('`').unwrap().0;
    shop.run(&RESTORE.replace("latest", position), 0);
    assert_eq!(shop.ask("SELECT SUM(n) FROM copy.log"), "8");
    shop.ask("INSERT INTO shop.log VALUES (5); CREATE VIEW shop.v AS SELECT n FROM archive.newer");
    assert!(shop.run(&format!("{RESTORE} --accept"), 3).stderr.contains("2 transactions were skipped"));
    assert_eq!(shop.ask("SELECT SUM(n) FROM copy.log"), "13");

    shop.run("wal archive", 0);
    shop.ask("DROP DATABASE shop");
    let rescued = shop
        .run(&format!("rescue --target {} --confirm {}", text(&shop.world.path("new")), this_machine()), 3);
    assert!(
        rescued.stdout.contains("stopped before") && !rescued.stdout.contains("was recovered to"),
        "{rescued:?}"
    );
    assert_eq!(shop.ask("SELECT SUM(n) FROM shop.log"), "8");
}

#[test]
#[ignore = "system"]
fn a_replay_has_the_servers_settings_and_passes_what_is_done_to_an_ignored_table() {
    let keys = "point_in_time = '14d'\noptions = ['--ignore-table=shop.log']";
    let Some(shop) = Shop::with(&["--log-bin=log", "--sync-binlog=1", "--default-week-format=3"], keys)
    else {
        return;
    };
    shop.ask("CREATE TABLE shop.log (n INT); CREATE TABLE shop.cards (n INT)");
    shop.run("backup db", 0);
    shop.ask(
        "USE shop; CREATE TABLE new LIKE log; INSERT INTO new VALUES (1); RENAME TABLE log TO old, new TO log; DROP TABLE old, cards;
        INSERT INTO orders VALUES (WEEK('2027-01-01'))",
    );
    shop.run(RESTORE, 0);
    assert_eq!(shop.ask("SHOW TABLES FROM copy; SELECT MAX(id) FROM copy.orders"), "orders\n53");
    shop.ask("CREATE VIEW shop.v AS SELECT n FROM shop.log; CREATE TABLE shop.kept LIKE shop.log; INSERT INTO shop.orders VALUES (54)");
    let refused = shop.run(RESTORE, 1).stderr;
    assert!(refused.contains("nothing was replaced") && refused.contains("--accept"), "{refused}");
    assert_eq!(shop.ask("SELECT MAX(id) FROM copy.orders"), "53");
    shop.run("database restore main --at latest --only shop --as beside", 3);
    let said = shop.run(&format!("{RESTORE} --accept"), 3).stderr;
    assert!(
        said.contains("1 transaction was skipped") && said.contains("shop.kept is not recovered"),
        "{said}"
    );
    assert_eq!(shop.ask("SELECT MAX(id) FROM copy.orders"), "54");
}

#[test]
#[ignore = "system"]
fn a_stopped_replication_is_an_alarm_and_the_time_before_a_new_servers_backup_is_listed() {
    let Some(mut shop) = Shop::archived("[objectives]\nlog_lag = '1s'") else { return };
    shop.run("backup db", 0);
    shop.ask("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1; DO SLEEP(2)");
    assert!(shop.run("wal archive", 0).stderr.contains("replication has stopped"));
    assert!(shop.run("status", 5).stdout.contains("stopped"));

    shop.ask(
        "CREATE USER saver@localhost; GRANT RELOAD, REPLICATION CLIENT, REPLICATION SLAVE ON *.* TO saver@localhost;
        SET GLOBAL gtid_slave_pos = '7-7-7'",
    );
    shop.configure("point_in_time = '14d'\nuser = 'saver'");
    assert!(shop.run("wal archive", 0).stderr.contains("GRANT SLAVE MONITOR ON *.* TO 'saver'@'localhost'"));
    shop.ask("GRANT SLAVE MONITOR ON *.* TO saver@localhost; RESET SLAVE ALL");
    assert!(!shop.run("wal archive", 0).stderr.contains("replication"));

    shop.server =
        mariadb_with(&mariadb_install(&shop.world.path("two")), &["--log-bin=log", "--sync-binlog=1"]);
    shop.configure("point_in_time = '14d'");
    shop.ask("CREATE DATABASE shop");
    shop.run("wal archive", 1);
    shop.run("backup db", 0);
    assert!(shop.run("wal list", 0).stdout.contains("(a new server)"));
    assert!(shop.run("status --json", 0).stdout.contains(r#""server_changes":[{"from""#));
}

#[test]
#[ignore = "system"]
fn a_view_that_stays_as_in_the_dump_and_a_database_that_stays_empty_are_named() {
    let Some(shop) = Shop::archived("exclude = ['archive', 'copy']") else { return };
    shop.ask("CREATE DATABASE archive; CREATE TABLE archive.t (n INT); CREATE VIEW shop.v AS SELECT n FROM archive.t");
    shop.run("backup db", 0);
    shop.run("database restore main --only shop --replace", 0);
    shop.run(RESTORE, 0);
    shop.ask("CREATE OR REPLACE VIEW shop.v AS SELECT n + 1 AS n FROM archive.t");
    let said = shop.run(RESTORE, 1).stderr;
    assert!(said.contains("1 transaction was skipped"), "{said}");

    shop.ask("INSERT INTO archive.t VALUES (2); INSERT INTO shop.orders SELECT n FROM archive.t; CREATE DATABASE later");
    shop.run("wal archive", 0);
    shop.ask("DROP DATABASE shop; DROP DATABASE later");
    let rescued = shop
        .run(&format!("rescue --target {} --confirm {}", text(&shop.world.path("new")), this_machine()), 3);
    assert!(format!("{rescued:?}").contains("were created later, and are empty: later"), "{rescued:?}");
}

/// MySQL's worker remembers its own position, here a higher one in an earlier file.
#[test]
#[ignore = "system"]
fn mysql_goes_on_after_each_view_that_it_cannot_create() {
    let Some(bin) = tool("LIFEBOAT_TEST_MYSQL", "MySQL").filter(|_| has_root()) else { return };
    let world = World::new();
    let server = mysql(&bin, &world.path("one"));
    let ask = |sql: &str| succeed(asking(&bin, &server.dir, sql));
    ask(
        "CREATE DATABASE shop; CREATE DATABASE blog; CREATE TABLE shop.t (n INT); CREATE TABLE blog.t (n INT)",
    );
    let keys = "engine = 'mysql'\nuser = 'root'\npoint_in_time = '1d'\ndatabases = ['shop']";
    configure(&world, &format!("{keys}\nsocket = {:?}\nbin_dir = {bin:?}", server.dir.join("s")));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    ask(
        "USE shop; CREATE VIEW a AS SELECT n FROM blog.t; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); FLUSH LOGS;
        CREATE VIEW b AS SELECT n FROM blog.t; INSERT INTO t VALUES (4); CREATE VIEW c AS SELECT n FROM blog.t",
    );
    let done = run(&world, &Vec::from_iter(RESTORE.split(' ').chain(["--accept"])));
    assert!(done.status == Some(3) && done.stderr.contains("3 transactions were skipped"), "{done:?}");
    assert_eq!(ask("SELECT SUM(n) FROM copy.t").trim(), "7");
}
