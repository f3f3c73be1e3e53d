//! People, channels and a clock for tests.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use engine::base::secret::SecretText;
use engine::base::time::{Clock, Timestamp};

use crate::notify::channel::SecretResolver;
use crate::notify::event::{EventOutcome, NotifyEvent};
use crate::notify::model::{
    ChannelKind, Contact, ContactGroup, Escalation, EscalationStep, MessageAudience, NotifyChannel,
    NotifyConfig, NotifyRule, SecretSource,
};
use crate::notify::notifier::Notifier;

/// 2026-01-02T00:00:00Z.
pub const NOW: i64 = 1_767_312_000;

/// A clock that only moves when it is advanced.
pub struct Stopped(Mutex<i64>);

impl Stopped {
    pub fn new() -> Self {
        Self(Mutex::new(NOW))
    }

    pub fn advance(&self, seconds: i64) {
        *self.0.lock().unwrap() += seconds;
    }
}

impl Clock for Stopped {
    fn now(&self) -> Timestamp {
        Timestamp { seconds: *self.0.lock().unwrap(), nanos: 0 }
    }

    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }
}

/// Fake secrets for tests: `env:NAME` resolves to `secret-NAME`, and a plain value to itself.
pub struct Open;

impl SecretResolver for Open {
    fn read(&self, source: &SecretSource) -> Result<SecretText, String> {
        match source {
            SecretSource::Plain(text) => Ok(SecretText::new(text.clone())),
            SecretSource::Variable(name) if name == "MISSING" => Err("$MISSING is not set".into()),
            SecretSource::Variable(name) => Ok(SecretText::new(format!("secret-{name}"))),
            other => Err(format!("no secret {other:?}")),
        }
    }
}

pub fn plain(text: &str) -> SecretSource {
    SecretSource::Plain(text.to_owned())
}

pub fn channel(kind: ChannelKind) -> NotifyChannel {
    NotifyChannel {
        receives_all: kind.is_monitor(),
        kind,
        timeout: Duration::from_secs(5),
        give_up_after: Duration::from_secs(24 * 3600),
        ca_file: None,
        proxy: None,
        resend_in_doubt: false,
        audience: MessageAudience::Personnel,
    }
}

/// A webhook channel, which deduplicates messages.
pub fn hook(url: &str) -> NotifyChannel {
    channel(ChannelKind::Webhook { url: plain(url), key: None, token: None })
}

/// A chat channel, which does not deduplicate messages.
pub fn chat(url: &str) -> NotifyChannel {
    channel(ChannelKind::Slack { url: plain(url) })
}

/// Channels `hook` and `backup`, contacts, groups and an escalation that use them.
pub fn directory_with(hook: NotifyChannel, backup: NotifyChannel) -> NotifyConfig {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let contact = |channels: &[&str], all_channels| Contact {
        channels: names(channels),
        uses_all_channels: all_channels,
        ..Contact::default()
    };
    let contacts = [
        ("anna", contact(&["hook", "backup"], false)),
        ("ben", contact(&["backup"], false)),
        ("cleo", contact(&["hook", "backup"], true)),
    ];
    let on_call = ContactGroup {
        members: names(&["anna", "ben", "cleo"]),
        is_on_call: true,
        ack_within: Some(Duration::from_secs(600)),
        ..ContactGroup::default()
    };
    let groups = [("all", ContactGroup { is_on_call: false, ..on_call.clone() }), ("oncall", on_call)];
    let step = |to: &str, minutes: u64| EscalationStep {
        to: names(&[to]),
        ack_within: Duration::from_secs(minutes * 60),
    };
    let site = Escalation { steps: vec![step("anna", 5), step("ben", 10)], repeat_count: 1 };
    NotifyConfig {
        channels: BTreeMap::from([("hook".to_owned(), hook), ("backup".to_owned(), backup)]),
        contacts: contacts.map(|(name, contact)| (name.to_owned(), contact)).into_iter().collect(),
        groups: groups.map(|(name, group)| (name.to_owned(), group)).into_iter().collect(),
        escalations: BTreeMap::from([("site".to_owned(), site)]),
        ..NotifyConfig::default()
    }
}

pub fn directory() -> NotifyConfig {
    directory_with(hook("http://127.0.0.1:1/hook"), hook("http://127.0.0.1:1/backup"))
}

pub fn notifier<'a>(state: &Path, directory: &'a NotifyConfig, clock: &'a Stopped) -> Notifier<'a> {
    Notifier::open(state, directory, clock, &Open).unwrap()
}

pub fn event(clock: &Stopped, outcome: EventOutcome) -> NotifyEvent {
    let title = format!("backup home on web1: {}", outcome.as_str());
    let mut event = NotifyEvent::new(clock.now(), "web1", "backup", outcome, "home", title);
    event.job = Some("home".into());
    event
}

pub fn rule(to: &[&str]) -> NotifyRule {
    NotifyRule::to(to.iter().map(|name| (*name).to_owned()).collect())
}
