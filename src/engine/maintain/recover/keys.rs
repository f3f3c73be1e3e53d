//! The part of a recovery that needs no key: determines the repository's config and its valid slots.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Timestamp;
use crate::maintain::lock::LockContext;
use crate::maintain::recover::history::{VersionHistory, VersionStack};
use crate::maintain::recover::{RecoverError, RecoverOptions, valid};
use crate::repo::config::Config;
use crate::repo::keys::slots::{self, certificates, companions, removal};
use crate::repo::objects::spare;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// Chooses the valid versions of the config and of everything below `keys/`. Returns the slots whose removal is undone,
/// by this recovery or an earlier one.
pub(super) fn choose_valid_versions(
    history: &mut VersionHistory,
    options: &RecoverOptions,
    context: &LockContext<'_>,
) -> Result<BTreeSet<String>, RecoverError> {
    let Some(config) = config_of(history, options)? else { return Ok(BTreeSet::new()) };
    let kinds = [ObjectKind::Config, ObjectKind::Generation, ObjectKind::Slot];
    let is_good = |key: &ObjectKey, body: &Bytes| {
        if key.kind() == ObjectKind::Config {
            return Config::decode(body, "").is_ok_and(|one| one.fingerprint() == config.fingerprint());
        }
        let public = &config.public;
        companions::is_valid_for(&public.signer, public.id, key.as_str(), body) != Some(false)
    };
    valid::choose_valid_versions(history, |stack| kinds.contains(&stack.key().kind()), is_good, context)?;

    // Only its holder can verify a slot, but one with another repository's certificate is not ours.
    let is_foreign = |slot: &&str| {
        let certificate = certificates::certificate_key(slot);
        history.valid_stacks(&certificate).next().is_none()
            && history.objects.keys().any(|key| key.as_str() == certificate)
            && history.valid_stacks(&format!("{certificate}.spare")).next().is_none()
    };
    let slot_names = || history.objects.keys().filter_map(|key| slots::slot_name(key.as_str()));
    let foreign: BTreeSet<String> = slot_names().filter(is_foreign).map(str::to_owned).collect();
    let undone: BTreeSet<String> =
        slot_names().filter(|slot| is_removal_undone(history, slot, options)).map(str::to_owned).collect();
    history.reject(|key| {
        let name = spare::original_of(key.as_str()).unwrap_or(key.as_str());
        let belongs_to =
            |slots: &BTreeSet<String>| slots::owner_of(name).is_some_and(|slot| slots.contains(slot));
        belongs_to(&foreign) || name.ends_with(removal::SUFFIX) && belongs_to(&undone)
    });
    Ok(undone)
}

/// When `slot` was removed, if a signed record says so.
pub(super) fn removed_at(history: &VersionHistory, slot: &str) -> Option<Timestamp> {
    history.created_at(&removal::record_key(slot))
}

/// A recovery that undoes a removal rewrites the slot, so that later recoveries can detect it.
fn is_removal_undone(history: &VersionHistory, slot: &str, options: &RecoverOptions) -> bool {
    let Some(removed) = removed_at(history, slot) else { return false };
    let is_rewritten = |stack: &VersionStack| {
        let mut later = (0..stack.valid_index.unwrap_or(0)).filter(|at| stack.is_valid(*at));
        later.any(|at| stack.versions[at].modified >= removed)
    };
    let key = slots::slot_key_string(slot);
    options.restores_keys && options.as_of.is_some_and(|time| time < removed)
        || !history.is_visible(&removal::record_key(slot)) && history.valid_stacks(&key).any(is_rewritten)
}

/// A repository, and the period during which the store held it.
struct RepositoryTenure {
    config: Config,
    first_seen: Timestamp,
    /// The last time at which it is known to have been there.
    last_seen: Timestamp,
}

/// Oldest first.
fn tenures(history: &VersionHistory) -> Result<Vec<RepositoryTenure>, RecoverError> {
    let mut tenures: Vec<RepositoryTenure> = Vec::new();
    for stack in history.stacks().filter(|stack| stack.key().kind() == ObjectKind::Config) {
        for at in stack.distinct_indices() {
            let Some(config) = decode_config(history, stack, at)? else { continue };
            let first = stack.versions[at].modified;
            let replaced = at.checked_sub(1).map(|newer| stack.versions[newer].modified);
            let last = replaced.map_or(first, |time| time.minus(Duration::from_secs(1)).max(first));
            match tenures.iter_mut().find(|one| one.config.fingerprint() == config.fingerprint()) {
                Some(known) => {
                    (known.first_seen, known.last_seen) =
                        (known.first_seen.min(first), known.last_seen.max(last))
                }
                None => tenures.push(RepositoryTenure { config, first_seen: first, last_seen: last }),
            }
        }
    }
    tenures.sort_by_key(|one| one.first_seen);
    Ok(tenures)
}

/// The fingerprint of a repository that was in the store before that of `config` took its place.
pub(super) fn predecessor(history: &VersionHistory, config: &Config) -> Result<Option<String>, RecoverError> {
    let tenants = tenures(history)?;
    let (own, others): (Vec<_>, Vec<_>) =
        tenants.iter().partition(|one| one.config.fingerprint() == config.fingerprint());
    let is_earlier = |other: &&RepositoryTenure| own.iter().all(|own| other.first_seen <= own.first_seen);
    Ok(others.into_iter().find(is_earlier).map(|other| other.config.fingerprint().to_string()))
}

/// The config of the repository to recover; `None` if no version of any is left.
fn config_of(history: &VersionHistory, options: &RecoverOptions) -> Result<Option<Config>, RecoverError> {
    let tenants = tenures(history)?;
    let is_pinned = |one: &&RepositoryTenure| {
        options
            .pinned_fingerprint
            .as_ref()
            .is_some_and(|pin| one.config.fingerprint().check_pinned(pin, "").is_ok())
    };
    if let Some(pinned) = options.pinned_fingerprint.clone().filter(|_| !tenants.is_empty())
        && !tenants.iter().any(|one| is_pinned(&one))
    {
        return Err(RecoverError::Displaced { location: history.stores[0].client.location(), pinned });
    }
    let tenure_as_of = options.as_of.and_then(|time| tenants.iter().rfind(|one| one.first_seen <= time));
    match (tenants.iter().find(is_pinned).or(tenure_as_of), &tenants[..]) {
        (Some(one), _) | (None, [one]) => Ok(Some(one.config.clone())),
        (None, []) => Ok(None),
        (None, several) => Err(RecoverError::MultipleRepositories {
            location: history.stores[0].client.location(),
            found: several.iter().map(|one| (one.config.fingerprint().to_string(), one.last_seen)).collect(),
        }),
    }
}

fn decode_config(
    history: &VersionHistory,
    stack: &VersionStack,
    index: usize,
) -> Result<Option<Config>, StoreError> {
    let body = match history.read_version(stack, index) {
        Err(StoreError::TooLarge { .. } | StoreError::NotFound { .. }) => return Ok(None),
        body => body?,
    };
    let body = match spare::original_of(stack.key().as_str()) {
        Some(original) => spare::decode(&ObjectKey::new(original)?, &body),
        None => Some(body),
    };
    Ok(body.and_then(|body| Config::decode(&body, "").ok()))
}
