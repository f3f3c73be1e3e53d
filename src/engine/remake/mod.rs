//! Creates snapshots from existing ones: copies in another repository, rewritten ones,
//! replacements for damaged ones, and imports from other programs.
//!
//! All read the trees of an old snapshot and write those of a new one, by the same protocol as a backup, so
//! that garbage collection, replicas and locks need no special cases. The old snapshot is never changed.

mod contents;
pub mod copy;
pub mod error;
pub mod import;
pub mod rebuild;
pub mod rewrite;
pub mod salvage;
mod sink;
mod source;
mod target;

use crate::base::monitor::Monitor;
use crate::base::time::Clock;
use crate::browse::browse_context::BrowseContext;

#[derive(Clone)]
pub struct RemakeContext<'a> {
    pub monitor: &'a dyn Monitor,
    pub clock: &'a dyn Clock,
    /// Number of threads for each of reading and writing; at least 1.
    pub threads: usize,
}

impl<'a> RemakeContext<'a> {
    pub fn of(source_context: &BrowseContext<'a>, clock: &'a dyn Clock) -> Self {
        Self { monitor: source_context.monitor, clock, threads: source_context.threads }
    }
}
