//! Renews locks after a backup, a copy or an import, with no more than a writer's key.

use crate::base::error_kind::chain;
use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Silent};
use crate::base::time::Clock as _;
use crate::maintain::lock::extend::{self, ObjectFailure};
use crate::maintain::lock::ledger::Ledger;
use crate::maintain::lock::windows::{Ages, Windows};
use crate::maintain::lock::{Context, LockError, Place, scope};
use crate::pack::reader::pack_name;
use crate::repo::open::LocalPaths;
use crate::repo::snapshot::object_key;
use crate::store::client::Client;
use crate::store::vault::LockPolicy;
use crate::sys::clock::SystemClock;

/// Objects of one store that could not be locked.
#[derive(Clone, Debug)]
pub struct Unlocked {
    pub store: String,
    pub objects: Vec<ObjectFailure>,
}

impl Unlocked {
    /// True if all failures are due to a bucket policy from an earlier release. Every snapshot is still locked in that
    /// case.
    pub fn is_for_old_policy(&self) -> bool {
        self.objects.iter().all(|one| one.is_forbidden)
    }
}

/// Renews the locks of everything that new snapshots may rely on, in each store that locks objects. The lock of
/// the snapshot `own` is read back.
pub fn relied_on(
    client: &Client,
    own: Option<(&str, SnapshotId)>,
    packs: &[PackName],
    windows: Windows,
    local: &LocalPaths,
    interrupt: &Interrupt,
) -> Vec<Unlocked> {
    let whole = |store: String, error: &LockError| {
        let objects = vec![ObjectFailure::new(&store, chain(error))];
        Unlocked { store, objects }
    };
    let places = match Place::all(client, interrupt) {
        Ok(places) => places,
        Err(error) => return vec![whole(client.location(), &LockError::Store(error))],
    };
    let (context, ages) = (Context { monitor: &Silent, interrupt }, windows.ages(&places));
    let renewed = places.iter().filter_map(|place| {
        let (policy, mut ledger) = (place.policy()?, Ledger::of(local, place));
        Some(match renew((place, &policy), own, packs, ages, &mut ledger, &context) {
            Ok(objects) => Unlocked { store: place.title(), objects },
            Err(error) => whole(place.title(), &error),
        })
    });
    renewed.filter(|one| !one.objects.is_empty()).collect()
}

fn renew(
    (place, policy): (&Place, &LockPolicy),
    own: Option<(&str, SnapshotId)>,
    packs: &[PackName],
    ages: Ages,
    ledger: &mut Ledger,
    context: &Context<'_>,
) -> Result<Vec<ObjectFailure>, LockError> {
    let now = SystemClock.now();
    let own = own.map(|(host, id)| object_key(host, &id)).transpose().map_err(LockError::Store)?;
    let mut keys = scope::common(place)?;
    keys.extend(scope::all_snapshots(place)?);
    keys.extend(scope::records(place, ages.evidence, now)?);
    keys.extend(scope::packs(packs.iter().copied())?);
    let plan = extend::plan(place, policy, &keys, ledger, now, context)?;
    let mut troubles = extend::execute(place, &plan, ledger, context)?.troubles;
    // A collection may have deleted what was listed.
    troubles.retain(|one| {
        !one.is_gone
            || own.as_ref().is_some_and(|own| one.key == own.as_str())
            || pack_name(&one.key).is_some()
    });
    // Always read one lock back, because a server may accept retention settings and then drop them.
    if let Some(own) = own
        && matches!(place.client.finish(place.vault()?.retention(&own, None)), Ok(None))
    {
        let why = "the server accepted its lock but did not keep it; see `lifeboat store probe`";
        troubles.push(ObjectFailure::new(own.as_str(), why));
    }
    let _ = ledger.save(now);
    Ok(troubles)
}
