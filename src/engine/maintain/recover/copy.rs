//! Copies a past state of a store to another place, and leaves the original unchanged.

use crate::base::monitor::Event;
use crate::maintain::budget::Budget;
use crate::maintain::lock::extend::{ObjectFailure, failure};
use crate::maintain::lock::{Context, LockError, for_all};
use crate::maintain::recover::{BUDGET_BYTES, check_size, is_wanted};
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;

/// Objects that are changed by compare-and-swap may have different lengths in the replicas, so bodies up to
/// this size are always accepted.
const SMALL_BYTES: u64 = 16 << 20;

#[derive(Debug, Default)]
pub struct Copied {
    pub objects: u64,
    pub bytes: u64,
    /// Objects that already existed with the same contents.
    pub present: u64,
    /// Objects that could not be copied.
    pub troubles: Vec<ObjectFailure>,
}

/// Copies all repository objects from `past`, a point-in-time view of a store, to `target`. Identical objects
/// are skipped, so that an interrupted copy can resume. Snapshots are copied last.
pub fn copy(past: &Client, target: &Client, context: &Context<'_>) -> Result<Copied, LockError> {
    let all = past.list("").map_err(LockError::Store)?;
    let wanted: Vec<ObjectMeta> = all.into_iter().filter(|meta| is_wanted(&meta.key)).collect();
    let is_snapshot = |meta: &ObjectMeta| meta.key.kind() == ObjectKind::Snapshot;
    let (last, first): (Vec<ObjectMeta>, Vec<ObjectMeta>) = wanted.into_iter().partition(is_snapshot);
    context.monitor.event(Event::Stage("copying"));
    let budget = Budget::new(BUDGET_BYTES);
    let mut copied = Copied::default();
    for group in [first, last] {
        let work = |meta: &ObjectMeta| copy_one(past, target, meta, &budget);
        for (meta, result) in group.iter().zip(for_all(&group, context, work)?) {
            match result {
                Ok(true) => {
                    copied.objects += 1;
                    copied.bytes = copied.bytes.saturating_add(meta.size);
                }
                Ok(false) => copied.present += 1,
                Err(error) => copied.troubles.push(failure(&meta.key, &error)),
            }
        }
    }
    Ok(copied)
}

/// Copies one object; returns false if it already exists with the same contents.
fn copy_one(past: &Client, target: &Client, meta: &ObjectMeta, budget: &Budget) -> Result<bool, StoreError> {
    check_size(past.location(), &meta.key, meta.size)?;
    let differs = || {
        let (location, key) = (target.location(), meta.key.to_string());
        StoreError::AlreadyExists { location, key }
    };
    let there = match target.stat(&meta.key) {
        Ok(there) => Some(there.size),
        Err(StoreError::NotFound { .. }) => None,
        Err(error) => return Err(error),
    };
    let bodies = if there.is_some() { 2 } else { 1 };
    let _held = budget.take(meta.size * bodies);
    let body = past.get_bounded(&meta.key, meta.size.max(SMALL_BYTES))?;
    match there {
        None => target.create(&meta.key, body).map(|()| true),
        Some(size) if size != body.len() as u64 => Err(differs()),
        Some(size) if target.get_bounded(&meta.key, size)? != body => Err(differs()),
        Some(_) => Ok(false),
    }
}
