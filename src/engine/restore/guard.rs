//! The safety settings that every restore needs before planning, and the checks that refuse a restore entirely.
//!
//! None of these types has a default, so a caller of `plan` cannot omit a guard. The checks here refuse likely
//! mistakes. A restore that passes them still cannot harm protected files, because the planner skips each protected
//! entry.

pub mod audience;
pub(super) mod inodes;
pub(super) mod originals;
pub(super) mod skip;
pub mod trust;
pub mod unsaved;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use crate::filter::JobExcludes;
use crate::restore::guard::trust::AuthorTrust;
use crate::restore::options::RestoreOptions;
use crate::restore::source::SnapshotToRestore;
use crate::sys::file::absolute;
use crate::sys::mounts::MountTable;
use crate::sys::open_files::identity;
use crate::text::escape;

#[derive(Clone, Copy)]
pub struct RestoreGuards<'a> {
    pub protected: &'a ProtectedPaths,
    pub trust: AuthorTrust<'a>,
    /// The exclude patterns that a person wrote. One that matches nothing may be mistyped, and then does not
    /// protect its files from deletion.
    pub user_excludes: &'a [String],
}

/// The local files that backups and recoveries depend on. They are recognised by device and inode, so links and bind
/// mounts do not matter, even bind mounts of a subdirectory. No restore deletes any of them.
#[derive(Clone, Debug)]
pub struct ProtectedPaths {
    /// The directories of the repository in use and of its replicas. Nothing is written there.
    pub stores: Vec<PathBuf>,
    /// The directories of other repositories. Nothing is written there.
    pub other_stores: Vec<PathBuf>,
    /// The state and cache directories. Only a restore that names them writes there.
    pub local_dirs: Vec<PathBuf>,
    /// The key files in use. They are not replaced: an older key may open nothing.
    pub key_files: Vec<PathBuf>,
    /// The configuration and other key files, which a snapshot's version may replace.
    pub config_files: Vec<PathBuf>,
    /// What each job excludes today, by its name. No later snapshot has those files, so a restore of the job keeps them.
    pub job_excludes: BTreeMap<String, JobExcludes>,
}

/// For tests whose targets hold nothing of Lifeboat's.
#[cfg(test)]
pub(crate) static UNPROTECTED: ProtectedPaths = ProtectedPaths {
    stores: Vec::new(),
    other_stores: Vec::new(),
    local_dirs: Vec::new(),
    key_files: Vec::new(),
    config_files: Vec::new(),
    job_excludes: BTreeMap::new(),
};

/// Why nothing is written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreRefusal {
    #[error("{} is inside the repository itself", escape::path(.0))]
    InRepository(PathBuf),
    #[error("the repository is inside {}, and --delete could delete it with all backups", escape::path(.0))]
    ContainsRepository(PathBuf),
    #[error("{} is Lifeboat's state or cache directory, and --delete would empty it", escape::path(.0))]
    OwnDirectory(PathBuf),
    #[error("{} is the key that opens the repository", escape::path(.0))]
    Key(PathBuf),
    #[error(
        "{} is inside {}, and --delete would remove everything else in it",
        escape::path(original_path),
        escape::path(target)
    )]
    DeletesSiblings { original_path: PathBuf, target: PathBuf },
    #[error("{}; nothing was changed", describe_unmatched_excludes(.0))]
    UnmatchedExcludes(Vec<String>),
    #[error("--delete might remove files that the job excludes: {0}; nothing was changed")]
    UnknownExcludes(String),
}

impl RestoreRefusal {
    /// What to do instead.
    pub fn remedy(&self) -> String {
        match self {
            RestoreRefusal::InRepository(_) | RestoreRefusal::Key(_) => "restore to another location".into(),
            RestoreRefusal::ContainsRepository(_) | RestoreRefusal::OwnDirectory(_) => {
                "restore into another directory, or omit --delete (in a plan or runbook, `delete`)".into()
            }
            RestoreRefusal::DeletesSiblings { original_path: place, .. } => {
                format!("use --target {} (in a plan, `to`), or omit --delete", escape::path(place))
            }
            RestoreRefusal::UnmatchedExcludes(_) => {
                "correct or remove the pattern: a name matches at any depth, /PATH only from the top".into()
            }
            RestoreRefusal::UnknownExcludes(_) => {
                "restore or correct the job's exclude file first, or omit --delete (in a plan or runbook, `delete`)".into()
            }
        }
    }
}

/// Says that `patterns` match nothing.
pub fn describe_unmatched_excludes(patterns: &[String]) -> String {
    let shown: Vec<_> = patterns.iter().map(|pattern| escape::text(pattern)).collect();
    format!("nothing in the snapshot or at the target matches --exclude {}", shown.join(" or "))
}

