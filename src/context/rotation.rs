//! Tracks which rotating disk is at a repository's address, and copies the keys from one disk to the next; see
//! `repo::disk_rotation`.
//!
//! Replicas share one config, so a replica's disk keeps its label in a separate file. Only `status` relies on that
//! label.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::LocalDir;
use engine::base::role::Role;
use engine::repo::config::Config;
use engine::repo::config::disk::DiskLabel;
use engine::repo::disk_rotation::DiskKeyCache;
use engine::repo::keys::revoke::revoke;
use engine::repo::keys::slots::list_slots;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::{Repository, check_fingerprint};
use engine::repo::read::repair_log::RepairLog;
use engine::repo::validity::epoch_store;
use engine::store::client::Client;
use engine::store::directory_of;
use engine::store::key::RESERVED_SEGMENT;
use engine::store::location;
use engine::store::replicas::Replica;
use engine::store::replicas::spec::{self, ReplicaSpec};
use engine::store::scheme::Scheme;
use engine::sys::file::{create_private, create_private_dir, read_json, remove_if_present, write_json};
use engine::sys::lock::acquire_waiting;
use engine::text::{escape, format};
use monitoring::health::rotation::{
    DiskRotation, REPLICA_PREFIX, RotatingDisk, RotationStatus, UNLABELLED_NAME,
};

use crate::disks;
use crate::epochs::lock_epochs;
use crate::exit::Failure;
use crate::{Context, RepositoryChoice};

const ROTATION_FILE: &str = "disks";
const FILE_MAX_BYTES: u64 = 16 << 20;

pub fn load(context: &Context, location: &str) -> DiskRotation {
    context.state_dir().map(|state| load_from(&state, location)).unwrap_or_default()
}

pub(crate) fn load_from(state: &Path, location: &str) -> DiskRotation {
    read_json(&LocationPin::of(state, location).file(ROTATION_FILE), FILE_MAX_BYTES).unwrap_or_default()
}

/// Updates the rotation state of `location`, and returns it.
pub fn update(context: &Context, location: &str, change: impl Fn(&mut DiskRotation)) -> DiskRotation {
    let apply_change = || {
        let before = load(context, location);
        let mut after = before.clone();
        change(&mut after);
        (after != before, after)
    };
    let (is_changed, rotation) = apply_change();
    let Some(state) = context.state_dir().ok().filter(|_| is_changed) else { return rotation };
    let file = LocationPin::of(&state, location).file(ROTATION_FILE);
    // Jobs may run concurrently. Whatever prevents the lock prevents the write too, which is reported.
    let _lock =
        file.parent().map(|dir| create_private_dir(dir).map(|()| acquire_waiting(&dir.join("disks.lock"))));
    let (_, rotation) = apply_change();
    if let Err(error) = write_json(&file, &rotation) {
        context.listener.report_unusable_dir(LocalDir::State, &chain(&error));
    }
    rotation
}

/// A replica can also be opened on its own, and then its label is not read. So its state is stored under another key.
fn replica_key(location: &str) -> String {
    format!("{REPLICA_PREFIX}{location}")
}

/// A replica as messages name it: with its address, and its disk if several take turns.
pub fn replica_title(state: &Path, spec: &ReplicaSpec) -> String {
    let location = location::parse(&spec.url).map(|place| place.location()).unwrap_or_default();
    load_from(state, &replica_key(&location)).replica_title(&spec.name, &spec.url)
}

/// The rotation state of each address of `choice`.
pub fn rotations(context: &Context, choice: &RepositoryChoice) -> Vec<RotationStatus> {
    let rotation_status = |(number, url): (usize, &str)| {
        let location = location::parse(url).ok()?.location();
        let replica = choice.replicas.get(number);
        let location = if replica.is_some() { replica_key(&location) } else { location };
        Some(RotationStatus {
            repository: choice.title(),
            replica: replica.map(|spec| spec.name.clone()),
            is_required: replica.is_some_and(|spec| spec.role == spec::ReplicaRole::Required),
            swap_within: context.settings_of(choice).and_then(|settings| settings.swap_within),
            rotation: load(context, &location),
            location,
        })
    };
    choice.urls().enumerate().filter_map(rotation_status).collect()
}

