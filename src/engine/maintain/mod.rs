//! Maintenance: checks that everything backed up is still there, keeps it locked, and recovers
//! deleted objects.
//!
//! `check` describes damage by its consequences: the affected snapshots and files, and what to do about it.

mod budget;
pub mod check;
pub mod collect;
pub mod lock;
pub mod needs;
mod pairs;
pub mod recover;
pub mod repair;
pub mod replicas;
pub mod restart;
pub mod retention;
pub mod sidecars;
pub mod undelete;
