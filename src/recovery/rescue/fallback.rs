//! Falls back to the newest intact version of each path that is damaged in the newest snapshot.

use std::collections::BTreeSet;
use std::path::PathBuf;

use engine::repo::snapshot::Snapshot;
use engine::repo::tree::lookup::show;
use engine::restore::guard::RestoreGuards;
use engine::restore::options::{RestoreOptions, RestoreSelection, literal_pattern};
use engine::restore::plan::items::EntryAction;
use engine::restore::plan::plan;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::error::show_path;
use engine::sys::exact_path::{bytes_of, path_of};
use engine::text::format;

use crate::plan::error::PlanError;
use crate::plan::forecast::DamagedPath;
use crate::rescue::context::RescueContext;
use crate::rescue::error::RescueError;
use crate::rescue::jobs::JobToRestore;
use crate::rescue::record::{JobRecovery, RecoveryVerdict, RestoredSnapshot};

/// The check that finds damage.
const DAMAGE_CHECK: &str = "damaged files";
/// Maximum number of earlier snapshots to search.
const SNAPSHOTS_SEARCHED_MAX: usize = 50;
/// Maximum findings listed per job; the rest are only counted.
const FINDINGS_LISTED_MAX: usize = 100;

/// Finds the newest undamaged versions of everything that is `lost`. Returns the snapshots that have them,
/// each reduced to what is restored from it.
pub(crate) fn fallback_snapshots(
    context: &RescueContext<'_>,
    jobs: &[JobToRestore<'_>],
    lost: &[DamagedPath],
    results: &mut [JobRecovery],
) -> Result<Vec<Snapshot>, RescueError> {
    let mut parts = Vec::new();
    for (job, result) in jobs.iter().zip(results) {
        let is_of_job = |(id, _): &&DamagedPath| job.parts.iter().any(|part| part.id == *id);
        let mut remaining: BTreeSet<PathBuf> =
            lost.iter().filter(is_of_job).map(|(_, path)| path.clone()).collect();
        let mut findings = Vec::new();
        for older in job.older.iter().take(SNAPSHOTS_SEARCHED_MAX) {
            if remaining.is_empty() {
                break;
            }
            let intact = intact_paths(context, older, &remaining)?;
            if intact.is_empty() {
                continue;
            }
            let (id, host, time) = (older.id, older.host.clone(), older.time);
            result.snapshots.push(RestoredSnapshot { id, host, time });
            let as_of = format::timestamp(time);
            for path in &intact {
                remaining.remove(path);
                findings.push((
                    path.clone(),
                    format!("restored from the backup of {as_of}: later versions are damaged"),
                ));
            }
            let sources = intact.iter().map(|path| show_path(bytes_of(path))).collect();
            parts.push(Snapshot { sources, attachments: Vec::new(), ..(*older).clone() });
        }
        findings
            .extend(remaining.into_iter().map(|path| (path, "no snapshot has an intact copy".to_owned())));
        result.more_findings += findings.len().saturating_sub(FINDINGS_LISTED_MAX) as u64;
        for (path, why) in findings.into_iter().take(FINDINGS_LISTED_MAX) {
            result.report(RecoveryVerdict::Damage, DAMAGE_CHECK, show(bytes_of(&path)), why);
        }
    }
    Ok(parts)
}

/// The `paths` paths that are intact in `snapshot`.
fn intact_paths(
    context: &RescueContext<'_>,
    snapshot: &Snapshot,
    paths: &BTreeSet<PathBuf>,
) -> Result<BTreeSet<PathBuf>, RescueError> {
    let include = paths.iter().map(literal_pattern).collect();
    let options = RestoreOptions {
        selection: RestoreSelection { include, ..RestoreSelection::default() },
        ..RestoreOptions::new(context.scratch.join("nowhere"), context.scratch)
    };
    let source = RepositorySource::new(context.indexed).map_err(PlanError::from)?;
    let origin = origin_of(snapshot).map_err(PlanError::from)?;
    let trust = context.safeguards.trust(context.indexed, snapshot);
    let guards = RestoreGuards { protected: &context.safeguards.protected, trust, user_excludes: &[] };
    // If the snapshot is too damaged to plan a restore from, none of the paths is available.
    let Ok(planned) = plan(&source, &origin, &options, guards, context.monitor, context.interrupt) else {
        return Ok(BTreeSet::new());
    };
    let (mut intact, mut lost) = (BTreeSet::new(), Vec::new());
    planned.for_each_change(|path, action, _| {
        let path = path_of(path);
        if action == EntryAction::Lost {
            lost.push(path);
        } else if paths.contains(&path) {
            intact.insert(path);
        }
    });
    intact.retain(|path| !lost.iter().any(|lost| lost.starts_with(path)));
    Ok(intact)
}
