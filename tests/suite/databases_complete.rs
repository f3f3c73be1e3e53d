//! No part of a database server is silently omitted from a dump or a restore.

use database::load::actions;
use database::manifest::DumpManifest;
use database::restore::LoadTarget;
use engine::repo::snapshot::attachment::{AttachedFile, Attachment};
use machine::action::{ActionOperation, StdinSource};

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, configure, mariadb_new, mariadb_query, pg_new, pg_query, run, text,
};
use crate::servers::{are_there, directory, unprivileged};
use crate::world::{World, this_machine};

/// The settings of databases, of roles, and of roles in databases.
const SETTINGS: &str = "SELECT string_agg(concat_ws(' ', datname, rolname, setconfig), '; ' \
    ORDER BY datname, rolname) FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase \
    LEFT JOIN pg_roles r ON r.oid = setrole";
const DATABASES: &str = "SELECT string_agg(concat_ws(' ', datname, datistemplate, datconnlimit, \
    (SELECT array_agg(acl::text ORDER BY acl::text) FROM unnest(datacl) acl), \
    shobj_description(oid, 'pg_database')), '; ' ORDER BY datname) FROM pg_database WHERE datallowconn";
const PLAN: &str = "schema = 'lifeboat.plan-file/1'\nname = 'load'\n[target]\nkind = 'running-system'\n\
    root = '/'\n[component.all]\nkind = 'databases'\n";

#[test]
#[ignore = "system"]
fn postgres_templates_and_settings_are_restored_and_omissions_are_reported() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (one, two) = (pg_new(&world.path("one")), pg_new(&world.path("two")));
    let ask = |sql: &str| pg_query(&one.dir, "postgres", sql);
    for sql in [
        "CREATE ROLE app LOGIN CREATEDB PASSWORD 'new'",
        "ALTER ROLE app SET work_mem = '3MB'",
        "ALTER ROLE ALL SET search_path = \"$user\", public, \"B c\"",
        "ALTER ROLE ALL SET datestyle = 'ISO, DMY'",
        "ALTER ROLE app IN DATABASE postgres SET work_mem = '4MB'",
        "ALTER DATABASE postgres SET timezone = 'Europe/Berlin'",
        "ALTER DATABASE postgres CONNECTION LIMIT 70",
        "COMMENT ON DATABASE postgres IS 'CREATE DATABASE is\nnot for you'",
        "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC",
        "CREATE DATABASE tenants IS_TEMPLATE true",
        "CREATE DATABASE archive2025 ALLOW_CONNECTIONS false",
    ] {
        ask(sql);
    }
    pg_query(&one.dir, "tenants", "CREATE TABLE tenant(x int); INSERT INTO tenant VALUES (7)");
    let reach = format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'\n", one.dir);
    configure(&world, &format!("{reach}databases = ['tenants']"));
    let named = run(&world, &["backup", "db"]);
    assert_eq!(named.status, Some(0), "{named:?}");
    configure(&world, &format!("{reach}exclude = ['archive2025']"));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let files = run(&world, &["database", "list", "latest"]).stdout;
    assert!(files.contains("tenants.dump") && !files.contains("template"), "{files}");

    pg_query(&one.dir, "template1", "CREATE TABLE everywhere(x int); INSERT INTO everywhere VALUES (8)");
    configure(&world, &reach);
    let partial = run(&world, &["backup", "db"]);
    assert_eq!(partial.status, Some(3), "{partial:?}");
    assert!(partial.stderr.contains("no connections to them: archive2025"), "{partial:?}");
    let plan = PLAN.replace("running-system", "sandbox").replace("'/'", "'/nowhere'");
    std::fs::write(world.path("plan.toml"), plan).unwrap();
    let of_plan = crate::plan_runs::can_confine().then_some(&["drill", "plan.toml"][..]);
    let confirm = format!("--confirm={}", this_machine());
    for words in [&["drill"][..], &["rescue", "--target", "new", &confirm]].into_iter().chain(of_plan) {
        let told = run(&world, words);
        assert!(told.status == Some(3) && format!("{told:?}").contains("archive2025"), "{told:?}");
    }

    // An existing role is not changed, unless it has no settings.
    let other = |sql: &str| pg_query(&two.dir, "postgres", sql);
    other("CREATE ROLE app LOGIN PASSWORD 'old'");
    let to = format!("postgres@{}", text(&two.dir));
    let restore = ["database", "restore", "latest", "main", "--to", &to, "--replace"];
    let kept = run(&world, &restore);
    assert!(kept.status == Some(3) && kept.stderr.contains("archive2025"), "{kept:?}");
    assert!(kept.stderr.contains("the role app exists already, and keeps what it has"), "{kept:?}");
    assert!(kept.stderr.contains(" CREATEDB ") && !kept.stderr.contains("SCRAM"), "{kept:?}");
    other("ALTER ROLE app CREATEDB");
    for _ in 0..2 {
        let whole = run(&world, &restore);
        assert_eq!(whole.status, Some(0), "{whole:?}");
        assert_eq!(other(SETTINGS), ask(SETTINGS));
        assert_eq!(other(DATABASES), ask(DATABASES));
        assert_eq!(pg_query(&two.dir, "tenants", "SELECT x FROM tenant"), "7");
        assert_eq!(pg_query(&two.dir, "template1", "SELECT x FROM everywhere"), "8");
    }
}

