//! Archive classes of S3: GLACIER, DEEP_ARCHIVE, and the archive tiers of INTELLIGENT_TIERING.
//!
//! A listing shows the class of each object, but not whether a copy is readable, nor the tier of
//! INTELLIGENT_TIERING. Classes are remembered, so that only objects that may be cold are ever checked one by
//! one. A store whose objects are all warm costs no request.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use aws_sdk_s3::operation::head_object::HeadObjectOutput;
use aws_sdk_s3::types::{GlacierJobParameters, RestoreRequest, StorageClass, Tier};

use crate::store::ObjectMeta;
use crate::store::StoreFuture;
use crate::store::archive::{
    ArchiveClass, ArchiveStatus, BillingTerms, ColdStorage, WarmUpRequest, WarmUpSpeed,
};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::s3::S3Store;

/// The keys of objects that were seen in an immediately readable class. Any other object may be cold or missing.
#[derive(Debug, Default)]
pub(super) struct WarmKeys(Mutex<BTreeSet<String>>);

impl WarmKeys {
    fn lock_keys(&self) -> MutexGuard<'_, BTreeSet<String>> {
        // The set stays valid even if a thread panicked while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records which objects a listing of `prefix` showed to be warm.
    pub(super) fn record_listing(&self, prefix: &str, warm: Vec<String>) {
        let mut warm_keys = self.lock_keys();
        let stale_keys = warm_keys.range(prefix.to_owned()..).take_while(|key| key.starts_with(prefix));
        for key in Vec::from_iter(stale_keys.cloned()) {
            warm_keys.remove(&key);
        }
        warm_keys.extend(warm);
    }

    /// Records the class of a single object.
    pub(super) fn record_head(&self, key: &ObjectKey, head: &HeadObjectOutput) {
        if head.storage_class().is_some_and(|class| may_need_warm_up(class.as_str())) {
            self.lock_keys().remove(key.as_str());
        } else {
            self.lock_keys().insert(key.as_str().to_owned());
        }
    }

    /// Records that an object was written in a class that may be cold.
    pub(super) fn record_write(&self, key: &ObjectKey) {
        self.lock_keys().remove(key.as_str());
    }

    fn may_be_cold(&self, key: &ObjectKey) -> bool {
        !self.lock_keys().contains(key.as_str())
    }
}

/// Whether an object of this class may have to be warmed up.
pub(super) fn may_need_warm_up(class: &str) -> bool {
    ArchiveClass::parse(class).is_some() || class == "INTELLIGENT_TIERING"
}

/// Whether an object can be read, according to its metadata.
fn archive_status_of(head: &HeadObjectOutput) -> ArchiveStatus {
    let by_class = head.storage_class().map(StorageClass::as_str).and_then(ArchiveClass::parse);
    let by_tier = head.archive_status().map(|status| status.as_str()).and_then(ArchiveClass::parse);
    let Some(class) = by_tier.or(by_class) else { return ArchiveStatus::Warm };
    match head.restore() {
        None => ArchiveStatus::Cold(class),
        Some(text) if text.contains("ongoing-request=\"true\"") => ArchiveStatus::Warming(class),
        // A readable copy exists: S3 stops reporting a copy once it has expired.
        Some(_) => ArchiveStatus::Warm,
    }
}

impl ColdStorage for S3Store {
    fn may_be_cold(&self, key: &ObjectKey) -> bool {
        self.warm_keys.may_be_cold(key)
    }

    fn billing_terms(&self, key: &ObjectKey) -> Option<BillingTerms> {
        self.billing_by_key.lock().unwrap_or_else(PoisonError::into_inner).get(key).copied()
    }

    fn archive_status<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ArchiveStatus> {
        Box::pin(async move { self.head(key).await.map(|head| archive_status_of(&head)) })
    }

    fn warm_up<'a>(&'a self, key: &'a ObjectKey, request: WarmUpRequest) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            match self.archive_status(key).await? {
                ArchiveStatus::Cold(class) => self.request_restore(key, class, request).await,
                ArchiveStatus::Warm | ArchiveStatus::Warming(_) => Ok(()),
            }
        })
    }
}

impl S3Store {
    /// Notes how a listed pack of this `class` is billed. Some servers list no class.
    pub(super) fn record_billing_terms(&self, meta: &ObjectMeta, class: Option<&str>) {
        let terms = self.options.billing_terms(
            class.or(self.options.storage_class_for(&meta.key)),
            meta.modified.unwrap_or_else(|| self.clock.now()),
        );
        if let Some(terms) = terms.filter(|_| meta.key.kind() == ObjectKind::Pack) {
            self.billing_by_key
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(meta.key.clone(), terms);
        }
    }

    async fn request_restore(
        &self,
        key: &ObjectKey,
        class: ArchiveClass,
        warm_up: WarmUpRequest,
    ) -> Result<(), StoreError> {
        let tier = match warm_up.speed {
            WarmUpSpeed::Expedited => Tier::Expedited,
            WarmUpSpeed::Standard => Tier::Standard,
            WarmUpSpeed::Bulk => Tier::Bulk,
        };
        let context = self.context(key.as_str(), "warm up");
        // The tier is set, so no required field is missing.
        let parameters = GlacierJobParameters::builder().tier(tier).build().ok();
        let days = class.has_expiry().then_some(i32::try_from(warm_up.days).unwrap_or(i32::MAX));
        let restore_request =
            RestoreRequest::builder().set_days(days).set_glacier_job_parameters(parameters).build();
        let request = request!(self, restore_object, key).restore_request(restore_request);
        let error = match self.await_response(context, request.send()).await {
            Ok(_) => return Ok(()),
            Err(error) => error,
        };
        let StoreError::Service { code, .. } = &error else { return Err(error) };
        match &**code {
            "RestoreAlreadyInProgress" => Ok(()),
            "GlacierExpeditedRetrievalNotAvailable" => Err(StoreError::Unsupported {
                location: self.location.clone(),
                why: "the server has no capacity for expedited warm-ups now; use --warm-up=standard, or retry later"
                    .into(),
            }),
            "NotImplemented" | "MethodNotAllowed" => Err(StoreError::Unsupported {
                location: self.location.clone(),
                why: "the server does not support RestoreObject; set a `warm_up_command`".into(),
            }),
            _ => Err(error),
        }
    }
}
