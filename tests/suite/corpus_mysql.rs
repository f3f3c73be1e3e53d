//! A corpus of small databases in MariaDB and MySQL with default settings. Each is dumped, dropped and loaded, and
//! must then have its original bytes and catalogue, as the server itself reports them.

mod adjacent_objects;
mod interrupted;
mod privileges;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::databases::{MARIADB_PROGRAMS, configure, mariadb_install, mariadb_with, run, text};
use crate::program::Run;
use crate::servers::{Server, are_there, directory, succeed};
use crate::world::World;

const DATABASES: &str = "('plain', 'later', 'exact')";

struct MysqlCorpus {
    server: Server,
    world: World,
    /// The client.
    program: PathBuf,
    keys: String,
}

impl MysqlCorpus {
    fn mariadb() -> Self {
        let world = World::new();
        let server = mariadb_with(&mariadb_install(&world.path("one")), &[]);
        let keys = format!("engine = 'mariadb'\nuser = 'root'\nsocket = {:?}\n", server.dir.join("s"));
        let corpus = Self { server, world, program: "/usr/bin/mariadb".into(), keys };
        corpus.ask("INSTALL SONAME 'ha_blackhole'; INSTALL SONAME 'ha_archive'");
        corpus.ask(concat!(include_str!("corpus_mysql/both.sql"), include_str!("corpus_mysql/mariadb.sql")));
        corpus
    }

    fn mysql(bin: &Path) -> Self {
        let world = World::new();
        let dir = directory(&world.path("one"));
        let server = || {
            let mut command = Command::new(bin.join("mysqld"));
            command.args(["--no-defaults", &format!("--datadir={}", text(&dir.join("data")))]);
            command.args(rustix::process::geteuid().is_root().then_some("--user=nobody"));
            command.env("TMPDIR", &dir);
            command
        };
        let mut install = server();
        install.arg("--initialize-insecure");
        succeed(install);
        let (mut command, socket, program) = (server(), dir.join("s"), bin.join("mysql"));
        command.args(["--skip-networking", "--mysqlx=OFF", &format!("--socket={}", text(&socket))]);
        let server = Server::start(&dir, command, || {
            let mut command = Command::new(&program);
            command.args(["--no-defaults", "-uroot", "-S", text(&socket), "-e", "SELECT 1"]);
            command
        });
        let keys = format!("engine = 'mysql'\nuser = 'root'\nsocket = {socket:?}\nbin_dir = {bin:?}\n");
        let corpus = Self { server, world, program, keys };
        corpus.ask(include_str!("corpus_mysql/both.sql"));
        corpus
    }

