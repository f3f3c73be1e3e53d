//! `lifeboat find`: looks for names in snapshots.
use std::collections::HashMap;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use config::values::{parse_size, parse_snapshot, parse_time};
use context::Context;
use context::browsing::{BrowseSession, listed_path, write_row};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::{FilterArgs, path_of, time_options};
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::browse::error::BrowseError;
use engine::browse::find::{FindOptions, find};
use engine::browse::row::EntryRow;
use engine::browse::walk::UnreadableDirs;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::tree::EntryKind;
use engine::sys::status_line::StatusAwareStdout;
use engine::text::{escape, format};

/// Find files by name in snapshots
///
/// Finds entries whose name matches a pattern, or whose path does if the pattern has a slash.
///
/// Shows the id and time of the snapshot, then the size, modification time and path of each.
///
/// `*` and `?` match within one name, `**` also matches slashes, and `[a-z]` and `{one,two}` match alternatives.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat find 'nginx.conf'": "Which snapshots have it, and where?",
    "lifeboat find '*.sql' --snapshot latest@db1 --larger 1G": "Large dumps in one snapshot.",
    "lifeboat find '*' --type file --newer 2026-01-31 --below /etc":
        "What was changed below /etc since then?",
})]
pub struct Args {
    /// A name, or a path if it has a slash; wildcards are allowed
    #[arg(value_name = "PATTERN", required = true)]
    pub patterns: Vec<String>,

    /// Ignore upper and lower case
    #[arg(long)]
    pub ignore_case: bool,

    /// Only in this snapshot; may be given several times
    #[arg(long, value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshot: Vec<SnapshotName>,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Only below this path
    #[arg(long, value_name = "PATH")]
    pub below: Vec<PathBuf>,

    /// Only entries of this type; may be given several times
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub types: Vec<FindType>,

    /// Only entries modified at this time or later
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub newer: Option<Timestamp>,

    /// Only entries modified before this time
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub older: Option<Timestamp>,

    /// Only files of at least this size
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub larger: Option<u64>,

    /// Only files smaller than this
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub smaller: Option<u64>,
}

/// Types of entries; find(1)'s letters work too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FindType {
    /// Regular files
    #[value(alias = "f")]
    File,
    /// Directories
    #[value(alias = "d")]
    Dir,
    /// Symbolic links
    #[value(alias = "l")]
    Symlink,
    /// Named pipes
    #[value(alias = "p")]
    Fifo,
    /// Sockets
    #[value(alias = "s")]
    Socket,
    /// Character and block devices
    #[value(aliases = ["c", "b"])]
    Device,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Maintainer, "looking for files")?;
    let snapshots = session.snapshots(&args.snapshot, &args.filter)?;
    let snapshot_times: HashMap<String, String> =
        snapshots.iter().map(|one| (one.id.to_string(), format::timestamp(one.time))).collect();
    let root_only = vec![PathBuf::from("/")];
    let mut out = BufWriter::new(StatusAwareStdout::lock());
    let (mut match_count, mut similar, mut unreadable) = (0, Vec::new(), UnreadableDirs::default());
    for below in if args.below.is_empty() { &root_only } else { &args.below } {
        let options = find_options(args, below)?;
        let mut on_match = |row: EntryRow| {
            write_match(&mut out, &row, &snapshot_times, context.output.json).map_err(BrowseError::Output)
        };
        let report = find(&session.browse_context()?, &snapshots, &options, &mut on_match)?;
        if context.output.json {
            serde_json::to_writer(&mut out, &report)
                .map_err(|error| Failure::from_output_error(&error.into()))?;
            writeln!(out).map_err(|error| Failure::from_output_error(&error))?;
        }
        match_count += report.found;
        similar.extend(report.near);
        unreadable.merge(report.unreadable);
    }
    out.flush().map_err(|error| Failure::from_output_error(&error))?;
    session.finish_with_unreadable(&unreadable);
    if match_count == 0 {
        let similar = if similar.is_empty() {
            String::new()
        } else {
            format!("; similar names: {}", escape::text(&similar.join(", ")))
        };
        let searched = format::pluralize(snapshots.len() as u64, "snapshot", "snapshots");
        context.output.note(&format!("nothing found in {searched} for {}{similar}", describe_criteria(args)));
    }
    Ok(CommandOutcome::Done)
}

/// The patterns, and the options that narrow the search.
fn describe_criteria(args: &Args) -> String {
    let mut words: Vec<String> = args.patterns.iter().map(|pattern| escape::shell(pattern)).collect();
    words.extend(args.below.iter().map(|path| format!("--below {}", escape::path(path))));
    words.extend(
        args.types.iter().filter_map(|kind| Some(format!("--type {}", kind.to_possible_value()?.get_name()))),
    );
    let sizes = [("--larger", args.larger), ("--smaller", args.smaller)];
    words.extend(sizes.iter().filter_map(|(name, size)| Some(format!("{name} {}", format::size((*size)?)))));
    words.join(" ")
        + &time_options([("--newer", args.newer), ("--older", args.older)])
        + &args.filter.filter().to_string()
}

/// Prints one entry. `snapshot_times` has the time of each snapshot, by its id.
fn write_match(
    out: &mut dyn Write,
    row: &EntryRow,
    snapshot_times: &HashMap<String, String>,
    json: bool,
) -> io::Result<()> {
    if json {
        return write_row(out, row, json, false);
    }
    let id: String = row.snapshot.iter().flat_map(|id| id.chars().take(8)).collect();
    let size = if row.kind == EntryKind::File { format::size(row.size) } else { "-".to_owned() };
    let time = format::timestamp(row.mtime);
    let snapshot_time =
        row.snapshot.as_ref().and_then(|id| snapshot_times.get(id)).map_or("", String::as_str);
    writeln!(
        out,
        "{id}  {snapshot_time}  {size:>10}  {time}  {}",
        listed_path(&row.path, row.path_base64.as_deref())
    )
}

fn find_options(args: &Args, below: &Path) -> Result<FindOptions, Failure> {
    let kinds = args.types.iter().flat_map(|kind| match kind {
        FindType::File => vec![EntryKind::File],
        FindType::Dir => vec![EntryKind::Dir],
        FindType::Symlink => vec![EntryKind::Symlink],
        FindType::Fifo => vec![EntryKind::Fifo],
        FindType::Socket => vec![EntryKind::Socket],
        FindType::Device => vec![EntryKind::CharDev, EntryKind::BlockDev],
    });
    Ok(FindOptions {
        skips_repeats: false,
        patterns: args.patterns.clone(),
        ignore_case: args.ignore_case,
        kinds: kinds.collect(),
        newer_than: args.newer,
        older_than: args.older,
        larger_than: args.larger,
        smaller_than: args.smaller,
        start_dir: path_of(Some(below))?,
    })
}
