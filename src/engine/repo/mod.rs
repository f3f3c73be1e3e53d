//! The repository: config, keys, sessions, snapshots, trees. Its format is in docs/FORMAT.md.

pub mod census;
pub mod config;
pub mod early;
pub mod following;
pub mod hosts;
pub mod init;
pub mod keys;
pub mod layout;
pub mod objects;
pub mod open;
pub mod read;
pub mod remedy;
pub mod rotation;
pub mod snapshot;
pub mod tree;
pub mod validity;
pub mod wal;

#[cfg(test)]
mod tests;
