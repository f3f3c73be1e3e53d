//! Floor 10: runs one backup job, from its lock to what follows its snapshot.
//!
//! `run` has the order: the hook `before`, the sources with their project and dumps, the snapshot while the
//! files are held `still`, what comes `after` it, and the other hooks. The settings are typed (`spec`). They
//! are asked of the `caller` only once `before` has run, because that hook may mount the disk, write the
//! list of files or fetch a password. Who is told of the result is the caller's matter.

pub mod after;
pub mod caller;
pub mod dumps;
pub mod error;
pub mod hooks;
mod project;
pub mod run;
pub mod spec;
mod still;
