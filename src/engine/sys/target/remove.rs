//! Removes a whole tree beneath the target, at any depth, without following links or entering other mounts.
//!
//! Our own read-only directories and, as root, immutable files are made writable first. Only one directory is
//! open at a time, so deep trees need no extra descriptors or stack. The walk climbs back through `..`,
//! checking by device and inode that it reaches the directory it came from.

use std::io;
use std::os::fd::{AsFd as _, OwnedFd};

use rustix::fs::{AtFlags, Mode, OFlags};
use rustix::io::Errno;

use crate::sys::dir::DirHandle;
use crate::sys::error::{SysError, SysResult};
use crate::sys::open;
use crate::sys::path::{SharedPath, check_name};
use crate::sys::stat::{FileKind, Stat};
use crate::sys::target::{TargetDir, access};

struct RemovalFrame {
    /// The directory's metadata when it was entered.
    stat: Stat,
    path: SharedPath,
    /// Subdirectories still to be removed.
    pending: Vec<Vec<u8>>,
}

impl TargetDir {
    /// Removes `name` recursively. Entries that cannot be removed, such as mount points and protected files,
    /// stay along with their ancestors; the rest is removed, and the first error is returned. A missing entry
    /// is not an error.
    pub fn remove_tree(&self, name: &[u8]) -> SysResult<()> {
        check_name(name).map_err(|error| self.handle().error("remove", name, error))?;
        match self.stat_if_exists(name)? {
            None => return Ok(()),
            Some(stat) if stat.kind != FileKind::Dir => return self.unlink(name),
            Some(_) => {}
        }
        let own = self.handle().stat()?;
        let mut removal = TreeRemover { first_error: None };
        let mut levels =
            vec![RemovalFrame { stat: own, path: self.dir_path().clone(), pending: vec![name.to_vec()] }];
        // The new handle has its own reading position, and may be replaced later.
        let mut here = open::below(self.as_fd(), &[])
            .map_err(|error| self.handle().error("open the directory", name, error))?;
        while let Some(level) = levels.last_mut() {
            match level.pending.pop() {
                Some(name) => {
                    if let Some((fd, next)) = removal.enter(&here, level, &name) {
                        here = fd;
                        levels.push(next);
                    }
                }
                None => {
                    let Some(done) = levels.pop() else { break };
                    let Some(above) = levels.last() else { break };
                    here = go_up(&here, &above.stat)
                        .map_err(|error| SysError::new("return from", done.path.path(), error))?;
                    removal.remove(&here, above, done.path.name(), AtFlags::REMOVEDIR);
                }
            }
        }
        removal.first_error.map_or(Ok(()), Err)
    }
}

struct TreeRemover {
    first_error: Option<SysError>,
}

impl TreeRemover {
    fn record_error(&mut self, op: &'static str, level: &RemovalFrame, name: &[u8], error: io::Error) {
        if self.first_error.is_none() {
            self.first_error = Some(SysError::new(op, level.path.path_of(name), error));
        }
    }

    fn remove(&mut self, here: &OwnedFd, level: &RemovalFrame, name: &[u8], flags: AtFlags) {
        match rustix::fs::unlinkat(here, name, flags) {
            Ok(()) | Err(Errno::NOENT) => {}
            Err(Errno::PERM) if access::unlock(here, name) => {
                if let Err(error) = rustix::fs::unlinkat(here, name, flags) {
                    self.record_error("remove", level, name, error.into());
                }
            }
            Err(error) => self.record_error("remove", level, name, error.into()),
        }
    }

    /// Opens the directory `name`, removes its non-directory entries, and lists its subdirectories.
    fn enter(
        &mut self,
        here: &OwnedFd,
        level: &RemovalFrame,
        name: &[u8],
    ) -> Option<(OwnedFd, RemovalFrame)> {
        let needs_unlocking =
            |stat: Stat| stat.kind == FileKind::Dir && is_inside(&stat, level) && stat.needs_unlocking();
        if Stat::of_child(here, name).is_ok_and(needs_unlocking) {
            // If this fails, the next call fails too, and reports why.
            let _ = access::make_child_writable(here, name, None);
        }
        let opened = open::child(here.as_fd(), name).and_then(|fd| Ok((Stat::of_fd(&fd)?, fd)));
        let (stat, fd) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                match error.raw_os_error() {
                    Some(libc::ENOENT) => {}
                    // The directory has been replaced by a link or file since it was listed, so unlink that.
                    Some(libc::ENOTDIR | libc::ELOOP) => self.remove(here, level, name, AtFlags::empty()),
                    _ => self.record_error("open the directory", level, name, error),
                }
                return None;
            }
        };
        if !is_inside(&stat, level) {
            let why = "another file system is mounted there";
            self.record_error("remove", level, name, io::Error::new(io::ErrorKind::ResourceBusy, why));
            return None;
        }
        let dir_path = level.path.child(name);
        let handle = DirHandle::from_fd(fd, dir_path.clone());
        let mut next = RemovalFrame { stat, path: dir_path, pending: Vec::new() };
        match handle.read_names() {
            Err(error) => self.record_error("read the directory", level, name, error.source),
            Ok(names) => {
                let fd = handle.try_into_fd()?;
                for found in names {
                    let kind = found.kind.or_else(|| Stat::of_child(&fd, &found.name).ok().map(|s| s.kind));
                    match kind {
                        Some(FileKind::Dir) => next.pending.push(found.name),
                        _ => self.remove(&fd, &next, &found.name, AtFlags::empty()),
                    }
                }
                return Some((fd, next));
            }
        }
        None
    }
}

/// Whether a directory in `level` is on the same mount, and in the same volume.
fn is_inside(stat: &Stat, level: &RemovalFrame) -> bool {
    stat.is_same_mount(&level.stat) && stat.dev == level.stat.dev
}

/// Opens the parent of `here`, if it is the directory `expected`.
fn go_up(here: &OwnedFd, expected: &Stat) -> io::Result<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let above = rustix::fs::openat(here, c"..", flags, Mode::empty())?;
    if Stat::of_fd(&above)?.is_same_file(expected) {
        Ok(above)
    } else {
        Err(io::Error::other("the directory was moved meanwhile"))
    }
}
