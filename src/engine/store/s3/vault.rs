//! Versions and retention of a bucket: see [`crate::store::vault`].

use std::cmp::Reverse;
use std::ops::Range;
use std::sync::PoisonError;

use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::primitives::{DateTime, DateTimeFormat};
use aws_sdk_s3::types::{
    BucketVersioningStatus, EncodingType, ObjectLockEnabled, ObjectLockMode, ObjectLockRetention,
    ObjectLockRetentionMode,
};
use bytes::Bytes;

use crate::base::time::Timestamp;
use crate::store::StoreFuture;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::s3::client::add_md5;
use crate::store::s3::options::decode;
use crate::store::s3::pagination::{ETAG_MAX_BYTES, PaginationGuard, VERSION_ID_MAX_BYTES, is_safe_token};
use crate::store::s3::{S3Store, errors, timestamp};
use crate::store::vault::{
    BucketProtection, LockMode, LockPolicy, ObjectRetention, ObjectVersion, Vault, VersionId, is_locked_kind,
};

/// Error codes that mean "no retention" on various servers and buckets.
const NO_RETENTION_CODES: &[&str] = &[
    "NoSuchObjectLockConfiguration",
    "ObjectLockConfigurationNotFoundError",
    "ObjectLockConfigurationNotFound",
    "InvalidRequest",
    "NotImplemented",
];

impl S3Store {
    /// The retention for a new object `key`, if it gets one.
    pub(super) fn retention_of(&self, key: &ObjectKey) -> Option<ObjectRetention> {
        let policy = self.lock_policy().filter(|_| is_locked_kind(key))?;
        Some(policy.retention_at(self.clock.now()))
    }

    /// Records that an object was written with a retention.
    pub(super) fn record_retention(&self, key: &ObjectKey, retention: Option<ObjectRetention>) {
        if let Some(retention) = retention {
            let mut retentions = self.new_retentions.lock().unwrap_or_else(PoisonError::into_inner);
            retentions.push((key.clone(), retention));
        }
    }

    /// Explains a refused write if the retention may be the reason.
    pub(super) fn explain_refusal(
        &self,
        error: StoreError,
        retention: Option<ObjectRetention>,
    ) -> StoreError {
        match error {
            StoreError::Service { code, message, is_transient: false, .. }
                if retention.is_some() && &*code == "InvalidRequest" =>
            {
                let why = format!(
                    "the bucket does not accept locked objects ({message}); enable Object Lock for it, or \
                    remove the `lock` option"
                );
                StoreError::Unsupported { location: self.location.clone(), why }
            }
            error => error,
        }
    }

    async fn query_protection(&self) -> Result<BucketProtection, StoreError> {
        let client = self.client().await?;
        let bucket = &self.options.bucket;
        let request = client.get_bucket_versioning().bucket(bucket).send();
        let versioning =
            match self.await_response(self.context("the bucket's versioning", "query"), request).await {
                Ok(answer) => Some(answer.status() == Some(&BucketVersioningStatus::Enabled)),
                Err(error) => support_from_error(error)?,
            };
        let request = client.get_object_lock_configuration().bucket(bucket).send();
        let response = self.await_response(self.context("the bucket's Object Lock", "query"), request).await;
        let (object_lock, default_retention) = match response {
            Ok(answer) => {
                let lock = answer.object_lock_configuration();
                let enabled = lock.and_then(|lock| lock.object_lock_enabled());
                let rule = lock.and_then(|lock| lock.rule()).and_then(|rule| rule.default_retention());
                let default = rule.and_then(|rule| {
                    let years = rule.years().and_then(|years| years.checked_mul(365));
                    let days = u32::try_from(rule.days().or(years)?).ok()?;
                    Some((LockMode::parse(rule.mode()?.as_str())?, days))
                });
                (Some(enabled == Some(&ObjectLockEnabled::Enabled)), default)
            }
            Err(error) => (support_from_error(error)?, None),
        };
        Ok(BucketProtection { versioning, object_lock, default_retention })
    }

