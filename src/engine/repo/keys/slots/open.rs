//! Finds the key slot that the given identities can open.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use zeroize::Zeroizing;

use crate::base::limits;
use crate::base::limits::WORK_FACTOR_MAX;
use crate::base::role::Role;
use crate::crypto::identities::{IdentitySet, UnlockCost, passphrase_work_factor};
use crate::crypto::sealed;
use crate::repo::config::Config;
use crate::repo::keys::keyring::{KeyError, Keyring};
use crate::repo::keys::slots::certificates::rotated_keys_key;
use crate::repo::keys::slots::contents::{RotatedKeys, SlotContents, SlotDecodeError};
use crate::repo::keys::slots::error::SlotError;
use crate::repo::keys::slots::{is_removed, list_slots, slot_key, slot_name};
use crate::repo::layout::{KEYS_PREFIX, host_for_key};
use crate::repo::objects::spare;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::refetch::{REFETCHES_MAX, VerifiedReadError};
use crate::sys::process;

/// Maximum bytes of slots held in memory during the search; a slot is about 3 KiB.
const FETCHED_MAX_BYTES: usize = 64 << 20;
/// Maximum total work for trying passphrases, in units of scrypt's N, because a malicious store could inflate
/// the cost. Enough for two thousand slots from this release, or 32 at the highest work factor.
const PASSPHRASE_WORK_MAX: u64 = 32 << WORK_FACTOR_MAX;

/// The caller's preferences among the slots that can be opened.
#[derive(Clone, Debug)]
pub struct SlotPreference<'a> {
    /// The required role: the search continues until a slot with it opens.
    pub role: Role,
    /// The slot that was opened last time: it is tried first, and usually suffices.
    pub slot: Option<&'a str>,
}

impl Default for SlotPreference<'_> {
    fn default() -> Self {
        Self { role: Role::Writer, slot: None }
    }
}

/// Tries the identities until a slot with the required role opens, or returns the highest role found.
///
/// Slots are tried in rounds of increasing effort, so that nobody is asked for a passphrase unnecessarily.
/// Slots with the lowest sufficient role come first, starting with those labelled with this machine's name,
/// so a host finds its own slot without reading the others. A slot that does not match `config`, as left by
/// an interrupted `init`, is skipped, and reported only if no other slot opens.
pub fn open_any(
    client: &Client,
    config: &Config,
    identities: &IdentitySet,
    preference: &SlotPreference<'_>,
) -> Result<Keyring, SlotError> {
    let location = client.location();
    if identities.is_empty() {
        return Err(SlotError::NoIdentity { location });
    }
    let mut search =
        SlotSearch { client, config, identities, fetched: BTreeMap::new(), best: None, failure: None };
    if let Some(slot) = preference.slot {
        // The hint may be out of date; the search below then tries all others.
        for cost in UnlockCost::ALL {
            if search.try_slot(slot, cost) && search.is_satisfied(preference.role) {
                break;
            }
        }
    }
    if !search.is_satisfied(preference.role) {
        search.try_all(preference)?;
    }
    for _ in 0..REFETCHES_MAX {
        if search.is_satisfied(preference.role) || !search.retry_changed_slots(preference.role)? {
            break;
        }
    }
    if search.best.is_none() {
        search.try_spares(preference.role)?;
    }
    if let Some(keyring) = search.best {
        return Ok(keyring);
    }
    if let Some(failure) = search.failure {
        return Err(failure);
    }
    let slot_count = search.fetched.len();
    let passphrase_slots = search.fetched.values().filter(|sealed| passphrase_work_factor(sealed).is_some());
    Err(match (slot_count, identities.passphrase_and_key_counts(), passphrase_slots.count()) {
        (0, ..) => SlotError::NoSlots { location },
        (_, (_, 0), 0) => SlotError::NoPassphraseSlot { location, slot_count },
        (_, (_, 0), tried) => SlotError::WrongPassphrase { location, slot_count: tried },
        (_, (0, _), _) => SlotError::NoMatchingSlot { location, slot_count },
        _ => SlotError::NeitherOpens { location, slot_count },
    })
}

