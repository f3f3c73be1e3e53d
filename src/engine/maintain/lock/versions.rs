//! Uses the versions in a store to find what its plain listing hides: overwritten objects, deleted runbooks
//! and evidence, and whether all snapshots have vanished.
//!
//! Lifeboat itself never deletes runbooks or evidence, so if one is hidden, somebody else did it. The plain
//! listing no longer shows it: its lock would not be renewed, and a later sweep would delete it permanently.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::SnapshotId;
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::maintain::lock::contents::try_list_versions;
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::{LockStore, ObjectLockError, hidden_wal};
use crate::repo::objects::copies::{CopyValidity, verify_copy};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::read::verified;
use crate::repo::snapshot::parse_key;
use crate::repo::status::retained::RetainedSet;
use crate::repo::validity::decisions::{self, Decision, DecisionKind, Decisions};
use crate::store::as_of::group_by_key;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar;
use crate::store::vault::{ObjectVersion, is_locked_kind};
use crate::sys::parallel;

/// True if an object of this name belongs to a repository, as far as this release knows.
pub fn is_repository_object(key: &ObjectKey) -> bool {
    key.kind() != ObjectKind::Foreign
        && (key.kind() != ObjectKind::Parity || sidecar::object_of(key).is_some())
}

/// True if a write-once object no longer has its original contents. `versions` comes from `contents`. The
/// oldest version is the original, because nobody else can know the name before it is first written.
fn is_overwritten(versions: &[ObjectVersion]) -> bool {
    let (Some(newest), Some(oldest)) = (versions.first(), versions.iter().rfind(|one| !one.is_delete_marker))
    else {
        return false;
    };
    let is_same = newest.size == oldest.size && newest.etag.is_some() && newest.etag == oldest.etag;
    let is_write_once = is_locked_kind(&newest.key) && newest.key.kind() != ObjectKind::Config;
    is_write_once && !newest.is_delete_marker && newest.id != oldest.id && !is_same
}

/// True if the object is a deleted runbook, or deleted evidence written at or after `since`. `versions` lists
/// the newest first.
fn is_deleted_record(versions: &[ObjectVersion], since: Timestamp) -> bool {
    let Some(newest) = versions.first().filter(|newest| newest.is_delete_marker) else { return false };
    let is_recent = |one: &ObjectVersion| !one.is_delete_marker && one.modified >= since;
    let kind = newest.key.kind();
    kind == ObjectKind::Runbook && versions.iter().any(|one| !one.is_delete_marker)
        || kind == ObjectKind::Evidence
            && !verified::is_list(newest.key.as_str())
            && versions.iter().any(is_recent)
}

/// Objects whose originals were hidden, so that renewing locks cannot protect them.
#[derive(Debug, Default)]
pub struct HiddenObjects {
    /// Write-once objects that were overwritten.
    pub overwritten: BTreeSet<String>,
    /// Deleted runbooks and evidence, protections that were never released, and needed WAL files.
    pub deleted: BTreeSet<String>,
}

impl HiddenObjects {
    /// Examines `store`, ignoring evidence older than `since`. Finds nothing if versions cannot be listed. Without
    /// `retained`, which takes a maintainer's key, it cannot tell which decisions and WAL files matter.
    pub fn of(
        store: &LockStore,
        since: Timestamp,
        retained: Option<(&Repository, &RetainedSet)>,
    ) -> Result<Self, ObjectLockError> {
        let all_versions = try_list_versions(store, "")?.unwrap_or_default();
        let (mut objects, keyring) = (Self::default(), retained.map(|(repository, _)| repository.keyring()));
        // A name that several hosts can write may first have held a planted object, which `recover` has since removed.
        let is_valid = |key: &ObjectKey| {
            let body =
                key.is_contested().then(|| store.client.get_bounded(key, limits::SEGMENT_MAX_BYTES).ok());
            let keyring_and_body = keyring.zip(body.flatten());
            keyring_and_body.is_some_and(|(keyring, body)| {
                verify_copy(keyring, &|_| None, key, &body) == CopyValidity::Valid
            })
        };
        let is_junk = |version: &ObjectVersion| {
            version.is_delete_marker
                || keyring.is_some_and(|keyring| hidden_wal::is_junk(store, keyring, version))
        };
        for versions in group_by_key(&all_versions) {
            if is_overwritten(versions) && !is_valid(&versions[0].key) {
                objects.overwritten.insert(versions[0].key.to_string());
            } else if is_deleted_record(versions, since) && !versions.iter().all(is_junk) {
                objects.deleted.insert(versions[0].key.to_string());
            }
        }
        if let Some(retained) = retained.filter(|_| !all_versions.is_empty()) {
            objects.deleted.extend(deleted_protections(store, &all_versions, retained)?);
            objects.deleted.extend(
                hidden_wal::needed_hidden_files(store, &all_versions, retained)?
                    .iter()
                    .map(ObjectKey::to_string),
            );
        }
        Ok(objects)
    }

