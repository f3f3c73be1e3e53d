//! `lifeboat diff`: compares two snapshots, or a snapshot and the live tree.
use std::ffi::OsString;
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStringExt as _;

use clap::builder::{OsStringValueParser, TypedValueParser};
use context::Context;
use context::browsing::{BrowseSession, listed_path};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::missing_path::expect_path;
use context::selection::{FilterArgs, path_of};
use engine::base::role::Role;
use engine::browse::diff::{DiffEntry, DiffKind, DiffOptions, diff_snapshots};
use engine::browse::diff_live::{LiveScope, diff_live};
use engine::browse::error::BrowseError;
use engine::sys::status_line::StatusAwareStdout;
use engine::text::format;

use crate::cli::values::{DiffSide, parse_diff_side};

/// Compare two snapshots, or a snapshot and the live tree
///
/// Lists everything that was added, removed or changed from A to B, and the kind of change: contents, mode,
/// owner, times, link, attributes.
///
/// The live tree is scanned as a backup would scan it, using the snapshot's exclude rules. A live file is
/// read unless its size differs or it is known to be unchanged since the backup. The exit status is 0
/// whether or not there are differences.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat diff latest~1 latest": "What changed between the last two snapshots of one job?",
    "lifeboat diff yesterday latest --host web1": "What changed on one host since then?",
    "lifeboat diff latest:/etc live:/etc": "What changed since the newest snapshot?",
    "lifeboat diff latest live:": "The same for all its sources, at their original paths.",
})]
pub struct Args {
    /// The old side: SNAP[:PATH]
    #[arg(value_name = "A", value_parser = OsStringValueParser::new().try_map(parse_diff_side))]
    pub old: DiffSide,

    /// The new side: SNAP[:PATH], or live:[PATH] for the current tree
    #[arg(value_name = "B", value_parser = OsStringValueParser::new().try_map(parse_diff_side))]
    pub new: DiffSide,

    /// Also show entries with only metadata changes
    #[arg(long)]
    pub metadata: bool,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let session = BrowseSession::new(context, Role::Maintainer, "comparing snapshots")?;
    let DiffSide::Snapshot(old) = &args.old else {
        return Err(Failure::usage(
            "the first side must be a snapshot; only the second side can be the live tree",
        ));
    };
    let old_snapshot = session.snapshot_for((&old.snapshot, old.path.as_deref()), &args.filter)?;
    let path = path_of(old.path.as_deref())?;
    let options = DiffOptions { contents_only: !args.metadata, is_brief: false };
    let json = context.output.json;
    let mut out = BufWriter::new(StatusAwareStdout::lock());
    let mut on_change =
        |change: DiffEntry| write_change(&mut out, &change, json).map_err(BrowseError::Output);
    let browse_context = session.browse_context()?;
    let result = match &args.new {
        DiffSide::Snapshot(new) => {
            let new_snapshot = session.snapshot_for((&new.snapshot, new.path.as_deref()), &args.filter)?;
            if path_of(new.path.as_deref())?.to_bytes() != path.to_bytes() {
                return Err(Failure::usage("both sides must specify the same path"));
            }
            diff_snapshots(&browse_context, &old_snapshot, &new_snapshot, &path, options, &mut on_change)
        }
        DiffSide::Live(place) => {
            let live_path = place.clone().unwrap_or_else(|| OsString::from_vec(path.to_bytes()).into());
            let live = LiveScope::AsBackedUp { own_dirs: context.repository_directories(None) };
            diff_live(&browse_context, &old_snapshot, (&path, &live_path), live, options, &mut on_change)
        }
    };
    let flushed = out.flush();
    session.finish();
    let summary = match result {
        // Look the path up in the old snapshot to get an error that suggests similar paths.
        Err(BrowseError::NotFound { .. }) => {
            expect_path(context, &browse_context, &old_snapshot, (old, &args.filter))?;
            result?
        }
        result => result?,
    };
    session.finish_with_unreadable(&summary.unreadable);
    flushed.map_err(|error| Failure::from_output_error(&error))?;
    drop(out);
    if json {
        context.output.document(&summary)?;
    } else {
        context.output.note(&format!(
            "{} added, {} removed, {} modified, {} changed type, {} changed metadata; size +{}, -{}",
            summary.added,
            summary.removed,
            summary.modified,
            summary.type_changed,
            summary.metadata,
            format::size(summary.added_bytes),
            format::size(summary.removed_bytes),
        ));
    }
    Ok(CommandOutcome::Done)
}

fn write_change(out: &mut dyn Write, change: &DiffEntry, json: bool) -> io::Result<()> {
    if json {
        serde_json::to_writer(&mut *out, change)?;
        return out.write_all(b"\n");
    }
    let sign = match change.change {
        DiffKind::Added => '+',
        DiffKind::Removed => '-',
        DiffKind::Modified => 'M',
        DiffKind::Metadata => 'U',
        DiffKind::Type => 'T',
    };
    let mut details: Vec<String> = describe_size(change).into_iter().collect();
    details.extend(change.fields.iter().map(|&field| field.to_owned()));
    let details = if details.is_empty() { String::new() } else { format!("  ({})", details.join(", ")) };
    writeln!(out, "{sign}  {}{details}", listed_path(&change.path, change.path_base64.as_deref()))
}

/// Describes the entry's size and how it changed.
fn describe_size(change: &DiffEntry) -> Option<String> {
    match (change.change, change.old_bytes, change.new_bytes) {
        (DiffKind::Metadata, ..) | (_, None, None) => None,
        (_, Some(bytes), None) | (_, None, Some(bytes)) => Some(format::size(bytes)),
        (_, Some(old), Some(new)) if old == new => Some(format!("contents, still {}", format::size(new))),
        (_, Some(old), Some(new)) => {
            let (sign, delta) = if new > old { ('+', new - old) } else { ('-', old - new) };
            Some(format!("contents {sign}{}, now {}", format::size(delta), format::size(new)))
        }
    }
}
