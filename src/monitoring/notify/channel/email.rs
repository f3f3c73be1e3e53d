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

use crate::notify::channel::{Attempt, Message, Verdict, cut_chars};
use crate::notify::event::{Action, Severity};
use crate::notify::model::{ChannelKind, SmtpTls};

/// How long each step of the exchange may take.
const STEP_LIMIT: Duration = Duration::from_secs(20);
/// RFC 5322 allows lines of 998 characters; this lower limit is for readability.
const SUBJECT_MAX_CHARS: usize = 200;

/// Sends one email, either to the contact or to the channel's own recipients.
pub fn send(attempt: &Attempt<'_>, message: &Message<'_>) -> Result<Verdict, Verdict> {
    let ChannelKind::Email { server, tls, login, from, to } = &attempt.channel.kind else {
        return Ok(Verdict::Refused("not a mail channel".into()));
    };
    let own = message.contact.and_then(|contact| contact.email.clone());
    let to = own.map_or_else(|| to.clone(), |address| vec![address]);
    let valid: Vec<Mailbox> = to.iter().filter_map(|one| mailbox(one).ok()).collect();
    if valid.is_empty() {
        let why = to.first().and_then(|first| mailbox(first).err());
        return Ok(Verdict::Refused(why.unwrap_or_else(|| "this recipient has no mail address".into())));
    }
    let mail = compose(from, valid, message).map_err(Verdict::Refused)?;
    let (host, port) = host_and_port(server, *tls);
    let limit = attempt.limit.min(STEP_LIMIT);
    let address =
        address_of(host, port, limit).map_err(|why| Verdict::Later(None, format!("{server}: {why}")))?;
    let mut builder = SmtpTransport::builder_dangerous(address.to_string())
        .port(port)
        .timeout(Some(limit))
        .hello_name(ClientId::Domain(hello(&message.event.host)));
    if *tls != SmtpTls::None {
        let parameters = parameters(attempt, host)?;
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
        let why = if is_late(error) {
            format!("{server} did not answer within {} s", limit.as_secs_f64())
        } else {
            format!("{server}: {}", chain(error))
        };
        if error.is_permanent() { Verdict::Refused(why) } else { Verdict::Later(None, why) }
    };
    let transport = builder.build();
    if message.reached.is_empty() && to.iter().all(|one| mailbox(one).is_ok()) {
        match transport.send(&mail) {
            Ok(reply) => return Ok(Verdict::Delivered(reply.first_line().map(|line| cut_chars(line, 200)))),
            Err(error) if to.len() == 1 || !may_concern_an_address(&error) => return Ok(failed(&error)),
            Err(_) => {}
        }
    }
    let (sender, text) = (mail.envelope().from().cloned(), mail.formatted());
    let begun = Instant::now();
    Ok(one_by_one(&to, message.reached, |address| {
        if begun.elapsed() > attempt.limit {
            return Err(Verdict::Later(None, "there was no time left".into()));
        }
        let envelope = Envelope::new(sender.clone(), vec![mailbox(address).map_err(Verdict::Refused)?.email]);
        let envelope = envelope.map_err(|error| Verdict::Refused(error.to_string()))?;
        transport.send_raw(&envelope, &text).map(drop).map_err(|error| failed(&error))
    }))
}

/// Whether the SMTP error may be caused by a recipient, rather than by authentication (RFC 4954) or the server's state.
fn may_concern_an_address(error: &SmtpError) -> bool {
    let others = [421, 432, 454, 530, 534, 535, 538];
    error.status().is_some_and(|code| !others.contains(&u16::from(code)))
}

/// Sends a separate copy to each address that was not reached `before`.
fn one_by_one(to: &[String], before: &[String], send: impl Fn(&str) -> Result<(), Verdict>) -> Verdict {
    let (mut reached, mut troubles, mut is_final) = (before.to_vec(), Vec::new(), true);
    for address in to.iter().filter(|address| !before.contains(address)) {
        match send(address) {
            Ok(()) => reached.push(address.clone()),
            Err(verdict) => {
                is_final &= matches!(verdict, Verdict::Refused(_));
                troubles.extend(verdict.trouble().map(|why| format!("{address}: {why}")));
            }
        }
    }
    let why = troubles.join("; ");
    match (troubles.is_empty(), reached.is_empty()) {
        (true, _) => Verdict::Delivered(None),
        (false, false) => Verdict::Partly { reached, why, is_final },
        (false, true) if is_final => Verdict::Refused(why),
        (false, true) => Verdict::Later(None, why),
    }
}

