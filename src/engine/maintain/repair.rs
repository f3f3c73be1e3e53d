//! Repairs what can be restored from intact data: small objects from their redundant copies, and the index from
//! the packs' own directories. Chunks salvaged from damaged packs are copied to new packs.
//!
//! The writer of a segment attests to its contents, so each pack is read completely and every chunk compared with its
//! id before the pack is added. That needs a restorer's key.
//!
//! A repair destroys nothing: what it replaces is quarantined (`repo::objects::quarantine`).

pub mod small;

use std::collections::{BTreeSet, HashSet};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::index::cache::missing_packs;
use crate::index::rows::{ChunkLocation, PackRow};
use crate::index::segment::{SegmentRows, segment_key, segment_name};
use crate::maintain::check::report::CheckReport;
use crate::maintain::collect::copier;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::segments::{self, SegmentScan};
use crate::pack::directory::PackDirectory;
use crate::pack::reader::pack_key;
use crate::repo::open::load_index::IndexAndPacks;
use crate::repo::open::{OpenError, Repository};
use crate::repo::read::damage::BadPack;
use crate::repo::read::{IndexedRepository, ReadError, pack_error};
use crate::repo::status::permit::QuarantinePermit;
use crate::repo::validity::epoch_store;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

/// The result of a repair, or of its dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct RepairReport {
    /// Damaged or missing objects, redundant copies and sidecars that were rewritten from their counterpart.
    pub objects_mended: Vec<String>,
    /// Objects that got parity or a redundant copy.
    pub sides_added: u64,
    /// Leftovers that were removed: redundant copies of deleted objects, and damaged ones that nothing needs.
    pub leftovers_deleted: Vec<String>,
    /// Decisions that were discarded because no copy is intact.
    pub decisions_dropped: u64,
    /// Forgotten snapshots made visible again, because a discarded decision may have reinstated them.
    pub snapshots_returned: u64,
    /// Other small objects without an intact copy.
    pub objects_lost: Vec<String>,
    pub segments_replaced: u64,
    /// Packs that were re-indexed because no readable segment described them.
    pub packs_indexed: u64,
    /// Intact chunks that were copied out of damaged packs.
    pub chunks_rescued: u64,
    /// Packs that are damaged or incomplete, with the reason; they are left alone.
    pub packs_unusable: Vec<(PackName, String)>,
    /// Packs that are missing or damaged, and have contents that no other pack has.
    pub packs_lost: Vec<PackName>,
    /// Where the objects that were replaced or removed are kept.
    pub kept_aside: Vec<String>,
    /// Small objects that the store refuses to return, and that were left alone.
    pub unchecked: Vec<String>,
}

/// Moves the damaged objects that `check_report` says nothing needs to `aside/`. Segments are left to
/// [`repair_index`], which first indexes their packs again.
pub fn quarantine_unneeded(
    repository: &Repository,
    check_report: &CheckReport,
    report: &mut RepairReport,
    is_dry_run: bool,
) -> Result<(), CollectError> {
    for finding in
        check_report.findings.iter().filter(|one| one.is_useless && segment_name(&one.object).is_none())
    {
        let key = ObjectKey::new(&finding.object)?;
        if !is_dry_run {
            match QuarantinePermit::quarantine(repository, &[&key], &mut report.kept_aside)?
                .delete(repository.client())
            {
                // The finding stays, and can be accepted.
                Err(StoreError::Denied { .. }) => continue,
                deleted => deleted?,
            }
        }
        report.leftovers_deleted.push(finding.object.clone());
    }
    Ok(())
}

