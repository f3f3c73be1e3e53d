//! Backup, from the walk over the sources to the committed snapshot.
//!
//! The stages, each with bounded memory:
//!
//! - walkers list directories ahead ([`crate::sources::walk`]);
//! - one assembler goes through them in order, compares them with the host's files cache and hands out work
//!   ([`assemble`]);
//! - workers read, cut, hash, deduplicate and compress ([`worker`], [`blocks`]);
//! - packs are sealed as they fill, and stored in the background ([`uploader`]);
//! - directories are encoded bottom-up, each after its last entry ([`trees`]);
//! - storing the snapshot is the commit ([`run`]).
//!
//! If the store has lost packs, the next backup stores their data again, provided that the sources still have
//! it.

mod assemble;
mod attach;
pub(crate) mod blocks;
mod disk;
mod dry_run;
mod entries;
pub mod error;
mod estimate;
mod feeder;
mod frames;
pub mod guard;
mod job;
pub mod options;
mod packs;
mod pass;
mod pieces;
mod point_in_time;
mod predecessor;
pub mod prepare;
mod read;
pub mod report;
pub mod restart;
mod roots;
pub mod run;
mod staging;
mod stream;
mod tracker;
mod trees;
pub(crate) mod unpublished;
pub(crate) mod uploader;
mod worker;

use crate::base::monitor::{Interrupt, Monitor};
use crate::base::time::Clock;

/// The caller's monitor, interrupt and clock.
pub struct BackupContext<'a> {
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
}
