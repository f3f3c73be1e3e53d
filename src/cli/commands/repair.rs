//! `lifeboat repair`: repairs all kinds of damage.
//!
//! A first check produces the plan, the repair performs every lossless step, and a second check reports the remaining
//! damage. So `repair` and `check` agree, and whatever is left has a remedy other than another repair.

mod replica_copies;
mod show;
mod sidecars;
mod snapshots;

use std::collections::BTreeSet;

use context::Context;
use context::epochs::lock_epochs;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas, versions};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::maintain::check::report::{CheckFinding, CheckReport, CheckSeverity};
use engine::maintain::repair::small::{repair_small_objects, restore_slot};
use engine::maintain::repair::{RepairReport, quarantine_unneeded, repair_index};
use engine::maintain::restart;
use engine::maintain::sidecars::repair::RepairScope;
use engine::repo::open::Repository;
use engine::repo::remedy::Remedy;
use engine::repo::validity::epoch_store::EpochError;
use engine::store::key::ObjectKey;
use engine::sys::process;
use engine::text::{escape, format};

use crate::cli::commands::check::{self, show::next_step};
use crate::cli::commands::repair::snapshots::DamagedSnapshot;

/// Repair everything that can be repaired without loss, and show the next step
///
/// Lists the damage, and repairs it from the rest of the repository: objects from their parity or redundant
/// copies, the index from the packs, and replicas from each other. Adds missing parity and redundant copies.
/// Copies intact data out of packs that cannot be repaired. If remaining damage needs a decision, it prints the
/// command to run. Requires a restorer's key.
///
/// It reads every object that has parity or a redundant copy. In a bucket, it reads only objects that are known
/// to be damaged; `lifeboat check --read-data` finds the rest. `lifeboat replica sync --deep` reads every
/// replica's copy. You can interrupt a repair at any time.
///
/// If the config itself is lost, pass the key from `lifeboat key export` with --identity. The exit status is
/// 4 if something is lost or cannot be repaired, and 3 if parity could not be added.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat repair --dry-run": "Show what needs repair.",
    "lifeboat repair": "Repair the repository.",
    "lifeboat repair --snapshots --dry-run": "Show which files of which snapshots have lost data.",
    "lifeboat repair --snapshots": "Discard the lost data, and keep the rest of these snapshots.",
})]
pub struct Args {
    /// Show what would be done, and change nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Read only what is known to be damaged, and add no parity
    #[arg(long)]
    pub quick: bool,
    /// Discard lost data: replace each damaged snapshot with its intact remainder
    ///
    /// A last resort, so that `lifeboat prune` works again. Lost parts of files become zeros, and lost
    /// directories become empty; a restore still reports them. Run `lifeboat check --read-data` first to find
    /// all damage, and then a backup, which stores again what the sources still have. The damaged snapshots
    /// are forgotten, not deleted: if their data becomes available again, `repair` and `prune` reinstate them.
    /// Protected snapshots are not changed.
    #[arg(long)]
    pub snapshots: bool,

    /// Replace a record of `prune` and `key remove` that has no intact copy
    ///
    /// A last resort, so that backups and `lifeboat prune` work again; restore `epochs/` from another copy instead
    /// if you can. Removed keys may become valid again, as may snapshots that they signed after their removal, and
    /// lost snapshots may no longer be reported as missing. If you had recovered a removed key's snapshot with
    /// `undelete`, do that again.
    #[arg(long)]
    pub epochs: bool,

