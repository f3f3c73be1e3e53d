//! `lifeboat host add`: a writer's key for a host, and the file with which it joins.
//!
//! The key that is made for a host stays in the state directory, so that a second run writes the same file.
//! It gives a thief of this machine nothing: the restorer's key that is needed here can make any other.

use std::path::{Path, PathBuf};

use crate::app::context::Context;
use crate::app::exit::{CommandResult, Failure};
use crate::app::joining::Invitation;
use crate::app::new_keys::{read_recipients, slot_label};
use crate::app::{opening, replicas};
use crate::base::role::Role;
use crate::base::secret::SecretText;
use crate::cli::commands::host::{AddArgs, login};
use crate::crypto::recipients::SlotRecipient;
use crate::crypto::x25519::Identity;
use crate::oversight::health;
use crate::repo::hosts;
use crate::repo::keys::slots::NewSlot;
use crate::repo::keys::slots::repeat::{self, Held};
use crate::repo::open::Repository;
use crate::store::{check_url, directory_of};
use crate::sys::file::{absolute, atomic_write, create_private_dir, fitting_name, read_text};
use crate::text::escape;
use crate::timers;

const KEY_MAX_BYTES: u64 = 4096;

pub fn run(args: &AddArgs, context: &Context) -> CommandResult {
    let (host, choice) = (args.host.as_str(), context.repository(None)?);
    let file = args.output.clone().unwrap_or_else(|| PathBuf::from(format!("{host}.join")));
    let earlier = earlier(&file, host)?;
    let given = args.recipient.as_ref().map(|text| one_recipient(text)).transpose()?;
    args.url.as_deref().map(check_url).transpose()?;
    let address = |url: &str| args.url.clone().filter(|_| url == choice.url).unwrap_or_else(|| for_host(url));
    let authorized_keys = login::lines(args, choice.urls().map(address))?;
    let repository = opening::changing(context, None, Role::Restorer, "adding a host")?;
    let fingerprint = repository.config().fingerprint().to_hex();
    if earlier.as_ref().is_some_and(|earlier| earlier.fingerprint != fingerprint) {
        return Err(in_the_way(&file, "is for another repository"));
    }
    let (label, created) = (slot_label(None, host)?, context.clock.now());
    let new = NewSlot { role: Role::Writer, label: &label, host, group: args.group.as_deref(), created };
    repository.keyring().contents_for(&new)?;
    let (recipient, identity) = match given {
        Some(recipient) => (recipient, None),
        None => {
            let identity = identity(args, earlier.as_ref(), &repository, &new)?;
            (SlotRecipient::X25519(identity.to_recipient()), Some(identity))
        }
    };
    let invitation = Invitation::new(host, (&choice, fingerprint), identity.as_ref(), address);
    // The file comes first: a host must not be expected whose file could not be written.
    let is_file_new = earlier.is_none_or(|earlier| earlier.text() != invitation.text());
    if is_file_new {
        atomic_write(&file, invitation.text().as_bytes())?;
    }
    let (slot, is_new) = repeat::ensure(&repository, &recipient, &new, &opening::prompts())?;
    health::learn_or_warn(context, &repository, &choice.title());
    let (schema, slot) = ("lifeboat.host-add/1", slot.to_string());
    let changed = is_new || is_file_new;
    context.output.report(
        &object! { schema, host, slot: &slot, file: &file, changed, authorized_keys: &authorized_keys },
        || {
            let (file, name) = (escape::path(&file), file.file_name().unwrap_or_default().to_string_lossy());
            let logins = login::text(&authorized_keys);
            let done = if is_new { "added" } else { "already has" };
            let (secret, key) =
                if identity.is_some() { (", which holds its key,", "") } else { ("", " --identity KEY") };
            format!(
                "{host}: {done} the key {slot}\n{logins}Copy {file}{secret} to the host, and run there:\n    \
             lifeboat setup --join {}{key} PATH…\n",
                escape::shell(&name)
            )
        },
    )?;
    if let Some(problem) = timers::uninstalled(context) {
        context.output.note(&format!("For this machine to watch its hosts, run: {}", problem.command));
    }
    Ok(replicas::ended(context, repository.client()))
}

/// What an earlier run has written to `file`. Anything else there is not overwritten.
fn earlier(file: &Path, host: &str) -> Result<Option<Invitation>, Failure> {
    if file.symlink_metadata().is_err() {
        return Ok(None);
    }
    let found = Invitation::read(file).ok().filter(|found| found.host == host);
    found.map(Some).ok_or_else(|| in_the_way(file, &format!("is not the file of {host}")))
}

fn in_the_way(file: &Path, why: &str) -> Failure {
    Failure::usage(format!("{} exists, and {why}", escape::path(file)))
        .hint("name another file with --output")
}

fn one_recipient(text: &str) -> Result<SlotRecipient, Failure> {
    let [recipient] = <[SlotRecipient; 1]>::try_from(read_recipients(&[text.to_owned()])?)
        .map_err(|_| Failure::usage(format!("{text} has several keys, and a host takes one")))?;
    Ok(recipient)
}

/// The key that was made for the host before, unless it has been removed since; or else a new one.
fn identity(
    args: &AddArgs,
    earlier: Option<&Invitation>,
    repository: &Repository,
    new: &NewSlot<'_>,
) -> Result<Identity, Failure> {
    let directory = repository.state_dir().join("hosts");
    let file = directory.join(fitting_name(new.host, "key"));
    let kept =
        read_text(&file, KEY_MAX_BYTES).ok().and_then(|text| Identity::parse(&SecretText::new(text)).ok());
    for identity in earlier.and_then(Invitation::identity).into_iter().chain(kept) {
        if let Held::Yes(_) = repeat::find(repository, &SlotRecipient::X25519(identity.to_recipient()), new)?
        {
            return Ok(identity);
        }
    }
    let members = hosts::overview(repository, new.created)?.members;
    if !args.another_key && members.iter().any(|one| one.host == new.host && one.key_since.is_some()) {
        let text = format!("{} already has a key, which was made elsewhere or for another group", new.host);
        return Err(Failure::usage(text)
            .hint("--another-key adds a second one; `lifeboat key remove` takes the first away"));
    }
    let identity = Identity::generate();
    create_private_dir(&directory)?;
    atomic_write(&file, identity.to_secret_text().expose().as_bytes())?;
    Ok(identity)
}

/// `url` without what means something only on this machine: a relative path, a profile, or ssh's files.
fn for_host(url: &str) -> String {
    if let Some(directory) = directory_of(url) {
        return absolute(directory).to_string_lossy().into_owned();
    }
    let Some((place, options)) = url.split_once('?') else { return url.to_owned() };
    let is_local = |option: &str| {
        ["profile=", "identity=", "known-hosts=", "ssh-config="].iter().any(|name| option.starts_with(name))
    };
    let options: Vec<&str> = options.split('&').filter(|option| !is_local(option)).collect();
    if options.is_empty() { place.to_owned() } else { format!("{place}?{}", options.join("&")) }
}
