//! Runs part of the `tests/loads` matrix, with each engine and account at least once. `benches/soak.sh loads` runs it
//! all.

use std::path::Path;
use std::process::Command;

use crate::databases::{MARIADB_PROGRAMS, PG_PROGRAMS};
use crate::program::finish;
use crate::skip::{are_there, find, has_root, tool};

fn run_cells(engine: &str, bin: &Path, cells: &[&str]) {
    if has_root() {
        let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/loads/run"));
        command.arg(engine).arg(bin).args(cells).env("LB", env!("CARGO_BIN_EXE_lifeboat")).env("KILLS", "2");
        let run = finish(command);
        assert!(
            run.status == Some(0) && run.stdout.contains("stock works"),
            "{}\n{}",
            run.stdout,
            run.stderr
        );
    }
}

#[test]
#[ignore = "system"]
fn postgres_is_restored_wherever_pg_restore_can() {
    if are_there(PG_PROGRAMS) {
        run_cells(
            "postgres",
            find("initdb").unwrap().parent().unwrap(),
            &["superuser:pg_cron", "owner:contrib"],
        );
    }
    tool("LIFEBOAT_TEST_POSTGRES_18", "PostgreSQL 18")
        .inspect(|bin| run_cells("postgres", bin, &["admin:contrib"]));
}

#[test]
#[ignore = "system"]
fn mariadb_and_mysql_are_restored_wherever_their_clients_can() {
    if are_there(MARIADB_PROGRAMS) {
        run_cells("mysql", Path::new("/usr/bin"), &["owner:none"]);
    }
    for (variable, cell) in [("LIFEBOAT_TEST_MYSQL_8", "owner:none"), ("LIFEBOAT_TEST_MYSQL", "admin:none")] {
        tool(variable, "MySQL").inspect(|bin| run_cells("mysql", bin, &[cell]));
    }
}
