//! Evaluates a recovery: compares the restored files, and turns the record of a plan's run into findings.

use std::collections::BTreeMap;

use engine::base::monitor::Event;
use engine::base::time::Timestamp;
use engine::browse::reading::Reading;
use engine::repo::snapshot::attachment::dumps_in_instant;
use engine::repo::snapshot::listing;
use engine::repo::tree::live_servers::{Dump, undumped};
use engine::restore::options::literal_pattern;
use engine::restore::plan::owners::Resolver;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::error::show_path;
use engine::sys::parallel;
use engine::sys::process;
use engine::text::format::counted;
use machine::action::task::{Cause, DumpTask, Task};

use crate::plan::apply::context::Options;
use crate::plan::apply::record::{RunRecord, StepRecord, StepState};
use crate::plan::apply::{self, apply};
use crate::plan::artefact::{Files, Plan, Step, Work};
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::files;
use crate::rescue::compare::{Compared, Part, compare};
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::project::steps::EXAMINE;
use crate::rescue::record::{FILES, Finding, Problem, Rehearsal, Verdict, check_of};
use crate::rescue::state::Loading;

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
    let run = apply::context::Context {
        plan,
        options,
        indexed: context.indexed,
        state_dir: context.scratch,
        safeguards: context.safeguards,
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
    let found = listing::find(repository.client(), repository.keyring(), &step.snapshot.to_string());
    let snapshot = found.map_err(PlanError::Snapshot)?;
    let root = &plan.content.target.root;
    let mut options = files::options(root, files, context.scratch, context.indexed);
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
    let reading = Reading { repository: context.indexed, monitor, interrupt, threads: parallel::workers(0) };
    let compared = compare(&reading, &part)?;
    if let Some(why) = record.and_then(|record| record.why.as_deref()) {
        let verdict = if compared.different.count > 0 { Verdict::Damage } else { Verdict::Partial };
        rehearsal.find(verdict, FILES, step.title.clone(), why);
    }
    // An excluded path that another step restores is compared by that step, so do not list it.
    let others = plan.content.steps.iter().filter_map(|other| match &other.work {
        Work::Files(files) if other.id != step.id => Some(files.paths.iter().chain(&files.from)),
        _ => None,
    });
    let elsewhere: Vec<String> = others.flatten().map(|path| literal_pattern(&path.0)).collect();
    let mut patterns: Vec<&str> = Vec::new();
    for pattern in files.exclude.iter().map(String::as_str).filter(|it| *it != "/.lifeboat") {
        if !patterns.contains(&pattern)
            && !elsewhere.iter().any(|other| other == pattern.trim_end_matches("/*"))
        {
            patterns.push(pattern);
        }
    }
    rehearsal.exclude(&patterns);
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
    let dumps = part.snapshot.attachments.iter().filter_map(|one| {
        Some(Dump { engine: one.engine()?, host: one.details.get("host").map(String::as_str) })
    });
    let is_instant = dumps_in_instant(&part.snapshot.attachments).is_some();
    for server in
        undumped(&compared.live_servers, &dumps.collect::<Vec<_>>()).into_iter().filter(|_| !is_instant)
    {
        rehearsal.not_compared.push(format!(
            "the database in {}: its files were copied while {} was running, so it may not start, and this \
             snapshot has no dump for it",
            show_path(&server.path),
            server.family
        ));
    }
    for (verdict, found) in [(Verdict::Damage, compared.different), (Verdict::Partial, compared.incomplete)] {
        rehearsal.more_findings += found.count - found.named.len() as u64;
        for (path, why) in found.named {
            // A missing disk is listed by the snapshot, and found again by the comparison.
            let finding = Finding::of_path(verdict, &path, why);
            if !rehearsal
                .findings
                .iter()
                .any(|known| known.verdict == verdict && known.subject == finding.subject)
            {
                rehearsal.add(finding);
            }
        }
    }
}

pub fn take_times(record: &RunRecord, rehearsal: &mut Rehearsal) {
    rehearsal.machine_seconds = record.machine_seconds;
    rehearsal.waited_seconds = record.waited_seconds + record.warm_up_seconds;
    rehearsal.rto_seconds = rehearsal.machine_seconds + rehearsal.waited_seconds;
}

/// Evaluates all steps except the file restores, and records the times.
pub fn judge(plan: &Plan, record: &RunRecord, rehearsal: &mut Rehearsal) {
    take_times(record, rehearsal);
    for (step, known) in plan.content.steps.iter().zip(&record.steps) {
        match &step.work {
            _ if !rehearsal.uses(step.snapshot) || step.dump().is_some() => {}
            Work::Files(_) => {}
            // A drill turns these into the results of its project's databases.
            Work::Action(action) if action.id == EXAMINE => {}
            _ if known.is_done() => rehearsal.check(&step.id),
            work => {
                let has_failed = matches!(work, Work::Verify(_)) && known.state == StepState::Failed;
                let verdict = if has_failed { Verdict::Damage } else { Verdict::Partial };
                let finding = Finding::new(verdict, &step.id, &step.title, why(known));
                rehearsal.add(finding.not_checked(known.state != StepState::Failed));
            }
        }
    }
    judge_dumps(plan, record, rehearsal);
}

