//! Restores a lost machine's configuration from its repository.
//!
//! It needs a repository's address and a key, and ends with the commands to type next. Anything that cannot
//! be restored is reported and does not stop the rest: the data can be restored without any configuration.

mod host;
mod next_steps;
mod retarget;

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use config::global::opening_options;
use config::model::Settings;
use context::Context;
use context::exit::Failure;
use context::published::{CONFIG_NAME, RUNBOOKS_DIR};
use context::recovered::mark_recovered;
use context::secrets::OtherKeys;
use context::selection::{self, FilterArgs};
use context::{missing_jobs, opening};
use engine::base::role::Role;
use engine::base::text_decode;
use engine::base::time::Timestamp;
use engine::maintain::replicas::catch_up::acknowledged_snapshots;
use engine::repo::config::Config;
use engine::repo::open::Repository;
use engine::store::location;
use engine::sys::file::{absolute, atomic_write, create_private_dir};
use engine::text::escape;
use recovery::runbook::library;
use serde::Serialize;

use crate::kit_secrets::KitSecrets;

/// The options of `lifeboat bootstrap`, whose help explains them.
#[derive(Clone, Debug)]
pub struct BootstrapRequest {
    pub url: Option<String>,
    pub host: Option<String>,
    pub fingerprint: Option<String>,
    pub force: bool,
}

/// What a kit adds to a bootstrap.
pub struct OpenedKit<'a> {
    /// The restored configuration is pointed at it.
    pub passphrase_file: &'a Path,
    pub host: &'a str,
    pub made: Timestamp,
    /// Its copies of the host's files, by their paths below the configuration's directory.
    pub files: BTreeMap<PathBuf, String>,
}

#[derive(Serialize)]
pub struct BootstrapReport {
    schema: &'static str,
    pub location: String,
    fingerprint: String,
    /// As `init` shows it, so that the two can be compared.
    #[serde(skip)]
    pub shown_fingerprint: String,
    pub host: Option<String>,
    pub written: Vec<PathBuf>,
    /// Secrets and files that must be supplied again on this machine.
    pub missing: Vec<String>,
    pub problems: Vec<String>,
    /// The commands to type.
    pub next: Vec<String>,
    #[serde(skip)]
    pub take_over: Option<String>,
    /// The other hosts that have backups.
    pub others: Vec<String>,
}

/// Runs the bootstrap.
pub fn restore_configuration(
    request: &BootstrapRequest,
    kit: Option<&OpenedKit<'_>>,
    context: &Context,
) -> Result<BootstrapReport, Failure> {
    // If the specified configuration file does not exist, it is the destination; use default settings until then.
    let config_path = config::locate(context.global.config.as_deref(), &context.environment);
    if config_path.is_some_and(|path| !path.exists()) {
        context.use_fallback_settings(Settings::default());
    }
    let (url, repository) = open(request, context)?;
    let path = config_destination(context)?;
    let mut problems = Vec::new();
    let host = host::choose_lost_host(request.host.as_deref(), &repository, context)?;
    if host.is_none() {
        problems.push("no configuration was published (`lifeboat config publish`)".to_owned());
    }
    // With `--as-of`, the user asks for an earlier state.
    let copies = kit.filter(|kit| host.as_deref() == Some(kit.host) && context.global.as_of.is_none());
    let mut files = fetch(host.as_deref(), &path, (&repository, copies), &mut problems)?;
    install(&mut files, (&url, kit.map(|kit| kit.passphrase_file)), &path, request.force, context)?;
    let mut settings = Settings::default();
    if files.iter().any(|(file, _)| *file == path) {
        mark_recovered(context, host.as_deref())?;
        match config::load(&path, &context.environment) {
            Ok(loaded) => settings = loaded,
            Err(error) => problems.push(error.to_string()),
        }
    }
    let from_kit = KitSecrets::of(context);
    let mut missing = next_steps::missing_secrets(&settings, &from_kit);
    missing.extend(next_steps::missing_runbook_secrets(&files, &from_kit));
    let snapshot_list = selection::select(context, &repository, &[], &FilterArgs::default())?;
    let name = name_if_behind((&url, &repository), &settings, context);
    let options = opening_options(name.or(request.url.as_deref()), &context.global);
    if let Some(host) = &host {
        let jobs_without_backup =
            missing_jobs::find_missing(context, &repository, &snapshot_list, Some(host))?;
        let findings = jobs_without_backup.into_iter().flat_map(|(_, job)| job.findings);
        problems.extend(findings.map(|finding| format!("{}: {}", finding.what, finding.why)));
    }
    let (next_commands, other_hosts) =
        next_steps::commands(&snapshot_list, host.as_deref(), &settings, &options);
    Ok(BootstrapReport {
        schema: "lifeboat.bootstrap/1",
        location: repository.client().location(),
        fingerprint: repository.config().fingerprint().to_hex(),
        shown_fingerprint: repository.config().fingerprint().to_string(),
        take_over: host
            .as_deref()
            .and_then(|host| next_steps::take_over_command(&snapshot_list, host, &options)),
        host,
        written: files.into_iter().map(|(path, _)| path).collect::<Vec<_>>(),
        missing,
        problems,
        next: next_commands,
        others: other_hosts,
    })
}

