//! Prepares the dump of a database's tables for the client that loads it.
//!
//! This happens at the load, not at the backup, so that dumps of every release benefit from it. Rows that no
//! server would accept in one statement are sent in parts, and each table gets its statistics.

use std::collections::BTreeSet;
use std::io::{self, BufRead, Read};

use machine::action::dump_filter::{LoadScope, TableStaging};

use crate::generator::GeneratorReader;
use crate::mysql::literal;
use crate::mysql::script::{
    DumpItem, DumpReader, InsertStatement, correct_line, parse_error, parse_literal, push_hex,
};
use crate::mysql::staging::PendingRename;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::table::{
    ColumnDefinition, ColumnKind, TableDefinition, mask_quoted, parse_identifier, quoted,
};

/// The dump program ends a statement at about a megabyte, so a longer one has a single large row.
const STATEMENT_MAX_BYTES: usize = 2 << 20;
/// In a large row, longer literals than this are sent ahead.
const LITERAL_MAX_BYTES: usize = 8 << 10;
const PART_BYTES: usize = 256 << 10;
/// The statements that begin the section of a table or sequence.
const SECTION_STARTS: [&str; 3] = ["DROP TABLE IF EXISTS ", "DROP SEQUENCE IF EXISTS ", "CREATE SEQUENCE "];

/// Prefixes of the other statements that name a table or sequence.
const TABLE_STATEMENTS: [&str; 3] = ["/*!40000 ALTER TABLE ", "DO SETVAL(", "SELECT SETVAL("];
/// Statements that a load within the live database skips, because it must change only its own tables.
const SKIPPED_IN_LIVE_DATABASE: [&str; 4] = ["DROP ", "ALTER DATABASE ", "--", "\n"];
/// A lock would keep the other connections out, and so would an open transaction.
const LOCKING_STATEMENTS: [&str; 5] =
    ["LOCK TABLES ", "UNLOCK TABLES", "set autocommit=", "SET @OLD_AUTOCOMMIT=", "SET AUTOCOMMIT="];

/// The SQL that loads the chosen tables of `dump` into the current database, over one connection.
pub(crate) fn load_sql<'a>(
    dump: impl BufRead + Send + 'a,
    staging: &'a TableStaging,
) -> impl Read + Send + 'a {
    let mut load = LoadStream::new(dump, staging, false);
    GeneratorReader::new(move |out: &mut Vec<u8>| {
        let has_more = load.advance(out)?.is_some();
        out.extend(load.analyze_statements.bytes().take_while(|_| !has_more));
        Ok(has_more)
    })
}

/// Which connections can take a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StatementRouting {
    /// Every connection needs it: a setting from before the first table.
    All,
    First,
    /// Rows whose order does not matter.
    Any,
}

pub(crate) struct LoadStream<'a, R> {
    script: DumpReader<R>,
    staging: &'a TableStaging,
    scope: &'a LoadScope,
    is_mariadb: bool,
    /// Which connections can take the rows of the latest table.
    row_routing: StatementRouting,
    pub pending_renames: Vec<PendingRename>,
    /// The latest table that was defined.
    table: Option<TableDefinition>,
    /// Whether the current section is loaded.
    is_chosen: bool,
    /// The first value of the latest sequence, and its increment.
    sequence: Option<(i128, i128)>,
    seen: BTreeSet<String>,
    pub analyze_statements: String,
}

impl<'a, R: BufRead> LoadStream<'a, R> {
    pub(crate) fn new(dump: R, staging: &'a TableStaging, is_mariadb: bool) -> Self {
        let (script, scope) = (DumpReader::new(dump), &staging.scope);
        let (table, sequence, seen, analyze_statements, pending_renames) = Default::default();
        Self {
            script,
            staging,
            scope,
            is_mariadb,
            row_routing: StatementRouting::First,
            pending_renames,
            table,
            is_chosen: true,
            sequence,
            seen,
            analyze_statements,
        }
    }

    /// Appends the next statements to `out`; `None` at the end.
    pub(crate) fn advance(&mut self, out: &mut Vec<u8>) -> io::Result<Option<StatementRouting>> {
        let Some(item) = self.script.advance()? else {
            if let Some(name) = self.scope.tables.iter().find(|name| !self.seen.contains(*name)) {
                let available = Vec::from_iter(self.seen.iter().map(String::as_str)).join(", ");
                let database = &self.scope.from;
                return Err(io::Error::other(format!(
                    "{database} has no table {name:?}; it has {available}"
                )));
            }
            return Ok(None);
        };
        let section_name = match &item {
            DumpItem::Table(table) => Some(table.name.clone()),
            DumpItem::Line => SECTION_STARTS.iter().find_map(|start| Some(self.script.name_after(start)?.0)),
            DumpItem::Insert => None,
        };
        if let Some(name) = section_name {
            self.is_chosen = self.scope.includes_table(&name);
            if self.seen.insert(name.clone()) && self.is_chosen && self.staging.is_within {
                self.pending_renames.push(PendingRename {
                    temporary_name: self.staging.staged_name(&name),
                    is_table: true,
                    text: name.into(),
                });
            }
        }
        match item {
            _ if !self.is_chosen => {}
            DumpItem::Table(table) => self.write_definition(table, out)?,
            DumpItem::Insert => {
                return self.rename().and_then(|()| self.write_insert(out)).map(|()| Some(self.row_routing));
            }
            DumpItem::Line => self.write_line(out)?,
        }
        Ok(Some(if self.seen.is_empty() && is_setting(&self.script.text) {
            StatementRouting::All
        } else {
            StatementRouting::First
        }))
    }

