//! Finds the file systems that a rebuild creates but that no snapshot in the plan has files for.

use std::collections::BTreeMap;
use std::path::Path;

use engine::browse::reading::{at, root_of};
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use machine::coverage::{Fate, SPARED, Scope, nested};

use crate::plan::artefact::{Step, Work};
use crate::plan::build::Context;
use crate::plan::build::machine_plan::Machine;
use crate::plan::error::PlanError;

/// The file systems that stay empty.
#[derive(Debug, Default)]
pub struct Empty {
    pub warnings: Vec<String>,
    /// How many of them were not deliberately excluded.
    pub missing: u64,
}

/// The sources and exclusion rules of the backup that made `snapshot`.
pub fn scope_of(indexed: &IndexedRepository, snapshot: &Snapshot) -> Result<Scope, PlanError> {
    let (_, left_out) = indexed.read_directory(&root_of(snapshot)?).map_err(|error| at(b"", error))?;
    let spared = snapshot.attachments.iter().filter_map(|one| one.details.get(SPARED));
    let spared = spared.flat_map(|all| all.lines()).map(str::to_owned).collect();
    Ok(Scope { sources: snapshot.source_paths(), rules: left_out.rules.unwrap_or_default(), spared })
}

/// Finds the file systems that stay empty. Those not deliberately excluded are recorded in the step that restores `/`,
/// which makes that step incomplete.
pub fn mark(
    context: &Context<'_>,
    machine: &Machine,
    snapshots: &BTreeMap<String, Snapshot>,
    steps: &mut [Step],
) -> Result<Empty, PlanError> {
    let Some(state) = machine.state.as_ref().filter(|_| !machine.points.is_empty()) else {
        return Ok(Empty::default());
    };
    let (mut fates, mut whole) = (BTreeMap::new(), None);
    for step in steps {
        let snapshot = snapshots.values().find(|snapshot| snapshot.id == step.snapshot);
        let (Work::Files(files), Some(snapshot)) = (&mut step.work, snapshot) else { continue };
        let scope = scope_of(context.indexed, snapshot)?;
        let is_moved = files.from.is_some() || files.to != "/";
        for (point, fate) in scope.fates(&state.storage) {
            let fate = match is_moved {
                false => fate,
                true if Path::new(&files.to) == Path::new(&point) => Fate::Saved,
                true => continue,
            };
            fates.entry(point).and_modify(|best: &mut Fate| *best = fate.min(*best)).or_insert(fate);
        }
        if scope.is_whole() && !is_moved {
            whole = Some(files);
        }
    }
    let (Some(whole), mut empty) = (whole, Empty::default()) else { return Ok(Empty::default()) };
    for point in machine.points.iter().chain(&nested(&state.storage)) {
        let why = match fates.get(point.as_str()) {
            None | Some(Fate::Saved) => continue,
            Some(Fate::Excluded) => {
                empty.warnings.push(format!("{point} comes back empty: the backup has excluded it"));
                continue;
            }
            Some(Fate::Passed) => "it is a file system of its own, which the backup has left out",
            Some(Fate::Unmounted) => "it was not mounted during the backup",
        };
        empty.warnings.push(format!(
            "{point} comes back empty: {why}; if another snapshot has it, add a component of kind files for that"
        ));
        empty.missing += 1;
        whole.unfilled.push(point.clone());
    }
    Ok(empty)
}
