//! Snapshots: the records of backups. A backup commits only by creating its snapshot.

pub mod attachment;
pub(crate) mod chain;
pub mod choose;
pub mod clock;
pub(crate) mod dates;
pub mod engine;
pub mod listing;
pub mod local_heads;
pub mod machines;
pub mod mass_change;
pub(crate) mod newest;
pub mod session;
pub(crate) mod spares;

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::error::Error as _;
use std::path::PathBuf;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::error::CryptoError;
use crate::repo::config::RepositoryId;
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::layout::host_for_key;
use crate::repo::objects::record::{self, RecordError};
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::dates::DateClaims;
use crate::repo::snapshot::machines::BackupCounter;
use crate::repo::tree::{ChunkList, encode_id, is_zero, parse_id};
use crate::repo::validity::decisions::DecisionError;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::{VerifiedReadError, get_verified};
use crate::sys::exact_path::parse_escaped;
use crate::sys::parallel;

/// Minimum number of concurrent snapshot reads: each costs a round trip to the store.
const READ_CONCURRENCY_MIN: usize = 16;
const RECORDS_PER_BATCH: usize = 4096;
pub const SCHEMA: &str = "lifeboat.snapshot/1";
const SIGN_CONTEXT: &str = "snapshot";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    pub schema: String,
    /// Equal to the id of the session that made the snapshot.
    pub id: SnapshotId,
    pub host: String,
    /// The per-host sequence number, which increases along the chain.
    pub sequence: u64,
    /// Hash of the host's previous snapshot object; `None` for the first.
    pub previous: Option<ObjectHash>,
    /// When the backup began.
    pub time: Timestamp,
    /// When the snapshot was committed.
    pub finished: Timestamp,
    #[serde(default, skip_serializing_if = "DateClaims::is_empty")]
    pub dating: DateClaims,
    /// The configured job's name, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<String>,
    /// The sources as absolute paths, or the name of a stream; invalid UTF-8 is replaced.
    pub sources: Vec<String>,
    /// Unreachable sources and unreachable disks mounted below them, formatted like `sources`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// The user's tags, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The tree of `/`.
    pub root: RootChunks,
    /// The snapshot whose files cache was used to skip unchanged files, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<SnapshotId>,
    /// Number of segments that the session published.
    pub segments: u32,
    /// Hash of the last segment; `None` if there is none.
    pub last_segment: Option<ObjectHash>,
    /// The number of the epoch record that the backup used.
    pub epoch: u64,
    /// Number of sources that could not be read completely.
    pub faults: u64,
    pub statistics: SnapshotStats,
    /// Databases and other data stored beside the files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<Attachment>,
    pub tool: String,
    /// For a copy: the original snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<SnapshotOrigin>,
    /// For a rewritten snapshot: the one that it replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<SnapshotId>,
    /// True if derived from a snapshot by a revoked key. The signer then does not vouch for the contents.
    #[serde(default, rename = "untrusted", skip_serializing_if = "std::ops::Not::not")]
    pub is_untrusted: bool,
    /// True if the host knew that the snapshot before this one was lost, and not deleted by a prune.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_loss: bool,
    /// The names of the disks that took turns with the one that got this backup. They may have later ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_disks: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<SnapshotMachine>,
    /// For a snapshot that another program made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub imported: Option<ImportSource>,
    /// The machine's short name, if several machines share its host name. Not part of the record.
    #[serde(skip)]
    pub twin: Option<String>,
    /// The host's current name if it was renamed; set only by commands that follow renames. Not part of the record.
    #[serde(skip)]
    pub renamed_to: Option<String>,
    /// The key that signed the record; set when decoding. Not part of the record.
    #[serde(skip)]
    pub signer: Option<Certificate>,
}

impl Snapshot {
    /// A snapshot record with no contents, sequence number or flags, which began and finished at `time`.
    pub fn empty(id: SnapshotId, host: &str, time: Timestamp) -> Self {
        Self {
            schema: SCHEMA.into(),
            id,
            host: host.to_owned(),
            sequence: 0,
            previous: None,
            time,
            finished: time,
            dating: DateClaims::default(),
            job: None,
            sources: Vec::new(),
            missing: Vec::new(),
            tags: Vec::new(),
            user: None,
            root: RootChunks::default(),
            parent: None,
            segments: 0,
            last_segment: None,
            epoch: 0,
            faults: 0,
            statistics: SnapshotStats::default(),
            attachments: Vec::new(),
            tool: String::new(),
            origin: None,
            replaces: None,
            is_untrusted: false,
            follows_loss: false,
            other_disks: Vec::new(),
            machine: None,
            imported: None,
            twin: None,
            renamed_to: None,
            signer: None,
        }
    }