    /// Problems for the report of a renewal: overwritten objects among `keys`, whose lock would only protect
    /// the present contents, and all deleted records, which a renewal cannot reach.
    pub fn failures(&self, keys: &[ObjectKey]) -> Vec<ObjectFailure> {
        let failure = |key: &str, what: &str| {
            let why = format!(
                "it was {what}, and the original version's lock is not renewed: restore it with \
                 `lifeboat recover`"
            );
            ObjectFailure::new(key, why)
        };
        let is_overwritten = |key: &&ObjectKey| self.overwritten.contains(key.as_str());
        let overwritten = keys.iter().filter(is_overwritten).map(|key| failure(key.as_str(), "overwritten"));
        overwritten.chain(self.deleted.iter().map(|key| failure(key, "deleted"))).collect()
    }
}

/// The keys of the hidden decisions that would protect a visible snapshot.
fn deleted_protections(
    store: &LockStore,
    all_versions: &[ObjectVersion],
    (repository, kept): (&Repository, &RetainedSet),
) -> Result<Vec<String>, ObjectLockError> {
    let (vault, keyring) = (store.vault()?, repository.keyring());
    let hidden = group_by_key(all_versions)
        .filter(|versions| versions[0].is_delete_marker && versions[0].key.kind() == ObjectKind::Decision);
    let originals = hidden.filter_map(|versions| versions.iter().rfind(|one| !one.is_delete_marker));
    let originals: Vec<_> = originals.filter(|one| spare::original_of(one.key.as_str()).is_none()).collect();
    let hidden = parallel::map(store.client.concurrency(originals.len()), &originals, |one| {
        let body =
            store.client.block_on(vault.get_version(&one.key, &one.id, limits::RECORD_MAX_BYTES)).ok()?;
        decisions::decode(keyring, &one.key, &body).ok().flatten()
    });
    let hidden: Vec<Decision> = hidden.into_iter().flatten().collect();
    let visible_decisions = &kept.visibility.decisions;
    let (protected_now, with_hidden) = (
        visible_decisions.protected(kept.now),
        Decisions::of([&visible_decisions.all[..], &hidden].concat()),
    );
    let protected_with_hidden = with_hidden.protected(kept.now);
    let unprotected: HashSet<SnapshotId> = kept
        .visible
        .iter()
        .map(|one| one.id)
        .filter(|id| protected_with_hidden.contains_key(id) && !protected_now.contains_key(id))
        .collect();
    let protections = hidden.iter().filter(|one| one.kind == DecisionKind::Protect);
    let lost = protections.filter(|one| one.snapshots.iter().any(|id| unprotected.contains(id)));
    Ok(lost.map(|one| decisions::name_of(&one.name)).collect())
}

/// Reports a problem if the store once had snapshots. Call only when none is left.
pub fn check_vanished_snapshots(store: &LockStore) -> Result<Option<ObjectFailure>, ObjectLockError> {
    let all = try_list_versions(store, ObjectKind::Snapshot.prefix())?.unwrap_or_default();
    let is_snapshot_record = |versions: &&[ObjectVersion]| {
        parse_key(versions[0].key.as_str()).is_some()
            && versions.iter().any(|version| !version.is_delete_marker)
    };
    let count = group_by_key(&all).filter(is_snapshot_record).count();
    let why = format!(
        "no snapshot is left to keep locked, and {count} were deleted; if that was not intended, restore \
         them with `lifeboat recover`"
    );
    Ok((count > 0).then(|| ObjectFailure::new(ObjectKind::Snapshot.prefix(), why)))
}
