//! `lifeboat init`: creates a repository and its first key slots.

use std::ffi::OsString;
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use context::disks;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::new_keys::{read_recipients, slot_label};
use context::opening::{self, prompts, store};
use context::secrets::{OtherKeys, PassphraseSource, prompt_new};
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::maintain::lock::versions::is_repository_object;
use engine::repo::config::ConfigError;
use engine::repo::init;
use engine::repo::open::Repository;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::stores::ExpectedContents;
use engine::store::Store;
use engine::store::client::Client;
use engine::store::directory_of;
use engine::store::error::StoreError;
use engine::store::key::{ObjectKey, is_junk_file};
use engine::store::kind::ObjectKind;
use engine::store::location::{self, StoreLocation};
use engine::store::rclone::RcloneStore;
use engine::store::rclone::address::RcloneAddress;
use engine::store::remote::wrap;
use engine::store::s3::S3Store;
use engine::store::s3::options::S3Options;
use engine::store::serve::ServedStore;
use engine::store::sftp::SftpStore;
use engine::store::ssh::address::{SshAddress, SshProtocol};
use engine::sys::process;
use engine::text::escape;
use operations::kit;
use operations::setup::key::recipient;
use operations::status::rotation;

/// The directory that an interrupted `init` leaves behind.
const KEYS_PREFIX: &str = ObjectKind::Slot.prefix();

/// Create a repository
///
/// Creates a repository in an empty location.
///
/// Without a recipient, it prompts for a passphrase on a terminal, or reads one from the usual sources. The new
/// repository has one key slot for each recipient, each with full permissions. Give hosts restricted keys with
/// `lifeboat key add --role writer`. Copy the printed fingerprint into the configuration.
///
/// If the address is the one that `setup` configured, the recipient is this machine's key. On a new disk at that
/// address, `init` acts like `lifeboat disk add`, unless you pass a recipient or a passphrase.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat init --repo /backup/repo": "Ask for a passphrase, which grants full permissions.",
    "lifeboat init --repo /backup/repo --recipient age1…": "Create a repository that an age identity opens.",
    "lifeboat init --repo s3://offsite/repo --like /backup/repo":
        "Create a second repository for copies of the snapshots in the first.",
    "lifeboat init --repo /backup/repo --recipient ~/.ssh/id_ed25519.pub --passphrase":
        "Create a repository that an ssh key or a passphrase opens.",
})]
pub struct Args {
    /// Let this age or ssh public key, or the keys in this file, open the repository
    ///
    /// age1…, ssh-ed25519 …, ssh-rsa …, an age plugin's recipient, or a file with one of these per line.
    #[arg(long, value_name = "KEY|FILE")]
    pub recipient: Vec<String>,

    /// Let a passphrase open it, in addition to the recipients
    #[arg(long)]
    pub passphrase: bool,

    /// Split data into the same chunks as this repository, so that `lifeboat copy` between the two is fast
    ///
    /// A copy then transfers only chunks that the new repository lacks. Keys and contents remain separate,
    /// but the two configs reveal that the repositories are related.
    #[arg(long, value_name = "URL")]
    pub like: Option<String>,

    #[command(flatten)]
    pub other: OtherKeys,

    /// A comment on the first key slots, shown by `key list`
    #[arg(long, value_name = "TEXT")]
    pub label: Option<String>,

    /// Has no effect
    #[arg(long, hide = true)]
    pub allow_unsafe_store: bool,

    /// Do not print the next command; `setup` runs it itself
    #[arg(long, hide = true)]
    pub no_next: bool,
}

