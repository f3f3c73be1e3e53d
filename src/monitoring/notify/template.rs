//! The wording of messages: a default for every event, and templates from the configuration.
//!
//! A template is text with placeholders such as `{job}`. Configuration checks reject unknown names.

use engine::base::time::Timestamp;
use engine::text::zone::Zone;

use crate::notify::event::{AlertAction, NotifyEvent};
use crate::notify::model::{MessageAudience, MessageTemplate};

/// Valid placeholder names, in addition to `details.NAME`.
const PLACEHOLDERS: &[&str] =
    &["title", "text", "kind", "outcome", "severity", "job", "host", "key", "id", "time", "details", "began"];

/// The text of one message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageContent {
    pub title: String,
    /// The body, which may be empty or span several lines.
    pub text: String,
}

/// The first error in a template's text, if any.
pub fn validation_error(text: &str) -> Option<String> {
    let mut error = None;
    fill(text, &mut |name| {
        if !PLACEHOLDERS.contains(&name) && !name.starts_with("details.") {
            error.get_or_insert(format!("unknown placeholder `{{{name}}}`"));
        }
        String::new()
    });
    error
}

/// Renders the message for `event`. `trigger` is the event that it resolves, if any, and `other_recipients` describes
/// who else was notified.
pub fn render_message(
    templates: &[MessageTemplate],
    event: &NotifyEvent,
    action: AlertAction,
    trigger: Option<&NotifyEvent>,
    other_recipients: &str,
    audience: MessageAudience,
    zone: &Zone,
) -> MessageContent {
    let custom = templates.iter().find(|template| {
        (template.events.is_empty() || template.events.contains(&event.kind))
            && (template.outcomes.is_empty() || template.outcomes.contains(&event.outcome))
            && template.audience.is_none_or(|wanted| wanted == audience)
    });
    let default = default_content(event, action, trigger, other_recipients, audience, zone);
    let value = |name: &str| placeholder_value(name, event, trigger, &default, zone);
    let filled = |template: Option<&String>, default: &str| {
        template.map_or_else(|| default.to_owned(), |text| fill(text, &mut |name| value(name)))
    };
    let mut title = filled(custom.and_then(|own| own.title.as_ref()), &default.title);
    let text = filled(custom.and_then(|own| own.text.as_ref()), &default.text);
    if event.is_drill {
        title.insert_str(0, "[DRILL] ");
    }
    // A title is one line, whatever the values contain.
    let title = title.split(|c: char| c.is_control()).collect::<Vec<_>>().join(" ");
    MessageContent { title, text: text.trim().to_owned() }
}

fn placeholder_value(
    name: &str,
    event: &NotifyEvent,
    trigger: Option<&NotifyEvent>,
    default: &MessageContent,
    zone: &Zone,
) -> String {
    match name {
        "title" => default.title.clone(),
        "text" => default.text.clone(),
        "kind" => event.kind.clone(),
        "outcome" => event.outcome.as_str().into(),
        "severity" => event.severity.as_str().into(),
        "job" => event.job.clone().unwrap_or_default(),
        "host" => event.host.clone(),
        "key" => event.key.clone(),
        "id" => event.id.to_string(),
        "time" => zone.format_time(event.time.seconds),
        "began" => zone.format_time(trigger.unwrap_or(event).time.seconds),
        "details" => details(event),
        name => name
            .strip_prefix("details.")
            .and_then(|name| event.details.get(name).cloned())
            .unwrap_or_default(),
    }
}

fn details(event: &NotifyEvent) -> String {
    // Omit the ids meant for monitors. Where a reader needs one, it appears in the suggested command.
    let facts =
        event.details.iter().filter(|(name, _)| !["run", "runbook_run", "step"].contains(&name.as_str()));
    facts.map(|(name, value)| format!("{name}: {value}\n")).collect()
}

fn default_content(
    event: &NotifyEvent,
    action: AlertAction,
    trigger: Option<&NotifyEvent>,
    other_recipients: &str,
    audience: MessageAudience,
    zone: &Zone,
) -> MessageContent {
    let title = match action {
        AlertAction::Resolve => format!("Resolved: {}", event.title),
        _ => event.title.clone(),
    };
    if audience == MessageAudience::Stakeholder {
        let host = &event.host;
        let text = match action {
            AlertAction::Resolve => "This is resolved. You need not do anything.".to_owned(),
            _ if event.is_problem() => {
                format!("The people responsible for {host} have been notified. You need not do anything.")
            }
            _ => event.text.clone(),
        };
        return MessageContent { title, text };
    }
    let mut text = String::new();
    if !event.text.is_empty() {
        text.push_str(&event.text);
        text.push_str("\n\n");
    }
    text.push_str(other_recipients);
    text.push_str(&details(event));
    let line = |name: &str, value: &str| format!("{name}: {value}\n");
    text.push_str(&line("host", &event.host));
    text.push_str(&line("time", &zone.format_time(event.time.seconds)));
    if let Some(trigger) = trigger {
        text.push_str(&line("began", &zone.format_time(trigger.time.seconds)));
        text.push_str(&line("lasted", &format_duration(trigger.time, event.time)));
    }
    text.push_str(&line("event", event.id.as_str()));
    MessageContent { title, text }
}

