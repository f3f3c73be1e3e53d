//! Utilities shared by the tests of all crates. Linking this crate sets up the test environment (see `conditions`).

mod conditions;
pub mod skip;
pub mod soak;
