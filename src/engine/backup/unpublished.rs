//! Lets the next run use the packs of one that was killed.
//!
//! A pack counts only once a segment describes it, and a segment for each pack would fill the index with small objects.
//! So before a pack is uploaded, its rows are recorded in the cache, sealed and signed like a segment. The next run
//! publishes the records of the packs that were stored, before it begins its own session. To garbage collection this
//! looks like a slow writer's late segment, which the protocol allows (FORMAT.md §11).
//!
//! Nothing here can fail a run: without a record, the pack is sent again.

use std::collections::HashMap;
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::base::ids::PackName;
use crate::base::time::Timestamp;
use crate::index::rows::PackRow;
use crate::index::segment::{self, Segment, SegmentHeader, SegmentRows};
use crate::pack::directory::PackDirectory;
use crate::pack::reader::pack_key;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::open::Repository;
use crate::repo::snapshot::session::WriteSession;
use crate::store::key::ObjectKey;

/// The folder in the cache, with one folder for each session.
const DIR_NAME: &str = "unpublished";
/// Smaller packs are quicker to upload again than to look up.
const PACK_MIN_BYTES: u64 = 1 << 20;

/// The records of one session's unpublished packs.
pub(crate) struct PackJournal<'a> {
    repository: &'a Repository,
    session: &'a WriteSession,
    dir: PathBuf,
    /// The folder, locked for as long as the session lives; `None` if it cannot be created.
    lock: OnceLock<Option<File>>,
}

impl<'a> PackJournal<'a> {
    pub(crate) fn new(repository: &'a Repository, session: &'a WriteSession) -> Self {
        let dir = repository.cache_dir().join(DIR_NAME).join(session.id().to_string());
        Self { repository, session, dir, lock: OnceLock::new() }
    }

    /// Records a pack that is about to be uploaded.
    pub(crate) fn record(&self, pack: PackRow, directory: &PackDirectory) {
        let create_dir = || DirBuilder::new().recursive(true).mode(0o700).create(&self.dir).ok();
        if pack.sealed_len < PACK_MIN_BYTES
            || self.lock.get_or_init(|| create_dir().and_then(|()| try_lock_dir(&self.dir))).is_none()
        {
            return;
        }
        let mut rows = SegmentRows::default();
        rows.add_pack(pack, directory);
        rows.sort();
        let keyring = self.repository.keyring();
        let header = SegmentHeader::first(self.session.id(), self.session.host(), keyring.certificate());
        let sign = |hash: &[u8; 32]| keyring.sign(segment::SIGN_CONTEXT, hash);
        if let Ok(record) = segment::encode_segment(&header, &rows, keyring.index_recipient(), sign) {
            let _ = fs::write(self.dir.join(pack.name.to_string()), record);
        }
    }

    /// Removes the record of a pack that a segment now describes.
    pub(crate) fn mark_published(&self, pack: &PackName) {
        if self.lock.get().is_some() {
            let _ = fs::remove_file(self.dir.join(pack.to_string()));
        }
    }
}

impl Drop for PackJournal<'_> {
    /// Removes the folder only if it is empty: after a failure, its packs may still have reached the store.
    fn drop(&mut self) {
        if self.lock.get().is_some() {
            let _ = fs::remove_dir(&self.dir);
        }
    }
}

fn try_lock_dir(dir: &Path) -> Option<File> {
    File::open(dir).ok().filter(|dir| dir.try_lock().is_ok())
}

/// Publishes the packs that dead sessions of this machine have stored. Call it before a session begins.
pub(crate) fn publish(repository: &Repository, host: &str, now: Timestamp) {
    let Ok(sessions) = fs::read_dir(repository.cache_dir().join(DIR_NAME)) else { return };
    for dir in sessions.flatten().map(|entry| entry.path()) {
        if let Some(_lock) = try_lock_dir(&dir)
            && publish_records(repository, &dir, host, now).is_some()
        {
            let _ = fs::remove_dir_all(&dir);
        }
    }
}

/// `None` if the store has failed, so that the records are still needed.
fn publish_records(repository: &Repository, dir: &Path, host: &str, now: Timestamp) -> Option<()> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let is_own = |record: &Segment| {
        verify_segment(keyring, record)
            .is_ok_and(|by| by.certificate.public_key == keyring.signing_key().public())
    };
    let records = fs::read_dir(dir).ok()?.flatten().filter_map(|entry| fs::read(entry.path()).ok());
    let records =
        records.filter_map(|record| segment::decode_segment(keyring.index_identities(), &record).ok());
    let (mut rows, mut listings) = (SegmentRows::default(), HashMap::new());
    // A writer may list packs, but not stat one.
    let mut size_of = |key: &ObjectKey| {
        let prefix = format!("{}/", key.split().0);
        if !listings.contains_key(&prefix) {
            listings.insert(prefix.clone(), client.list_stored(&prefix).ok()?);
        }
        Some(listings[&prefix].iter().find(|meta| meta.key == *key).map(|meta| meta.size))
    };
    for record in records.filter(is_own) {
        let [pack] = record.rows.packs[..] else { continue };
        let key = ObjectKey::new(pack_key(&pack.name)).ok()?;
        let mut is_complete = size_of(&key)? == Some(pack.sealed_len);
        if let [sidecar] = &client.sidecar_keys(std::slice::from_ref(&key))[..]
            && is_complete
            && size_of(sidecar)?.is_none()
        {
            // The missing sidecar is rebuilt from the pack. A writer that may not read the pack stores the chunks
            // again.
            is_complete =
                client.get_bounded(&key, pack.sealed_len).map(|body| client.add_sidecar(&key, &body)).is_ok();
        }
        if is_complete {
            rows.append(record.rows);
        }
    }
    if rows.packs.is_empty() {
        return Some(());
    }
    let session = WriteSession::begin(client, keyring, host, now).ok()?;
    let published = session.publish(keyring, &mut rows);
    session.abandon();
    published.ok().map(drop)
}
