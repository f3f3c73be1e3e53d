//! Compares the tables in a server with their dump, value by value.
//!
//! The checksums of the dump are taken from its own text, so dumps of every release can be compared. Which
//! columns are read from the server, and how, also follows from that text. Generated columns are left out,
//! because the server computes them anew.
//!
//! The client gets its requests in batches and then the end of its input, so it may be a wrapper that buffers.

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::thread;

use crossbeam_channel::{Sender, unbounded};
use machine::action::contents::{Comparison, Contents, Sum};
use machine::action::task::{Cause, DIFFERS};
use machine::action::through::{Scope, Staging};

use crate::mysql::clients::Clients;
use crate::mysql::literal;
use crate::mysql::script::{EXACT, HISTORY, Insert, Piece, Script, value};
use crate::mysql::session::selection;
use crate::mysql::staging::LOADED;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::table::{Column, Kind, Table};
use crate::mysql::tables::sequence_value;
use crate::spec::is_temporary;

/// The marker's comment if the load had no errors, but its result differs from the dump.
const REJECTED: &str = "rejected";

/// The requests for one client. With their end marks, they fit into a pipe.
const BATCH_BYTES: usize = 32 << 10;

/// A table with so many statements in the dump is read over a connection of its own, while the dump is read on.
const LARGE_STATEMENTS: usize = 4;

/// The differences, if there are any, with the most serious cause.
pub type Verdict = Result<(), (Cause, String)>;

/// Compares `dump` with the loaded tables, or with the final ones if they have been moved into place.
pub fn compare(dump: impl BufRead, clients: Clients<'_>, staging: &Staging) -> io::Result<Verdict> {
    let (scope, mut there) = (&staging.scope, tables(clients, staging.database())?);
    let errors = there.remove(&staging.name_of(LOADED)).map(|marker| marker.comment);
    let in_place = Staging { staged: scope.to.clone(), is_within: false, ..staging.clone() };
    let staging = if errors.is_some() { staging } else { &in_place };
    if errors.is_none() {
        there = tables(clients, &scope.to)?;
    }
    let mut reading = Reading {
        folds_case: clients.ask("SELECT @@lower_case_table_names")?.concat().concat() != "0",
        clients,
        staging,
        zone: "",
        requests: Vec::new(),
        there,
        is_exact: false,
        dumped: Contents::default(),
        loaded: Contents::default(),
        remarks: Vec::new(),
    };
    reading.read_both(Script::new(dump))?;
    let Reading { there, dumped, loaded, mut remarks, .. } = reading;
    let others = there.keys().filter(|name| {
        scope.is_whole() && !staging.is_within && !is_temporary(name) && !staging.omitted.contains(name)
    });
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
        clients.ask(&format!("ALTER TABLE {} COMMENT '{REJECTED}'", staging.path_of(LOADED)))?;
    }
    let flaws = flaws.map(|errors| format!("the load reported:\n{errors}"));
    let how = if staging.is_within { ", with _lifeboat_ in their names" } else { "" };
    let kept = errors
        .is_some()
        .then(|| format!("the tables were loaded into the database {}{how}", staging.database()));
    let lines: Vec<String> = first.into_iter().chain(remarks).chain(flaws).chain(kept).collect();
    Ok(Err((cause, lines.join("\n"))))
}

/// A table in the server.
struct Found {
    engine: String,
    comment: String,
}

fn tables(clients: Clients<'_>, database: &str) -> io::Result<BTreeMap<String, Found>> {
    let query = format!(
        "SELECT table_name, engine, table_comment FROM information_schema.tables \
         WHERE table_schema = {} AND table_type <> 'VIEW'",
        literal(database)
    );
    let rows = clients.ask(&query)?.into_iter().filter_map(|row| <[String; 3]>::try_from(row).ok());
    Ok(rows.map(|[name, engine, comment]| (name, Found { engine, comment })).collect())
}

/// A table in the dump.
struct Dumped {
    table: Table,
    /// The columns that are compared.
    columns: Vec<Column>,
    has_history: bool,
    statements: usize,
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

/// A query for one table or sequence.
struct Request {
    name: String,
    text: String,
    /// `None` for a sequence.
    columns: Option<Vec<Column>>,
}

/// The checksums of both sides, as far as the dump has been read.
struct Reading<'a> {
    clients: Clients<'a>,
    staging: &'a Staging,
    /// The statement that sets the dump's time zone, if it has one.
    zone: &'static str,
    /// The queries that have not been sent yet.
    requests: Vec<Request>,
    /// The tables that have not been compared yet.
    there: BTreeMap<String, Found>,
    folds_case: bool,
    is_exact: bool,
    dumped: Contents,
    loaded: Contents,
    /// Differences other than in contents.
    remarks: Vec<String>,
}

