//! Adds a disk to a rotation, and ensures that each disk alone is enough to restore with a kit.

use std::sync::Arc;

use context::exit::Failure;
use context::opening::{self, Credentials};
use context::published::SiteFiles;
use context::scratch::ScratchDir;
use context::{Context, RepositoryChoice};
use context::{disks, rotation, unacknowledged};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::config::Config;
use engine::repo::config::disk::DiskLabel;
use engine::repo::disk_rotation::{DiskKeyCache, relabel};
use engine::repo::init::ensure_unused;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::stores::ExpectedContents;
use engine::repo::open::{LocalPaths, Repository};
use engine::store::client::Client;
use engine::store::directory::DirectoryStore;
use engine::store::replicas::status::ReplicaSetState;
use engine::store::{directory_of, location};
use monitoring::health::rotation::NAME_PREFIX;

/// Fails if a disk belongs at `url`, and none is mounted: the jobs would succeed on the machine's own disk.
pub fn ensure_mounted(context: &Context, url: &str) -> Result<(), Failure> {
    directory_of(url).map(|dir| disks::ensure_fstab_mounted(&dir)).transpose()?;
    if directory_of(url).is_some_and(|dir| disks::is_disk_unmounted(context, &dir)) {
        let failure = Failure::new(ErrorKind::NoRepository, format!("no disk is mounted for {url}"));
        return Err(failure.hint("mount the new disk where the others are mounted; nothing was changed"));
    }
    Ok(())
}

/// This machine's saved keys for the repository that is pinned at the location of `choice`.
pub fn load_saved_keys(context: &Context, choice: &RepositoryChoice) -> Result<DiskKeyCache, Failure> {
    let pin = LocationPin::of(&context.state_dir()?, &location::parse(&choice.url)?.location());
    let (key_cache, pinned) = (DiskKeyCache::load(&pin), choice.fingerprint.clone().or(pin.pinned()?));
    match key_cache.config().zip(pinned) {
        Some((config, pinned)) if config.fingerprint().check_pinned(&pinned, "").is_ok() => Ok(key_cache),
        _ => Err(Failure::new(ErrorKind::NoRepository, format!("this machine has no saved keys for {}", choice.title()))
            .hint("run this once with a disk that has the repository, and then with the new one; if there is none, `lifeboat \
                   init` creates a new repository")),
    }
}

/// Initialises the empty location of `choice` as a new disk of the repository that is pinned there.
pub fn add_empty_disk(
    context: &Context,
    choice: &RepositoryChoice,
    name: Option<&String>,
) -> Result<Repository, Failure> {
    ensure_mounted(context, &choice.url)?;
    let (key_cache, scratch) =
        (load_saved_keys(context, choice)?, ScratchDir::create(None, "keys", context)?);
    let key_store = Client::new(Arc::new(DirectoryStore::create(scratch.path.join("keys"))?))?;
    key_cache.write_to_scratch(&key_store)?;
    let (config, paths) = (Config::load(&key_store)?, context.local_paths()?);
    let scratch_paths = LocalPaths { state: scratch.path.join("state"), ..paths.clone() };
    let template = opening::open_with(
        key_store,
        config,
        &Credentials::load(choice)?,
        Role::Restorer,
        None,
        scratch_paths,
    )?;
    template.keyring().require_role(Role::Restorer, "adding a disk")?;
    let client = opening::store(context, choice, ExpectedContents::Nothing)?;
    ensure_unused(&client)?;
    key_cache.init_disk(&client, (template.config(), template.keyring()), &label(context, &client, name))?;
    reopen(context, choice, &template.with_client(client))
}

/// Relabels the cloned disk that holds `repository`, so that it counts as a separate disk.
pub fn add_cloned_disk(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
    name: Option<&String>,
) -> Result<Repository, Failure> {
    let client = repository.client();
    relabel(client, (repository.config(), repository.keyring()), &label(context, client, name))?;
    reopen(context, choice, repository)
}

fn label(context: &Context, client: &Client, name: Option<&String>) -> DiskLabel {
    DiskLabel::new(
        name.cloned()
            .unwrap_or_else(|| rotation::load(context, &client.location()).next_unused_name(NAME_PREFIX)),
    )
}

/// Reopens a disk with its newly written config.
fn reopen(
    context: &Context,
    choice: &RepositoryChoice,
    previous: &Repository,
) -> Result<Repository, Failure> {
    let (client, keyring, paths) = (previous.client(), previous.keyring().clone(), context.local_paths()?);
    let repository = Repository::from_parts(
        client.clone(),
        Config::load(client)?,
        keyring,
        choice.fingerprint.as_deref(),
        paths,
    )?;
    sync_keys_and_config(context, choice, &repository)?;
    Ok(repository)
}

/// Writes to a rotating disk what a kit needs besides the snapshots: the keys, and this machine's configuration.
pub fn sync_keys_and_config(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
) -> Result<(), Failure> {
    disks::record_mounts(context, choice);
    let (disk, sync_result) = (
        (repository.client(), repository.config()),
        rotation::sync_keys_and_revocations(context, repository),
    );
    // A single disk is always up to date.
    let [_, .., connected_disk] = &rotation::update_disk(context, disk, |_| ()).disks[..] else {
        return Ok(());
    };
    sync_result?;
    let path = config::locate(context.global.config.as_deref(), &context.environment);
    if let Some(path) =
        path.filter(|_| choice.name.is_some() && repository.keyring().role() == Role::Restorer)
    {
        let files = SiteFiles::read(&path, context)?;
        let digest = Some(files.digest(&choice.title()));
        if connected_disk.published != digest {
            files.publish(&repository.with_newest_keys()?)?;
            rotation::update_disk(context, disk, |disk| disk.published.clone_from(&digest));
        }
    }
    Ok(())
}

/// Records that the connected disks have received a backup or a copy. `completed_job` has the `HOST/JOB` of a snapshot that
/// lacks no source, and its time. Returns false if a disk and the kit may not be enough to restore.
pub fn record_write(
    context: &Context,
    (choice, repository): (&RepositoryChoice, &Repository),
    replicas: Option<&ReplicaSetState>,
    completed_job: Option<(String, Timestamp)>,
) -> bool {
    let disk = (repository.client(), repository.config());
    let is_complete = |name: &str| {
        replicas.iter().flat_map(|set| &set.replicas).any(|one| one.name == name && one.state == "ok")
    };
    let damaged = rotation::record_replicas(context, disk, is_complete);
    rotation::record_incomplete(context, choice, |name| Some(is_complete(name)));
    unacknowledged::settle(context, choice, disk)
        .inspect(|text| context.output.warning(&format!("{text}; connect it")));
    for disk_name in &damaged {
        context.output.warning(&format!(
            "the last check of {} found damage; run `lifeboat repair` before you unplug it",
            disk_name.name
        ));
    }
    rotation::update_disk(context, disk, |disk| {
        disk.backed_up = Some(context.clock.now());
        disk.newest.extend(completed_job.clone());
    });
    let warn = |failure: Failure| {
        context
            .output
            .warning(&format!("this disk may lack the newest keys or configuration: {}", failure.message()));
    };
    sync_keys_and_config(context, choice, repository).map_err(warn).is_ok() && damaged.is_empty()
}
