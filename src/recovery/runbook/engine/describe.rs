//! Describes in words what a step is about to do, for the journal and for dry runs.
//!
//! Values that depend on earlier steps are shown as templates. Secrets are shown by name.

use engine::base::duration::format_duration;
use engine::sys::command::Invocation;
use engine::text::format::pluralize;
use serde_json::Value;

use crate::runbook::engine::arguments::lifeboat_arguments;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{
    AnswerPolicy, Executable, HttpCall, OnTimeout, ProgramSpec, Runbook, RunbookStep, StepAction,
    StepCondition, TextOrSecret, WaitStep,
};
use crate::runbook::rehearsal::StepTreatment;
use crate::runbook::request::RequestPart;

pub(super) fn list(templates: &[TextTemplate], values: &Value) -> String {
    templates.iter().map(|template| template.preview(values)).collect::<Vec<_>>().join(", ")
}

/// The details of a step, line by line.
pub(crate) fn describe(scope: &RunbookScope<'_>, step: &RunbookStep, values: &Value) -> Vec<String> {
    let preview = |template: &TextTemplate| template.preview(values);
    let mut lines = Vec::new();
    match &step.action {
        StepAction::Notify(notify) => {
            let title = step.render_title(values);
            lines.push(format!(
                "notify {} ({}): {title}",
                list(&notify.to, values),
                notify.severity.as_str()
            ));
            lines.extend(preview(&notify.message).lines().map(|line| format!("  {line}")));
        }
        StepAction::Approval(approval) => {
            lines.push(format!(
                "ask for {} of: {}",
                describe_quorum(approval.quorum),
                preview(&approval.question)
            ));
            lines
                .extend(approval.other_key.then(|| "the key that started the run cannot approve".to_owned()));
        }
        StepAction::Command(command) => lines.extend(program(&command.program, values)),
        StepAction::Http(http) => lines.push(describe_call(&http.call, scope.runbook, values)),
        StepAction::Check(condition) => {
            lines.push(format!("check that {}", condition_text(condition, scope.runbook, values)))
        }
        StepAction::Wait(WaitStep::Time(time)) => lines.push(format!("wait {}", format_duration(*time))),
        StepAction::Wait(WaitStep::Until { condition, poll_interval: every }) => {
            let what = condition_text(condition, scope.runbook, values);
            lines.push(format!("wait until {what}, checking every {}", format_duration(*every)));
        }
        StepAction::Manual(manual) => {
            lines.extend(preview(&manual.instruction).lines().map(|line| format!("by hand: {line}")));
        }
        StepAction::Backup(_)
        | StepAction::Restore(_)
        | StepAction::Rescue(_)
        | StepAction::Recover(_)
        | StepAction::Drill(_)
        | StepAction::Database(_)
        | StepAction::Plan(_) => {
            // A preview never fails.
            let sandbox = (scope.treatment(step) == StepTreatment::Sandbox).then_some("SANDBOX");
            let argv = lifeboat_arguments(&step.action, values, sandbox, &|template| Ok(preview(template)));
            lines.push(Invocation::new("lifeboat", argv.unwrap_or_default()).display());
        }
        StepAction::Parallel(steps) => {
            lines.push(format!("{} in parallel", pluralize(steps.len() as u64, "step", "steps")))
        }
        StepAction::Nested(nested) => lines.push(format!("run all of runbook {}", nested.name)),
        StepAction::Choice(choice) => {
            lines.push(format!("ask to choose: {}", preview(&choice.question)));
            lines.extend(choice.options.iter().map(|(value, meaning)| format!("  {value}: {meaning}")));
        }
    }
    if let Some(policy) = step.action.answer_policy() {
        lines.extend(describe_wait(step, policy, values));
    }
    lines
}

fn describe_quorum(quorum: u32) -> String {
    if quorum == 1 { "an approval".into() } else { format!("{quorum} approvals") }
}

fn describe_wait(step: &RunbookStep, policy: &AnswerPolicy, values: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    let who =
        if policy.responders.is_empty() { "anybody".to_owned() } else { list(&policy.responders, values) };
    let time =
        step.timeout.map_or("with no time limit".to_owned(), |time| format!("for {}", format_duration(time)));
    lines.push(format!("wait for {who}, {time}"));
    if !policy.notify.is_empty() {
        lines.push(format!("notify {} that an answer is needed", list(&policy.notify, values)));
    }
    if let Some(escalate) = &policy.escalation_step {
        lines.push(format!("if nobody answers, run {} and wait again", escalate.name));
    }
    if step.timeout.is_some() {
        lines.push(match &policy.on_timeout {
            OnTimeout::Fail => "then fail".into(),
            OnTimeout::Proceed => "then continue without an answer".into(),
            OnTimeout::Choose(value) => format!("then choose {value}"),
        });
    }
    lines
}

fn program(program: &ProgramSpec, values: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    match &program.executable {
        Executable::Arguments(arguments) => {
            let mut argv = arguments.iter().map(|word| word.preview(values));
            let name = argv.next().unwrap_or_default();
            lines.push(format!("run {}", Invocation::new(name, argv).display()));
        }
        Executable::Script { text, shell, .. } => {
            lines.push(
                shell.as_ref().map_or("run a script:".into(), |shell| format!("run a script with {shell}:")),
            );
            lines.extend(text.trim_end().lines().map(|line| format!("  {line}")));
        }
    }
    for setting in &program.environment {
        lines.push(match &setting.value {
            TextOrSecret::Text(text) => format!("with {}={}", setting.name, text.preview(values)),
            TextOrSecret::Secret(name) => format!("with {} from the secret {}", setting.name, name.name),
        });
    }
    let optional = [("in", &program.directory), ("as", &program.user)];
    for (word, template) in optional {
        lines.extend(template.iter().map(|template| format!("{word} {}", template.preview(values))));
    }
    lines
}

fn describe_call(call: &HttpCall, runbook: &Runbook, values: &Value) -> String {
    format!("{} {}", call.method, RequestPart::url(call, runbook).preview(values))
}

/// Describes a condition as a clause that can follow "check that".
fn condition_text(condition: &StepCondition, runbook: &Runbook, values: &Value) -> String {
    match condition {
        StepCondition::Program(one) => match &one.executable {
            Executable::Arguments(_) => {
                let lines = program(one, values);
                let argv = lines.first().map_or("", |line| line.trim_start_matches("run "));
                format!("`{argv}` succeeds")
            }
            Executable::Script { text, .. } => match text.trim().lines().collect::<Vec<_>>().as_slice() {
                [line] => format!("the script `{line}` succeeds"),
                lines => format!("a script of {} lines succeeds", lines.len()),
            },
        },
        StepCondition::Http(one) => format!("{} responds as expected", describe_call(one, runbook, values)),
        StepCondition::Tcp(address) => format!("something is listening on {}", address.preview(values)),
        StepCondition::File(file) => format!("{} exists", file.preview(values)),
        StepCondition::Expression(expression) => expression.text.clone(),
    }
}
