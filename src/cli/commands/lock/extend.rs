//! `lifeboat lock extend`: renews the locks of everything that must be kept.

use std::collections::HashSet;
use std::time::Duration;

use context::Context;
use context::exit::{CommandResult, Outcome};
use context::{locks, opening};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::ids::{PackName, SnapshotId};
use engine::base::role::Role;
use engine::maintain::lock::chosen::ChosenSnapshots;
use engine::maintain::lock::extend::{self, ExtendPlan, Extended, ObjectFailure};
use engine::maintain::lock::references::References;
use engine::maintain::lock::versions::{self, HiddenObjects};
use engine::maintain::lock::{self, LockError, Place, scope};
use engine::repo::census::kept::Kept;
use engine::repo::census::take;
use engine::repo::open::Repository;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::parse_key;
use engine::store::key::Key;
use engine::store::kind::ObjectKind;
use engine::store::vault::LockPolicy;
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::lock::ExtendArgs;

#[derive(Serialize)]
struct Row {
    name: Option<String>,
    location: String,
    objects: u64,
    asked: u64,
    renewed: u64,
    renew: Vec<String>,
    failures: Vec<ObjectFailure>,
}

/// Runs the command; objects that could not be locked are also written to `found`, for notifications.
pub fn run(args: &ExtendArgs, context: &Context, found: &mut String) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::places(context, &choice)?;
    let locking: Vec<(&Place, LockPolicy)> =
        places.iter().filter_map(|place| Some((place, place.policy()?))).collect();
    if locking.is_empty() {
        return Err(locks::no_policy());
    }
    let window = locks::ages(args.window.window, &choice, &places).snapshots;

    let interrupt = context.interrupt()?;
    let repository = opening::repository(context, None, Role::Maintainer)?;
    // A failure to read the snapshots must not prevent renewing the locks.
    let census = (repository.keyring().role() >= Role::Maintainer).then(|| take::now(&repository));
    let failed = census.as_ref().and_then(|census| census.as_ref().err());
    let failed = failed.map(|error| ObjectFailure::new(ObjectKind::Snapshot.prefix(), chain(error)));
    let census = census.and_then(Result::ok).map(|census| (Kept::of(&census, context.clock.now()), census));
    let indexed = lock::load_index(repository)?;
    let progress = context.output.progress();
    let renewing = lock::Context { monitor: &*progress, interrupt };
    let chosen =
        census.as_ref().filter(|_| !args.all).map(|(kept, census)| ChosenSnapshots::of(census, kept, window));
    let (mut wanted, mut unreadable) = wanted(&indexed, chosen, &renewing)?;
    unreadable.extend(failed);
    wanted.keep_evidence = locks::ages(None, &choice, &places).evidence;
    wanted.judge = census.as_ref().map(|(kept, _)| (indexed.repository(), kept));
    let rows =
        locking.iter().map(|(place, policy)| renew(args, context, (place, policy), &wanted, &renewing));
    let rows = rows.collect::<Result<Vec<Row>, LockError>>()?;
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
            locks::report_failures(context, &place.title(), &row.failures);
            print_result(args, context, row)?;
        }
    }
    Ok(if failed { Outcome::Told(ErrorKind::Objective) } else { Outcome::Done })
}

/// The objects that the `chosen` snapshots need, or everything in the index if none were selected or one is unreadable.
/// Also returns the unreadable snapshots.
fn wanted<'a>(
    repository: &IndexedRepository,
    chosen: Option<ChosenSnapshots>,
    renewing: &lock::Context<'_>,
) -> Result<(Wanted<'a>, Vec<ObjectFailure>), LockError> {
    let Some(chosen) = chosen else {
        return Ok((Wanted { packs: repository.index().live_packs(), ..Wanted::default() }, Vec::new()));
    };
    let ids = chosen.snapshots.iter().map(|one| one.id).collect();
    let (packs, unreadable) = References::of(repository, chosen, renewing)?.to_lock(repository)?;
    Ok((Wanted { packs, snapshots: unreadable.is_empty().then_some(ids), ..Wanted::default() }, unreadable))
}

/// Summarises the locking failures: for each store, the count and the first failure.
fn shortfall(unreadable: &[ObjectFailure], rows: &[Row]) -> String {
    let of_rows = rows.iter().map(|row| (row.name.as_deref().unwrap_or(&row.location), &row.failures[..]));
    let all = of_rows.chain([("snapshots that cannot be read completely", unreadable)]);
    all.filter_map(|(name, troubles)| {
        let first = troubles.first()?;
        let count = format::counted(troubles.len() as u64, "trouble", "troubles");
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
struct Wanted<'a> {
    packs: Vec<PackName>,
    /// `None` for all.
    snapshots: Option<HashSet<SnapshotId>>,
    keep_evidence: Duration,
    judge: Option<(&'a Repository, &'a Kept)>,
}

fn renew(
    args: &ExtendArgs,
    context: &Context,
    (place, policy): (&Place, &LockPolicy),
    wanted: &Wanted<'_>,
    renewing: &lock::Context<'_>,
) -> Result<Row, LockError> {
    let now = context.clock.now();
    let mut ledger = locks::ledger(context, place);
    let mut keys = scope::common(place)?;
    keys.extend(scope::records(place, wanted.keep_evidence, now)?);
    let snapshots = scope::all_snapshots(place)?;
    let vanished = if snapshots.is_empty() { versions::vanished(place)? } else { None };
    let is_chosen = |key: &Key| {
        let id = parse_key(key.as_str()).map(|(_, id)| id);
        wanted.snapshots.as_ref().zip(id).is_none_or(|(chosen, id)| chosen.contains(&id))
    };
    keys.extend(snapshots.into_iter().filter(is_chosen));
    keys.extend(scope::packs(wanted.packs.iter().copied())?);
    let mut plan = extend::plan(place, policy, &keys, &mut ledger, now, renewing)?;
    plan.troubles.extend(vanished);
    let struck = HiddenObjects::of(place, now.minus(wanted.keep_evidence), wanted.judge)?;
    plan.troubles.extend(struck.troubles(&keys));
    let done = if args.dry_run {
        Extended { renewed: 0, troubles: plan.troubles.clone() }
    } else {
        extend::execute(place, &plan, &mut ledger, renewing)?
    };
    let _ = ledger.save(now);
    Ok(row(args, place, plan, done))
}

fn row(args: &ExtendArgs, place: &Place, plan: ExtendPlan, done: Extended) -> Row {
    let renew = plan.renewals.iter().filter(|_| args.dry_run).map(|renewal| renewal.key.to_string());
    Row {
        name: place.name.clone(),
        location: place.client.location(),
        objects: plan.objects,
        asked: plan.asked,
        renewed: done.renewed,
        renew: renew.collect(),
        failures: done.troubles,
    }
}

fn print_result(args: &ExtendArgs, context: &Context, row: &Row) -> CommandResult {
    let name = escape::text(row.name.as_deref().unwrap_or(&row.location)).into_owned();
    let objects = format::counted(row.objects, "object", "objects");
    if args.dry_run {
        let would = format::count(row.renew.len() as u64);
        let shown = row.renew.iter().filter(|_| context.output.verbose > 0);
        let keys: String = shown.map(|key| format!("    {key}\n")).collect();
        return context.output.text(&format!("{name}: {would} of {objects} would be renewed\n{keys}"));
    }
    if context.output.quiet {
        Ok(Outcome::Done)
    } else {
        context.output.text(&format!(
            "{name}: {} of {objects} renewed; {} queried\n",
            format::count(row.renewed),
            format::count(row.asked)
        ))
    }
}
