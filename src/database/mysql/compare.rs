//! Compares the tables in a server with their dump, value by value.
//!
//! The checksums of the dump are taken from its own text, so dumps of every release can be compared. Which
//! columns are read from the server, and how, also follows from that text. Generated columns are left out,
//! because the server computes them anew.
//!
//! The client gets its requests in batches and then the end of its input, so it may be a wrapper that buffers.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use crate::database::mysql::literal;
use crate::database::mysql::script::{EXACT, HISTORY, Insert, Piece, Script, value};
use crate::database::mysql::session::{Session, selection};
use crate::database::mysql::table::{Column, Kind, Table, quoted};
use crate::database::mysql::tables::sequence_value;
use crate::sys::dialogue::Dialogue;
use crate::system::action::contents::{Comparison, Contents, Sum};
use crate::system::action::task::{Cause, DIFFERS};
use crate::system::action::through::Scope;

/// The marker table. It exists once all of a dump has been read, and its comment has the errors of the load.
pub const LOADED: &str = "lifeboat_loaded";
/// The marker's comment if the load had no errors, but its result differs from the dump.
const REJECTED: &str = "rejected";

/// The requests for one client. With their end marks, they fit into a pipe.
const BATCH_BYTES: usize = 32 << 10;

/// Starts a client.
pub type Connect<'a> = &'a dyn Fn() -> io::Result<Dialogue>;

/// The differences, if there are any, with the gravest cause.
pub type Verdict = Result<(), (Cause, String)>;

/// Compares `dump` with the temporary database `staged`, or with the final one if the tables have been moved
/// there. A server that `is_rehearsal` need not have the engines that reach out to other servers.
pub fn compare(
    dump: impl BufRead,
    connect: Connect<'_>,
    (scope, staged): (&Scope, &str),
    is_rehearsal: bool,
) -> io::Result<Verdict> {
    let mut there = tables(connect, staged)?;
    let errors = there.remove(LOADED).map(|marker| marker.comment);
    let database = if errors.is_some() { staged } else { scope.to.as_str() };
    if errors.is_none() {
        there = tables(connect, database)?;
    }
    let mut reading = Reading {
        folds_case: ask(connect, "SELECT @@lower_case_table_names")?.concat().concat() != "0",
        connect,
        zone: "",
        requests: Vec::new(),
        database: quoted(database),
        there,
        is_exact: false,
        is_rehearsal,
        dumped: Contents::default(),
        loaded: Contents::default(),
        remarks: Vec::new(),
    };
    reading.read(Script::new(dump), scope)?;
    let Reading { there, dumped, loaded, mut remarks, .. } = reading;
    let others = there.keys().filter(|_| scope.is_whole());
    remarks.extend(others.map(|name| format!("table {name}: it is not in the dump")));
    let mut comparison = Comparison::new(dumped, &Contents::default());
    comparison.offer(&loaded);
    let flaws = errors.as_deref().filter(|errors| !errors.is_empty() && *errors != REJECTED);
    let (cause, first) = match comparison.finish() {
        Err((cause, differences)) => (cause, Some(differences)),
        Ok(()) if !remarks.is_empty() => (Cause::Differs, Some(DIFFERS.to_owned())),
        Ok(()) if flaws.is_some() => (Cause::Flawed, None),
        Ok(()) => return Ok(Ok(())),
    };
    if errors.as_deref() == Some("") {
        ask(connect, &format!("ALTER TABLE {}.{LOADED} COMMENT '{REJECTED}'", quoted(staged)))?;
    }
    let flaws = flaws.map(|errors| format!("the load reported:\n{errors}"));
    let kept = errors.is_some().then(|| format!("the tables were loaded into the database {staged}"));
    let lines: Vec<String> = first.into_iter().chain(remarks).chain(flaws).chain(kept).collect();
    Ok(Err((cause, lines.join("\n"))))
}

/// A table in the server.
struct Found {
    engine: String,
    comment: String,
}

fn ask(connect: Connect<'_>, statements: &str) -> io::Result<Vec<Vec<String>>> {
    Session::batch(connect()?, [statements])?.answer()
}

