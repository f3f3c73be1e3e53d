//! The signed records that say which snapshots count: those of garbage collection, and decisions.

pub mod amend;
pub mod epoch;
pub mod epoch_store;
pub mod forget;
pub mod heads;
pub mod visible;