    /// Restore this key slot, which is missing but was not removed with `key remove`
    ///
    /// Its key opens the repository again, so make sure that nobody deleted the slot on purpose.
    #[arg(long, value_name = "SLOT")]
    pub slot: Vec<String>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    context.lists_damage.set(true);
    let repository = opening::for_modification(context, None, Role::Restorer, "repairing")?;
    let mut copies = replica_copies::repair(context, &repository, args.dry_run);
    replace_epoch(args, context, &repository)?;
    let plan = check::check_for_repair(context, &repository, true)?;
    show::print_plan(context, &plan)?;
    let (mut report, is_protected) = repair_losslessly(args, context, &repository, &plan)?;
    report.kept_aside.append(&mut copies.quarantined);
    if !context.output.json {
        show::print_result(context, &report, &copies, args.dry_run)?;
    }
    let mut damaged = Vec::new();
    if args.snapshots {
        let search_result = snapshots::repair(context, &repository, args.dry_run, &mut damaged);
        if !context.output.json {
            context.output.text(&snapshots::text(&damaged))?;
        }
        search_result?;
    }
    versions::resolve_incomplete(context, &repository, args.dry_run)?;
    let check_report =
        if args.dry_run { plan } else { check::check_for_repair(context, &repository, false)? };
    if !args.snapshots && check_report.findings.iter().any(|one| one.consequence.snapshot_count > 0) {
        snapshots::repair(context, &repository, true, &mut damaged)?;
    }
    let remedy = next_remedy(&check_report, &damaged, args.dry_run);
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.repair/1",
            dry_run: args.dry_run,
            copies_replaced: &copies.replaced,
            copies_added: &copies.added,
            #[serde(flatten)] report: &report,
            snapshots: &damaged,
            remedy: replicas::remedy_or_sync(repository.client(), remedy.clone()),
        })?;
    } else {
        print_remaining(args, context, &check_report, &damaged, &remedy)?;
    }
    let is_unresolved = |one: &CheckFinding| {
        one.severity == CheckSeverity::Damage && (one.remedy.needs_decision() || !damaged.is_empty())
    };
    Ok(
        match if args.dry_run {
            CommandOutcome::Done
        } else {
            check::record(context, &check_report, &remedy)?
        } {
            _ if args.snapshots && !damaged.is_empty() => CommandOutcome::Reported(ErrorKind::Damage),
            _ if args.dry_run && check_report.findings.iter().any(is_unresolved) => {
                CommandOutcome::Reported(ErrorKind::Damage)
            }
            CommandOutcome::Done if !is_protected => CommandOutcome::Reported(ErrorKind::Partial),
            CommandOutcome::Done if !args.dry_run => replicas::finish(context, repository.client()),
            outcome => outcome,
        },
    )
}

/// Performs every lossless repair. The returned flag is false if sidecars could not be added.
fn repair_losslessly(
    args: &Args,
    context: &Context,
    repository: &Repository,
    plan: &CheckReport,
) -> Result<(RepairReport, bool), Failure> {
    let mut restored = Vec::new();
    for slot in &args.slot {
        let unknown_slot_error = || {
            Failure::usage(format!("key slot {slot} is not missing, or has no intact redundant copy"))
                .hint("`lifeboat check` lists the key slots that can be restored")
        };
        restored
            .push(restore_slot(repository, slot, args.dry_run)?.ok_or_else(unknown_slot_error)?.to_string());
    }
    let mut repaired = sidecars::repair(args, context, repository, plan)?;
    let progress = context.output.progress();
    let mut report =
        repair_index(repository, &*progress, context.interrupt()?, args.dry_run, context.clock.now())?;
    progress.finish();
    report.objects_mended.append(&mut restored);
    if report.packs_indexed > 0 && !args.dry_run && !args.quick && repaired.refusal.is_none() {
        let later = sidecars::run(context, repository, &BTreeSet::new(), RepairScope::Unprotected)?;
        (repaired.sidecars_added, repaired.refusal) =
            (repaired.sidecars_added + later.sidecars_added, later.refusal);
    }
    report.objects_mended.extend(repaired.repaired.iter().map(ObjectKey::to_string));
    report.sides_added = repaired.sidecars_added;
    quarantine_unneeded(repository, plan, &mut report, args.dry_run)?;
    Ok((report, repaired.refusal.is_none()))
}

