//! Metadata beyond a stat: extended attributes, inode flags, holes, and the names of owners.

pub mod acl;
pub(crate) mod flags;
pub mod owners;
pub mod sparse;
pub(crate) mod writers;
pub(crate) mod xattrs;
