//! Judges a recovery: compares the restored files, and turns the record of a plan's run into findings.

use std::collections::BTreeMap;

use crate::base::ids::SnapshotId;
use crate::base::monitor::Event;
use crate::base::time::Timestamp;
use crate::browse::reading::Reading;
use crate::plan::apply::record::{RunRecord, StepRecord};
use crate::plan::apply::{self, Options, apply};
use crate::plan::artefact::{Files, Plan, Step, Work};
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::files;
use crate::repo::visible;
use crate::rescue::compare::{Compared, Part, compare};
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::record::{MATCHES, Rehearsal, Verdict};
use crate::rescue::whole::{FILES, database_of};
use crate::restore::options::literal_pattern;
use crate::restore::owners::Resolver;
use crate::restore::repository::{RepositorySource, origin_of};
use crate::sys::process;
use crate::text::format::counted;

/// Metadata that is never compared.
pub const NEVER_COMPARED: &str = "access times, inode flags and hard links";

/// Parts of a server database that are never compared with its dump.
const NOT_COMPARED: &str = "views, functions, triggers and privileges";
/// Appended when a database's rows were counted but not compared.
const ONLY_COUNTED: &str = "(only its tables and row counts were compared)";

pub fn age(rehearsal: &Rehearsal, now: Timestamp) -> u64 {
    let oldest = rehearsal.snapshots.iter().map(|tested| tested.time.seconds).min();
    oldest.map_or(0, |time| now.seconds.saturating_sub(time).max(0) as u64)
}

pub fn applied(context: &Context<'_>, plan: &Plan, options: &Options) -> Result<RunRecord, RescueError> {
    let run = apply::Context {
        plan,
        options,
        indexed: context.indexed,
        state_dir: context.scratch,
        safeguards: context.safeguards,
        memory_limit: context.memory_limit,
        operator: context.operator,
        monitor: context.monitor,
        interrupt: context.interrupt,
        clock: context.clock,
        host: context.host,
    };
    Ok(apply(&run, None)?)
}

/// Compares the files that `step` restored.
pub fn examine(
    context: &Context<'_>,
    plan: &Plan,
    (step, files): (&Step, &Files),
    record: Option<&StepRecord>,
    rehearsal: &mut Rehearsal,
) -> Result<(), RescueError> {
    context.monitor.event(Event::Stage("comparing"));
    let repository = context.indexed.repository();
    let found = visible::find(repository.client(), repository.keyring(), &step.snapshot.to_string());
    let snapshot = found.map_err(PlanError::Snapshot)?;
    let root = &plan.content.target.root;
    let mut options = files::options(root, files, context.scratch, context.indexed, None);
    if plan.content.target.kind == TargetKind::RunningSystem {
        let source = RepositorySource::new(context.indexed).map_err(PlanError::from)?;
        let origin = origin_of(&snapshot).map_err(PlanError::from)?;
        files::settle_owners(root, &source, &origin, &mut options).map_err(PlanError::Look)?;
    }
    let part = Part {
        snapshot: &snapshot,
        from: files.from.as_deref(),
        paths: &files.paths,
        root: files::directory(root, files),
        exclude: &files.exclude,
        sample: files.sample,
        is_root: process::is_root(),
        has_devices: files::takes_devices(root.as_ref()).map_err(PlanError::Look)?,
        owners: Resolver::new(&options.owners),
        withheld: context.safeguards.trust_files(context.indexed, &snapshot, files).withheld(),
    };
    let (monitor, interrupt) = (context.monitor, context.interrupt);
    let reading = Reading { repository: context.indexed, monitor, interrupt, threads: process::cpus() };
    let compared = compare(&reading, &part)?;
    if let Some(why) = record.and_then(|record| record.why.as_deref()) {
        let verdict = if compared.different.count > 0 { Verdict::Damage } else { Verdict::Partial };
        rehearsal.find(verdict, FILES, step.title.clone(), why);
    }
    // An excluded path that another step restores is compared by that step, so do not list it.
    let others = plan.content.steps.iter().filter_map(|other| match &other.work {
        Work::Files(files) if other.id != step.id => Some(&files.paths),
        _ => None,
    });
    let elsewhere: Vec<String> = others.flatten().map(|path| literal_pattern(path)).collect();
    let mut patterns: Vec<&str> = Vec::new();
    for pattern in files.exclude.iter().map(String::as_str).filter(|it| *it != "/.lifeboat") {
        if !patterns.contains(&pattern) && !elsewhere.iter().any(|other| other == pattern) {
            patterns.push(pattern);
        }
    }
    if !patterns.is_empty() {
        rehearsal.not_compared.push(format!("{MATCHES}{}", patterns.join(" ")));
    }
    note(&part, compared, rehearsal);
    Ok(())
}