/// Refuses an invalid URL, or a directory that holds anything but the remains of an interrupted `init`.
/// Unrelated files might later be reported as damage, or be deleted with the repository.
fn check_empty(url: &str, choice: &RepositoryChoice, context: &Context) -> Result<(), Failure> {
    let directory = match location::parse(url)? {
        StoreLocation::Directory(directory) => directory,
        StoreLocation::S3(options) => return check_bucket(url, *options, choice, context),
        StoreLocation::Ssh(address) => return check_server(url, *address, choice, context),
        StoreLocation::Rclone(address) => return check_remote(url, address, choice, context),
    };
    let display_path = escape::path(&directory);
    let entries = match std::fs::read_dir(&directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => {
            return Err(Failure::new(ErrorKind::Failed, format!("cannot list {display_path}: {error}")));
        }
    };
    let names: Vec<_> = entries.flatten().map(|entry| entry.file_name()).collect();
    ensure_no_repository(&opening::single_store(context, choice, url)?)?;
    let is_junk = |name: &OsString| name.to_str().is_some_and(is_junk_file);
    match names
        .iter()
        .find(|name| *name != ObjectKind::Slot.top_level_name() && *name != "tmp" && !is_junk(name))
    {
        None => Ok(()),
        Some(name) => Err(not_empty_error(&display_path, &escape::path(name), url)),
    }
}

/// Fails if the location already holds a repository. The caller reports any other contents.
fn ensure_no_repository(client: &Client) -> Result<(), Failure> {
    match init::ensure_unused(client) {
        Ok(()) | Err(ConfigError::Occupied { .. } | ConfigError::Missing { .. }) => Ok(()),
        Err(error @ ConfigError::Foreign { .. }) => Err(Failure::from_error(ErrorKind::Usage, &error)),
        Err(error) => Err(error.into()),
    }
}

