//! Floor 7: creates snapshots from existing ones: copies in another repository, and rewritten ones.
//!
//! Both read the trees of an old snapshot and write those of a new one, by the same protocol as a backup, so
//! that garbage collection, replicas and locks need no special cases. The old snapshot is never changed.

mod contents;
pub mod copy;
pub mod error;
mod rebuild;
pub mod rewrite;
mod sink;
mod source;
mod target;

use std::sync::Arc;

use crate::base::monitor::Monitor;
use crate::base::time::Clock;

#[derive(Clone)]
pub struct Context<'a> {
    pub monitor: &'a dyn Monitor,
    pub clock: &'a dyn Clock,
    /// Number of threads for each of reading and writing; at least 1.
    pub threads: usize,
    /// The program's version, for the snapshots' records.
    pub tool: Arc<str>,
}