impl ProtectedPaths {
    /// Refuses a restore whose destination is a mistake. `plan` calls this; a caller that changes anything
    /// before it plans calls it earlier too.
    pub fn check_restore(
        &self,
        origin: &SnapshotToRestore,
        options: &RestoreOptions,
    ) -> Result<(), RestoreRefusal> {
        check_siblings(options)?;
        for destination in destinations(origin, options) {
            self.check_path(&destination)?;
            if !options.delete {
                continue;
            }
            if self.stores.iter().any(|store| store.exists() && is_inside(store, &destination)) {
                return Err(RestoreRefusal::ContainsRepository(destination));
            }
            if with_bind_mounts(&self.local_dirs).iter().any(|own| is_same_file(own, &destination)) {
                return Err(RestoreRefusal::OwnDirectory(destination));
            }
        }
        Ok(())
    }

    /// Refuses to write at or below `path`, which need not exist, if it is in a repository.
    pub fn check_path(&self, path: &Path) -> Result<(), RestoreRefusal> {
        if self.all_stores().iter().any(|store| is_inside(path, store)) {
            return Err(RestoreRefusal::InRepository(absolute(path)));
        }
        Ok(())
    }

    /// The repository, if any, that would move or vanish with the contents of `path`.
    pub fn store_inside(&self, path: &Path) -> Option<PathBuf> {
        self.all_stores().into_iter().find(|store| store.exists() && is_inside(store, path))
    }

    /// The directories of all repositories, and the parts of them that are mounted elsewhere.
    pub(super) fn all_stores(&self) -> Vec<PathBuf> {
        with_bind_mounts(&[&self.stores[..], &self.other_stores[..]].concat())
    }

    /// Refuses to write the single file `path` if it is in a repository, or is a key in use.
    pub fn check_file(&self, path: &Path) -> Result<(), RestoreRefusal> {
        if self.key_files.iter().any(|key| is_same_file(key, path)) {
            return Err(RestoreRefusal::Key(absolute(path)));
        }
        self.check_path(path)
    }

    /// The directories that a running restore reads and writes for itself.
    pub fn dirs_in_use(&self) -> Vec<PathBuf> {
        self.stores.iter().chain(&self.local_dirs).cloned().collect()
    }

    /// Everything that a restore leaves as it is, both as it was named and with links resolved.
    pub fn untouched_paths(&self) -> Vec<PathBuf> {
        let existing = self.other_stores.iter().chain(&self.key_files).filter(|path| path.exists());
        let mut paths: Vec<PathBuf> = self.dirs_in_use().into_iter().chain(existing.cloned()).collect();
        let canonical = paths.iter().filter_map(|path| fs::canonicalize(path).ok());
        let canonical: Vec<PathBuf> = canonical.filter(|path| !paths.contains(path)).collect();
        paths.extend(canonical);
        with_bind_mounts(&paths)
    }
}

/// `directories`, followed by the mount points of their bind-mounted subdirectories.
pub(super) fn with_bind_mounts(directories: &[PathBuf]) -> Vec<PathBuf> {
    // Without /proc, only whole directories are recognised.
    let mounts = MountTable::read().unwrap_or_default();
    let aliases = directories.iter().flat_map(|directory| mounts.outside_aliases(directory));
    directories.iter().cloned().chain(aliases).collect()
}

/// The directories or files at the target that the restore is asked to write.
fn destinations(origin: &SnapshotToRestore, options: &RestoreOptions) -> Vec<PathBuf> {
    let (target, selection) = (absolute(&options.target), &options.selection);
    let under_target = |path: &[u8]| {
        let path = Path::new(OsStr::from_bytes(path));
        target.join(path.strip_prefix("/").unwrap_or(path))
    };
    if !selection.paths.is_empty() {
        selection.paths.iter().map(|path| under_target(path)).collect()
    } else if selection.subpath.is_none() && target == Path::new("/") {
        origin.sources.iter().map(|source| under_target(source.as_bytes())).collect()
    } else {
        vec![target]
    }
}

/// Refuses to delete in a target above the restored path's own place, which would delete everything else in
/// the target. Usually the user forgot to append the directory's name to the target.
fn check_siblings(options: &RestoreOptions) -> Result<(), RestoreRefusal> {
    let Some(path) = options.selection.subpath.as_deref().filter(|_| options.delete) else { return Ok(()) };
    let original_path = Path::new("/").join(OsStr::from_bytes(path));
    if original_path.parent().is_some_and(|above| is_inside(above, &options.target)) {
        return Err(RestoreRefusal::DeletesSiblings { original_path, target: options.target.clone() });
    }
    Ok(())
}

/// True if `path` is `directory` or lies below it, or will once it has been created.
fn is_inside(path: &Path, directory: &Path) -> bool {
    let mut resolved = PathBuf::new();
    for name in absolute(path).components() {
        if name == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(name);
            resolved = fs::canonicalize(&resolved).unwrap_or(resolved);
        }
    }
    resolved.ancestors().any(|above| is_same_file(above, directory))
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    identity(one).is_some_and(|one| identity(other) == Some(one))
}
