//! One directory of a cluster that is being recovered, with the staging directory in which its new contents are
//! prepared.
//!
//! The directory may be a mount point, so it is never renamed: its entries are. If it holds an old cluster, the staging
//! directory and the old contents go beside it, provided that is the same file system. Otherwise they go inside, under
//! names that base backups leave out.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use engine::sys::owner::AccountIds;
use engine::sys::process;
use engine::sys::stat::Stat;

use crate::error::{LoadError, cannot};
use crate::manifest::layout::EXCLUDED_PREFIX;

const STAGING_NAME: &str = "lifeboat-restore";
pub(crate) const REPLACED_PREFIX: &str = "replaced-";

#[derive(Clone, Debug)]
pub(crate) struct ClusterDirectory {
    pub dir: PathBuf,
    /// The staging directory; `dir` itself in a delta restore.
    pub staging: PathBuf,
    /// For a tablespace, which may hold clusters of other versions too: the one entry that is ours.
    pub own_entry: Option<String>,
}

/// `path` with links resolved, as far as it exists.
pub(crate) fn resolve_existing(path: &Path) -> PathBuf {
    let existing = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)));
    existing.map_or_else(|| path.to_owned(), |real| real.components().collect())
}

pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{suffix}"));
    path.with_file_name(name)
}

pub(crate) fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

pub(crate) fn entry_names(dir: &Path) -> Vec<OsString> {
    let mut names: Vec<OsString> =
        fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.file_name()).collect();
    names.sort();
    names
}

pub(crate) fn is_mount_point(dir: &Path) -> bool {
    let stat = |path: &Path| Stat::of_fd(fs::File::open(path)?);
    let stats = stat(dir).and_then(|own| Ok((own, stat(&dir.join(".."))?)));
    !dir.is_symlink() && stats.is_ok_and(|(own, above)| !own.is_same_mount(&above) || own.dev != above.dev)
}

/// Creates the private directory `path`, whose parent `owner` may not be allowed to write.
pub(crate) fn create_private_dir(path: &Path, owner: AccountIds) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)?;
    if process::is_root() { lchown(path, Some(owner.uid), Some(owner.gid)) } else { Ok(()) }
}

/// Creates the missing parents of `path`, traversable by everyone.
pub(crate) fn create_parents(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().skip(1).take_while(|ancestor| !exists(ancestor)).collect();
    missing.into_iter().rev().try_for_each(|dir| {
        fs::create_dir(dir)?;
        fs::set_permissions(dir, fs::Permissions::from_mode(0o755))
    })
}

pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(stat) if stat.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

pub(crate) fn relink(link: &Path, to: &Path) -> io::Result<()> {
    remove(link)?;
    symlink(to, link)
}

impl ClusterDirectory {
    pub(crate) fn new(dir: PathBuf, own_entry: Option<String>) -> Self {
        Self { staging: dir.clone(), dir, own_entry }
    }

    fn sibling_path(&self, name: &str) -> PathBuf {
        with_suffix(&self.dir, name)
    }

    fn child_path(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{EXCLUDED_PREFIX}.{name}"))
    }

    /// The possible paths of a staging directory, including one left by a killed attempt.
    pub(crate) fn staging_paths(&self) -> [PathBuf; 2] {
        [self.sibling_path(STAGING_NAME), self.child_path(STAGING_NAME)]
    }

    /// The entries that belong to a cluster.
    pub(crate) fn contents(&self) -> Vec<OsString> {
        let is_ours = |name: &OsString| {
            let name = name.to_string_lossy();
            let is_scratch = [STAGING_NAME, REPLACED_PREFIX]
                .iter()
                .any(|own| name.starts_with(&format!("{EXCLUDED_PREFIX}.{own}")));
            self.own_entry.as_ref().map_or(name != "lost+found" && !is_scratch, |only| *only == name)
        };
        entry_names(&self.dir).into_iter().filter(is_ours).collect()
    }

    /// Creates the directory, and makes `owner` its owner unless it contains another cluster's files.
    pub(crate) fn create(&self, owner: AccountIds) -> Result<(), LoadError> {
        let create_dir = || match self.dir.metadata() {
            Err(_) => create_parents(&self.dir).and_then(|()| create_private_dir(&self.dir, owner)),
            Ok(stat) if stat.uid() == owner.uid || !process::is_root() => Ok(()),
            Ok(_)
                if self.own_entry.is_some()
                    && entry_names(&self.dir).iter().any(|name| name != "lost+found") =>
            {
                Ok(())
            }
            Ok(_) => lchown(&self.dir, Some(owner.uid), Some(owner.gid)),
        };
        create_dir().map_err(cannot("create", &self.dir))
    }

    /// Creates an empty staging directory.
    pub(crate) fn create_staging(&mut self, owner: AccountIds) -> Result<(), LoadError> {
        let [beside, inside] = self.staging_paths();
        let fits_beside = !self.contents().is_empty() && !is_mount_point(&self.dir);
        if fits_beside && create_private_dir(&beside, owner).is_ok() {
            self.staging = beside;
            return Ok(());
        }
        create_private_dir(&inside, owner).map_err(cannot("create", &inside))?;
        self.staging = inside;
        Ok(())
    }

    pub(crate) fn is_unstaged(&self) -> bool {
        self.staging == self.dir
    }

    /// Creates the directory in which the old contents are kept.
    pub(crate) fn create_replaced_dir(&self, owner: AccountIds) -> Result<PathBuf, LoadError> {
        let first_unused = |make_path: fn(&Self, &str) -> PathBuf| {
            let mut numbered =
                (1..).map(|number: u64| make_path(self, &format!("{REPLACED_PREFIX}{number}")));
            // An attempt that was killed may have left an empty directory.
            numbered.find(|path| !exists(path) || fs::remove_dir(path).is_ok()).unwrap_or_default()
        };
        let (beside, inside) = (first_unused(Self::sibling_path), first_unused(Self::child_path));
        if !is_mount_point(&self.dir) && create_private_dir(&beside, owner).is_ok() {
            return Ok(beside);
        }
        create_private_dir(&inside, owner).map_err(cannot("create", &inside))?;
        Ok(inside)
    }

    /// Removes all staging directories. The account may fill one with links, which this does not follow.
    pub(crate) fn remove_staging(&self) -> Result<(), LoadError> {
        self.staging_paths().iter().try_for_each(|stage| remove(stage).map_err(cannot("remove", stage)))
    }
}
