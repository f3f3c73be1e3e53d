//! Object Lock helpers: per-store access for commands, and lock renewal after each backup.

use std::time::Duration;

use crate::backup::report::BackupReport;
use crate::base::monitor::Silent;
use crate::base::time::Clock as _;
use crate::cli::context::{Context, RepositoryChoice};
use crate::cli::exit::Failure;
use crate::cli::opening;
use crate::cli::settings::model::JobSettings;
use crate::maintain::lock::extend::{self, Extended, ObjectFailure};
use crate::maintain::lock::ledger::Ledger;
use crate::maintain::lock::{self, LockError, Place, scope};
use crate::repo::open::stores::Expect;
use crate::repo::snapshot::object_key;
use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::vault::LockPolicy;
use crate::sys::clock::SystemClock;
use crate::text::format;

/// How long a snapshot is protected by default.
const WINDOW_DEFAULT: Duration = Duration::from_secs(30 * 86_400);
/// How long evidence is kept locked by default: a year, plus a month for an audit.
const EVIDENCE_DEFAULT: Duration = Duration::from_secs(400 * 86_400);

/// Opens each store of `choice` separately. A replica that cannot be opened is reported and skipped.
pub fn places(context: &Context, choice: &RepositoryChoice) -> Result<Vec<Place>, Failure> {
    let client = opening::store(context, choice, Expect::Anything)?;
    let members = client.store().replicas().into_iter().flat_map(|replicas| replicas.set().members());
    for (member, why) in members.filter_map(|member| Some((member, member.trouble()?))) {
        context.output.warning(&format!("replica {} is left out: {why}", member.spec.name));
    }
    Ok(Place::all(&client, context.interrupt_flag())?)
}

/// The age up to which snapshots are protected: from the option, the configuration or the lock duration.
pub fn window(typed: Option<Duration>, choice: &RepositoryChoice, places: &[Place]) -> Duration {
    let longest = places.iter().filter_map(|place| Some(place.policy()?.duration)).max();
    typed.or(choice.lock_window).or(longest).unwrap_or(WINDOW_DEFAULT)
}

/// Evidence younger than this has its locks renewed.
pub fn evidence_window(choice: &RepositoryChoice) -> Duration {
    choice.lock_evidence.unwrap_or(EVIDENCE_DEFAULT)
}

/// A store's cached retention dates; losing them only costs a few more requests.
pub fn ledger(context: &Context, place: &Place) -> Ledger {
    let directory = context.local_paths().map(|paths| paths.cache.join("locks"));
    directory
        .map_or_else(|_| Ledger::default(), |directory| Ledger::open(&directory, &place.client.location()))
}

/// The name of a store in messages.
pub fn title(place: &Place) -> String {
    place.name.clone().unwrap_or_else(|| place.client.location())
}

/// The error for a lock command when no store has a lock policy.
pub fn no_policy() -> Failure {
    Failure::usage("no store of this repository locks its objects").hint(
        "put lock = \"governance\" or \"compliance\" into [repository.NAME.s3], or ?lock=… into the URL; \
         `lifeboat store probe` shows whether the bucket supports it",
    )
}

/// Renews the locks of everything that a backup relies on, in each store that locks objects; returns true if
/// everything is locked now. Errors are only reported, because the backup itself has succeeded.
pub fn after_backup(
    context: &Context,
    job: Option<&JobSettings>,
    client: &Client,
    report: &BackupReport,
) -> Result<bool, Failure> {
    let places = Place::all(client, context.interrupt_flag())?;
    if places.iter().all(|place| place.policy().is_none()) {
        return Ok(true);
    }
    let choice = context.repository(job)?;
    let window = window(None, &choice, &places);
    let mut is_locked = true;
    for place in &places {
        let Some(policy) = place.policy() else { continue };
        let renewed = renew(context, place, &policy, (window, evidence_window(&choice)), report);
        let troubles = match renewed {
            Ok(troubles) => troubles,
            Err(error) => {
                vec![ObjectFailure { key: title(place), why: Failure::from(&error).message().to_owned() }]
            }
        };
        report_failures(context, place, &troubles);
        is_locked &= troubles.is_empty();
    }
    Ok(is_locked)
}

fn renew(
    context: &Context,
    place: &Place,
    policy: &LockPolicy,
    (window, keep_evidence): (Duration, Duration),
    report: &BackupReport,
) -> Result<Vec<ObjectFailure>, LockError> {
    let interrupt = context.interrupt().map_err(|_| LockError::Interrupted)?;
    let locking = lock::Context { monitor: &Silent, interrupt };
    let now = SystemClock.now();
    let mut ledger = ledger(context, place);
    let own = object_key(&report.host, &report.snapshot).map_err(LockError::Store)?;
    let mut keys = scope::common(place)?;
    keys.extend(scope::snapshots_by_listing(place, window, now)?);
    keys.extend(scope::records(place, keep_evidence, now)?);
    keys.extend(scope::packs(report.live_packs.iter().copied())?);
    let extended = renew_keys(place, policy, &keys, &mut ledger, &locking)?;
    let mut troubles = extended.troubles;
    // Always read one lock back, because a server may accept retention settings and then drop them.
    let vault = place.client.store().vault();
    let held = vault.map(|vault| place.client.finish(vault.retention(&own, None)));
    if matches!(held, Some(Ok(None))) {
        let why = "the server accepted its lock but did not keep it; see `lifeboat store probe`".into();
        troubles.push(ObjectFailure { key: own.to_string(), why });
    }
    let _ = ledger.save(now);
    Ok(troubles)
}

/// Plans and executes a renewal in one call.
fn renew_keys(
    place: &Place,
    policy: &LockPolicy,
    keys: &[Key],
    ledger: &mut Ledger,
    locking: &lock::Context<'_>,
) -> Result<Extended, LockError> {
    let plan = extend::plan(place, policy, keys, ledger, SystemClock.now(), locking)?;
    extend::execute(place, &plan, ledger, locking)
}

/// Reports objects that could not be locked.
pub fn report_failures(context: &Context, place: &Place, troubles: &[ObjectFailure]) {
    const SHOWN: usize = 5;
    for failure in troubles.iter().take(SHOWN) {
        context.output.warning(&format!("{} is not locked as it should be: {}", failure.key, failure.why));
    }
    if let Some(more) = troubles.len().checked_sub(SHOWN).filter(|more| *more > 0) {
        let more = format::counted(more as u64, "more object", "more objects");
        context.output.warning(&format!("{more} in {} not locked as they should be", title(place)));
    }
}
