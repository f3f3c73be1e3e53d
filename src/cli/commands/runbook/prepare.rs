//! Prepares a run: collects its inputs, checks that it may start, and shows its steps with `--dry-run`.

use std::collections::BTreeMap;

use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use recovery::runbook::engine::plan;
use recovery::runbook::model::{Runbook, StepAction};
use recovery::runbook::read;
use recovery::runbook::record::RunHeader;
use serde_json::Value;

/// Collects the inputs from the command line, and prompts for missing ones if `may_ask`.
pub(crate) fn collect_inputs(
    runbook: &Runbook,
    assignments: &[String],
    may_ask: bool,
    context: &Context,
) -> Result<BTreeMap<String, Value>, Failure> {
    let mut values = BTreeMap::new();
    for assignment in assignments {
        let (name, value) = assignment
            .split_once('=')
            .ok_or_else(|| Failure::usage(format!("--input {assignment}: expected NAME=VALUE")))?;
        let input = runbook.inputs.iter().find(|input| input.name == name);
        let Some(input) = input else {
            let names: Vec<&str> = runbook.inputs.iter().map(|input| input.name.as_str()).collect();
            return Err(Failure::usage(format!("runbook {} has no input {name}", runbook.name))
                .hint(format!("it has {}", names.join(", "))));
        };
        let value = input.value.kind.parse(value);
        values.insert(name.to_owned(), value.map_err(|why| Failure::usage(format!("input {name}: {why}")))?);
    }
    let mut missing = Vec::new();
    for input in &runbook.inputs {
        if values.contains_key(&input.name) {
            continue;
        }
        match &input.value.default {
            Some(default) => {
                values.insert(input.name.clone(), default.clone());
            }
            None if may_ask => {
                let help = if input.value.help.is_empty() {
                    input.value.kind.expected()
                } else {
                    input.value.help.clone()
                };
                let answer = context
                    .output
                    .prompt(&format!("{} ({}): ", input.name, escape::text(&help)), "pass it with --input")?;
                let value = input.value.kind.parse(&answer);
                values.insert(input.name.clone(), value.map_err(Failure::usage)?);
            }
            None => missing.push(format!("--input {}=… ({})", input.name, input.value.kind.expected())),
        }
    }
    if missing.is_empty() {
        Ok(values)
    } else {
        Err(Failure::usage(format!("runbook {} needs more inputs", runbook.name))
            .hint(missing.join("\n      ")))
    }
}

/// Refuses to start without a key if a step requires another one, since no approval could then be told apart.
pub(crate) fn require_key(header: &RunHeader, runbooks: &BTreeMap<String, Runbook>) -> Result<(), Failure> {
    let mut steps = runbooks.values().flat_map(Runbook::all_steps);
    match steps.find(|step| matches!(&step.action, StepAction::Approval(approval) if approval.other_key)) {
        Some(step) if header.key.is_none() => Err(Failure::new(
            ErrorKind::Key,
            format!(
                "step {} has `other_key`, so the run must be started with a key of the repository",
                step.id
            ),
        )),
        _ => Ok(()),
    }
}

pub(crate) fn dry_run(header: &RunHeader, context: &Context) -> CommandResult {
    let runbooks = read::read_all(&header.texts);
    let steps = plan(header, &runbooks)?;
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.runbook-plan/1",
            runbook: &header.runbook,
            mode: header.mode.as_str(),
            inputs: &header.inputs,
            steps: &steps,
        });
    }
    let mut text = format!("runbook {} ({}); nothing is done\n", header.runbook, header.mode.as_str());
    for (name, value) in &header.inputs {
        text.push_str(&format!("input {name} = {}\n", escape::text(&value.to_string())));
    }
    let mut phase = "";
    for (number, step) in steps.iter().enumerate() {
        if step.phase != phase && !step.only_if_needed {
            phase = step.phase;
            text.push_str(&format!("\n{}\n", context.output.style.bold(phase)));
        }
        let needed = if step.only_if_needed { " (only if needed)" } else { "" };
        text.push_str(&format!(
            "{:>3}. {} [{}] {}{needed}\n",
            number + 1,
            step.step,
            step.kind,
            escape::text(&step.title)
        ));
        let mut push_line = |line: String| text.push_str(&format!("       {}\n", escape::text(&line)));
        step.when.iter().for_each(|when| push_line(format!("only when {when}")));
        step.does.iter().for_each(|line| push_line(line.clone()));
        step.drill.iter().for_each(|drill| push_line(format!("in this drill: {drill}")));
        if step.retries > 0 {
            push_line(format!("up to {} retries", step.retries));
        }
        if step.on_failure != "halt" {
            push_line(format!("if it fails: {}", step.on_failure));
        }
    }
    context.output.text(&text)
}
