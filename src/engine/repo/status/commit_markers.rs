//! Uses index segments to detect lost snapshots that are neither listed nor known to a prune.
//!
//! A listing can be silently incomplete, and nothing else refers to a host's newest snapshot. But a session marks its
//! last segment before it commits. If the snapshot of such a session is not listed, there must be an explanation:
//! either a decision, or the session record that an unfinished or failed session leaves behind.
//!
//! Earlier releases mark nothing. Their segments count as evidence only for a host that has no snapshot at all.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::ids::SnapshotId;
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::index::segment::{self, Segment, decode_segment};
use crate::repo::keys::certificate::Certificate;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::layout::host_for_key;
use crate::repo::open::Repository;
use crate::repo::open::cache::{read_cache_file, write_cache_file};
use crate::repo::snapshot::StoredSnapshot;
use crate::repo::snapshot::session;
use crate::repo::status::loss::LossEvidence;
use crate::repo::status::records::ValidityRecords;
use crate::repo::validity::epoch_store;
use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::{VerifiedReadError, get_verified};
use crate::sys::parallel;

/// The cache file for segment headers. Segments are immutable, so entries stay valid.
const FILE: &str = "segment-headers";
/// Larger segments are read one by one, so that memory stays bounded.
const SMALL_SEGMENT_MAX_BYTES: u64 = 1 << 20;
const READ_CONCURRENCY: usize = 16;

/// A session that may have made a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitMarker {
    pub session: SnapshotId,
    /// In the form used in object keys.
    pub host: String,
    /// The epoch of a session that has marked its last segment; `None` for one of an earlier release.
    pub epoch: Option<u64>,
    pub signer: PublicKey,
    pub is_writer: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CommitMarkers {
    pub markers: Vec<CommitMarker>,
    /// The sessions that have not ended or have failed, each with the key of the record that says so.
    pub unfinished_sessions: HashMap<SnapshotId, String>,
    /// The hosts that have a note.
    pub hosts_with_notes: HashSet<String>,
    /// When the last prune began to list the snapshots for its ledger; read only if it matters.
    pub listed_at: Option<Timestamp>,
}

impl CommitMarkers {
    /// Reads the commit markers in the index. Call before listing the snapshots.
    pub(super) fn read(repository: &Repository) -> Result<Self, StoreError> {
        let listed = repository.client().list(ObjectKind::Segment.prefix())?;
        let mut cached: BTreeMap<String, Option<CommitMarker>> = read_cache_file(repository, FILE);
        let (cached_count, stored) =
            (cached.len(), listed.iter().map(|meta| meta.key.as_str()).collect::<HashSet<_>>());
        cached.retain(|key, _| stored.contains(key.as_str()));
        let is_new = |meta: &&ObjectMeta| {
            segment::segment_name(meta.key.as_str()).is_some() && !cached.contains_key(meta.key.as_str())
        };
        let (small, large): (Vec<_>, Vec<_>) =
            listed.iter().filter(is_new).partition(|meta| meta.size <= SMALL_SEGMENT_MAX_BYTES);
        let is_changed = cached.len() != cached_count || !small.is_empty() || !large.is_empty();
        for (threads, metas) in [(repository.client().concurrency(READ_CONCURRENCY), small), (1, large)] {
            let read = parallel::try_map(threads, &metas, |meta| read_marker(repository, &meta.key))?;
            cached.extend(
                metas.iter().zip(read).filter_map(|(meta, marker)| Some((meta.key.to_string(), marker?))),
            );
        }
        if is_changed {
            write_cache_file(repository, FILE, &cached);
        }
        Ok(Self { markers: cached.into_values().flatten().collect(), ..Self::default() })
    }

    /// Reads the sessions and host notes that may explain markers without a listed snapshot, and void records that no
    /// prune has seen.
    pub(super) fn load_explanations(
        &mut self,
        repository: &Repository,
        records: &ValidityRecords,
        listed: &[StoredSnapshot],
    ) -> Result<(), StoreError> {
        let (client, keyring) = (repository.client(), repository.keyring());
        let has_unseen = listed.iter().any(|entry| records.is_unseen_void(entry));
        if has_unseen && let Some(heads) = records.visibility.epoch.heads {
            self.listed_at = epoch_store::time_of(client, keyring, heads.number.saturating_sub(1));
        }
        let unresolved = self.unresolved(records, listed);
        if unresolved.iter().any(|marker| marker.epoch.is_none() && !marker.is_writer) {
            let notes = client.list(ObjectKind::HostNote.prefix())?;
            let hosts = notes.iter().filter_map(|meta| meta.key.as_str().split('/').nth(1));
            self.hosts_with_notes = hosts.map(str::to_owned).collect();
        }
        if has_unseen || !self.unresolved(records, listed).is_empty() {
            self.unfinished_sessions.extend(session::unfinished(client, keyring)?);
        }
        Ok(())
    }

