//! `lifeboat snapshots`: lists snapshots.

use std::collections::{BTreeMap, HashSet};

use config::values::parse_snapshot;
use config::values::{parse_end_time, parse_time};
use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::selection::{self, FilterArgs};
use context::{opening, replicas};
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::snapshot::choose::{host_of, series};
use engine::repo::snapshot::{Snapshot, Suspicion, mass_change};
use engine::text::table::{TextTable, Truncation};
use engine::text::{escape, format};
use operations::drill_records;
use recovery::drill::saved::{self, SavedDrill};
use recovery::rescue::components::{fingerprint, name_of};
use recovery::rescue::record::{JobRecovery, RecoveryVerdict};

use crate::cli::commands::drill::show::due_reason;

/// List snapshots
///
/// Lists snapshots by host and job, the newest last: id, time, tags, sources, how much each added, and when
/// it was last drilled on this machine. A `!` after the id marks a backup in which far more had changed than
/// usual, as after ransomware: the last good one is probably the one before it.
///
/// Every command that takes a snapshot accepts the same names: `latest`; `latest@HOST` and
/// `latest@HOST/JOB`; `latest~1` for the previous snapshot of the same host and job; an id prefix; and a time,
/// for the newest snapshot started by then: `2026-12-01`, `"2026-12-01 06:00"`, `yesterday`, `"last tuesday"`,
/// `"3 days ago"`, `"2 hours ago"`. A date means the end of that day. --host, --job, --tag and --path filter
/// the snapshots. A name without a host means this host's snapshot, if it has any.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat snapshots --repo /backup/repo": "List all, by host and job, the newest of each last.",
    "lifeboat snapshots --host web1 --job nightly --last 5": "The newest five of one job.",
    "lifeboat snapshots --since 2026-11-01 --until 2026-11-30": "Those of one month.",
    "lifeboat snapshots yesterday latest~1":
        "These two: the newest at the end of that day, and the one before the newest.",
    "lifeboat snapshots --json": "All details, for scripts.",
})]
pub struct Args {
    /// Only these snapshots: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshots: Vec<SnapshotName>,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Only snapshots from this time on, such as 2026-11-01 or "30 days ago"
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub since: Option<Timestamp>,

    /// Only snapshots up to this time; a date means the end of that day
    #[arg(long, value_name = "TIME", value_parser = parse_end_time)]
    pub until: Option<Timestamp>,

    /// Only the newest N
    #[arg(long, value_name = "N")]
    pub last: Option<usize>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let repository = opening::repository(context, None, Role::Maintainer)?;
    let selected = selection::select(context, &repository, &args.snapshots, &args.filter)?;
    replicas::warn_of_gaps(context, repository.client());
    let mut chosen = selected.snapshots;
    let has_snapshots = !chosen.is_empty();
    chosen.retain(|one| {
        args.since.is_none_or(|since| one.time >= since) && args.until.is_none_or(|until| one.time <= until)
    });
    if let Some(last) = args.last {
        chosen.drain(..chosen.len().saturating_sub(last));
    }
    if context.output.json {
        let damaged = selected.unreadable.into_iter().map(|one| {
            object! {
                id: one.id.to_string(),
                host: one.host,
                what: one.reason,
            }
        });
        let damaged: Vec<_> = damaged.collect();
        return context
            .output
            .document(&object! { schema: "lifeboat.snapshots/1", snapshots: &chosen, damaged });
    }
    if chosen.is_empty() {
        if args.last == Some(0) {
            context.output.note("no snapshot matches --last 0");
        } else if has_snapshots {
            context.output.note("no snapshot is from that period");
        } else if args.filter.is_empty() {
            context.output.note(if selected.unreadable.is_empty() {
                "no snapshots"
            } else {
                "no readable snapshots"
            });
        }
        return Ok(CommandOutcome::Done);
    }
    if let Err(failure) = drill_records::fetch(context, &context.repository(None)?, &repository) {
        context.output.warning(&format!("drills of other machines may be missing: {}", failure.message()));
    }
    let mut drills = context.state_dir().map(|state| saved::load_all(&state)).unwrap_or_default();
    drills.retain(|one| one.fingerprint == repository.config().fingerprint());
    let due = if args.snapshots.is_empty() { due_drills(context, &drills, &chosen) } else { Vec::new() };
    let marks = mass_change_notes(&chosen);
    context.output.table(&table(chosen, &drills))?;
    marks.iter().for_each(|mark| context.output.note(&escape::text(mark)));
    if !due.is_empty() {
        context.output.note(&format!("a drill is due for {}", due.join(", ")));
    }
    Ok(CommandOutcome::Done)
}

