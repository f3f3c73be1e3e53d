//! Replays the archived binary log in a server that has the dump.
//!
//! The log becomes the server's relay log, and its own replication thread applies it. Unlike `mysqlbinlog | mysql`, that
//! can leave out what the job leaves out, says exactly how far it has come, and needs no program that MySQL's container
//! image lacks.

use std::io;

use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::binlog::archive::BinlogArchive;
use engine::repo::wal::binlog::read::{BinlogEvents, ReplayEnd};
use engine::repo::wal::binlog_format::dump::DumpSpan;
use engine::repo::wal::binlog_format::events::MAGIC;
use engine::repo::wal::error::WalError;
use engine::sys::child_session::ChildSession;
use engine::sys::command::{ChildInput, Invocation};
use engine::text::format::pluralize;
use machine::action::CommandLine;
use machine::action::replay::STOPPED_SHORT;
use machine::action::task::FailureCause;
use machine::script;

use crate::error::LoadError;
use crate::generator::GeneratorReader;
use crate::mysql::binlog::crossing::LeftOutTables;
use crate::mysql::binlog::doubts::ReplayDoubts;
use crate::mysql::binlog::relay_log::{RelayLog, RelayWriter};
use crate::mysql::binlog::replica::{FailedTransaction, ReplicaSession, ReplicationFilters};
use crate::mysql::binlog::skipping::FailedStatement;
use crate::mysql::hazards::omitted_tables;
use crate::mysql::replay_facts::ReplayFacts;
use crate::mysql::session::{self, MysqlSession};

/// Writes its input as the only relay log of a server.
const STORE_RELAY_LOG: &str = script!("relay.sh");
const WRITE_BYTES: usize = 256 << 10;
/// After so many failed transactions, a replay stops in any case.
const SKIPPED_MAX: usize = 10_000;

/// The tables that hosted servers write to in the database `mysql`, which no dump has.
const PROVIDER_TABLES: [&str; 3] = ["mysql.rds%", "mysql.ha\\_health\\_check", "mysql.heartbeat"];

pub struct LogReplay<'a> {
    pub reader: &'a WalReader<'a>,
    pub dump: &'a Attachment,
    /// The databases that the server has got; all of the dump if empty.
    pub databases: &'a [String],
    pub client: &'a CommandLine,
    pub prepare_command: &'a dyn Fn(&CommandLine) -> Result<Invocation, LoadError>,
    pub interrupt: &'a Interrupt,
    /// Whether a transaction that fails is skipped.
    pub skips_failures: bool,
    /// Whether the state before such a transaction is a result otherwise.
    pub may_fall_short: bool,
}

