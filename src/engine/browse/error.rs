//! Errors from reading a snapshot.

use std::io;
use std::sync::Arc;

use crate::base::error_kind::ErrorKind;
use crate::repo::read::ReadError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::tree::lookup::suggestion_text;
use crate::store::error::StoreError;
use crate::sys::error::SysError;

/// A snapshot, or a path in one, cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BrowseError {
    #[error("{path} cannot be read")]
    Read {
        /// The path in the snapshot, for display.
        path: String,
        source: Arc<ReadError>,
    },
    #[error("the snapshot has no {path}{instead}")]
    NotFound {
        /// The requested path, with links resolved.
        path: String,
        /// Suggestions of existing paths, appended to the message.
        instead: String,
    },
    #[error("{path} is a {kind}, not a file")]
    NotFile { path: String, kind: &'static str },
    #[error("{path} is not a directory")]
    NotDirectory { path: String },
    /// The chunks of a file do not add up to its length.
    #[error("{path} should have {expected} bytes, but its chunks contain {actual}")]
    LengthMismatch {
        path: String,
        /// The length recorded in the file's entry.
        expected: u64,
        /// The total length of the chunks; any excess is reported as `expected + 1`.
        actual: u64,
    },
    /// The snapshot was made from one in which this directory could not be read.
    #[error("everything in {path} was lost")]
    DirectoryLost { path: String },
    #[error("{path} is nested too deeply")]
    TooDeep { path: String },
    #[error("{pattern:?} is not a valid pattern")]
    InvalidPattern {
        /// The pattern as the user wrote it.
        pattern: String,
        source: globset::Error,
    },
    /// A path that no snapshot can have.
    #[error("{path} is not a valid path in a snapshot: it contains `.`, `..` or a NUL")]
    InvalidPath { path: String },
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("the repository cannot be read")]
    Store(#[from] StoreError),
    /// The live tree cannot be read.
    #[error(transparent)]
    System(#[from] SysError),
    #[error("the output cannot be written")]
    Output(#[source] io::Error),
    #[error("interrupted")]
    Interrupted,
}

impl BrowseError {
    /// An error for a missing `path`, without hints.
    pub fn not_found(path: impl Into<String>) -> Self {
        BrowseError::NotFound { path: path.into(), instead: suggestion_text(&[], None) }
    }

    /// True if only this part of the snapshot is damaged, so that others can still be read.
    pub fn is_localized_damage(&self) -> bool {
        match self {
            BrowseError::Read { source, .. } => match &**source {
                ReadError::Fetch { source, .. } => source.affects_one_object(),
                error => error.kind() == ErrorKind::Damage,
            },
            BrowseError::LengthMismatch { .. } | BrowseError::TooDeep { .. } => true,
            _ => false,
        }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            BrowseError::Read { source, .. } => source.kind(),
            BrowseError::LengthMismatch { .. }
            | BrowseError::DirectoryLost { .. }
            | BrowseError::TooDeep { .. } => ErrorKind::Damage,
            BrowseError::NotFound { .. }
            | BrowseError::NotFile { .. }
            | BrowseError::NotDirectory { .. }
            | BrowseError::InvalidPath { .. }
            | BrowseError::InvalidPattern { .. } => ErrorKind::Usage,
            BrowseError::Snapshot(error) => error.kind(),
            BrowseError::Store(error) => error.kind(),
            BrowseError::System(error) => error.kind(),
            BrowseError::Output(_) => ErrorKind::Failed,
            BrowseError::Interrupted => ErrorKind::Interrupted,
        }
    }
}
