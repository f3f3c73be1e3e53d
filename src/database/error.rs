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
    pub why: String,
    pub cause: Option<FailureCause>,
}

impl LoadError {
    pub fn new(kind: ErrorKind, why: impl Into<String>) -> Self {
        Self { kind, why: why.into(), cause: None }
    }

    pub fn failed(why: impl Into<String>) -> Self {
        Self::new(ErrorKind::Failed, why)
    }

    pub fn usage(why: impl Into<String>) -> Self {
        Self::new(ErrorKind::Usage, why)
    }

    pub fn with_cause(self, cause: impl Into<Option<FailureCause>>) -> Self {
        Self { cause: cause.into(), ..self }
    }
}

/// The error of trying to `act` on `path`.
pub(crate) fn cannot(act: &'static str, path: &Path) -> impl Fn(io::Error) -> LoadError + use<> {
    let path = escape::path(path).to_string();
    move |error| LoadError::failed(format!("cannot {act} {path}: {error}"))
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
