//! Errors in the source of an import. Damage to only part of it is reported as a loss, not as an error.

use std::io;

use crate::base::error_kind::ErrorKind;
use crate::store::error::StoreError;

#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error("the restic repository cannot be read")]
    Store(#[from] StoreError),
    #[error("there is no restic repository at {location}{hint}")]
    NotRestic { location: String, hint: &'static str },
    #[error(
        "wrong password for the restic repository at {location}; set the correct one with RESTIC_PASSWORD, \
         RESTIC_PASSWORD_FILE or RESTIC_PASSWORD_COMMAND"
    )]
    WrongPassword { location: String },
    #[error("the restic repository at {location} is damaged: {what}; run `restic check` for details")]
    Damaged { location: String, what: String },
    #[error("the restic repository at {location} has format {version}; only formats 1 and 2 can be imported")]
    UnsupportedFormat { location: String, version: u32 },
    #[error("{name} is compressed with {program}; run `{program} -dc FILE | lifeboat import tar -`")]
    Compressed { name: String, program: &'static str },
    #[error("{name} is not a tar archive")]
    NotTar { name: String },
    #[error("{name} has no files, so nothing was imported")]
    Empty { name: String },
    #[error("cannot open {name}")]
    Open { name: String, source: io::Error },
    #[error("nothing was imported, because {name} cannot be read completely")]
    Archive { name: String, source: io::Error },
}

impl ImportError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            ImportError::Store(error) => error.kind(),
            ImportError::NotRestic { .. } => ErrorKind::NoRepository,
            ImportError::WrongPassword { .. } => ErrorKind::Key,
            ImportError::Damaged { .. } => ErrorKind::Damage,
            // Errors that do not come from the system come from a decoder.
            ImportError::Archive { source, .. } if source.raw_os_error().is_none() => ErrorKind::Damage,
            ImportError::Archive { .. }
            | ImportError::UnsupportedFormat { .. }
            | ImportError::Empty { .. } => ErrorKind::Failed,
            ImportError::Compressed { .. } | ImportError::NotTar { .. } | ImportError::Open { .. } => {
                ErrorKind::Usage
            }
        }
    }
}
