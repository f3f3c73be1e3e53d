//! Finds the tables of which a dump lacks rows, and keeps a replacement from destroying those rows.
//!
//! The text of the dump is the evidence, not the job's options: the dump program also reads option files. A table that was
//! dumped without rows stays as it is. Rows outside a `--where` cannot be merged with the dump's, so they stop the restore.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use engine::repo::snapshot::attachment::Attachment;
use machine::action::dump_filter::TableStaging;

use crate::mysql::clients::ClientRunner;
use crate::mysql::quoted;
use crate::mysql::replay_facts::ReplayFacts;
use crate::mysql::script::{DumpItem, DumpReader};
use crate::mysql::table::TableDefinition;

/// The detail that says whether the dumped tables have `all` their rows, or only `some`.
const ROWS_KEY: &str = "saved_rows";
/// The key prefix of the detail with the tables of a database that were dumped without rows, one on each line.
const WITHOUT_ROWS_KEY_PREFIX: &str = "without rows in ";
/// The server's errors for a database and for a table that does not exist.
const MISSING_ERRORS: [&str; 2] = ["ERROR 1049 ", "ERROR 1146 "];

/// Reads a dump, and collects the tables that lack rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UnsavedRows {
    /// Each with the condition for the rows that were dumped; `None` if none were.
    tables: BTreeMap<String, Option<String>>,
    table: String,
    is_in_condition: bool,
}

impl UnsavedRows {
    /// The rows of an indirect table lie elsewhere, and outlast it.
    pub(crate) fn begin_table(&mut self, table: &TableDefinition) {
        self.table.clone_from(&table.name);
        self.tables.extend((!table.is_indirect()).then(|| (table.name.clone(), None)));
    }

    /// `line` begins a statement or a comment.
    pub(crate) fn inspect(&mut self, line: &[u8]) {
        let text = |rest: &[u8]| String::from_utf8_lossy(rest).into_owned();
        let was_in_condition = std::mem::take(&mut self.is_in_condition);
        let condition = self.tables.get_mut(&self.table);
        if let Some(rest) = line.strip_prefix(b"-- WHERE: ") {
            self.tables.insert(self.table.clone(), Some(text(rest)));
            self.is_in_condition = true;
        } else if let Some(Some(condition)) = condition {
            let rest =
                line.strip_prefix(b"-- ").filter(|rest| was_in_condition && !rest.starts_with(b"ORDER BY: "));
            condition.extend(rest.map(text));
            self.is_in_condition = rest.is_some();
        } else if ["-- Dumping data for table ", "LOCK TABLES ", "INSERT "]
            .iter()
            .any(|it| line.starts_with(it.as_bytes()))
        {
            self.tables.remove(&self.table);
        }
    }

    /// Records the result for `database` in `dump`. The tables `named` by the job's options may be created later.
    pub(crate) fn record_in(&self, dump: &mut Attachment, database: &str, named: Vec<String>) {
        let mut names = named;
        names.extend(
            self.tables.iter().filter(|(_, condition)| condition.is_none()).map(|(name, _)| name.clone()),
        );
        names.sort();
        names.dedup();
        let rows = dump.details.entry(ROWS_KEY.into()).or_insert_with(|| "all".into());
        if !self.tables.is_empty() || !names.is_empty() {
            *rows = "some".into();
        }
        dump.details.extend(
            (!names.is_empty()).then(|| (format!("{WITHOUT_ROWS_KEY_PREFIX}{database}"), names.join("\n"))),
        );
    }
}

/// Whether the tables in `dump` have all their rows; `None` if only its text can tell.
pub(crate) fn has_all_rows(dump: &Attachment) -> Option<bool> {
    dump.details.get(ROWS_KEY).map(|rows| rows == "all")
}

