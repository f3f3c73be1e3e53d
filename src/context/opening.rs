//! Opens a repository: its store, the identities, and the repository itself.

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use config::model::JobSettings;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::base::text_decode;
use engine::base::time::Clock as _;
use engine::crypto::identities::{IdentitySet, unlock_file};
use engine::crypto::prompts::KeyPrompts;
use engine::repo::config::{Config, ConfigError};
use engine::repo::disk_rotation::DiskKeyCache;
use engine::repo::keys::revoke;
use engine::repo::keys::slots::SlotError;
use engine::repo::keys::slots::export::{KeyExport, is_export};
use engine::repo::objects::copies;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::prefetch::{self, OpenPurpose};
use engine::repo::open::stores::{ConnectError, ExpectedContents, StoreSelection, connect, load_config};
use engine::repo::open::{LocalPaths, OpenError, Repository, check_fingerprint};
use engine::repo::snapshot::clock;
use engine::repo::status::{SnapshotStatuses, compute};
use engine::store;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::location;
use engine::store::options::StoreOptions;
use engine::store::rclone::address::RcloneAddress;
use engine::store::scheme::Scheme;
use engine::sys::clock::SystemClock;
use engine::sys::file::read_bounded;
use engine::sys::meta::owners::OwnerCache;
use engine::sys::{process, status_line, terminal};
use engine::text::{escape, format};
use zeroize::Zeroizing;

use crate::exit::Failure;
use crate::secrets::{ATTEMPTS_MAX, PassphraseSource};
use crate::{Context, RepositoryChoice};
use crate::{disks, repair_log, rotation};

const IDENTITY_MAX_BYTES: u64 = 1 << 20;

/// Asks on the terminal, if there is one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TerminalPrompts;

impl KeyPrompts for TerminalPrompts {
    fn show_message(&self, text: &str) {
        status_line::print_line(&escape::lines(text));
    }

    fn confirm(&self, text: &str, yes_label: &str, no: Option<&str>) -> Option<bool> {
        self.show_message(text);
        let prompt = match no {
            Some(no) => format!("Type 1 for {yes_label}, 2 for {no}: "),
            None => format!("Type 1 for {yes_label}: "),
        };
        let answer = terminal::read_passphrase(&escape::lines(&prompt)).ok()?;
        match answer.expose() {
            "1" => Some(true),
            "2" if no.is_some() => Some(false),
            _ => None,
        }
    }

    fn text(&self, description: &str) -> Option<String> {
        self.prompt_passphrase(description).map(|text| text.expose().to_owned())
    }

    fn prompt_passphrase(&self, description: &str) -> Option<SecretText> {
        terminal::read_passphrase(&format!("{}: ", escape::lines(description))).ok()
    }
}

/// Terminal prompts for any input needed to unlock a key.
pub fn prompts() -> Arc<dyn KeyPrompts> {
    Arc::new(TerminalPrompts)
}

/// The store of `choice`, or the set of its replicas.
pub fn store(
    context: &Context,
    choice: &RepositoryChoice,
    expect: ExpectedContents<'_>,
) -> Result<Client, Failure> {
    context.limit_memory()?;
    let local = context.local_paths().ok();
    let is_known_location = |location: &str| local.as_ref().is_some_and(|paths| was_used(paths, location));
    let (parity, observer) = (context.parity(choice)?, Some(repair_log::observer(context, choice)));
    let store_options = &StoreOptions { parity, repair_observer: observer, ..choice.store_options.clone() };
    let replicas = rotation::expected_replicas(context, choice);
    let client = connect(
        &StoreSelection { store_options, replicas: &replicas, ..choice.stores() },
        expect,
        local.as_ref(),
        context.interrupt_flag(),
    )
    .map_err(|error| match &error {
        ConnectError::Store(StoreError::NoStore { location }) if is_known_location(location) => {
            missing_repository_error(context, location)
        }
        ConnectError::Store(cause) => other_owner_error(&choice.url, cause).unwrap_or_else(|| cause.into()),
        error => error.into(),
    })?;
    if matches!(expect, ExpectedContents::Repository) {
        rotation::sync_keys_to_disk(context, choice, &client);
    }
    Ok(client)
}

/// Opens a single store of `choice`, without checking its contents.
pub fn single_store(context: &Context, choice: &RepositoryChoice, url: &str) -> Result<Client, Failure> {
    Ok(connect(&choice.stores().only(url), ExpectedContents::Anything, None, context.interrupt_flag())?)
}

