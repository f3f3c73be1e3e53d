//! Evaluates a recovery: compares the restored files, and turns the record of a plan's run into findings.

use std::collections::BTreeMap;

use engine::base::monitor::MonitorEvent;
use engine::base::time::Timestamp;
use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::attachment::dumps_covered_by_files;
use engine::repo::snapshot::{SnapshotError, listing};
use engine::repo::tree::live_servers::{DumpTarget, without_dump};
use engine::restore::options::literal_pattern;
use engine::restore::plan::owners::OwnerResolver;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::error::show_path;
use engine::sys::parallel;
use engine::sys::process;
use engine::text::format::pluralize;
use machine::action::replay::STOPPED_SHORT;
use machine::action::task::{DumpTask, FailureCause, LoadTask};

use crate::plan::apply::context::ApplyOptions;
use crate::plan::apply::record::{PlanStepState, RunRecord, StepRecord};
use crate::plan::apply::{self, apply};
use crate::plan::artefact::{BuiltPlan, FilesStep, PlanStep, StepWork};
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::files;
use crate::rescue::compare::{CompareSummary, RestoredTree, compare};
use crate::rescue::context::RescueContext;
use crate::rescue::error::RescueError;
use crate::rescue::project::steps::CHECK_DATA_ACTION;
use crate::rescue::record::{
    FILES_CHECK, FindingCause, JobRecovery, RecoveryFinding, RecoveryVerdict, dump_check_name,
};
use crate::rescue::state::DumpKey;

/// Metadata that is never compared.
pub(crate) const NEVER_COMPARED: &str = "access times, inode flags and hard links";

/// Parts of a server database that are never compared with its dump.
const NOT_COMPARED: &str = "views, functions, triggers and privileges";
/// Appended when a database's rows were counted but not compared.
const ONLY_COUNTED: &str = "(only its tables and row counts were compared)";

pub(crate) fn data_age_seconds(recovery: &JobRecovery, now: Timestamp) -> u64 {
    let oldest = recovery.snapshots.iter().map(|tested| tested.time.seconds).min();
    oldest.map_or(0, |time| now.seconds.saturating_sub(time).max(0) as u64)
}

