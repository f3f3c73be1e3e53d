//! Executes the action of a step.

use std::time::Duration;

use engine::base::error_kind::chain;
use engine::sys::command::{CommandOutput, KillReason};
use engine::sys::http::{HttpClient, HttpOptions, HttpRequest};
use serde_json::{Map, Value, json};

use crate::runbook::engine::describe::lifeboat_arguments;
use crate::runbook::engine::program::{self, PreparedProgram, prepare, redact, resolve};
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::engine::{RunbookEngine, StepFlow};
use crate::runbook::error::RunbookError;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{
    HttpCall, NestedRunbook, NotifyStep, OutputForm, RunbookStep, StepAction, WaitStep,
};
use crate::runbook::record::StepEnd;
use crate::runbook::services::RunMessage;

/// The result of an action.
pub(crate) enum ActionResult {
    /// The action succeeded.
    Succeeded {
        output: Value,
        /// The exit status or HTTP status.
        status: Option<i64>,
        /// The person who decided the outcome.
        by: Option<String>,
    },
    /// The action failed.
    Failed {
        error: String,
        /// The exit status or HTTP status.
        status: Option<i64>,
        by: Option<String>,
        /// Whether another attempt may succeed.
        may_retry: bool,
    },
    /// The step has not ended, and the run should stop.
    Unfinished(StepFlow),
}

impl ActionResult {
    fn succeeded(output: impl Into<Value>) -> Self {
        Self::Succeeded { output: output.into(), status: None, by: None }
    }

    /// A success that a person or a timeout decided.
    pub(crate) fn decided(output: impl Into<Value>, by: &str) -> Self {
        Self::Succeeded { output: output.into(), status: None, by: Some(by.to_owned()) }
    }

    /// A retryable failure.
    fn failed(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, by: None, may_retry: true }
    }

    /// A permanent failure.
    pub(crate) fn failed_permanently(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, by: None, may_retry: false }
    }
}

