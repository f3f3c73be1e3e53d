//! Chat services: Slack, Microsoft Teams, Discord and Telegram.
//!
//! None of these services deduplicates messages. For all but Telegram, the URL is the secret. Each length
//! limit is in the units that the service uses.

use engine::sys::http::{HttpRequest, HttpResponse};
use engine::text::escape;
use serde_json::{Value, json};

use crate::notify::channel::url::has_qualified_host;
use crate::notify::channel::{
    ChannelMessage, SendAttempt, SendResult, classify_response, json as json_body, response_text,
    truncate_bytes, truncate_chars, truncate_utf16,
};
use crate::notify::event::{AlertAction, EventSeverity};
use crate::notify::model::{ChannelKind, SecretSource};

/// Slack truncates `text` at 40,000 characters, and limits a block's text to 3,000.
const SLACK_MAX_CHARS: usize = 3000;
/// A card is limited to about 28 KB in total.
const TEAMS_MAX_BYTES: usize = 20_000;
/// Teams shows at most six buttons per card:
/// <https://learn.microsoft.com/microsoftteams/platform/task-modules-and-cards/cards/cards-reference>.
const TEAMS_ACTIONS_MAX: usize = 6;
/// <https://discord.com/developers/docs/resources/webhook#execute-webhook>.
const DISCORD_MAX_CHARS: usize = 2000;
/// <https://core.telegram.org/bots/api#sendmessage>.
const TELEGRAM_MAX_UTF16: usize = 4096;
/// Slack's permanent error codes. They come with a 4xx status (410 for `channel_is_archived`).
const SLACK_PERMANENT_ERRORS: [&str; 6] = [
    "no_service",
    "channel_is_archived",
    "action_prohibited",
    "invalid_token",
    "no_team",
    "channel_not_found",
];

pub(crate) fn send_slack(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let url = attempt.secret(url)?;
    let escaped = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let title = escaped(&message.content.title);
    let text = truncate_chars(&escaped(&message.content.text), SLACK_MAX_CHARS);
    let (emoji, short_title) = (severity_emoji(message), truncate_chars(&title, 2900));
    // Slack's markup has no escapes, so a title that looks like markup is not bold.
    let heading = if title.contains(['*', '_', '~', '`', '@', '#', '\n']) {
        json!({ "type": "plain_text", "text": format!("{emoji} {short_title}"), "emoji": false })
    } else {
        json!({ "type": "mrkdwn", "text": format!("{emoji} *{short_title}*") })
    };
    let mut blocks = vec![json!({ "type": "section", "text": heading })];
    if !text.is_empty() {
        blocks.push(
            json!({ "type": "section", "text": { "type": "plain_text", "text": text, "emoji": false } }),
        );
    }
    // Include only the links that fit. The URLs also appear in the text, but are not clickable there.
    let links: Vec<String> = links(message)
        .iter()
        .map(|(label, url)| format!("<{}|{}>", escaped(url), escaped(label)))
        .scan(0, |length, link| {
            *length += link.len() + 3;
            (*length < SLACK_MAX_CHARS).then_some(link)
        })
        .collect();
    if !links.is_empty() {
        blocks.push(json!({ "type": "section", "text": { "type": "mrkdwn", "text": links.join(" · ") } }));
    }
    let body = json!({ "text": truncate_chars(&title, SLACK_MAX_CHARS), "mrkdwn": false, "blocks": blocks });
    let response = attempt.request(&json_body(HttpRequest::new("POST", url.expose()), &body))?;
    let text = response.text();
    if !response.is_success() && SLACK_PERMANENT_ERRORS.iter().any(|word| text.contains(word)) {
        return Ok(SendResult::Refused(response_text(&response)));
    }
    Ok(classify_response(&response, message.now))
}

/// Posts to a Teams workflow ("When a Teams webhook request is received").
pub(crate) fn send_teams(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let url = attempt.secret(url)?;
    let color = match (message.action, message.event.severity) {
        (AlertAction::Resolve, _) => "good",
        (_, EventSeverity::Info) => "default",
        (_, EventSeverity::Warning) => "warning",
        _ => "attention",
    };
    let mut card = vec![json!({
        "type": "TextBlock", "text": truncate_bytes(&escape::chat(&message.content.title), 1000), "weight": "bolder",
        "size": "medium", "color": color, "wrap": true,
    })];
    if !message.content.text.is_empty() {
        let text =
            truncate_bytes(&escape::chat(&message.content.text), TEAMS_MAX_BYTES).replace('\n', "\n\n");
        card.push(json!({ "type": "TextBlock", "text": text, "wrap": true }));
    }
    let mut content = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard", "version": "1.4", "body": card,
    });
    let actions: Vec<Value> = links(message)
        .iter()
        .take(TEAMS_ACTIONS_MAX)
        .map(|(label, url)| json!({ "type": "Action.OpenUrl", "title": label, "url": url }))
        .collect();
    if !actions.is_empty() {
        content["actions"] = json!(actions);
    }
    let body = json!({ "type": "message", "attachments": [{
        "contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": null, "content": content,
    }] });
    let response = attempt.request(&json_body(HttpRequest::new("POST", url.expose()), &body))?;
    Ok(classify_response(&response, message.now))
}

