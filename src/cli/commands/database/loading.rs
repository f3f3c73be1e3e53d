//! Runs the steps of `database restore`, and says what to do about those that fail.

use std::collections::BTreeSet;
use std::time::Instant;

use context::exit::Failure;
use database::{engines, load};
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::text::escape;
use machine::action::recovery::ExistingClusterPolicy;
use machine::action::task::{FailureCause, LoadTask};
use machine::action::{ActionOperation, PlanAction};
use operations::database_server;
use recovery::plan::command_env::InheritedEnvironment;
use recovery::plan::load::{DumpLoader, LoadOutcome};

use crate::cli::commands::database::report::ActionRow;

const RELOAD_WARNING: &str =
    "with --replace, this reloads the tables and discards any changes made to them since";

pub(crate) struct LoadRunner<'a> {
    pub loader: &'a DumpLoader<'a>,
    pub interrupt: &'a Interrupt,
    pub attachment: &'a Attachment,
    pub environment: InheritedEnvironment,
    /// Called before the first change if the load is not atomic, because a killed process cannot print a warning
    /// afterwards.
    pub before_first_change: &'a dyn Fn(),
}

impl LoadRunner<'_> {
    /// Passes every action whose dependencies have completed to the executor. Returns the failures as `Ok` if
    /// something was restored despite them, and fails otherwise.
    pub(crate) fn execute(
        &self,
        actions: &[PlanAction],
        rows: &mut [ActionRow<'_>],
    ) -> Result<Vec<Failure>, Failure> {
        let (mut failures, mut reported) = (Vec::new(), BTreeSet::new());
        let mut completed_ids: BTreeSet<&str> = BTreeSet::new();
        let half_loaded =
            self.attachment.engine().and_then(|engine| engines::properties(engine).partial_load_state);
        let mut pending_warning = half_loaded.map(|_| self.before_first_change);
        let mut swap = None;
        for (action, row) in actions.iter().zip(rows) {
            if !action.needs.iter().all(|need| completed_ids.contains(need.as_str())) {
                continue;
            }
            if let Some(warn) =
                pending_warning.take_if(|_| matches!(action.task(), Some(LoadTask::Finalize(_))))
            {
                warn();
            }
            if action.begins_swap && !self.interrupt.is_set() {
                swap.get_or_insert_with(|| self.interrupt.defer());
            }
            let started = Instant::now();
            let fallback = action.triggered_fallback(|id| !completed_ids.contains(id));
            match self.loader.execute(fallback.as_ref().unwrap_or(action), &self.environment) {
                Ok(loaded) => {
                    let was_done = loaded == LoadOutcome::AlreadyDone;
                    (row.was_done, row.duration_seconds) = (was_done, Some(started.elapsed().as_secs_f64()));
                    match loaded {
                        LoadOutcome::DoneWithErrors(errors) | LoadOutcome::FellShort(errors) => {
                            row.accepted = Some(errors)
                        }
                        LoadOutcome::Recovered(cluster) => row.cluster = Some(*cluster),
                        LoadOutcome::Done | LoadOutcome::AlreadyDone => {}
                    }
                    completed_ids.insert(&action.id);
                }
                Err(error) => {
                    let (cause, failure) = (error.cause, Failure::from(error));
                    row.failed = Some(failure.message().to_owned());
                    let hint = hint(self.attachment, &failure, cause);
                    // Grants are tried twice.
                    if reported.insert(failure.message().to_owned())
                        || action.task() != Some(&LoadTask::Grants)
                    {
                        let is_refusal = cause == Some(FailureCause::Exists)
                            && action.task() == Some(&LoadTask::Preflight);
                        let what = if is_refusal { "restore" } else { action.title.as_str() };
                        failures.push((failure.context(format!("cannot {what}")), hint, action));
                    }
                    if self.interrupt.is_set() {
                        break;
                    }
                }
            }
        }
        let databases_where = |is_done: bool| {
            let matching_actions =
                actions.iter().filter(|action| completed_ids.contains(action.id.as_str()) == is_done);
            matching_actions
                .filter_map(|action| load::completed_database(action.task()?, actions))
                .collect::<Vec<_>>()
        };
        // A database whose tables are in place may still lack its views and routines.
        let unfinished = actions.iter().filter(|action| !completed_ids.contains(action.id.as_str()));
        let unfinished = unfinished.filter_map(|action| match action.task()? {
            LoadTask::StoredPrograms(name) => Some(name.as_str()),
            _ => None,
        });
        let incomplete_databases: BTreeSet<&str> = unfinished.chain(databases_where(false)).collect();
        let summary =
            format!("not completely restored: {}", Vec::from_iter(incomplete_databases.clone()).join(", "));
        let only_options: String =
            incomplete_databases.iter().map(|name| format!(" --only {}", escape::shell(name))).collect();
        if (databases_where(true).is_empty() || self.interrupt.is_set()) && !failures.is_empty() {
            let (first, hint, action) = failures.swap_remove(0);
            return Err(first.hint(hint.unwrap_or_else(|| retry_hint(action, self.attachment.engine()))));
        }
        let with_hint = |(failure, hint, _): (Failure, Option<String>, _)| match hint {
            Some(hint) => failure.hint(hint),
            None => failure,
        };
        let mut failures: Vec<Failure> = failures.into_iter().map(with_hint).collect();
        if !only_options.is_empty() {
            let message = format!("{summary}; fix the cause, and repeat the command with{only_options}");
            let failure = Failure::new(ErrorKind::Partial, message);
            let is_in_use = |name: &&str| databases_where(true).contains(name);
            failures.push(if incomplete_databases.iter().any(is_in_use) {
                failure.hint(RELOAD_WARNING)
            } else {
                failure
            });
        }
        Ok(failures)
    }
}

