//! OpenTelemetry: each run becomes a span, sent as JSON by OTLP over HTTP
//! (<https://opentelemetry.io/docs/specs/otlp/#otlphttp>).

use engine::base::time::Timestamp;
use engine::sys::http::HttpRequest;
use serde_json::{Value, json};

use crate::notify::channel::{ChannelMessage, SendAttempt, SendResult, json as with_json, response_text};
use crate::notify::event::{EventOutcome, NotifyEvent};
use crate::notify::model::SecretSource;

/// Sends the span of a finished run. Start events send nothing, because spans are sent whole.
pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    token: Option<&SecretSource>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    if message.event.outcome == EventOutcome::Started {
        return Ok(SendResult::Delivered(None));
    }
    let base = attempt.base_url(url)?;
    let url = if base.ends_with("/v1/traces") { base } else { format!("{base}/v1/traces") };
    let mut request = with_json(HttpRequest::new("POST", url), &document(message));
    if let Some(token) = token {
        request = request.header("authorization", format!("Bearer {}", attempt.secret(token)?.expose()));
    }
    let response = attempt.request(&request)?;
    Ok(match response.status {
        200..=299 => match rejection_message(&response.text()) {
            Some(why) => SendResult::Refused(why),
            None => SendResult::Delivered(None),
        },
        // The specification lists these statuses as retryable; all others are permanent failures.
        429 | 502 | 503 | 504 => {
            SendResult::Retry(response.retry_after(message.now.seconds), response_text(&response))
        }
        _ => SendResult::Refused(response_text(&response)),
    })
}

/// The error message, if the server accepted the request but rejected the span (`partialSuccess`).
fn rejection_message(response: &str) -> Option<String> {
    let response: Value = serde_json::from_str(response).ok()?;
    let partial = &response["partialSuccess"];
    // OTLP's JSON encodes 64-bit numbers as strings, but not every server complies.
    let count = partial["rejectedSpans"].as_i64().or_else(|| partial["rejectedSpans"].as_str()?.parse().ok());
    let why = partial["errorMessage"].as_str().unwrap_or("no reason given");
    count.filter(|count| *count > 0).map(|_| format!("the span was rejected: {why}"))
}

fn document(message: &ChannelMessage<'_>) -> Value {
    let event = message.event;
    let (trace, parent) = trace_context(event);
    let name = event.job.as_ref().map_or(event.kind.clone(), |job| format!("{} {job}", event.kind));
    let status = if event.outcome.is_bad() {
        json!({ "code": 2, "message": event.title })
    } else {
        json!({ "code": 1 })
    };
    let mut span = json!({
        "traceId": trace,
        "spanId": format!("0000{}", event.id),
        "name": name,
        "kind": 1,
        "startTimeUnixNano": nanoseconds(event.began.unwrap_or(event.time)),
        "endTimeUnixNano": nanoseconds(event.time),
        "attributes": attributes(message),
        "status": status,
    });
    if let Some(parent) = parent {
        span["parentSpanId"] = parent.into();
    }
    let resource = [
        ("service.name", "lifeboat"),
        ("service.version", env!("CARGO_PKG_VERSION")),
        ("host.name", event.host.as_str()),
    ];
    json!({ "resourceSpans": [{
        "resource": { "attributes": resource.map(|(name, value)| attribute(name, value)) },
        "scopeSpans": [{ "scope": { "name": "lifeboat" }, "spans": [span] }],
    }] })
}

/// The trace id and parent span id from the run's `traceparent`. Without one, the run gets its own trace.
fn trace_context(event: &NotifyEvent) -> (String, Option<String>) {
    let inherited = event.details.get("traceparent").and_then(|text| parse_traceparent(text));
    if let Some((trace, parent)) = inherited {
        return (trace, Some(parent));
    }
    let run = event.details.get("run").map(|run| run.replace('-', "")).filter(|run| is_id(run, 32));
    (run.unwrap_or_else(|| format!("{:0>32}", event.id.as_str())), None)
}

/// Parses the trace and parent ids of a `traceparent`
/// (<https://www.w3.org/TR/trace-context/#traceparent-header>).
pub fn parse_traceparent(text: &str) -> Option<(String, String)> {
    let parts: Vec<&str> = text.trim().split('-').collect();
    let [version, trace, parent, _, ..] = parts[..] else { return None };
    let is_well_formed = is_id(version, 2) && version != "ff" && is_id(trace, 32) && is_id(parent, 16);
    let is_nonzero = |id: &str| id.bytes().any(|byte| byte != b'0');
    (is_well_formed && is_nonzero(trace) && is_nonzero(parent)).then(|| (trace.to_owned(), parent.to_owned()))
}

fn is_id(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

fn attributes(message: &ChannelMessage<'_>) -> Vec<Value> {
    let event = message.event;
    let facts = message.metadata().into_iter().filter(|(name, _)| name != "traceparent" && name != "host");
    let facts = facts.map(|(name, value)| attribute(&format!("lifeboat.{name}"), &value));
    let outcome = attribute("lifeboat.outcome", event.outcome.as_str());
    let text = (!event.text.is_empty()).then(|| attribute("lifeboat.text", &event.text));
    facts.chain([outcome]).chain(text).collect()
}

fn attribute(name: &str, value: &str) -> Value {
    json!({ "key": name, "value": { "stringValue": value } })
}

/// Nanoseconds since 1970, as a string, which is how OTLP's JSON encodes 64-bit numbers.
fn nanoseconds(time: Timestamp) -> String {
    (i128::from(time.seconds) * 1_000_000_000 + i128::from(time.nanos)).max(0).to_string()
}
