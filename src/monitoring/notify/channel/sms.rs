//! SMS through Twilio. For any other gateway, use a webhook or a command.
//!
//! Twilio does not deduplicate, so a message that may have been sent is not retried automatically.

use engine::base::hex::percent_encode_component;
use engine::sys::http::HttpRequest;

use crate::notify::channel::chat::text_at;
use crate::notify::channel::{
    ChannelMessage, SendAttempt, SendResult, basic_auth, classify_response, truncate_chars,
};
use crate::notify::model::ChannelKind;

/// <https://www.twilio.com/docs/messaging/api/message-resource>.
const BODY_MAX_CHARS: usize = 1600;
/// About three SMS segments of 153 characters, since people read only the start of a text message.
const BODY_PREFERRED_CHARS: usize = 450;

/// Sends one message: to the contact's phone, or else to every number of the channel.
pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let ChannelKind::Twilio { url, account, token, from, to } = &attempt.channel.kind else {
        return Ok(SendResult::Refused("not a twilio channel".into()));
    };
    let contact_phone = message.contact.and_then(|contact| contact.phone.as_ref());
    let numbers = contact_phone.map_or(to.as_slice(), std::slice::from_ref);
    if numbers.is_empty() {
        return Ok(SendResult::Refused("this recipient has no phone number".into()));
    }
    let (base, token) = (attempt.base_url(url)?, attempt.secret(token)?);
    let how = message.ack_instruction().map(|how| format!("\n{how}")).unwrap_or_default();
    // Allow more room if there are links, as a truncated link is useless.
    let preferred_chars = if message.event.links.is_empty() { BODY_PREFERRED_CHARS } else { BODY_MAX_CHARS };
    let room = preferred_chars.max(message.content.title.chars().count()).min(BODY_MAX_CHARS - 200);
    let text = format!("{}{how}", truncate_chars(&message.full_text(), room));
    let sender_field = if from.starts_with("MG") { "MessagingServiceSid" } else { "From" };
    let body = percent_encode_component(&truncate_chars(&text, BODY_MAX_CHARS));
    let url = format!("{base}/2010-04-01/Accounts/{}/Messages.json", percent_encode_component(account));
    let attempt = SendAttempt { timeout: attempt.timeout.div_f64(numbers.len() as f64), ..*attempt };
    let send_to = |number: &String| {
        let form = format!(
            "To={}&{sender_field}={}&Body={body}",
            percent_encode_component(number),
            percent_encode_component(from)
        );
        let request = HttpRequest::new("POST", url.clone())
            .header("authorization", basic_auth(account, token.expose()))
            .body("application/x-www-form-urlencoded", form);
        let response = match attempt.request(&request) {
            Ok(response) => response,
            Err(verdict) => return verdict,
        };
        match classify_response(&response, message.now) {
            SendResult::Delivered(_) => SendResult::Delivered(text_at(&response, &["sid"])),
            // Twilio may have queued the message before failing. 429 and 503 mean that it did not.
            SendResult::Retry(_, why) if matches!(response.status, 408 | 500 | 502 | 504) => {
                SendResult::InDoubt(why)
            }
            other => other,
        }
    };
    Ok(combine_results(numbers, numbers.iter().map(send_to).collect()))
}

/// Combines the results for one or more numbers. A partial success is in doubt, as a retry would text somebody twice.
fn combine_results(numbers: &[String], mut results: Vec<SendResult>) -> SendResult {
    let failure = |(number, result): (&String, &SendResult)| Some(format!("{number}: {}", result.error()?));
    let failures: Vec<String> = numbers.iter().zip(&results).filter_map(failure).collect();
    let is_sent = results.iter().any(|one| matches!(one, SendResult::Delivered(_) | SendResult::InDoubt(_)));
    if is_sent && !failures.is_empty() {
        return SendResult::InDoubt(failures.join("; "));
    }
    let retry = results.iter().position(|one| matches!(one, SendResult::Retry(..)));
    results.swap_remove(retry.unwrap_or(0))
}
