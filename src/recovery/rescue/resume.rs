//! Handles dumps that earlier rescues have fully or partly loaded into servers.
//!
//! A database that was restored completely may be in use by now, so it is only compared. The rest of an unfinished dump
//! is loaded. Any database still missing at the end is reported.

use std::collections::BTreeSet;

use database::error::LoadError;
use database::load::{PresenceCheck, actions, presence_checks};
use database::restore::LoadTarget;
use engine::base::error_kind::chain;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::{Snapshot, listing};
use machine::action::PlanAction;
use machine::action::task::{FailureCause, LoadTask};

use crate::plan::apply::record::RunRecord;
use crate::plan::artefact::BuiltPlan;
use crate::plan::build::databases::read_manifest;
use crate::plan::command_env::InheritedEnvironment;
use crate::plan::error::PlanError;
use crate::plan::files::new_browse_context;
use crate::plan::load::{DumpLoader, LoadOutcome};
use crate::rescue::context::RescueContext;
use crate::rescue::error::RescueError;
use crate::rescue::evaluate::{DumpStepResult, describe_uncompared, steps_by_dump};
use crate::rescue::record::{FindingCause, JobRecovery, RecoveryFinding, RecoveryVerdict, dump_check_name};
use crate::rescue::state::{LoadedDumps, RestoredDatabases, loaded_dumps, partly_loaded_dumps};

/// The databases of unfinished dumps in `snapshots` that need no loading: an earlier rescue has restored
/// them, and they are not known to be missing.
pub(crate) fn restored_databases(context: &RescueContext<'_>, snapshots: &[&Snapshot]) -> RestoredDatabases {
    let mut restored = partly_loaded_dumps(context.scratch);
    restored.retain(|(id, name), databases| {
        let mut parts = snapshots.iter().filter(|snapshot| snapshot.id == *id);
        let Some(server) = parts.find_map(|snapshot| TargetServer::of(context, snapshot, name)) else {
            return false;
        };
        // The server may be one that the plan starts.
        for (check, exists) in server.query_presence().unwrap_or_default() {
            if !exists {
                databases.remove(&check.database);
            }
        }
        !databases.is_empty()
    });
    restored
}

/// Completes the results of `jobs` with the databases that the run of `plan` found or left in servers. Returns the
/// dumps loaded so far.
pub(crate) fn reconcile_loads(
    context: &RescueContext<'_>,
    (plan, record): (&BuiltPlan, &RunRecord),
    restored: &RestoredDatabases,
    jobs: &mut [JobRecovery],
) -> Result<LoadedDumps, RescueError> {
    let (fully_loaded, repository) = (loaded_dumps(context.scratch), context.indexed.repository());
    let mut loads = LoadedDumps::default();
    for (key, steps) in steps_by_dump(plan, record) {
        let (id, name) = &key;
        let Some(preflight) = steps.iter().find(|one| *one.task == LoadTask::Preflight) else { continue };
        let Some(job) = jobs.iter_mut().find(|job| job.uses_snapshot(*id)) else { continue };
        let snapshot = listing::find(repository.client(), repository.keyring(), &id.to_string());
        let snapshot = snapshot.map_err(PlanError::Snapshot)?;
        let Some(server) = TargetServer::of(context, &snapshot, name) else { continue };
        let already_restored = restored.get(&key).cloned().unwrap_or_default();
        if preflight.record.cause == Some(FailureCause::Exists)
            && already_restored.is_empty()
            && fully_loaded.contains(&key)
        {
            job.findings.retain(|one| {
                !(one.is_about(name) && matches!(one.problem, FindingCause::DatabaseExists { .. }))
            });
            job.not_compared.retain(|what| *what != dump_check_name(name));
            server.compare(&already_restored, true, job);
        } else if preflight.record.cause == Some(FailureCause::Exists) {
            server.report_conflicts(
                &already_restored,
                fully_loaded.iter().any(|(_, other)| other == name),
                job,
            );
        } else if preflight.record.is_done() {
            let is_done = steps.iter().all(|one| one.record.is_done());
            if !already_restored.is_empty() {
                server.compare(
                    &already_restored,
                    is_done && !steps.iter().any(|one| one.task.is_verification()),
                    job,
                );
            }
            // Default databases exist on every server, so their presence cannot prevent a second load.
            if is_done
                && presence_checks(server.dump, &LoadTarget::default())
                    .iter()
                    .any(|one| !one.is_default_database)
            {
                loads.complete.insert(key.clone());
            } else {
                loads.partial.insert(key.clone(), &already_restored | &finished_databases(&steps));
            }
        }
    }
    if context.interrupt.is_set() { Err(PlanError::Interrupted.into()) } else { Ok(loads) }
}

/// The databases all of whose `steps` are done.
fn finished_databases(steps: &[DumpStepResult<'_>]) -> BTreeSet<String> {
    let databases_where = |is_done: bool| -> BTreeSet<String> {
        let matching = steps.iter().filter(|one| one.record.is_done() == is_done);
        matching.filter_map(|one| one.task.database()).map(str::to_owned).collect()
    };
    &databases_where(true) - &databases_where(false)
}

/// The result of comparing loaded databases again.
#[derive(Default)]
struct RecheckResult {
    /// Databases that the server does not have.
    absent: Vec<String>,
    is_table_missing: bool,
    differs: bool,
    /// Whether the rows were compared rather than just counted.
    rows_compared: bool,
    row_count: u64,
}

/// The server that a dump is loaded into. Nothing here changes it.
struct TargetServer<'a> {
    context: &'a RescueContext<'a>,
    snapshot: &'a Snapshot,
    dump: &'a Attachment,
}