/// Explains the `!` markers of mass changes; if one incident has several, only the first. `snapshots` must be sorted
/// oldest first.
fn mass_change_notes(snapshots: &[Snapshot]) -> Vec<String> {
    let mut jobs: BTreeMap<String, Vec<&Snapshot>> = BTreeMap::new();
    snapshots.iter().for_each(|one| jobs.entry(series(one)).or_default().push(one));
    let explain = |[last_good, marked]: [&Snapshot; 2]| {
        let what = match marked.statistics.suspicion {
            Some(Suspicion::Shrunk) => "the source had shrunk",
            Some(Suspicion::Disguised) => "many files had changed without a change in size or time",
            Some(Suspicion::Incompressible) => "contents had been replaced by high-entropy data",
            _ => "the contents of many files had been replaced",
        };
        let (id, last_good_id) = (marked.id.short(), last_good.id.short());
        format!(
            "! mass change in {id}: {what}; the last snapshot before it is {last_good_id}, {}",
            format_minute(last_good.time)
        )
    };
    jobs.values().flat_map(|own| mass_change::onsets(own)).map(explain).collect()
}

/// The jobs that are due for a drill, each with the reason. `snapshots` must be sorted oldest first.
fn due_drills(context: &Context, drills: &[SavedDrill], snapshots: &[Snapshot]) -> Vec<String> {
    let mut seen = HashSet::new();
    let newest = snapshots.iter().rev().filter(|snapshot| seen.insert(name_of(snapshot)));
    let why = |snapshot: &Snapshot| {
        let name = name_of(snapshot);
        let why = due_reason(context, drills, &name, Some(&fingerprint(snapshot)))?;
        Some(format!("{} ({why})", escape::text(&name)))
    };
    newest.filter_map(why).collect()
}

/// The last drill of `snapshot`: its date if it passed, otherwise its verdict.
fn last_drill_label(drills: &[SavedDrill], snapshot: &Snapshot) -> Option<String> {
    drills.iter().rev().find_map(|SavedDrill { drill, .. }| {
        let covers_snapshot =
            |one: &&JobRecovery| one.snapshots.iter().any(|tested| tested.id == snapshot.id);
        let recovery = drill.jobs.iter().find(covers_snapshot)?;
        Some(match recovery.verdict() {
            RecoveryVerdict::Passed => format_minute(drill.finished).chars().take(10).collect(),
            verdict => verdict.as_str().to_owned(),
        })
    })
}

/// A table of the snapshots, grouped by host and job. Empty columns are left out to save space.
fn table(mut snapshots: Vec<Snapshot>, drills: &[SavedDrill]) -> TextTable {
    // A stable sort keeps the order by time within a job.
    snapshots.sort_by_cached_key(|snapshot| (snapshot.host.clone(), series(snapshot)));
    let has_jobs = snapshots.iter().any(|snapshot| snapshot.job.is_some());
    let has_tags = snapshots.iter().any(|snapshot| !snapshot.tags.is_empty());
    let mut table = TextTable::from_header("ID  TIME  HOST…");
    if has_jobs {
        table = table.text_column("JOB", Truncation::End);
    }
    if has_tags {
        table = table.text_column("TAGS", Truncation::End);
    }
    let has_drills = snapshots.iter().any(|snapshot| last_drill_label(drills, snapshot).is_some());
    if has_drills {
        table = table.text_column("DRILLED", Truncation::Never);
    }
    let mut table = table
        .number_column("FILES")
        .number_column("SIZE")
        .number_column("ADDED")
        .text_column("SOURCES", Truncation::Start);
    let mut group = None;
    for snapshot in &snapshots {
        let snapshot_group = Some(series(snapshot));
        if group.is_some() && group != snapshot_group {
            table.add_row([""]);
        }
        group = snapshot_group;
        let counts = &snapshot.statistics;
        let mark = if counts.suspicion.is_some() { " !" } else { "" };
        let mut row = vec![snapshot.id.short() + mark, format_minute(snapshot.time), host_of(snapshot)];
        row.extend(has_jobs.then(|| snapshot.job.clone().unwrap_or_default()));
        row.extend(has_tags.then(|| snapshot.tags.join(",")));
        row.extend(has_drills.then(|| last_drill_label(drills, snapshot).unwrap_or_default()));
        let partial = if snapshot.faults > 0 { "(partial) " } else { "" };
        let imported = snapshot.trusted_import().map(|mark| format!("(from {}) ", mark.from));
        let partial = imported.unwrap_or_default() + partial;
        row.extend([
            format::count(counts.files_new + counts.files_changed + counts.files_unmodified),
            format::size(counts.total_bytes),
            format::size(counts.stored_bytes),
            format!("{partial}{}", format::paths(&snapshot.sources)),
        ]);
        table.add_row(row);
    }
    table
}

/// Date and time to the minute, which is enough to name a snapshot.
fn format_minute(time: Timestamp) -> String {
    let text = format::timestamp(time);
    text.get(..16).map_or_else(|| text.clone(), str::to_owned)
}
