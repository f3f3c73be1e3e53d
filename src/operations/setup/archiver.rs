//! The files that a PostgreSQL server needs to archive WAL: a key, the repository's address, its access keys, and the
//! script.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use config::environment;
use config::model::JobSettings;
use context::exit::Failure;
use context::opening;
use context::selection::own_host;
use context::{Context, RepositoryChoice};
use database::client::DumpSource;
use database::cluster::archiver::{ADDRESSES_FILE, DIRECTORY, KEY_FILE, address_line, store_address};
use database::cluster::installer::{ArchiverInstaller, STAGING_DIR};
use database::manifest::layout::ClusterLayout;
use engine::base::error_kind::ErrorKind;
use engine::base::limits;
use engine::base::role::Role;
use engine::repo::config::Config;
use engine::repo::keys::keyring::Keyring;
use engine::repo::keys::slots::contents::SlotContents;
use engine::repo::keys::slots::{NewSlot, create_unlocked};
use engine::repo::open::Repository;
use engine::repo::open::stores::{ExpectedContents, load_config};
use engine::repo::snapshot::attachment::ContributeError;
use engine::repo::wal::authors::check_archiver_key;
use engine::repo::wal::push::ConfigOrigin;
use engine::store::directory_of;
use engine::store::location::{self, AccessKey};
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::file::{absolute, read_bounded};
use engine::sys::owner::AccountIds;
use engine::sys::process;
use engine::sys::quote;
use engine::text::escape;
use zeroize::Zeroizing;

use crate::setup::archiver_rclone;

/// In a container: this program, its loader, and this machine's CA certificates.
const PROGRAM: &str = "program";
const LOADER: &str = "loader";
const CA_BUNDLE: &str = "authorities.pem";
const SYSTEM_CA_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];
const SETGID: u32 = 0o2000;
/// Variables that say how to reach a store, and hold no secret.
const FORWARDED_VARIABLES: [&str; 9] = [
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

/// Writes the files, tests them under the server's account, and only then puts them in place.
pub fn install(
    installer: &ArchiverInstaller<'_>,
    source: &DumpSource,
    repository: &Repository,
    job: &JobSettings,
    context: &Context,
) -> Result<(), Failure> {
    let (choice, container) = (context.repository(Some(job))?, source.spec.server.container.as_ref());
    let dirs: Vec<PathBuf> = choice.urls().filter_map(directory_of).map(absolute).collect();
    let layout = ClusterLayout::of_container(container);
    if let Some(dir) = dirs.iter().find(|dir| layout.to_server_path(dir).is_none()) {
        let volume = quote::for_display(format!("{0}:{0}", dir.display()));
        return Err(Failure::usage(format!(
            "the server's container cannot access the repository {}",
            escape::path(dir)
        ))
        .hint(format!("recreate the container with the volume {volume}")));
    }
    let write = |name: &str, contents: &[u8]| installer.write(name, contents, false).map_err(failed);
    let host = job.host.clone().map_or_else(|| own_host(context), Ok)?;
    let contents = match usable_key(installer, repository, &host)? {
        Some(contents) => contents,
        None => Zeroizing::new(writer_key(repository, &host, context)?.encode().to_vec()),
    };
    write(KEY_FILE, &contents)?;
    let credentials = credentials(repository, &choice)?;
    write("credentials", credentials.as_bytes())?;
    write(ADDRESSES_FILE, config_text(&choice, &layout).as_bytes())?;
    let rclone = archiver_rclone::collect(&choice, repository.client(), container.is_some(), context)?;
    rclone.secrets.iter().try_for_each(|(name, contents)| write(name, contents))?;
    if let Some(path) = &rclone.program {
        let file = File::open(path).map_err(|error| SysError::at("read", path, error))?;
        installer.write(archiver_rclone::PROGRAM, file, true).map_err(failed)?;
    }
    let program = environment::current_exe()?;
    let program =
        if container.is_some() { bundle_program(installer, &program)? } else { exec_line(&program)? };
    let wal_limit =
        job.database.iter().find(|one| one.name == source.spec.name).and_then(|one| one.waiting_wal_limit);
    let push = wal_limit.iter().fold(format!("{}{program} wal push", rclone.exports), |push, bytes| {
        format!("{push} --waiting-limit {bytes}")
    });
    write("push", script("wal setup --apply", &push, !credentials.is_empty(), context).as_bytes())?;
    let AccountIds { uid, gid } = installer.owner;
    let is_other_user = uid != process::uid_and_gid().0 && !dirs.is_empty();
    let share_command = sharing_command(gid, &dirs);
    let hint = if is_other_user {
        format!("write to the repository: {share_command}")
    } else {
        "reach the store".to_owned()
    };
    let hint =
        format!("nothing was changed; the server's account must be able to run this program, and to {hint}");
    installer
        .test_staged()
        .map_err(|error| failed(error).context("the server could not archive").hint(&hint))?;
    // Otherwise archiving would stop at the next `key rotate` or `prune`, whose new files it cannot read.
    let is_shared = |dir: &PathBuf| {
        dir.metadata().is_ok_and(|stat| !is_other_user || stat.uid() == uid || stat.mode() & SETGID != 0)
    };
    match dirs.iter().find(|dir| !is_shared(dir)) {
        Some(dir) => {
            Err(Failure::usage(format!("new files in {} would not inherit its group", escape::path(dir)))
                .hint(hint))
        }
        None => installer.install().map_err(failed),
    }
}

/// The shell command that lets the group `gid` write to the repositories `dirs`.
pub(crate) fn sharing_command(gid: u32, dirs: &[PathBuf]) -> String {
    let words = dirs.iter().map(quote::for_display).collect::<Vec<_>>().join(" ");
    format!("chgrp -R {gid} {words} && chmod -R g+rwX {words} && find {words} -type d -exec chmod g+s {{}} +")
}

/// The server's existing key, or one left by a failed attempt, if WAL archived with it counts for the backups of `host`.
fn usable_key(
    installer: &ArchiverInstaller<'_>,
    repository: &Repository,
    host: &str,
) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
    for contents in [DIRECTORY, STAGING_DIR]
        .into_iter()
        .filter_map(|dir| installer.read(dir, KEY_FILE))
        .map(Zeroizing::new)
    {
        if check_archiver_key(repository, &contents, host)?.is_none() {
            return Ok(Some(contents));
        }
    }
    Ok(None)
}