    /// The current name of its host.
    pub fn current_host(&self) -> &str {
        self.renamed_to.as_deref().unwrap_or(&self.host)
    }

    /// The paths of `sources`, which the record holds in escaped form.
    pub fn source_paths(&self) -> Vec<PathBuf> {
        self.sources.iter().map(|shown| parse_escaped(shown)).collect()
    }

    /// False for an import, which does not know what was excluded and so marks every directory as partially saved.
    pub fn records_exclusions(&self) -> bool {
        self.imported.is_none()
    }

    /// The paths of `missing`, which the record holds in escaped form.
    pub fn missing_paths(&self) -> Vec<PathBuf> {
        self.missing.iter().map(|shown| parse_escaped(shown)).collect()
    }

    /// Returns `(since, number)`: when the machine started numbering, in Unix seconds, and this snapshot's
    /// number. Among snapshots with the same `since`, the number gives the true order regardless of the
    /// clock.
    pub fn number(&self) -> Option<(i64, u64)> {
        let (machine, is_original) =
            (self.machine.as_ref()?, self.origin.is_none() && self.replaces.is_none());
        Some((machine.since.seconds, machine.sequence.or(is_original.then_some(self.sequence))?))
    }

    /// The original of this snapshot, which is stored in `repository`. A snapshot is its own original if it
    /// is not a copy, or if its contents were rewritten.
    pub(crate) fn original(&self, repository: RepositoryId) -> SnapshotOrigin {
        let own = SnapshotOrigin { repository, snapshot: self.id };
        self.trusted_origin().filter(|_| self.replaces.is_none()).unwrap_or(own)
    }

    /// The `origin`, unless a writer has signed it: a stolen key could pass anything off as a version of
    /// another host's snapshot.
    pub(crate) fn trusted_origin(&self) -> Option<SnapshotOrigin> {
        self.origin.filter(|_| self.signer.as_ref().is_none_or(|signer| signer.role >= Role::Maintainer))
    }

    /// The import metadata, unless a writer signed it. Otherwise an attacker with a stolen key could block the import
    /// of the real snapshot, and keep forged snapshots from being forgotten.
    pub fn trusted_import(&self) -> Option<&ImportSource> {
        self.imported.as_ref().filter(|_| self.is_by_maintainer())
    }

    fn is_by_maintainer(&self) -> bool {
        self.signer.as_ref().is_none_or(|signer| signer.role >= Role::Maintainer)
    }

    /// True if a maintainer has made this snapshot from another one.
    fn is_derived(&self) -> bool {
        self.is_by_maintainer() && (self.origin.is_some() || self.replaces.is_some())
    }

    /// True if this snapshot has faults and was made from another, which may have fewer.
    pub fn is_incomplete_version(&self) -> bool {
        self.faults > 0 && self.trusted_origin().is_some()
    }

    /// True if this is a version of `other` in `repository` that lacks data which `other` refers to.
    pub(crate) fn has_lost_more_than(&self, other: &Snapshot, repository: RepositoryId) -> bool {
        let is_version =
            self.original(repository) == other.original(repository) || self.replaces == Some(other.id);
        is_version && self.is_incomplete_version() && self.faults > other.faults
    }

    /// The `origin` and `replaces` of a snapshot that takes this one's place in `repository`.
    ///
    /// If nothing is removed on purpose, it keeps this one's identity, so that copies elsewhere still match.
    /// But a rewritten copy must stay marked as rewritten, or the removed data would be copied again.
    pub fn lineage(
        &self,
        repository: RepositoryId,
        removes_nothing: bool,
    ) -> (Option<SnapshotOrigin>, Option<SnapshotId>) {
        if removes_nothing && !(self.trusted_origin().is_some() && self.replaces.is_some()) {
            (Some(self.original(repository)), None)
        } else {
            (self.trusted_origin(), Some(self.id))
        }
    }
}

/// The machine that made a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMachine {
    pub id: String,
    /// When the machine made its first snapshot.
    pub since: Timestamp,
    /// The original sequence number. Unlike `Snapshot::sequence`, it is preserved in copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    /// The kernel's host name. The snapshot's host may come from a configuration that clones share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tally: Option<BackupCounter>,
}

/// Where an imported snapshot came from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportSource {
    /// `restic` or `tar`.
    pub from: String,
    /// The snapshot's id there, or the archive's name.
    pub name: String,
    /// A hash that identifies the source snapshot, so that it is not imported twice.
    pub identity: String,
}

/// Identifies a snapshot of any repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SnapshotOrigin {
    pub repository: RepositoryId,
    pub snapshot: SnapshotId,
}

