//! Errors that abort a restore. Problems with individual files go in the `summary` instead.

use std::path::PathBuf;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::filter::FilterError;
use crate::repo::tree::lookup::MissingPath;
use crate::restore::cold::ColdCounts;
use crate::restore::guard::RestoreRefusal;
use crate::restore::source::SourceError;
use crate::sys::error::{SysError, show_path};
use crate::sys::exact_path::bytes_of;
use crate::text::format::pluralize;

/// A database that a program is using.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseInUse {
    /// The database's path below the target, starting with `/`; empty if the target is inside the database.
    pub relative_path: PathBuf,
    /// The paths that must be left alone: `relative_path` and its companion files.
    pub paths: Vec<PathBuf>,
    /// A human-readable description of the program, its process and the database.
    pub description: String,
    /// The action that the user must take before the file can be restored.
    pub hint: String,
}

/// What a restore would undo at its target although no snapshot has it, by full paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.summary())]
pub struct UnsavedFiles {
    /// The files whose contents no snapshot is known to have.
    pub overwritten: Vec<PathBuf>,
    /// The entries that were closed to other accounts after the backup.
    pub reopened: Vec<PathBuf>,
}

impl UnsavedFiles {
    pub fn count(&self) -> u64 {
        (self.overwritten.len() + self.reopened.len()) as u64
    }

    /// A line for each entry.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let show = |path: &PathBuf| show_path(bytes_of(path));
        let reopened = self.reopened.iter().map(move |path| format!("{} (permissions)", show(path)));
        self.overwritten.iter().map(show).chain(reopened)
    }

    fn summary(&self) -> String {
        let clause = |paths: &[PathBuf], [one, many]: [&str; 2], rest: &str| {
            (!paths.is_empty()).then(|| format!("{} {rest}", pluralize(paths.len() as u64, one, many)))
        };
        let clauses = [
            clause(&self.overwritten, ["file has", "files have"], "contents that no snapshot has"),
            clause(&self.reopened, ["entry", "entries"], "would be opened to other accounts again"),
        ];
        Vec::from_iter(clauses.into_iter().flatten()).join(", and ")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("the snapshot cannot be restored")]
    Source(#[from] SourceError),
    #[error(transparent)]
    Refused(#[from] RestoreRefusal),
    #[error(transparent)]
    Unsaved(#[from] UnsavedFiles),
    #[error("the target cannot be used")]
    Target(#[source] SysError),
    #[error("cannot write the restore journal")]
    Journal(#[source] SysError),
    #[error(
        "there is no space left at the target; free some space and run the same command again to \
         continue"
    )]
    TargetFull(#[source] SysError),
    /// The snapshot does not have a requested path.
    #[error(transparent)]
    Missing(#[from] MissingPath),
    #[error("nothing was restored: {}", no_match_message(patterns, excludes))]
    NothingSelected {
        /// The patterns that matched nothing.
        patterns: Vec<String>,
        /// The exclude patterns that matched something.
        excludes: Vec<String>,
    },
    #[error(transparent)]
    Pattern(#[from] FilterError),
    #[error("this machine has no {kind} {name:?}; create the {kind}, or pass a numeric id to --map-{kind}")]
    UnknownOwner { kind: &'static str, name: String },
    /// The snapshot has more entries or chunks than one restore can handle.
    #[error("the snapshot has more than {limit} {kind}; restore it in parts")]
    TooLarge {
        /// The kind of item that exceeds the limit.
        kind: &'static str,
        limit: u64,
    },
    /// The plan was made with other options or for another target.
    #[error("the plan was created with different options")]
    PlanMismatch,
    #[error(
        "{} of the required packs ({} bytes) are in cold storage and must be warmed up first; \
         nothing was written",
        counts.packs, counts.bytes
    )]
    Cold { counts: ColdCounts },
    #[error(
        "{}; then retry, or load a dump into a running server with `lifeboat database restore`; \
         nothing was written",
        databases.iter().map(|one| format!("{}: {}", one.description, one.hint)).collect::<Vec<_>>().join(", ")
    )]
    InUse {
        /// Databases whose files would be replaced or deleted.
        databases: Vec<DatabaseInUse>,
    },
    #[error(
        "snapshot {} was forgotten and pruned during the restore, and {} not restored",
        snapshot.short(), pluralize(*entry_count, "entry is", "entries are")
    )]
    Pruned { snapshot: SnapshotId, entry_count: u64 },
    /// The user or the system interrupted the restore.
    #[error("interrupted; run the same command again to continue")]
    Interrupted,
}

impl RestoreError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            RestoreError::Source(error) => error.kind,
            RestoreError::Target(error) => error.kind(),
            RestoreError::Missing(_)
            | RestoreError::Refused(_)
            | RestoreError::NothingSelected { .. }
            | RestoreError::Pattern(_)
            | RestoreError::UnknownOwner { .. } => ErrorKind::Usage,
            RestoreError::Cold { .. } | RestoreError::Unsaved(_) => ErrorKind::Waiting,
            RestoreError::Interrupted => ErrorKind::Interrupted,
            _ => ErrorKind::Failed,
        }
    }
}

fn no_match_message(patterns: &[String], excludes: &[String]) -> String {
    let (patterns, excludes) = (patterns.join(" or "), excludes.join(" or "));
    match (patterns.is_empty(), excludes.is_empty()) {
        (true, true) => "the snapshot is empty at that path".to_owned(),
        (true, false) => format!("everything is excluded by {excludes}"),
        (false, true) => format!("nothing in the snapshot matches {patterns}"),
        (false, false) => {
            format!("nothing in the snapshot matches {patterns}, except for entries excluded by {excludes}")
        }
    }
}
