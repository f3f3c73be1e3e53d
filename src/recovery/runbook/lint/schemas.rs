//! Finds what behaves differently in the two schemas, and surprises in the older one.

use serde_json::{Map, Value, json};
use support::schema::diagnostic::Diagnostic;

use crate::runbook::expr::NameReference;
use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{
    Evaluable, Executable, InputKind, OnTimeout, ProgramSpec, Runbook, RunbookSchema, RunbookStep, StepAction,
};
use crate::runbook::rehearsal::unguarded_steps;
use crate::runbook::request::RequestPart;

const NEWER_SCHEMA: &str = "schema = \"lifeboat.runbook/2\"";

/// `is_strict` makes an unknown filter an error in schema 1 too, where it has never kept a run from starting.
pub(super) fn check(runbook: &Runbook, is_strict: bool) -> Vec<Diagnostic> {
    let steps = runbook.all_steps();
    let mut findings = Vec::new();
    let variables =
        runbook.variables.iter().chain(&runbook.outputs).map(|one| Evaluable::Template(&one.value));
    for source in steps.iter().flat_map(|step| step.expressions()).chain(variables) {
        let report = if is_strict || runbook.schema == RunbookSchema::V2 {
            Diagnostic::at
        } else {
            Diagnostic::warning
        };
        findings
            .extend(source.unknown_calls().into_iter().map(|message: String| report(source.span(), message)));
    }
    for step in &steps {
        findings.extend(check_requests(runbook, step));
        findings.extend(check_other_key(runbook, step));
        findings.extend(check_pipeline(runbook, step));
    }
    for step in unguarded_steps(runbook) {
        let warning = Diagnostic::warning(step.span.clone(), format!("a drill really runs step {}", step.id));
        findings.push(warning.expected(format!(
            "drill = \"skip\" or \"run\"; or {NEWER_SCHEMA}, whose drills change nothing"
        )));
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
fn check_pipeline(runbook: &Runbook, step: &RunbookStep) -> Option<Diagnostic> {
    let is_unguarded = |program: &ProgramSpec| match &program.executable {
        Executable::Script { text, shell: Some(shell) } => {
            matches!(shell.rsplit('/').next(), Some("sh" | "dash")) && text.contains(" | ")
        }
        _ => false,
    };
    (runbook.schema == RunbookSchema::V2 && step.programs().into_iter().any(is_unguarded)).then(|| {
        let message =
            format!("a pipeline in step {} may count as done if only its last command succeeds", step.id);
        Diagnostic::warning(step.span.clone(), message).expected("no `shell`: the default has pipefail")
    })
}

fn check_other_key(runbook: &Runbook, step: &RunbookStep) -> Option<Diagnostic> {
    let StepAction::Approval(approval) = &step.action else { return None };
    let error =
        |what: &str| Diagnostic::at(step.span.clone(), format!("step {} has `other_key`, {what}", step.id));
    match (approval.other_key, runbook.schema, &approval.answer_policy.on_timeout) {
        (true, RunbookSchema::V1, _) => {
            Some(error("which earlier releases would ignore").expected(NEWER_SCHEMA))
        }
        (true, _, OnTimeout::Proceed) => Some(error("but proceeds if nobody answers")),
        _ => None,
    }
}

fn check_requests(runbook: &Runbook, step: &RunbookStep) -> Vec<Diagnostic> {
    let values = sample_values(runbook);
    let calls = step.http_calls();
    let urls = calls.iter().map(|call| RequestPart::url(call, runbook));
    let parts = urls.chain(calls.iter().filter_map(|call| RequestPart::body(call, runbook, &values)));
    let check = |part: RequestPart| match runbook.schema {
        RunbookSchema::V1 => unencoded_value(runbook, step, &part),
        RunbookSchema::V2 if part.syntax == TextSyntax::Plain && is_like_form(&part.template.text) => {
            let message = format!("step {} inserts values as they are into what looks like a form", step.id);
            let warning = Diagnostic::warning(part.template.span.clone(), message);
            Some(warning.expected("the header Content-Type: application/x-www-form-urlencoded"))
        }
        // Only a template whose values are all samples can be tried.
        RunbookSchema::V2 => {
            let is_known =
                part.template.references().is_ok_and(|names| names.iter().all(|name| name.root == "inputs"));
            let is_valid =
                part.syntax != TextSyntax::Json || !is_known || part.template.render(&values).is_err();
            let error = part.render(&values).err().filter(|_| !is_valid)?;
            Some(Diagnostic::warning(part.template.span.clone(), error))
        }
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

fn unencoded_value(runbook: &Runbook, step: &RunbookStep, part: &RequestPart) -> Option<Diagnostic> {
    let is_text = |name: &NameReference| match (name.root.as_str(), name.name.as_deref()) {
        ("run", field) => field == Some("operator"),
        ("inputs", Some(name)) => runbook
            .inputs
            .iter()
            .any(|input| input.name == name && matches!(input.value.kind, InputKind::Text | InputKind::Path)),
        _ => true,
    };
    let placeholder = part.template.first_unencoded(part.syntax, is_text)?;
    let filter = match part.syntax {
        TextSyntax::Json => "`| tojson`, without quotes around it",
        TextSyntax::Xml => "`| escape`",
        _ => "`| urlencode`",
    };
    let message = format!(
        "step {} inserts {placeholder} as it is, so some characters would garble the request",
        step.id
    );
    let warning = Diagnostic::warning(part.template.span.clone(), message);
    Some(warning.expected(format!("{filter}; or {NEWER_SCHEMA}, which encodes values")))
}

/// Each input's default, or else a value that fits everywhere.
fn sample_values(runbook: &Runbook) -> Value {
    let inputs = runbook.inputs.iter().map(|input| {
        let sample = if input.value.kind == InputKind::Integer { json!(1) } else { json!("1") };
        (input.name.clone(), input.value.default.clone().unwrap_or(sample))
    });
    json!({ "inputs": inputs.collect::<Map<String, Value>>() })
}
