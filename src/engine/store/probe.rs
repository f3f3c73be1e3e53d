//! Tests with a few real requests whether a store does what a repository needs.

use bytes::Bytes;
use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::hex;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;

const BODY_BYTES: u64 = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Property {
    /// An object is read and listed as soon as it is written.
    ReadAfterWrite,
    /// Ranged reads return exactly the requested bytes, and the end of an object is detected.
    Ranges,
    /// An object is gone as soon as it is deleted, and deleting it again is not an error.
    Deletes,
    /// A second create of the same name is refused. The only property that a repository can do without.
    ExclusiveCreate,
}

impl Property {
    pub fn as_str(self) -> &'static str {
        match self {
            Property::ReadAfterWrite => "read-after-write",
            Property::Ranges => "ranges",
            Property::Deletes => "deletes",
            Property::ExclusiveCreate => "exclusive-create",
        }
    }

    pub fn is_needed(self) -> bool {
        self != Property::ExclusiveCreate
    }
}

#[derive(Debug)]
pub struct Finding {
    pub property: Property,
    /// `None` if the property holds; otherwise what happened instead.
    pub fault: Option<&'static str>,
}

/// Tests every property in a temporary folder below `probe/`. An error means the test was inconclusive.
pub fn probe(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let key = spare_key(client)?;
    let body: Bytes = (0..BODY_BYTES).map(|n| (n % 251) as u8).collect::<Vec<u8>>().into();
    client.create(&key, body.clone())?;
    let tried = try_all(client, &key, &body);
    client.delete(&key)?;
    tried
}

fn try_all(client: &Client, key: &Key, body: &Bytes) -> Result<Vec<Finding>, StoreError> {
    let is_exclusive = client.keeps_first(key, body)?;
    let fault = (!is_exclusive).then_some("an existing object was overwritten");
    Ok(vec![
        Finding { property: Property::ReadAfterWrite, fault: reads_after_writes(client, key, body)? },
        Finding { property: Property::Ranges, fault: ranges(client, key, body)? },
        Finding { property: Property::ExclusiveCreate, fault },
        Finding { property: Property::Deletes, fault: deletes(client, key)? },
    ])
}

/// An unused key below `probe/`.
pub fn spare_key(client: &Client) -> Result<Key, StoreError> {
    let mut bytes = [0u8; 8];
    SystemRandom::new().fill(&mut bytes).map_err(|_| StoreError::Unsupported {
        location: client.location(),
        why: "the operating system provides no random bytes".into(),
    })?;
    Key::new(format!("{}{}/spare", ObjectKind::Probe.prefix(), hex::encode(&bytes)))
}

/// Deletes an object that was written under a [`spare_key`], and no other.
pub fn remove(client: &Client, key: &Key) -> Result<(), StoreError> {
    if key.kind() == ObjectKind::Probe { client.delete(key) } else { Ok(()) }
}

fn reads_after_writes(client: &Client, key: &Key, body: &Bytes) -> Result<Option<&'static str>, StoreError> {
    if client.get_bounded(key, 2 * BODY_BYTES)? != *body {
        return Ok(Some("what is read differs from what was written"));
    }
    let is_listed = client.list(&format!("{}/", key.split().0))?.iter().any(|meta| meta.key == *key);
    let is_known = client.stat(key)?.size == BODY_BYTES;
    Ok((!is_listed || !is_known).then_some("a new object is not listed immediately"))
}

fn ranges(client: &Client, key: &Key, body: &Bytes) -> Result<Option<&'static str>, StoreError> {
    for (from, to) in [(0, 1), (17, 4711), (BODY_BYTES - 1, BODY_BYTES)] {
        // The casts are lossless: both offsets are within the body.
        if client.get_range(key, from..to)? != body[from as usize..to as usize] {
            return Ok(Some("a range differs from what was written"));
        }
    }
    match client.get_range(key, BODY_BYTES - 1..BODY_BYTES + 1) {
        Err(StoreError::ShortRead { .. }) => Ok(None),
        Err(error) => Err(error),
        Ok(_) => Ok(Some("bytes beyond the end were returned")),
    }
}

fn deletes(client: &Client, key: &Key) -> Result<Option<&'static str>, StoreError> {
    client.delete(key)?;
    client.delete(key)?;
    match client.stat(key) {
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
        Ok(_) => Ok(Some("a deleted object still exists")),
    }
}
