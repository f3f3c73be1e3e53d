//! `lifeboat lock extend`: renews the locks of everything that protected snapshots need.

use std::time::Duration;

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::{ChunkKind, PackName};
use crate::base::role::Role;
use crate::base::time::Clock as _;
use crate::cli::commands::lock::ExtendArgs;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Outcome};
use crate::cli::{locks, opening};
use crate::maintain::lock::extend::{self, ExtendPlan, Extended, ObjectFailure};
use crate::maintain::lock::references::References;
use crate::maintain::lock::versions::{self, HiddenObjects};
use crate::maintain::lock::{self, LockError, Place, protect, scope};
use crate::repo::read::IndexedRepository;
use crate::store::vault::LockPolicy;
use crate::sys::clock::SystemClock;
use crate::text::{escape, format};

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
    let wanted = Wanted { window, keep_evidence: locks::ages(None, &choice, &places).evidence };
    let interrupt = context.interrupt()?;
    let repository = opening::repository(context, None, Role::Maintainer)?;
    let indexed = lock::load_index(repository)?;
    let progress = context.output.progress();
    let renewing = lock::Context { monitor: &progress, interrupt };
    let needed = needed_packs(args, &indexed, window, &renewing);
    let (rows, unreadable) = needed.and_then(|(packs, unreadable)| {
        locking
            .iter()
            .map(|(place, policy)| renew(args, context, (place, policy), wanted, &packs, &renewing))
            .collect::<Result<Vec<Row>, LockError>>()
            .map(|rows| (rows, unreadable))
    })?;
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

/// The packs that protected snapshots need: the exact set if trees can be read, otherwise every pack in the
/// index. Also returns the snapshots that were unexpectedly unreadable.
fn needed_packs(
    args: &ExtendArgs,
    repository: &IndexedRepository,
    window: Duration,
    renewing: &lock::Context<'_>,
) -> Result<(Vec<PackName>, Vec<ObjectFailure>), LockError> {
    if args.all || repository.identities(ChunkKind::Meta).is_err() {
        return Ok((repository.index().live_packs(), Vec::new()));
    }
    let protected = protect::read(repository, window, SystemClock.now())?;
    References::of(repository, protected, renewing)?.to_lock(repository)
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

/// Age limits for the snapshots and evidence whose locks are renewed.
#[derive(Clone, Copy)]
struct Wanted {
    window: Duration,
    keep_evidence: Duration,
}

fn renew(
    args: &ExtendArgs,
    context: &Context,
    (place, policy): (&Place, &LockPolicy),
    wanted: Wanted,
    packs: &[PackName],
    renewing: &lock::Context<'_>,
) -> Result<Row, LockError> {
    let now = SystemClock.now();
    let mut ledger = locks::ledger(context, place);
    let mut keys = scope::common(place)?;
    keys.extend(scope::records(place, wanted.keep_evidence, now)?);
    let snapshots = scope::snapshots_by_listing(place, wanted.window, now)?;
    let vanished = if snapshots.is_empty() { versions::vanished(place)? } else { None };
    keys.extend(snapshots);
    keys.extend(scope::packs(packs.iter().copied())?);
    let mut plan = extend::plan(place, policy, &keys, &mut ledger, now, renewing)?;
    plan.troubles.extend(vanished);
    let struck = HiddenObjects::of(place, now.minus(wanted.keep_evidence))?;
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
