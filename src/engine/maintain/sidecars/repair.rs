//! Writes reconstructed objects back, and adds sidecars to objects that lack them.
//!
//! Each object is finished by itself, so an interrupted run has lost nothing. What is written back is proven to be the
//! object, so the damaged bytes are not quarantined: they would only fill a failing disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;

use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::time::Timestamp;
use crate::base::{budget, limits};
use crate::maintain::budget::MemoryPool;
use crate::maintain::collect::error::CollectError;
use crate::maintain::sidecars::{SidecarInspector, SidecarSizes, SidecarState, inventory};
use crate::pack::reader::pack_name;
use crate::repo::objects::copies::has_replicas;
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::KnownDamage;
use crate::repo::validity::epoch_store;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::sidecar::layout::ShardLayout;
use crate::store::sidecar::ratio::ParityRatio;
use crate::store::sidecar::{self, file};
use crate::sys::parallel::{self, lock};

const MEMORY_MAX_BYTES: u64 = 512 << 20;

/// The objects that are read. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepairScope {
    /// Those that were found damaged.
    Damaged,
    /// Those that lack a sidecar.
    Unprotected,
    /// All that have one.
    All,
}

#[derive(Clone, Copy)]
pub struct SidecarRepairOptions<'a> {
    /// Keys of objects or of their sidecars.
    pub damaged: &'a BTreeSet<ObjectKey>,
    pub scope: RepairScope,
    /// After this deadline, only the `damaged` objects are read.
    pub until: Option<Instant>,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

#[derive(Debug, Default)]
pub struct SidecarRepairReport {
    /// Objects and sidecars that were repaired.
    pub repaired: BTreeSet<ObjectKey>,
    /// Those that could not be written.
    pub failed: BTreeMap<ObjectKey, StoreError>,
    /// Objects with more damage than their sidecars cover.
    pub lost: BTreeSet<ObjectKey>,
    pub sidecars_added: u64,
    /// Why no more sidecars were added.
    pub refusal: Option<StoreError>,
}

impl SidecarRepairReport {
    /// Brings the `known` damage up to date. The next check finds out what a lost object affects.
    pub fn update_known_damage(&self, known: &mut KnownDamage, now: Timestamp) {
        for key in &self.repaired {
            known.mended.record_repaired(key.as_str(), now);
            known.log.remove(key.as_str());
            known.packs.retain(|name, _| Some(*name) != pack_name(key.as_str()));
        }
        self.failed.keys().for_each(|key| known.mended.record_damaged(key.as_str(), now));
        for key in &self.lost {
            if let Some(name) = pack_name(key.as_str()) {
                known.packs.entry(name).or_default();
            } else if key.kind() == ObjectKind::Log {
                known.log.entry(key.to_string()).or_insert_with(|| "it cannot be repaired".into());
            }
        }
    }
}

