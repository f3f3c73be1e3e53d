//! Redundant copies (spares) of the small objects that everything else depends on: the config, key slots and their
//! companion files, epoch records and their lists, and decisions.
//!
//! These objects take only a few kilobytes, yet a single damaged byte could cost the whole repository. A copy begins
//! with a hash of the object's name and contents, so no key is needed to tell which of the two is damaged. The copy is
//! written after the object and deleted before it, so a copy without its object means that the object was lost.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::base::{hex, limits};
use crate::repo::layout::CONFIG_KEY;
use crate::repo::objects::delete;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::{CONFIG_SPARE, ObjectKind, SPARE_SUFFIX as SUFFIX};
use crate::store::refetch::{self, VerifiedReadError};
use crate::store::replicas::SpareRules;

/// Size of a copy's header: the hash in hexadecimal, plus a line feed.
const HEADER_BYTES: usize = 65;

/// Lets a replicated store use redundant copies to decide which replica's object is intact.
pub const SPARE_RULES: SpareRules = SpareRules {
    spare_of: |key| has_spare(key.as_str()).then(|| spare_key(key).ok()).flatten(),
    is_confirmed: |key, body, spares| match original_of(key.as_str()) {
        Some(original) => ObjectKey::new(original).is_ok_and(|original| decode(&original, body).is_some()),
        None => spares.iter().any(|spare| decode(key, spare).as_ref() == Some(body)),
    },
};

/// The key of the redundant copy of `key`.
pub(crate) fn spare_key(key: &ObjectKey) -> Result<ObjectKey, StoreError> {
    match key.as_str() {
        CONFIG_KEY => ObjectKey::new(CONFIG_SPARE),
        name => ObjectKey::new(format!("{name}{SUFFIX}")),
    }
}

/// The key of the original object; `None` if `key` is not a redundant copy.
pub(crate) fn original_of(key: &str) -> Option<&str> {
    match key {
        CONFIG_SPARE => Some(CONFIG_KEY),
        name => name.strip_suffix(SUFFIX).filter(|name| has_spare(name)),
    }
}

/// Whether the object `key` should have a redundant copy.
pub(crate) fn has_spare(key: &str) -> bool {
    ObjectKind::of(key).properties().has_spare && !key.ends_with(SUFFIX)
}

fn header(key: &ObjectKey, body: &[u8]) -> [u8; HEADER_BYTES] {
    let mut hasher = blake3::Hasher::new_derive_key("lifeboat v1 spare");
    hasher.update(key.as_str().as_bytes()).update(&[0]).update(body);
    let mut header = [b'\n'; HEADER_BYTES];
    header[..HEADER_BYTES - 1].copy_from_slice(hex::encode(hasher.finalize().as_bytes()).as_bytes());
    header
}

fn encode(key: &ObjectKey, body: &[u8]) -> Bytes {
    [&header(key, body)[..], body].concat().into()
}

/// Creates an object and its copy.
pub(crate) fn create(client: &Client, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
    create_alongside(client, key, body, || ())
}

/// Creates an object, then creates its redundant copy in parallel with `task`.
pub(crate) fn create_alongside<T>(
    client: &Client,
    key: &ObjectKey,
    body: Bytes,
    task: impl FnOnce() -> T,
) -> Result<T, StoreError> {
    let (spare, copy_key) = (encode(key, &body), spare_key(key)?);
    client.create(key, body)?;
    // Ignore a failure: the object is valid without its copy, which `check` reports and `repair` creates.
    Ok(client.join(|| client.create(&copy_key, spare.clone()), task).1)
}

/// Creates an object and its redundant copy concurrently. Only safe if the name determines the contents.
pub(crate) fn create_both(client: &Client, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
    let (spare, copy_key) = (encode(key, &body), spare_key(key)?);
    client.join(|| client.create(key, body.clone()), || client.create(&copy_key, spare)).0
}

/// Writes an object and its redundant copy, overwriting both if they exist.
pub(crate) fn replace(client: &Client, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
    client.put(&spare_key(key)?, encode(key, &body))?;
    client.put(key, body)
}

/// Deletes an object and its copy.
pub(in crate::repo) fn delete(client: &Client, key: &ObjectKey) -> Result<(), StoreError> {
    delete::one(client, &spare_key(key)?)?;
    delete::one(client, key)
}

/// Reads the object `key` from its redundant copy; `None` if the copy is unreadable or damaged.
pub(crate) fn read(client: &Client, key: &ObjectKey, max_bytes: u64) -> Option<Bytes> {
    decode(key, &client.get_bounded(&spare_key(key).ok()?, max_bytes + HEADER_BYTES as u64).ok()?)
}

/// Extracts the object `key` from the bytes of its redundant copy; `None` if they are damaged.
pub(crate) fn decode(key: &ObjectKey, spare: &Bytes) -> Option<Bytes> {
    let (stored_header, body) = spare.split_at_checked(HEADER_BYTES)?;
    (stored_header == header(key, body)).then(|| spare.slice(HEADER_BYTES..))
}

