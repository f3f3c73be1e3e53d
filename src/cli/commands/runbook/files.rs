//! `runbook publish` and `fetch`: runbooks in the repository, so that they survive the loss of the site.

use std::path::Path;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::published::PublishedRow;
use context::{opening, selection};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::text_decode;
use engine::repo::objects::evidence::EvidenceError;
use engine::repo::open::Repository;
use engine::sys::file::{atomic_write, create_private_dir};
use engine::text::{escape, format};
use recovery::runbook::{library, lint};

use crate::cli::commands::runbook::library::{RunbookDirArgs, RunbookNamesArgs, runbook_dir};

#[derive(Clone, Debug, clap::Args)]
pub struct FetchArgs {
    /// Names of runbooks (default: all)
    #[arg(value_name = "RUNBOOK")]
    pub names: Vec<String>,
    /// An older version of one runbook
    #[arg(long, value_name = "N")]
    pub version: Option<u64>,
    /// Replace an existing file
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub place: RunbookDirArgs,
}

pub(crate) fn publish(args: &RunbookNamesArgs, context: &Context) -> CommandResult {
    let dir = runbook_dir(&args.place, context)?;
    let texts = library::load_all(&dir);
    let names: Vec<String> =
        if args.names.is_empty() { texts.keys().cloned().collect() } else { args.names.clone() };
    if names.is_empty() {
        return Err(Failure::usage(format!("there are no runbooks in {}", escape::path(&dir))));
    }
    let lint_context = lint::LintContext { runbooks: texts.clone(), ..lint::LintContext::default() };
    for name in &names {
        let path = dir.join(format!("{name}.toml"));
        if !texts.contains_key(name) {
            // Reports why the file cannot be used, or that it is missing.
            library::load(&path)?;
        }
        if let Some(text) = texts.get(name)
            && lint::has_errors(&lint::lint(name, text, &lint_context).1)
        {
            return Err(Failure::usage(format!("cannot publish the runbook {name}: it has errors"))
                .hint(format!("`lifeboat runbook lint {name}` lists them")));
        }
    }
    let repository = opening::repository(context, None, Role::Restorer)?;
    let keyring = repository.keyring();
    let host = keyring.host_or(&selection::event_host(context));
    let mut rows = Vec::new();
    for name in names {
        let Some(text) = texts.get(&name) else { continue };
        let (version, is_new) = library::publish(&repository, &host, &name, text, context.clock.now())?;
        rows.push(PublishedRow { name, version, is_new });
    }
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-publish/1", runbooks: rows });
    }
    rows.iter().for_each(|row| context.output.note(&row.describe()));
    Ok(CommandOutcome::Done)
}

pub(crate) fn fetch(args: &FetchArgs, context: &Context) -> CommandResult {
    if args.version.is_some() && args.names.len() != 1 {
        return Err(Failure::usage("--version needs the name of one runbook"));
    }
    let repository = opening::repository(context, None, Role::Maintainer)?;
    let published = library::published_names(repository.client())?;
    let names = if args.names.is_empty() { &published } else { &args.names };
    if names.is_empty() {
        return Err(Failure::usage("the repository has no runbooks")
            .hint("`lifeboat runbook init` writes examples, and `lifeboat runbook publish` stores them in the repository"));
    }
    let dir = runbook_dir(&args.place, context)?;
    let mut rows = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match fetch_one(name, args, &repository, &dir) {
            Ok((row, message)) => {
                if !context.output.json {
                    context.output.note(&message);
                }
                rows.push(row);
            }
            Err(failure) if names.len() == 1 => return Err(failure),
            Err(failure) => {
                // Keep going: in a disaster, the other runbooks are still needed.
                context.output.failure(&failure);
                failures.push(failure);
            }
        }
    }
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.runbook-fetch/1", runbooks: rows })?;
    } else if let Some(row) = rows.first() {
        let name = if rows.len() == 1 { &row.name } else { "NAME" };
        let next = format!("next: `lifeboat runbook show {name}`, then `lifeboat runbook run {name}`");
        context.output.note(&next);
    }
    Ok(failures.first().map_or(CommandOutcome::Done, |failure| CommandOutcome::Reported(failure.kind())))
}

/// Fetches one runbook into `dir`; returns its row and a human-readable message.
fn fetch_one(
    name: &str,
    args: &FetchArgs,
    repository: &Repository,
    dir: &Path,
) -> Result<(PublishedRow, String), Failure> {
    if !library::is_runbook_name(name) {
        return Err(Failure::usage(format!("{name:?} is not a valid runbook name")));
    }
    let (client, keyring) = (repository.client(), repository.keyring());
    let fetched = library::fetch(client, keyring, name, args.version).map_err(|error| match error {
        EvidenceError::NotFound { .. } => {
            let published_names = library::published_names(client).unwrap_or_default().join(", ");
            Failure::usage(format!("the repository has no runbook {name} of that version")).hint(format!(
                "it has {}",
                if published_names.is_empty() { "none" } else { &published_names }
            ))
        }
        error => Failure::from(&error),
    })?;
    if !dir.exists() {
        create_private_dir(dir)?;
    }
    let path = dir.join(format!("{name}.toml"));
    let existing = std::fs::read(&path).ok();
    let is_new = !existing
        .as_ref()
        .is_some_and(|own| text_decode::is_same_text(own, fetched.published.text.as_bytes()));
    if existing.is_some() && is_new && !args.force {
        return Err(Failure::new(ErrorKind::Usage, format!("{} exists and differs", escape::path(&path)))
            .hint("--force replaces it"));
    }
    if is_new {
        atomic_write(&path, fetched.published.text.as_bytes())?;
    }
    let message = format!(
        "{}: version {}, published {} with the key slot {}",
        escape::path(&path),
        fetched.published.version,
        format::timestamp(fetched.time),
        escape::text(&fetched.signer)
    );
    Ok((PublishedRow { name: name.to_owned(), version: fetched.published.version, is_new }, message))
}
