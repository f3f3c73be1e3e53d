//! `lifeboat bootstrap`: restores a lost machine's configuration onto an empty machine.
//!
//! It needs a repository's address and a key, and ends with the commands to type next. Anything that cannot
//! be restored is reported and does not stop the rest: the data can be restored without any configuration.

mod host;
mod key;
mod next;

use std::path::{Path, PathBuf};

use crate::app::choosing::{self, FilterArgs};
use crate::app::context::Context;
use crate::app::exit::{CommandResult, Failure, Outcome};
use crate::app::published::{CONFIGURATION, RUNBOOKS, mark_recovered};
use crate::app::secrets::OtherKeys;
use crate::app::{missing_jobs, opening};
use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::base::saved;
use crate::repo::open::Repository;
use crate::runbook::library;
use crate::settings;
use crate::settings::global::opening_options;
use crate::settings::model::Settings;
use crate::settings::values::parse_host;
use crate::sys::file::{absolute, atomic_write, create_private_dir};
use crate::text::escape;

/// Start on an empty machine: restore configuration, runbooks and plans
///
/// Needs the repository's address and a restorer's key or passphrase. Brings back what `lifeboat config
/// publish` put there, names the secrets that must be given again, and shows the command that brings the data
/// back. Exit status 3: something could not be brought back, or a job has no backup.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat bootstrap s3://bucket/prefix":
        "Ask for the passphrase, restore the configuration, and show the next commands.",
    "lifeboat bootstrap /mnt/backup/repo --identity /media/key/lifeboat.key --host web1":
        "Let this machine replace web1.",
})]
pub struct Args {
    /// The repository: a directory, or an s3://, sftp:// or ssh:// address (default: as with --repo)
    #[arg(value_name = "URL")]
    pub url: Option<String>,

    /// The lost host, if several have published a configuration (default: this machine's name, or ask)
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Refuse a repository with a different fingerprint; `lifeboat init` showed the right one
    #[arg(long, value_name = "FINGERPRINT")]
    pub fingerprint: Option<String>,

    /// Replace existing files that differ
    #[arg(long)]
    pub force: bool,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    bring_back(args, None, context)
}

/// Runs the bootstrap. If `kit` is a kit's passphrase file, the restored configuration is pointed at it.
pub fn bring_back(args: &Args, kit: Option<&Path>, context: &Context) -> CommandResult {
    // A file that is named but missing is the one to write.
    let named = settings::locate(context.global.config.as_deref(), &context.environment);
    if named.is_some_and(|path| !path.exists()) {
        context.fall_back_on(Settings::default());
    }
    let (url, repository) = open(args, context)?;
    let path = destination(context)?;
    let mut problems = Vec::new();
    let host = host::lost(args.host.as_deref(), &repository, context)?;
    if host.is_none() {
        problems.push("no configuration was published (`lifeboat config publish`)".to_owned());
    }
    let mut files = fetch(host.as_deref(), &path, &repository, &mut problems)?;
    install(&mut files, (&url, kit), &path, args.force, context)?;
    let mut settings = Settings::default();
    if files.iter().any(|(file, _)| *file == path) {
        match settings::load(&path, &context.environment) {
            Ok(loaded) => settings = loaded,
            Err(error) => problems.push(error.to_string()),
        }
    }
    let missing = next::missing(&settings);
    let snapshot_list = choosing::select(context, &repository, &[], &FilterArgs::default())?;
    let options = opening_options(args.url.as_deref(), &context.global);
    if let Some(host) = &host {
        let lacking = missing_jobs::missing(context, &repository, &snapshot_list, Some(host))?;
        let findings = lacking.into_iter().flat_map(|(_, job)| job.findings);
        problems.extend(findings.map(|finding| format!("{}: {}", finding.what, finding.why)));
    }
    let (next, others) = next::commands(&snapshot_list, host.as_deref(), &settings, &options);
    let document = object! {
        schema: "lifeboat.bootstrap/1",
        location: repository.client().location(),
        fingerprint: repository.config().fingerprint().to_hex(),
        host,
        written: files.into_iter().map(|(path, _)| path).collect::<Vec<_>>(),
        missing,
        problems,
        next,
        others,
    };
    if context.output.json {
        context.output.document(&document)?;
    } else {
        // Format the fingerprint as `init` does, so that the two can be compared.
        let mut text = format!(
            "opened {}, fingerprint {}\n",
            escape::text(&document.location),
            repository.config().fingerprint()
        );
        if let Some(host) = &document.host {
            text.push_str(&format!("the configuration comes from {}\n", escape::text(host)));
        }
        document.written.iter().for_each(|path| text.push_str(&format!("wrote {}\n", escape::path(path))));
        text.push_str(&list("Not everything is here:", &document.problems));
        text.push_str(&list("Missing on this machine, and to be entered again:", &document.missing));
        text.push_str(&list("Type next:", &document.next));
        if !document.next.is_empty() {
            text.push_str(
                "\nIt first shows the restore plan. With `--target /` this machine becomes the lost one.\n\
                 After that, `lifeboat setup` gives it a key and a schedule for its own backups.\n",
            );
        }
        text.push_str(&list(
            "The repository also has backups of these hosts; name them after `rescue` to bring them back:",
            &document.others,
        ));
        context.output.text(&text)?;
    }
    Ok(if document.problems.is_empty() { Outcome::Done } else { Outcome::Told(ErrorKind::Partial) })
}

