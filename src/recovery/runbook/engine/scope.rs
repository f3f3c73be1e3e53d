//! A runbook in progress, possibly nested in another, and the values for its templates.

use engine::text::format::utc;
use serde_json::{Map, Value, json};

use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{Runbook, RunbookStep};
use crate::runbook::state::RunState;

/// A runbook that is being run.
#[derive(Clone, Debug)]
pub(crate) struct RunbookScope<'a> {
    pub runbook: &'a Runbook,
    /// The prefix of step paths: the calling step's path plus `/`, or empty at the top level.
    pub prefix: String,
    pub inputs: Map<String, Value>,
    pub depth: u32,
}

impl RunbookScope<'_> {
    pub(crate) fn path(&self, step: &RunbookStep) -> String {
        format!("{}{}", self.prefix, step.id)
    }

    /// The values for the templates of `step`.
    pub(crate) fn template_values(&self, state: &RunState, step: Option<&RunbookStep>) -> Value {
        let header = &state.header;
        let run = json!({
            "id": header.run,
            "runbook": self.runbook.name,
            "mode": header.mode.as_str(),
            "operator": state.operator,
            "host": state.host,
            "started": utc(state.started_at),
            "phase": step.map(|step| step.phase.as_str()).unwrap_or_default(),
        });
        let base_values = json!({ "inputs": self.inputs, "run": run });
        let mut variables = Map::new();
        for variable in &self.runbook.variables {
            // Lint ensures that variables refer only to `inputs` and `run`.
            let text = variable.value.preview(&base_values);
            variables.insert(variable.name.clone(), Value::from(text));
        }
        json!({ "inputs": self.inputs, "run": run, "vars": variables, "steps": state.step_values(&self.prefix) })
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
