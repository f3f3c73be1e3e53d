//! A whole cluster of PostgreSQL: its base backups, the archiving of its log, and its recovery.
//!
//! A cluster is a set of places: the data directory, each tablespace, the target of `pg_wal`, and the
//! configuration. `manifest::layout` describes them from the server's own answers, and all else works from that.
//!
//! Every base backup holds the log from its beginning to its end. So it can be restored long after the window has
//! passed, whatever any release prunes.

pub mod archiver;
pub mod backlog;
pub mod configuration;
pub mod driver;
pub mod home;
pub mod load;
pub mod recover;
mod save;

/// Roles of a base backup's files: the tar of `pg_basebackup`; a directory with the files of one place; a file of
/// the configuration.
pub const TAR: &str = "cluster";
pub const PLACE: &str = "place";
pub const CONFIGURATION: &str = "configuration";
