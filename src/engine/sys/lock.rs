//! An advisory lock that allows one run of a job at a time on this machine, released on process exit.
//!
//! The repository itself needs no lock; this only prevents two runs of one job from doing the same work.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use crate::base::error_kind::ErrorKind;
use crate::sys::error::{SysError, show_path};

/// Maximum bytes read from a lock file, which holds a pid and a line feed.
const HOLDER_MAX_BYTES: u64 = 32;

/// A lock that is held until this is dropped, or the process ends.
#[derive(Debug)]
pub struct FileLock {
    /// The kernel's lock belongs to this open file.
    file: File,
}

impl Drop for FileLock {
    /// Closing the file is not enough: a child that another thread is starting shares it until `exec`.
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}

#[derive(Debug, thiserror::Error)]
pub enum FileLockError {
    #[error("{} is locked by {}", show_path(path.as_os_str().as_encoded_bytes()), describe_holder(*.pid))]
    Busy {
        path: PathBuf,
        /// The process holding the lock, if known.
        pid: Option<u32>,
    },
    #[error(transparent)]
    Sys(SysError),
}

/// Describes a lock's holder for messages: "process 4711".
pub fn describe_holder(pid: Option<u32>) -> String {
    pid.map_or_else(|| "another process".to_owned(), |pid| format!("process {pid}"))
}

impl FileLockError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            FileLockError::Busy { .. } => ErrorKind::Busy,
            FileLockError::Sys(error) => error.kind(),
        }
    }
}

/// Opens a file that is there to be locked, and creates it if necessary. A link is refused.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    options.mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}

impl FileLock {
    /// Takes the lock `path`, or fails immediately with the holder's pid. The file is never removed, because
    /// two processes could then lock different files with the same name.
    pub fn acquire(path: &Path) -> Result<Self, FileLockError> {
        let failed = |error| FileLockError::Sys(SysError::at("lock", path, error));
        let mut file = open(path).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut text = String::new();
                // The holder may be unknown, but the lock is certainly held.
                let _ = (&mut file).take(HOLDER_MAX_BYTES).read_to_string(&mut text);
                return Err(FileLockError::Busy { path: path.into(), pid: text.trim().parse().ok() });
            }
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        // The pid is only informational: the lock works even if this write fails, as on a full disk.
        let _ = file
            .set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| writeln!(file, "{}", std::process::id()));
        Ok(Self { file })
    }
}

/// Takes the lock `path`, waiting while another process holds it. Meant for short operations.
pub fn acquire_waiting(path: &Path) -> Result<FileLock, FileLockError> {
    let failed = |error| FileLockError::Sys(SysError::at("lock", path, error));
    let file = open(path).map_err(failed)?;
    file.lock().map_err(failed)?;
    Ok(FileLock { file })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_held_lock_names_its_holder_and_a_dropped_one_is_free() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        std::fs::write(&path, "123456789\nstale and longer than a number\n").unwrap();
        let held = FileLock::acquire(&path).unwrap();
        let error = FileLock::acquire(&path).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Busy);
        assert!(error.to_string().ends_with(&format!("is locked by process {}", std::process::id())));
        drop(held);
        FileLock::acquire(&path).unwrap();
    }

    #[test]
    fn a_dropped_lock_is_free_although_a_child_still_has_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let held = FileLock::acquire(&path).unwrap();
        let _inherited = held.file.try_clone().unwrap();
        drop(held);
        FileLock::acquire(&path).unwrap();
    }

    #[test]
    fn a_lock_file_that_is_a_link_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        std::os::unix::fs::symlink("victim", &path).unwrap();
        assert!(matches!(FileLock::acquire(&path), Err(FileLockError::Sys(_))));
        assert!(!dir.path().join("victim").exists());
    }
}
