//! Keeps the replicas of a repository equal: what needs a key, or the repository's own rules, to do so.
//!
//! `store::replicas` only knows names and bytes. Here copies are verified (`heal`), objects that too few
//! replicas have are told from garbage (`minority`), and writers pass on what a replica missed (`catch_up`).

pub mod catch_up;
pub mod heal;
pub mod minority;
