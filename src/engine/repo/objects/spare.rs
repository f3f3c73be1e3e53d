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
use crate::store::key::Key;
use crate::store::kind::{CONFIG_SPARE, ObjectKind, SPARE_SUFFIX as SUFFIX};
use crate::store::refetch::{self, Unread};
use crate::store::replicas::SpareRules;

/// Size of a copy's header: the hash in hexadecimal, plus a line feed.
const HEAD_BYTES: usize = 65;

/// Lets a replicated store use redundant copies to decide which replica's object is intact.
pub const VOUCHING: SpareRules = SpareRules {
    spare_of: |key| has_spare(key.as_str()).then(|| spare_key(key).ok()).flatten(),
    confirms: |key, body, spares| match original_of(key.as_str()) {
        Some(original) => Key::new(original).is_ok_and(|original| decode(&original, body).is_some()),
        None => spares.iter().any(|spare| decode(key, spare).as_ref() == Some(body)),
    },
};

/// The key of the redundant copy of `key`.
pub fn spare_key(key: &Key) -> Result<Key, StoreError> {
    match key.as_str() {
        CONFIG_KEY => Key::new(CONFIG_SPARE),
        name => Key::new(format!("{name}{SUFFIX}")),
    }
}

/// The key of the original object; `None` if `key` is not a redundant copy.
pub fn original_of(key: &str) -> Option<&str> {
    match key {
        CONFIG_SPARE => Some(CONFIG_KEY),
        name => name.strip_suffix(SUFFIX).filter(|name| has_spare(name)),
    }
}

/// Whether the object `key` should have a redundant copy.
pub fn has_spare(key: &str) -> bool {
    ObjectKind::of(key).traits().has_spare && !key.ends_with(SUFFIX)
}

fn head(key: &Key, body: &[u8]) -> [u8; HEAD_BYTES] {
    let mut hasher = blake3::Hasher::new_derive_key("lifeboat v1 spare");
    hasher.update(key.as_str().as_bytes()).update(&[0]).update(body);
    let mut head = [b'\n'; HEAD_BYTES];
    head[..HEAD_BYTES - 1].copy_from_slice(hex::encode(hasher.finalize().as_bytes()).as_bytes());
    head
}

fn encode(key: &Key, body: &[u8]) -> Bytes {
    [&head(key, body)[..], body].concat().into()
}

/// Creates an object and its copy.
pub fn create(client: &Client, key: &Key, body: Bytes) -> Result<(), StoreError> {
    create_beside(client, key, body, || ())
}

/// Creates an object, then creates its redundant copy in parallel with `own`.
pub fn create_beside<T>(
    client: &Client,
    key: &Key,
    body: Bytes,
    own: impl FnOnce() -> T,
) -> Result<T, StoreError> {
    let (spare, at) = (encode(key, &body), spare_key(key)?);
    client.create(key, body)?;
    // Ignore a failure: the object is valid without its copy, which `check` reports and `repair` creates.
    Ok(client.beside(|| client.create(&at, spare.clone()), own).1)
}

/// Creates an object and its redundant copy concurrently. Only safe if the name determines the contents.
pub fn create_both(client: &Client, key: &Key, body: Bytes) -> Result<(), StoreError> {
    let (spare, at) = (encode(key, &body), spare_key(key)?);
    client.beside(|| client.create(key, body.clone()), || client.create(&at, spare)).0
}

/// Writes an object and its redundant copy, overwriting both if they exist.
pub fn replace(client: &Client, key: &Key, body: Bytes) -> Result<(), StoreError> {
    client.put(&spare_key(key)?, encode(key, &body))?;
    client.put(key, body)
}

/// Deletes an object and its copy.
pub(in crate::repo) fn delete(client: &Client, key: &Key) -> Result<(), StoreError> {
    delete::one(client, &spare_key(key)?)?;
    delete::one(client, key)
}

/// Reads the object `key` from its redundant copy; `None` if the copy is unreadable or damaged.
pub fn read(client: &Client, key: &Key, max_bytes: u64) -> Option<Bytes> {
    decode(key, &client.get_bounded(&spare_key(key).ok()?, max_bytes + HEAD_BYTES as u64).ok()?)
}

/// Extracts the object `key` from the bytes of its redundant copy; `None` if they are damaged.
pub fn decode(key: &Key, spare: &Bytes) -> Option<Bytes> {
    let (found, body) = spare.split_at_checked(HEAD_BYTES)?;
    (found == head(key, body)).then(|| spare.slice(HEAD_BYTES..))
}

