//! A Healthchecks check has a single up/down state for all problems, and alerts only when that state changes.

use crate::notify::channel::ping::CheckDown;
use crate::notify::entry::{Delivery, Entry};
use crate::notify::event::{Action, Event, Outcome, Severity};
use crate::notify::model::{Channel, ChannelKind};
use crate::notify::notifier::Notifier;

/// Someone alerted within this time is assumed to be still investigating, and will find the new problem too.
const FRESH_SECONDS: i64 = 3600;

impl Notifier<'_> {
    /// The open problems, other than `entry`, that keep the check of `channel` down. Neither the success of another
    /// task nor an older success that is delivered late may bring the check up.
    pub(super) fn check_down(&self, (entry, index): (&Entry, usize), channel: &Channel) -> Option<CheckDown> {
        let ChannelKind::Healthchecks { url } = &channel.kind else { return None };
        let (event, entries) = (&entry.event, self.outbox.list().ok()?.entries);
        let is_same = |name: &String| {
            let kind = self.directory.channels.get(name).map(|other| &other.kind);
            matches!(kind, Some(ChannelKind::Healthchecks { url: other }) if other == url)
        };
        let goes_there =
            |all: &[Delivery]| all.iter().flat_map(|one| &one.route).any(|hop| is_same(&hop.channel));
        let holds = |one: &&Entry| {
            let counts = if one.event.key == event.key {
                one.is_open() && one.event.time > event.time
                    || entry.closes.contains(&one.event.id) && event.is_news_after(&one.event)
            } else {
                one.is_open() && one.acknowledged.is_empty()
            };
            counts
                && !one.event.is_one_off()
                && one.event.outcome != Outcome::Degraded
                && goes_there(&one.deliveries)
        };
        let others: Vec<&Entry> = entries.iter().filter(holds).collect();
        let is_new = entry.trigger.is_none() || others.iter().any(|one| entry.closes.contains(&one.event.id));
        // Runs that fail together are assumed to share a cause. Data loss is a separate problem, and so is any failure
        // after a persistent notice such as an outdated kit.
        let is_apart = |first: &Event| {
            event.time.seconds - first.time.seconds > FRESH_SECONDS
                && (first.is_lasting || event.is_lasting && event.severity >= Severity::Error)
        };
        let firsts = others.iter().map(|one| one.trigger.as_ref().unwrap_or(&one.event));
        let mut older = firsts.filter(|first| first.time < event.time).peekable();
        let hides_news = entry.action == Action::Trigger
            && is_new
            && !goes_there(&entry.deliveries[..index])
            && older.peek().is_some()
            && older.all(is_apart);
        others
            .last()
            .map(|one| CheckDown { words: format!("{}\n{}", one.event.title, one.event.text), hides_news })
    }
}
