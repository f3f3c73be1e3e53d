//! Floor 8: a drill restores a snapshot in a sandbox, verifies and times the restore, cleans up, and signs
//! the result.
//!
//! A drill is a generated restore plan: `prepare` builds it and `rehearse` runs it through `plan`, so a drill
//! tests the code that a real recovery uses. `compare` checks the restored files. `record` holds the result,
//! which `evidence` signs in a format that public tools can verify and `report` renders as text. `scratch`
//! cleans up, even after a run that was killed.

pub mod compare;
pub mod due;
pub mod error;
pub mod evidence;
pub mod prepare;
pub mod record;
pub mod rehearse;
pub mod report;
pub mod rescue;
pub mod rescues;
pub mod saved;
pub mod scratch;
pub mod tool_less;