    fn rename(&mut self) -> io::Result<()> {
        if self.staging.is_within {
            self.script.text = self
                .staging
                .with_staged_name(&self.script.text)
                .ok_or_else(|| parse_error(&self.script.text))?;
        }
        Ok(())
    }

    fn write_definition(&mut self, table: TableDefinition, out: &mut Vec<u8>) -> io::Result<()> {
        // InnoDB keeps rows in the order of their primary key. Indexes other than B-trees lock more than a row.
        let masked = mask_quoted(&self.script.text);
        let is_special = ["FULLTEXT ", "SPATIAL ", "VECTOR ", "USING HASH", "VERSIONING", "OVERLAPS"]
            .iter()
            .any(|word| masked.contains(word));
        let is_plain = table.engine == "InnoDB" && masked.contains(" PRIMARY KEY (") && !is_special;
        self.row_routing = if is_plain { StatementRouting::Any } else { StatementRouting::First };
        if self.staging.is_within {
            self.script.text = self.staging.rename_constraints(
                &table.name,
                &self.script.text,
                self.is_mariadb,
                &mut self.pending_renames,
            );
        }
        self.rename()?;
        out.extend(self.qualify_references());
        if !table.is_indirect() {
            self.analyze_statements +=
                &format!("ANALYZE TABLE {};\n", quoted(&self.staging.staged_name(&table.name)));
        }
        self.table = Some(table);
        Ok(())
    }

    fn write_line(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        let text = &self.script.text;
        let starts_with_any =
            |prefixes: &[&str]| prefixes.iter().any(|start| text.starts_with(start.as_bytes()));
        if starts_with_any(&LOCKING_STATEMENTS)
            || self.staging.is_within && starts_with_any(&SKIPPED_IN_LIVE_DATABASE)
            || self.row_routing == StatementRouting::Any && starts_with_any(&TABLE_STATEMENTS[..1])
        {
            return Ok(());
        }
        if starts_with_any(&SECTION_STARTS) || starts_with_any(&TABLE_STATEMENTS) {
            self.rename()?;
        } else if self.staging.is_within && !is_setting(text) {
            // Another statement that names something might change the live tables. The rest are comments and commits.
            return if text.contains(&b'`') { Err(parse_error(text)) } else { Ok(()) };
        }
        let number = |text: &[u8], after: &str| {
            let text = String::from_utf8_lossy(text);
            text.split_once(after)?.1.split(' ').next()?.parse::<i128>().ok()
        };
        if let Some((_, rest)) = self.script.name_after("CREATE SEQUENCE ") {
            self.sequence = number(rest, " start with ").zip(number(rest, " increment by "));
        }
        // SETVAL never goes back, but a sequence may have been restarted before its first value.
        if let Some(((name, next), (start, step))) = sequence_value(&self.script).zip(self.sequence)
            && next != start
            && (next < start) == (step >= 0)
        {
            out.extend_from_slice(format!("ALTER SEQUENCE {} RESTART {next};\n", quoted(&name)).as_bytes());
        }
        let text = &self.script.text;
        out.extend_from_slice(correct_line(text).as_ref().unwrap_or(text));
        Ok(())
    }

    /// The current definition. Its foreign keys to tables that are not loaded name their final database.
    fn qualify_references(&self) -> Vec<u8> {
        const KEYWORD: &str = " REFERENCES ";
        let text = &self.script.text;
        let (mut out, mut copied_len) = (Vec::new(), 0);
        for (at, _) in mask_quoted(text).match_indices(KEYWORD) {
            let at = at + KEYWORD.len();
            let Some((name, len)) = parse_identifier(&text[at..]) else { continue };
            if text.get(at + len) != Some(&b'.') {
                let may_stay = self.staging.omitted.contains(&name) || self.staging.kept.contains(&name);
                let referenced_table = if self.scope.includes_table(&name) && !may_stay {
                    quoted(&self.staging.staged_name(&name))
                } else {
                    format!("{}.{}", quoted(&self.scope.to), quoted(&name))
                };
                out.extend([&text[copied_len..at], referenced_table.as_bytes()].concat());
                copied_len = at + len;
            }
        }
        out.extend_from_slice(&text[copied_len..]);
        out
    }

