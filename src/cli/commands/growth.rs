//! `lifeboat growth`: shows which directories make the backups grow.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;

use config::values::{parse_end_time, parse_snapshot, parse_time};
use context::Context;
use context::browsing::{self, BrowseSession};
use context::exit::{CommandResult, Failure};
use context::selection::{self, FilterArgs, path_of};
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::browse::growth::{AddedData, growth};
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::tree::lookup::show;
use engine::text::format;
use engine::text::table::TextTable;

/// Show which directories make the backups grow
///
/// Shows the bytes that a snapshot, or all snapshots in a period, added to the repository, by directory,
/// largest first. A directory includes its subdirectories, and is omitted if one of them accounts for all its bytes.
///
/// Data is attributed to the oldest snapshot that contains it. So a file that was renamed or copied adds nothing, and a
/// large file adds only the parts that changed. STORED is the size after compression.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat growth": "What did the newest snapshot add?",
    "lifeboat growth --since 2026-11-01 --host web1": "What has one host added since then?",
    "lifeboat growth latest~1 --below /var --depth 2": "A closer look at one snapshot.",
})]
pub struct Args {
    /// These snapshots (default: the newest): `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot, conflicts_with_all = ["since", "until"])]
    pub snapshots: Vec<SnapshotName>,

    /// All snapshots from this time on, such as 2026-11-01 or "30 days ago"
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub since: Option<Timestamp>,

    /// All snapshots up to this time
    #[arg(long, value_name = "TIME", value_parser = parse_end_time)]
    pub until: Option<Timestamp>,

    /// Only this directory and those below it
    #[arg(long, value_name = "PATH")]
    pub below: Option<PathBuf>,

    /// Only directories at most this many levels below the root, or below the --below path
    #[arg(long, value_name = "N")]
    pub depth: Option<usize>,

    /// Show this many directories; 0 shows all
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub top: usize,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let below = path_of(args.below.as_deref())?;
    let below = if below.is_root() { Vec::new() } else { below.to_bytes() };
    let session = BrowseSession::new(context, Role::Maintainer, "counting")?;
    let selected = select_snapshots(args, &session)?;
    let all_snapshots = session.snapshots(&[], &FilterArgs::default())?;
    let ids: HashSet<_> = selected.iter().map(|snapshot| snapshot.id).collect();
    let report = growth(&session.browse_context()?, &all_snapshots, &ids)?;
    session.finish_with_unreadable(&report.unreadable);
    let total = report.directories.get(&below).copied().unwrap_or_default();
    let rows = largest_directories(&report.directories, &below, args);
    if context.output.json {
        let row = |(path, added): &(&[u8], AddedData)| object! { path: show(path), #[serde(flatten)] added: *added };
        context.output.document(&object! {
            schema: "lifeboat.growth/1",
            snapshots: selected.iter().map(|snapshot| snapshot.id).collect::<Vec<_>>(),
            #[serde(flatten)]
            total,
            directories: rows.iter().map(row).collect::<Vec<_>>(),
            missing_chunks: report.missing_chunks,
            unreadable: &report.unreadable,
        })?;
    } else {
        print(context, &selected, total, &rows)?;
    }
    Ok(browsing::outcome_for_missing(report.missing_chunks, context))
}

fn select_snapshots(args: &Args, session: &BrowseSession<'_>) -> Result<Vec<Snapshot>, Failure> {
    if !args.snapshots.is_empty() {
        return session.snapshots(&args.snapshots, &args.filter);
    }
    if args.since.is_none() && args.until.is_none() {
        return session.snapshots(&[SnapshotName::LATEST], &args.filter);
    }
    let mut selected = session.snapshots(&[], &args.filter)?;
    selected.retain(|one| args.since.is_none_or(|since| one.time >= since));
    selected.retain(|one| args.until.is_none_or(|until| one.time <= until));
    if selected.is_empty() {
        let period = selection::time_options([("--since", args.since), ("--until", args.until)]);
        let text = format!("there is no snapshot in that period:{period}{}", args.filter.filter());
        return Err(Failure::usage(text).hint("`lifeboat snapshots` lists them"));
    }
    Ok(selected)
}

/// The directories to show, the largest first.
fn largest_directories<'a>(
    directories: &'a BTreeMap<Vec<u8>, AddedData>,
    below: &[u8],
    args: &Args,
) -> Vec<(&'a [u8], AddedData)> {
    let is_in_scope = |path: &[u8]| {
        let rest = path.strip_prefix(below).filter(|rest| rest.first().is_none_or(|byte| *byte == b'/'));
        let depth = rest.map(|rest| rest.iter().filter(|byte| **byte == b'/').count());
        depth.is_some_and(|depth| args.depth.is_none_or(|max| depth <= max))
    };
    let mut rows: Vec<(&[u8], AddedData)> = directories
        .iter()
        .filter(|(path, _)| is_in_scope(path))
        .map(|(path, added)| (path.as_slice(), *added))
        .collect();
    let explained_by = |(path, added): &(&'a [u8], AddedData)| {
        let parent: &'a [u8] = &path[..path.iter().rposition(|byte| *byte == b'/')?];
        (directories.get(parent) == Some(added)).then_some(parent)
    };
    let explained: HashSet<&[u8]> = rows.iter().filter_map(explained_by).collect();
    rows.retain(|(path, _)| !explained.contains(path));
    rows.sort_by_key(|(_, added)| Reverse(added.added_bytes));
    if args.top > 0 {
        rows.truncate(args.top);
    }
    rows
}

fn print(
    context: &Context,
    snapshots: &[Snapshot],
    total: AddedData,
    rows: &[(&[u8], AddedData)],
) -> CommandResult {
    let mut table = TextTable::from_header("#ADDED  #STORED  #SHARE  #FILES  …DIRECTORY");
    for (path, added) in rows {
        let share = format!("{:.0}%", added.added_bytes as f64 * 100.0 / total.added_bytes as f64);
        let sizes = [added.added_bytes, added.stored_bytes].map(format::size);
        table.add_row(sizes.into_iter().chain([share, format::count(added.files), show(path)]));
    }
    if !rows.is_empty() {
        context.output.table(&table)?;
    }
    let snapshots_label = match snapshots {
        [only] => format!("snapshot {} of {}", only.id.short(), format::timestamp(only.time)),
        several => format::pluralize(several.len() as u64, "snapshot", "snapshots"),
    };
    let (added, stored) = (format::size(total.added_bytes), format::size(total.stored_bytes));
    context.output.text(&format!("{snapshots_label} added {added}, {stored} stored\n"))
}
