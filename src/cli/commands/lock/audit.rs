//! `lifeboat lock audit`: reports snapshots and objects whose locks expire soon or are missing.

use std::fmt::Write as _;
use std::time::Duration;

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::{locks, opening};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::lock::audit::{self, AuditOptions, LockStatus, SnapshotLockStatus, StoreAudit};
use engine::maintain::lock::chosen::ChosenSnapshots;
use engine::maintain::lock::references::PackReferences;
use engine::maintain::lock::{self, LockStore, ObjectLockError};
use engine::repo::status::compute;
use engine::repo::status::retained::RetainedSet;
use engine::text::{escape, format};
use operations::notify::Activity;

use crate::cli::commands::lock::AuditArgs;

/// Maximum number of objects listed by name.
const OBJECTS_SHOWN: usize = 10;
const WITHIN_DEFAULT: Duration = Duration::from_secs(7 * 86_400);

/// Runs the command; shortfalls are also written to the activity, for notifications.
pub(crate) fn run(args: &AuditArgs, context: &Context, activity: &mut Activity) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::open_stores(context, &choice)?;
    let window = locks::ages(args.window.window, &choice, &places).snapshots;
    let within = args.within.unwrap_or_else(|| within_default(&places));

    let interrupt = context.interrupt()?;
    let repository =
        opening::with_role(context, None, Role::Maintainer, "determining which packs a snapshot needs")?;
    let statuses = compute::current(&repository)?;
    let kept = RetainedSet::of(&statuses, context.clock.now());
    let indexed = lock::load_index(repository)?;
    let keep_evidence = locks::ages(None, &choice, &places).evidence;
    let question = AuditOptions { within, keep_evidence, retained: Some((indexed.repository(), &kept)) };
    let progress = context.output.progress();
    let locking = lock::LockContext { monitor: &*progress, interrupt };
    let audits: Vec<StoreAudit> = PackReferences::of(
        &indexed,
        ChosenSnapshots::of(&statuses, &kept, window),
        &locking,
    )
    .and_then(|references| {
        places.iter().map(|place| audit_one(question, context, place, &references, &locking)).collect()
    })?;
    progress.finish();
    let (locking, left_out) =
        (audits.iter().filter(|audit| audit.is_locking), places.len() < choice.urls().count());
    let snapshots = locking.clone().flat_map(|audit| &audit.snapshots);
    // An unlocked object is treated as expiring now.
    let expiry =
        |one: &SnapshotLockStatus| one.until.map_or_else(|| context.clock.now().seconds, |at| at.seconds);
    activity.metrics.lock_expiry = snapshots.map(expiry).min();
    let is_met = locking.clone().next().is_some() && locking.clone().all(StoreAudit::is_met);
    audits.iter().for_each(|audit| activity.findings.push_str(&shortfall(audit, within)));
    if locking.clone().next().is_none() {
        activity.findings.push_str("no store of this repository locks its objects\n");
    }
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.lock-audit/1",
            is_met,
            within_seconds: within.as_secs(),
            window_seconds: window.as_secs(),
            stores: &audits,
        })?;
    } else {
        context
            .output
            .text(&audits.iter().map(|audit| describe_audit(context, audit, within)).collect::<String>())?;
        if locking.count() == 0 {
            let text = "lifeboat: no store of this repository locks its objects (see `lifeboat lock --help`)";
            context.output.note(text);
        }
    }
    Ok(match (is_met, left_out) {
        (false, _) => CommandOutcome::Reported(ErrorKind::Objective),
        (true, true) => CommandOutcome::Reported(ErrorKind::Degraded),
        (true, false) => CommandOutcome::Done,
    })
}

/// The default for `--within`: a week, or less if that would flag regularly renewed locks. Such locks can
/// have as little as half of `lock-for` left, minus the renewal interval.
fn within_default(places: &[LockStore]) -> Duration {
    let renewals = places.iter().filter_map(|place| Some(place.policy()?.renew_below / 2));
    renewals.min().map_or(WITHIN_DEFAULT, |half| half.min(WITHIN_DEFAULT))
}

fn audit_one(
    question: AuditOptions<'_>,
    context: &Context,
    place: &LockStore,
    references: &PackReferences,
    locking: &lock::LockContext<'_>,
) -> Result<StoreAudit, ObjectLockError> {
    let now = context.clock.now();
    let mut ledger = locks::ledger(context, place);
    let audit = audit::audit(place, references, question, &mut ledger, now, locking)?;
    let _ = ledger.save(now);
    Ok(audit)
}

/// Summarises the gaps in a store's protection. Empty if there are none or the store is not meant to lock.
fn shortfall(audit: &StoreAudit, within: Duration) -> String {
    if !audit.is_locking || audit.is_met() {
        return String::new();
    }
    let name = audit.name.as_deref().unwrap_or(&audit.location);
    if audit.snapshots.is_empty() {
        return format!("{name}: there is no snapshot; if any were deleted, see lifeboat recover\n");
    }
    let missed = audit.snapshots.iter().filter(|snapshot| snapshot.cover != LockStatus::Covered).count();
    let mut text = format!(
        "{name}: {missed} of {} not locked for {}; {} their lock before then, {} no lock or cannot be found\n",
        format::counted(audit.snapshots.len() as u64, "snapshot is", "snapshots are"),
        format::duration(within),
        format::counted(audit.losing, "object loses", "objects lose"),
        format::counted(audit.uncovered, "has", "have"),
    );
    advice(audit, within).iter().for_each(|line| text.push_str(&format!("{line}\n")));
    text
}

