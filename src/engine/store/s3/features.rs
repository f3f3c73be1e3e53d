//! The optional features of an S3 server (checksums, versions and locks), found by trying them.

use std::time::Duration;

use aws_sdk_s3::operation::put_object::PutObjectOutput;
use bytes::Bytes;

use crate::store::StoreFuture;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::s3::write::PutRequest;
use crate::store::s3::{S3Store, errors};
use crate::store::vault::{LockMode, LockPolicy, ObjectRetention, Vault as _, VersionId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeatureSupport {
    /// The feature is supported and enabled.
    Yes,
    /// The feature is disabled or unsupported.
    No,
    /// The credentials lack permission to check, or the server did not respond.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Features {
    /// Uploads are checked against their checksum.
    pub checksums: FeatureSupport,
    /// Objects that are deleted or replaced are kept as versions.
    pub versioning: FeatureSupport,
    pub object_lock: FeatureSupport,
    /// Many objects can be deleted with one request.
    pub batch_deletes: FeatureSupport,
    /// A deleted object can be listed, read and restored, and a version destroyed: what `recover` and `lock sweep` do.
    pub undeletes: FeatureSupport,
    /// The lock that the bucket gives every new object: mode and days.
    pub default_retention: Option<(LockMode, u32)>,
    /// The result of a test lock, if objects can be locked.
    pub retention: Option<RetentionProbe>,
}

/// The result of locking an object for a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionProbe {
    /// Whether the lock held; unknown if these credentials may not lock objects, or a request failed.
    pub honoured: FeatureSupport,
    /// How the lock failed, or why it could not be tested.
    pub failure: Option<String>,
    /// Whether anyone holding these credentials can delete objects locked in governance mode.
    pub can_bypass: bool,
    /// The test object, if it could not be removed and remains until its lock expires.
    pub leftover: Option<ObjectKey>,
}

const PROBE_LOCK_DURATION: Duration = Duration::from_secs(60);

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

impl FeatureSupport {
    fn from_probe(result: Result<bool, StoreError>) -> Self {
        match result {
            Ok(true) => FeatureSupport::Yes,
            Err(error) if matches!(error, StoreError::Denied { .. }) || !is_refusal(&error) => {
                FeatureSupport::Unknown
            }
            Ok(false) | Err(_) => FeatureSupport::No,
        }
    }
}

