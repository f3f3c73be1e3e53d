//! The commands that change key slots: `lifeboat key add`, `remove`, `rotate` and `passwd`.

use context::Context;
use context::epochs::lock_epochs;
use context::exit::{CommandResult, Failure};
use context::new_keys::{NewPassphraseArgs, read_recipients, slot_label};
use context::opening::{self, Credentials, open_with, prompts, store};
use context::replicas;
use context::rotation;
use context::secrets::PassphraseSource;
use engine::base::role::Role;
use engine::repo::config::Config;
use engine::repo::hosts::info;
use engine::repo::hosts::notes::HostAction;
use engine::repo::keys::certificate::ANY_HOST;
use engine::repo::keys::revoke::revoke;
use engine::repo::keys::rotate;
use engine::repo::keys::slots::{
    NewSlot, change_recipient, check_removable, find_slot, idempotent, remove_slot,
};
use engine::repo::legacy::{self, SigningKeys};
use engine::repo::open::Repository;
use engine::repo::open::check_fingerprint;
use engine::repo::open::stores::ExpectedContents;
use engine::repo::snapshot::listing;
use engine::repo::validity::epoch_store;
use engine::sys::process;
use engine::text::{escape, format};
use operations::kit::{self, AffectedKit};
use serde::Serialize;

use crate::cli::commands::key::{KeyAddArgs, KeyRemoveArgs, PasswdArgs};

#[derive(Serialize)]
struct AddedSlot {
    name: String,
    role: Role,
    label: String,
    host: String,
    group: Option<String>,
    recipient: String,
    /// False if the slot was there already.
    is_new: bool,
}

/// `lifeboat key add`: adds a slot for each recipient that has no equivalent one. Validates all arguments first.
pub(crate) fn add(args: &KeyAddArgs, context: &Context) -> CommandResult {
    let mut recipients = read_recipients(&args.recipient)?;
    let role = args.role;
    let default_label = args.host.clone().unwrap_or_else(process::host_name);
    let label = slot_label(args.label.as_deref(), &default_label)?;
    let repository = opening::for_modification(context, None, Role::Restorer, "adding a key slot")?;
    recipients.extend(args.passphrase.recipient()?);
    let host = args.host.as_deref().unwrap_or(ANY_HOST);
    let new_slot =
        NewSlot { role, label: &label, host, group: args.group.as_deref(), created: context.clock.now() };
    let mut slots: Vec<AddedSlot> = Vec::new();
    for recipient in &recipients {
        let (name, is_new) =
            idempotent::ensure(&repository, recipient, &new_slot, &prompts()).map_err(|error| {
                let failure = Failure::from(&error);
                let added_names: Vec<&str> = slots.iter().map(|slot| slot.name.as_str()).collect();
                if added_names.is_empty() {
                    failure
                } else {
                    failure.hint(format!("key slots added before the failure: {}", added_names.join(", ")))
                }
            })?;
        slots.push(AddedSlot {
            name: name.to_string(),
            role,
            label: label.clone(),
            host: host.to_owned(),
            group: args.group.clone(),
            recipient: recipient.describe(),
            is_new,
        });
    }
    context.output.report(&object! { schema: "lifeboat.key-add/1", slots: &slots }, || {
        let line = |slot: &AddedSlot| {
            let verb = if slot.is_new { "added" } else { "already exists:" };
            format!("{verb} {} for {}\n", slot.name, escape::text(&slot.recipient))
        };
        slots.iter().map(line).collect()
    })?;
    finish_change(context, &repository)
}

/// `lifeboat key remove`: looks up all the slots first, then revokes their keys and removes them.
pub(crate) fn remove(args: &KeyRemoveArgs, context: &Context) -> CommandResult {
    let repository = opening::for_modification(context, None, Role::Restorer, "removing a key slot")?;
    let (client, keyring) = (repository.client(), repository.keyring());
    let mut names: Vec<String> = Vec::new();
    for text in &args.slots {
        let slot = find_slot(client, text)?;
        if !names.contains(&slot.name) {
            names.push(slot.name);
        }
    }
    check_removable(client, keyring, &names)?;
    let (mut snapshots, mut keys) = (0, SigningKeys::default());
    if !args.not_stolen {
        let list_snapshots = || listing::list_all(client, keyring).map_err(Failure::from);
        keys = legacy::signing_keys(&repository, &names, list_snapshots)?;
        let _lock = lock_epochs(&repository)?;
        for (host, mark) in info::re_sign_directives(&repository, &keys.known, context.clock.now())? {
            if mark.deed == HostAction::Retire || mark.until > Some(context.clock.now()) {
                let name = escape::shell(&mark.job.map_or(host.clone(), |job| format!("{host}/{job}")));
                context.output.note(&format!(
                    "this key has silenced the alarms of {name}, and they stay silenced; to undo that: lifeboat host resume {name}"
                ));
            }
        }
        snapshots = revoke(client, keyring, repository.config(), &keys.known, context.clock.now())?;
    }
    let (mut removed, mut affected_kits): (Vec<String>, Vec<AffectedKit>) = (Vec::new(), Vec::new());
    for name in names {
        remove_slot(client, keyring, &name).map_err(|error| {
            let failure = Failure::from(&error);
            if removed.is_empty() {
                failure
            } else {
                failure.hint(format!("key slots removed before the failure: {}", removed.join(", ")))
            }
        })?;
        affected_kits.extend(warn_of_kits(kit::record_slot_removal(&name, context), context));
        removed.push(name);
    }
    for slot in &keys.unknown_slots {
        context.output.warning(&format!(
            "the key of {slot} is not revoked: the slot is too old to record its key, and no snapshot identifies \
             the key; if it was stolen, revoke its access to the store"
        ));
    }
    let revoked = !args.not_stolen && keys.unknown_slots.is_empty();
    let schema = "lifeboat.key-remove/1";
    context.output.report(
        &object! { schema, removed: &removed, revoked, snapshots, kits: &affected_kits },
        || {
            let line = |name: &String| format!("removed {}\n", escape::text(name));
            let consequences = if revoked { revocation_advice(snapshots) } else { String::new() };
            removed.iter().map(line).collect::<String>() + &consequences
        },
    )?;
    // An unreachable replica may still have the slot.
    finish_change(context, &repository)
}