/// The configured name of the repository that was opened at `url`, if another of its replicas has snapshots that this
/// one lacks, or may turn up with some. The name opens all replicas, and the address only one.
fn name_if_behind<'a>(
    (url, opened): (&str, &Repository),
    settings: &'a Settings,
    context: &Context,
) -> Option<&'a str> {
    let (name, configured) = settings.repository.get_key_value(&retarget::name_of(url, settings)?)?;
    if configured.replica.is_empty() || context.global.as_of.is_some() {
        return None;
    }
    let own = acknowledged_snapshots(opened.client()).ok()?;
    let list = |other: &String| {
        let choice = opening::fail_fast(&context.other_repository(other, &OtherKeys::default()).ok()?);
        let store = opening::single_store(context, &choice, &choice.url).ok()?;
        Config::load(&store).ok().and_then(|_| acknowledged_snapshots(&store).ok())
    };
    let list_or_warn = |other: &String| {
        list(other).or_else(|| {
            let address = location::without_options(other);
            context.output.warning(&escape::text(&format!(
                "the replica at {address} cannot be read, and may have newer snapshots"
            )));
            None
        })
    };
    let urls = configured.replica.iter().map(|replica| &replica.url).chain([&configured.url]);
    let others = Vec::from_iter(urls.filter(|other| !location::is_same(other, url)).map(list_or_warn));
    let is_first = location::is_same(&configured.url, url);
    others
        .iter()
        .any(|theirs| theirs.as_ref().map_or(is_first, |theirs| !theirs.is_subset(&own)))
        .then_some(name)
}

/// Opens the repository and returns it with its URL.
fn open(request: &BootstrapRequest, context: &Context) -> Result<(String, Repository), Failure> {
    let mut choice = match &request.url {
        Some(url) => context.other_repository(url, &OtherKeys::default())?,
        None => context.repository(None)?,
    };
    choice.as_of = context.global.as_of;
    choice.fingerprint = request.fingerprint.clone().or(choice.fingerprint);
    let repository = opening::open_choice(context, &choice, Role::Restorer)?;
    repository.keyring().require_role(Role::Restorer, "recovering a machine")?;
    Ok((choice.url, repository))
}

/// Where to write the configuration: the file in use, or else the first default location.
pub(crate) fn config_destination(context: &Context) -> Result<PathBuf, Failure> {
    let current_path = config::locate(context.global.config.as_deref(), &context.environment);
    let path = current_path.or_else(|| config::search_paths(&context.environment).into_iter().next());
    let path = path.ok_or_else(|| {
        Failure::usage("there is no directory for a configuration; specify a file with --config")
    })?;
    // Make the path absolute: a bare file name has no parent directory to create.
    Ok(absolute(path))
}

