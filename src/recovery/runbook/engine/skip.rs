//! Decides whether a step runs at all: by what it needs, by its condition, and by the rules of a drill.

use serde_json::Value;

use crate::runbook::engine::RunbookEngine;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{RunbookStep, StepAction};
use crate::runbook::record::{SkipReason, StepEnd};
use crate::runbook::rehearsal::StepTreatment;
use crate::runbook::state::{RunState, RunStepState};

pub(super) enum RunDecision {
    Yes,
    No(SkipReason, String),
    /// The condition cannot be evaluated, which fails the step.
    Unknown(String),
}

impl RunbookEngine<'_> {
    pub(super) fn should_run(&self, scope: &RunbookScope<'_>, step: &RunbookStep) -> RunDecision {
        if let Some(why) = self.log.with_state(|state| blocking_reason(state, scope, step)) {
            return RunDecision::No(SkipReason::Blocked, why);
        }
        let values = self.log.with_state(|state| scope.template_values(state, step));
        let condition_error = match step.when.as_ref().map(|when| (when.evaluate(&values), when)) {
            Some((Ok(false), when)) => {
                return RunDecision::No(SkipReason::Condition, format!("`{}` is false", when.text));
            }
            Some((Err(error), _)) => Some(error),
            _ => None,
        };
        let skipped_source =
            self.log.with_state(|state| skipped_source(state, scope, step, condition_error.is_some()));
        let why = match (skipped_source, condition_error, scope.treatment(step)) {
            (None, Some(error), _) => return RunDecision::Unknown(error),
            (.., StepTreatment::Skip) => "this is a drill".to_owned(),
            (.., StepTreatment::SkipByDefault) => {
                "this is a drill, and the step can change something".to_owned()
            }
            (Some(id), ..) => {
                format!("this is a drill, and the step relies on {id}, which was not carried out")
            }
            (None, ..) => return RunDecision::Yes,
        };
        RunDecision::No(SkipReason::Drill, why)
    }

    /// Renders a message or a question. In a drill, a placeholder stays if the step that would fill it was skipped.
    pub(super) fn render_for_people(
        &self,
        scope: &RunbookScope<'_>,
        template: &TextTemplate,
        values: &Value,
    ) -> Result<String, String> {
        template.render(values).or_else(|error| {
            let names = template.references().unwrap_or_default();
            let mut ids =
                names.iter().filter(|name| name.root == "steps").filter_map(|name| name.name.as_ref());
            let is_excused = self.log.with_state(|state| ids.any(|id| is_skipped_by_drill(state, scope, id)));
            if is_excused { Ok(template.preview(values)) } else { Err(error) }
        })
    }
}

fn blocking_reason(state: &RunState, scope: &RunbookScope<'_>, step: &RunbookStep) -> Option<String> {
    step.needs.iter().find_map(|need| {
        let path = format!("{}{}", scope.prefix, need.name);
        match state.step_end(&path)? {
            StepEnd::Failed => Some(format!("it needs {}, which failed", need.name)),
            _ if state.steps.get(&path)?.is_blocked() => {
                Some(format!("it needs {}, which was skipped", need.name))
            }
            _ => None,
        }
    })
}

/// A step that the drill has skipped, and whose result `step` uses or looks at. It would fail for no real fault.
fn skipped_source(
    state: &RunState,
    scope: &RunbookScope<'_>,
    step: &RunbookStep,
    has_condition_failed: bool,
) -> Option<String> {
    let is_for_people = step.action.is_question() || matches!(step.action, StepAction::Notify(_));
    if !scope.is_drill || (is_for_people && !has_condition_failed) {
        return None;
    }
    let is_result =
        |field: &String| ["output", "target", "status", "done"].iter().any(|name| field.starts_with(name));
    let names = step.references().into_iter();
    let used = names.filter(|name| name.root == "steps" && name.field.as_ref().is_some_and(is_result));
    let is_observer = step.action.is_observation() && scope.treatment(step) == StepTreatment::RunIfPossible;
    let mut observed = step.needs.iter().filter(|_| is_observer).map(|need| need.name.clone());
    let is_unloaded = |id: &str| {
        let declared = state.declared(&format!("{}{id}", scope.prefix));
        declared.is_some_and(|(_, step)| matches!(&step.action, StepAction::Database(load) if !load.dry_run))
    };
    let is_skipped = |id: &String| is_skipped_by_drill(state, scope, id);
    used.filter_map(|name| name.name)
        .find(is_skipped)
        .or_else(|| observed.find(|id| is_skipped(id) || is_unloaded(id)))
}

fn is_skipped_by_drill(state: &RunState, scope: &RunbookScope<'_>, id: &str) -> bool {
    let path = format!("{}{id}", scope.prefix);
    scope.is_drill && state.steps.get(&path).is_some_and(RunStepState::is_skipped_by_drill)
}
