//! The files of this machine as a backup sees them.
//!
//! The walk decides which entries belong to a backup, and the files cache records which file was saved with which
//! contents. `diff` and `restore` use the same code, so they agree with the backup.

pub mod content_class;
pub mod files_cache;
pub mod list;
pub(crate) mod open_dirs;
pub mod path_list;
pub(crate) mod root;
pub(crate) mod scanned;
pub(crate) mod unchanged;
pub(crate) mod walk;
