//! Errors of `config`, which always name the store.

use crate::base::error_kind::ErrorKind;
use crate::repo::config::FORMAT_VERSION;
use crate::repo::config::detect::ForeignTool;
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The store contains no part of a repository.
    #[error("there is no repository at {location}; check the address, or create one with `lifeboat init`")]
    NoRepository { location: String },
    #[error(
        "{location} contains a repository of {program}, which lifeboat can neither use nor share a location with; \
         nothing was changed; use {program} for it, and choose another location for lifeboat; `lifeboat man \
         migrating` shows how to import its snapshots"
    )]
    Foreign { location: String, program: ForeignTool },
    #[error("there is no repository at {location}: its file `config` is not lifeboat's; check the address")]
    Occupied { location: String },
    #[error("there is already a repository at {location}; nothing was changed")]
    Exists { location: String },
    /// There are objects of a repository, but no config.
    #[error(
        "{location} has no config, but has {object_count} objects in {prefix}: the config is lost, or `lifeboat \
         init` was interrupted; restore the config from another copy of the repository, or recreate it with an \
         exported key: lifeboat repair --identity FILE"
    )]
    Missing {
        location: String,
        /// The first folder that is not empty.
        prefix: &'static str,
        object_count: usize,
    },
    /// The config was deleted, but the bucket still has an old version.
    #[error(
        "the repository at {location} was deleted at {time}; `lifeboat recover` shows what can be recovered"
    )]
    Deleted {
        location: String,
        /// The time of deletion, by the store's clock.
        time: String,
    },
    #[error(
        "the config of {location} is damaged: {reason}; restore it from another copy of the repository, or \
         recreate it with an exported key: lifeboat repair --identity FILE"
    )]
    Damaged { location: String, reason: &'static str },
    /// The JSON is not a valid config.
    #[error(
        "the config of {location} is damaged; restore it from another copy of the repository, or recreate it \
         with an exported key: lifeboat repair --identity FILE"
    )]
    Syntax { location: String, source: serde_json::Error },
    /// The repository was created by a later release.
    #[error(
        "the repository at {location} was created by a newer version of lifeboat: its format is {format}, \
         and this version reads up to {FORMAT_VERSION}; install a newer lifeboat"
    )]
    NewerFormat { location: String, format: u32 },
    #[error(
        "this is not the repository that is pinned in {pinned_in}: its fingerprint is {found}, and \
         {expected} is pinned; somebody may have replaced its config; nothing was read or written"
    )]
    FingerprintMismatch {
        found: String,
        /// The pinned fingerprint, as displayed.
        expected: String,
        pinned_in: String,
    },
    #[error("the text pinned in {pinned_in} is not a fingerprint, which has 32 or 64 hexadecimal digits")]
    PinSyntax { pinned_in: String },
    /// The store failed before anything about the repository was known.
    #[error(transparent)]
    Store { source: Box<StoreError> },
}

impl From<StoreError> for ConfigError {
    fn from(source: StoreError) -> Self {
        ConfigError::Store { source: Box::new(source) }
    }
}

impl ConfigError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            ConfigError::NoRepository { .. }
            | ConfigError::Deleted { .. }
            | ConfigError::Foreign { .. }
            | ConfigError::Occupied { .. } => ErrorKind::NoRepository,
            ConfigError::Missing { .. } | ConfigError::Damaged { .. } | ConfigError::Syntax { .. } => {
                ErrorKind::Damage
            }
            ConfigError::Exists { .. } | ConfigError::NewerFormat { .. } => ErrorKind::Failed,
            ConfigError::FingerprintMismatch { .. } => ErrorKind::Key,
            ConfigError::PinSyntax { .. } => ErrorKind::Usage,
            ConfigError::Store { source } => source.kind(),
        }
    }
}
