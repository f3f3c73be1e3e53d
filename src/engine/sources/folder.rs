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
use crate::sys::path::Place;
use crate::sys::patience::patiently;

/// Counts the open directories, and limits how many may stay open.
#[derive(Debug)]
pub struct OpenFolders {
    count: AtomicUsize,
    max: usize,
}

impl OpenFolders {
    /// The limit for a process that may have `descriptors` files open.
    pub fn within(descriptors: u64) -> Arc<Self> {
        // The rest is for files, the store, and short-lived uses in other threads.
        let max = usize::try_from(descriptors / 4).unwrap_or(usize::MAX);
        Arc::new(Self { count: AtomicUsize::new(0), max })
    }

    pub fn max(&self) -> usize {
        self.max
    }
}

#[derive(Debug)]
pub struct Folder {
    place: Place,
    handle: Mutex<Option<DirHandle>>,
    all: Arc<OpenFolders>,
}

impl Folder {
    /// Wraps the open directory `dir` and counts it in `all`.
    pub fn new(dir: DirHandle, all: &Arc<OpenFolders>) -> Self {
        all.count.fetch_add(1, Ordering::Relaxed);
        Self { place: dir.place().clone(), handle: Mutex::new(Some(dir)), all: Arc::clone(all) }
    }

    /// The path of `name` in this directory, as it is on this machine.
    pub fn path_of(&self, name: &[u8]) -> PathBuf {
        PathBuf::from(OsString::from_vec(self.place.path_of(name)))
    }

    fn lock(&self) -> MutexGuard<'_, Option<DirHandle>> {
        // The handle is taken or stored in one step, so a poisoned lock still holds a valid value.
        self.handle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The open directory; reopens it if it was closed.
    pub fn open(&self) -> SysResult<DirHandle> {
        if let Some(dir) = &*self.lock() {
            return Ok(dir.clone());
        }
        reopen(&self.place)
    }

    pub fn place(&self) -> &Place {
        &self.place
    }

    /// Closes the descriptor if too many are open. Call it when the directory will not be needed for a while.
    pub fn rest(&self) {
        if self.all.count.load(Ordering::Relaxed) > self.all.max && self.lock().take().is_some() {
            self.all.count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.lock().is_some() {
            self.all.count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Reopens the directory at the given path, without following symlinks below its root.
pub fn reopen(place: &Place) -> SysResult<DirHandle> {
    let root = Path::new(OsStr::from_bytes(place.root_path()));
    patiently(|| DirHandle::open_root(root)?.reopen(place))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_was_given_up_is_opened_again_and_never_through_a_link() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("a/b")).unwrap();
        std::fs::write(dir.path().join("a/b/file"), "x").unwrap();
        let all = OpenFolders::within(0);
        let root = DirHandle::open_root(dir.path()).unwrap();
        let folder = Folder::new(root.open_below(&[b"a", b"b"]).unwrap(), &all);
        folder.rest();
        assert!(folder.lock().is_none());
        assert!(folder.open().unwrap().open_regular_child(b"file").is_ok());
        std::fs::rename(dir.path().join("a"), dir.path().join("moved")).unwrap();
        std::os::unix::fs::symlink("moved", dir.path().join("a")).unwrap();
        assert!(folder.open().is_err());
        drop(folder);
        assert_eq!(all.count.load(Ordering::Relaxed), 0);
    }
}
