//! The only interface to the operating system: files, metadata, processes, signals, clocks.
//!
//! Everything that reads or writes a tree uses directory handles and single names, never joined paths. A name is looked
//! up in exactly the directory that was opened, and links are never followed. Paths beyond `PATH_MAX`, non-UTF-8 names
//! and symlink races are therefore harmless. `unsafe` is allowed only in this layer.
//!
//! Left out: the parallel walk, excludes, and decisions about what to keep or overwrite.
//!
//! It uses Linux's interfaces: statx, getdents, openat2, `/proc/self/fd`.

pub mod background;
pub mod block;
pub(crate) mod capabilities;
pub mod child;
pub mod child_session;
pub mod clock;
pub mod command;
pub mod dir;
pub mod disk;
pub mod error;
pub mod exact_path;
pub(crate) mod fd_retry;
pub mod file;
#[cfg(target_arch = "x86_64")]
pub(crate) mod galois;
pub mod home;
pub mod http;
pub mod journal;
pub mod lock;
pub mod memory;
pub mod meta;
pub mod mounts;
pub mod namespace;
mod open;
pub mod open_files;
pub mod owner;
pub mod parallel;
pub(crate) mod path;
pub mod process;
pub mod quote;
pub mod rooted;
pub mod sd_notify;
pub(crate) mod secret_variables;
pub mod signal;
pub mod space;
pub mod spill_vec;
pub mod stat;
pub mod status_line;
pub(crate) mod symlinks;
pub mod target;
pub mod terminal;
pub mod watchdog;
