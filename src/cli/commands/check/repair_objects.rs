//! Repairs objects from parity or redundant copies, for `repair` and `check --repair`.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::Instant;

use context::Context;
use context::exit::Failure;
use context::repair_log;
use engine::base::error_kind::chain;
use engine::maintain::check::report::CheckReport;
use engine::maintain::collect::error::CollectError;
use engine::maintain::repair::small::repair_pairs;
use engine::maintain::sidecars::repair::{
    RepairScope, SidecarRepairOptions, SidecarRepairReport, repair_objects,
};
use engine::repo::read::IndexedRepository;
use engine::store::error::StoreError;
use engine::store::key::ObjectKey;
use engine::text::format;

/// Maximum number of write failures to warn about. The findings list every affected object.
const WARNINGS_MAX: usize = 3;

/// Repairs the `damaged` objects and those selected by `scope`. Warns about objects that cannot be written.
pub(crate) fn run(
    context: &Context,
    indexed: &IndexedRepository,
    damaged: &BTreeSet<ObjectKey>,
    (reach, until): (RepairScope, Option<Instant>),
) -> Result<SidecarRepairReport, Failure> {
    let (progress, interrupt) = (context.output.progress(), context.interrupt()?);
    let report = repair_objects(
        indexed,
        &SidecarRepairOptions { damaged, scope: reach, until, monitor: &*progress, interrupt },
    )?;
    progress.finish();
    report.failed.iter().take(WARNINGS_MAX).for_each(|(key, error)| warn_of_failure(context, key, error));
    if let Some(error) = &report.refusal {
        context.output.warning(&format!(
            "some data still has no parity or redundant copy: {}",
            repair_log::describe_sidecar_error(error)
        ));
    }
    Ok(report)
}

fn warn_of_failure(context: &Context, key: &ObjectKey, error: &StoreError) {
    let advice = match error {
        StoreError::Denied { .. } => {
            "no role may replace an object, so use credentials with full permissions"
        }
        StoreError::Full { .. } => "`lifeboat prune --delete-only` works despite this damage",
        StoreError::Io { source, .. } if source.kind() == ErrorKind::NotADirectory => {
            "a file has replaced the object's directory: move that file away"
        }
        _ if error.is_disk_error() => {
            "copy all data to another disk with `lifeboat copy`, then run fsck on this disk"
        }
        _ => "if the disk no longer accepts writes, copy all data to another disk with `lifeboat copy`",
    };
    context.output.warning(&format!("{key} cannot be rewritten: {}; {advice}", chain(error)));
}

/// Writes back the objects that a check found repairable, adds missing sidecars, and updates the check's report.
pub(crate) fn after_check(
    context: &Context,
    indexed: &IndexedRepository,
    report: &mut CheckReport,
    deadline: Option<Instant>,
) -> Result<SidecarRepairReport, Failure> {
    let damaged: BTreeSet<ObjectKey> = report.repairable_objects().flat_map(ObjectKey::new).collect();
    if damaged.is_empty() && report.counts.unprotected_objects == 0 {
        return Ok(SidecarRepairReport::default());
    }
    let mut repair_report = run(context, indexed, &damaged, (RepairScope::Unprotected, deadline))?;
    for (key, written) in repair_pairs(indexed.repository(), &damaged) {
        match written {
            Ok(()) => repair_report.repaired.extend([key]),
            Err(error) => warn_of_failure(context, &key, &error),
        }
    }
    if context.interrupt()?.is_set() {
        return Err(CollectError::Interrupted.into());
    }
    repair_report.update_known_damage(&mut report.known, context.clock.now());
    report.mark_repaired(&repair_report);
    report.remarks.extend(sidecars_added_line(repair_report.sidecars_added));
    Ok(repair_report)
}

/// The summary line for `count` new sidecars; `None` if there are none.
pub(crate) fn sidecars_added_line(count: u64) -> Option<String> {
    (count > 0).then(|| {
        format!("parity or a redundant copy added to {}", format::pluralize(count, "object", "objects"))
    })
}
