//! Why a load or a recovery was refused or has failed.

use std::io;
use std::path::Path;

use engine::base::error_kind::{ErrorKind, chain};
use engine::browse::error::BrowseError;
use engine::repo::wal::error::WalError;
use engine::restore::error::RestoreError;
use engine::restore::source::SourceError;
use engine::sys::error::SysError;
use engine::text::escape;
use machine::action::task::FailureCause;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadError {
    pub kind: ErrorKind,
    pub message: String,
    pub cause: Option<FailureCause>,
}

impl LoadError {
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), cause: None }
    }

    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Failed, message)
    }

    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Usage, message)
    }

    pub fn with_cause(self, cause: impl Into<Option<FailureCause>>) -> Self {
        Self { cause: cause.into(), ..self }
    }
}

/// The error of trying to `verb` on `path`.
pub(crate) fn cannot(verb: &'static str, path: &Path) -> impl Fn(io::Error) -> LoadError + use<> {
    let path = escape::path(path).to_string();
    move |error| LoadError::failed(format!("cannot {verb} {path}: {error}"))
}

macro_rules! from_errors {
    ($($error:ty),*) => {$(
        impl From<$error> for LoadError {
            fn from(error: $error) -> Self {
                Self::new(error.kind(), chain(&error))
            }
        }
    )*};
}

from_errors!(BrowseError, RestoreError, SysError, WalError);

impl From<SourceError> for LoadError {
    fn from(error: SourceError) -> Self {
        Self::new(error.kind, chain(&error))
    }
}
