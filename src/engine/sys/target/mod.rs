//! Writing strictly beneath a restore's target, even if names in a repository point elsewhere.
//!
//! Every operation takes ONE name in ONE open directory. `.`, `..` and names containing `/` are refused, and
//! no link is ever followed, so neither a malicious repository nor a symlink race can redirect a write. Paths
//! beyond `PATH_MAX` work because no path is ever joined.

mod access;
pub(crate) mod attributes;
pub(crate) mod content;
mod remove;
pub(crate) mod rename;
mod replace;
pub mod shared;

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rustix::fs::{Access, AtFlags, CWD, FileType, Mode, OFlags};
use rustix::io::Errno;

use crate::sys::capabilities;
use crate::sys::dir::DirHandle;
use crate::sys::error::{SysError, SysResult};
use crate::sys::meta::xattrs::fd_path;
use crate::sys::open;
use crate::sys::path::{SharedPath, check_name};
use crate::sys::stat::{FileKind, Stat};
use crate::sys::symlinks;
pub(crate) use crate::sys::target::access::UnlockedEntry;

/// The directory beneath which a restore writes.
#[derive(Clone, Debug)]
pub struct TargetRoot(TargetDir);

/// An open directory at or beneath the target. Cloning shares the handle.
#[derive(Clone, Debug)]
pub struct TargetDir(DirHandle);

/// The kind of a special file, with its device numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SpecialFile {
    Fifo,
    Socket,
    /// A character device, by major and minor number.
    CharDev(u32, u32),
    /// A block device, by major and minor number.
    BlockDev(u32, u32),
}

impl TargetRoot {
    /// Opens the existing directory `path`. The user chose the path, so links in it are followed.
    pub fn open(path: &Path) -> SysResult<Self> {
        Ok(Self(TargetDir(DirHandle::open_root(path)?)))
    }

    /// Creates the directory `path` with its missing parents, and opens it.
    pub fn create(path: &Path) -> SysResult<Self> {
        let bytes = path.as_os_str().as_bytes();
        let fd = create_long(bytes).map_err(|error| SysError::new("create the directory", bytes, error))?;
        Ok(Self(TargetDir(DirHandle::from_fd(fd, SharedPath::root(bytes)))))
    }

    /// The target itself as a directory to write in.
    pub fn root(&self) -> &TargetDir {
        &self.0
    }

    /// The directory at the path `names` beneath the target; links are not followed.
    pub fn dir(&self, names: &[&[u8]]) -> SysResult<TargetDir> {
        Ok(TargetDir(self.0.0.open_below(names)?))
    }

    /// The directory at the path `names` beneath the target, following links according to [`symlinks::follow`]:
    /// only for parents of the requested entries.
    pub(crate) fn ancestor_dir(&self, names: &[&[u8]]) -> SysResult<TargetDir> {
        Ok(TargetDir(symlinks::follow(&self.0.0, names)?))
    }

    /// The directory at the path `names` beneath the target; missing ones are created (mode 0700).
    pub fn make_dirs(&self, names: &[&[u8]]) -> SysResult<TargetDir> {
        let error = match self.dir(names) {
            Err(error) if error.is_not_found() => error,
            result => return result,
        };
        let mut reached = self.0.clone();
        for name in names {
            reached = reached.ensure_dir(name)?.0;
        }
        if names.is_empty() { Err(error) } else { Ok(reached) }
    }
}

impl TargetDir {
    pub(crate) fn handle(&self) -> &DirHandle {
        &self.0
    }

    fn dir_path(&self) -> &SharedPath {
        self.0.dir_path()
    }