    fn ask(&self, sql: &str) -> String {
        let script = self.world.path("asked.sql");
        fs::write(&script, sql).unwrap();
        let mut command = Command::new(&self.program);
        command.args([
            "--no-defaults",
            "-uroot",
            "-NBr",
            "--comments",
            "--default-character-set=utf8mb4",
            "-S",
        ]);
        let output =
            command.arg(self.server.dir.join("s")).stdin(fs::File::open(script).unwrap()).output().unwrap();
        assert!(output.status.success(), "{sql}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// The definition of every object, and the bytes of every value, as sorted lines.
    fn state(&self) -> Vec<String> {
        let name = |column: &str| format!("CONCAT('`', REPLACE({column}, '`', '``'), '`')");
        let (table, column) = (format!("t.table_schema, '.', {}", name("t.table_name")), name("column_name"));
        let queries = self.ask(&format!(
            "SET group_concat_max_len = 100000;
            SELECT CONCAT('SHOW CREATE TABLE ', {table}, '; SELECT ', QUOTE(t.table_name), ', ', GROUP_CONCAT(
                CASE WHEN data_type IN ('float', 'double') THEN CONCAT({column}, ' * 1e0')
                WHEN data_type = 'json' THEN CONCAT('JSON_EXTRACT(', {column}, ', ''$.a'') + 0, ', {column},
                    '->>''$.c''')
                WHEN data_type LIKE 'long%' THEN CONCAT('SHA2(', {column}, ', 256)')
                ELSE CONCAT('HEX(CAST(', {column}, ' AS BINARY))') END ORDER BY ordinal_position), ' FROM ',
                {table}, IF(table_type = 'SYSTEM VERSIONED' AND t.table_schema = 'plain',
                ' FOR SYSTEM_TIME ALL', ''), ';')
            FROM information_schema.tables t JOIN information_schema.columns c USING (table_schema, table_name)
            WHERE t.table_schema IN {DATABASES} AND NOT (t.table_name = 'by_transaction' AND column_name <> 'a')
            GROUP BY t.table_schema, t.table_name, table_type"
        ));
        let catalogue = format!(
            "SELECT * FROM information_schema.schemata;
            SELECT routine_name, routine_definition, sql_mode FROM information_schema.routines
                WHERE routine_schema IN {DATABASES};
            SELECT trigger_name, event_object_table, TRIM(TRIM(TRAILING '\\n' FROM action_statement))
                FROM information_schema.triggers WHERE trigger_schema IN {DATABASES};
            SELECT event_schema, event_name, status, starts FROM information_schema.events;
            SHOW GRANTS FOR clerk@localhost"
        );
        // MySQL prints a column's character set only if its collation was specified, as it is in a dump.
        let all = self.ask(&(queries + &catalogue)).replace(" CHARACTER SET utf8mb4 COLLATE", " COLLATE");
        let mut lines: Vec<String> = all.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }

    fn assert_state(&self, expected: &[String]) {
        let found = self.state();
        let only = |one: &[String], other: &[String]| -> Vec<String> {
            one.iter().filter(|line| !other.contains(line)).cloned().collect()
        };
        assert!(
            found == expected,
            "lost {:#?}\ngained {:#?}",
            only(expected, &found),
            only(&found, expected)
        );
    }

    fn back_up(&self, more: &str, status: i32) -> Run {
        configure(&self.world, &format!("{}{more}", self.keys));
        let made = run(&self.world, &["backup", "db"]);
        assert_eq!(made.status, Some(status), "{made:?}");
        made
    }

    fn restore(&self, more: &[&str], status: i32) -> String {
        let done = run(&self.world, &[&["database", "restore", "latest", "main"], more].concat());
        assert_eq!(done.status, Some(status), "{more:?} {done:?}");
        done.stderr
    }

    /// Round-trips once through the dump program, and once with the columns that it would alter.
    fn is_restored_unchanged(&self) {
        self.ask(
            "CREATE TABLE later.large(b LONGBLOB, t LONGTEXT CHARACTER SET latin1);
            INSERT INTO later.large VALUES (REPEAT(0x00, 9000000), NULL), ('small', 'é'),
                (NULL, CONCAT('a', REPEAT('é', 1100000)))",
        );
        let (mut before, mut names_json) = (self.state(), false);
        for (keys, dropped) in [("exclude = ['exact']", ""), ("", "DROP DATABASE exact")] {
            self.back_up(keys, 0);
            self.ask(&format!("DROP DATABASE plain; DROP DATABASE later; {dropped}"));
            names_json |= self.restore(&[], 0).contains("fractions in JSON");
            self.assert_state(&before);
            self.ask("DELETE FROM later.large WHERE LENGTH(b) > 9");
            before = self.state();
        }
        assert_eq!(names_json, !self.ask("SELECT @@version").contains("MariaDB"));
        let statistics = "SELECT n_rows FROM mysql.innodb_table_stats WHERE database_name = 'plain' \
            AND table_name = 'numbers'";
        assert_eq!(self.ask(statistics), "4");
        self.ask("DROP TABLE later.large");
        self.back_up("", 0);
    }

    fn copies_and_single_tables_leave_the_rest_alone(&self) {
        let before = self.state();
        assert!(self.restore(&["--as", "copy"], 2).contains("--only"));
        self.restore(&["--only", "plain", "--as", "copy"], 0);
        let used = "UPDATE copy.customer SET name = 'copy'; INSERT INTO copy.orders VALUES (9, 1); \
            SELECT * FROM copy.names; SELECT * FROM copy.log; SELECT COUNT(*) FROM plain.log; \
            SELECT status FROM information_schema.events WHERE event_schema = 'copy'";
        assert_eq!(self.ask(used), "copy\n9\n0\nDISABLED");
        // The catalogue treats this name as equal to the original's.
        self.restore(&["--only", "later", "--as", "Later", "--replace"], 0);
        self.ask("DROP DATABASE copy; DROP DATABASE Later");
        self.assert_state(&before);

        let table = ["--only", "plain", "--table", "orders"];
        assert!(self.restore(&table, 1).contains("plain.orders"));
        self.ask("INSERT INTO plain.nothing VALUES (1); UPDATE plain.orders SET customer = 2");
        self.restore(&[&table[..], &["--replace"]].concat(), 0);
        self.ask("SET foreign_key_checks = 0; DROP TABLE plain.orders");
        self.restore(&table, 0);
        assert_eq!(self.ask("SELECT * FROM plain.nothing; DELETE FROM plain.nothing"), "1");
        self.assert_state(&before);
        self.restore(&[&table[..], &["--table", "customer", "--as", "pair"]].concat(), 0);
        assert_eq!(self.ask("SHOW TABLES FROM pair; DROP DATABASE pair"), "customer\norders");
        assert!(
            self.restore(&["--only", "later", "--table", "nope"], 1)
                .contains("no table \"nope\"; it has note")
        );
        self.restore(&["--only", "later", "--replace"], 0);
    }

    fn one_altered_value_is_found(&self) {
        let bin = self.world.path("altering");
        fs::create_dir_all(&bin).unwrap();
        let client = bin.join(self.program.file_name().unwrap());
        let script = format!("#!/bin/sh\nsed \"s/'original'/'0riginal'/\" | {:?} \"$@\"\n", self.program);
        fs::write(&client, script).unwrap();
        fs::set_permissions(&client, fs::Permissions::from_mode(0o755)).unwrap();
        let words = ["--only", "plain", "--table", "customer", "--as", "altered"];
        let said = self.restore(&[&words[..], &["--bin-dir", text(&bin)]].concat(), 1);
        assert!(said.contains("table customer: the values in its rows differ"), "{said}");
        assert_eq!(self.ask("SHOW DATABASES LIKE 'altered'"), "");
        self.restore(&words, 0);
        assert_eq!(
            self.ask("SELECT name FROM altered.customer WHERE id = 1; DROP DATABASE altered"),
            "original"
        );
    }

    fn a_drill_passes(&self) {
        if crate::skip::can_confine() {
            let drill = run(&self.world, &["drill", "--dir", text(&directory(&self.world.path("scratch")))]);
            assert_eq!(drill.status, Some(0), "{drill:?}");
        }
    }

    fn a_view_over_a_lost_object_blocks_nothing(&self) {
        let made = self.back_up("databases = ['plain']", 0);
        assert!(made.stderr.contains("plain.names (later)"), "{made:?}");
        self.ask("CREATE VIEW plain.others AS SELECT 7");
        self.back_up("databases = ['plain']", 0);
        self.ask("DROP DATABASE plain; DROP DATABASE later");
        let said = self.restore(&[], 0);
        assert!(said.contains("the job leaves out what they read: names"), "{said}");
        assert_eq!(self.ask("SELECT * FROM plain.others; SHOW TABLES FROM plain LIKE 'names'"), "7");
    }
}

#[test]
#[ignore = "system"]
fn the_mariadb_corpus_is_restored() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let corpus = MysqlCorpus::mariadb();
    corpus.is_restored_unchanged();
    assert!(
        corpus
            .restore(&["--dry-run"], 0)
            .contains("only their current rows are dumped: exact.by_transaction")
    );
    corpus.an_account_of_one_database_dumps_it();
    corpus.an_account_without_temporary_databases_loads_it();
    corpus.a_replacement_that_cannot_be_complete_changes_nothing();
    corpus.copies_and_single_tables_leave_the_rest_alone();
    corpus.one_altered_value_is_found();
    corpus.a_drill_passes();
    corpus.a_view_over_a_lost_object_blocks_nothing();
    corpus.giving_up_behind_a_transaction_changes_nothing();
    corpus.a_table_that_could_not_be_dumped_is_not_dropped();
    corpus.revoked_privileges_stay_revoked();
    corpus.a_view_is_not_mistaken_for_a_table_that_differs_in_letter_case();
}

#[test]
#[ignore = "system"]
fn the_mysql_corpus_is_restored() {
    assert_mysql_corpus_is_restored("LIFEBOAT_TEST_MYSQL");
}

#[test]
#[ignore = "system"]
fn the_mysql_8_0_corpus_is_restored() {
    assert_mysql_corpus_is_restored("LIFEBOAT_TEST_MYSQL_8");
}

fn assert_mysql_corpus_is_restored(variable: &str) {
    let Some(bin) = std::env::var_os(variable).map(PathBuf::from) else {
        return crate::skip::skip(format!("{variable} does not say where MySQL's programs are"));
    };
    let corpus = MysqlCorpus::mysql(&bin);
    corpus.ask("ALTER DATABASE later READ ONLY = 1");
    assert!(corpus.back_up("", 0).stderr.contains("restored as writable: later"));
    corpus.ask("ALTER DATABASE later READ ONLY = 0");
    corpus.is_restored_unchanged();
    corpus.an_account_of_one_database_dumps_it();
    corpus.an_account_without_temporary_databases_loads_it();
    corpus.a_replacement_that_cannot_be_complete_changes_nothing();
    corpus.ask("SET GLOBAL enforce_gtid_consistency = ON");
    if corpus.ask("SELECT @@gtid_mode") == "OFF" {
        corpus.ask(
            &["OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"]
                .map(|mode| format!("SET GLOBAL gtid_mode = {mode};"))
                .concat(),
        );
        corpus.an_account_of_one_database_dumps_it();
    }
    // A replica gets the rows of a load, not only the statement that moves them into place.
    corpus.ask("SET GLOBAL sql_require_primary_key = ON");
    for keys in ["databases = ['later']", ""] {
        corpus.back_up(keys, 0);
        let manifest = run(&corpus.world, &["cat", "latest:/.lifeboat/databases/main/manifest.json"]).stdout;
        assert!(manifest.contains("GTID ") && manifest.contains(", binlog.0"), "{manifest}");
        corpus.ask(if variable.ends_with('8') { "RESET MASTER" } else { "RESET BINARY LOGS AND GTIDS" });
        corpus.restore(&["--only", "later", "--replace"], 0);
        assert!(corpus.ask("SHOW BINLOG EVENTS").contains("Write_rows"));
    }
    corpus.ask("SET GLOBAL sql_require_primary_key = OFF");
    corpus.copies_and_single_tables_leave_the_rest_alone();
    corpus.one_altered_value_is_found();
    corpus.a_drill_passes();
    corpus.a_view_over_a_lost_object_blocks_nothing();
    corpus.giving_up_behind_a_transaction_changes_nothing();
    corpus.a_table_that_could_not_be_dumped_is_not_dropped();
    corpus.revoked_privileges_stay_revoked();
    corpus.a_view_is_not_mistaken_for_a_table_that_differs_in_letter_case();
}

#[test]
#[ignore = "system"]
fn objects_that_mariadb_cannot_dump_or_load_are_reported_and_block_nothing() {
    if !are_there(MARIADB_PROGRAMS) {
        return;
    }
    let corpus = MysqlCorpus::mariadb();
    let made = corpus.back_up("options = ['--where=TRUE']", 0);
    assert!(made.stderr.contains("exact.floats (f)") && made.stderr.contains("exact.texts (jp)"), "{made:?}");

    corpus.ask("CREATE TABLE plain.large(b LONGBLOB); INSERT INTO plain.large VALUES (REPEAT('z', 1500000))");
    corpus.ask("ALTER TABLE plain.nothing DISCARD TABLESPACE");
    assert!(corpus.back_up("", 3).stderr.contains("the table plain.nothing is not dumped"));
    corpus
        .ask("DROP DATABASE plain; DROP DATABASE later; DROP DATABASE exact; UNINSTALL SONAME 'ha_archive'");
    corpus.ask("SET GLOBAL max_allowed_packet = 1 << 20");
    let said = corpus.restore(&[], 3);
    assert!(said.contains("table attic: the server does not provide ARCHIVE"), "{said}");
    assert!(said.contains("a value of large.b"), "{said}");
    assert_eq!(corpus.ask("SELECT COUNT(*) FROM exact.floats; SHOW DATABASES LIKE 'plain'"), "4");

    let accepted = run(&corpus.world, &["database", "restore", "main", "--only", "plain", "--accept"]);
    assert!(accepted.status == Some(3) && accepted.stdout.contains("an earlier attempt"), "{accepted:?}");
    assert_eq!(corpus.ask("SELECT * FROM plain.attic"), "1");
}