/// Adds every intact pack that is in no segment to the index, then removes damaged segments.
pub fn repair_index(
    repository: &Repository,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
    is_dry_run: bool,
    now: Timestamp,
) -> Result<RepairReport, CollectError> {
    repository.keyring().require_role(Role::Restorer, "reading packs")?;
    let mut report = RepairReport::default();
    small::repair_small_objects(repository, &mut report, is_dry_run, now)?;
    // To an older key, everything encrypted since the last rotation would look damaged.
    repository.keyring().require_newest_keys()?;
    let epoch_state = epoch_store::read_state(repository.client(), repository.keyring())?;
    let IndexAndPacks { indexed, stored_packs: stored } =
        repository.clone().load_for_prune(&epoch_state.excluded)?;
    let SegmentScan { packs: described, damaged } = segments::scan(repository)?;
    let is_unindexed =
        |(name, _): &(&PackName, &u64)| !described.contains(name) && !epoch_state.excluded.contains(name);
    let mut unindexed: Vec<(PackName, u64)> =
        stored.iter().filter(is_unindexed).map(|(name, len)| (*name, *len)).collect();
    unindexed.sort_unstable();
    report.segments_replaced = damaged.len() as u64;
    let publisher = repository.keyring().certificate();
    monitor.event(MonitorEvent::Stage("reading packs"));
    monitor.event(MonitorEvent::Total {
        files: unindexed.len() as u64,
        bytes: unindexed.iter().map(|(_, len)| len).sum(),
    });
    let mut rows = SegmentRows::default();
    for (name, len) in unindexed {
        if interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        match verify_pack(&indexed, name, len) {
            Ok(directory) => {
                rows.add_pack(PackRow { name, kind: directory.kind, sealed_len: len }, &directory);
                report.packs_indexed += 1;
            }
            Err(ReadError::Fetch { source, .. }) if source.kind() != ErrorKind::Damage => {
                return Err(source.into());
            }
            Err(error) => report.packs_unusable.push((name, chain(&error))),
        }
        if rows.chunks.len() >= limits::SEGMENT_TARGET_CHUNKS && !is_dry_run {
            segments::write(repository, &mut std::mem::take(&mut rows), publisher, damaged.clone())?;
        }
        monitor.event(MonitorEvent::Advance { files: 1, bytes: len });
    }
    if !rows.packs.is_empty() && !is_dry_run {
        segments::write(repository, &mut rows, publisher, damaged.clone())?;
    }
    let mut lost =
        salvage_chunks(repository, &epoch_state.excluded, &mut report, (monitor, interrupt), is_dry_run)?;
    // A dry run has not copied the chunks of a damaged pack, but has read them.
    let is_salvaged = |name: &PackName| is_dry_run && stored.contains_key(name);
    lost.extend(lost_packs(repository)?.into_iter().filter(|name| !is_salvaged(name)));
    report.packs_lost = lost.into_iter().collect();
    // Delete the damaged segments last, once their packs have been re-indexed.
    for name in damaged.iter().filter(|_| !is_dry_run) {
        let key = ObjectKey::new(segment_key(name))?;
        QuarantinePermit::quarantine(repository, &[&key], &mut report.kept_aside)?
            .delete(repository.client())?;
    }
    Ok(report)
}