impl S3Store {
    /// Finds the optional features. Keys beginning with the given key must be unused; objects may remain there.
    pub fn probe_features(&self, scratch_key: &ObjectKey) -> StoreFuture<'_, S3Features> {
        let scratch_key = scratch_key.clone();
        Box::pin(async move {
            let protection = self.protection().await?;
            let to_support = |is_enabled: Option<bool>| match is_enabled {
                Some(true) => FeatureSupport::Yes,
                Some(false) => FeatureSupport::No,
                None => FeatureSupport::Unknown,
            };
            let retention = match protection.object_lock {
                Some(true) => {
                    Some(self.probe_retention(&ObjectKey::new(format!("{scratch_key}-locked"))?).await?)
                }
                _ => None,
            };
            Ok(S3Features {
                checksums: self.probe_checksums(&scratch_key).await,
                batch_deletes: FeatureSupport::from_probe(
                    self.probe_batch_delete(&ObjectKey::new(format!("{scratch_key}-batch"))?).await,
                ),
                undeletes: match to_support(protection.versioning) {
                    FeatureSupport::Yes => FeatureSupport::from_probe(
                        self.probe_undelete(&ObjectKey::new(format!("{scratch_key}-hidden"))?).await,
                    ),
                    other => other,
                },
                versioning: to_support(protection.versioning),
                object_lock: to_support(protection.object_lock),
                default_retention: protection.default_retention,
                retention,
            })
        })
    }

    async fn probe_batch_delete(&self, key: &ObjectKey) -> Result<bool, StoreError> {
        self.create_object(key, Bytes::from_static(b"one of many")).await?;
        let deleted = self.delete_objects(std::slice::from_ref(key)).await;
        if self.stat_object(key).await.is_err_and(|error| error.is_not_found()) {
            return deleted.map(|()| true);
        }
        self.delete_object(key).await.and(deleted).map(|()| false)
    }

    async fn probe_undelete(&self, key: &ObjectKey) -> Result<bool, StoreError> {
        let body = Bytes::from_static(b"hidden for a moment");
        self.create_object(key, body.clone()).await?;
        self.delete_object(key).await?;
        let [marker, version] = &self.versions(key.as_str()).await?[..] else { return Ok(false) };
        let is_version_readable = self.get_version(key, &version.id, 100).await? == body;
        self.delete_version(key, &marker.id).await?;
        let is_restored = self.stat_object(key).await.is_ok();
        match self.delete_version(key, &version.id).await {
            Ok(()) => {}
            // Locked by the bucket's default retention.
            Err(StoreError::Locked { .. }) => self.delete_object(key).await?,
            Err(error) => self.delete_object(key).await.and(Err(error))?,
        }
        Ok(is_version_readable && is_restored)
    }

    /// Describes the problem if the server does not report the `expected` retention.
    async fn check_retention(
        &self,
        key: &ObjectKey,
        id: &VersionId,
        expected: ObjectRetention,
    ) -> Result<Option<String>, StoreError> {
        Ok(match self.retention(key, Some(id)).await {
            Ok(Some(found)) if found.until.seconds >= expected.until.seconds => None,
            Ok(_) => Some("the server does not keep the retention set on an object".to_owned()),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => Some(format!("cannot read the test object's retention: {error}")),
        })
    }

    /// Locks an object for a moment, renews the lock, and tries to shorten it and to delete the object. Renewing uses the
    /// same request as shortening, so if only shortening is refused, the lock is the cause.
    async fn probe_retention(&self, key: &ObjectKey) -> Result<RetentionProbe, StoreError> {
        let mut probe = RetentionProbe {
            honoured: FeatureSupport::Unknown,
            failure: None,
            can_bypass: false,
            leftover: None,
        };
        let locked = match self.put_locked(key, LockMode::Governance).await {
            // A role's policy allows only one lock mode.
            Err(StoreError::Denied { .. }) => self.put_locked(key, LockMode::Compliance).await,
            locked => locked,
        };
        let (id, retention) = match locked {
            Ok(locked) => locked,
            Err(error) => {
                probe.failure = Some(format!("cannot lock a test object: {error}"));
                return Ok(probe);
            }
        };
        let [shorter, longer] = [-30, 5].map(|seconds| ObjectRetention {
            until: (retention.until.seconds + seconds, 0).into(),
            ..retention
        });
        probe.failure = self.check_retention(key, &id, retention).await?;
        // Only a refusal shows that the lock holds. Any other error proves nothing.
        let mut inconclusive_error = None;
        if probe.failure.is_none() {
            match self.set_retention(key, longer).await {
                Ok(()) => probe.failure = self.check_retention(key, &id, longer).await?,
                Err(error) if is_refusal(&error) => {
                    probe.failure = Some(format!("cannot renew a lock: {error}"))
                }
                Err(error) => inconclusive_error = Some(error),
            }
        }
        let mut succeeds = |result: Result<(), StoreError>| {
            let Err(error) = result else { return true };
            if !is_refusal(&error) {
                inconclusive_error = Some(error);
            }
            false
        };
        if probe.failure.is_none() && succeeds(self.set_retention(key, shorter).await) {
            probe.failure = Some("the server allowed a retention period to be shortened".to_owned());
        }
        if probe.failure.is_none() && succeeds(self.delete_version(key, &id).await) {
            probe.failure = Some("a locked version was deleted before its lock expired".to_owned());
        }
        probe.honoured = if probe.failure.is_none() { FeatureSupport::Yes } else { FeatureSupport::No };
        probe.can_bypass = succeeds(self.delete_object_version(key, &id, true).await);
        if !probe.can_bypass {
            self.delete_object(key).await?;
            probe.leftover = Some(key.clone());
        }
        if let Some(error) = inconclusive_error.filter(|_| probe.honoured == FeatureSupport::Yes) {
            probe.honoured = FeatureSupport::Unknown;
            probe.failure = Some(format!("the lock could not be tested: {error}"));
        }
        Ok(probe)
    }

    /// Writes an object that is locked for a minute.
    pub(super) async fn put_locked(
        &self,
        key: &ObjectKey,
        mode: LockMode,
    ) -> Result<(VersionId, ObjectRetention), StoreError> {
        let retention = LockPolicy { mode, duration: PROBE_LOCK_DURATION, renew_below: Duration::ZERO }
            .retention_at(self.clock.now());
        match self.put_sample(key, None, Some(retention)).await?.version_id() {
            Some(id) => Ok((VersionId(id.to_owned()), retention)),
            None => Err(errors::protocol_violation(
                self.context(key.as_str(), "lock"),
                "an object without a version",
            )),
        }
    }

    /// Writes a new object: with the condition that a role's policy demands, if the server supports it.
    pub(super) async fn put_sample(
        &self,
        key: &ObjectKey,
        checksum: Option<&str>,
        retention: Option<ObjectRetention>,
    ) -> Result<PutObjectOutput, StoreError> {
        let put = |is_new| PutRequest {
            body: Bytes::from_static(b"a test of the store"),
            is_conditional: is_new,
            checksum: checksum.map(Into::into),
            retention,
        };
        match self.send_put(key, put(true)).await {
            Err(error) if errors::is_not_implemented(&error) => self.send_put(key, put(false)).await,
            sent => sent,
        }
    }

    /// Tests whether the server rejects a body with a deliberately wrong checksum.
    async fn probe_checksums(&self, scratch_key: &ObjectKey) -> FeatureSupport {
        match self.put_sample(scratch_key, Some("AAAAAA=="), None).await {
            Ok(_) => FeatureSupport::No,
            Err(StoreError::Service { code, .. }) if code.contains("Digest") || code.contains("Checksum") => {
                FeatureSupport::Yes
            }
            Err(_) => FeatureSupport::Unknown,
        }
    }
}
