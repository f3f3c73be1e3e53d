//! Finds what is well-formed, but would fail only during a run or do something else than it seems to.

use serde_json::{Map, Value, json};
use support::schema::diagnostic::Diagnostic;

use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{
    Evaluable, Executable, InputKind, OnTimeout, ProgramSpec, Runbook, RunbookStep, StepAction,
};
use crate::runbook::request::RequestPart;

/// `is_strict` makes an unknown filter an error in schema 1 too, where it has never kept a run from starting.
pub(super) fn check(runbook: &Runbook, is_strict: bool) -> Vec<Diagnostic> {
    let steps = runbook.all_steps();
    let mut findings = Vec::new();
    let variables =
        runbook.variables.iter().chain(&runbook.outputs).map(|one| Evaluable::Template(&one.value));
    for source in steps.iter().flat_map(|step| step.expressions()).chain(variables) {
        let report = if is_strict || !runbook.is_migrated { Diagnostic::at } else { Diagnostic::warning };
        findings
            .extend(source.unknown_calls().into_iter().map(|message: String| report(source.span(), message)));
    }
    for step in &steps {
        findings.extend(check_requests(runbook, step));
        findings.extend(check_other_key(step));
        findings.extend(check_pipeline(step));
    }
    let may_restore =
        |step: &&RunbookStep| step.action.restores() || matches!(step.action, StepAction::Nested(_));
    if runbook.rpo.is_some() && !steps.is_empty() && !steps.iter().any(may_restore) {
        let warning =
            Diagnostic::warning(0..0, "`rpo` cannot be checked, because no step restores data with Lifeboat");
        findings.push(warning.expected("a step of kind restore, rescue, database or plan; or no `rpo`"));
    }
    findings
}

/// A pipeline such as `gunzip | psql` succeeds although its first command has failed, unless the shell has `pipefail`.
fn check_pipeline(step: &RunbookStep) -> Option<Diagnostic> {
    let is_unguarded = |program: &ProgramSpec| match &program.executable {
        Executable::Script { text, shell: Some(shell), prelude } if !prelude.is_empty() => {
            matches!(shell.rsplit('/').next(), Some("sh" | "dash")) && text.contains(" | ")
        }
        _ => false,
    };
    step.programs().into_iter().any(is_unguarded).then(|| {
        let message =
            format!("a pipeline in step {} may count as done if only its last command succeeds", step.id);
        Diagnostic::warning(step.span.clone(), message).expected("no `shell`: the default has pipefail")
    })
}

fn check_other_key(step: &RunbookStep) -> Option<Diagnostic> {
    let StepAction::Approval(approval) = &step.action else { return None };
    (approval.other_key && approval.answer_policy.on_timeout == OnTimeout::Proceed).then(|| {
        let message = format!("step {} has `other_key`, but proceeds if nobody answers", step.id);
        Diagnostic::at(step.span.clone(), message)
    })
}

fn check_requests(runbook: &Runbook, step: &RunbookStep) -> Vec<Diagnostic> {
    let values = sample_values(runbook);
    let calls = step.http_calls();
    let urls = calls.iter().map(|call| RequestPart::url(call, runbook));
    let parts = urls.chain(calls.iter().filter_map(|call| RequestPart::body(call, runbook, &values)));
    let check = |part: RequestPart| {
        if part.syntax == TextSyntax::Plain && is_like_form(&part.template.text) {
            let message = format!("step {} inserts values as they are into what looks like a form", step.id);
            let warning = Diagnostic::warning(part.template.span.clone(), message);
            return Some(warning.expected("the header Content-Type: application/x-www-form-urlencoded"));
        }
        // Only a template whose values are all samples can be tried.
        let is_known =
            part.template.references().is_ok_and(|names| names.iter().all(|name| name.root == "inputs"));
        let is_valid = part.syntax != TextSyntax::Json || !is_known || part.template.render(&values).is_err();
        let error = part.render(&values).err().filter(|_| !is_valid)?;
        Some(Diagnostic::warning(part.template.span.clone(), error))
    };
    parts.filter_map(check).collect()
}

fn is_like_form(body: &str) -> bool {
    let name = body.split_once('=').map_or("", |(name, _)| name);
    !name.is_empty()
        && name.chars().all(|c| c.is_alphanumeric() || c == '_')
        && body.contains("={{")
        && !body.contains('|')
}

/// Each input's default, or else a value that fits everywhere.
fn sample_values(runbook: &Runbook) -> Value {
    let inputs = runbook.inputs.iter().map(|input| {
        let sample = if input.value.kind == InputKind::Integer { json!(1) } else { json!("1") };
        (input.name.clone(), input.value.default.clone().unwrap_or(sample))
    });
    json!({ "inputs": inputs.collect::<Map<String, Value>>() })
}