/// The root tree's chunk list, encoded as in a tree entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootChunks {
    /// The chunk ids, if there are few enough to store inline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunks: Option<Vec<String>>,
    /// Otherwise, the ids of the meta chunks that hold the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunk_list: Option<Vec<String>>,
}

impl RootChunks {
    pub fn encode(list: &ChunkList) -> Self {
        let ids = Some(list.ids.iter().map(encode_id).collect());
        let (chunks, chunk_list) = if list.indirect { (None, ids) } else { (ids, None) };
        Self { chunks, chunk_list }
    }

    /// Decodes the list; `None` if it is invalid.
    pub fn decode(&self) -> Option<ChunkList> {
        let (ids, indirect) = match (&self.chunks, &self.chunk_list) {
            (Some(ids), None) => (ids, false),
            (None, Some(ids)) => (ids, true),
            _ => return None,
        };
        Some(ChunkList { ids: ids.iter().map(|id| parse_id(id)).collect::<Option<_>>()?, indirect })
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SnapshotStats {
    /// Files that the previous backup did not have.
    pub files_new: u64,
    pub files_changed: u64,
    pub files_unmodified: u64,
    /// Changed files whose contents differ, but whose size and modification time do not.
    #[serde(skip_serializing_if = "is_zero")]
    pub files_disguised: u64,
    pub dirs: u64,
    /// Links, pipes, sockets and devices.
    pub specials: u64,
    pub excluded: u64,
    /// Entries that vanished after their directory was listed.
    pub vanished: u64,
    /// Directories that were renamed or moved while the backup ran, and are included under both names.
    pub renamed_dirs: u64,
    pub total_bytes: u64,
    pub read_bytes: u64,
    /// Bytes that the repository did not have, before compression.
    pub new_bytes: u64,
    pub stored_bytes: u64,
    pub packs: u64,
    pub new_chunks: u64,
    /// True if a server's files were read for the first time. If the job had them before, it was in another form.
    #[serde(skip)]
    pub is_first_of_files: bool,
    /// Set if this backup found that file contents were destroyed since the previous backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspicion: Option<Suspicion>,
    /// When the last snapshot before this loss was finished. Without `suspicion`, the loss is too small for an alarm so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_after: Option<Timestamp>,
    /// While losses are suspected and not acknowledged: when the last snapshot before all of them was finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sound_until: Option<Timestamp>,
}

/// How a backup differed from the earlier ones of its job, as after ransomware or the loss of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Suspicion {
    Shrunk,
    ManyFiles,
    ManyBytes,
    Incompressible,
    Disguised,
    /// A reason added by a later release.
    #[serde(other)]
    Other,
}

#[derive(Debug)]
pub struct StoredSnapshot {
    /// Taken from the object's key.
    pub id: SnapshotId,
    /// Taken from the object's key.
    pub host: String,
    pub hash: ObjectHash,
    pub snapshot: Result<Snapshot, SnapshotError>,
}

/// A snapshot that cannot be read or found.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("the snapshots cannot be read")]
    Store(#[source] StoreError),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Decisions(#[from] DecisionError),
    #[error("snapshot {id} is damaged: {what}")]
    Damaged { id: String, what: String },
    /// The key is from before a rotation and does not open the record, which may well be intact.
    #[error("snapshot {id} cannot be checked: {reason}")]
    KeyTooOld { id: String, reason: String },
    #[error("there is no snapshot {spec}; `lifeboat snapshots` lists them")]
    NotFound { spec: String },
    #[error("there is no snapshot {spec}: {available}")]
    NoMatch { spec: String, available: String },
    /// All snapshots are newer than the requested time.
    #[error("{spec}: no snapshot is that old; the oldest is {oldest}")]
    TooOld { spec: String, oldest: String },
    /// This machine's files would be overwritten from another host's snapshot.
    #[error(
        "{spec} is a snapshot of {host}, but this host is {local_host}; to use it anyway, specify {full_spec}"
    )]
    OtherHost { spec: String, host: String, local_host: String, full_spec: String },
    /// The time in a snapshot name is invalid.
    #[error("there is no snapshot {spec}: {why}")]
    InvalidTime { spec: String, why: String },
    #[error("{spec:?} matches {count} snapshots; specify more digits of the id")]
    Ambiguous { spec: String, count: usize },
    #[error("the snapshot cannot be written")]
    Encode(#[source] RecordError),
}

impl SnapshotError {
    /// Whether the store refuses to return the record, which may still be intact.
    pub(crate) fn is_withheld(&self) -> bool {
        matches!(self, SnapshotError::Store(error) if error.is_denied_or_cold())
    }

