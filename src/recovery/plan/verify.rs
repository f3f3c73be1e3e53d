//! Checks that a plan is still valid: its snapshots, target and programs must be unchanged.

use engine::base::error_kind::chain;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::{SnapshotError, listing};
use machine::action::Place;

use crate::plan::artefact::{Plan, RootFound};
use crate::plan::disks;
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::look;

/// Lists what has changed since the plan was built; empty if the plan is still valid. If a run has started
/// (`is_begun`), the target is not checked, because the run itself changes it.
pub fn changes(plan: &Plan, indexed: &IndexedRepository, is_begun: bool) -> Result<Vec<String>, PlanError> {
    let content = &plan.content;
    let repository = indexed.repository();
    let mut changes = Vec::new();
    if repository.id().to_string() != content.repository {
        changes.push(format!(
            "it was built from the repository {}, and this is {}",
            content.repository,
            repository.id()
        ));
        return Ok(changes);
    }
    for pinned in &content.snapshots {
        match listing::find(repository.client(), repository.keyring(), &pinned.id.to_string()) {
            Ok(found) if found.time == pinned.time && found.host == pinned.host => {}
            Ok(_) => changes.push(format!("the snapshot {} has changed", pinned.id.short())),
            Err(error @ SnapshotError::Store(_)) => return Err(error.into()),
            Err(error) => {
                changes.push(format!("the snapshot {} cannot be used: {}", pinned.id.short(), chain(&error)))
            }
        }
    }
    // The plans of earlier releases keep working.
    if content.compare_tool(env!("CARGO_PKG_VERSION")).is_gt() {
        changes.push(format!(
            "it was built by lifeboat {}, and this is {}",
            content.tool,
            env!("CARGO_PKG_VERSION")
        ));
    }
    tools(plan, &mut changes);
    if !is_begun {
        target(plan, &mut changes)?;
    }
    Ok(changes)
}

fn tools(plan: &Plan, changes: &mut Vec<String>) {
    let now = look::tools(&plan.content.steps);
    for (name, hash) in &plan.content.expects.tools {
        match now.get(name) {
            Some(Some(now)) if now == hash => {}
            Some(Some(_)) => changes.push(format!("the program {name} has changed since the plan was built")),
            _ => changes.push(format!("the program {name} is no longer installed")),
        }
    }
}

fn target(plan: &Plan, changes: &mut Vec<String>) -> Result<(), PlanError> {
    let content = &plan.content;
    let (was, is) = (content.expects.root, look::root(&content.target.root)?);
    let shown = |found: RootFound| match found {
        RootFound::Absent => "missing",
        RootFound::Empty => "empty",
        RootFound::Filled => "not empty",
    };
    // A running system changes all the time, but any other root should be as it was at build time.
    if was != is && content.target.kind != TargetKind::RunningSystem {
        changes.push(format!(
            "{} was {} when the plan was built, and is {} now",
            content.target.root,
            shown(was),
            shown(is)
        ));
    }
    for target in &content.target.disks {
        let Place::Device(identity) = &target.disk.place else { continue };
        let Some(found) = content.expects.disks.get(&target.disk.name) else { continue };
        match disks::find(identity) {
            Err(error) => changes.push(chain(&error)),
            Ok(disk) if disk.size_bytes != found.size_bytes => changes.push(format!(
                "{} had {} bytes when the plan was built, and now has {}",
                disk.path, found.size_bytes, disk.size_bytes
            )),
            Ok(disk) if !disks::is_same(&found.identity, &disk) => {
                changes.push(format!("{} is another disk now ({})", disk.path, found.identity));
            }
            Ok(_) => {}
        }
    }
    Ok(())
}
