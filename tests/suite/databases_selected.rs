//! Restoring one database does not recreate logins that its server has dropped, and no load discards newer rows unless
//! asked to.

use std::fs;
use std::path::Path;

use recovery::plan::artefact::{BuiltPlan, StepWork};

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, back_up, configure, json, mariadb_new, mariadb_query, pg_new, pg_query,
    run, text,
};
use crate::empty_results::expect;
use crate::kill_points::Killer;
use crate::program::Run;
use crate::servers::are_there;
use crate::world::{World, this_machine};

fn restore_shop(world: &World, more: &[&str]) -> Run {
    run(world, &[&["database", "restore", "latest", "main", "--only", "shop"], more].concat())
}

fn pg_execute(dir: &Path, database: &str, statements: &str) {
    statements.split(';').for_each(|statement| drop(pg_query(dir, database, statement)));
}

#[test]
#[ignore = "system"]
fn one_postgres_database_gets_only_its_roles_and_no_login_on_its_own_server() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (own, other) = (pg_new(&world.path("own")), pg_new(&world.path("other")));
    pg_execute(
        &own.dir,
        "postgres",
        "CREATE ROLE former LOGIN SUPERUSER PASSWORD 'a'; CREATE ROLE author LOGIN SUPERUSER PASSWORD 'b'; CREATE ROLE readers;
        CREATE ROLE app LOGIN PASSWORD 'c' IN ROLE readers; CREATE ROLE payroll; CREATE ROLE intern LOGIN IN ROLE payroll;
        CREATE DATABASE shop; CREATE DATABASE wages OWNER payroll",
    );
    pg_execute(
        &own.dir,
        "shop",
        "CREATE TABLE t AS SELECT 7; ALTER TABLE t OWNER TO author; GRANT SELECT ON t TO readers",
    );
    configure(&world, &format!("engine = 'postgres'\nuser = 'postgres'\nsocket = {:?}", own.dir));
    back_up(&world);
    let roles = |dir: &Path| {
        let facts = "concat_ws(' ', rolname, CASE WHEN rolcanlogin THEN 'login' END, CASE WHEN rolpassword > '' THEN 'password' END,
            (SELECT string_agg('in ' || roleid::regrole, ' ') FROM pg_auth_members WHERE member = a.oid))";
        pg_query(
            dir,
            "postgres",
            &format!("SELECT string_agg({facts}, ', ' ORDER BY rolname) FROM pg_authid a WHERE oid > 16383"),
        )
    };

    pg_execute(
        &own.dir,
        "shop",
        "DROP TABLE t; DROP ROLE former, author; REVOKE payroll FROM intern; ALTER ROLE app NOLOGIN",
    );
    pg_execute(&own.dir, "postgres", "REVOKE CONNECT ON DATABASE shop FROM PUBLIC");
    let replaced = restore_shop(&world, &["--replace"]);
    expect(&replaced, 0, "without login, password or membership: author");
    expect(&replaced, 0, "stay revoked: CONNECT ON DATABASE FROM PUBLIC\n");
    assert_eq!(roles(&own.dir), "app password in readers, author, intern login, payroll, readers");
    assert_eq!(pg_query(&own.dir, "shop", "TABLE t"), "7");

    expect(
        &restore_shop(&world, &["--to", text(&other.dir)]),
        0,
        "with their passwords: app, author, readers",
    );
    assert_eq!(roles(&other.dir), "app login password in readers, author login password, readers");
}

