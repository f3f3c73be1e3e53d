//! Notification settings in `lifeboat.toml`: schema, validation, and conversion for the notifier.

pub(crate) mod channel;
pub(crate) mod check;
pub(crate) mod model;

use std::path::PathBuf;
use std::time::Duration;

use engine::text::zone::Zone;
use monitoring::notify::event::{EventOutcome, EventSeverity};
use monitoring::notify::model::{
    ChannelKind, Contact, ContactGroup, DigestSchedule, Escalation, EscalationStep, MessageAudience,
    MessageTemplate, NotifyChannel, NotifyConfig, NotifyRule, SecretSource, SmtpTls,
};
use monitoring::notify::quiet::{QuietHours, parse_day, parse_time_of_day};
use monitoring::notify::route::DEFAULT_ACK_TIMEOUT;

use crate::model::Settings;
use crate::notify::channel::{ChannelSettings, FACILITIES};
use crate::notify::model::{ContactSettings, GroupSettings, RuleSettings};

/// Converts the settings for the notifier. They were already checked; anything still invalid is left out.
pub fn notify_config(settings: &Settings) -> NotifyConfig {
    let default = NotifyConfig::default();
    let notify = &settings.notify;
    let zone = notify.time_zone.as_deref().and_then(Zone::parse).unwrap_or_default();
    let escalations = settings.escalation.iter().map(|(name, one)| {
        let steps = one.step.iter().map(|step| EscalationStep {
            to: step.to.clone(),
            ack_within: step.ack_within.unwrap_or(DEFAULT_ACK_TIMEOUT),
        });
        (name.clone(), Escalation { steps: steps.collect(), repeat: one.repeat })
    });
    let templates = settings.template.values().map(|one| MessageTemplate {
        events: one.events.clone(),
        on: outcomes(&one.on),
        audience: one.audience.as_deref().and_then(MessageAudience::parse),
        title: one.title.clone(),
        text: one.text.clone(),
    });
    let at = parse_time_of_day(notify.digest_at.as_deref().unwrap_or("08:00"));
    let at = at.filter(|_| !notify.digest_to.is_empty());
    NotifyConfig {
        channels: by_name(&settings.channel, channel),
        contacts: by_name(&settings.contact, |one| Some(contact(one, &zone))),
        groups: by_name(&settings.group, |one| Some(group(one, &zone))),
        escalations: escalations.collect(),
        templates: templates.collect(),
        rules: notify.rule.iter().map(rule).collect(),
        wait: notify.wait.unwrap_or(default.wait),
        repeat_after: notify.repeat_after.unwrap_or(default.repeat_after),
        calm_after: notify.calm_after.unwrap_or(default.calm_after),
        digest: at.map(|at| DigestSchedule { to: notify.digest_to.clone(), at, zone }),
        keep: notify.keep.unwrap_or(default.keep),
        ack_url: notify.ack_url.clone(),
    }
}

fn by_name<S, T>(
    all: &std::collections::BTreeMap<String, S>,
    make: impl Fn(&S) -> Option<T>,
) -> std::collections::BTreeMap<String, T> {
    all.iter().filter_map(|(name, one)| Some((name.clone(), make(one)?))).collect()
}

fn outcomes(words: &[String]) -> Vec<EventOutcome> {
    words.iter().filter_map(|word| EventOutcome::parse(word)).collect()
}

/// Converts a job, repository or global rule.
pub fn rule(settings: &RuleSettings) -> NotifyRule {
    let severity = |word: &Option<String>| word.as_deref().and_then(EventSeverity::parse);
    let on = outcomes(&settings.on);
    NotifyRule {
        events: settings.events.clone(),
        on: if on.is_empty() { NotifyRule::DEFAULT_OUTCOMES.to_vec() } else { on },
        min_severity: severity(&settings.min_severity).unwrap_or(EventSeverity::Info),
        to: settings.to.clone(),
        escalation: settings.escalation.clone(),
        severity: severity(&settings.severity),
    }
}

fn contact(settings: &ContactSettings, default: &Zone) -> Contact {
    let zone = settings.time_zone.as_deref().and_then(Zone::parse);
    let quiet = settings.quiet.iter().filter_map(|one| {
        Some(QuietHours {
            from: parse_time_of_day(&one.from)?,
            until: parse_time_of_day(&one.until)?,
            days: one.days.iter().filter_map(|day| parse_day(day)).collect(),
            below: one.below.as_deref().and_then(EventSeverity::parse).unwrap_or(EventSeverity::Critical),
        })
    });
    let audience = settings.audience.as_deref().and_then(MessageAudience::parse).unwrap_or_default();
    let (quiet, zone) = (quiet.collect(), zone.unwrap_or(*default));
    let ContactSettings { full_name, email, phone, telegram, channels, all_channels, .. } = settings.clone();
    Contact { full_name, email, phone, telegram, channels, all_channels, audience, quiet, zone }
}

