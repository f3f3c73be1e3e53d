//! Later generations of the repository's keys: `keys/generations/<8 digits>`, signed by its root key.
//!
//! `config` is written once and names the first generation. Each rotation creates the next numbered object
//! exclusively, so only one of two concurrent rotations succeeds. Each object lists all generations, so only
//! the newest has to be read.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::base::limits;
use crate::crypto::sign::{PublicKey, SigningKey, signature_from_text, signature_to_text};
use crate::repo::config::{ConfigError, KeyGeneration, PublicParams, SignatureLine, json_line};
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::VerifiedReadError;

pub(crate) const PREFIX: &str = ObjectKind::Generation.prefix();
const SIGN_CONTEXT: &str = "generations";

#[derive(Serialize, Deserialize)]
struct GenerationsJson {
    generations: Vec<KeyGeneration>,
}

pub(crate) fn key_of(number: u32) -> Result<ObjectKey, StoreError> {
    ObjectKey::new(format!("{PREFIX}{number:08}"))
}

pub(crate) fn number_of(key: &str) -> Option<u32> {
    key.strip_prefix(PREFIX)?.parse().ok()
}

/// The number of the newest generation that was added; `None` if the keys were never rotated.
pub(crate) fn newest(client: &Client) -> Result<Option<u32>, StoreError> {
    let listed = client.list(PREFIX)?;
    let number = |key: &str| number_of(spare::original_of(key).unwrap_or(key));
    Ok(listed.iter().filter_map(|meta| number(meta.key.as_str())).max())
}

/// Reads generation `number` into `public`, after checking that it continues the known ones.
pub(in crate::repo) fn extend(
    client: &Client,
    number: u32,
    public: &mut PublicParams,
) -> Result<(), ConfigError> {
    let location = client.location();
    let damaged = |reason| ConfigError::Damaged { location: location.clone(), reason };
    let decode =
        |body: &Bytes| decode(body, &public.signer).ok_or("its list of newer keys is damaged or forged");
    let read = spare::get_verified(client, &key_of(number)?, limits::CONFIG_MAX_BYTES, decode);
    let generations = read.map_err(|error| match error {
        VerifiedReadError::Store(error) => ConfigError::from(error),
        VerifiedReadError::Damaged(what) => damaged(what),
    })?;
    let extended = PublicParams { generations, ..public.clone() };
    let is_next = extended.is_valid() && extended.generations.len() == number as usize;
    if !is_next || !extended.generations.starts_with(&public.generations) {
        return Err(damaged("its list of rotated keys does not match the earlier keys"));
    }
    *public = extended;
    Ok(())
}

/// Whether the root key `signer` has signed this list, and it is the one for `key`.
pub(crate) fn is_valid(key: &str, body: &[u8], signer: &PublicKey) -> bool {
    decode(body, signer).is_some_and(|all| number_of(key).is_some_and(|number| number as usize == all.len()))
}

fn decode(body: &[u8], signer: &PublicKey) -> Option<Vec<KeyGeneration>> {
    let end = body.iter().position(|byte| *byte == b'\n')?;
    let (line, rest) = body.split_at(end + 1);
    let signature = signature_from_text(&serde_json::from_slice::<SignatureLine>(rest).ok()?.signature)?;
    signer.verify(SIGN_CONTEXT, line, &signature).ok()?;
    Some(serde_json::from_slice::<GenerationsJson>(line).ok()?.generations)
}

/// The generations of this `number` that were published once, and that are now behind a delete marker in a versioned
/// bucket.
pub(crate) fn deleted_generations(
    client: &Client,
    signer: &PublicKey,
    number: u32,
) -> Result<Vec<KeyGeneration>, StoreError> {
    let (key, mut found) = (key_of(number)?, Vec::new());
    let Some(vault) = client.store().vault() else { return Ok(found) };
    // Credentials that cannot list old versions could not recover them either.
    for version in client.block_on(vault.versions(key.as_str())).unwrap_or_default() {
        let body = client.block_on(vault.get_version(&key, &version.id, limits::CONFIG_MAX_BYTES)).ok();
        found
            .extend(body.filter(|_| !version.is_delete_marker).and_then(|body| decode(&body, signer)?.pop()));
    }
    Ok(found)
}

/// Publishes the last of `generations` as current. Returns false if another rotation won the race.
pub(crate) fn add(
    client: &Client,
    root: &SigningKey,
    generations: &[KeyGeneration],
) -> Result<bool, StoreError> {
    let mut body = json_line(&GenerationsJson { generations: generations.to_vec() });
    let signature = signature_to_text(&root.sign(SIGN_CONTEXT, &body));
    body.extend(json_line(&SignatureLine { signature }));
    match spare::create(client, &key_of(generations.len() as u32)?, Bytes::from(body)) {
        Ok(()) => Ok(true),
        Err(StoreError::AlreadyExists { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
