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
    fn policy(&self) -> Option<LockPolicy> {
        self.inner.vault()?.policy()
    }

    fn set_recorded_lock(&self, policy: LockPolicy) {
        if let Some(vault) = self.inner.vault() {
            vault.set_recorded_lock(policy);
        }
    }

    fn protection(&self) -> StoreFuture<'_, BucketProtection> {
        let task = self.spec(StoreOperation::Stat, "the bucket", 0);
        self.with_retries(task, no_bytes, || with_vault(&*self.inner, |vault| vault.protection()))
    }

    fn versions<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectVersion>> {
        let task = self.spec(StoreOperation::List, prefix, 0);
        self.with_retries(task, no_bytes, move || with_vault(&*self.inner, |vault| vault.versions(prefix)))
    }

    fn get_version<'a>(
        &'a self,
        key: &'a ObjectKey,
        id: &'a VersionId,
        max_bytes: u64,
    ) -> StoreFuture<'a, Bytes> {
        let whole = move || with_vault(&*self.inner, |vault| vault.get_version(key, id, max_bytes));
        let rest = move |range| with_vault(&*self.inner, |vault| vault.get_version_range(key, id, range));
        self.read_whole(key, max_bytes, whole, rest)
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
        let task = self.spec(StoreOperation::Stat, key, 0);
        self.with_retries(task, no_bytes, move || with_vault(&*self.inner, |vault| vault.retention(key, id)))
    }

    fn retain<'a>(&'a self, key: &'a ObjectKey, retention: ObjectRetention) -> StoreFuture<'a, ()> {
        let task = self.spec(StoreOperation::Put, key, 0);
        self.with_retries(task, no_bytes, move || {
            with_vault(&*self.inner, |vault| vault.retain(key, retention))
        })
    }

    fn delete_version<'a>(&'a self, key: &'a ObjectKey, id: &'a VersionId) -> StoreFuture<'a, ()> {
        let task = self.spec(StoreOperation::Delete, key, 0);
        self.with_retries(task, no_bytes, move || {
            with_vault(&*self.inner, |vault| vault.delete_version(key, id))
        })
    }

    fn take_new_retentions(&self) -> Vec<(ObjectKey, ObjectRetention)> {
        self.inner.vault().map(Vault::take_new_retentions).unwrap_or_default()
    }
}

impl ColdStorage for RemoteStore {
    fn may_be_cold(&self, key: &ObjectKey) -> bool {
        self.inner.archive().is_some_and(|archive| archive.may_be_cold(key))
    }

    fn billing_terms(&self, key: &ObjectKey) -> Option<BillingTerms> {
        self.inner.archive()?.billing_terms(key)
    }

    fn archive_status<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ArchiveStatus> {
        match self.inner.archive() {
            Some(archive) => {
                self.with_retries(self.spec(StoreOperation::Stat, key, 0), no_bytes, move || {
                    archive.archive_status(key)
                })
            }
            None => Box::pin(async { Ok(ArchiveStatus::Warm) }),
        }
    }

    fn warm_up<'a>(&'a self, key: &'a ObjectKey, how: WarmUpRequest) -> StoreFuture<'a, ()> {
        match self.inner.archive() {
            Some(archive) => {
                self.with_retries(self.spec(StoreOperation::Stat, key, 0), no_bytes, move || {
                    archive.warm_up(key, how)
                })
            }
            None => Box::pin(async { Ok(()) }),
        }
    }
}