/// The lines of the script that run `program`, up to its arguments.
pub(super) fn exec_line(program: &Path) -> Result<String, Failure> {
    let not_text = || Failure::usage(format!("{} is not UTF-8", escape::path(program)));
    Ok(format!("exec {}", quote::for_script(program.to_str().ok_or_else(not_text)?)))
}

/// Like `exec_line`, for a container: copies `program` into the data directory, with all it needs to run in any image.
fn bundle_program(installer: &ArchiverInstaller<'_>, program: &Path) -> Result<String, Failure> {
    let copy = |name: &str, from: &Path| {
        let file = File::open(from).map_err(|error| SysError::at("read", from, error))?;
        installer.write(name, file, name != CA_BUNDLE).map_err(failed)
    };
    copy(PROGRAM, program)?;
    let mut text = String::new();
    if let Some(bundle) = SYSTEM_CA_BUNDLES.iter().map(Path::new).find(|bundle| bundle.is_file()) {
        copy(CA_BUNDLE, bundle)?;
        text += &format!("export SSL_CERT_FILE=\"$own\"/{CA_BUNDLE}\n");
    }
    // A program that is linked statically has no such lines.
    let libraries =
        Invocation::new("ldd", [program]).without_secrets().run(ChildInput::Nothing, None)?.text();
    let mut loader = String::new();
    for line in libraries.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [name, "=>", path, _] if !name.contains('/') => copy(name, Path::new(path))?,
            [path, ..] if path.starts_with('/') => {
                copy(LOADER, Path::new(path))?;
                loader = format!("\"$own\"/{LOADER} --library-path \"$own\" ");
            }
            _ => {}
        }
    }
    Ok(format!("{text}exec {loader}\"$own\"/{PROGRAM}"))
}

/// Returns the job's own key, or a new writer's key if the job's key can read data.
fn writer_key(repository: &Repository, host: &str, context: &Context) -> Result<SlotContents, Failure> {
    let keyring = repository.keyring();
    match keyring.role() {
        Role::Writer => Ok(keyring.contents().clone()),
        Role::Maintainer => {
            let text = "a maintainer's key can delete backups, so the database server must not have it";
            Err(Failure::new(ErrorKind::Key, text)
                .hint("run this with a writer's key, or with a restorer's key, which creates a writer's key"))
        }
        Role::Restorer => {
            let created = context.clock.now();
            let new_slot = NewSlot { role: Role::Writer, label: host, host, group: None, created };
            let (slot, contents) =
                create_unlocked(repository.client(), keyring, &new_slot, &opening::prompts())?;
            context.output.note(&format!("the server gets a writer's key of its own: {slot}"));
            Ok(contents)
        }
    }
}