/// Opens the repository and returns it with its URL.
fn open(args: &Args, context: &Context) -> Result<(String, Repository), Failure> {
    let mut choice = match &args.url {
        Some(url) => context.other_repository(url, &OtherKeys::default())?,
        None => context.repository(None)?,
    };
    choice.as_of = context.global.as_of;
    choice.fingerprint = args.fingerprint.clone().or(choice.fingerprint);
    let repository = opening::chosen(context, &choice, context.local_paths()?, Role::Restorer)?;
    repository.keyring().need(Role::Restorer, "bringing a machine back")?;
    Ok((choice.url, repository))
}

/// Where to write the configuration: the file in use, or else the first default location.
pub fn destination(context: &Context) -> Result<PathBuf, Failure> {
    let used = settings::locate(context.global.config.as_deref(), &context.environment);
    let path = used.or_else(|| settings::usual_places(&context.environment).into_iter().next());
    let path = path
        .ok_or_else(|| Failure::usage("there is no directory for a configuration; name one with --config"))?;
    // Make the path absolute: a bare file name has no parent directory to create.
    Ok(absolute(path))
}

/// Fetches all runbooks and the files published by `host`, each with its destination path.
fn fetch(
    host: Option<&str>,
    path: &Path,
    repository: &Repository,
    problems: &mut Vec<String>,
) -> Result<Vec<(PathBuf, String)>, Failure> {
    let client = repository.client();
    let dir = path.parent().unwrap_or(Path::new("/"));
    let own = library::published_files(client)?.into_iter().filter(|(_, of)| Some(of.as_str()) == host);
    let mut wanted: Vec<(String, PathBuf)> = own
        .map(|(file, host)| {
            let place = if file == CONFIGURATION { path.to_owned() } else { dir.join(&file) };
            (format!("{file}@{host}"), place)
        })
        .collect();
    for name in library::published_names(client)? {
        let place = dir.join(RUNBOOKS).join(format!("{name}.toml"));
        wanted.push((name, place));
    }
    let mut files = Vec::new();
    for (name, place) in wanted {
        match library::fetch(client, repository.keyring(), &name, None) {
            Ok(found) => files.push((place, found.published.text)),
            Err(error) => problems.push(Failure::from(&error).context(&name).message().to_owned()),
        }
    }
    Ok(files)
}

/// Points this machine's configuration at the repository `url` again, after a rescue has overwritten it with
/// the lost machine's.
pub fn keep_address(url: &str, context: &Context) -> Result<(), Failure> {
    let path = destination(context)?;
    let Ok(mut text) = settings::read(&path) else { return Ok(()) };
    if let Some(old) = key::name(&mut text, (url, None), &path, &context.environment) {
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
    let moved = key::name(text, (url, kit), path, &context.environment);
    write(files, force)?;
    if let Some(old) = moved {
        let (old, new, path) = (escape::text(&old), escape::text(url), escape::path(path));
        context.output.note(&format!("backups now go to {new} instead of {old}; see `url` in {path}"));
    }
    mark_recovered(context)
}

/// Writes all files, or none if an existing one differs.
fn write(files: &[(PathBuf, String)], force: bool) -> Result<(), Failure> {
    let differs = |(path, text): &&(PathBuf, String)| {
        path.symlink_metadata().is_ok()
            && !std::fs::read(path).is_ok_and(|there| saved::is_same(&there, text.as_bytes()))
    };
    if let Some((path, _)) = files.iter().find(differs).filter(|_| !force) {
        return Err(Failure::usage(format!(
            "{} exists and differs; nothing was written",
            escape::path(path)
        ))
        .hint("--force replaces it; --config FILE writes to another place"));
    }
    for (path, text) in files {
        path.parent().map_or(Ok(()), create_private_dir)?;
        atomic_write(path, text.as_bytes())?;
    }
    Ok(())
}

fn list(title: &str, lines: &[String]) -> String {
    let lines: String = lines.iter().map(|line| format!("  {}\n", escape::text(line))).collect();
    if lines.is_empty() { lines } else { format!("\n{title}\n{lines}") }
}
