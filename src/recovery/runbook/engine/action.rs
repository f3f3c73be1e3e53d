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
        decided_by: Option<String>,
    },
    /// The action failed.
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
    fn succeeded(output: impl Into<Value>) -> Self {
        Self::Succeeded { output: output.into(), status: None, decided_by: None }
    }

    /// A success that a person or a timeout decided.
    pub(crate) fn decided(output: impl Into<Value>, by: &str) -> Self {
        Self::Succeeded { output: output.into(), status: None, decided_by: Some(by.to_owned()) }
    }

    /// A retryable failure.
    fn failed(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, decided_by: None, may_retry: true }
    }

    /// A permanent failure.
    pub(crate) fn failed_permanently(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, decided_by: None, may_retry: false }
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
        let values = self.log.with_state(|state| scope.template_values(state, Some(step)));
        let result = match &step.action {
            StepAction::Notify(notify) => return self.run_notify(scope, step, path, notify, &values),
            StepAction::Approval(_) | StepAction::Manual(_) | StepAction::Choice(_) => {
                return self.await_answer(scope, step, path, (&values, false));
            }
            StepAction::Parallel(steps) => return self.run_parallel_step(scope, steps),
            StepAction::Nested(nested) => return self.run_nested(scope, step, path, nested, &values),
            StepAction::Command(command) => {
                prepare(&command.program, scope, &values, path, self.context.services).map(|prepared| {
                    self.run_command(step, &prepared, &command.program.success_codes, command.output)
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
            | StepAction::Plan(_) => self.run_lifeboat(step, path, &values),
        };
        Ok(result.unwrap_or_else(ActionResult::failed_permanently))
    }

    /// The `--once` name for applying a plan. A child process that outlives its run may complete the plan;
    /// the resumed run then finds the result by this name instead of applying the plan again. An operator's
    /// `--repeat` changes the name, which forces the plan to be applied again.
    fn idempotency_key(&self, path: &str) -> String {
        self.log.with_state(|state| {
            let repeated = state.steps.get(path).and_then(|known| known.repeat_answer_id.as_ref());
            let repeat_suffix = repeated.map(|answer| format!("#{answer}")).unwrap_or_default();
            format!("{}/{path}{repeat_suffix}", state.header.run)
        })
    }

    fn run_command(
        &self,
        step: &RunbookStep,
        prepared: &PreparedProgram,
        success_codes: &[i32],
        form: OutputForm,
    ) -> ActionResult {
        match program::run(prepared, step.timeout, &self.stop) {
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
            Ok(output) => ActionResult::Succeeded { output, status, decided_by: None },
            Err(error) => ActionResult::Failed { error, status, decided_by: None, may_retry: false },
        }
    }

    /// Runs one of lifeboat's own commands as a child process.
    fn run_lifeboat(&self, step: &RunbookStep, path: &str, values: &Value) -> Result<ActionResult, String> {
        let render = |template: &TextTemplate| template.render(values);
        let mut arguments = lifeboat_arguments(&step.action, values, &render)?;
        if matches!(&step.action, StepAction::Plan(plan) if plan.subcommand == "apply") {
            arguments.push(format!("--once={}", self.idempotency_key(path)));
        }
        let repository = step.repository.as_ref().map(render).transpose()?;
        arguments.push("--json".into());
        let run = values["run"]["id"].as_str().unwrap_or_default();
        let mut invocation = self.context.services.lifeboat_invocation(&arguments, repository.as_deref());
        invocation = invocation.with_env(program::RUN_VARIABLE, run).with_env(program::STEP_VARIABLE, path);
        invocation.output_max_bytes = Some(DOCUMENT_MAX_BYTES);
        let prepared = PreparedProgram { invocation, stdin: None, secrets: Vec::new() };
        // The statuses for "partial", "late" and "degraded" are reported, but must not stop a recovery. Neither must
        // permanent data loss that `recover` reports.
        let accepted_codes: &[_] =
            if matches!(step.action, StepAction::Recover(_)) { &[0, 4, 6] } else { &[0, 3, 5, 6] };
        let result = self.run_command(step, &prepared, accepted_codes, OutputForm::Text);
        Ok(match result {
            ActionResult::Succeeded { output, status, decided_by: by } => {
                // The last line is the JSON result; earlier lines report progress.
                let text = output.as_str().unwrap_or_default();
                let document = text.lines().last().and_then(|line| serde_json::from_str(line).ok());
                let output = document.map_or_else(|| Value::from(tail(text.trim())), trim_output);
                ActionResult::Succeeded { output, status, decided_by: by }
            }
            // Do not retry: a command-line, repository or key error would only recur.
            ActionResult::Failed { error, status: status @ Some(2 | 10 | 12), decided_by: by, .. } => {
                ActionResult::Failed { error, status, decided_by: by, may_retry: false }
            }
            done => done,
        })
    }

    fn run_http(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        call: &HttpCall,
        form: OutputForm,
        values: &Value,
    ) -> ActionResult {
        match self.send_request(scope, step, call, values) {
            Err((error, is_in_doubt)) => ActionResult::Failed {
                error,
                status: None,
                decided_by: None,
                may_retry: !is_in_doubt || step.may_repeat(),
            },
            Ok((status, text, fault)) => {
                let status = Some(i64::from(status));
                match fault.map_or_else(|| parse_output(text.trim(), form, false), Err) {
                    Ok(output) => ActionResult::Succeeded { output, status, decided_by: None },
                    Err(error) => ActionResult::Failed { error, status, decided_by: None, may_retry: true },
                }
            }
        }
    }

    /// Sends the request. Returns the response's status, its body, and any mismatch with the expected
    /// response. An error holds the reason and whether the request may have been received.
    #[allow(clippy::type_complexity)] // Used in only one place, right above.
    pub(super) fn send_request(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        call: &HttpCall,
        values: &Value,
    ) -> Result<(u16, String, Option<String>), (String, bool)> {
        let render = |template: &TextTemplate| template.render(values).map_err(|error| (error, false));
        let mut request = HttpRequest::new(&call.method, render(&call.url)?);
        let mut secrets = Vec::new();
        for header in &call.headers {
            let value = resolve(header, scope, values, self.context.services, &mut secrets);
            request = request.header(&header.name, value.map_err(|why| (why, false))?);
        }
        if let Some(body) = &call.body {
            request.body = render(body)?.into_bytes();
        }
        let timeout = step.timeout.unwrap_or(HTTP_TIMEOUT);
        let options = HttpOptions {
            total_timeout: timeout,
            connect_timeout: timeout.min(Duration::from_secs(10)),
            response_max_bytes: program::OUTPUT_MAX_BYTES,
            ..HttpOptions::default()
        };
        let sent = HttpClient::new(options).and_then(|client| client.send(&request));
        let response =
            sent.map_err(|error| (redact(&chain(&error), &secrets), error.may_have_been_processed()))?;
        let text = redact(&response.text(), &secrets);
        let is_expected = match call.expected_statuses.as_slice() {
            [] => response.is_success(),
            expect => expect.contains(&response.status),
        };
        let wanted = call.expected_text.as_ref().map(render).transpose()?;
        let mismatch = match wanted {
            _ if !is_expected => {
                Some(format!("the response has status {}: {}", response.status, tail(text.trim())))
            }
            Some(wanted) if !text.contains(&wanted) => Some(format!(
                "the response does not contain \
                 \"{wanted}\""
            )),
            _ => None,
        };
        Ok((response.status, text, mismatch))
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

    fn run_notify(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        notify: &NotifyStep,
        values: &Value,
    ) -> Result<ActionResult, RunbookError> {
        let to = notify.to.iter().map(|to| to.render(values)).collect::<Result<Vec<String>, String>>();
        let rendered = to.and_then(|to| Ok((to, notify.message.render(values)?)));
        let (to, text) = match rendered {
            Ok(filled) => filled,
            Err(why) => return Ok(ActionResult::failed_permanently(why)),
        };
        let is_waiting = self
            .log
            .with_state(|state| state.steps.get(path).is_some_and(|known| known.question_state.is_some()));
        if let Some(result) = self.record_question(step, path, values)? {
            return Ok(result);
        }
        let message = RunMessage {
            id: self.message_id(path, "told"),
            run: self.log.with_state(|state| state.header.run.clone()),
            title: step.render_title(values),
            text,
            to,
            severity: notify.severity,
            is_drill: false,
            question: self.open_question(path),
        };
        // After a crash the message is submitted again, but the outbox deduplicates it by id.
        let (notified, delivery_error) = match self.submit(step, message, values) {
            Ok(handed) => (handed.recipients, handed.delivery_error),
            Err(why) => (Vec::new(), Some(why)),
        };
        match delivery_error {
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
                    let consequence =
                        if reached_nobody { "nobody was reached, so the step does not wait: " } else { "" };
                    self.context.observer.note(&format!("step {path}: {consequence}{why}"));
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
        let nested_values = self.log.with_state(|state| nested_scope.template_values(state, Some(step)));
        let mut outputs = Map::new();
        for output in &nested_scope.runbook.outputs {
            match output.value.render(&nested_values) {
                Ok(text) => outputs.insert(output.name.clone(), Value::from(text)),
                Err(error) => return Ok(ActionResult::failed_permanently(error)),
            };
        }
        Ok(ActionResult::succeeded(Value::Object(outputs)))
    }
}

fn parse_output(text: &str, form: OutputForm, is_truncated: bool) -> Result<Value, String> {
    match form {
        OutputForm::Text => Ok(Value::from(text)),
        OutputForm::Json if is_truncated => Err("its output is too long for a JSON document".into()),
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
