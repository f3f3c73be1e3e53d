//! Loads the tables of a dump over several connections, and then writes the marker table.
//!
//! The first connection gets every statement in order. The others take rows from it, once it has reported that their table
//! exists. Nothing waits for such a report, so a connection that the server refuses only costs time.

use std::io::{self, BufRead, Read as _};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded, select};
use machine::action::dump_filter::TableStaging;

use crate::generator::GeneratorReader;
use crate::mysql::clients::{ClientRunner, MARKER_PREFIX};
use crate::mysql::staging::LOADED_MARKER;
use crate::mysql::staging::StagedNames as _;
use crate::mysql::tables::{LoadStream, StatementRouting};
use crate::mysql::{literal, quoted};

/// Limits on the recorded errors, which must fit into the marker table's comment.
const ERRORS_MAX: usize = 8;
const ERROR_MAX_CHARS: usize = 240;

struct ParallelLoader<'a> {
    clients: ClientRunner<'a>,
    database: &'a str,
    errors: Mutex<Vec<String>>,
    /// The number of tables for which the first connection has reported its first rows.
    begun: AtomicUsize,
}

pub(crate) fn load_tables(
    dump: impl BufRead,
    clients: ClientRunner<'_>,
    staging: &TableStaging,
) -> io::Result<()> {
    let mut load = LoadStream::new(dump, staging, staging.is_within && clients.is_mariadb()?);
    let loader = ParallelLoader {
        clients,
        database: staging.database(),
        errors: Mutex::default(),
        begun: AtomicUsize::new(0),
    };
    loader.distribute(&mut load, clients.connection_count(staging.jobs)?)?;
    clients.run_forced(Some(loader.database), load.analyses.as_bytes(), |line| loader.handle_output(line))?;
    let errors = loader.errors.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner).join("\n");
    let (draft, marker) = (staging.path_of("lifeboat_loading"), staging.path_of(LOADED_MARKER));
    // A load with errors may lack some tables. A table that is lost later must stop the swap.
    let there = clients.query(&format!("SHOW TABLES FROM {}", quoted(staging.database())))?.concat();
    let rows: String = load
        .renamings
        .iter()
        .filter(|one| !one.is_table || there.contains(&one.temporary))
        .map(|one| format!("INSERT INTO {draft} VALUES ({});\n", one.values()))
        .collect();
    let columns = "name VARBINARY(64) PRIMARY KEY, is_table BOOL, text MEDIUMBLOB";
    let comment = literal(&errors);
    clients.query(&format!("CREATE TABLE {draft} ({columns}) COMMENT {comment}; BEGIN; {rows}RENAME TABLE {draft} TO {marker}")).map(drop)
}

impl ParallelLoader<'_> {
    fn distribute(&self, load: &mut LoadStream<'_, impl BufRead>, count: usize) -> io::Result<()> {
        thread::scope(|scope| {
            let ((first, own), (others, shared)) = (bounded(0), bounded::<Vec<u8>>(0));
            let mut threads = vec![scope.spawn(|| self.run_connection(&[], own))];
            let (mut settings, mut tables, mut last) = (Vec::new(), 0, StatementRouting::First);
            loop {
                let mut text = Vec::new();
                let Some(taker) = load.advance(&mut text)? else { break };
                match taker {
                    StatementRouting::All => settings.extend_from_slice(&text),
                    StatementRouting::Any if last != StatementRouting::Any && count > 1 => {
                        tables += 1;
                        text.extend(format!("SELECT '{MARKER_PREFIX}{tables}';\n").bytes());
                    }
                    StatementRouting::Any if threads.len() < count => {
                        let (settings, shared) = (settings.clone(), shared.clone());
                        threads.push(scope.spawn(move || self.run_extra_connection(&settings, shared)));
                    }
                    _ => {}
                }
                last = taker;
                let is_free = taker == StatementRouting::Any && self.begun.load(Ordering::Acquire) == tables;
                if !text.is_empty() && !dispatch(text, &first, is_free.then_some(&others)) {
                    break;
                }
            }
            drop((first, others));
            threads
                .into_iter()
                .try_for_each(|one| one.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }

    fn run_extra_connection(&self, settings: &[u8], statements: Receiver<Vec<u8>>) -> io::Result<()> {
        if self.clients.query("DO 0").is_err() {
            return Ok(());
        }
        self.run_connection(&[b"SET wait_timeout = 604800;\n", settings].concat(), statements)
    }

    fn run_connection(&self, settings: &[u8], statements: Receiver<Vec<u8>>) -> io::Result<()> {
        let input = GeneratorReader::new(move |out: &mut Vec<u8>| {
            Ok(statements.recv().map(|text| *out = text).is_ok())
        });
        self.clients.run_forced(Some(self.database), settings.chain(input), |line| self.handle_output(line))
    }

    fn handle_output(&self, line: &str) {
        if let Some(mark) = line.strip_prefix(MARKER_PREFIX) {
            return mark.parse().into_iter().for_each(|tables| self.begun.store(tables, Ordering::Release));
        }
        let mut errors = self.errors.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let plain = |c: char| if c.is_ascii_graphic() || c == ' ' { c } else { '?' };
        match errors.len() {
            ..ERRORS_MAX => errors.push(line.chars().take(ERROR_MAX_CHARS).map(plain).collect()),
            ERRORS_MAX => errors.push("and more errors".into()),
            _ => {}
        }
    }
}

/// False if the first connection has ended.
fn dispatch(text: Vec<u8>, first: &Sender<Vec<u8>>, others: Option<&Sender<Vec<u8>>>) -> bool {
    let Some(others) = others else { return first.send(text).is_ok() };
    select! {
        send(first, text) -> sent => sent.is_ok(),
        send(others, text) -> sent => sent.is_ok(),
    }
}