pub fn judge_dumps(plan: &Plan, record: &RunRecord, rehearsal: &mut Rehearsal) {
    for ((snapshot, dump), steps) in by_dump(plan, record) {
        if rehearsal.uses(snapshot) {
            if steps.iter().all(|one| one.record.is_done()) {
                count_loaded(&dump, &steps, plan.content.target.kind == TargetKind::BareMetal, rehearsal);
            } else {
                note_unloaded(plan, &dump, &steps, rehearsal);
            }
        }
    }
}

/// A step that works on a dump, with its result.
pub struct Attempt<'a> {
    pub step: &'a Step,
    pub task: &'a Task,
    pub record: &'a StepRecord,
}

/// The steps of `plan` that work on each dump.
pub fn by_dump<'a>(plan: &'a Plan, record: &'a RunRecord) -> BTreeMap<Loading, Vec<Attempt<'a>>> {
    let mut dumps: BTreeMap<Loading, Vec<Attempt<'a>>> = BTreeMap::new();
    for (step, record) in plan.content.steps.iter().zip(&record.steps) {
        let Some(DumpTask { name, task }) = step.dump() else { continue };
        dumps.entry((step.snapshot, name.clone())).or_default().push(Attempt { step, task, record });
    }
    dumps
}

/// Reports the steps of `dump` that failed; the other unfinished ones are merely blocked by them.
fn note_unloaded(plan: &Plan, dump: &str, steps: &[Attempt<'_>], rehearsal: &mut Rehearsal) {
    let mut open: Vec<&Attempt<'_>> =
        steps.iter().filter(|one| one.record.state == StepState::Failed).collect();
    if open.is_empty() {
        open.extend(steps.iter().find(|one| !one.record.is_done()));
    }
    rehearsal.not_compared.push(check_of(dump));
    // On a running system, a load may fail because of existing data, so only a failed comparison shows that
    // the dump is damaged.
    let is_real = plan.content.target.kind == TargetKind::RunningSystem;
    for Attempt { step, task, record } in open {
        let has_not_run = record.state != StepState::Failed
            || **task == Task::Server
            || matches!(record.cause, Some(Cause::OldPrograms | Cause::NoExtension | Cause::NotInstalled));
        let is_ours = has_not_run || is_real && (!task.compares() || record.cause == Some(Cause::Flawed));
        let verdict = if is_ours { Verdict::Partial } else { Verdict::Damage };
        let snapshot = step.snapshot;
        let problem = match task {
            _ if record.cause == Some(Cause::Exists) => Problem::Occupied { snapshot, absent: Vec::new() },
            _ if record.cause == Some(Cause::NotInstalled) => Problem::NotInstalled,
            Task::Tablespaces => Problem::Tablespaces,
            Task::Load(name)
            | Task::Verify(name)
            | Task::Trial(name)
            | Task::Place(name)
            | Task::Programs(name) => Problem::Absent { snapshot, databases: vec![name.clone()] },
            _ => Problem::Other,
        };
        let why = format!("{}: {}", step.title, why(record));
        rehearsal.add(Finding::of_dump(verdict, dump, why).because(problem).not_checked(has_not_run));
    }
}

/// Adds what was compared of `dump`, all of whose steps are done. In a rebuild, a dump that is loaded in one piece
/// always becomes a file.
fn count_loaded(dump: &str, steps: &[Attempt<'_>], is_rebuild: bool, rehearsal: &mut Rehearsal) {
    let check = check_of(dump);
    let has = |is: fn(&Task) -> bool| steps.iter().any(|one| is(one.task));
    let mut actions = steps.iter().filter_map(|one| match &one.step.work {
        Work::Action(action) => Some((one.task, action)),
        _ => None,
    });
    let reached = actions.clone().filter_map(|(_, action)| action.reaches.as_ref());
    rehearsal.points_in_time.extend(reached.map(|what| format!("{dump} was recovered to {what}")));
    if has(Task::compares) {
        rehearsal.compared.databases += 1;
        let has_rows = actions.clone().any(|(_, action)| action.compares_contents());
        rehearsal.compared.rows += actions.filter_map(|(_, action)| action.rows).sum::<u64>();
        rehearsal.not_compared.push(left_out(&check, has_rows));
    } else if has(|task| *task == Task::Whole)
        && (is_rebuild
            || has(|task| *task == Task::Server)
            || actions.any(|(_, action)| action.writes.is_some()))
    {
        // A database that becomes files is compared as it is loaded.
        rehearsal.compared.databases += 1;
    } else if has(|task| matches!(task, Task::Whole | Task::Load(_))) {
        rehearsal.not_compared.push(format!("{check}: it was loaded; its dump has no results to compare"));
        return rehearsal.skip(check, "it only had to load");
    }
    rehearsal.check(&check);
}

/// Describes which parts of a database were not compared, prefixed with `check`.
pub fn left_out(check: &str, has_rows: bool) -> String {
    if has_rows {
        format!("{check}: {NOT_COMPARED}")
    } else {
        format!("{check}: values in its rows, {NOT_COMPARED} {ONLY_COUNTED}")
    }
}

fn why(known: &StepRecord) -> String {
    known.why.clone().unwrap_or_else(|| known.state.to_string())
}