#[test]
#[ignore = "system"]
fn one_mariadb_database_gets_only_its_accounts_and_no_login_on_its_own_server() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let own = mariadb_new(&world.path("own"));
    mariadb_query(
        &own.dir,
        "CREATE DATABASE shop; CREATE DATABASE wages; CREATE TABLE shop.t SELECT 7 AS i;
        GRANT ALL ON *.* TO former@localhost IDENTIFIED BY 'a'; GRANT ALL ON *.* TO author@localhost IDENTIFIED BY 'b';
        GRANT SELECT ON shop.t TO guest@localhost IDENTIFIED BY 'g'; CREATE ROLE readers; GRANT SELECT ON shop.* TO readers;
        GRANT ALL ON wages.* TO app@localhost IDENTIFIED BY 'c'; GRANT readers TO app@localhost;
        CREATE DEFINER = author@localhost VIEW shop.v AS SELECT * FROM shop.t",
    );
    configure(&world, &format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}", own.dir.join("s")));
    back_up(&world);
    let accounts = |dir: &Path| {
        let facts = "CONCAT(user, IF(authentication_string IN (PASSWORD('a'), PASSWORD('b'), PASSWORD('c')), ' password', ''),
            IF(super_priv = 'Y', ' super', ''))";
        let query = format!(
            "SELECT GROUP_CONCAT({facts} ORDER BY user) FROM mysql.user WHERE user NOT IN ('root', 'mariadb.sys')"
        );
        mariadb_query(dir, &query)
    };

    mariadb_query(
        &own.dir,
        "DROP USER former@localhost, author@localhost, guest@localhost; REVOKE ALL ON wages.* FROM app@localhost;
        REVOKE readers FROM app@localhost; DELETE FROM shop.t",
    );
    let grants = mariadb_query(&own.dir, "SHOW GRANTS FOR app@localhost");
    expect(&restore_shop(&world, &["--replace", "--table", "t"]), 0, "stay dropped: guest@localhost");
    assert_eq!(accounts(&own.dir), "app password,readers");
    expect(&restore_shop(&world, &["--replace"]), 0, "locked and without their passwords: author@localhost");
    assert_eq!(accounts(&own.dir), "app password,author,readers");
    assert_eq!(mariadb_query(&own.dir, "SHOW GRANTS FOR app@localhost"), grants);
    assert_eq!(mariadb_query(&own.dir, "SELECT * FROM shop.v"), "7");

    let other = mariadb_new(&world.path("other"));
    let created = "with their passwords: app@localhost, author@localhost, guest@localhost, readers";
    expect(&restore_shop(&world, &["--to", text(&other.dir.join("s"))]), 0, created);
    assert_eq!(accounts(&other.dir), "app password,author password super,guest,readers");
    let grants = mariadb_query(&other.dir, "SHOW GRANTS FOR app@localhost");
    assert!(grants.contains("GRANT `readers` TO") && !grants.contains("wages"), "{grants}");
}

/// Kills a plan that replaces a database at each write to its journal, lets the application `write`, and continues the plan.
/// `empty` makes the live data differ from the dump, whose only row is 7, and `rows` lists them.
fn kill_at_each_write(
    world: &World,
    component: &str,
    empty: &dyn Fn(),
    write: &dyn Fn(),
    rows: &dyn Fn() -> String,
) {
    let plan = format!(
        "schema = 'lifeboat.plan-file/1'\nname = 'back'\nsnapshot = 'latest'\n[target]\nkind = 'running-system'\n\
         [component.databases]\nkind = 'databases'\nmethod = 'replace'\n{component}\n"
    );
    fs::write(world.path("plan.toml"), &plan).unwrap();
    let (killer, host, mut questions) = (Killer::new(), this_machine(), 0);
    let (apply, mut is_edit_tried) = (["plan", "apply", "plan.toml", "--confirm", &host], false);
    for at in 1.. {
        empty();
        let mut first = world.command(&[&apply[..], &["--restart"]].concat());
        first.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml"));
        if !killer.kills(first, "*/plans/*.journal", at) {
            break;
        }
        let is_loaded = rows() == "7";
        write();
        if is_loaded && !is_edit_tried {
            fs::write(world.path("edited.toml"), format!("{plan}# a remark\n")).unwrap();
            let edited = run(world, &["plan", "apply", "edited.toml", "--confirm", &host]);
            expect(&edited, 13, "--assume-done databases");
            is_edit_tried = true;
        }
        let continued = run(world, &apply);
        if !is_loaded {
            assert_eq!((continued.status, rows().as_str()), (Some(0), "7"), "write {at}: {continued:?}");
            continue;
        }
        assert!(matches!(continued.status, Some(0 | 13)) && rows() == "7,8", "write {at}: {continued:?}");
        questions += usize::from(continued.status == Some(13));
    }
    assert_eq!(questions, 1, "only the write that follows the load is in doubt");
}