/// Warns about each kit that a change of keys has affected.
fn warn_of_kits(affected: Vec<AffectedKit>, context: &Context) -> Vec<AffectedKit> {
    affected.iter().for_each(|kit| context.output.warning(&kit.text));
    affected
}

fn revocation_advice(snapshot_count: usize) -> String {
    let snapshots_note = match snapshot_count {
        0 => String::new(),
        count => {
            let count = format::pluralize(count as u64, "snapshot", "snapshots");
            format!("; {count} already signed with this key will be kept: forget any that you do not trust")
        }
    };
    let advice = "if it was stolen, revoke its access to the store too, and run: lifeboat key rotate";
    format!("snapshots signed with this key from now on are invalid{snapshots_note}\n{advice}\n")
}

/// `lifeboat key rotate`: new keys for everything that is stored from now on.
pub(crate) fn rotate(context: &Context) -> CommandResult {
    let repository = opening::for_modification(context, None, Role::Restorer, "rotating the keys")?;
    let (client, keyring) = (repository.client(), repository.keyring());
    let revoked = epoch_store::newest(client, keyring)?.epoch.revoked.into_iter().collect();
    let rotated = rotate::rotate(client, repository.config(), keyring, &revoked)?;
    // Record the new key generation locally, so that backups to an older copy of the store are refused.
    let _ = repository.with_newest_keys().map(|renewed| renewed.check_generation());
    let (generation, slots) = (rotated.generation, &rotated.slots);
    context.output.report(&object! { schema: "lifeboat.key-rotate/1", generation, slots }, || {
        let count = format::pluralize(slots.len() as u64, "key slot has", "key slots have");
        let slots: String = slots.iter().map(|slot| format!("  {}\n", escape::text(slot))).collect();
        format!(
            "{count} new keys for everything that is stored from now on:\n{slots}The old keys still open \
             what was stored before.\nExported keys do not open new data: lifeboat key export\n"
        )
    })?;
    finish_change(context, &repository)
}

/// `lifeboat key passwd`: replaces the old passphrase's slot with a slot for the new passphrase.
///
/// Identity files are ignored, because the passphrase determines which slot to change.
pub(crate) fn passwd(args: &PasswdArgs, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let client = store(context, &choice, ExpectedContents::Repository)?;
    let paths = context.local_paths()?;
    let config = Config::load(&client)?;
    let pinned = choice.fingerprint.as_deref();
    check_fingerprint(&client, &config, pinned, &paths)?;
    let source = choice.passphrase.clone().unwrap_or(PassphraseSource::Terminal);
    let identities = opening::passphrase_identities(&source, &choice)?;
    let credentials = Credentials { identities, exports: Vec::new() };
    let repository = open_with(client, config, &credentials, Role::Writer, pinned, paths)?;
    let recipient = match args.passphrase.recipient()? {
        Some(recipient) => Some(recipient),
        None => NewPassphraseArgs { new_passphrase: true, ..NewPassphraseArgs::default() }.recipient()?,
    };
    let recipient = recipient.ok_or_else(|| Failure::usage("no new passphrase was given"))?;
    let old = repository.keyring().origin();
    let new =
        change_recipient(repository.client(), repository.keyring(), old, &recipient, &prompts())?.to_string();
    let affected_kits = warn_of_kits(kit::record_passphrase_change(old, &new, context), context);
    context
        .output
        .report(&object! { schema: "lifeboat.key-passwd/1", old, new: &new, kits: &affected_kits }, || {
            format!("changed the passphrase: {new} replaces {old}\n")
        })?;
    // The old passphrase still opens a replica that could not be reached.
    finish_change(context, &repository)
}

/// Reports the disks and replicas that did not receive the change.
fn finish_change(context: &Context, repository: &Repository) -> CommandResult {
    rotation::on_keys_changed(context, repository);
    Ok(replicas::finish(context, repository.client()))
}
