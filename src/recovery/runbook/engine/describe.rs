//! Describes in words what a step is about to do, for the journal and for dry runs.
//!
//! Values that depend on earlier steps are shown as templates. Secrets are shown by name.

use engine::base::duration::format_duration;
use engine::sys::command::Invocation;
use engine::sys::process;
use engine::text::format::pluralize;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::error::RunbookError;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{
    AnswerPolicy, BackupStep, DatabaseStep, DrillPolicy, Executable, HttpCall, OnTimeout, ProgramSpec,
    RescueStep, RestoreStep, Runbook, RunbookFailurePolicy, RunbookStep, StepAction, StepCondition,
    TextOrSecret, WaitStep,
};
use crate::runbook::order::order_steps;
use crate::runbook::record::{RunHeader, RunMode};
use crate::runbook::state::RunState;

/// Renders a template, either with final values or as a preview.
type Renderer<'a> = &'a dyn Fn(&TextTemplate) -> Result<String, String>;

/// The lifeboat subcommand and arguments that carry out `action`.
pub(crate) fn lifeboat_arguments(
    action: &StepAction,
    values: &Value,
    render: Renderer<'_>,
) -> Result<Vec<String>, String> {
    let is_drill = values["run"]["mode"] == RunMode::Drill.as_str();
    match action {
        StepAction::Backup(backup) => backup_arguments(backup, render),
        StepAction::Restore(restore) => restore_arguments(restore, render),
        StepAction::Rescue(rescue) => rescue_arguments(rescue, is_drill, render),
        StepAction::Recover(recover) => {
            let mut argv = vec!["recover".to_owned(), "--if-versioned".into()];
            let time = recover.as_of.as_ref().map(render).transpose()?.filter(|time| !time.is_empty());
            argv.extend(time.map(|time| format!("--as-of={time}")));
            argv.extend((!is_drill).then(|| "--apply".to_owned()));
            Ok(argv)
        }
        StepAction::Drill(drill) => with_names("drill", &drill.names, render),
        StepAction::Database(database) => database_arguments(database, is_drill, render),
        StepAction::Plan(plan) => {
            let argv = plan.arguments.iter().map(render).collect::<Result<Vec<String>, String>>()?;
            Ok([vec!["plan".to_owned(), plan.subcommand.clone(), render(&plan.file)?], argv].concat())
        }
        _ => Err("the step does not run a lifeboat command".into()),
    }
}

fn backup_arguments(backup: &BackupStep, render: Renderer<'_>) -> Result<Vec<String>, String> {
    let mut argv = vec!["backup".to_owned()];
    for job in &backup.jobs {
        argv.push(render(job)?);
    }
    for tag in &backup.tags {
        argv.push(format!("--tag={}", render(tag)?));
    }
    Ok(argv)
}

fn restore_arguments(restore: &RestoreStep, render: Renderer<'_>) -> Result<Vec<String>, String> {
    let snapshot = render(&restore.snapshot)?;
    let source = match &restore.path {
        Some(path) => format!("{snapshot}:{}", render(path)?),
        None => snapshot,
    };
    let mut argv = vec!["restore".to_owned(), source];
    match &restore.target {
        Some(target) => argv.push(format!("--target={}", render(target)?)),
        None => argv.push("--in-place".into()),
    }
    argv.extend(restore.verify.then(|| "--verify".to_owned()));
    argv.extend(restore.trust_removed_keys.then(|| "--trusted".to_owned()));
    argv.extend(restore.delete.then(|| "--delete".to_owned()));
    Ok(argv)
}

fn with_names(command: &str, names: &[TextTemplate], render: Renderer<'_>) -> Result<Vec<String>, String> {
    let mut argv = vec![command.to_owned()];
    for name in names {
        // One input may name several hosts, or be empty to mean all hosts.
        argv.extend(render(name)?.split_whitespace().map(str::to_owned));
    }
    Ok(argv)
}

/// The `rescue` command line or, in a drill, the equivalent `drill` command line.
fn rescue_arguments(
    rescue: &RescueStep,
    is_drill: bool,
    render: Renderer<'_>,
) -> Result<Vec<String>, String> {
    let mut argv = with_names(if is_drill { "drill" } else { "rescue" }, &rescue.names, render)?;
    argv.extend(rescue.trust_removed_keys.then(|| "--trusted".to_owned()));
    if !is_drill {
        if let Some(before) = &rescue.before {
            argv.push(format!("--before={}", render(before)?));
        }
        argv.push(format!("--target={}", render(&rescue.target)?));
        argv.push(format!("--confirm={}", process::host_name()));
    }
    Ok(argv)
}

fn database_arguments(
    database: &DatabaseStep,
    is_drill: bool,
    render: Renderer<'_>,
) -> Result<Vec<String>, String> {
    let mut argv = vec!["database".to_owned(), "restore".into(), render(&database.snapshot)?];
    if let Some(dump) = &database.dump {
        argv.extend(Some(render(dump)?).filter(|name| !name.is_empty()));
    }
    let at = database.at.as_ref().map(render).transpose()?.filter(|at| !at.is_empty());
    for name in &database.only {
        // Point-in-time recovery restores the whole cluster, so an empty database name is ignored when `at` is set.
        let name = Some(render(name)?).filter(|name| at.is_none() || !name.is_empty());
        argv.extend(name.map(|name| format!("--only={name}")));
    }
    argv.extend(at.map(|at| format!("--at={at}")));
    if let Some(name) = &database.rename {
        argv.push(format!("--as={}", render(name)?));
    }
    for table in &database.tables {
        argv.push(format!("--table={}", render(table)?));
    }
    argv.extend(database.accept_errors.then(|| "--accept".to_owned()));
    if let Some(to) = &database.to {
        argv.extend(Some(render(to)?).filter(|to| !to.is_empty()).map(|to| format!("--to={to}")));
    }
    argv.extend(database.trust_removed_keys.then(|| "--trusted".to_owned()));
    argv.extend(database.replace.then(|| "--replace".to_owned()));
    argv.extend((is_drill || database.dry_run).then(|| "--dry-run".to_owned()));
    Ok(argv)
}

