//! Collects the status that `health` evaluates from this machine and its repositories, and writes this host's report to
//! them.

pub mod alarms;
pub mod delete_protection;
pub mod fleet;
pub mod health;
pub mod host_rename;
pub mod host_report;
pub mod inventory;
pub mod rotation;
pub mod wal;