    fn write_insert(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        let text = &self.script.text;
        let is_float =
            |column: &ColumnDefinition| matches!(column.kind, ColumnKind::Float | ColumnKind::Double);
        let is_large = text.len() > STATEMENT_MAX_BYTES;
        let needs_rewrite = |table: &&TableDefinition| is_large || table.columns.iter().any(is_float);
        let Some(table) = self.table.as_ref().filter(needs_rewrite) else {
            out.extend_from_slice(text);
            return Ok(());
        };
        let mut insert = InsertStatement::parse(text)?;
        let (columns, head) = (insert.columns(table), insert.head);
        let (mut row, mut statement) = (Vec::new(), Vec::new());
        while insert.next_row(&mut row)? {
            statement.extend_from_slice(if statement.is_empty() { head } else { b"," });
            statement.push(b'(');
            let mut part_count = 0;
            for (index, (&literal, column)) in row.iter().zip(&columns).enumerate() {
                if index > 0 {
                    statement.push(b',');
                }
                match literal {
                    // As an integer, negative zero would lose its sign.
                    b"-0" => statement.extend_from_slice(b"-0e0"),
                    _ if is_large && literal.len() > LITERAL_MAX_BYTES => {
                        statement.extend(
                            write_as_variables(out, (table, column), literal, &mut part_count).bytes(),
                        );
                    }
                    _ => statement.extend_from_slice(literal),
                }
            }
            statement.push(b')');
            if part_count > 0 || is_large && statement.len() > PART_BYTES {
                statement.extend_from_slice(b";\n");
                out.append(&mut statement);
                (0..part_count).for_each(|part| out.extend(format!("SET @lifeboat{part} = NULL;\n").bytes()));
            }
        }
        if !statement.is_empty() {
            statement.extend_from_slice(b";\n");
            out.append(&mut statement);
        }
        Ok(())
    }
}

/// Whether `line` changes only the session, or the client's mode.
fn is_setting(line: &[u8]) -> bool {
    let is_versioned = line.starts_with(b"/*!") || line.starts_with(b"/*M!");
    let word = line.split(|byte| *byte == b' ').nth(usize::from(is_versioned));
    line.ends_with(b";\n") && word == Some(b"SET") || line.starts_with(b"/*M!999999")
}

/// The sequence and its next value, if the latest piece of `script` sets one.
pub(crate) fn sequence_value<R: BufRead>(script: &DumpReader<R>) -> Option<(String, i128)> {
    let (name, rest) = script.name_after("DO SETVAL(").or_else(|| script.name_after("SELECT SETVAL("))?;
    Some((name, String::from_utf8_lossy(rest).split(',').nth(1)?.trim().parse().ok()?))
}

/// Writes statements that put the value of `text` into variables, counted in `part_count`, and returns the
/// expression that joins them. The server's limit then applies to the value, not to its longer literal.
fn write_as_variables(
    out: &mut Vec<u8>,
    (table, column): (&TableDefinition, &ColumnDefinition),
    text: &[u8],
    part_count: &mut usize,
) -> String {
    let bytes = parse_literal(text).unwrap_or_default();
    let is_text = text.starts_with(b"'") && column.kind != ColumnKind::Bytes;
    let is_converted = is_text && column.kind == ColumnKind::Text && !column.character_set.is_empty();
    let charset = if is_converted { column.character_set.as_str() } else { "utf8mb4" };
    let (mut rest, mut names) = (&bytes[..], Vec::new());
    while !rest.is_empty() {
        let mut len = rest.len().min(PART_BYTES);
        // Split text only at character boundaries.
        while is_text && rest.get(len).is_some_and(|byte| byte & 0xc0 == 0x80) {
            len += 1;
        }
        let name = format!("@lifeboat{part_count}");
        out.extend(format!("SET {name} = {}", if is_text { "CONVERT(_utf8mb4 " } else { "" }).bytes());
        push_hex(out, &rest[..len]);
        out.extend(if is_text { format!(" USING {charset});\n") } else { ";\n".to_owned() }.bytes());
        names.push(name);
        (rest, *part_count) = (&rest[len..], *part_count + 1);
    }
    // Beyond its limit, the server makes the value NULL with no more than a warning.
    let size = names.iter().map(|name| format!("LENGTH({name})")).collect::<Vec<_>>().join(" + ");
    let error_message = literal(&format!(
        "ERROR: a value of {}.{} is larger than the server allows: raise its max_allowed_packet above {}",
        table.name,
        column.name,
        bytes.len()
    ));
    out.extend(format!("SELECT {error_message} FROM DUAL WHERE {size} > @@max_allowed_packet;\n").bytes());
    format!("CONCAT({})", names.join(","))
}
