//! Reads the SQL of a dump piece by piece, and reads and writes the values in its rows.
//!
//! The dump program writes a line feed in a value as `\n`, so a line never begins or ends inside a value.
//! One statement is held in memory: about a megabyte, or a single larger row, as in the server's own client.

use std::borrow::Cow;
use std::io::{self, BufRead};

use memchr::{memchr, memchr2};

use crate::mysql::table::{ColumnDefinition, TableDefinition, mask_quoted, parse_identifier};

/// The line in a dump's head which says that its values are the stored bytes, not converted to UTF-8.
pub(crate) const EXACT_MARKER: &str = "-- Lifeboat wrote the rows of this dump as they are stored.\n";
/// The prefix of the statement that starts loading a table's history.
pub(crate) const HISTORY_PREFIX: &str = "/*M!101100 SET @old_system_versioning_insert_history=";
const HEX_DIGITS: &[u8; 16] = b"0123456789ABCDEF";

pub(crate) enum DumpItem {
    Table(TableDefinition),
    Insert,
    /// Any other line, or a routine with the lines around it.
    Line,
}

pub(crate) struct DumpReader<R> {
    input: R,
    /// The text of the latest piece.
    pub text: Vec<u8>,
}

impl<R: BufRead> DumpReader<R> {
    pub(crate) fn new(input: R) -> Self {
        Self { input, text: Vec::new() }
    }

    pub(crate) fn advance(&mut self) -> io::Result<Option<DumpItem>> {
        self.text.clear();
        if self.input.read_until(b'\n', &mut self.text)? == 0 {
            return Ok(None);
        }
        if self.text == b"DELIMITER ;;\n" {
            complete_statement(&mut self.input, &mut self.text, |text| text.ends_with(b"\nDELIMITER ;\n"))?;
        }
        if self.text.starts_with(b"INSERT ") || self.text.starts_with(b"REPLACE ") {
            complete_statement(&mut self.input, &mut self.text, |_| true)?;
            return Ok(Some(DumpItem::Insert));
        }
        Ok(Some(
            read_table_definition(&mut self.input, &mut self.text)?.map_or(DumpItem::Line, DumpItem::Table),
        ))
    }

    /// The name that follows `prefix` in the latest piece, and the rest, if the piece begins with `prefix`.
    pub(crate) fn name_after(&self, prefix: &str) -> Option<(String, &[u8])> {
        let rest = self.text.strip_prefix(prefix.as_bytes())?;
        parse_identifier(rest).map(|(name, len)| (name, &rest[len..]))
    }
}

/// If the line in `text` begins the definition of a table, adds the rest of it, and returns the table.
pub(crate) fn read_table_definition(
    input: &mut impl BufRead,
    text: &mut Vec<u8>,
) -> io::Result<Option<TableDefinition>> {
    if !text.starts_with(b"CREATE TABLE ") {
        return Ok(None);
    }
    complete_statement(input, text, |text| mask_quoted(text).ends_with(";\n"))?;
    TableDefinition::parse(text).map(Some).ok_or_else(|| parse_error(text))
}

/// Adds lines to `text` up to the one that ends its statement.
fn complete_statement(
    input: &mut impl BufRead,
    text: &mut Vec<u8>,
    is_complete: impl Fn(&[u8]) -> bool,
) -> io::Result<()> {
    while !(text.ends_with(b";\n") && is_complete(text)) {
        if input.read_until(b'\n', text)? == 0 {
            return Err(io::Error::other("the dump ends in the middle of a statement, so it is incomplete"));
        }
    }
    Ok(())
}

pub(crate) fn parse_error(text: &[u8]) -> io::Error {
    let start = String::from_utf8_lossy(&text[..text.len().min(80)]);
    io::Error::other(format!("cannot parse this statement in the dump: {start:?}"))
}

/// An `INSERT` statement, whose rows are read one after the other.
pub(crate) struct InsertStatement<'a> {
    /// The statement up to and including `VALUES`.
    pub head: &'a [u8],
    /// `None` if the statement gives all columns without naming them.
    column_names: Option<Vec<String>>,
    rest: &'a [u8],
}

impl<'a> InsertStatement<'a> {
    pub(crate) fn parse(text: &'a [u8]) -> io::Result<Self> {
        let parse = || {
            let mut at = text.iter().position(|byte| *byte == b'`')?;
            let (_, len) = parse_identifier(&text[at..])?;
            at += len;
            let mut names = None;
            if text[at..].starts_with(b" (") {
                at += 2;
                let names: &mut Vec<String> = names.insert(Vec::new());
                while *text.get(at)? != b')' {
                    let (name, len) = parse_identifier(&text[at..])?;
                    names.push(name);
                    at += len + text[at + len..].iter().take_while(|byte| b", ".contains(byte)).count();
                }
                at += 1;
            }
            let rest = text[at..].strip_prefix(b" VALUES")?;
            Some(Self { head: &text[..text.len() - rest.len()], column_names: names, rest })
        };
        parse().ok_or_else(|| parse_error(text))
    }

    /// The columns of `table` that the values of a row belong to.
    pub(crate) fn columns(&self, table: &TableDefinition) -> Vec<ColumnDefinition> {
        let find = |name: &String| {
            let defined = table.columns.iter().find(|column| column.name == *name);
            defined.cloned().unwrap_or_else(|| ColumnDefinition::implicit(name))
        };
        self.column_names
            .as_ref()
            .map_or_else(|| table.columns.clone(), |names| names.iter().map(find).collect())
    }

