//! Above `repo`, below floor 6: the files of this machine as a backup sees them.
//!
//! The walk decides which entries belong to a backup, and the catalogue records which file was saved with
//! which contents. `diff` and `restore` ask the same questions, and get the backup's own answers.

pub mod catalogue;
pub mod folder;
pub mod list;
pub mod named;
pub mod root;
pub mod saved;
pub mod scanned;
pub mod texture;
pub mod walk;
