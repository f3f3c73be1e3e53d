//! Detects failing or disconnected disks. Both checks bypass the page cache.

use std::fs::File;
use std::io::{self, Read as _};

use rustix::fs::{Advice, fadvise};

use crate::store::directory::StoreDirectory;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{CONFIG_SPARE, ObjectKind};
use crate::sys::target::TargetDir;

const COMPARE_BUFFER_BYTES: usize = 256 << 10;

fn open_uncached(folder: &TargetDir, name: &[u8]) -> io::Result<File> {
    let file = folder.handle().open_file_child(name).map_err(|error| error.source)?;
    // If this fails, the read is served from the page cache.
    let _ = fadvise(&file, 0, None, Advice::DontNeed);
    Ok(file)
}

/// Fails unless the synced `draft` holds `body`. The object that it is about to replace may still be repairable.
pub(super) fn read_back(folder: &TargetDir, draft: &[u8], body: &[u8]) -> io::Result<()> {
    let (mut file, mut buffer) =
        (open_uncached(folder, draft)?, vec![0; body.len().min(COMPARE_BUFFER_BYTES)]);
    for expected in body.chunks(COMPARE_BUFFER_BYTES) {
        file.read_exact(&mut buffer[..expected.len()])?;
        if !buffer.starts_with(expected) {
            return Err(io::Error::other("the data read back from the disk differs from the data written"));
        }
    }
    Ok(())
}

impl StoreDirectory {
    /// An unplugged disk fails reads with the same error as a bad sector. If neither the config nor its spare copy can
    /// be read, replaces `error` with one that blames the disk instead of the object.
    pub(super) fn detect_disconnect(&self, error: StoreError) -> StoreError {
        let is_unreadable = |key: ObjectKey| {
            let opened = self.locate(&key).map_err(|error| error.source);
            let read = opened.and_then(|(folder, name)| open_uncached(&folder, name)?.read(&mut [0]));
            read.is_err_and(|error| {
                StoreError::from_io(&self.location, key.as_str(), "read", error).is_disk_error()
            })
        };
        let mut probe_keys = [ObjectKind::Config.prefix(), CONFIG_SPARE].into_iter().flat_map(ObjectKey::new);
        if !error.is_unreadable() || !probe_keys.all(is_unreadable) {
            return error;
        }
        let source = io::Error::other("every read fails with an I/O error; is the disk still connected?");
        StoreError::Io {
            location: self.location.clone(),
            key: "the repository".into(),
            action: "read",
            source,
        }
    }
}
