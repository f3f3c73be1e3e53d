//! When the daily digest is due. `health::digest` says what it contains.
//!
//! The event's id is derived from the date, so the outbox deduplicates it.

use crate::notify::entry::OutboxEntry;
use crate::notify::error::NotifyError;
use crate::notify::event::{AlertAction, EventId, NotifyEvent};
use crate::notify::notifier::Notifier;

/// The kind of the event.
pub(crate) const KIND: &str = "digest";

impl Notifier<'_> {
    /// Queues today's digest if it is due and new; `make` composes it, given the unresolved alarms.
    pub fn send_digest(
        &self,
        host: &str,
        make: impl FnOnce(&[OutboxEntry]) -> NotifyEvent,
    ) -> Result<(), NotifyError> {
        let Some(digest) = &self.config.digest else { return Ok(()) };
        let clock = digest.zone.to_local(self.now().seconds).filter(|clock| clock.time() >= digest.at);
        let Some(clock) = clock else { return Ok(()) };
        let id = EventId::of(&format!("{KIND}/{host}/{}", clock.date()));
        if self.outbox.load(&id).is_err() {
            self.send(
                NotifyEvent { id, ..make(&self.unresolved()?) },
                AlertAction::Notice,
                &digest.to,
                None,
            )?;
        }
        Ok(())
    }
}
