//! Handles stored programs whose definer the loading account is not allowed to set.

use std::io;

use machine::action::dump_filter::LoadScope;

use crate::mysql::catalogue::name_equals;
use crate::mysql::clients::{ClientRunner, MARKER_PREFIX, error_code};
use crate::mysql::quoted;

/// The error with which the server rejects a definer.
pub(crate) const DEFINER_DENIED: &str = "ERROR 1227 ";

/// Statements that fail with that error if the account may not use `clause`. They leave nothing behind.
pub(crate) fn probe_statements(clause: &[u8]) -> Vec<u8> {
    [
        b"CREATE OR REPLACE ",
        clause,
        b" VIEW lifeboat_definer AS SELECT 1; DROP VIEW IF EXISTS lifeboat_definer;\n",
    ]
    .concat()
}

/// An error for each live program of MySQL's root that this account could not drop. A trigger goes with its table,
/// unless that has to move to another database.
pub(crate) fn undroppable_errors(
    clients: ClientRunner<'_>,
    scope: &LoadScope,
    moves_tables: bool,
) -> io::Result<Vec<String>> {
    let table_conditions: String = scope
        .tables
        .iter()
        .map(|table| format!(" OR {}", name_equals("event_object_table", table)))
        .collect();
    let is_whole_sql = scope.includes_all_tables().to_string();
    let is_moved_sql = format!("{moves_tables} AND ({is_whole_sql}{table_conditions})");
    let kinds = [
        ("view", "table", &is_whole_sql),
        ("routine", "routine", &is_whole_sql),
        ("event", "event", &is_whole_sql),
        ("trigger", "trigger", &is_moved_sql),
    ];
    let queries = kinds.map(|(kind, column_prefix, condition)| {
        format!(
            "SELECT CONCAT('{MARKER_PREFIX}the live {kind} ', {column_prefix}_name) FROM information_schema.{kind}s WHERE {} AND {condition} \
             AND definer = 'root@localhost' AND @@version NOT REGEXP '^5|MariaDB';\n",
            name_equals(&format!("{column_prefix}_schema"), &scope.to)
        )
    });
    let lines = clients.forced_output(queries.concat().as_bytes())?;
    let live_programs: Vec<&str> = lines
        .iter()
        .filter_map(|line| line.strip_prefix(MARKER_PREFIX))
        .filter(|it| it.starts_with("the live"))
        .collect();
    let probe =
        [format!("USE {};\n", quoted(&scope.to)).into_bytes(), probe_statements(b"DEFINER = root@localhost")]
            .concat();
    if live_programs.is_empty()
        || clients.forced_output(&probe)?.iter().all(|line| error_code(line).is_none())
    {
        return Ok(Vec::new());
    }
    Ok(live_programs
        .iter()
        .map(|what| {
            format!(
                "{DEFINER_DENIED}for {what}: its definer is root, so dropping it needs the privilege SYSTEM_USER"
            )
        })
        .collect())
}
