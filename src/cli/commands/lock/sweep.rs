//! `lifeboat lock sweep`: permanently deletes versions that were hidden long ago.

use std::time::Duration;

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Clock as _;
use crate::cli::commands::lock::SweepArgs;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::locks;
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::sweep::{self, Swept};
use crate::maintain::lock::{self, LockError, Place};
use crate::sys::clock::SystemClock;
use crate::text::{escape, format};

#[derive(Serialize)]
struct Row {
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

pub fn run(args: &SweepArgs, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::places(context, &choice)?;
    let versioned: Vec<&Place> =
        places.iter().filter(|place| place.client.store().vault().is_some()).collect();
    if versioned.is_empty() {
        return Err(Failure::usage("no store of this repository keeps versions: there is nothing to sweep"));
    }
    let mut rows = Vec::new();
    for place in versioned {
        let keep = locks::ages(None, &choice, &places).evidence;
        rows.push(sweep_one(args, context, place, keep)?);
    }
    let failed = rows.iter().any(|row| !row.failures.is_empty());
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
    Ok(if failed { Outcome::Told(ErrorKind::Failed) } else { Outcome::Done })
}

fn sweep_one(
    args: &SweepArgs,
    context: &Context,
    place: &Place,
    keep_evidence: Duration,
) -> Result<Row, LockError> {
    let plan = sweep::plan(place, args.older_than, keep_evidence, SystemClock.now())?;
    let swept = if args.dry_run {
        Swept { versions: plan.versions, bytes: plan.bytes, ..Swept::default() }
    } else {
        let progress = context.output.progress();
        let interrupt = context.interrupt().map_err(|_| LockError::Interrupted)?;
        let swept = sweep::execute(place, &plan, &lock::Context { monitor: &progress, interrupt });
        progress.finish();
        swept?
    };
    Ok(Row {
        name: place.name.clone(),
        location: place.client.location(),
        versions: swept.versions,
        bytes: swept.bytes,
        markers: swept.markers,
        locked: swept.locked,
        kept: plan.kept,
        overwritten: plan.overwritten.iter().map(ToString::to_string).collect(),
        deleted: plan.deleted.iter().map(ToString::to_string).collect(),
        failures: swept.troubles,
    })
}

/// Explains why versions are kept: an overwritten object, or deleted evidence or runbooks, may indicate an
/// attack, in which case the hidden version is the good one.
fn report_kept(context: &Context, keys: &[String], what: &str) {
    const SHOWN: usize = 10;
    for key in keys.iter().take(SHOWN) {
        context.output.warning(&format!(
            "{key} was {what}: all its versions are kept; bring it back with `lifeboat recover`"
        ));
    }
    if let Some(more) = keys.len().checked_sub(SHOWN).filter(|more| *more > 0) {
        let more = format::counted(more as u64, "more object", "more objects");
        context.output.warn(&format!("warning: {more} {what}; --json names all"));
    }
}

fn describe_row(args: &SweepArgs, row: &Row) -> String {
    let name = escape::text(row.name.as_deref().unwrap_or(&row.location)).into_owned();
    let versions = format::counted(row.versions, "hidden version", "hidden versions");
    let (done, size) = (if args.dry_run { "would be deleted" } else { "deleted" }, format::size(row.bytes));
    let mut text = format!("{name}: {versions} ({size}) {done}");
    if row.locked > 0 {
        text.push_str(&format!("; {} still locked", format::count(row.locked)));
    }
    if row.kept > 0 {
        text.push_str(&format!("; {} kept", format::count(row.kept)));
    }
    if let Some(first) = row.failures.first() {
        let count = format::counted(row.failures.len() as u64, "failure", "failures");
        text.push_str(&format!("; {count}: {}", escape::text(&first.why)));
    }
    text.push('\n');
    text
}
