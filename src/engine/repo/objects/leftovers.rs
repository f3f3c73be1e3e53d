//! Finds redundant copies of objects that were deleted on purpose.
//!
//! A lost object also leaves its redundant copy behind, and is restored from it. But deleted objects must not come
//! back, least of all a removed key, so this module identifies the copies that are no longer needed.

use std::collections::{BTreeSet, HashSet};

use crate::base::ids::SnapshotId;
use crate::repo::keys::rotate;
use crate::repo::keys::slots::removal;
use crate::repo::layout::{self, CONFIG_KEY};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::repo::snapshot;
use crate::repo::validity::decisions::{DecisionError, Decisions};
use crate::repo::validity::{decisions, epoch, epoch_store};
use crate::store::ObjectMeta;

/// Deliberately deleted objects whose redundant copy remains. `listed` must cover the whole repository.
pub(crate) fn leftovers(
    repository: &Repository,
    listed: &[ObjectMeta],
) -> Result<BTreeSet<String>, DecisionError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let names: HashSet<&str> = listed.iter().map(|meta| meta.key.as_str()).collect();
    let mut candidates = spare::logical_keys(names.iter().copied());
    candidates.retain(|name| *name != CONFIG_KEY && !names.contains(name));
    let has_prefix = |prefix: &str| candidates.iter().any(|name| name.starts_with(prefix));
    let newest =
        if has_prefix(epoch::PREFIX) { Some(epoch_store::newest_intact(client, keyring)?) } else { None };
    let mut obsolete: Vec<String> = Vec::new();
    if has_prefix(layout::DECISIONS_PREFIX) {
        let stored: HashSet<SnapshotId> =
            names.iter().filter_map(|name| snapshot::parse_key(name)).map(|(_, id)| id).collect();
        let decisions = Decisions::read(client, keyring)?;
        obsolete.extend(decisions.obsolete(&stored).iter().map(|one| decisions::name_of(&one.name)));
    }
    let removed = removal::leftover_objects(client, names.iter().copied());
    candidates.retain(|name| {
        newest.as_ref().is_some_and(|newest| epoch_store::is_obsolete(name, newest))
            || obsolete.iter().any(|key| key == name)
            || removed.values().any(|keys| keys.contains(*name))
            || rotate::is_outdated(name, repository.config().current_generation())
    });
    Ok(candidates.into_iter().map(str::to_owned).collect())
}
