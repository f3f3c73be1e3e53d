//! Renames beneath the target, with fallbacks for file systems that lack the usual system calls.
//!
//! A rename that must not replace anything uses the first of these that the file system supports: `RENAME_NOREPLACE`, a
//! hard link, or a lock directory around an existence check and a plain rename. The lock only excludes other Lifeboat
//! processes that rename out of the same directory, and only if they see it immediately.

use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::thread;
use std::time::Duration;

use rustix::fs::{AtFlags, Mode, RenameFlags};
use rustix::io::Errno;

use crate::base::hex;
use crate::sys::capabilities::{FsCapabilities, is_unsupported};
use crate::sys::error::SysResult;
use crate::sys::path::check_name;
use crate::sys::stat::Stat;
use crate::sys::target::TargetDir;

/// The pause between attempts to take a lock.
const PAUSE: Duration = Duration::from_millis(20);
/// Attempts after which the holder of a lock counts as dead: half a minute, although it is only held for two system
/// calls.
const ATTEMPTS: u32 = 1500;

/// The mechanism that kept a rename from replacing an existing entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RenameGuarantee {
    ByFileSystem,
    /// A lock, which other machines may see too late on a network mount.
    ByLock,
}

impl TargetDir {
    /// Renames `name` to `to_name` in `to_dir`, which is also beneath the target. Without `replace`, an
    /// existing entry is kept, and the result is an error.
    pub(crate) fn rename(
        &self,
        name: &[u8],
        to_dir: &TargetDir,
        to_name: &[u8],
        replace: bool,
    ) -> SysResult<()> {
        if !replace {
            return self.rename_new(name, to_dir, to_name).map(drop);
        }
        self.with_name("rename", name, |dir| {
            check_name(to_name)?;
            Ok(rustix::fs::renameat(dir, name, to_dir, to_name)?)
        })
    }

    /// Renames without replacing, and returns the mechanism that ensured it.
    pub(crate) fn rename_new(
        &self,
        name: &[u8],
        to_dir: &TargetDir,
        to_name: &[u8],
    ) -> SysResult<RenameGuarantee> {
        self.with_name("rename", name, |dir| {
            check_name(to_name)?;
            match rustix::fs::renameat_with(dir, name, to_dir, to_name, RenameFlags::NOREPLACE) {
                Err(error) if is_unsupported(error) => rename_by_link(dir, name, to_dir.as_fd(), to_name),
                result => Ok(result.map(|()| RenameGuarantee::ByFileSystem)?),
            }
        })
    }

    /// Renames `name` to `alias`, which the file system treats as the same name.
    pub(crate) fn rename_to_alias(&self, name: &[u8], alias: &[u8]) -> SysResult<()> {
        // A direct rename would be a no-op.
        let temp_name = format!(".lifeboat-renamed-{}", short_hash(name)).into_bytes();
        self.rename(name, self, &temp_name, false)?;
        self.rename(&temp_name, self, alias, true).inspect_err(|_| {
            // Best effort; the first error is reported.
            let _ = self.rename(&temp_name, self, name, true);
        })
    }
}

fn short_hash(name: &[u8]) -> String {
    hex::encode(&blake3::hash(&name.to_ascii_lowercase()).as_bytes()[..8])
}

pub(super) fn rename_by_link(
    dir: BorrowedFd<'_>,
    name: &[u8],
    to_dir: BorrowedFd<'_>,
    to_name: &[u8],
) -> io::Result<RenameGuarantee> {
    match rustix::fs::linkat(dir, name, to_dir, to_name, AtFlags::empty()) {
        // On a network file system, the answer may have been lost and the call repeated.
        Err(Errno::EXIST) if Stat::of_child(dir, name)?.is_same_file(&Stat::of_child(to_dir, to_name)?) => {}
        Err(error) if FsCapabilities::of(dir).is_link_unsupported(error) => {
            return rename_under_lock(dir, name, to_dir, to_name, ATTEMPTS).map(|()| RenameGuarantee::ByLock);
        }
        result => result?,
    }
    // The file has its new name, so failing to remove the old one is harmless.
    let _ = rustix::fs::unlinkat(dir, name, AtFlags::empty());
    Ok(RenameGuarantee::ByFileSystem)
}

fn rename_under_lock(
    dir: BorrowedFd<'_>,
    name: &[u8],
    to_dir: BorrowedFd<'_>,
    to_name: &[u8],
    attempts: u32,
) -> io::Result<()> {
    let lock = format!(".lifeboat-lock-{}", short_hash(to_name));
    let mut waited = 0;
    while let Err(error) = rustix::fs::mkdirat(dir, &lock, Mode::from_raw_mode(0o700)) {
        if error != Errno::EXIST {
            return Err(error.into());
        }
        waited += 1;
        if waited % attempts == 0 {
            match rustix::fs::unlinkat(dir, &lock, AtFlags::REMOVEDIR) {
                Ok(()) | Err(Errno::NOENT) => {}
                Err(error) => return Err(error.into()),
            }
        }
        thread::sleep(PAUSE);
    }
    let renamed = match Stat::of_child(to_dir, to_name) {
        Ok(_) => Err(Errno::EXIST.into()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            rustix::fs::renameat(dir, name, to_dir, to_name).map_err(io::Error::from)
        }
        Err(error) => Err(error),
    };
    // A leftover lock only delays the next writer of this name.
    let _ = rustix::fs::unlinkat(dir, &lock, AtFlags::REMOVEDIR);
    renamed
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn under_the_lock_one_of_many_writers_wins_and_a_dead_holder_stops_nobody() {
        let place = tempfile::tempdir().unwrap();
        let dir = fs::File::open(place.path()).unwrap();
        let write = |own: &str, name: &str, attempts| {
            fs::write(place.path().join(own), own).unwrap();
            rename_under_lock(dir.as_fd(), own.as_bytes(), dir.as_fd(), name.as_bytes(), attempts).is_ok()
        };
        let winners: Vec<&str> = thread::scope(|scope| {
            let start = |own| scope.spawn(move || write(own, "object", ATTEMPTS).then_some(own));
            ["a", "b", "c", "d"].map(start).into_iter().filter_map(|writer| writer.join().unwrap()).collect()
        });
        assert_eq!(winners, [fs::read_to_string(place.path().join("object")).unwrap()]);
        fs::create_dir(place.path().join(format!(".lifeboat-lock-{}", short_hash(b"other")))).unwrap();
        assert!(write("e", "other", 2));
        assert!(fs::read_dir(place.path()).unwrap().all(|entry| entry.unwrap().path().is_file()));
    }
}
