//! The commands that change key slots: `lifeboat key add`, `remove`, `rotate` and `passwd`.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::new_keys::{NewPassphraseArgs, read_recipients, slot_label};
use context::opening::{self, Credentials, open_with, prompts, store};
use context::replicas;
use context::rotation;
use context::secrets::PassphraseSource;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::config::Config;
use engine::repo::keys::certificate::ANY_HOST;
use engine::repo::keys::rotate::KeyRotation;
use engine::repo::keys::slots::{NewSlot, change_recipient, idempotent};
use engine::repo::open::Repository;
use engine::repo::open::check_fingerprint;
use engine::repo::open::stores::ExpectedContents;
use engine::sys::process;
use engine::text::{escape, format};
use operations::{keys, kit};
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

/// `lifeboat key remove`: revokes keys, rotates, and removes their slots.
pub(crate) fn remove(args: &KeyRemoveArgs, context: &Context) -> CommandResult {
    let repository = opening::for_modification(context, None, Role::Restorer, "removing a key slot")?;
    let removal = keys::remove(context, &repository, &args.slots, !args.not_stolen)?;
    let document = object! {
        schema: "lifeboat.key-remove/1",
        removed: &removal.slots,
        revoked: removal.is_revoked,
        snapshots: removal.snapshot_count,
        generation: removal.rotation.as_ref().map(|rotation| rotation.generation),
        kits: &removal.kits,
    };
    context.output.report(&document, || {
        let lines = removal.slots.iter().map(|name| format!("removed {}\n", escape::text(name)));
        let revocation = removal.is_revoked.then(|| describe_revocation(removal.snapshot_count));
        lines.chain(revocation).chain(removal.rotation.as_ref().map(describe_rotation)).collect()
    })?;
    // An unreachable replica may still have the slot.
    let outcome = finish_change(context, &repository)?;
    let is_exposed = !args.not_stolen && removal.rotation.is_none();
    Ok(if is_exposed { CommandOutcome::Reported(ErrorKind::Partial) } else { outcome })
}

fn describe_revocation(snapshot_count: usize) -> String {
    let snapshots_note = match snapshot_count {
        0 => String::new(),
        count => {
            let count = format::pluralize(count as u64, "snapshot", "snapshots");
            format!("; {count} already signed with this key will be kept: forget any that you do not trust")
        }
    };
    let advice = "if it was stolen, revoke its access to the store too";
    format!("snapshots signed with this key from now on are invalid{snapshots_note}\n{advice}\n")
}

/// `lifeboat key rotate`: new keys for everything that is stored from now on.
pub(crate) fn rotate(context: &Context) -> CommandResult {
    let repository = opening::for_modification(context, None, Role::Restorer, "rotating the keys")?;
    let rotation = keys::rotate(context, &repository, &[])?;
    let (generation, slots) = (rotation.generation, &rotation.slots);
    let document = object! { schema: "lifeboat.key-rotate/1", generation, slots };
    context.output.report(&document, || describe_rotation(&rotation))?;
    finish_change(context, &repository)
}

fn describe_rotation(rotation: &KeyRotation) -> String {
    let count = format::pluralize(rotation.slots.len() as u64, "key slot has", "key slots have");
    let slots: String = rotation.slots.iter().map(|slot| format!("  {}\n", escape::text(slot))).collect();
    format!(
        "{count} new keys for everything that is stored from now on:\n{slots}The old keys still open \
         what was stored before.\nExported keys do not open new data: lifeboat key export\n"
    )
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
    let affected_kits = kit::record_passphrase_change(old, &new, context);
    affected_kits.iter().for_each(|kit| context.output.warning(&kit.text));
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
