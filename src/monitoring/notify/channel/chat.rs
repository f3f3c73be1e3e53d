//! Chat services: Slack, Microsoft Teams, Discord and Telegram.
//!
//! None of these services deduplicates messages. For all but Telegram, the URL is the secret. Each length
//! limit is in the units that the service uses.

use engine::sys::http::{HttpAnswer, HttpRequest};
use engine::text::escape;
use serde_json::{Value, json};

use crate::notify::channel::url::has_full_host;
use crate::notify::channel::{
    Attempt, Message, Verdict, cut_bytes, cut_chars, cut_utf16, json as json_body, judge, response_text,
};
use crate::notify::event::{Action, Severity};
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
const SLACK_FINAL: [&str; 6] = [
    "no_service",
    "channel_is_archived",
    "action_prohibited",
    "invalid_token",
    "no_team",
    "channel_not_found",
];

pub fn slack(attempt: &Attempt<'_>, url: &SecretSource, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let url = attempt.secret(url)?;
    let escaped = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let title = escaped(&message.words.title);
    let text = cut_chars(&escaped(&message.words.text), SLACK_MAX_CHARS);
    let (mark, short) = (mark(message), cut_chars(&title, 2900));
    // Slack's markup has no escapes, so a title that looks like markup is not bold.
    let heading = if title.contains(['*', '_', '~', '`', '@', '#', '\n']) {
        json!({ "type": "plain_text", "text": format!("{mark} {short}"), "emoji": false })
    } else {
        json!({ "type": "mrkdwn", "text": format!("{mark} *{short}*") })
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
    let body = json!({ "text": cut_chars(&title, SLACK_MAX_CHARS), "mrkdwn": false, "blocks": blocks });
    let answer = attempt.ask(&json_body(HttpRequest::new("POST", url.expose()), &body))?;
    let text = answer.text();
    if !answer.is_success() && SLACK_FINAL.iter().any(|word| text.contains(word)) {
        return Ok(Verdict::Refused(response_text(&answer)));
    }
    Ok(judge(&answer, message.now))
}

/// Posts to a Teams workflow ("When a Teams webhook request is received").
pub fn teams(attempt: &Attempt<'_>, url: &SecretSource, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let url = attempt.secret(url)?;
    let color = match (message.action, message.event.severity) {
        (Action::Resolve, _) => "good",
        (_, Severity::Info) => "default",
        (_, Severity::Warning) => "warning",
        _ => "attention",
    };
    let mut card = vec![json!({
        "type": "TextBlock", "text": cut_bytes(&escape::chat(&message.words.title), 1000), "weight": "bolder",
        "size": "medium", "color": color, "wrap": true,
    })];
    if !message.words.text.is_empty() {
        let text = cut_bytes(&escape::chat(&message.words.text), TEAMS_MAX_BYTES).replace('\n', "\n\n");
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
    let answer = attempt.ask(&json_body(HttpRequest::new("POST", url.expose()), &body))?;
    Ok(judge(&answer, message.now))
}

/// Posts to a Discord webhook. `wait=true` makes Discord return the created message.
pub fn discord(attempt: &Attempt<'_>, url: &SecretSource, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let url = attempt.secret(url)?;
    let link = message.ack_url.as_ref().map(|link| format!("\nAcknowledge: <{link}>")).unwrap_or_default();
    let room = DISCORD_MAX_CHARS.saturating_sub(link.chars().count());
    let (title, text) = (escape::chat(&message.words.title), escape::chat(&message.words.text));
    let text = format!("{} **{title}**\n{text}", mark(message));
    let body = json!({
        "content": format!("{}{link}", cut_chars(text.trim_end(), room)),
        "allowed_mentions": { "parse": [] },
    });
    let separator = if url.expose().contains('?') { '&' } else { '?' };
    let request = HttpRequest::new("POST", format!("{}{separator}wait=true", url.expose()));
    let answer = attempt.ask(&json_body(request, &body))?;
    let verdict = judge(&answer, message.now);
    Ok(match verdict {
        Verdict::Delivered(_) => Verdict::Delivered(text_at(&answer, &["id"])),
        Verdict::Later(None, why) => {
            let after = number_at(&answer, &["retry_after"]);
            Verdict::Later(after.map(std::time::Duration::from_secs_f64), why)
        }
        other => other,
    })
}

/// Posts to a Telegram chat. Bold text is marked with entities, so nothing is mistaken for markup.
pub fn telegram(attempt: &Attempt<'_>, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let ChannelKind::Telegram { url, token, chat } = &attempt.channel.kind else {
        return Ok(Verdict::Refused("not a telegram channel".into()));
    };
    let (base, token) = (attempt.base(url)?, attempt.secret(token)?);
    let own = message.contact.and_then(|contact| contact.telegram.as_ref());
    let Some(chat) = own.or(chat.as_ref()) else {
        return Ok(Verdict::Refused("this recipient has no telegram chat".into()));
    };
    let post = |button: Option<&str>| {
        let request = HttpRequest::new("POST", format!("{base}/bot{}/sendMessage", token.expose()));
        attempt.ask(&json_body(request, &telegram_body(chat, message, button)))
    };
    let button = message.ack_url.as_deref().filter(|link| has_full_host(link));
    let mut answer = post(button)?;
    // Telegram rejects the whole message if it considers the button's URL invalid.
    if button.is_some() && answer.status == 400 {
        answer = post(None)?;
    }
    Ok(match judge(&answer, message.now) {
        Verdict::Delivered(_) => Verdict::Delivered(text_at(&answer, &["result", "message_id"])),
        Verdict::Later(_, why) => {
            let after = number_at(&answer, &["parameters", "retry_after"]);
            Verdict::Later(after.map(std::time::Duration::from_secs_f64), why)
        }
        other => other,
    })
}

/// A message for Telegram. Without a `button`, the acknowledgement link is appended to the text.
fn telegram_body(chat: &str, message: &Message<'_>, button: Option<&str>) -> Value {
    let title = cut_utf16(&message.words.title, 1000);
    let whole = format!("{title}\n\n{}", message.words.text);
    let link = message.ack_url.as_ref().filter(|_| button.is_none());
    let link = link.map(|link| cut_utf16(&format!("\nAcknowledge: {link}"), 2000)).unwrap_or_default();
    let text = cut_utf16(whole.trim_end(), TELEGRAM_MAX_UTF16 - link.encode_utf16().count());
    let mut body = json!({
        "chat_id": chat,
        "text": format!("{text}{link}"),
        "entities": [{ "type": "bold", "offset": 0, "length": title.trim_end().encode_utf16().count() }],
        "link_preview_options": { "is_disabled": true },
        "disable_notification": message.event.severity == Severity::Info,
    });
    if let Some(link) = button {
        body["reply_markup"] = json!({ "inline_keyboard": [[{ "text": "Acknowledge", "url": link }]] });
    }
    body
}

/// The message's links, for acknowledging an event or answering a run's question.
fn links<'m>(message: &'m Message<'_>) -> Vec<(&'m str, &'m str)> {
    let ack = message.ack_url.as_deref().map(|url| ("Acknowledge", url));
    let own = message.event.links.iter().map(|link| (link.label.as_str(), link.url.as_str()));
    ack.into_iter().chain(own).collect()
}

/// An emoji for the severity.
fn mark(message: &Message<'_>) -> &'static str {
    match (message.action, message.event.severity) {
        (Action::Resolve, _) => "✅",
        (_, Severity::Info) => "ℹ️",
        (_, Severity::Warning) => "⚠️",
        _ => "🔴",
    }
}

/// A field of the JSON response.
fn at(answer: &HttpAnswer, path: &[&str]) -> Option<Value> {
    let whole: Value = serde_json::from_slice(&answer.body).ok()?;
    path.iter().try_fold(&whole, |value, name| value.get(name)).cloned()
}

pub fn text_at(answer: &HttpAnswer, path: &[&str]) -> Option<String> {
    match at(answer, path)? {
        Value::String(text) => Some(cut_chars(&text, 100)),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn number_at(answer: &HttpAnswer, path: &[&str]) -> Option<f64> {
    at(answer, path)?.as_f64().filter(|seconds| (0.0..1e6).contains(seconds))
}
