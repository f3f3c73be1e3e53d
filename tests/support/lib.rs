//! Utilities shared by the tests of all crates. Linking this crate sets up the test environment (see `conditions`).

pub mod campaign;
mod conditions;
pub mod skip;
