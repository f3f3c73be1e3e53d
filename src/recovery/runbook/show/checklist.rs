//! A runbook on paper: a checklist for when no computer works.
//!
//! The checklist contains everything that would otherwise be looked up: the inputs with their defaults, every
//! step with space for who did it and when, and the recipients with their phone numbers.

use engine::base::duration::format_duration;
use engine::text::format::pluralize;
use engine::text::report::{ReportDocument, SectionBody};

use crate::runbook::engine::PlannedStep;
use crate::runbook::model::{NamedValue, Phase, Runbook, RunbookInput};
use crate::runbook::show::{ContactLine, objectives};

/// A blank to fill in by hand. It uses dots, because underscores are markup in Markdown.
const BLANK: &str = "......................";

/// Groups the steps by phase. Steps that run only if needed come last.
fn group_by_phase(planned: &[PlannedStep]) -> Vec<(&'static str, Vec<&PlannedStep>)> {
    let mut chapters: Vec<(&'static str, Vec<&PlannedStep>)> = Phase::ALL
        .iter()
        .map(|phase| {
            let is_in_phase = |step: &&PlannedStep| step.phase == phase.as_str() && !step.only_if_needed;
            (phase.title(), planned.iter().filter(is_in_phase).collect())
        })
        .collect();
    chapters.push(("Only if needed", planned.iter().filter(|step| step.only_if_needed).collect()));
    chapters.retain(|(_, steps)| !steps.is_empty());
    chapters
}

fn remarks(step: &PlannedStep) -> Vec<String> {
    let mut remarks = Vec::new();
    remarks.extend(step.when.as_ref().map(|when| format!("Only when {when}")));
    remarks.extend((!step.needs.is_empty()).then(|| format!("After {}", step.needs.join(", "))));
    let timeout = step.timeout_seconds.map(std::time::Duration::from_secs);
    remarks.extend(timeout.map(|limit| format!("Within {}", format_duration(limit))));
    match step.on_failure.as_str() {
        "halt" => {}
        "continue" => remarks.push("If it fails: continue".into()),
        "rollback" => remarks.push("If it fails: undo all steps in reverse order".into()),
        other => remarks.push(format!("If it fails: {other}")),
    }
    remarks
}

/// The checklist, for printing as Markdown or HTML.
pub fn checklist(runbook: &Runbook, planned: &[PlannedStep], contacts: &[ContactLine]) -> ReportDocument {
    let mut report = ReportDocument::new(&runbook.title);
    let mut paragraph = |text: String| {
        if !text.is_empty() {
            report.continue_section(SectionBody::Text(text));
        }
    };
    paragraph(runbook.description.trim().to_owned());
    paragraph(objectives(runbook).join("; "));
    paragraph(format!("Started at {BLANK} by {BLANK}"));
    if !runbook.inputs.is_empty() {
        report.add("Inputs", SectionBody::Pairs(runbook.inputs.iter().map(input_row).collect()));
    }
    let mut number = 0;
    for (title, steps) in group_by_phase(planned) {
        report.add(title, SectionBody::Text(pluralize(steps.len() as u64, "step", "steps")));
        for step in steps {
            number += 1;
            report.continue_section(SectionBody::Tasks(vec![format!(
                "{number}. {} ({})",
                step.title, step.kind
            )]));
            let remarks = remarks(step);
            if !remarks.is_empty() {
                report.continue_section(SectionBody::Text(format!("{}.", remarks.join(". "))));
            }
            report.continue_section(SectionBody::Lines(step.does.clone()));
            report.continue_section(SectionBody::Text(format!("Done at {BLANK} by {BLANK} remarks {BLANK}")));
        }
    }
    if !contacts.is_empty() {
        let details_or_blank = |how: &str| if how.is_empty() { BLANK.to_owned() } else { how.to_owned() };
        let contact_rows =
            contacts.iter().map(|person| (person.name.clone(), details_or_blank(&person.details)));
        report.add("Contacts", SectionBody::Pairs(contact_rows.collect()));
    }
    report
}

/// An input with its description, its default, and a blank for the actual value.
fn input_row(input: &NamedValue<RunbookInput>) -> (String, String) {
    (format!("<{}>", input.name), format!("{} {BLANK}", describe_input(input)))
}

/// An input's description, and its default value.
pub(crate) fn describe_input(input: &NamedValue<RunbookInput>) -> String {
    let value = &input.value;
    let help = if value.help.is_empty() { value.kind.expected() } else { value.help.clone() };
    let default = value.default.as_ref().map(|default| {
        format!("; default: {}", default.as_str().map_or_else(|| default.to_string(), str::to_owned))
    });
    format!("{help}{}", default.unwrap_or_default())
}
