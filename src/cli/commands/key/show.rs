//! The commands that show keys: `lifeboat key list`, `export` and `trust`.

use std::path::Path;

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening::{self, Credentials, open_with, prompts, store};
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::config::{Config, ConfigError};
use engine::repo::keys::keyring::Keyring;
use engine::repo::keys::slots::certificates::certificate_of;
use engine::repo::keys::slots::export::export_text;
use engine::repo::keys::slots::{SlotInfo, list_slots, slot_kind};
use engine::repo::open::pin::LocationPin;
use engine::repo::open::stores::ExpectedContents;
use engine::repo::open::{check_fingerprint, history_dir};
use engine::repo::validity::epoch_store;
use engine::store::client::Client;
use engine::sys::file::create_private;
use engine::sys::terminal;
use engine::text::table::{TextTable, Truncation};
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::key::{ExportArgs, KeyTrustArgs};

#[derive(Serialize)]
struct SlotRow {
    name: String,
    role: Option<Role>,
    label: Option<String>,
    /// The host that this key may sign as, or `*` for any.
    host: Option<String>,
    group: Option<String>,
    opens_with: Option<String>,
    written: Option<Timestamp>,
    size_bytes: u64,
    is_open: bool,
}

/// `lifeboat key list`: lists the key slots. It only reads the store, and neither needs nor asks for a key.
pub(crate) fn list(context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let client = store(context, &choice, ExpectedContents::Repository)?;
    let config = Config::load(&client)?;
    let slot_infos = list_slots(&client)?;
    let keyring = match open_if_possible(context, &choice, &client, &config) {
        Ok(keyring) => keyring,
        Err(failure) => {
            let text = escape::lines(failure.message());
            context.output.note(&format!("lifeboat: warning: no slot is marked as open: {text}"));
            None
        }
    };
    let open = keyring.as_ref();
    let describe = |slot| describe(&client, &config, slot, open);
    let slots: Vec<SlotRow> = slot_infos.into_iter().map(describe).collect();
    if context.output.json {
        let open = open.map(|keyring| {
            object! {
                slot: keyring.origin(),
                role: keyring.role(),
                label: keyring.label(),
                host: keyring.host(),
            }
        });
        return context.output.document(&object! {
            schema: "lifeboat.key-list/1",
            location: client.location(),
            repository: config.public.id.to_string(),
            fingerprint: config.fingerprint().to_hex(),
            open,
            slots,
        });
    }
    show(context, &slots)?;
    if !context.output.quiet {
        let mut text = format!("fingerprint  {}\n", config.fingerprint());
        if let Some(keyring) = open {
            let host = match keyring.host() {
                "*" => String::new(),
                host => format!(" for host {}", escape::text(host)),
            };
            let (role, slot) = (keyring.role(), escape::text(keyring.origin()));
            text.push_str(&format!("* is open    {slot}, role {role}{host}\n"));
        }
        context.output.text(&text)?;
    }
    Ok(CommandOutcome::Done)
}

fn show(context: &Context, slots: &[SlotRow]) -> CommandResult {
    let has_groups = slots.iter().any(|slot| slot.group.is_some());
    let mut table = TextTable::from_header("  SLOT  ROLE  LABEL…");
    if has_groups {
        table = table.text_column("GROUP", Truncation::End);
    }
    let mut table =
        table.text_column("OPENS WITH", Truncation::End).text_column("WRITTEN", Truncation::Never);
    for slot in slots {
        let written = slot.written.map(format::timestamp).unwrap_or_default();
        let mut row = vec![
            if slot.is_open { "*" } else { "" },
            &slot.name,
            slot.role.map_or("unknown", Role::as_str),
            slot.label.as_deref().unwrap_or_default(),
        ];
        row.extend(has_groups.then(|| slot.group.as_deref().unwrap_or_default()));
        row.extend([slot.opens_with.as_deref().unwrap_or("unknown"), &written]);
        table.add_row(row);
    }
    if slots.is_empty() {
        context.output.note("no key slots: only an exported key opens this repository");
        Ok(CommandOutcome::Done)
    } else {
        context.output.table(&table)
    }
}

fn describe(client: &Client, config: &Config, slot: SlotInfo, open: Option<&Keyring>) -> SlotRow {
    let certificate = certificate_of(client, &config.public, &slot.name).ok();
    SlotRow {
        // List the slot even if it cannot be read.
        opens_with: slot_kind(client, &slot.name).ok().flatten(),
        role: slot.parts.as_ref().map(|parts| parts.role),
        label: slot.parts.map(|parts| parts.label),
        host: certificate.as_ref().map(|certificate| certificate.host.clone()),
        group: certificate.and_then(|certificate| certificate.group),
        written: slot.modified,
        size_bytes: slot.size,
        is_open: open.is_some_and(|keyring| keyring.origin() == slot.name),
        name: slot.name,
    }
}

