//! The parts of replica synchronisation that need a key or the repository's rules.
//!
//! `store::replicas` only knows names and bytes. Here copies are verified (`heal`), and writers pass on what a replica
//! missed (`catch_up`). A repository moves by `transfer`, and stores that have diverged are brought together by `reconcile`.
//! `maintain::needs` distinguishes under-replicated objects from garbage.

pub mod catch_up;
pub mod error;
pub mod heal;
pub mod reconcile;
pub mod transfer;
