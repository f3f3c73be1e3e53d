//! Accounts that are not superusers, and databases that cannot be loaded under another name.

use std::time::{Duration, Instant};

use super::*;
use crate::servers::Writer;
use crate::skip::has_root;

const RESTORE: [&str; 4] = ["database", "restore", "latest", "main"];
/// A database as a hosting provider sets it up, with an extension that its owner could not create.
const SHOP: &str = "DROP DATABASE IF EXISTS shop; CREATE DATABASE shop OWNER app;\n\\c shop\nCREATE EXTENSION pg_buffercache;\n";

fn restore(world: &World, more: &[&str]) -> Run {
    run(world, &[&RESTORE, more].concat())
}

fn job(world: &World, pg: &Postgres, more: &str) {
    configure(
        world,
        &format!("engine = 'postgres'\nsocket = {:?}\nbin_dir = {:?}\n{more}", pg.server.dir, pg.bin),
    );
}

fn fill(pg: &Postgres) -> Vec<String> {
    pg.play(&format!("\\c shop\nSET ROLE app;\n{}", include_str!("owned.sql")));
    shop(pg)
}

fn shop(pg: &Postgres) -> Vec<String> {
    pg.printed(&pg.bin, "shop", &["--create"])
}

fn await_one(pg: &Postgres, query: &str) {
    let begun = Instant::now();
    while pg.ask("shop", query).is_empty() {
        assert!(begun.elapsed() < Duration::from_secs(60), "{query}");
    }
}

/// The owner has a password, and may not connect to any other database.
fn an_owner_restores(bin: &Path) {
    let world = World::new();
    let pg = Postgres::new(&world.path("pg"), bin, "postgres", "<+02>-02");
    fs::write(
        pg.server.dir.join("data/pg_hba.conf"),
        "local all postgres trust\nlocal shop app scram-sha-256\n",
    )
    .unwrap();
    pg.play(&format!("SELECT pg_reload_conf(); CREATE ROLE app LOGIN PASSWORD 'sesame'; {SHOP}"));
    let source = fill(&pg);
    job(&world, &pg, "user = 'app'\npassword_command = 'echo sesame'\ndatabases = ['shop']");
    expect(&run(&world, &["backup", "db"]), 0, &["the dump lacks: roles"]);

    pg.ask(
        "shop",
        "SET ROLE app; INSERT INTO orders DEFAULT VALUES; CREATE SCHEMA new; CREATE TABLE new.later (id int REFERENCES orders)",
    );
    let used = shop(&pg);
    let mut own = world.command(&RESTORE);
    own.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env("PGPASSWORD", "the user's own");
    expect(&crate::program::finish(own), 1, &["password authentication failed"]);
    expect(&restore(&world, &[]), 1, &["already exist: shop"]);
    for (filter, words) in [
        ("sed 's/^end$/other/'", "differ"),
        ("sed 's/^CREATE STATISTICS/NO/'", "nothing of it was kept"),
        ("sed /^end$/q; exit 1", "unchanged"),
    ] {
        let script = format!(
            "case $1 in --single-transaction) \"$real\" \"$@\" | {filter} ;; *) exec \"$real\" \"$@\" ;; esac"
        );
        let faulty = altered(&world, bin, "pg_restore", &script);
        expect(&restore(&world, &["--replace", "--bin-dir", text(&faulty)]), 1, &[words]);
        assert_same_lines(&used, &shop(&pg));
    }

    let mut client = pg.psql("shop");
    client.args(["-U", "app"]).env("PGPASSWORD", "sesame");
    let client = Writer::start(client, "BEGIN; TABLE words; SELECT pg_sleep(0.1);\n");
    await_one(&pg, "SELECT 1 FROM pg_locks WHERE relation = 'words'::regclass");
    expect(&restore(&world, &["--replace"]), 0, &[]);
    drop(client);
    assert_same_lines(&source, &shop(&pg));

    pg.play(SHOP);
    let host = crate::world::this_machine();
    expect(
        &run(&world, &["rescue", &host, "--target", text(&world.path("new")), "--confirm", &host]),
        0,
        &[],
    );
    assert_same_lines(&source, &shop(&pg));

    pg.play("\\c shop\nDELETE FROM words;");
    let faulty = altered(&world, bin, "pg_restore", "\"$real\" \"$@\" | sed 's/^CREATE STATISTICS/NO/'");
    expect(&restore(&world, &["--replace", "--accept", "--bin-dir", text(&faulty)]), 3, &["syntax error"]);
    assert_eq!(pg.ask("shop", "SELECT count(*) FROM words"), "2");
}

#[test]
#[ignore = "system"]
fn an_owner_restores_its_database_or_leaves_it_intact() {
    [system(), newest()].iter().flatten().for_each(|bin| an_owner_restores(bin));
}

