//! `lifeboat repair --snapshots`: replaces damaged snapshots with what is left of them.

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::SnapshotId;
use crate::base::monitor::{Event, Monitor as _};
use crate::base::time::Clock as _;
use crate::browse::reading::Reading;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::remake;
use crate::remake::error::RemakeError;
use crate::remake::rebuild::Losses;
use crate::remake::salvage::Salvager;
use crate::repo::choose::{SnapshotList, describe};
use crate::repo::forget::Decisions;
use crate::repo::open::Repository;
use crate::sys::clock::SystemClock;
use crate::sys::process;
use crate::text::{escape, format};

/// Maximum number of lost paths printed per snapshot.
const SHOWN: usize = 20;

/// A snapshot that has lost data.
#[derive(Serialize)]
pub struct Damaged {
    snapshot: SnapshotId,
    /// Its replacement; `None` in a dry run, or if there is a `fault`.
    new: Option<SnapshotId>,
    lost: Losses,
    /// Why the snapshot cannot be replaced.
    fault: Option<String>,
    #[serde(skip)]
    name: String,
}

/// Adds the damaged snapshots to `found`. After an error, it still has those that were replaced before.
pub fn repair(
    context: &Context,
    repository: &Repository,
    is_dry_run: bool,
    found: &mut Vec<Damaged>,
) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let protected = Decisions::read(client, keyring)?.protected(SystemClock.now());
    // The index is read after the snapshots were listed, so it contains everything that they need.
    let SnapshotList { snapshots, unreadable, .. } = SnapshotList::read(client, keyring)?;
    found.extend(unreadable.into_iter().map(|one| Damaged {
        snapshot: one.id,
        new: None,
        lost: Losses::default(),
        fault: Some(format!("its record cannot be read; abandon it with `lifeboat forget {}`", one.id)),
        name: format!("{} of {}", one.id.short(), one.host),
    }));
    let indexed = repository.clone().load_index()?;
    let progress = context.output.progress();
    let (monitor, interrupt, threads) = (&progress, context.interrupt()?, process::cpus());
    let reading = Reading { repository: &indexed, monitor, interrupt, threads };
    let remaking = remake::Context::of(&reading, &SystemClock);
    let mut salvager = Salvager::new(&reading, &snapshots, &remaking);
    progress.event(Event::Stage("looking for lost data"));
    for old in &snapshots {
        let short = old.id.short();
        let (mut lost, fault) = match salvager.losses(old) {
            Ok(lost) if lost.count == 0 => continue,
            Ok(lost) if protected.contains_key(&old.id) => {
                (lost, Some(format!("it is protected; release it with `lifeboat protect {short} --release`")))
            }
            Err(error) if error.is_of_one_snapshot() && error.kind() == ErrorKind::Damage => {
                let why =
                    format!("its top directory cannot be read; abandon it with `lifeboat forget {short}`");
                (Losses::default(), Some(why))
            }
            lost => (lost?, None),
        };
        let away = client.away();
        if !away.is_empty() {
            return Err(RemakeError::Away { away: away.join(", ") }.into());
        }
        let mut new = None;
        if fault.is_none() && !is_dry_run {
            let Some(replaced) = salvager.replace(old)? else { continue };
            (new, lost) = (Some(replaced.0), replaced.1);
        }
        found.push(Damaged { snapshot: old.id, new, lost, fault, name: describe(old) });
    }
    progress.finish();
    Ok(())
}

/// Names what each snapshot has lost, and the next command.
pub fn text(found: &[Damaged], is_dry_run: bool) -> String {
    let mut lines = Vec::new();
    for Damaged { new, lost, fault, name, .. } in found {
        lines.push(match (fault, new) {
            (Some(why), _) => format!("{name} is not replaced: {why}"),
            (None, Some(new)) => format!("{name} is replaced by {}", new.short()),
            (None, None) => format!("{name} would be replaced"),
        });
        lines.extend(lost.named.iter().take(SHOWN).map(|loss| format!("    {}: {}", loss.path, loss.why)));
        if lost.count > SHOWN as u64 {
            lines.push(format!("    and {} more", format::count(lost.count - SHOWN as u64)));
        }
    }
    if !found.is_empty() && found.iter().all(|one| one.new.is_some()) {
        lines.push(
            "Next: `lifeboat prune --max-unused 0%` deletes the damaged snapshots and packs; until then, \
             `lifeboat undelete` brings the snapshots back"
                .into(),
        );
    } else if is_dry_run && found.iter().any(|one| one.fault.is_none()) {
        lines.push("Back up first: data that the sources still have need not be given up".into());
    }
    lines.iter().map(|line| format!("{}\n", escape::text(line))).collect()
}
