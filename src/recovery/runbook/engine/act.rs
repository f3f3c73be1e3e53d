//! Executes the action of a step.

use std::time::Duration;

use engine::base::error_kind::chain;
use engine::sys::command::{Cut, Finished};
use engine::sys::http::{HttpClient, HttpOptions, HttpRequest};
use serde_json::{Map, Value, json};

use crate::runbook::engine::describe::lifeboat_words;
use crate::runbook::engine::program::{self, Prepared, hide, prepare, resolve};
use crate::runbook::engine::scope::Scope;
use crate::runbook::engine::{Engine, Flow};
use crate::runbook::error::RunbookError;
use crate::runbook::expr::Template;
use crate::runbook::model::{Action, HttpCall, Nested, Notify, OutputForm, Step, Wait};
use crate::runbook::record::StepEnd;
use crate::runbook::services::Message;

/// The result of an action.
pub enum Done {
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
    Unfinished(Flow),
}

impl Done {
    pub fn succeeded(output: impl Into<Value>) -> Self {
        Self::Succeeded { output: output.into(), status: None, by: None }
    }

    /// A success that a person or a timeout decided.
    pub fn decided(output: impl Into<Value>, by: &str) -> Self {
        Self::Succeeded { output: output.into(), status: None, by: Some(by.to_owned()) }
    }

    /// A retryable failure.
    pub fn failed(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, by: None, may_retry: true }
    }

    /// A permanent failure.
    pub fn failed_for_good(error: impl Into<String>) -> Self {
        Self::Failed { error: error.into(), status: None, by: None, may_retry: false }
    }
}

/// The default timeout for an HTTP request.
const HTTP_LIMIT: Duration = Duration::from_secs(30);
/// Maximum output read from a lifeboat command, such as a built plan.
const DOCUMENT_MAX_BYTES: usize = 16 << 20;
/// Maximum size of a top-level string kept from a long output, such as a recovery summary.
const SUMMARY_MAX_BYTES: usize = 4000;
/// Maximum bytes kept from the end of a long text.
const TAIL_MAX_BYTES: usize = 500;

