//! Collects the status that `health` evaluates from this machine and its repositories, and writes this host's report to
//! them.

pub mod alarms;
pub mod fleet;
pub mod guard;
pub mod health;
pub mod inventory;
pub mod logs;
pub mod renamed;
pub mod rotation;
pub mod stating;
