//! Compares the small objects that everything else depends on with their spare copies. Otherwise a damaged
//! key slot would go unnoticed until the day its owner needs it.

use std::collections::BTreeSet;

use crate::base::error_kind::chain;
use crate::maintain::check::Context;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::Findings;
use crate::repo::copies::compare_spare;
use crate::repo::layout::{self, CONFIG_KEY};
use crate::repo::leftovers::leftovers;
use crate::repo::snapshot::SnapshotError;
use crate::repo::spare::{self, Pair, spare_key};
use crate::repo::{epoch, epoch_store, slots};
use crate::store::ObjectMeta;
use crate::store::key::Key;
use crate::sys::parallel;
use crate::text::format;

/// Number of concurrent comparisons: on a remote store each object costs a round trip.
const READERS: usize = 16;
const REPAIR_ADVICE: &str = "run `lifeboat repair`, which writes it again from the intact copy";
const LOST_ADVICE: &str = "put the object back from another copy of the repository; `lifeboat man disaster` \
                           says what can be done without one";

const REMOVED_WHAT: &str = "this key slot was deleted and opens nothing, but its spare copy is left";
const REMOVED_ADVICE: &str = "run `lifeboat repair`, which deletes that too; if the slot was lost, \
                              `lifeboat key add` makes a new one";

pub fn check_spares(
    context: &Context<'_>,
    listed: &[ObjectMeta],
    findings: &mut Findings,
) -> Result<(), CheckError> {
    let repository = context.repository.repository();
    let (client, keyring) = (repository.client(), repository.keyring());
    let names = spare::doubled(listed.iter().map(|meta| meta.key.as_str()));
    // Check the config even if it is not listed: every repository must have one.
    let names = names.into_iter().filter(|name| *name != CONFIG_KEY).chain([CONFIG_KEY]);
    let keys: Vec<Key> = names.map(Key::new).collect::<Result<_, _>>()?;
    let compared = parallel::map(READERS, &keys, |key| compare_spare(client, keyring, key));
    context.check()?;
    let has_missing = compared.iter().any(|pair| matches!(pair, Ok(Pair::Missing(_))));
    let needless = if has_missing {
        leftovers(repository, listed).map_err(SnapshotError::from)?
    } else {
        BTreeSet::new()
    };
    let (mut alone, mut unread) = (0, Vec::new());
    for (key, pair) in keys.iter().zip(compared) {
        let name = key.as_str();
        let (object, what, advice) = match pair {
            Ok(Pair::Sound) => continue,
            Ok(Pair::Alone(_)) => {
                alone += 1;
                continue;
            }
            Ok(Pair::Missing(_)) if needless.contains(name) => {
                if slots::slot_name(name).is_some() {
                    findings.warning("slot-removed", name, REMOVED_WHAT, REMOVED_ADVICE);
                }
                continue;
            }
            // A list and its spare copy are written at the same time, before any record names them.
            Ok(Pair::Missing(_)) if is_unused_list(context, name) => continue,
            Ok(Pair::Missing(_)) => (key.clone(), "it is missing; its spare copy is used", REPAIR_ADVICE),
            Ok(Pair::Damaged(_)) => (key.clone(), "it is damaged; its spare copy is used", REPAIR_ADVICE),
            Ok(Pair::SpareDamaged(_)) => {
                (spare_key(key)?, "this spare copy is damaged; the object itself is intact", REPAIR_ADVICE)
            }
            // Deleted since the listing.
            Ok(Pair::Lost) if is_gone(context, key)? => continue,
            Ok(Pair::Lost) => (key.clone(), "it is damaged, and there is no intact copy", LOST_ADVICE),
            Err(error) => {
                unread.push(format!("{name}: {}", chain(&error)));
                continue;
            }
        };
        findings.damage(code(name), object.as_str(), what, advice);
    }
    // A writer is denied most of these objects for the same reason, so report only the first.
    if let Some(first) = unread.first() {
        let more = match unread.len() {
            1 => String::new(),
            count => format!(", and {} more", format::count(count as u64 - 1)),
        };
        findings.unchecked(format!("{first}{more}"));
    }
    if alone > 0 {
        let count = format::counted(alone, "object has", "objects have");
        findings.remark(format!("{count} no spare copy; `lifeboat repair` makes them"));
    }
    Ok(())
}

fn is_unused_list(context: &Context<'_>, key: &str) -> bool {
    let repository = context.repository.repository();
    let newest = || epoch_store::newest(repository.client(), repository.keyring()).ok();
    let is_unused = |list| newest().is_some_and(|newest| newest.epoch.lists().all(|named| named != list));
    epoch::ListName::parse_key(key).is_some_and(is_unused)
}

/// True if neither the object nor its copy exists any more. The config must always exist.
fn is_gone(context: &Context<'_>, key: &Key) -> Result<bool, CheckError> {
    let client = context.repository.repository().client();
    let is_there = |key: &Key| match client.stat(key) {
        Ok(_) => Ok(true),
        Err(error) if error.is_not_found() => Ok(false),
        Err(error) => Err(error),
    };
    Ok(key.as_str() != CONFIG_KEY && !is_there(key)? && !is_there(&spare_key(key)?)?)
}

fn code(key: &str) -> &'static str {
    match key {
        CONFIG_KEY => "config-damaged",
        key if key.starts_with(epoch::PREFIX) => "epoch-damaged",
        key if key.starts_with(layout::DECISIONS_PREFIX) => "decision-damaged",
        _ => "slot-damaged",
    }
}
