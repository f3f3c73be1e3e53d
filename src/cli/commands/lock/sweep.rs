//! `lifeboat lock sweep`: permanently deletes versions that were hidden long ago.

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::fresh_opener::FreshOpener;
use context::{Context, RepositoryChoice};
use context::{locks, opening};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::collect::replicas;
use engine::maintain::lock::extend::ObjectFailure;
use engine::maintain::lock::{self, LockStore};
use engine::maintain::recover::RecoverOptions;
use engine::maintain::recover::history::VersionHistory;
use engine::maintain::recover::survey::VersionSurvey;
use engine::maintain::recover::sweep::{self, SweepAges, SweepPlan, VersionSweepStats};
use engine::repo::status::compute;
use engine::repo::status::permit::RevokedPolicy;
use engine::text::{escape, format};
use serde::Serialize;

use crate::cli::commands::lock::SweepArgs;
use crate::cli::commands::recover::{recover_failure, survey_failure};

#[derive(Serialize)]
struct SweepRow {
    name: Option<String>,
    location: String,
    versions: u64,
    bytes: u64,
    markers: u64,
    locked: u64,
    kept: u64,
    overwritten: Vec<String>,
    deleted: Vec<String>,
    failures: Vec<ObjectFailure>,
}

pub(crate) fn run(args: &SweepArgs, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::open_stores(context, &choice)?;
    if !places.iter().any(|place| place.client.store().vault().is_some()) {
        return Err(Failure::usage("no store of this repository keeps versions: there is nothing to sweep"));
    }
    let rows = sweep_all(args, context, &choice, places)?;
    let has_failures = rows.iter().any(|row| !row.failures.is_empty());
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.lock-sweep/1",
            is_dry_run: args.dry_run,
            stores: rows,
        })?;
    } else {
        for row in &rows {
            report_kept(context, &row.overwritten, "overwritten");
            report_kept(context, &row.deleted, "deleted");
        }
        context.output.text(&rows.iter().map(|row| describe_row(args, row)).collect::<String>())?;
    }
    Ok(if has_failures { CommandOutcome::Reported(ErrorKind::Failed) } else { CommandOutcome::Done })
}

fn sweep_all(
    args: &SweepArgs,
    context: &Context,
    choice: &RepositoryChoice,
    stores: Vec<LockStore>,
) -> Result<Vec<SweepRow>, Failure> {
    const OPERATION: &str = "destroying old versions";
    let repository = opening::for_modification(context, None, Role::Maintainer, OPERATION)?;
    repository.keyring().require_newest_keys()?;
    replicas::require_all(repository.client())?;
    let clearance = compute::current(&repository)?
        .prune_permit(RevokedPolicy::Keep)
        .map_err(|_| refusal("a snapshot is lost or unreadable"))?;
    let ages =
        SweepAges { hidden: args.older_than, evidence: locks::lock_ages(None, choice, &stores).evidence };
    let progress = context.output.progress();
    let lock_context = lock::LockContext { monitor: &*progress, interrupt: context.interrupt()? };
    let opener = FreshOpener::with_key_of(context, choice, &repository)?;
    let request = RecoverOptions {
        pinned_fingerprint: Some(repository.config().fingerprint().to_string()),
        ..RecoverOptions::default()
    };
    let (survey, _) =
        VersionSurvey::run(VersionHistory::read(stores, None)?, &request, &opener, &lock_context)
            .map_err(survey_failure)?;
    let opened = survey.opened.as_ref().ok_or_else(|| refusal("a key rotation is hidden"))?;
    if let Some(earlier) = sweep::displaced_fingerprint(&survey, opened)
        .map_err(recover_failure)?
        .filter(|_| !args.earlier_repositories)
    {
        return Err(refusal(&format!("another repository was here before, with fingerprint {earlier}"))
            .hint("`lifeboat recover` can restore it; if it is not needed, add --earlier-repositories"));
    }
    let plans =
        sweep::plan((&survey, opened), ages, context.clock.now(), &lock_context).map_err(recover_failure)?;
    if let Some(key) = plans.iter().flat_map(SweepPlan::lost_objects).next() {
        return Err(refusal(&format!("{key} was deleted or overwritten, and may be needed")));
    }
    let versioned =
        survey.history.stores.iter().zip(&plans).filter(|(place, _)| place.client.store().vault().is_some());
    let sweep = |(store, plan): (&LockStore, &SweepPlan)| {
        let predicted = VersionSweepStats {
            versions: plan.version_count,
            bytes: plan.bytes,
            ..VersionSweepStats::default()
        };
        Ok(row(
            store,
            plan,
            if args.dry_run {
                predicted
            } else {
                plan.execute(store, &clearance, &lock_context).map_err(recover_failure)?
            },
        ))
    };
    let rows = versioned.map(sweep).collect();
    progress.finish();
    rows
}

fn refusal(why: &str) -> Failure {
    Failure::new(ErrorKind::Damage, format!("no version was destroyed, because {why}"))
        .hint("`lifeboat recover` shows what can be recovered, and `lifeboat check` shows what is lost")
}

fn row(store: &LockStore, plan: &SweepPlan, stats: VersionSweepStats) -> SweepRow {
    SweepRow {
        name: store.name.clone(),
        location: store.client.location(),
        versions: stats.versions,
        bytes: stats.bytes,
        markers: stats.markers,
        locked: stats.locked,
        kept: plan.kept_count,
        overwritten: plan.overwritten.iter().map(ToString::to_string).collect(),
        deleted: plan.deleted.iter().map(ToString::to_string).collect(),
        failures: stats.failures,
    }
}

/// Explains why versions are kept: an overwritten object, or deleted evidence or runbooks, may indicate an
/// attack, in which case the hidden version is the good one.
fn report_kept(context: &Context, keys: &[String], what: &str) {
    const KEYS_SHOWN_MAX: usize = 10;
    for key in keys.iter().take(KEYS_SHOWN_MAX) {
        context.output.warning(&format!(
            "{key} was {what}: all its versions are kept; restore it with `lifeboat recover`"
        ));
    }
    if let Some(more) = keys.len().checked_sub(KEYS_SHOWN_MAX).filter(|more| *more > 0) {
        let more = format::pluralize(more as u64, "more object", "more objects");
        context.output.warn(&format!("warning: {more} {what}; --json lists all"));
    }
}

fn describe_row(args: &SweepArgs, row: &SweepRow) -> String {
    let name = escape::text(row.name.as_deref().unwrap_or(&row.location)).into_owned();
    let versions = format::pluralize(row.versions, "hidden version", "hidden versions");
    let (verb, size) = (if args.dry_run { "would be deleted" } else { "deleted" }, format::size(row.bytes));
    let mut text = format!("{name}: {versions} ({size}) {verb}");
    if row.locked > 0 {
        text.push_str(&format!("; {} still locked", format::count(row.locked)));
    }
    if row.kept > 0 {
        text.push_str(&format!("; {} kept", format::count(row.kept)));
    }
    if let Some(first) = row.failures.first() {
        let count = format::pluralize(row.failures.len() as u64, "failure", "failures");
        text.push_str(&format!("; {count}: {}", escape::text(&first.why)));
    }
    text.push('\n');
    text
}
