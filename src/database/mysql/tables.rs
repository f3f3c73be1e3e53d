//! Prepares the dump of a database's tables for the client that loads it.
//!
//! This happens at the load, not at the backup, so that dumps of every release profit from it. Rows that no
//! server would accept in one statement are sent in parts, and each table gets its statistics.

use std::collections::BTreeSet;
use std::io::{self, BufRead, Read};

use crate::database::mysql::literal;
use crate::database::mysql::script::{Insert, Piece, Produced, Script, corrected, push_hex, value};
use crate::database::mysql::table::{Column, Kind, Table, blanked, identifier, quoted};
use crate::system::action::through::Scope;

/// The dump program ends a statement at about a megabyte, so a longer one has a single large row.
const STATEMENT_MAX_BYTES: usize = 2 << 20;
/// In a large row, longer literals than this are sent ahead.
const LITERAL_MAX_BYTES: usize = 8 << 10;
const PART_BYTES: usize = 256 << 10;
/// The statements that begin the section of a table or sequence.
const BEGINNINGS: [&str; 3] = ["DROP TABLE IF EXISTS ", "DROP SEQUENCE IF EXISTS ", "CREATE SEQUENCE "];

/// The SQL that loads the chosen tables of `dump` into the current database.
pub fn prepared<'a>(dump: impl BufRead + Send + 'a, scope: &'a Scope) -> impl Read + Send + 'a {
    let mut load = Load {
        script: Script::new(dump),
        scope,
        table: None,
        is_chosen: true,
        sequence: None,
        seen: BTreeSet::new(),
        analyses: String::new(),
    };
    Produced::new(move |out: &mut Vec<u8>| load.advance(out))
}

struct Load<'a, R> {
    script: Script<R>,
    scope: &'a Scope,
    /// The latest table that was defined.
    table: Option<Table>,
    /// Whether the current section is loaded.
    is_chosen: bool,
    /// The first value of the latest sequence, and its increment.
    sequence: Option<(i128, i128)>,
    seen: BTreeSet<String>,
    analyses: String,
}

impl<R: BufRead> Load<'_, R> {
    fn advance(&mut self, out: &mut Vec<u8>) -> io::Result<bool> {
        let Some(piece) = self.script.advance()? else {
            if let Some(name) = self.scope.tables.iter().find(|name| !self.seen.contains(*name)) {
                let there = Vec::from_iter(self.seen.iter().map(String::as_str)).join(", ");
                let database = &self.scope.from;
                return Err(io::Error::other(format!("{database} has no table {name:?}; it has {there}")));
            }
            out.extend_from_slice(self.analyses.as_bytes());
            return Ok(false);
        };
        let begun = match &piece {
            Piece::Table(table) => Some(table.name.clone()),
            Piece::Line => BEGINNINGS.iter().find_map(|start| Some(self.script.named(start)?.0)),
            Piece::Insert => None,
        };
        if let Some(name) = begun {
            self.is_chosen = self.scope.has(&name);
            self.seen.insert(name);
        }
        match piece {
            _ if !self.is_chosen => {}
            Piece::Table(table) => {
                out.extend(self.with_references());
                if !table.is_indirect() {
                    self.analyses += &format!("ANALYZE TABLE {};\n", quoted(&table.name));
                }
                self.table = Some(table);
            }
            Piece::Insert => self.insert(out)?,
            Piece::Line => self.line(out),
        }
        Ok(true)
    }

    fn line(&mut self, out: &mut Vec<u8>) {
        let number = |text: &[u8], after: &str| {
            let text = String::from_utf8_lossy(text);
            text.split_once(after)?.1.split(' ').next()?.parse::<i128>().ok()
        };
        if let Some((_, rest)) = self.script.named("CREATE SEQUENCE ") {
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
        out.extend_from_slice(corrected(text).as_ref().unwrap_or(text));
    }

    /// The current definition. Its foreign keys to tables that are not loaded name their final database.
    fn with_references(&self) -> Vec<u8> {
        const WORD: &str = " REFERENCES ";
        let text = &self.script.text;
        let (mut out, mut done) = (Vec::new(), 0);
        for (at, _) in blanked(text).match_indices(WORD) {
            let at = at + WORD.len();
            let Some((name, len)) = identifier(&text[at..]) else { continue };
            if !self.scope.has(&name) && text.get(at + len) != Some(&b'.') {
                out.extend_from_slice(&text[done..at]);
                out.extend_from_slice(format!("{}.", quoted(&self.scope.to)).as_bytes());
                done = at;
            }
        }
        out.extend_from_slice(&text[done..]);
        out
    }

    fn insert(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        let text = &self.script.text;
        let is_real = |column: &Column| matches!(column.kind, Kind::Float | Kind::Double);
        let is_large = text.len() > STATEMENT_MAX_BYTES;
        let needs_work = |table: &&Table| is_large || table.columns.iter().any(is_real);
        let Some(table) = self.table.as_ref().filter(needs_work) else {
            out.extend_from_slice(text);
            return Ok(());
        };
        let mut insert = Insert::parse(text)?;
        let (columns, head) = (insert.columns(table), insert.head);
        let (mut row, mut statement) = (Vec::new(), Vec::new());
        while insert.next_row(&mut row)? {
            statement.extend_from_slice(if statement.is_empty() { head } else { b"," });
            statement.push(b'(');
            let mut parts = 0;
            for (index, (&literal, column)) in row.iter().zip(&columns).enumerate() {
                if index > 0 {
                    statement.push(b',');
                }
                match literal {
                    // As a whole number it would lose its sign.
                    b"-0" => statement.extend_from_slice(b"-0e0"),
                    _ if is_large && literal.len() > LITERAL_MAX_BYTES => {
                        statement.extend(send_ahead(out, (table, column), literal, &mut parts).bytes());
                    }
                    _ => statement.extend_from_slice(literal),
                }
            }
            statement.push(b')');
            if parts > 0 || is_large && statement.len() > PART_BYTES {
                statement.extend_from_slice(b";\n");
                out.append(&mut statement);
                (0..parts).for_each(|part| out.extend(format!("SET @lifeboat{part} = NULL;\n").bytes()));
            }
        }
        if !statement.is_empty() {
            statement.extend_from_slice(b";\n");
            out.append(&mut statement);
        }
        Ok(())
    }
}

