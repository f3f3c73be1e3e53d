//! Notifications: events, contacts, channels, and the outbox between them.
//!
//! An event is written to the outbox, with all its recipients, before anything is sent. It is delivered by
//! the command that created it, by a later command, or by `watch`, so nothing is lost if the network is down
//! or the process is killed. A message that may have been sent is resent only if the receiver deduplicates.
//!
//! - `event`, `model`: events, and the configured recipients
//! - `template`, `quiet`, `route`: wording, quiet hours, and the channels for each recipient
//! - `entry`, `outbox`: the record of one event, and the directory of all records
//! - `notifier`, `deliver`, `escalate`: raising events, delivering messages, and escalating if nobody
//!   acknowledges
//! - `flapping`: damping of problems that recur; `digest`: the daily summary
//! - `channel`: one file for each service; `disabled`: channels whose receiver wants no more messages
//!
//! This module has no background thread, and leaves reading the configuration and secrets to `operations::notify`.

pub mod alarm;
pub mod channel;
mod check_state;
pub mod deliver;
pub(crate) mod digest;
pub mod disabled;
pub mod entry;
pub mod error;
mod escalate;
pub mod event;
mod flapping;
pub mod model;
pub mod notifier;
pub mod outbox;
pub mod quiet;
pub mod route;
pub mod template;

#[cfg(test)]
mod fixture;
#[cfg(test)]
#[path = "../../engine/sys/http/fixture.rs"]
mod http_fixture;
#[cfg(test)]
mod tests;
