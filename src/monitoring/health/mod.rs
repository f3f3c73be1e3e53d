//! Evaluates and reports the health of all backups.
//!
//! - `record`: runs with their times and results; `view`: the cached result of the last repository query
//! - `host_list`: the expected backups of each host, derived from that result
//! - `wal`: recovery window, gaps and lag of archived WAL
//! - `exposure`: what an attacker who controls this machine could do
//! - `inputs`: all of these combined; `objectives`: the limits from the configuration
//! - `goals`, `problems`: the comparison with the objectives, with a command for each problem; `report`: the resulting
//!   health report
//! - `screen`, `page`, `monitor`: output for a terminal, a browser and monitors. They evaluate nothing
//!   themselves.
//! - `kind`: the list of all kinds of problems; `overview`: the problems by host; `digest`: the same as a message
//! - `change`: detects mass changes; `uptime`: boots and resumes; `reported`: failures that runs reported
//! - `wear`, `missing_packs`: objects that reads have repaired, and that backups have found missing
//! - `alarms`: each problem's events for the channels; `acknowledged`: the problems that a person has acknowledged
//!
//! Left out: reading the configuration and querying the repository (`operations::status::health`).

pub mod acknowledged;
mod alarms;
pub mod change;
pub mod digest;
pub mod exposure;
pub mod goals;
pub mod host_list;
pub mod inputs;
pub mod kind;
pub mod missing_packs;
pub mod monitor;
pub mod objectives;
pub mod overview;
pub mod page;
mod problems;
pub mod record;
pub mod report;
pub mod reported;
pub mod rotation;
pub mod screen;
pub mod uptime;
pub mod view;
pub mod wal;
pub mod wear;

#[cfg(test)]
#[path = "../../engine/repo/snapshot/choose/fixture.rs"]
mod snapshots;
