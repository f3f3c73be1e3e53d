//! Reading directories by handle: open once, then look up single names in it.
//!
//! A scan reads all names with one buffer, stats them in inode order (usually their order on the disk), and
//! returns them sorted by name. Nothing here follows a symbolic link below the root that the user named.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use rustix::fs::{AtFlags, Mode, OFlags, RawDir, SeekFrom};
use rustix::io::Errno;

use crate::sys::capabilities::FsCapabilities;
use crate::sys::error::{SysError, SysResult};
use crate::sys::open;
use crate::sys::path::{SharedPath, check_name};
use crate::sys::stat::{FileKind, Stat};

/// Bytes of names requested from the kernel at once.
const NAMES_BUFFER_BYTES: usize = 64 << 10;

/// An open directory. Cloning shares the handle.
#[derive(Clone, Debug)]
pub struct DirHandle(Arc<DirHandleInner>);

#[derive(Debug)]
struct DirHandleInner {
    fd: OwnedFd,
    path: SharedPath,
    /// Guards the descriptor's shared read position. True if it needs rewinding.
    needs_rewind: Mutex<bool>,
    capabilities: OnceLock<FsCapabilities>,
}

/// A name in a directory, with the information that listing provides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirName {
    pub name: Vec<u8>,
    /// The file type, if the file system provides it without a stat.
    pub kind: Option<FileKind>,
    /// Inode number. At a mount point, this is the inode of the directory hidden by the mount.
    pub ino: u64,
}

/// An entry with its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StatEntry {
    pub name: Vec<u8>,
    /// Metadata at the time of the scan.
    pub stat: Stat,
}

/// The result of scanning a directory.
#[derive(Debug, Default)]
pub(crate) struct DirListing {
    /// Entries that could be examined, sorted by name.
    pub entries: Vec<StatEntry>,
    /// Entries that could not be examined, sorted by name.
    pub errors: Vec<StatFailure>,
}

/// An entry that could not be examined.
#[derive(Debug)]
pub(crate) struct StatFailure {
    pub name: Vec<u8>,
    /// The file type, if the directory entry provides it.
    pub kind: Option<FileKind>,
    /// Inode number, as in [`DirName`].
    pub ino: u64,
    /// Why the stat failed; "not found" means that the entry vanished during the scan.
    pub error: io::Error,
}

impl DirHandle {
    /// Opens the directory that the user named; the path may have any length, and links in it are followed.
    pub fn open_root(path: &Path) -> SysResult<Self> {
        let bytes = path.as_os_str().as_bytes();
        let fd = open::long_path(bytes).map_err(|error| SysError::new("open", bytes, error))?;
        Ok(Self::from_fd(fd, SharedPath::root(bytes)))
    }

    /// Opens an ancestor of the user's directory. Lookups work even without read permission.
    pub(crate) fn open_ancestor(path: &Path) -> SysResult<Self> {
        match Self::open_root(path) {
            Err(error) if error.is_denied() => {
                let bytes = path.as_os_str().as_bytes();
                let fd = open::for_lookup(bytes).map_err(|error| SysError::new("open", bytes, error))?;
                Ok(Self::from_fd(fd, SharedPath::root(bytes)))
            }
            opened => opened,
        }
    }

    pub(in crate::sys) fn from_fd(fd: OwnedFd, dir_path: SharedPath) -> Self {
        Self(Arc::new(DirHandleInner {
            fd,
            path: dir_path,
            needs_rewind: Mutex::new(false),
            capabilities: OnceLock::new(),
        }))
    }

    /// The descriptor itself, unless another clone shares it.
    pub(in crate::sys) fn try_into_fd(self) -> Option<OwnedFd> {
        Arc::into_inner(self.0).map(|inner| inner.fd)
    }

    /// Opens the directory `name` in this one; a link is not followed.
    pub fn open_child(&self, name: &[u8]) -> SysResult<Self> {
        let fd = check_name(name)
            .and_then(|()| open::child(self.as_fd(), name))
            .map_err(|error| self.error("open the directory", name, error))?;
        Ok(Self::from_fd(fd, self.0.path.child(name)))
    }

    /// Opens the directory at the path `names` below this one, without following links.
    pub fn open_below(&self, names: &[&[u8]]) -> SysResult<Self> {
        let dir_path = names.iter().fold(self.0.path.clone(), |dir_path, name| dir_path.child(name));
        let fd = open::below(self.as_fd(), names)
            .map_err(|error| SysError::new("open the directory", dir_path.path(), error))?;
        Ok(Self::from_fd(fd, dir_path))
    }

    /// Reopens the directory at the given path; this handle must be the root below which it was found.
    pub(crate) fn reopen(&self, dir_path: &SharedPath) -> SysResult<Self> {
        let fd = open::below(self.as_fd(), &dir_path.names())
            .map_err(|error| SysError::new("open the directory", dir_path.path(), error))?;
        Ok(Self::from_fd(fd, dir_path.clone()))
    }

    pub(crate) fn dir_path(&self) -> &SharedPath {
        &self.0.path
    }

    /// The path's bytes, for messages.
    pub fn path(&self) -> Vec<u8> {
        self.0.path.path()
    }

    /// Where the directory is now, with all links resolved; `None` without /proc.
    pub fn real_path(&self) -> Option<std::path::PathBuf> {
        std::fs::read_link(String::from_utf8(super::meta::xattrs::fd_path(self)).ok()?).ok()
    }

    pub fn stat(&self) -> SysResult<Stat> {
        Stat::of_fd(self).map_err(|error| SysError::new("stat", self.path(), error))
    }

    /// The capabilities of this directory's file system.
    pub(crate) fn capabilities(&self) -> FsCapabilities {
        *self.0.capabilities.get_or_init(|| FsCapabilities::of(self))
    }

