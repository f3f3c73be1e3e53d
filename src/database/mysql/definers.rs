//! Handles stored programs whose definer the loading account is not allowed to set.

use std::io;

use machine::action::through::Scope;

use crate::mysql::catalogue::is;
use crate::mysql::clients::{Clients, MARK, code};
use crate::mysql::quoted;

/// How the server refuses a definer.
pub const REFUSED: &str = "ERROR 1227 ";

/// Statements that fail with that error if the account may not use `clause`. They leave nothing behind.
pub fn probe(clause: &[u8]) -> Vec<u8> {
    [
        b"CREATE OR REPLACE ",
        clause,
        b" VIEW lifeboat_definer AS SELECT 1; DROP VIEW IF EXISTS lifeboat_definer;\n",
    ]
    .concat()
}

/// An error for each live program of MySQL's root that this account could not drop. A trigger goes with its table,
/// unless that has to move to another database.
pub fn undroppable(clients: Clients<'_>, scope: &Scope, moves_tables: bool) -> io::Result<Vec<String>> {
    let on_chosen: String =
        scope.tables.iter().map(|table| format!(" OR {}", is("event_object_table", table))).collect();
    let is_whole = scope.is_whole().to_string();
    let is_moved = format!("{moves_tables} AND ({is_whole}{on_chosen})");
    let kinds = [
        ("view", "table", &is_whole),
        ("routine", "routine", &is_whole),
        ("event", "event", &is_whole),
        ("trigger", "trigger", &is_moved),
    ];
    let queries = kinds.map(|(kind, of, condition)| {
        format!(
            "SELECT CONCAT('{MARK}the live {kind} ', {of}_name) FROM information_schema.{kind}s WHERE {} AND {condition} \
             AND definer = 'root@localhost' AND @@version NOT REGEXP '^5|MariaDB';\n",
            is(&format!("{of}_schema"), &scope.to)
        )
    });
    let lines = clients.lines(queries.concat().as_bytes())?;
    let live: Vec<&str> = lines
        .iter()
        .filter_map(|line| line.strip_prefix(MARK))
        .filter(|it| it.starts_with("the live"))
        .collect();
    let probe =
        [format!("USE {};\n", quoted(&scope.to)).into_bytes(), probe(b"DEFINER = root@localhost")].concat();
    if live.is_empty() || clients.lines(&probe)?.iter().all(|line| code(line).is_none()) {
        return Ok(Vec::new());
    }
    Ok(live
        .iter()
        .map(|what| {
            format!(
                "{REFUSED}for {what}: root has defined it, so dropping it needs the privilege SYSTEM_USER"
            )
        })
        .collect())
}