fn tables(connect: Connect<'_>, database: &str) -> io::Result<BTreeMap<String, Found>> {
    let query = format!(
        "SELECT table_name, engine, table_comment FROM information_schema.tables \
         WHERE table_schema = {} AND table_type <> 'VIEW'",
        literal(database)
    );
    let rows = ask(connect, &query)?.into_iter().filter_map(|row| <[String; 3]>::try_from(row).ok());
    Ok(rows.map(|[name, engine, comment]| (name, Found { engine, comment })).collect())
}

/// A table in the dump.
struct Dumped {
    table: Table,
    /// The columns that are compared.
    columns: Vec<Column>,
    has_history: bool,
    sum: Summing,
}

impl Dumped {
    fn add(&mut self, statement: &[u8]) -> io::Result<()> {
        let mut insert = Insert::parse(statement)?;
        let (all, mut row) = (insert.columns(&self.table), Vec::new());
        while insert.next_row(&mut row)? {
            for (column, literal) in all.iter().zip(&row).filter(|(column, _)| !column.is_computed) {
                self.sum.value(column.kind, value(literal).as_deref());
            }
            self.sum.end_row();
        }
        self.columns = all.into_iter().filter(|column| !column.is_computed).collect();
        Ok(())
    }
}

/// A question to the server about one table or sequence.
struct Request {
    name: String,
    text: String,
    /// `None` for a sequence.
    columns: Option<Vec<Column>>,
}

/// The checksums of both sides, as far as the dump has been read.
struct Reading<'a> {
    connect: Connect<'a>,
    /// The statement that sets the dump's time zone, if it has one.
    zone: &'static str,
    /// Those that have not been sent yet.
    requests: Vec<Request>,
    /// Quoted.
    database: String,
    /// The tables that have not been compared yet.
    there: BTreeMap<String, Found>,
    folds_case: bool,
    is_exact: bool,
    is_rehearsal: bool,
    dumped: Contents,
    loaded: Contents,
    /// Differences other than in contents.
    remarks: Vec<String>,
}

impl Reading<'_> {
    fn read(&mut self, mut script: Script<impl BufRead>, scope: &Scope) -> io::Result<()> {
        let mut open: Option<Dumped> = None;
        while let Some(piece) = script.advance()? {
            match (piece, &mut open) {
                (Piece::Table(table), open) => {
                    open.take().map_or(Ok(()), |dumped| self.table(&dumped))?;
                    let dumped =
                        Dumped { table, columns: Vec::new(), has_history: false, sum: Summing::default() };
                    *open = scope.has(&dumped.table.name).then_some(dumped);
                }
                (Piece::Insert, Some(dumped)) => dumped.add(&script.text)?,
                (Piece::Insert, None) => {}
                (Piece::Line, Some(dumped)) if script.text.starts_with(HISTORY.as_bytes()) => {
                    dumped.has_history = true;
                }
                (Piece::Line, _) if script.text == EXACT.as_bytes() => self.is_exact = true,
                (Piece::Line, _) if script.text.starts_with(b"/*!40103 SET TIME_ZONE='+00:00'") => {
                    self.zone = "SET time_zone = '+00:00'; ";
                }
                (Piece::Line, _) => {
                    if let Some((name, next)) = sequence_value(&script).filter(|(name, _)| scope.has(name)) {
                        self.sequence(name, next)?;
                    }
                }
            }
        }
        open.map_or(Ok(()), |dumped| self.table(&dumped))?;
        self.settle()
    }

    fn request(&mut self, request: Request) -> io::Result<()> {
        if self.requests.iter().chain([&request]).map(|one| one.text.len()).sum::<usize>() > BATCH_BYTES {
            self.settle()?;
        }
        self.requests.push(request);
        Ok(())
    }

    /// Sends the waiting requests, and reads their answers.
    fn settle(&mut self) -> io::Result<()> {
        let requests = std::mem::take(&mut self.requests);
        let mut session = Session::batch((self.connect)()?, requests.iter().map(|one| one.text.as_str()))?;
        for Request { name, columns, .. } in requests {
            let Some(columns) = columns else {
                self.loaded.sequences.insert(name, session.answer()?.concat().concat());
                continue;
            };
            let mut sum = Summing::default();
            while let Some(row) = session.next_row(columns.len())? {
                columns.iter().zip(&row).for_each(|(column, it)| sum.value(column.kind, it.as_deref()));
                sum.end_row();
            }
            self.loaded.tables.insert(name, sum.total);
        }
        Ok(())
    }

    /// Takes `name` from the tables that are there.
    fn find(&mut self, name: &str) -> Option<Found> {
        let folded = self.folds_case.then(|| name.to_lowercase());
        self.there.remove(name).or_else(|| self.there.remove(&folded?))
    }

    fn sequence(&mut self, name: String, next: i128) -> io::Result<()> {
        if self.find(&name).is_some() {
            let text = format!("SELECT next_not_cached_value FROM {}.{}", self.database, quoted(&name));
            self.request(Request { name: name.clone(), text, columns: None })?;
        }
        self.dumped.sequences.insert(name, next.to_string());
        Ok(())
    }

    fn table(&mut self, dumped: &Dumped) -> io::Result<()> {
        let Table { name, engine, .. } = &dumped.table;
        self.dumped.tables.insert(name.clone(), dumped.sum.total);
        let Some(found) = self.find(name) else { return Ok(()) };
        let is_indirect = dumped.table.is_indirect();
        let is_same = engine.is_empty() || engine.eq_ignore_ascii_case(&found.engine);
        if !(is_same || is_indirect && self.is_rehearsal) {
            let found = found.engine;
            self.remarks
                .push(format!("table {name}: the server does not provide {engine}, and uses {found}"));
        }
        if is_indirect {
            self.loaded.tables.insert(name.clone(), dumped.sum.total);
            return Ok(());
        }
        let all = if dumped.has_history { " FOR SYSTEM_TIME ALL" } else { "" };
        let from = format!("{}.{}{all}", self.database, quoted(name));
        let text = format!("{}{}", self.zone, selection(&dumped.columns, &from, self.is_exact));
        self.request(Request { name: name.clone(), text, columns: Some(dumped.columns.clone()) })
    }
}