/// The replicas of `choice`, without the unmounted mirrors whose absence `swap_within` allows. Listings show later what
/// they have missed.
pub(crate) fn expected_replicas(context: &Context, choice: &RepositoryChoice) -> Vec<ReplicaSpec> {
    let may_be_absent = |spec: &ReplicaSpec| {
        let swap_within = context
            .settings_of(choice)?
            .swap_within
            .filter(|_| spec.role == spec::ReplicaRole::Mirror && spec.url != choice.url)?;
        let status =
            rotations(context, choice).into_iter().find(|at| at.replica.as_ref() == Some(&spec.name))?;
        let last_backup = status.rotation.in_use().filter_map(|disk| disk.backed_up).max()?;
        Some(
            (swap_within.is_zero() || last_backup.plus(swap_within) > context.clock.now())
                && disks::is_disk_unmounted(context, &directory_of(&spec.url)?),
        )
    };
    choice
        .replicas
        .iter()
        .filter(|spec| context.expects_all_replicas.get() || may_be_absent(spec) != Some(true))
        .cloned()
        .collect()
}

/// Reports the disks that were not searched because they are not connected.
pub fn report_unsearched_disks(context: &Context) {
    let statuses = context.repository(None).map(|choice| rotations(context, &choice)).unwrap_or_default();
    let disconnected =
        statuses.iter().filter(|at| at.replica.is_none()).flat_map(|at| at.rotation.disconnected());
    let names = Vec::from_iter(disconnected.map(|disk| disk.name.as_str())).join(", ");
    if !names.is_empty() {
        context.output.note(&format!(
            "lifeboat: only the connected disk was searched; other backups are on {}",
            escape::text(&names)
        ));
    }
}

/// Whether `client` is one store, behind whose address there may be several disks.
fn may_rotate(client: &Client) -> bool {
    client.store().replicas().is_none() && Scheme::of(&client.location()).is_on_disk()
}

/// Updates the record of the disk that holds `config`, which is at the address of `client` now.
pub fn update_disk(
    context: &Context,
    (client, config): (&Client, &Config),
    change: impl Fn(&mut RotatingDisk),
) -> DiskRotation {
    if !may_rotate(client) {
        return DiskRotation::default();
    }
    let label =
        config.label().unwrap_or_else(|| DiskLabel { id: config.disk(), name: UNLABELLED_NAME.into() });
    update(context, &client.location(), |all| {
        change(all.record_connected(config.public.id, label.clone(), context.clock.now()))
    })
}

/// Updates the record of each disk among the replicas of `client`. Returns the rotation state of their addresses.
fn update_replica_disks(
    context: &Context,
    (client, config): (&Client, &Config),
    change: impl Fn(&Replica, &mut RotatingDisk),
) -> Vec<DiskRotation> {
    let members = client.replica_members();
    let updated = members.iter().filter_map(|member| {
        let (dir, store) = directory_of(&member.spec.url).zip(member.store())?;
        let (location, now) = (replica_key(&store.location()), context.clock.now());
        let (known, was_labelled) = (load(context, &location), label_file(&dir).exists());
        let label = load_or_create_label(&dir, known.next_unused_name(&member.spec.name))?;
        let was_added_elsewhere = was_labelled && known.disks.iter().all(|disk| disk.id != label.id);
        let slots = Client::new(store).ok().and_then(|own| list_slots(&own).ok()).unwrap_or_default();
        Some(update(context, &location, |all| {
            // Only the machine that has added this disk knows whether it has replaced one that was failing.
            all.disks.iter_mut().for_each(|disk| disk.is_incomplete &= !was_added_elsewhere);
            let disk = all.record_connected(config.public.id, label.clone(), now);
            disk.is_removed = false;
            disk.slots = slots.iter().map(|slot| slot.name.clone()).collect();
            change(member, disk);
            // Backups wait for such a replica, so a new disk there has replaced the old one, unless that comes back.
            if member.is_required() && !all.has_turned {
                all.disks.iter_mut().for_each(|disk| disk.is_removed = disk.id != label.id);
            }
        }))
    });
    updated.collect()
}

/// Records the disks among the replicas, and a backup time for those that the callback reports as complete. Returns the
/// rotating disks that may be damaged.
pub fn record_replicas(
    context: &Context,
    disk: (&Client, &Config),
    is_complete: impl Fn(&str) -> bool,
) -> Vec<RotatingDisk> {
    let now = context.clock.now();
    let updated = update_replica_disks(context, disk, |member, disk| {
        disk.backed_up = is_complete(&member.spec.name).then_some(now).or(disk.backed_up);
    });
    let rotating = updated.into_iter().filter(|all| all.in_use().count() > 1);
    rotating.filter_map(|mut all| all.disks.pop()).filter(|disk| disk.is_damaged).collect()
}

