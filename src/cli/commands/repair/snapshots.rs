//! `lifeboat repair --snapshots`: replaces damaged snapshots with what is left of them.

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::monitor::MonitorEvent;
use engine::browse::browse_context::BrowseContext;
use engine::remake;
use engine::remake::error::RemakeError;
use engine::remake::rebuild::LostEntries;
use engine::remake::salvage::Salvager;
use engine::repo::open::Repository;
use engine::repo::remedy::Remedy;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, describe};
use engine::repo::status::protections;
use engine::sys::parallel;
use engine::text::{escape, format};
use serde::Serialize;

/// Maximum number of lost paths printed per snapshot.
const LOST_PATHS_SHOWN: usize = 20;

/// A snapshot that has lost data.
#[derive(Serialize)]
pub(crate) struct DamagedSnapshot {
    snapshot: SnapshotId,
    /// Its replacement; `None` in a dry run, or if there is a `fault`.
    new: Option<SnapshotId>,
    lost: LostEntries,
    /// Why the snapshot cannot be replaced.
    fault: Option<String>,
    #[serde(skip)]
    name: String,
    /// What is left to do about it.
    #[serde(skip)]
    pub remedy: Remedy,
    /// The host, if this is the newest snapshot of its sources; a new backup may then store the lost data again.
    #[serde(skip)]
    pub backup_of: Option<String>,
}

/// Adds the damaged snapshots to `damaged`. After an error, it still lists the snapshots replaced so far.
pub(crate) fn repair(
    context: &Context,
    repository: &Repository,
    is_dry_run: bool,
    damaged: &mut Vec<DamagedSnapshot>,
) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let protected = protections::read(repository, context.clock.now())?;
    let unless_protected = |snapshot: SnapshotId, remedy: Remedy| {
        if protected.contains_key(&snapshot) { Remedy::Release { snapshot } } else { remedy }
    };
    // The index is read after the snapshots were listed, so it contains everything that they need.
    let SnapshotList { snapshots, unreadable, .. } = SnapshotList::read(client, keyring)?;
    damaged.extend(unreadable.into_iter().filter(|one| !one.is_withheld).map(|one| DamagedSnapshot {
        snapshot: one.id,
        new: None,
        lost: LostEntries::default(),
        fault: Some("its record cannot be read".into()),
        remedy: unless_protected(one.id, Remedy::forget(one.id)),
        backup_of: None,
        name: format!("{} of {}", one.id.short(), one.host),
    }));
    let indexed = repository.clone().load_index()?;
    let progress = context.output.progress();
    let (monitor, interrupt, threads) = (&*progress, context.interrupt()?, parallel::worker_count(0));
    let browse_context = BrowseContext { repository: &indexed, monitor, interrupt, threads };
    let remake_context = remake::RemakeContext::of(&browse_context, context.clock);
    let mut salvager = Salvager::new(&browse_context, &snapshots, &remake_context);
    progress.event(MonitorEvent::Stage("looking for lost data"));
    for old in &snapshots {
        let (mut lost, fault, remedy) = match salvager.find_losses(old) {
            Ok(lost) if lost.count == 0 => continue,
            Ok(lost) if protected.contains_key(&old.id) => {
                (lost, Some("it is protected"), Remedy::GiveUpData)
            }
            Err(error) if error.affects_one_snapshot() && error.kind() == ErrorKind::Damage => {
                (LostEntries::default(), Some("its root directory cannot be read"), Remedy::forget(old.id))
            }
            lost => (lost?, None, Remedy::GiveUpData),
        };
        let unreachable = client.unreachable_replicas();
        if !unreachable.is_empty() {
            return Err(RemakeError::ReplicaUnreachable { away: unreachable.join(", ") }.into());
        }
        let mut new = None;
        if fault.is_none() && !is_dry_run {
            let Some(replaced) = salvager.replace(old)? else { continue };
            (new, lost) = (Some(replaced.0), replaced.1);
        }
        let is_later =
            |one: &Snapshot| (&one.host, &one.sources) == (&old.host, &old.sources) && one.time > old.time;
        let backup_of = (new.is_none() && !snapshots.iter().any(is_later)).then(|| old.host.clone());
        let remedy = if new.is_some() { Remedy::None } else { unless_protected(old.id, remedy) };
        let (fault, name) = (fault.map(str::to_owned), describe(old));
        damaged.push(DamagedSnapshot { snapshot: old.id, new, lost, fault, name, remedy, backup_of });
    }
    progress.finish();
    Ok(())
}

/// Lists what each snapshot has lost.
pub(crate) fn text(damaged: &[DamagedSnapshot]) -> String {
    let mut lines = Vec::new();
    for DamagedSnapshot { new, lost, fault, name, .. } in damaged {
        lines.push(match (fault, new) {
            (Some(why), _) => format!("{name} is not replaced: {why}"),
            (None, Some(new)) => format!("{name} is replaced by {}", new.short()),
            (None, None) => format!("{name} would be replaced"),
        });
        lines.extend(
            lost.named.iter().take(LOST_PATHS_SHOWN).map(|loss| format!("    {}: {}", loss.path, loss.why)),
        );
        if lost.count > LOST_PATHS_SHOWN as u64 {
            lines.push(format!("    and {} more", format::count(lost.count - LOST_PATHS_SHOWN as u64)));
        }
    }
    if !damaged.is_empty() && damaged.iter().all(|one| one.new.is_some()) {
        lines.push(
            "`lifeboat prune --max-unused 0%` deletes the damaged snapshots and packs; until then, \
             `lifeboat undelete` recovers the snapshots"
                .into(),
        );
    }
    lines.iter().map(|line| format!("{}\n", escape::text(line))).collect()
}