impl Reading<'_> {
    fn read_both(&mut self, script: Script<impl BufRead>) -> io::Result<()> {
        let (clients, staging) = (self.clients, self.staging);
        let count = clients.count(staging.jobs)?;
        thread::scope(|threads| {
            let (large, waiting) = unbounded::<Request>();
            let answer =
                move |request: Request| answers(clients, std::slice::from_ref(&request)).map_err(|_| request);
            let readers: Vec<_> = (1..count)
                .map(|_| waiting.clone())
                .map(|waiting| threads.spawn(move || waiting.into_iter().map(answer).collect::<Vec<_>>()))
                .collect();
            self.read(script, &staging.scope, (count > 1).then_some(large))?;
            let mut all: Vec<_> = waiting.into_iter().map(answer).collect();
            all.extend(
                readers
                    .into_iter()
                    .flat_map(|one| one.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))),
            );
            for answer in all {
                // The server may have refused one more connection.
                self.loaded.absorb(answer.or_else(|request| answers(clients, &[request]))?);
            }
            Ok(())
        })
    }

    fn read(
        &mut self,
        mut script: Script<impl BufRead>,
        scope: &Scope,
        large: Option<Sender<Request>>,
    ) -> io::Result<()> {
        let mut open: Option<Dumped> = None;
        while let Some(piece) = script.advance()? {
            match (piece, &mut open) {
                (Piece::Table(table), open) => {
                    open.take().map_or(Ok(()), |dumped| self.table(&dumped))?;
                    let dumped = Dumped {
                        table,
                        columns: Vec::new(),
                        has_history: false,
                        statements: 0,
                        sum: Summing::default(),
                    };
                    *open = scope.has(&dumped.table.name).then_some(dumped);
                }
                (Piece::Insert, Some(dumped)) => {
                    dumped.add(&script.text)?;
                    dumped.statements += 1;
                    if let Some(large) = large
                        .as_ref()
                        .filter(|_| dumped.statements == LARGE_STATEMENTS && !dumped.table.is_indirect())
                    {
                        // The receiver outlives this function.
                        let _ = self.request_for(dumped).map(|request| large.send(request));
                    }
                }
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
        self.loaded.absorb(answers(self.clients, &requests)?);
        Ok(())
    }

    /// Takes `name` from the tables that are there.
    fn find(&mut self, name: &str) -> Option<Found> {
        let name = &self.staging.name_of(name);
        let folded = self.folds_case.then(|| name.to_lowercase());
        self.there.remove(name).or_else(|| self.there.remove(&folded?))
    }

    fn sequence(&mut self, name: String, next: i128) -> io::Result<()> {
        if self.find(&name).is_some() {
            let text = format!("SELECT next_not_cached_value FROM {}", self.staging.path_of(&name));
            self.request(Request { name: name.clone(), text, columns: None })?;
        }
        self.dumped.sequences.insert(name, next.to_string());
        Ok(())
    }

    fn table(&mut self, dumped: &Dumped) -> io::Result<()> {
        self.dumped.tables.insert(dumped.table.name.clone(), dumped.sum.total);
        self.request_for(dumped).map_or(Ok(()), |request| self.request(request))
    }

    /// `None` if the server lacks the table, keeps its rows elsewhere, or has been asked for it before.
    fn request_for(&mut self, dumped: &Dumped) -> Option<Request> {
        let Table { name, engine, .. } = &dumped.table;
        let found = self.find(name)?;
        let is_indirect = dumped.table.is_indirect();
        let is_same = engine.is_empty() || engine.eq_ignore_ascii_case(&found.engine);
        if !(is_same || is_indirect && self.staging.is_rehearsal) {
            let found = found.engine;
            self.remarks
                .push(format!("table {name}: the server does not provide {engine}, and uses {found}"));
        }
        if is_indirect {
            self.loaded.tables.insert(name.clone(), dumped.sum.total);
            return None;
        }
        let all = if dumped.has_history { " FOR SYSTEM_TIME ALL" } else { "" };
        let from = self.staging.path_of(name) + all;
        let text = format!("{}{}", self.zone, selection(&dumped.columns, &from, self.is_exact));
        Some(Request { name: name.clone(), text, columns: Some(dumped.columns.clone()) })
    }
}

fn answers(clients: Clients<'_>, requests: &[Request]) -> io::Result<Contents> {
    let (mut session, mut loaded) =
        (clients.batch(requests.iter().map(|one| one.text.as_str()))?, Contents::default());
    for Request { name, columns, .. } in requests {
        let Some(columns) = columns else {
            loaded.sequences.insert(name.clone(), session.answer()?.concat().concat());
            continue;
        };
        let mut sum = Summing::default();
        while let Some(row) = session.next_row(columns.len())? {
            columns.iter().zip(&row).for_each(|(column, it)| sum.value(column.kind, it.as_deref()));
            sum.end_row();
        }
        loaded.tables.insert(name.clone(), sum.total);
    }
    Ok(loaded)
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
