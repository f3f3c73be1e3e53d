//! Runs one backup job, from taking its lock to the post-backup steps.
//!
//! `supervise` takes the lock and sends the notifications. `run` orders the steps between the `hooks`: it resolves the
//! sources with their project and dumps, takes the snapshot while the files are quiesced, and runs the post-backup
//! steps. The `task` is resolved only once the `before` hook has run, because that may mount the disk, write the list
//! of files or fetch a password.

pub mod binlog;
mod covered;
pub mod databases;
mod dumps;
pub(crate) mod error;
mod hooks;
pub(crate) mod moved;
mod pause;
mod post_backup;
pub mod project;
mod quiesce;
pub mod request;
pub mod run;
mod spec;
pub mod supervise;
pub mod task;
