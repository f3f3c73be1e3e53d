//! SQLite as applications use it: with custom tokenizers, busy during the backup, and restored table by table.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::databases::{configure, run, text};
use crate::servers::{Writer, are_there, succeed};
use crate::world::{World, this_machine};

const CORPUS: &str = r#"
    PRAGMA encoding = 'UTF-16le';
    CREATE TABLE "it's"(id INTEGER PRIMARY KEY AUTOINCREMENT, a CHECK (a <> 7), twice AS (id * 2));
    CREATE TABLE loose(a, b); CREATE TABLE keyed(k TEXT PRIMARY KEY, v) WITHOUT ROWID; CREATE TABLE log(a);
    CREATE INDEX partial ON loose(a) WHERE b -- a comment
    ; PRAGMA ignore_check_constraints = ON;
    INSERT INTO "it's"(a) VALUES (7), (x'00ff'), (5e-324), ('gone'); DELETE FROM "it's" WHERE a = 'gone';
    INSERT INTO loose(rowid, a) VALUES (40, 'a' || char(0) || 'b'); INSERT INTO keyed VALUES ('é', 1.0);
    CREATE TRIGGER noted AFTER INSERT ON loose BEGIN INSERT INTO log VALUES (1); END;
    CREATE VIRTUAL TABLE words USING fts5(a, tokenize = 'porter'); INSERT INTO words VALUES ('a');
    CREATE VIEW found AS SELECT * FROM words;
    CREATE TABLE searched(a);
    PRAGMA writable_schema = ON;
    UPDATE sqlite_master SET sql = replace(sql, 'porter', 'of_the_application');"#;
const STATE: &str = r#"SELECT name, sql FROM sqlite_master ORDER BY 1; SELECT * FROM sqlite_sequence;
    SELECT id, quote(a), twice FROM "it's"; SELECT rowid, hex(a) FROM loose; SELECT k, quote(v) FROM keyed;
    SELECT count(*) FROM log; SELECT hex(block) FROM words_data"#;

fn ask(file: &Path, sql: &str) -> String {
    let mut command = Command::new("sqlite3");
    command.args([text(file), sql]);
    succeed(command)
}

#[test]
#[ignore = "system"]
fn the_sqlite_corpus_is_restored_whole_as_a_copy_and_table_by_table() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let file = world.path("app.db");
    ask(&file, CORPUS);
    let before = ask(&file, STATE);
    configure(&world, &format!("engine = 'sqlite'\npath = {file:?}"));
    let made = run(&world, &["backup", "db"]);
    assert_eq!(made.status, Some(0), "{made:?}");
    let restore = |more: &[&str], status: i32| {
        let done = run(&world, &[&["database", "restore", "main"], more].concat());
        assert_eq!(done.status, Some(status), "{done:?}");
        done.stderr
    };
    restore(&["--as", "copy.db"], 0);
    assert_eq!(ask(&world.path("copy.db"), STATE), before);

    let tables = ["--table", "it's", "--table", "loose", "--table", "KEYED"];
    ask(&file, r#"DROP TABLE "it's"; DELETE FROM loose; INSERT INTO searched VALUES ('newer')"#);
    assert!(restore(&tables, 1).contains("loose"));
    assert!(restore(&["--table", "words", "--replace"], 1).contains("no ordinary table words"));
    restore(&[&tables[..], &["--replace"]].concat(), 0);
    assert_eq!((ask(&file, STATE), ask(&file, "SELECT * FROM searched")), (before, "newer".into()));
    restore(&["--table", "keyed", "--as", "one.db"], 0);
    assert_eq!(ask(&world.path("one.db"), "SELECT name, keyed.* FROM sqlite_master, keyed"), "keyed|é|1.0");
    assert!(!world.path("app.db.lifeboat-restore").exists());
}

#[test]
#[ignore = "system"]
fn a_missing_tokenizer_is_not_damage_with_a_recent_sqlite() {
    let Ok(bin) = std::env::var("LIFEBOAT_TEST_SQLITE") else {
        return crate::skip::skip("LIFEBOAT_TEST_SQLITE does not say where sqlite3 3.53 is");
    };
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let file = world.path("app.db");
    ask(&file, CORPUS);
    configure(&world, &format!("engine = 'sqlite'\npath = {file:?}\nbin_dir = {bin:?}"));
    for words in [&["backup", "db"][..], &["database", "restore", "main", "--as=copy.db", "--bin-dir", &bin]]
    {
        let done = run(&world, words);
        assert_eq!(done.status, Some(0), "{done:?}");
    }
    assert_eq!(ask(&world.path("copy.db"), STATE), ask(&file, STATE));
}

#[test]
#[ignore = "system"]
fn the_files_of_a_busy_database_that_is_dumped_make_nothing_partial() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let world = World::new();
    let (source, file) = (world.path("srv"), world.path("srv/app.db"));
    fs::create_dir(&source).unwrap();
    let fill = "INSERT INTO t SELECT value, randomblob(3000) FROM generate_series(1, 3000)";
    ask(&file, &format!("PRAGMA journal_mode = wal; CREATE TABLE t(k PRIMARY KEY, v); {fill}"));
    let mut writing = Command::new("sqlite3");
    writing.args(["-cmd", "PRAGMA synchronous = off; PRAGMA wal_autocheckpoint = 9", text(&file)]);
    let mut writer =
        Writer::start(writing, "UPDATE t SET v = randomblob(3000) WHERE k = abs(random() % 3000);\n");
    configure(&world, &format!("engine = 'sqlite'\npath = {file:?}"));
    let settings = fs::read_to_string(world.path("lifeboat.toml")).unwrap();
    let settings = settings.replace("[job.db]\n", &format!("[job.db]\nsources = [{source:?}]\n"));
    fs::write(world.path("lifeboat.toml"), settings).unwrap();
    let made = run(&world, &["backup", "db"]);
    assert!(made.status == Some(0) && writer.is_writing(), "{made:?}");
    drop(writer);
    let rescued = run(&world, &["rescue", "--target", "new", "--confirm", &this_machine()]);
    assert_eq!(rescued.status, Some(0), "{rescued:?}");
    let copy = world.path("new").join(file.strip_prefix("/").unwrap());
    assert_eq!(ask(&copy, "PRAGMA integrity_check; SELECT count(*) FROM t"), "ok\n3000");
}