/// The sequence and its next value, if the latest piece of `script` sets one.
pub fn sequence_value<R: BufRead>(script: &Script<R>) -> Option<(String, i128)> {
    let (name, rest) = script.named("DO SETVAL(").or_else(|| script.named("SELECT SETVAL("))?;
    Some((name, String::from_utf8_lossy(rest).split(',').nth(1)?.trim().parse().ok()?))
}

/// Writes statements that put the value of `text` into variables, counted in `parts`, and returns the
/// expression that joins them. The server's limit then applies to the value, not to its longer literal.
fn send_ahead(
    out: &mut Vec<u8>,
    (table, column): (&Table, &Column),
    text: &[u8],
    parts: &mut usize,
) -> String {
    let bytes = value(text).unwrap_or_default();
    let is_text = text.starts_with(b"'") && column.kind != Kind::Bytes;
    let is_converted = is_text && column.kind == Kind::Text && !column.character_set.is_empty();
    let set = if is_converted { column.character_set.as_str() } else { "utf8mb4" };
    let (mut rest, mut names) = (&bytes[..], Vec::new());
    while !rest.is_empty() {
        let mut len = rest.len().min(PART_BYTES);
        // Text is cut between its characters.
        while is_text && rest.get(len).is_some_and(|byte| byte & 0xc0 == 0x80) {
            len += 1;
        }
        let name = format!("@lifeboat{parts}");
        out.extend(format!("SET {name} = {}", if is_text { "CONVERT(_utf8mb4 " } else { "" }).bytes());
        push_hex(out, &rest[..len]);
        out.extend(if is_text { format!(" USING {set});\n") } else { ";\n".to_owned() }.bytes());
        names.push(name);
        (rest, *parts) = (&rest[len..], *parts + 1);
    }
    // Beyond its limit, the server makes the value NULL with no more than a warning.
    let size = names.iter().map(|name| format!("LENGTH({name})")).collect::<Vec<_>>().join(" + ");
    let complaint = literal(&format!(
        "ERROR: a value of {}.{} is larger than the server allows: raise its max_allowed_packet above {}",
        table.name,
        column.name,
        bytes.len()
    ));
    out.extend(format!("SELECT {complaint} FROM DUAL WHERE {size} > @@max_allowed_packet;\n").bytes());
    format!("CONCAT({})", names.join(","))
}
