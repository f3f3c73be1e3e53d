//! Orders steps by phase, then by dependency, then by position in the file.

use std::collections::BTreeSet;

use engine::base::order::by_need;

use crate::runbook::model::Step;

/// Sorts one list of steps, omitting `handlers`. The error lists the ids in a dependency cycle.
pub fn order<'a>(steps: &'a [Step], handlers: &BTreeSet<String>) -> Result<Vec<&'a Step>, Vec<String>> {
    let mut own: Vec<&Step> = steps.iter().filter(|step| !handlers.contains(&step.id)).collect();
    // A stable sort keeps the file's order within a phase.
    own.sort_by_key(|step| step.phase);
    match by_need(&own, |step| step.id.as_str(), |step| step.needs.iter().map(|need| need.name.as_str())) {
        Ok(ordered) => Ok(ordered.into_iter().map(|at| own[at]).collect()),
        Err(circle) => Err(circle.into_iter().map(str::to_owned).collect()),
    }
}
