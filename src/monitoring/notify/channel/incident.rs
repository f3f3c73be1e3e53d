//! Incident services: PagerDuty, Jira Service Management and Opsgenie.
//!
//! These services identify a problem by its key, so duplicates are harmless. They also accept resolutions and
//! acknowledgements.

use engine::base::hex::percent_encode_component;
use engine::sys::http::HttpRequest;
use engine::text::format::utc;
use serde_json::json;

use crate::notify::channel::chat::text_at;
use crate::notify::channel::{
    ChannelMessage, SendAttempt, SendResult, classify_response, json as json_body, response_text,
    truncate_chars,
};
use crate::notify::event::{AlertAction, EventSeverity};
use crate::notify::model::SecretSource;

/// <https://developer.pagerduty.com/docs/events-api-v2-overview>.
const PAGERDUTY_KEY_MAX_BYTES: usize = 255;
const PAGERDUTY_SUMMARY_MAX_CHARS: usize = 1024;
/// <https://docs.opsgenie.com/docs/alert-api>.
const OPSGENIE_MESSAGE_MAX_CHARS: usize = 130;
const OPSGENIE_ALIAS_MAX_BYTES: usize = 512;
const OPSGENIE_TEXT_MAX_CHARS: usize = 15_000;

/// Posts to PagerDuty's Events API, version 2.
pub(crate) fn send_pagerduty(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    key: &SecretSource,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let (base, key) = (attempt.base_url(url)?, attempt.secret(key)?);
    let event = message.event;
    let action = match message.action {
        // Skip informational notices: they would page somebody and never be resolved.
        AlertAction::Notice if event.severity < EventSeverity::Warning => {
            return Ok(SendResult::Delivered(Some("nothing to page for".into())));
        }
        AlertAction::Trigger | AlertAction::Notice => "trigger",
        AlertAction::Acknowledge => "acknowledge",
        AlertAction::Resolve => "resolve",
    };
    let mut body = json!({
        "routing_key": key.expose(),
        "event_action": action,
        "dedup_key": message.problem_key(PAGERDUTY_KEY_MAX_BYTES),
    });
    if action == "trigger" {
        body["payload"] = json!({
            "summary": truncate_chars(&message.content.title, PAGERDUTY_SUMMARY_MAX_CHARS),
            "source": event.host,
            "severity": event.severity.as_str(),
            "timestamp": utc(event.time),
            "component": event.job.as_deref().unwrap_or("lifeboat"),
            "group": "lifeboat",
            "class": event.kind,
            "custom_details": { "text": message.content.text, "facts": message.metadata() },
        });
        body["client"] = json!("lifeboat");
        if let Some(link) = &message.ack_url {
            body["links"] = json!([{ "href": link, "text": "Acknowledge in lifeboat" }]);
        }
    }
    let response =
        attempt.request(&json_body(HttpRequest::new("POST", format!("{base}/v2/enqueue")), &body))?;
    Ok(match classify_response(&response, message.now) {
        SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["dedup_key"])),
        other => other,
    })
}

/// Posts to the alert API of Jira Service Management Operations or Opsgenie.
pub(crate) fn send_opsgenie(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    key: &SecretSource,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let (base, key) = (attempt.base_url(url)?, attempt.secret(key)?);
    let event = message.event;
    let alias = message.problem_key(OPSGENIE_ALIAS_MAX_BYTES);
    let alert_url = |verb: &str| {
        format!("{base}/v2/alerts/{}/{verb}?identifierType=alias", percent_encode_component(&alias))
    };
    let action_body = json!({ "source": event.host, "user": "lifeboat", "note": truncate_chars(&message.content.title, 1000) });
    let (url, body) = match message.action {
        AlertAction::Acknowledge => (alert_url("acknowledge"), action_body),
        AlertAction::Resolve => (alert_url("close"), action_body),
        AlertAction::Trigger | AlertAction::Notice => {
            let priority = match event.severity {
                EventSeverity::Critical => "P1",
                EventSeverity::Error => "P2",
                EventSeverity::Warning => "P3",
                EventSeverity::Info => "P5",
            };
            let body = json!({
                "message": truncate_chars(&message.content.title, OPSGENIE_MESSAGE_MAX_CHARS),
                "alias": alias,
                "description": truncate_chars(&message.content.text, OPSGENIE_TEXT_MAX_CHARS),
                "details": message.metadata(),
                "entity": event.job.as_deref().unwrap_or(&event.host),
                "source": event.host,
                "priority": priority,
                "tags": ["lifeboat", event.kind],
            });
            (format!("{base}/v2/alerts"), body)
        }
    };
    let request = HttpRequest::new("POST", url).header("authorization", format!("GenieKey {}", key.expose()));
    let response = attempt.request(&json_body(request, &body))?;
    // If somebody has already closed and deleted the alert, there is nothing left to do.
    if response.status == 404 && matches!(message.action, AlertAction::Acknowledge | AlertAction::Resolve) {
        return Ok(SendResult::Delivered(Some(response_text(&response))));
    }
    Ok(match classify_response(&response, message.now) {
        SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["requestId"])),
        other => other,
    })
}
