//! Damps flapping problems.
//!
//! A problem is flapping if it has recurred twice, each time within `calm_after` of being resolved. Its next resolution
//! is held back for that time. If the problem recurs meanwhile, the resolution is withdrawn and the problem stays open.
//! A held resolution is sent when it is due, without another run of the job.

use engine::text::format;

use crate::notify::entry::{DeliveryState, OutboxEntry};
use crate::notify::error::NotifyError;
use crate::notify::event::AlertAction;
use crate::notify::notifier::Notifier;
use crate::notify::route::seconds;

/// A single recurrence may mean a bad fix, so both the alert and the resolution are still sent.
const RECURRENCES_MIN: u32 = 2;

impl OutboxEntry {
    pub(crate) fn is_flapping(&self) -> bool {
        self.returns >= RECURRENCES_MIN
    }

    /// Whether this entry is a resolution that is still held back.
    fn is_held_resolution(&self, now: i64) -> bool {
        self.calm_at.is_some_and(|calm| now < calm)
    }
}

impl Notifier<'_> {
    /// Withdraws the held resolution of the problem `key`, if there is one. The caller holds the outbox's lock.
    pub(super) fn reopen(&self, entries: &mut [OutboxEntry], key: &str) -> Result<(), NotifyError> {
        let now = self.now().seconds;
        let Some(index) = entries.iter().position(|one| one.event.key == key && one.is_held_resolution(now))
        else {
            return Ok(());
        };
        // The problem stays closed until the last write, which empties `closes`.
        let closed = std::mem::take(&mut entries[index].closes);
        for older in entries.iter_mut().filter(|one| closed.contains(&one.event.id)) {
            older.resolved = None;
            self.outbox.save(older)?;
        }
        let resolution = &mut entries[index];
        resolution.calm_at = None;
        let held = resolution
            .deliveries
            .iter_mut()
            .filter(|one| one.state == DeliveryState::Pending && one.due > now);
        held.for_each(|one| one.state = DeliveryState::Dropped);
        self.outbox.save(resolution)
    }

    /// Counts the recurrences of the problem in `entry`, and holds back its resolution if it is flapping. `open` is the
    /// entry that has reported the problem, if it is not new.
    pub(super) fn damp_flapping(
        &self,
        entry: &mut OutboxEntry,
        open: Option<&OutboxEntry>,
        entries: &[OutboxEntry],
    ) {
        let (now, calm) = (self.now().seconds, seconds(self.config.calm_after));
        let is_its_resolution =
            |one: &&OutboxEntry| one.event.key == entry.event.key && one.action == AlertAction::Resolve;
        let recent =
            entries.iter().filter(is_its_resolution).filter(|end| now - end.event.time.seconds < calm);
        let recurrences = recent.map(|end| end.returns.saturating_add(1)).max();
        entry.returns = open.map(|open| open.returns).or(recurrences).unwrap_or(0);
        match entry.action {
            AlertAction::Resolve if entry.is_flapping() => entry.calm_at = Some(now.saturating_add(calm)),
            AlertAction::Trigger if entry.is_flapping() => {
                let calm = format::duration(self.config.calm_after);
                let text = &mut entry.event.text;
                text.push_str(if text.is_empty() { "" } else { "\n\n" });
                text.push_str(&format!(
                    "This problem keeps recurring. It is reported as resolved once it has not recurred for {calm}."
                ));
            }
            _ => {}
        }
    }

    /// The problems that are open, or whose resolution is still held back.
    pub fn unresolved(&self) -> Result<Vec<OutboxEntry>, NotifyError> {
        let (now, mut entries) = (self.now().seconds, self.outbox.list()?.entries);
        let held_resolutions = entries.iter().filter(|one| one.is_held_resolution(now));
        let closed: Vec<_> = held_resolutions.flat_map(|end| end.closes.clone()).collect();
        entries.retain(|one| one.is_open() || closed.contains(&one.event.id));
        Ok(entries)
    }
}
