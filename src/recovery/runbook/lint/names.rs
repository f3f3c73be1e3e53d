//! Checks that every name in a template or condition exists, and can have a value when it is needed.

use std::collections::BTreeSet;
use std::ops::Range;

use support::schema::diagnostic::{DIAGNOSTICS_MAX, Diagnostic};

use crate::runbook::expr::{BoolExpression, NameReference, TextTemplate};
use crate::runbook::model::{
    DrillPolicy, Executable, HttpCall, NamedValue, ProgramSpec, Runbook, RunbookStep, StepAction,
    StepCondition, TextOrSecret, WaitStep,
};
use crate::runbook::order::order_steps;

const RUN_FIELDS: [&str; 7] = ["id", "runbook", "mode", "operator", "host", "started", "phase"];
const STEP_FIELDS: [&str; 8] = ["output", "state", "done", "failed", "skipped", "error", "status", "by"];

/// A template or a condition.
enum Evaluable<'a> {
    Template(&'a TextTemplate),
    Expression(&'a BoolExpression),
}

impl Evaluable<'_> {
    fn references(&self) -> Result<BTreeSet<NameReference>, String> {
        match self {
            Evaluable::Template(template) => template.references(),
            Evaluable::Expression(expression) => expression.references(),
        }
    }

    fn span(&self) -> Range<usize> {
        match self {
            Evaluable::Template(template) => template.span.clone(),
            Evaluable::Expression(expression) => expression.span.clone(),
        }
    }
}

pub(crate) fn check(runbook: &Runbook) -> Vec<Diagnostic> {
    let mut findings = Vec::new();
    let mut used = BTreeSet::new();
    for variable in &runbook.variables {
        let visible = VisibleNames { runbook, earlier_steps: None, has_variables: false };
        visible.check(&Evaluable::Template(&variable.value), &mut findings, &mut used);
    }
    let handlers = runbook.handler_ids();
    let mut earlier_steps: BTreeSet<String> = BTreeSet::new();
    let ordered = order_steps(&runbook.steps, &handlers).unwrap_or_else(|_| runbook.steps.iter().collect());
    for step in ordered {
        check_step_tree(runbook, step, &earlier_steps, &mut findings, &mut used);
        earlier_steps.insert(step.id.clone());
        earlier_steps.extend(step.children().iter().map(|child| child.id.clone()));
    }
    // Handlers can run at any point, so they may refer to any step, though its value may be missing.
    let all_ids: BTreeSet<String> = runbook.all_steps().iter().map(|step| step.id.clone()).collect();
    for step in runbook.steps.iter().filter(|step| handlers.contains(&step.id)) {
        check_step_tree(runbook, step, &all_ids, &mut findings, &mut used);
    }
    for output in &runbook.outputs {
        let visible = VisibleNames { runbook, earlier_steps: Some(&all_ids), has_variables: true };
        visible.check(&Evaluable::Template(&output.value), &mut findings, &mut used);
    }
    // Scripts get every input and variable in their environment, so unused ones cannot be detected.
    let has_scripts = runbook.all_steps().into_iter().any(|step| {
        programs(step).iter().any(|program| matches!(program.executable, Executable::Script { .. }))
    });
    if !has_scripts {
        findings.extend(check_unused(runbook, &used));
    }
    findings
}

fn check_unused(runbook: &Runbook, used: &BTreeSet<NameReference>) -> Vec<Diagnostic> {
    let is_used = |root: &str, name: &str| {
        used.iter().any(|one| one.root == root && one.name.as_deref().is_none_or(|used| used == name))
    };
    let inputs = runbook.inputs.iter().map(|input| ("inputs", "input", &input.name, &input.span));
    let variables = runbook.variables.iter().map(|one| ("vars", "variable", &one.name, &one.span));
    inputs
        .chain(variables)
        .filter(|(root, _, name, _)| !is_used(root, name))
        .map(|(_, what, name, span)| {
            Diagnostic::warning(span.clone(), format!("the {what} {name} is never used"))
        })
        .collect()
}

