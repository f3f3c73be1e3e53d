//! The files that a PostgreSQL server needs to archive WAL: a key, the repository's address, its access keys, and the
//! script.
//!
//! Only this module gives a server secrets, and only into its private directory. No base backup has that directory, so
//! [`repair`] provides it to a cluster that has come to another machine or into a new container.

mod remotes;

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
use database::cluster::archiver::{
    ADDRESSES_FILE, ArchiveSettings, ArchiverLocation, DIRECTORY, KEY_FILE, SCRIPT_FILE, address_line,
    store_address,
};
use database::cluster::installer::ArchiverInstaller;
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
use engine::repo::wal::local::system_id_of;
use engine::repo::wal::push::ConfigOrigin;
use engine::store::directory_of;
use engine::store::location::{self, AccessKey};
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::file::{absolute, atomic_write, create_private_dir, read_bounded};
use engine::sys::owner::AccountIds;
use engine::sys::process;
use engine::sys::quote;
use engine::text::escape;
use zeroize::Zeroizing;

/// In a container: this program, its loader, and this machine's CA certificates.
const PROGRAM: &str = "program";
const LOADER: &str = "loader";
const CA_BUNDLE: &str = "authorities.pem";
const SYSTEM_CA_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];
const SETGID: u32 = 0o2000;
/// In the state directory: the keys of servers in containers, which lose their private directory when they are recreated.
const KEY_COPIES_DIR: &str = "archiver-keys";
/// Variables that say how to reach a store.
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

/// The installer for the server of `source`, which must be on this machine.
pub fn open_installer<'a>(
    source: &'a DumpSource,
    archiving: &ArchiveSettings,
) -> Result<ArchiverInstaller<'a>, Failure> {
    let Some(directory) = archiving.directory.clone() else {
        return Err(Failure::usage("this user may not change the server's settings")
            .hint("set `user` or `run_as` of the database to a superuser, at least for this command"));
    };
    let is_local = system_id_of(&directory).is_ok_and(|system| system.to_string() == archiving.system);
    if !is_local && source.spec.server.container.is_none() {
        let directory = escape::path(&directory);
        return Err(Failure::usage(format!("the server's files in {directory} cannot be read here"))
            .hint("run this on the server's machine, as root or as the server's account"));
    }
    ArchiverInstaller::open(source, directory).map_err(failed)
}

/// An archiver that [`repair`] has to move or to install again.
pub struct MisplacedArchiver<'a> {
    source: &'a DumpSource,
    installer: ArchiverInstaller<'a>,
    pub location: ArchiverLocation,
}

/// `None` also for a server that does not answer, or whose files are out of reach: its backup reports that.
pub fn find_misplaced(source: &DumpSource) -> Option<MisplacedArchiver<'_>> {
    source.spec.recovery_window.filter(|_| source.spec.engine.is_base_backup())?;
    let archiving = source.archive_settings().ok()?;
    let installer = open_installer(source, &archiving).ok()?;
    let location = installer.location();
    let is_misplaced = match location {
        ArchiverLocation::Exposed => true,
        ArchiverLocation::Lost(_) => archiving.runs_own_script(),
        ArchiverLocation::Absent | ArchiverLocation::Private(_) => false,
    };
    is_misplaced.then_some(MisplacedArchiver { source, installer, location })
}

/// Puts the archiver into its private directory. The server's settings stay as they are.
pub fn repair(
    MisplacedArchiver { source, installer, location }: MisplacedArchiver<'_>,
    repository: &Repository,
    job: &JobSettings,
    context: &Context,
) -> Result<(), Failure> {
    if location == ArchiverLocation::Exposed {
        prepare(&installer, source, repository, context)
    } else {
        install(&installer, source, repository, job, context)?;
        let dir = escape::path(&installer.private_dir);
        context.output.note(&format!("{}: installed the archiver in {dir}", source.spec.name));
        installer.confirm().map_err(failed)
    }
}

/// Creates the private directory, and moves an archiver that is in the data directory there.
fn prepare(
    installer: &ArchiverInstaller<'_>,
    source: &DumpSource,
    repository: &Repository,
    context: &Context,
) -> Result<(), Failure> {
    let dir = quote::for_display(&installer.private_dir);
    let hint = match source.spec.server.container {
        Some(_) => format!("recreate the container with a volume at {dir}"),
        None => format!("as root, run: install -d -m 700 -o {} {dir}", installer.owner.uid),
    };
    installer.create_private_dir().map_err(|error| failed(error).hint(hint))?;
    if let Some(key) = installer.read(&Path::new(DIRECTORY).join(KEY_FILE)).map(Zeroizing::new) {
        keep_key_copy(&key, source, repository, context)?;
        installer.move_out(&key_host(&key, repository).unwrap_or_default()).map_err(failed)?;
        context.output.note(&format!(
            "{}: moved the archiver's keys out of the data directory, to {dir}",
            source.spec.name
        ));
    }
    Ok(())
}

/// The host for which `key` signs, if it is one of `repository`.
fn key_host(key: &[u8], repository: &Repository) -> Option<String> {
    let keyring =
        Keyring::from_contents(SlotContents::decode(key).ok()?, repository.config(), KEY_FILE).ok()?;
    Some(keyring.host().to_owned())
}

