//! Finds every kind of damage in a repository.
//!
//! The check works from the outside in: object names and sizes, the signed index, the snapshot chains, every
//! byte of the packs (on request), and finally the trees, which show what the damage affects. Anything that
//! the current role cannot check is reported, never skipped silently.

mod attest;
mod chains;
mod damage;
pub mod error;
mod objects;
mod packs;
mod races;
mod records;
mod reindex;
mod replication;
pub mod report;
mod rows;
mod segments;
mod selection;
mod sidecars;
mod spares;
mod trees;
mod wal;

use std::time::{Duration, Instant};

use crate::base::error_kind::chain;
use crate::base::ids::ChunkKind;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::base::time::Timestamp;
use crate::maintain::check::damage::DamageMap;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::packs::CheckProgress;
use crate::maintain::check::report::{CheckReport, FindingCollector, PackVerification};
use crate::pack::reader::pack_key;
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::KnownDamage;
use crate::repo::read::repair_log::RepairLog;
use crate::repo::read::verified::VerifiedPacks;
use crate::store::key::ObjectKey;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum ReadData {
    /// None: check only names, sizes, index, snapshots and trees.
    #[default]
    None,
    All,
    /// The packs that were found damaged before, which may have been replaced since.
    Damaged,
    /// The `part`th of `part_count` parts, counted from 1: after `part_count` runs, every pack has been read.
    Subset {
        part: u32,
        part_count: u32,
    },
    /// At least this percentage of the packs and of their bytes, chosen by the seed.
    Percent {
        /// From 0 to 100.
        percent: f64,
        /// Each seed chooses different packs.
        seed: u64,
    },
}

#[derive(Clone, Debug, Default)]
pub struct CheckOptions {
    pub read_data: ReadData,
    /// Read only packs that have not been read completely for this long.
    pub max_age: Option<Duration>,
    /// Deadline after which no further pack is started.
    pub deadline: Option<Instant>,
    /// Only read packs: a separate run does the remaining checks once for all shards.
    pub is_shard: bool,
    /// Read the evidence of runs and drills, even if not all packs are read.
    pub reads_evidence: bool,
    /// With [`ReadData::Damaged`]: also read the packs whose header or directory is damaged.
    pub checks_pack_headers: bool,
    /// Do not replace bad copies of packs before checking.
    pub is_dry_run: bool,
    /// Read the copies on all replicas that are disks, and not only one.
    pub reads_all_disks: bool,
    /// Objects that readers on this machine have had to reconstruct. They are always checked.
    pub repair_log: RepairLog,
}

impl CheckOptions {
    /// True if this run must read every selected pack. With a time limit or `max_age`, later runs may read the rest.
    fn requires_all_selected(&self) -> bool {
        !matches!(self.read_data, ReadData::None | ReadData::Damaged)
            && self.max_age.is_none()
            && self.deadline.is_none()
    }
}

#[derive(Clone, Copy)]
pub struct CheckContext<'a> {
    pub repository: &'a IndexedRepository,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    /// Threads that read packs; at least 1.
    pub threads: usize,
    /// The current time, for the age of sessions.
    pub now: Timestamp,
    /// True when checking a past state of the repository, which predates this machine's local records.
    pub is_historical: bool,
}

impl CheckContext<'_> {
    /// Fails if an interrupt was requested.
    fn check_interrupt(&self) -> Result<(), CheckError> {
        if self.interrupt.is_set() { Err(CheckError::Interrupted) } else { Ok(()) }
    }
}

/// Checks the repository. Damage appears in the report; an error means that the check could not be
/// completed, for example because the store is unreachable.
pub fn check(context: &CheckContext<'_>, options: &CheckOptions) -> Result<CheckReport, CheckError> {
    let reload = || {
        let loaded = context.repository.repository().clone().load_index();
        loaded.map_err(|error| CheckError::Reload(Box::new(error)))
    };
    if let Err(error) = context.repository.repository().keyring().require_newest_keys() {
        // To this key, everything encrypted since the last rotation would look damaged.
        let mut findings = FindingCollector::default();
        objects::check_objects(context, &mut findings)?;
        findings.add_unchecked("the index, snapshots and packs", error.to_string());
        findings.lacks_key = true;
        return Ok(findings.finish(context.repository.damage().clone(), PackVerification::default()));
    }
    let mut progress = CheckProgress::default();
    let has_repaired = !options.is_dry_run && objects::repair_wrong_size_packs(context)?;
    let mut reloaded = has_repaired.then(reload).transpose()?;
    loop {
        let repository = reloaded.as_ref().unwrap_or(context.repository);
        if let Some(report) = check_once(&CheckContext { repository, ..*context }, options, &mut progress)? {
            return Ok(report);
        }
        reloaded = Some(reload()?);
    }
}

