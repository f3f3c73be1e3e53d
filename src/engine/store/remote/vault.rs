//! Forwards version, retention and archive operations through the wrapper. All are safe to retry.

use std::ops::Range;

use bytes::Bytes;

use crate::store::StoreFuture;
use crate::store::action::Action;
use crate::store::archive::{Archive, Bill, WarmUp, Warmth};
use crate::store::key::Key;
use crate::store::remote::{RemoteStore, nothing};
use crate::store::vault::{Guard, LockPolicy, ObjectVersion, Retention, Vault, VersionId, on};

impl Vault for RemoteStore {
    fn policy(&self) -> Option<LockPolicy> {
        self.inner.vault()?.policy()
    }

    fn lock_as_recorded(&self, policy: LockPolicy) {
        if let Some(vault) = self.inner.vault() {
            vault.lock_as_recorded(policy);
        }
    }

    fn guard(&self) -> StoreFuture<'_, Guard> {
        let task = self.task(Action::Stat, "the bucket", 0);
        self.repeat(task, nothing, || on(&*self.inner, |vault| vault.guard()))
    }

    fn versions<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectVersion>> {
        let task = self.task(Action::List, prefix, 0);
        self.repeat(task, nothing, move || on(&*self.inner, |vault| vault.versions(prefix)))
    }

    fn get_version<'a>(&'a self, key: &'a Key, id: &'a VersionId, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        let whole = move || on(&*self.inner, |vault| vault.get_version(key, id, max_bytes));
        let rest = move |range| on(&*self.inner, |vault| vault.get_version_range(key, id, range));
        self.read_whole(key, max_bytes, whole, rest)
    }

    fn get_version_range<'a>(
        &'a self,
        key: &'a Key,
        id: &'a VersionId,
        range: Range<u64>,
    ) -> StoreFuture<'a, Bytes> {
        self.read_range(key, range, move |range| {
            on(&*self.inner, |vault| vault.get_version_range(key, id, range))
        })
    }

    fn retention<'a>(
        &'a self,
        key: &'a Key,
        id: Option<&'a VersionId>,
    ) -> StoreFuture<'a, Option<Retention>> {
        let task = self.task(Action::Stat, key, 0);
        self.repeat(task, nothing, move || on(&*self.inner, |vault| vault.retention(key, id)))
    }

    fn retain<'a>(&'a self, key: &'a Key, retention: Retention) -> StoreFuture<'a, ()> {
        let task = self.task(Action::Put, key, 0);
        self.repeat(task, nothing, move || on(&*self.inner, |vault| vault.retain(key, retention)))
    }

    fn delete_version<'a>(&'a self, key: &'a Key, id: &'a VersionId) -> StoreFuture<'a, ()> {
        let task = self.task(Action::Delete, key, 0);
        self.repeat(task, nothing, move || on(&*self.inner, |vault| vault.delete_version(key, id)))
    }

    fn take_granted(&self) -> Vec<(Key, Retention)> {
        self.inner.vault().map(Vault::take_granted).unwrap_or_default()
    }
}

impl Archive for RemoteStore {
    fn may_be_cold(&self, key: &Key) -> bool {
        self.inner.archive().is_some_and(|archive| archive.may_be_cold(key))
    }

    fn bill(&self, key: &Key) -> Option<Bill> {
        self.inner.archive()?.bill(key)
    }

    fn warmth<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, Warmth> {
        match self.inner.archive() {
            Some(archive) => {
                self.repeat(self.task(Action::Stat, key, 0), nothing, move || archive.warmth(key))
            }
            None => Box::pin(async { Ok(Warmth::Warm) }),
        }
    }

    fn warm_up<'a>(&'a self, key: &'a Key, how: WarmUp) -> StoreFuture<'a, ()> {
        match self.inner.archive() {
            Some(archive) => {
                self.repeat(self.task(Action::Stat, key, 0), nothing, move || archive.warm_up(key, how))
            }
            None => Box::pin(async { Ok(()) }),
        }
    }
}