struct SlotSearch<'a> {
    client: &'a Client,
    config: &'a Config,
    identities: &'a IdentitySet,
    /// Slots read so far; each is only read once.
    fetched: BTreeMap<String, Bytes>,
    best: Option<Keyring>,
    /// The first error; only reported if no slot opens.
    failure: Option<SlotError>,
}

impl SlotSearch<'_> {
    fn is_satisfied(&self, role: Role) -> bool {
        self.best.as_ref().is_some_and(|keyring| keyring.role() >= role)
    }

    fn try_all(&mut self, preference: &SlotPreference<'_>) -> Result<(), SlotError> {
        let mut slots = list_slots(self.client)?;
        // Skip the hinted slot: it was already tried, and each wrong passphrase costs a second.
        slots.retain(|slot| preference.slot != Some(slot.name.as_str()));
        let host = host_for_key(&process::host_name());
        // Try slots with a sufficient role first (lowest role first), then unparsable names, then the rest.
        // Within a role, this host's slots come first; the stable sort keeps ties in name order.
        slots.sort_by_key(|slot| {
            let parts = slot.parts.as_ref();
            let role = parts.map(|parts| parts.role);
            (role < Some(preference.role), role, parts.is_none_or(|parts| parts.label != host))
        });
        slots.truncate(limits::SLOTS_MAX);
        let names: Vec<String> = slots.into_iter().map(|slot| slot.name).collect();
        self.try_slots(preference.role, &names);
        Ok(())
    }

    /// Refetches the slots in case of corruption in transit, and retries any that differ. False if none does.
    fn retry_changed_slots(&mut self, role: Role) -> Result<bool, SlotError> {
        let mut changed = Vec::new();
        for (name, old_bytes) in std::mem::take(&mut self.fetched) {
            if self.fetch_sealed(&name)?.is_some_and(|now| now != old_bytes) {
                changed.push(name);
            }
        }
        self.try_slots(role, &changed);
        Ok(!changed.is_empty())
    }

    /// Tries the redundant copies of slots that are damaged or missing in the store.
    fn try_spares(&mut self, role: Role) -> Result<(), SlotError> {
        let list_error = |source| SlotError::List { source: Box::new(source) };
        let mut spares = Vec::new();
        let listed = self.client.list(KEYS_PREFIX).map_err(list_error)?;
        let names: HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
        for meta in &listed {
            let key = spare::original_of(meta.key.as_str());
            let name = key.filter(|key| !is_removed(key, &names)).and_then(slot_name);
            let Some(name) = name.filter(|_| spares.len() < limits::SLOTS_MAX) else { continue };
            let Some(sealed) = spare::read(self.client, &slot_key(name)?, limits::SLOT_MAX_BYTES) else {
                continue;
            };
            if self.fetched.get(name) != Some(&sealed) {
                self.fetched.insert(name.to_owned(), sealed);
                spares.push(name.to_owned());
            }
        }
        self.try_slots(role, &spares);
        if let Some(opened) =
            spares.iter().find(|name| self.best.as_ref().is_some_and(|best| best.origin() == *name))
        {
            self.client.repair_tracker().record_repaired(&slot_key(opened)?);
        }
        Ok(())
    }

    fn try_slots(&mut self, role: Role, names: &[String]) {
        for cost in UnlockCost::ALL {
            for name in self.slots_to_try(cost, names) {
                if self.try_slot(&name, cost) && self.is_satisfied(role) {
                    return;
                }
            }
        }
    }

    /// The slots to try at this effort. The passphrase round gets only passphrase slots, cheapest first.
    fn slots_to_try(&self, cost: UnlockCost, names: &[String]) -> Vec<String> {
        let names = names.iter().cloned();
        if cost != UnlockCost::Expensive {
            return names.collect();
        }
        if self.identities.passphrase_and_key_counts().0 == 0 {
            return Vec::new();
        }
        let mut by_work_factor: Vec<(u8, String)> = names
            .filter_map(|name| Some((passphrase_work_factor(self.fetched.get(&name)?)?, name)))
            .collect();
        by_work_factor.sort_by_key(|(work_factor, _)| *work_factor);
        let mut work = 0u64;
        let is_affordable = |(work_factor, _): &(u8, String)| {
            work = work.saturating_add(1u64.checked_shl((*work_factor).into()).unwrap_or(u64::MAX));
            work <= PASSPHRASE_WORK_MAX
        };
        by_work_factor.into_iter().take_while(is_affordable).map(|(_, name)| name).collect()
    }

    /// Tries one slot; returns true if it opened.
    fn try_slot(&mut self, name: &str, cost: UnlockCost) -> bool {
        match self.open(name, cost) {
            Ok(None) => false,
            Ok(Some(keyring)) => {
                if self.best.as_ref().is_none_or(|best| best.role() < keyring.role()) {
                    self.best = Some(keyring);
                }
                true
            }
            Err(error) => {
                self.failure.get_or_insert(error);
                false
            }
        }
    }

    fn open(&mut self, name: &str, cost: UnlockCost) -> Result<Option<Keyring>, SlotError> {
        let Some(sealed) = self.fetch_sealed(name)? else { return Ok(None) };
        let opened = self
            .identities
            .open_slot_with_cost(cost, &sealed)
            .map_err(|source| SlotError::Open { slot: name.into(), source })?;
        let Some(plaintext) = opened else { return Ok(None) };
        let mut contents = SlotContents::decode(&plaintext).map_err(|why| match why {
            SlotDecodeError::NewerSchema(schema) => KeyError::NewerSchema { slot: name.into(), schema },
            SlotDecodeError::Malformed => {
                KeyError::Malformed { slot: name.into(), reason: "it does not contain a valid key slot" }
            }
        })?;
        if contents.keys.len() < self.config.public.generations.len() {
            add_rotated_keys(self.client, self.config, &mut contents, name)?;
        }
        Ok(Some(Keyring::from_contents(contents, self.config, name)?))
    }

    /// The bytes of a slot; `None` if it was deleted in the meantime.
    fn fetch_sealed(&mut self, name: &str) -> Result<Option<Bytes>, SlotError> {
        if let Some(sealed) = self.fetched.get(name) {
            return Ok(Some(sealed.clone()));
        }
        let fetched_bytes: usize = self.fetched.values().map(Bytes::len).sum();
        if fetched_bytes > FETCHED_MAX_BYTES {
            return Err(SlotError::SlotsTooLarge { location: self.client.location() });
        }
        match self.client.get_bounded(&slot_key(name)?, limits::SLOT_MAX_BYTES) {
            Ok(sealed) => {
                self.fetched.insert(name.into(), sealed.clone());
                Ok(Some(sealed))
            }
            Err(error) if error.is_not_found() => Ok(None),
            Err(source) => Err(SlotError::store(name, source)),
        }
    }
}

