//! Human-readable reasons for exclusions, and errors in the rules.

use std::fmt;

use crate::base::error_kind::ErrorKind;
use crate::filter::pattern::FilterRule;
use crate::sys::error::show_path;

/// The file that tags a cache directory.
pub(super) const CACHE_TAG: &[u8] = b"CACHEDIR.TAG";

/// Why an entry, or a directory's contents, are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExcludeReason {
    /// A pattern matched, and no later pattern re-included the entry.
    Pattern {
        /// As the user wrote it.
        pattern: String,
        /// `exclude`, `iexclude`, or `FILE:LINE`.
        origin: String,
    },
    /// The directory is tagged as a cache (<https://bford.info/cachedir/>).
    CacheDir,
    /// The directory contains an entry with this name.
    MarkerFile(String),
    /// The file is longer than this many bytes.
    LargerThan(u64),
    /// The file has the flag that `chattr +d` sets.
    NoDump,
    Xattr(String),
    /// The entry is on a different file system from the source.
    OtherFileSystem,
    /// The entry is the repository, or lifeboat's own local data.
    OwnData,
    /// The entry is on a file system such as /proc.
    PseudoFileSystem,
    /// The kernel swaps to the file.
    Swap,
}

impl ExcludeReason {
    /// The only entry to keep from a directory whose contents are skipped for this reason.
    pub(crate) fn tag(&self) -> Option<&[u8]> {
        match self {
            ExcludeReason::CacheDir => Some(CACHE_TAG),
            ExcludeReason::MarkerFile(name) => Some(name.as_bytes()),
            _ => None,
        }
    }
}

impl ExcludeReason {
    pub(super) fn of_rule(rule: &FilterRule) -> Self {
        ExcludeReason::Pattern { pattern: rule.text.to_string(), origin: rule.origin.to_string() }
    }

    /// True if the reason applies to everything in the same directory, as with the pattern `dir/*`.
    pub(crate) fn covers_siblings(&self) -> bool {
        matches!(self, ExcludeReason::Pattern { pattern, .. } if pattern.ends_with("/*") || pattern.ends_with("/**"))
    }
}

impl fmt::Display for ExcludeReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExcludeReason::Pattern { pattern, origin } => {
                write!(f, "matches {} ({origin})", show_path(pattern.as_bytes()))
            }
            ExcludeReason::CacheDir => f.write_str("a cache directory (CACHEDIR.TAG)"),
            ExcludeReason::MarkerFile(name) => write!(f, "contains {}", show_path(name.as_bytes())),
            ExcludeReason::LargerThan(bytes) => write!(f, "larger than {bytes} bytes"),
            ExcludeReason::NoDump => f.write_str("flagged nodump"),
            ExcludeReason::Xattr(name) => write!(f, "has the attribute {}", show_path(name.as_bytes())),
            ExcludeReason::OtherFileSystem => f.write_str("on another file system"),
            ExcludeReason::PseudoFileSystem => f.write_str("a kernel pseudo file system"),
            ExcludeReason::Swap => f.write_str("an active swap file"),
            ExcludeReason::OwnData => {
                f.write_str("lifeboat's own data: the repository, a mount of it, its cache or its state")
            }
        }
    }
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum FilterError {
    #[error("the pattern `{}` ({origin}) is invalid: {problem}", show_path(.pattern.as_bytes()))]
    Pattern {
        /// As the user wrote it.
        pattern: String,
        /// `exclude`, `iexclude`, or `FILE:LINE`.
        origin: String,
        problem: String,
    },
    /// Each pattern is valid, but the set is too large to compile.
    #[error("there are too many exclude patterns, or they are too long: {problem}")]
    TooMany {
        /// The matcher's message.
        problem: String,
    },
    /// The value of `exclude-if-present` is not a valid file name.
    #[error("exclude-if-present `{}`: {problem}; specify NAME or NAME:HEADER", show_path(.marker.as_bytes()))]
    Marker {
        /// As the user wrote it.
        marker: String,
        problem: String,
    },
    /// Not the name of an extended attribute.
    #[error("`{}` is not a valid extended attribute name, such as user.NAME", show_path(.name.as_bytes()))]
    Xattr {
        /// As the user wrote it.
        name: String,
    },
}

impl FilterError {
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Usage
    }
}
