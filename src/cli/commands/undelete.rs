//! `lifeboat undelete`: recovers forgotten and void snapshots.

use context::Context;
use context::epochs::lock_epochs;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::maintain::undelete;
use engine::repo::keys::revoke;
use engine::repo::snapshot::{Snapshot, listing};
use engine::repo::validity::decisions::{DecisionKind, write_decision};
use engine::repo::validity::visible::{UndeleteOutcome, Visibility};
use engine::sys::process;
use engine::text::format;
use engine::text::table::TextTable;
use serde::Serialize;

/// Recover forgotten snapshots
///
/// Works until `lifeboat prune` has freed their space. Without arguments, lists the snapshots that can be recovered.
///
/// It also recovers a snapshot that was missing during a prune, if all its data is still stored.
///
/// So it does with snapshots of a removed key that were missing or unreadable when the key was removed.
/// Specify only snapshots that you trust: an attacker may have created others since.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat undelete": "List the snapshots that can be recovered.",
    "lifeboat undelete 4f1c2a77": "Recover one snapshot.",
})]
pub struct Args {
    /// Snapshot id prefixes
    #[arg(value_name = "SNAP")]
    pub snapshots: Vec<String>,
}

/// The snapshots that can be recovered, or the results for the requested ones.
fn document(forgotten: &[&Snapshot], [back, undecided, too_late]: [&[SnapshotId]; 3]) -> impl Serialize {
    object! { schema: "lifeboat.undelete/1", forgotten, back, undecided, too_late }
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let repository =
        opening::for_modification(context, None, Role::Maintainer, "restoring forgotten snapshots")?;
    let (client, keyring) = (repository.client(), repository.keyring());
    let visibility = Visibility::read(client, keyring)?;
    let listed = listing::list_all(client, keyring)?;
    let all: Vec<Snapshot> = listed.into_iter().filter_map(|entry| entry.snapshot.ok()).collect();
    let is_forgotten = |snapshot: &&Snapshot| {
        visibility.decisions.is_forgotten(&snapshot.id)
            && visibility.undelete_outcome(snapshot) != UndeleteOutcome::TooLate
            || visibility.can_accept(snapshot)
    };
    let mut forgotten: Vec<&Snapshot> = all.iter().filter(is_forgotten).collect();
    let mut collected = Vec::from_iter(all.iter().filter(|one| visibility.is_collected(one)));
    if args.snapshots.is_empty() {
        // A prune is deleting the forgotten ones.
        collected.retain(|one| !visibility.decisions.is_forgotten(&one.id));
        forgotten.extend(undelete::with_all_data(
            &repository,
            (&collected, &visibility.epoch),
            context.interrupt()?,
        )?);
        for one in forgotten.iter().filter(|one| visibility.can_accept(one)) {
            context.output.warning(&format!("{} is signed with a key that was removed", one.id.short()));
        }
        return list(context, forgotten);
    }
    forgotten.extend(collected);
    let mut selected: Vec<&Snapshot> = Vec::new();
    for name in &args.snapshots {
        let matches = |one: &&&Snapshot| one.id.to_string().starts_with(&name.to_ascii_lowercase());
        let matching: Vec<&&Snapshot> = forgotten.iter().filter(matches).collect();
        match matching[..] {
            [one] => selected.push(one),
            [] => {
                return Err(Failure::usage(format!("no forgotten snapshot begins with {name:?}"))
                    .hint("`lifeboat undelete` lists the snapshots that can be recovered"));
            }
            _ => {
                return Err(Failure::usage(format!(
                    "{name:?} matches several snapshots; specify more digits"
                )));
            }
        }
    }
    let ids: Vec<SnapshotId> = selected.iter().map(|snapshot| snapshot.id).collect();
    for id in ids.iter().filter(|id| visibility.decisions.has_removed_files(id)) {
        context.output.warning(&format!(
            "{} brings back files that `rewrite` has removed, so no prune deletes them until you rewrite it",
            id.short()
        ));
    }
    write_decision(
        client,
        keyring,
        visibility.decisions.undo(DecisionKind::Forget, &ids),
        context.clock.now(),
    )?;
    if selected.iter().any(|one| visibility.can_accept(one)) {
        let _lock = lock_epochs(&repository)?;
        revoke::accept_snapshots(&repository, &selected, &process::host_name(), context.clock.now())?;
    }
    let collected = Vec::from_iter(selected.iter().copied().filter(|one| visibility.is_collected(one)));
    if !collected.is_empty() {
        let _lock = lock_epochs(&repository)?;
        undelete::revive(&repository, &collected, context.clock.now(), context.interrupt()?)?;
        opening::recheck_lost_snapshots(context, &repository);
    }
    // Check again after storing the decision: only now is it known whether a prune got there first.
    let new_visibility = Visibility::read(client, keyring)?;
    let ids_with = |expected| {
        selected
            .iter()
            .filter(|one| new_visibility.undelete_outcome(one) == expected)
            .map(|one| one.id)
            .collect::<Vec<_>>()
    };
    match print_result(
        context,
        [
            &ids_with(UndeleteOutcome::Restored),
            &ids_with(UndeleteOutcome::Undecided),
            &ids_with(UndeleteOutcome::TooLate),
        ],
    )? {
        CommandOutcome::Done => Ok(replicas::finish(context, client)),
        outcome => Ok(outcome),
    }
}

fn list(context: &Context, forgotten: Vec<&Snapshot>) -> CommandResult {
    if context.output.json {
        return context.output.document(&document(&forgotten, [&[]; 3]));
    }
    if forgotten.is_empty() {
        context.output.note("no forgotten snapshot can be recovered");
        return Ok(CommandOutcome::Done);
    }
    let mut table = TextTable::from_header("ID  TIME  HOST…  SOURCES…");
    for snapshot in forgotten {
        table.add_row([
            snapshot.id.short(),
            format::timestamp(snapshot.time),
            snapshot.host.clone(),
            format::paths(&snapshot.sources),
        ]);
    }
    context.output.table(&table)
}

fn print_result(context: &Context, ids_by_outcome: [&[SnapshotId]; 3]) -> CommandResult {
    let [restored, undecided, too_late] = ids_by_outcome;
    let short = |ids: &[SnapshotId]| ids.iter().map(SnapshotId::short).collect::<Vec<_>>().join(", ");
    let outcome = match (too_late.is_empty(), undecided.is_empty()) {
        (false, _) => CommandOutcome::Reported(ErrorKind::Failed),
        (true, false) => CommandOutcome::Reported(ErrorKind::Waiting),
        (true, true) => CommandOutcome::Done,
    };
    if context.output.json {
        context.output.document(&document(&[], ids_by_outcome))?;
        return Ok(outcome);
    }
    if !restored.is_empty() && !context.output.quiet {
        context.output.text(&format!("recovered: {}\n", short(restored)))?;
    }
    if !undecided.is_empty() {
        context.output.warn(&format!(
            "`lifeboat prune` is in progress, so it is not yet known whether {} could be recovered in time: run \
             `lifeboat prune`, then `lifeboat snapshots`",
            short(undecided)
        ));
    }
    if !too_late.is_empty() {
        context.output.warn(&format!("too late, the data has been pruned: {}", short(too_late)));
    }
    Ok(outcome)
}