/// Whether `choice` opens without a prompt.
pub fn has_key(choice: &RepositoryChoice) -> bool {
    !choice.identity_files.is_empty() || !matches!(choice.passphrase, None | Some(PassphraseSource::Terminal))
}

/// `choice` with few retries and no retry notices, for work that the next run repeats anyway.
pub fn fail_fast(choice: &RepositoryChoice) -> RepositoryChoice {
    let mut quick = crate::replicas::with_short_timeout(choice);
    quick.store_options.attempts_max = quick.store_options.attempts_max.min(3);
    quick.store_options.retry_deadline =
        quick.store_options.retry_deadline.min(std::time::Duration::from_secs(30));
    quick.store_options.on_notice = None;
    quick
}

/// The fingerprint that this machine expects of `choice`. No store is asked.
pub fn known_fingerprint(context: &Context, choice: &RepositoryChoice) -> Option<String> {
    choice.fingerprint.clone().or_else(|| {
        let address = location::parse(&choice.url).ok()?.location();
        LocationPin::of(&context.state_dir().ok()?, &address).pinned().ok()?
    })
}

fn was_used(paths: &LocalPaths, location: &str) -> bool {
    let pin = LocationPin::of(&paths.state, location);
    // A fingerprint in the configuration takes the place of the pin.
    matches!(pin.pinned(), Ok(Some(_))) || DiskKeyCache::load(&pin).config().is_some()
}

/// The error for a repository that has disappeared, most likely because its disk is not mounted.
fn missing_repository_error(context: &Context, location: &str) -> Failure {
    let message = format!("there is no repository at {location}, although this machine has used one there");
    if let Some(Ok(address)) = RcloneAddress::parse(location) {
        return Failure::new(ErrorKind::NoRepository, message).hint(format!(
            "see what `rclone lsd {}:` shows: another account, another URL or a login page looks like an empty remote; if \
             the repository is lost, restore it from a copy",
            escape::shell(&address.remote)
        ));
    }
    if !Scheme::of(location).is_on_disk() {
        return Failure::new(ErrorKind::NoRepository, message)
            .hint("restore the repository from a copy; if it is permanently lost, `lifeboat init` creates a new one");
    }
    let message = format!("{message}: is its disk mounted?");
    let add_command = rotation::add_command(context, location);
    Failure::new(ErrorKind::NoRepository, message).hint(match store::directory_of(location) {
        Some(dir) if disks::is_disk_unmounted(context, &dir) => "nothing is mounted there now; mount the disk, and run this again".into(),
        _ if Scheme::of(location).has_policy() => {
            "mount the disk, or restore a copy; if the repository is permanently lost, `lifeboat init` creates a new one".into()
        }
        _ => format!("mount the disk, or restore a copy; if this is a new disk that replaces the old one or rotates with it, \
                      run `{add_command}`"),
    })
}

/// If access was denied to another user's directory, returns an error that names the owner.
fn other_owner_error(url: &str, error: &StoreError) -> Option<Failure> {
    let StoreError::Denied { .. } = error else { return None };
    let path = store::directory_of(url)?;
    let owner = std::fs::metadata(&path).ok()?.uid();
    if owner == process::uid_and_gid().0 {
        return None;
    }
    let name = OwnerCache::new().user_name(owner).map_or_else(|| owner.to_string(), |name| name.to_string());
    let path = escape::path(&path);
    Some(Failure::new(error.kind(), format!("{path} belongs to {name}; run this as {name}")))
}

/// A repository's config, or the reason why it cannot be read.
pub type LoadedConfig = Result<Config, ConfigError>;

/// Opens the store or replica set of `choice`, and loads the repository's config.
pub fn store_and_config(
    context: &Context,
    choice: &RepositoryChoice,
) -> Result<(Client, LoadedConfig), Failure> {
    let client = store(context, choice, ExpectedContents::Repository)?;
    let config = load_config(&client);
    Ok((client, config))
}

/// The keys that may open a repository.
#[derive(Debug, Default)]
pub struct Credentials {
    /// Identities and passphrases for key slots.
    pub identities: IdentitySet,
    /// Exported keys, which need no slot.
    pub exports: Vec<KeyExport>,
}