impl LogReplay<'_> {
    /// Returns a message unless the result is known to be the original's state at `end`.
    pub fn run(&self, end: ReplayEnd) -> Result<Option<String>, LoadError> {
        let mut facts = ReplayFacts::of(self.dump).unwrap_or_default();
        if !self.databases.is_empty() {
            facts.only = self.databases.to_vec();
        }
        // One session does everything, because the log may change the password of its account.
        let mut client = (self.prepare_command)(self.client)?;
        client.arguments.extend(session::OPTIONS.map(Into::into));
        let session = MysqlSession::open(ChildSession::start(&client, self.interrupt)?);
        let mut server = session.and_then(ReplicaSession::open).map_err(|error| self.failure(&error))?;
        let span = DumpSpan::of(self.dump)
            .ok_or_else(|| LoadError::usage("the dump has no place in a binary log"))?;
        let differences =
            server.differences(&facts, self.has_users()).map_err(|error| self.failure(&error))?;
        let relay = RelayWriter::new(
            &facts,
            self.has_users(),
            ReplayDoubts::new(differences),
            self.left_out_tables(&facts),
        );
        let mut log = self.store_relay_log(&server.relay_base, relay, (&span, end))?;
        let position = |failed: &FailedTransaction, log: &RelayLog| {
            let origin = log.origin_of(failed.offset).unwrap_or(span.start);
            format!("{}:{}", span.file_name(origin.number), origin.offset)
        };
        let (mut skipped, mut count) = (Vec::new(), 0);
        let skips = |failed: &FailedTransaction| {
            let kind = FailedStatement::of(&failed.error, self.dump, &facts);
            count += 1;
            let skips = (kind != FailedStatement::Other || self.skips_failures) && count <= SKIPPED_MAX;
            if skips && kind != FailedStatement::Expected {
                skipped.push(format!("{} ({})", position(failed, &log), failed.error));
            }
            skips
        };
        let failed = server.apply(&self.filters(&facts, &log), self.has_users(), &log, skips);
        let failed = failed.map_err(|error| self.failure(&error))?;
        if let Some(first) = skipped.first() {
            let count = pluralize(skipped.len() as u64, "transaction was", "transactions were");
            log.doubts.add(format!("{count} skipped after an error, the first at {first}"));
        }
        for (database, name) in Vec::from_iter(log.left_out_tables.missing().cloned()) {
            log.doubts.add(format!(
                "{database}.{name} is not recovered, because a table of that name was made from one that the job leaves out"
            ));
        }
        let Some(failed) = failed else { return Ok(log.doubts.message()) };
        if self.may_fall_short && !failed.later_databases.is_empty() {
            let names = failed.later_databases.join(", ");
            log.doubts.add(format!("these databases were created later, and are empty: {names}"));
        }
        let ways = format!(
            "`--at {}` recovers up to there, and `database restore --accept` skips such transactions",
            position(&failed, &log)
        );
        let parts = [format!("{STOPPED_SHORT}: {}", failed.error)]
            .into_iter()
            .chain(log.doubts.message())
            .chain([ways]);
        let message = Vec::from_iter(parts).join("; ");
        if self.may_fall_short { Ok(Some(message)) } else { Err(LoadError::failed(message)) }
    }

    fn has_users(&self) -> bool {
        self.dump.files.iter().any(|file| file.role == "globals")
    }

    fn failure(&self, error: &io::Error) -> LoadError {
        let kind = if self.interrupt.is_set() { ErrorKind::Interrupted } else { ErrorKind::Failed };
        LoadError::new(kind, error.to_string())
    }

    fn left_out_tables(&self, facts: &ReplayFacts) -> LeftOutTables {
        let databases = self.dump.files.iter().filter(|file| file.role == "dump").map(|file| &file.subject);
        let omitted = databases
            .flat_map(|name| omitted_tables(self.dump, name).map(|table| (name.clone(), table.into())));
        let without_rows = facts.without_rows.iter().filter_map(|name| name.split_once('.'));
        LeftOutTables::new(omitted.chain(without_rows.map(|(name, table)| (name.into(), table.into()))))
    }

    fn filters(&self, facts: &ReplayFacts, log: &RelayLog) -> ReplicationFilters {
        let escaped = |name: &String| name.replace('_', "\\_").replace('%', "\\%");
        // A restore moves its tables in from databases of its own.
        let also_wanted = ["%\\_lifeboat\\_%.%"].into_iter().chain(self.has_users().then_some("mysql.%"));
        let mut wanted: Vec<String> = facts.only.iter().map(|name| format!("{}.%", escaped(name))).collect();
        wanted.extend(also_wanted.filter(|_| !facts.only.is_empty()).map(str::to_owned));
        let hosted = PROVIDER_TABLES
            .iter()
            .filter(|_| self.dump.details.contains_key("host"))
            .map(|name| (*name).to_owned());
        ReplicationFilters {
            wanted,
            unwanted: facts.exclude.iter().map(|name| format!("{}.%", escaped(name))).chain(hosted).collect(),
            unwanted_tables: log.left_out_tables.all().cloned().collect(),
        }
    }

    fn store_relay_log(
        &self,
        base: &str,
        mut relay: RelayWriter<'_>,
        (span, end): (&DumpSpan, ReplayEnd),
    ) -> Result<RelayLog, LoadError> {
        let archive = BinlogArchive::load(self.reader.repository, span.stream)?;
        let files = archive.chain(span, &[]).files;
        let first = files.iter().position(|file| file.id.number == span.start.number);
        let Some((first, last)) = first.zip(files.iter().position(|file| file.id == end.file)) else {
            let reach = "`lifeboat wal list` shows what can be recovered".into();
            return Err(WalError::BinlogGap { what: "no longer reaches the target".into(), reach }.into());
        };
        let mut events =
            BinlogEvents::open((self.reader, self.interrupt), span, &files[first..=last], Some(end.offset));
        let (mut read_error, mut is_new) = (None, true);
        let mut input = GeneratorReader::new(|out: &mut Vec<u8>| {
            out.extend(MAGIC.iter().filter(|_| is_new));
            is_new = false;
            while out.len() < WRITE_BYTES {
                let written = events.next_event().and_then(|found| {
                    let Some((file, event)) = found else { return Ok(false) };
                    let start = if file == files[first].id { span.start.offset } else { 0 };
                    relay.write((file.number, &event), start, out).map(|()| true)
                });
                match written {
                    Ok(true) => {}
                    Ok(false) => return Ok(false),
                    Err(error) => return Err(io::Error::other(read_error.insert(error).to_string())),
                }
            }
            Ok(true)
        });
        let argv = ["sh", "-c", STORE_RELAY_LOG, "sh", base].map(str::to_owned).into();
        let store = CommandLine { argv, ..self.client.clone() };
        let finished =
            (self.prepare_command)(&store)?.run(ChildInput::Stream(&mut input), Some(self.interrupt));
        read_error.map_or(Ok(()), Err)?;
        match finished? {
            finished if finished.is_success() => Ok(relay.log),
            finished => Err(self
                .failure(&io::Error::other(store.failure_message(&finished)))
                .with_cause(FailureCause::NotChecked)),
        }
    }
}