#[test]
#[ignore = "system"]
fn a_killed_plan_keeps_the_rows_written_after_its_load_into_postgres() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let pg = pg_new(&world.path("pg"));
    pg_execute(&pg.dir, "postgres", "CREATE ROLE own LOGIN; CREATE DATABASE shop OWNER own");
    pg_execute(&pg.dir, "shop", "CREATE TABLE t AS SELECT 7 AS i; ALTER TABLE t OWNER TO own");
    configure(
        &world,
        &format!(
            "engine = 'postgres'\nuser = 'own'\nsocket = {:?}\ndatabases = ['shop']\nglobals = false",
            pg.dir
        ),
    );
    back_up(&world);
    let ask = |query: &str| pg_query(&pg.dir, "shop", query);
    let rows = || ask("SELECT string_agg(i::text, ',' ORDER BY i) FROM t");
    for component in ["", "tables = 't'"] {
        kill_at_each_write(
            &world,
            component,
            &|| drop(ask("DELETE FROM t")),
            &|| drop(ask("INSERT INTO t VALUES (8)")),
            &rows,
        );
    }
}

#[test]
#[ignore = "system"]
fn a_killed_plan_keeps_the_rows_written_after_its_load_into_sqlite() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let open = || rusqlite::Connection::open(world.path("shop.db")).unwrap();
    let change = |sql: &str| open().execute_batch(sql).unwrap();
    change("CREATE TABLE t AS SELECT 7 AS i");
    configure(&world, &format!("engine = 'sqlite'\npath = {:?}", world.path("shop.db")));
    back_up(&world);
    let rows =
        || open().query_row("SELECT coalesce(group_concat(i), '') FROM t", [], |row| row.get(0)).unwrap();
    for component in ["", "tables = 't'"] {
        kill_at_each_write(
            &world,
            component,
            &|| change("DELETE FROM t"),
            &|| change("INSERT INTO t VALUES (8)"),
            &rows,
        );
    }
}

#[test]
#[ignore = "system"]
fn another_plan_keeps_the_database_that_a_failed_run_has_loaded_and_restores_the_rest() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let pg = pg_new(&world.path("pg"));
    let rows = |name: &str| pg_query(&pg.dir, name, "SELECT string_agg(i::text, ',' ORDER BY i) FROM t");
    let write = |name: &str| pg_execute(&pg.dir, name, "INSERT INTO t VALUES (8)");
    for name in ["shop", "blog"] {
        pg_execute(&pg.dir, "postgres", &format!("CREATE DATABASE {name}"));
        pg_execute(&pg.dir, name, "CREATE TABLE t AS SELECT 7 AS i");
    }
    configure(&world, &format!("engine = 'postgres'\nuser = 'postgres'\nsocket = {:?}", pg.dir));
    back_up(&world);
    let apply = |name: &str, keys: &str, probe: &str, more: &[&str]| {
        let plan = format!(
            "schema = 'lifeboat.plan-file/1'\nname = '{name}'\nsnapshot = 'latest'\n\
             [target]\nkind = 'running-system'\n[component.data]\nkind = 'databases'\nmethod = 'replace'\n{keys}\n\
             [component.probe]\nkind = 'command'\nneeds = ['data']\nrun = ['{probe}']\n"
        );
        fs::write(world.path("plan.toml"), plan).unwrap();
        run(&world, &[&["plan", "apply", "plan.toml", "--confirm", &this_machine()], more].concat())
    };
    expect(&apply("back", "databases = ['shop']", "false", &[]), 1, "");
    ["shop", "blog"].into_iter().for_each(write);

    expect(&apply("aside", "databases = ['shop']\nas = 'copy'", "true", &[]), 0, "");
    expect(&apply("back", "databases = ['blog']", "true", &[]), 0, "");
    assert_eq!(["shop", "blog", "copy"].map(rows), ["7,8", "7", "7"]);

    write("blog");
    let both = "databases = ['shop', 'blog']";
    let refused = apply("renamed", both, "true", &[]);
    expect(&refused, 13, "put the database shop in place");
    assert_eq!(["shop", "blog"].map(rows), ["7,8", "7,8"]);
    let hint = refused.stderr.split_once("current data, add ").unwrap().1.split_once(';').unwrap().0;
    let options: Vec<&str> = hint.split(' ').map(|word| word.trim_matches('\'')).collect();
    expect(&apply("renamed", both, "true", &options), 0, "");
    assert_eq!(["shop", "blog"].map(rows), ["7,8", "7"]);
}

