//! Versions and retention, for stores that support them: the interface behind
//! [`Store::vault`](crate::store::Store::vault).
//!
//! In a versioned bucket, a delete hides an object behind a *marker*, and an overwrite hides the old version;
//! both remain until somebody deletes the version itself. *Retention* (S3 Object Lock) prevents that until a
//! given time: in governance mode for everybody without permission to bypass it, in compliance mode for
//! everybody. The request that writes an object also sets its retention, so that no writer forgets it.
//!
//! `store::kind` says which objects are locked. A bucket's default retention may lock the others too, which
//! does no harm: their old versions stay a while.

use std::fmt;
use std::future::ready;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Timestamp;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::LockCoverage;
use crate::store::{Store, StoreFuture};

/// The longest retention that S3 allows: a hundred years.
const DURATION_MAX: Duration = Duration::from_secs(36_500 * 86_400);

/// Determines who can end a retention period early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    /// Ending retention early needs the bypass permission, which none of our roles has.
    Governance,
    /// Nobody can end retention early, whatever their permissions.
    Compliance,
}

impl LockMode {
    pub fn as_str(self) -> &'static str {
        match self {
            LockMode::Governance => "governance",
            LockMode::Compliance => "compliance",
        }
    }

    /// Parses a mode name, ignoring case.
    pub(crate) fn parse(word: &str) -> Option<Self> {
        let matches_word = |mode: &LockMode| word.eq_ignore_ascii_case(mode.as_str());
        [LockMode::Governance, LockMode::Compliance].into_iter().find(matches_word)
    }
}

/// How new objects are locked, and when their locks are renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockPolicy {
    pub mode: LockMode,
    /// How long an object is locked, counted from when it was written or last renewed.
    pub duration: Duration,
    /// Retention is renewed when less than this remains; must be less than `duration`. Each object is renewed
    /// once every `duration - renew_below`. With regular renewal, a snapshot always stays locked for at least
    /// this long.
    pub renew_below: Duration,
}

impl LockPolicy {
    /// A policy that renews locks halfway through `duration`. Fails if `duration` is out of range.
    pub(crate) fn new(mode: LockMode, duration: Duration) -> Result<Self, String> {
        if duration.is_zero() || duration > DURATION_MAX {
            return Err("`lock-for` must be more than 0 and at most 100 years".into());
        }
        Ok(Self { mode, duration, renew_below: duration / 2 })
    }

    /// The stricter mode and the longer duration of two policies.
    pub fn or_stronger(self, other: Option<Self>) -> Self {
        let Some(other) = other else { return self };
        let longer = if other.duration > self.duration { other } else { self };
        Self { mode: self.mode.max(other.mode), ..longer }
    }

    /// The retention of an object written or renewed at `now`: in whole seconds, rounded up.
    pub(crate) fn retention_at(&self, now: Timestamp) -> ObjectRetention {
        let round_up = i64::from(self.duration.subsec_nanos() > 0 || now.nanos > 0);
        let length = i64::try_from(self.duration.as_secs()).unwrap_or(i64::MAX);
        let seconds = now.seconds.saturating_add(length).saturating_add(round_up);
        ObjectRetention { mode: self.mode, until: Timestamp { seconds, nanos: 0 } }
    }
}

/// Whether objects with this name are locked if there is a policy.
pub fn is_locked_kind(key: &ObjectKey) -> bool {
    key.kind().properties().locking != LockCoverage::Never
}

/// The lock mode and expiry time of one object version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectRetention {
    pub mode: LockMode,
    pub until: Timestamp,
}

/// The store's id of one version of an object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VersionId(pub String);

/// One version of an object, or a marker that hides the versions before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectVersion {
    pub key: ObjectKey,
    pub id: VersionId,
    /// Length in bytes; 0 for a marker.
    pub size: u64,
    /// When the version was written, by the store's clock; some stores record whole seconds.
    pub modified: Timestamp,
    /// Whether this is the current version, which a plain read sees.
    pub is_latest: bool,
    pub is_delete_marker: bool,
    /// The store's hash or tag of the contents, if known.
    pub etag: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketProtection {
    /// Whether the bucket keeps versions; `None` if unknown.
    pub versioning: Option<bool>,
    pub object_lock: Option<bool>,
    /// The retention, in days, of new objects that are written without one.
    pub default_retention: Option<(LockMode, u32)>,
}

/// Versions and retention of one store; replicas have one each.
pub trait Vault: Send + Sync + fmt::Debug {
    fn lock_policy(&self) -> Option<LockPolicy>;

