//! Sorts components and steps into dependency order.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use engine::base::order::topological_sort;

use crate::plan::artefact::PlanStep;
use crate::plan::error::PlanError;
use crate::plan::file::model::ComponentSpec;

/// The dependencies of each component: its own `needs`, members of its group with a lower `order`, and, for a
/// bare-metal restore (`is_bare_metal`), the underlying disks and file systems.
pub(crate) fn dependencies(
    components: &BTreeMap<String, ComponentSpec>,
    is_bare_metal: bool,
) -> BTreeMap<String, BTreeSet<String>> {
    let of_kind = |kind: &'static str| {
        components.iter().filter(move |(_, other)| other.kind == kind).map(|(name, _)| name.clone())
    };
    let order_of = |component: &ComponentSpec| component.order.unwrap_or(0);
    components
        .iter()
        .map(|(name, component)| {
            let mut needs: BTreeSet<String> = component.needs.iter().cloned().collect();
            let predecessors = components.iter().filter(|(_, other)| {
                component.group.is_some()
                    && other.group == component.group
                    && order_of(other) < order_of(component)
            });
            needs.extend(predecessors.map(|(name, _)| name.clone()));
            match component.kind.as_str() {
                _ if !is_bare_metal => {}
                "disks" => {}
                "file-systems" => needs.extend(of_kind("disks")),
                "boot" => needs.extend(of_kind("file-systems").chain(of_kind("files"))),
                _ => needs.extend(of_kind("file-systems")),
            }
            (name.clone(), needs)
        })
        .collect()
}

/// The components in dependency order, with ties broken by name.
pub(crate) fn component_order(needs: &BTreeMap<String, BTreeSet<String>>) -> Result<Vec<String>, PlanError> {
    let all: Vec<_> = needs.iter().collect();
    let ordered =
        topological_sort(&all, |(name, _)| name.as_str(), |(_, needs)| needs.iter().map(String::as_str));
    let ordered = ordered.map_err(|cycle| PlanError::Component {
        component: cycle.join(", "),
        why: "these components depend on each other, through `needs` or `order` in a group".into(),
    })?;
    Ok(ordered.into_iter().map(|at| all[at].0.clone()).collect())
}

/// A component's final steps, which none of its other steps needs. Dependent components wait for them.
pub(crate) fn final_steps_of(steps: &[PlanStep], component: &str) -> Vec<String> {
    final_steps(&steps.iter().filter(|step| step.component == component).collect::<Vec<_>>())
}

fn final_steps(steps: &[&PlanStep]) -> Vec<String> {
    let is_waited_for = |id: &String| steps.iter().any(|step| step.id != *id && step.needs.contains(id));
    steps.iter().filter(|step| !is_waited_for(&step.id)).map(|step| step.id.clone()).collect()
}

/// The steps that `component` waits for. A dependency without steps passes on its own dependencies.
pub(crate) fn prerequisite_steps(
    steps: &[PlanStep],
    needs: &BTreeMap<String, BTreeSet<String>>,
    component: &str,
) -> Vec<String> {
    let mut by_component: HashMap<&str, Vec<&PlanStep>> = HashMap::new();
    steps.iter().for_each(|step| by_component.entry(&step.component).or_default().push(step));
    let (mut prerequisites, mut seen) = (Vec::new(), HashSet::new());
    let mut pending: Vec<&String> = needs[component].iter().rev().collect();
    while let Some(need) = pending.pop() {
        match by_component.get(need.as_str()) {
            _ if !seen.insert(need) => {}
            Some(own) => prerequisites.extend(final_steps(own)),
            None => pending.extend(needs[need].iter().rev()),
        }
    }
    prerequisites
}

/// Replaces each name of a component in `after` by the ids of its steps.
pub(crate) fn expand_after(steps: &mut [PlanStep]) {
    let mut ids: HashMap<String, Vec<String>> = HashMap::new();
    steps.iter().for_each(|step| ids.entry(step.component.clone()).or_default().push(step.id.clone()));
    for step in steps {
        step.after =
            step.after.drain(..).flat_map(|name| ids.get(&name).cloned().unwrap_or(vec![name])).collect();
    }
}

/// Sorts `steps` into dependency order, otherwise preserving their order.
pub(crate) fn sort(steps: Vec<PlanStep>) -> Result<Vec<PlanStep>, PlanError> {
    let ids: BTreeSet<&str> = steps.iter().map(|step| step.id.as_str()).collect();
    let unsatisfied = steps.iter().find(|step| step.needs.iter().any(|need| !ids.contains(need.as_str())));
    let component_error = |component: String, why: &str| PlanError::Component { component, why: why.into() };
    if let Some(step) = unsatisfied {
        return Err(component_error(step.id.clone(), "this step depends on a step that does not exist"));
    }
    let ordered =
        topological_sort(&steps, |step| step.id.as_str(), |step| step.needs.iter().map(String::as_str));
    let ordered =
        ordered.map_err(|cycle| component_error(cycle.join(", "), "these steps depend on each other"))?;
    Ok(ordered.into_iter().map(|at| steps[at].clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Name, needs, and group with order.
    type Given<'a> = (&'a str, &'a [&'a str], Option<(&'a str, i64)>);

    fn components(list: &[Given<'_>]) -> BTreeMap<String, ComponentSpec> {
        let one = |needs: &[&str], group: Option<(&str, i64)>| {
            let needs: Vec<String> = needs.iter().map(|need| format!("'{need}'")).collect();
            let group = group.map(|(group, order)| format!("group = '{group}'\norder = {order}\n"));
            let text = format!("kind = 'boot'\nneeds = [{}]\n{}", needs.join(","), group.unwrap_or_default());
            toml::from_str(&text).unwrap()
        };
        list.iter().map(|(name, needs, group)| ((*name).to_owned(), one(needs, *group))).collect()
    }

    #[test]
    fn what_is_needed_comes_first_and_so_does_the_lower_order_of_a_group() {
        let all = components(&[
            ("a", &["d"], None),
            ("b", &[], Some(("g", 2))),
            ("c", &[], Some(("g", 1))),
            ("d", &["b"], None),
            ("e", &[], Some(("h", 0))),
        ]);
        assert_eq!(component_order(&dependencies(&all, false)).unwrap(), ["c", "b", "d", "a", "e"]);
    }

    #[test]
    fn a_circle_through_a_group_is_named() {
        let all = components(&[("a", &["b"], Some(("g", 1))), ("b", &[], Some(("g", 2)))]);
        let error = component_order(&dependencies(&all, false)).unwrap_err().to_string();
        assert!(error.starts_with("a, b: these components depend on each other"), "{error}");
    }
}
