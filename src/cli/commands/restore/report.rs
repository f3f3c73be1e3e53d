//! How `lifeboat restore` shows a plan, and its result.

use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::hints::DAMAGE_HINT;
use context::replicas::WithReplicas;
use engine::repo::snapshot::Snapshot;
use engine::restore::databases::in_use;
use engine::restore::plan::RestorePlan;
use engine::restore::plan::items::EntryAction;
use engine::restore::summary::{EntryFailure, RestoreSummary};
use engine::store::replicas::status::ReplicaSetState;
use engine::text::{escape, format};
use recovery::rescue::components::describe;

/// Maximum number of failures printed as text; the JSON document lists them all.
const FAILURES_LISTED_MAX: usize = 50;

fn action_word(action: EntryAction) -> &'static str {
    match action {
        EntryAction::Create => "create",
        EntryAction::Update => "update",
        EntryAction::Metadata => "metadata",
        EntryAction::Unchanged => "unchanged",
        EntryAction::Kept => "keep",
        EntryAction::Delete => "delete",
        EntryAction::Refuse => "refuse",
        EntryAction::Lost => "lost",
    }
}

pub(crate) fn show(context: &Context, plan: &RestorePlan) -> CommandResult {
    if plan.counts().lost > 0 {
        let entries = format::pluralize(plan.counts().lost, "entry is", "entries are");
        context.report_damage(&format!(
            "{entries} lost, and would not be restored; `lifeboat check` reports what is damaged"
        ));
    }
    if context.output.json {
        return context.output.document(plan);
    }
    context.output.write(|out| {
        let mut result: io::Result<()> = Ok(());
        plan.for_each_change(|path, action, reason| {
            let why = reason.map(|reason| format!(" ({})", escape::text(reason))).unwrap_or_default();
            if result.is_ok() {
                result = writeln!(out, "{:<9} {}{why}", action_word(action), escape::bytes(path));
            }
        });
        result
    })?;
    for warning in plan.warnings() {
        context.output.note(&format!("warning: {}", escape::text(warning)));
    }
    for database in in_use::find_databases_in_use(plan) {
        context.output.warn(&format!("{}: {} before the restore", database.description, database.hint));
    }
    list(context, "incomplete:", &plan.incomplete().named, plan.incomplete().count, &|one| {
        plan.full_path_of(one)
    });
    for pattern in plan.unmatched_includes() {
        context.output.note(&format!("nothing in the snapshot matches --include {}", escape::text(pattern)));
    }
    let counts = plan.counts();
    context.output.note(&format!(
        "would create {}, update {}, delete {}; refuse {}; {} unchanged; fetch {} in {} from {}; nothing was \
         written",
        format::count(counts.create),
        format::count(counts.update),
        format::count(counts.delete),
        format::count(counts.refuse),
        format::count(counts.unchanged),
        format::size(counts.fetch_bytes),
        format::pluralize(counts.requests, "request", "requests"),
        format::pluralize(counts.packs, "pack", "packs"),
    ));
    Ok(CommandOutcome::Done)
}

/// Lists the first few of the `count` entries that were not restored exactly.
fn list(
    context: &Context,
    label: &str,
    failures: &[EntryFailure],
    count: u64,
    path_of: &dyn Fn(&EntryFailure) -> String,
) {
    for failure in failures.iter().take(FAILURES_LISTED_MAX) {
        let path = path_of(failure);
        let (path, why) = (escape::text(&path), escape::text(&failure.why));
        context.output.warn(&format!("{label} {path}: {why}"));
    }
    let more = count.saturating_sub(FAILURES_LISTED_MAX as u64);
    if more > 0 {
        context.output.warn(&format!("{label} {} more; --json lists them", format::count(more)));
    }
}

pub(crate) fn print_result(
    context: &Context,
    summary: &RestoreSummary,
    snapshot: &Snapshot,
    to_file: Option<&Path>,
    replicas: Option<&ReplicaSetState>,
) -> CommandResult {
    if context.output.json {
        let report = object! {
            #[serde(flatten)] summary: summary,
            snapshot_time: snapshot.time,
            snapshot_tags: &snapshot.tags,
            snapshot_summary: describe(snapshot),
        };
        return context.output.document(&WithReplicas { report: &report, replicas });
    }
    let path_of = |one: &EntryFailure| one.full_path(&summary.target);
    list(context, "not restored:", &summary.failed, summary.failed.len() as u64, &path_of);
    list(context, "refused:", &summary.refusals, summary.refused, &path_of);
    list(context, "incomplete:", &summary.incomplete, summary.incomplete_count, &path_of);
    if summary.failed.iter().any(|failure| failure.damage) {
        context.output.warn(&format!("the repository is damaged: {DAMAGE_HINT}"));
    }
    for pattern in &summary.unmatched {
        context.output.note(&format!("nothing in the snapshot matches --include {}", escape::text(pattern)));
    }
    if context.output.quiet {
        return Ok(CommandOutcome::Done);
    }
    let elapsed = Duration::from_secs_f64(summary.duration_seconds);
    let id = summary.snapshot.short();
    let restored = match (to_file, summary.target.as_str()) {
        (Some(file), _) => format!("restored {} from snapshot {id}", escape::path(file)),
        (None, "/") => {
            let files = format::pluralize(summary.files, "file", "files");
            format!("restored {files} in place from snapshot {id}")
        }
        (None, target) => format!("restored snapshot {id} to {}", escape::text(target)),
    };
    let mut text = format!(
        "{restored} in {}\n\
         files    {} written ({}), {} unchanged; {}, {}\n\
         data     {} fetched in {}\n",
        format::duration(elapsed),
        format::count(summary.files),
        format::size(summary.written_bytes),
        format::count(summary.unchanged),
        format::pluralize(summary.dirs, "directory", "directories"),
        format::pluralize(summary.others, "other", "others"),
        format::size(summary.fetched_bytes),
        format::pluralize(summary.requests, "request", "requests"),
    );
    // Writing to a string cannot fail.
    if let Some(verified) = summary.verified {
        let _ = writeln!(text, "verified {}", format::pluralize(verified, "file", "files"));
    }
    if summary.kept > 0 {
        let kept = format::pluralize(summary.kept, "existing entry", "existing entries");
        let _ = writeln!(
            text,
            "kept     {kept}, as --overwrite says; --dry-run shows which, and any copies beside them"
        );
    }
    if summary.deleted > 0 {
        let _ = writeln!(text, "deleted  {}", format::pluralize(summary.deleted, "entry", "entries"));
    }
    if summary.warning_count > 0 {
        let _ = writeln!(text, "warnings {}", format::count(summary.warning_count));
    }
    if !summary.failed.is_empty() || summary.refused > 0 {
        let failed = format::pluralize(summary.failed.len() as u64, "entry", "entries");
        let _ = writeln!(text, "FAILED   {failed} not restored, {} refused", format::count(summary.refused));
    }
    if summary.incomplete_count > 0 {
        let incomplete = format::pluralize(summary.incomplete_count, "entry", "entries");
        let _ = writeln!(text, "PARTIAL  {incomplete} not identical to the source");
    }
    context.output.text(&text)
}