    /// Whether inode number and change time reveal every change of the entry `stat` in this directory. A bind-mounted
    /// file is on another file system, whose capabilities are unknown.
    pub(crate) fn tracks_changes_of(&self, stat: &Stat) -> bool {
        self.capabilities().tracks_changes() && !stat.is_mount_root()
    }

    /// The names in this directory without `.` and `..`, sorted bytewise.
    pub fn read_names(&self) -> SysResult<Vec<DirName>> {
        self.read_unsorted()
            .map(|mut names| {
                names.sort_unstable_by(|a, b| a.name.cmp(&b.name));
                names
            })
            .map_err(|error| SysError::new("read the directory", self.path(), error))
    }

    fn read_unsorted(&self) -> io::Result<Vec<DirName>> {
        // A poisoned lock only means that another reader panicked; the position is reset here.
        let mut needs_rewind = self.0.needs_rewind.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut *needs_rewind, true) {
            rustix::fs::seek(&self.0.fd, SeekFrom::Start(0))?;
        }
        let mut buffer = Vec::with_capacity(NAMES_BUFFER_BYTES);
        let mut reader = RawDir::new(&self.0.fd, buffer.spare_capacity_mut());
        let mut names = Vec::new();
        while let Some(entry) = reader.next() {
            let entry = match entry {
                Err(Errno::INTR) => continue,
                // A directory removed while it is read has no more names.
                Err(Errno::NOENT) => break,
                entry => entry?,
            };
            let name = entry.file_name().to_bytes();
            if name != b"." && name != b".." {
                let kind = FileKind::from_type(entry.file_type());
                names.push(DirName { name: name.to_vec(), kind, ino: entry.ino() });
            }
        }
        Ok(names)
    }

    /// The metadata of `name`; for a link, of the link itself.
    pub fn stat_child(&self, name: &[u8]) -> SysResult<Stat> {
        check_name(name)
            .and_then(|()| Stat::of_child(self, name))
            .map_err(|error| self.error("stat", name, error))
    }

    /// Opens `name` for reading, without following a link or waiting for a pipe's writer. If the system
    /// allows it, the access time is preserved. The entry may be of any kind.
    pub(crate) fn open_file_child(&self, name: &[u8]) -> SysResult<File> {
        check_name(name).and_then(|()| self.open_file(name)).map_err(|error| self.error("open", name, error))
    }

    fn open_file(&self, name: &[u8]) -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC | OFlags::NOCTTY;
        let open = |flags| rustix::fs::openat(self, name, flags, Mode::empty());
        let fd = match open(flags | OFlags::NOATIME) {
            // Only a file's owner may preserve its access time.
            Err(Errno::PERM) => open(flags),
            result => result,
        };
        match fd {
            // Another process holds a lease on the file. Retry in blocking mode to wait for its release.
            Err(Errno::WOULDBLOCK) if Stat::of_child(self, name)?.kind == FileKind::File => {
                Ok(open(flags - OFlags::NONBLOCK)?.into())
            }
            fd => Ok(fd?.into()),
        }
    }

    /// Opens the regular file `name` for reading, with its metadata after opening; anything else is an error.
    pub fn open_regular_child(&self, name: &[u8]) -> SysResult<(File, Stat)> {
        let file = self.open_file_child(name)?;
        let stat = Stat::of_fd(&file).map_err(|error| self.error("stat", name, error))?;
        if stat.kind != FileKind::File {
            let source = io::Error::new(io::ErrorKind::InvalidInput, "it is no longer a regular file");
            return Err(self.error("open", name, source));
        }
        Ok((file, stat))
    }

    /// Changes the mode of `name`, which must not be a link.
    pub fn set_mode_of_child(&self, name: &[u8], mode: u32) -> SysResult<()> {
        let changed = rustix::fs::chmodat(self, name, Mode::from_raw_mode(mode), AtFlags::empty());
        changed.map_err(|error| self.error("change the mode of", name, error))
    }

    /// The target of the symbolic link `name`, of any length.
    pub fn read_link_child(&self, name: &[u8]) -> SysResult<Vec<u8>> {
        check_name(name)
            .and_then(|()| Ok(rustix::fs::readlinkat(self, name, Vec::new())?.into_bytes()))
            .map_err(|error| self.error("read the link", name, error))
    }

    pub(crate) fn error(&self, op: &'static str, name: &[u8], source: impl Into<io::Error>) -> SysError {
        SysError::new(op, self.0.path.path_of(name), source)
    }
}

impl AsFd for DirHandle {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.fd.as_fd()
    }
}

/// Reads the directory, and examines every entry.
pub(crate) fn scan(dir: &DirHandle) -> SysResult<DirListing> {
    let mut names = dir.read_names()?;
    // A directory that changes while it is read may list a name twice.
    names.dedup_by(|a, b| a.name == b.name);
    let mut order: Vec<usize> = (0..names.len()).collect();
    order.sort_unstable_by_key(|at| names[*at].ino);
    let (mut entries, mut errors) = (vec![None; names.len()], Vec::new());
    for index in order {
        let (name, kind, ino) = (std::mem::take(&mut names[index].name), names[index].kind, names[index].ino);
        match Stat::of_child(dir, &name) {
            Ok(stat) => entries[index] = Some(StatEntry { name, stat }),
            Err(error) => errors.push(StatFailure { name, kind, ino, error }),
        }
    }
    drop(names);
    errors.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    // Unlike `flatten`, this is known to reuse the vector's memory.
    #[allow(clippy::filter_map_identity)]
    Ok(DirListing { entries: entries.into_iter().filter_map(|entry| entry).collect(), errors })
}

#[cfg(test)]
mod tests;
