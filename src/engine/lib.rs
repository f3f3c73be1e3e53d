//! Lifeboat's engine: snapshots in a repository on object storage, and everything that reads and writes them.
//! The modules of this crate are not a stable API: any release may change them.
//!
//! The program above it adds machines, databases, plans, runbooks, messages and the command line.

pub mod backup;
pub mod base;
pub mod browse;
pub mod chunker;
pub mod compress;
pub mod crypto;
pub mod filter;
pub mod index;
pub mod maintain;
pub mod mount;
pub mod pack;
pub mod remake;
pub mod repo;
pub mod restore;
pub mod sources;
pub mod store;
pub mod sys;
pub mod text;

#[cfg(test)]
mod tests;

#[cfg(test)]
use testutils as _;

// Other crates compile some of the test doubles too, so those files refer to this crate by its external name.
#[cfg(test)]
extern crate self as engine;
