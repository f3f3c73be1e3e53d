//! Lists the changes that a plan makes to a live machine, for the user to confirm.
//!
//! Disks are confirmed separately (`apply::disks`), and a sandbox needs no confirmation. Neither does
//! restoring files to a directory where nothing is replaced or deleted, unless that is the running system.

use std::collections::BTreeMap;

use engine::text::format::{count, pluralize, size};
use machine::action::RestoreStage;

use crate::plan::artefact::{BuiltPlan, PlanStep, RootState, StepWork};
use crate::plan::file::model::TargetKind;

/// Maximum overwritten files named in the confirmation.
const OVERWRITTEN_SHOWN_MAX: usize = 10;
/// Maximum deleted files named for each step.
const DELETED_SHOWN_MAX: usize = 3;

/// The changes, one per line; empty if no confirmation is needed.
pub(crate) fn changes(plan: &BuiltPlan) -> Vec<String> {
    let content = &plan.content;
    let has_actions = content.steps.iter().any(|step| matches!(step.work, StepWork::Action(_)));
    let is_destructive = |step: &PlanStep| {
        step.amount().replaced > 0 || matches!(&step.work, StepWork::Files(files) if files.delete)
    };
    let is_filled = content.expects.root == RootState::Filled
        && (content.target.root == "/" || content.steps.iter().any(is_destructive));
    if content.target.kind != TargetKind::RunningSystem || !(is_filled || has_actions) {
        return Vec::new();
    }
    let (mut bytes, mut entries, mut deletes) = (0, 0, false);
    let mut others: BTreeMap<&'static str, Vec<&str>> = BTreeMap::new();
    for step in &content.steps {
        match &step.work {
            StepWork::Files(files) => {
                bytes += files.amount.bytes;
                entries += files.amount.entries;
                deletes |= files.delete;
            }
            StepWork::Action(action) => {
                others.entry(stage_label(action.stage)).or_default().push(&step.title)
            }
            StepWork::Verify(_) => {}
        }
    }
    let mut lines = Vec::new();
    if entries > 0 {
        let root = &content.target.root;
        let restored = pluralize(entries, "entry", "entries");
        lines.push(format!("{restored} ({}) restored below {root}", size(bytes)));
    }
    lines.push(match describe_overwritten(plan) {
        Some(files) => format!("OVERWRITES {files}"),
        None => "overwrites no file".into(),
    });
    lines.extend(deletes.then(|| "files that are not in the snapshot are removed".to_owned()));
    lines.extend(deletions(plan));
    lines.extend(others.into_iter().map(|(what, titles)| match titles.as_slice() {
        [title] => format!("{what}: {title}"),
        [first, rest @ ..] => {
            format!("{what}: {first}, and {} more", pluralize(rest.len() as u64, "step", "steps"))
        }
        [] => what.to_owned(),
    }));
    lines
}

/// Names the files that differ and are overwritten, or the first few of them; `None` if there are none.
pub fn describe_overwritten(plan: &BuiltPlan) -> Option<String> {
    let steps = &plan.content.steps;
    let replaced_count: u64 = steps.iter().map(|step| step.amount().replaced).sum();
    let paths: Vec<String> =
        steps.iter().flat_map(PlanStep::overwritten_paths).map(|path| path.to_string()).collect();
    let shown = &paths[..paths.len().min(OVERWRITTEN_SHOWN_MAX)];
    match replaced_count - shown.len() as u64 {
        _ if replaced_count == 0 => None,
        0 => Some(shown.join(", ")),
        more => Some(format!(
            "{}, and {} more (`lifeboat plan show {} --whole`)",
            shown.join(", "),
            count(more),
            plan.short_id()
        )),
    }
}

/// A line for each step that deletes something, so that a database's many files do not hide a folder's few.
pub fn deletions(plan: &BuiltPlan) -> impl Iterator<Item = String> {
    plan.content.steps.iter().filter_map(|step| {
        let StepWork::Files(files) = &step.work else { return None };
        let mut paths: Vec<String> =
            files.deleted.iter().take(DELETED_SHOWN_MAX).map(ToString::to_string).collect();
        if files.deleted.len() > DELETED_SHOWN_MAX {
            paths.push(format!("and more (`lifeboat plan show {} --whole`)", plan.short_id()));
        }
        (!paths.is_empty()).then(|| format!("DELETES {}", paths.join(", ")))
    })
}

fn stage_label(stage: RestoreStage) -> &'static str {
    match stage {
        RestoreStage::Users => "accounts",
        RestoreStage::Packages => "packages",
        RestoreStage::Services => "services",
        RestoreStage::Databases => "databases",
        RestoreStage::Disks | RestoreStage::FileSystems | RestoreStage::Files | RestoreStage::Boot => {
            "system"
        }
        RestoreStage::Custom => "commands",
    }
}
