//! Floor 6: plans a restore as pure data, then executes the plan.
//!
//! `plan` walks the snapshot's trees and inspects the target, but changes nothing. `execute` fetches every
//! block once, in pack order, verifies every chunk once, and writes it wherever it is needed. Data that is
//! already correct at the target is neither fetched nor written.
//!
//! Nothing is ever written outside the target, whatever the repository contains: all writing goes through
//! `sys::target`, one name in one open directory at a time. Links are followed above the requested paths and
//! nowhere else (`sys::way` has the rule).
//!
//! `plan` is the only way to write files at a target, and requires its guards: what must be protected
//! (`guard`), and how far the snapshot's author is trusted (`trust`). `device` requires the same for a disk.
//!
//! Prioritisation, drills and drill evidence belong to higher floors; printing belongs to `cli`.

mod access;
mod branch;
pub mod cold;
mod compare;
mod content;
pub mod device;
mod dirs;
mod doubts;
pub mod error;
pub mod execute;
mod fallback;
mod fetch;
mod finish;
pub mod guard;
mod hard_links;
pub mod in_use;
pub mod incomplete;
pub mod items;
pub mod journal;
mod leaf;
mod listing;
mod logs;
mod marks;
mod nodes;
mod old_logs;
pub mod options;
mod outcome;
pub mod owners;
pub mod plan;
mod receipt;
mod remnants;
mod report;
pub mod repository;
mod rules;
mod run;
mod schedule;
mod scope;
mod selection;
pub mod source;
mod spared;
mod spellings;
mod strays;
pub mod summary;
mod times;
pub mod trust;
mod verify;
mod walk;
pub mod warming;

#[cfg(test)]
mod tests;