fn check_step_tree(
    runbook: &Runbook,
    step: &RunbookStep,
    earlier_steps: &BTreeSet<String>,
    findings: &mut Vec<Diagnostic>,
    used: &mut BTreeSet<NameReference>,
) {
    let visible = VisibleNames { runbook, earlier_steps: Some(earlier_steps), has_variables: true };
    for source in sources(step) {
        visible.check(&source, findings, used);
    }
    for secret in secrets(step) {
        if !runbook.secrets.iter().any(|known| known.name == secret.name) {
            let text = format!("there is no [secrets.{}]", secret.name);
            let names = runbook.secrets.iter().map(|secret| secret.name.clone());
            findings.push(Diagnostic::at(secret.span.clone(), text).suggest(&secret.name, names));
        }
    }
    // A parallel step can use a sibling's values only if it lists that sibling in `needs`.
    for child in step.children() {
        let mut earlier_steps = earlier_steps.clone();
        earlier_steps.extend(child.needs.iter().map(|need| need.name.clone()));
        check_step_tree(runbook, child, &earlier_steps, findings, used);
    }
}

struct VisibleNames<'a> {
    runbook: &'a Runbook,
    /// The steps that may be referred to; `None` where step references are not allowed.
    earlier_steps: Option<&'a BTreeSet<String>>,
    has_variables: bool,
}

impl VisibleNames<'_> {
    fn check(
        &self,
        source: &Evaluable<'_>,
        findings: &mut Vec<Diagnostic>,
        used: &mut BTreeSet<NameReference>,
    ) {
        let references = match source.references() {
            Ok(references) => references,
            Err(error) => return findings.push(Diagnostic::at(source.span(), error)),
        };
        for reference in references {
            if findings.len() <= DIAGNOSTICS_MAX
                && let Some((message, typed, names)) = self.reference_error(&reference)
            {
                findings.push(Diagnostic::at(source.span(), message).suggest(&typed, names));
            }
            used.insert(reference);
        }
    }

    fn reference_error(&self, reference: &NameReference) -> Option<(String, String, Vec<String>)> {
        let Some(name) = &reference.name else {
            let roots = ["inputs", "vars", "steps", "run"].map(str::to_owned).to_vec();
            let text = if roots.contains(&reference.root) {
                format!("`{0}` must be followed by a dot and a name, as in `{0}.NAME`", reference.root)
            } else {
                format!("there is no `{}`", reference.root)
            };
            return Some((text, reference.root.clone(), roots));
        };
        let (what, names): (&str, Vec<String>) = match reference.root.as_str() {
            "inputs" => ("input", self.runbook.inputs.iter().map(|input| input.name.clone()).collect()),
            "vars" if self.has_variables => {
                ("variable", self.runbook.variables.iter().map(|one| one.name.clone()).collect())
            }
            "run" => ("field of `run`", RUN_FIELDS.map(str::to_owned).to_vec()),
            "steps" => return self.step_reference_error(name, reference.field.as_deref()),
            root => {
                let text = format!("`{root}.{name}` cannot be used here");
                return Some((text, root.to_owned(), vec!["inputs".into(), "run".into()]));
            }
        };
        (!names.contains(name)).then(|| (format!("there is no {what} `{name}`"), name.clone(), names))
    }

    fn step_reference_error(&self, id: &str, field: Option<&str>) -> Option<(String, String, Vec<String>)> {
        let Some(earlier) = self.earlier_steps else {
            return Some(("steps cannot be referred to here".into(), id.to_owned(), Vec::new()));
        };
        let ids = || earlier.iter().cloned().collect::<Vec<_>>();
        match self.runbook.step(id) {
            None => return Some((format!("there is no step `{id}`"), id.to_owned(), ids())),
            Some(_) if !earlier.contains(id) => {
                return Some((format!("step `{id}` does not come before this one"), id.to_owned(), ids()));
            }
            Some(_) => {}
        }
        let first = field.and_then(|field| field.split('.').next()).unwrap_or_default();
        if STEP_FIELDS.contains(&first) {
            return None;
        }
        let text = format!("steps have no field `{first}`");
        Some((text, first.to_owned(), STEP_FIELDS.map(str::to_owned).to_vec()))
    }
}

pub(crate) fn programs(step: &RunbookStep) -> Vec<&ProgramSpec> {
    let mut programs = Vec::new();
    if let StepAction::Command(command) = &step.action {
        programs.push(&command.program);
    }
    for condition in conditions(step) {
        if let StepCondition::Program(program) = condition {
            programs.push(program.as_ref());
        }
    }
    programs
}

