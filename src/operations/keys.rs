//! Removes keys, and rotates the repository's keys.
//!
//! Whoever held a key may have kept what its slot contained. So unless the user says that it was not stolen, a removal
//! revokes the key and rotates before it deletes the slot: after an interruption the slot is still listed, and the same
//! command continues. From the first change until the rotation, there is an open problem.

use std::collections::HashSet;

use context::Context;
use context::epochs::lock_epochs;
use context::exit::Failure;
use engine::crypto::sign::PublicKey;
use engine::repo::hosts::info;
use engine::repo::hosts::notes::HostAction;
use engine::repo::keys::revoke::revoke;
use engine::repo::keys::rotate::{self, KeyRotation};
use engine::repo::keys::slots::{check_removable, find_slot, remove_slot};
use engine::repo::legacy::{self, SigningKeys};
use engine::repo::open::Repository;
use engine::repo::snapshot::listing;
use engine::repo::validity::epoch_store;
use engine::text::escape;
use monitoring::notify::event::EventOutcome;

use crate::kit::{self, AffectedKit};
use crate::notify::{self, Activity};

#[derive(Debug, Default)]
pub struct KeyRemoval {
    pub slots: Vec<String>,
    /// True if the future snapshots of all these keys are invalid.
    pub is_revoked: bool,
    /// How many snapshots they have signed.
    pub snapshot_count: usize,
    /// `None` if the keys were not stolen, or if the rotation has failed.
    pub rotation: Option<KeyRotation>,
    pub kits: Vec<AffectedKit>,
}

/// Removes the slots that `names` select. A rotation that fails is reported, and does not keep a stolen key valid.
pub fn remove(
    context: &Context,
    repository: &Repository,
    names: &[String],
    is_stolen: bool,
) -> Result<KeyRemoval, Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let mut removal = KeyRemoval::default();
    for text in names {
        let slot = find_slot(client, text)?;
        if !removal.slots.contains(&slot.name) {
            removal.slots.push(slot.name);
        }
    }
    check_removable(client, keyring, &removal.slots)?;
    if is_stolen {
        lock_out(context, repository, &mut removal)?;
    }
    for (at, name) in removal.slots.iter().enumerate() {
        remove_slot(client, keyring, name).map_err(|error| match &removal.slots[..at] {
            [] => Failure::from(&error),
            removed => Failure::from(&error)
                .hint(format!("key slots removed before the failure: {}", removed.join(", "))),
        })?;
        if keyring.origin() == name {
            context.output.warning(&format!(
                "{name} was the key in use: this machine needs another one for its next backup"
            ));
        }
        let kits = kit::record_slot_removal(name, context);
        kits.iter().for_each(|kit| context.output.warning(&kit.text));
        removal.kits.extend(kits);
    }
    Ok(removal)
}

/// Gives every slot new keys, except the slots `leaving` and those of revoked keys.
pub fn rotate(
    context: &Context,
    repository: &Repository,
    leaving: &[String],
) -> Result<KeyRotation, Failure> {
    let revoked = epoch_store::newest(repository.client(), repository.keyring())?.epoch.revoked;
    let rotation = rotate::rotate(repository, &revoked.into_iter().collect(), leaving)?;
    notify::resolve(context, &exposure(context)?, None);
    Ok(rotation)
}

/// Revokes the keys of `removal`, and rotates.
fn lock_out(context: &Context, repository: &Repository, removal: &mut KeyRemoval) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let list_snapshots = || listing::list_all(client, keyring).map_err(Failure::from);
    let SigningKeys { known, unknown_slots } =
        legacy::signing_keys(repository, &removal.slots, list_snapshots)?;
    let (_lock, activity) = (lock_epochs(repository)?, exposure(context)?);
    let exposed = format!("{} can still read new backups", removal.slots.join(", "));
    notify::update_failures(context, &activity, EventOutcome::Partial, &exposed);
    keep_directives(context, repository, &known)?;
    removal.snapshot_count = revoke(client, keyring, repository.config(), &known, context.clock.now())?;
    removal.is_revoked = unknown_slots.is_empty();
    for slot in &unknown_slots {
        context.output.warning(&format!(
            "the key of {slot} is not revoked: the slot is too old to record its key, and no snapshot identifies \
             the key; if it was stolen, revoke its access to the store"
        ));
    }
    match rotate(context, repository, &removal.slots) {
        Ok(rotation) => removal.rotation = Some(rotation),
        Err(failure) => {
            let command = format!("lifeboat key rotate --repo {}", escape::shell(&activity.name));
            let text = format!("{exposed}: {}", failure.message());
            context.output.warning(&format!("{text}; then run `{command}`"));
            let activity = Activity { command: Some(command), ..activity };
            notify::notify(context, &activity, EventOutcome::Partial, &text);
        }
    }
    Ok(())
}

/// Signs again what the keys `removed` have decided about hosts, and says which alarms stay silenced.
fn keep_directives(
    context: &Context,
    repository: &Repository,
    removed: &HashSet<PublicKey>,
) -> Result<(), Failure> {
    for (host, mark) in info::re_sign_directives(repository, removed, context.clock.now())? {
        if mark.deed == HostAction::Retire || mark.until > Some(context.clock.now()) {
            let name = escape::shell(&mark.job.map_or(host.clone(), |job| format!("{host}/{job}")));
            context.output.note(&format!(
                "this key has silenced the alarms of {name}, and they stay silenced; to undo that: lifeboat host resume {name}"
            ));
        }
    }
    Ok(())
}

/// The subject of the problem that a removed key can read new backups.
fn exposure(context: &Context) -> Result<Activity, Failure> {
    let activity = Activity::of_repository("key", &context.repository(None)?);
    Ok(Activity { title: Some(format!("the keys of {} were not rotated", activity.name)), ..activity })
}
