//! Runs one backup job, from its lock to what follows its snapshot.
//!
//! `watched` takes the lock, and tells of the result. Between the `hooks`, `run` has the order: the sources with their
//! project and dumps, the snapshot while the files are held `still`, and what comes `after` it. The `task` is worked out
//! only once the hook `before` has run, because that may mount the disk, write the list of files or fetch a password.

pub mod after;
mod covered;
pub mod databases;
pub mod dumps;
pub mod error;
pub mod hooks;
mod pause;
mod project;
pub mod request;
pub mod run;
pub mod spec;
mod still;
pub mod task;
pub mod watched;