fn http_calls(step: &RunbookStep) -> Vec<&HttpCall> {
    let mut calls = Vec::new();
    if let StepAction::Http(http) = &step.action {
        calls.push(&http.call);
    }
    for condition in conditions(step) {
        if let StepCondition::Http(call) = condition {
            calls.push(call.as_ref());
        }
    }
    calls
}

fn conditions(step: &RunbookStep) -> Vec<&StepCondition> {
    let action_condition = match &step.action {
        StepAction::Check(condition) | StepAction::Wait(WaitStep::Until { condition, .. }) => Some(condition),
        _ => None,
    };
    action_condition.into_iter().chain(&step.check).collect()
}

fn secrets(step: &RunbookStep) -> Vec<&NamedValue<()>> {
    settings(step)
        .into_iter()
        .filter_map(|setting| match &setting.value {
            TextOrSecret::Secret(name) => Some(name),
            TextOrSecret::Text(_) => None,
        })
        .collect()
}

/// The environment variables and HTTP headers of a step.
pub(crate) fn settings(step: &RunbookStep) -> Vec<&NamedValue<TextOrSecret>> {
    let environments = programs(step).into_iter().flat_map(|program| &program.environment);
    environments.chain(http_calls(step).into_iter().flat_map(|call| &call.headers)).collect()
}

/// Every template and condition of a step, excluding its children.
fn sources(step: &RunbookStep) -> Vec<Evaluable<'_>> {
    let mut templates = Vec::from_iter(&step.repository);
    match &step.action {
        StepAction::Notify(notify) => {
            templates.extend(notify.to.iter().chain([&notify.message]));
        }
        StepAction::Approval(approval) => templates.push(&approval.question),
        StepAction::Manual(manual) => templates.push(&manual.instruction),
        StepAction::Choice(choice) => templates.push(&choice.question),
        StepAction::Backup(backup) => {
            templates.extend(backup.jobs.iter().chain(&backup.tags));
        }
        StepAction::Rescue(rescue) => {
            templates.extend(rescue.names.iter().chain(&rescue.before).chain([&rescue.target]));
        }
        StepAction::Recover(recover) => templates.extend(&recover.as_of),
        StepAction::Drill(drill) => templates.extend(&drill.names),
        StepAction::Database(database) => {
            let optional = database.dump.iter().chain(&database.to).chain(&database.at);
            templates.extend(optional.chain(&database.only).chain([&database.snapshot]));
            templates.extend(database.rename.iter().chain(&database.tables));
        }
        StepAction::Restore(restore) => {
            let optional = restore.path.iter().chain(&restore.target);
            templates.extend(optional.chain([&restore.snapshot]));
        }
        StepAction::Plan(plan) => templates.extend(plan.arguments.iter().chain([&plan.file])),
        StepAction::Nested(nested) => templates.extend(nested.inputs.iter().map(|input| &input.value)),
        _ => {}
    }
    if let Some(policy) = step.action.answer_policy() {
        templates.extend(policy.responders.iter().chain(&policy.notify));
    }
    if let DrillPolicy::Redirect(to) = &step.drill {
        templates.extend(to);
    }
    for program in programs(step) {
        let optional = [&program.directory, &program.user, &program.group, &program.stdin];
        templates.extend(optional.into_iter().flatten());
        if let Executable::Arguments(arguments) = &program.executable {
            templates.extend(arguments);
        }
    }
    for call in http_calls(step) {
        templates.extend(call.body.iter().chain(&call.expected_text).chain([&call.url]));
    }
    templates.extend(settings(step).into_iter().filter_map(|setting| match &setting.value {
        TextOrSecret::Text(template) => Some(template),
        TextOrSecret::Secret(_) => None,
    }));
    let mut sources: Vec<Evaluable<'_>> = templates.into_iter().map(Evaluable::Template).collect();
    sources.extend(step.when.as_ref().map(Evaluable::Expression));
    for condition in conditions(step) {
        match condition {
            StepCondition::Tcp(template) | StepCondition::File(template) => {
                sources.push(Evaluable::Template(template))
            }
            StepCondition::Expression(expression) => sources.push(Evaluable::Expression(expression)),
            StepCondition::Program(_) | StepCondition::Http(_) => {}
        }
    }
    sources
}
