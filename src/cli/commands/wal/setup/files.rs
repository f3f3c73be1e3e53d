//! The files with which a server archives: a key, the repository's address, its access keys, and the script.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use crate::base::error_kind::ErrorKind;
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Clock as _;
use crate::cli::choosing::own_host;
use crate::cli::commands::wal::setup::failed;
use crate::cli::context::{Context, RepositoryChoice};
use crate::cli::exit::Failure;
use crate::cli::opening;
use crate::cli::settings::model::JobSettings;
use crate::database::archiver::{DIRECTORY, Home};
use crate::repo::keys::keyring::Keyring;
use crate::repo::keys::slots::contents::Contents;
use crate::repo::keys::slots::{NewSlot, create_unlocked};
use crate::repo::open::Repository;
use crate::repo::wal::authors::Members;
use crate::store::directory_of;
use crate::store::s3::S3Store;
use crate::store::s3::options::S3Options;
use crate::sys::clock::SystemClock;
use crate::sys::file::{absolute, read_bounded};
use crate::sys::quote;
use crate::text::escape;

const KEY: &str = "key";
const SETGID: u32 = 0o2000;
/// Variables that say how to reach a store, and hold no secret.
const PASSED_ON: [&str; 9] = [
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_CA_BUNDLE",
    "AWS_EC2_METADATA_DISABLED",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
];

/// Writes the files, and tests them under the server's account.
pub fn install(
    home: &Home<'_>,
    repository: &Repository,
    job: &JobSettings,
    context: &Context,
) -> Result<(), Failure> {
    let choice = context.repository(Some(job))?;
    if !has_key(&home.directory, repository)? {
        let contents = key(repository, job, context)?.encode();
        home.write(KEY, str::from_utf8(&contents).unwrap_or_default()).map_err(failed)?;
    }
    let credentials = credentials(repository, &choice)?;
    if !credentials.is_empty() {
        home.write("credentials", &credentials).map_err(failed)?;
    }
    home.write("lifeboat.toml", &configuration(&choice)).map_err(failed)?;
    home.write("push", &script(!credentials.is_empty(), context)?).map_err(failed)?;
    let dirs: Vec<PathBuf> = choice.urls().filter_map(directory_of).map(absolute).collect();
    let owner = home.owner.filter(|_| !dirs.is_empty());
    let hint = owner.map_or("reach the store".to_owned(), |(_, group)| {
        let dirs = dirs.iter().map(quote::printed).collect::<Vec<_>>().join(" ");
        format!(
            "write the repository: chgrp -R {group} {dirs} && chmod -R g+rwX {dirs} && find {dirs} -type d \
             -exec chmod g+s {{}} +"
        )
    });
    let hint = format!("the server's account must be able to run this program, and to {hint}");
    home.run("--check").map_err(|error| failed(error).context("the server could not archive").hint(&hint))?;
    // Otherwise archiving would stop at the next `key rotate` or `prune`, whose new files it cannot read.
    let is_shared = |dir: &PathBuf| {
        dir.metadata()
            .is_ok_and(|stat| owner.is_none_or(|(user, _)| stat.uid() == user) || stat.mode() & SETGID != 0)
    };
    match dirs.iter().find(|dir| !is_shared(dir)) {
        Some(dir) => {
            Err(Failure::usage(format!("new files in {} would not get its group", escape::path(dir)))
                .hint(hint))
        }
        None => Ok(()),
    }
}

/// True if the server has a key that belongs to `repository`.
fn has_key(data: &Path, repository: &Repository) -> Result<bool, Failure> {
    let text = read_bounded(&data.join(DIRECTORY).join(KEY), limits::SLOT_MAX_BYTES).map(Zeroizing::new);
    let contents = text.ok().and_then(|text| Contents::decode(&text).ok());
    let keyring = contents.and_then(|it| Keyring::from_contents(it, repository.config(), KEY).ok());
    let Some(own) = keyring else { return Ok(false) };
    Ok(Members::load(repository)?.has(&own.signing_key().public(), own.role(), own.label()))
}