    async fn list_versions(&self, prefix: &str) -> Result<Vec<ObjectVersion>, StoreError> {
        let full_prefix = format!("{}{prefix}", self.options.prefix);
        let context =
            self.context(if prefix.is_empty() { "objects" } else { prefix }, "list the versions of");
        let mut versions: Vec<ObjectVersion> = Vec::new();
        let mut pagination = PaginationGuard::default();
        let (mut key_marker, mut id_marker) = (None, None);
        loop {
            let request = self
                .client()
                .await?
                .list_object_versions()
                .bucket(&self.options.bucket)
                .prefix(&full_prefix)
                .encoding_type(EncodingType::Url)
                .set_key_marker(key_marker)
                .set_version_id_marker(id_marker);
            let page = self.await_response(context, request.send()).await?;
            let is_encoded = page.encoding_type() == Some(&EncodingType::Url);
            let key = |text: Option<&str>| self.key_of(text?, prefix, is_encoded);
            let id = |text: Option<&str>| {
                let text = text.filter(|text| is_safe_token(text, VERSION_ID_MAX_BYTES))?;
                Some(VersionId(text.to_owned()))
            };
            versions.extend(page.versions().iter().filter_map(|version| {
                Some(ObjectVersion {
                    key: key(version.key())?,
                    id: id(version.version_id())?,
                    size: u64::try_from(version.size()?).ok()?,
                    modified: timestamp(version.last_modified()?),
                    is_latest: version.is_latest().unwrap_or(false),
                    is_delete_marker: false,
                    etag: version
                        .e_tag()
                        .filter(|etag| is_safe_token(etag, ETAG_MAX_BYTES))
                        .map(|etag| etag.trim_matches('"').to_owned()),
                })
            }));
            versions.extend(page.delete_markers().iter().filter_map(|marker| {
                Some(ObjectVersion {
                    key: key(marker.key())?,
                    id: id(marker.version_id())?,
                    size: 0,
                    modified: timestamp(marker.last_modified()?),
                    is_latest: marker.is_latest().unwrap_or(false),
                    is_delete_marker: true,
                    etag: None,
                })
            }));
            if !page.is_truncated().unwrap_or(false) {
                break;
            }
            let marker = page.next_key_marker().map(str::to_owned);
            key_marker = if is_encoded { marker.as_deref().and_then(decode) } else { marker };
            id_marker = page.next_version_id_marker().map(str::to_owned);
            let page_token =
                key_marker.as_ref().map(|key| format!("{key}\n{}", id_marker.as_deref().unwrap_or_default()));
            if pagination.is_dedup_due(versions.len()) {
                versions.sort_by(|left, right| (&left.key, &left.id.0).cmp(&(&right.key, &right.id.0)));
                versions.dedup_by(|left, right| left.key == right.key && left.id == right.id);
            }
            pagination
                .next_page(page_token.as_deref(), versions.len())
                .map_err(|why| errors::protocol_violation(context, why))?;
        }
        let now = self.clock.now();
        for version in &mut versions {
            version.modified = ulid_time(&version.id, now).unwrap_or(version.modified);
        }
        // A random id may look like a SeaweedFS id by chance, so require all ids to match.
        let times: Option<Vec<Timestamp>> = versions.iter().map(seaweed_time).collect();
        versions.iter_mut().zip(times.iter().flatten()).for_each(|(version, time)| version.modified = *time);
        sort_newest_first(&mut versions);
        // Users give times in whole seconds, and mean the whole second.
        versions.iter_mut().filter(|_| times.is_some()).for_each(|version| version.modified.nanos = 0);
        Ok(versions)
    }

    async fn get_retention(
        &self,
        key: &ObjectKey,
        id: Option<&VersionId>,
    ) -> Result<Option<ObjectRetention>, StoreError> {
        let request = request!(self, get_object_retention, key).set_version_id(id.map(|id| id.0.clone()));
        let context = self.context(key.as_str(), "read the retention of");
        let response_future = async {
            match request.send().await {
                Err(error) if error.raw_response().is_some_and(has_wrong_xml_root) => Ok(None),
                answer => answer.map(Some),
            }
        };
        let response = match self.await_response(context, response_future).await {
            Ok(Some(answer)) => answer,
            Ok(None) => {
                let request = request!(self, head_object, key).set_version_id(id.map(|id| id.0.clone()));
                let head = self.await_response(context, request.send()).await?;
                let mode = head.object_lock_mode().and_then(|mode| LockMode::parse(mode.as_str()));
                let until = head.object_lock_retain_until_date().map(timestamp);
                return Ok(mode.zip(until).map(|(mode, until)| ObjectRetention { mode, until }));
            }
            Err(StoreError::Service { code, .. }) if NO_RETENTION_CODES.contains(&&*code) => return Ok(None),
            Err(error) => return Err(error),
        };
        let retention = response.retention();
        let mode = retention.and_then(|retention| LockMode::parse(retention.mode()?.as_str()));
        let until = retention.and_then(|retention| retention.retain_until_date()).map(timestamp);
        Ok(mode.zip(until).map(|(mode, until)| ObjectRetention { mode, until }))
    }

