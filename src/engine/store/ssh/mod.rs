//! What the two stores that are reached over SSH share: `sftp` and `serve`.
//!
//! Both run the system's `ssh`, so that configuration, agent, jump hosts and known hosts work as users have
//! them. Neither retries anything: a broken connection is a transient error, `remote` repeats the operation,
//! and the `pool` opens a new connection for it.

pub mod address;
mod cipher;
pub mod command;
pub mod error;
pub(crate) mod pool;
mod process;

use std::path::PathBuf;

use crate::base::role::Role;

/// How `ssh` is run on this machine.
#[derive(Clone, Debug, Default)]
pub struct SshOptions {
    /// Whether a user is present to confirm a host key or type a password.
    pub may_prompt: bool,
    /// Whether to open a new connection even if ssh has a shared connection.
    pub disables_multiplexing: bool,
    /// The directory of the SSH logins that were restored from kits: see [`command::saved_login_path`].
    pub logins_dir: Option<PathBuf>,
}

/// What a server has reported about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerCapabilities {
    /// The server has no fsync, so a power failure may lose acknowledged writes.
    pub lacks_sync: bool,
    /// The server keeps a checksum of each object, against which uploads are verified.
    pub verifies_checksums: bool,
    /// The roles that this login is restricted to; `None` if it is unrestricted.
    pub roles: Option<Vec<Role>>,
}