/// Suggests what to do about `failure`, if its reason is known.
fn hint(attachment: &Attachment, failure: &Failure, cause: Option<FailureCause>) -> Option<String> {
    let engine = attachment.engine();
    let driver = engine.map(engines::driver);
    let suspected_cause = driver.and_then(|driver| driver.diagnose(failure.message()));
    if cause.is_some_and(FailureCause::is_acceptable) {
        let advice =
            "fix the cause and repeat the command, or add --accept to use the data that could be loaded";
        let loss = "with --replace, data that could not be loaded is then lost from the live database too";
        return Some(format!(
            "{}{advice}; {loss}",
            suspected_cause.map(|why| why + "; or ").unwrap_or_default()
        ));
    }
    // Servers report "already exists" for a conflicting object when a database is loaded in place.
    if cause == Some(FailureCause::Exists) || failure.message().contains("already exists") {
        let advice = "--as with an unused name or --to loads the dump elsewhere; --replace replaces the existing data after the new data \
                   is loaded and verified";
        return Some(advice.into());
    }
    if let Some(hint) =
        database_server::start_hint(engine, failure.message(), cause == Some(FailureCause::NotInstalled))
    {
        let wait =
            |name: &String| format!("wait until the server in the container {name} responds, then retry");
        return Some(attachment.details.get("container").map_or(hint, wait));
    }
    if suspected_cause.is_some() {
        return suspected_cause;
    }
    // MySQL prints the same message for a denied grant, but then adds the line number in the dump.
    let mentions = |words| failure.message().contains(words);
    if mentions("(using password: NO)") && !mentions(" at line ") || mentions("no password supplied") {
        return Some(
            "snapshots contain no passwords: add --password-file FILE, or specify another user with --to"
                .into(),
        );
    }
    driver?.administrator_hint(attachment, failure.message())
}

/// Suggests what to do if nothing was restored because `action` has failed.
fn retry_hint(action: &PlanAction, engine: Option<DatabaseEngine>) -> String {
    if action.task() == Some(&LoadTask::Replay) {
        return "the existing data are unchanged; an earlier --at may get further, and without --at the dump itself is restored".into();
    }
    if action.task().is_some_and(load::leaves_data_unchanged) {
        return "the existing data are unchanged; repeat the command to resume".into();
    }
    if let Some(state) = engine.and_then(|engine| engines::properties(engine).partial_load_state) {
        return format!("{state}; repeat the command to complete it ({RELOAD_WARNING})");
    }
    match &action.operation {
        ActionOperation::Recover(recovery) if recovery.occupant == ExistingClusterPolicy::Overwrite => {
            return "if --delta has started writing, no server can start in that directory until this command succeeds".into();
        }
        ActionOperation::Recover(_) => return "any existing cluster is unchanged".into(),
        _ => {}
    }
    "earlier steps are not undone; --dry-run shows all commands".into()
}