impl Engine<'_> {
    /// Executes the action once.
    pub fn act(&self, scope: &Scope<'_>, step: &Step, path: &str) -> Result<Done, RunbookError> {
        let values = self.log.with(|state| scope.values(state, Some(step)));
        let done = match &step.action {
            Action::Notify(notify) => return self.notify(scope, step, path, notify, &values),
            Action::Approval(_) | Action::Manual(_) | Action::Choice(_) => {
                return self.people(scope, step, path, (&values, false));
            }
            Action::Parallel(steps) => return self.several(scope, steps),
            Action::Nested(nested) => return self.nested(scope, step, path, nested, &values),
            Action::Command(command) => {
                prepare(&command.program, scope, &values, path, self.context.services)
                    .map(|prepared| self.command(step, &prepared, &command.program.success, command.output))
            }
            Action::Http(http) => Ok(self.http(scope, step, &http.call, http.output, &values)),
            Action::Check(condition) => match self.condition(scope, step, path, condition) {
                Ok(Ok(())) => Ok(Done::succeeded(true)),
                Ok(Err(unmet)) => Ok(Done::failed(unmet.into_text())),
                Err(flow) => Ok(Done::Unfinished(flow)),
            },
            Action::Wait(wait) => Ok(self.wait(scope, step, path, wait)),
            Action::Backup(_)
            | Action::Restore(_)
            | Action::Rescue(_)
            | Action::Recover(_)
            | Action::Drill(_)
            | Action::Database(_)
            | Action::Plan(_) => self.lifeboat(step, path, &values),
        };
        Ok(done.unwrap_or_else(Done::failed_for_good))
    }

    /// The `--once` name for applying a plan. A child process that outlives its run may complete the plan;
    /// the resumed run then finds the result by this name instead of applying the plan again. An operator's
    /// `--repeat` changes the name, which forces the plan to be applied again.
    fn once(&self, path: &str) -> String {
        self.log.with(|state| {
            let repeated = state.steps.get(path).and_then(|known| known.repeated.as_ref());
            let again = repeated.map(|answer| format!("#{answer}")).unwrap_or_default();
            format!("{}/{path}{again}", state.header.run)
        })
    }

    fn command(&self, step: &Step, prepared: &Prepared, success: &[i32], form: OutputForm) -> Done {
        match program::run(prepared, step.timeout, &self.stop) {
            Err(why) => Done::failed(hide(&why, &prepared.secrets)),
            Ok(finished) if finished.cut == Some(Cut::Interrupted) => Done::Unfinished(Flow::Stop),
            Ok(finished) => self.judge(&finished, prepared, success, form),
        }
    }

    pub(super) fn judge(
        &self,
        finished: &Finished,
        prepared: &Prepared,
        success: &[i32],
        form: OutputForm,
    ) -> Done {
        use engine::sys::child::Ending;
        let code = match finished.ending {
            Ending::Exited(code) => Some(code),
            Ending::Killed(_) => None,
        };
        let status = code.map(i64::from);
        let is_well = finished.cut.is_none() && code.is_some_and(|code| success.contains(&code));
        if !is_well {
            let mut error = format!("it {}", finished.describe());
            let stdout = finished.text();
            if finished.stderr_tail.trim().is_empty() && !stdout.trim().is_empty() {
                error.push_str(": ");
                error.push_str(tail(stdout.trim()));
            }
            return Done::Failed {
                error: hide(&error, &prepared.secrets),
                status,
                by: None,
                may_retry: true,
            };
        }
        let text = hide(finished.text().trim(), &prepared.secrets);
        match output(&text, form, finished.is_stdout_cut) {
            Ok(output) => Done::Succeeded { output, status, by: None },
            Err(error) => Done::Failed { error, status, by: None, may_retry: false },
        }
    }

    /// Runs one of lifeboat's own commands as a child process.
    fn lifeboat(&self, step: &Step, path: &str, values: &Value) -> Result<Done, String> {
        let text = |template: &Template| template.render(values);
        let mut words = lifeboat_words(&step.action, values, &text)?;
        if matches!(&step.action, Action::Plan(plan) if plan.verb == "apply") {
            words.push(format!("--once={}", self.once(path)));
        }
        let repository = step.repository.as_ref().map(text).transpose()?;
        words.push("--json".into());
        let run = values["run"]["id"].as_str().unwrap_or_default();
        let mut invocation = self.context.services.lifeboat(&words, repository.as_deref());
        invocation = invocation.variable(program::RUN_VARIABLE, run).variable(program::STEP_VARIABLE, path);
        invocation.output_max_bytes = Some(DOCUMENT_MAX_BYTES);
        let prepared = Prepared { invocation, stdin: None, secrets: Vec::new() };
        // The statuses for "partial", "late" and "degraded" are reported, but must not stop a recovery. Neither must
        // permanent data loss that `recover` reports.
        let passing: &[_] =
            if matches!(step.action, Action::Recover(_)) { &[0, 4, 6] } else { &[0, 3, 5, 6] };
        let done = self.command(step, &prepared, passing, OutputForm::Text);
        Ok(match done {
            Done::Succeeded { output, status, by } => {
                // The last line is the JSON result; earlier lines report progress.
                let text = output.as_str().unwrap_or_default();
                let document = text.lines().last().and_then(|line| serde_json::from_str(line).ok());
                let output = document.map_or_else(|| Value::from(tail(text.trim())), brief);
                Done::Succeeded { output, status, by }
            }
            // Do not retry: a command-line, repository or key error would only recur.
            Done::Failed { error, status: status @ Some(2 | 10 | 12), by, .. } => {
                Done::Failed { error, status, by, may_retry: false }
            }
            done => done,
        })
    }

    fn http(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        call: &HttpCall,
        form: OutputForm,
        values: &Value,
    ) -> Done {
        match self.request(scope, step, call, values) {
            Err((error, is_in_doubt)) => {
                Done::Failed { error, status: None, by: None, may_retry: !is_in_doubt || step.may_repeat() }
            }
            Ok((status, text, fault)) => {
                let status = Some(i64::from(status));
                match fault.map_or_else(|| output(text.trim(), form, false), Err) {
                    Ok(output) => Done::Succeeded { output, status, by: None },
                    Err(error) => Done::Failed { error, status, by: None, may_retry: true },
                }
            }
        }
    }

    /// Sends the request. Returns the response's status, its body, and any mismatch with the expected
    /// response. An error holds the reason and whether the request may have been received.
    #[allow(clippy::type_complexity)] // Used in only one place, right above.
    pub(super) fn request(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        call: &HttpCall,
        values: &Value,
    ) -> Result<(u16, String, Option<String>), (String, bool)> {
        let fill = |template: &Template| template.render(values).map_err(|error| (error, false));
        let mut request = HttpRequest::new(&call.method, fill(&call.url)?);
        let mut secrets = Vec::new();
        for header in &call.headers {
            let value = resolve(header, scope, values, self.context.services, &mut secrets);
            request = request.header(&header.name, value.map_err(|why| (why, false))?);
        }
        if let Some(body) = &call.body {
            request.body = fill(body)?.into_bytes();
        }
        let limit = step.timeout.unwrap_or(HTTP_LIMIT);
        let options = HttpOptions {
            total_limit: limit,
            connect_limit: limit.min(Duration::from_secs(10)),
            answer_max_bytes: program::OUTPUT_MAX_BYTES,
            ..HttpOptions::default()
        };
        let sent = HttpClient::new(options).and_then(|client| client.send(&request));
        let answer = sent.map_err(|error| (hide(&chain(&error), &secrets), error.is_in_doubt()))?;
        let text = hide(&answer.text(), &secrets);
        let is_expected = match call.expect.as_slice() {
            [] => answer.is_success(),
            expect => expect.contains(&answer.status),
        };
        let wanted = call.contains.as_ref().map(fill).transpose()?;
        let fault = match wanted {
            _ if !is_expected => {
                Some(format!("the answer has status {}: {}", answer.status, tail(text.trim())))
            }
            Some(wanted) if !text.contains(&wanted) => Some(format!(
                "the answer does not contain \
                 \"{wanted}\""
            )),
            _ => None,
        };
        Ok((answer.status, text, fault))
    }

    fn wait(&self, scope: &Scope<'_>, step: &Step, path: &str, wait: &Wait) -> Done {
        match wait {
            // After a crash, wait only for the remaining time, counted from the first attempt.
            Wait::Time(time) => {
                let waited = self.log.with(|state| {
                    let began = state.steps.get(path).map_or(state.latest, |known| known.began);
                    crate::runbook::state::between(began, self.context.clock.now())
                });
                if self.pause(time.saturating_sub(waited)) {
                    Done::succeeded(Value::Null)
                } else {
                    Done::Unfinished(Flow::Stop)
                }
            }
            Wait::Until { condition, every } => {
                let until = step.timeout.map(|limit| self.context.clock.elapsed() + limit);
                loop {
                    let why = match self.condition(scope, step, path, condition) {
                        Ok(Ok(())) => return Done::succeeded(Value::Null),
                        Ok(Err(unmet)) => unmet.into_text(),
                        Err(flow) => return Done::Unfinished(flow),
                    };
                    if until.is_some_and(|until| self.context.clock.elapsed() >= until) {
                        return Done::failed(format!("timed out: {why}"));
                    }
                    if !self.pause(*every) {
                        return Done::Unfinished(Flow::Stop);
                    }
                }
            }
        }
    }

    fn notify(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        notify: &Notify,
        values: &Value,
    ) -> Result<Done, RunbookError> {
        let to = notify.to.iter().map(|to| to.render(values)).collect::<Result<Vec<String>, String>>();
        let filled = to.and_then(|to| Ok((to, notify.message.render(values)?)));
        let (to, text) = match filled {
            Ok(filled) => filled,
            Err(why) => return Ok(Done::failed_for_good(why)),
        };
        let is_waiting =
            self.log.with(|state| state.steps.get(path).is_some_and(|known| known.asked.is_some()));
        if let Some(done) = self.record_question(step, path, values)? {
            return Ok(done);
        }
        let message = Message {
            id: self.message_id(path, "told"),
            run: self.log.with(|state| state.header.run.clone()),
            title: step.title_with(values),
            text,
            to,
            severity: notify.severity,
            is_drill: false,
            asks: self.asks(path),
        };
        // After a crash the message is submitted again, but the outbox deduplicates it by id.
        let (told, unreached) = match self.submit(step, message, values) {
            Ok(handed) => (handed.recipients, handed.unreached),
            Err(why) => (Vec::new(), Some(why)),
        };
        match unreached {
            Some(why) if notify.required && told.is_empty() && !is_waiting => Ok(Done::failed(why)),
            Some(why) if notify.acknowledge.is_none() => {
                Ok(Done::succeeded(json!({ "told": told, "not_told": why })))
            }
            None if notify.acknowledge.is_none() => Ok(Done::succeeded(json!(told))),
            unreached => {
                let is_unheard = unreached.is_some() && told.is_empty();
                if let Some(why) = unreached {
                    let so = if is_unheard { "nobody was reached, so the step does not wait: " } else { "" };
                    self.context.watcher.note(&format!("step {path}: {so}{why}"));
                }
                self.people(scope, step, path, (values, is_unheard))
            }
        }
    }

    fn several(&self, scope: &Scope<'_>, steps: &[Step]) -> Result<Done, RunbookError> {
        let flow = self.parallel(scope, steps)?;
        if flow != Flow::On {
            return Ok(Done::Unfinished(flow));
        }
        let failed: Vec<&str> = steps.iter().map(|step| step.id.as_str()).collect();
        let failed: Vec<&str> = failed
            .into_iter()
            .filter(|id| {
                let path = format!("{}{id}", scope.prefix);
                self.log.with(|state| state.ended(&path) == Some(StepEnd::Failed))
            })
            .collect();
        Ok(Done::succeeded(json!({ "failed": failed })))
    }

    fn nested(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        nested: &Nested,
        values: &Value,
    ) -> Result<Done, RunbookError> {
        let inner = match self.inner_scope(scope, path, nested, values) {
            Ok(inner) => inner,
            Err(why) => return Ok(Done::failed_for_good(why)),
        };
        match self.scope(&inner)? {
            Flow::On => {}
            Flow::RollBack => {
                return Ok(match self.roll_back(&inner)? {
                    Flow::On => Done::failed_for_good("the nested runbook failed and was rolled back"),
                    flow => Done::Unfinished(flow),
                });
            }
            flow => return Ok(Done::Unfinished(flow)),
        }
        let seen = self.log.with(|state| inner.values(state, Some(step)));
        let mut outputs = Map::new();
        for output in &inner.runbook.outputs {
            match output.value.render(&seen) {
                Ok(text) => outputs.insert(output.name.clone(), Value::from(text)),
                Err(error) => return Ok(Done::failed_for_good(error)),
            };
        }
        Ok(Done::succeeded(Value::Object(outputs)))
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
fn brief(document: Value) -> Value {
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
