//! Email over SMTP.
//!
//! Every attempt uses the same message id, so that mail clients can recognise duplicates. A resolution is sent as a
//! reply to the email that reported the problem. If the server rejects one address, the others still get the email.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use engine::base::error_kind::chain;
use engine::sys::file::read_pem;
use lettre::address::Envelope;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, MessageBuilder};
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{SmtpTransport, Transport as _};

use crate::notify::channel::{ChannelMessage, SendAttempt, SendResult, truncate_chars};
use crate::notify::event::{AlertAction, EventSeverity};
use crate::notify::model::{ChannelKind, SmtpTls};

/// How long each step of the exchange may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// RFC 5322 allows lines of 998 characters; this lower limit is for readability.
const SUBJECT_MAX_CHARS: usize = 200;

/// Sends one email, either to the contact or to the channel's own recipients.
pub(crate) fn send(
    attempt: &SendAttempt<'_>,
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let ChannelKind::Email { server, tls, login, from, to } = &attempt.channel.kind else {
        return Ok(SendResult::Refused("not an email channel".into()));
    };
    let contact_email = message.contact.and_then(|contact| contact.email.clone());
    let to = contact_email.map_or_else(|| to.clone(), |address| vec![address]);
    let valid: Vec<Mailbox> = to.iter().filter_map(|one| mailbox(one).ok()).collect();
    if valid.is_empty() {
        let why = to.first().and_then(|first| mailbox(first).err());
        return Ok(SendResult::Refused(why.unwrap_or_else(|| "this recipient has no email address".into())));
    }
    let mail = compose(from, valid, message).map_err(SendResult::Refused)?;
    let (host, port) = host_and_port(server, *tls);
    let timeout = attempt.timeout.min(STEP_TIMEOUT);
    let address = resolve_host(host, port, timeout)
        .map_err(|why| SendResult::Retry(None, format!("{server}: {why}")))?;
    let mut builder = SmtpTransport::builder_dangerous(address.to_string())
        .port(port)
        .timeout(Some(timeout))
        .hello_name(ClientId::Domain(ehlo_name(&message.event.host)));
    if *tls != SmtpTls::None {
        let parameters = tls_parameters(attempt, host)?;
        builder = builder.tls(match tls {
            SmtpTls::Tls => Tls::Wrapper(parameters),
            _ => Tls::Required(parameters),
        });
    }
    if let Some((user, password)) = login {
        let password = attempt.password(password)?;
        builder = builder.credentials(Credentials::new(user.clone(), password.expose().to_owned()));
    }
    let failed = |error: &SmtpError| {
        let why = if is_timeout(error) {
            format!("{server} did not respond within {} s", timeout.as_secs_f64())
        } else {
            format!("{server}: {}", chain(error))
        };
        if error.is_permanent() { SendResult::Refused(why) } else { SendResult::Retry(None, why) }
    };
    let transport = builder.build();
    if message.reached_addresses.is_empty() && to.iter().all(|one| mailbox(one).is_ok()) {
        match transport.send(&mail) {
            Ok(reply) => {
                return Ok(SendResult::Delivered(reply.first_line().map(|line| truncate_chars(line, 200))));
            }
            Err(error) if to.len() == 1 || !may_concern_an_address(&error) => return Ok(failed(&error)),
            Err(_) => {}
        }
    }
    let (sender, text) = (mail.envelope().from().cloned(), mail.formatted());
    let started = Instant::now();
    Ok(send_individually(&to, message.reached_addresses, |address| {
        if started.elapsed() > attempt.timeout {
            return Err(SendResult::Retry(None, "timed out before sending".into()));
        }
        let envelope =
            Envelope::new(sender.clone(), vec![mailbox(address).map_err(SendResult::Refused)?.email]);
        let envelope = envelope.map_err(|error| SendResult::Refused(error.to_string()))?;
        transport.send_raw(&envelope, &text).map(drop).map_err(|error| failed(&error))
    }))
}

/// Whether the SMTP error may be caused by a recipient, rather than by authentication (RFC 4954) or the server's state.
fn may_concern_an_address(error: &SmtpError) -> bool {
    let unrelated_codes = [421, 432, 454, 530, 534, 535, 538];
    error.status().is_some_and(|code| !unrelated_codes.contains(&u16::from(code)))
}

/// Sends a separate copy to each address that was not reached `already_reached`.
fn send_individually(
    to: &[String],
    already_reached: &[String],
    send: impl Fn(&str) -> Result<(), SendResult>,
) -> SendResult {
    let (mut reached, mut errors, mut is_final) = (already_reached.to_vec(), Vec::new(), true);
    for address in to.iter().filter(|address| !already_reached.contains(address)) {
        match send(address) {
            Ok(()) => reached.push(address.clone()),
            Err(verdict) => {
                is_final &= matches!(verdict, SendResult::Refused(_));
                errors.extend(verdict.error().map(|why| format!("{address}: {why}")));
            }
        }
    }
    let why = errors.join("; ");
    match (errors.is_empty(), reached.is_empty()) {
        (true, _) => SendResult::Delivered(None),
        (false, false) => SendResult::Partial { reached, reason: why, is_final },
        (false, true) if is_final => SendResult::Refused(why),
        (false, true) => SendResult::Retry(None, why),
    }
}

