//! Evaluates and reports the health of all backups.
//!
//! - `record`: runs with their times and results; `seen`: the repository's last answer
//! - `roster`: who owes what, derived from that answer
//! - `logs`: window, gaps and lag of the archived log of databases
//! - `exposure`: what a thief of this machine could do
//! - `knowledge`: both together; `objectives`: the limits from the configuration
//! - `goals`, `problems`: the comparison of both, with a command for each problem; `picture`: its result
//! - `screen`, `page`, `monitor`: output for a terminal, a browser and monitors. They evaluate nothing
//!   themselves.
//! - `kind`: the list of all kinds of problems; `overview`: the problems by host; `digest`: the same as a message
//! - `change`: finds destroyed contents; `awake`: boots and wakes; `reported`: the troubles of runs
//! - `alarms`: each problem's events for the channels; `acknowledged`: the problems that a person has closed
//!
//! Left out: reading the configuration and asking the repository (`oversight::health`).

pub mod acknowledged;
pub mod alarms;
pub mod awake;
pub mod change;
pub mod digest;
pub mod exposure;
pub mod goals;
pub mod kind;
pub mod knowledge;
pub mod logs;
pub mod monitor;
pub mod objectives;
pub mod overview;
pub mod page;
pub mod picture;
pub mod problems;
pub mod record;
pub mod reported;
pub mod roster;
pub mod rotation;
pub mod screen;
pub mod seen;
pub mod wear;

#[cfg(test)]
#[path = "../../engine/repo/snapshot/choose/fixture.rs"]
pub mod snapshots;
