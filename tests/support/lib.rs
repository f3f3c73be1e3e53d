//! What the tests of all crates share. Linking this crate sets their `conditions`.

pub mod campaign;
mod conditions;
pub mod skip;