/// The job's own key, unless that can read data: then a new one of a writer.
fn key(repository: &Repository, job: &JobSettings, context: &Context) -> Result<Contents, Failure> {
    let keyring = repository.keyring();
    match keyring.role() {
        Role::Writer => Ok(keyring.contents().clone()),
        Role::Maintainer => {
            let text = "a maintainer's key can delete backups, so the database server must not have it";
            Err(Failure::new(ErrorKind::Key, text)
                .hint("run this with a writer's key, or a restorer's, which makes one"))
        }
        Role::Restorer => {
            let host = job.host.clone().map_or_else(|| own_host(context), Ok)?;
            let created = SystemClock.now();
            let new = NewSlot { role: Role::Writer, label: &host, host: &host, group: None, created };
            let (slot, contents) = create_unlocked(repository.client(), keyring, &new, &opening::prompts())?;
            context.output.note(&format!("the server gets a writer's key of its own: {slot}"));
            Ok(contents)
        }
    }
}

/// The access keys of the buckets, in the format of AWS. Keys that expire are left out: the server finds
/// those as this program does.
fn credentials(repository: &Repository, choice: &RepositoryChoice) -> Result<Zeroizing<String>, Failure> {
    let mut text = Zeroizing::new(String::new());
    for rest in choice.urls().filter_map(|url| url.strip_prefix("s3://")) {
        let options = choice.tuning.complete(S3Options::parse(rest).map_err(Failure::usage)?);
        let profile = format!("[{}]\n", options.profile.as_deref().unwrap_or("default"));
        let key = repository.client().finish(S3Store::new(options, false).long_term_key())?;
        if let Some(key) = key.filter(|_| !text.contains(&profile)) {
            text.push_str(&profile);
            text.push_str(key.expose());
        }
    }
    Ok(text)
}

fn configuration(choice: &RepositoryChoice) -> String {
    // A string of JSON is one of TOML too.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let url =
        |url: &str| quoted(&directory_of(url).map_or(url.into(), |dir| absolute(dir).display().to_string()));
    let mut text = format!("[repository.archive]\nurl = {}\n", url(&choice.url));
    text.extend(choice.tuning.upload_bytes_per_second.map(|limit| format!("limit_upload = {limit}\n")));
    text.extend(choice.set.write_quorum.map(|quorum| format!("write_quorum = {quorum}\n")));
    for (at, replica) in choice.replicas.iter().enumerate() {
        let prefix = if at == 0 { "replica_" } else { "" };
        text.extend(
            (at > 0).then(|| format!("[[repository.archive.replica]]\nurl = {}\n", url(&replica.url))),
        );
        let (name, role) = (quoted(&replica.name), quoted(replica.role.as_str()));
        text += &format!("{prefix}name = {name}\n{prefix}role = {role}\n");
    }
    text
}

fn script(has_credentials: bool, context: &Context) -> Result<String, Failure> {
    let program = std::env::current_exe().map_err(|error| Failure::of(ErrorKind::Failed, &error))?;
    let program =
        program.to_str().ok_or_else(|| Failure::usage(format!("{} is not UTF-8", escape::path(&program))))?;
    let mut text =
        "# Written by `lifeboat wal setup --apply`. The server runs this in its data directory.\n".to_owned();
    for name in PASSED_ON {
        let value = context.environment.get(name).and_then(|value| value.to_str());
        text.extend(value.map(|value| format!("export {name}={}\n", quote::script(value))));
    }
    let own = format!("\"$PWD\"/{DIRECTORY}");
    text.extend(has_credentials.then(|| format!("export AWS_SHARED_CREDENTIALS_FILE={own}/credentials\n")));
    // Base backups leave out what is named like temporary files, and would stumble over receipts that go.
    text += &format!(
        "exec {} wal push --config {own}/lifeboat.toml --repo archive --key {own}/{KEY} \\\n  \
         --state-dir {own}/pgsql_tmp --cache-dir {own}/pgsql_tmp \"$@\"\n",
        quote::script(program)
    );
    Ok(text)
}
