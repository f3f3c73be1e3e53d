//! Reports damage that is repairable from sidecars, and sidecars that are damaged or missing.
//!
//! The other stages of a check reconstruct objects transparently, so they report only unrecoverable damage.

use std::collections::{BTreeSet, HashSet};
use std::time::Instant;

use crate::base::ids::PackName;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::objects::ObjectListing;
use crate::maintain::check::report::FindingCollector;
use crate::maintain::check::selection::is_selected;
use crate::maintain::check::{CheckContext, CheckOptions, ReadData};
use crate::maintain::sidecars::{SidecarInspector, SidecarSizes, SidecarState};
use crate::pack::reader::pack_name;
use crate::repo::read::repair_log::RepairLog;
use crate::repo::remedy::Remedy;
use crate::store::key::ObjectKey;
use crate::store::sidecar;
use crate::sys::parallel;

/// Must run last. Returns the history of repaired objects, updated with this check's results. `used` has the packs that
/// snapshots need, if that is known.
pub(crate) fn check_sidecars(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    listing: &ObjectListing,
    used_packs: Option<&HashSet<PackName>>,
    findings: &mut FindingCollector,
) -> Result<RepairLog, CheckError> {
    let inspector = SidecarInspector::new(context.repository);
    let mut repairs =
        if context.is_historical { RepairLog::default() } else { context.repository.damage().mended.clone() };
    repairs.merge(&options.repair_log);
    let unrepaired: BTreeSet<ObjectKey> =
        repairs.unrepaired().filter(|_| !options.is_shard).flat_map(ObjectKey::new).collect();
    let object_of = |key: &ObjectKey| sidecar::object_of(key).unwrap_or_else(|| key.clone());
    let mut suspects = context.repository.repository().client().repair_tracker().repaired_keys();
    suspects.extend(unrepaired.iter().map(object_of));

    let mut to_inspect = Vec::new();
    for (key, sizes) in &listing.sidecars {
        let is_unused =
            pack_name(key.as_str()).zip(used_packs).is_some_and(|(name, used)| !used.contains(&name));
        if is_unused && sizes.object.is_none() {
            // A concurrent prune can delete a backup's packs before the backup adds their sidecars. This is an ordinary
            // missing pack, which `FindingCollector::downgrade_harmless` makes a warning.
            if suspects.contains(key) && !findings.mentions(key.as_str()) {
                findings.add_damage("pack-missing", key.as_str(), "it is not in the store", Remedy::Repair);
            }
        } else if suspects.contains(key)
            || sizes.sidecar == Some(0)
            || sizes.object == Some(0) && sizes.sidecar.is_some()
        {
            to_inspect.push((key, true));
        } else if sizes.object.and(sizes.sidecar).is_some()
            && (findings.pending_sidecar_checks.contains(key) || should_read(options, key))
        {
            to_inspect.push((key, findings.pending_sidecar_checks.contains(key)));
        }
    }
    let mut unresolved = BTreeSet::new();
    for (key, state) in inspect_all(context, options, &inspector, &to_inspect)? {
        if matches!(state, SidecarState::Mismatch | SidecarState::Unverified | SidecarState::Lost) {
            unresolved.insert(key.clone());
        }
        if matches!(state, SidecarState::Lost) && findings.mentions(key.as_str()) {
            repairs.retain(|name, _| name != key.as_str());
        }
        report_state(key, &state, listing.sidecars[key].object.is_some(), suspects.contains(key), findings);
    }
    let repairable: BTreeSet<&str> = findings.repairable_objects().collect();
    let is_resolved =
        |key: &&ObjectKey| !repairable.contains(key.as_str()) && !unresolved.contains(&object_of(key));
    unrepaired.iter().filter(is_resolved).for_each(|key| repairs.record_repaired(key.as_str(), context.now));
    let replaced = context.repository.repository().client().repair_tracker().replaced_keys();
    replaced.iter().for_each(|key| repairs.record_repaired(key.as_str(), context.now));
    repairable.iter().for_each(|key| repairs.record_damaged(key, context.now));
    repairs.expire(context.now);
    let is_unprotected = |(key, sizes): &(&ObjectKey, &SidecarSizes)| {
        inspector.is_unprotected(key, **sizes, &listing.gc_state.excluded)
            && !sidecar::key_of(key).iter().chain([*key]).any(|key| repairable.contains(key.as_str()))
    };
    findings.counts.unprotected_objects = listing.sidecars.iter().filter(is_unprotected).count() as u64;
    Ok(repairs)
}

/// Whether the small object `key` is among those that `options` ask to read. Packs and WAL files are selected
/// separately.
fn should_read(options: &CheckOptions, key: &ObjectKey) -> bool {
    let hash = blake3::hash(key.as_str().as_bytes());
    !key.kind().properties().is_bulk
        && options.read_data != ReadData::Damaged
        && is_selected(options.read_data, &PackName(std::array::from_fn(|at| hash.as_bytes()[at])))
}

/// The states of the objects that are `due`, without their contents. Objects not marked as urgent are skipped after
/// the deadline.
fn inspect_all<'k>(
    context: &CheckContext<'_>,
    options: &CheckOptions,
    inspector: &SidecarInspector<'_>,
    due: &[(&'k ObjectKey, bool)],
) -> Result<Vec<(&'k ObjectKey, SidecarState)>, CheckError> {
    let inspect = |(key, is_urgent): &&(&'k ObjectKey, bool)| {
        context.check_interrupt()?;
        let is_late = !is_urgent && options.deadline.is_some_and(|until| Instant::now() >= until);
        let mut state = if is_late { SidecarState::Unverified } else { inspector.inspect(key)? };
        if let SidecarState::Unprotected(body)
        | SidecarState::SidecarDamaged(body)
        | SidecarState::Repairable(body) = &mut state
        {
            drop(std::mem::take(body));
        }
        Ok::<_, CheckError>((*key, state))
    };
    let (large, small): (Vec<_>, Vec<_>) = due.iter().partition(|(key, _)| key.kind().properties().is_bulk);
    let mut states = parallel::try_map(
        context.repository.repository().client().concurrency(small.len()),
        &small,
        inspect,
    )?;
    states.extend(parallel::try_map(1, &large, inspect)?);
    Ok(states)
}

fn report_state(
    key: &ObjectKey,
    state: &SidecarState,
    is_stored: bool,
    is_suspect: bool,
    findings: &mut FindingCollector,
) {
    let name = key.as_str();
    match state {
        SidecarState::Repairable(_) if is_stored => {
            findings.add_repairable(
                "mendable",
                name,
                "it is damaged; its parity or redundant copy is used instead",
            );
        }
        // A record is of no use without its data.
        SidecarState::Repairable(_) if findings.has_lost_snapshot(key.split().1) => {}
        SidecarState::Repairable(_) => {
            findings.add_repairable("mendable", name, "it is missing; its redundant copy is used instead")
        }
        SidecarState::SidecarDamaged(_) => {
            let message = "this parity or redundant copy is damaged; the object itself is intact";
            findings.add_repairable("parity-damaged", &format!("{}{key}", sidecar::PREFIX), message);
        }
        SidecarState::Mismatch if is_suspect && !findings.mentions(name) => {
            let message = "it differs from its parity; only a restorer's key can repair it";
            findings.add_damage("parity-differs", name, message, Remedy::Repair);
        }
        SidecarState::Lost if key.kind().properties().is_bulk && !findings.mentions(name) => {
            findings.add_damage(
                "parity-exceeded",
                name,
                "it is damaged, and cannot be repaired",
                Remedy::ReadData,
            );
        }
        _ => {}
    }
}
