//! The signed records that say which snapshots are valid: epoch records and user decisions.

pub(crate) mod amend;
pub mod decisions;
pub mod epoch;
pub mod epoch_store;
pub(crate) mod heads;
pub(crate) mod merge;
pub mod standing;
pub mod visible;
