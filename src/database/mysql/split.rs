//! Splits a multi-database dump into one SQL script per database, and counts the rows.
//!
//! Only a single run of the dump program sees all databases at the same moment, and it writes them to one
//! stream. After splitting, each script can be loaded on its own and under another name, because it never
//! names its database. Row counts come from the dump itself, because a separate query would see a later
//! state.
//!
//! Rows may contain anything, but the program writes line feeds in them as `\n`, so a line that begins with
//! `USE` is always a statement.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead as _, BufReader, Read};

use crate::mysql::script::{HISTORY_PREFIX, correct_line, read_table_definition};
use crate::mysql::table::{TableDefinition, parse_identifier, quoted};
use crate::mysql::unsaved::UnsavedRows;

/// Maximum bytes of a line held in memory. A single row can be a gigabyte long.
const PIECE_MAX_BYTES: u64 = 1 << 20;
/// Maximum size of the text before the first database: settings, and perhaps the log position.
const PREAMBLE_MAX_BYTES: usize = 1 << 20;
/// Bytes kept from the end of the dump, where MariaDB writes its log position.
const TAIL_BYTES: usize = 64 << 10;

/// Metadata about one database, gathered from the dump.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct DumpMetadata {
    /// The number of rows of each table.
    pub rows: BTreeMap<String, u64>,
    /// System-versioned tables, whose counts include historical rows.
    pub with_history: BTreeSet<String>,
    /// The system-versioned tables whose history is not in the dump.
    pub missing_history: BTreeSet<String>,
    /// Tables whose rows are stored elsewhere.
    pub indirect: BTreeSet<String>,
    /// Statements that set sequence-based column defaults. Such a default names its database, so it is only
    /// set once the table has been moved into place.
    pub defaults: String,
    pub unsaved: UnsavedRows,
}

/// A dump, read database by database.
pub struct DumpSplitter<R: Read> {
    input: BufReader<R>,
    /// The settings at the start of the dump, which every database's script needs.
    pub preamble: Vec<u8>,
    pub tail: Vec<u8>,
    pub metadata: DumpMetadata,
    next_name: Option<String>,
    seen_databases: Vec<String>,
    piece: Vec<u8>,
    offset: usize,
    is_line_start: bool,
    /// The table that is being created or filled.
    table: String,
    row_counter: Option<RowCounter>,
}

/// The state within an INSERT statement.
#[derive(Default)]
struct RowCounter {
    quote: Option<u8>,
    is_escaped: bool,
    /// True until the end of the list of columns, if there is one.
    in_columns: bool,
    rows: u64,
}

impl RowCounter {
    /// Counts the rows that begin in `piece`. Returns the total once the statement ends.
    fn read(&mut self, piece: &[u8]) -> Option<u64> {
        for &byte in piece {
            match (self.quote, byte) {
                _ if self.is_escaped => self.is_escaped = false,
                (Some(b'\''), b'\\') => self.is_escaped = true,
                (Some(quote), _) if quote == byte => self.quote = None,
                (Some(_), _) => {}
                (None, b'\'' | b'`') => self.quote = Some(byte),
                (None, b'(') if self.in_columns => {}
                (None, b'(') => self.rows += 1,
                (None, b')') => self.in_columns = false,
                (None, b';') => return Some(self.rows),
                _ => {}
            }
        }
        None
    }
}

impl<R: Read> DumpSplitter<R> {
    pub fn new(input: R) -> io::Result<Self> {
        let mut split = Self {
            input: BufReader::with_capacity(256 << 10, input),
            preamble: Vec::new(),
            tail: Vec::new(),
            metadata: DumpMetadata::default(),
            next_name: None,
            seen_databases: Vec::new(),
            piece: Vec::new(),
            offset: 0,
            is_line_start: true,
            table: String::new(),
            row_counter: None,
        };
        while split.next_name.is_none() && split.advance()? {
            split.preamble.append(&mut split.piece);
            if split.preamble.len() > PREAMBLE_MAX_BYTES {
                return Err(io::Error::other("the dump does not begin with a database"));
            }
        }
        Ok(split)
    }

