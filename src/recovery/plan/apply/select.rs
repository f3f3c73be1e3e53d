//! Selects the steps of a run by `--step`, `--from` and `--until`.

use std::collections::BTreeSet;

use crate::plan::apply::context::ApplyOptions;
use crate::plan::artefact::BuiltPlan;
use crate::plan::error::PlanError;

/// The ids of the steps selected by `options`.
pub fn select_steps(plan: &BuiltPlan, options: &ApplyOptions) -> Result<BTreeSet<String>, PlanError> {
    let steps = &plan.content.steps;
    let mut selected: BTreeSet<String> = if options.only.is_empty() {
        steps.iter().map(|step| step.id.clone()).collect()
    } else {
        steps_matching_any(plan, &options.only)?
    };
    if let Some(name) = &options.from {
        let first = steps_matching(plan, name)?;
        let index = steps.iter().position(|step| first.contains(&step.id)).unwrap_or(0);
        selected.retain(|id| steps[index..].iter().any(|step| step.id == *id));
    }
    if let Some(name) = &options.until {
        let last = steps_matching(plan, name)?;
        let index = steps.iter().rposition(|step| last.contains(&step.id)).unwrap_or(0);
        selected.retain(|id| steps[..=index].iter().any(|step| step.id == *id));
    }
    // The sandbox's own steps are always included: nothing may be restored outside of it.
    selected.extend(
        steps
            .iter()
            .filter(|step| step.component == crate::plan::sandbox::COMPONENT)
            .map(|step| step.id.clone()),
    );
    Ok(selected)
}

/// The ids of the steps that any of `names` selects.
pub(crate) fn steps_matching_any(plan: &BuiltPlan, names: &[String]) -> Result<BTreeSet<String>, PlanError> {
    let named: Result<Vec<_>, PlanError> = names.iter().map(|name| steps_matching(plan, name)).collect();
    Ok(named?.into_iter().flatten().collect())
}

/// The ids of the steps that `name` selects: a step, a component, or a group.
fn steps_matching(plan: &BuiltPlan, name: &str) -> Result<BTreeSet<String>, PlanError> {
    let group = |component: &str| {
        let spec = plan.content.components.iter().find(|part| part.name == component);
        spec.and_then(|part| part.group.as_deref()) == Some(name)
    };
    let is_selected = |step: &&crate::plan::artefact::PlanStep| {
        step.id == name || step.component == name || group(&step.component)
    };
    let ids: BTreeSet<String> =
        plan.content.steps.iter().filter(is_selected).map(|step| step.id.clone()).collect();
    if ids.is_empty() { Err(PlanError::NoStep { name: name.to_owned() }) } else { Ok(ids) }
}
