//! Uses the versions in a store to find what its plain listing hides: overwritten objects, deleted runbooks
//! and evidence, and whether all snapshots have vanished.
//!
//! Lifeboat itself never deletes runbooks or evidence, so if one is hidden, somebody else did it. The plain
//! listing no longer shows it: its lock would not be renewed, and a later sweep would delete it permanently.

use std::collections::BTreeSet;

use crate::base::time::Timestamp;
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::{LockError, Place, contents};
use crate::repo::objects::evidence::{EVIDENCE_PREFIX, RUNBOOKS_PREFIX};
use crate::repo::snapshot::parse_key;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::past::by_key;
use crate::store::vault::{ObjectVersion, is_locked_kind};

/// The top-level folders that belong to a repository.
const FOLDERS: &[&str] = &[
    "packs",
    "index",
    "snapshots",
    "keys",
    "sessions",
    "epochs",
    "decisions",
    "hosts",
    "evidence",
    "runbooks",
    "wal",
    "probe",
    "aside",
    "gc",
    "claims",
];

/// True if an object of this name belongs to a repository.
pub fn is_ours(key: &Key) -> bool {
    match key.as_str().split_once('/') {
        Some((folder, _)) => FOLDERS.contains(&folder),
        None => key.as_str() == "config",
    }
}

/// True if a write-once object no longer has its original contents. `versions` comes from `contents`. The
/// oldest version is the original, because nobody else can know the name before it is first written.
pub fn is_overwritten(versions: &[ObjectVersion]) -> bool {
    let (Some(newest), Some(oldest)) = (versions.first(), versions.iter().rfind(|one| !one.is_marker)) else {
        return false;
    };
    let is_same = newest.size == oldest.size && newest.etag.is_some() && newest.etag == oldest.etag;
    let is_created_once = is_locked_kind(&newest.key) && newest.key.as_str() != "config";
    is_created_once && !newest.is_marker && newest.id != oldest.id && !is_same
}

/// True if the object is a deleted runbook, or deleted evidence written at or after `since`. `versions` lists
/// the newest first.
pub fn is_deleted_record(versions: &[ObjectVersion], since: Timestamp) -> bool {
    let Some(newest) = versions.first().filter(|newest| newest.is_marker) else { return false };
    let is_young = |one: &ObjectVersion| !one.is_marker && one.modified >= since;
    match newest.key.as_str() {
        key if key.starts_with(RUNBOOKS_PREFIX) => versions.iter().any(|one| !one.is_marker),
        key => key.starts_with(EVIDENCE_PREFIX) && versions.iter().any(is_young),
    }
}

/// Objects whose originals were hidden, so that renewing locks cannot protect them.
#[derive(Debug, Default)]
pub struct HiddenObjects {
    /// Write-once objects that were overwritten.
    pub overwritten: BTreeSet<String>,
    /// Deleted runbooks and evidence.
    pub deleted: BTreeSet<String>,
}

impl HiddenObjects {
    /// Examines `place`, ignoring evidence older than `since`. Finds nothing if versions cannot be listed.
    pub fn of(place: &Place, since: Timestamp) -> Result<Self, LockError> {
        let all = listed(place, "")?.unwrap_or_default();
        let mut struck = Self::default();
        for versions in by_key(&all) {
            if is_overwritten(versions) {
                struck.overwritten.insert(versions[0].key.to_string());
            } else if is_deleted_record(versions, since) {
                struck.deleted.insert(versions[0].key.to_string());
            }
        }
        Ok(struck)
    }

    /// Problems for the report of a renewal: overwritten objects among `keys`, whose lock would only protect
    /// the present contents, and all deleted records, which a renewal cannot reach.
    pub fn troubles(&self, keys: &[Key]) -> Vec<ObjectFailure> {
        let failure = |key: &str, what: &str| {
            let why = format!(
                "it was {what}, and the original version's lock is not renewed: bring it back with \
                 `lifeboat recover`"
            );
            ObjectFailure { key: key.to_owned(), why }
        };
        let is_overwritten = |key: &&Key| self.overwritten.contains(key.as_str());
        let overwritten = keys.iter().filter(is_overwritten).map(|key| failure(key.as_str(), "overwritten"));
        overwritten.chain(self.deleted.iter().map(|key| failure(key, "deleted"))).collect()
    }
}

/// Reports a problem if the store once had snapshots. Call only when none is left.
pub fn vanished(place: &Place) -> Result<Option<ObjectFailure>, LockError> {
    let all = listed(place, "snapshots/")?.unwrap_or_default();
    let is_one = |versions: &&[ObjectVersion]| {
        parse_key(versions[0].key.as_str()).is_some() && versions.iter().any(|version| !version.is_marker)
    };
    let count = by_key(&all).filter(is_one).count();
    let why = format!(
        "no snapshot is left to keep locked, and {count} were deleted; if that was not intended, bring \
         them back with `lifeboat recover`"
    );
    Ok((count > 0).then(|| ObjectFailure { key: "snapshots/".into(), why }))
}

/// The versions below `prefix`; `None` if they cannot be listed.
fn listed(place: &Place, prefix: &str) -> Result<Option<Vec<ObjectVersion>>, LockError> {
    let Some(vault) = place.client.store().vault() else { return Ok(None) };
    match contents::versions(place, vault, prefix) {
        Ok(all) => Ok(Some(all)),
        Err(StoreError::Denied { .. } | StoreError::Unsupported { .. }) => Ok(None),
        Err(error) => Err(LockError::Store(error)),
    }
}
