//! Records for `status` the damage that commands meet on their way: objects that had to be repaired on read, of which it
//! also warns, and packs that a backup has found missing.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use engine::backup::report::MissingPacks;
use engine::base::error_kind::chain;
use engine::base::time::Clock as _;
use engine::base::warnings;
use engine::repo::read::repair_log::RepairLog;
use engine::store::error::StoreError;
use engine::store::location;
use engine::store::scheme::Scheme;
use engine::store::sidecar::tracker::{RepairEvent, RepairObserver};
use engine::store::{directory_of, sidecar};
use engine::sys::clock::SystemClock;
use engine::sys::error::SysResult;
use monitoring::health::missing_packs::MissingPackLog;
use monitoring::health::rotation::DiskRotation;
use monitoring::health::wear::StoredRepairLog;

use crate::exit::Failure;
use crate::rotation;
use crate::secrets::OtherKeys;
use crate::{Context, RepositoryChoice};

/// Maximum number of repaired objects that one command names. `check` lists all.
const LISTED_MAX: usize = 3;

/// The canonical location of the repository at `url`, however that is spelled.
fn canonical_location(url: &str) -> String {
    match directory_of(url) {
        Some(path) => path.canonicalize().unwrap_or(path).to_string_lossy().into_owned(),
        None => url.split('?').next().unwrap_or(url).trim_end_matches('/').to_owned(),
    }
}

fn disks_at(state: &Path, url: &str) -> DiskRotation {
    location::parse(url).map(|place| rotation::load_from(state, &place.location())).unwrap_or_default()
}

/// Like `canonical_location`, for the disk that is connected now. Each rotating disk has its own repair log.
fn disk_key(state: &Path, url: &str) -> String {
    let rotation = disks_at(state, url);
    canonical_location(url) + &rotation.disks.last().map(|disk| disk.id.suffix()).unwrap_or_default()
}

pub(crate) fn observer(context: &Context, choice: &RepositoryChoice) -> RepairObserver {
    let (output, title, url) = (context.output, choice.title(), choice.url.clone());
    let state = context.state_dir().ok().filter(|_| choice.as_of.is_none());
    let replicas = choice.replicas.clone();
    let (is_silent, count) = (context.lists_damage.get(), Mutex::new(0));
    RepairObserver(Arc::new(move |incident| match incident {
        RepairEvent::Unprotected(error) => {
            output.warning(&format!(
                "some data is stored without parity or a redundant copy: {}",
                describe_sidecar_error(error)
            ));
        }
        RepairEvent::Repaired(_) if is_silent => {}
        RepairEvent::Repaired(key) | RepairEvent::Replaced { key, .. } => {
            let mut count = count.lock().unwrap_or_else(PoisonError::into_inner);
            *count += 1;
            // The replicas give their own warning.
            if *count <= LISTED_MAX && matches!(incident, RepairEvent::Repaired(_)) {
                output.warning(&format!(
                    "{key} is damaged or missing, and was repaired in memory; the disk of {title} may be \
                     failing: run `lifeboat repair`"
                ));
            }
            if let Some(state) = &state {
                let mut record = StoredRepairLog::load(state, title.clone(), disk_key(state, &url));
                record.wear.record_damaged(key.as_str(), SystemClock.now());
                if let RepairEvent::Replaced { replica, .. } = incident {
                    let spec = replicas.iter().find(|one| one.name == replica);
                    record.replicas.extend(spec.map(|spec| rotation::replica_title(state, spec)));
                }
                warnings::record(record.save(state), "`status` will not show the damage that was repaired");
            }
        }
    }))
}

/// Why a sidecar was not stored, and what to do.
pub fn describe_sidecar_error(error: &StoreError) -> String {
    match error {
        StoreError::Denied { location, .. } if Scheme::of(location).has_policy() => {
            format!("{location} refuses {}; {}", sidecar::PREFIX, sidecar::REFUSAL_HINT)
        }
        error => format!("{}; once that is fixed, `lifeboat repair` adds the missing sidecars", chain(error)),
    }
}

/// Objects in the repository at `url` that this machine had to repair on read, and that no check has found intact
/// since.
pub fn pending_repairs(context: &Context, url: &str) -> RepairLog {
    let state = context.state_dir().ok().filter(|_| context.global.as_of.is_none());
    let mut repair_log = state
        .map(|state| StoredRepairLog::load(&state, String::new(), disk_key(&state, url)).wear)
        .unwrap_or_default();
    repair_log.retain(|_, entry| !entry.is_repaired);
    repair_log
}

/// Saves the repair log that `status` shows for the repository `title` at `url`.
pub fn save(context: &Context, title: &str, url: &str, repair_log: RepairLog) -> Result<(), Failure> {
    let state = context.state_dir()?;
    let earlier = StoredRepairLog::load(&state, title.to_owned(), disk_key(&state, url));
    Ok(StoredRepairLog { wear: repair_log, ..earlier }.save(&state)?)
}

/// The repair logs of the configured repositories under their names; without a configuration, all.
pub fn load_all(context: &Context) -> Result<Vec<StoredRepairLog>, Failure> {
    let (configured, state) = (configured_repositories(context)?, context.state_dir()?);
    let mut records = StoredRepairLog::list(&state);
    records.retain_mut(|record| {
        let found = locate(&record.place, &configured, &state);
        if let Some(found) = &found {
            (record.repository, record.disk) = found.clone();
        }
        record.wear.expire(context.clock.now());
        !record.wear.is_empty() && (found.is_some() || configured.is_empty())
    });
    Ok(records)
}

/// Records the packs that a backup has `found` missing from `choice`.
pub fn save_missing_packs(
    context: &Context,
    choice: &RepositoryChoice,
    found: &MissingPacks,
) -> SysResult<()> {
    let Ok(state) = context.state_dir() else { return Ok(()) };
    MissingPackLog::update(
        &state,
        (choice.title(), disk_key(&state, &choice.url)),
        found,
        context.clock.now(),
    )
}

/// Like [`load_all`], for the packs that backups have found missing.
pub fn load_missing_packs(context: &Context) -> Result<Vec<MissingPackLog>, Failure> {
    let (configured, state) = (configured_repositories(context)?, context.state_dir()?);
    let mut records = MissingPackLog::list(&state);
    records.retain_mut(|record| {
        let found = locate(&record.place, &configured, &state);
        found.map(|(title, _)| record.repository = title).is_some() || configured.is_empty()
    });
    Ok(records)
}

fn configured_repositories(context: &Context) -> Result<Vec<RepositoryChoice>, Failure> {
    let names = context.settings()?.repository.keys();
    Ok(names.flat_map(|name| context.other_repository(name, &OtherKeys::default())).collect())
}

/// The title of the repository at a record's `place`, and the name of the disk if it has several.
fn locate(place: &str, configured: &[RepositoryChoice], state: &Path) -> Option<(String, Option<String>)> {
    configured.iter().find_map(|choice| {
        let (location, disks) = (canonical_location(&choice.url), disks_at(state, &choice.url).disks);
        let disk = disks.iter().find(|disk| place.strip_prefix(&location) == Some(&disk.id.suffix()));
        let name = disk.filter(|_| disks.len() > 1).map(|disk| disk.name.clone());
        disk.map_or(location == place, |disk| !disk.is_removed).then(|| (choice.title(), name))
    })
}
