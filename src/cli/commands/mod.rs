//! One file per command, holding its arguments and its calls into the lower layers.
//!
//! Each command resolves its arguments, calls the library, and prints the result as text or as one JSON
//! document.

pub(crate) mod backup;
pub(crate) mod bootstrap;
pub(crate) mod browse;
pub(crate) mod cat;
pub(crate) mod check;
pub(crate) mod ci;
pub mod completions;
pub(crate) mod config;
pub(crate) mod copy;
pub(crate) mod database;
pub(crate) mod demo;
pub(crate) mod diff;
pub(crate) mod disk;
pub(crate) mod drill;
pub(crate) mod dump;
pub(crate) mod find;
pub(crate) mod forget;
pub(crate) mod growth;
pub(crate) mod help;
pub(crate) mod history;
pub(crate) mod host;
pub(crate) mod import;
pub(crate) mod init;
pub(crate) mod key;
pub(crate) mod kit;
pub(crate) mod lock;
pub(crate) mod ls;
pub(crate) mod man;
pub(crate) mod monitor;
pub(crate) mod mount;
pub(crate) mod notify;
pub(crate) mod plan;
pub(crate) mod protect;
pub(crate) mod prune;
pub(crate) mod recover;
pub(crate) mod repair;
pub(crate) mod replica;
pub(crate) mod rescue;
pub(crate) mod restore;
pub(crate) mod rewrite;
pub(crate) mod runbook;
pub(crate) mod schedule;
pub(crate) mod serve;
pub(crate) mod setup;
pub(crate) mod snapshots;
pub(crate) mod stats;
pub(crate) mod status;
pub(crate) mod store;
pub(crate) mod system;
pub(crate) mod undelete;
pub(crate) mod version;
pub(crate) mod wal;
pub(crate) mod watch;
