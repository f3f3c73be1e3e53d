//! The repository: config, keys, sessions, snapshots, trees. Its format is in docs/FORMAT.md.

pub mod config;
pub mod disk_rotation;
pub mod hosts;
pub mod init;
pub mod keys;
pub mod layout;
pub mod legacy;
pub mod objects;
pub mod open;
pub mod read;
pub mod reloading;
pub mod remedy;
pub mod snapshot;
pub mod status;
pub mod tree;
pub mod validity;
pub mod wal;

#[cfg(test)]
mod tests;
