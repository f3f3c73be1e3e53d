//! Directories that the walk keeps open, and closes again if descriptors run short.
//!
//! Some systems allow a process only 64 or 256 descriptors. A directory that was closed is opened again for
//! the next file in it, relative to its source and without following links. If no descriptor is free, the
//! walk waits until another thread closes one: a file is never left out for lack of descriptors.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::sys::dir::DirHandle;
use crate::sys::error::SysResult;
use crate::sys::fd_retry::with_fd_retry;
use crate::sys::path::SharedPath;

/// Counts the open directories, and limits how many may stay open.
#[derive(Debug)]
pub(crate) struct OpenDirLimit {
    count: AtomicUsize,
    max: usize,
}

impl OpenDirLimit {
    /// The limit for a process that may have `fd_limit` files open.
    pub(crate) fn for_fd_limit(fd_limit: u64) -> Arc<Self> {
        // The rest is for files, the store, and short-lived uses in other threads.
        let max = usize::try_from(fd_limit / 4).unwrap_or(usize::MAX);
        Arc::new(Self { count: AtomicUsize::new(0), max })
    }

    pub(crate) fn max(&self) -> usize {
        self.max
    }
}

#[derive(Debug)]
pub(crate) struct WalkDir {
    dir_path: SharedPath,
    handle: Mutex<Option<DirHandle>>,
    limit: Arc<OpenDirLimit>,
}

impl WalkDir {
    /// Wraps the open directory `dir` and counts it in `limit`.
    pub(crate) fn new(dir: DirHandle, limit: &Arc<OpenDirLimit>) -> Self {
        limit.count.fetch_add(1, Ordering::Relaxed);
        Self { dir_path: dir.dir_path().clone(), handle: Mutex::new(Some(dir)), limit: Arc::clone(limit) }
    }

    /// The path of `name` in this directory, as it is on this machine.
    pub(crate) fn path_of(&self, name: &[u8]) -> PathBuf {
        PathBuf::from(OsString::from_vec(self.dir_path.path_of(name)))
    }

    fn lock(&self) -> MutexGuard<'_, Option<DirHandle>> {
        // The handle is taken or stored in one step, so a poisoned lock still holds a valid value.
        self.handle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The open directory; reopens it if it was closed.
    pub(crate) fn open(&self) -> SysResult<DirHandle> {
        if let Some(dir) = &*self.lock() {
            return Ok(dir.clone());
        }
        reopen(&self.dir_path)
    }

    pub(crate) fn dir_path(&self) -> &SharedPath {
        &self.dir_path
    }

    /// Closes the descriptor if too many are open. Call it when the directory will not be needed for a while.
    pub(crate) fn close_if_over_limit(&self) {
        if self.limit.count.load(Ordering::Relaxed) > self.limit.max && self.lock().take().is_some() {
            self.limit.count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Drop for WalkDir {
    fn drop(&mut self) {
        if self.lock().is_some() {
            self.limit.count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Reopens the directory at the given path, without following symlinks below its root.
pub(crate) fn reopen(dir_path: &SharedPath) -> SysResult<DirHandle> {
    let root = Path::new(OsStr::from_bytes(dir_path.root_path()));
    with_fd_retry(|| DirHandle::open_root(root)?.reopen(dir_path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_was_given_up_is_opened_again_and_never_through_a_link() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("a/b")).unwrap();
        std::fs::write(dir.path().join("a/b/file"), "x").unwrap();
        let all = OpenDirLimit::for_fd_limit(0);
        let root = DirHandle::open_root(dir.path()).unwrap();
        let folder = WalkDir::new(root.open_below(&[b"a", b"b"]).unwrap(), &all);
        folder.close_if_over_limit();
        assert!(folder.lock().is_none());
        assert!(folder.open().unwrap().open_regular_child(b"file").is_ok());
        std::fs::rename(dir.path().join("a"), dir.path().join("moved")).unwrap();
        std::os::unix::fs::symlink("moved", dir.path().join("a")).unwrap();
        assert!(folder.open().is_err());
        drop(folder);
        assert_eq!(all.count.load(Ordering::Relaxed), 0);
    }
}