    /// Why one snapshot cannot be read, for a message that already names the snapshot.
    fn reason(&self) -> String {
        match self {
            SnapshotError::Damaged { what, .. } | SnapshotError::KeyTooOld { reason: what, .. } => {
                what.clone()
            }
            SnapshotError::Store(error) => match error.source() {
                Some(source) => format!("{error}: {source}"),
                None => error.to_string(),
            },
            error => error.to_string(),
        }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            SnapshotError::Store(error) => error.kind(),
            SnapshotError::Key(error) => error.kind(),
            SnapshotError::Decisions(error) => error.kind(),
            SnapshotError::Damaged { .. } => ErrorKind::Damage,
            SnapshotError::KeyTooOld { .. } => ErrorKind::Key,
            SnapshotError::NotFound { .. }
            | SnapshotError::NoMatch { .. }
            | SnapshotError::TooOld { .. }
            | SnapshotError::OtherHost { .. }
            | SnapshotError::InvalidTime { .. }
            | SnapshotError::Ambiguous { .. } => ErrorKind::Usage,
            _ => ErrorKind::Failed,
        }
    }
}

/// The id of a snapshot of `host`: 12 random bytes, then 4 bytes of the host name's hash.
///
/// Ids are tied to hosts because decisions and ledgers refer to snapshots by id alone. Otherwise an attacker
/// with another host's key could reuse the id of one of this host's snapshots, and forgetting either would
/// forget both.
pub fn id_of(host: &str, random: [u8; 12]) -> SnapshotId {
    let mut id = [0; 16];
    id[..12].copy_from_slice(&random);
    id[12..].copy_from_slice(&blake3::hash(host_for_key(host).as_bytes()).as_bytes()[..4]);
    SnapshotId(id)
}

/// Whether `id` was made for `host`.
pub fn id_belongs_to(host: &str, id: &SnapshotId) -> bool {
    id.0[12..] == id_of(host, [0; 12]).0[12..]
}

pub fn snapshot_key(host: &str, id: &SnapshotId) -> String {
    format!("{}{host}/{id}", ObjectKind::Snapshot.prefix())
}

/// Parses an object key; `None` if it is not a snapshot's.
pub fn parse_key(key: &str) -> Option<(&str, SnapshotId)> {
    let (host, id) = key.strip_prefix(ObjectKind::Snapshot.prefix())?.split_once('/')?;
    Some((host, SnapshotId::parse(id)?))
}

/// Picks the snapshots out of `metas`. If an id appears under several hosts, keeps only the host whose hash
/// the id contains. Older ids are fully random and belong to no host.
fn retain_snapshot_objects(metas: &mut Vec<ObjectMeta>) {
    let parsed_keys = || metas.iter().filter_map(|meta| parse_key(meta.key.as_str()));
    let mut disputed: HashSet<SnapshotId> =
        parsed_keys().filter(|(host, id)| !id_belongs_to(host, id)).map(|(_, id)| id).collect();
    if !disputed.is_empty() {
        disputed = parsed_keys()
            .filter(|(host, id)| disputed.contains(id) && id_belongs_to(host, id))
            .map(|(_, id)| id)
            .collect();
    }
    metas.retain(|meta| {
        parse_key(meta.key.as_str())
            .is_some_and(|(host, id)| !disputed.contains(&id) || id_belongs_to(host, &id))
    });
}

/// The key, host and id of each snapshot among `metas`.
pub(super) fn parse_objects(mut metas: Vec<ObjectMeta>) -> Vec<(ObjectKey, String, SnapshotId)> {
    retain_snapshot_objects(&mut metas);
    let parse = |meta: ObjectMeta| {
        let (host, id) = parse_key(meta.key.as_str()).map(|(host, id)| (host.to_owned(), id))?;
        Some((meta.key, host, id))
    };
    metas.into_iter().filter_map(parse).collect()
}

/// The object of `snapshot`: signed, compressed, padded, and encrypted for the meta recipient.
pub fn encode(keyring: &Keyring, snapshot: &Snapshot) -> Result<Vec<u8>, SnapshotError> {
    let (recipient, max_bytes) = (keyring.meta_recipient(), limits::SNAPSHOT_MAX_BYTES);
    record::seal(keyring, SIGN_CONTEXT, snapshot, recipient, max_bytes).map_err(SnapshotError::Encode)
}

