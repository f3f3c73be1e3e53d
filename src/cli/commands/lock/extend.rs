//! `lifeboat lock extend`: renews the locks of everything that must be kept.

use std::collections::HashSet;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::{locks, opening};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::{PackName, SnapshotId};
use engine::base::role::Role;
use engine::maintain::lock::chosen::ChosenSnapshots;
use engine::maintain::lock::extend::{self, ExtendPlan, ExtendResult, ObjectFailure};
use engine::maintain::lock::references::PackReferences;
use engine::maintain::lock::versions::{self, HiddenObjects};
use engine::maintain::lock::{self, LockStore, ObjectLockError, scope};
use engine::repo::open::Repository;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::parse_key;
use engine::repo::status::compute;
use engine::repo::status::retained::RetainedSet;
use engine::store::key::ObjectKey;
use engine::store::kind::ObjectKind;
use engine::store::vault::LockPolicy;
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::lock::ExtendArgs;

#[derive(Serialize)]
struct RenewalRow {
    name: Option<String>,
    location: String,
    objects: u64,
    asked: u64,
    renewed: u64,
    renew: Vec<String>,
    failures: Vec<ObjectFailure>,
}

/// Runs the command; objects that could not be locked are also written to `found`, for notifications.
pub(crate) fn run(args: &ExtendArgs, context: &Context, found: &mut String) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::open_stores(context, &choice)?;
    let locking: Vec<(&LockStore, LockPolicy)> =
        places.iter().filter_map(|place| Some((place, place.policy()?))).collect();
    if locking.is_empty() {
        return Err(locks::no_policy());
    }
    let window = locks::ages(args.window.window, &choice, &places).snapshots;

    let interrupt = context.interrupt()?;
    let repository = opening::repository(context, None, Role::Maintainer)?;
    // A failure to read the snapshots must not prevent renewing the locks.
    let statuses = (repository.keyring().role() >= Role::Maintainer).then(|| compute::current(&repository));
    let failed = statuses.as_ref().and_then(|statuses| statuses.as_ref().err());
    let failed = failed.map(|error| ObjectFailure::new(ObjectKind::Snapshot.prefix(), chain(error)));
    let statuses = statuses
        .and_then(Result::ok)
        .map(|statuses| (RetainedSet::of(&statuses, context.clock.now()), statuses));
    let indexed = lock::load_index(repository)?;
    let progress = context.output.progress();
    let renewing = lock::LockContext { monitor: &*progress, interrupt };
    let chosen = statuses
        .as_ref()
        .filter(|_| !args.all)
        .map(|(kept, statuses)| ChosenSnapshots::of(statuses, kept, window));
    let (mut wanted, mut unreadable) = renewal_scope(&indexed, chosen, &renewing)?;
    unreadable.extend(failed);
    wanted.keep_evidence = locks::ages(None, &choice, &places).evidence;
    wanted.verifier = statuses.as_ref().map(|(kept, _)| (indexed.repository(), kept));
    let rows =
        locking.iter().map(|(place, policy)| renew(args, context, (place, policy), &wanted, &renewing));
    let rows = rows.collect::<Result<Vec<RenewalRow>, ObjectLockError>>()?;
    progress.finish();
    let failed = !unreadable.is_empty() || rows.iter().any(|row| !row.failures.is_empty());
    found.push_str(&shortfall(&unreadable, &rows));
    if context.output.json {
        let (window_seconds, is_dry_run) = (window.as_secs(), args.dry_run);
        let schema = "lifeboat.lock-extend/1";
        context.output.document(&object! { schema, is_dry_run, window_seconds, unreadable, stores: rows })?;
    } else {
        report_unreadable(context, &unreadable);
        for ((place, _), row) in locking.iter().zip(&rows) {
            locks::report_failures(context, &place.display_name(), &row.failures);
            print_result(args, context, row)?;
        }
    }
    Ok(if failed { CommandOutcome::Reported(ErrorKind::Objective) } else { CommandOutcome::Done })
}

/// The objects that the `chosen` snapshots need, or everything in the index if none were selected or one is unreadable.
/// Also returns the unreadable snapshots.
fn renewal_scope<'a>(
    repository: &IndexedRepository,
    chosen: Option<ChosenSnapshots>,
    renewing: &lock::LockContext<'_>,
) -> Result<(RenewalScope<'a>, Vec<ObjectFailure>), ObjectLockError> {
    let Some(chosen) = chosen else {
        return Ok((
            RenewalScope { packs: repository.index().live_packs(), ..RenewalScope::default() },
            Vec::new(),
        ));
    };
    let ids = chosen.snapshots.iter().map(|one| one.id).collect();
    let (packs, unreadable) = PackReferences::of(repository, chosen, renewing)?.to_lock(repository)?;
    Ok((
        RenewalScope { packs, snapshots: unreadable.is_empty().then_some(ids), ..RenewalScope::default() },
        unreadable,
    ))
}

