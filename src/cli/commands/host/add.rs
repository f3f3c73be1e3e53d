//! `lifeboat host add`: creates a writer's key and a join file for a host.

use std::path::{Path, PathBuf};

use context::Context;
use context::exit::{CommandResult, Failure};
use context::join_file::JoinFile;
use context::new_keys::{read_recipients, slot_label};
use context::rotation;
use context::{host_key, opening, replicas};
use engine::base::role::Role;
use engine::crypto::recipients::SlotRecipient;
use engine::repo::keys::slots::NewSlot;
use engine::repo::keys::slots::idempotent::{self};
use engine::store::{check_url, directory_of};
use engine::sys::file::{absolute, atomic_write};
use engine::text::escape;
use operations::schedule;
use operations::status::{fleet, health};

use crate::cli::commands::host::{HostAddArgs, authorized_keys};

pub(crate) fn run(args: &HostAddArgs, context: &Context) -> CommandResult {
    let (host, choice) = (args.host.as_str(), context.repository(None)?);
    let file = args.output.clone().unwrap_or_else(|| PathBuf::from(format!("{host}.join")));
    let existing_file = read_existing(&file, host)?;
    let supplied_recipient = args.recipient.as_ref().map(|text| parse_single_recipient(text)).transpose()?;
    args.url.as_deref().map(check_url).transpose()?;
    let address =
        |url: &str| args.url.clone().filter(|_| url == choice.url).unwrap_or_else(|| portable_url(url));
    let authorized_keys = authorized_keys::lines(args, choice.urls().map(address))?;
    let repository = opening::for_modification(context, None, Role::Restorer, "adding a host")?;
    let fingerprint = repository.config().fingerprint().to_hex();
    if existing_file.as_ref().is_some_and(|earlier| earlier.fingerprint != fingerprint) {
        return Err(file_exists_error(&file, "is for another repository"));
    }
    let (label, created) = (slot_label(None, host)?, context.clock.now());
    let new_slot = NewSlot { role: Role::Writer, label: &label, host, group: args.group.as_deref(), created };
    repository.keyring().contents_for(&new_slot)?;
    let (recipient, identity) = match supplied_recipient {
        Some(recipient) => (recipient, None),
        None => {
            let identity = host_key::load_or_generate_identity(
                args.another_key,
                existing_file.as_ref(),
                &repository,
                &new_slot,
            )?;
            (SlotRecipient::X25519(identity.to_recipient()), Some(identity))
        }
    };
    let join_file = JoinFile::new(host, (&choice, fingerprint), identity.as_ref(), address);
    // Write the join file first: if that fails, no backups must be expected from the host.
    let is_file_new = existing_file.is_none_or(|earlier| earlier.text() != join_file.text());
    if is_file_new {
        atomic_write(&file, join_file.text().as_bytes())?;
    }
    let (slot, is_new) = idempotent::ensure(&repository, &recipient, &new_slot, &opening::prompts())?;
    if is_new {
        rotation::on_keys_changed(context, &repository);
    }
    health::update_view_or_warn(context, &repository, &choice.title());
    let (schema, slot) = ("lifeboat.host-add/1", slot.to_string());
    let changed = is_new || is_file_new;
    context.output.report(
        &object! { schema, host, slot: &slot, file: &file, changed, authorized_keys: &authorized_keys },
        || {
            let (file, name) = (escape::path(&file), file.file_name().unwrap_or_default().to_string_lossy());
            let ssh_instructions = authorized_keys::instructions(&authorized_keys);
            let verb = if is_new { "added" } else { "already has" };
            let (secret, key) =
                if identity.is_some() { (", which contains its key,", "") } else { ("", " --identity KEY") };
            format!(
                "{host}: {verb} the key {slot}\n{ssh_instructions}Copy {file}{secret} to the host, and run there:\n    \
             lifeboat setup --join {}{key} PATH…\n",
                escape::shell(&name)
            )
        },
    )?;
    if !fleet::policies(context)?
        .iter()
        .any(|policy| policy.has_retention && policy.repository == choice.title())
    {
        context.output.note(
            "A host cannot forget its snapshots. Unless another machine does that for it, add this to lifeboat.toml here, and run \
             `lifeboat schedule install`:\n    [fleet.all]\n    \
             retention = { keep_daily = 14, keep_weekly = 8, keep_monthly = 12 }",
        );
    }
    if let Some(problem) = schedule::uninstalled_problem(context) {
        context.output.note(&format!("To monitor the hosts from this machine, run: {}", problem.command));
    }
    Ok(replicas::finish(context, repository.client()))
}

/// Reads the join file of an earlier run. Fails if `file` holds anything else, so that it is not overwritten.
fn read_existing(file: &Path, host: &str) -> Result<Option<JoinFile>, Failure> {
    if file.symlink_metadata().is_err() {
        return Ok(None);
    }
    let join_file = JoinFile::read(file).ok().filter(|found| found.host == host);
    join_file.map(Some).ok_or_else(|| file_exists_error(file, &format!("is not the join file of {host}")))
}

fn file_exists_error(file: &Path, why: &str) -> Failure {
    Failure::usage(format!("{} exists, and {why}", escape::path(file)))
        .hint("specify another file with --output")
}

fn parse_single_recipient(text: &str) -> Result<SlotRecipient, Failure> {
    let [recipient] = <[SlotRecipient; 1]>::try_from(read_recipients(&[text.to_owned()])?)
        .map_err(|_| Failure::usage(format!("{text} contains several keys, but a host can have only one")))?;
    Ok(recipient)
}

/// `url` without the parts that are valid only on this machine: a relative path, a profile, or paths of SSH files.
fn portable_url(url: &str) -> String {
    if let Some(directory) = directory_of(url) {
        return absolute(directory).to_string_lossy().into_owned();
    }
    let Some((base_url, options)) = url.split_once('?') else { return url.to_owned() };
    let is_local = |option: &str| {
        ["profile=", "identity=", "known-hosts=", "ssh-config="].iter().any(|name| option.starts_with(name))
    };
    let options: Vec<&str> = options.split('&').filter(|option| !is_local(option)).collect();
    if options.is_empty() { base_url.to_owned() } else { format!("{base_url}?{}", options.join("&")) }
}
