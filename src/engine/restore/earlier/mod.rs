//! What earlier restores have left at a target, and how far it can be trusted.

pub(super) mod doubts;
pub mod journal;
pub(super) mod receipt;
pub(super) mod remnants;
