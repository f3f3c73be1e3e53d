//! One file per command, holding its arguments and its calls into the lower layers.
//!
//! Each command resolves its arguments, calls the library, and prints the result as text or as one JSON
//! document.

pub mod backup;
pub mod bootstrap;
pub mod browse;
pub mod cat;
pub mod check;
pub mod ci;
pub mod completions;
pub mod config;
pub mod copy;
pub mod database;
pub mod demo;
pub mod diff;
pub mod disk;
pub mod drill;
pub mod dump;
pub mod find;
pub mod forget;
pub mod growth;
pub mod help;
pub mod history;
pub mod host;
pub mod import;
pub mod init;
pub mod key;
pub mod kit;
pub mod lock;
pub mod ls;
pub mod man;
pub mod monitor;
pub mod mount;
pub mod notify;
pub mod plan;
pub mod protect;
pub mod prune;
pub mod recover;
pub mod repair;
pub mod replica;
pub mod rescue;
pub mod restore;
pub mod rewrite;
pub mod runbook;
pub mod schedule;
pub mod serve;
pub mod setup;
pub mod snapshots;
pub mod stats;
pub mod status;
pub mod store;
pub mod system;
pub mod undelete;
pub mod version;
pub mod wal;
pub mod watch;