fn list(templates: &[TextTemplate], values: &Value) -> String {
    templates.iter().map(|template| template.preview(values)).collect::<Vec<_>>().join(", ")
}

/// The details of a step, line by line.
pub(crate) fn describe(step: &RunbookStep, values: &Value) -> Vec<String> {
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
        }
        StepAction::Command(command) => lines.extend(program(&command.program, values)),
        StepAction::Http(http) => lines.push(describe_call(&http.call, values)),
        StepAction::Check(condition) => {
            lines.push(format!("check that {}", condition_text(condition, values)))
        }
        StepAction::Wait(WaitStep::Time(time)) => lines.push(format!("wait {}", format_duration(*time))),
        StepAction::Wait(WaitStep::Until { condition, poll_interval: every }) => {
            let what = condition_text(condition, values);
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
            let argv = lifeboat_arguments(&step.action, values, &|template| Ok(preview(template)));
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
        Executable::Script { text, shell } => {
            lines.push(format!("run a script with {shell}:"));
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

fn describe_call(call: &HttpCall, values: &Value) -> String {
    format!("{} {}", call.method, call.url.preview(values))
}

/// Describes a condition as a clause that can follow "check that".
fn condition_text(condition: &StepCondition, values: &Value) -> String {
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
        StepCondition::Http(one) => format!("{} responds as expected", describe_call(one, values)),
        StepCondition::Tcp(address) => format!("something is listening on {}", address.preview(values)),
        StepCondition::File(file) => format!("{} exists", file.preview(values)),
        StepCondition::Expression(expression) => expression.text.clone(),
    }
}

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
    runbooks: &std::collections::BTreeMap<String, Runbook>,
) -> Result<Vec<PlannedStep>, RunbookError> {
    let state = RunState::begin(header.clone(), Default::default());
    let invalid = |what: &str| RunbookError::InvalidJournal { run: header.run.clone(), what: what.into() };
    let runbook =
        runbooks.get(&header.runbook).ok_or_else(|| invalid("it does not contain the run's runbook"))?;
    let inputs: Map<String, Value> = header.inputs.clone().into_iter().collect();
    let scope = RunbookScope { runbook, prefix: String::new(), inputs, depth: 0 };
    let planner = Planner { state: &state, runbooks, is_drill: header.mode == RunMode::Drill };
    let mut planned = Vec::new();
    planner.plan_scope(&scope, &mut planned);
    Ok(planned)
}

/// Plans a runbook for printing. Values known only at run time are shown as templates.
pub(crate) fn plan_scope(
    scope: &RunbookScope<'_>,
    runbooks: &std::collections::BTreeMap<String, Runbook>,
) -> Vec<PlannedStep> {
    let header = RunHeader {
        run: "RUN".into(),
        runbook: scope.runbook.name.clone(),
        operator: "OPERATOR".into(),
        host: "HOST".into(),
        ..RunHeader::default()
    };
    let state = RunState::begin(header, Default::default());
    let mut planned = Vec::new();
    Planner { state: &state, runbooks, is_drill: false }.plan_scope(scope, &mut planned);
    planned
}

struct Planner<'a> {
    state: &'a RunState,
    runbooks: &'a std::collections::BTreeMap<String, Runbook>,
    is_drill: bool,
}

impl Planner<'_> {
    fn plan_scope(&self, scope: &RunbookScope<'_>, planned: &mut Vec<PlannedStep>) {
        let handlers = scope.runbook.handler_ids();
        for step in order_steps(&scope.runbook.steps, &handlers).unwrap_or_default() {
            self.plan_step(scope, step, false, planned);
        }
        for step in scope.runbook.all_steps().into_iter().filter(|step| handlers.contains(&step.id)) {
            self.plan_step(scope, step, true, planned);
        }
    }

    fn plan_step(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        only_if_needed: bool,
        planned: &mut Vec<PlannedStep>,
    ) {
        let values = scope.template_values(self.state, Some(step));
        let drill = match (&step.drill, &step.action) {
            _ if !self.is_drill => None,
            (DrillPolicy::Skip, _) => Some("left out".to_owned()),
            (DrillPolicy::Redirect(to), _) => Some(format!("goes to {} instead", list(to, &values))),
            (DrillPolicy::Run, StepAction::Notify(_)) => Some("marked [DRILL]".to_owned()),
            (DrillPolicy::Run, _) => None,
        };
        planned.push(PlannedStep {
            step: scope.path(step),
            kind: step.action.kind(),
            title: step.render_title(&values),
            phase: step.phase.as_str(),
            needs: step.needs.iter().map(|need| need.name.clone()).collect(),
            when: step.when.as_ref().map(|when| when.text.clone()),
            does: describe(step, &values),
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
        step.children().iter().for_each(|child| {
            if !scope.runbook.handler_ids().contains(&child.id) {
                self.plan_step(scope, child, only_if_needed, planned);
            }
        });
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
            let prefix = format!("{}/", scope.path(step));
            self.plan_scope(&RunbookScope { runbook, prefix, inputs, depth: scope.depth + 1 }, planned);
        }
    }
}
