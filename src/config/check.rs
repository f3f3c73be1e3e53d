//! Finds configuration errors that the schema alone cannot: mutually exclusive keys and incompatible stores.
//!
//! Only a file without errors becomes `Settings`.

use std::collections::BTreeSet;
use std::path::Path;

use engine::store::location;
use engine::store::replicas::spec::{self, PRIMARY_NAME, ReplicaRole, ReplicaSpec};
use support::schema::ValueKind;
use support::schema::check::{finish, listed_tables, named_tables, parse, spanned_strings};
use support::schema::diagnostic::{Diagnostic, locate_and_sort};
use support::schema::values::integer;
use toml::Spanned;
use toml::de::DeTable;

use crate::model::Settings;
use crate::notify;

/// Parses a configuration, or returns all its errors in line order.
pub fn check(source: &str) -> Result<Settings, Vec<Diagnostic>> {
    check_in(source, None)
}

/// Like [`check`], for a file in the directory `base`.
pub(crate) fn check_in(source: &str, base: Option<&Path>) -> Result<Settings, Vec<Diagnostic>> {
    let (document, mut diagnostics) = parse(source, Settings::KEYS);
    let file = document.get_ref();
    if let Some(base) = base {
        allow_existing_directories(file, base, &mut diagnostics);
    }
    check_repositories(file, &mut diagnostics);
    check_jobs(file, &mut diagnostics);
    notify::check::check(file, &mut diagnostics);
    let settings = finish(source, diagnostics)?;
    let mut diagnostics = Vec::new();
    check_buckets(file, &settings, &mut diagnostics);
    check_databases(file, &settings, &mut diagnostics);
    if diagnostics.is_empty() { Ok(settings) } else { Err(locate_and_sort(source, diagnostics)) }
}

/// A repository that exists in a directory stays in use, even if its name looks like another tool's address.
fn allow_existing_directories(file: &DeTable<'_>, base: &Path, diagnostics: &mut Vec<Diagnostic>) {
    for (_, table) in named_tables(file, "repository") {
        let replicas = listed_tables(table.get("replica")).into_iter().map(|(replica, _)| replica);
        for (url, span) in replicas.chain([table]).flat_map(|table| spanned_strings(table.get("url"))) {
            if !url.is_empty() && !url.contains("://") && base.join(url).is_dir() {
                diagnostics.retain(|diagnostic| diagnostic.span != span);
            }
        }
    }
}

fn check_repositories(file: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    for (_, table) in named_tables(file, "repository") {
        if let (Some(_), Some(command)) = (table.get("passphrase_file"), table.get("passphrase_command")) {
            let message = "`passphrase_command` and `passphrase_file` exclude each other";
            diagnostics.push(Diagnostic::at(command.span(), message).expected("only one of them"));
        }
        diagnostics.extend(check_replicas(table));
    }
}

fn check_jobs(file: &DeTable<'_>, diagnostics: &mut Vec<Diagnostic>) {
    let defaults = file.get("defaults").and_then(|value| value.get_ref().as_table());
    let has_default = named_tables(file, "repository").len() <= 1
        || defaults.is_some_and(|defaults| defaults.contains_key("repository"));
    for (key, _) in named_tables(file, "fleet")
        .into_iter()
        .filter(|(_, one)| !has_default && !one.contains_key("repository"))
    {
        let message = format!(
            "[fleet.{}] lacks the key `repository`, and there is no default repository",
            key.get_ref()
        );
        diagnostics.push(Diagnostic::at(key.span(), message));
    }
    for (key, table) in named_tables(file, "job") {
        let project = table.get("compose").or(table.get("container"));
        let sources = table.get("sources").or(table.get("files_from")).or(project);
        if let Some(container) = table.get("container").filter(|_| table.contains_key("compose")) {
            let message = "`compose` and `container` exclude each other";
            diagnostics.push(Diagnostic::at(container.span(), message).expected("one job for each"));
        }
        match (sources, table.get("stream")) {
            (None, None) if !table.contains_key("database") && !table.contains_key("system") => {
                let message =
                    format!("[job.{}] lacks the key `sources`, `stream` or `database`", key.get_ref());
                diagnostics.push(Diagnostic::at(key.span(), message).expected(ValueKind::Paths.expected()));
            }
            (Some(_), Some(stream)) => {
                let message = "`stream` and `sources` exclude each other";
                diagnostics.push(Diagnostic::at(stream.span(), message).expected("one job for each"));
            }
            _ => {}
        }
        if let Some(sources) =
            sources.filter(|list| list.get_ref().as_array().is_some_and(|list| list.is_empty()))
        {
            let message = "`sources` is empty: the job would back up nothing";
            diagnostics.push(Diagnostic::at(sources.span(), message).expected(ValueKind::Paths.expected()));
        }
        if let Some(snapshot) =
            table.get("snapshot").filter(|_| sources.is_none() && !table.contains_key("stream"))
        {
            diagnostics.push(Diagnostic::at(snapshot.span(), "`snapshot` requires a job with `sources`"));
        }
        if let Some(pause) = table.get("pause").filter(|pause| pause.get_ref().as_bool() == Some(true)) {
            if project.is_none() {
                diagnostics.push(Diagnostic::at(
                    pause.span(),
                    "`pause` requires a job with `compose` or `container`",
                ));
            } else if table.contains_key("freeze") {
                diagnostics.push(Diagnostic::at(pause.span(), "`pause` and `freeze` exclude each other"));
            }
        }
        if !table.contains_key("repository") && !has_default {
            let message = format!(
                "[job.{}] lacks the key `repository`, and there is no default repository",
                key.get_ref()
            );
            diagnostics.push(Diagnostic::at(key.span(), message));
        }
    }
}