    async fn put_retention(&self, key: &ObjectKey, retention: ObjectRetention) -> Result<(), StoreError> {
        let mode = ObjectLockRetentionMode::from(to_sdk_mode(retention.mode).as_str());
        let until = to_sdk_date(retention.until);
        let request = request!(self, put_object_retention, key)
            .retention(ObjectLockRetention::builder().mode(mode).retain_until_date(until).build())
            .customize()
            .mutate_request(add_md5);
        match self.await_response(self.context(key.as_str(), "set the retention of"), request.send()).await {
            Ok(_) => Ok(()),
            Err(error) => Err(self.explain_refusal(
                self.classify_refusal(error, key, None, retention.until).await,
                Some(retention),
            )),
        }
    }

    /// Deletes a version. `bypass_governance` overrides governance mode, if the credentials permit it.
    pub(super) async fn delete_object_version(
        &self,
        key: &ObjectKey,
        id: &VersionId,
        bypass_governance: bool,
    ) -> Result<(), StoreError> {
        let request = request!(self, delete_object, key)
            .version_id(&id.0)
            .set_bypass_governance_retention(bypass_governance.then_some(true));
        // The lock may have ended by the time its refusal arrives.
        let sent_at = self.clock.now();
        match self.await_response(self.context(key.as_str(), "delete a version of"), request.send()).await {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.classify_refusal(error, key, Some(id), sent_at).await),
        }
    }

    /// Turns a refusal into `Locked` if the object is retained until `time` or longer. Each server has its own code for
    /// that, and uses it for other reasons too.
    async fn classify_refusal(
        &self,
        denied: StoreError,
        key: &ObjectKey,
        id: Option<&VersionId>,
        time: Timestamp,
    ) -> StoreError {
        if !matches!(denied, StoreError::Denied { .. } | StoreError::Service { is_transient: false, .. }) {
            return denied;
        }
        match self.get_retention(key, id).await {
            Ok(Some(ObjectRetention { mode, until })) if until >= time => {
                let until_text = to_sdk_date(until).fmt(DateTimeFormat::DateTime);
                StoreError::Locked {
                    location: self.location.clone(),
                    key: key.to_string(),
                    until: until_text.unwrap_or_else(|_| format!("@{}", until.seconds)).into(),
                    mode: mode.as_str(),
                }
            }
            _ => denied,
        }
    }
}

/// True for a retention as Versity's gateway sends it, with a root element that the SDK rejects.
fn has_wrong_xml_root(response: &HttpResponse) -> bool {
    let body = String::from_utf8_lossy(response.body().bytes().unwrap_or_default());
    response.status().is_success() && body.contains("<ObjectLockRetention")
}

/// Lower bound for a plausible timestamp in a version id.
const YEAR_2023_SECONDS: i64 = 1_672_531_200;

/// The creation time in a version id that is a ULID (<https://github.com/ulid/spec>).
///
/// Versity's gateway uses such ids, and lists wrong dates: an old version has the time when it was replaced,
/// and a delete marker has the time of the object that it hides.
fn ulid_time(id: &VersionId, now: Timestamp) -> Option<Timestamp> {
    const DIGITS: &str = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

    let digits: Vec<usize> = id.0.chars().map(|digit| DIGITS.find(digit)).collect::<Option<_>>()?;
    let millis = digits.iter().take(10).fold(0, |sum, digit| sum * 32 + *digit as i64);
    let time = Timestamp { seconds: millis / 1000, nanos: (millis % 1000) as u32 * 1_000_000 };
    // An id that only resembles a ULID gives an implausible time.
    (digits.len() == 26 && (YEAR_2023_SECONDS..now.seconds + 86_400).contains(&time.seconds)).then_some(time)
}

