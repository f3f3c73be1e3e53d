//! Nothing of a database server is left out of its dump or of a restore without a word.

use crate::databases::{
    MARIADB_PROGRAMS, PG_PROGRAMS, configure, mariadb_ask, mariadb_new, pg_ask, pg_new, run, text,
};
use crate::servers::{are_there, directory};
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
fn templates_and_settings_of_a_postgres_server_come_back_and_what_cannot_is_named() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (one, two) = (pg_new(&world.path("one")), pg_new(&world.path("two")));
    let ask = |sql: &str| pg_ask(&one.dir, "postgres", sql);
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
    pg_ask(&one.dir, "tenants", "CREATE TABLE tenant(x int); INSERT INTO tenant VALUES (7)");
    let reach = format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'\n", one.dir);
    configure(&world, &format!("{reach}databases = ['tenants']"));
    let named = run(&world, &["backup", "db"]);
    assert_eq!(named.status, Some(0), "{named:?}");
    configure(&world, &format!("{reach}exclude = ['archive2025']"));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let files = run(&world, &["database", "list", "latest"]).stdout;
    assert!(files.contains("tenants.dump") && !files.contains("template"), "{files}");

    pg_ask(&one.dir, "template1", "CREATE TABLE everywhere(x int); INSERT INTO everywhere VALUES (8)");
    configure(&world, &reach);
    let partial = run(&world, &["backup", "db"]);
    assert_eq!(partial.status, Some(3), "{partial:?}");
    assert!(partial.stderr.contains("no connections to them: archive2025"), "{partial:?}");

    // An existing role is not changed, unless it has no settings.
    let other = |sql: &str| pg_ask(&two.dir, "postgres", sql);
    other("CREATE ROLE app LOGIN PASSWORD 'old'");
    let to = format!("postgres@{}", text(&two.dir));
    let restore = ["database", "restore", "latest", "main", "--to", &to, "--replace"];
    let kept = run(&world, &restore);
    assert_eq!(kept.status, Some(3), "{kept:?}");
    assert!(kept.stderr.contains("the role app exists already, and keeps what it has"), "{kept:?}");
    assert!(kept.stderr.contains(" CREATEDB ") && !kept.stderr.contains("SCRAM"), "{kept:?}");
    other("ALTER ROLE app CREATEDB");
    for _ in 0..2 {
        let whole = run(&world, &restore);
        assert_eq!(whole.status, Some(0), "{whole:?}");
        assert_eq!(other(SETTINGS), ask(SETTINGS));
        assert_eq!(other(DATABASES), ask(DATABASES));
        assert_eq!(pg_ask(&two.dir, "tenants", "SELECT x FROM tenant"), "7");
        assert_eq!(pg_ask(&two.dir, "template1", "SELECT x FROM everywhere"), "8");
    }
}

#[test]
fn databases_in_tablespaces_are_loaded_beside_their_own_server() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let (one, two) = (pg_new(&world.path("one")), pg_new(&world.path("two")));
    let space = directory(&world.path("fast"));
    pg_ask(&one.dir, "postgres", &format!("CREATE TABLESPACE fast LOCATION '{}'", text(&space)));
    pg_ask(&one.dir, "postgres", "CREATE DATABASE wiki TABLESPACE fast");
    pg_ask(&one.dir, "postgres", "CREATE DATABASE shop");
    pg_ask(&one.dir, "wiki", "CREATE TABLE t(x int); INSERT INTO t VALUES (7)");
    pg_ask(&one.dir, "shop", "CREATE TABLE t(x int) TABLESPACE fast; INSERT INTO t VALUES (8)");
    configure(&world, &format!("engine = 'postgres'\nsocket = {:?}\nuser = 'postgres'", one.dir));
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    let to = format!("postgres@{}", text(&two.dir));
    let restored = run(&world, &["database", "restore", "latest", "main", "--to", &to]);
    assert_eq!(restored.status, Some(3), "{restored:?}");
    assert!(restored.stderr.contains("already in use as a tablespace"), "{restored:?}");
    assert!(restored.stderr.contains("default tablespace instead"), "{restored:?}");
    assert_eq!(pg_ask(&two.dir, "wiki", "SELECT x FROM t"), "7");
    assert_eq!(pg_ask(&two.dir, "shop", "SELECT x FROM t"), "8");
    // A rescue and a plan load into the server of the dump, where a file is in the directory's place by now.
    std::fs::write(world.path("plan.toml"), PLAN).unwrap();
    for words in [["rescue", "--target", "new"], ["plan", "apply", "plan.toml"]] {
        for what in ["DATABASE wiki", "DATABASE shop", "TABLESPACE IF EXISTS fast"] {
            pg_ask(&one.dir, "postgres", &format!("DROP {what}"));
        }
        let _ = std::fs::remove_dir(&space);
        std::fs::write(&space, "").unwrap();
        let loaded = run(&world, &[&words[..], &["--confirm", &this_machine()]].concat());
        assert_ne!(loaded.status, Some(0), "{loaded:?}");
        assert!(loaded.stderr.contains("default tablespace instead"), "{loaded:?}");
        assert_eq!(pg_ask(&one.dir, "wiki", "SELECT x FROM t"), "7");
        assert_eq!(pg_ask(&one.dir, "shop", "SELECT x FROM t"), "8");
    }
    // One table out of a dump, as the manual says.
    let dump = run(&world, &["cat", "latest:/.lifeboat/databases/main/shop.dump"]);
    assert!(dump.status == Some(0) && dump.stdout.starts_with("PGDMP"), "{:?}", dump.status);
}

#[test]
fn a_view_whose_definer_lacks_a_right_makes_a_mariadb_dump_partial() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = mariadb_new(&world.path("one"));
    let ask = |sql: &str| mariadb_ask(&server.dir, sql);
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
fn a_base_backup_needs_room_and_is_repeated_over_its_own_leftovers_only() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let server = pg_new(&world.path("one"));
    configure(
        &world,
        &format!("engine = 'postgres'\nmethod = 'base'\nsocket = {:?}\nuser = 'postgres'", server.dir),
    );
    assert_eq!(run(&world, &["backup", "db"]).status, Some(0));
    // Each of the two programs fails once, after it has done its work.
    let script = r#"set -x; mkdir new bin; mount -t tmpfs -o size=4m none new
        load="$1 database restore latest main --to new"
        $load 2> told && exit 1; grep 'no room in new' told; [ -z "$(ls -A new)" ]
        mount -o remount,size=200m new
        for program in tar mv; do
            printf '#!/bin/sh\n/bin/%s "$@"; exit 1' $program > bin/$program; chmod +x bin/$program
            PATH=$PWD/bin:$PATH $load && exit 1; [ ! -e new/PG_VERSION ]; rm bin/$program
        done
        [ -d new/base ]; touch new/mine; $load && exit 1; rm new/mine
        $load; [ ! -e new/.lifeboat-restore ]
        $load && exit 1; ls new/PG_VERSION new/global/pg_control"#;
    crate::restoring::in_namespace(&world, script);
}