    /// Advances to the next database and returns its name; `None` at the end of a complete dump.
    pub fn next_database(&mut self) -> io::Result<Option<String>> {
        self.metadata = DumpMetadata::default();
        let Some(name) = self.next_name.take() else { return self.expect_end() };
        // Drop the `USE` line, which would redirect the load to the original database.
        self.piece.clear();
        self.offset = 0;
        if !self.seen_databases.contains(&name) {
            self.seen_databases.push(name.clone());
            return Ok(Some(name));
        }
        // A repeated name starts the views section. Known views were excluded, so any view here is new.
        while self.advance()? || self.next_name.take().is_some() {
            if self.piece.starts_with(b"/*!50001 CREATE") || self.piece.starts_with(b"CREATE") {
                return Err(io::Error::other("a view was created during the dump, and is missing from it"));
            }
        }
        self.expect_end()
    }

    fn expect_end(&self) -> io::Result<Option<String>> {
        if String::from_utf8_lossy(&self.tail).contains("-- Dump completed") {
            return Ok(None);
        }
        Err(io::Error::other("the dump has no end marker, so it is incomplete"))
    }

    /// Reads the next piece of text. Returns false when the next database begins or the input ends.
    fn advance(&mut self) -> io::Result<bool> {
        self.piece.clear();
        self.offset = 0;
        let len = self.input.by_ref().take(PIECE_MAX_BYTES).read_until(b'\n', &mut self.piece)?;
        self.tail.extend_from_slice(&self.piece);
        if self.tail.len() > 2 * TAIL_BYTES {
            self.tail.drain(..self.tail.len() - TAIL_BYTES);
        }
        let is_line_start = std::mem::replace(&mut self.is_line_start, self.piece.ends_with(b"\n"));
        if self.row_counter.is_some() {
            let piece = std::mem::take(&mut self.piece);
            self.count_rows(&piece);
            self.piece = piece;
        } else if is_line_start {
            self.inspect_statement()?;
        }
        Ok(len > 0 && self.next_name.is_none())
    }

    /// Examines a line that begins a statement.
    fn inspect_statement(&mut self) -> io::Result<()> {
        let mut piece = std::mem::take(&mut self.piece);
        let first_name = |text: &[u8]| {
            let at = text.iter().position(|byte| *byte == b'`')?;
            parse_identifier(&text[at..]).map(|(name, len)| (name, at + len))
        };
        self.metadata.unsaved.inspect(&piece);
        if let Some(table) = read_table_definition(&mut self.input, &mut piece)? {
            self.record_table(table, &mut piece);
        } else if piece.starts_with(b"USE `") {
            let unreadable = || io::Error::other("the dump has a USE line without a database name");
            self.next_name = Some(first_name(&piece).ok_or_else(unreadable)?.0);
        } else if piece.starts_with(b"-- Current Database:") {
            piece = b"--\n".to_vec();
        } else if let Some((table, end)) = piece.starts_with(b"INSERT").then(|| first_name(&piece)).flatten()
        {
            self.table = table;
            self.row_counter =
                Some(RowCounter { in_columns: piece[end..].starts_with(b" ("), ..RowCounter::default() });
            self.count_rows(&piece);
        } else if piece.starts_with(HISTORY_PREFIX.as_bytes()) {
            self.metadata.missing_history.remove(&self.table);
        }
        self.piece = correct_line(&piece).unwrap_or(piece);
        Ok(())
    }

    /// Notes `table`, and takes the defaults that use sequences out of `text`, its definition.
    fn record_table(&mut self, table: TableDefinition, text: &mut Vec<u8>) {
        let metadata = &mut self.metadata;
        metadata.rows.entry(table.name.clone()).or_default();
        metadata.unsaved.begin_table(&table);
        metadata.indirect.extend(table.is_indirect().then(|| table.name.clone()));
        if table.is_versioned {
            metadata.with_history.insert(table.name.clone());
            metadata.missing_history.insert(table.name.clone());
        }
        for column in table.columns.iter().rev() {
            let Some(range) = column.sequence_default.clone() else { continue };
            let default: Vec<u8> = text.drain(range).collect();
            let (name, column) = (quoted(&table.name), quoted(&column.name));
            let default = String::from_utf8_lossy(&default);
            metadata.defaults += &format!("ALTER TABLE {name} ALTER {column} SET{default};\n");
        }
        self.table = table.name;
    }