impl Credentials {
    fn from_files(choice: &RepositoryChoice) -> Result<Self, Failure> {
        let mut credentials = Self::default();
        for path in &choice.identity_files {
            let contents = Zeroizing::new(read_bounded(path, IDENTITY_MAX_BYTES).map_err(|error| {
                Failure::from_error(ErrorKind::Key, &error)
                    .context("the identity file")
                    .hint("specify an existing identity file, or a passphrase with --passphrase-file FILE")
            })?);
            credentials.add_file(&contents, &escape::path(path))?;
        }
        Ok(credentials)
    }

    fn add_file(&mut self, contents: &[u8], name: &str) -> Result<(), Failure> {
        let unlocked = unlock_file(contents, name, &prompts())?;
        let contents = unlocked.as_ref().map_or(contents, |unlocked| unlocked.as_slice());
        let unindent = |text: String| SecretText::new(text_decode::strip_indentation(&Zeroizing::new(text)));
        match text_decode::text(contents).map(unindent) {
            Ok(text) if is_export(text.expose()) => {
                let exported = KeyExport::parse(&text);
                let to_failure = |error: SlotError| Failure::from(&error).context(name);
                self.exports.push(exported.map_err(to_failure)?);
            }
            _ => self.identities.add(IdentitySet::parse(contents, name, &prompts())?),
        }
        Ok(())
    }

    /// Loads the identity files and the passphrase, prompting for a passphrase if neither is given.
    pub fn load(choice: &RepositoryChoice) -> Result<Self, Failure> {
        let mut credentials = Self::from_files(choice)?;
        let terminal_fallback = choice.identity_files.is_empty().then_some(PassphraseSource::Terminal);
        if let Some(source) = choice.passphrase.clone().or(terminal_fallback) {
            credentials.identities.add(passphrase_identities(&source, choice)?);
        }
        Ok(credentials)
    }
}

/// An identity set holding only the passphrase read from `source`.
pub fn passphrase_identities(
    source: &PassphraseSource,
    choice: &RepositoryChoice,
) -> Result<IdentitySet, Failure> {
    Ok(IdentitySet::passphrase(read_passphrase(source, choice)?))
}

/// Reads the passphrase of `choice`. A terminal prompt first lists any missing configured keys.
pub fn read_passphrase(source: &PassphraseSource, choice: &RepositoryChoice) -> Result<SecretText, Failure> {
    let prompt = format!("Passphrase for {}: ", escape::text(&choice.url));
    if choice.missing_keys.is_empty() || *source != PassphraseSource::Terminal {
        return source.read(&prompt);
    }
    let lost: Vec<String> = choice.missing_keys.iter().map(escape::path).collect();
    let lost = format!("the configuration refers to a key that is not on this machine: {}", lost.join(", "));
    source.read(&format!("lifeboat: {lost}\n{prompt}")).map_err(|failure| match failure.kind() {
        ErrorKind::Key => failure.context(&lost).hint(
            "specify another key with --identity FILE or LIFEBOAT_IDENTITY_FILE, or a passphrase with \
             --passphrase-file FILE or LIFEBOAT_PASSPHRASE_FILE",
        ),
        _ => failure,
    })
}

/// Opens the chosen repository, preferably through a slot of `role`.
pub fn repository(context: &Context, job: Option<&JobSettings>, role: Role) -> Result<Repository, Failure> {
    open_choice(context, &context.repository(job)?, role)
}

/// Like [`repository`], and prefetches what a backup or a restore reads first.
pub fn repository_for(
    context: &Context,
    job: Option<&JobSettings>,
    purpose: OpenPurpose,
) -> Result<Repository, Failure> {
    let role = if purpose == OpenPurpose::Restore { Role::Restorer } else { Role::Writer };
    open_choice_for(context, &context.repository(job)?, role, purpose)
}

/// Opens the chosen repository with a key of at least `role`. `operation` names the operation in errors.
pub fn with_role(
    context: &Context,
    job: Option<&JobSettings>,
    role: Role,
    operation: &str,
) -> Result<Repository, Failure> {
    let repository = repository(context, job, role)?;
    repository.keyring().require_role(role, operation)?;
    Ok(repository)
}

/// Opens the chosen repository to change or delete what others have stored. Refuses a removed key, whose slot
/// can reappear from a replica that was offline during the removal.
pub fn for_modification(
    context: &Context,
    job: Option<&JobSettings>,
    role: Role,
    operation: &str,
) -> Result<Repository, Failure> {
    refuse_single_replica(context, job, operation)?;
    let repository = with_role(context, job, role, operation)?;
    let epoch = revoke::ensure_not_revoked(repository.client(), repository.keyring())?;
    if let Some(text) = clock::behind_warning(context.clock.now(), [epoch.time].into_iter()) {
        context.output.warning(&text);
    }
    Ok(repository)
}