/// Repairs the objects in the scope of `options`, the damaged objects first. After an interrupt, it returns what it has
/// done.
pub fn repair_objects(
    indexed: &IndexedRepository,
    options: &SidecarRepairOptions<'_>,
) -> Result<SidecarRepairReport, CollectError> {
    let inspector = SidecarInspector::new(indexed);
    let work = select_objects(&inspector, options)?;
    let (monitor, report) = (options.monitor, Mutex::new(SidecarRepairReport::default()));
    let bytes_of = |sizes: &SidecarSizes| sizes.object.max(sizes.sidecar).unwrap_or(0);
    monitor.event(MonitorEvent::Stage("repairing and adding parity"));
    let bytes = work.iter().map(|(.., sizes)| bytes_of(sizes)).fold(0, u64::saturating_add);
    monitor.event(MonitorEvent::Total { files: work.len() as u64, bytes });
    let memory = MemoryPool::new(MEMORY_MAX_BYTES.min(budget::MemoryBudget::current().limit_bytes() / 2));
    let threads = inspector.client().concurrency(work.len()).max(parallel::worker_count(0));
    parallel::try_map(threads, &work, |(scope, key, sizes)| {
        let _reservation = memory.reserve(bytes_of(sizes).saturating_mul(2));
        // The other replicas may still take it.
        let is_refused =
            sizes.sidecar.is_none() && !has_replicas(inspector.client()) && lock(&report).refusal.is_some();
        let is_late = options.until.is_some_and(|until| Instant::now() >= until);
        if !options.interrupt.is_set() && (*scope == RepairScope::Damaged || !is_late && !is_refused) {
            monitor.event(MonitorEvent::CurrentItem(key.as_str()));
            repair_one(&inspector, key, &report)?;
            monitor.event(MonitorEvent::Advance { files: 1, bytes: bytes_of(sizes) });
        }
        Ok::<_, StoreError>(())
    })?;
    Ok(report.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// The objects to read, each with the reason, in the order of the reasons.
fn select_objects(
    inspector: &SidecarInspector<'_>,
    options: &SidecarRepairOptions<'_>,
) -> Result<Vec<(RepairScope, ObjectKey, SidecarSizes)>, CollectError> {
    let client = inspector.client();
    let doomed = epoch_store::read_state(client, inspector.indexed.repository().keyring())?.excluded;
    let with_scope = |(key, sizes): (ObjectKey, SidecarSizes)| {
        let scope = if sidecar::key_of(&key).iter().chain([&key]).any(|key| options.damaged.contains(key)) {
            RepairScope::Damaged
        } else if inspector.is_unprotected(&key, sizes, &doomed) {
            RepairScope::Unprotected
        } else {
            sizes.object.and(sizes.sidecar).map(|_| RepairScope::All)?
        };
        (scope <= options.scope).then_some((scope, key, sizes))
    };
    let mut work: Vec<_> = inventory(&client.list("")?).into_iter().filter_map(with_scope).collect();
    work.sort_by_key(|(scope, ..)| *scope);
    Ok(work)
}

/// Fails only if the store cannot be read.
fn repair_one(
    inspector: &SidecarInspector<'_>,
    key: &ObjectKey,
    report: &Mutex<SidecarRepairReport>,
) -> Result<(), StoreError> {
    let record = |key: ObjectKey, result: Result<(), StoreError>| match result {
        Ok(()) => lock(report).repaired.extend([key]),
        Err(error) => lock(report).failed.extend([(key, error)]),
    };
    let mut state = inspector.inspect(key)?;
    if let SidecarState::Repairable(object) = state {
        let written = write_back(inspector, key, object);
        // This reads it back, and shows whether its sidecar is damaged too.
        state = if written.is_ok() { inspector.inspect(key)? } else { SidecarState::Unverified };
        let is_damaged = matches!(state, SidecarState::Repairable(_) | SidecarState::Lost);
        record(key.clone(), if is_damaged { Err(read_back_error(inspector, key)) } else { written });
    }
    match state {
        SidecarState::SidecarDamaged(object) => {
            sidecar::key_of(key)
                .into_iter()
                .for_each(|side| record(side, write_sidecar(inspector, key, &object)));
        }
        SidecarState::Unprotected(object) => match write_sidecar(inspector, key, &object) {
            Ok(()) => lock(report).sidecars_added += 1,
            Err(error) => lock(report).refusal = Some(error),
        },
        SidecarState::Lost => lock(report).lost.extend([key.clone()]),
        SidecarState::Intact
        | SidecarState::Repairable(_)
        | SidecarState::Mismatch
        | SidecarState::Deleted
        | SidecarState::Unverified => {}
    }
    Ok(())
}

fn write_back(inspector: &SidecarInspector<'_>, key: &ObjectKey, object: Bytes) -> Result<(), StoreError> {
    let client = inspector.client();
    // This leaves intact replicas alone.
    if client.repair_copies(key, limits::PACK_MAX_BYTES, &|copy| *copy == object).is_some() {
        return Ok(());
    }
    match client.put(key, object.clone()) {
        // A role may be allowed to create an object but not to replace it.
        Err(_) if client.stat(key).is_err_and(|error| error.is_not_found()) => {
            client.create_without_sidecar(key, object)
        }
        written => written,
    }
}

fn write_sidecar(inspector: &SidecarInspector<'_>, key: &ObjectKey, object: &[u8]) -> Result<(), StoreError> {
    let (client, size) = (inspector.client(), object.len() as u64);
    // Existing parity is maintained, even if this machine adds none.
    let default_layout = || ShardLayout::choose(inspector.sidecar_for(key)?, ParityRatio::DEFAULT, size);
    let Some(layout) = inspector.layout(key, size).or_else(default_layout) else { return Ok(()) };
    let body = file::encode(layout, object);
    client.store_sidecar(key, body.clone())?;
    if let Some(replica) = client
        .store()
        .replicas()
        .and_then(|all| all.replica_set().members_refusing_sidecars().next()?.store())
    {
        return Err(StoreError::Denied {
            location: replica.location(),
            key: sidecar::PREFIX.into(),
            action: "create",
            server_message: "".into(),
        });
    }
    if client.get_sidecar(key, size)? == Some(body) { Ok(()) } else { Err(read_back_error(inspector, key)) }
}

fn read_back_error(inspector: &SidecarInspector<'_>, key: &ObjectKey) -> StoreError {
    let source = std::io::Error::other("the data read back from the store differs from what was written");
    StoreError::Io { location: inspector.client().location(), key: key.to_string(), action: "repair", source }
}
