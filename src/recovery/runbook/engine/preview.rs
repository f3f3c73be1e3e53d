//! Lists what a run would do, for dry runs and for printing.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value;

use crate::runbook::engine::describe::{describe, list};
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::error::RunbookError;
use crate::runbook::model::{DrillPolicy, Runbook, RunbookFailurePolicy, RunbookStep, StepAction};
use crate::runbook::order::order_steps;
use crate::runbook::record::RunHeader;
use crate::runbook::rehearsal::StepTreatment;
use crate::runbook::state::RunState;

/// A step that a run would execute, as listed in `lifeboat.runbook-plan/1`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PlannedStep {
    pub step: String,
    pub kind: &'static str,
    pub title: String,
    pub phase: &'static str,
    pub needs: Vec<String>,
    /// The condition for running the step; `None` if it always runs.
    pub when: Option<String>,
    /// A description of the step's actions, line by line.
    pub does: Vec<String>,
    pub on_failure: String,
    /// Attempts beyond the first.
    pub retries: u32,
    /// The time limit, in seconds.
    pub timeout_seconds: Option<u64>,
    /// How a drill treats the step, if differently from a live run.
    pub drill: Option<String>,
    /// Whether the step runs only as another step's failure handler, rollback or escalation.
    pub only_if_needed: bool,
}

/// Everything that a run would do, in order.
pub fn plan(
    header: &RunHeader,
    runbooks: &BTreeMap<String, Runbook>,
) -> Result<Vec<PlannedStep>, RunbookError> {
    let state = RunState::begin(header.clone(), Default::default());
    let invalid = |what: &str| RunbookError::InvalidJournal { run: header.run.clone(), what: what.into() };
    let runbook =
        runbooks.get(&header.runbook).ok_or_else(|| invalid("it does not contain the run's runbook"))?;
    let scope = RunbookScope::top(runbook, header.inputs.clone().into_iter().collect(), header.mode);
    let planner = Planner { state: &state, runbooks };
    let mut planned = Vec::new();
    planner.plan_scope(&scope, &mut planned);
    Ok(planned)
}

/// Plans a runbook for printing. Values known only at run time are shown as templates.
pub(crate) fn plan_scope(scope: &RunbookScope<'_>, runbooks: &BTreeMap<String, Runbook>) -> Vec<PlannedStep> {
    let header = RunHeader {
        run: "RUN".into(),
        runbook: scope.runbook.name.clone(),
        operator: "OPERATOR".into(),
        host: "HOST".into(),
        ..RunHeader::default()
    };
    let state = RunState::begin(header, Default::default());
    let mut planned = Vec::new();
    Planner { state: &state, runbooks }.plan_scope(scope, &mut planned);
    planned
}

struct Planner<'a> {
    state: &'a RunState,
    runbooks: &'a BTreeMap<String, Runbook>,
}

impl Planner<'_> {
    fn plan_scope(&self, scope: &RunbookScope<'_>, planned: &mut Vec<PlannedStep>) {
        let handlers = scope.runbook.handler_ids();
        for step in order_steps(&scope.runbook.steps, &handlers).unwrap_or_default() {
            self.plan_step(scope, step, (&handlers, false), planned);
        }
        for step in scope.runbook.all_steps().into_iter().filter(|step| handlers.contains(&step.id)) {
            self.plan_step(scope, step, (&handlers, true), planned);
        }
    }

    fn plan_step(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        (handlers, only_if_needed): (&BTreeSet<String>, bool),
        planned: &mut Vec<PlannedStep>,
    ) {
        let values = scope.template_values(self.state, step);
        let drill = match (scope.treatment(step), &step.drill, &step.action) {
            _ if !scope.is_drill => None,
            (StepTreatment::Skip, ..) => Some("left out".to_owned()),
            (StepTreatment::SkipByDefault, ..) => Some("left out, because it can change something".to_owned()),
            (StepTreatment::Sandbox, ..) => Some(
                "SANDBOX is the target if that is empty, or else a temporary directory; the files are removed at the end"
                    .to_owned(),
            ),
            (_, Some(DrillPolicy::Redirect(to)), _) => Some(format!("goes to {} instead", list(to, &values))),
            (.., StepAction::Notify(_)) => Some("marked [DRILL]".to_owned()),
            _ => None,
        };
        planned.push(PlannedStep {
            step: scope.path(step),
            kind: step.action.kind(),
            title: step.render_title(&values),
            phase: step.phase.as_str(),
            needs: step.needs.iter().map(|need| need.name.clone()).collect(),
            when: step.when.as_ref().map(|when| when.text.clone()),
            does: describe(scope, step, &values),
            on_failure: match &step.on_failure {
                RunbookFailurePolicy::Halt => "halt".into(),
                RunbookFailurePolicy::Continue => "continue".into(),
                RunbookFailurePolicy::Rollback => "rollback".into(),
                RunbookFailurePolicy::Step(handler) => format!("do {}", handler.name),
            },
            retries: step.retry.count,
            timeout_seconds: step.timeout.map(|time| time.as_secs()),
            drill,
            only_if_needed,
        });
        for child in step.children().iter().filter(|child| !handlers.contains(&child.id)) {
            self.plan_step(scope, child, (handlers, only_if_needed), planned);
        }
        if let StepAction::Nested(nested) = &step.action
            && scope.depth < super::DEPTH_MAX
            && let Some(runbook) = self.runbooks.get(&nested.name)
        {
            let inputs = nested
                .inputs
                .iter()
                .map(|input| (input.name.clone(), Value::from(input.value.preview(&values))));
            let defaults = runbook
                .inputs
                .iter()
                .filter_map(|input| Some((input.name.clone(), input.value.default.clone()?)));
            let inputs = defaults.chain(inputs).collect();
            self.plan_scope(&scope.nested(runbook, &scope.path(step), inputs), planned);
        }
    }
}
