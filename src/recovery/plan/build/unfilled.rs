//! Finds the file systems that a rebuild creates but that no snapshot in the plan has files for.

use std::collections::BTreeMap;
use std::path::Path;

use engine::browse::browse_context::{read_error, root_of};
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use machine::coverage::{BackupScope, EMPTY_MOUNTS_KEY, MountCoverage, nested_subvolumes};

use crate::plan::artefact::{PlanStep, StepWork};
use crate::plan::build::BuildContext;
use crate::plan::build::machine_plan::MachinePlan;
use crate::plan::error::PlanError;

/// The file systems that stay empty.
#[derive(Debug, Default)]
pub(crate) struct EmptyFileSystems {
    pub warnings: Vec<String>,
    /// How many of them were not deliberately excluded.
    pub missing_count: u64,
}

/// The sources and exclusion rules of the backup that made `snapshot`.
pub(crate) fn scope_of(indexed: &IndexedRepository, snapshot: &Snapshot) -> Result<BackupScope, PlanError> {
    let (_, exclusions) =
        indexed.read_directory(&root_of(snapshot)?).map_err(|error| read_error(b"", error))?;
    let empty_mounts = snapshot.attachments.iter().filter_map(|one| one.details.get(EMPTY_MOUNTS_KEY));
    let empty_mounts = empty_mounts.flat_map(|all| all.lines()).map(str::to_owned).collect();
    Ok(BackupScope {
        sources: snapshot.source_paths(),
        rules: exclusions.rules.unwrap_or_default(),
        empty_mounts,
    })
}

/// Finds the file systems that stay empty. Those not deliberately excluded are recorded in the step that restores `/`,
/// which makes that step incomplete.
pub(crate) fn mark_empty(
    context: &BuildContext<'_>,
    machine: &MachinePlan,
    snapshots: &BTreeMap<String, Snapshot>,
    steps: &mut [PlanStep],
) -> Result<EmptyFileSystems, PlanError> {
    let Some(state) = machine.state.as_ref().filter(|_| !machine.mount_points.is_empty()) else {
        return Ok(EmptyFileSystems::default());
    };
    let (mut coverage_by_mount, mut root_files) = (BTreeMap::new(), None);
    for step in steps {
        let snapshot = snapshots.values().find(|snapshot| snapshot.id == step.snapshot);
        let (StepWork::Files(files), Some(snapshot)) = (&mut step.work, snapshot) else { continue };
        let scope = scope_of(context.indexed, snapshot)?;
        let is_moved = files.from.is_some() || files.to != "/";
        for (point, coverage) in scope.mount_coverage(&state.storage) {
            let coverage = match is_moved {
                false => coverage,
                true if Path::new(&files.to) == Path::new(&point) => MountCoverage::Saved,
                true => continue,
            };
            coverage_by_mount
                .entry(point)
                .and_modify(|best: &mut MountCoverage| *best = coverage.min(*best))
                .or_insert(coverage);
        }
        if scope.is_whole_machine() && !is_moved {
            root_files = Some(files);
        }
    }
    let (Some(root_files), mut empty) = (root_files, EmptyFileSystems::default()) else {
        return Ok(EmptyFileSystems::default());
    };
    for point in machine.mount_points.iter().chain(&nested_subvolumes(&state.storage)) {
        let why = match coverage_by_mount.get(point.as_str()) {
            None | Some(MountCoverage::Saved) => continue,
            Some(MountCoverage::Excluded) => {
                empty.warnings.push(format!("{point} will be empty: it was excluded from the backup"));
                continue;
            }
            Some(MountCoverage::NotCrossed) => "it is a separate file system, which the backup skipped",
            Some(MountCoverage::Unmounted) => "it was not mounted during the backup",
        };
        empty.warnings.push(format!(
            "{point} will be empty: {why}; if another snapshot has it, add a component of kind files for it"
        ));
        empty.missing_count += 1;
        root_files.unfilled.push(point.clone());
    }
    for point in machine.views.iter().filter(|view| !view.is_backed).map(|view| &view.mount_point) {
        empty.warnings.push(format!(
            "{point} will be empty: it was a FUSE mount, whose files must not fill the mount point; if they are missing \
             once it is mounted, restore them there"
        ));
        empty.missing_count += 1;
        root_files.unfilled.push(point.clone());
    }
    Ok(empty)
}