/// Where this machine keeps a copy of the server's key; without it, each new container would need a new key slot.
fn key_copy_path(source: &DumpSource, repository: &Repository, context: &Context) -> Option<PathBuf> {
    let container = &source.spec.server.container.as_ref()?.exec.name;
    let name = format!("{}-{container}", repository.config().fingerprint().to_hex());
    Some(context.state_dir().ok()?.join(KEY_COPIES_DIR).join(name))
}

fn keep_key_copy(
    key: &[u8],
    source: &DumpSource,
    repository: &Repository,
    context: &Context,
) -> Result<(), Failure> {
    let Some(path) = key_copy_path(source, repository, context) else { return Ok(()) };
    path.parent().map_or(Ok(()), create_private_dir)?;
    Ok(atomic_write(&path, key)?)
}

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
    prepare(installer, source, repository, context)?;
    let write = |name: &str, contents: &[u8]| installer.write(name, contents, false).map_err(failed);
    let host = job.host.clone().map_or_else(|| own_host(context), Ok)?;
    let contents = match usable_key(installer, key_copy_path(source, repository, context), repository, &host)?
    {
        Some(contents) => contents,
        None => Zeroizing::new(writer_key(repository, &host, context)?.encode().to_vec()),
    };
    write(KEY_FILE, &contents)?;
    keep_key_copy(&contents, source, repository, context)?;
    let credentials = credentials(repository, &choice)?;
    write("credentials", credentials.as_bytes())?;
    write(ADDRESSES_FILE, config_text(&choice, &layout).as_bytes())?;
    let rclone = remotes::collect(&choice, repository.client(), container.is_some(), context)?;
    rclone.secrets.iter().try_for_each(|(name, contents)| write(name, contents))?;
    if let Some(path) = &rclone.program {
        let file = File::open(path).map_err(|error| SysError::at("read", path, error))?;
        installer.write(remotes::PROGRAM, file, true).map_err(failed)?;
    }
    let program = environment::current_exe()?;
    let program =
        if container.is_some() { bundle_program(installer, &program)? } else { exec_line(&program)? };
    let wal_limit =
        job.database.iter().find(|one| one.name == source.spec.name).and_then(|one| one.waiting_wal_limit);
    let push = wal_limit.iter().fold(format!("{}{program} wal push", rclone.exports), |push, bytes| {
        format!("{push} --waiting-limit {bytes}")
    });
    write(SCRIPT_FILE, script(&push, !credentials.is_empty(), context).as_bytes())?;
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
        None => installer.install(&key_host(&contents, repository).unwrap_or(host)).map_err(failed),
    }
}

/// The shell command that lets the group `gid` write to the repositories `dirs`.
pub(crate) fn sharing_command(gid: u32, dirs: &[PathBuf]) -> String {
    let words = dirs.iter().map(quote::for_display).collect::<Vec<_>>().join(" ");
    format!("chgrp -R {gid} {words} && chmod -R g+rwX {words} && find {words} -type d -exec chmod g+s {{}} +")
}

/// The server's existing key, one left by a failed attempt, or the `copy`, if WAL archived with it counts for the backups
/// of `host`.
fn usable_key(
    installer: &ArchiverInstaller<'_>,
    copy: Option<PathBuf>,
    repository: &Repository,
    host: &str,
) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
    let dirs = [installer.private_dir.clone(), installer.staging_dir()];
    let installed = dirs.into_iter().filter_map(|dir| installer.read(&dir.join(KEY_FILE)));
    let copied = copy.and_then(|path| read_bounded(&path, limits::SLOT_MAX_BYTES).ok());
    for contents in installed.chain(copied).map(Zeroizing::new) {
        if check_archiver_key(repository, &contents, host)?.is_none() {
            return Ok(Some(contents));
        }
    }
    Ok(None)
}

/// The lines of the script that run `program`, up to its arguments.
fn exec_line(program: &Path) -> Result<String, Failure> {
    let not_text = || Failure::usage(format!("{} is not UTF-8", escape::path(program)));
    Ok(format!("exec {}", quote::for_script(program.to_str().ok_or_else(not_text)?)))
}

/// Like `exec_line`, for a container: copies `program` into the private directory, with all it needs to run in any image.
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
fn credentials(repository: &Repository, choice: &RepositoryChoice) -> Result<Zeroizing<String>, Failure> {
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

fn config_text(choice: &RepositoryChoice, layout: &ClusterLayout) -> String {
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

/// The script in the private directory; it ends with the options for `command`.
fn script(command: &str, has_credentials: bool, context: &Context) -> String {
    let mut text =
        "# Written by `lifeboat wal setup --apply`. The server runs this in its data directory.\n".to_owned();
    for name in FORWARDED_VARIABLES {
        let value = context.environment.get(name).and_then(|value| value.to_str());
        text.extend(value.map(|value| format!("export {name}={}\n", quote::for_script(value))));
    }
    text += "own=${0%/*}\n";
    let own_dir = "\"$own\"";
    text.extend(
        has_credentials.then(|| format!("export AWS_SHARED_CREDENTIALS_FILE={own_dir}/credentials\n")),
    );
    // The receipts belong to one data directory. Base backups skip `pgsql_tmp`; elsewhere, receipts that are deleted
    // meanwhile would disturb them.
    let receipts = format!("\"$PWD\"/{DIRECTORY}/pgsql_tmp");
    text + &format!(
        "{command} --config {own_dir}/{ADDRESSES_FILE} --repo archive --key {own_dir}/{KEY_FILE} \\\n  \
         --state-dir {receipts} --cache-dir {receipts} \"$@\"\n"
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