/// Checks that each repository's URL is consistent with its `s3` table.
fn check_buckets(file: &DeTable<'_>, settings: &Settings, diagnostics: &mut Vec<Diagnostic>) {
    for (key, table) in named_tables(file, "repository") {
        let Some(repository) = settings.repository.get(key.get_ref().as_ref()) else { continue };
        let options = table.get("s3");
        let url_with_options = repository.s3.append_to_url(&repository.url);
        let error = match location::bucket(&url_with_options) {
            Some(parsed) => parsed.err(),
            None => options.map(|_| "these options apply only to s3:// repositories".to_owned()),
        };
        if let Some(why) = error {
            let span = options.map_or(key.span(), Spanned::span);
            diagnostics.push(Diagnostic::at(span, format!("[repository.{}.s3]: {why}", key.get_ref())));
        }
    }
}

fn check_databases(file: &DeTable<'_>, settings: &Settings, diagnostics: &mut Vec<Diagnostic>) {
    for (key, table) in named_tables(file, "job") {
        let Some(job) = settings.job.get(key.get_ref().as_ref()) else { continue };
        let mut names = BTreeSet::new();
        for ((item, span), database) in listed_tables(table.get("database")).into_iter().zip(&job.database) {
            let span_of = |key: &str| item.get(key).map_or(span.clone(), Spanned::span);
            if let Some((key, why)) = database.validation_error() {
                diagnostics.push(Diagnostic::at(span_of(key), why));
            } else if !names.insert(&database.name) {
                let why = format!("the job has two databases called `{}`", database.name);
                diagnostics.push(Diagnostic::at(span_of("name"), why).expected("a unique name"));
            }
        }
    }
}

/// The first reason why the replicas of a repository cannot work together.
fn check_replicas(table: &DeTable<'_>) -> Option<Diagnostic> {
    let string_value =
        |table: &DeTable<'_>, name: &str| table.get(name)?.get_ref().as_str().map(str::to_owned);
    let parse_role =
        |word: Option<String>| word.and_then(|word| ReplicaRole::parse(&word)).unwrap_or_default();
    let first_name = string_value(table, "replica_name").unwrap_or_else(|| PRIMARY_NAME.into());
    let mut specs = vec![ReplicaSpec {
        role: parse_role(string_value(table, "replica_role")),
        ..ReplicaSpec::new(first_name, string_value(table, "url").unwrap_or_default())
    }];
    for (replica, span) in listed_tables(table.get("replica")) {
        let spec = ReplicaSpec::new(string_value(replica, "name")?, string_value(replica, "url")?);
        specs.push(ReplicaSpec { role: parse_role(string_value(replica, "role")), ..spec });
        if let Some(why) = spec::spec_error(&specs) {
            return Some(Diagnostic::at(replica.get("name").map_or(span, Spanned::span), why));
        }
    }
    let list = table.get("replica")?;
    let quorum = table.get("write_quorum");
    let quorum_count = quorum.and_then(|quorum| usize::try_from(integer(quorum.get_ref())?).ok());
    let why = spec::validation_error(&specs, quorum_count)?;
    Some(Diagnostic::at(quorum.unwrap_or(list).span(), why))
}