pub fn decode(
    keyring: &Keyring,
    host: &str,
    id: &SnapshotId,
    object: &[u8],
) -> Result<Snapshot, SnapshotError> {
    let damaged = |reason: String| SnapshotError::Damaged { id: id.to_string(), what: reason };
    let identities = keyring.meta_identities("reading snapshots")?;
    let (mut snapshot, certificate): (Snapshot, _) =
        record::unseal(keyring, SIGN_CONTEXT, object, identities, limits::SNAPSHOT_MAX_BYTES).map_err(
            |error| match (error, keyring.require_newest_keys()) {
                (RecordError::Crypto(CryptoError::NoMatchingKey), Err(outdated)) => {
                    SnapshotError::KeyTooOld { id: id.to_string(), reason: outdated.to_string() }
                }
                (error, _) => damaged(error.to_string()),
            },
        )?;
    if snapshot.schema != SCHEMA {
        return Err(damaged(format!("its schema is {:?}", snapshot.schema)));
    }
    // A case-insensitive share lists a folder with the case in which it was created.
    let host_matches_key = host_for_key(&snapshot.host).eq_ignore_ascii_case(host);
    if snapshot.id != *id || !host_matches_key || !certificate.allows_host(&snapshot.host) {
        return Err(damaged("it is stored under another name, or was signed by another host".into()));
    }
    if snapshot.root.decode().is_none() {
        return Err(damaged("it has no root tree".into()));
    }
    snapshot.signer = Some(certificate);
    Ok(snapshot)
}

/// Fetches and decodes a snapshot. Also returns the object's hash, or zeros if nothing was fetched.
pub(super) fn read_object(
    client: &Client,
    keyring: &Keyring,
    key: &ObjectKey,
    host: &str,
    id: &SnapshotId,
) -> ReadObject {
    let hash = Cell::new(ObjectHash([0; 32]));
    // An insufficient role is not damage, so it must not trigger a refetch.
    let decode = |object: &Bytes| {
        hash.set(ObjectHash(*blake3::hash(object).as_bytes()));
        match decode(keyring, host, id, object) {
            Err(error @ SnapshotError::Damaged { .. }) => Err(error),
            decoded => Ok(decoded),
        }
    };
    let read = match get_verified(client, key, limits::SNAPSHOT_MAX_BYTES, decode) {
        Ok(decoded) => decoded,
        Err(VerifiedReadError::Damaged(error)) => Err(error),
        Err(VerifiedReadError::Store(error)) => Err(SnapshotError::Store(error)),
    };
    (hash.get(), read)
}

/// A snapshot's object: its hash and its contents.
type ReadObject = (ObjectHash, Result<Snapshot, SnapshotError>);

/// Like [`listing::list_again`], for the objects `metas`.
pub(super) fn read_listed(
    client: &Client,
    keyring: &Keyring,
    metas: Vec<ObjectMeta>,
    earlier: Vec<StoredSnapshot>,
) -> Result<Vec<StoredSnapshot>, SnapshotError> {
    // Records are large and many, so they stay in one vector.
    let (mut listed, mut objects) = (earlier, parse_objects(metas));
    let mut unread: HashMap<(SnapshotId, String), ObjectKey> =
        objects.drain(..).map(|(key, host, id)| ((id, host), key)).collect();
    listed.retain(|entry| entry.snapshot.is_ok() && unread.remove(&(entry.id, entry.host.clone())).is_some());
    objects.extend(unread.into_iter().map(|((id, host), key)| (key, host, id)));
    objects.sort_unstable();
    listed.reserve_exact(objects.len());
    for batch in objects.chunks(RECORDS_PER_BATCH) {
        let read = parallel::map(
            client.concurrency(batch.len()).max(READ_CONCURRENCY_MIN),
            batch,
            |(key, host, id)| read_object(client, keyring, key, host, id),
        );
        for ((_, host, id), (hash, read)) in batch.iter().zip(read) {
            let snapshot = match read {
                Err(SnapshotError::Store(StoreError::NotFound { .. })) => continue,
                Err(SnapshotError::Store(error)) if !error.affects_one_object() => {
                    return Err(SnapshotError::Store(error));
                }
                snapshot => snapshot,
            };
            listed.push(StoredSnapshot { id: *id, host: host.clone(), hash, snapshot });
        }
    }
    sort(&mut listed);
    Ok(listed)
}

/// Oldest first; unreadable ones at the end.
fn sort(listed: &mut [StoredSnapshot]) {
    listed.sort_by_cached_key(|entry| match &entry.snapshot {
        Ok(snapshot) => (0, snapshot.time, snapshot.sequence, entry.id),
        Err(_) => (1, Timestamp::default(), 0, entry.id),
    });
}

pub fn object_key(host: &str, id: &SnapshotId) -> Result<ObjectKey, StoreError> {
    ObjectKey::new(snapshot_key(&host_for_key(host), id))
}