fn format_duration(from: Timestamp, until: Timestamp) -> String {
    let minutes = until.seconds.saturating_sub(from.seconds).max(0) / 60;
    match minutes {
        0..60 => format!("{minutes} min"),
        60..2880 => format!("{} h {} min", minutes / 60, minutes % 60),
        _ => format!("{} days", minutes / 1440),
    }
}

/// Substitutes each placeholder. `{{` is a literal brace, and an unclosed brace is ordinary text.
fn fill(template: &str, resolve: &mut dyn FnMut(&str) -> String) -> String {
    let mut filled = String::with_capacity(template.len());
    let mut rest = template;
    while let Some(at) = rest.find('{') {
        filled.push_str(&rest[..at]);
        let inner = &rest[at + 1..];
        if let Some(after) = inner.strip_prefix('{') {
            filled.push('{');
            rest = after;
            continue;
        }
        match inner.find('}') {
            Some(end) => {
                filled.push_str(&resolve(&inner[..end]));
                rest = &inner[end + 1..];
            }
            None => {
                filled.push('{');
                rest = inner;
            }
        }
    }
    filled.push_str(rest);
    filled
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::event::EventOutcome;

    fn event() -> NotifyEvent {
        let time = Timestamp { seconds: 1_767_312_000, nanos: 0 };
        NotifyEvent::new(time, "web1", "backup", EventOutcome::Failed, "home", "backup home on web1 failed")
            .with_text("the disk is gone")
            .with_detail("read", "3 MiB")
    }

    fn say(
        templates: &[MessageTemplate],
        event: &NotifyEvent,
        action: AlertAction,
        audience: MessageAudience,
    ) -> MessageContent {
        let zone = Zone::parse("UTC").unwrap();
        render_message(templates, event, action, None, "", audience, &zone)
    }

    #[test]
    fn without_templates_everything_that_is_known_is_said_to_those_who_act() {
        let event = event();
        let words = say(&[], &event, AlertAction::Trigger, MessageAudience::Personnel);
        assert_eq!(words.title, "backup home on web1 failed");
        let text = "the disk is gone\n\nread: 3 MiB\nhost: web1\ntime: 2026-01-02 00:00 UTC\nevent: ";
        assert_eq!(words.text, format!("{text}{}", event.id));
        let words = say(&[], &event, AlertAction::Trigger, MessageAudience::Stakeholder);
        assert!(!words.text.contains("disk") && words.text.contains("You need not do anything"));
    }

    #[test]
    fn ends_say_how_long_it_lasted_and_drills_say_that_they_are_drills() {
        let (first, mut last) = (event(), event());
        last.time.seconds += 7260;
        last.is_drill = true;
        let zone = Zone::parse("UTC").unwrap();
        let words = render_message(
            &[],
            &last,
            AlertAction::Resolve,
            Some(&first),
            "",
            MessageAudience::Personnel,
            &zone,
        );
        assert!(words.title.starts_with("[DRILL] Resolved: ") && words.text.contains("lasted: 2 h 1 min"));
    }

    #[test]
    fn the_first_template_that_fits_gives_the_words() {
        let template = |audience, title: &str| MessageTemplate {
            events: vec!["backup".into()],
            outcomes: vec![EventOutcome::Failed],
            audience,
            title: Some(title.into()),
            text: Some("{details.read}|{details.none}|{{x}|{job}{".into()),
        };
        let templates = [
            template(Some(MessageAudience::Stakeholder), "Störung auf {host}"),
            template(None, "{severity}\n{kind}"),
        ];
        let words = say(&templates, &event(), AlertAction::Trigger, MessageAudience::Stakeholder);
        assert_eq!((words.title.as_str(), words.text.as_str()), ("Störung auf web1", "3 MiB||{x}|{"));
        let words = say(&templates, &event(), AlertAction::Trigger, MessageAudience::Personnel);
        assert_eq!(words.title, "error backup");
    }

    #[test]
    fn names_that_do_not_exist_are_found() {
        assert_eq!(validation_error("{title} {details.x} {{no}"), None);
        assert_eq!(validation_error("{hots}").as_deref(), Some("unknown placeholder `{hots}`"));
    }
}