/// Fails if the chosen store is one replica of a configured repository.
pub fn refuse_single_replica(
    context: &Context,
    job: Option<&JobSettings>,
    operation: &str,
) -> Result<(), Failure> {
    let choice = context.repository(job)?;
    let Some(name) = context.repository_with_replica(&choice.url).filter(|_| choice.replicas.is_empty())
    else {
        return Ok(());
    };
    let text = format!("{operation} on a single replica of {name} could destroy data that the others need");
    Err(Failure::usage(text).hint(format!("use --repo {name}")))
}

/// True if the record of a snapshot is missing, and the loss has not been accepted.
pub fn has_lost_records(context: &Context, repository: &Repository) -> Result<bool, Failure> {
    Ok(warn_of_losses(context, &snapshot_statuses(context, repository)?))
}

/// The statuses of the repository's snapshots, at the time of `--as-of` if that is given.
fn snapshot_statuses(context: &Context, repository: &Repository) -> Result<SnapshotStatuses, Failure> {
    Ok(if context.global.as_of.is_some() {
        compute::historical(repository)
    } else {
        compute::current(repository)
    }?)
}

/// Warns and returns true if the snapshot statuses include a loss that has not been accepted.
fn warn_of_losses(context: &Context, statuses: &SnapshotStatuses) -> bool {
    warn_if_lost(context, statuses.unaccepted_losses().next().is_some())
}

/// Like [`warn_of_losses`], for a result that is already known.
pub fn warn_if_lost(context: &Context, is_lost: bool) -> bool {
    if is_lost {
        context
            .output
            .warn("the record of a snapshot is lost and cannot be rebuilt; `lifeboat check` shows details");
    }
    is_lost
}

/// Opens the repository `choice`.
pub fn open_choice(context: &Context, choice: &RepositoryChoice, role: Role) -> Result<Repository, Failure> {
    open_choice_for(context, choice, role, OpenPurpose::Other)
}

fn open_choice_for(
    context: &Context,
    choice: &RepositoryChoice,
    role: Role,
    purpose: OpenPurpose,
) -> Result<Repository, Failure> {
    let paths = context.local_paths()?;
    let client = store(context, choice, ExpectedContents::Repository)?;
    prefetch::with_config(&client, &paths.state, role);
    let config = match load_config(&client) {
        Ok(config) => config,
        Err(error) => return open_without_config(context, choice, client, paths, &error),
    };
    let pinned = choice.fingerprint.as_deref();
    // Before asking for a passphrase, make sure that this is the right repository.
    check_fingerprint(&client, &config, pinned, &paths)?;
    rotation::check_connected_disk(context, (&client, &config), purpose == OpenPurpose::Backup)?;
    prefetch::with_key(&client, &paths.state, &config, purpose);
    let repository = if choice.identity_files.is_empty()
        && matches!(choice.passphrase, None | Some(PassphraseSource::Terminal))
    {
        open_with_prompt(&client, &config, choice, role, &paths)?
    } else {
        open_with(client, config, &Credentials::load(choice)?, role, pinned, paths)?
    };
    warn_of_rollback(context, &repository);
    Ok(repository)
}

/// Opens a repository with a passphrase typed at the terminal, asking again after a typo.
fn open_with_prompt(
    client: &Client,
    config: &Config,
    choice: &RepositoryChoice,
    role: Role,
    paths: &LocalPaths,
) -> Result<Repository, Failure> {
    let mut attempts_left = ATTEMPTS_MAX;
    loop {
        let identities = passphrase_identities(&PassphraseSource::Terminal, choice)?;
        let (client, config, pinned) = (client.clone(), config.clone(), choice.fingerprint.as_deref());
        let opened = Repository::open(client, config, &identities, role, pinned, paths.clone());
        attempts_left -= 1;
        match opened {
            Err(OpenError::Slot(SlotError::WrongPassphrase { .. })) if attempts_left > 0 => {
                prompts().show_message("This passphrase does not open the repository; try again.");
            }
            opened => return opened.map_err(Failure::from),
        }
    }
}

