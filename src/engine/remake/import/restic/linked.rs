//! A directory that is read with its links followed, as restic reads its repositories.
//!
//! People move `data`, or some of its folders, to another disk and link them back. Lifeboat's own stores
//! follow no link. Here it is safe, because nothing is written, and every byte is authenticated.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use bytes::Bytes;

use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::{BlockingStore, ObjectMeta};

#[derive(Clone, Debug)]
pub struct LinkedDirectory(PathBuf);

impl LinkedDirectory {
    pub fn new(root: PathBuf) -> Self {
        Self(root)
    }

    fn error(&self, key: &str, action: &'static str, source: io::Error) -> StoreError {
        StoreError::from_io(&self.blocking_location(), key, action, source)
    }

    fn reject_write(&self, key: &ObjectKey) -> Result<(), StoreError> {
        Err(StoreError::ReadOnly { location: self.blocking_location(), key: key.to_string() })
    }
}

impl BlockingStore for LinkedDirectory {
    fn blocking_location(&self) -> String {
        self.0.to_string_lossy().into_owned()
    }

    fn blocking_create(&self, key: &ObjectKey, _: &Bytes) -> Result<(), StoreError> {
        self.reject_write(key)
    }

    fn blocking_put(&self, key: &ObjectKey, _: &Bytes) -> Result<(), StoreError> {
        self.reject_write(key)
    }

    fn blocking_delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.reject_write(key)
    }

    fn blocking_get(&self, key: &ObjectKey, max: u64) -> Result<Bytes, StoreError> {
        match self.blocking_stat(key)?.size {
            size if size > max => Err(StoreError::TooLarge {
                location: self.blocking_location(),
                key: key.to_string(),
                size,
                max,
            }),
            size => self.blocking_get_range(key, 0..size),
        }
    }

    fn blocking_get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let size = self.blocking_stat(key)?.size;
        if range.start > range.end || range.end > size {
            return Err(StoreError::ShortRead {
                location: self.blocking_location(),
                key: key.to_string(),
                range,
                size,
            });
        }
        let mut body = vec![0; (range.end - range.start) as usize];
        let read =
            File::open(self.0.join(key.as_str())).and_then(|file| file.read_exact_at(&mut body, range.start));
        read.map(|()| body.into()).map_err(|error| self.error(key.as_str(), "read", error))
    }

    fn blocking_stat(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        match fs::metadata(self.0.join(key.as_str())) {
            Ok(found) if found.is_file() => {
                Ok(ObjectMeta { key: key.clone(), size: found.len(), modified: None })
            }
            Err(error) if error.kind() != io::ErrorKind::NotADirectory => {
                Err(self.error(key.as_str(), "read", error))
            }
            _ => Err(StoreError::NotFound { location: self.blocking_location(), key: key.to_string() }),
        }
    }

    /// Lists one folder only: those that an import lists have no others below them.
    fn blocking_list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        let dir = self.0.join(prefix.trim_end_matches('/'));
        let entries = match fs::read_dir(&dir) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound && !dir.is_symlink() => {
                return Ok(Vec::new());
            }
            Err(error) => return Err(self.error(prefix, "list", error)),
        };
        let mut objects = Vec::new();
        for entry in entries {
            let name = entry.map_err(|error| self.error(prefix, "list", error))?.file_name();
            let Ok(key) = ObjectKey::new(format!("{prefix}{}", name.to_string_lossy())) else { continue };
            // A dangling link is listed, so that reading it reports the error.
            objects.push(self.blocking_stat(&key).unwrap_or(ObjectMeta { key, size: 0, modified: None }));
        }
        objects.sort_unstable_by(|one, other| one.key.cmp(&other.key));
        Ok(objects)
    }
}