/// Makes one pass. Returns `None` if a listed pack has vanished, or a finding may be due to a concurrent writer: a
/// concurrent prune may have moved chunks to packs that only a newer index lists.
fn check_once(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    progress: &mut CheckProgress,
) -> Result<Option<CheckReport>, CheckError> {
    let mut findings = FindingCollector::default();
    let mut damage = DamageMap::default();
    context.monitor.event(MonitorEvent::Stage("checking objects"));
    let mut listing = objects::check_objects(context, &mut findings)?;
    context.monitor.event(MonitorEvent::Stage("checking the index"));
    context.repository.index().verify().map_err(|error| CheckError::Read(error.into()))?;
    let published = segments::check_segments(context, &listing, &mut findings)?;
    objects::check_packs(context, &mut listing, &mut findings, &mut damage)?;
    let mut verified = load_verified_packs(context, &mut findings);
    verified.retain(|pack| listing.packs.contains_key(pack));
    let snapshots = match context.repository.identities(ChunkKind::Meta) {
        _ if options.is_shard => None,
        Ok(_) if listing.is_epoch_lost => {
            findings.add_unchecked(
                "snapshots and trees",
                "the epoch record that lists the valid snapshots is lost",
            );
            None
        }
        Ok(_) => {
            context.monitor.event(MonitorEvent::Stage("checking snapshots"));
            Some(chains::check_snapshots(context, &published, &mut findings)?)
        }
        Err(error) => {
            findings.add_unchecked("snapshots and trees", chain(&error));
            findings.lacks_key = true;
            None
        }
    };
    if !options.is_shard {
        let reads_evidence = options.reads_evidence || options.read_data == ReadData::All;
        records::check_records(context, reads_evidence, &mut findings)?;
    }
    let damaged_wal = wal::check_wal_archives(context, options, snapshots.as_deref(), &mut findings)?;
    let vanished = progress.vanished.len();
    let newly_verified =
        packs::read_packs(context, options, &listing, &mut findings, &mut damage, &verified, progress)?;
    if progress.vanished.len() > vanished {
        return Ok(None);
    }
    if options.reads_all_disks && context.repository.repository().client().store().replicas().is_some() {
        let read = listing.packs.keys().filter(|pack| newly_verified.get(pack).is_some());
        findings.pending_sidecar_checks.extend(read.flat_map(|pack| ObjectKey::new(pack_key(pack))));
    }
    verified.extend(&newly_verified);
    let coverage = selection::measure_coverage(context, options, &listing, &verified);
    let (known, verification) =
        (context.repository.damage(), PackVerification { coverage, verified, fresh: newly_verified });
    if options.is_shard {
        let repaired = sidecars::check_sidecars(context, options, &listing, None, &mut findings)?;
        return Ok(Some(findings.finish(
            KnownDamage { log: damaged_wal, mended: repaired, ..damage.merge_known(known, &listing.packs) },
            verification,
        )));
    }
    packs::report_known_damage(context, &listing, &mut findings, &mut damage);
    let used_packs = match &snapshots {
        Some(snapshots) => {
            context.monitor.event(MonitorEvent::Stage("checking trees"));
            Some(trees::check_trees(context, snapshots, &mut damage, &mut findings)?)
        }
        None => None,
    };
    if used_packs.is_some() {
        replication::check_replication(context, &mut findings)?;
    }
    let unindexed =
        used_packs.iter().flatten().filter(|pack| !published.described_packs.contains(pack)).map(pack_key);
    if progress.races.needs_another_pass(
        context,
        listing.digest,
        findings.damaged_objects().chain(unindexed),
    )? {
        return Ok(None);
    }
    let may_reindex = options.read_data == ReadData::All && !context.is_historical;
    let is_index_incomplete = objects::check_unindexed_packs(
        context,
        &listing,
        &published.described_packs,
        used_packs.as_ref(),
        may_reindex,
        &mut findings,
    )?;
    let repaired = sidecars::check_sidecars(context, options, &listing, used_packs.as_ref(), &mut findings)?;
    if let Some(used) = &used_packs {
        findings.downgrade_harmless(known, used, is_index_incomplete);
    }
    let client = context.repository.repository().client();
    if let (Some(replicas), Some(offline_replica)) =
        (client.store().replicas(), client.unreachable_replicas().first())
    {
        findings.adjust_for_offline_replica(offline_replica, replicas.replica_set().is_incomplete());
    }
    let mut known_damage =
        KnownDamage { log: damaged_wal, mended: repaired, ..damage.merge_known(known, &listing.packs) };
    snapshots.iter().for_each(|checked| findings.update_known_damage(&mut known_damage, checked));
    Ok(Some(findings.finish(known_damage, verification)))
}

/// The packs that earlier checks have read completely.
fn load_verified_packs(context: &CheckContext<'_>, findings: &mut FindingCollector) -> VerifiedPacks {
    let repository = context.repository.repository();
    VerifiedPacks::load(repository.client(), repository.keyring()).unwrap_or_else(|error| {
        findings.add_remark(format!("{error}; treating every pack as never read"));
        VerifiedPacks::default()
    })
}

#[cfg(test)]
// Modules in the same layer may not import each other, even in tests, so this file is included twice.
#[allow(clippy::duplicate_mod)]
#[path = "../../browse/fixture.rs"]
pub(super) mod fixture;
#[cfg(test)]
mod tests;