/// Fetches all runbooks and the files published by `host`, each with its destination path. The store may have been away
/// when they last changed, so the kit's copy is taken if that is newer.
fn fetch(
    host: Option<&str>,
    path: &Path,
    (repository, kit): (&Repository, Option<&OpenedKit<'_>>),
    problems: &mut Vec<String>,
) -> Result<Vec<(PathBuf, String)>, Failure> {
    let client = repository.client();
    let dir = path.parent().unwrap_or(Path::new("/"));
    let host_files =
        library::published_files(client)?.into_iter().filter(|(_, of)| Some(of.as_str()) == host);
    let mut to_fetch: Vec<(String, PathBuf)> = host_files
        .map(|(file, host)| {
            let file_path = if file == CONFIG_NAME { path.to_owned() } else { dir.join(&file) };
            (format!("{file}@{host}"), file_path)
        })
        .collect();
    for name in library::published_names(client)? {
        let file_path = dir.join(RUNBOOKS_DIR).join(format!("{name}.toml"));
        to_fetch.push((name, file_path));
    }
    let is_plain = |name: &&PathBuf| name.components().all(|part| matches!(part, Component::Normal(_)));
    let place =
        |name: &PathBuf| if name == Path::new(CONFIG_NAME) { path.to_owned() } else { dir.join(name) };
    let copies = kit.iter().flat_map(|kit| &kit.files).filter(|(name, _)| is_plain(name));
    let mut copies: BTreeMap<PathBuf, &String> = copies.map(|(name, text)| (place(name), text)).collect();
    let mut files = Vec::new();
    for (name, file_path) in to_fetch {
        match library::fetch(client, repository.keyring(), &name, None) {
            Ok(found) => {
                let newer =
                    copies.remove(&file_path).filter(|_| kit.is_some_and(|kit| kit.made > found.time));
                files.push((file_path, newer.cloned().unwrap_or(found.published.text)));
            }
            Err(error) => problems.push(Failure::from(&error).context(&name).message().to_owned()),
        }
    }
    files.extend(copies.into_iter().map(|(file_path, text)| (file_path, text.clone())));
    Ok(files)
}

/// Points this machine's configuration at the repository `url` again, after a rescue has overwritten it with
/// the lost machine's.
pub(crate) fn keep_repository_url(url: &str, context: &Context) -> Result<(), Failure> {
    let path = config_destination(context)?;
    let Ok(mut text) = config::read(&path) else { return Ok(()) };
    if let Some(old) = retarget::point_at_repository(&mut text, (url, None), &path, &context.environment) {
        atomic_write(&path, text.as_bytes())?;
        let (old, new, path) = (escape::text(&old), escape::text(url), escape::path(&path));
        context
            .output
            .note(&format!("backups still go to {new}, not to {old}; see `url` in the restored {path}"));
    }
    Ok(())
}

/// Writes `files`, with the configuration at `path` pointed at the repository that was opened.
fn install(
    files: &mut [(PathBuf, String)],
    (url, kit): (&str, Option<&Path>),
    path: &Path,
    force: bool,
    context: &Context,
) -> Result<(), Failure> {
    let Some((_, text)) = files.iter_mut().find(|(file, _)| file == path) else { return write(files, force) };
    let old_url = retarget::point_at_repository(text, (url, kit), path, &context.environment);
    write(files, force)?;
    if let Some(old) = old_url {
        let (old, new, path) = (escape::text(&old), escape::text(url), escape::path(path));
        context.output.note(&format!("backups now go to {new} instead of {old}; see `url` in {path}"));
    }
    Ok(())
}

/// Writes all files, or none if an existing one differs.
fn write(files: &[(PathBuf, String)], force: bool) -> Result<(), Failure> {
    let differs = |(path, text): &&(PathBuf, String)| {
        path.symlink_metadata().is_ok()
            && !std::fs::read(path).is_ok_and(|there| text_decode::is_same_text(&there, text.as_bytes()))
    };
    if let Some((path, _)) = files.iter().find(differs).filter(|_| !force) {
        return Err(Failure::usage(format!(
            "{} exists and differs; nothing was written",
            escape::path(path)
        ))
        .hint("--force overwrites it; --config FILE writes to another path"));
    }
    for (path, text) in files {
        path.parent().map_or(Ok(()), create_private_dir)?;
        atomic_write(path, text.as_bytes())?;
    }
    Ok(())
}
