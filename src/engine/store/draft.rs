//! An object that is written piece by piece, and appears whole or not at all.
//!
//! A local directory receives each piece immediately. Other stores get the whole object from memory, because a
//! request must announce its length and may have to be repeated.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::{fmt, io};

use crate::base::buffer_pool;
use crate::store::client::{Client, PendingCreate};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::sidecar::{self, file};
use crate::store::window::Transfer;

/// A store's temporary storage for an unfinished object. Dropping it leaves nothing behind.
pub trait ObjectSpool: Send + Sync + fmt::Debug {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StoreError>;

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), StoreError>;

    /// Commits the contents as an object, as [`crate::store::Store::create`] does.
    fn commit(self: Box<Self>) -> Result<(), StoreError>;
}

/// Any thread may write to a draft, and each byte is written once.
#[derive(Debug)]
pub(crate) struct ObjectDraft {
    key: ObjectKey,
    body: DraftBody,
    written_bytes: AtomicU64,
}

#[derive(Debug)]
enum DraftBody {
    Spool(Box<dyn ObjectSpool>),
    Memory(Mutex<Vec<u8>>),
}

impl ObjectDraft {
    /// Begins the object `key`. If it must be buffered in memory, reserves `expected_bytes`.
    pub(crate) fn begin(client: &Client, key: ObjectKey, expected_bytes: usize) -> Self {
        let spool = client.store().as_blocking().and_then(|store| store.create_spool(&key));
        // Untouched memory costs nothing.
        let body = spool.map_or_else(
            || DraftBody::Memory(Mutex::new(buffer_pool::take(expected_bytes))),
            DraftBody::Spool,
        );
        Self { key, body, written_bytes: AtomicU64::new(0) }
    }

    pub(crate) fn is_in_memory(&self) -> bool {
        matches!(self.body, DraftBody::Memory(_))
    }

    pub(crate) fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StoreError> {
        match &self.body {
            DraftBody::Spool(spool) => spool.write_at(offset, bytes)?,
            DraftBody::Memory(body) => {
                let (mut body, start) =
                    (body.lock().unwrap_or_else(PoisonError::into_inner), offset as usize);
                let len = body.len().max(start);
                body.resize(len, 0);
                let (overlapping, appended) = bytes.split_at(bytes.len().min(len - start));
                body[start..start + overlapping.len()].copy_from_slice(overlapping);
                body.extend_from_slice(appended);
            }
        }
        self.written_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        Ok(())
    }

    /// Starts creating the object. Refuses unless all its `len` bytes were written: a thread may have failed.
    pub(crate) fn create_in_background(
        self,
        client: &Client,
        len: u64,
        transfer: Option<Transfer>,
    ) -> Result<PendingCreate, StoreError> {
        if self.written_bytes.into_inner() != len {
            let (location, key) = (client.location(), self.key.to_string());
            let source = io::Error::other("part of the object could not be written");
            return Err(StoreError::Io { location, key, action: "write", source });
        }
        Ok(match self.body {
            DraftBody::Spool(spool) => {
                let (thread_client, key) = (client.clone(), self.key.clone());
                client.spawn_create(&self.key, len as usize, transfer, move || {
                    create_spooled(&thread_client, &key, spool, len)
                })
            }
            DraftBody::Memory(body) => {
                let body = body.into_inner().unwrap_or_else(PoisonError::into_inner);
                client.create_as_transfer(self.key, buffer_pool::into_bytes(body), transfer)
            }
        })
    }
}

/// Commits `spool` as the object `key` of `len` bytes, and then creates its sidecar, which is spooled too.
fn create_spooled(
    client: &Client,
    key: &ObjectKey,
    spool: Box<dyn ObjectSpool>,
    len: u64,
) -> Result<(), StoreError> {
    let Some((layout, sidecar_key)) = client.sidecar_layout_of(key, len).zip(sidecar::key_of(key)) else {
        return spool.commit();
    };
    let sidecar = ObjectDraft::begin(client, sidecar_key, layout.file_bytes() as usize);
    let written =
        file::write(layout, |at, buffer| spool.read_at(at, buffer), |at, bytes| sidecar.write_at(at, bytes));
    let sidecar = written.map(|()| sidecar);
    spool.commit()?;
    client.warn_if_unprotected(
        sidecar.and_then(|sidecar| sidecar.create_in_background(client, layout.file_bytes(), None)?.wait()),
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::store::directory::DirectoryStore;
    use crate::store::memory::MemoryStore;

    #[test]
    fn a_draft_appears_whole_or_not_at_all_and_replaces_nothing() {
        let dir = tempfile::tempdir_in("/dev/shm").unwrap();
        let local = Client::new(Arc::new(DirectoryStore::open(dir.path()).unwrap())).unwrap();
        for (client, is_in_memory) in
            [(local, false), (Client::new(Arc::new(MemoryStore::new())).unwrap(), true)]
        {
            let key = ObjectKey::new("packs/ab/one").unwrap();
            let written = |parts: &[(u64, &[u8])]| {
                let draft = ObjectDraft::begin(&client, key.clone(), 0);
                assert_eq!(draft.is_in_memory(), is_in_memory);
                parts.iter().for_each(|(offset, bytes)| draft.write_at(*offset, bytes).unwrap());
                draft
            };
            assert!(written(&[(0, b"ab"), (4, b"ef")]).create_in_background(&client, 6, None).is_err());
            let whole = written(&[(4, b"ef"), (0, b"ab"), (6, b"g"), (2, b"cd")]);
            assert_eq!(client.list("").unwrap(), []);
            assert_eq!(std::fs::read_dir(dir.path().join("tmp")).unwrap().count(), 0);
            whole.create_in_background(&client, 7, None).unwrap().wait().unwrap();
            let second = written(&[(0, b"x")]).create_in_background(&client, 1, None).unwrap().wait();
            assert!(matches!(second, Err(StoreError::AlreadyExists { .. })), "{second:?}");
            assert_eq!(client.get(&key).unwrap(), &b"abcdefg"[..]);
        }
    }
}