    /// Puts the literals of the next row into `row`. Returns false after the last row.
    pub(crate) fn next_row(&mut self, row: &mut Vec<&'a [u8]>) -> io::Result<bool> {
        row.clear();
        let text = self.rest;
        let Some(open) = text.iter().position(|byte| *byte == b'(') else { return Ok(false) };
        let (mut start, mut at, mut is_quoted) = (open + 1, open + 1, false);
        while at < text.len() {
            if is_quoted {
                at += memchr2(b'\\', b'\'', &text[at..]).ok_or_else(|| parse_error(self.head))?;
            }
            match text[at] {
                b'\\' => at += 1,
                b'\'' => is_quoted = !is_quoted,
                b',' | b')' if !is_quoted => {
                    if at > start {
                        row.push(&text[start..at]);
                    }
                    start = at + 1;
                    if text[at] == b')' {
                        self.rest = &text[start..];
                        return Ok(true);
                    }
                }
                _ => {}
            }
            at += 1;
        }
        Err(parse_error(self.head))
    }
}

/// The bytes that `literal` stands for; `None` for NULL.
pub(crate) fn parse_literal(literal: &[u8]) -> Option<Cow<'_, [u8]>> {
    if let Some(digits) = literal.strip_prefix(b"0x") {
        let nibble = |digit: u8| (digit & 15) + 9 * (digit >> 6);
        return Some(
            digits.as_chunks().0.iter().map(|&[high, low]| nibble(high) << 4 | nibble(low)).collect(),
        );
    }
    let string = literal.strip_prefix(b"_binary ").unwrap_or(literal);
    match string.strip_prefix(b"'").and_then(|rest| rest.strip_suffix(b"'")) {
        Some(escaped) => Some(unescape(escaped)),
        None => (literal != b"NULL").then_some(Cow::Borrowed(literal)),
    }
}

/// Undoes the escaping in a string of a dump, or in a value that the client prints.
pub(crate) fn unescape(text: &[u8]) -> Cow<'_, [u8]> {
    if memchr(b'\\', text).is_none() {
        return Cow::Borrowed(text);
    }
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len()), text.iter());
    while let Some(&byte) = rest.next() {
        bytes.push(match if byte == b'\\' { rest.next() } else { None } {
            Some(b'0') => 0,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'Z') => 0x1a,
            Some(&other) => other,
            None => byte,
        });
    }
    Cow::Owned(bytes)
}

/// Writes `bytes` as a string literal, as the dump program does.
pub(crate) fn push_string(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'\'');
    for &byte in bytes {
        match byte {
            0 => out.extend_from_slice(b"\\0"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            0x1a => out.extend_from_slice(b"\\Z"),
            b'\\' | b'\'' | b'"' => out.extend_from_slice(&[b'\\', byte]),
            _ => out.push(byte),
        }
    }
    out.push(b'\'');
}

/// Writes `bytes` as a literal that the server stores without converting it.
pub(crate) fn push_hex(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(if bytes.is_empty() { b"''" } else { b"0x" });
    for byte in bytes {
        out.push(HEX_DIGITS[usize::from(byte >> 4)]);
        out.push(HEX_DIGITS[usize::from(byte & 15)]);
    }
}

/// Corrects a harmful line in the dump program's output; `None` for any other line. Dumps are stored
/// with these corrections, and older ones get them when they are loaded.
pub(crate) fn correct_line(line: &[u8]) -> Option<Vec<u8>> {
    const MODE: &[u8] = b"/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO";
    // The server's replicas would get the statement that moves the tables into place, but not the tables.
    if line.starts_with(b"SET @@SESSION.SQL_LOG_BIN") {
        return Some(Vec::new());
    }
    // A date such as the 31st of April would become zero.
    let rest = line.strip_prefix(MODE).filter(|rest| rest.starts_with(b"'"))?;
    Some([MODE, b",ALLOW_INVALID_DATES", rest].concat())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn rows_are_read_as_they_were_written(
            values in prop::collection::vec(
                prop::collection::vec(prop::sample::select(&b"a0x'\"\\\0\n\r\x1a\xff(),;`"[..]), 0..9),
                1..5,
            ),
        ) {
            let mut text = b"INSERT INTO `a(` (`)`, row_end) VALUES\n".to_vec();
            for bytes in &values {
                text.push(b'(');
                push_string(&mut text, bytes);
                text.push(b',');
                push_hex(&mut text, bytes);
                text.extend(b"),\n");
            }
            text.extend(b"(NULL,-1);\nUNLOCK TABLES;\n");
            let mut script = DumpReader::new(&text[..]);
            assert!(matches!(script.advance().unwrap(), Some(DumpItem::Insert)));
            let (mut insert, mut row) = (InsertStatement::parse(&script.text).unwrap(), Vec::new());
            for bytes in &values {
                assert!(insert.next_row(&mut row).unwrap());
                let read: Vec<_> = row.iter().map(|literal| parse_literal(literal).unwrap().to_vec()).collect();
                assert_eq!(read, [bytes.clone(), bytes.clone()]);
            }
            assert!(insert.next_row(&mut row).unwrap() && parse_literal(row[0]).is_none());
            assert!(!insert.next_row(&mut row).unwrap());
        }
    }
}
