//! A generic webhook, signed according to the Standard Webhooks specification.
//!
//! The signature is `v1,` followed by the base64 HMAC-SHA256 of the id, time and body. Every attempt uses the
//! same id, so that the receiver can recognise duplicates.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use engine::sys::http::HttpRequest;
use ring::hmac;

use crate::notify::channel::{ChannelMessage, SendAttempt, SendResult, classify_response, response_text};
use crate::notify::model::ChannelKind;

/// Sends the event as JSON.
pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let ChannelKind::Webhook { url, key, token } = &attempt.channel.kind else {
        return Ok(SendResult::Refused("not a webhook".into()));
    };
    let url = attempt.secret(url)?;
    let body =
        serde_json::to_vec(&message.document()).map_err(|error| SendResult::Refused(error.to_string()))?;
    let time = message.now.seconds.to_string();
    let mut request = HttpRequest::new("POST", url.expose())
        .header("webhook-id", &message.key)
        .header("webhook-timestamp", &time);
    if let Some(key) = key {
        let key = attempt.password(key)?;
        let signature = sign(key.expose(), &message.key, &time, &body).map_err(SendResult::Refused)?;
        request = request.header("webhook-signature", signature);
    }
    if let Some(token) = token {
        let token = attempt.secret(token)?;
        request = request.header("authorization", format!("Bearer {}", token.expose()));
    }
    let response = attempt.request(&request.body("application/json", body))?;
    Ok(match response.status {
        410 => {
            SendResult::Gone(format!("{}: the receiver accepts no more messages", response_text(&response)))
        }
        // Only these statuses refuse the message itself. Others may come from a proxy or during a deployment.
        400 | 401 | 403 | 404 | 405 | 413 | 415 | 422 => SendResult::Refused(response_text(&response)),
        200..=299 => SendResult::Delivered(None),
        _ => match classify_response(&response, message.now) {
            SendResult::Refused(why) => SendResult::Retry(None, why),
            other => other,
        },
    })
}

/// The value of `webhook-signature`. A `whsec_…` key is base64-decoded; any other key is used as is.
pub(crate) fn sign(key: &str, id: &str, time: &str, body: &[u8]) -> Result<String, String> {
    let bytes = match key.strip_prefix("whsec_") {
        Some(encoded) => {
            STANDARD.decode(encoded).map_err(|_| "the signing key after whsec_ is not base64".to_owned())?
        }
        None => key.as_bytes().to_vec(),
    };
    let mut signed = format!("{id}.{time}.").into_bytes();
    signed.extend(body);
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &bytes), &signed);
    Ok(format!("v1,{}", STANDARD.encode(tag.as_ref())))
}
