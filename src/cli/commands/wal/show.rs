//! `lifeboat wal show`: lists the transactions of MySQL or MariaDB around a time.

use std::collections::BTreeSet;
use std::time::Duration;

use config::values::parse_duration;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::safeguards::{self, TrustedArg};
use context::selection::own_hosts;
use database::name::{DatabaseName, resolve};
use engine::base::period;
use engine::base::role::Role;
use engine::base::time::{Clock as _, Timestamp};
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::binlog::archive::BinlogArchive;
use engine::repo::wal::binlog::history::{LoggedTransaction, transactions};
use engine::repo::wal::binlog::locate::format_commit_time;
use engine::repo::wal::binlog::window::coverage;
use engine::repo::wal::binlog_format::dump::{BinlogDump, spans_in};
use engine::sys::clock::SystemClock;
use engine::text::table::TextTable;
use engine::text::{escape, format};

use crate::cli::commands::database::binlog::archive_up_to_now;

const STATEMENTS_MAX_CHARS: usize = 160;

/// List the transactions of MySQL or MariaDB around a time
///
/// Each line has the target with which `database restore --at` stops just before that transaction. Where the log has
/// only the rows of a statement, its verb and table are shown. Requires a restorer's key.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat wal show main --around 14:07": "List the transactions from 14:02 to 14:12.",
    "lifeboat wal show --within 1d --grep 'drop table'": "Find the tables that were dropped in the last day.",
})]
pub struct Args {
    /// The database, as NAME, JOB/NAME or HOST/JOB/NAME; may be omitted if there is only one
    #[arg(value_name = "DATABASE")]
    pub name: Option<String>,

    /// The time in the middle of the period [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub around: Option<Timestamp>,

    /// How far the period reaches to either side
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "5m")]
    pub within: Duration,

    /// Only transactions with this text in a statement, in any case
    #[arg(long, value_name = "TEXT")]
    pub grep: Option<String>,

    #[command(flatten)]
    pub trust: TrustedArg,
}

fn parse_time(text: &str) -> Result<Timestamp, String> {
    period::parse(text, SystemClock.now()).map(|period| period.first).map_err(|why| why.to_string())
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let repository = opening::with_role(context, None, Role::Restorer, "reading the binary log")?;
    let snapshots = SnapshotList::read(repository.client(), repository.keyring())?.snapshots;
    let (dumps, now) = (BinlogDump::all(&snapshots), context.clock.now());
    let dump = choose_dump(&dumps, args.name.as_deref(), context)?;
    let (middle, spans) = (args.around.unwrap_or(now), spans_in(dump.stream, &dumps));
    let period = middle.minus(args.within)..=middle.plus(args.within);
    let mut archive = BinlogArchive::load(&repository, dump.stream)?;
    if coverage(&archive, &spans, now).until < Some(*period.end())
        && archive_up_to_now(&spans, &repository, context)
    {
        archive = BinlogArchive::load(&repository, dump.stream)?;
    }
    args.trust.apply(context);
    let trusts_all = safeguards::safeguards(&context.repository(None)?, context)?.trusts_removed_keys;
    let reader = WalReader::open(&repository, Some(dump.snapshot), trusts_all)?;
    let (wanted, mut found) = (args.grep.as_deref().unwrap_or_default().to_lowercase(), Vec::new());
    transactions((&archive, dump), (&reader, context.interrupt()?), period.clone(), |transaction| {
        let is_wanted = wanted.is_empty()
            || transaction.statements.iter().any(|text| text.to_lowercase().contains(&wanted));
        found.extend(is_wanted.then_some(transaction));
    })?;
    let covered = coverage(&archive, &spans, now);
    for gap in covered.gaps.iter().filter(|gap| !gap.ends_installation) {
        context
            .output
            .warning(&format!("the archived binary log {}, so transactions may be missing", gap.description));
    }
    if context.output.json {
        return context.output.document(
            &object! { schema: "lifeboat.wal-show/1", archived_until: covered.until, transactions: &found },
        );
    }
    if !found.is_empty() {
        context.output.table(&table(&found))?;
    }
    let [from, to, until] =
        [*period.start(), *period.end(), covered.until.unwrap_or_default()].map(format::timestamp);
    let count = format::pluralize(found.len() as u64, "transaction", "transactions");
    context.output.note(&format!("{count} from {from} to {to}; the log is archived until {until}"));
    Ok(CommandOutcome::Done)
}

/// The newest dump of the database `name`.
fn choose_dump<'d>(
    dumps: &'d [BinlogDump<'d>],
    name: Option<&str>,
    context: &Context,
) -> Result<&'d BinlogDump<'d>, Failure> {
    let name_of = |dump: &BinlogDump<'_>| DatabaseName::of(dump.snapshot, dump.attachment);
    let meant = resolve(name, dumps.iter().map(name_of), &own_hosts(context)?)?;
    dumps.iter().rfind(|dump| Some(name_of(dump)) == meant).ok_or_else(|| {
        let available = BTreeSet::from_iter(dumps.iter().map(|dump| name_of(dump).in_full()));
        if available.is_empty() {
            return Failure::usage("no dump of MySQL or MariaDB here has an archived binary log")
                .hint("see `lifeboat man binary-log`; PostgreSQL's WAL has no statements to show");
        }
        let available = Vec::from_iter(available).join(", ");
        Failure::usage(format!("name one of these databases: {}", escape::text(&available)))
    })
}

fn table(transactions: &[LoggedTransaction]) -> TextTable {
    let mut table = TextTable::from_header("COMMITTED  STOP BEFORE IT WITH --at  #SIZE  STATEMENTS…");
    for one in transactions {
        let statements = format::truncate(&one.statements.join("; "), STATEMENTS_MAX_CHARS);
        let [before, statements] = [&one.before, &statements].map(|text| escape::text(text).into_owned());
        table.add_row([format_commit_time(one.time), before, format::size(one.bytes), statements]);
    }
    table
}
