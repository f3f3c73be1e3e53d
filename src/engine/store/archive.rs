//! Cold storage: objects that have to be warmed up before they can be read.
//!
//! An archive class stores an object cheaply, but reads fail until a readable copy has been requested and
//! made, which takes minutes to days. The copy expires after the requested number of days. Warm-up requests
//! cost money, so they are never automatic: the caller plans first, and the user confirms. All request state
//! lives in the store, so any machine can resume waiting, and no request is billed twice.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::task::JoinSet;

use crate::base::time::Timestamp;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::{Store, StoreFuture};

/// Maximum concurrent requests; the store's own limit may be lower.
const CONCURRENCY_MAX: usize = 32;

/// The storage class of an object that cannot be read immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ArchiveClass {
    /// S3 Glacier Flexible Retrieval, and what other servers call `GLACIER`.
    Glacier,
    DeepArchive,
    /// The Archive Access tier of S3 Intelligent-Tiering.
    ArchiveAccess,
    /// The Deep Archive Access tier of S3 Intelligent-Tiering.
    DeepArchiveAccess,
}

impl ArchiveClass {
    pub fn as_str(self) -> &'static str {
        match self {
            ArchiveClass::Glacier => "GLACIER",
            ArchiveClass::DeepArchive => "DEEP_ARCHIVE",
            ArchiveClass::ArchiveAccess => "ARCHIVE_ACCESS",
            ArchiveClass::DeepArchiveAccess => "DEEP_ARCHIVE_ACCESS",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        let all = [Self::Glacier, Self::DeepArchive, Self::ArchiveAccess, Self::DeepArchiveAccess];
        all.into_iter().find(|class| class.as_str() == name)
    }

    /// The longest time the store takes to make a copy readable, according to AWS (S3 user guide,
    /// "Understanding archive retrieval options"); `None` if it does not offer that speed.
    pub fn expected_wait(self, speed: WarmUpSpeed) -> Option<Duration> {
        let hours = |hours: u64| Duration::from_secs(hours * 3600);
        let is_deep = matches!(self, ArchiveClass::DeepArchive | ArchiveClass::DeepArchiveAccess);
        match (is_deep, speed) {
            (false, WarmUpSpeed::Expedited) => Some(Duration::from_secs(5 * 60)),
            (false, WarmUpSpeed::Standard) => Some(hours(5)),
            (false, WarmUpSpeed::Bulk) => Some(hours(12)),
            (true, WarmUpSpeed::Expedited) => None,
            (true, WarmUpSpeed::Standard) => Some(hours(12)),
            (true, WarmUpSpeed::Bulk) => Some(hours(48)),
        }
    }

    /// True if a copy expires after the requested days. Intelligent-Tiering moves objects automatically.
    pub(crate) fn has_expiry(self) -> bool {
        matches!(self, ArchiveClass::Glacier | ArchiveClass::DeepArchive)
    }
}

/// The speed, and so the price, of a warm-up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum WarmUpSpeed {
    /// Minutes; the most expensive.
    Expedited,
    /// Hours.
    #[default]
    Standard,
    /// Twelve hours and more; the cheapest.
    Bulk,
}

impl WarmUpSpeed {
    pub fn as_str(self) -> &'static str {
        match self {
            WarmUpSpeed::Expedited => "expedited",
            WarmUpSpeed::Standard => "standard",
            WarmUpSpeed::Bulk => "bulk",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WarmUpRequest {
    pub speed: WarmUpSpeed,
    /// Days until the copy expires.
    pub days: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArchiveStatus {
    Warm,
    /// A readable copy was requested but is not ready yet.
    Warming(ArchiveClass),
    /// A readable copy has to be requested first.
    Cold(ArchiveClass),
}

impl ArchiveStatus {
    /// The object's storage class, if it cannot be read now.
    pub fn class(self) -> Option<ArchiveClass> {
        match self {
            ArchiveStatus::Warm => None,
            ArchiveStatus::Warming(class) | ArchiveStatus::Cold(class) => Some(class),
        }
    }
}

/// The cold-storage operations of a store with archive classes. See [`Store::cold_storage`].
pub trait ColdStorage: Send + Sync + fmt::Debug {
    /// Whether an object may need warming up: `false` if a listing showed it readable. Sends no request.
    fn may_be_cold(&self, key: &ObjectKey) -> bool;

    /// A pack's minimum storage duration and retrieval fees, according to its last listing. Sends no request.
    fn billing_terms(&self, _key: &ObjectKey) -> Option<BillingTerms> {
        None
    }

    fn archive_status<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ArchiveStatus>;

    /// Requests a readable copy. Also `Ok` if one was requested earlier or exists.
    fn warm_up<'a>(&'a self, key: &'a ObjectKey, request: WarmUpRequest) -> StoreFuture<'a, ()>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BillingTerms {
    /// The object is billed until then, even if it is deleted.
    pub billed_until: Timestamp,
    pub charges_reads: bool,
}

/// Whether each of `keys` can be read now. Sends no request for objects known to be readable. A missing
/// object counts as warm: it cannot be warmed up, and the reader will report it.
pub(crate) async fn archive_statuses(
    store: Arc<dyn Store>,
    keys: Vec<ObjectKey>,
) -> Result<Vec<ArchiveStatus>, StoreError> {
    if store.cold_storage().is_none() {
        return Ok(vec![ArchiveStatus::Warm; keys.len()]);
    }
    let query_status = |store: Arc<dyn Store>, key: ObjectKey| async move {
        match store.cold_storage().filter(|archive| archive.may_be_cold(&key)) {
            Some(archive) => match archive.archive_status(&key).await {
                Err(error) if error.is_not_found() => Ok(ArchiveStatus::Warm),
                answer => answer,
            },
            None => Ok(ArchiveStatus::Warm),
        }
    };
    run_concurrently(&store, keys, query_status).await
}

pub(crate) async fn warm_up_all(
    store: Arc<dyn Store>,
    keys: Vec<ObjectKey>,
    request: WarmUpRequest,
) -> Result<(), StoreError> {
    let request_warm_up = move |store: Arc<dyn Store>, key: ObjectKey| async move {
        match store.cold_storage() {
            Some(archive) => archive.warm_up(&key, request).await,
            None => Ok(()),
        }
    };
    run_concurrently(&store, keys, request_warm_up).await.map(drop)
}

/// Runs `operation` on all `keys`, several at a time, and stops at the first failure.
async fn run_concurrently<T: Send + 'static, F: Future<Output = Result<T, StoreError>> + Send + 'static>(
    store: &Arc<dyn Store>,
    keys: Vec<ObjectKey>,
    operation: impl Fn(Arc<dyn Store>, ObjectKey) -> F,
) -> Result<Vec<T>, StoreError> {
    let mut remaining = keys.into_iter().enumerate();
    let mut in_flight = JoinSet::new();
    let mut results = Vec::new();
    loop {
        while in_flight.len() < CONCURRENCY_MAX
            && let Some((at, key)) = remaining.next()
        {
            let future = operation(Arc::clone(store), key);
            in_flight.spawn(async move { (at, future.await) });
        }
        match in_flight.join_next().await {
            None => break,
            Some(Ok((at, result))) => results.push((at, result?)),
            // Tasks are cancelled only with the whole set, so this is a panic, which means a bug.
            Some(Err(error)) => std::panic::resume_unwind(error.into_panic()),
        }
    }
    results.sort_unstable_by_key(|(at, _)| *at);
    Ok(results.into_iter().map(|(_, result)| result).collect())
}
