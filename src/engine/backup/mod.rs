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

pub mod assemble;
pub mod attach;
pub mod blocks;
mod disk;
pub mod dry_run;
pub mod entries;
pub mod error;
mod estimate;
pub mod feeder;
mod frames;
pub mod guard;
pub mod job;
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
pub mod roots;
pub mod run;
mod staging;
pub mod stream;
pub mod tracker;
pub mod trees;
pub mod unpublished;
pub mod uploader;
pub mod worker;

use crate::base::monitor::{Interrupt, Monitor};
use crate::base::time::Clock;

/// The caller's monitor, interrupt and clock.
pub struct BackupContext<'a> {
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
}
