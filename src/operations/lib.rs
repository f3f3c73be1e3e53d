//! What the commands do, one module for each. An operation takes a `Context`, and leaves arguments and layout to the
//! command line.
//! The modules of this crate are not a stable API: any release may change them.

pub mod backup;
pub mod bootstrap;
pub mod ci_runner;
pub mod database_server;
pub mod drill;
pub mod drill_records;
pub mod finish;
pub mod forget;
mod inventory;
pub mod keys;
pub mod kit;
mod kit_secrets;
pub mod notify;
pub mod purge;
pub mod rescue;
pub mod runbook;
pub mod schedule;
pub mod setup;
pub mod status;
pub mod wal_archiver;

#[cfg(test)]
use testutils as _;
