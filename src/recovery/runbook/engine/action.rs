//! Executes the action of a step.

use engine::sys::command::{CommandOutput, KillReason};
use serde_json::{Map, Value, json};

use crate::runbook::engine::program::{self, PreparedProgram, prepare, redact};
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::{RunbookEngine, StepFlow};
use crate::runbook::error::RunbookError;
use crate::runbook::model::{NestedRunbook, OutputForm, RunbookStep, StepAction, WaitStep};
use crate::runbook::record::{RecoveryPoint, StepEnd, UndeliveredMessage};

/// What an action that succeeded leaves for the journal.
#[derive(Default)]
pub(crate) struct ActionOutput {
    pub output: Value,
    /// The exit status or HTTP status.
    pub status: Option<i64>,
    /// The person who decided the outcome.
    pub decided_by: Option<String>,
    /// The directory that was restored into.
    pub target: Option<String>,
    pub recovery_point: Option<RecoveryPoint>,
    pub undelivered: Option<UndeliveredMessage>,
}

/// The result of an action.
pub(crate) enum ActionResult {
    Succeeded(ActionOutput),
    Failed {
        error: String,
        /// The exit status or HTTP status.
        status: Option<i64>,
        decided_by: Option<String>,
        /// Whether another attempt may succeed.
        may_retry: bool,
    },
    /// The step has not ended, and the run should stop.
    Unfinished(StepFlow),
}

impl ActionResult {
    pub(super) fn succeeded(output: impl Into<Value>) -> Self {
        Self::Succeeded(ActionOutput { output: output.into(), ..ActionOutput::default() })
    }

    /// A success that a person or a timeout decided.
    pub(crate) fn decided(output: impl Into<Value>, by: &str) -> Self {
        Self::Succeeded(ActionOutput {
            output: output.into(),
            decided_by: Some(by.to_owned()),
            ..ActionOutput::default()
        })
    }

    /// A retryable failure.
    pub(super) fn failed(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, decided_by: None, may_retry: true }
    }

    /// A permanent failure.
    pub(crate) fn failed_permanently(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, decided_by: None, may_retry: false }
    }
}

/// Maximum bytes kept from the end of a long text.
const TAIL_MAX_BYTES: usize = 500;

