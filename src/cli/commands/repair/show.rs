//! Human-readable output of `lifeboat repair`: its plan, and what it has done.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::maintain::check::report::{CheckFinding, CheckReport, CheckSeverity};
use engine::maintain::repair::RepairReport;
use engine::repo::remedy::Remedy;
use engine::text::{escape, format};

use crate::cli::commands::check::repair_objects;
use crate::cli::commands::repair::replica_copies::ReplicaRepairs;

/// Maximum number of findings that are listed; `check` lists all.
const FINDINGS_SHOWN: usize = 20;

/// Lists the findings that the repair will try to fix.
pub(crate) fn print_plan(context: &Context, report: &CheckReport) -> CommandResult {
    if context.output.json || context.output.quiet {
        return Ok(CommandOutcome::Done);
    }
    let is_planned =
        |one: &&CheckFinding| one.severity != CheckSeverity::Accepted && one.remedy == Remedy::Repair;
    context.output.text(&format_findings("to repair", report.findings.iter().filter(is_planned).collect()))
}

/// Lists the damage that the repair leaves.
pub(crate) fn remaining_damage(report: &CheckReport, is_dry_run: bool) -> String {
    let remains = |one: &&CheckFinding| {
        one.severity == CheckSeverity::Damage && (!is_dry_run || one.remedy.needs_decision())
    };
    format_findings("not repaired", report.findings.iter().filter(remains).collect())
}

fn format_findings(heading: &str, findings: Vec<&CheckFinding>) -> String {
    let line = |one: &&CheckFinding| {
        format!("{heading}: {}: {}\n", escape::text(&one.object), escape::text(&one.what))
    };
    let mut text: String = findings.iter().take(FINDINGS_SHOWN).map(line).collect();
    if findings.len() > FINDINGS_SHOWN {
        text.push_str(&format!(
            "{heading}: {} more\n",
            format::count((findings.len() - FINDINGS_SHOWN) as u64)
        ));
    }
    text
}

pub(crate) fn print_result(
    context: &Context,
    report: &RepairReport,
    copies: &ReplicaRepairs,
    is_dry_run: bool,
) -> CommandResult {
    if report.decisions_dropped > 0 {
        let (singular, plural) = ("decision about snapshots", "decisions about snapshots");
        context.output.warn(&format!(
            "{} had no intact copy: check `lifeboat snapshots`, and repeat any `forget` or `protect` \
             that was lost",
            format::pluralize(report.decisions_dropped, singular, plural),
        ));
    }
    for (name, why) in &report.packs_unusable {
        context.output.warn(&format!("pack {name} cannot be added to the index: {why}"));
    }
    if context.output.quiet {
        return Ok(CommandOutcome::Done);
    }
    let mut lines: Vec<String> = Vec::new();
    lines.extend(copies.replaced.iter().map(|name| format!("bad copies of {name} replaced")));
    if !copies.added.is_empty() {
        let count = format::pluralize(copies.added.len() as u64, "object", "objects");
        lines.push(format!("{count} copied to the replicas that lacked them"));
    }
    lines.extend(report.objects_mended.iter().map(|name| format!("{name} rewritten")));
    lines.extend(report.leftovers_deleted.iter().map(|name| format!("remains of {name} removed")));
    lines.extend(repair_objects::sidecars_added_line(report.sides_added));
    if report.chunks_rescued > 0 {
        let chunks = format::pluralize(report.chunks_rescued, "intact chunk", "intact chunks");
        lines.push(format!("{chunks} copied out of damaged packs"));
    }
    lines.push(format!(
        "{} added back to the index, {} replaced",
        format::pluralize(report.packs_indexed, "pack", "packs"),
        format::pluralize(report.segments_replaced, "damaged segment", "damaged segments"),
    ));
    lines.extend(report.kept_aside.iter().map(|place| format!("the previous contents are kept as {place}")));
    let dry_run_prefix = if is_dry_run { "would be done: " } else { "" };
    context.output.text(
        &lines.iter().map(|line| format!("{dry_run_prefix}{}\n", escape::text(line))).collect::<String>(),
    )
}
