//! Sends the HTTP requests of steps and conditions.

use std::time::Duration;

use engine::base::error_kind::chain;
use engine::sys::http::{HttpClient, HttpOptions, HttpRequest};
use serde_json::Value;

use crate::runbook::engine::RunbookEngine;
use crate::runbook::engine::action::{ActionOutput, ActionResult, parse_output, tail};
use crate::runbook::engine::program::{self, redact, resolve};
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{HttpCall, OutputForm, RunbookStep};
use crate::runbook::request::RequestPart;

/// How much of a response is searched for the expected text.
const SEARCHED_MAX_BYTES: usize = 16 << 20;
/// The default timeout for an HTTP request.
const HTTP_TIMEOUT: Duration = Duration::from_secs(30);

impl RunbookEngine<'_> {
    pub(super) fn run_http(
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
                    Ok(output) => {
                        ActionResult::Succeeded(ActionOutput { output, status, ..ActionOutput::default() })
                    }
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
        let encode = |part: RequestPart| part.render(values).map_err(|error| (error, false));
        let mut request = HttpRequest::new(&call.method, encode(RequestPart::url(call, scope.runbook))?);
        let mut secrets = Vec::new();
        for header in &call.headers {
            let value = resolve(header, scope, values, self.context.services, &mut secrets);
            request = request.header(&header.name, value.map_err(|why| (why, false))?);
        }
        if let Some(body) = RequestPart::body(call, scope.runbook, values) {
            let has_type = call.headers.iter().any(|header| header.name.eq_ignore_ascii_case("content-type"));
            if body.syntax == TextSyntax::Json && !has_type {
                request = request.header("content-type", "application/json");
            }
            request.body = encode(body)?.into_bytes();
        }
        let timeout = step.timeout.unwrap_or(HTTP_TIMEOUT);
        let options = HttpOptions {
            total_timeout: timeout,
            connect_timeout: timeout.min(Duration::from_secs(10)),
            response_max_bytes: if call.expected_text.is_some() {
                SEARCHED_MAX_BYTES
            } else {
                program::OUTPUT_MAX_BYTES
            },
            ..HttpOptions::default()
        };
        let sent = HttpClient::new(options).and_then(|client| client.send(&request));
        let response =
            sent.map_err(|error| (redact(&chain(&error), &secrets), error.may_have_been_processed()))?;
        let mut text = redact(&response.text(), &secrets);
        let is_expected = match call.expected_statuses.as_slice() {
            [] => response.is_success(),
            expect => expect.contains(&response.status),
        };
        let wanted = call.expected_text.as_ref().map(render).transpose()?;
        let mismatch = match wanted {
            _ if !is_expected => {
                Some(format!("the response has status {}: {}", response.status, tail(text.trim())))
            }
            Some(wanted) if !text.contains(&wanted) => {
                let part = if response.is_truncated { "the part that was read of " } else { "" };
                Some(format!("{part}the response does not contain \"{wanted}\""))
            }
            _ => None,
        };
        let mut ends = (0..=text.len().min(program::OUTPUT_MAX_BYTES)).rev();
        text.truncate(ends.find(|end| text.is_char_boundary(*end)).unwrap_or_default());
        Ok((response.status, text, mismatch))
    }
}