fn group(settings: &GroupSettings, zone: &Zone) -> ContactGroup {
    let rotate_from = settings.rotate_from.as_deref().and_then(|text| zone.parse_time(text)).unwrap_or(0);
    let GroupSettings { members, on_call, ack_within, rotate_every, .. } = settings.clone();
    ContactGroup { members, on_call, ack_within, rotate_every, rotate_from }
}

fn channel(settings: &ChannelSettings) -> Option<NotifyChannel> {
    let kind = kind(settings)?;
    Some(NotifyChannel {
        receives_all: settings.every.unwrap_or(kind.is_monitor()),
        kind,
        timeout: settings.timeout.unwrap_or(Duration::from_secs(15)),
        give_up_after: settings.give_up_after.unwrap_or(Duration::from_secs(24 * 3600)),
        ca_file: settings.ca_file.clone(),
        proxy: settings.proxy.as_deref().map(SecretSource::parse_or_plain),
        repeat_in_doubt: settings.repeat_in_doubt.unwrap_or(false),
        audience: settings.audience.as_deref().and_then(MessageAudience::parse).unwrap_or_default(),
    })
}

fn kind(settings: &ChannelSettings) -> Option<ChannelKind> {
    let plain = |text: &Option<String>| text.as_deref().map(SecretSource::parse_or_plain);
    let url = |default: &str| plain(&settings.url).unwrap_or_else(|| SecretSource::Plain(default.to_owned()));
    let key = || plain(&settings.key);
    let token = || plain(&settings.token);
    let login = || Some((settings.user.clone()?, plain(&settings.password)?));
    let socket = |default: &str| settings.socket.clone().unwrap_or_else(|| PathBuf::from(default));
    Some(match settings.r#type.as_str() {
        "email" => ChannelKind::Email {
            server: settings.server.clone()?,
            tls: settings.tls.as_deref().and_then(SmtpTls::parse).unwrap_or_default(),
            login: login(),
            from: settings.from.clone()?,
            to: settings.to.clone(),
        },
        "twilio" => ChannelKind::Twilio {
            url: url("https://api.twilio.com"),
            account: settings.account.clone()?,
            token: token()?,
            from: settings.from.clone()?,
            to: settings.to.clone(),
        },
        "slack" => ChannelKind::Slack { url: plain(&settings.url)? },
        "teams" => ChannelKind::Teams { url: plain(&settings.url)? },
        "discord" => ChannelKind::Discord { url: plain(&settings.url)? },
        "telegram" => ChannelKind::Telegram {
            url: url("https://api.telegram.org"),
            token: token()?,
            chat: settings.chat.clone(),
        },
        "pagerduty" => ChannelKind::PagerDuty { url: url("https://events.pagerduty.com"), key: key()? },
        "jsm" => {
            ChannelKind::Opsgenie { url: url("https://api.atlassian.com/jsm/ops/integration"), key: key()? }
        }
        "opsgenie" => ChannelKind::Opsgenie { url: url("https://api.opsgenie.com"), key: key()? },
        "ntfy" => ChannelKind::Ntfy {
            url: url("https://ntfy.sh"),
            topic: plain(&settings.topic)?,
            token: token(),
            login: login(),
            ack_topic: plain(&settings.ack_topic),
            ack_token: plain(&settings.ack_token),
        },
        "webhook" => ChannelKind::Webhook { url: plain(&settings.url)?, key: key(), token: token() },
        "healthchecks" => ChannelKind::Healthchecks { url: plain(&settings.url)? },
        "opentelemetry" => ChannelKind::OpenTelemetry { url: plain(&settings.url)?, token: token() },
        "command" => ChannelKind::Command { program: settings.program.clone() },
        "journald" => ChannelKind::Journald { socket: socket("/run/systemd/journal/socket") },
        "syslog" => ChannelKind::Syslog {
            socket: socket("/dev/log"),
            facility: facility(settings.facility.as_deref().unwrap_or("daemon")),
        },
        _ => return None,
    })
}

fn facility(word: &str) -> u8 {
    let at = FACILITIES.iter().position(|facility| *facility == word);
    // There are only 24 facilities, so the index fits. The fallback, 3, is `daemon`.
    at.and_then(|at| u8::try_from(at).ok()).unwrap_or(3)
}
