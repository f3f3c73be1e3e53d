//! Copies a repository to another store, object by object, so that it keeps its keys, ids and history.
//!
//! Nothing is decrypted, and nothing is deleted. Each object follows those that it refers to, and the config comes after
//! them, so an interrupted transfer leaves no repository, and the next one continues it.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::limits;
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{CopyOrder, ObjectKind};
use crate::store::sidecar;
use crate::sys::parallel;

/// Each transfer holds a whole pack in memory.
const CONCURRENCY: usize = 4;
/// Backups and prunes may change the source meanwhile; each pass copies what the one before has missed.
const PASSES_MAX: usize = 8;

/// What happens to an object that both stores have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExistingObjects {
    /// All stay as they are.
    Skip,
    /// Those that several histories may have under one name must be equal. Others are replaced if their sizes differ.
    Keep,
    /// Like `Keep`, but an earlier transfer has written all of them, so any that differs is replaced.
    Update,
    /// Like `Update`, and every object is compared, because the source has been repaired since.
    Compare,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferStats {
    pub copied_objects: u64,
    pub copied_bytes: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{location} has a copy of this repository with another history: its {key} differs")]
    Diverged { location: String, key: String },
    #[error("the repository changes faster than it is copied; run this again while no backup is running")]
    Unsettled,
}

impl TransferError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            TransferError::Store(error) => error.kind(),
            TransferError::Diverged { .. } => ErrorKind::Usage,
            TransferError::Unsettled => ErrorKind::Busy,
        }
    }
}

/// Copies objects until the listing of `target` has each that `source` has.
pub fn transfer(
    source: &Client,
    target: &Client,
    existing: ExistingObjects,
    monitor: &dyn Monitor,
) -> Result<TransferStats, TransferError> {
    let is_wanted = |key: &ObjectKey| ![ObjectKind::Probe, ObjectKind::Foreign].contains(&key.kind());
    transfer_some((source, target), existing, &is_wanted, monitor)
}

/// Like [`transfer`], for the objects that are wanted, and their sidecars.
pub(crate) fn transfer_some(
    (source, target): (&Client, &Client),
    mut existing: ExistingObjects,
    is_wanted: &dyn Fn(&ObjectKey) -> bool,
    monitor: &dyn Monitor,
) -> Result<TransferStats, TransferError> {
    let mut stats = TransferStats::default();
    for _ in 0..PASSES_MAX {
        let present = match target.list_stored("") {
            Err(StoreError::NoStore { .. }) => Vec::new(),
            listed => listed?,
        };
        let present: BTreeMap<ObjectKey, u64> =
            present.into_iter().map(|meta| (meta.key, meta.size)).collect();
        let mut objects = source.list("")?;
        objects.retain(|meta| {
            let is_compared = meta.key.is_contested() || existing == ExistingObjects::Compare;
            let is_due =
                |size: &u64| existing != ExistingObjects::Skip && (is_compared || *size != meta.size);
            is_wanted(sidecar::object_of(&meta.key).as_ref().unwrap_or(&meta.key))
                && present.get(&meta.key).is_none_or(is_due)
        });
        // Another history must be noticed before anything is written.
        let rank = |meta: &ObjectMeta| -> Option<CopyOrder> {
            let is_shared = meta.key.is_contested() && present.contains_key(&meta.key);
            (!is_shared).then(|| meta.key.kind().properties().copy_order)
        };
        objects.sort_by_key(rank);
        let bytes = objects.iter().map(|meta| meta.size).fold(0, u64::saturating_add);
        monitor.event(MonitorEvent::Total { files: objects.len() as u64, bytes });
        let copied_before = stats.copied_objects;
        for batch in objects.chunk_by(|one, next| rank(one) == rank(next)) {
            let sizes = parallel::try_map(CONCURRENCY, batch, |meta| {
                let copied =
                    copy(source, target, &meta.key, present.contains_key(&meta.key).then_some(existing));
                monitor.event(MonitorEvent::Advance { files: 1, bytes: meta.size });
                copied
            })?;
            stats.copied_objects += sizes.iter().flatten().count() as u64;
            stats.copied_bytes += sizes.iter().flatten().sum::<u64>();
        }
        if stats.copied_objects == copied_before || existing == ExistingObjects::Skip {
            return Ok(stats);
        }
        existing = ExistingObjects::Update;
    }
    Err(TransferError::Unsettled)
}

/// Returns the size of the object, if it was written.
fn copy(
    source: &Client,
    target: &Client,
    key: &ObjectKey,
    existing: Option<ExistingObjects>,
) -> Result<Option<u64>, TransferError> {
    let read = |client: &Client| client.get_bounded(key, limits::PACK_MAX_BYTES);
    let body: Bytes = match read(source) {
        Err(error) if error.is_not_found() => return Ok(None),
        body => body?,
    };
    let size = body.len() as u64;
    let Some(existing) = existing else {
        return match target.create_without_sidecar(key, body) {
            Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(Some(size)),
            // A store's policy may refuse what is optional.
            Err(StoreError::Denied { .. }) if key.kind().properties().copy_order == CopyOrder::Sidecar => {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        };
    };
    if read(target)? == body {
        return Ok(None);
    }
    if existing == ExistingObjects::Keep && key.is_contested() {
        return Err(TransferError::Diverged { location: target.location(), key: key.to_string() });
    }
    target.block_on(target.store().put(key, body))?;
    Ok(Some(size))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::base::monitor::NullMonitor;
    use crate::store::directory::DirectoryStore;

    fn store(dir: &std::path::Path, objects: &[(&str, &'static str)]) -> Client {
        let client = Client::new(Arc::new(DirectoryStore::create(dir).unwrap())).unwrap();
        for (key, body) in objects {
            client.create_without_sidecar(&ObjectKey::new(*key).unwrap(), Bytes::from(*body)).unwrap();
        }
        client
    }

    #[test]
    fn only_what_is_missing_is_copied_and_another_history_is_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let source =
            store(&dir.path().join("old"), &[("packs/a", "good"), ("packs/b", "b"), ("epochs/1", "ours")]);
        let target = store(&dir.path().join("new"), &[("packs/a", "evil"), ("epochs/1", "else")]);
        let copied =
            |existing| transfer(&source, &target, existing, &NullMonitor).map(|stats| stats.copied_objects);
        assert!(matches!(copied(ExistingObjects::Keep), Err(TransferError::Diverged { .. })));
        assert_eq!(target.list("").unwrap().len(), 2);
        assert_eq!(copied(ExistingObjects::Update).unwrap(), 2);
        assert_eq!(copied(ExistingObjects::Keep).unwrap(), 0);
        assert_eq!(copied(ExistingObjects::Compare).unwrap(), 1);
        assert_eq!(target.get(&ObjectKey::new("packs/a").unwrap()).unwrap(), "good");
    }
}
