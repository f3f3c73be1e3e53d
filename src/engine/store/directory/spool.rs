//! An unfinished object in a directory store: a file without a name, which is linked into place at the end.
//!
//! It may stay open for hours. Unlike a named draft, it cannot be mistaken for an abandoned one, and a killed
//! process leaves nothing behind.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use crate::store::BlockingStore as _;
use crate::store::directory::DirectoryStore;
use crate::store::draft::ObjectSpool;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::sys::capabilities;

#[derive(Debug)]
pub(super) struct UnnamedFile {
    store: DirectoryStore,
    key: ObjectKey,
    file: File,
}

impl UnnamedFile {
    /// `None` if an unnamed file cannot be created. The caller falls back to an ordinary write, which reports any
    /// error.
    pub(super) fn begin(store: &DirectoryStore, key: &ObjectKey) -> Option<Self> {
        let draft_dir = store.0.draft_dir(key).ok()?;
        let file = draft_dir.create_unnamed()?;
        store.0.sharing.apply(&file, &draft_dir);
        Some(Self { store: store.clone(), key: key.clone(), file })
    }

    fn failed(&self, error: io::Error) -> StoreError {
        self.store.0.write_error(&self.key, error)
    }
}

impl ObjectSpool for UnnamedFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StoreError> {
        self.file.write_all_at(bytes, offset).map_err(|error| self.failed(error))
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), StoreError> {
        self.file.read_exact_at(buffer, offset).map_err(|error| self.failed(error))
    }

    fn commit(self: Box<Self>) -> Result<(), StoreError> {
        let (path, leaf) = self.key.split();
        let sync = || capabilities::sync_file(&self.file).map_err(|error| self.failed(error));
        sync()?;
        let folder = self.store.0.ensure_folder(path).map_err(|error| self.failed(error.source))?;
        if folder.link_unnamed(&self.file, leaf.as_bytes()).is_err() {
            // Linking needs /proc, and may be forbidden. This also reports an object that exists.
            let len = self.file.metadata().map_err(|error| self.failed(error))?.len();
            let body = self.store.0.read_exactly(&self.key, self.file, 0..len)?;
            return self.store.blocking_create(&self.key, &body);
        }
        // Sync both: the link count is in the inode, and the name is in the directory.
        sync()?;
        folder.sync().map_err(|error| self.failed(error.source))
    }
}