/// Resolves the server's address within `timeout`. The system resolver has no timeout, so it runs on a thread
/// that is abandoned if it takes too long. If there are several addresses, returns the first that accepts a
/// connection.
fn resolve_host(host: &str, port: u16, timeout: Duration) -> Result<IpAddr, String> {
    let (sender, receiver) = mpsc::channel();
    let name = host.to_owned();
    thread::spawn(move || {
        let result = (name.as_str(), port).to_socket_addrs().map(Iterator::collect::<Vec<SocketAddr>>);
        // The receiver is gone if the lookup timed out.
        let _ = sender.send(result);
    });
    let seconds = timeout.as_secs_f64();
    let addresses = receiver
        .recv_timeout(timeout)
        .map_err(|_| format!("the host name was not resolved within {seconds} s"))?
        .map_err(|error| format!("the host name cannot be resolved: {error}"))?;
    match addresses.as_slice() {
        [] => Err("the host name resolves to no address".into()),
        [one] => Ok(one.ip()),
        several => {
            let timeout_per_address = timeout / u32::try_from(several.len()).unwrap_or(u32::MAX);
            let is_reachable =
                |address: &&SocketAddr| TcpStream::connect_timeout(address, timeout_per_address).is_ok();
            // If no address responds, return the first, so that the real connection reports the error.
            Ok(several.iter().find(is_reachable).unwrap_or(&several[0]).ip())
        }
    }
}

/// Whether the error is a socket timeout.
fn is_timeout(error: &SmtpError) -> bool {
    let source = std::error::Error::source(error).and_then(|source| source.downcast_ref::<io::Error>());
    let would_block = source.is_some_and(|error| error.kind() == io::ErrorKind::WouldBlock);
    error.is_timeout() || would_block
}

/// Parses `HOST:PORT`, `[ADDRESS]:PORT` or a bare host name.
pub fn host_and_port(server: &str, tls: SmtpTls) -> (&str, u16) {
    let default_port = match tls {
        SmtpTls::StartTls => 587,
        SmtpTls::Tls => 465,
        SmtpTls::None => 25,
    };
    match server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?))) {
        Some((host, port)) => (host.trim_start_matches('[').trim_end_matches(']'), port),
        None => (server, default_port),
    }
}

fn tls_parameters(attempt: &SendAttempt<'_>, host: &str) -> Result<TlsParameters, SendResult> {
    let mut builder = TlsParameters::builder(host.to_owned());
    if let Some(path) = &attempt.channel.ca_file {
        let failed = |why: String| {
            SendResult::Retry(None, format!("cannot read certificates from {}: {why}", path.display()))
        };
        let bytes = read_pem(path, 8 << 20).map_err(|error| failed(error.source.to_string()))?;
        let certificate = Certificate::from_pem(&bytes).map_err(|error| failed(error.to_string()))?;
        builder = builder.add_root_certificate(certificate);
    }
    builder.build().map_err(|error| SendResult::Retry(None, format!("no TLS: {error}")))
}

/// A valid host name for EHLO.
fn ehlo_name(host: &str) -> String {
    let is_valid =
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    if is_valid { host.to_owned() } else { "lifeboat.invalid".into() }
}

fn mailbox(text: &str) -> Result<Mailbox, String> {
    text.parse().map_err(|_| format!("`{text}` is not an email address"))
}

fn compose(from: &str, to: Vec<Mailbox>, message: &ChannelMessage<'_>) -> Result<lettre::Message, String> {
    let event = message.event;
    let domain = ehlo_name(&event.host);
    let id = |key: &str| format!("<{key}@{domain}>");
    let time = UNIX_EPOCH + Duration::from_secs(u64::try_from(event.time.seconds).unwrap_or(0));
    let mut builder = lettre::Message::builder()
        .from(mailbox(from)?)
        .date(time)
        .message_id(Some(id(&message.key)))
        .subject(truncate_chars(&message.content.title, SUBJECT_MAX_CHARS));
    for recipient in to {
        builder = builder.to(recipient);
    }
    if let Some(original_id) = message.in_reply_to.map(id) {
        builder = builder.in_reply_to(original_id.clone()).references(original_id);
    }
    builder = with_raw_header(builder, "Auto-Submitted", "auto-generated");
    builder = with_raw_header(builder, "X-Lifeboat-Event", event.id.as_str());
    if event.severity >= EventSeverity::Error && message.action == AlertAction::Trigger {
        builder = with_raw_header(builder, "Importance", "high");
    }
    let mut body = message.content.text.clone();
    body.extend(message.ack_instruction().map(|how| format!("\n\n{how}")));
    body.push('\n');
    builder.header(ContentType::TEXT_PLAIN).body(body).map_err(|error| error.to_string())
}

fn with_raw_header(builder: MessageBuilder, name: &'static str, value: &str) -> MessageBuilder {
    builder.raw_header(HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::resolve_host;

    #[test]
    fn a_name_is_resolved_in_time_or_not_at_all() {
        let second = Duration::from_secs(1);
        assert_eq!(resolve_host("127.0.0.1", 25, second), Ok("127.0.0.1".parse().unwrap()));
        assert_eq!(resolve_host("::1", 25, second), Ok("::1".parse().unwrap()));
        let begun = Instant::now();
        let error = resolve_host("mail.invalid", 25, Duration::from_millis(200)).unwrap_err();
        assert!(error.contains("resolved"), "{error}");
        assert!(begun.elapsed() < 60 * second, "{:?}", begun.elapsed());
    }
}
