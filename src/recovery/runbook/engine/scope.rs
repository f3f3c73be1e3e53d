//! A runbook in progress, possibly nested in another, and the values for its templates.

use engine::text::format::utc;
use serde_json::{Map, Value, json};

use crate::runbook::expr::{NameReference, TextTemplate};
use crate::runbook::model::{Runbook, RunbookStep};
use crate::runbook::record::RunMode;
use crate::runbook::rehearsal::{StepTreatment, treatment};
use crate::runbook::state::RunState;

/// A runbook that is being run.
#[derive(Clone, Debug)]
pub(crate) struct RunbookScope<'a> {
    pub runbook: &'a Runbook,
    /// The prefix of step paths: the calling step's path plus `/`, or empty at the top level.
    pub prefix: String,
    pub inputs: Map<String, Value>,
    pub depth: u32,
    pub is_drill: bool,
}

impl<'a> RunbookScope<'a> {
    pub(crate) fn top(runbook: &'a Runbook, inputs: Map<String, Value>, mode: RunMode) -> Self {
        Self { runbook, prefix: String::new(), inputs, depth: 0, is_drill: mode == RunMode::Drill }
    }

    /// The scope of the `runbook` that the step at `path` runs.
    pub(crate) fn nested<'n>(
        &self,
        runbook: &'n Runbook,
        path: &str,
        inputs: Map<String, Value>,
    ) -> RunbookScope<'n> {
        RunbookScope {
            runbook,
            prefix: format!("{path}/"),
            inputs,
            depth: self.depth + 1,
            is_drill: self.is_drill,
        }
    }

    pub(crate) fn treatment(&self, step: &RunbookStep) -> StepTreatment {
        if self.is_drill { treatment(step) } else { StepTreatment::Run }
    }

    pub(crate) fn path(&self, step: &RunbookStep) -> String {
        format!("{}{}", self.prefix, step.id)
    }

    /// The values for the templates of `step`.
    pub(crate) fn template_values(&self, state: &RunState, step: &RunbookStep) -> Value {
        self.values(state, step, step.references())
    }

    /// The values for the runbook's outputs, which `caller` gets.
    pub(crate) fn output_values(&self, state: &RunState, caller: &RunbookStep) -> Value {
        let outputs = self.runbook.outputs.iter();
        self.values(state, caller, outputs.flat_map(|output| output.value.references().unwrap_or_default()))
    }

    /// Only the steps among `names` are included, so that the time of a step does not grow with the run.
    fn values(
        &self,
        state: &RunState,
        step: &RunbookStep,
        names: impl IntoIterator<Item = NameReference>,
    ) -> Value {
        let header = &state.header;
        let run = json!({
            "id": header.run,
            "runbook": self.runbook.name,
            "mode": header.mode.as_str(),
            "operator": state.operator,
            "host": state.host,
            "started": utc(state.started_at),
            "phase": step.phase.as_str(),
        });
        let base_values = json!({ "inputs": self.inputs, "run": run });
        let mut variables = Map::new();
        for variable in &self.runbook.variables {
            // Lint ensures that variables refer only to `inputs` and `run`.
            let text = variable.value.preview(&base_values);
            variables.insert(variable.name.clone(), Value::from(text));
        }
        let ids = names.into_iter().filter(|name| name.root == "steps").filter_map(|name| name.name);
        let with_values =
            |id: String| state.step_values(&format!("{}{id}", self.prefix)).map(|values| (id, values));
        let steps: Map<String, Value> = ids.filter_map(with_values).collect();
        json!({ "inputs": self.inputs, "run": run, "vars": variables, "steps": steps })
    }

    /// Resolves the inputs of a nested runbook, filling in its defaults.
    pub(crate) fn inputs_of(
        nested_runbook: &Runbook,
        supplied_inputs: &[crate::runbook::model::NamedValue<TextTemplate>],
        values: &Value,
    ) -> Result<Map<String, Value>, String> {
        let mut inputs = Map::new();
        for input in &nested_runbook.inputs {
            let supplied = supplied_inputs.iter().find(|given| given.name == input.name);
            let value = match supplied {
                Some(supplied) => {
                    let text = supplied.value.render(values)?;
                    input.value.kind.parse(&text).map_err(|why| format!("input {}: {why}", input.name))?
                }
                None => match &input.value.default {
                    Some(default) => default.clone(),
                    None => {
                        return Err(format!(
                            "runbook {} requires the input {}",
                            nested_runbook.name, input.name
                        ));
                    }
                },
            };
            inputs.insert(input.name.clone(), value);
        }
        Ok(inputs)
    }
}
