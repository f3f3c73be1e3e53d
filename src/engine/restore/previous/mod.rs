//! What earlier restores have left at a target, and how far it can be trusted.

pub mod journal;
pub(super) mod receipt;
pub(super) mod remnants;
pub(super) mod unchanged;
