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

use engine::sys::owner::Owner;
use engine::sys::process;
use engine::sys::stat::Stat;

use crate::error::{LoadError, cannot};
use crate::manifest::layout::UNSAVED;

const STAGE: &str = "lifeboat-restore";
pub const ASIDE: &str = "replaced-";

#[derive(Clone, Debug)]
pub struct Place {
    pub dir: PathBuf,
    /// `dir` itself for a delta.
    pub stage: PathBuf,
    /// For a tablespace, which may hold clusters of other versions too: the one entry that is ours.
    pub only: Option<String>,
}

/// `path` with links resolved, as far as it exists.
pub fn real(path: &Path) -> PathBuf {
    let existing = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)));
    existing.map_or_else(|| path.to_owned(), |real| real.components().collect())
}

pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{suffix}"));
    path.with_file_name(name)
}

pub fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

pub fn names(dir: &Path) -> Vec<OsString> {
    let mut names: Vec<OsString> =
        fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.file_name()).collect();
    names.sort();
    names
}

pub fn is_mount_point(dir: &Path) -> bool {
    let stat = |path: &Path| Stat::of_fd(fs::File::open(path)?);
    let both = stat(dir).and_then(|own| Ok((own, stat(&dir.join(".."))?)));
    !dir.is_symlink() && both.is_ok_and(|(own, above)| !own.is_same_mount(&above) || own.dev != above.dev)
}

/// Makes the private directory `path`, whose parent `owner` may not be allowed to write.
pub fn make_private(path: &Path, owner: Owner) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)?;
    if process::is_root() { lchown(path, Some(owner.uid), Some(owner.gid)) } else { Ok(()) }
}

/// Makes the missing directories above `path`, so that anybody can pass through them.
pub fn make_way(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().skip(1).take_while(|above| !exists(above)).collect();
    missing.into_iter().rev().try_for_each(|dir| {
        fs::create_dir(dir)?;
        fs::set_permissions(dir, fs::Permissions::from_mode(0o755))
    })
}

pub fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(stat) if stat.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

pub fn relink(link: &Path, to: &Path) -> io::Result<()> {
    remove(link)?;
    symlink(to, link)
}

impl Place {
    pub fn new(dir: PathBuf, only: Option<String>) -> Self {
        Self { stage: dir.clone(), dir, only }
    }

    fn beside(&self, name: &str) -> PathBuf {
        with_suffix(&self.dir, name)
    }

    fn inside(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{UNSAVED}.{name}"))
    }

    /// The possible paths of a staging directory, including one left by a killed attempt.
    pub fn stages(&self) -> [PathBuf; 2] {
        [self.beside(STAGE), self.inside(STAGE)]
    }

    /// The entries that belong to a cluster.
    pub fn contents(&self) -> Vec<OsString> {
        let is_ours = |name: &OsString| {
            let name = name.to_string_lossy();
            let is_scratch = [STAGE, ASIDE].iter().any(|own| name.starts_with(&format!("{UNSAVED}.{own}")));
            self.only.as_ref().map_or(name != "lost+found" && !is_scratch, |only| *only == name)
        };
        names(&self.dir).into_iter().filter(is_ours).collect()
    }

    /// Makes the directory, and gives it to `owner` unless another cluster has something there.
    pub fn make(&self, owner: Owner) -> Result<(), LoadError> {
        let make = || match self.dir.metadata() {
            Err(_) => make_way(&self.dir).and_then(|()| make_private(&self.dir, owner)),
            Ok(stat) if stat.uid() == owner.uid || !process::is_root() => Ok(()),
            Ok(_) if self.only.is_some() && names(&self.dir).iter().any(|name| name != "lost+found") => {
                Ok(())
            }
            Ok(_) => lchown(&self.dir, Some(owner.uid), Some(owner.gid)),
        };
        make().map_err(cannot("create", &self.dir))
    }

    /// Creates an empty staging directory.
    pub fn make_stage(&mut self, owner: Owner) -> Result<(), LoadError> {
        let [beside, inside] = self.stages();
        let fits_beside = !self.contents().is_empty() && !is_mount_point(&self.dir);
        if fits_beside && make_private(&beside, owner).is_ok() {
            self.stage = beside;
            return Ok(());
        }
        make_private(&inside, owner).map_err(cannot("create", &inside))?;
        self.stage = inside;
        Ok(())
    }

    pub fn is_direct(&self) -> bool {
        self.stage == self.dir
    }

    /// Makes the directory in which the old contents are kept.
    pub fn make_aside(&self, owner: Owner) -> Result<PathBuf, LoadError> {
        let first = |place: fn(&Self, &str) -> PathBuf| {
            let mut numbered = (1..).map(|number: u64| place(self, &format!("{ASIDE}{number}")));
            // An attempt that was killed may have left an empty one.
            numbered.find(|path| !exists(path) || fs::remove_dir(path).is_ok()).unwrap_or_default()
        };
        let (beside, inside) = (first(Self::beside), first(Self::inside));
        if !is_mount_point(&self.dir) && make_private(&beside, owner).is_ok() {
            return Ok(beside);
        }
        make_private(&inside, owner).map_err(cannot("create", &inside))?;
        Ok(inside)
    }

    /// Removes all staging directories. The account may fill one with links, which this does not follow.
    pub fn clear(&self) -> Result<(), LoadError> {
        self.stages().iter().try_for_each(|stage| remove(stage).map_err(cannot("remove", stage)))
    }
}
