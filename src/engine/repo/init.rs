//! Creates a repository. The config is written after the slots, because it marks the repository as existing.
//!
//! The first slot doubles as a test of the store. It must be listed and readable immediately, and locked if
//! locking is enabled. The config records whether the store refuses to create it a second time.

use std::sync::Arc;

use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::chunker::ChunkerParams;
use crate::crypto::prompts::KeyPrompts;
use crate::crypto::recipients::SlotRecipient;
use crate::repo::config::detect::{StoreContents, detect_contents};
use crate::repo::config::{ChunkerSpec, Config, ConfigError, config_key};
use crate::repo::keys::certificate::ANY_HOST;
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::{NewSlot, SlotInfo, create_slot, list_slots, slot_key};
use crate::repo::legacy;
use crate::repo::objects::spare;
use crate::repo::open::{OpenError, Repository};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// Creates a repository in `client`, with a slot for each of `recipients`. If `model` is another repository's
/// keyring, both will chunk files identically, so that copies between them are cheap.
///
/// Fails without writing a config if any part of a repository already exists. An interrupted attempt leaves
/// slots that match no config, and can be repeated.
pub fn create(
    chunking_source: Option<&Keyring>,
    client: &Client,
    recipients: &[SlotRecipient],
    label: &str,
    now: Timestamp,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<(Config, Keyring), OpenError> {
    ensure_unused(client)?;
    let params = ChunkerParams::default();
    let chunker = ChunkerSpec {
        algorithm: params.algorithm,
        parameters: [("min_bytes".into(), params.min_bytes), ("max_bytes".into(), params.max_bytes)].into(),
    };
    let (mut config, keyring) = match chunking_source {
        Some(model) => model.create_with_same_chunking(label, now),
        None => Keyring::create(chunker, label, now),
    };
    let new_slot = NewSlot { role: Role::Restorer, label, host: ANY_HOST, group: None, created: now };
    let mut slots = Vec::new();
    for recipient in recipients {
        slots.push(create_slot(client, &keyring, recipient, &new_slot, prompts)?);
    }
    if let Some(slot) = slots.first() {
        let key = slot_key(&slot.to_string())?;
        config.set_exclusive_create(probe_store(client, &key).map_err(OpenError::Store)?);
    }
    if let Some(policy) = client.weakest_lock_policy() {
        config.set_lock_policy(policy);
    }
    let root = keyring.root_key("creating a repository").map_err(|error| OpenError::Slot(error.into()))?;
    config.create(client, root)?;
    Ok((config, keyring))
}

/// Recreates a lost config from the keys of `repository`. Needs a restorer's key.
pub(crate) fn rebuild_config(repository: &Repository) -> Result<(), OpenError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let root = keyring.root_key("writing the config").map_err(|error| OpenError::Slot(error.into()))?;
    let mut config = repository.config().clone();
    // Later generations have an object of their own.
    config.public.generations.truncate(1);
    let slots = list_slots(client)?;
    // Slots without a certificate are of the first release, whose repositories are recognised by the absence of this
    // capability.
    let is_legacy = |slot: &SlotInfo| matches!(legacy::certificate(client, &config, &slot.name), Ok(None));
    if let Some(slot) = slots.first().filter(|_| !slots.iter().any(is_legacy)) {
        config.set_exclusive_create(probe_store(client, &slot_key(&slot.name)?).map_err(OpenError::Store)?);
    }
    if let Some(policy) = client.weakest_lock_policy() {
        config.set_lock_policy(policy);
    }
    spare::replace(client, &config_key(), config.encode(root).into()).map_err(OpenError::Store)
}

/// Refuses a location that has or had a repository, of any program: a new config would make it unreadable.
pub fn ensure_unused(client: &Client) -> Result<(), ConfigError> {
    let contents = detect_contents(client, &**client.store())?;
    let has_config = || client.stat(&config_key()).is_ok();
    match (contents, Config::missing_config_error(client, contents)) {
        (_, deleted @ ConfigError::Deleted { .. }) => Err(deleted),
        (StoreContents::Empty | StoreContents::InterruptedInit { .. }, _) => Ok(()),
        (StoreContents::Repository(_), _) => Err(ConfigError::Exists { location: client.location() }),
        (StoreContents::MissingConfig { .. }, _) if has_config() => {
            Err(ConfigError::Exists { location: client.location() })
        }
        (_, error) => Err(error),
    }
}

/// Tests the store with a newly written slot; returns whether it supports exclusive create.
pub(super) fn probe_store(client: &Client, slot: &ObjectKey) -> Result<bool, StoreError> {
    let unsupported = |why: &str| StoreError::Unsupported { location: client.location(), why: why.into() };
    let body = client.get_bounded(slot, limits::SLOT_MAX_BYTES)?;
    if !client
        .list(ObjectKind::Slot.prefix())?
        .iter()
        .any(|meta| meta.key == *slot && meta.size == body.len() as u64)
    {
        return Err(unsupported("its listings lag behind writes, so it cannot safely store a repository"));
    }
    if client.is_lock_missing(slot)? {
        return Err(unsupported(
            "it accepts lock requests but does not lock the objects; enable Object Lock for the bucket, or \
            remove `lock`",
        ));
    }
    client.has_exclusive_create(slot, &body)
}