    /// Counts the rows in the next piece of the current INSERT statement.
    fn count_rows(&mut self, piece: &[u8]) {
        if let Some(rows) = self.row_counter.as_mut().and_then(|insert| insert.read(piece)) {
            *self.metadata.rows.entry(self.table.clone()).or_default() += rows;
            self.row_counter = None;
        }
    }
}

impl<R: Read> Read for DumpSplitter<R> {
    /// Reads the SQL of the current database.
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while self.offset == self.piece.len() {
            if self.next_name.is_some() || !self.advance()? {
                self.piece.clear();
                self.offset = 0;
                return Ok(0);
            }
        }
        let len = buf.len().min(self.piece.len() - self.offset);
        buf[..len].copy_from_slice(&self.piece[self.offset..self.offset + len]);
        self.offset += len;
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DUMP: &str = "-- MariaDB dump\nSET NAMES utf8mb4;\n\n--\n-- Current Database: `shop`\n--\n\n\
        USE `shop`;\nCREATE TABLE `odd``one` (\n  `a` int(11) DEFAULT nextval(`shop`.`s`),\n  `b` text\n);\n\
        INSERT INTO `odd``one` VALUES\n(1,'it\\'s (1)'),\n(2,'a;\\nUSE `b`;\\\\'),\n(3,'x''(y');\n\
        INSERT INTO `odd``one` (`a`, `b`) VALUES (4,''),(5,NULL);\n\
        CREATE TABLE `none` (\n) ENGINE=InnoDB WITH SYSTEM VERSIONING;\n\
        --\n-- Current Database: `blog`\n--\n\nUSE `blog`;\nINSERT INTO `post` VALUES (0x28,1);\n\
        USE `shop`;\n\nUSE `blog`;\n-- Dump completed\n";

    fn texts(dump: &str) -> io::Result<Vec<(String, String, DumpMetadata)>> {
        let mut split = DumpSplitter::new(dump.as_bytes())?;
        let mut all = Vec::new();
        while let Some(name) = split.next_database()? {
            let mut text = String::new();
            split.read_to_string(&mut text)?;
            all.push((name, text, std::mem::take(&mut split.metadata)));
        }
        Ok(all)
    }

    #[test]
    fn each_database_has_a_text_without_its_name_and_the_number_of_its_rows() {
        let all = texts(DUMP).unwrap();
        let names: Vec<&str> = all.iter().map(|(name, ..)| name.as_str()).collect();
        assert_eq!(names, ["shop", "blog"]);
        let (_, text, contents) = &all[0];
        assert!(!text.contains("`shop`") && text.contains("  `a` int(11),\n"), "{text}");
        assert_eq!(contents.rows, BTreeMap::from([("odd`one".into(), 5), ("none".into(), 0)]));
        assert_eq!(contents.with_history, BTreeSet::from(["none".into()]));
        let default = "ALTER TABLE `odd``one` ALTER `a` SET DEFAULT nextval(`shop`.`s`);\n";
        assert_eq!(contents.defaults, default);
        assert_eq!(all[1].2.rows, BTreeMap::from([("post".into(), 1)]));
        assert!(all[1].1.starts_with("INSERT"), "{}", all[1].1);
    }

    #[test]
    fn a_use_line_without_a_name_is_not_passed_on() {
        let error = texts(&DUMP.replacen("USE `blog`", "USE `blog", 1)).unwrap_err();
        assert!(error.to_string().contains("without a database name"), "{error}");
    }

    #[test]
    fn half_a_dump_is_an_error() {
        for end in [DUMP.len() - 3, DUMP.len() - 30, DUMP.find("USE `blog`").unwrap()] {
            let error = texts(&DUMP[..end]).unwrap_err().to_string();
            assert!(error.contains("so it is incomplete"), "{error}");
        }
    }

    #[test]
    fn a_view_that_appears_during_the_dump_is_not_lost_in_silence() {
        let dump = DUMP.replace("USE `shop`;\n\nUSE", "USE `shop`;\n/*!50001 CREATE VIEW v */;\nUSE");
        assert!(texts(&dump).unwrap_err().to_string().contains("a view was created"));
    }
}
