//! Sessions: the writer's part of the lock-free protocol.
//!
//! A session reads the newest epoch record, and then relies on the index, except for condemned or doomed packs. It
//! stores packs, then segments, then its snapshot, which contains the record's number. Finally it rereads the newest
//! record: a backup that garbage collection has invalidated restarts instead of reporting success. A separate session
//! record makes `prune` wait, but safety does not depend on it.

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ObjectHash, SegmentName, SnapshotId};
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::index::segment::{self, SegmentError, SegmentHeader, SegmentRows};
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::layout;
use crate::repo::objects::delete;
use crate::repo::objects::record::{self, RecordError};
use crate::repo::snapshot::{self, Snapshot, SnapshotError};
use crate::repo::validity::epoch_store::{self, EpochError, EpochState};
use crate::store::client::{Client, PendingCreate};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::sys::parallel::lock;
use crate::sys::process::ProcessIdentity;

pub(crate) const SESSIONS_PREFIX: &str = ObjectKind::Session.prefix();
const SCHEMA: &str = "lifeboat.session/1";
/// Appended to the key in a session's local state file once the session has announced its snapshot.
const ANNOUNCED_SUFFIX: &str = "\nannounced";
pub(crate) const SESSION_CONTEXT: &str = "session";

/// Maximum number of restarts of a backup that concurrent prunes keep invalidating.
const RESTARTS_MAX: usize = 5;

/// Runs `attempt` again while the predicate shows that a prune has invalidated it. Each attempt begins its own session,
/// and its argument is true for a restart.
pub(crate) fn retry_until_valid<T, E>(
    mut attempt: impl FnMut(bool) -> Result<T, E>,
    is_invalidated: impl Fn(&E) -> bool,
) -> Result<T, E> {
    let mut result = attempt(false);
    for _ in 0..RESTARTS_MAX {
        if !result.as_ref().is_err_and(&is_invalidated) {
            break;
        }
        result = attempt(true);
    }
    result
}

/// The session record of a running backup: the object `sessions/<host>/<id>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRecord {
    pub schema: String,
    pub id: SnapshotId,
    pub host: String,
    /// When the session began; `prune` uses this to decide how long to wait.
    pub started: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<ProcessIdentity>,
    /// If set, this is a failure record instead of a running session: the session with this id announced its snapshot,
    /// but ended without a valid one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<SnapshotId>,
}

impl SessionRecord {
    /// Stores the record, and returns its key.
    fn create(&self, client: &Client, keyring: &Keyring) -> Result<ObjectKey, SessionError> {
        let text = session_key(&self.host, &self.id);
        let body = record::encode(keyring, SESSION_CONTEXT, self)
            .map_err(|source| SessionError::Record { key: text.clone(), source })?;
        let key = ObjectKey::new(text).map_err(SessionError::Store)?;
        if let Err(error) = client.create(&key, Bytes::from(body)) {
            // Best-effort clean-up: the failed write may still have reached some replicas.
            let _ = delete::one(client, &key);
            return Err(SessionError::Store(error));
        }
        Ok(key)
    }
}

/// Records that the session `id` made no snapshot. The record is dated 1970, so that no release waits for it.
fn record_failure(
    client: &Client,
    keyring: &Keyring,
    host: &str,
    id: SnapshotId,
) -> Result<(), SessionError> {
    let (schema, record_id, host) = (SCHEMA.into(), snapshot::id_of(host, random_bytes()), host.to_owned());
    let record = SessionRecord {
        schema,
        id: record_id,
        host,
        started: Timestamp::default(),
        process: None,
        failed: Some(id),
    };
    record.create(client, keyring).map(drop)
}