/// The creation time in a version id of SeaweedFS, which lists a version with the time when its lock was last
/// renewed. The first 16 of its 32 hexadecimal digits count nanoseconds down from the largest signed number.
fn seaweed_time(version: &ObjectVersion) -> Option<Timestamp> {
    let digits = version.id.0.get(..16).filter(|_| version.id.0.len() == 32)?;
    let nanos = i64::MAX.checked_sub(i64::from_str_radix(digits, 16).ok()?)?;
    let time = Timestamp { seconds: nanos / 1_000_000_000, nanos: (nanos % 1_000_000_000) as u32 };
    (YEAR_2023_SECONDS..=version.modified.seconds + 1).contains(&time.seconds).then_some(time)
}

/// Sorts by key, and the versions of each key newest first.
///
/// Delete markers come in a separate list, so their order among versions from the same second is unknown,
/// except for the latest. In a tie, data counts as newer than a marker.
fn sort_newest_first(versions: &mut [ObjectVersion]) {
    versions.sort_by(|left, right| {
        let rank = |version: &ObjectVersion| {
            (Reverse(version.is_latest), Reverse(version.modified), version.is_delete_marker)
        };
        left.key.cmp(&right.key).then_with(|| rank(left).cmp(&rank(right)))
    });
}

/// Interprets a failed feature query: `Some(false)` if unsupported, `None` if inconclusive.
fn support_from_error(error: StoreError) -> Result<Option<bool>, StoreError> {
    match error {
        StoreError::NotFound { .. } | StoreError::Service { is_transient: false, .. } => Ok(Some(false)),
        error if error.is_transient() => Err(error),
        StoreError::NoStore { .. } | StoreError::Credentials { .. } | StoreError::Expired { .. } => {
            Err(error)
        }
        _ => Ok(None),
    }
}

pub(super) fn to_sdk_mode(mode: LockMode) -> ObjectLockMode {
    match mode {
        LockMode::Governance => ObjectLockMode::Governance,
        LockMode::Compliance => ObjectLockMode::Compliance,
    }
}

pub(super) fn to_sdk_date(time: Timestamp) -> DateTime {
    DateTime::from_secs(time.seconds)
}

impl Vault for S3Store {
    fn lock_policy(&self) -> Option<LockPolicy> {
        let recorded = *self.recorded_lock.lock().unwrap_or_else(PoisonError::into_inner);
        recorded.map_or(self.options.lock, |recorded| Some(recorded.or_stronger(self.options.lock)))
    }

    fn set_recorded_lock(&self, policy: LockPolicy) {
        *self.recorded_lock.lock().unwrap_or_else(PoisonError::into_inner) = Some(policy);
    }

    fn protection(&self) -> StoreFuture<'_, BucketProtection> {
        Box::pin(self.query_protection())
    }

    fn versions<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectVersion>> {
        Box::pin(self.list_versions(prefix))
    }

    fn get_version<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        max_bytes: u64,
    ) -> StoreFuture<'a, Bytes> {
        Box::pin(self.get_object(key, Some(id), max_bytes))
    }

    fn get_version_range<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        range: Range<u64>,
    ) -> StoreFuture<'a, Bytes> {
        Box::pin(self.get_object_range(key, Some(id), range))
    }

    fn retention<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: Option<&'a VersionId>,
    ) -> StoreFuture<'a, Option<ObjectRetention>> {
        Box::pin(self.get_retention(key, id))
    }

    fn set_retention<'a>(&'a self, key: &'a ObjectKey, retention: ObjectRetention) -> StoreFuture<'a, ()> {
        Box::pin(self.put_retention(key, retention))
    }

    fn delete_version<'a>(&'a self, key: &'a ObjectKey, id: &'a VersionId) -> StoreFuture<'a, ()> {
        Box::pin(self.delete_object_version(key, id, false))
    }

    fn take_new_retentions(&self) -> Vec<(ObjectKey, ObjectRetention)> {
        std::mem::take(&mut *self.new_retentions.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
