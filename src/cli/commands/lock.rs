//! `lifeboat lock`: keeps the objects that snapshots need locked, and reports those that are not.

mod audit;
mod extend;
mod sweep;

use std::time::Duration;

use config::values::parse_duration;
use context::Context;
use context::exit::CommandResult;
use context::locks;
use engine::maintain::lock::LockStore;
use engine::store::error::StoreError;
use engine::store::vault::{BucketProtection, LockPolicy, ObjectVersion};
use engine::text::format;
use engine::text::table::TextTable;
use operations::notify::{self, Activity};
use serde::Serialize;

/// Commands for Object Lock.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum LockCommand {
    /// Show how each store keeps versions and locks objects
    #[command(after_help = examples! {
        "lifeboat lock status":
            "Does the bucket keep versions and lock objects, and how much data is in hidden versions?",
    })]
    Status,

    /// Renew the locks of everything that must be kept
    ///
    /// Renews the locks of all snapshots younger than the window. Regardless of age, it also covers snapshots kept
    /// with `lifeboat protect`, the newest and the newest complete snapshot of each job, the last snapshot before a
    /// mass change, and the base backups and WAL that `point_in_time` needs. Keys, runbooks, the records of
    /// `forget`, `prune` and `host`, and evidence younger than `lock_evidence` stay locked too.
    ///
    /// Locks with more than half of `lock_for` left are skipped, so a run needs few requests. Backups also renew
    /// locks; use this command when no backups run, or from a separate machine.
    ///
    /// If one of these snapshots is lost or unreadable, everything in the index is renewed, and the exit status is 5.
    /// It is also 5 if an object could not be locked or was overwritten, if evidence, a runbook or a protection was
    /// deleted, or if all snapshots are missing.
    #[command(after_help = examples! {
        "lifeboat lock extend":
            "Renew the locks of what must be kept; from cron, on a machine that is not backed \
             up.",
        "lifeboat lock extend --window 90d --dry-run":
            "What would be renewed for all snapshots of the last 90 days?",
    })]
    Extend(ExtendArgs),

    /// Report snapshots and objects whose locks expire soon or are missing
    ///
    /// Queries the store for every object that `lock extend` renews, without using cached results. Each store is
    /// reported separately. The exit status is 5 if a store that should lock its objects does not cover all of
    /// them for the specified time or has no snapshot, or if no store locks anything. Overwritten objects count
    /// as not covered. Evidence of drills and runs must be covered for the `lock_evidence` period, and runbooks
    /// always, even if they have been deleted.
    #[command(after_help = examples! {
        "lifeboat lock audit --within 7d":
            "Which snapshots lose their lock within a week, or have none? Exit status 5 if any.",
        "lifeboat lock audit --within 30d --window 1000d --json":
            "As JSON: the snapshots of the last 1000 days whose locks expire within 30 days.",
    })]
    Audit(AuditArgs),

    /// Permanently delete old hidden versions that are no longer locked
    ///
    /// In a versioned bucket, deleting an object only hides it. This command removes versions that were hidden
    /// long ago, and their delete markers. If a pack or another write-once object was overwritten, it is listed
    /// and all its versions are kept. The same applies to deleted runbooks, and to deleted evidence younger than
    /// `lock_evidence`. Requires a maintainer's key, and permission to delete versions, which no backup host should
    /// have. `recover` cannot restore deleted versions, so nothing is deleted while hidden data may still be
    /// needed; the exit status is then 4.
    #[command(after_help = examples! {
        "lifeboat lock sweep --dry-run":
            "How much was deleted more than 30 days ago and is still stored as hidden versions?",
        "lifeboat lock sweep --older-than 90d":
            "Permanently remove data that was deleted more than 90 days ago and is no longer locked.",
    })]
    Sweep(SweepArgs),
}

/// Options that choose the snapshots to keep locked.
#[derive(Clone, Debug, clap::Args)]
pub struct WindowArgs {
    /// Keep snapshots locked that are younger than this (default: `lock_window` of the configuration)
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub window: Option<Duration>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ExtendArgs {
    #[command(flatten)]
    pub window: WindowArgs,

    /// Renew everything that the index refers to, without reading any tree
    #[arg(long)]
    pub all: bool,

    /// Show what would be renewed, and renew nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct AuditArgs {
    /// Report locks that expire within this time (default: a week, but no more than a quarter of `lock_for`)
    ///
    /// A regularly renewed lock has between half and all of `lock_for` left, so the audit always fails for a
    /// longer time, however often locks are renewed.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub within: Option<Duration>,

    #[command(flatten)]
    pub window: WindowArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct SweepArgs {
    /// Keep versions that were hidden more recently than this
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "30d")]
    pub older_than: Duration,

    /// Also permanently delete the remains of earlier repositories at this location
    #[arg(long)]
    pub earlier_repositories: bool,

    /// Show what would be deleted, and delete nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
}