/// Like [`refetch::get_verified`], but an object that is damaged or lost is read from its copy.
pub(crate) fn get_verified<T, E>(
    client: &Client,
    key: &ObjectKey,
    max_bytes: u64,
    decode: impl Fn(&Bytes) -> Result<T, E>,
) -> Result<T, VerifiedReadError<E>> {
    let error = match refetch::get_verified(client, key, max_bytes, &decode) {
        Err(error) if is_object_error(&error) => error,
        read => return read,
    };
    let from_spare = read(client, key, max_bytes).and_then(|body| decode(&body).ok());
    // A missing object is not recorded as damaged: it may have been written a moment after the read.
    if from_spare.is_some() && !matches!(&error, VerifiedReadError::Store(error) if error.is_not_found()) {
        client.repair_tracker().record_repaired(key);
    }
    from_spare.ok_or(error)
}

/// True if this one object is missing or damaged, as opposed to the whole store failing.
fn is_object_error<E>(error: &VerifiedReadError<E>) -> bool {
    match error {
        VerifiedReadError::Damaged(_) => true,
        VerifiedReadError::Store(error) => error.is_not_found() || error.affects_one_object(),
    }
}

/// The state of an object and its copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SparePairState {
    /// The object and its redundant copy match.
    Intact,
    /// The object has no redundant copy to be verified against.
    NoSpare(Bytes),
    /// The object is intact and its copy is not.
    SpareDamaged(Bytes),
    /// The object is damaged; holds the contents from its intact copy.
    Damaged(Bytes),
    /// The object is missing; holds the contents from its intact copy.
    Missing(Bytes),
    /// The copy is damaged, and contradicts the object: only a key can tell whether the object is intact.
    Disputed(Bytes),
    /// Neither is intact.
    Lost,
}

pub(crate) fn compare(client: &Client, key: &ObjectKey) -> Result<SparePairState, StoreError> {
    let is_list = key.kind() == ObjectKind::Epoch;
    let max_bytes = if is_list { limits::SEGMENT_MAX_BYTES } else { limits::RECORD_MAX_BYTES };
    let get = |key: &ObjectKey, max_bytes| match refetch::get_stable(client, key, max_bytes) {
        Ok(body) => Ok(Some(body)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error @ (StoreError::Denied { .. } | StoreError::Cold { .. })) => Err(error),
        // Treat an unreadable object as present but empty.
        Err(error) if error.affects_one_object() => Ok(Some(Bytes::new())),
        Err(error) => Err(error),
    };
    let body = get(key, max_bytes)?;
    let Some(spare) = get(&spare_key(key)?, max_bytes + HEADER_BYTES as u64)? else {
        return Ok(body.map_or(SparePairState::Lost, SparePairState::NoSpare));
    };
    Ok(match (body, decode(key, &spare)) {
        (Some(body), Some(copy)) if body == copy => SparePairState::Intact,
        (Some(_), Some(copy)) => SparePairState::Damaged(copy),
        (None, Some(copy)) => SparePairState::Missing(copy),
        (None, None) => SparePairState::Lost,
        // Either part of a damaged copy, its hash or its body, is enough to confirm the object.
        (Some(body), None) if spare.starts_with(&header(key, &body)) => SparePairState::SpareDamaged(body),
        (Some(body), None) if !body.is_empty() && spare.get(HEADER_BYTES..) == Some(&body) => {
            SparePairState::SpareDamaged(body)
        }
        (Some(body), None) if spare.len() < HEADER_BYTES => SparePairState::SpareDamaged(body),
        // A copy that was replaced altogether says nothing about the object.
        (Some(body), None) if !body.is_empty() && !resembles(&spare[HEADER_BYTES..], &body) => {
            SparePairState::SpareDamaged(body)
        }
        (Some(body), None) => SparePairState::Disputed(body),
    })
}

/// True if most bytes are equal, over the length of the shorter slice.
fn resembles(left: &[u8], right: &[u8]) -> bool {
    2 * left.iter().zip(right).filter(|(one, other)| one == other).count() >= left.len().min(right.len())
}

/// Repairs the object `key`, or its copy, according to the result of [`compare`]. An object without a copy
/// gets one, so the caller must have verified the object.
pub(crate) fn repair(client: &Client, key: &ObjectKey, pair: &SparePairState) -> Result<(), StoreError> {
    match pair {
        SparePairState::Intact | SparePairState::Disputed(_) | SparePairState::Lost => Ok(()),
        SparePairState::NoSpare(body) | SparePairState::SpareDamaged(body) => {
            client.put(&spare_key(key)?, encode(key, body))
        }
        SparePairState::Damaged(body) | SparePairState::Missing(body) => client.put(key, body.clone()),
    }
}

/// The objects in `listed` that should have a redundant copy, including those of which only the copy remains.
pub(crate) fn logical_keys<'a>(listed: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    listed.filter_map(|key| original_of(key).or_else(|| has_spare(key).then_some(key))).collect()
}