fn describe_audit(context: &Context, audit: &StoreAudit, within: Duration) -> String {
    let style = context.output.style;
    let name = escape::text(audit.name.as_deref().unwrap_or(&audit.location)).into_owned();
    let objects = format::counted(audit.objects, "object", "objects");
    let snapshots = format::counted(audit.snapshots.len() as u64, "snapshot", "snapshots");
    let asked = format::duration(within);
    let missed =
        audit.snapshots.iter().filter(|snapshot| snapshot.cover != LockStatus::Covered).count() as u64;
    let verdict = match (audit.is_met(), audit.is_locking) {
        (true, _) => format!("{snapshots} locked for longer than {asked} ({objects})"),
        (false, true) if audit.snapshots.is_empty() => {
            style.red("there is no snapshot; if any were deleted, see lifeboat recover").to_string()
        }
        (false, true) if missed == 0 => {
            let records = audit.records.losing + audit.records.uncovered;
            let of = format::counted(audit.records.objects, "record", "records");
            let text = format!(
                "{} of {of} (runbooks, evidence, decisions, logs) not locked for {asked}",
                format::count(records)
            );
            format!("{snapshots} locked; {}", style.red(&text))
        }
        (false, true) => {
            let missed = format!("{} of {snapshots} not locked for {asked}", format::count(missed));
            style.red(&missed).to_string()
        }
        (false, false) => format!("locking is not configured, and nothing is locked ({snapshots}, {objects})"),
    };
    let mut text = format!("{name}: {verdict}\n");
    let is_shown =
        |snapshot: &&SnapshotLockStatus| snapshot.cover != LockStatus::Covered || context.output.verbose > 0;
    if audit.is_locking {
        for snapshot in audit.snapshots.iter().filter(is_shown) {
            let _ = writeln!(text, "    {}", snapshot_line(snapshot));
        }
        list_uncovered(audit, &mut text);
        for line in advice(audit, within) {
            let _ = writeln!(text, "    {line}");
        }
    }
    text
}

/// Lists the objects that are not covered. Writing to a string cannot fail.
fn list_uncovered(audit: &StoreAudit, text: &mut String) {
    let named = audit.losing + audit.uncovered;
    if named > 0 {
        let (losing, uncovered) = (format::count(audit.losing), format::count(audit.uncovered));
        let _ = writeln!(text, "    objects: {losing} lose their lock, {uncovered} have none or are missing");
    }
    for object in audit.named.iter().take(OBJECTS_SHOWN) {
        let state = match (object.is_missing, object.until) {
            _ if object.is_overwritten => "was overwritten: see lifeboat recover".to_owned(),
            (true, _) => "is missing: see lifeboat recover".to_owned(),
            (false, Some(until)) => format!("is locked until {}", format::timestamp(until)),
            (false, None) => "is not locked".to_owned(),
        };
        let _ = writeln!(text, "    {} {state}", escape::text(&object.key));
    }
    if let Some(more) = named.checked_sub(OBJECTS_SHOWN as u64).filter(|more| *more > 0) {
        let _ = writeln!(text, "    and {} more; --json lists up to a thousand", format::count(more));
    }
}

/// Suggests fixes. Renewing helps only objects that are due, and no lock lasts longer than `lock-for`.
fn advice(audit: &StoreAudit, within: Duration) -> Vec<String> {
    let mut lines = Vec::new();
    let (Some(lock_for), Some(renew)) = (audit.lock_for_seconds, audit.renew_below_seconds) else {
        return lines;
    };
    if audit.due > 0 {
        let due = format::counted(audit.due, "object", "objects");
        lines.push(format!("run `lifeboat lock extend`: {due} would be renewed"));
    }
    if audit.losing == 0 {
        return lines;
    }
    let shown = |seconds: u64| format::duration(Duration::from_secs(seconds));
    match within.as_secs() {
        asked if asked >= lock_for => lines.push(format!(
            "a lock lasts {} (lock-for), so nothing is ever locked for {}: use a shorter --within, or raise lock-for",
            shown(lock_for),
            shown(asked)
        )),
        asked if asked > renew => lines.push(format!(
            "a lock is renewed when less than {} is left (half of lock-for): set --within to at most that, or \
             raise lock-for",
            shown(renew)
        )),
        _ => {}
    }
    lines
}

fn snapshot_line(snapshot: &SnapshotLockStatus) -> String {
    let id = snapshot.id.chars().take(8).collect::<String>();
    let host = escape::text(&snapshot.host);
    let time = snapshot.time.map_or_else(|| "of an unknown time".into(), format::timestamp);
    let state = match (snapshot.cover, snapshot.until, &snapshot.fault) {
        (LockStatus::Unreadable, _, fault) => {
            format!("cannot be restored: {}", escape::text(fault.as_deref().unwrap_or_default()))
        }
        (_, Some(until), _) => format!("locked until {}", format::timestamp(until)),
        (_, None, _) => "depends on an object that is not locked".to_owned(),
    };
    format!("snapshot {id} of {host}, {time}: {state}")
}
