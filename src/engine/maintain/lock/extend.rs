//! Renews locks: works out which objects in a store are due, then extends their retention.

use serde::Serialize;

use crate::base::error_kind::chain;
use crate::base::monitor::MonitorEvent;
use crate::base::time::Timestamp;
use crate::maintain::lock::cache::LockCache;
use crate::maintain::lock::{LockContext, LockStore, ObjectLockError, parallel_map};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{LockCoverage, ObjectKind};
use crate::store::vault::{LockPolicy, ObjectRetention};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockRenewal {
    pub key: ObjectKey,
    pub before: Option<ObjectRetention>,
    pub after: ObjectRetention,
}

/// An object whose lock cannot be checked or renewed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ObjectFailure {
    pub key: String,
    pub why: String,
    /// True if the object does not exist.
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
    pub object_count: u64,
    /// Number of objects whose retention had to be queried.
    pub queried_count: u64,
    pub renewals: Vec<LockRenewal>,
    /// Objects that could not be checked.
    pub failures: Vec<ObjectFailure>,
}

#[derive(Debug, Default)]
pub struct ExtendResult {
    pub renewed: u64,
    /// Objects that could not be renewed.
    pub failures: Vec<ObjectFailure>,
}

/// True if a retention is still long enough at `now`.
pub(super) fn is_long_enough(retention: ObjectRetention, policy: &LockPolicy, now: Timestamp) -> bool {
    let required_until = now.plus(policy.renew_below);
    retention.until > required_until && retention.mode >= policy.mode
}

/// Plans the renewals for `keys` at `now`, skipping objects with plenty of time left in `cache`.
pub fn plan(
    store: &LockStore,
    policy: &LockPolicy,
    keys: &[ObjectKey],
    cache: &mut LockCache,
    now: Timestamp,
    context: &LockContext<'_>,
) -> Result<ExtendPlan, ObjectLockError> {
    let vault = store.vault()?;
    for (key, retention) in vault.take_new_retentions() {
        cache.set(key.as_str(), Some(retention));
    }
    let mut plan = ExtendPlan { object_count: keys.len() as u64, ..ExtendPlan::default() };
    let is_known =
        |key: &ObjectKey| cache.get(key.as_str()).is_some_and(|known| is_long_enough(known, policy, now));
    let unknown: Vec<ObjectKey> = keys.iter().filter(|key| !is_known(key)).cloned().collect();
    plan.queried_count = unknown.len() as u64;
    context.monitor.event(MonitorEvent::Stage("checking locks"));
    let query = |key: &ObjectKey| store.client.block_on(vault.retention(key, None));
    for (key, response) in unknown.iter().zip(parallel_map(&unknown, context, query)?) {
        let before = match response {
            Ok(before) => before,
            // Credentials without permission to read locks may still be able to set them.
            Err(StoreError::Denied { .. }) => None,
            Err(error @ StoreError::NotFound { .. }) => {
                plan.failures.push(object_failure(key, &error));
                continue;
            }
            Err(error) => return Err(ObjectLockError::Store(error)),
        };
        cache.set(key.as_str(), before);
        if before.is_some_and(|before| is_long_enough(before, policy, now)) {
            continue;
        }
        plan.renewals.push(LockRenewal {
            key: key.clone(),
            before,
            after: renewed_retention(before, policy, now),
        });
    }
    Ok(plan)
}

/// The new retention, which never shortens or weakens `before`.
fn renewed_retention(
    current: Option<ObjectRetention>,
    policy: &LockPolicy,
    now: Timestamp,
) -> ObjectRetention {
    let fresh = policy.retention_at(now);
    // An expired retention has no effect any more.
    match current.filter(|before| before.until > now) {
        Some(before) => {
            ObjectRetention { mode: before.mode.max(fresh.mode), until: before.until.max(fresh.until) }
        }
        None => fresh,
    }
}

pub fn execute(
    store: &LockStore,
    plan: &ExtendPlan,
    cache: &mut LockCache,
    context: &LockContext<'_>,
) -> Result<ExtendResult, ObjectLockError> {
    let vault = store.vault()?;
    context.monitor.event(MonitorEvent::Stage("renewing locks"));
    let renew =
        |renewal: &LockRenewal| store.client.block_on(vault.set_retention(&renewal.key, renewal.after));
    let mut outcome = ExtendResult { renewed: 0, failures: plan.failures.clone() };
    for (renewal, result) in plan.renewals.iter().zip(parallel_map(&plan.renewals, context, renew)?) {
        match result {
            Ok(()) => {
                outcome.renewed += 1;
                cache.set(renewal.key.as_str(), Some(renewal.after));
            }
            Err(error) => outcome.failures.push(object_failure(&renewal.key, &error)),
        }
    }
    // `prune` routinely replaces such records. `versions` detects those that were wrongly deleted.
    outcome.failures.retain(|one| {
        !one.is_gone || ObjectKind::of(&one.key).properties().locking != LockCoverage::IfAllowed
    });
    Ok(outcome)
}

/// An error about an object, with all its causes.
pub(crate) fn object_failure(key: &ObjectKey, error: &StoreError) -> ObjectFailure {
    let is_denied = matches!(error, StoreError::Denied { .. });
    ObjectFailure {
        is_gone: error.is_not_found(),
        is_forbidden: is_denied && key.kind().properties().locking == LockCoverage::IfAllowed,
        ..ObjectFailure::new(key.as_str(), chain(error))
    }
}
