//! Permissions in a directory that several local users write to. Files created by root go to the directory's
//! owner. If the directory is group-writable, the group gets access too.
//!
//! A directory's setgid bit gives new entries its group. A hardened service may not set that bit, and `chmod`
//! clears it for a caller outside the group. So a new directory gets its mode from `mkdir`, and inherits the bit.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::thread;

use rustix::fs::{Gid, Mode, Uid};

use crate::base::warnings;
use crate::sys::error::SysResult;
use crate::sys::process::uid_and_gid;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::target::TargetDir;

const SETGID: u32 = 0o2000;
const GROUP_WRITES: u32 = 0o020;
const FILE_MODE: u32 = 0o660;
const DIRECTORY_MODE: u32 = 0o770;
const LOCKED_OUT: &str = "other users of this repository may be locked out (if a timer started this run, renew \
    its unit with `lifeboat schedule install`)";

/// Whether a directory with this mode is set up for its group. Write access alone may come from a umask.
pub fn is_group_shared(mode: u32) -> bool {
    mode & (SETGID | GROUP_WRITES) == SETGID | GROUP_WRITES
}

/// Who gets access to new entries in a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SharingPolicy {
    /// The owner and group that new files get if root creates them, so that the owner can still use them.
    owner: Option<(u32, u32)>,
    root_mode: u32,
}

impl SharingPolicy {
    /// The rules for a target with the metadata `root`.
    pub(crate) fn of(root: &Stat) -> Self {
        let has_other_owner = uid_and_gid().0 == 0 && root.uid != 0;
        Self { owner: has_other_owner.then_some((root.uid, root.gid)), root_mode: root.mode12 }
    }

    pub(crate) fn is_group_shared(&self) -> bool {
        is_group_shared(self.root_mode)
    }

    /// Opens the directory `name`, or creates and shares it if it is missing.
    pub(crate) fn ensure_dir(&self, parent: &TargetDir, name: &[u8]) -> SysResult<TargetDir> {
        let is_made =
            self.is_group_shared() && parent.stat_if_exists(name)?.is_none() && make_unmasked(parent, name);
        let (dir, is_new) = parent.ensure_dir(name)?;
        if is_made || is_new {
            self.apply(&dir, parent);
        }
        Ok(dir)
    }

    /// Shares a new file or directory in `parent`. A failure is only a warning, because we can still use the entry.
    pub(crate) fn apply(&self, made: impl AsFd, parent: &TargetDir) {
        if self.owner.is_some() || self.root_mode & GROUP_WRITES != 0 {
            let failed = |error| parent.handle().error("share an entry of", b"", error);
            warnings::record(self.share(made.as_fd()).map_err(failed), LOCKED_OUT);
        }
    }

    /// Shares our own directories that the group cannot access: `name`, and those up to `depth` levels below it. Files
    /// are left alone, because another user could have moved one of ours here.
    pub(crate) fn repair(&self, parent: &TargetDir, name: &[u8], depth: u32) {
        // An unreadable directory is reported by the operation that needs it.
        let Ok((stat, dir)) = parent.open_dir(name).and_then(|dir| Ok((dir.handle().stat()?, dir))) else {
            return;
        };
        if stat.uid == uid_and_gid().0 && stat.mode12 & 0o070 == 0 && dir.is_writable() {
            self.apply(&dir, parent);
        }
        // A directory with two links has no directories in it.
        if depth > 0 && stat.nlink != 2 {
            let names = dir.handle().read_names().unwrap_or_default();
            for below in names.iter().filter(|one| one.kind.is_none_or(|kind| kind == FileKind::Dir)) {
                self.repair(&dir, &below.name, depth - 1);
            }
        }
    }

    fn share(&self, made: BorrowedFd<'_>) -> io::Result<()> {
        let stat = Stat::of_fd(made)?;
        let opened = self.grant_group_access(made, &stat);
        // A file system that assigns an owner other than root, as network shares and USB drives do, does not allow
        // changing it.
        if let Some((user, group)) = self.owner.filter(|_| stat.uid == 0) {
            rustix::fs::fchown(made, Some(Uid::from_raw(user)), Some(Gid::from_raw(group)))?;
        }
        // Such file systems also show every directory as group-writable.
        if self.is_group_shared() { opened } else { Ok(()) }
    }

    fn grant_group_access(&self, made: BorrowedFd<'_>, stat: &Stat) -> io::Result<()> {
        let mode = if stat.kind == FileKind::Dir { DIRECTORY_MODE | SETGID } else { FILE_MODE };
        if self.root_mode & GROUP_WRITES == 0 || stat.mode12 & mode == mode {
            return Ok(());
        }
        let set = |mode| Ok(rustix::fs::fchmod(made, Mode::from_raw_mode(mode))?);
        set(mode).or_else(|error| if stat.mode12 & SETGID == 0 { set(mode & !SETGID) } else { Err(error) })
    }
}

/// Makes a directory for the group, whatever the umask; false if that fails. Threads share their umask, so this runs on
/// a thread that has unshared it.
fn make_unmasked(parent: &TargetDir, name: &[u8]) -> bool {
    let make = || {
        // SAFETY: this only detaches the umask and directories of a thread that ends here, and no descriptors.
        if unsafe { libc::unshare(libc::CLONE_FS) } != 0 {
            return false;
        }
        rustix::process::umask(Mode::empty());
        rustix::fs::mkdirat(parent, name, Mode::from_raw_mode(DIRECTORY_MODE)).is_ok()
    };
    thread::scope(|scope| {
        thread::Builder::new().spawn_scoped(scope, make).is_ok_and(|making| making.join().unwrap_or(false))
    })
}
