//! Forwards version, retention and archive operations through the wrapper. All are safe to retry.

use std::ops::Range;

use bytes::Bytes;

use crate::store::StoreFuture;
use crate::store::archive::{ArchiveStatus, BillingTerms, ColdStorage, WarmUpRequest};
use crate::store::key::ObjectKey;
use crate::store::operation::StoreOperation;
use crate::store::remote::{RemoteStore, no_bytes};
use crate::store::vault::{
    BucketProtection, LockPolicy, ObjectRetention, ObjectVersion, Vault, VersionId, with_vault,
};

impl Vault for RemoteStore {
    fn lock_policy(&self) -> Option<LockPolicy> {
        self.inner.vault()?.lock_policy()
    }

    fn set_recorded_lock(&self, policy: LockPolicy) {
        if let Some(vault) = self.inner.vault() {
            vault.set_recorded_lock(policy);
        }
    }

    fn protection(&self) -> StoreFuture<'_, BucketProtection> {
        let spec = self.request_spec(StoreOperation::Stat, "the bucket", 0);
        self.with_retries(spec, no_bytes, || with_vault(&*self.inner, |vault| vault.protection()))
    }

    fn versions<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectVersion>> {
        let spec = self.request_spec(StoreOperation::List, prefix, 0);
        self.with_retries(spec, no_bytes, move || with_vault(&*self.inner, |vault| vault.versions(prefix)))
    }

    fn get_version<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        max_bytes: u64,
    ) -> StoreFuture<'a, Bytes> {
        let get_object = move || with_vault(&*self.inner, |vault| vault.get_version(key, id, max_bytes));
        let get_range =
            move |range| with_vault(&*self.inner, |vault| vault.get_version_range(key, id, range));
        self.read_object(key, max_bytes, get_object, get_range)
    }

    fn get_version_range<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        range: Range<u64>,
    ) -> StoreFuture<'a, Bytes> {
        self.read_range(key, range, move |range| {
            with_vault(&*self.inner, |vault| vault.get_version_range(key, id, range))
        })
    }

    fn retention<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: Option<&'a VersionId>,
    ) -> StoreFuture<'a, Option<ObjectRetention>> {
        let spec = self.request_spec(StoreOperation::Stat, key, 0);
        self.with_retries(spec, no_bytes, move || with_vault(&*self.inner, |vault| vault.retention(key, id)))
    }

    fn set_retention<'a>(&'a self, key: &'a ObjectKey, retention: ObjectRetention) -> StoreFuture<'a, ()> {
        let spec = self.request_spec(StoreOperation::Put, key, 0);
        self.with_retries(spec, no_bytes, move || {
            with_vault(&*self.inner, |vault| vault.set_retention(key, retention))
        })
    }

    fn delete_version<'a>(&'a self, key: &'a ObjectKey, id: &'a VersionId) -> StoreFuture<'a, ()> {
        let spec = self.request_spec(StoreOperation::Delete, key, 0);
        self.with_retries(spec, no_bytes, move || {
            with_vault(&*self.inner, |vault| vault.delete_version(key, id))
        })
    }

    fn take_new_retentions(&self) -> Vec<(ObjectKey, ObjectRetention)> {
        self.inner.vault().map(Vault::take_new_retentions).unwrap_or_default()
    }
}

impl ColdStorage for RemoteStore {
    fn may_be_cold(&self, key: &ObjectKey) -> bool {
        self.inner.cold_storage().is_some_and(|archive| archive.may_be_cold(key))
    }

    fn billing_terms(&self, key: &ObjectKey) -> Option<BillingTerms> {
        self.inner.cold_storage()?.billing_terms(key)
    }

    fn archive_status<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ArchiveStatus> {
        match self.inner.cold_storage() {
            Some(archive) => {
                self.with_retries(self.request_spec(StoreOperation::Stat, key, 0), no_bytes, move || {
                    archive.archive_status(key)
                })
            }
            None => Box::pin(async { Ok(ArchiveStatus::Warm) }),
        }
    }

    fn warm_up<'a>(&'a self, key: &'a ObjectKey, request: WarmUpRequest) -> StoreFuture<'a, ()> {
        match self.inner.cold_storage() {
            Some(archive) => {
                self.with_retries(self.request_spec(StoreOperation::Stat, key, 0), no_bytes, move || {
                    archive.warm_up(key, request)
                })
            }
            None => Box::pin(async { Ok(()) }),
        }
    }
}
