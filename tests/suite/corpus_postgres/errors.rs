//! Loads with known errors are kept and can be accepted, and no altered value goes unnoticed.

use std::fs;

use super::{Postgres, altered, expect, system};
use crate::databases::run;
use crate::world::World;

#[test]
#[ignore = "system"]
fn a_load_with_errors_is_kept_with_all_its_rows_until_it_is_accepted() {
    let Some(bin) = system() else { return };
    let world = World::new();
    let server = Postgres::new(&world.path("one"), &bin, "postgres", "UTC");
    let feed = server.server.dir.join("feed.csv");
    fs::write(&feed, "x\n").unwrap();
    server.play(&format!(
        "CREATE DATABASE shop;\n\\connect shop
        CREATE FUNCTION most() RETURNS int LANGUAGE sql AS 'SELECT 100';
        CREATE TABLE t(x int CONSTRAINT small CHECK (x < most()), y int CONSTRAINT plain CHECK (y > 0));
        CREATE TABLE child() INHERITS (t); COMMENT ON CONSTRAINT plain ON t IS 'holds';
        INSERT INTO t VALUES (1, 1), (50, 1);
        CREATE OR REPLACE FUNCTION most() RETURNS int LANGUAGE sql AS 'SELECT 10';
        CREATE EXTENSION file_fdw; CREATE SERVER s FOREIGN DATA WRAPPER file_fdw;
        CREATE FOREIGN TABLE feed(x text) SERVER s OPTIONS (filename '{}');
        CREATE MATERIALIZED VIEW fed AS TABLE feed;",
        feed.display()
    ));
    server.configure_as_source(&world, &bin, "databases = ['shop']");
    expect(&run(&world, &["backup", "db"]), 0, &["foreign tables", "fed in shop"]);
    fs::remove_file(&feed).unwrap();
    server.ask("shop", "TRUNCATE t");

    let named = ["small of TABLE public.t was added as NOT VALID", "feed.csv", "--accept", "shop_lifeboat_x"];
    for jobs in ["1", "2"] {
        expect(&server.restore(&world, &bin, &["--replace", "--jobs", jobs]), 1, &named);
    }
    assert_eq!(server.ask("shop", "SELECT count(*) FROM t"), "0", "what was there is untouched");
    let kept = server.databases().replace("shop ", "");
    assert_eq!(server.ask(&kept, "SELECT sum(x) FROM t"), "51");
    let accepted = server.restore(&world, &bin, &["--replace", "--accept"]);
    expect(&accepted, 3, &["was done by an earlier attempt", "accepted with errors"]);
    assert_eq!(server.ask("shop", "SELECT sum(x) FROM t"), "51");
    let checks = "SELECT conrelid::regclass, conname, convalidated, conislocal, obj_description(oid, 'pg_constraint') \
        FROM pg_constraint WHERE contype = 'c' AND conrelid > 16383 ORDER BY 1, 2";
    assert_eq!(
        server.ask("shop", checks),
        "t|plain|t|t|holds\nt|small|f|t|\nchild|plain|t|f|\nchild|small|f|f|"
    );
    assert_eq!(server.databases(), "shop");
}

/// A server whose database `shop` has a row, a sequence and a large object.
fn bank(world: &World) -> Option<Postgres> {
    let server = Postgres::new(&world.path("one"), &system()?, "postgres", "UTC");
    server.play(
        "CREATE DATABASE shop;\n\\connect shop
        CREATE TABLE account(id serial, balance int); INSERT INTO account(balance) VALUES (4711), (5);
        SELECT lo_from_bytea(7000, 'contract');",
    );
    Some(server)
}

#[test]
#[ignore = "system"]
fn a_drill_catches_a_dump_with_one_altered_value() {
    let world = World::new();
    let Some(server) = bank(&world).filter(|_| crate::skip::can_confine()) else { return };
    server.configure_as_source(&world, &server.bin, "databases = ['shop']\noptions = ['--no-blobs']");
    expect(&run(&world, &["backup", "db"]), 0, &["large objects"]);
    expect(&run(&world, &["drill"]), 0, &["large objects"]);

    let bin = altered(&world, &server.bin, "pg_dump", r#""$real" "$@" | sed 's/\t4711$/\t4712/'"#);
    server.configure_as_source(&world, &bin, "databases = ['shop']");
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    expect(&run(&world, &["drill"]), 4, &["table public.account: the dump differs from the server's data"]);
}

#[test]
#[ignore = "system"]
fn a_load_that_alters_a_value_is_caught_even_if_the_backup_recorded_nothing() {
    let world = World::new();
    let Some(server) = bank(&world) else { return };
    server.configure_as_source(&world, &server.bin, "databases = ['shop']\nverify = false");
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    let script = r#"case "$*" in *ANALYZE*) "$real" "$@" -c "UPDATE account SET balance = 6 WHERE id = 2;
        SELECT setval('account_id_seq', 1), lo_put(7000, 0, 'C')" ;; *) exec "$real" "$@" ;; esac"#;
    let bin = altered(&world, &server.bin, "psql", script);
    let named = [
        "table public.account: the values in its rows differ",
        "sequence public.account_id_seq: expected 2, found 1",
        "large objects: their ids or bytes differ",
    ];
    expect(&server.restore(&world, &bin, &["--replace"]), 1, &named);
    assert_eq!(server.ask("shop", "SELECT sum(balance) FROM account"), "4716", "what was there is untouched");
    expect(&server.restore(&world, &bin, &["--as", "copy", "--accept"]), 3, &named);
    assert_eq!(server.ask("copy", "SELECT sum(balance) FROM account"), "4717");
}

#[test]
#[ignore = "system"]
fn programs_that_are_too_old_for_a_dump_say_so_and_do_not_call_it_damaged() {
    let world = World::new();
    let Some(server) = bank(&world).filter(|_| crate::skip::can_confine()) else { return };
    let script = r#"case $1 in --version) echo 'pg_dump (PostgreSQL) 99.1' ;;
        *) "$real" "$@" | sed '1s/^PGDMP\x01/PGDMP\x09/' ;; esac"#;
    server.configure_as_source(
        &world,
        &altered(&world, &server.bin, "pg_dump", script),
        "databases = ['shop']",
    );
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    expect(&server.restore(&world, &server.bin, &["--as", "copy"]), 1, &["pg_dump 99 wrote the dump"]);
    expect(&run(&world, &["drill"]), 3, &["pg_dump 99 wrote the dump"]);
}