impl RunbookEngine<'_> {
    /// Executes the action once.
    pub(crate) fn run_action(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
    ) -> Result<ActionResult, RunbookError> {
        let values = self.log.with_state(|state| scope.template_values(state, step));
        let result = match &step.action {
            StepAction::Notify(notify) => return self.run_notify(scope, step, path, notify, &values),
            StepAction::Approval(_) | StepAction::Manual(_) | StepAction::Choice(_) => {
                return self.await_answer(scope, step, path, (&values, false));
            }
            StepAction::Parallel(steps) => return self.run_parallel_step(scope, steps),
            StepAction::Nested(nested) => return self.run_nested(scope, step, path, nested, &values),
            StepAction::Command(command) => {
                prepare(&command.program, scope, &values, path, self.context.services).map(|prepared| {
                    let finished = program::run(&prepared, step.timeout, &self.stop);
                    self.command_result(finished, &prepared, &command.program.success_codes, command.output)
                })
            }
            StepAction::Http(http) => Ok(self.run_http(scope, step, &http.call, http.output, &values)),
            StepAction::Check(condition) => match self.test_condition(scope, step, path, condition) {
                Ok(Ok(())) => Ok(ActionResult::succeeded(true)),
                Ok(Err(unmet)) => Ok(ActionResult::failed(unmet.into_text())),
                Err(flow) => Ok(ActionResult::Unfinished(flow)),
            },
            StepAction::Wait(wait) => Ok(self.run_wait(scope, step, path, wait)),
            StepAction::Backup(_)
            | StepAction::Restore(_)
            | StepAction::Rescue(_)
            | StepAction::Recover(_)
            | StepAction::Drill(_)
            | StepAction::Database(_)
            | StepAction::Plan(_) => return self.run_with_consent(scope, step, path, &values),
        };
        Ok(result.unwrap_or_else(ActionResult::failed_permanently))
    }

    pub(super) fn command_result(
        &self,
        finished: Result<CommandOutput, String>,
        prepared: &PreparedProgram,
        success_codes: &[i32],
        form: OutputForm,
    ) -> ActionResult {
        match finished {
            Err(why) => ActionResult::failed(redact(&why, &prepared.secrets)),
            Ok(finished) if finished.kill_reason == Some(KillReason::Interrupted) => {
                ActionResult::Unfinished(StepFlow::Stop)
            }
            Ok(finished) => self.classify_exit(&finished, prepared, success_codes, form),
        }
    }

    pub(super) fn classify_exit(
        &self,
        finished: &CommandOutput,
        prepared: &PreparedProgram,
        success_codes: &[i32],
        form: OutputForm,
    ) -> ActionResult {
        use engine::sys::child::ExitReason;
        let code = match finished.exit {
            ExitReason::Exited(code) => Some(code),
            ExitReason::Killed(_) => None,
        };
        let status = code.map(i64::from);
        let is_success =
            finished.kill_reason.is_none() && code.is_some_and(|code| success_codes.contains(&code));
        if !is_success {
            let mut error = format!("it {}", finished.describe());
            let stdout = finished.text();
            if finished.stderr_tail.trim().is_empty() && !stdout.trim().is_empty() {
                error.push_str(": ");
                error.push_str(tail(stdout.trim()));
            }
            return ActionResult::Failed {
                error: redact(&error, &prepared.secrets),
                status,
                decided_by: None,
                may_retry: true,
            };
        }
        let text = redact(finished.text().trim(), &prepared.secrets);
        match parse_output(&text, form, finished.is_stdout_truncated) {
            Ok(output) => ActionResult::Succeeded(ActionOutput { output, status, ..ActionOutput::default() }),
            Err(error) => ActionResult::Failed { error, status, decided_by: None, may_retry: false },
        }
    }

    fn run_wait(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        wait: &WaitStep,
    ) -> ActionResult {
        match wait {
            // After a crash, wait only for the remaining time, counted from the first attempt.
            WaitStep::Time(time) => {
                let waited = self.log.with_state(|state| {
                    let began = state.steps.get(path).map_or(state.last_event_at, |known| known.started_at);
                    crate::runbook::state::duration_between(began, self.context.clock.now())
                });
                if self.pause(time.saturating_sub(waited)) {
                    ActionResult::succeeded(Value::Null)
                } else {
                    ActionResult::Unfinished(StepFlow::Stop)
                }
            }
            WaitStep::Until { condition, poll_interval: every } => {
                let deadline = step.timeout.map(|limit| self.context.clock.elapsed() + limit);
                loop {
                    let why = match self.test_condition(scope, step, path, condition) {
                        Ok(Ok(())) => return ActionResult::succeeded(Value::Null),
                        Ok(Err(unmet)) => unmet.into_text(),
                        Err(flow) => return ActionResult::Unfinished(flow),
                    };
                    if deadline.is_some_and(|until| self.context.clock.elapsed() >= until) {
                        return ActionResult::failed(format!("timed out: {why}"));
                    }
                    if !self.pause(*every) {
                        return ActionResult::Unfinished(StepFlow::Stop);
                    }
                }
            }
        }
    }

    fn run_parallel_step(
        &self,
        scope: &RunbookScope<'_>,
        steps: &[RunbookStep],
    ) -> Result<ActionResult, RunbookError> {
        let flow = self.run_parallel(scope, steps)?;
        if flow != StepFlow::Continue {
            return Ok(ActionResult::Unfinished(flow));
        }
        let failed: Vec<&str> = steps.iter().map(|step| step.id.as_str()).collect();
        let failed: Vec<&str> = failed
            .into_iter()
            .filter(|id| {
                let path = format!("{}{id}", scope.prefix);
                self.log.with_state(|state| state.step_end(&path) == Some(StepEnd::Failed))
            })
            .collect();
        Ok(ActionResult::succeeded(json!({ "failed": failed })))
    }

    fn run_nested(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        nested: &NestedRunbook,
        values: &Value,
    ) -> Result<ActionResult, RunbookError> {
        let nested_scope = match self.nested_scope(scope, path, nested, values) {
            Ok(inner) => inner,
            Err(why) => return Ok(ActionResult::failed_permanently(why)),
        };
        match self.run_scope(&nested_scope)? {
            StepFlow::Continue => {}
            StepFlow::RollBack => {
                return Ok(match self.roll_back(&nested_scope)? {
                    StepFlow::Continue => {
                        ActionResult::failed_permanently("the nested runbook failed and was rolled back")
                    }
                    flow => ActionResult::Unfinished(flow),
                });
            }
            flow => return Ok(ActionResult::Unfinished(flow)),
        }
        let nested_values = self.log.with_state(|state| nested_scope.output_values(state, step));
        let mut outputs = Map::new();
        for output in &nested_scope.runbook.outputs {
            match self.render_for_people(&nested_scope, &output.value, &nested_values) {
                Ok(text) => outputs.insert(output.name.clone(), Value::from(text)),
                Err(error) => return Ok(ActionResult::failed_permanently(error)),
            };
        }
        Ok(ActionResult::succeeded(Value::Object(outputs)))
    }
}

pub(super) fn parse_output(text: &str, form: OutputForm, is_truncated: bool) -> Result<Value, String> {
    match form {
        OutputForm::Text => Ok(Value::from(text)),
        OutputForm::Json if is_truncated => Err("its output is too long for a JSON document".into()),
        OutputForm::Json => {
            serde_json::from_str(text).map_err(|error| format!("its output is not JSON: {error}"))
        }
    }
}

/// The last part of `text`, for use in a message.
pub(super) fn tail(text: &str) -> &str {
    let mut start = text.len().saturating_sub(TAIL_MAX_BYTES);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    &text[start..]
}
