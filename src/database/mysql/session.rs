//! One connection to a server through its client, for reading rows exactly.
//!
//! The client stops at the first error, which then is the error of the next read. The end of a result is
//! marked by a further query, so a truncated result never looks complete.

use std::borrow::Cow;
use std::io::{self, BufRead as _, BufReader};

use engine::sys::child_session::ChildSession;
use memchr::memchr_iter;

use crate::mysql::script::unescape;
use crate::mysql::table::{ColumnDefinition, ColumnKind, quoted};

/// The options that a client needs for a session, after those for printing plain rows.
pub(crate) const OPTIONS: [&str; 6] =
    ["--quick", "--unbuffered", "--skip-raw", "--skip-force", "--skip-reconnect", "--max-allowed-packet=1G"];
/// Overrides the server's settings that would change or limit what is read.
const SETTINGS: &str = "SET SESSION sql_mode = '', sql_select_limit = 18446744073709551615, \
    sql_big_selects = 1, net_write_timeout = 86400, wait_timeout = 86400 \
    /*M!100102 , max_statement_time = 0 */ /*!50708 , max_execution_time = 0 */";
const END_MARKER: &str = "--lifeboat-end--";

/// The values of a row; `None` for NULL.
pub(crate) type MysqlRow<'a> = Vec<Option<Cow<'a, [u8]>>>;

/// The request for `columns` of the table `from`. Values are as they are stored if `is_exact`, and otherwise
/// as the dump program gets them.
pub(crate) fn select_statement(columns: &[ColumnDefinition], from: &str, is_exact: bool) -> String {
    let expression = |column: &ColumnDefinition| match (column.kind, quoted(&column.name)) {
        (ColumnKind::Float, name) if is_exact => format!(", {name} * 1e0"),
        (ColumnKind::Choice, name) if is_exact && !column.is_utf8() => format!(", CAST({name} AS UNSIGNED)"),
        (_, name) => format!(", {name}"),
    };
    // The client prints NULL and 'NULL' alike, so a first field says which values are NULL.
    let nulls: String = columns.iter().map(|it| format!(", ISNULL({})", quoted(&it.name))).collect();
    let values: String = columns.iter().map(expression).collect();
    let result_charset = if is_exact { "binary" } else { "utf8mb4" };
    format!("SET character_set_results = {result_charset}; SELECT CONCAT('r'{nulls}){values} FROM {from}")
}

pub(crate) struct MysqlSession {
    client: BufReader<ChildSession>,
    line: Vec<u8>,
}

impl MysqlSession {
    pub(crate) fn open(client: ChildSession) -> io::Result<Self> {
        let mut session = Self::new(client);
        session.query(SETTINGS)?;
        Ok(session)
    }

    /// Gives the client all its input at once; the results of `requests` are then read one after the other.
    /// All but the last request must fit into a pipe together.
    pub(crate) fn batch<'r>(
        client: ChildSession,
        requests: impl IntoIterator<Item = &'r str>,
    ) -> io::Result<Self> {
        let mut session = Self::new(client);
        session.send(SETTINGS)?;
        requests.into_iter().try_for_each(|request| session.send(request))?;
        session.client.get_mut().close_stdin();
        session.read_result()?;
        Ok(session)
    }

    fn new(client: ChildSession) -> Self {
        Self { client: BufReader::with_capacity(64 << 10, client), line: Vec::new() }
    }

    /// Runs `statements`, and returns the rows that they print.
    pub(crate) fn query(&mut self, statements: &str) -> io::Result<Vec<Vec<String>>> {
        self.send(statements)?;
        self.read_result()
    }

    /// The rows of the next result.
    pub(crate) fn read_result(&mut self) -> io::Result<Vec<Vec<String>>> {
        let mut rows = Vec::new();
        while self.next_line()? {
            let text = |field: &[u8]| String::from_utf8_lossy(&unescape(field)).into_owned();
            rows.push(self.line.split(|byte| *byte == b'\t').map(text).collect());
        }
        Ok(rows)
    }

    /// The next row of the result of a [`select_statement`] of `column_count` columns; `None` after the last.
    pub(crate) fn next_row(&mut self, column_count: usize) -> io::Result<Option<MysqlRow<'_>>> {
        if !self.next_line()? {
            return Ok(None);
        }
        let (line, mut start) = (&self.line, 0);
        let mut fields = memchr_iter(b'\t', line)
            .chain([line.len()])
            .map(|end| &line[std::mem::replace(&mut start, end + 1)..end]);
        let nulls = fields.next().and_then(|first| first.strip_prefix(b"r")).unwrap_or(b"?");
        let row: MysqlRow<'_> =
            fields.zip(nulls).map(|(field, is_null)| (*is_null == b'0').then(|| unescape(field))).collect();
        if nulls.len() != column_count || row.len() != column_count || nulls == b"?" {
            return Err(io::Error::other("the client does not print plain rows: check its option files"));
        }
        Ok(Some(row))
    }

    pub(crate) fn send(&mut self, statements: &str) -> io::Result<()> {
        self.client.get_mut().send(&format!("{statements}; SELECT '{END_MARKER}';\n"))
    }

    /// Reads a line of the result, without its line feed. Returns false at the end of the result.
    fn next_line(&mut self) -> io::Result<bool> {
        self.line.clear();
        self.client.read_until(b'\n', &mut self.line)?;
        if self.line.pop() != Some(b'\n') {
            return Err(io::Error::other("the client exited early"));
        }
        Ok(self.line != END_MARKER.as_bytes())
    }
}
