//! The optional features of an S3 server (checksums, versions and locks), found by trying them.

use std::time::Duration;

use aws_sdk_s3::operation::put_object::PutObjectOutput;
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
    /// Many objects can be deleted with one request.
    pub batch_deletes: Extra,
    /// A deleted object can be listed, read and brought back, and a version destroyed: what `recover` and `lock sweep` do.
    pub undeletes: Extra,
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
pub(super) fn is_refusal(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Locked { .. }
            | StoreError::Denied { .. }
            | StoreError::Unsupported { .. }
            | StoreError::Service { is_transient: false, .. }
    )
}

impl Extra {
    fn of(tried: Result<bool, StoreError>) -> Self {
        match tried {
            Ok(true) => Extra::Yes,
            Err(error) if matches!(error, StoreError::Denied { .. }) || !is_refusal(&error) => Extra::Unknown,
            Ok(false) | Err(_) => Extra::No,
        }
    }
}

impl S3Store {
    /// Finds the optional features. Keys beginning with the given key must be unused; objects may remain there.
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
                batch_deletes: Extra::of(self.deletes_batches(&Key::new(format!("{spare}-batch"))?).await),
                undeletes: match known(guard.versioning) {
                    Extra::Yes => Extra::of(self.undeletes(&Key::new(format!("{spare}-hidden"))?).await),
                    other => other,
                },
                versioning: known(guard.versioning),
                object_lock: known(guard.object_lock),
                default_retention: guard.default_retention,
                retention,
            })
        })
    }

    async fn deletes_batches(&self, key: &Key) -> Result<bool, StoreError> {
        self.create_now(key, Bytes::from_static(b"one of many")).await?;
        let deleted = self.delete_objects(std::slice::from_ref(key)).await;
        if self.stat_now(key).await.is_err_and(|error| error.is_not_found()) {
            return deleted.map(|()| true);
        }
        self.delete_now(key).await.and(deleted).map(|()| false)
    }

    async fn undeletes(&self, key: &Key) -> Result<bool, StoreError> {
        let body = Bytes::from_static(b"hidden for a moment");
        self.create_now(key, body.clone()).await?;
        self.delete_now(key).await?;
        let [marker, version] = &self.versions(key.as_str()).await?[..] else { return Ok(false) };
        let is_read = self.get_version(key, &version.id, 100).await? == body;
        self.delete_version(key, &marker.id).await?;
        let is_back = self.stat_now(key).await.is_ok();
        match self.delete_version(key, &version.id).await {
            Ok(()) => {}
            // Locked by the bucket's default retention.
            Err(StoreError::Locked { .. }) => self.delete_now(key).await?,
            Err(error) => self.delete_now(key).await.and(Err(error))?,
        }
        Ok(is_read && is_back)
    }

    /// Describes the problem if the server does not report the `wanted` retention.
    async fn lacks(
        &self,
        key: &Key,
        id: &VersionId,
        wanted: Retention,
    ) -> Result<Option<String>, StoreError> {
        Ok(match self.retention(key, Some(id)).await {
            Ok(Some(found)) if found.until.seconds >= wanted.until.seconds => None,
            Ok(_) => Some("the retention that an object was given is not kept".to_owned()),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => Some(format!("its retention cannot be read: {error}")),
        })
    }

    /// Locks an object for a moment, renews the lock, and tries to shorten it and to delete the object. The renewal is the
    /// same request as the shortening, so the refusal of that one is due to the lock.
    async fn tries_retention(&self, key: &Key) -> Result<RetentionTrial, StoreError> {
        let mut trial =
            RetentionTrial { honoured: Extra::Unknown, fault: None, can_bypass: false, left: None };
        let locked = match self.put_locked(key, LockMode::Governance).await {
            // A role's policy allows only one lock mode.
            Err(StoreError::Denied { .. }) => self.put_locked(key, LockMode::Compliance).await,
            locked => locked,
        };
        let (id, retention) = match locked {
            Ok(locked) => locked,
            Err(error) => {
                trial.fault = Some(format!("no object could be locked: {error}"));
                return Ok(trial);
            }
        };
        let [shorter, longer] = [-30, 5]
            .map(|seconds| Retention { until: (retention.until.seconds + seconds, 0).into(), ..retention });
        trial.fault = self.lacks(key, &id, retention).await?;
        // Only a refusal shows that the lock holds. Any other error proves nothing.
        let mut unanswered = None;
        if trial.fault.is_none() {
            match self.retain(key, longer).await {
                Ok(()) => trial.fault = self.lacks(key, &id, longer).await?,
                Err(error) if is_refusal(&error) => {
                    trial.fault = Some(format!("a lock cannot be renewed: {error}"))
                }
                Err(error) => unanswered = Some(error),
            }
        }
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
        if !trial.can_bypass {
            self.delete_now(key).await?;
            trial.left = Some(key.clone());
        }
        if let Some(error) = unanswered.filter(|_| trial.honoured == Extra::Yes) {
            trial.honoured = Extra::Unknown;
            trial.fault = Some(format!("the lock could not be tested: {error}"));
        }
        Ok(trial)
    }

    /// Writes an object that is locked for a minute.
    pub(super) async fn put_locked(
        &self,
        key: &Key,
        mode: LockMode,
    ) -> Result<(VersionId, Retention), StoreError> {
        let retention =
            LockPolicy { mode, duration: TRIAL, renew_below: Duration::ZERO }.retention_at(self.clock.now());
        match self.put_sample(key, None, Some(retention)).await?.version_id() {
            Some(id) => Ok((VersionId(id.to_owned()), retention)),
            None => Err(errors::unsound(self.asked(key.as_str(), "lock"), "an object without a version")),
        }
    }

    /// Writes a new object: with the condition that a role's policy demands, unless the server does not know it.
    pub(super) async fn put_sample(
        &self,
        key: &Key,
        checksum: Option<&str>,
        retention: Option<Retention>,
    ) -> Result<PutObjectOutput, StoreError> {
        let put = |is_new| Upload {
            body: Bytes::from_static(b"a test of the store"),
            is_new,
            checksum: checksum.map(Into::into),
            retention,
        };
        match self.send(key, put(true)).await {
            Err(error) if errors::is_unknown_request(&error) => self.send(key, put(false)).await,
            sent => sent,
        }
    }

    /// Tests whether the server rejects a body with a deliberately wrong checksum.
    async fn checks_checksums(&self, spare: &Key) -> Extra {
        match self.put_sample(spare, Some("AAAAAA=="), None).await {
            Ok(_) => Extra::No,
            Err(StoreError::Service { code, .. }) if code.contains("Digest") || code.contains("Checksum") => {
                Extra::Yes
            }
            Err(_) => Extra::Unknown,
        }
    }
}
