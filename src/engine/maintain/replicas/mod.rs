//! Keeps the replicas of a repository equal: what needs a key, or the repository's own rules, to do so.
//!
//! `store::replicas` only knows names and bytes. Here copies are verified (`heal`), and writers pass on
//! what a replica missed (`catch_up`). `maintain::needs` tells what too few replicas have from garbage.

pub mod catch_up;
pub mod heal;
