//! Renews locks: works out which objects in a store are due, then extends their retention.

use serde::Serialize;

use crate::base::error_kind::chain;
use crate::base::monitor::Event;
use crate::base::time::Timestamp;
use crate::maintain::lock::ledger::Ledger;
use crate::maintain::lock::{Context, LockError, Place, for_all};
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::{Locking, ObjectKind};
use crate::store::vault::{LockPolicy, Retention};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Renewal {
    pub key: Key,
    pub before: Option<Retention>,
    pub after: Retention,
}

/// An object whose lock cannot be checked or renewed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ObjectFailure {
    pub key: String,
    pub why: String,
    /// True if the object is not there.
    #[serde(skip)]
    pub is_gone: bool,
    /// True if the bucket policy may forbid locks on this kind of object, as that of an earlier release does.
    #[serde(skip)]
    pub is_forbidden: bool,
}

impl ObjectFailure {
    pub fn new(key: impl Into<String>, why: impl Into<String>) -> Self {
        Self { key: key.into(), why: why.into(), is_gone: false, is_forbidden: false }
    }
}

/// The renewals that a store needs.
#[derive(Debug, Default)]
pub struct ExtendPlan {
    /// Number of objects checked.
    pub objects: u64,
    /// Number of objects whose retention had to be queried.
    pub asked: u64,
    pub renewals: Vec<Renewal>,
    /// Objects that could not be checked.
    pub troubles: Vec<ObjectFailure>,
}

#[derive(Debug, Default)]
pub struct Extended {
    pub renewed: u64,
    /// Objects that could not be renewed.
    pub troubles: Vec<ObjectFailure>,
}

/// True if a retention is still long enough at `now`.
pub(super) fn is_enough(retention: Retention, policy: &LockPolicy, now: Timestamp) -> bool {
    let needed = now.plus(policy.renew_below);
    retention.until > needed && retention.mode >= policy.mode
}

/// Plans the renewals for `keys` at `now`, skipping objects with plenty of time left in `ledger`.
pub fn plan(
    place: &Place,
    policy: &LockPolicy,
    keys: &[Key],
    ledger: &mut Ledger,
    now: Timestamp,
    context: &Context<'_>,
) -> Result<ExtendPlan, LockError> {
    let vault = place.vault()?;
    for (key, retention) in vault.take_granted() {
        ledger.note(key.as_str(), Some(retention));
    }
    let mut plan = ExtendPlan { objects: keys.len() as u64, ..ExtendPlan::default() };
    let is_known = |key: &Key| ledger.get(key.as_str()).is_some_and(|known| is_enough(known, policy, now));
    let unknown: Vec<Key> = keys.iter().filter(|key| !is_known(key)).cloned().collect();
    plan.asked = unknown.len() as u64;
    context.monitor.event(Event::Stage("looking at locks"));
    let ask = |key: &Key| place.client.finish(vault.retention(key, None));
    for (key, answer) in unknown.iter().zip(for_all(&unknown, context, ask)?) {
        let before = match answer {
            Ok(before) => before,
            // Credentials without permission to read locks may still be able to set them.
            Err(StoreError::Denied { .. }) => None,
            Err(error @ StoreError::NotFound { .. }) => {
                plan.troubles.push(failure(key, &error));
                continue;
            }
            Err(error) => return Err(LockError::Store(error)),
        };
        ledger.note(key.as_str(), before);
        if before.is_some_and(|before| is_enough(before, policy, now)) {
            continue;
        }
        plan.renewals.push(Renewal { key: key.clone(), before, after: renewed(before, policy, now) });
    }
    Ok(plan)
}

/// The new retention, which never shortens or weakens `before`.
fn renewed(before: Option<Retention>, policy: &LockPolicy, now: Timestamp) -> Retention {
    let fresh = policy.retention_at(now);
    // An expired retention has no effect any more.
    match before.filter(|before| before.until > now) {
        Some(before) => Retention { mode: before.mode.max(fresh.mode), until: before.until.max(fresh.until) },
        None => fresh,
    }
}

pub fn execute(
    place: &Place,
    plan: &ExtendPlan,
    ledger: &mut Ledger,
    context: &Context<'_>,
) -> Result<Extended, LockError> {
    let vault = place.vault()?;
    context.monitor.event(Event::Stage("renewing locks"));
    let renew = |renewal: &Renewal| place.client.finish(vault.retain(&renewal.key, renewal.after));
    let mut done = Extended { renewed: 0, troubles: plan.troubles.clone() };
    for (renewal, result) in plan.renewals.iter().zip(for_all(&plan.renewals, context, renew)?) {
        match result {
            Ok(()) => {
                done.renewed += 1;
                ledger.note(renewal.key.as_str(), Some(renewal.after));
            }
            Err(error) => done.troubles.push(failure(&renewal.key, &error)),
        }
    }
    // `prune` replaces such records all the time. `versions` finds those that should not have gone.
    done.troubles
        .retain(|one| !one.is_gone || ObjectKind::of(&one.key).traits().locking != Locking::IfAllowed);
    Ok(done)
}

/// An error about an object, with all its causes.
pub fn failure(key: &Key, error: &StoreError) -> ObjectFailure {
    let is_denied = matches!(error, StoreError::Denied { .. });
    ObjectFailure {
        is_gone: error.is_not_found(),
        is_forbidden: is_denied && key.kind().traits().locking == Locking::IfAllowed,
        ..ObjectFailure::new(key.as_str(), chain(error))
    }
}
