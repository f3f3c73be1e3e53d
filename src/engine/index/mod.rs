//! The index, which maps each chunk to its pack, block and offset.
//!
//! In the repository, the index is a set of immutable, sorted, signed segments. On this machine it is a small
//! number of *runs*: segments merged as in a log-structured tree, and read from disk behind binary fuse
//! filters. That takes about 11 bits of memory per chunk. Runs are only a cache: see `cache`.

pub(crate) mod cache;
pub(crate) mod error;
pub(crate) mod fetch;
pub(crate) mod locations;
pub(crate) mod lookup;
pub mod rows;
pub mod run;
pub mod run_writer;
pub mod segment;
pub(crate) mod session;
pub(crate) mod state;
pub(crate) mod trust;

#[cfg(test)]
mod tests;
