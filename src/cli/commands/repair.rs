//! `lifeboat repair`: rebuilds small objects and the index, and replaces damaged snapshots on request.

mod snapshots;

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::base::time::Clock as _;
use crate::cli::commands::replica::heal::heal;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::{opening, replicas, versions};
use crate::maintain::repair::{RepairReport, repair_index};
use crate::maintain::restart;
use crate::repo::damage;
use crate::repo::epoch_store::EpochError;
use crate::repo::open::Repository;
use crate::store::replicas::compare::Depth;
use crate::sys::clock::SystemClock;
use crate::sys::process;
use crate::text::{escape, format};

/// Repair what is damaged or missing, as far as the rest of the repository has it
///
/// Writes the config, key slots, and the records of `forget` and `prune` again from their spare copies. Reads
/// and verifies the packs that are missing from the index, and adds them again. Copies what is intact out
/// of indexed packs that were cut off. `lifeboat check` says whether that is necessary. A restorer's key is
/// required.
///
/// With replicas, it first replaces bad copies with good ones. Packs are only compared by their size; to read
/// every copy of them, use `lifeboat replica sync --deep`.
///
/// If the config itself is lost, name the key from `lifeboat key export` with --identity. The exit status is
/// 4 if something is lost or cannot be repaired.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat repair --dry-run": "Show what needs repair.",
    "lifeboat repair": "Repair it.",
    "lifeboat repair --snapshots --dry-run": "Show which files of which snapshots have lost data.",
    "lifeboat repair --snapshots": "Give up the lost data, and keep the rest of these snapshots.",
})]
pub struct Args {
    /// Show what would be done, and change nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,

    /// Give up lost data: replace each damaged snapshot with what is left of it
    ///
    /// A last resort, so that `lifeboat prune` works again. Lost parts of files become zeros, and lost
    /// directories become empty; a restore still names them. Run `lifeboat check --read-data` first to find
    /// all damage, and then a backup, which stores again what the sources still have. The damaged snapshots
    /// are forgotten, not deleted: if their data is back by then, `repair` and `prune` reinstate them.
    /// Protected snapshots are left alone.
    #[arg(long)]
    pub snapshots: bool,

    /// Replace a record of `prune` and `key remove` that has no intact copy
    ///
    /// A last resort, so that backups and `lifeboat prune` work again; put `epochs/` back from another copy
    /// if you can. Removed keys may be valid again, as may snapshots that they signed after their removal,
    /// and snapshots that were lost may no longer be missed. If you had brought back a removed key's
    /// snapshot with `undelete`, do that again.
    #[arg(long)]
    pub epochs: bool,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    let repository = opening::changing(context, None, Role::Restorer, "repairing")?;
    let copies_replaced = replace_copies(context, &repository, args.dry_run);
    replace_epoch(args, context, &repository)?;
    let progress = context.output.progress();
    let report = repair_index(&repository, &progress, context.interrupt()?, args.dry_run, SystemClock.now())?;
    progress.finish();
    let mut damaged = Vec::new();
    // Losses that a person has accepted are no failure, and the search cannot tell them from others.
    let searches = args.snapshots || damage::load(&repository).accepted.is_empty();
    let searched = if searches {
        snapshots::repair(context, &repository, args.dry_run || !args.snapshots, &mut damaged)
    } else {
        Ok(())
    };
    if !context.output.json {
        show(context, args, &report, &copies_replaced)?;
        if args.snapshots {
            context.output.text(&snapshots::text(&damaged, args.dry_run))?;
        } else if !damaged.is_empty() {
            let count = format::counted(damaged.len() as u64, "snapshot has", "snapshots have");
            context.output.warn(&format!(
                "{count} lost data: the next backup stores again what the sources still have, and \
                 `lifeboat repair --snapshots --dry-run` names the rest"
            ));
        }
    } else if searched.is_ok() {
        let (schema, dry_run) = ("lifeboat.repair/1", args.dry_run);
        let document = object! {
            schema, dry_run, copies_replaced, #[serde(flatten)] report: &report, snapshots: &damaged,
        };
        context.output.document(&document)?;
    }
    searched?;
    versions::settle(context, &repository, args.dry_run)?;
    // A lost pack does not matter if no snapshot turns out to need it.
    let has_lost_data = !damaged.is_empty() || !args.snapshots && !report.packs_lost.is_empty();
    Ok(
        if opening::has_lost_records(context, &repository)?
            || has_lost_data
            || !report.objects_lost.is_empty()
        {
            Outcome::Told(ErrorKind::Damage)
        } else if args.dry_run {
            Outcome::Done
        } else {
            replicas::ended(context, repository.client())
        },
    )
}

