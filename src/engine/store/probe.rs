//! Tests with a few real requests whether a store does what a repository needs.

use bytes::Bytes;
use ring::rand::{SecureRandom as _, SystemRandom};

use crate::base::hex;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

const BODY_BYTES: u64 = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StoreProperty {
    /// An object is read and listed as soon as it is written.
    ReadAfterWrite,
    /// Ranged reads return exactly the requested bytes, and the end of an object is detected.
    Ranges,
    /// An object is gone as soon as it is deleted, and deleting it again is not an error.
    Deletes,
    /// A second create of the same name is refused. The only property that a repository can do without.
    ExclusiveCreate,
}

impl StoreProperty {
    pub fn as_str(self) -> &'static str {
        match self {
            StoreProperty::ReadAfterWrite => "read-after-write",
            StoreProperty::Ranges => "ranges",
            StoreProperty::Deletes => "deletes",
            StoreProperty::ExclusiveCreate => "exclusive-create",
        }
    }

    pub fn is_required(self) -> bool {
        self != StoreProperty::ExclusiveCreate
    }
}

#[derive(Debug)]
pub struct PropertyResult {
    pub property: StoreProperty,
    /// `None` if the property holds; otherwise what happened instead.
    pub failure: Option<&'static str>,
}

/// Tests every property in a temporary folder below `probe/`. An error means the test was inconclusive.
pub fn probe(client: &Client) -> Result<Vec<PropertyResult>, StoreError> {
    let key = unused_key(client)?;
    let body: Bytes = (0..BODY_BYTES).map(|n| (n % 251) as u8).collect::<Vec<u8>>().into();
    client.create(&key, body.clone())?;
    let results = check_all(client, &key, &body);
    client.delete(&key)?;
    results
}

fn check_all(client: &Client, key: &ObjectKey, body: &Bytes) -> Result<Vec<PropertyResult>, StoreError> {
    let is_exclusive = client.has_exclusive_create(key, body)?;
    let failure = (!is_exclusive).then_some(if client.store().lacks_exclusive_create() {
        "there are no conditional writes: racing creates can all succeed"
    } else {
        "an existing object was overwritten"
    });
    Ok(vec![
        PropertyResult {
            property: StoreProperty::ReadAfterWrite,
            failure: check_read_after_write(client, key, body)?,
        },
        PropertyResult { property: StoreProperty::Ranges, failure: check_ranges(client, key, body)? },
        PropertyResult { property: StoreProperty::ExclusiveCreate, failure },
        PropertyResult { property: StoreProperty::Deletes, failure: check_deletes(client, key)? },
    ])
}

/// An unused key below `probe/`.
pub fn unused_key(client: &Client) -> Result<ObjectKey, StoreError> {
    let mut bytes = [0u8; 8];
    SystemRandom::new().fill(&mut bytes).map_err(|_| StoreError::Unsupported {
        location: client.location(),
        why: "the operating system provides no random bytes".into(),
    })?;
    ObjectKey::new(format!("{}{}/spare", ObjectKind::Probe.prefix(), hex::encode(&bytes)))
}

/// Deletes an object that was written under a [`unused_key`], and no other.
pub fn remove(client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
    if key.kind() == ObjectKind::Probe { client.delete(key) } else { Ok(()) }
}

/// Whether an object written to `one` appears in `other`. A link, a mount, or a second name of a host or a remote
/// gives one store two addresses.
pub fn is_same_store(one: &Client, other: &Client) -> Result<bool, StoreError> {
    let key = unused_key(one)?;
    one.create(&key, Bytes::from_static(b"probe"))?;
    let found = other.stat(&key);
    match remove(one, &key) {
        // A policy that denies deletions does not change the answer.
        Ok(()) | Err(StoreError::Denied { .. }) => {}
        Err(error) => return Err(error),
    }
    match found {
        Err(StoreError::NotFound { .. } | StoreError::NoStore { .. }) => Ok(false),
        found => found.map(|_| true),
    }
}

fn check_read_after_write(
    client: &Client,
    key: &ObjectKey,
    body: &Bytes,
) -> Result<Option<&'static str>, StoreError> {
    if client.get_bounded(key, 2 * BODY_BYTES)? != *body {
        return Ok(Some("the data read differs from the data written"));
    }
    let is_listed = client.list(&format!("{}/", key.split().0))?.iter().any(|meta| meta.key == *key);
    let has_correct_size = client.stat(key)?.size == BODY_BYTES;
    Ok((!is_listed || !has_correct_size).then_some("a new object is not listed immediately"))
}

fn check_ranges(client: &Client, key: &ObjectKey, body: &Bytes) -> Result<Option<&'static str>, StoreError> {
    for (from, to) in [(0, 1), (17, 4711), (BODY_BYTES - 1, BODY_BYTES)] {
        // The casts are lossless: both offsets are within the body.
        if client.get_range(key, from..to)? != body[from as usize..to as usize] {
            return Ok(Some("a ranged read differs from the data written"));
        }
    }
    match client.get_range(key, BODY_BYTES - 1..BODY_BYTES + 1) {
        Err(StoreError::ShortRead { .. }) => Ok(None),
        Err(error) => Err(error),
        Ok(_) => Ok(Some("a read returned bytes past the end of the object")),
    }
}

fn check_deletes(client: &Client, key: &ObjectKey) -> Result<Option<&'static str>, StoreError> {
    client.delete(key)?;
    client.delete(key)?;
    match client.stat(key) {
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
        Ok(_) => Ok(Some("a deleted object still exists")),
    }
}
