//! Orders steps by phase, then by dependency, then by position in the file.

use std::collections::BTreeSet;

use engine::base::order::topological_sort;

use crate::runbook::model::RunbookStep;

/// Sorts one list of steps, omitting `handlers`. The error lists the ids in a dependency cycle.
pub(crate) fn order_steps<'a>(
    steps: &'a [RunbookStep],
    handlers: &BTreeSet<String>,
) -> Result<Vec<&'a RunbookStep>, Vec<String>> {
    let mut main_steps: Vec<&RunbookStep> =
        steps.iter().filter(|step| !handlers.contains(&step.id)).collect();
    // A stable sort keeps the file's order within a phase.
    main_steps.sort_by_key(|step| step.phase);
    match topological_sort(
        &main_steps,
        |step| step.id.as_str(),
        |step| step.needs.iter().map(|need| need.name.as_str()),
    ) {
        Ok(ordered) => Ok(ordered.into_iter().map(|at| main_steps[at]).collect()),
        Err(cycle) => Err(cycle.into_iter().map(str::to_owned).collect()),
    }
}