/// Like [`refetch::get_verified`], but an object that is damaged or lost is read from its copy.
pub fn get_verified<T, E>(
    client: &Client,
    key: &Key,
    max_bytes: u64,
    decode: impl Fn(&Bytes) -> Result<T, E>,
) -> Result<T, Unread<E>> {
    let error = match refetch::get_verified(client, key, max_bytes, &decode) {
        Err(error) if is_of_object(&error) => error,
        read => return read,
    };
    let found = read(client, key, max_bytes).and_then(|body| decode(&body).ok());
    // A missing object is not recorded as damaged: it may have been written a moment after the read.
    if found.is_some() && !matches!(&error, Unread::Store(error) if error.is_not_found()) {
        client.watch().note_mended(key);
    }
    found.ok_or(error)
}

/// True if this one object is missing or damaged, as opposed to the whole store failing.
fn is_of_object<E>(error: &Unread<E>) -> bool {
    match error {
        Unread::Damaged(_) => true,
        Unread::Store(error) => error.is_not_found() || error.is_of_one_object(),
    }
}

/// The state of an object and its copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pair {
    /// The object and its redundant copy match.
    Sound,
    /// The object has no redundant copy to be verified against.
    Alone(Bytes),
    /// The object is intact and its copy is not.
    SpareDamaged(Bytes),
    /// The object is damaged; holds the contents from its intact copy.
    Damaged(Bytes),
    /// The object is missing; holds the contents from its intact copy.
    Missing(Bytes),
    /// The copy is damaged, and contradicts the object: only a key can tell whether that is intact.
    Disputed(Bytes),
    /// Neither is intact.
    Lost,
}

pub fn compare(client: &Client, key: &Key) -> Result<Pair, StoreError> {
    let is_list = key.kind() == ObjectKind::Epoch;
    let max_bytes = if is_list { limits::SEGMENT_MAX_BYTES } else { limits::RECORD_MAX_BYTES };
    let get = |key: &Key, max_bytes| match refetch::get_settled(client, key, max_bytes) {
        Ok(body) => Ok(Some(body)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error @ (StoreError::Denied { .. } | StoreError::Cold { .. })) => Err(error),
        // Treat an unreadable object as present but empty.
        Err(error) if error.is_of_one_object() => Ok(Some(Bytes::new())),
        Err(error) => Err(error),
    };
    let body = get(key, max_bytes)?;
    let Some(spare) = get(&spare_key(key)?, max_bytes + HEAD_BYTES as u64)? else {
        return Ok(body.map_or(Pair::Lost, Pair::Alone));
    };
    Ok(match (body, decode(key, &spare)) {
        (Some(body), Some(copy)) if body == copy => Pair::Sound,
        (Some(_), Some(copy)) => Pair::Damaged(copy),
        (None, Some(copy)) => Pair::Missing(copy),
        (None, None) => Pair::Lost,
        // Either part of a damaged copy, its hash or its body, is enough to confirm the object.
        (Some(body), None) if spare.starts_with(&head(key, &body)) => Pair::SpareDamaged(body),
        (Some(body), None) if !body.is_empty() && spare.get(HEAD_BYTES..) == Some(&body) => {
            Pair::SpareDamaged(body)
        }
        (Some(body), None) if spare.len() < HEAD_BYTES => Pair::SpareDamaged(body),
        // A copy that was replaced altogether says nothing about the object.
        (Some(body), None) if !body.is_empty() && !resembles(&spare[HEAD_BYTES..], &body) => {
            Pair::SpareDamaged(body)
        }
        (Some(body), None) => Pair::Disputed(body),
    })
}

/// True if the two have most bytes in common, as far as the shorter one goes.
fn resembles(one: &[u8], other: &[u8]) -> bool {
    2 * one.iter().zip(other).filter(|(one, other)| one == other).count() >= one.len().min(other.len())
}

/// Repairs the object `key`, or its copy, according to the result of [`compare`]. An object without a copy
/// gets one, so the caller must have verified the object.
pub fn mend(client: &Client, key: &Key, pair: &Pair) -> Result<(), StoreError> {
    match pair {
        Pair::Sound | Pair::Disputed(_) | Pair::Lost => Ok(()),
        Pair::Alone(body) | Pair::SpareDamaged(body) => client.put(&spare_key(key)?, encode(key, body)),
        Pair::Damaged(body) | Pair::Missing(body) => client.put(key, body.clone()),
    }
}

/// The objects in `listed` that should have a redundant copy, including those of which only the copy remains.
pub fn doubled<'a>(listed: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    listed.filter_map(|key| original_of(key).or_else(|| has_spare(key).then_some(key))).collect()
}
