//! Scheduled runs. `calendar` parses their times, `files` renders the systemd and cron files that
//! start them, and `postpone` finds reasons to postpone a run.
//!
//! There is deliberately no daemon: systemd and cron are better at starting programs.

pub mod calendar;
mod cron;
pub mod files;
pub mod postpone;
pub mod quote;
