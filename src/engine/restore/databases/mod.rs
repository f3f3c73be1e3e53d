//! Database files at a target: those in use, and logs that must stay with their database.

pub mod in_use;
pub(super) mod logs;
pub(super) mod old_logs;