/// The buckets' access keys, in the AWS credentials format. Temporary keys are omitted: the server obtains
/// those the same way as this program.
pub(super) fn credentials(
    repository: &Repository,
    choice: &RepositoryChoice,
) -> Result<Zeroizing<String>, Failure> {
    let mut text = Zeroizing::new(String::new());
    for url in choice.urls() {
        if let Some(AccessKey { profile, credentials_text: Some(key), .. }) =
            location::parse(url)?.access_key(&choice.store_options, repository.client())?
            && !text.contains(&profile)
        {
            text.push_str(&profile);
            text.push_str(key.expose());
        }
    }
    Ok(text)
}

pub(super) fn config_text(choice: &RepositoryChoice, layout: &ClusterLayout) -> String {
    // A JSON string is also a valid TOML string.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let url = |url: &str| address_line(&store_address(url, layout).unwrap_or_default());
    let mut text = format!("[repository.archive]\n{}", url(&choice.url));
    text.extend(
        choice.store_options.upload_bytes_per_second.map(|limit| format!("limit_upload = {limit}\n")),
    );
    text.extend(choice.replica_options.write_quorum.map(|quorum| format!("write_quorum = {quorum}\n")));
    for (index, replica) in choice.replicas.iter().enumerate() {
        let prefix = if index == 0 { "replica_" } else { "" };
        text.extend((index > 0).then(|| format!("[[repository.archive.replica]]\n{}", url(&replica.url))));
        let (name, role) = (quoted(&replica.name), quoted(replica.role.as_str()));
        text += &format!("{prefix}name = {name}\n{prefix}role = {role}\n");
    }
    text
}

/// The script that the command `installed_by` installs; it ends with the options for `command`.
pub(super) fn script(installed_by: &str, command: &str, has_credentials: bool, context: &Context) -> String {
    let mut text =
        format!("# Written by `lifeboat {installed_by}`. The server runs this in its data directory.\n");
    for name in FORWARDED_VARIABLES {
        let value = context.environment.get(name).and_then(|value| value.to_str());
        text.extend(value.map(|value| format!("export {name}={}\n", quote::for_script(value))));
    }
    text += "case $0 in /*) own=${0%/*} ;; *) own=$PWD/${0%/*} ;; esac\n";
    let own_dir = "\"$own\"";
    text.extend(
        has_credentials.then(|| format!("export AWS_SHARED_CREDENTIALS_FILE={own_dir}/credentials\n")),
    );
    // Base backups skip `pgsql_tmp`. Elsewhere, receipts that are deleted during a base backup would disturb it.
    text + &format!(
        "{command} --config {own_dir}/{ADDRESSES_FILE} --repo archive --key {own_dir}/{KEY_FILE} \\\n  \
         --state-dir {own_dir}/pgsql_tmp --cache-dir {own_dir}/pgsql_tmp \"$@\"\n"
    )
}

pub fn failed(error: ContributeError) -> Failure {
    Failure::from_error(ErrorKind::Failed, &error)
}

/// Opens the repository with the unencrypted key slot contents in `file`.
pub fn open_with_raw_key(
    file: &Path,
    config_origin: ConfigOrigin,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<Repository, Failure> {
    let (name, hint) = (escape::path(file), "`lifeboat wal setup --apply` writes a new one");
    let text = read_bounded(file, limits::SLOT_MAX_BYTES).map(Zeroizing::new);
    let text = text.map_err(|error| Failure::from_error(ErrorKind::Key, &error).hint(hint))?;
    let contents = SlotContents::decode(&text)
        .map_err(|_| Failure::new(ErrorKind::Key, format!("{name} is not a WAL archiving key")).hint(hint))?;
    let client = opening::store(context, choice, ExpectedContents::Repository)?;
    let config = match config_origin {
        ConfigOrigin::Store => load_config(&client)?,
        ConfigOrigin::KeySlot => Config {
            created: contents.created,
            public: contents.public.clone(),
            capabilities: Default::default(),
        },
    };
    // The key holds the repository's public keys, so it opens no other.
    let keyring = Keyring::from_contents(contents, &config, &name)?;
    let fingerprint = config.fingerprint().to_string();
    Ok(Repository::from_parts(client, config, keyring, Some(&fingerprint), context.local_paths()?)?)
}