/// Adds the result of a comparison.
pub fn note(part: &Part<'_>, compared: Compared, rehearsal: &mut Rehearsal) {
    if !part.is_root {
        rehearsal.not_compared.push("owners and extended attributes, which only root restores".into());
    }
    if part.is_root && !part.owners.gives() {
        rehearsal.not_compared.push("owners, which the plan does not restore".into());
    }
    rehearsal.check(FILES);
    rehearsal.compared.files += compared.files;
    rehearsal.compared.bytes += compared.bytes;
    rehearsal.compared.entries += compared.entries;
    if compared.refused_devices > 0 {
        let left = counted(compared.refused_devices, "device node", "device nodes");
        rehearsal.not_compared.push(format!("{left}, which cannot be created here"));
    }
    if compared.unsampled > 0 {
        let left = counted(compared.unsampled, "file", "files");
        rehearsal.not_compared.push(format!("{left} outside the sample, so the recovery time means nothing"));
        rehearsal.is_sample = true;
    }
    for (verdict, found) in [(Verdict::Damage, compared.different), (Verdict::Partial, compared.incomplete)] {
        rehearsal.more_findings += found.count - found.named.len() as u64;
        for (path, why) in found.named {
            // A missing disk is listed by the snapshot, and found again by the comparison.
            if !rehearsal.findings.iter().any(|known| known.verdict == verdict && known.what == path) {
                rehearsal.find(verdict, FILES, path, why);
            }
        }
    }
}

/// Checks everything in the rehearsal except the files, and records the times.
pub fn judge(plan: &Plan, record: &RunRecord, rehearsal: &mut Rehearsal) {
    rehearsal.machine_seconds = record.machine_seconds;
    rehearsal.waited_seconds = record.waited_seconds + record.warm_up_seconds;
    rehearsal.rto_seconds = rehearsal.machine_seconds + rehearsal.waited_seconds;
    let mut databases: BTreeMap<&str, Vec<(&Step, &StepRecord)>> = BTreeMap::new();
    let own: Vec<SnapshotId> = rehearsal.snapshots.iter().map(|tested| tested.id).collect();
    let all = plan.content.steps.iter().zip(&record.steps);
    for (step, known) in all.filter(|(step, _)| own.contains(&step.snapshot)) {
        match (database_of(step), &step.work) {
            (Some(name), _) => databases.entry(name).or_default().push((step, known)),
            (None, Work::Files(_)) => {}
            _ if known.is_done() => rehearsal.check(&step.id),
            (None, work) => {
                let has_failed = matches!(work, Work::Verify(_)) && known.state == "failed";
                let verdict = if has_failed { Verdict::Damage } else { Verdict::Partial };
                rehearsal.find(verdict, &step.id, step.title.clone(), why(known));
            }
        }
    }
    for (name, steps) in databases {
        let check = format!("database {name}");
        rehearsal.check(&check);
        let is = |what: &str| steps.iter().any(|(step, _)| step.id.contains(&format!(":{name}:{what}")));
        let mut open: Vec<_> = steps.iter().filter(|(_, known)| !known.is_done()).collect();
        if open.iter().any(|(_, known)| known.state == "failed") {
            // Report only the failed steps; the other unfinished steps are merely blocked by them.
            open.retain(|(_, known)| known.state == "failed");
        } else {
            open.truncate(1);
        }
        if !open.is_empty() {
            rehearsal.not_compared.push(check.clone());
        }
        for (step, known) in &open {
            // On a running system, a load may fail because of existing data, so only a failed comparison
            // shows that the dump is damaged.
            let is_real = plan.content.target.kind == TargetKind::RunningSystem;
            let is_ours = known.state != "failed"
                || step.id.ends_with(":server")
                || is_real && !step.id.contains(":verify");
            let verdict = if is_ours { Verdict::Partial } else { Verdict::Damage };
            rehearsal.find(verdict, &check, name, format!("{}: {}", step.title, why(known)));
        }
        match open.first() {
            Some(_) => {}
            // File-based databases are compared as they are loaded; all others in a separate step.
            None if is("verify") || steps.iter().any(verifies_itself) => {
                rehearsal.compared.databases += 1;
                rehearsal.compared.rows += steps.iter().filter_map(|(step, _)| rows(step)).sum::<u64>();
                if is("verify-rows:") || is("verify:") {
                    rehearsal.not_compared.push(left_out(&check, is("verify-rows:")));
                }
            }
            None => rehearsal
                .not_compared
                .push(format!("{check}: it was loaded; its dump has no results to compare")),
        }
    }
}

fn rows(step: &Step) -> Option<u64> {
    if let Work::Action(action) = &step.work { action.rows } else { None }
}

/// Describes which parts of a database were not compared, prefixed with `check`.
pub fn left_out(check: &str, has_rows: bool) -> String {
    if has_rows {
        format!("{check}: {NOT_COMPARED}")
    } else {
        format!("{check}: values in its rows, {NOT_COMPARED} {ONLY_COUNTED}")
    }
}

/// Whether the step both loads and compares a file-based database. Such loads are marked repeatable.
fn verifies_itself((step, _): &(&Step, &StepRecord)) -> bool {
    let is_repeatable = matches!(&step.work, Work::Action(action) if action.repeatable);
    step.id.ends_with(":load") && is_repeatable
}

fn why(known: &StepRecord) -> &str {
    known.why.as_deref().unwrap_or(&known.state)
}
