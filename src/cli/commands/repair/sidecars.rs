//! The part of `lifeboat repair` that handles sidecars: parity and redundant copies.

use std::collections::BTreeSet;

use context::Context;
use context::browsing::save_damage;
use context::exit::Failure;
use engine::maintain::check::report::CheckReport;
use engine::maintain::collect::error::CollectError;
use engine::maintain::sidecars::repair::{RepairScope, SidecarRepairReport};
use engine::repo::open::Repository;
use engine::store::key::ObjectKey;

use crate::cli::commands::check::repair_objects;
use crate::cli::commands::repair::Args;

/// Repairs the objects in `plan`, and scans as many others as `args` request.
pub(crate) fn repair(
    args: &Args,
    context: &Context,
    repository: &Repository,
    plan: &CheckReport,
) -> Result<SidecarRepairReport, Failure> {
    // With an outdated key, every object encrypted since the last rotation would look damaged.
    if args.dry_run || repository.keyring().require_newest_keys().is_err() {
        let mended = plan
            .repairable_objects()
            .flat_map(ObjectKey::new)
            .filter(|key| !key.kind().properties().has_spare);
        let sides_added = if args.quick { 0 } else { plan.counts.unprotected_objects };
        return Ok(SidecarRepairReport {
            repaired: mended.collect(),
            sidecars_added: sides_added,
            ..SidecarRepairReport::default()
        });
    }
    let scope = if args.quick {
        RepairScope::Damaged
    } else if context.repository(None)?.stores().are_buckets() {
        RepairScope::Unprotected
    } else {
        RepairScope::All
    };
    // A release without parity support may have recorded repairable objects as lost.
    run(
        context,
        repository,
        &plan.findings.iter().flat_map(|one| ObjectKey::new(&one.object)).collect(),
        scope,
    )
}

/// Repairs objects, and records the outcome for the rest of the repair.
pub(crate) fn run(
    context: &Context,
    repository: &Repository,
    damaged: &BTreeSet<ObjectKey>,
    scope: RepairScope,
) -> Result<SidecarRepairReport, Failure> {
    let indexed = repository.clone().load_index()?;
    let report = repair_objects::run(context, &indexed, damaged, (scope, None))?;
    let mut known_damage = indexed.damage().clone();
    report.update_known_damage(&mut known_damage, context.clock.now());
    if known_damage != *indexed.damage() {
        save_damage(context, &indexed, &known_damage);
    }
    if context.interrupt()?.is_set() { Err(CollectError::Interrupted.into()) } else { Ok(report) }
}
