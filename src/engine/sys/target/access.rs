//! Makes directories writable during a restore: our own read-only ones and, as root, immutable ones.
//!
//! Afterwards, restored directories get their final permissions, and their ancestors get their old ones back.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Mutex, PoisonError};

use rustix::fs::{AtFlags, CWD, Mode, OFlags};
use rustix::io::Errno;

use crate::sys::capabilities::{FsCapabilities, is_unsupported};
use crate::sys::error::{SysError, SysResult};
use crate::sys::meta::acl::DEFAULT_ACL;
use crate::sys::meta::flags;
use crate::sys::meta::xattrs::fd_path;
use crate::sys::path::check_name;
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::target::TargetDir;

/// The permissions that an owner needs to work in a directory.
const OWNER_RWX: u32 = 0o700;

/// A directory that was made writable, and its original metadata.
#[derive(Debug)]
pub(crate) struct UnlockedEntry {
    path_fd: OwnedFd,
    path: Vec<u8>,
    mode12: Option<u32>,
    flags: Option<u32>,
}

impl Stat {
    /// Whether this directory must be, and can be, made writable with [`TargetDir::make_writable`].
    pub(crate) fn needs_unlocking(&self) -> bool {
        let (uid, _) = process::uid_and_gid();
        self.is_locked() || (uid != 0 && uid == self.uid && self.mode12 & OWNER_RWX != OWNER_RWX)
    }

    /// Whether the file is immutable or append-only.
    pub(crate) fn is_locked(&self) -> bool {
        // STATX_ATTR_IMMUTABLE and STATX_ATTR_APPEND have the same values as the inode flags.
        self.attributes & u64::from(flags::LOCKING) != 0
    }
}

impl TargetDir {
    /// Makes the directory `name` writable, and drops other permissions that its final mode `mode12` lacks.
    pub(crate) fn make_writable(&self, name: &[u8], mode12: Option<u32>) -> SysResult<UnlockedEntry> {
        let opened = check_name(name).and_then(|()| make_child_writable(self, name, mode12));
        let path = self.dir_path().path_of(name);
        match opened {
            Ok(opened) => Ok(UnlockedEntry { path, ..opened }),
            Err(error) => Err(SysError::new("open up the directory", path, error)),
        }
    }

    /// Opens the regular file `name` that this process has restored, even if its mode forbids its owner to read it.
    pub(crate) fn open_own_file(&self, name: &[u8]) -> SysResult<File> {
        // Otherwise another thread could mistake the temporary read permission for part of the mode.
        static TURN: Mutex<()> = Mutex::new(());
        let denied = match self.handle().open_regular_child(name) {
            Err(error) if error.io_kind() == io::ErrorKind::PermissionDenied => error,
            opened => return opened.map(|(file, _)| file),
        };
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let grant_read = || {
            let path_fd = rustix::fs::openat(
                self,
                name,
                OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC,
                Mode::empty(),
            )
            .ok()?;
            let mode12 = Stat::of_fd(&path_fd).ok().filter(|stat| stat.kind == FileKind::File)?.mode12;
            let granted = UnlockedEntry {
                path_fd,
                path: self.dir_path().path_of(name),
                mode12: Some(mode12),
                flags: None,
            };
            granted.set_mode(mode12 | 0o400).ok().map(|()| granted)
        };
        let granted = grant_read().ok_or(denied)?;
        let opened = self.handle().open_regular_child(name);
        granted.restore_permissions()?;
        opened.map(|(file, _)| file)
    }

    /// Makes this directory itself writable; see [`TargetDir::make_writable`].
    pub(crate) fn make_self_writable(&self, mode12: Option<u32>) -> SysResult<UnlockedEntry> {
        let open = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let path = self.handle().path();
        let opened = rustix::fs::openat(self, c".", open, Mode::empty());
        match opened.map_err(io::Error::from).and_then(|path_fd| make_fd_writable(path_fd, mode12)) {
            Ok(opened) => Ok(UnlockedEntry { path, ..opened }),
            Err(error) => Err(SysError::new("open up the directory", path, error)),
        }
    }

    /// Removes the default ACL that this new directory has inherited, so that its entries do not inherit it.
    pub(crate) fn drop_default_acl(&self) -> SysResult<()> {
        match rustix::fs::fremovexattr(self, DEFAULT_ACL) {
            Ok(()) | Err(Errno::NODATA) => Ok(()),
            Err(error) if is_unsupported(error) => Ok(()),
            Err(error) => Err(SysError::new("remove the inherited ACL of", self.handle().path(), error)),
        }
    }
}

/// Makes the directory `name` in `dir` writable.
pub(super) fn make_child_writable(
    dir: impl AsFd,
    name: &[u8],
    mode12: Option<u32>,
) -> io::Result<UnlockedEntry> {
    let open = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    make_fd_writable(rustix::fs::openat(dir, name, open, Mode::empty())?, mode12)
}

/// Clears the immutable and append-only flags of `name`, if permitted; true if any were cleared.
pub(super) fn unlock(dir: impl AsFd, name: &[u8]) -> bool {
    let Ok(stat) = Stat::of_child(&dir, name) else { return false };
    if !stat.is_locked() || !matches!(stat.kind, FileKind::File | FileKind::Dir) {
        return false;
    }
    let open = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC | OFlags::NOCTTY;
    let Ok(file) = rustix::fs::openat(dir, name, open, Mode::empty()) else { return false };
    // The entry may have been replaced by a device since the stat.
    Stat::of_fd(&file).is_ok_and(|opened| opened.is_same_file(&stat))
        && flags::get(&file).and_then(|present| flags::set(&file, present & !flags::LOCKING)).is_ok()
}

fn make_fd_writable(path_fd: OwnedFd, wanted: Option<u32>) -> io::Result<UnlockedEntry> {
    let stat = Stat::of_fd(&path_fd)?;
    let mut opened = UnlockedEntry { path_fd, path: Vec::new(), mode12: None, flags: None };
    if stat.is_locked() {
        let file = open_for_flags(&opened.path_fd)?;
        let present = flags::get(&file)?;
        flags::set(&file, present & !flags::LOCKING)?;
        opened.flags = Some(present);
    }
    let needed = if process::is_root() { 0 } else { OWNER_RWX };
    let mode12 = stat.mode12 & wanted.map_or(0o7777, |wanted| wanted | 0o7000) | needed;
    if mode12 != stat.mode12 {
        match opened.set_mode(mode12) {
            Ok(()) => opened.mode12 = Some(stat.mode12),
            Err(error) if FsCapabilities::of(&opened.path_fd).is_mode_or_owner_unsupported(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(opened)
}

fn open_for_flags(path_fd: &OwnedFd) -> io::Result<OwnedFd> {
    Ok(rustix::fs::openat(path_fd, c".", OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?)
}

impl UnlockedEntry {
    fn set_mode(&self, mode12: u32) -> io::Result<()> {
        let mode = Mode::from_raw_mode(mode12);
        Ok(rustix::fs::chmodat(CWD, fd_path(&self.path_fd), mode, AtFlags::empty())?)
    }

    /// Restores the directory's original mode and flags.
    pub(crate) fn restore_permissions(self) -> SysResult<()> {
        let flags = |present| open_for_flags(&self.path_fd).and_then(|file| flags::set(&file, present));
        let closed = self.flags.map_or(Ok(()), flags);
        let closed = closed.and(self.mode12.map_or(Ok(()), |mode12| self.set_mode(mode12)));
        closed.map_err(|error| SysError::new("restore the permissions of", self.path, error))
    }
}
