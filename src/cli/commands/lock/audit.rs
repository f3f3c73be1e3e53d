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
    let window = locks::lock_ages(args.window.window, &choice, &places).snapshots;
    let within = args.within.unwrap_or_else(|| within_default(&places));

    let interrupt = context.interrupt()?;
    let repository =
        opening::with_role(context, None, Role::Maintainer, "determining which packs a snapshot needs")?;
    let statuses = compute::current(&repository)?;
    let retained = RetainedSet::of(&statuses, context.clock.now());
    let indexed = lock::load_index(repository)?;
    let keep_evidence = locks::lock_ages(None, &choice, &places).evidence;
    let options = AuditOptions {
        expiry_window: within,
        keep_evidence,
        retained: Some((indexed.repository(), &retained)),
    };
    let progress = context.output.progress();
    let lock_context = lock::LockContext { monitor: &*progress, interrupt };
    let audits: Vec<StoreAudit> =
        PackReferences::of(&indexed, ChosenSnapshots::of(&statuses, &retained, window), &lock_context)
            .and_then(|references| {
                places
                    .iter()
                    .map(|place| audit_store(options, context, place, &references, &lock_context))
                    .collect()
            })?;
    progress.finish();
    let (locking_audits, has_skipped_stores) =
        (audits.iter().filter(|audit| audit.is_locking), places.len() < choice.urls().count());
    let snapshots = locking_audits.clone().flat_map(|audit| &audit.snapshots);
    // An unlocked object is treated as expiring now.
    let expiry =
        |one: &SnapshotLockStatus| one.until.map_or_else(|| context.clock.now().seconds, |at| at.seconds);
    activity.metrics.lock_expiry = snapshots.map(expiry).min();
    let is_met =
        locking_audits.clone().next().is_some() && locking_audits.clone().all(StoreAudit::is_satisfied);
    audits.iter().for_each(|audit| activity.findings.push_str(&describe_shortfall(audit, within)));
    if locking_audits.clone().next().is_none() {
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
        if locking_audits.count() == 0 {
            let text = "lifeboat: no store of this repository locks its objects (see `lifeboat lock --help`)";
            context.output.note(text);
        }
    }
    Ok(match (is_met, has_skipped_stores) {
        (false, _) => CommandOutcome::Reported(ErrorKind::Objective),
        (true, true) => CommandOutcome::Reported(ErrorKind::Degraded),
        (true, false) => CommandOutcome::Done,
    })
}

/// The default for `--within`: a week, or less if that would flag regularly renewed locks. Such locks can
/// have as little as half of `lock-for` left, minus the renewal interval.
fn within_default(stores: &[LockStore]) -> Duration {
    let renewals = stores.iter().filter_map(|store| Some(store.policy()?.renew_below / 2));
    renewals.min().map_or(WITHIN_DEFAULT, |half| half.min(WITHIN_DEFAULT))
}

fn audit_store(
    options: AuditOptions<'_>,
    context: &Context,
    store: &LockStore,
    references: &PackReferences,
    lock_context: &lock::LockContext<'_>,
) -> Result<StoreAudit, ObjectLockError> {
    let now = context.clock.now();
    let mut ledger = locks::lock_cache(context, store);
    let audit = audit::audit(store, references, options, &mut ledger, now, lock_context)?;
    let _ = ledger.save(now);
    Ok(audit)
}

/// Summarises the gaps in a store's protection. Empty if there are none or the store is not meant to lock.
fn describe_shortfall(audit: &StoreAudit, within: Duration) -> String {
    if !audit.is_locking || audit.is_satisfied() {
        return String::new();
    }
    let name = audit.name.as_deref().unwrap_or(&audit.location);
    if audit.snapshots.is_empty() {
        return format!("{name}: there is no snapshot; if any were deleted, see lifeboat recover\n");
    }
    let uncovered_count =
        audit.snapshots.iter().filter(|snapshot| snapshot.cover != LockStatus::Covered).count();
    let mut text = format!(
        "{name}: {uncovered_count} of {} not locked for {}; {} their lock before then, {} no lock or cannot be found\n",
        format::pluralize(audit.snapshots.len() as u64, "snapshot is", "snapshots are"),
        format::duration(within),
        format::pluralize(audit.losing, "object loses", "objects lose"),
        format::pluralize(audit.uncovered, "has", "have"),
    );
    advice(audit, within).iter().for_each(|line| text.push_str(&format!("{line}\n")));
    text
}

fn describe_audit(context: &Context, audit: &StoreAudit, within: Duration) -> String {
    let style = context.output.style;
    let name = escape::text(audit.name.as_deref().unwrap_or(&audit.location)).into_owned();
    let objects = format::pluralize(audit.objects, "object", "objects");
    let snapshots = format::pluralize(audit.snapshots.len() as u64, "snapshot", "snapshots");
    let within_text = format::duration(within);
    let uncovered_count =
        audit.snapshots.iter().filter(|snapshot| snapshot.cover != LockStatus::Covered).count() as u64;
    let verdict = match (audit.is_satisfied(), audit.is_locking) {
        (true, _) => format!("{snapshots} locked for longer than {within_text} ({objects})"),
        (false, true) if audit.snapshots.is_empty() => {
            style.red("there is no snapshot; if any were deleted, see lifeboat recover").to_string()
        }
        (false, true) if uncovered_count == 0 => {
            let uncovered_records = audit.records.losing + audit.records.uncovered;
            let total_records = format::pluralize(audit.records.objects, "record", "records");
            let text = format!(
                "{} of {total_records} (runbooks, evidence, decisions, logs) not locked for {within_text}",
                format::count(uncovered_records)
            );
            format!("{snapshots} locked; {}", style.red(&text))
        }
        (false, true) => {
            let uncovered_text =
                format!("{} of {snapshots} not locked for {within_text}", format::count(uncovered_count));
            style.red(&uncovered_text).to_string()
        }
        (false, false) => {
            format!("locking is not configured, and nothing is locked ({snapshots}, {objects})")
        }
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
    let total = audit.losing + audit.uncovered;
    if total > 0 {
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
    if let Some(more) = total.checked_sub(OBJECTS_SHOWN as u64).filter(|more| *more > 0) {
        let _ = writeln!(text, "    and {} more; --json lists up to a thousand", format::count(more));
    }
}

/// Suggests fixes. Renewing helps only objects that are due, and no lock lasts longer than `lock-for`.
fn advice(audit: &StoreAudit, within: Duration) -> Vec<String> {
    let mut lines = Vec::new();
    let (Some(lock_for), Some(renew_below)) = (audit.lock_for_seconds, audit.renew_below_seconds) else {
        return lines;
    };
    if audit.due > 0 {
        let due = format::pluralize(audit.due, "object", "objects");
        lines.push(format!("run `lifeboat lock extend`: {due} would be renewed"));
    }
    if audit.losing == 0 {
        return lines;
    }
    let format_seconds = |seconds: u64| format::duration(Duration::from_secs(seconds));
    match within.as_secs() {
        asked if asked >= lock_for => lines.push(format!(
            "a lock lasts {} (lock-for), so nothing is ever locked for {}: use a shorter --within, or raise lock-for",
            format_seconds(lock_for),
            format_seconds(asked)
        )),
        asked if asked > renew_below => lines.push(format!(
            "a lock is renewed when less than {} is left (half of lock-for): set --within to at most that, or \
             raise lock-for",
            format_seconds(renew_below)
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