#[test]
#[ignore = "system"]
fn databases_in_tablespaces_are_loaded_beside_their_own_server() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (one, two) = (pg_new(&world.path("one")), pg_new(&world.path("two")));
    let space = directory(&world.path("fast"));
    pg_query(&one.dir, "postgres", &format!("CREATE TABLESPACE fast LOCATION '{}'", text(&space)));
    pg_query(&one.dir, "postgres", "CREATE DATABASE wiki TABLESPACE fast");
    pg_query(&one.dir, "postgres", "CREATE DATABASE shop");
    pg_query(&one.dir, "wiki", "CREATE TABLE t(x int); INSERT INTO t VALUES (7)");
    pg_query(&one.dir, "shop", "CREATE TABLE t(x int) TABLESPACE fast; INSERT INTO t VALUES (8)");
    configure(&world, &format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'", one.dir));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let to = format!("postgres@{}", text(&two.dir));
    let restored = run(&world, &["database", "restore", "latest", "main", "--to", &to]);
    assert_eq!(restored.status, Some(3), "{restored:?}");
    assert!(restored.stderr.contains("already in use as a tablespace"), "{restored:?}");
    assert!(restored.stderr.contains("default tablespace instead"), "{restored:?}");
    assert_eq!(pg_query(&two.dir, "wiki", "SELECT x FROM t"), "7");
    assert_eq!(pg_query(&two.dir, "shop", "SELECT x FROM t"), "8");
    // A rescue and a plan load into the original server, where a file has since replaced the directory.
    std::fs::write(world.path("plan.toml"), PLAN).unwrap();
    for words in [["rescue", "--target", "new"], ["plan", "apply", "plan.toml"]] {
        for what in ["DATABASE wiki", "DATABASE shop", "TABLESPACE IF EXISTS fast"] {
            pg_query(&one.dir, "postgres", &format!("DROP {what}"));
        }
        let _ = std::fs::remove_dir(&space);
        std::fs::write(&space, "").unwrap();
        let loaded = run(&world, &[&words[..], &["--confirm", &this_machine()]].concat());
        assert_ne!(loaded.status, Some(0), "{loaded:?}");
        assert!(loaded.stderr.contains("default tablespace instead"), "{loaded:?}");
        assert_eq!(pg_query(&one.dir, "wiki", "SELECT x FROM t"), "7");
        assert_eq!(pg_query(&one.dir, "shop", "SELECT x FROM t"), "8");
    }
    let dump = run(&world, &["cat", "latest:/.lifeboat/databases/main/shop.dump"]);
    assert!(dump.status == Some(0) && dump.stdout.starts_with("PGDMP"), "{:?}", dump.status);
}

#[test]
#[ignore = "system"]
fn a_view_whose_definer_lacks_a_privilege_makes_a_mariadb_dump_partial() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let ask = |sql: &str| mariadb_query(&server.dir, sql);
    ask("CREATE DATABASE shop; USE shop; CREATE TABLE t(a INT); CREATE USER weak@localhost;
         CREATE DEFINER=weak@localhost VIEW v AS SELECT a FROM t; CREATE TABLE gone(a INT);
         CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone");
    configure(&world, &format!("engine = 'mariadb'\nsocket = {:?}\nuser = 'root'", server.dir.join("s")));
    let partial = run(&world, &["backup", "db"]);
    assert_eq!(partial.status, Some(3), "{partial:?}");
    assert!(
        partial.stderr.contains("shop.v (SELECT command denied to user 'weak'@'localhost'"),
        "{partial:?}"
    );
    assert!(partial.stderr.contains("does not exist: broken\n"), "{partial:?}");
    ask("GRANT SELECT, SHOW VIEW ON shop.* TO weak@localhost");
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
}