/// Posts to a Discord webhook. `wait=true` makes Discord return the created message.
pub(crate) fn send_discord(
    attempt: &SendAttempt<'_>,
    url: &SecretSource,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let url = attempt.secret(url)?;
    let link = message.ack_url.as_ref().map(|link| format!("\nAcknowledge: <{link}>")).unwrap_or_default();
    let room = DISCORD_MAX_CHARS.saturating_sub(link.chars().count());
    let (title, text) = (escape::chat(&message.content.title), escape::chat(&message.content.text));
    let text = format!("{} **{title}**\n{text}", severity_emoji(message));
    let body = json!({
        "content": format!("{}{link}", truncate_chars(text.trim_end(), room)),
        "allowed_mentions": { "parse": [] },
    });
    let separator = if url.expose().contains('?') { '&' } else { '?' };
    let request = HttpRequest::new("POST", format!("{}{separator}wait=true", url.expose()));
    let response = attempt.request(&json_body(request, &body))?;
    let result = classify_response(&response, message.now);
    Ok(match result {
        SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["id"])),
        SendResult::Retry(None, why) => {
            let retry_after = number_at(&response, &["retry_after"]);
            SendResult::Retry(retry_after.map(std::time::Duration::from_secs_f64), why)
        }
        other => other,
    })
}

/// Posts to a Telegram chat. Bold text is marked with entities, so nothing is mistaken for markup.
pub(crate) fn send_telegram(
    attempt: &SendAttempt<'_>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let ChannelKind::Telegram { url, token, chat } = &attempt.channel.kind else {
        return Ok(SendResult::Refused("not a telegram channel".into()));
    };
    let (base, token) = (attempt.base_url(url)?, attempt.secret(token)?);
    let contact_chat = message.contact.and_then(|contact| contact.telegram.as_ref());
    let Some(chat) = contact_chat.or(chat.as_ref()) else {
        return Ok(SendResult::Refused("this recipient has no telegram chat".into()));
    };
    let post = |button: Option<&str>| {
        let request = HttpRequest::new("POST", format!("{base}/bot{}/sendMessage", token.expose()));
        attempt.request(&json_body(request, &telegram_body(chat, message, button)))
    };
    let button = message.ack_url.as_deref().filter(|link| has_qualified_host(link));
    let mut response = post(button)?;
    // Telegram rejects the whole message if it considers the button's URL invalid.
    if button.is_some() && response.status == 400 {
        response = post(None)?;
    }
    Ok(match classify_response(&response, message.now) {
        SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["result", "message_id"])),
        SendResult::Retry(_, why) => {
            let retry_after = number_at(&response, &["parameters", "retry_after"]);
            SendResult::Retry(retry_after.map(std::time::Duration::from_secs_f64), why)
        }
        other => other,
    })
}

/// A message for Telegram. Without a `button`, the acknowledgement link is appended to the text.
fn telegram_body(chat: &str, message: &ChannelMessage<'_>, button: Option<&str>) -> Value {
    let title = truncate_utf16(&message.content.title, 1000);
    let full_text = format!("{title}\n\n{}", message.content.text);
    let link = message.ack_url.as_ref().filter(|_| button.is_none());
    let link = link.map(|link| truncate_utf16(&format!("\nAcknowledge: {link}"), 2000)).unwrap_or_default();
    let text = truncate_utf16(full_text.trim_end(), TELEGRAM_MAX_UTF16 - link.encode_utf16().count());
    let mut body = json!({
        "chat_id": chat,
        "text": format!("{text}{link}"),
        "entities": [{ "type": "bold", "offset": 0, "length": title.trim_end().encode_utf16().count() }],
        "link_preview_options": { "is_disabled": true },
        "disable_notification": message.event.severity == EventSeverity::Info,
    });
    if let Some(link) = button {
        body["reply_markup"] = json!({ "inline_keyboard": [[{ "text": "Acknowledge", "url": link }]] });
    }
    body
}

/// The message's links, for acknowledging an event or answering a run's question.
fn links<'m>(message: &'m ChannelMessage<'_>) -> Vec<(&'m str, &'m str)> {
    let ack = message.ack_url.as_deref().map(|url| ("Acknowledge", url));
    let event_links = message.event.links.iter().map(|link| (link.label.as_str(), link.url.as_str()));
    ack.into_iter().chain(event_links).collect()
}

/// An emoji for the severity.
fn severity_emoji(message: &ChannelMessage<'_>) -> &'static str {
    match (message.action, message.event.severity) {
        (AlertAction::Resolve, _) => "✅",
        (_, EventSeverity::Info) => "ℹ️",
        (_, EventSeverity::Warning) => "⚠️",
        _ => "🔴",
    }
}

/// A field of the JSON response.
fn json_field(response: &HttpResponse, path: &[&str]) -> Option<Value> {
    let document: Value = serde_json::from_slice(&response.body).ok()?;
    path.iter().try_fold(&document, |value, name| value.get(name)).cloned()
}

pub(crate) fn text_at(response: &HttpResponse, path: &[&str]) -> Option<String> {
    match json_field(response, path)? {
        Value::String(text) => Some(truncate_chars(&text, 100)),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn number_at(response: &HttpResponse, path: &[&str]) -> Option<f64> {
    json_field(response, path)?.as_f64().filter(|seconds| (0.0..1e6).contains(seconds))
}