/// The sessions that have not ended, or have failed, each with the key of the record that says so.
pub(crate) fn unfinished(
    client: &Client,
    keyring: &Keyring,
) -> Result<HashMap<SnapshotId, String>, StoreError> {
    let mut sessions = HashMap::new();
    for meta in client.list(SESSIONS_PREFIX)? {
        let key = meta.key.as_str();
        sessions.extend(SnapshotId::parse(meta.key.split().1).map(|id| (id, key.to_owned())));
        let body = match client.get_bounded(&meta.key, limits::RECORD_MAX_BYTES) {
            Err(error) if error.affects_one_object() => continue,
            body => body?,
        };
        let read = record::decode::<SessionRecord>(keyring, SESSION_CONTEXT, &body).ok();
        let authorised = read.filter(|(record, signer)| signer.allows_host(&record.host));
        // A host may only report the failure of its own sessions.
        let failed = authorised
            .and_then(|(record, _)| record.failed.filter(|id| snapshot::id_belongs_to(&record.host, id)));
        sessions.extend(failed.map(|id| (id, key.to_owned())));
    }
    Ok(sessions)
}

fn session_key(host: &str, id: &SnapshotId) -> String {
    format!("{SESSIONS_PREFIX}{}/{id}", layout::host_for_key(host))
}

/// Parses a session record's key into host and id.
pub(crate) fn parse_session_key(key: &str) -> Option<(&str, SnapshotId)> {
    let (host, id) = key.strip_prefix(SESSIONS_PREFIX)?.split_once('/')?;
    Some((host, SnapshotId::parse(id)?))
}

#[derive(Debug, thiserror::Error)]
pub enum SessionError {
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error("the session cannot continue")]
    Store(#[source] StoreError),
    /// A record cannot be encoded or is invalid.
    #[error("{key} is not valid")]
    Record { key: String, source: RecordError },
    /// The epoch records cannot be read; without them, nothing may be deduplicated or acknowledged.
    #[error(transparent)]
    Epoch(#[from] EpochError),
    #[error("an index segment cannot be written")]
    Segment(#[source] SegmentError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("an object with this snapshot's name already exists; run the backup again")]
    IdInUse,
    #[error(
        "the key of this backup was removed from the repository, so its signatures are no longer valid; \
         have a restorer add a new key with `lifeboat key add`"
    )]
    Revoked,
    #[error(
        "a concurrent prune invalidated this backup; older snapshots are safe; run it \
        again, and it will reuse the data already stored"
    )]
    InvalidatedByPrune,
}

impl SessionError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            SessionError::Key(error) => error.kind(),
            SessionError::Store(error) => error.kind(),
            SessionError::Snapshot(error) => error.kind(),
            SessionError::Epoch(error) => error.kind(),
            SessionError::Record { .. } => ErrorKind::Damage,
            SessionError::Revoked => ErrorKind::Key,
            _ => ErrorKind::Failed,
        }
    }
}

#[derive(Debug)]
pub struct WriteSession {
    client: Client,
    id: SnapshotId,
    host: String,
    key: ObjectKey,
    epoch_state: EpochState,
    epoch: u64,
    chain: Mutex<SegmentChain>,
    /// See [`WriteSession::track_in_file`].
    state_file: Option<PathBuf>,
    keyring: Keyring,
    /// True once the last segment may be in the store.
    is_announced: AtomicBool,
    /// The sidecar of the last segment, which a remote store gets at the same time as the snapshot.
    last_sidecar: Mutex<Option<PendingCreate>>,
}

/// A session whose record is stored, but which has not read the epoch record yet.
#[derive(Debug)]
pub(crate) struct PendingSession {
    id: SnapshotId,
    host: String,
    key: ObjectKey,
}

impl PendingSession {
    /// Stores the record of a session of `host`; fails before writing if the slot is not for that host.
    pub(crate) fn announce(
        client: &Client,
        keyring: &Keyring,
        host: &str,
        now: Timestamp,
    ) -> Result<Self, SessionError> {
        keyring.require_host(host)?;
        keyring.require_newest_keys()?;
        let id = snapshot::id_of(host, random_bytes());
        let (schema, host, process) = (SCHEMA.into(), host.to_owned(), ProcessIdentity::current());
        let record = SessionRecord { schema, id, host, started: now, process, failed: None };
        Ok(Self { id, key: record.create(client, keyring)?, host: record.host })
    }

