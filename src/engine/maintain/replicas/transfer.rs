//! Copies a repository to another store, object by object, so that it keeps its keys, ids and history.
//!
//! Nothing is decrypted, and nothing is deleted. Each object follows those that it refers to, and the config comes after
//! them, so an interrupted transfer leaves no repository, and the next one continues it. A store that has diverged gets
//! nothing until `reconcile` has run.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::base::limits;
use crate::base::monitor::{Monitor, MonitorEvent};
use crate::maintain::replicas::error::ReconcileError;
use crate::repo::config::PublicParams;
use crate::repo::validity::standing::{Standing, StoreHistory, standing};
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
    /// It is replaced only if it is shorter at the target, and no other history can have its name.
    Keep,
    /// It is replaced if it differs, because the target has failed its check.
    Compare,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferStats {
    pub copied_objects: u64,
    pub copied_bytes: u64,
    /// True if the target has had a prune that knew all snapshots of the source, so that only other records were copied.
    pub was_pruned: bool,
}

/// Copies objects of the repository `public` until `target` has everything that counts at `source`.
pub fn transfer(
    (source, target): (&Client, &Client),
    public: &PublicParams,
    mut existing: ExistingObjects,
    monitor: &dyn Monitor,
) -> Result<TransferStats, ReconcileError> {
    use ObjectKind::{Decision, Evidence, Foreign, HostNote, Log, Probe, Runbook, Slot};
    let mut stats = TransferStats::default();
    for _ in 0..PASSES_MAX {
        let (theirs, ours) = (StoreHistory::read(target, public)?, StoreHistory::read(source, public)?);
        stats.was_pruned = match standing(&theirs, &ours) {
            Standing::Equal | Standing::Behind => false,
            Standing::Ahead => theirs.epoch.settled != ours.epoch.settled,
            Standing::Diverged => return Err(ReconcileError::Diverged),
            Standing::Unknown(error) => return Err(error.into()),
        };
        let is_wanted = |key: &ObjectKey| match key.kind() {
            Decision | Evidence | HostNote | Log | Runbook | Slot => true,
            kind => !stats.was_pruned && !matches!(kind, Probe | Foreign),
        };
        existing = if stats.was_pruned { ExistingObjects::Keep } else { existing };
        let sizes = copy_objects((source, target), existing, &is_wanted, monitor)?;
        if sizes.is_empty() {
            return Ok(stats);
        }
        stats.copied_objects += sizes.len() as u64;
        stats.copied_bytes += sizes.iter().sum::<u64>();
        existing = ExistingObjects::Keep;
    }
    Err(ReconcileError::Unsettled)
}

/// Copies the objects that are wanted, and their sidecars. Returns the sizes of those that were written.
pub(super) fn copy_objects(
    (source, target): (&Client, &Client),
    existing: ExistingObjects,
    is_wanted: &dyn Fn(&ObjectKey) -> bool,
    monitor: &dyn Monitor,
) -> Result<Vec<u64>, StoreError> {
    let present = match target.list_stored("") {
        Err(StoreError::NoStore { .. }) => BTreeMap::new(),
        listed => listed?.into_iter().map(|meta| (meta.key, meta.size)).collect(),
    };
    let (mut objects, mut sizes) = (source.list("")?, Vec::new());
    objects.retain(|meta| {
        let is_due = |size: &u64| {
            existing == ExistingObjects::Compare || !meta.key.is_contested() && *size < meta.size
        };
        is_wanted(sidecar::object_of(&meta.key).as_ref().unwrap_or(&meta.key))
            && present.get(&meta.key).is_none_or(is_due)
    });
    objects.sort_by_key(|meta| meta.key.copy_order());
    let bytes = objects.iter().map(|meta| meta.size).fold(0, u64::saturating_add);
    monitor.event(MonitorEvent::Total { files: objects.len() as u64, bytes });
    for batch in objects.chunk_by(|one, next| one.key.copy_order() == next.key.copy_order()) {
        let written = parallel::try_map(CONCURRENCY, batch, |meta| {
            let copied = copy(source, target, &meta.key, present.contains_key(&meta.key));
            monitor.event(MonitorEvent::Advance { files: 1, bytes: meta.size });
            copied
        })?;
        sizes.extend(written.into_iter().flatten());
    }
    Ok(sizes)
}

/// Returns the size of the object, if it was written.
fn copy(
    source: &Client,
    target: &Client,
    key: &ObjectKey,
    is_present: bool,
) -> Result<Option<u64>, StoreError> {
    let read = |client: &Client| client.get_bounded(key, limits::PACK_MAX_BYTES);
    let body: Bytes = match read(source) {
        Err(error) if error.is_not_found() => return Ok(None),
        body => body?,
    };
    let size = Some(body.len() as u64);
    if is_present {
        return if read(target)? == body { Ok(None) } else { target.put(key, body).map(|()| size) };
    }
    match target.create_without_sidecar(key, body) {
        Ok(()) | Err(StoreError::AlreadyExists { .. }) => Ok(size),
        // A store's policy may refuse what is optional.
        Err(StoreError::Denied { .. }) if key.copy_order() == CopyOrder::Sidecar => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::base::monitor::NullMonitor;
    use crate::store::contract::key;
    use crate::store::memory::MemoryStore;

    #[test]
    fn only_what_is_missing_or_truncated_is_copied_unless_all_is_compared() {
        let [source, target] = [MemoryStore::new(), MemoryStore::new()];
        for (name, ours, theirs) in
            [("packs/a", "good", "evil"), ("packs/b", "long", "l"), ("evidence/1", "ours", "its")]
        {
            source.overwrite(&key(name), Bytes::from(ours));
            target.overwrite(&key(name), Bytes::from(theirs));
        }
        source.overwrite(&key("packs/c"), Bytes::from("c"));
        let [source, target] = [source, target].map(|store| Client::new(Arc::new(store)).unwrap());
        let copied = |existing| copy_objects((&source, &target), existing, &|_| true, &NullMonitor).unwrap();
        assert_eq!(copied(ExistingObjects::Keep), [4, 1]);
        assert_eq!(copied(ExistingObjects::Compare), [4, 4]);
        assert_eq!(target.get(&key("packs/a")).unwrap(), "good");
    }
}
