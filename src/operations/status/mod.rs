//! Collects the status that `health` evaluates from this machine and its repositories, and writes this host's report to
//! them.

pub mod alarms;
pub(crate) mod delete_protection;
mod drills;
pub mod fleet;
pub mod health;
pub(crate) mod host_rename;
pub mod host_report;
pub mod inventory;
pub mod printed;
pub mod rotation;
pub mod wal;