/// Summarises the locking failures: for each store, the count and the first failure.
fn shortfall(unreadable: &[ObjectFailure], rows: &[RenewalRow]) -> String {
    let of_rows = rows.iter().map(|row| (row.name.as_deref().unwrap_or(&row.location), &row.failures[..]));
    let all = of_rows.chain([("snapshots that cannot be read completely", unreadable)]);
    all.filter_map(|(name, failures)| {
        let first = failures.first()?;
        let count = format::counted(failures.len() as u64, "trouble", "troubles");
        Some(format!("{name}: {count}, the first: {}: {}\n", first.key, first.why))
    })
    .collect()
}

fn report_unreadable(context: &Context, unreadable: &[ObjectFailure]) {
    for failure in unreadable {
        context.output.warning(&format!("{} cannot be read completely: {}", failure.key, failure.why));
    }
    if !unreadable.is_empty() {
        context.output.warn(
            "warning: cannot determine which packs these snapshots need, so everything that the index \
             refers to is kept locked; run `lifeboat check`",
        );
    }
}

/// The objects to renew, in addition to those that every snapshot needs.
#[derive(Default)]
struct RenewalScope<'a> {
    packs: Vec<PackName>,
    /// `None` for all.
    snapshots: Option<HashSet<SnapshotId>>,
    keep_evidence: Duration,
    verifier: Option<(&'a Repository, &'a RetainedSet)>,
}

fn renew(
    args: &ExtendArgs,
    context: &Context,
    (place, policy): (&LockStore, &LockPolicy),
    wanted: &RenewalScope<'_>,
    renewing: &lock::LockContext<'_>,
) -> Result<RenewalRow, ObjectLockError> {
    let now = context.clock.now();
    let mut ledger = locks::ledger(context, place);
    let mut keys = scope::common(place)?;
    keys.extend(scope::records(place, wanted.keep_evidence, now)?);
    let snapshots = scope::all_snapshots(place)?;
    let vanished = if snapshots.is_empty() { versions::vanished(place)? } else { None };
    let is_chosen = |key: &ObjectKey| {
        let id = parse_key(key.as_str()).map(|(_, id)| id);
        wanted.snapshots.as_ref().zip(id).is_none_or(|(chosen, id)| chosen.contains(&id))
    };
    keys.extend(snapshots.into_iter().filter(is_chosen));
    keys.extend(scope::packs(wanted.packs.iter().copied())?);
    let mut plan = extend::plan(place, policy, &keys, &mut ledger, now, renewing)?;
    plan.failures.extend(vanished);
    let hidden = HiddenObjects::of(place, now.minus(wanted.keep_evidence), wanted.verifier)?;
    plan.failures.extend(hidden.failures(&keys));
    let done = if args.dry_run {
        ExtendResult { renewed: 0, failures: plan.failures.clone() }
    } else {
        extend::execute(place, &plan, &mut ledger, renewing)?
    };
    let _ = ledger.save(now);
    Ok(row(args, place, plan, done))
}

fn row(args: &ExtendArgs, place: &LockStore, plan: ExtendPlan, done: ExtendResult) -> RenewalRow {
    let renew = plan.renewals.iter().filter(|_| args.dry_run).map(|renewal| renewal.key.to_string());
    RenewalRow {
        name: place.name.clone(),
        location: place.client.location(),
        objects: plan.objects,
        asked: plan.queried,
        renewed: done.renewed,
        renew: renew.collect(),
        failures: done.failures,
    }
}

fn print_result(args: &ExtendArgs, context: &Context, row: &RenewalRow) -> CommandResult {
    let name = escape::text(row.name.as_deref().unwrap_or(&row.location)).into_owned();
    let objects = format::counted(row.objects, "object", "objects");
    if args.dry_run {
        let would = format::count(row.renew.len() as u64);
        let shown = row.renew.iter().filter(|_| context.output.verbose > 0);
        let keys: String = shown.map(|key| format!("    {key}\n")).collect();
        return context.output.text(&format!("{name}: {would} of {objects} would be renewed\n{keys}"));
    }
    if context.output.quiet {
        Ok(CommandOutcome::Done)
    } else {
        context.output.text(&format!(
            "{name}: {} of {objects} renewed; {} queried\n",
            format::count(row.renewed),
            format::count(row.asked)
        ))
    }
}