#[test]
#[ignore = "system"]
fn a_base_backup_needs_free_space_and_a_retry_overwrites_only_its_own_leftovers() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    configure(
        &world,
        &format!(
            "engine = 'postgres'\nmethod = 'base'\nsocket = {:?}\nuser = 'postgres'\noptions = ['--max-rate=1000M']",
            server.dir
        ),
    );
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    // `options` make the backup a tar. The program for it fails once, after it has done its work.
    let script = r#"set -x; mkdir new bin; mount -t tmpfs -o size=4m none new
        load="$1 database restore latest main --to new"
        $load 2> told && exit 1; grep 'no room in .*/new' told; [ -z "$(ls -A new)" ]
        mount -o remount,size=200m new
        printf '#!/bin/sh\n/bin/tar "$@"; exit 1' > bin/tar; chmod +x bin/tar
        PATH=$PWD/bin:$PATH $load && exit 1; [ ! -e new/PG_VERSION ]
        touch new/mine; $load && exit 1; rm new/mine
        $load; [ ! -e new/pgsql_tmp.lifeboat-restore ]
        $load && exit 1; ls new/PG_VERSION new/global/pg_control"#;
    crate::restoring::in_namespace(&world, script);
}

/// Runs a rescue, calls `lose` to drop `gone`, and expects the next rescue to print a command that restores it.
fn rescue_twice(world: &World, lose: impl Fn() -> String) -> String {
    let rescue = ["rescue", "--target", "new", "--identity", "identity", "--confirm", &this_machine()];
    let first = run(world, &rescue);
    assert_eq!(first.status, Some(0), "{first:?}");
    lose();
    let second = run(world, &rescue);
    assert_eq!(second.status, Some(3), "{second:?}");
    let command = second.stderr.lines().find_map(|line| line.strip_prefix("  lifeboat ")).unwrap();
    assert!(command.contains("main --only gone ") && command.contains("--identity"), "{second:?}");
    let loaded = run(world, &command.split(' ').collect::<Vec<_>>());
    assert_eq!(loaded.status, Some(0), "{loaded:?}");
    first.stdout
}

#[test]
#[ignore = "system"]
fn mariadb_public_grants_foreign_servers_and_merge_tables_are_restored() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let dir = server.dir.clone();
    let ask = |sql: &str| mariadb_query(&dir, sql);
    ask("CREATE DATABASE d; CREATE DATABASE gone; USE d; CREATE TABLE m1(a INT) ENGINE=MyISAM;
         INSERT m1 VALUES (1); CREATE TABLE mm(a INT) ENGINE=MERGE UNION=(m1);
         CREATE TABLE p(id INT PRIMARY KEY);
         CREATE TABLE gone.c(id INT, KEY k(id), FOREIGN KEY (id) REFERENCES d.p(id) ON DELETE CASCADE);
         GRANT SELECT ON d.* TO PUBLIC; CREATE ROLE r; GRANT r TO PUBLIC;
         CREATE SERVER sv FOREIGN DATA WRAPPER mysql OPTIONS (HOST 'far')");
    let all = "SHOW GRANTS FOR PUBLIC; SELECT * FROM mysql.servers, d.mm; SHOW CREATE TABLE gone.c";
    let before = ask(all);
    configure(&world, &format!("engine = 'mariadb'\nsocket = {:?}\nuser = 'root'", server.dir.join("s")));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    drop(server);
    std::fs::remove_dir_all(&dir).unwrap();
    let _replacement = mariadb_new(&dir);
    rescue_twice(&world, || ask("DROP DATABASE gone"));
    let replaced = run(&world, &["database", "restore", "main", "--only", "d", "--replace"]);
    assert_eq!(replaced.status, Some(0), "{replaced:?}");
    assert_eq!(ask(all), before);
    let plan = run(&world, &["plan", "init", "latest", "-t", "running-system"]).stdout;
    assert!(plan.contains("[component.databases]") && !plan.contains("[component.files]"), "{plan}");
    std::fs::write(world.path("plan.toml"), plan).unwrap();
    assert_eq!(run(&world, &["plan", "build", "plan.toml"]).status, Some(0));
}