    /// Metadata of `name`, or `None` if there is no such entry.
    pub(crate) fn stat_if_exists(&self, name: &[u8]) -> SysResult<Option<Stat>> {
        match self.0.stat_child(name) {
            Ok(stat) => Ok(Some(stat)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Opens the directory `name`; a link is refused.
    pub(crate) fn open_dir(&self, name: &[u8]) -> SysResult<TargetDir> {
        Ok(Self(self.0.open_child(name)?))
    }

    /// Opens the directory at the path `names` below this one, without following links.
    pub(crate) fn open_below(&self, names: &[&[u8]]) -> SysResult<TargetDir> {
        Ok(Self(self.0.open_below(names)?))
    }

    /// Creates the directory `name`, accessible only to us until its metadata is set, and opens it.
    fn make_dir(&self, name: &[u8]) -> SysResult<TargetDir> {
        self.with_name("create the directory", name, |dir| {
            Ok(rustix::fs::mkdirat(dir, name, Mode::from_raw_mode(0o700))?)
        })?;
        self.open_dir(name)
    }

    /// Opens the directory `name`, or creates it if it is missing; returns whether it was created.
    pub(crate) fn ensure_dir(&self, name: &[u8]) -> SysResult<(TargetDir, bool)> {
        match self.make_dir(name) {
            Ok(dir) => Ok((dir, true)),
            Err(error) if error.io_kind() == io::ErrorKind::AlreadyExists => {
                Ok((self.open_dir(name)?, false))
            }
            Err(error) => Err(error),
        }
    }

    /// Creates the regular file `name`, which must not exist, accessible only to us until its metadata is
    /// set; it is open for reading and writing.
    pub(crate) fn create_file(&self, name: &[u8]) -> SysResult<File> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        self.with_name("create", name, |dir| {
            Ok(rustix::fs::openat(dir, name, flags, Mode::from_raw_mode(0o600))?.into())
        })
    }

    /// Creates a private unnamed file (`O_TMPFILE`), which is deleted with its last handle unless it is linked. `None`
    /// if the file system is not known to support such files fully.
    pub(crate) fn create_unnamed(&self) -> Option<File> {
        let flags = OFlags::RDWR | OFlags::TMPFILE | OFlags::CLOEXEC;
        let create = || rustix::fs::openat(self, c".", flags, Mode::from_raw_mode(0o600)).ok();
        self.0.capabilities().supports_tmpfile().then(create)?.map(File::from)
    }

    /// Gives a file from [`Self::create_unnamed`] the name `name`, which must not exist.
    pub(crate) fn link_unnamed(&self, file: &File, name: &[u8]) -> SysResult<()> {
        self.with_name("create", name, |dir| {
            Ok(rustix::fs::linkat(CWD, fd_path(file), dir, name, AtFlags::SYMLINK_FOLLOW)?)
        })
    }

    /// Opens `name` for an in-place update and returns its metadata too. Refuses anything but a regular file.
    /// The caller should check `nlink`, because the file may have hard links outside the target.
    pub(crate) fn open_existing_for_update(&self, name: &[u8]) -> SysResult<(File, Stat)> {
        let flags = OFlags::RDWR | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC | OFlags::NOCTTY;
        self.with_name("open for update", name, |dir| {
            // Check the type first, because merely opening a device can have side effects.
            let is_file = |stat: &Stat| match stat.kind {
                FileKind::File => Ok(()),
                _ => Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file")),
            };
            is_file(&Stat::of_child(dir, name)?)?;
            let file = File::from(rustix::fs::openat(dir, name, flags, Mode::empty())?);
            let stat = Stat::of_fd(&file)?;
            is_file(&stat)?;
            Ok((file, stat))
        })
    }

    /// Creates the symbolic link `name`; its target is not checked.
    pub(crate) fn make_symlink(&self, name: &[u8], points_to: &[u8]) -> SysResult<()> {
        self.with_name("create the link", name, |dir| Ok(rustix::fs::symlinkat(points_to, dir, name)?))
    }

    /// Creates the hard link `name` to `from_name` in `from_dir`, which is also beneath the target; for a
    /// symbolic link, to the link itself.
    pub(crate) fn make_link(&self, name: &[u8], from_dir: &TargetDir, from_name: &[u8]) -> SysResult<()> {
        self.with_name("create the hard link", name, |dir| {
            check_name(from_name)?;
            Ok(rustix::fs::linkat(from_dir, from_name, dir, name, AtFlags::empty())?)
        })
    }

    /// Creates a pipe, socket or device, accessible only to us until its metadata is set.
    pub(crate) fn make_special(&self, name: &[u8], special: SpecialFile) -> SysResult<()> {
        let (file_type, device) = match special {
            SpecialFile::Fifo => (FileType::Fifo, 0),
            SpecialFile::Socket => (FileType::Socket, 0),
            SpecialFile::CharDev(major, minor) => {
                (FileType::CharacterDevice, rustix::fs::makedev(major, minor))
            }
            SpecialFile::BlockDev(major, minor) => (FileType::BlockDevice, rustix::fs::makedev(major, minor)),
        };
        self.with_name("create the special file", name, |dir| {
            Ok(rustix::fs::mknodat(dir, name, file_type, Mode::from_raw_mode(0o600), device)?)
        })
    }

    /// False if no device nodes can be created here: containers and user namespaces forbid it even to root.
    pub fn supports_devices(&self) -> bool {
        const NULL: SpecialFile = SpecialFile::CharDev(1, 3);
        let name = format!(".lifeboat-device-{}", std::process::id());
        let made = self.make_special(name.as_bytes(), NULL);
        // If removal fails, only a harmless null device is left behind.
        let _ = self.unlink(name.as_bytes());
        made.is_ok()
    }

    /// Removes the file, link or special file `name`. A missing entry is not an error.
    pub(crate) fn unlink(&self, name: &[u8]) -> SysResult<()> {
        self.unlink_with_flags(name, AtFlags::empty())
    }

    /// Removes the empty directory `name`. A missing entry is not an error.
    pub(crate) fn remove_dir(&self, name: &[u8]) -> SysResult<()> {
        self.unlink_with_flags(name, AtFlags::REMOVEDIR)
    }

    fn unlink_with_flags(&self, name: &[u8], flags: AtFlags) -> SysResult<()> {
        self.with_name("remove", name, |dir| match rustix::fs::unlinkat(dir, name, flags) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(error) => Err(error.into()),
        })
    }

    /// Whether entries can be made in this directory.
    pub(crate) fn is_writable(&self) -> bool {
        rustix::fs::accessat(self, c".", Access::WRITE_OK, AtFlags::EACCESS).is_ok()
    }

    /// Makes all changes in this directory durable. Succeeds if the file system cannot sync directories.
    pub(crate) fn sync(&self) -> SysResult<()> {
        capabilities::sync_directory(self)
            .map_err(|error| SysError::new("sync the directory", self.0.path(), error))
    }

    /// Makes everything written to the target's file system durable.
    pub(crate) fn sync_file_system(&self) -> SysResult<()> {
        rustix::fs::syncfs(self)
            .map_err(|error| SysError::new("sync the file system of", self.0.path(), error))
    }

    /// Validates `name`, then runs `act`. Adds `op` and the path to any error.
    fn with_name<T>(
        &self,
        op: &'static str,
        name: &[u8],
        act: impl FnOnce(BorrowedFd<'_>) -> io::Result<T>,
    ) -> SysResult<T> {
        check_name(name).and_then(|()| act(self.as_fd())).map_err(|error| self.0.error(op, name, error))
    }
}

impl AsFd for TargetDir {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Creates and opens a directory by a path of any length; links in it are followed.
fn create_long(path: &[u8]) -> io::Result<OwnedFd> {
    let start: &[u8] = if path.starts_with(b"/") { b"/" } else { b"." };
    let mut reached = open::for_lookup(start)?;
    for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
        reached = match open::step_into(&reached, name) {
            Err(Errno::NOENT) => {
                match rustix::fs::mkdirat(&reached, name, Mode::from_raw_mode(0o777)) {
                    Ok(()) | Err(Errno::EXIST) => {}
                    Err(error) => return Err(error.into()),
                }
                open::step_into(&reached, name)?
            }
            result => result?,
        };
    }
    open::for_reading(&reached)
}

#[cfg(test)]
mod tests;
