//! Renews locks after a backup, a copy or an import, with no more than a writer's key.

use crate::base::error_kind::chain;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::base::time::Clock as _;
use crate::maintain::lock::cache::LockCache;
use crate::maintain::lock::extend::{self, ObjectFailure};
use crate::maintain::lock::windows::{LockAges, LockWindows};
use crate::maintain::lock::{LockContext, LockStore, ObjectLockError, scope};
use crate::pack::reader::pack_name;
use crate::repo::open::LocalPaths;
use crate::repo::snapshot::object_key;
use crate::store::client::Client;
use crate::store::vault::LockPolicy;
use crate::sys::clock::SystemClock;

/// Objects of one store that could not be locked.
#[derive(Clone, Debug)]
pub struct LockFailures {
    pub store: String,
    pub objects: Vec<ObjectFailure>,
}

impl LockFailures {
    /// True if all failures are due to a bucket policy from an earlier release. Every snapshot is still locked in that
    /// case.
    pub fn is_due_to_old_policy(&self) -> bool {
        self.objects.iter().all(|one| one.is_forbidden)
    }
}

/// Renews the locks of everything that new snapshots may rely on, in each store that locks objects. The lock of
/// the snapshot `new_snapshot` is read back.
pub fn renew_dependencies(
    client: &Client,
    new_snapshot: Option<(&str, SnapshotId)>,
    packs: &[PackName],
    lock_windows: LockWindows,
    local: &LocalPaths,
    interrupt: &Interrupt,
) -> Vec<LockFailures> {
    let store_failure = |store: String, error: &ObjectLockError| {
        let objects = vec![ObjectFailure::new(&store, chain(error))];
        LockFailures { store, objects }
    };
    let stores = match LockStore::all(client, interrupt) {
        Ok(places) => places,
        Err(error) => return vec![store_failure(client.location(), &ObjectLockError::Store(error))],
    };
    let (context, ages) = (LockContext { monitor: &NullMonitor, interrupt }, lock_windows.resolve(&stores));
    let renewed = stores.iter().filter_map(|place| {
        let (policy, mut cache) = (place.policy()?, LockCache::for_store(local, place));
        Some(match renew((place, &policy), new_snapshot, packs, ages, &mut cache, &context) {
            Ok(objects) => LockFailures { store: place.display_name(), objects },
            Err(error) => store_failure(place.display_name(), &error),
        })
    });
    renewed.filter(|one| !one.objects.is_empty()).collect()
}

fn renew(
    (store, policy): (&LockStore, &LockPolicy),
    new_snapshot: Option<(&str, SnapshotId)>,
    packs: &[PackName],
    ages: LockAges,
    cache: &mut LockCache,
    context: &LockContext<'_>,
) -> Result<Vec<ObjectFailure>, ObjectLockError> {
    let now = SystemClock.now();
    let snapshot_key =
        new_snapshot.map(|(host, id)| object_key(host, &id)).transpose().map_err(ObjectLockError::Store)?;
    let mut keys = scope::common_keys(store)?;
    keys.extend(scope::all_snapshots(store)?);
    keys.extend(scope::record_keys(store, ages.evidence, now)?);
    keys.extend(scope::pack_keys(packs.iter().copied())?);
    let plan = extend::plan(store, policy, &keys, cache, now, context)?;
    let mut failures = extend::execute(store, &plan, cache, context)?.failures;
    // A collection may have deleted what was listed.
    failures.retain(|one| {
        !one.is_gone
            || snapshot_key.as_ref().is_some_and(|own| one.key == own.as_str())
            || pack_name(&one.key).is_some()
    });
    // Always read one lock back, because a server may accept retention settings and then drop them.
    if let Some(snapshot_key) = snapshot_key
        && matches!(store.client.block_on(store.vault()?.retention(&snapshot_key, None)), Ok(None))
    {
        let why = "the server accepted the lock but did not keep it; see `lifeboat store probe`";
        failures.push(ObjectFailure::new(snapshot_key.as_str(), why));
    }
    let _ = cache.save(now);
    Ok(failures)
}