#[test]
#[ignore = "system"]
fn the_administrator_of_a_managed_server_restores_it_and_fills_a_new_one() {
    for bin in [system(), newest()].into_iter().flatten() {
        let world = World::new();
        let [one, two] =
            ["one", "two"].map(|name| Postgres::new(&world.path(name), &bin, "rdsadmin", "<+00>0"));
        for pg in [&one, &two] {
            pg.play(
                "CREATE DATABASE rdsadmin; REVOKE ALL ON DATABASE rdsadmin FROM PUBLIC; CREATE ROLE rds_superuser IN ROLE pg_monitor;
                CREATE ROLE admin LOGIN CREATEDB CREATEROLE IN ROLE rds_superuser; ALTER DATABASE postgres OWNER TO admin;",
            );
        }
        one.play("SET ROLE admin; CREATE ROLE app LOGIN CONNECTION LIMIT 7; GRANT app TO admin; CREATE DATABASE shop OWNER app;");
        let source = fill(&one);
        job(&world, &one, "user = 'admin'");
        expect(&run(&world, &["backup", "db"]), 0, &["the passwords of roles"]);
        one.ask("shop", "DELETE FROM words");
        expect(&restore(&world, &["--replace"]), 0, &[]);
        expect(
            &restore(&world, &["--to", &format!("admin@{}", text(&two.server.dir))]),
            0,
            &["the passwords of roles"],
        );
        for pg in [&one, &two] {
            assert_same_lines(&source, &shop(pg));
            assert_eq!(
                pg.ask("shop", "SELECT rolcanlogin, rolconnlimit FROM pg_roles WHERE rolname = 'app'"),
                "t|7"
            );
        }
    }
}

#[test]
#[ignore = "system"]
fn a_database_with_pg_cron_is_restored_and_drilled_and_is_not_damaged_where_that_is_missing() {
    let (Some(bin), Some(without), true) = (system(), newest(), has_root()) else { return };
    if !bin.join("../lib/pg_cron.so").exists() {
        return crate::skip::skip("pg_cron is not installed");
    }
    let world = World::new();
    let options = ["--shared_preload_libraries=pg_stat_statements,pg_cron", "--cron.database_name=shop"];
    let pg = Postgres::with(&world.path("pg"), &bin, "postgres", &options);
    pg.play(&format!(
        "CREATE ROLE app; {SHOP} ALTER SCHEMA public OWNER TO app; CREATE EXTENSION pg_cron; SELECT cron.schedule('0 3 30 2 *', 'VACUUM');"
    ));
    fill(&pg);
    pg.ask(
        "shop",
        "CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.words VALUES (tg_tag); END';
        CREATE EVENT TRIGGER note ON ddl_command_end EXECUTE FUNCTION note()",
    );
    let source = shop(&pg);
    pg.configure_as_source(&world, &bin, "");
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    expect(&run(&world, &["drill"]), 0, &[]);
    pg.ask("shop", "ALTER SCHEMA public OWNER TO postgres; DELETE FROM words; SELECT cron.schedule('0 4 30 2 *', 'ANALYZE')");
    expect(&restore(&world, &["--replace"]), 0, &[]);
    assert_same_lines(&source, &shop(&pg));

    pg.ask(
        "shop",
        "DROP FUNCTION note CASCADE; ALTER SCHEMA public OWNER TO postgres; DROP OWNED BY app CASCADE",
    );
    assert_eq!(pg.ask("shop", "SELECT count(*) FROM cron.job"), "1");
    expect(&restore(&world, &[]), 1, &["already exist: shop"]);
    pg.ask("shop", "DELETE FROM cron.job");
    expect(&restore(&world, &[]), 0, &[]);

    pg.configure_as_source(&world, &without, "");
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    expect(&run(&world, &["drill"]), 3, &["pg_cron"]);
}

#[test]
#[ignore = "system"]
fn a_pooler_is_refused_before_any_session_is_changed_unless_it_pools_whole_sessions() {
    let Some(bin) = system().filter(|_| are_there(&["pgbouncer"])) else { return };
    let world = World::new();
    let pg = Postgres::new(&world.path("pg"), &bin, "postgres", "<+00>0");
    pg.ask("postgres", "CREATE DATABASE shop");
    pg.ask("shop", "CREATE TABLE kept AS SELECT 7");
    for (mode, status, words) in [("transaction", 1, "pooler"), ("session", 0, "")] {
        let dir = directory(&world.path(mode));
        let (server, own) = (text(&pg.server.dir), text(&dir));
        let settings = format!(
            "[databases]\n* = host={server} user=postgres\n[pgbouncer]\nunix_socket_dir = {own}\nlisten_port = 5432\n\
             auth_type = any\npool_mode = {mode}\n"
        );
        fs::write(dir.join("ini"), settings).unwrap();
        let mut command = unprivileged("pgbouncer");
        command.arg("ini");
        let path = || {
            let mut command = pg.psql("postgres");
            command.env_remove("PGOPTIONS").args(["-h", own, "-c", "SHOW search_path"]);
            command
        };
        let _pooler = Server::start(&dir, command, path);
        configure(
            &world,
            &format!("engine = 'postgres'\nsocket = {own:?}\nuser = 'postgres'\nbin_dir = {bin:?}"),
        );
        expect(&run(&world, &["backup", "db"]), status, &[words]);
        assert!(succeed(path()).contains("public"));
        if status == 0 {
            pg.ask("shop", "DELETE FROM kept");
            expect(&run(&world, &["database", "restore", "latest", "--only", "shop", "--replace"]), 0, &[]);
            assert_eq!(pg.ask("shop", "TABLE kept"), "7");
        }
    }
}
