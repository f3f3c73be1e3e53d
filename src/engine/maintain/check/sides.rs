//! Reports damage that is repairable from sidecars, and sidecars that are damaged or missing.
//!
//! The other stages of a check reconstruct objects transparently, so they report only unrecoverable damage.

use std::collections::{BTreeSet, HashSet};
use std::time::Instant;

use crate::base::ids::PackName;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::objects::Listing;
use crate::maintain::check::report::Findings;
use crate::maintain::check::selection::is_selected;
use crate::maintain::check::{CheckOptions, Context, ReadData};
use crate::maintain::sides::{Condition, Examiner, Sizes};
use crate::pack::reader::pack_name;
use crate::repo::read::wear::Wear;
use crate::repo::remedy::Remedy;
use crate::store::key::Key;
use crate::store::side;
use crate::sys::parallel;

/// Must run last. Returns the history of repaired objects, updated with this check's results. `used` has the packs that
/// snapshots need, if that is known.
pub fn check_sides(
    context: &Context<'_>,
    options: &CheckOptions,
    listing: &Listing,
    used: Option<&HashSet<PackName>>,
    findings: &mut Findings,
) -> Result<Wear, CheckError> {
    let examiner = Examiner::new(context.repository);
    let mut wear = if context.is_past { Wear::default() } else { context.repository.damage().mended.clone() };
    wear.merge(&options.wear);
    let waiting: BTreeSet<Key> = wear.waiting().filter(|_| !options.is_shard).flat_map(Key::new).collect();
    let object_of = |key: &Key| side::object_of(key).unwrap_or_else(|| key.clone());
    let mut suspects = context.repository.repository().client().watch().mended();
    suspects.extend(waiting.iter().map(object_of));

    let mut due = Vec::new();
    for (key, sizes) in &listing.sides {
        let is_unused = pack_name(key.as_str()).zip(used).is_some_and(|(name, used)| !used.contains(&name));
        if is_unused && sizes.object.is_none() {
            // A concurrent prune can delete a backup's packs before the backup adds their sidecars. This is an ordinary
            // missing pack, which `Findings::settle` makes a warning.
            if suspects.contains(key) && !findings.mentions(key.as_str()) {
                findings.damage("pack-missing", key.as_str(), "it is not in the store", Remedy::Repair);
            }
        } else if suspects.contains(key)
            || sizes.side == Some(0)
            || sizes.object == Some(0) && sizes.side.is_some()
        {
            due.push((key, true));
        } else if sizes.object.and(sizes.side).is_some()
            && (findings.to_compare.contains(key) || is_read(options, key))
        {
            due.push((key, findings.to_compare.contains(key)));
        }
    }
    let mut unsettled = BTreeSet::new();
    for (key, condition) in examine_all(context, options, &examiner, &due)? {
        if matches!(condition, Condition::Disputed | Condition::Unjudged | Condition::Lost) {
            unsettled.insert(key.clone());
        }
        if matches!(condition, Condition::Lost) && findings.mentions(key.as_str()) {
            wear.retain(|name, _| name != key.as_str());
        }
        report(key, &condition, listing.sides[key].object.is_some(), suspects.contains(key), findings);
    }
    let mendable: BTreeSet<&str> = findings.mendable_objects().collect();
    let is_over = |key: &&Key| !mendable.contains(key.as_str()) && !unsettled.contains(&object_of(key));
    waiting.iter().filter(is_over).for_each(|key| wear.repaired(key.as_str(), context.now));
    let replaced = context.repository.repository().client().watch().replaced();
    replaced.iter().for_each(|key| wear.repaired(key.as_str(), context.now));
    mendable.iter().for_each(|key| wear.found(key, context.now));
    wear.expire(context.now);
    let is_unprotected = |(key, sizes): &(&Key, &Sizes)| {
        examiner.is_unprotected(key, **sizes, &listing.standing.excluded)
            && !side::key_of(key).iter().chain([*key]).any(|key| mendable.contains(key.as_str()))
    };
    findings.counts.unprotected_objects = listing.sides.iter().filter(is_unprotected).count() as u64;
    Ok(wear)
}

/// Whether the small object `key` is among those that `options` ask to read. Packs and WAL files are selected
/// separately.
fn is_read(options: &CheckOptions, key: &Key) -> bool {
    let hash = blake3::hash(key.as_str().as_bytes());
    !key.kind().traits().is_bulk
        && options.read_data != ReadData::Damaged
        && is_selected(options.read_data, &PackName(std::array::from_fn(|at| hash.as_bytes()[at])))
}

/// The conditions of the objects that are `due`, without their bytes. Those that are not marked as urgent are
/// skipped once the time is up.
fn examine_all<'k>(
    context: &Context<'_>,
    options: &CheckOptions,
    examiner: &Examiner<'_>,
    due: &[(&'k Key, bool)],
) -> Result<Vec<(&'k Key, Condition)>, CheckError> {
    let examine = |(key, is_urgent): &&(&'k Key, bool)| {
        context.check()?;
        let is_late = !is_urgent && options.until.is_some_and(|until| Instant::now() >= until);
        let mut condition = if is_late { Condition::Unjudged } else { examiner.examine(key)? };
        if let Condition::Unprotected(body) | Condition::SideDamaged(body) | Condition::Mendable(body) =
            &mut condition
        {
            drop(std::mem::take(body));
        }
        Ok::<_, CheckError>((*key, condition))
    };
    let (large, small): (Vec<_>, Vec<_>) = due.iter().partition(|(key, _)| key.kind().traits().is_bulk);
    let mut found =
        parallel::try_map(context.repository.repository().client().at_once(small.len()), &small, examine)?;
    found.extend(parallel::try_map(1, &large, examine)?);
    Ok(found)
}

fn report(key: &Key, condition: &Condition, is_stored: bool, is_suspect: bool, findings: &mut Findings) {
    let name = key.as_str();
    match condition {
        Condition::Mendable(_) if is_stored => {
            findings.mendable("mendable", name, "it is damaged; its parity or spare is used");
        }
        // A record is of no use without its data.
        Condition::Mendable(_) if findings.has_lost_snapshot(key.split().1) => {}
        Condition::Mendable(_) => findings.mendable("mendable", name, "it is missing; its spare is used"),
        Condition::SideDamaged(_) => {
            let what = "this parity or spare is damaged; the object itself is intact";
            findings.mendable("parity-damaged", &format!("{}{key}", side::PREFIX), what);
        }
        Condition::Disputed if is_suspect && !findings.mentions(name) => {
            let what = "it differs from its parity; only a restorer's key can mend it";
            findings.damage("parity-differs", name, what, Remedy::Repair);
        }
        Condition::Lost if key.kind().traits().is_bulk && !findings.mentions(name) => {
            findings.damage("parity-exceeded", name, "it is damaged, and cannot be mended", Remedy::ReadData);
        }
        _ => {}
    }
}