    /// Locks new objects by the `policy` in the repository's config, or by the URL's if that is stricter.
    fn set_recorded_lock(&self, policy: LockPolicy);

    fn protection(&self) -> StoreFuture<'_, BucketProtection>;

    /// All versions and markers below `prefix`, by key, newest first. A full key matches only itself.
    fn versions<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectVersion>>;

    /// One whole version, of at most `max_bytes`.
    fn get_version<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        max_bytes: u64,
    ) -> StoreFuture<'a, Bytes>;

    fn get_version_range<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        range: Range<u64>,
    ) -> StoreFuture<'a, Bytes>;

    /// The retention of version `id`, or else of the current version; `None` if it has none.
    fn retention<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: Option<&'a VersionId>,
    ) -> StoreFuture<'a, Option<ObjectRetention>>;

    /// Sets the retention of the current version. `Locked` if its existing retention is longer.
    fn set_retention<'a>(&'a self, key: &'a ObjectKey, retention: ObjectRetention) -> StoreFuture<'a, ()>;

    /// Deletes one version or marker permanently. `Locked` if its retention forbids that.
    fn delete_version<'a>(&'a self, key: &'a ObjectKey, id: &'a VersionId) -> StoreFuture<'a, ()>;

    /// The objects that this process has written with a retention since the last call.
    fn take_new_retentions(&self) -> Vec<(ObjectKey, ObjectRetention)>;
}

/// Lets a wrapper forward a request to the vault of `store`; `Unsupported` if there is no vault.
pub(crate) fn with_vault<'a, T: Send + 'a>(
    store: &'a dyn Store,
    operation: impl FnOnce(&'a dyn Vault) -> StoreFuture<'a, T>,
) -> StoreFuture<'a, T> {
    match store.vault() {
        Some(vault) => operation(vault),
        None => {
            let why = "this operation requires an S3 bucket with versioning".into();
            Box::pin(ready(Err(StoreError::Unsupported { location: store.location(), why })))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{LockMode, LockPolicy, is_locked_kind};
    use crate::base::time::Timestamp;
    use crate::store::key::ObjectKey;

    #[test]
    fn what_a_restore_needs_is_locked_and_what_comes_and_goes_is_not() {
        let locked = [
            "config",
            "keys/a.age",
            "packs/00/1",
            "index/1",
            "snapshots/h/1",
            "evidence/1",
            "runbooks/r/1",
            "epochs/00000001",
            "decisions/1",
            "hosts/h/1",
            "wal/1/2",
        ];
        let free = ["sessions/h/1", "probe/x/y", "packs", "other", "configs/x"];
        for (names, expected) in [(&locked[..], true), (&free[..], false)] {
            for name in names {
                assert_eq!(is_locked_kind(&ObjectKey::new(*name).unwrap()), expected, "{name}");
            }
        }
    }

    #[test]
    fn a_retention_is_never_shorter_than_promised() {
        let policy = LockPolicy::new(LockMode::Compliance, Duration::from_secs(60)).unwrap();
        let until = |seconds, nanos| policy.retention_at(Timestamp { seconds, nanos }).until;
        assert_eq!(until(100, 0), Timestamp { seconds: 160, nanos: 0 });
        assert_eq!(until(100, 1), Timestamp { seconds: 161, nanos: 0 });
        assert_eq!(until(i64::MAX, 1).seconds, i64::MAX);
        assert_eq!(policy.renew_below, Duration::from_secs(30));
    }

    #[test]
    fn of_two_policies_the_stricter_mode_and_the_longer_time_hold() {
        let day = Duration::from_secs(86_400);
        let long = LockPolicy::new(LockMode::Governance, day * 60).unwrap();
        let strict = LockPolicy::new(LockMode::Compliance, day * 30).unwrap();
        let both = LockPolicy::new(LockMode::Compliance, day * 60).unwrap();
        assert_eq!((long.or_stronger(Some(strict)), strict.or_stronger(Some(long))), (both, both));
        assert_eq!(long.or_stronger(None), long);
    }

    #[test]
    fn policies_that_lock_nothing_or_for_ever_are_refused() {
        let day = Duration::from_secs(86_400);
        for duration in [Duration::ZERO, day * 40_000] {
            assert!(LockPolicy::new(LockMode::Governance, duration).is_err(), "{duration:?}");
        }
        assert_eq!(LockMode::parse("GOVERNANCE"), Some(LockMode::Governance));
        assert_eq!(LockMode::parse("forever"), None);
    }
}
