//! Replaces damaged copies with good ones from other replicas, for `replica sync --deep` and `repair`.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use serde::Serialize;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::index::rows::PackRow;
use crate::maintain::collect::error::CollectError;
use crate::pack::reader::is_meta_name;
use crate::repo::objects::copies::{CopyValidity, verify_copy};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::replicas::compare::{CompareDepth, ReplicaComparison};

const ALL_DAMAGED: &str = "all copies are damaged";

/// An object that could not be repaired.
#[derive(Serialize)]
pub struct UnrepairedObject {
    pub key: String,
    pub why: &'static str,
    /// True if no replica has a good copy.
    #[serde(skip)]
    pub is_lost: bool,
}

/// The damaged objects found, split by whether they were repaired.
#[derive(Default)]
pub struct HealReport {
    pub repaired: Vec<String>,
    pub unrepaired: Vec<UnrepairedObject>,
}

/// Compares the copies to this `depth`, and replaces bad ones with good ones; packs need a restorer's key.
/// Each bad copy is first handed to `quarantine`, which returns false if it must not be replaced.
pub fn heal(
    repository: &Repository,
    depth: CompareDepth,
    is_dry_run: bool,
    (monitor, interrupt): (&dyn Monitor, &Interrupt),
    quarantine: &mut dyn FnMut(&ObjectKey, &Bytes) -> bool,
) -> Result<HealReport, CollectError> {
    let indexed = repository.clone().load_index()?;
    let client = indexed.repository().client();
    let packs: HashMap<PackName, PackRow> =
        indexed.index().packs().into_iter().map(|row| (row.name, row)).collect();
    let comparison = compare(client, depth, monitor, interrupt)?;
    let differing: BTreeSet<&String> =
        comparison.replicas.iter().flat_map(|one| one.different.iter().chain(&one.unreadable)).collect();
    let mut report = HealReport::default();
    for name in differing {
        let Ok(key) = ObjectKey::new(name.clone()) else { continue };
        let spares =
            (spare::SPARE_RULES.spare_of)(&key).map(|name| client.copies(&name, limits::SNAPSHOT_MAX_BYTES));
        let spares = Vec::from_iter(spares.iter().flatten().filter_map(|copy| spare::decode(&key, copy)));
        // A pack that is not in the index is verified by its own directory.
        let row = |name: &PackName, body: &Bytes| {
            let kind = if is_meta_name(name) { ChunkKind::Meta } else { ChunkKind::Data };
            packs.get(name).copied().unwrap_or(PackRow { name: *name, kind, sealed_len: body.len() as u64 })
        };
        let verify = |body: &Bytes| match spares.is_empty() {
            true => verify_copy(indexed.repository().keyring(), &|name| Some(row(name, body)), &key, body),
            false if spares.contains(body) => CopyValidity::Valid,
            false => CopyValidity::Invalid,
        };
        let copies = client.copies(&key, limits::PACK_MAX_BYTES);
        let replace = |good: &Bytes| match is_dry_run {
            true => Ok(()),
            false if copies.iter().all(|copy| copy == good || quarantine(&key, copy)) => {
                replace_copies(client, &key, good)
            }
            false => Err("a bad copy cannot be quarantined"),
        };
        match good_copy(&key, &copies, &verify).and_then(replace) {
            Ok(()) => report.repaired.push(name.clone()),
            Err(why) => report.unrepaired.push(UnrepairedObject {
                key: name.clone(),
                why,
                is_lost: why == ALL_DAMAGED,
            }),
        }
    }
    Ok(report)
}

/// Compares the replicas of `client` to this `depth`. A single store has nothing to compare.
pub fn compare(
    client: &Client,
    depth: CompareDepth,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<ReplicaComparison, CollectError> {
    monitor.event(MonitorEvent::Stage("comparing"));
    let compared = client.with_replicas(|set| set.compare(depth, monitor, interrupt));
    if interrupt.is_set() { Err(CollectError::Interrupted) } else { Ok(compared.unwrap_or_default()) }
}

/// Whether stores that were apart may each have their own valid object under `key`. The earliest replica's then counts.
pub fn is_numbered_record(key: &str) -> bool {
    [ObjectKind::Evidence, ObjectKind::Runbook].contains(&ObjectKind::of(key))
}

/// One of the `copies` of `key` that verifies.
fn good_copy<'a>(
    key: &ObjectKey,
    copies: &'a [Bytes],
    verify: &dyn Fn(&Bytes) -> CopyValidity,
) -> Result<&'a Bytes, &'static str> {
    let verdicts: Vec<CopyValidity> = copies.iter().map(verify).collect();
    let valid = copies.iter().zip(&verdicts).filter(|(_, one)| **one == CopyValidity::Valid);
    let good = Vec::from_iter(valid.map(|(body, _)| body));
    let has_majority = |body: &&Bytes| copies.iter().filter(|other| other == body).count() * 2 > copies.len();
    match (good.iter().copied().find(has_majority), good.first()) {
        // After racing writes, several copies may verify; the copy held by a majority won the race.
        (Some(most), _) => Ok(most),
        (_, Some(first)) if good.iter().all(|body| body == first) || is_numbered_record(key.as_str()) => {
            Ok(first)
        }
        (_, Some(_)) => Err("several valid copies differ, and none has a majority"),
        // A majority proves nothing: a damaged copy may have been copied, or a power cut has hit two disks.
        _ if verdicts.contains(&CopyValidity::Unknown) => {
            Err("this key cannot verify the copies; use a restorer's key")
        }
        _ => Err(ALL_DAMAGED),
    }
}

/// Overwrites every other copy of `key` with `good`.
fn replace_copies(client: &Client, key: &ObjectKey, good: &Bytes) -> Result<(), &'static str> {
    match client.repair_copies(key, limits::PACK_MAX_BYTES, &|body| body == good) {
        Some(rescued) if rescued.is_on_all_replicas => Ok(()),
        Some(_) => Err("a replica could not be reached, or its copy could not be replaced"),
        None => Err("the good copy can no longer be read"),
    }
}