/// Copies the intact chunks of packs that are known to be damaged or have the wrong length, and of the
/// unusable ones in `report`. Returns the packs with a chunk that cannot be read anywhere.
fn salvage_chunks(
    repository: &Repository,
    excluded: &HashSet<PackName>,
    report: &mut RepairReport,
    (monitor, interrupt): (&dyn Monitor, &Interrupt),
    is_dry_run: bool,
) -> Result<BTreeSet<PackName>, CollectError> {
    let survey = repository.clone().load_with_all_packs()?;
    let (indexed, index) = (&survey.indexed, survey.indexed.index());
    let mut broken: HashSet<PackName> =
        missing_packs(&index.packs(), &survey.stored_packs).into_iter().collect();
    broken.extend(indexed.damage().packs.keys());
    broken.extend(report.packs_unusable.iter().map(|(name, _)| *name));
    broken.retain(|name| survey.stored_packs.contains_key(name) && !excluded.contains(name));
    let (mut to_copy, mut lost, mut seen) = (Vec::new(), BTreeSet::new(), HashSet::new());
    if broken.is_empty() {
        return Ok(lost);
    }
    indexed.index_unindexed_packs().map_err(CollectError::Repack)?;
    index.for_each(|id, place| to_copy.extend(broken.contains(&place.pack).then_some((*id, *place))));
    to_copy.sort_unstable_by_key(|(_, place)| (place.kind, place.pack, place.block_offset, place.offset));
    let mut intact = Vec::new();
    for (id, location) in to_copy {
        if interrupt.is_set() {
            return Err(CollectError::Interrupted);
        }
        let locations = index.locations(&id).map_err(OpenError::Index)?;
        if locations.iter().any(|other| !index.is_suspect(&other.pack)) || !seen.insert(id) {
            continue;
        }
        match indexed.read_chunk(location.kind, &id) {
            Ok(_) => intact.push((id, location)),
            Err(error) if error.kind() == ErrorKind::Damage => drop(lost.insert(location.pack)),
            Err(ReadError::Fetch { source, .. }) if source.is_denied_or_cold() => {
                lost.insert(location.pack);
            }
            Err(error) => return Err(CollectError::Repack(error)),
        }
    }
    report.chunks_rescued = intact.len() as u64;
    if !is_dry_run && !intact.is_empty() {
        copier::copy(&survey, &intact, monitor, interrupt, &|| false)?;
    }
    Ok(lost)
}

/// Missing or damaged packs whose contents exist in no other pack, excluding accepted losses. A pack is
/// present if any replica has it.
pub fn lost_packs(repository: &Repository) -> Result<Vec<PackName>, CollectError> {
    let deleted = epoch_store::read_state(repository.client(), repository.keyring())?.excluded;
    let IndexAndPacks { indexed, stored_packs: stored } = repository.clone().load_with_all_packs()?;
    let (index, damage) = (indexed.index(), indexed.damage());
    let trusted = index.trusted_packs();
    let mut missing: HashSet<PackName> = missing_packs(&index.packs(), &stored).into_iter().collect();
    missing.retain(|name| trusted.contains(name));
    let is_accepted = |name: &PackName| damage.accepted.keys().any(|known| known.ends_with(&pack_key(name)));
    let is_bad = |id: &ChunkId, location: &ChunkLocation| {
        let is_damaged = |bad: &BadPack| {
            bad.is_lost || bad.blocks.contains(&location.block_offset) || bad.chunks.contains(id)
        };
        missing.contains(&location.pack) || damage.packs.get(&location.pack).is_some_and(is_damaged)
    };
    let mut lost = BTreeSet::new();
    if missing.is_empty() && damage.packs.is_empty() {
        return Ok(Vec::new());
    }
    index.for_each(|id, place| {
        if is_bad(id, place) && !lost.contains(&place.pack) && !deleted.contains(&place.pack) {
            let is_elsewhere =
                index.locations(id).is_ok_and(|places| !places.iter().all(|place| is_bad(id, place)));
            if !is_elsewhere && !is_accepted(&place.pack) {
                lost.insert(place.pack);
            }
        }
    });
    Ok(lost.into_iter().collect())
}

/// Reads a pack of unknown kind and compares every chunk with its id.
fn verify_pack(indexed: &IndexedRepository, name: PackName, len: u64) -> Result<PackDirectory, ReadError> {
    let reader = match indexed.pack_reader(&name, ChunkKind::Meta, len) {
        Err(ReadError::Pack { .. }) => indexed.pack_reader(&name, ChunkKind::Data, len)?,
        reader => reader?,
    };
    let is_valid = |kind, id: &ChunkId, chunk: &[u8]| indexed.verify(kind, id, chunk);
    let read = reader.verify_all_chunks(&mut |range| indexed.fetch(&name, range), is_valid);
    read.map_err(|error| pack_error(name, error))
}
