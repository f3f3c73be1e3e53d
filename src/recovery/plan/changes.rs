//! Lists the changes that a plan makes to a live machine, for the user to confirm.
//!
//! Disks are confirmed separately (`apply::disks`), and a sandbox needs no confirmation. Neither does
//! restoring files to a directory where nothing is replaced or deleted, unless that is the running system.

use std::collections::BTreeMap;

use engine::text::format::{count, pluralize, size};
use machine::action::recovery::ExistingClusterPolicy;
use machine::action::task::LoadTask;
use machine::action::{ActionOperation, DoneCheck, PlanAction, RestoreStage};

use crate::plan::artefact::{BuiltPlan, PlanStep, RootState, StepWork};
use crate::plan::file::model::TargetKind;
use crate::plan::probe::VerifyProbe;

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
            StepWork::Action(action) if is_own_command(action) => {}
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
    lines.extend(replaced_databases(plan));
    lines.extend(others.into_iter().map(|(what, titles)| match titles.as_slice() {
        [title] => format!("{what}: {title}"),
        [first, rest @ ..] => {
            format!("{what}: {first}, and {} more", pluralize(rest.len() as u64, "step", "steps"))
        }
        [] => what.to_owned(),
    }));
    lines.extend(own_commands(plan).into_iter().map(|command| format!("runs {command}")));
    lines
}

/// How many files differ and are overwritten, and the paths that the plan records of them.
pub fn overwritten(plan: &BuiltPlan) -> (u64, Vec<String>) {
    let steps = &plan.content.steps;
    let paths = steps.iter().flat_map(PlanStep::overwritten_paths).map(|path| path.to_string());
    (steps.iter().map(|step| step.amount().replaced).sum(), paths.collect())
}

/// What a plan that has just been built would open to other accounts.
pub fn reopened(plan: &BuiltPlan) -> impl Iterator<Item = String> {
    let paths = plan.content.steps.iter().flat_map(|step| match &step.work {
        StepWork::Files(files) => &files.reopened[..],
        _ => &[],
    });
    paths.map(ToString::to_string)
}

/// Names the files that differ and are overwritten, or the first few of them; `None` if there are none.
pub fn describe_overwritten(plan: &BuiltPlan) -> Option<String> {
    let (replaced_count, paths) = overwritten(plan);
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

pub(crate) fn actions(plan: &BuiltPlan) -> impl Iterator<Item = (&PlanStep, &PlanAction)> {
    plan.content.steps.iter().filter_map(|step| match &step.work {
        StepWork::Action(action) => Some((step, &**action)),
        _ => None,
    })
}

/// The databases that the plan replaces, if they exist. Those of a sandbox are its own.
pub(crate) fn replaced_databases(plan: &BuiltPlan) -> Vec<String> {
    let line = |(step, action): (&PlanStep, &PlanAction)| match &action.operation {
        ActionOperation::Recover(recovery) if recovery.occupant != ExistingClusterPolicy::Refuse => {
            let fate = match recovery.occupant {
                ExistingClusterPolicy::Overwrite => "its present data is lost",
                ExistingClusterPolicy::SetAside => "it is moved aside",
                _ => "only if it has no tables",
            };
            Some(format!("REPLACES the cluster in {}: {fate}", recovery.directory))
        }
        _ if action.overwrites.is_some() => {
            let name =
                action.task().and_then(LoadTask::database).map(str::to_owned).or(action.writes.clone());
            // `replaces` is the engine, the server's address, and the name that the database gets.
            let what = match (name, action.replaces.as_deref().and_then(|it| it.split_once(' '))) {
                (Some(name), Some((engine, place))) => match place.strip_suffix(name.as_str()).map(str::trim)
                {
                    Some("") => format!("the {engine} database {name}"),
                    Some(server) => format!("the {engine} database {name} at {server}"),
                    None => format!("the {engine} database {place}"),
                },
                (None, Some((engine, place))) => format!("the {engine} database {place}"),
                (_, None) => format!("a database ({})", step.title),
            };
            Some(format!("REPLACES {what}, if it exists: its present data is lost"))
        }
        _ => None,
    };
    let is_live = plan.content.target.kind != TargetKind::Sandbox;
    let mut lines: Vec<String> = actions(plan).filter(|_| is_live).filter_map(line).collect();
    lines.dedup();
    lines
}

pub(crate) fn stage_label(stage: RestoreStage) -> &'static str {
    match stage {
        RestoreStage::Users => "accounts",
        RestoreStage::Packages => "packages",
        RestoreStage::Services | RestoreStage::Custom => "services",
        RestoreStage::Databases => "databases",
        RestoreStage::Disks => "disks",
        RestoreStage::FileSystems => "file systems",
        RestoreStage::Files | RestoreStage::Boot => "system",
    }
}

/// Whether `action` runs a command of the plan file. Its title is then the command; a plan file cannot give it another.
pub(crate) fn is_own_command(action: &PlanAction) -> bool {
    action.stage == RestoreStage::Custom && action.title.starts_with("run ")
}

/// The commands of the plan file in full, with those that verify and clean up.
pub(crate) fn own_commands(plan: &BuiltPlan) -> Vec<String> {
    let mut lines = Vec::new();
    for step in &plan.content.steps {
        match &step.work {
            StepWork::Action(action) if is_own_command(action) => {
                if let Some(DoneCheck::Succeeds(check)) = &action.check {
                    lines.push(format!("{}, to see whether it is done: {}", step.component, check.display()));
                }
                if let ActionOperation::Run { commands } = &action.operation {
                    lines.extend(
                        commands.iter().map(|command| format!("{}: {}", step.component, command.display())),
                    );
                }
            }
            StepWork::Verify(verify) => {
                if let VerifyProbe::Command { command, .. } = &verify.probe {
                    lines.push(format!("{}, to verify: {}", step.component, command.display()));
                }
            }
            _ => {}
        }
    }
    lines
        .extend(plan.content.cleanup.iter().map(|(_, command)| format!("at the end: {}", command.display())));
    lines
}
