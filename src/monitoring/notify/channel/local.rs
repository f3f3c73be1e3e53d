//! Local channels: a program, systemd's journal, and syslog.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use engine::sys::command::{ChildInput, Invocation, KillReason};
use engine::sys::error::show_path;
use engine::sys::process;

use crate::notify::channel::{ChannelMessage, SendAttempt, SendResult, truncate_bytes};
use crate::notify::event::EventSeverity;

/// A size that every datagram socket accepts.
const DATAGRAM_MAX_BYTES: usize = 48 << 10;
const SYSLOG_MAX_BYTES: usize = 8 << 10;
/// The exit status with which a program requests a retry; see sysexits.h.
const EX_TEMPFAIL: i32 = 75;

/// Runs a program with the event as JSON on stdin. Exit status 0 means success, 75 "retry later".
pub(crate) fn run_command(
    attempt: &SendAttempt<'_>,
    program: &[String],
    message: &ChannelMessage<'_>,
) -> Result<SendResult, SendResult> {
    let Some((name, arguments)) = program.split_first() else {
        return Ok(SendResult::Refused("no program was specified".into()));
    };
    let mut document =
        serde_json::to_vec(&message.document()).map_err(|error| SendResult::Refused(error.to_string()))?;
    document.push(b'\n');
    let contact = message.contact;
    let address = |value: Option<&String>| value.cloned().unwrap_or_default();
    let invocation = Invocation::new(name, arguments)
        .with_timeout(attempt.timeout)
        .without_secrets()
        .with_env("LIFEBOAT_EVENT", message.event.id.as_str())
        .with_env("LIFEBOAT_EMAIL", address(contact.and_then(|contact| contact.email.as_ref())))
        .with_env("LIFEBOAT_PHONE", address(contact.and_then(|contact| contact.phone.as_ref())));
    let finished = match invocation.run(ChildInput::Bytes(&document), None) {
        Ok(finished) => finished,
        Err(error) => {
            let why = error.to_string();
            let source = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
            return Ok(SendResult::Retry(None, format!("{why}: {source}")));
        }
    };
    let why = format!("{} {}", show_path(name.as_bytes()), finished.describe());
    Ok(match finished.kill_reason {
        Some(KillReason::TimedOut | KillReason::Interrupted) => SendResult::InDoubt(why),
        None if finished.is_success() => SendResult::Delivered(None),
        None if finished.exit == engine::sys::child::ExitReason::Exited(EX_TEMPFAIL) => {
            SendResult::Retry(None, why)
        }
        None => SendResult::Refused(why),
    })
}

/// Writes the event to systemd's journal as structured fields, in the native format.
pub(crate) fn send_journald(socket: &Path, message: &ChannelMessage<'_>) -> SendResult {
    let event = message.event;
    let mut entry = Vec::new();
    let mut field = |name: &str, value: &str| {
        // The length comes first, so that a value may contain any character.
        entry.extend(name.as_bytes());
        entry.push(b'\n');
        entry.extend((value.len() as u64).to_le_bytes());
        entry.extend(value.as_bytes());
        entry.push(b'\n');
    };
    field("MESSAGE", &truncate_bytes(&message.full_text(), DATAGRAM_MAX_BYTES / 2));
    field("PRIORITY", &priority(message).to_string());
    field("SYSLOG_IDENTIFIER", "lifeboat");
    field("LIFEBOAT_EVENT", event.id.as_str());
    field("LIFEBOAT_KIND", &event.kind);
    field("LIFEBOAT_OUTCOME", event.outcome.as_str());
    field("LIFEBOAT_ACTION", message.action.as_str());
    field("LIFEBOAT_KEY", &truncate_bytes(&event.key, 4096));
    if let Some(job) = &event.job {
        field("LIFEBOAT_JOB", job);
    }
    let facts: String = event.details.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
    field("LIFEBOAT_DETAILS", &truncate_bytes(&facts, DATAGRAM_MAX_BYTES / 4));
    send_datagram(socket, &entry)
}

/// Writes one line to syslog, in the format of its local socket.
pub(crate) fn send_syslog(socket: &Path, facility: u8, message: &ChannelMessage<'_>) -> SendResult {
    let priority = u32::from(facility) * 8 + u32::from(priority(message));
    let lines: Vec<&str> = message.content.text.lines().filter(|line| !line.is_empty()).collect();
    let line = format!("{}; {}", message.content.title, lines.join("; "));
    let line: String = line.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let time = chrono::Local::now().format("%b %e %H:%M:%S");
    let text = format!(
        "<{priority}>{time} lifeboat[{}]: {}",
        process::id(),
        truncate_bytes(&line, SYSLOG_MAX_BYTES)
    );
    send_datagram(socket, text.as_bytes())
}

/// The syslog level for the event's severity.
fn priority(message: &ChannelMessage<'_>) -> u8 {
    match message.event.severity {
        EventSeverity::Critical => 2,
        EventSeverity::Error => 3,
        EventSeverity::Warning => 4,
        EventSeverity::Info => 6,
    }
}

fn send_datagram(socket: &Path, datagram: &[u8]) -> SendResult {
    let send = || -> io::Result<()> {
        let sender = UnixDatagram::unbound()?;
        // Do not block if the log daemon has stopped reading.
        sender.set_nonblocking(true)?;
        sender.send_to(datagram, socket).map(drop)
    };
    match send() {
        Ok(()) => SendResult::Delivered(None),
        Err(error) => SendResult::Retry(
            None,
            format!("cannot write to {}: {error}", show_path(socket.as_os_str().as_encoded_bytes())),
        ),
    }
}