/// Replaces the newest epoch record if it is lost.
fn replace_epoch(args: &Args, context: &Context, repository: &Repository) -> Result<(), Failure> {
    let Some(EpochError::Damaged { key, .. }) = restart::damage(repository)? else { return Ok(()) };
    if args.dry_run || !args.epochs {
        let text = format!("{key} is damaged and has no intact copy, so nothing else can be repaired");
        return Err(Failure::new(ErrorKind::Damage, text).hint(
            "put `epochs/` back from another copy, or run `lifeboat repair --epochs`; read its help first",
        ));
    }
    replicas::demand_all(repository.client())?;
    let _lock = opening::lock_epochs(repository)?;
    restart::restart(repository, &process::host_name(), SystemClock.now())?;
    context.output.warning(&format!(
        "a new record replaces {key}; if you ever removed a key, make sure that `lifeboat key list` does not \
         show it, forget what it has signed since, and run `lifeboat key rotate`"
    ));
    Ok(())
}

/// Replaces the replicas' bad copies, and returns their keys. Objects without a good copy are left to the
/// rest of the repair, which may still rebuild them.
fn replace_copies(context: &Context, repository: &Repository, is_dry_run: bool) -> Vec<String> {
    if repository.client().store().replicas().is_none() {
        return Vec::new();
    }
    context
        .output
        .note("the replicas' packs are compared by size only; `lifeboat replica sync --deep` reads them");
    heal(context, repository, Depth::Metadata, is_dry_run).map(|healed| healed.repaired).unwrap_or_else(
        |failure| {
            context.output.warning(&format!("the replicas were not compared: {}", failure.message()));
            Vec::new()
        },
    )
}

fn show(context: &Context, args: &Args, report: &RepairReport, copies_replaced: &[String]) -> CommandResult {
    for name in &report.objects_lost {
        let what = format!("{name} is damaged, and no copy of it is intact; see `lifeboat man disaster`");
        context.output.warn(&escape::text(&what));
    }
    for name in report.packs_lost.iter().filter(|_| !args.snapshots) {
        context.output.warn(&format!(
            "pack {name} is missing or damaged, and nothing here can replace it; if you have put it back, \
             run `lifeboat check --read-data`"
        ));
    }
    if report.decisions_dropped > 0 {
        context.output.warn(&format!(
            "{} had no intact copy: check `lifeboat snapshots`, and repeat any `forget` or `protect` \
             that was lost",
            format::counted(
                report.decisions_dropped,
                "decision about snapshots",
                "decisions about snapshots"
            ),
        ));
    }
    for (name, why) in &report.packs_unusable {
        context.output.warn(&format!("pack {name} cannot be added to the index: {why}"));
    }
    if !context.output.quiet {
        let would = if args.dry_run { "would be done: " } else { "" };
        let mended = report.objects_mended.iter().map(|name| format!("{would}{name} written again\n"));
        let deleted = report.leftovers_deleted.iter();
        let deleted = deleted.map(|name| format!("{would}what was left of {name} deleted\n"));
        let replaced = copies_replaced.iter().map(|name| format!("{would}bad copies of {name} replaced\n"));
        context.output.text(&escape::lines(&replaced.chain(mended).chain(deleted).collect::<String>()))?;
        if report.chunks_rescued > 0 {
            let chunks = format::counted(report.chunks_rescued, "intact chunk", "intact chunks");
            context.output.text(&format!("{would}{chunks} copied out of damaged packs\n"))?;
        }
        context.output.text(&format!(
            "{would}{} put back into the index, {} replaced\n",
            format::counted(report.packs_indexed, "pack", "packs"),
            format::counted(report.segments_replaced, "damaged segment", "damaged segments"),
        ))?;
    }
    Ok(Outcome::Done)
}
