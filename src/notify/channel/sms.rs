//! SMS through Twilio. For any other gateway, use a webhook or a command.
//!
//! Twilio does not deduplicate, so a message that may have been sent is not retried automatically.

use crate::notify::channel::chat::text_at;
use crate::notify::channel::{Attempt, Message, Verdict, basic, cut_chars, judge, percent};
use crate::notify::model::ChannelKind;
use crate::sys::http::HttpRequest;

/// <https://www.twilio.com/docs/messaging/api/message-resource>.
const BODY_MAX_CHARS: usize = 1600;
/// About three SMS segments of 153 characters, since people read only the start of a text message.
const BODY_USUAL_CHARS: usize = 450;

/// Sends one message: to the contact's phone, or else to the first number of the channel.
pub fn send(attempt: &Attempt<'_>, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let ChannelKind::Twilio { url, account, token, from, to } = &attempt.channel.kind else {
        return Ok(Verdict::Refused("not a twilio channel".into()));
    };
    let own = message.contact.and_then(|contact| contact.phone.as_ref());
    let Some(to) = own.or(to.first()) else {
        return Ok(Verdict::Refused("this recipient has no phone number".into()));
    };
    let (base, token) = (attempt.base(url)?, attempt.secret(token)?);
    let how = message.acknowledgement().map(|how| format!("\n{how}")).unwrap_or_default();
    // Allow more room if there are links, as a truncated link is useless.
    let usual = if message.event.links.is_empty() { BODY_USUAL_CHARS } else { BODY_MAX_CHARS };
    let room = usual.max(message.words.title.chars().count()).min(BODY_MAX_CHARS - 200);
    let text = format!("{}{how}", cut_chars(&message.whole(), room));
    let sender = if from.starts_with("MG") { "MessagingServiceSid" } else { "From" };
    let fields = [("To", to.as_str()), (sender, from), ("Body", &cut_chars(&text, BODY_MAX_CHARS))];
    let form: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", percent(value))).collect();
    let account_path = percent(account);
    let request =
        HttpRequest::new("POST", format!("{base}/2010-04-01/Accounts/{account_path}/Messages.json"))
            .header("authorization", basic(account, token.expose()))
            .body("application/x-www-form-urlencoded", form.join("&"));
    let answer = attempt.ask(&request)?;
    Ok(match judge(&answer, message.now) {
        Verdict::Delivered(_) => Verdict::Delivered(text_at(&answer, &["sid"])),
        // Twilio may have queued the message before failing. 429 and 503 mean that it did not.
        Verdict::Later(_, why) if matches!(answer.status, 408 | 500 | 502 | 504) => Verdict::InDoubt(why),
        other => other,
    })
}
