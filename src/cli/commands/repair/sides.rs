//! The part of `lifeboat repair` that handles sidecars: parity and redundant copies.

use std::collections::BTreeSet;

use context::Context;
use context::browsing::remember_damage;
use context::exit::Failure;
use engine::maintain::check::report::CheckReport;
use engine::maintain::collect::error::CollectError;
use engine::maintain::sides::mend::{MendReport, Reach};
use engine::repo::open::Repository;
use engine::store::key::Key;

use crate::cli::commands::check::mending;
use crate::cli::commands::repair::Args;

/// Repairs the objects in `plan`, and scans as many others as `args` request.
pub fn repair(
    args: &Args,
    context: &Context,
    repository: &Repository,
    plan: &CheckReport,
) -> Result<MendReport, Failure> {
    // With an outdated key, every object encrypted since the last rotation would look damaged.
    if args.dry_run || repository.keyring().need_newest().is_err() {
        let mended = plan.mendable_objects().flat_map(Key::new).filter(|key| !key.kind().traits().has_spare);
        let sides_added = if args.quick { 0 } else { plan.counts.unprotected_objects };
        return Ok(MendReport { mended: mended.collect(), sides_added, ..MendReport::default() });
    }
    let reach = if args.quick {
        Reach::Damaged
    } else if context.repository(None)?.stores().are_buckets() {
        Reach::Unprotected
    } else {
        Reach::All
    };
    // A release without parity support may have recorded repairable objects as lost.
    run(context, repository, &plan.findings.iter().flat_map(|one| Key::new(&one.object)).collect(), reach)
}

/// Repairs objects, and records the outcome for the rest of the repair.
pub fn run(
    context: &Context,
    repository: &Repository,
    damaged: &BTreeSet<Key>,
    reach: Reach,
) -> Result<MendReport, Failure> {
    let indexed = repository.clone().load_index()?;
    let done = mending::run(context, &indexed, damaged, (reach, None))?;
    let mut known = indexed.damage().clone();
    done.update(&mut known, context.clock.now());
    if known != *indexed.damage() {
        remember_damage(context, &indexed, &known);
    }
    if context.interrupt()?.is_set() { Err(CollectError::Interrupted.into()) } else { Ok(done) }
}