pub(crate) fn apply_plan(
    context: &RescueContext<'_>,
    plan: &BuiltPlan,
    options: &ApplyOptions,
) -> Result<RunRecord, RescueError> {
    let apply_context = apply::context::ApplyContext {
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
    Ok(apply(&apply_context, None)?)
}

/// Compares the files that `step` restored.
pub(crate) fn compare_restored_files(
    context: &RescueContext<'_>,
    plan: &BuiltPlan,
    (step, files): (&PlanStep, &FilesStep),
    record: Option<&StepRecord>,
    recovery: &mut JobRecovery,
) -> Result<(), RescueError> {
    context.monitor.event(MonitorEvent::Stage("comparing"));
    let repository = context.indexed.repository();
    let found = listing::find(repository.client(), repository.keyring(), &step.snapshot.to_string());
    let snapshot = match found {
        Err(SnapshotError::NotFound { .. }) => {
            report_forgotten(step, record, recovery);
            return Ok(());
        }
        found => found.map_err(PlanError::Snapshot)?,
    };
    let root = &plan.content.target.root;
    let mut options = files::restore_options(root, files, context.scratch, context.indexed);
    if plan.content.target.kind == TargetKind::RunningSystem {
        let source = RepositorySource::new(context.indexed).map_err(PlanError::from)?;
        let origin = origin_of(&snapshot).map_err(PlanError::from)?;
        files::configure_owners(root, &source, &origin, &mut options).map_err(PlanError::Inspect)?;
    }
    let restored_tree = RestoredTree {
        snapshot: &snapshot,
        from: files.from.as_deref(),
        paths: &files.paths,
        root: files::directory(root, files),
        exclude: &files.exclude,
        sample: files.sample,
        is_root: process::is_root(),
        has_devices: files::supports_devices(root.as_ref()).map_err(PlanError::Inspect)?,
        owners: OwnerResolver::new(&options.owners),
        withheld_features: context.safeguards.trust_for_files(context.indexed, &snapshot, files).withheld(),
    };
    let (monitor, interrupt) = (context.monitor, context.interrupt);
    let browse_context =
        BrowseContext { repository: context.indexed, monitor, interrupt, threads: parallel::worker_count(0) };
    let compared = compare(&browse_context, &restored_tree)?;
    if let Some(why) = record.and_then(|record| record.why.as_deref()) {
        let verdict =
            if compared.different.count > 0 { RecoveryVerdict::Damage } else { RecoveryVerdict::Partial };
        recovery.report(verdict, FILES_CHECK, step.title.clone(), why);
    }
    // An excluded path that another step restores is compared by that step, so do not list it.
    let others = plan.content.steps.iter().filter_map(|other| match &other.work {
        StepWork::Files(files) if other.id != step.id => Some(files.paths.iter().chain(&files.from)),
        _ => None,
    });
    let restored_elsewhere: Vec<String> = others.flatten().map(|path| literal_pattern(&path.0)).collect();
    let mut patterns: Vec<&str> = Vec::new();
    for pattern in files.exclude.iter().map(String::as_str).filter(|it| *it != "/.lifeboat") {
        if !patterns.contains(&pattern)
            && !restored_elsewhere.iter().any(|other| other == pattern.trim_end_matches("/*"))
        {
            patterns.push(pattern);
        }
    }
    recovery.record_excluded(&patterns);
    record_comparison(&restored_tree, compared, recovery);
    Ok(())
}

/// Reports that the files of `step` cannot be compared, because their snapshot has gone since they were planned.
fn report_forgotten(step: &PlanStep, record: Option<&StepRecord>, recovery: &mut JobRecovery) {
    let forgotten =
        format!("snapshot {} was forgotten meanwhile, so its files were not compared", step.snapshot.short());
    let why = record.and_then(|record| record.why.clone()).unwrap_or(forgotten);
    let why = format!("{why}; run this command again for a snapshot that is left");
    recovery.report(RecoveryVerdict::Partial, FILES_CHECK, step.title.clone(), why);
}

/// Adds the result of a comparison.
pub(crate) fn record_comparison(
    restored_tree: &RestoredTree<'_>,
    compared: CompareSummary,
    recovery: &mut JobRecovery,
) {
    if !restored_tree.is_root {
        recovery.not_compared.push("owners and extended attributes, which only root can restore".into());
    }
    if restored_tree.is_root && !restored_tree.owners.restores_owners() {
        recovery.not_compared.push("owners, which the plan does not restore".into());
    }
    recovery.register_check(FILES_CHECK);
    recovery.compared.files += compared.files;
    recovery.compared.bytes += compared.bytes;
    recovery.compared.entries += compared.entries;
    if compared.refused_devices > 0 {
        let skipped = pluralize(compared.refused_devices, "device node", "device nodes");
        recovery.not_compared.push(format!("{skipped}, which cannot be created here"));
    }
    if compared.unsampled > 0 {
        let skipped = pluralize(compared.unsampled, "file", "files");
        recovery
            .not_compared
            .push(format!("{skipped} outside the sample, so the recovery time is not representative"));
        recovery.is_sample = true;
    }
    let dumps = restored_tree.snapshot.attachments.iter().filter_map(|one| {
        Some(DumpTarget { engine: one.engine()?, host: one.details.get("host").map(String::as_str) })
    });
    let is_point_in_time = dumps_covered_by_files(&restored_tree.snapshot.attachments).is_some();
    for server in without_dump(&compared.live_servers, &dumps.collect::<Vec<_>>())
        .into_iter()
        .filter(|_| !is_point_in_time)
    {
        recovery.not_compared.push(format!(
            "the database in {}: its files were copied while {} was running, so it may not start, and this \
             snapshot has no dump for it",
            show_path(&server.path),
            server.family
        ));
    }
    for (verdict, found) in
        [(RecoveryVerdict::Damage, compared.different), (RecoveryVerdict::Partial, compared.incomplete)]
    {
        recovery.more_findings += found.count - found.listed.len() as u64;
        for (path, why) in found.listed {
            // A missing disk is listed by the snapshot, and found again by the comparison.
            let finding = RecoveryFinding::of_path(verdict, &path, why);
            if !recovery
                .findings
                .iter()
                .any(|step_record| step_record.verdict == verdict && step_record.subject == finding.subject)
            {
                recovery.add_finding(finding);
            }
        }
    }
}

pub(crate) fn record_times(record: &RunRecord, recovery: &mut JobRecovery) {
    recovery.machine_seconds = record.machine_seconds;
    recovery.waited_seconds = record.waited_seconds + record.warm_up_seconds;
    recovery.rto_seconds = recovery.machine_seconds + recovery.waited_seconds;
}

/// Evaluates all steps except the file restores, and records the times.
pub(crate) fn evaluate_run(plan: &BuiltPlan, record: &RunRecord, recovery: &mut JobRecovery) {
    record_times(record, recovery);
    for (step, step_record) in plan.content.steps.iter().zip(&record.steps) {
        match &step.work {
            _ if !recovery.uses_snapshot(step.snapshot) || step.dump().is_some() => {}
            StepWork::Files(_) => {}
            // A drill turns these into the results of its project's databases.
            StepWork::Action(action) if action.id == CHECK_DATA_ACTION => {}
            _ if step_record.is_done() => recovery.register_check(&step.id),
            work => {
                let has_failed =
                    matches!(work, StepWork::Verify(_)) && step_record.state == PlanStepState::Failed;
                let verdict = if has_failed { RecoveryVerdict::Damage } else { RecoveryVerdict::Partial };
                let finding =
                    RecoveryFinding::new(verdict, &step.id, &step.title, failure_reason(step_record));
                recovery.add_finding(finding.not_checked(step_record.state != PlanStepState::Failed));
            }
        }
    }
    evaluate_dumps(plan, record, recovery);
}

pub(crate) fn evaluate_dumps(plan: &BuiltPlan, record: &RunRecord, recovery: &mut JobRecovery) {
    for ((snapshot, dump), steps) in steps_by_dump(plan, record) {
        if recovery.uses_snapshot(snapshot) {
            if steps.iter().all(|one| one.record.is_done()) {
                count_loaded(&dump, &steps, plan.content.target.kind == TargetKind::BareMetal, recovery);
            } else {
                report_failed_load(plan, &dump, &steps, recovery);
            }
        }
    }
}

/// A step that works on a dump, with its result.
pub(crate) struct DumpStepResult<'a> {
    pub step: &'a PlanStep,
    pub task: &'a LoadTask,
    pub record: &'a StepRecord,
}

