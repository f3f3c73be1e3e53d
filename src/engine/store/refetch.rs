//! Refetches data that fails verification.
//!
//! Bytes can be damaged in transit or by one bad server of many; then another fetch returns them intact. Only
//! data that is damaged every time is damaged in the store.

use std::io;

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::object_cache::ObjectCache;

/// Maximum refetches. If one read in ten arrives damaged, only one in ten thousand fails every time.
pub(crate) const REFETCHES_MAX: u32 = 3;

/// Maximum rereads of an unverifiable object to get two consecutive reads that agree.
const REREADS_MAX: u32 = 8;

impl Client {
    /// A client whose [`get_verified`] caches small objects.
    pub(crate) fn with_cache(&self) -> Client {
        let mut client = self.clone();
        client.cache.get_or_insert_default();
        client
    }

    /// Like [`Client::with_cache`], for objects of these `kinds` alone.
    pub(crate) fn with_cache_for(&self, kinds: &'static [ObjectKind]) -> Client {
        let mut client = self.clone();
        client.cache = Some(ObjectCache::for_kinds(kinds));
        client
    }

    /// The object `key`, if it is cached.
    pub(crate) fn cached(&self, key: &ObjectKey) -> Option<Bytes> {
        self.cache.as_ref()?.get(key)
    }

    /// Caches a verified `body`, if this client has a cache.
    pub(crate) fn add_to_cache(&self, key: &ObjectKey, body: &Bytes) {
        if let Some(cache) = self.cache.as_ref().filter(|_| !self.is_undecided(key)) {
            cache.insert(key, body);
        }
    }
}

/// Runs `read`, retrying errors that `is_damage` classifies as failed verification.
pub(crate) fn with_refetch<T, E>(
    is_damage: impl Fn(&E) -> bool,
    mut read: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    for _ in 0..REFETCHES_MAX {
        match read() {
            Err(error) if is_damage(&error) => {}
            result => return result,
        }
    }
    read()
}

/// Why a verified read failed.
#[derive(Debug)]
pub enum VerifiedReadError<E> {
    Store(StoreError),
    /// No copy passes verification.
    Damaged(E),
}

/// Fetches and decodes `key`. If verification fails, refetches, then tries every replica's copy, and then reconstructs
/// the object from its sidecar.
pub fn get_verified<T, E>(
    client: &Client,
    key: &ObjectKey,
    max_bytes: u64,
    decode: impl Fn(&Bytes) -> Result<T, E>,
) -> Result<T, VerifiedReadError<E>> {
    if let Some(Ok(cached)) = client.cached(key).map(|body| decode(&body)) {
        return Ok(cached);
    }
    let is_damage = |error: &VerifiedReadError<E>| matches!(error, VerifiedReadError::Damaged(_));
    let result = with_refetch(is_damage, || {
        let body = client.get_bounded(key, max_bytes).map_err(VerifiedReadError::Store)?;
        let decoded = decode(&body).map_err(VerifiedReadError::Damaged)?;
        client.add_to_cache(key, &body);
        Ok(decoded)
    });
    if matches!(
        result,
        Err(VerifiedReadError::Damaged(_) | VerifiedReadError::Store(StoreError::TooLarge { .. }))
    ) && let Some(good) = client.read_repair(key, max_bytes, &|body| decode(body).is_ok())
    {
        return decode(&good.body).map_err(VerifiedReadError::Damaged);
    }
    let is_damaged = match &result {
        Ok(_) => false,
        Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => client.repair_tracker().is_lost(key),
        Err(VerifiedReadError::Store(error)) => error.kind() == ErrorKind::Damage,
        Err(VerifiedReadError::Damaged(_)) => true,
    };
    match is_damaged.then(|| client.get_repaired(key, max_bytes, |body| decode(body).ok())) {
        Some(Ok(Some(repaired))) => {
            client.repair_tracker().record_repaired(key);
            Ok(repaired)
        }
        Some(Err(error)) if !error.affects_one_object() => Err(VerifiedReadError::Store(error)),
        _ => result,
    }
}

/// Reads the whole object until two consecutive reads agree, for callers that cannot verify it.
pub(crate) fn get_stable(client: &Client, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
    let mut previous = client.get_bounded(key, max_bytes)?;
    for _ in 0..REREADS_MAX {
        let current = client.get_bounded(key, max_bytes)?;
        if current == previous {
            return Ok(current);
        }
        previous = current;
    }
    Err(StoreError::Io {
        location: client.location(),
        key: key.to_string(),
        action: "read",
        source: io::Error::other("every read returns different data"),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;

    use super::{REFETCHES_MAX, get_stable, with_refetch};
    use crate::store::client::Client;
    use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
    use crate::store::key::ObjectKey;
    use crate::store::memory::MemoryStore;
    use crate::store::operation::StoreOperation;

    #[test]
    fn damage_is_fetched_again_and_anything_else_is_not() {
        let run = |failures: u32, error: &'static str| {
            let mut calls = 0;
            let result = with_refetch(
                |error: &&str| *error == "damage",
                || {
                    calls += 1;
                    if calls <= failures { Err(error) } else { Ok(calls) }
                },
            );
            (result, calls)
        };
        assert_eq!(run(0, "damage"), (Ok(1), 1));
        assert_eq!(run(2, "damage"), (Ok(3), 3));
        assert_eq!(run(2, "denied"), (Err("denied"), 1));
        assert_eq!(run(99, "damage"), (Err("damage"), REFETCHES_MAX + 1));
    }

    #[test]
    fn what_cannot_be_verified_is_read_until_two_readings_agree() {
        let read = |plan: FaultPlan| {
            let memory = MemoryStore::new();
            let key = ObjectKey::new("a").unwrap();
            let body = Bytes::from(vec![7; 1000]);
            memory.overwrite(&key, body.clone());
            let store = FaultyStore::new(Arc::new(memory), plan);
            let client = Client::new(Arc::new(store.clone())).unwrap();
            (get_stable(&client, &key, 1000).map(|got| got == body), store.operations())
        };
        assert!(matches!(read(FaultPlan::new(1)), (Ok(true), 2)));
        let plan = FaultPlan::new(1).nth(0, Fault::FlipBit).nth(2, Fault::Shorten).only(StoreOperation::Get);
        assert!(matches!(read(plan), (Ok(true), 5)));
        let (never, _) = read(FaultPlan::new(1).from(0, Fault::FlipBit));
        assert!(never.unwrap_err().to_string().contains("read a"));
    }
}