#[test]
#[ignore = "system"]
fn a_sqlite_dump_is_restored_where_sqlite3_is_not_installed() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let open = |name: &str| rusqlite::Connection::open(world.path(name)).unwrap();
    open("shop.db").execute_batch("PRAGMA journal_mode = wal; CREATE TABLE t AS SELECT 7 AS i").unwrap();
    configure(&world, &format!("engine = 'sqlite'\npath = {:?}", world.path("shop.db")));
    back_up(&world);
    let (to, programs) = (world.path("new/shop.db"), world.path("no-programs"));
    fs::create_dir(&programs).unwrap();
    let words = ["database", "restore", "latest", "main", "--to", text(&to), "--bin-dir", text(&programs)];
    expect(&run(&world, &words), 0, "");
    assert_eq!(fs::read_dir(world.path("new")).unwrap().count(), 1);
    assert_eq!(open("new/shop.db").query_row("SELECT i FROM t", [], |row| row.get(0)), Ok(7));
}

#[test]
#[ignore = "system"]
fn a_killed_plan_of_an_earlier_release_keeps_later_rows_too() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let open = || rusqlite::Connection::open(world.path("shop.db")).unwrap();
    let change = |sql: &str| open().execute_batch(sql).unwrap();
    let sum = || open().query_row("SELECT total(i) FROM t", [], |row| row.get::<_, f64>(0)).unwrap() as u32;
    change("CREATE TABLE t AS SELECT 7 AS i");
    configure(&world, &format!("engine = 'sqlite'\npath = {:?}", world.path("shop.db")));
    back_up(&world);
    let file = "schema = 'lifeboat.plan-file/1'\nname = 'back'\n[target]\nkind = 'running-system'\n\
        [component.databases]\nkind = 'databases'\nmethod = 'replace'\n";
    fs::write(world.path("plan.toml"), file).unwrap();
    json(&world, &["plan", "build", "plan.toml", "--json"]);
    let BuiltPlan { mut content, forecast, .. } =
        recovery::plan::saved::newest(&world.path("state")).unwrap();
    content.tool = "0.2.0".into();
    for step in &mut content.steps {
        if let StepWork::Action(action) = &mut step.work {
            (action.overwrites, action.replaces) = (None, None);
        }
    }
    BuiltPlan::new(content, forecast).unwrap().write(&world.path("earlier.json")).unwrap();

    let (killer, host, mut loaded) = (Killer::new(), this_machine(), 0);
    let apply = ["plan", "apply", "earlier.json", "--confirm", &host];
    for at in 1.. {
        change("DELETE FROM t");
        if !killer.kills(world.command(&[&apply[..], &["--restart"]].concat()), "*/plans/*.journal", at) {
            break;
        }
        if sum() == 7 {
            change("INSERT INTO t VALUES (8)");
            let continued = run(&world, &apply);
            assert!(matches!(continued.status, Some(0 | 13)) && sum() == 15, "write {at}: {continued:?}");
            loaded += 1;
        }
    }
    assert!(loaded > 0);
}