/// The steps of `plan` that work on each dump.
pub(crate) fn steps_by_dump<'a>(
    plan: &'a BuiltPlan,
    record: &'a RunRecord,
) -> BTreeMap<DumpKey, Vec<DumpStepResult<'a>>> {
    let mut dumps: BTreeMap<DumpKey, Vec<DumpStepResult<'a>>> = BTreeMap::new();
    for (step, record) in plan.content.steps.iter().zip(&record.steps) {
        let Some(DumpTask { name, task }) = step.dump() else { continue };
        dumps.entry((step.snapshot, name.clone())).or_default().push(DumpStepResult { step, task, record });
    }
    dumps
}

/// Reports the steps of `dump` that failed; the other unfinished ones are merely blocked by them.
fn report_failed_load(
    plan: &BuiltPlan,
    dump: &str,
    steps: &[DumpStepResult<'_>],
    recovery: &mut JobRecovery,
) {
    let mut unfinished: Vec<&DumpStepResult<'_>> =
        steps.iter().filter(|one| one.record.state == PlanStepState::Failed).collect();
    if unfinished.is_empty() {
        unfinished.extend(steps.iter().find(|one| !one.record.is_done()));
    }
    recovery.not_compared.push(dump_check_name(dump));
    // On a running system, a load may fail because of existing data, so only a failed comparison shows that
    // the dump is damaged.
    let is_running_system = plan.content.target.kind == TargetKind::RunningSystem;
    for DumpStepResult { step, task, record } in unfinished {
        let has_not_run = record.state != PlanStepState::Failed
            || **task == LoadTask::StartServer
            || matches!(
                record.cause,
                Some(
                    FailureCause::ClientTooOld
                        | FailureCause::MissingExtension
                        | FailureCause::NotInstalled
                        | FailureCause::NotChecked
                )
            );
        let is_environmental = has_not_run
            || is_running_system
                && (!task.is_verification() || record.cause == Some(FailureCause::StatementsFailed));
        let verdict = if is_environmental { RecoveryVerdict::Partial } else { RecoveryVerdict::Damage };
        let snapshot = step.snapshot;
        let problem = match task {
            _ if record.cause == Some(FailureCause::Exists) => {
                FindingCause::DatabaseExists { snapshot, absent: Vec::new() }
            }
            _ if record.cause == Some(FailureCause::NotInstalled) => FindingCause::NotInstalled,
            LoadTask::Tablespaces => FindingCause::Tablespaces,
            LoadTask::Load(name)
            | LoadTask::Verify(name)
            | LoadTask::TrialCreate(name)
            | LoadTask::Finalize(name)
            | LoadTask::StoredPrograms(name) => {
                FindingCause::DatabasesMissing { snapshot, databases: vec![name.clone()] }
            }
            _ => FindingCause::Other,
        };
        let why = format!("{}: {}", step.title, failure_reason(record));
        recovery.add_finding(
            RecoveryFinding::of_dump(verdict, dump, why).with_cause(problem).not_checked(has_not_run),
        );
    }
}

/// Adds what was compared of `dump`, all of whose steps are done. In a rebuild, a dump that is loaded in one piece
/// always becomes a file.
fn count_loaded(dump: &str, steps: &[DumpStepResult<'_>], is_rebuild: bool, recovery: &mut JobRecovery) {
    let check = dump_check_name(dump);
    let has_task = |predicate: fn(&LoadTask) -> bool| steps.iter().any(|one| predicate(one.task));
    let mut actions = steps.iter().filter_map(|one| match &one.step.work {
        StepWork::Action(action) => Some((one.task, action)),
        _ => None,
    });
    let has_stopped = steps.iter().any(|one| one.record.why.iter().any(|why| why.contains(STOPPED_SHORT)));
    let reached = actions.clone().filter_map(|(_, action)| action.reaches.as_ref()).filter(|_| !has_stopped);
    recovery.points_in_time.extend(reached.map(|what| format!("{dump} was recovered to {what}")));
    for DumpStepResult { step, record, .. } in steps.iter().filter(|one| *one.task == LoadTask::Replay) {
        let finding =
            |why| RecoveryFinding::of_dump(RecoveryVerdict::Partial, dump, format!("{}: {why}", step.title));
        record.why.iter().for_each(|why| recovery.add_finding(finding(why)));
    }
    if has_task(LoadTask::is_verification) {
        recovery.compared.databases += 1;
        let rows_compared = actions.clone().any(|(_, action)| action.compares_contents());
        recovery.compared.rows += actions.filter_map(|(_, action)| action.rows).sum::<u64>();
        recovery.not_compared.push(describe_uncompared(&check, rows_compared));
    } else if has_task(|task| *task == LoadTask::LoadWhole)
        && (is_rebuild
            || has_task(|task| *task == LoadTask::StartServer)
            || actions.any(|(_, action)| action.writes.is_some()))
    {
        // A database that becomes files is compared as it is loaded.
        recovery.compared.databases += 1;
    } else if has_task(|task| matches!(task, LoadTask::LoadWhole | LoadTask::Load(_))) {
        recovery
            .not_compared
            .push(format!("{check}: loaded, but its dump has no recorded results to compare with"));
        return recovery.skip_check(check, "only the load itself was tested");
    }
    recovery.register_check(&check);
}

/// Describes which parts of a database were not compared, prefixed with `check`.
pub(crate) fn describe_uncompared(check: &str, rows_compared: bool) -> String {
    if rows_compared {
        format!("{check}: {NOT_COMPARED}")
    } else {
        format!("{check}: values in its rows, {NOT_COMPARED} {ONLY_COUNTED}")
    }
}

fn failure_reason(step_record: &StepRecord) -> String {
    step_record.why.clone().unwrap_or_else(|| step_record.state.to_string())
}
