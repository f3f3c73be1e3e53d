//! Human-readable output of `lifeboat check`.

use std::fmt::Write as _;

use context::Context;
use context::exit::CommandResult;
use engine::base::check::CheckRecord;
use engine::base::error_kind::ErrorKind;
use engine::maintain::check::report::{CheckReport, CheckSeverity};
use engine::repo::remedy::{Remedy, RemedyCommand};
use engine::text::{escape, format};
use monitoring::notify::alarm::alarm_body;

/// Maximum findings per notification, and paths per finding. The suggested command shows the rest.
const ALARM_FINDINGS_MAX: usize = 5;

/// Prints the result; the replicas in `away` were unreachable.
pub(crate) fn print_result(
    context: &Context,
    report: &CheckReport,
    unreachable_replicas: &[&str],
) -> CommandResult {
    let style = context.output.style;
    let (mut text, remedy) = (String::new(), report.remedy());
    for finding in &report.findings {
        let severity = match finding.severity {
            CheckSeverity::Damage if finding.is_mendable => style.yellow("mendable"),
            CheckSeverity::Damage => style.red("damage"),
            CheckSeverity::Warning => style.yellow("warning"),
            CheckSeverity::Accepted if context.output.verbose == 0 => continue,
            CheckSeverity::Accepted => "accepted".into(),
        };
        // Writing to a string cannot fail.
        let _ =
            writeln!(text, "{severity} {}: {}", escape::text(&finding.object), escape::text(&finding.what));
        let consequence = &finding.consequence;
        if !consequence.text.is_empty() {
            let _ = writeln!(text, "    {}", escape::text(&consequence.text));
        }
        if consequence.snapshot_count > 0 {
            let shown_ids: Vec<String> =
                consequence.snapshots.iter().take(5).map(|id| id.chars().take(8).collect()).collect();
            let counted = format::pluralize(consequence.snapshot_count, "snapshot", "snapshots");
            let _ = writeln!(text, "    {counted} affected: {}", shown_ids.join(" "));
        }
        for path in consequence.paths.iter().take(5) {
            let _ = writeln!(text, "    loses {}", escape::text(path));
        }
        if !finding.advice.is_empty() && (finding.remedy != remedy || remedy == Remedy::None) {
            let _ = writeln!(text, "    {}", escape::text(&finding.advice));
        }
    }
    let is_shown =
        |check: &&CheckRecord| check.is_not_checked() && (check.is_required || !context.output.quiet);
    let remarks = report.remarks.iter().filter(|_| !context.output.quiet).cloned();
    for line in report.checks.iter().filter(is_shown).map(CheckRecord::to_string).chain(remarks) {
        let _ = writeln!(text, "{}", escape::text(&line));
    }
    let counts = &report.counts;
    if counts.unprotected_objects > 0 && !context.output.quiet {
        let count = format::pluralize(counts.unprotected_objects, "object lacks", "objects lack");
        let _ = writeln!(text, "{count} parity or a redundant copy; `lifeboat repair` adds them");
    }
    let totals = format!(
        "{}, {}, {}, {}; {}; {} read ({})",
        format::pluralize(counts.snapshots, "snapshot", "snapshots"),
        format::pluralize(counts.packs, "pack", "packs"),
        format::pluralize(counts.segments, "segment", "segments"),
        format::pluralize(counts.trees, "tree", "trees"),
        format::pluralize(counts.chunks, "chunk reference", "chunk references"),
        format::pluralize(counts.packs_read, "pack", "packs"),
        format::size(counts.pack_bytes_read),
    );
    let totals = format!("{totals}\n{}", coverage_summary(report));
    if report.failure() == Some(ErrorKind::Damage) {
        let _ = writeln!(text, "{}: {}\n{totals}", style.red("DAMAGED"), damage_summary(report));
    } else if report.lacks_key {
        let _ = writeln!(text, "{}", listing_only_summary(report));
    } else if report.withheld.is_some() {
        let _ = writeln!(text, "not all snapshots could be checked; no damage found in the rest\n{totals}");
    } else if report.is_partial() {
        let _ = writeln!(text, "not everything was checked; no damage found in the rest\n{totals}");
    } else if !context.output.quiet {
        let unreachable_note = if unreachable_replicas.is_empty() {
            String::new()
        } else {
            format!("; not compared: {}", unreachable_replicas.join(", "))
        };
        let verdict =
            match report.findings.iter().filter(|one| one.severity == CheckSeverity::Accepted).count() {
                0 if report.findings.iter().any(|one| one.code == "mended") => "no damage is left".to_owned(),
                0 => "no damage found".to_owned(),
                count => {
                    let count = format::pluralize(
                        count as u64,
                        "accepted finding remains",
                        "accepted findings remain",
                    );
                    format!("no new damage found; {count} (-v shows what is lost)")
                }
            };
        let _ = writeln!(text, "{verdict}{}\n{totals}", escape::text(&unreachable_note));
    }
    context.output.text(&(text + &next_step(context, &remedy)))
}