#[test]
#[ignore = "system"]
fn a_load_is_parallel_without_room_for_the_dump() {
    let world = World::new();
    let Some(server) = bank(&world).filter(|_| crate::skip::can_mount()) else { return };
    server.ask("shop", "CREATE TABLE large AS SELECT md5(i::text) FROM generate_series(1, 30000) i");
    server.configure_as_source(&world, &server.bin, "databases = ['shop']");
    expect(&run(&world, &["backup", "db"]), 0, &[]);
    let logged = r#"case "$*" in *" -c "*) exec "$real" "$@" ;; esac; tee "$0.$$.log" | "$real" "$@""#;
    altered(&world, &server.bin, "psql", logged);
    let script = r#"set -ex; mkdir room; mount -t tmpfs -o size=512k none room
        TMPDIR=$PWD/room $1 database restore latest main --jobs 3 --bin-dir altered-psql --as copy
        [ "$(grep -l synchronous_commit altered-psql/*.log | wc -l)" = 3 ]
        [ "$(grep -l 'set parts 3' altered-psql/*.log | wc -l)" = 3 ]
        [ -z "$(grep -l 'set parts 1' altered-psql/*.log; ls -A room)" ]"#;
    crate::restoring::in_namespace(&world, script);
    assert_eq!(server.printed(&server.bin, "copy", &[]), server.printed(&server.bin, "shop", &[]));

    // The backup's checksums are used instead of the dump here, but do not cover sequences.
    for (change, named) in [
        ("DELETE FROM large WHERE md5 < '01'", "public.large"),
        ("SELECT setval('account_id_seq', 1)", "account_id_seq"),
    ] {
        let script =
            format!(r#"case "$*" in *ANALYZE*) set -- "$@" -c "{change}" ;; esac; exec "$real" "$@""#);
        let bin = altered(&world, &server.bin, "psql", &script);
        expect(
            &server.restore(&world, &bin, &["--as", named, "--jobs", "2"]),
            1,
            &["differ from the dump", named],
        );
    }
}

#[test]
#[ignore = "system"]
fn a_comparison_that_cannot_be_made_never_fails_the_backup() {
    let Some(bin) = system() else { return };
    let world = World::new();
    let server = Postgres::new(&world.path("one"), &bin, "postgres", "UTC");
    server.play(
        "CREATE DATABASE shop;\n\\connect shop
        CREATE FUNCTION tidy(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower($1)';
        CREATE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT public.tidy($1)';
        CREATE TABLE t(name text); INSERT INTO t VALUES ('A'); CREATE INDEX ON t (plain(name));
        CREATE TABLE g(name text, short text GENERATED ALWAYS AS (plain(name)) STORED);
        CREATE TABLE sound(name text); CREATE INDEX ON sound (tidy(name));
        CREATE FUNCTION total() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM t); END';
        CREATE VIEW v AS SELECT total(); CREATE MATERIALIZED VIEW m AS TABLE v;
        CREATE FUNCTION fixed(text) RETURNS text LANGUAGE sql IMMUTABLE SET search_path = public AS 'SELECT tidy($1)';
        CREATE FUNCTION named(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT public.tidy($1::text) -- tidy(x)';
        CREATE INDEX ON sound (fixed(name), named(name));
        CREATE OR REPLACE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT tidy($1)';",
    );
    let failing = altered(
        &world,
        &bin,
        "psql",
        "sed -u 's|^SET LOCAL row_security.*|SELECT 1/0;|; T; q' | \"$real\" \"$@\"",
    );
    for (programs, is_compared) in [(&bin, true), (&failing, false)] {
        server.configure_as_source(&world, programs, "databases = ['shop']");
        let made = run(&world, &["backup", "db"]);
        expect(
            &made,
            0,
            &["needs a search path", "): public.t in shop, public.g in shop, public.m in shop\n"],
        );
        assert_eq!(made.stderr.contains("no checksums are recorded"), !is_compared, "{made:?}");
        let copy = format!("copy_{is_compared}");
        expect(&server.restore(&world, &bin, &["--replace"]), 1, &["lifeboat man postgres"]);
        expect(
            &server.restore(&world, &bin, &["--as", &copy, "--accept"]),
            3,
            &["tidy(text) does not exist"],
        );
        assert_eq!(server.ask(&copy, "TABLE t"), "A");
    }
}