/// Resolves the server's address within `limit`. The system resolver has no timeout, so it runs on a thread
/// that is abandoned if it takes too long. If there are several addresses, returns the first that accepts a
/// connection.
fn address_of(host: &str, port: u16, limit: Duration) -> Result<IpAddr, String> {
    let (sender, receiver) = mpsc::channel();
    let name = host.to_owned();
    thread::spawn(move || {
        let found = (name.as_str(), port).to_socket_addrs().map(Iterator::collect::<Vec<SocketAddr>>);
        // The receiver is gone if the lookup timed out.
        let _ = sender.send(found);
    });
    let seconds = limit.as_secs_f64();
    let addresses = receiver
        .recv_timeout(limit)
        .map_err(|_| format!("its name was not resolved within {seconds} s"))?
        .map_err(|error| format!("its name cannot be resolved: {error}"))?;
    match addresses.as_slice() {
        [] => Err("its name has no address".into()),
        [one] => Ok(one.ip()),
        several => {
            let each = limit / u32::try_from(several.len()).unwrap_or(u32::MAX);
            let answers = |address: &&SocketAddr| TcpStream::connect_timeout(address, each).is_ok();
            // If no address responds, return the first, so that the real connection reports the error.
            Ok(several.iter().find(answers).unwrap_or(&several[0]).ip())
        }
    }
}

/// Whether the error is a socket timeout.
fn is_late(error: &SmtpError) -> bool {
    let source = std::error::Error::source(error).and_then(|source| source.downcast_ref::<io::Error>());
    let would_wait = source.is_some_and(|error| error.kind() == io::ErrorKind::WouldBlock);
    error.is_timeout() || would_wait
}

/// Parses `HOST:PORT`, `[ADDRESS]:PORT` or a bare host name.
pub fn host_and_port(server: &str, tls: SmtpTls) -> (&str, u16) {
    let usual = match tls {
        SmtpTls::StartTls => 587,
        SmtpTls::Tls => 465,
        SmtpTls::None => 25,
    };
    match server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?))) {
        Some((host, port)) => (host.trim_start_matches('[').trim_end_matches(']'), port),
        None => (server, usual),
    }
}

fn parameters(attempt: &Attempt<'_>, host: &str) -> Result<TlsParameters, Verdict> {
    let mut builder = TlsParameters::builder(host.to_owned());
    if let Some(path) = &attempt.channel.ca_file {
        let failed = |why: String| {
            Verdict::Later(None, format!("cannot read certificates from {}: {why}", path.display()))
        };
        let bytes = read_pem(path, 8 << 20).map_err(|error| failed(error.source.to_string()))?;
        let certificate = Certificate::from_pem(&bytes).map_err(|error| failed(error.to_string()))?;
        builder = builder.add_root_certificate(certificate);
    }
    builder.build().map_err(|error| Verdict::Later(None, format!("no TLS: {error}")))
}

/// A valid host name for EHLO.
fn hello(host: &str) -> String {
    let fits =
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    if fits { host.to_owned() } else { "lifeboat.invalid".into() }
}

fn mailbox(text: &str) -> Result<Mailbox, String> {
    text.parse().map_err(|_| format!("`{text}` is not a mail address"))
}

fn compose(from: &str, to: Vec<Mailbox>, message: &Message<'_>) -> Result<lettre::Message, String> {
    let event = message.event;
    let domain = hello(&event.host);
    let id = |key: &str| format!("<{key}@{domain}>");
    let time = UNIX_EPOCH + Duration::from_secs(u64::try_from(event.time.seconds).unwrap_or(0));
    let mut builder = lettre::Message::builder()
        .from(mailbox(from)?)
        .date(time)
        .message_id(Some(id(&message.key)))
        .subject(cut_chars(&message.words.title, SUBJECT_MAX_CHARS));
    for one in to {
        builder = builder.to(one);
    }
    if let Some(first) = message.answers.map(id) {
        builder = builder.in_reply_to(first.clone()).references(first);
    }
    builder = raw(builder, "Auto-Submitted", "auto-generated");
    builder = raw(builder, "X-Lifeboat-Event", event.id.as_str());
    if event.severity >= Severity::Error && message.action == Action::Trigger {
        builder = raw(builder, "Importance", "high");
    }
    let mut body = message.words.text.clone();
    body.extend(message.acknowledgement().map(|how| format!("\n\n{how}")));
    body.push('\n');
    builder.header(ContentType::TEXT_PLAIN).body(body).map_err(|error| error.to_string())
}

fn raw(builder: MessageBuilder, name: &'static str, value: &str) -> MessageBuilder {
    builder.raw_header(HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::address_of;

    #[test]
    fn a_name_is_resolved_in_time_or_not_at_all() {
        let second = Duration::from_secs(1);
        assert_eq!(address_of("127.0.0.1", 25, second), Ok("127.0.0.1".parse().unwrap()));
        assert_eq!(address_of("::1", 25, second), Ok("::1".parse().unwrap()));
        let begun = Instant::now();
        let error = address_of("mail.invalid", 25, Duration::from_millis(200)).unwrap_err();
        assert!(error.contains("resolved"), "{error}");
        assert!(begun.elapsed() < 60 * second, "{:?}", begun.elapsed());
    }
}