#[test]
#[ignore = "system"]
fn differences_in_a_postgres_restore_are_reported_and_a_new_cluster_gets_its_password() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let dir = server.dir.clone();
    let ask = |sql: &str| pg_query(&dir, "postgres", sql);
    for sql in ["CREATE DATABASE d", "CREATE DATABASE gone", "ALTER ROLE postgres PASSWORD 'zz'"] {
        ask(sql);
    }
    let in_d = |sql: &str| pg_query(&server.dir, "d", sql);
    in_d("CREATE UNLOGGED TABLE fast(a int)");
    in_d("CREATE SUBSCRIPTION feed CONNECTION 'host=/none' PUBLICATION p WITH (connect = false)");
    in_d("ALTER SUBSCRIPTION feed ENABLE");
    let password = || ask("SELECT rolpassword FROM pg_authid WHERE rolname = 'postgres'");
    let before = password();
    let reach = format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'\n", server.dir);
    for (method, named) in [("base", "fast in d"), ("dump", "feed in d")] {
        configure(&world, &format!("{reach}method = '{method}'"));
        expect_caveat(&world, named);
    }
    drop(server);
    std::fs::remove_dir_all(&dir).unwrap();
    let _replacement = pg_new(&dir);
    let report = rescue_twice(&world, || ask("DROP DATABASE gone"));
    assert!(report.contains("subscriptions"), "{report}");
    assert_eq!(password(), before);
}

fn expect_caveat(world: &World, named: &str) {
    for words in [&["backup", "db"][..], &["database", "restore", "main", "--dry-run"]] {
        let told = run(world, words);
        assert!(told.stderr.contains(named), "{told:?}");
    }
}

#[test]
#[ignore = "system"]
fn a_sqlite_path_that_is_a_symlink_is_reported() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    std::fs::write(world.path("real.db"), "").unwrap();
    std::os::unix::fs::symlink("real.db", world.path("link.db")).unwrap();
    configure(&world, &format!("engine = 'sqlite'\npath = {:?}", world.path("link.db")));
    expect_caveat(&world, "link.db -> real.db");
}

#[test]
#[ignore = "system"]
fn row_counts_belong_to_their_tables_and_only_older_dumps_may_mix_them_up() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    let ask = |sql: &str| pg_query(&server.dir, "postgres", sql);
    // Large enough for a parallel plan.
    for size in [40, 10, 60, 20, 50, 30] {
        ask(&format!("CREATE TABLE t{size} AS SELECT generate_series(1, {size}000) x; ANALYZE t{size}"));
    }
    configure(&world, &format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'", server.dir));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let stored = run(&world, &["cat", "latest:/.lifeboat/databases/main/manifest.json"]).stdout;
    let new: DumpManifest = serde_json::from_str(&stored).unwrap();
    let old = DumpManifest { counts_in_order: false, ..new.clone() };
    let file = AttachedFile { role: "dump".into(), subject: "postgres".into(), ..AttachedFile::default() };
    let dump = Attachment { engine: Some("postgres".into()), files: vec![file], ..Attachment::default() };
    let passes = |manifest| {
        let verify = actions(&dump, Some(manifest), &LoadTarget::default()).unwrap().pop().unwrap();
        let ActionOperation::Run { commands } = &verify.operation else { panic!("{verify:?}") };
        let StdinSource::Text(sql) = &commands[0].stdin else { panic!("{verify:?}") };
        let words = ["-h", text(&server.dir), "-U", "postgres", "-c", sql];
        unprivileged("psql").args(words).output().unwrap().status.success()
    };
    assert_eq!([&new, &old].map(passes), [true, true]);
    ask("ALTER TABLE t10 RENAME TO t; ALTER TABLE t20 RENAME TO t10; ALTER TABLE t RENAME TO t20");
    assert_eq!([&new, &old].map(passes), [false, true]);
    ask("DELETE FROM t10 WHERE x = 1");
    assert_eq!([&new, &old].map(passes), [false, false]);
}
