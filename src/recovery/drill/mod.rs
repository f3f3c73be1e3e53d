//! A drill restores a snapshot in a sandbox, verifies and times the restore, cleans up, and signs
//! the result.
//!
//! A drill is a rescue into a sandbox: `prepare` builds its plan, which then runs with the code of `rescue`, so a drill
//! tests what a real recovery uses. `evidence` signs the `RecoveryRecord` in a format that public tools can verify, and
//! `report` renders it as text. `scratch` cleans up, even after a run that was killed.

pub mod boot;
mod controls;
pub mod due;
pub mod error;
pub mod evidence;
pub mod failures;
pub mod group;
pub mod keep;
pub mod prepare;
mod project;
pub mod report;
pub mod run;
pub mod saved;
pub mod scratch;
pub mod tool_less;
