//! The files of this machine as a backup sees them.
//!
//! The walk decides which entries belong to a backup, and the files cache records which file was saved with which
//! contents. `diff` and `restore` use the same code, so they agree with the backup.

pub mod catalogue;
pub mod folder;
pub mod list;
pub mod named;
pub mod root;
pub mod saved;
pub mod scanned;
pub mod texture;
pub mod walk;
