//! Runs the steps that are commands of Lifeboat as child processes, and reads their results.

use std::path::{Path, PathBuf};

use engine::base::time::Timestamp;
use engine::sys::command::CommandOutput;
use engine::sys::file::absolute;
use serde::Deserialize as _;
use serde_json::Value;

use crate::runbook::engine::RunbookEngine;
use crate::runbook::engine::action::{ActionOutput, ActionResult, tail};
use crate::runbook::engine::arguments::lifeboat_arguments;
use crate::runbook::engine::program::{self, PreparedProgram};
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{OutputForm, RunbookStep, StepAction};
use crate::runbook::record::RecoveryPoint;
use crate::runbook::rehearsal::StepTreatment;

/// Maximum output read from a lifeboat command, such as a built plan.
const DOCUMENT_MAX_BYTES: usize = 16 << 20;
/// Maximum size of a top-level string kept from a long output, such as a recovery summary.
const SUMMARY_MAX_BYTES: usize = 4000;

impl RunbookEngine<'_> {
    /// Runs the command, with the option `consent` if there is one. Returns its result and, if it has stopped for lack of
    /// consent, its message about the unsaved contents.
    pub(super) fn run_lifeboat(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        (values, consent): (&Value, Option<String>),
    ) -> Result<(ActionResult, Option<String>), String> {
        let (snapshot, pinned) = (step.action.snapshot(), self.pinned_snapshot(step, path));
        let render = |template: &TextTemplate| match &pinned {
            Some(id) if snapshot.is_some_and(|snapshot| std::ptr::eq(snapshot, template)) => Ok(id.clone()),
            _ => template.render(values),
        };
        let run = values["run"]["id"].as_str().unwrap_or_default();
        let wanted = self.restore_target(step, values)?;
        let staged = match scope.treatment(step) {
            StepTreatment::Sandbox => {
                let is_in_place =
                    matches!(&step.action, StepAction::Restore(restore) if restore.target.is_none());
                Some(self.context.services.stage(run, path, wanted.as_deref().filter(|_| !is_in_place))?)
            }
            _ => None,
        };
        let as_text = |dir: &PathBuf| dir.to_string_lossy().into_owned();
        let mut arguments =
            lifeboat_arguments(&step.action, values, staged.as_ref().map(as_text).as_deref(), &render)?;
        if matches!(&step.action, StepAction::Plan(plan) if plan.subcommand == "apply") {
            arguments.push(format!("--once={}", self.idempotency_key(path)));
        }
        if snapshot.is_some() && step.requires_unambiguous_snapshot {
            arguments.push("--unambiguous".into());
        }
        if arguments[0] == "rescue" {
            arguments.push("--unattended".into());
        }
        arguments.extend(consent);
        let repository = step.repository.as_ref().map(render).transpose()?;
        arguments.push("--json".into());
        let mut invocation = self.context.services.lifeboat_invocation(&arguments, repository.as_deref());
        invocation = invocation.with_env(program::RUN_VARIABLE, run).with_env(program::STEP_VARIABLE, path);
        invocation.output_max_bytes = Some(DOCUMENT_MAX_BYTES);
        let prepared = PreparedProgram { invocation, stdin: None, secrets: Vec::new() };
        // The statuses for "partial", "late" and "degraded" are reported, but must not stop a recovery. Neither must
        // permanent data loss that `recover` reports.
        let accepted_codes: &[_] =
            if matches!(step.action, StepAction::Recover(_)) { &[0, 4, 6] } else { &[0, 3, 5, 6] };
        let finished = program::run(&prepared, step.timeout, &self.stop);
        let unsaved = finished.as_ref().ok().and_then(unsaved_message);
        let result = match self.command_result(finished, &prepared, accepted_codes, OutputForm::Text) {
            ActionResult::Succeeded(done) => {
                let mut text = done.output.as_str().unwrap_or_default().to_owned();
                let mut target = wanted.as_ref().map(as_text);
                if let Some(staged) = &staged {
                    let dir = as_text(&self.context.services.unstage(run, path)?);
                    text = text.replace(&as_text(staged), &dir);
                    target = Some(dir);
                }
                let document = last_document(&text);
                let recovery_point =
                    document.as_ref().and_then(recovery_point).filter(|_| step.action.restores());
                let output = document.map_or_else(|| Value::from(tail(text.trim())), trim_output);
                ActionResult::Succeeded(ActionOutput { output, target, recovery_point, ..done })
            }
            // Do not retry: a command-line, repository or key error would only recur.
            ActionResult::Failed { error, status: status @ Some(2 | 10 | 12), decided_by: by, .. } => {
                ActionResult::Failed { error, status, decided_by: by, may_retry: false }
            }
            other => other,
        };
        Ok((result, unsaved))
    }

    /// Where a `restore` or `rescue` step puts its files in a live run.
    pub(super) fn restore_target(
        &self,
        step: &RunbookStep,
        values: &Value,
    ) -> Result<Option<PathBuf>, String> {
        let target = match &step.action {
            StepAction::Rescue(rescue) => Some(&rescue.target),
            StepAction::Restore(restore) => restore.target.as_ref().or(restore.path.as_ref()),
            _ => return Ok(None),
        };
        let target = target.map_or(Ok("/".to_owned()), |target| target.render(values))?;
        Ok(Some(absolute(self.context.services.home().resolve_argument(Path::new(&target)))))
    }

    /// The snapshot that the step has restored before a take-over. A damaged host may have made newer ones since.
    fn pinned_snapshot(&self, step: &RunbookStep, path: &str) -> Option<String> {
        // A step that chooses the snapshot may have chosen anew.
        let is_fixed = step.action.snapshot()?.references().ok()?.iter().all(|name| name.root != "steps");
        self.log.with_state(|state| state.steps.get(path)?.earlier_snapshot.clone()).filter(|_| is_fixed)
    }

    /// The `--once` name for applying a plan. A child process that outlives its run may complete the plan;
    /// the resumed run then finds the result by this name instead of applying the plan again. An operator's
    /// `--repeat` and a take-over change the name, which forces the plan to be applied again.
    fn idempotency_key(&self, path: &str) -> String {
        let id = self.step_id(path);
        self.log.with_state(|state| {
            let repeated = state.steps.get(path).and_then(|known| known.repeat_answer_id.as_ref());
            id + &repeated.map(|answer| format!("#{answer}")).unwrap_or_default()
        })
    }
}

