//! A replacement keeps the rows that the job leaves out, or changes nothing.

use std::fs;

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, configure, mariadb_new, mariadb_query, pg_new, pg_query, run,
};
use crate::empty_results::expect;
use crate::program::Run;
use crate::servers::are_there;
use crate::world::{World, this_machine};

const REFUSAL: &str = "which replacing them would lose";

fn replace(world: &World, more: &[&str]) -> Run {
    run(world, &[&["database", "restore", "main", "--only", "shop", "--replace"], more].concat())
}

fn replace_by_plan(world: &World) -> Run {
    let plan = "schema = 'lifeboat.plan-file/1'\nname = 'back'\n[target]\nkind = 'running-system'\n\
        [component.databases]\nkind = 'databases'\nmethod = 'replace'\n";
    fs::write(world.path("plan.toml"), plan).unwrap();
    run(world, &["plan", "apply", "plan.toml", "--restart", "--confirm", &this_machine()])
}

#[test]
#[ignore = "system"]
fn postgres_keeps_the_tables_that_were_dumped_without_rows() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let pg = pg_new(&world.path("pg"));
    let ask = |sql: &str| pg_query(&pg.dir, "shop", sql);
    let back_up = |keys: &str| {
        let user = if keys.contains("user =") { "" } else { "user = 'postgres'" };
        configure(
            &world,
            &format!("engine = 'postgres'\nsocket = {:?}\ndatabases = ['shop']\n{user}\n{keys}", pg.dir),
        );
        expect(&run(&world, &["backup", "db"]), 0, "");
    };
    pg_query(&pg.dir, "postgres", "CREATE DATABASE shop");
    ask("CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users VALUES (1), (2); CREATE TYPE mood AS ENUM ('fine');
        CREATE TABLE log (id serial PRIMARY KEY, who int REFERENCES users, mood mood); CREATE INDEX ON log (who);
        CREATE TABLE pinned (id int REFERENCES log); CREATE VIEW seen AS SELECT who FROM log; INSERT INTO log (who) VALUES (1);
        CREATE TABLE log_days (n int) PARTITION BY LIST (n); CREATE TABLE log_rest PARTITION OF log_days DEFAULT;
        INSERT INTO log_days VALUES (5); CREATE UNLOGGED TABLE cache AS SELECT 1 AS n; SELECT lo_from_bytea(0, 'x')");
    let state = || {
        ask(
            "SELECT concat_ws(' ', (SELECT count(*) FROM users), (SELECT count(*) FROM seen), (SELECT max(id) FROM log), \
            (TABLE log_days), (TABLE cache), (SELECT count(*) FROM pg_largeobject_metadata), \
            (SELECT count(*) FROM pg_constraint WHERE contype = 'f' AND convalidated))",
        )
    };

    back_up("options = ['--exclude-table-data=log*', '--no-unlogged-table-data', '--no-blobs']");
    ask("DELETE FROM users WHERE id = 2; INSERT INTO log (who) VALUES (1)");
    expect(&replace(&world, &[]), 0, "stay as they are: public.cache, public.log, ");
    assert_eq!(state(), "2 2 2 5 1 1 2");
    ask("DELETE FROM users WHERE id = 2; INSERT INTO log (who) VALUES (1)");
    expect(&replace_by_plan(&world), 0, "");
    assert_eq!(state(), "2 3 3 5 1 1 2");
    for table in ["log", "log_days"] {
        expect(&replace(&world, &["--table", table, "--accept"]), 1, REFUSAL);
    }
    ask("DROP TABLE log_days");
    expect(&replace(&world, &[]), 0, "");
    assert_eq!(
        ask("INSERT INTO log_days VALUES (5) RETURNING n"),
        "5",
        "a table that was dropped comes back empty"
    );

    // The parent would be dropped with the child that has rows, and the partition with its parent.
    ask("CREATE TABLE notes AS SELECT 1 AS n; CREATE TABLE old_notes () INHERITS (notes);
        CREATE TABLE log_first PARTITION OF log_days FOR VALUES IN (1)");
    for (table, reason) in [("notes", REFUSAL), ("log_rest", "detach these partitions")] {
        back_up(&format!("options = ['--exclude-table-data', '{table}']"));
        expect(&replace(&world, &["--accept"]), 1, reason);
        assert_eq!((state().as_str(), ask("TABLE notes").as_str()), ("2 3 3 5 1 1 2", "1"));
    }

    back_up("options = ['--schema-only']");
    expect(&replace(&world, &[]), 0, "stay as they are");
    assert_eq!(state(), "2 3 3 5 1 1 2");

    ask("CREATE ROLE saver LOGIN IN ROLE pg_read_all_data; ALTER TABLE users ENABLE ROW LEVEL SECURITY;
        CREATE POLICY first ON users USING (id = 1); SELECT lo_unlink(oid) FROM pg_largeobject_metadata");
    back_up("user = 'saver'\nglobals = false\noptions = ['--enable-row-security']");
    let to = format!("postgres@{}", pg.dir.display());
    expect(&replace(&world, &["--to", &to, "--accept"]), 1, "would lose: users");
    assert_eq!(state(), "2 3 3 5 1 0 2");
}

#[test]
#[ignore = "system"]
fn mariadb_keeps_the_tables_that_were_dumped_without_rows() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let ask = |sql: &str| mariadb_query(&server.dir, &format!("USE shop; {sql}"));
    let back_up = |keys: &str| {
        configure(
            &world,
            &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}\n{keys}", server.dir.join("s")),
        );
        expect(&run(&world, &["backup", "db"]), 0, "");
    };
    mariadb_query(
        &server.dir,
        "CREATE DATABASE shop; CREATE USER own@localhost; GRANT ALL ON shop.* TO own@localhost",
    );
    ask("CREATE TABLE users (id INT PRIMARY KEY); INSERT INTO users VALUES (1), (2);
        CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, who INT, FOREIGN KEY (who) REFERENCES users (id));
        CREATE TABLE pinned (id INT, FOREIGN KEY (id) REFERENCES log (id)); CREATE VIEW seen AS SELECT who FROM log;
        CREATE DEFINER = own@localhost TRIGGER first BEFORE INSERT ON log FOR EACH ROW SET NEW.who = 1; INSERT INTO log VALUES ()");
    let state = || {
        ask("SELECT CONCAT_WS(' ', (SELECT COUNT(*) FROM users), (SELECT COUNT(*) FROM seen WHERE who = 1), \
            (SELECT GROUP_CONCAT(unique_constraint_schema, '.', referenced_table_name ORDER BY referenced_table_name) \
             FROM information_schema.referential_constraints), \
            (SELECT COUNT(*) FROM information_schema.tables WHERE CONCAT(table_schema, table_name) LIKE '%lifeboat%'))")
    };
    let whole = |rows: u32| format!("2 {rows} shop.log,shop.users 0");
    let change = || ask("DELETE FROM users WHERE id = 2; INSERT INTO log VALUES ()");

    back_up(
        "globals = false\npoint_in_time = '14d'\noptions = ['--ignore-table-data=shop.log', '--ignore-table=shop.later']",
    );
    ask("CREATE TABLE later SELECT 9 AS n");
    change();
    expect(&replace(&world, &[]), 0, "stay as they are: log");
    assert_eq!((state(), ask("SELECT n FROM later; DROP TABLE later")), (whole(2), "9".into()));
    change();
    expect(&replace_by_plan(&world), 0, "");
    assert_eq!(state(), whole(3));
    change();
    // This account stages its tables in the live database.
    ask("SET GLOBAL log_bin_trust_function_creators = 1");
    expect(&replace(&world, &["--to", &format!("own@{}", server.dir.join("s").display())]), 0, "");
    assert_eq!(state(), whole(4));
    expect(&replace(&world, &["--table", "log", "--accept"]), 1, REFUSAL);

    back_up("point_in_time = '14d'\noptions = ['--ignore-table-data=shop.log']");
    ask("INSERT INTO log VALUES (); INSERT INTO users VALUES (3); DELETE FROM users WHERE id = 2");
    expect(&replace(&world, &["--at", "latest"]), 0, "stay as they are: log");
    assert_eq!(state(), whole(5));
    ask("UPDATE users SET id = 2 WHERE id = 3");

    // The dump program also reads option files.
    fs::write(world.path("my.cnf"), "[mysqldump]\nno-data\n").unwrap();
    back_up(&format!("credentials_file = {:?}", world.path("my.cnf")));
    expect(&replace(&world, &[]), 0, "stay as they are: log, pinned, users");
    assert_eq!(state(), whole(5));

    back_up("options = ['--where=id < 3']");
    expect(&replace(&world, &["--accept"]), 1, "would lose: log\n");
    expect(&replace_by_plan(&world), 1, "");
    assert_eq!(state(), whole(5));
    ask("DELETE FROM log WHERE id > 1");
    expect(&replace(&world, &[]), 0, "");
    assert_eq!(state(), whole(2));

    back_up("options = ['--ignore-table-data=shop.log']");
    ask("SET foreign_key_checks = 0; DROP TABLE log");
    expect(&replace(&world, &[]), 0, "");
    ask("INSERT INTO log VALUES (7, 2); INSERT INTO pinned VALUES (7)");
    assert_eq!(state(), whole(1), "a table that was dropped comes back empty");
}