/// Adds keys from rotations since the slot was created. Without them, the slot can only read older data.
fn add_rotated_keys(
    client: &Client,
    config: &Config,
    contents: &mut SlotContents,
    name: &str,
) -> Result<(), SlotError> {
    let key = rotated_keys_key(name, config.current_generation())?;
    let identities = [contents.own_identity()];
    let open = |sealed: &Bytes| sealed::open(&identities, sealed);
    let plain = match spare::get_verified(client, &key, limits::SLOT_MAX_BYTES, open) {
        Ok(plain) => Zeroizing::new(plain),
        Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => return Ok(()),
        Err(VerifiedReadError::Store(source)) => {
            return Err(SlotError::store(name, source));
        }
        Err(VerifiedReadError::Damaged(source)) => return Err(SlotError::Open { slot: name.into(), source }),
    };
    let rotated = RotatedKeys::decode(&plain)
        .map_err(|_| KeyError::Malformed { slot: name.into(), reason: "its rotated keys are invalid" })?;
    contents.keys = rotated.keys;
    // `Keyring::from_contents` checks that the private keys match these public keys.
    contents.public.generations.clone_from(&config.public.generations);
    Ok(())
}

/// `keyring` with the keys that its slot has been given since it was opened.
pub(crate) fn with_rotated_keys(
    client: &Client,
    config: &Config,
    keyring: &Keyring,
) -> Result<Keyring, SlotError> {
    let mut contents = keyring.contents().clone();
    // An exported key has no slot.
    if rotated_keys_key(keyring.origin(), config.current_generation()).is_ok() {
        add_rotated_keys(client, config, &mut contents, keyring.origin())?;
    }
    Ok(Keyring::from_contents(contents, config, keyring.origin())?)
}
