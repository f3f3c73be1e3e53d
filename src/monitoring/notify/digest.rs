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
    /// Queues today's digest if it is due and new; `compose` composes it, given the unresolved alarms.
    pub fn send_digest(
        &self,
        host: &str,
        compose: impl FnOnce(&[OutboxEntry]) -> NotifyEvent,
    ) -> Result<(), NotifyError> {
        let Some(digest) = &self.config.digest else { return Ok(()) };
        let local_time =
            digest.zone.to_local(self.now().seconds).filter(|clock| clock.time() >= digest.time_of_day);
        let Some(local_time) = local_time else { return Ok(()) };
        let id = EventId::of(&format!("{KIND}/{host}/{}", local_time.date()));
        if self.outbox.load(&id).is_err() {
            self.send(
                NotifyEvent { id, ..compose(&self.unresolved()?) },
                AlertAction::Notice,
                &digest.to,
                None,
            )?;
        }
        Ok(())
    }
}