impl<'a> TargetServer<'a> {
    fn of(context: &'a RescueContext<'a>, snapshot: &'a Snapshot, name: &str) -> Option<Self> {
        Some(Self { context, snapshot, dump: snapshot.attachments.iter().find(|dump| dump.name == name)? })
    }

    fn run(&self, action: &PlanAction) -> Result<LoadOutcome, LoadError> {
        let browse_context = new_browse_context(self.context.indexed, self.context.interrupt);
        let loader = DumpLoader::new(browse_context, self.snapshot, self.context.safeguards);
        loader.execute(action, &InheritedEnvironment::default())
    }

    /// Each database of the dump, and whether the server has it.
    fn query_presence(&self) -> Result<Vec<(PresenceCheck, bool)>, String> {
        let query =
            |one: PresenceCheck| self.run(&one.action).map(|found| (one, found == LoadOutcome::AlreadyDone));
        presence_checks(self.dump, &LoadTarget::default())
            .into_iter()
            .map(query)
            .collect::<Result<_, _>>()
            .map_err(|error| error.message)
    }

    /// Reports the existing databases that block the load, and those that are missing as a result.
    fn report_conflicts(&self, restored: &BTreeSet<String>, is_known: bool, job: &mut JobRecovery) {
        let Ok(presence) = self.query_presence() else { return };
        let names = |exists: bool| -> Vec<String> {
            let matching = presence
                .iter()
                .filter(|(one, _)| !one.is_default_database && !restored.contains(&one.database));
            matching
                .filter(|(_, is_there)| *is_there == exists)
                .map(|(one, _)| one.database.clone())
                .collect()
        };
        let (existing, missing) = (names(true).join(", "), names(false));
        let mut why = format!(
            "this dump was not loaded, because the server already has {existing}, which may have newer data; \
             nothing there was changed"
        );
        why.extend(is_known.then_some(" (an earlier rescue loaded a dump with this name)"));
        why.extend((!missing.is_empty()).then(|| format!("; the server is missing {}", missing.join(", "))));
        for finding in &mut job.findings {
            if let FindingCause::DatabaseExists { snapshot, absent } = &mut finding.problem
                && *snapshot == self.snapshot.id
                && finding.what == self.dump.name
            {
                (finding.why, *absent) = (why.clone(), missing.clone());
            }
        }
    }

    /// Compares the databases `only`, or all if that is empty, and adds the result to `job`. `is_all` says
    /// that nothing else of the dump was compared in this run.
    fn compare(&self, only: &BTreeSet<String>, is_all: bool, job: &mut JobRecovery) {
        let check = dump_check_name(&self.dump.name);
        let (why, problem) = match self.recheck(only) {
            Err(why) => (format!("cannot be compared again: {why}"), FindingCause::Unconfirmed),
            Ok(RecheckResult { absent: databases, .. }) if !databases.is_empty() => {
                let verb = if databases.len() == 1 { "is" } else { "are" };
                let why = format!("{} {verb} now missing", databases.join(", "));
                (why, FindingCause::DatabasesMissing { snapshot: self.snapshot.id, databases })
            }
            // Only the users know whether the table was dropped on purpose or lost.
            Ok(again) if again.is_table_missing => {
                let why = "a table of the dump is now missing; the database is left unchanged";
                (why.to_owned(), FindingCause::Unconfirmed)
            }
            // The databases were complete when loaded, so the differences are later changes.
            Ok(again) if again.differs => return job.mark_in_use(check),
            Ok(again) => {
                job.not_compared.extend(is_all.then(|| describe_uncompared(&check, again.rows_compared)));
                job.compared.databases += u64::from(is_all);
                job.compared.rows += again.row_count;
                let part = if only.is_empty() { "" } else { "a part of " };
                let note =
                    format!("{part}{check} of {} was already loaded, and has been compared again", job.name);
                return self.context.operator.note(&note);
            }
        };
        if !job.not_compared.contains(&check) {
            job.not_compared.push(check);
        }
        let why = format!("the dump was already loaded, and {why}");
        job.add_finding(
            RecoveryFinding::of_dump(RecoveryVerdict::Partial, &self.dump.name, why).with_cause(problem),
        );
    }

    fn recheck(&self, only: &BTreeSet<String>) -> Result<RecheckResult, String> {
        let is_wanted = |one: &PresenceCheck| {
            !one.is_default_database && (only.is_empty() || only.contains(&one.database))
        };
        let absent = self.query_presence()?.into_iter().filter(|(one, exists)| !exists && is_wanted(one));
        let mut result = RecheckResult {
            absent: absent.map(|(one, _)| one.database).collect(),
            ..RecheckResult::default()
        };
        if !result.absent.is_empty() {
            return Ok(result);
        }
        let browse_context = new_browse_context(self.context.indexed, self.context.interrupt);
        let manifest =
            read_manifest(&browse_context, self.snapshot, self.dump).map_err(|error| chain(&error))?;
        let (databases, snapshot) = (only.iter().cloned().collect(), self.snapshot.id.short());
        let target = LoadTarget { is_resuming: true, databases, snapshot, ..LoadTarget::default() };
        for action in actions(self.dump, manifest.as_ref(), &target).map_err(|error| chain(&error))? {
            if !action.task().is_some_and(LoadTask::is_verification) {
                continue;
            }
            result.rows_compared |= action.compares_contents();
            result.row_count += action.rows.unwrap_or(0);
            let Err(error) = self.run(&action) else { continue };
            match error.cause {
                Some(FailureCause::TableAbsent) => result.is_table_missing = true,
                Some(FailureCause::Differs) => result.differs = true,
                _ => return Err(error.message),
            }
        }
        Ok(result)
    }
}
