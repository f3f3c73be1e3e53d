//! SMS through Twilio. For any other gateway, use a webhook or a command.
//!
//! Twilio does not deduplicate, so a message that may have been sent is not retried automatically.

use engine::base::hex::percent;
use engine::sys::http::HttpRequest;

use crate::notify::channel::chat::text_at;
use crate::notify::channel::{Attempt, Message, Verdict, basic, cut_chars, judge};
use crate::notify::model::ChannelKind;

/// <https://www.twilio.com/docs/messaging/api/message-resource>.
const BODY_MAX_CHARS: usize = 1600;
/// About three SMS segments of 153 characters, since people read only the start of a text message.
const BODY_USUAL_CHARS: usize = 450;

/// Sends one message: to the contact's phone, or else to every number of the channel.
pub fn send(attempt: &Attempt<'_>, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let ChannelKind::Twilio { url, account, token, from, to } = &attempt.channel.kind else {
        return Ok(Verdict::Refused("not a twilio channel".into()));
    };
    let own = message.contact.and_then(|contact| contact.phone.as_ref());
    let numbers = own.map_or(to.as_slice(), std::slice::from_ref);
    if numbers.is_empty() {
        return Ok(Verdict::Refused("this recipient has no phone number".into()));
    }
    let (base, token) = (attempt.base(url)?, attempt.secret(token)?);
    let how = message.acknowledgement().map(|how| format!("\n{how}")).unwrap_or_default();
    // Allow more room if there are links, as a truncated link is useless.
    let usual = if message.event.links.is_empty() { BODY_USUAL_CHARS } else { BODY_MAX_CHARS };
    let room = usual.max(message.words.title.chars().count()).min(BODY_MAX_CHARS - 200);
    let text = format!("{}{how}", cut_chars(&message.whole(), room));
    let sender = if from.starts_with("MG") { "MessagingServiceSid" } else { "From" };
    let body = percent(&cut_chars(&text, BODY_MAX_CHARS));
    let url = format!("{base}/2010-04-01/Accounts/{}/Messages.json", percent(account));
    let attempt = Attempt { limit: attempt.limit.div_f64(numbers.len() as f64), ..*attempt };
    let send_to = |number: &String| {
        let form = format!("To={}&{sender}={}&Body={body}", percent(number), percent(from));
        let request = HttpRequest::new("POST", url.clone())
            .header("authorization", basic(account, token.expose()))
            .body("application/x-www-form-urlencoded", form);
        let answer = match attempt.ask(&request) {
            Ok(answer) => answer,
            Err(verdict) => return verdict,
        };
        match judge(&answer, message.now) {
            Verdict::Delivered(_) => Verdict::Delivered(text_at(&answer, &["sid"])),
            // Twilio may have queued the message before failing. 429 and 503 mean that it did not.
            Verdict::Later(_, why) if matches!(answer.status, 408 | 500 | 502 | 504) => Verdict::InDoubt(why),
            other => other,
        }
    };
    Ok(combined(numbers, numbers.iter().map(send_to).collect()))
}

/// Combines the results for one or more numbers. A partial success is in doubt, as a retry would text somebody twice.
fn combined(numbers: &[String], mut verdicts: Vec<Verdict>) -> Verdict {
    let failure = |(number, verdict): (&String, &Verdict)| Some(format!("{number}: {}", verdict.trouble()?));
    let failures: Vec<String> = numbers.iter().zip(&verdicts).filter_map(failure).collect();
    let is_sent = verdicts.iter().any(|one| matches!(one, Verdict::Delivered(_) | Verdict::InDoubt(_)));
    if is_sent && !failures.is_empty() {
        return Verdict::InDoubt(failures.join("; "));
    }
    let retry = verdicts.iter().position(|one| matches!(one, Verdict::Later(..)));
    verdicts.swap_remove(retry.unwrap_or(0))
}
