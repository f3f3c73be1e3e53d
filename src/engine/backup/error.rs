//! Errors that end a backup. Problems with a single file are warnings, and appear in the report.

use std::path::PathBuf;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::PackName;
use crate::chunker::ChunkerError;
use crate::compress::CompressError;
use crate::crypto::error::CryptoError;
use crate::index::error::IndexError;
use crate::repo::open::OpenError;
use crate::repo::snapshot::SnapshotError;
use crate::repo::snapshot::chain::ChainError;
use crate::repo::snapshot::session::SessionError;
use crate::repo::tree::TreeError;
use crate::store::error::StoreError;
use crate::sys::error::SysError;
use crate::sys::lock::FileLockError;

/// An error that ends the backup. Data that was already committed is not affected.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{}; no snapshot was made, but the next backup reuses the data already stored", chain(source))]
    Pack { pack: PackName, source: StoreError },
    #[error(transparent)]
    Session(#[from] SessionError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error("a block cannot be compressed")]
    Compress(#[source] CompressError),
    #[error("a pack cannot be encrypted")]
    Crypto(#[source] CryptoError),
    #[error(transparent)]
    Chunker(#[from] ChunkerError),
    #[error("the directory {path} cannot be stored")]
    Tree { path: String, source: TreeError },
    /// A source does not exist or cannot be read.
    #[error("the source {path} cannot be read; no snapshot was made")]
    Source { path: String, source: SysError },
    /// A source cannot be used as given.
    #[error("{0}")]
    Usage(String),
    /// The program being backed up failed. Holds its name, how it failed, and its last messages.
    #[error("{0}; no snapshot was made, because an incomplete dump is worse than none")]
    Command(String),
    #[error("{message}; no snapshot was made; to back up without it, set `required = false`")]
    Attachment {
        /// Which attachment failed, and why.
        message: String,
    },
    /// Freezing or thawing the sources failed.
    #[error("{message}; no snapshot was made")]
    Quiesce { message: String },
    /// The stream is empty.
    #[error("{name} would be empty; no snapshot was made")]
    EmptyStream { name: String },
    #[error("{name} cannot be read completely; no snapshot was made")]
    Stream { name: String, source: std::io::Error },
    /// A local state file cannot be written.
    #[error("{path:?} cannot be used")]
    LocalState { path: PathBuf, source: std::io::Error },
    /// Another run of the job is active.
    #[error(transparent)]
    Lock(#[from] FileLockError),
    #[error("interrupted; no snapshot was made, but the next backup reuses the data already stored")]
    Interrupted,
    /// A worker thread panicked.
    #[error("a worker thread exited unexpectedly; no snapshot was made")]
    WorkerPanicked,
}

impl From<ChainError> for BackupError {
    fn from(error: ChainError) -> Self {
        match error {
            ChainError::Store(error) => BackupError::Session(SessionError::Store(error)),
            ChainError::Local(error) => BackupError::LocalState {
                path: PathBuf::from("the state directory"),
                source: std::io::Error::other(error.to_string()),
            },
        }
    }
}

impl BackupError {
    /// Whether a garbage collection has invalidated the backup, which must then start over.
    pub(crate) fn is_invalidated_by_gc(&self) -> bool {
        matches!(self, BackupError::Session(SessionError::InvalidatedByPrune))
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            BackupError::Pack { source, .. } => source.kind(),
            BackupError::Session(error) => error.kind(),
            BackupError::Open(error) => error.kind(),
            BackupError::Snapshot(error) => error.kind(),
            BackupError::Lock(error) => error.kind(),
            BackupError::Usage(_) => ErrorKind::Usage,
            BackupError::Interrupted => ErrorKind::Interrupted,
            _ => ErrorKind::Failed,
        }
    }
}