/// The tables of `database` that `dump` is known to have no rows of.
pub(crate) fn tables_without_rows(dump: &Attachment, database: &str) -> Vec<String> {
    if let Some(names) = dump.details.get(&format!("{WITHOUT_ROWS_KEY_PREFIX}{database}")) {
        return names.lines().map(str::to_owned).collect();
    }
    let (qualified, prefix) =
        (ReplayFacts::of(dump).unwrap_or_default().without_rows, format!("{database}."));
    qualified.iter().filter_map(|name| name.strip_prefix(&prefix)).map(str::to_owned).collect()
}

/// Fails if replacing the live tables by those of `dump` would lose rows that the job does not save. Returns remarks.
pub(crate) fn guard(
    dump: impl BufRead,
    staging: &TableStaging,
    clients: ClientRunner<'_>,
) -> io::Result<Vec<String>> {
    let (mut script, mut unsaved) = (DumpReader::new(dump), UnsavedRows::default());
    while let Some(item) = script.advance()? {
        match item {
            DumpItem::Table(table) => unsaved.begin_table(&table),
            DumpItem::Insert | DumpItem::Line => unsaved.inspect(&script.text),
        }
    }
    let (scope, mut kept, mut lost) = (&staging.scope, Vec::new(), Vec::new());
    for (table, condition) in unsaved.tables.iter().filter(|(table, _)| scope.includes_table(table)) {
        let has_row = |condition: &str| {
            let query = format!(
                "USE {}; SELECT 1 FROM {} WHERE {condition} LIMIT 1",
                quoted(&scope.to),
                quoted(table)
            );
            clients.query(&query).map(|rows| !rows.is_empty())
        };
        let has_rows = match has_row("TRUE") {
            Err(error) if MISSING_ERRORS.iter().any(|code| error.to_string().contains(code)) => continue,
            result => result?,
        };
        // A condition may be no expression, as in `--where='1 LIMIT 100'`.
        let has_others = |condition: &String| has_row(&format!("({condition}) IS NOT TRUE")).unwrap_or(true);
        if staging.kept.contains(table) && (scope.includes_all_tables() || !has_rows) {
            kept.push(table.as_str());
        } else if has_rows && condition.as_ref().is_none_or(has_others) {
            lost.push(table.as_str());
        }
    }
    if !lost.is_empty() {
        return Err(io::Error::other(format!(
            "the job's options leave out rows of these tables in {}, which replacing them would lose: {}\n\
             restore a copy with --as, or other tables with --table; or delete those rows first",
            scope.to,
            lost.join(", ")
        )));
    }
    let remark = format!(
        "the dump has no rows of these tables in {}, so they stay as they are: {}",
        scope.to,
        kept.join(", ")
    );
    Ok(Vec::from_iter((!kept.is_empty()).then_some(remark)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_dump_tells_which_rows_it_lacks() {
        let table =
            |name: &str, rest: &str| format!("CREATE TABLE `{name}` (\n  `i` int\n) ENGINE=InnoDB;\n{rest}");
        let data = "--\n-- Dumping data for table `t`\n--\n";
        let text = [
            table("empty", data),
            table("none", "--\n-- Table structure for table `exact`\n"),
            table("exact", "LOCK TABLES `exact` WRITE;\n"),
            table(
                "some",
                &format!(
                    "{data}-- WHERE:  i > 0\n-- OR i < 9\n-- ORDER BY:  `i`\n\nINSERT INTO `some` VALUES (1);\n-- x\n"
                ),
            ),
        ];
        let text = text.concat();
        let (mut script, mut unsaved) = (DumpReader::new(text.as_bytes()), UnsavedRows::default());
        while let Some(item) = script.advance().unwrap() {
            match item {
                DumpItem::Table(table) => unsaved.begin_table(&table),
                _ => unsaved.inspect(&script.text),
            }
        }
        let expected =
            [("none".to_owned(), None), ("some".to_owned(), Some(" i > 0\nOR i < 9\n".to_owned()))];
        assert_eq!(unsaved.tables, BTreeMap::from(expected));
    }
}