    /// Reads the newest epoch record.
    pub(crate) fn read_epoch(self, client: &Client, keyring: &Keyring) -> Result<WriteSession, SessionError> {
        let Self { id, host, key } = self;
        match epoch_store::read_state_for_backup(client, keyring) {
            Ok((epoch_state, _))
                if epoch_state.epoch.removed_keys().any(|key| *key == keyring.signing_key().public()) =>
            {
                let _ = delete::one(client, &key);
                Err(SessionError::Revoked)
            }
            Ok((epoch_state, epoch)) => {
                let (client, keyring) = (client.clone(), keyring.clone());
                let (chain, state_file, is_announced, last_sidecar) = Default::default();
                Ok(WriteSession {
                    client,
                    id,
                    host,
                    key,
                    epoch_state,
                    epoch,
                    chain,
                    state_file,
                    keyring,
                    is_announced,
                    last_sidecar,
                })
            }
            Err(error) => {
                let _ = delete::one(client, &key);
                Err(error.into())
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SegmentChain {
    pub last: Option<ObjectHash>,
    /// The names of the segments, in order.
    pub names: Vec<SegmentName>,
}

impl WriteSession {
    /// Announces a session, then reads the newest epoch record.
    pub fn begin(
        client: &Client,
        keyring: &Keyring,
        host: &str,
        now: Timestamp,
    ) -> Result<Self, SessionError> {
        PendingSession::announce(client, keyring, host, now)?.read_epoch(client, keyring)
    }

    /// The session's id, which becomes the snapshot's.
    pub(crate) fn id(&self) -> SnapshotId {
        self.id
    }

    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    #[cfg(test)]
    pub(crate) fn key(&self) -> &ObjectKey {
        &self.key
    }

    /// Keeps the key of the session's record in the file `state_file` for as long as the record exists. A record
    /// that the file names already was left by an interrupted run; it is deleted, so that `prune` does not wait
    /// for it. Errors are ignored: at worst `prune` has to wait.
    pub(crate) fn track_in_file(&mut self, state_file: PathBuf) {
        if let Ok(state_text) = fs::read_to_string(&state_file) {
            self.end_interrupted(&state_text);
        }
        let _ = fs::write(&state_file, self.key.as_str());
        self.state_file = Some(state_file);
    }

    /// Ends the interrupted session named in `state_text`, the contents of its state file.
    fn end_interrupted(&self, state_text: &str) {
        let (key, is_announced) =
            state_text.strip_suffix(ANNOUNCED_SUFFIX).map_or((state_text, false), |key| (key, true));
        if let (Some((host, id)), Ok(key)) = (parse_session_key(key), ObjectKey::new(key))
            && (!is_announced || record_failure(&self.client, &self.keyring, host, id).is_ok())
        {
            let _ = delete::one(&self.client, &key);
        }
    }

    fn end(&self) {
        if delete::one(&self.client, &self.key).is_ok() {
            let _ = self.state_file.as_ref().map(fs::remove_file);
        }
    }

    /// The epoch number for the session's snapshot.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The epoch record that the session uses, and the packs that it must not rely on.
    pub(crate) fn epoch_state(&self) -> &EpochState {
        &self.epoch_state
    }

    /// Sorts `rows`, whose packs are durable, and publishes them as the session's next segment.
    pub fn publish(&self, keyring: &Keyring, rows: &mut SegmentRows) -> Result<SegmentName, SessionError> {
        self.publish_segment(keyring, rows, false)
    }

    /// Like [`Self::publish`], for the segment that announces the snapshot. It may be empty. From here on, a
    /// snapshot that is missing counts as lost, unless the session says that it has failed.
    pub(crate) fn publish_last(
        &self,
        keyring: &Keyring,
        rows: &mut SegmentRows,
    ) -> Result<SegmentName, SessionError> {
        self.is_announced.store(true, Ordering::Relaxed);
        let _ =
            self.state_file.as_ref().map(|note| fs::write(note, format!("{}{ANNOUNCED_SUFFIX}", self.key)));
        self.publish_segment(keyring, rows, true)
    }

    fn publish_segment(
        &self,
        keyring: &Keyring,
        rows: &mut SegmentRows,
        is_last: bool,
    ) -> Result<SegmentName, SessionError> {
        rows.sort();
        // Hold the lock during the upload, because the segments of a session form a chain.
        let mut chain = self.chain.lock().unwrap_or_else(PoisonError::into_inner);
        let header = SegmentHeader {
            session: self.id,
            host: self.host.clone(),
            number: chain.names.len() as u32,
            previous: chain.last,
            certificate: keyring.certificate().clone(),
            publisher: None,
            replaces: Vec::new(),
            epoch: Some(self.epoch),
            is_last,
        };
        let sign = |hash: &[u8; 32]| keyring.sign(segment::SIGN_CONTEXT, hash);
        let object = segment::encode_segment(&header, rows, keyring.index_recipient(), sign)
            .map_err(SessionError::Segment)?;
        let name = segment::new_name(&self.id);
        let key = ObjectKey::new(segment::segment_key(&name)).map_err(SessionError::Store)?;
        let hash = ObjectHash(*blake3::hash(&object).as_bytes());
        if is_last && self.client.is_remote() {
            let pending = self.client.create_in_background(key, object);
            *lock(&self.last_sidecar) = pending.wait_for_object().map_err(SessionError::Store)?;
        } else {
            self.client.create(&key, object).map_err(SessionError::Store)?;
        }
        chain.last = Some(hash);
        chain.names.push(name);
        Ok(name)
    }

    pub(crate) fn segments(&self) -> SegmentChain {
        self.chain.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Commits: creates the snapshot's object, then makes sure that it is valid. Returns its hash.
    pub(crate) fn commit(self, keyring: &Keyring, snapshot: &Snapshot) -> Result<ObjectHash, SessionError> {
        let stored = self.store(keyring, snapshot).and_then(|(key, object)| {
            self.client.join(|| self.client.add_sidecar(&key, &object), || self.confirm(snapshot)).1?;
            Ok(ObjectHash(*blake3::hash(&object).as_bytes()))
        });
        self.wait_for_sidecar();
        // The session ends only now: a void record that no session explains counts as a loss.
        // One that too few replicas have is not acknowledged, so nobody may miss it.
        if stored.is_ok() && !self.client.is_below_quorum() {
            self.end()
        } else {
            self.abandon()
        }
        stored
    }

    fn wait_for_sidecar(&self) {
        // The write reports its own failure, as a warning.
        let _ = lock(&self.last_sidecar).take().map(PendingCreate::wait);
    }

    /// Fails unless the stored `snapshot` is valid. Any later prune will see it before deleting anything.
    fn confirm(&self, snapshot: &Snapshot) -> Result<(), SessionError> {
        let newest = epoch_store::newest_since(&self.client, &self.keyring, &self.epoch_state.epoch)?;
        let (start_epoch, newest_epoch) = (self.epoch, newest.number);
        if newest_epoch < start_epoch {
            return Err(EpochError::RolledBack { highest_seen: start_epoch, found: newest_epoch }.into());
        }
        if newest.has_invalidated(snapshot.epoch) {
            return Err(SessionError::InvalidatedByPrune);
        }
        if newest.removed_keys().any(|key| *key == self.keyring.signing_key().public()) {
            return Err(SessionError::Revoked);
        }
        Ok(())
    }

    fn store(&self, keyring: &Keyring, snapshot: &Snapshot) -> Result<(ObjectKey, Bytes), SessionError> {
        let object = Bytes::from(snapshot::encode(keyring, snapshot)?);
        let key = snapshot::object_key(&self.host, &self.id).map_err(SessionError::Store)?;
        match self.client.create_without_sidecar(&key, object.clone()) {
            Ok(()) => Ok((key, object)),
            Err(StoreError::AlreadyExists { .. }) => {
                // The existing object may be our own write, if the store's response was lost.
                let found = self.client.get_bounded(&key, limits::SNAPSHOT_MAX_BYTES);
                let is_own = found.map_err(SessionError::Store)? == object;
                if is_own { Ok((key, object)) } else { Err(SessionError::IdInUse) }
            }
            Err(error) => Err(SessionError::Store(error)),
        }
    }

    /// Ends without a snapshot; the next backup uses the published segments.
    pub fn abandon(self) {
        self.wait_for_sidecar();
        let is_announced = self.is_announced.load(Ordering::Relaxed);
        // If the failure cannot be recorded, keep the session's own record, which also explains the missing snapshot.
        if !is_announced || record_failure(&self.client, &self.keyring, &self.host, self.id).is_ok() {
            self.end();
        }
    }
}
