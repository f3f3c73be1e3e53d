//! Browsing: reads a snapshot without restoring it.
//!
//! Listing, searching, comparing and counting read only trees, so the maintainer role is enough; only `cat`,
//! `dump` and `archive` read file contents. Nothing here writes to a repository or the file system, or formats output:
//! results are returned as serialisable values or passed to callbacks.

pub mod archive;
pub mod browse_context;
pub mod cat;
mod content;
pub mod diff;
pub mod diff_live;
pub mod directory;
mod distinct;
pub mod dump;
pub mod error;
pub mod find;
pub mod growth;
pub mod history;
pub mod live;
pub mod ls;
pub mod path;
pub mod pipe;
pub mod row;
pub mod select;
mod similar;
pub mod sizes;
pub mod stats;
pub(crate) mod stream;
mod tar_header;
pub mod walk;

#[cfg(test)]
#[allow(clippy::duplicate_mod)]
mod fixture;
#[cfg(test)]
mod tests;