/// A checksum that is given its rows value by value.
#[derive(Default)]
struct Summing {
    total: Sum,
    /// The values of the current row so far.
    row: Vec<u8>,
}

impl Summing {
    fn value(&mut self, kind: Kind, value: Option<&[u8]>) {
        let Some(bytes) = value else { return self.row.push(0) };
        let start = self.row.len();
        let real = matches!(kind, Kind::Float | Kind::Double).then(|| number(bytes)).flatten();
        match (kind, real) {
            // Servers differ in when they print an exponent, and in whether they keep the sign of zero.
            (_, Some(real)) => self.row.extend_from_slice(&(real + 0.0).to_le_bytes()),
            (Kind::Json, _) => push_json(&mut self.row, bytes),
            _ => self.row.extend_from_slice(bytes),
        }
        self.row.extend_from_slice(&((self.row.len() - start) as u64).to_le_bytes());
        self.row.push(1);
    }

    fn end_row(&mut self) {
        self.total.add(&self.row);
        self.row.clear();
    }
}

fn number(text: &[u8]) -> Option<f64> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// Appends a JSON document with its fractions in single precision. MySQL reads every fraction in JSON as a
/// double, not always the nearest one, so `2.50` comes back as `2.5` and the last digits may change.
fn push_json(out: &mut Vec<u8>, json: &[u8]) {
    /// More digits than a whole number is sure to keep.
    const LONG: usize = 20;
    let (mut at, mut is_quoted) = (0, false);
    while let Some(&byte) = json.get(at) {
        is_quoted ^= byte == b'"';
        let is_number = !is_quoted && (byte.is_ascii_digit() || byte == b'-');
        let len = match byte {
            b'\\' => 2.min(json.len() - at),
            _ if is_number => json[at..].iter().take_while(|it| b"0123456789+-.eE".contains(it)).count(),
            _ => 1,
        };
        let text = &json[at..at + len];
        let is_fraction = is_number && (len >= LONG || text.iter().any(|it| b".eE".contains(it)));
        match is_fraction.then(|| number(text)).flatten() {
            Some(fraction) => out.extend_from_slice(&(fraction as f32 + 0.0).to_le_bytes()),
            None => out.extend_from_slice(text),
        }
        at += len;
    }
}
