//! Gathers what `health` judges, from this machine and its repositories, and states this host's part there.

pub mod alarms;
pub mod fleet;
pub mod guard;
pub mod health;
pub mod inventory;
pub mod logs;
pub mod renamed;
pub mod rotation;
pub mod stating;
