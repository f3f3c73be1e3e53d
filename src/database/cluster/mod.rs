//! A whole cluster of PostgreSQL: its base backups, its WAL archiving, and its recovery.
//!
//! A cluster has several locations: the data directory, each tablespace, the target of `pg_wal`, and the configuration.
//! `manifest::layout` describes them as the server reports them, and everything else relies on that description.
//!
//! Every base backup includes the WAL from its start to its end. So it can be restored long after the recovery window
//! has passed, whatever any release prunes.

pub mod archiver;
pub mod backlog;
pub mod configuration;
pub(crate) mod driver;
pub mod installer;
mod load;
pub mod recover;
mod save;

/// Roles of a base backup's files: the tar of `pg_basebackup`; the data directory or a tablespace; a file of the
/// configuration.
const TAR_ROLE: &str = "cluster";
pub(crate) const DIRECTORY_ROLE: &str = "place";
pub const CONFIG_ROLE: &str = "configuration";
