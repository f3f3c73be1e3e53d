//! Defines and executes runbooks, the ordered steps people and machines take in a disaster.
//!
//! A file is parsed (`read`) into a data model (`model`) and checked (`lint`). A run's journal (`record`)
//! determines its state (`state`). `engine` executes the run, and records the start and result of each
//! action. People's answers (`answer`) arrive as files. `services` defines what a run needs from higher
//! layers. `evidence` uploads the journal to the repository and downloads answers; `claims` records in the
//! repository who is running a runbook; `catalog` lists the runs of all machines. `rehearsal` says how a drill
//! treats each step, and `take_over` what another machine has to do again.

pub mod answer;
pub mod catalog;
pub mod claims;
pub mod engine;
pub mod error;
pub mod evidence;
mod expr;
pub mod library;
pub mod link;
pub mod lint;
pub mod model;
mod order;
mod partial;
pub mod read;
pub mod record;
mod rehearsal;
pub mod report;
mod request;
pub mod runs;
pub mod schema;
pub mod serve;
pub mod services;
pub mod show;
pub mod state;
mod take_over;
pub mod templates;

#[cfg(test)]
mod fixture;
#[cfg(test)]
#[path = "../../engine/store/tests/memory.rs"]
mod memory;
