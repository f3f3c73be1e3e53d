//! The part of `lifeboat repair` that concerns parity and spares.

use std::collections::BTreeSet;

use crate::app::browsing::remember_damage;
use crate::app::context::Context;
use crate::app::exit::Failure;
use crate::cli::commands::check::mending;
use crate::cli::commands::repair::Args;
use crate::maintain::check::report::CheckReport;
use crate::maintain::collect::error::CollectError;
use crate::maintain::sides::mend::{MendReport, Reach};
use crate::repo::open::Repository;
use crate::store::key::Key;

/// Mends the objects of `plan`, and as many others as `args` ask for.
pub fn repair(
    args: &Args,
    context: &Context,
    repository: &Repository,
    plan: &CheckReport,
) -> Result<MendReport, Failure> {
    // To an older key, all that was sealed since the last rotation would look damaged.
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
    // A release without parity may have recorded as lost what can be mended.
    run(context, repository, &plan.findings.iter().flat_map(|one| Key::new(&one.object)).collect(), reach)
}

/// Mends, and records the outcome for the rest of the repair.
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