    /// The markers of sessions whose snapshot is not listed, was not discarded, and was not covered by an earlier
    /// prune.
    pub(super) fn unresolved(
        &self,
        records: &ValidityRecords,
        listed: &[StoredSnapshot],
    ) -> Vec<&CommitMarker> {
        let (epoch, heads) = (&records.visibility.epoch, records.heads.as_ref());
        let ids: HashSet<SnapshotId> = listed.iter().map(|entry| entry.id).collect();
        let hosts: HashSet<String> = listed.iter().map(|entry| entry.host.to_ascii_lowercase()).collect();
        let is_new_host = |host: &str| {
            let is_unseen = heads.is_some_and(|heads| heads.is_complete() && heads.highest(host).is_none());
            (epoch.settled == 0 || is_unseen) && !hosts.contains(&host.to_ascii_lowercase())
        };
        let is_unresolved = |marker: &&CommitMarker| {
            !ids.contains(&marker.session)
                && marker.epoch.map_or_else(|| is_new_host(&marker.host), |number| number >= epoch.settled)
                && !epoch.removed_keys().any(|key| *key == marker.signer)
                && !records.visibility.decisions.is_forgotten(&marker.session)
                && !heads.is_some_and(|heads| heads.saw_unreadable(&marker.session))
        };
        self.markers.iter().filter(is_unresolved).collect()
    }

    /// The losses that only the index reveals.
    pub(super) fn losses(&self, records: &ValidityRecords, listed: &[StoredSnapshot]) -> Vec<LossEvidence> {
        let is_unexplained = |id: &SnapshotId| !self.unfinished_sessions.contains_key(id);
        let mut unresolved = self.unresolved(records, listed);
        // Checks with a restorer's key publish segments too, under the name of a host that makes no backups.
        unresolved.retain(|marker| {
            marker.epoch.is_some() || marker.is_writer || self.hosts_with_notes.contains(&marker.host)
        });
        let unlisted = unresolved.iter().filter(|marker| is_unexplained(&marker.session));
        let unlisted: BTreeSet<_> = unlisted.map(|marker| (marker.host.clone(), marker.session)).collect();
        // A backup that a prune invalidated finished after the prune's listing, and never reported success.
        let was_missed = |entry: &&StoredSnapshot| {
            let finished = entry.snapshot.as_ref().ok().map(|one| one.finished);
            records.is_unseen_void(entry)
                && is_unexplained(&entry.id)
                && finished.zip(self.listed_at).is_some_and(|(finished, listed_at)| finished < listed_at)
        };
        let returned = listed.iter().filter(was_missed);
        let returned =
            returned.map(|entry| LossEvidence::Returned { host: entry.host.clone(), id: entry.id });
        unlisted.into_iter().map(|(host, id)| LossEvidence::Unlisted { host, id }).chain(returned).collect()
    }
}

/// The commit marker in the segment `key`, if any. The outer `None` means that the segment is unreadable, which is
/// reported elsewhere.
fn read_marker(repository: &Repository, key: &ObjectKey) -> Result<Option<Option<CommitMarker>>, StoreError> {
    let keyring = repository.keyring();
    let decode = |object: &Bytes| {
        let segment = decode_segment(keyring.index_identities(), object).map_err(drop)?;
        let signer = verify_segment(keyring, &segment).map_err(drop)?.certificate;
        Ok::<_, ()>(marker_of(&segment, &signer))
    };
    match get_verified(repository.client(), key, limits::SEGMENT_MAX_BYTES, decode) {
        Ok(marker) => Ok(Some(marker)),
        Err(VerifiedReadError::Store(error)) if !error.affects_one_object() => Err(error),
        Err(_) => Ok(None),
    }
}

fn marker_of(segment: &Segment, signer: &Certificate) -> Option<CommitMarker> {
    let header = &segment.header;
    let is_marker = header.publisher.is_none() && (header.is_last || header.epoch.is_none());
    is_marker.then(|| CommitMarker {
        session: header.session,
        host: host_for_key(&header.host),
        epoch: header.epoch,
        signer: signer.public_key,
        is_writer: signer.role == Role::Writer,
    })
}
