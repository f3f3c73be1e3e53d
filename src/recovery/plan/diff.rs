//! The differences between two plans.

use engine::text::format::truncate;
use serde::Serialize;
use serde_json::Value;

use crate::plan::artefact::{PlanContent, PlanStep};
use crate::plan::error::PlanError;

const SCHEMA: &str = "lifeboat.plan-diff/1";
/// Maximum characters of a value to show.
const VALUE_MAX_CHARS: usize = 120;

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PlanDiff {
    pub schema: &'static str,
    pub old: String,
    pub new: String,
    pub changes: Vec<PlanChange>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PlanChange {
    /// `added`, `removed` or `changed`.
    pub change: &'static str,
    /// A step, or a part of the plan.
    pub what: String,
    /// The old value; none if it was added.
    pub old: Option<String>,
    /// The new value; none if it was removed.
    pub new: Option<String>,
}

/// Compares what two plans do, step by step, down to single values.
pub fn diff(old: (&str, &PlanContent), new: (&str, &PlanContent)) -> Result<PlanDiff, PlanError> {
    let mut changes = Vec::new();
    let value = |content: &PlanContent| serde_json::to_value(content).map_err(PlanError::Encode);
    let (mut old_json, mut new_json) = (value(old.1)?, value(new.1)?);
    for json in [&mut old_json, &mut new_json] {
        if let Some(map) = json.as_object_mut() {
            map.remove("steps");
        }
    }
    compare("", &old_json, &new_json, &mut changes);
    let find = |content: &'_ PlanContent, id: &str| content.steps.iter().find(|step| step.id == id).cloned();
    for step in &old.1.steps {
        match find(new.1, &step.id) {
            None => changes.push(PlanChange {
                change: "removed",
                what: format!("step {}", step.id),
                old: Some(step.title.clone()),
                new: None,
            }),
            Some(now) if now != *step => compare_steps(step, &now, &mut changes)?,
            Some(_) => {}
        }
    }
    for step in new.1.steps.iter().filter(|step| find(old.1, &step.id).is_none()) {
        let new = Some(step.title.clone());
        changes.push(PlanChange { change: "added", what: format!("step {}", step.id), old: None, new });
    }
    Ok(PlanDiff { schema: SCHEMA, old: old.0.to_owned(), new: new.0.to_owned(), changes })
}

fn compare_steps(old: &PlanStep, new: &PlanStep, changes: &mut Vec<PlanChange>) -> Result<(), PlanError> {
    let value = |step: &PlanStep| serde_json::to_value(step).map_err(PlanError::Encode);
    compare(&format!("step {}", old.id), &value(old)?, &value(new)?, changes);
    Ok(())
}

fn compare(path: &str, old: &Value, new: &Value, changes: &mut Vec<PlanChange>) {
    if old == new {
        return;
    }
    if let (Value::Object(old_map), Value::Object(new_map)) = (old, new) {
        let mut keys: Vec<&String> = old_map.keys().chain(new_map.keys()).collect();
        keys.sort();
        keys.dedup();
        for key in keys {
            let child_path = if path.is_empty() { key.clone() } else { format!("{path} {key}") };
            compare(
                &child_path,
                old_map.get(key).unwrap_or(&Value::Null),
                new_map.get(key).unwrap_or(&Value::Null),
                changes,
            );
        }
        return;
    }
    changes.push(PlanChange {
        change: "changed",
        what: path.to_owned(),
        old: display_value(old),
        new: display_value(new),
    });
}

fn display_value(value: &Value) -> Option<String> {
    let text = match value {
        Value::Null => return None,
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    Some(truncate(&text, VALUE_MAX_CHARS))
}
