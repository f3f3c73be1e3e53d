//! `lifeboat stats`: shows sizes and deduplication savings.
use config::values::parse_snapshot;
use context::Context;
use context::browsing::{self, BrowseSession};
use context::exit::CommandResult;
use context::selection::{FilterArgs, path_of};
use engine::base::role::Role;
use engine::browse::stats;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::text::format;
use engine::text::table::TextTable;

/// Show size and savings
///
/// Counts files and bytes as a restore would write them, their distinct chunks before and after compression,
/// and the repository's objects by kind.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat stats latest": "How large would a restore of the newest snapshot be?",
    "lifeboat stats --host web1":
        "How large are all snapshots of one host together, with and without duplicates?",
    "lifeboat stats --json": "The same for scripts.",
})]
pub struct Args {
    /// Only these snapshots (default: all): `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshots: Vec<SnapshotName>,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Maintainer, "counting")?;
    let snapshots = session.snapshots(&args.snapshots, &args.filter)?;
    let report = stats::stats(&session.browse_context()?, &snapshots, &path_of(None)?)?;
    session.finish_with_unreadable(&report.unreadable);
    if context.output.json {
        context.output.document(&report)?;
        return Ok(browsing::outcome_for_missing(report.missing_chunks, context));
    }
    let mut table = TextTable::from_header("WHAT  #COUNT  #SIZE");
    let repository = &report.repository;
    let none = String::new;
    for (what, count, size) in [
        ("snapshots counted", format::count(report.snapshots), none()),
        ("files in them", format::count(report.files), format::size(report.logical_bytes)),
        ("directories", format::count(report.dirs), none()),
        ("distinct chunks", format::count(report.chunks), format::size(report.unique_bytes)),
        ("compressed", none(), format::size(report.stored_bytes)),
        ("packs stored", format::count(repository.packs), format::size(repository.pack_bytes)),
        ("segments stored", format::count(repository.segments), format::size(repository.segment_bytes)),
        ("snapshots stored", format::count(repository.snapshots), format::size(repository.snapshot_bytes)),
        ("log files stored", format::count(repository.log_files), format::size(repository.log_bytes)),
        ("parity and copies", format::count(repository.side_files), format::size(repository.side_bytes)),
        ("other objects", format::count(repository.others), format::size(repository.other_bytes)),
    ] {
        table.add_row([what.to_owned(), count, size]);
    }
    context.output.table(&table)?;
    context.output.text(&format!(
        "deduplication {:.2}, compression {:.2}{}\n",
        report.dedup_ratio,
        report.compression_ratio,
        if report.is_estimate { " (estimated from a sample)" } else { "" },
    ))?;
    Ok(browsing::outcome_for_missing(report.missing_chunks, context))
}