/// Retries when listing a bucket, and the delay before each retry.
const LIST_RETRIES: u32 = 8;
const LIST_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Refuses a bucket or prefix that holds unrelated objects. The remains of a repository are left to
/// `repo::init`, which can explain how to recover them.
fn check_bucket(
    url: &str,
    options: S3Options,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<(), Failure> {
    let client = opening::single_store(context, choice, url)?;
    match client.list(KEYS_PREFIX) {
        Ok(_) => ensure_no_repository(&client)?,
        Err(StoreError::NoStore { .. }) => return Ok(()),
        // The remaining replicas may be enough.
        Err(StoreError::Io { .. }) if !choice.replicas.is_empty() => return Ok(()),
        Err(error) => return Err(error.into()),
    }
    let store = S3Store::new(choice.store_options.apply_to(options), false);
    let mut tries = 1..=LIST_RETRIES;
    let names = loop {
        match client.block_on(store.list_first_page()) {
            Err(error) if error.is_transient() && tries.next().is_some() => thread::sleep(LIST_RETRY_DELAY),
            names => break names?,
        }
    };
    let is_allowed =
        |name: &str| is_junk_file(name) || ObjectKey::new(name).is_ok_and(|key| is_repository_object(&key));
    match names.iter().find(|name| !is_allowed(name)) {
        None => Ok(()),
        Some(name) => Err(not_empty_error(&escape::text(&client.location()), &escape::text(name), url)),
    }
}

/// Refuses a directory on an SSH server that holds unrelated files.
fn check_server(
    url: &str,
    address: SshAddress,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<(), Failure> {
    let ssh = &choice.store_options.ssh;
    let sftp = (address.protocol == SshProtocol::Sftp)
        .then(|| Arc::new(SftpStore::new(address.clone(), ssh, false)));
    let store: Arc<dyn Store> = match &sftp {
        Some(sftp) => sftp.clone(),
        None => Arc::new(ServedStore::new(address, ssh, false)),
    };
    let client = Client::new(wrap(store, &choice.store_options))?.with_interrupt(context.interrupt_flag());
    match client.list(KEYS_PREFIX) {
        Ok(_) => ensure_no_repository(&client)?,
        Err(StoreError::NoStore { .. }) => return Ok(()),
        // The remaining replicas may be enough.
        Err(StoreError::Io { .. }) if !choice.replicas.is_empty() => return Ok(()),
        Err(error) => return Err(error.into()),
    }
    let names = match &sftp {
        Some(sftp) => client.block_on(sftp.top_level_names())?,
        None => client.list("")?.iter().map(|meta| meta.key.to_string()).collect(),
    };
    let is_allowed = |name: &str| {
        name.split('/')
            .next()
            .is_some_and(|top| [ObjectKind::Slot.top_level_name(), "tmp", "lost+found"].contains(&top))
            || is_junk_file(name)
    };
    match names.iter().find(|name| !is_allowed(name)) {
        None => Ok(()),
        Some(name) => Err(not_empty_error(&escape::text(&client.location()), &escape::text(name), url)),
    }
}

/// Refuses a folder on a remote of rclone that holds unrelated files. An interrupted `init` leaves empty folders too.
fn check_remote(
    url: &str,
    address: RcloneAddress,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<(), Failure> {
    let store = Arc::new(RcloneStore::new(address, &choice.store_options.rclone, false));
    let client =
        Client::new(wrap(store.clone(), &choice.store_options))?.with_interrupt(context.interrupt_flag());
    match client.list(KEYS_PREFIX) {
        Ok(_) => ensure_no_repository(&client)?,
        Err(StoreError::NoStore { .. }) => return Ok(()),
        // The remaining replicas may be enough.
        Err(StoreError::Io { .. }) if !choice.replicas.is_empty() => return Ok(()),
        Err(error) => return Err(error.into()),
    }
    let is_allowed =
        |name: &String| name == "tmp" || is_junk_file(name) || ObjectKind::is_top_level_name(name);
    // The folder may be a whole drive, so it is listed in full only if it looks like a repository's.
    let foreign = match client.block_on(store.top_level_names())?.into_iter().find(|name| !is_allowed(name)) {
        None => {
            client.list("")?.iter().map(|meta| meta.key.to_string()).find(|key| !key.starts_with(KEYS_PREFIX))
        }
        name => name,
    };
    foreign.map_or(Ok(()), |name| {
        Err(not_empty_error(&escape::text(&client.location()), &escape::text(&name), url))
    })
}

fn not_empty_error(location: &str, name: &str, url: &str) -> Failure {
    let (path, options) = url.split_at(url.find('?').unwrap_or(url.len()));
    // The root of a remote ends in a colon.
    let slash = if path.ends_with(':') { "" } else { "/" };
    let suggested_url = escape::shell(&format!("{}{slash}lifeboat{options}", path.trim_end_matches('/')));
    Failure::usage(format!("{location} is not empty: it contains {name}"))
        .hint(format!("give the repository a separate directory, such as {suggested_url}"))
}

fn create(
    args: &Args,
    choice: &RepositoryChoice,
    recipients: &[SlotRecipient],
    context: &Context,
) -> Result<Repository, Failure> {
    let label = slot_label(args.label.as_deref(), &process::host_name())?;
    let paths = context.local_paths()?;
    let like_repository = match &args.like {
        Some(url) => {
            let like = context.other_repository(url, &args.other)?;
            Some(opening::open_choice(context, &like, Role::Writer)?)
        }
        None => None,
    };
    let client = store(context, choice, ExpectedContents::Nothing)?;
    let like_keyring = like_repository.as_ref().map(Repository::keyring);
    let (config, keyring) =
        init::create(like_keyring, &client, recipients, &label, context.clock.now(), &prompts())?;
    if !config.has_exclusive_create() {
        context.output.warn(&escape::lines(&format!(
            "warning: {} lets concurrent writers overwrite each other's objects; backups are safe there, but only \
             one host at a time may prune or run a runbook",
            client.location()
        )));
    }
    for (location, _) in
        client.servers().iter().filter(|(_, facts)| facts.as_ref().is_some_and(|it| it.lacks_sync))
    {
        context.output.warn(&escape::lines(&format!(
            "warning: {location} does not support flushing writes to disk; if that server loses power, a backup that \
             has just finished may be lost or damaged: run `lifeboat check --read-data` afterwards"
        )));
    }
    // Anything remembered about this location is obsolete, because this repository is new.
    if let Err(error) = LocationPin::of(&paths.state, &client.location()).pin(&config.fingerprint()) {
        context.output.warning(Failure::from(error).message());
    }
    let repository = Repository::from_parts(client, config, keyring, choice.fingerprint.as_deref(), paths)?;
    kit::check_key_slots(context, repository.client());
    rotation::sync_keys_and_config(context, choice, &repository)?;
    Ok(repository)
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    context.lint_settings();
    let mut recipients = read_recipients(&args.recipient)?;
    choice.urls().try_for_each(|url| check_empty(url, &choice, context))?;
    // If the disk is not mounted, the jobs would write to the file system under the mount point and succeed.
    let is_unmounted = directory_of(&choice.url).is_some_and(|dir| disks::is_disk_unmounted(context, &dir));
    let setup_key_file =
        context.setup_key_file(&choice.url).filter(|_| recipients.is_empty() && !is_unmounted);
    if let Some(file) = setup_key_file {
        recipients = read_recipients(&[recipient(file)?])?;
    }
    if args.passphrase || recipients.is_empty() || setup_key_file.is_some() && choice.passphrase.is_some() {
        let passphrase = match &choice.passphrase {
            Some(source) if *source != PassphraseSource::Terminal => source.read("New passphrase: ")?,
            _ => prompt_new("New passphrase: ")?,
        };
        let recipient = SlotRecipient::passphrase(passphrase, WORK_FACTOR_DEFAULT);
        recipients.push(recipient?);
    }
    // A separate repository would have new keys, which would not match the other disks or the kit.
    let is_plain = setup_key_file.is_some()
        && recipients.len() == 1
        && args.like.is_none()
        && choice.replicas.is_empty();
    let had_repository = rotation::load_saved_keys(context, &choice).is_ok();
    let repository = if is_plain && had_repository {
        rotation::add_empty_disk(context, &choice, None)?
    } else {
        create(args, &choice, &recipients, context)?
    };
    if had_repository && !is_plain {
        context.output.warning(
            "this machine no longer accepts the previous repository at this location; \
        to rotate the disks of both, see `lifeboat man rotating-disks`",
        );
    }
    choice.warn_of_crypt(repository.client(), context);
    let fingerprint = repository.config().fingerprint();
    if context.output.json {
        let document = object! {
            schema: "lifeboat.init/1",
            location: repository.client().location(),
            id: repository.id().to_string(),
            fingerprint: fingerprint.to_hex(),
            slots: recipients.iter().map(SlotRecipient::describe).collect::<Vec<_>>(),
            exclusive_create: repository.config().has_exclusive_create(),
            settle_seconds: None::<f64>,
        };
        return context.output.document(&document);
    }
    if !context.output.quiet {
        let slots: Vec<String> = recipients.iter().map(SlotRecipient::describe).collect();
        // Prefer the repository's name: the URL of one replica would bypass the others.
        let next = choice.name.as_ref().unwrap_or(&choice.url);
        let next = match setup_key_file {
            Some(_) if is_plain && had_repository => {
                "Next: lifeboat backup --all; your kit opens this disk too\n".to_owned()
            }
            Some(_) => {
                "Next: lifeboat backup --all, and lifeboat kit create --output new-kit.tar\n".to_owned()
            }
            None => format!("Next: lifeboat backup PATH --repo {}\n", escape::shell(next)),
        };
        context.output.text(&format!(
            "{} repository at {}\nid           {}\nfingerprint  {fingerprint}\nopens with   \
             {}\n\nKeep the key or passphrase where it survives a disaster: without it, nothing can be \
             restored.\n{}",
            if is_plain && had_repository { "added this disk to the" } else { "created a" },
            escape::text(&repository.client().location()),
            repository.id(),
            escape::lines(&slots.join("\n             ")),
            if args.no_next { "" } else { next.as_str() },
        ))?;
    }
    Ok(CommandOutcome::Done)
}
