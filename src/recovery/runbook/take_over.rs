//! Which steps a run reopens when it moves to another machine.
//!
//! The take-over reopens the steps that are bound to the old machine. When one of them really runs again, that reopens
//! all steps that came after it, since they may rely on its result. Reopened does not mean repeated: the engine asks
//! before it repeats an effect that may lie outside, or overwrites anything.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use crate::runbook::model::{RunbookStep, StepAction, StepEffect};
use crate::runbook::record::{RunMode, StepEnd};
use crate::runbook::state::{RunState, RunStepState, StepStatus};

/// Where the effect of `step` lies in a run of that `mode`.
pub(crate) fn effect_of(step: &RunbookStep, mode: RunMode, values: &Value) -> StepEffect {
    step.effect.unwrap_or_else(|| match &step.action {
        StepAction::Restore(_) | StepAction::Rescue(_) => StepEffect::Machine,
        StepAction::Plan(plan) if plan.subcommand != "verify" => StepEffect::Machine,
        StepAction::Database(database) if !database.dry_run && mode == RunMode::Live => {
            let server = database.to.as_ref().map(|to| to.preview(values)).unwrap_or_default();
            if is_remote_server(&server) { StepEffect::Outside } else { StepEffect::Machine }
        }
        StepAction::Command(_) => StepEffect::Unknown,
        StepAction::Http(http) if !http.call.is_safe() => StepEffect::Outside,
        StepAction::Notify(_) | StepAction::Backup(_) | StepAction::Recover(_) => StepEffect::Outside,
        _ => StepEffect::None,
    })
}

/// Whether `to` of a `database` step is known to name another machine.
fn is_remote_server(to: &str) -> bool {
    let host = to.rsplit('@').next().unwrap_or(to);
    let is_loopback = ["localhost", "127.", "[::1]"].iter().any(|name| host.starts_with(name));
    !to.is_empty() && !to.contains(['/', '{']) && !is_loopback
}

/// The paths of the steps that a take-over reopens, in the order in which they began.
pub(crate) fn bound_steps(state: &RunState) -> Vec<String> {
    if state.rollback_cause.is_some() {
        return Vec::new();
    }
    let mut reopened = BTreeSet::new();
    for (path, known) in &state.steps {
        if !is_bound(state, path, known) {
            continue;
        }
        // The run reaches a step only through those that contain it.
        let containers = lineage(state, path).into_iter().filter(|(_, step)| step.action.is_composite());
        reopened.extend(containers.map(|(path, _)| path).filter(|path| state.step_end(path).is_some()));
        reopened.insert(path.clone());
    }
    state.step_order.iter().filter(|path| reopened.contains(*path)).cloned().collect()
}

fn is_bound(state: &RunState, path: &str, known: &RunStepState) -> bool {
    let Some((_, step)) = state.declared(path) else { return false };
    // An escalation has had its turn. Only a failure handler is reached again.
    let owner = handler_owner(path).map(|owner| state.step_end(&owner));
    if known.progress == StepStatus::Ended(StepEnd::Skipped)
        || owner.is_some_and(|end| end != Some(StepEnd::Failed))
    {
        return false;
    }
    let is_done = known.progress == StepStatus::Ended(StepEnd::Done);
    let names_host =
        || step.references().iter().any(|name| name.root == "run" && name.name.as_deref() == Some("host"));
    match (known.effect.unwrap_or_else(|| effect_of(step, state.header.mode, &Value::Null)), &step.action) {
        (StepEffect::Machine, _) => true,
        // The message was left in the old machine's outbox.
        (_, StepAction::Notify(notify)) => notify.acknowledge.is_none() && known.undelivered.is_some(),
        (StepEffect::Unknown, _) => is_done,
        (StepEffect::Outside, _) => is_done && names_host(),
        (StepEffect::None, action) if action.is_question() => names_host(),
        (StepEffect::None, action) => is_done && step.effect.is_none() && action.is_observation(),
    }
}

/// Whether later steps may rely on what `step` does or decides, so that repeating it reopens them.
pub(crate) fn has_dependants(step: &RunbookStep, effect: StepEffect) -> bool {
    step.action.is_question() || (effect != StepEffect::None && !matches!(step.action, StepAction::Notify(_)))
}

/// The steps that began after the one at `path`, except those that merely ran beside it.
pub(crate) fn dependants(state: &RunState, path: &str) -> Vec<String> {
    let own = lineage(state, path);
    let later = state.step_order.iter().skip_while(|other| *other != path).skip(1);
    let is_open = |other: &&String| state.steps.get(*other).is_some_and(|known| known.reopened.is_some());
    let mut candidates = later.filter(|other| !other.contains('@') && !is_open(other)).peekable();
    if candidates.peek().is_none() {
        return Vec::new();
    }
    let position: HashMap<&String, usize> = state.step_order.iter().zip(0..).collect();
    let depends = |other: &&String| {
        let theirs = lineage(state, other);
        let Some(depth) = own.iter().zip(&theirs).position(|(one, other)| one.0 != other.0) else {
            return false;
        };
        match depth.checked_sub(1).map(|parent| &own[parent].1.action) {
            Some(StepAction::Parallel(siblings)) => needs(siblings, theirs[depth].1, &own[depth].1.id),
            _ => position.get(&theirs[depth].0) > position.get(&own[depth].0),
        }
    };
    candidates.filter(depends).cloned().collect()
}

/// Whether `step` needs the sibling `id`, directly or through other `siblings`.
fn needs(siblings: &[RunbookStep], step: &RunbookStep, id: &str) -> bool {
    let (mut pending, mut seen) = (vec![step], BTreeSet::new());
    while let Some(step) = pending.pop() {
        let unseen = step.needs.iter().filter(|need| seen.insert(need.name.as_str()));
        pending.extend(unseen.filter_map(|need| siblings.iter().find(|sibling| sibling.id == need.name)));
    }
    seen.contains(id)
}

/// The path of the step for which the handler at `path` ran.
fn handler_owner(path: &str) -> Option<String> {
    let prefix = path.rfind('/').map_or("", |at| &path[..=at]);
    path[prefix.len()..].split_once('@').map(|(_, owner)| format!("{prefix}{owner}"))
}

/// The steps that contain the one at `path`, outermost first, and then that step. A handler stands at its owner's place.
fn lineage<'a>(state: &'a RunState, path: &str) -> Vec<(String, &'a RunbookStep)> {
    let (mut steps, mut prefix) = (Vec::new(), String::new());
    for part in path.split('/') {
        let Some((runbook, _)) = state.declared(&format!("{prefix}{part}")) else { break };
        let id = part.rsplit('@').next().unwrap_or(part);
        steps.extend(runbook.lineage(id).into_iter().map(|step| (format!("{prefix}{}", step.id), step)));
        prefix += &format!("{part}/");
    }
    steps
}