/// Runs the command, and sends notifications about the locks.
pub(crate) fn run(command: &LockCommand, context: &Context) -> CommandResult {
    match command {
        LockCommand::Status => status(context),
        LockCommand::Sweep(args) => sweep::run(args, context),
        LockCommand::Extend(args) if args.dry_run => extend::run(args, context, &mut String::new()),
        LockCommand::Extend(args) => {
            let activity = Activity::of_repository("lock-extend", &context.repository(None)?);
            notify::run_and_report(context, activity, |activity| {
                extend::run(args, context, &mut activity.findings)
            })
        }
        LockCommand::Audit(args) => {
            let activity = Activity::of_repository("lock-audit", &context.repository(None)?);
            notify::run_and_report(context, activity, |activity| audit::run(args, context, activity))
        }
    }
}

#[derive(Serialize)]
struct LockStatusRow {
    name: Option<String>,
    location: String,
    versioning: Option<bool>,
    object_lock: Option<bool>,
    default_retention: Option<DefaultRetention>,
    policy: Option<LockPolicyOutput>,
    objects: u64,
    bytes: u64,
    hidden_versions: u64,
    hidden_bytes: u64,
    markers: u64,
}

#[derive(Serialize)]
struct DefaultRetention {
    mode: &'static str,
    days: u32,
}

#[derive(Serialize)]
struct LockPolicyOutput {
    mode: &'static str,
    lock_for_seconds: u64,
    renew_below_seconds: u64,
}

fn status(context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let places = locks::open_stores(context, &choice)?;
    let rows: Result<Vec<LockStatusRow>, StoreError> = places.iter().map(inspect_store).collect();
    let rows = rows?;
    if context.output.json {
        let window_seconds = locks::lock_ages(None, &choice, &places).snapshots.as_secs();
        let document = object! { schema: "lifeboat.lock-status/1", window_seconds, stores: rows };
        return context.output.document(&document);
    }
    let mut table = TextTable::from_header(
        "…STORE  VERSIONS  OBJECT LOCK  BUCKET'S DEFAULT  LOCKED BY US  #OBJECTS  #HIDDEN  #HIDDEN SIZE",
    );
    for row in &rows {
        let default = row.default_retention.as_ref().map(|rule| format!("{} {}d", rule.mode, rule.days));
        let policy = row
            .policy
            .as_ref()
            .map(|policy| format!("{} {}", policy.mode, format_period(policy.lock_for_seconds)));
        table.add_row([
            row.name.clone().unwrap_or_else(|| row.location.clone()),
            yes_no(row.versioning).to_owned(),
            yes_no(row.object_lock).to_owned(),
            default.unwrap_or_else(|| "none".into()),
            policy.unwrap_or_else(|| "no".into()),
            format::count(row.objects),
            format::count(row.hidden_versions),
            format::size(row.hidden_bytes),
        ]);
    }
    context.output.table(&table)
}

fn format_period(seconds: u64) -> String {
    match seconds {
        _ if seconds.is_multiple_of(86_400) => format!("{}d", seconds / 86_400),
        _ if seconds.is_multiple_of(3600) => format!("{}h", seconds / 3600),
        _ => format!("{seconds}s"),
    }
}

fn yes_no(value: Option<bool>) -> &'static str {
    match value {
        Some(true) => "yes",
        Some(false) => "no",
        None => "unknown",
    }
}

fn inspect_store(store: &LockStore) -> Result<LockStatusRow, StoreError> {
    let client = &store.client;
    let (guard, versions) = match client.store().vault() {
        Some(vault) => (client.block_on(vault.protection())?, client.block_on(vault.versions(""))?),
        None => (
            BucketProtection { versioning: Some(false), object_lock: Some(false), default_retention: None },
            Vec::new(),
        ),
    };
    let objects = if versions.is_empty() { client.list("")? } else { Vec::new() };
    let is_hidden = |version: &&ObjectVersion| !version.is_latest && !version.is_delete_marker;
    let is_current = |version: &&ObjectVersion| version.is_latest && !version.is_delete_marker;
    let current = versions.iter().filter(is_current);
    let hidden = versions.iter().filter(is_hidden);
    let policy = |policy: LockPolicy| LockPolicyOutput {
        mode: policy.mode.as_str(),
        lock_for_seconds: policy.duration.as_secs(),
        renew_below_seconds: policy.renew_below.as_secs(),
    };
    Ok(LockStatusRow {
        name: store.name.clone(),
        location: client.location(),
        versioning: guard.versioning,
        object_lock: guard.object_lock,
        default_retention: guard
            .default_retention
            .map(|(mode, days)| DefaultRetention { mode: mode.as_str(), days }),
        policy: store.policy().map(policy),
        objects: (current.clone().count() + objects.len()) as u64,
        // Saturate, because a server may report any size.
        bytes: current
            .map(|version| version.size)
            .chain(objects.iter().map(|meta| meta.size))
            .fold(0, u64::saturating_add),
        hidden_versions: hidden.clone().count() as u64,
        hidden_bytes: hidden.map(|version| version.size).fold(0, u64::saturating_add),
        markers: versions.iter().filter(|version| version.is_delete_marker).count() as u64,
    })
}