/// Opens a repository given its config: with a matching exported key, or else through a key slot.
pub fn open_with(
    client: Client,
    mut config: Config,
    credentials: &Credentials,
    role: Role,
    pinned: Option<&str>,
    paths: LocalPaths,
) -> Result<Repository, Failure> {
    let id = config.public.id;
    let matching_export = credentials.exports.iter().find(|export| export.public().id == id);
    let opened = match matching_export {
        Some(export) => {
            export.add_missing_generations(&mut config);
            let keyring = export.keyring(&config, SystemClock.now())?;
            Repository::from_parts(client, config, keyring, pinned, paths)
        }
        None if credentials.identities.is_empty() && !credentials.exports.is_empty() => {
            return Err(Failure::new(
                ErrorKind::Key,
                format!("the exported key belongs to another repository; this one has the id {id}"),
            ));
        }
        None => Repository::open(client, config, &credentials.identities, role, pinned, paths),
    };
    opened.map_err(Failure::from)
}

/// Opens a repository whose config is lost. This needs an exported key, which contains the same data.
pub(crate) fn open_without_config(
    context: &Context,
    choice: &RepositoryChoice,
    client: Client,
    paths: LocalPaths,
    error: &ConfigError,
) -> Result<Repository, Failure> {
    let failure = match (error.kind(), context.global.as_of) {
        // With `--as-of`, do not suggest creating a repository.
        (ErrorKind::NoRepository, Some(time)) => {
            let (location, time) = (client.location(), format::rfc3339(time));
            Failure::new(
                ErrorKind::NoRepository,
                format!("there was no repository at {location} at {time} yet"),
            )
            .hint("specify a later time; times without a zone use this machine's time zone")
        }
        // The repository was used before, so suggest mounting its disk rather than creating a new one.
        (ErrorKind::NoRepository, None)
            if matches!(error, ConfigError::NoRepository { .. }) && was_used(&paths, &client.location()) =>
        {
            missing_repository_error(context, &client.location())
        }
        _ => Failure::from(error),
    };
    let is_config_lost = matches!(error.kind(), ErrorKind::NoRepository | ErrorKind::Damage);
    let is_foreign = matches!(error, ConfigError::Foreign { .. } | ConfigError::Occupied { .. });
    if !is_config_lost || is_foreign || choice.identity_files.is_empty() {
        return Err(failure);
    }
    let credentials = Credentials::from_files(choice)?;
    let Some(export) = credentials.exports.first() else { return Err(failure) };
    let (config, keyring) = export.rebuild_config(context.clock.now())?;
    if !copies::key_matches_repository(&client, &keyring)? {
        let text = format!("the exported key belongs to another repository, not to {}", client.location());
        return Err(if error.kind() == ErrorKind::Damage {
            Failure::new(ErrorKind::Key, text)
        } else {
            failure
        });
    }
    let opened = Repository::from_parts(client, config, keyring, choice.fingerprint.as_deref(), paths)?;
    context.output.note(&format!(
        "lifeboat: warning: {}; using the settings in the exported key instead",
        escape::lines(failure.message())
    ));
    warn_of_rollback(context, &opened);
    Ok(opened)
}

/// To be called after snapshots were brought back, so that the exit status reports only those that are still lost.
pub fn recheck_lost_snapshots(context: &Context, repository: &Repository) {
    context.has_lost_snapshots.set(!compute::lost_heads(repository).is_empty());
}

/// Warns if the repository has lost snapshots that this machine made. The repository may have been rolled
/// back, in which case `latest` may be an older snapshot. Every command repeats the warning until it is
/// acknowledged.
fn warn_of_rollback(context: &Context, repository: &Repository) {
    // A replica that is left out may have them, and has a warning of its own.
    let set = crate::replicas::replica_set(repository.client());
    if context.global.as_of.is_some() || set.is_ok_and(|set| set.diverged_members().next().is_some()) {
        return;
    }
    let lost_heads = compute::lost_heads(repository);
    let Some(first) = lost_heads.first() else { return };
    context.has_lost_snapshots.set(true);
    let options: Vec<String> = lost_heads.iter().map(|key| format!("--accept {key}")).collect();
    let location = repository.client().location();
    let is_disk =
        repository.client().store().replicas().is_none() && Scheme::of(&location) == Scheme::Directory;
    let rotation_hint =
        if is_disk { "; if you rotate a copy with its original, see lifeboat-rotating-disks(7)" } else { "" };
    context.output.warning(&format!(
        "the repository has lost {first}, which this machine made; somebody may have rolled the repository back to an \
         older state{rotation_hint}; if it was removed on purpose, run `lifeboat check {}`",
        options.join(" ")
    ));
}
