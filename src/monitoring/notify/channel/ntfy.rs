//! ntfy, with a button for acknowledging.
//!
//! The button posts the event's token to a second topic, `ack_topic`. `lifeboat watch` and every other
//! command that delivers messages poll that topic, so this machine need not be reachable.

use engine::sys::http::HttpRequest;
use serde_json::{Value, json};

use crate::notify::channel::chat::text_at;
use crate::notify::channel::{
    ChannelMessage, SendAttempt, SendResult, basic_auth, classify_response, json as json_body,
    truncate_bytes, truncate_chars,
};
use crate::notify::event::{AlertAction, AnswerLink, EventSeverity};
use crate::notify::model::ChannelKind;

/// Longer messages become attachments: <https://docs.ntfy.sh/publish/#limitations>.
const MESSAGE_MAX_BYTES: usize = 4000;
/// Maximum acknowledgements read at once.
const ACKS_MAX: usize = 1000;

/// An acknowledgement from the topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NtfyAck {
    pub id: String,
    pub token: String,
    /// The person whose button was pressed.
    pub by: Option<String>,
}

pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let ChannelKind::Ntfy { url, topic, ack_topic, ack_token, .. } = &attempt.channel.kind else {
        return Ok(SendResult::Refused("not an ntfy channel".into()));
    };
    let (base, topic) = (attempt.base_url(url)?, attempt.secret(topic)?);
    let (priority, tag) = match (message.action, message.event.severity) {
        (AlertAction::Resolve | AlertAction::Acknowledge, _) => (3, "white_check_mark"),
        (_, EventSeverity::Info) => (2, "information_source"),
        (_, EventSeverity::Warning) => (3, "warning"),
        (_, EventSeverity::Error) => (4, "rotating_light"),
        (_, EventSeverity::Critical) => (5, "rotating_light"),
    };
    let text = if message.content.text.is_empty() { &message.content.title } else { &message.content.text };
    let mut body = json!({
        "topic": topic.expose(),
        "title": truncate_chars(&message.content.title, 250),
        "message": truncate_bytes(text, MESSAGE_MAX_BYTES),
        "priority": priority,
        "tags": [tag, "lifeboat"],
        // Servers that support `sequence_id` replace the earlier message, so duplicates appear only once.
        "sequence_id": message.key.replace(['.', '/'], "-"),
    });
    let is_open = message.action == AlertAction::Trigger;
    if !message.event.links.is_empty() {
        // Answer links require POST, which buttons can send. ntfy shows at most three buttons.
        let button = |link: &AnswerLink| {
            let (label, url) = (&link.label, &link.url);
            if link.opens {
                json!({ "action": "view", "label": label, "url": url, "clear": true })
            } else {
                json!({ "action": "http", "label": label, "url": url, "method": "POST", "clear": true })
            }
        };
        body["actions"] = message.event.links.iter().take(3).map(button).collect();
    } else if let Some(link) = message.ack_url.as_ref().filter(|_| is_open) {
        body["actions"] = json!([{ "action": "view", "label": "Acknowledge", "url": link, "clear": true }]);
    } else if let Some(ack_topic) = ack_topic.as_ref().filter(|_| is_open) {
        let ack_topic = attempt.secret(ack_topic)?;
        let name = message.contact.and_then(|contact| contact.full_name.clone()).unwrap_or_default();
        let ack_text = format!("lifeboat-ack {} {} {name}", message.event.id, message.token);
        let mut action = json!({
            "action": "http", "label": "Acknowledge", "method": "POST", "clear": true,
            "url": format!("{base}/{}", ack_topic.expose()), "body": ack_text.trim_end(),
        });
        if let Some(token) = ack_token {
            let token = attempt.secret(token)?;
            action["headers"] = json!({ "Authorization": format!("Bearer {}", token.expose()) });
        }
        body["actions"] = json!([action]);
    }
    let request = authorize(attempt, HttpRequest::new("POST", format!("{base}/")))?;
    let response = attempt.request(&json_body(request, &body))?;
    Ok(match classify_response(&response, message.now) {
        SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["id"])),
        other => other,
    })
}

/// Fetches button acknowledgements since the Unix time `since`. Empty if there is no `ack_topic`.
pub(crate) fn fetch_acks(attempt: &SendAttempt<'_>, since: i64) -> Result<Vec<NtfyAck>, SendResult> {
    let ChannelKind::Ntfy { url, ack_topic: Some(ack_topic), .. } = &attempt.channel.kind else {
        return Ok(Vec::new());
    };
    let (base, topic) = (attempt.base_url(url)?, attempt.secret(ack_topic)?);
    let url = format!("{base}/{}/json?poll=1&since={since}", topic.expose());
    let response = attempt.request(&authorize(attempt, HttpRequest::new("GET", url))?)?;
    if !response.is_success() {
        return Err(SendResult::Retry(None, super::response_text(&response)));
    }
    let text = response.text();
    let messages = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let ack_text = messages.filter_map(|message| Some(message.get("message")?.as_str()?.to_owned()));
    Ok(ack_text.filter_map(|ack_text| parse_ack(&ack_text)).take(ACKS_MAX).collect())
}

fn parse_ack(ack_text: &str) -> Option<NtfyAck> {
    let mut words = ack_text.strip_prefix("lifeboat-ack ")?.splitn(3, ' ');
    let (id, token) = (words.next()?.to_owned(), words.next()?.to_owned());
    let by = words.next().map(|name| truncate_chars(name.trim(), 100)).filter(|name| !name.is_empty());
    Some(NtfyAck { id, token, by })
}

fn authorize(attempt: &SendAttempt<'_>, request: HttpRequest) -> Result<HttpRequest, SendResult> {
    let ChannelKind::Ntfy { token, login, .. } = &attempt.channel.kind else { return Ok(request) };
    if let Some(token) = token {
        let token = attempt.secret(token)?;
        return Ok(request.header("authorization", format!("Bearer {}", token.expose())));
    }
    Ok(match login {
        Some((user, password)) => {
            request.header("authorization", basic_auth(user, attempt.password(password)?.expose()))
        }
        None => request,
    })
}
