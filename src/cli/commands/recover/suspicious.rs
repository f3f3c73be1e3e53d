//! Warns about objects that an attacker with a key may have added. They destroy nothing and may be legitimate, so they
//! are kept.

use std::collections::{BTreeSet, HashSet};

use context::Context;
use context::exit::Failure;
use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::maintain::recover::history::VersionHistory;
use engine::maintain::recover::plan::RecoverPlan;
use engine::repo::hosts::info::HostNotes;
use engine::repo::hosts::notes::{self, HostAction};
use engine::repo::keys::slots;
use engine::repo::open::Repository;
use engine::repo::snapshot::listing;
use engine::store::key::ObjectKey;
use engine::store::kind::ObjectKind;
use engine::text::{escape, format};

/// Prints all warnings. `clean_time` is the last time at which the repository is assumed to be uncompromised.
pub(crate) fn warn(
    context: &Context,
    plan: &RecoverPlan,
    repository: &Repository,
    clean_time: Timestamp,
) -> Result<(), Failure> {
    let history = &plan.history;
    warn_of_rewritten(context, plan, repository);
    warn_of_silenced(context, history, repository)?;
    let is_later = |key: &&ObjectKey| {
        history.is_visible(key.as_str()) && history.created_at(key.as_str()) > Some(clean_time)
    };
    let later_keys: Vec<&str> = history.objects.keys().filter(is_later).map(ObjectKey::as_str).collect();
    let published =
        later_keys.iter().filter_map(|key| key.strip_prefix(ObjectKind::Runbook.prefix())?.split_once('/'));
    let published: BTreeSet<_> = published.map(|(name, _)| escape::text(name).into_owned()).collect();
    let time = format::rfc3339(clean_time);
    if !published.is_empty() {
        context.output.warning(&format!(
            "published since {time}: {}; a new machine would run their commands; if an attacker did that, restore the \
             earlier versions with `lifeboat bootstrap --as-of {time}`, and publish them again",
            Vec::from_iter(published).join(", ")
        ));
    }
    let slots = later_keys.iter().filter_map(|key| slots::slot_name(key));
    for slot in slots.filter(|slot| *slot != repository.keyring().origin()).map(escape::text) {
        context.output.warning(&format!(
            "key slot {slot} was added since {time}; if an attacker did that: lifeboat key remove {slot}"
        ));
    }
    Ok(())
}

/// `latest` and retention would prefer the version from which an attacker has removed files.
fn warn_of_rewritten(context: &Context, plan: &RecoverPlan, repository: &Repository) {
    // The final verification reports snapshots that cannot be listed.
    let listed = listing::list(repository.client(), repository.keyring()).unwrap_or_default();
    let revived: HashSet<SnapshotId> = plan.revival.revived.iter().map(|one| one.snapshot.id).collect();
    for snapshot in listed.iter().flat_map(|entry| &entry.snapshot) {
        if let Some(original) = snapshot.replaces.filter(|id| revived.contains(id)) {
            let (original, rewritten) = (original.short(), snapshot.id.short());
            context.output.warning(&format!(
                "{original} is recovered, but its rewritten version {rewritten} still replaces it; if an attacker rewrote it: \
                 lifeboat forget {rewritten}"
            ));
        }
    }
}

/// An attacker could suppress alarms by retiring or pausing a host.
fn warn_of_silenced(
    context: &Context,
    history: &VersionHistory,
    repository: &Repository,
) -> Result<(), Failure> {
    let valid_notes = HostNotes::read(repository)?.valid;
    for note in notes::partition_current(&valid_notes, &Default::default()).0 {
        let is_since = |time| history.created_at(&note.key).is_none_or(|stored| stored > time);
        let is_silent = note
            .body
            .directive()
            .is_some_and(|mark| mark.deed != HostAction::Resume && mark.renamed_to.is_none());
        if is_silent && context.global.as_of.is_none_or(is_since) {
            let host = escape::text(&note.host);
            context.output.warning(&format!(
                "{host} was retired or paused, and raises no alarms; if an attacker did that: lifeboat host resume {host}"
            ));
        }
    }
    Ok(())
}
