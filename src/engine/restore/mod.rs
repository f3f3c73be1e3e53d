//! Plans a restore as pure data, then executes the plan.
//!
//! `plan` walks the snapshot's trees and inspects the target, but changes nothing. `execute` fetches every
//! block once, in pack order, verifies every chunk once, and writes it wherever it is needed. Data that is
//! already correct at the target is neither fetched nor written.
//!
//! Nothing is ever written outside the target, whatever the repository contains: all writing goes through
//! `sys::target`, one name in one open directory at a time. Links are followed above the requested paths and
//! nowhere else (`sys::symlinks` has the rule).
//!
//! `plan` is the only way to write files at a target, and requires its guards: what must be protected
//! (`guard`), and how far the snapshot's author is trusted (`trust`). `device` requires the same for a disk.
//! `execute` requires a `Clearance` for the contents that it overwrites.
//!
//! Prioritisation, drills and drill evidence belong to higher layers; printing belongs to `cli`.

pub mod claim;
pub mod cold;
pub mod databases;
pub mod device;
pub mod disposable;
pub mod error;
pub mod execute;
pub mod guard;
pub mod options;
pub mod plan;
pub mod previous;
pub mod repository;
pub mod source;
pub mod summary;

#[cfg(test)]
mod tests;