/// The keyring for the configured key; `None` if there is none. Never asks for a passphrase.
fn open_if_possible(
    context: &Context,
    choice: &RepositoryChoice,
    client: &Client,
    config: &Config,
) -> Result<Option<Keyring>, Failure> {
    if choice.identity_files.is_empty() && choice.passphrase.is_none() {
        return Ok(None);
    }
    let (paths, pinned) = (context.local_paths()?, choice.fingerprint.as_deref());
    check_fingerprint(client, config, pinned, &paths)?;
    let credentials = Credentials::load(choice)?;
    let opened = open_with(client.clone(), config.clone(), &credentials, Role::Writer, pinned, paths)?;
    Ok(Some(opened.keyring().clone()))
}

/// `lifeboat key export`: writes the repository's own private keys as text, to be kept offline.
///
/// This is the only command that reveals secrets. It writes them to a new file that only the owner can read,
/// or to a pipe. On a terminal it asks first, because others may see the screen or the scrollback.
pub(crate) fn export(args: &ExportArgs, context: &Context) -> CommandResult {
    let to_stdout = args.output == Path::new("-");
    if to_stdout && context.output.json {
        return Err(Failure::usage("--json and --output - cannot both use standard output"));
    }
    let repository = opening::repository(context, None, Role::Restorer)?;
    let text = export_text(repository.keyring(), repository.config())?;
    if to_stdout {
        if terminal::stdout_is_terminal() {
            let question = "The keys that open everything in the repository are about to be shown here.";
            if prompts().confirm(question, "show them", Some("stop")) != Some(true) {
                return Err(Failure::new(ErrorKind::Failed, "nothing was shown")
                    .hint("write them to a file with --output FILE"));
            }
        }
        return context.output.text(text.expose());
    }
    create_private(&args.output, text.expose().as_bytes()).map_err(|error| {
        let failure = Failure::from(&error);
        if error.io_kind() == std::io::ErrorKind::AlreadyExists {
            failure.hint("an export never overwrites a file: choose another name")
        } else {
            failure
        }
    })?;
    let document = object! {
        schema: "lifeboat.key-export/1",
        output: args.output.to_string_lossy().into_owned(),
        repository: repository.id().to_string(),
        fingerprint: repository.config().fingerprint().to_hex(),
    };
    context.output.report(&document, || {
        let path = escape::path(&args.output);
        format!(
            "wrote the repository's private keys to {path}\nAnyone with this file can read everything: \
             print it, or keep it where only you have access.\nTo open the repository with it: lifeboat \
             --identity {path} …\nTo open an object with standard tools: age -d -i {path} OBJECT\n"
        )
    })
}

/// `lifeboat key trust`: pins the repository's fingerprint if it matches the argument.
pub(crate) fn trust(args: &KeyTrustArgs, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let client = store(context, &choice, ExpectedContents::Repository)?;
    let paths = context.local_paths()?;
    let config = Config::load(&client)?;
    let (actual, location) = (config.fingerprint(), client.location());
    actual.check_pinned(&args.fingerprint, "the command line").map_err(|error| match error {
        ConfigError::PinSyntax { .. } => {
            Failure::usage("invalid fingerprint: expected 32 or 64 hexadecimal digits")
        }
        _ => Failure::new(
            ErrorKind::Key,
            format!("the repository at {location} has fingerprint {actual}, not the one typed"),
        )
        .hint("nothing was changed; compare both with what `lifeboat init` showed"),
    })?;
    let pin = LocationPin::of(&paths.state, &location);
    let previous = pin.pinned()?;
    pin.pin(&actual)?;
    // Accepting the repository includes accepting its present state.
    epoch_store::forget_seen(&history_dir(&paths.state, &config, &location))?;
    let (schema, fingerprint) = ("lifeboat.key-trust/1", actual.to_hex());
    context.output.report(&object! { schema, location: &location, fingerprint, previous }, || {
        format!("this machine now trusts {actual} at {}\n", escape::text(&location))
    })?;
    if choice.fingerprint.is_some_and(|pinned| actual.check_pinned(&pinned, "").is_err()) {
        context
            .output
            .note("lifeboat: warning: the configuration pins a different fingerprint: update it too");
    }
    Ok(CommandOutcome::Done)
}
