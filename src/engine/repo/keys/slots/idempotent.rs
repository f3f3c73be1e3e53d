//! Adds a key slot unless the same one exists, so that a provisioning tool can repeat the command.
//!
//! An age file does not reveal its recipient. So the digits in the name of a public key's slot are a keyed hash of that
//! key and its permissions, and the listing shows whether it is there. A passphrase must not be hashed so cheaply; it
//! is tried on the slots of the same role and label.

use std::collections::HashSet;
use std::sync::Arc;

use crate::base::limits;
use crate::crypto::identities::IdentitySet;
use crate::crypto::prompts::KeyPrompts;
use crate::crypto::recipients::SlotRecipient;
use crate::repo::keys::slots::certificates::certificate_of;
use crate::repo::keys::slots::name::SlotName;
use crate::repo::keys::slots::{NewSlot, SlotError, list_slots, removal, slot_key, write_named};
use crate::repo::layout::KEYS_PREFIX;
use crate::repo::objects::copies::compare_spare;
use crate::repo::objects::spare::SparePairState;
use crate::repo::open::Repository;

/// Whether a recipient has a slot with the requested permissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SlotLookup {
    Exists(SlotName),
    /// Holds the name to use for a new slot.
    Absent(SlotName),
}

pub fn find(
    repository: &Repository,
    recipient: &SlotRecipient,
    new_slot: &NewSlot<'_>,
) -> Result<SlotLookup, SlotError> {
    match recipient {
        SlotRecipient::Passphrase { passphrase, .. } => {
            find_by_passphrase(repository, &IdentitySet::passphrase(passphrase.clone()), new_slot)
        }
        _ => find_by_name(repository, &recipient.describe(), new_slot),
    }
}

/// Returns the name of the recipient's slot, and true if it had to be created.
pub fn ensure(
    repository: &Repository,
    recipient: &SlotRecipient,
    new_slot: &NewSlot<'_>,
    prompts: &Arc<dyn KeyPrompts>,
) -> Result<(SlotName, bool), SlotError> {
    let contents = repository.keyring().contents_for(new_slot)?;
    match find(repository, recipient, new_slot)? {
        SlotLookup::Exists(name) => Ok((name, false)),
        SlotLookup::Absent(next) => {
            Ok((write_named(repository.client(), next, &contents, recipient, prompts)?, true))
        }
    }
}

fn find_by_name(
    repository: &Repository,
    recipient: &str,
    new_slot: &NewSlot<'_>,
) -> Result<SlotLookup, SlotError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let listed = client.list(KEYS_PREFIX).map_err(|source| SlotError::List { source: Box::new(source) })?;
    let names: HashSet<&str> =
        listed.iter().filter_map(|meta| meta.key.as_str().strip_prefix(KEYS_PREFIX)).collect();
    let secret = blake3::derive_key("lifeboat v1 slot name", keyring.dedup_secret().expose());
    let mut attempt = 0_u64;
    loop {
        let hash_input =
            format!("{attempt}\n{}\n{}\n{recipient}", new_slot.host, new_slot.group.unwrap_or_default());
        let mut name = SlotName { role: new_slot.role, label: new_slot.label.into(), id: [0; 4] };
        name.id.copy_from_slice(&blake3::keyed_hash(&secret, hash_input.as_bytes()).as_bytes()[..4]);
        let (slot, prefix) = (name.to_string(), format!("{name}."));
        if !names.iter().any(|one| one.starts_with(&prefix)) {
            return Ok(SlotLookup::Absent(name));
        }
        // A slot that was removed, left unfinished or damaged keeps its name, and the next one is tried.
        let is_removed = names.contains(&*format!("{slot}{}", removal::SUFFIX));
        if !is_removed
            && names.contains(&*format!("{slot}.age"))
            && is_intact_and_matching(repository, &slot, new_slot)?
        {
            return Ok(SlotLookup::Exists(name));
        }
        attempt += 1;
    }
}

fn find_by_passphrase(
    repository: &Repository,
    passphrase: &IdentitySet,
    new_slot: &NewSlot<'_>,
) -> Result<SlotLookup, SlotError> {
    let names = list_slots(repository.client())?.into_iter().filter_map(|slot| slot.parts);
    for name in names.filter(|name| name.role == new_slot.role && name.label == new_slot.label) {
        let slot = name.to_string();
        let sealed = repository.client().get_bounded(&slot_key(&slot)?, limits::SLOT_MAX_BYTES);
        let opens = sealed.is_ok_and(|sealed| matches!(passphrase.open_slot(&sealed), Ok(Some(_))));
        if opens && is_intact_and_matching(repository, &slot, new_slot)? {
            return Ok(SlotLookup::Exists(name));
        }
    }
    Ok(SlotLookup::Absent(SlotName::generate(new_slot.role, new_slot.label)))
}

/// Whether `slot` is intact, and certified for the host and group of `new_slot`.
fn is_intact_and_matching(
    repository: &Repository,
    slot: &str,
    new_slot: &NewSlot<'_>,
) -> Result<bool, SlotError> {
    let client = repository.client();
    let certificate = match certificate_of(client, &repository.config().public, slot) {
        Err(SlotError::Certificate { .. }) => return Ok(false),
        certificate => certificate?,
    };
    let pair = compare_spare(client, repository.keyring(), &slot_key(slot)?);
    let pair = pair.map_err(|source| SlotError::store(slot, source))?;
    let is_same = certificate.host == new_slot.host && certificate.group.as_deref() == new_slot.group;
    Ok(is_same && matches!(pair, SparePairState::Intact | SparePairState::NoSpare(_)))
}