/// Records which of the connected disks a backup or a sync has left behind. One that is too small is excluded, and has
/// no store, so the disks are found by their directories.
pub fn record_incomplete(
    context: &Context,
    choice: &RepositoryChoice,
    is_complete: impl Fn(&str) -> Option<bool>,
) {
    for (spec, status) in choice.replicas.iter().zip(rotations(context, choice)) {
        let label = directory_of(&spec.url).and_then(|dir| read_label(&dir));
        if let (Some(label), Some(id), Some(is_complete)) =
            (label, status.rotation.repository, is_complete(&spec.name))
        {
            update(context, &status.location, |all| {
                all.record_connected(id, label.clone(), context.clock.now()).is_incomplete = !is_complete;
            });
        }
    }
}

/// Records the result of a check for the connected disks. The check read the replicas as one store, so any of them may
/// hold the unrepaired objects in `repair_log`.
pub fn record_check(context: &Context, disk: (&Client, &Config), is_damaged: bool, repair_log: &RepairLog) {
    let now = Some(context.clock.now());
    update_disk(context, disk, |disk| (disk.checked, disk.is_damaged) = (now, is_damaged));
    update_replica_disks(context, disk, |_, disk| {
        disk.suspects = repair_log.unrepaired().filter(|_| is_damaged).map(str::to_owned).collect();
        (disk.checked, disk.is_damaged) = (now, !disk.suspects.is_empty());
    });
}

fn label_file(dir: &Path) -> PathBuf {
    dir.join(RESERVED_SEGMENT).join("disk")
}

/// Returns the label of the replica in `dir`, creating one with `name` if there is none.
fn load_or_create_label(dir: &Path, name: String) -> Option<DiskLabel> {
    let file = label_file(dir);
    if !file.exists() {
        create_private(&file, &serde_json::to_vec(&DiskLabel::new(name)).ok()?).ok()?;
    }
    read_label(dir)
}

/// The label of the replica in `dir`. Its name is the replica's, a dash and a number.
pub fn read_label(dir: &Path) -> Option<DiskLabel> {
    read_json(&label_file(dir), FILE_MAX_BYTES)
}

/// Lets the replica in `dir` count as a new disk.
pub fn remove_label(dir: &Path) -> Result<(), Failure> {
    Ok(remove_if_present(&label_file(dir))?)
}

/// Copies to a reconnected disk the keys that changed in its absence, before any key is tried on it.
pub(crate) fn sync_keys_to_disk(context: &Context, choice: &RepositoryChoice, client: &Client) {
    let rotation = load(context, &client.location());
    // Over a network, reading the config again is only worthwhile if another disk is known.
    if !may_rotate(client)
        || rotation.disks.is_empty()
        || rotation.disks.len() == 1 && directory_of(&choice.url).is_none()
    {
        return;
    }
    let (Ok(config), Ok(paths)) = (Config::load(client), context.local_paths()) else { return };
    let is_only_disk = rotation.disks.iter().all(|disk| disk.id == config.disk());
    if is_only_disk || check_fingerprint(client, &config, choice.fingerprint.as_deref(), &paths).is_err() {
        return;
    }
    let is_removed =
        update_disk(context, (client, &config), |_| ()).disks.last().is_some_and(|disk| disk.is_removed);
    if !is_removed
        && DiskKeyCache::load(&LocationPin::of(&paths.state, &client.location())).belongs_to(&config)
        && let Err(failure) = exchange_keys(context, (client, &config))
    {
        context.listener.warn(&format!("cannot update the keys on this disk: {}", failure.message()));
    }
}

/// Synchronises the keys on the disk with this machine's copy, and returns them.
fn exchange_keys(context: &Context, (client, config): (&Client, &Config)) -> Result<DiskKeyCache, Failure> {
    let pin = LocationPin::of(&context.state_dir()?, &client.location());
    let mut key_cache = DiskKeyCache::load(&pin);
    if update_disk(context, (client, config), |_| ()).disks.len() > 1 && key_cache.belongs_to(config) {
        key_cache.sync_to_disk(client, &Config::load(client)?)?;
    }
    key_cache.update_from_disk(client, config)?;
    key_cache
        .save(&pin)
        .unwrap_or_else(|error| context.listener.report_unusable_dir(LocalDir::State, &chain(&error)));
    update_disk(context, (client, config), |disk| disk.slots = key_cache.slots());
    Ok(key_cache)
}

