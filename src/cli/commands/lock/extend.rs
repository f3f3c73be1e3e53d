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

/// Runs the command; objects that could not be locked are also written to `findings`, for notifications.
pub(crate) fn run(args: &ExtendArgs, context: &Context, findings: &mut String) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::open_stores(context, &choice)?;
    let locking_stores: Vec<(&LockStore, LockPolicy)> =
        places.iter().filter_map(|place| Some((place, place.policy()?))).collect();
    if locking_stores.is_empty() {
        return Err(locks::no_policy_error());
    }
    let window = locks::lock_ages(args.window.window, &choice, &places).snapshots;

    let interrupt = context.interrupt()?;
    let repository = opening::repository(context, None, Role::Maintainer)?;
    // A failure to read the snapshots must not prevent renewing the locks.
    let statuses = (repository.keyring().role() >= Role::Maintainer).then(|| compute::current(&repository));
    let status_error = statuses.as_ref().and_then(|statuses| statuses.as_ref().err());
    let status_failure =
        status_error.map(|error| ObjectFailure::new(ObjectKind::Snapshot.prefix(), chain(error)));
    let statuses = statuses
        .and_then(Result::ok)
        .map(|statuses| (RetainedSet::of(&statuses, context.clock.now()), statuses));
    let indexed = lock::load_index(repository)?;
    let progress = context.output.progress();
    let lock_context = lock::LockContext { monitor: &*progress, interrupt };
    let selected = statuses
        .as_ref()
        .filter(|_| !args.all)
        .map(|(kept, statuses)| ChosenSnapshots::of(statuses, kept, window));
    let (mut scope, mut unreadable) = renewal_scope(&indexed, selected, &lock_context)?;
    unreadable.extend(status_failure);
    scope.keep_evidence = locks::lock_ages(None, &choice, &places).evidence;
    scope.verifier = statuses.as_ref().map(|(kept, _)| (indexed.repository(), kept));
    let rows = locking_stores
        .iter()
        .map(|(place, policy)| renew(args, context, (place, policy), &scope, &lock_context));
    let rows = rows.collect::<Result<Vec<RenewalRow>, ObjectLockError>>()?;
    progress.finish();
    let has_failures = !unreadable.is_empty() || rows.iter().any(|row| !row.failures.is_empty());
    findings.push_str(&describe_failures(&unreadable, &rows));
    if context.output.json {
        let (window_seconds, is_dry_run) = (window.as_secs(), args.dry_run);
        let schema = "lifeboat.lock-extend/1";
        context.output.document(&object! { schema, is_dry_run, window_seconds, unreadable, stores: rows })?;
    } else {
        report_unreadable(context, &unreadable);
        for ((store, _), row) in locking_stores.iter().zip(&rows) {
            locks::report_failures(context, &store.display_name(), &row.failures);
            print_result(args, context, row)?;
        }
    }
    Ok(if has_failures { CommandOutcome::Reported(ErrorKind::Objective) } else { CommandOutcome::Done })
}

/// The objects that the `selected` snapshots need, or everything in the index if none were selected or one is unreadable.
/// Also returns the unreadable snapshots.
fn renewal_scope<'a>(
    repository: &IndexedRepository,
    selected: Option<ChosenSnapshots>,
    lock_context: &lock::LockContext<'_>,
) -> Result<(RenewalScope<'a>, Vec<ObjectFailure>), ObjectLockError> {
    let Some(selected) = selected else {
        return Ok((
            RenewalScope { packs: repository.index().live_packs(), ..RenewalScope::default() },
            Vec::new(),
        ));
    };
    let ids = selected.snapshots.iter().map(|one| one.id).collect();
    let (packs, unreadable) =
        PackReferences::of(repository, selected, lock_context)?.packs_to_lock(repository)?;
    Ok((
        RenewalScope { packs, snapshots: unreadable.is_empty().then_some(ids), ..RenewalScope::default() },
        unreadable,
    ))
}

/// Summarises the locking failures: for each store, the count and the first failure.
fn describe_failures(unreadable: &[ObjectFailure], rows: &[RenewalRow]) -> String {
    let store_failures =
        rows.iter().map(|row| (row.name.as_deref().unwrap_or(&row.location), &row.failures[..]));
    let all_failures = store_failures.chain([("snapshots that cannot be read completely", unreadable)]);
    all_failures
        .filter_map(|(name, failures)| {
            let first = failures.first()?;
            let count = format::pluralize(failures.len() as u64, "trouble", "troubles");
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
    (store, policy): (&LockStore, &LockPolicy),
    renewal_scope: &RenewalScope<'_>,
    lock_context: &lock::LockContext<'_>,
) -> Result<RenewalRow, ObjectLockError> {
    let now = context.clock.now();
    let mut ledger = locks::lock_cache(context, store);
    let mut keys = scope::common_keys(store)?;
    keys.extend(scope::record_keys(store, renewal_scope.keep_evidence, now)?);
    let snapshots = scope::all_snapshots(store)?;
    let vanished = if snapshots.is_empty() { versions::check_vanished_snapshots(store)? } else { None };
    let is_selected = |key: &ObjectKey| {
        let id = parse_key(key.as_str()).map(|(_, id)| id);
        renewal_scope.snapshots.as_ref().zip(id).is_none_or(|(chosen, id)| chosen.contains(&id))
    };
    keys.extend(snapshots.into_iter().filter(is_selected));
    keys.extend(scope::pack_keys(renewal_scope.packs.iter().copied())?);
    let mut plan = extend::plan(store, policy, &keys, &mut ledger, now, lock_context)?;
    plan.failures.extend(vanished);
    let hidden = HiddenObjects::of(store, now.minus(renewal_scope.keep_evidence), renewal_scope.verifier)?;
    plan.failures.extend(hidden.failures(&keys));
    let result = if args.dry_run {
        ExtendResult { renewed: 0, failures: plan.failures.clone() }
    } else {
        extend::execute(store, &plan, &mut ledger, lock_context)?
    };
    let _ = ledger.save(now);
    Ok(row(args, store, plan, result))
}

fn row(args: &ExtendArgs, store: &LockStore, plan: ExtendPlan, result: ExtendResult) -> RenewalRow {
    let renew = plan.renewals.iter().filter(|_| args.dry_run).map(|renewal| renewal.key.to_string());
    RenewalRow {
        name: store.name.clone(),
        location: store.client.location(),
        objects: plan.object_count,
        asked: plan.queried_count,
        renewed: result.renewed,
        renew: renew.collect(),
        failures: result.failures,
    }
}

fn print_result(args: &ExtendArgs, context: &Context, row: &RenewalRow) -> CommandResult {
    let name = escape::text(row.name.as_deref().unwrap_or(&row.location)).into_owned();
    let objects = format::pluralize(row.objects, "object", "objects");
    if args.dry_run {
        let renew_count = format::count(row.renew.len() as u64);
        let shown_keys = row.renew.iter().filter(|_| context.output.verbose > 0);
        let keys: String = shown_keys.map(|key| format!("    {key}\n")).collect();
        return context.output.text(&format!("{name}: {renew_count} of {objects} would be renewed\n{keys}"));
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