/// How much damage there is, how much of it can be repaired, and what is lost.
fn damage_summary(report: &CheckReport) -> String {
    let repairable = match report.mendable_count {
        0 => String::new(),
        count if count == report.damage_count => ", which can be repaired".into(),
        count => format!(", of which {} can be repaired", format::count(count)),
    };
    format!(
        "{} of damage{repairable}; {}",
        format::pluralize(report.damage_count, "finding", "findings"),
        report.describe_losses()
    )
}

/// The line that names `remedy` as the next step; empty if there is none.
pub(crate) fn next_step(context: &Context, remedy: &Remedy) -> String {
    match remedy {
        Remedy::None => String::new(),
        remedy => format!("Next: {}\n", escape::text(&remedy.advice(context.global.repo.as_deref()))),
    }
}

/// The notification text for damage: its extent, the first findings and advice. Otherwise, what was not checked.
pub(crate) fn alarm_text(report: &CheckReport, remedy: &Remedy, repository: &str) -> String {
    if report.failure() != Some(ErrorKind::Damage) {
        let skipped_checks = report.checks.iter().filter(|check| check.is_not_checked() && check.is_required);
        return Vec::from_iter(skipped_checks.map(CheckRecord::to_string)).join("\n");
    }
    let mut text = format!("{}.\n", damage_summary(report));
    let damage = || report.findings.iter().filter(|finding| finding.severity == CheckSeverity::Damage);
    for finding in damage().take(ALARM_FINDINGS_MAX) {
        let _ = writeln!(text, "- {}: {}", finding.object, finding.what);
        finding.consequence.paths.iter().take(ALARM_FINDINGS_MAX).for_each(|path| {
            let _ = writeln!(text, "  loses {path}");
        });
    }
    let command = match remedy {
        Remedy::None => format!("lifeboat check --repo {}", escape::shell(repository)),
        remedy => RemedyCommand::from(remedy.clone()).safe_command_line(Some(repository)),
    };
    alarm_body(format!("{text}\n{}", remedy.advice(Some(repository))).trim_end(), &command)
}

/// The result of a check whose key cannot read snapshots.
fn listing_only_summary(report: &CheckReport) -> String {
    format!(
        "no snapshot was checked; {} and {} of the index are present, and no damage was found in them",
        format::pluralize(report.counts.packs, "pack", "packs"),
        format::pluralize(report.counts.segments, "segment", "segments"),
    )
}

/// How much of the repository was read completely, now and by earlier checks.
fn coverage_summary(report: &CheckReport) -> String {
    let coverage = &report.readings.coverage;
    let packs = format::pluralize(coverage.packs, "pack", "packs");
    let mut text = match coverage.oldest {
        _ if coverage.packs == 0 => String::new(),
        _ if coverage.never_read == coverage.packs => {
            "no pack has ever been read in full; use --read-data to read them".into()
        }
        Some(oldest) if coverage.never_read == 0 => {
            format!("all {packs} were completely read since {}", format::timestamp(oldest))
        }
        _ => format!("{} of {packs} were never completely read", coverage.never_read),
    };
    if coverage.overdue > 0 {
        let overdue = format::pluralize(coverage.overdue, "pack is", "packs are");
        text.push_str(&format!("\n{overdue} overdue: not read within --max-age; run the command again"));
    }
    text
}