/// A command's JSON result, which is its last line. Earlier lines report progress.
fn last_document(output: &str) -> Option<Value> {
    serde_json::from_str(output.lines().last()?).ok()
}

/// The message of a command that has changed nothing, because it would have overwritten unsaved contents. It lists them.
fn unsaved_message(finished: &CommandOutput) -> Option<String> {
    let error = last_document(&finished.text()).filter(|_| !finished.is_success())?;
    error["message"].as_str().filter(|_| error["unsaved"].is_object()).map(str::to_owned)
}

/// The time of the data that a command's JSON result says it has restored.
fn recovery_point(document: &Value) -> Option<RecoveryPoint> {
    let time = |value: &Value| Timestamp::deserialize(value).ok();
    let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let mut times = Vec::new();
    if let Some(snapshot) = time(&document["snapshot_time"]) {
        let last_commit = time(&document["recovery"]["last_transaction"]["time"]);
        times.push((last_commit.unwrap_or(snapshot), document["recovery"].is_object()));
    }
    for job in items(&document["rehearsals"]) {
        let is_replayed = !items(&job["points_in_time"]).is_empty() && job["compared"]["files"] == 0;
        times.extend(
            items(&job["snapshots"]).iter().filter_map(|one| Some((time(&one["time"])?, is_replayed))),
        );
    }
    let oldest =
        |wanted| times.iter().filter(|(_, is_replayed)| *is_replayed == wanted).map(|one| one.0).min();
    (!times.is_empty()).then(|| RecoveryPoint { snapshot: oldest(false), replayed_from: oldest(true) })
}

/// Trims an output for the journal. A long output keeps only its short fields, such as its id.
fn trim_output(document: Value) -> Value {
    let is_long = document.to_string().len() > program::OUTPUT_MAX_BYTES;
    let is_short = |value: &Value| match value {
        Value::String(text) => text.len() <= SUMMARY_MAX_BYTES,
        other => other.to_string().len() <= SUMMARY_MAX_BYTES,
    };
    match document {
        Value::Object(fields) if is_long => {
            Value::Object(fields.into_iter().filter(|(_, value)| is_short(value)).collect())
        }
        document => document,
    }
}