/// The default timeout for an HTTP request.
const HTTP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum output read from a lifeboat command, such as a built plan.
const DOCUMENT_MAX_BYTES: usize = 16 << 20;
/// Maximum size of a top-level string kept from a long output, such as a recovery summary.
const SUMMARY_MAX_BYTES: usize = 4000;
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
        let values = self.log.with_state(|state| scope.values(state, Some(step)));
        let done = match &step.action {
            StepAction::Notify(notify) => return self.notify(scope, step, path, notify, &values),
            StepAction::Approval(_) | StepAction::Manual(_) | StepAction::Choice(_) => {
                return self.await_answer(scope, step, path, (&values, false));
            }
            StepAction::Parallel(steps) => return self.run_parallel_step(scope, steps),
            StepAction::Nested(nested) => return self.run_nested(scope, step, path, nested, &values),
            StepAction::Command(command) => {
                prepare(&command.program, scope, &values, path, self.context.services)
                    .map(|prepared| self.command(step, &prepared, &command.program.success, command.output))
            }
            StepAction::Http(http) => Ok(self.http(scope, step, &http.call, http.output, &values)),
            StepAction::Check(condition) => match self.condition(scope, step, path, condition) {
                Ok(Ok(())) => Ok(ActionResult::succeeded(true)),
                Ok(Err(unmet)) => Ok(ActionResult::failed(unmet.into_text())),
                Err(flow) => Ok(ActionResult::Unfinished(flow)),
            },
            StepAction::Wait(wait) => Ok(self.wait(scope, step, path, wait)),
            StepAction::Backup(_)
            | StepAction::Restore(_)
            | StepAction::Rescue(_)
            | StepAction::Recover(_)
            | StepAction::Drill(_)
            | StepAction::Database(_)
            | StepAction::Plan(_) => self.run_lifeboat(step, path, &values),
        };
        Ok(done.unwrap_or_else(ActionResult::failed_permanently))
    }

    /// The `--once` name for applying a plan. A child process that outlives its run may complete the plan;
    /// the resumed run then finds the result by this name instead of applying the plan again. An operator's
    /// `--repeat` changes the name, which forces the plan to be applied again.
    fn once_key(&self, path: &str) -> String {
        self.log.with_state(|state| {
            let repeated = state.steps.get(path).and_then(|known| known.repeated.as_ref());
            let again = repeated.map(|answer| format!("#{answer}")).unwrap_or_default();
            format!("{}/{path}{again}", state.header.run)
        })
    }

    fn command(
        &self,
        step: &RunbookStep,
        prepared: &PreparedProgram,
        success: &[i32],
        form: OutputForm,
    ) -> ActionResult {
        match program::run(prepared, step.timeout, &self.stop) {
            Err(why) => ActionResult::failed(redact(&why, &prepared.secrets)),
            Ok(finished) if finished.kill_reason == Some(KillReason::Interrupted) => {
                ActionResult::Unfinished(StepFlow::Stop)
            }
            Ok(finished) => self.classify_exit(&finished, prepared, success, form),
        }
    }

    pub(super) fn classify_exit(
        &self,
        finished: &CommandOutput,
        prepared: &PreparedProgram,
        success: &[i32],
        form: OutputForm,
    ) -> ActionResult {
        use engine::sys::child::ExitReason;
        let code = match finished.exit {
            ExitReason::Exited(code) => Some(code),
            ExitReason::Killed(_) => None,
        };
        let status = code.map(i64::from);
        let is_success = finished.kill_reason.is_none() && code.is_some_and(|code| success.contains(&code));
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
                by: None,
                may_retry: true,
            };
        }
        let text = redact(finished.text().trim(), &prepared.secrets);
        match output(&text, form, finished.is_stdout_truncated) {
            Ok(output) => ActionResult::Succeeded { output, status, by: None },
            Err(error) => ActionResult::Failed { error, status, by: None, may_retry: false },
        }
    }

    /// Runs one of lifeboat's own commands as a child process.
    fn run_lifeboat(&self, step: &RunbookStep, path: &str, values: &Value) -> Result<ActionResult, String> {
        let text = |template: &TextTemplate| template.render(values);
        let mut arguments = lifeboat_arguments(&step.action, values, &text)?;
        if matches!(&step.action, StepAction::Plan(plan) if plan.verb == "apply") {
            arguments.push(format!("--once={}", self.once_key(path)));
        }
        let repository = step.repository.as_ref().map(text).transpose()?;
        arguments.push("--json".into());
        let run = values["run"]["id"].as_str().unwrap_or_default();
        let mut invocation = self.context.services.lifeboat(&arguments, repository.as_deref());
        invocation = invocation.variable(program::RUN_VARIABLE, run).variable(program::STEP_VARIABLE, path);
        invocation.output_max_bytes = Some(DOCUMENT_MAX_BYTES);
        let prepared = PreparedProgram { invocation, stdin: None, secrets: Vec::new() };
        // The statuses for "partial", "late" and "degraded" are reported, but must not stop a recovery. Neither must
        // permanent data loss that `recover` reports.
        let passing: &[_] =
            if matches!(step.action, StepAction::Recover(_)) { &[0, 4, 6] } else { &[0, 3, 5, 6] };
        let done = self.command(step, &prepared, passing, OutputForm::Text);
        Ok(match done {
            ActionResult::Succeeded { output, status, by } => {
                // The last line is the JSON result; earlier lines report progress.
                let text = output.as_str().unwrap_or_default();
                let document = text.lines().last().and_then(|line| serde_json::from_str(line).ok());
                let output = document.map_or_else(|| Value::from(tail(text.trim())), trim_output);
                ActionResult::Succeeded { output, status, by }
            }
            // Do not retry: a command-line, repository or key error would only recur.
            ActionResult::Failed { error, status: status @ Some(2 | 10 | 12), by, .. } => {
                ActionResult::Failed { error, status, by, may_retry: false }
            }
            done => done,
        })
    }

    fn http(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        call: &HttpCall,
        form: OutputForm,
        values: &Value,
    ) -> ActionResult {
        match self.request(scope, step, call, values) {
            Err((error, is_in_doubt)) => ActionResult::Failed {
                error,
                status: None,
                by: None,
                may_retry: !is_in_doubt || step.may_repeat(),
            },
            Ok((status, text, fault)) => {
                let status = Some(i64::from(status));
                match fault.map_or_else(|| output(text.trim(), form, false), Err) {
                    Ok(output) => ActionResult::Succeeded { output, status, by: None },
                    Err(error) => ActionResult::Failed { error, status, by: None, may_retry: true },
                }
            }
        }
    }

    /// Sends the request. Returns the response's status, its body, and any mismatch with the expected
    /// response. An error holds the reason and whether the request may have been received.
    #[allow(clippy::type_complexity)] // Used in only one place, right above.
    pub(super) fn request(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        call: &HttpCall,
        values: &Value,
    ) -> Result<(u16, String, Option<String>), (String, bool)> {
        let fill = |template: &TextTemplate| template.render(values).map_err(|error| (error, false));
        let mut request = HttpRequest::new(&call.method, fill(&call.url)?);
        let mut secrets = Vec::new();
        for header in &call.headers {
            let value = resolve(header, scope, values, self.context.services, &mut secrets);
            request = request.header(&header.name, value.map_err(|why| (why, false))?);
        }
        if let Some(body) = &call.body {
            request.body = fill(body)?.into_bytes();
        }
        let limit = step.timeout.unwrap_or(HTTP_TIMEOUT);
        let options = HttpOptions {
            total_timeout: limit,
            connect_timeout: limit.min(Duration::from_secs(10)),
            response_max_bytes: program::OUTPUT_MAX_BYTES,
            ..HttpOptions::default()
        };
        let sent = HttpClient::new(options).and_then(|client| client.send(&request));
        let answer = sent.map_err(|error| (redact(&chain(&error), &secrets), error.is_in_doubt()))?;
        let text = redact(&answer.text(), &secrets);
        let is_expected = match call.expect.as_slice() {
            [] => answer.is_success(),
            expect => expect.contains(&answer.status),
        };
        let wanted = call.contains.as_ref().map(fill).transpose()?;
        let fault = match wanted {
            _ if !is_expected => {
                Some(format!("the response has status {}: {}", answer.status, tail(text.trim())))
            }
            Some(wanted) if !text.contains(&wanted) => Some(format!(
                "the response does not contain \
                 \"{wanted}\""
            )),
            _ => None,
        };
        Ok((answer.status, text, fault))
    }

    fn wait(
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
                    let began = state.steps.get(path).map_or(state.latest, |known| known.began);
                    crate::runbook::state::duration_between(began, self.context.clock.now())
                });
                if self.pause(time.saturating_sub(waited)) {
                    ActionResult::succeeded(Value::Null)
                } else {
                    ActionResult::Unfinished(StepFlow::Stop)
                }
            }
            WaitStep::Until { condition, every } => {
                let until = step.timeout.map(|limit| self.context.clock.elapsed() + limit);
                loop {
                    let why = match self.condition(scope, step, path, condition) {
                        Ok(Ok(())) => return ActionResult::succeeded(Value::Null),
                        Ok(Err(unmet)) => unmet.into_text(),
                        Err(flow) => return ActionResult::Unfinished(flow),
                    };
                    if until.is_some_and(|until| self.context.clock.elapsed() >= until) {
                        return ActionResult::failed(format!("timed out: {why}"));
                    }
                    if !self.pause(*every) {
                        return ActionResult::Unfinished(StepFlow::Stop);
                    }
                }
            }
        }
    }

    fn notify(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        notify: &NotifyStep,
        values: &Value,
    ) -> Result<ActionResult, RunbookError> {
        let to = notify.to.iter().map(|to| to.render(values)).collect::<Result<Vec<String>, String>>();
        let filled = to.and_then(|to| Ok((to, notify.message.render(values)?)));
        let (to, text) = match filled {
            Ok(filled) => filled,
            Err(why) => return Ok(ActionResult::failed_permanently(why)),
        };
        let is_waiting =
            self.log.with_state(|state| state.steps.get(path).is_some_and(|known| known.asked.is_some()));
        if let Some(done) = self.record_question(step, path, values)? {
            return Ok(done);
        }
        let message = RunMessage {
            id: self.message_id(path, "told"),
            run: self.log.with_state(|state| state.header.run.clone()),
            title: step.title_with(values),
            text,
            to,
            severity: notify.severity,
            is_drill: false,
            question: self.open_question(path),
        };
        // After a crash the message is submitted again, but the outbox deduplicates it by id.
        let (notified, unreached) = match self.submit(step, message, values) {
            Ok(handed) => (handed.recipients, handed.unreached),
            Err(why) => (Vec::new(), Some(why)),
        };
        match unreached {
            Some(why) if notify.required && notified.is_empty() && !is_waiting => {
                Ok(ActionResult::failed(why))
            }
            Some(why) if notify.acknowledge.is_none() => {
                Ok(ActionResult::succeeded(json!({ "told": notified, "not_told": why })))
            }
            None if notify.acknowledge.is_none() => Ok(ActionResult::succeeded(json!(notified))),
            unreached => {
                let reached_nobody = unreached.is_some() && notified.is_empty();
                if let Some(why) = unreached {
                    let so =
                        if reached_nobody { "nobody was reached, so the step does not wait: " } else { "" };
                    self.context.watcher.note(&format!("step {path}: {so}{why}"));
                }
                self.await_answer(scope, step, path, (values, reached_nobody))
            }
        }
    }

    fn run_parallel_step(
        &self,
        scope: &RunbookScope<'_>,
        steps: &[RunbookStep],
    ) -> Result<ActionResult, RunbookError> {
        let flow = self.parallel(scope, steps)?;
        if flow != StepFlow::Continue {
            return Ok(ActionResult::Unfinished(flow));
        }
        let failed: Vec<&str> = steps.iter().map(|step| step.id.as_str()).collect();
        let failed: Vec<&str> = failed
            .into_iter()
            .filter(|id| {
                let path = format!("{}{id}", scope.prefix);
                self.log.with_state(|state| state.ended(&path) == Some(StepEnd::Failed))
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
        let inner = match self.inner_scope(scope, path, nested, values) {
            Ok(inner) => inner,
            Err(why) => return Ok(ActionResult::failed_permanently(why)),
        };
        match self.run_scope(&inner)? {
            StepFlow::Continue => {}
            StepFlow::RollBack => {
                return Ok(match self.roll_back(&inner)? {
                    StepFlow::Continue => {
                        ActionResult::failed_permanently("the nested runbook failed and was rolled back")
                    }
                    flow => ActionResult::Unfinished(flow),
                });
            }
            flow => return Ok(ActionResult::Unfinished(flow)),
        }
        let seen = self.log.with_state(|state| inner.values(state, Some(step)));
        let mut outputs = Map::new();
        for output in &inner.runbook.outputs {
            match output.value.render(&seen) {
                Ok(text) => outputs.insert(output.name.clone(), Value::from(text)),
                Err(error) => return Ok(ActionResult::failed_permanently(error)),
            };
        }
        Ok(ActionResult::succeeded(Value::Object(outputs)))
    }
}

fn output(text: &str, form: OutputForm, is_cut: bool) -> Result<Value, String> {
    match form {
        OutputForm::Text => Ok(Value::from(text)),
        OutputForm::Json if is_cut => Err("its output is too long for a JSON document".into()),
        OutputForm::Json => {
            serde_json::from_str(text).map_err(|error| format!("its output is not JSON: {error}"))
        }
    }
}

/// Trims an output for the journal. A long output keeps only top-level scalars, such as its id.
fn trim_output(document: Value) -> Value {
    let is_long = document.to_string().len() > program::OUTPUT_MAX_BYTES;
    let is_short = |value: &Value| match value {
        Value::Array(_) | Value::Object(_) => false,
        Value::String(text) => text.len() <= SUMMARY_MAX_BYTES,
        _ => true,
    };
    match document {
        Value::Object(fields) if is_long => {
            Value::Object(fields.into_iter().filter(|(_, value)| is_short(value)).collect())
        }
        document => document,
    }
}

/// The last part of `text`, for use in a message.
fn tail(text: &str) -> &str {
    let mut start = text.len().saturating_sub(TAIL_MAX_BYTES);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    &text[start..]
}
