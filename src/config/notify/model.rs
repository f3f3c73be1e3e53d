//! Who is notified of which events, in `lifeboat.toml`: people, groups, rules, escalations and templates.

use std::time::Duration;

use engine::text::zone::Zone;
use monitoring::notify::event::{EventOutcome, EventSeverity};
use monitoring::notify::model::MessageAudience;
use monitoring::notify::quiet::{DAYS, parse_time_of_day};
use monitoring::notify::template;
use support::keys;
use support::schema::ValueKind;

const OUTCOMES: ValueKind = ValueKind::Words(EventOutcome::NAMES);
const SEVERITY: ValueKind = ValueKind::Word(EventSeverity::NAMES);
pub(crate) const AUDIENCE: ValueKind = ValueKind::Word(MessageAudience::NAMES);
const RECIPIENTS: ValueKind = ValueKind::Names(&["contact", "group", "channel"]);
const ZONE: ValueKind = ValueKind::Checked("an IANA time zone name, such as \"Europe/Berlin\"", |name| {
    Zone::parse(name).map(drop).ok_or(format!("unknown time zone `{name}`"))
});
pub(crate) const TIME_OF_DAY: ValueKind =
    ValueKind::Checked("hours and minutes, such as \"07:00\"", |text| {
        parse_time_of_day(text).map(drop).ok_or(format!("`{text}` is not a time of day"))
    });
const TIME: ValueKind = ValueKind::Checked("a date with a time, such as \"2026-01-05T09:00\"", |text| {
    Zone::default().parse_time(text).map(drop).ok_or(format!("`{text}` is not a time"))
});
const MESSAGE_TEMPLATE: ValueKind = ValueKind::Checked(
    "text in which {title}, {text}, {kind}, {outcome}, {severity}, {job}, {host}, {key}, {id}, {time}, \
     {began}, {details} and {details.NAME} are filled in",
    |text| template::validation_error(text).map_or(Ok(()), Err),
);
const MAIL_ADDRESS: ValueKind = ValueKind::Checked("an address such as \"anna@example.com\"", |text| {
    let (name, domain) = text.rsplit_once('@').unwrap_or_default();
    let is_odd = text.contains(|c: char| c.is_whitespace() || c.is_control());
    let fits = !name.is_empty() && !domain.is_empty() && !is_odd;
    if fits { Ok(()) } else { Err(format!("`{text}` is not an email address")) }
});
const PHONE_NUMBER: ValueKind =
    ValueKind::Checked("a number with its country code, such as \"+491701234567\"", |text| {
        let digits = text.strip_prefix('+').unwrap_or_default();
        let fits = (7..=15).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
        if fits { Ok(()) } else { Err(format!("`{text}` is not a phone number")) }
    });

/// One rule, or a list of them.
pub(crate) const RULES: ValueKind = ValueKind::Rules(RuleSettings::KEYS);

