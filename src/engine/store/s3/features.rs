//! The optional features of an S3 server (checksums, versions and locks), found by trying them.

use std::time::Duration;

use bytes::Bytes;

use crate::store::StoreFuture;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::s3::write::Upload;
use crate::store::s3::{S3Store, errors};
use crate::store::vault::{LockMode, LockPolicy, Retention, Vault as _, VersionId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extra {
    /// The feature is supported and enabled.
    Yes,
    /// The feature is disabled or unsupported.
    No,
    /// The credentials lack permission to check, or the server did not answer.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Features {
    /// Uploads are checked against their checksum.
    pub checksums: Extra,
    /// Objects that are deleted or replaced are kept as versions.
    pub versioning: Extra,
    pub object_lock: Extra,
    /// The lock that the bucket gives every new object: mode and days.
    pub default_retention: Option<(LockMode, u32)>,
    /// The result of a test lock, if objects can be locked.
    pub retention: Option<RetentionTrial>,
}

/// The result of locking an object for a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionTrial {
    /// Whether the lock held; unknown if these credentials may not lock objects, or a request failed.
    pub honoured: Extra,
    /// How the lock failed, or why it could not be tested.
    pub fault: Option<String>,
    /// Whether anyone holding these credentials can delete objects locked in governance mode.
    pub can_bypass: bool,
    /// The test object, if it could not be removed and remains until its lock expires.
    pub left: Option<Key>,
}

const TRIAL: Duration = Duration::from_secs(60);

/// True if the server understood the request and rejected it. Servers differ in the code that they use.
fn is_refusal(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Locked { .. }
            | StoreError::Denied { .. }
            | StoreError::Unsupported { .. }
            | StoreError::Service { is_transient: false, .. }
    )
}

impl S3Store {
    /// Finds the optional features. Keys beginning with `spare` must be unused; objects may remain there.
    pub fn features(&self, spare: &Key) -> StoreFuture<'_, Features> {
        let spare = spare.clone();
        Box::pin(async move {
            let guard = self.guard().await?;
            let known = |answer: Option<bool>| match answer {
                Some(true) => Extra::Yes,
                Some(false) => Extra::No,
                None => Extra::Unknown,
            };
            let retention = match guard.object_lock {
                Some(true) => Some(self.tries_retention(&Key::new(format!("{spare}-locked"))?).await?),
                _ => None,
            };
            Ok(Features {
                checksums: self.checks_checksums(&spare).await,
                versioning: known(guard.versioning),
                object_lock: known(guard.object_lock),
                default_retention: guard.default_retention,
                retention,
            })
        })
    }

    /// Locks an object for a moment, and tries to delete it despite the lock.
    async fn tries_retention(&self, key: &Key) -> Result<RetentionTrial, StoreError> {
        let mut trial =
            RetentionTrial { honoured: Extra::Unknown, fault: None, can_bypass: false, left: None };
        let policy = LockPolicy { mode: LockMode::Governance, duration: TRIAL, renew_below: Duration::ZERO };
        let retention = policy.retention_at(self.clock.now());
        let id = match self.put_locked(key, retention).await {
            Ok(id) => id,
            Err(error) => {
                trial.fault = Some(format!("no object could be locked: {error}"));
                return Ok(trial);
            }
        };
        let shorter = Retention { until: self.clock.now(), ..retention };
        let shorter = Retention { until: (shorter.until.seconds + 20, 0).into(), ..shorter };
        trial.fault = match self.retention(key, Some(&id)).await {
            Ok(Some(found)) if found.until.seconds >= retention.until.seconds => None,
            Ok(_) => Some("the retention that an object was written with is not kept".to_owned()),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => Some(format!("its retention cannot be read: {error}")),
        };
        // Only a refusal shows that the lock holds. Any other error proves nothing.
        let mut unanswered = None;
        let mut succeeds = |result: Result<(), StoreError>| {
            let Err(error) = result else { return true };
            if !is_refusal(&error) {
                unanswered = Some(error);
            }
            false
        };
        if trial.fault.is_none() && succeeds(self.retain(key, shorter).await) {
            trial.fault = Some("a retention was shortened".to_owned());
        }
        if trial.fault.is_none() && succeeds(self.delete_version(key, &id).await) {
            trial.fault = Some("a locked version was deleted before its time".to_owned());
        }
        trial.honoured = if trial.fault.is_none() { Extra::Yes } else { Extra::No };
        trial.can_bypass = succeeds(self.delete_version_now(key, &id, true).await);
        if !trial.can_bypass && trial.honoured == Extra::Yes {
            self.delete_now(key).await?;
            trial.left = Some(key.clone());
        }
        if let Some(error) = unanswered.filter(|_| trial.honoured == Extra::Yes) {
            trial.honoured = Extra::Unknown;
            trial.fault = Some(format!("the lock could not be tested: {error}"));
        }
        Ok(trial)
    }

    async fn put_locked(&self, key: &Key, retention: Retention) -> Result<VersionId, StoreError> {
        let body = Bytes::from_static(b"locked for a minute");
        let put = Upload { body, is_new: false, checksum: None, retention: Some(retention) };
        match self.send(key, put).await?.version_id() {
            Some(id) => Ok(VersionId(id.to_owned())),
            None => Err(errors::unsound(self.asked(key.as_str(), "lock"), "an object without a version")),
        }
    }

    /// Tests whether the server rejects a body with a deliberately wrong checksum.
    async fn checks_checksums(&self, spare: &Key) -> Extra {
        let body = Bytes::from_static(b"a body that has another checksum");
        let put = Upload { body, is_new: false, checksum: Some("AAAAAA==".into()), retention: None };
        match self.send(spare, put).await {
            Ok(_) => Extra::No,
            Err(StoreError::Service { code, .. }) if code.contains("Digest") || code.contains("Checksum") => {
                Extra::Yes
            }
            Err(_) => Extra::Unknown,
        }
    }
}