/// The next step for the findings that remain after the repair or, in a dry run, for those before it.
fn next_remedy(report: &CheckReport, damaged: &[DamagedSnapshot], is_dry_run: bool) -> Remedy {
    let snapshot_remedy =
        |one: &DamagedSnapshot| if one.backup_of.is_some() { Remedy::Backup } else { one.remedy.clone() };
    let finding_remedy = |one: &CheckFinding| {
        // Suggest forgetting only snapshots that are lost entirely: forgetting others would discard restorable data.
        let lost = one.consequence.snapshots.iter().filter(|id| report.lost_snapshots.contains(*id));
        let snapshots: Vec<SnapshotId> = lost.filter_map(|id| SnapshotId::parse(id)).collect();
        match &one.remedy {
            // The store rejected the write, and a warning gave the reason. No data is lost, so there is nothing to
            // discard.
            _ if one.is_mendable
                && ObjectKey::new(&one.object).is_ok_and(|key| !key.kind().properties().has_spare) =>
            {
                Remedy::None
            }
            Remedy::Repair if is_dry_run || damaged.iter().any(|one| one.remedy != Remedy::None) => {
                Remedy::None
            }
            // The repair could not fix this, and replacing snapshots would not help.
            Remedy::Repair if snapshots.is_empty() => Remedy::accept(&one.object),
            Remedy::Repair => Remedy::Forget { snapshots },
            remedy => remedy.clone(),
        }
    };
    let remaining = report.findings.iter().filter(|one| one.severity == CheckSeverity::Damage);
    Remedy::most_urgent(remaining.map(finding_remedy).chain(damaged.iter().map(snapshot_remedy)))
}

/// Prints the remaining damage and the next step.
fn print_remaining(
    args: &Args,
    context: &Context,
    report: &CheckReport,
    damaged: &[DamagedSnapshot],
    remedy: &Remedy,
) -> CommandResult {
    report.unchecked().iter().for_each(|what| context.output.warning(&format!("not checked: {what}")));
    if !args.snapshots && !damaged.is_empty() {
        let count = format::pluralize(damaged.len() as u64, "snapshot has", "snapshots have");
        context
            .output
            .warn(&format!("{count} lost data; `lifeboat repair --snapshots --dry-run` lists the lost data"));
    }
    let mut text = show::remaining_damage(report, args.dry_run) + &next_step(context, remedy);
    let mut hosts: Vec<&str> = damaged.iter().filter_map(|one| one.backup_of.as_deref()).collect();
    hosts.sort_unstable();
    hosts.dedup();
    if !hosts.is_empty() && *remedy == Remedy::Backup {
        let fallback_remedy = Remedy::most_urgent(damaged.iter().map(|one| one.remedy.clone()));
        let (hosts, advice) = (hosts.join(", "), fallback_remedy.advice(context.global.repo.as_deref()));
        text += &escape::text(&format!("If {hosts} cannot be backed up any more: {advice}"));
        text.push('\n');
    }
    context.output.text(&text)
}

/// Replaces the newest epoch record if it is lost.
fn replace_epoch(args: &Args, context: &Context, repository: &Repository) -> Result<(), Failure> {
    let Some(EpochError::Damaged { key, .. }) = restart::find_damage(repository)? else { return Ok(()) };
    if args.dry_run || !args.epochs {
        let mut report = RepairReport::default();
        repair_small_objects(repository, &mut report, args.dry_run, context.clock.now())?;
        if !context.output.json {
            show::print_result(context, &report, &replica_copies::ReplicaRepairs::default(), args.dry_run)?;
        }
        let text = format!("{key} is damaged and has no intact copy, so the repair cannot continue");
        return Err(Failure::new(ErrorKind::Damage, text).with_remedy(Remedy::RestartEpochs));
    }
    replicas::require_all(repository.client())?;
    let _lock = lock_epochs(repository)?;
    restart::restart(repository, &process::host_name(), context.clock.now())?;
    context.output.warning(&format!(
        "a new record replaces {key}; if you ever removed a key, make sure that `lifeboat key list` does not \
         show it, forget the snapshots it has signed since, and run `lifeboat key rotate`"
    ));
    Ok(())
}