/// Like `exchange_keys`, and also copies key revocations. Does nothing without a restorer's key.
pub fn sync_keys_and_revocations(context: &Context, repository: &Repository) -> Result<(), Failure> {
    let (client, config, keyring) = (repository.client(), repository.config(), repository.keyring());
    if !may_rotate(client) || Scheme::of(&client.location()).has_policy() || keyring.role() < Role::Restorer {
        return Ok(());
    }
    let mut key_cache = exchange_keys(context, (client, config))?;
    // The command itself reports a damaged record.
    let Ok(newest) = epoch_store::newest(client, keyring) else { return Ok(()) };
    let missed_revocations: HashSet<_> =
        key_cache.revoked.iter().filter(|key| !newest.epoch.revoked.contains(key)).copied().collect();
    if !missed_revocations.is_empty() && load(context, &client.location()).disks.len() > 1 {
        let _epoch_lock = lock_epochs(repository)?;
        revoke(client, keyring, config, &missed_revocations, context.clock.now())?;
    }
    key_cache.revoked.extend(newest.epoch.revoked);
    // `exchange_keys` has reported a state directory that cannot be written.
    let _ = key_cache.save(&LocationPin::of(&context.state_dir()?, &client.location()));
    Ok(())
}

/// To be called after keys were added, removed or rotated. Warns about the disks that still have the old keys.
pub fn on_keys_changed(context: &Context, repository: &Repository) {
    if let Err(failure) = sync_keys_and_revocations(context, repository) {
        context
            .output
            .warning(&format!("this change reaches other disks only after a backup: {}", failure.message()));
    }
    record_replicas(context, (repository.client(), repository.config()), |_| false);
    for (location, _) in repository.client().servers() {
        let location = if may_rotate(repository.client()) { location } else { replica_key(&location) };
        let names =
            Vec::from_iter(load(context, &location).disconnected().map(|disk| disk.name.clone())).join(", ");
        if !names.is_empty() {
            context.output.warning(&format!(
                "until it is next used, a disconnected disk ({names}) opens only with the old keys: keep the old kit \
                 and passphrase until then"
            ));
        }
    }
}

/// Refuses a backup to a disk that was removed, and warns other commands if another disk has newer backups.
pub(crate) fn check_connected_disk(
    context: &Context,
    (client, config): (&Client, &Config),
    is_backup: bool,
) -> Result<(), Failure> {
    let rotation = update_disk(context, (client, config), |_| ());
    let Some(connected_disk) = rotation.disks.last() else { return Ok(()) };
    if connected_disk.is_removed && is_backup {
        let text = format!(
            "the disk at {} is {}, which was removed with `disk remove`",
            client.location(),
            connected_disk.name
        );
        let hint = format!(
            "connect another disk, or add this one again: `{}`",
            add_command(context, &client.location())
        );
        return Err(Failure::new(ErrorKind::NoRepository, text).hint(hint));
    }
    if !is_backup
        && context.environment.get("LIFEBOAT_TASK").is_none()
        && let Some(RotatingDisk { name, backed_up: Some(time), .. }) = rotation.newer_disconnected()
    {
        let time = format::timestamp(*time);
        context.listener.warn(&format!(
            "the connected disk is {}; the newest backups, up to {time}, are on {name}",
            connected_disk.name
        ));
    }
    Ok(())
}

/// The command that adds the disk at `location`.
pub(crate) fn add_command(context: &Context, location: &str) -> String {
    let repositories =
        context.settings().map(|settings| Vec::from_iter(&settings.repository)).unwrap_or_default();
    let config = context
        .global
        .config
        .iter()
        .map(|path| format!(" --config {}", escape::shell(&path.to_string_lossy())));
    let repo = match repositories.iter().find(|(_, one)| location::is_same(&one.url, location)) {
        Some(_) if repositories.len() == 1 => String::new(),
        named => format!(" --repo {}", escape::shell(named.map_or(location, |(name, _)| name))),
    };
    format!("lifeboat disk add{repo}{}", String::from_iter(config))
}