keys! {
    /// `[notify]`.
    pub struct NotifySettings {
        /// How long a command waits for deliveries before it exits (default: 20s).
        wait: Option<Duration>,
        /// After this time, an ongoing failure is reported again, unless it is acknowledged (default: 24h).
        repeat_after: Option<Duration>,
        /// A flapping problem is reported as resolved only after it has not recurred for this long (default:
        /// 6h).
        calm_after: Option<Duration>,
        /// Contacts, groups and channels to which `lifeboat watch` sends a daily summary of all hosts.
        digest_to: Vec<String> = RECIPIENTS,
        /// The earliest time of day for that summary (default: "08:00").
        digest_at: Option<String> = TIME_OF_DAY,
        /// How long finished events are kept (default: 30d).
        keep: Option<Duration>,
        /// The default time zone for contacts, such as "Europe/Berlin".
        time_zone: Option<String> = ZONE,
        /// A page for acknowledging events, which messages link to; `{id}` and `{token}` are placeholders.
        ack_url: Option<String>,
        /// Rules for notifications about everything: jobs, repositories, runbooks.
        rule: Vec<RuleSettings>,
        /// Tasks that `lifeboat watch` expects to be done regularly.
        expect: Vec<ExpectSettings> [former],
    }

    pub struct ExpectSettings {
        /// The kind of task, as in events.
        kind: String [required],
        /// The job or repository.
        name: String [required],
        /// The maximum interval between runs.
        every: Duration [required],
    }

    pub struct RuleSettings {
        /// Names of contacts, groups and channels. This or `escalation` is required.
        to: Vec<String> = RECIPIENTS,
        /// Outcomes to report (default: all but `started` and `ok`). Anyone notified of a failure is always
        /// notified when it is resolved.
        on: Vec<String> = OUTCOMES,
        /// Only these events: backup, check, copy, restore, replica, replica-sync, lock-audit, lock-extend,
        /// prune, runbook, runbook-step, drill, recovery, wal, mass-change, schedule, kit (default: any).
        events: Vec<String>,
        /// Only events of this severity or higher.
        min_severity: Option<String> = SEVERITY,
        /// Overrides the severity for these recipients, which determines whether quiet hours apply.
        severity: Option<String> = SEVERITY,
        /// The escalation to follow if nobody acknowledges.
        escalation: Option<String> = ValueKind::Name(&["escalation"]),
    }

    /// `[contact.NAME]`.
    pub struct ContactSettings {
        /// The contact's full name, for messages.
        full_name: Option<String>,
        /// An email address, for channels of type email.
        email: Option<String> = MAIL_ADDRESS,
        /// A number such as "+491701234567", for channels of type twilio.
        phone: Option<String> = PHONE_NUMBER,
        /// The id of a chat, for channels of type telegram.
        telegram: Option<String>,
        /// Channels that reach the contact, in order of preference.
        channels: Vec<String> [required] = ValueKind::Names(&["channel"]),
        /// Use all channels at once, instead of falling back to the next when one fails.
        all_channels: bool,
        /// Selects the message templates for the contact (default: `personnel`).
        audience: Option<String> = AUDIENCE,
        /// The contact's time zone, such as "Europe/Berlin".
        time_zone: Option<String> = ZONE,
        /// Quiet hours, during which less urgent messages are delayed.
        quiet: Vec<QuietSettings>,
    }

    /// `[[contact.NAME.quiet]]`.
    pub struct QuietSettings {
        /// The start of the quiet hours, such as "22:00".
        from: String [required] = TIME_OF_DAY,
        /// The end of the quiet hours, such as "07:00".
        until: String [required] = TIME_OF_DAY,
        /// The days on which the quiet hours start (default: all).
        days: Vec<String> = ValueKind::Words(&DAYS),
        /// Messages of this severity or higher are sent anyway (default: `critical`).
        below: Option<String> = SEVERITY,
    }

    /// `[group.NAME]`.
    pub struct GroupSettings {
        /// Names of contacts, in order.
        members: Vec<String> [required] = ValueKind::Names(&["contact"]),
        /// Notify members one after another until somebody acknowledges, instead of all at once.
        on_call: bool,
        /// How long each member has to acknowledge (default: 15m).
        ack_within: Option<Duration>,
        /// How often the on-call order rotates, such as "7d".
        rotate_every: Option<Duration>,
        /// The start of the first shift, such as "2026-01-05T09:00", in the time zone of [notify].
        rotate_from: Option<String> = TIME,
    }

    /// `[escalation.NAME]`.
    pub struct EscalationSettings {
        /// Whom to notify, step by step.
        step: Vec<StepSettings> [required],
        /// How many times to repeat the escalation (default: 0).
        repeat: u32 = ValueKind::Integer(0, 100),
    }

    /// `[[escalation.NAME.step]]`.
    pub struct StepSettings {
        /// Names of contacts, groups and channels.
        to: Vec<String> [required] = RECIPIENTS,
        /// How long the recipients have to acknowledge (default: 15m).
        ack_within: Option<Duration>,
    }

    /// `[template.NAME]`.
    pub struct TemplateSettings {
        /// Events that the template applies to: backup, check, … (default: any).
        events: Vec<String>,
        /// Outcomes that the template applies to (default: any).
        on: Vec<String> = OUTCOMES,
        /// The audience (default: any).
        audience: Option<String> = AUDIENCE,
        /// The first line of the message.
        title: Option<String> = MESSAGE_TEMPLATE,
        /// The body of the message.
        text: Option<String> = MESSAGE_TEMPLATE,
    }
}
