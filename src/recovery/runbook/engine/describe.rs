//! Describes in words what a step is about to do, for the journal and for dry runs.
//!
//! Values that depend on earlier steps are shown as templates. Secrets are shown by name.

use engine::base::duration::spell;
use engine::sys::command::Invocation;
use engine::sys::process;
use engine::text::format::counted;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::runbook::engine::scope::Scope;
use crate::runbook::error::RunbookError;
use crate::runbook::expr::Template;
use crate::runbook::model::{
    Action, Asking, Backup, Condition, Database, Drill, Executable, HttpCall, OnFailure, OnTimeout, Program,
    Rescue, Restore, Runbook, Setting, Step, Wait,
};
use crate::runbook::order::order;
use crate::runbook::record::{Header, Mode};
use crate::runbook::state::RunState;

/// Renders a template, either with final values or as a preview.
type Fill<'a> = &'a dyn Fn(&Template) -> Result<String, String>;

/// The lifeboat subcommand and arguments that carry out `action`.
pub fn lifeboat_words(action: &Action, values: &Value, text: Fill<'_>) -> Result<Vec<String>, String> {
    let is_drill = values["run"]["mode"] == Mode::Drill.as_str();
    match action {
        Action::Backup(backup) => backup_words(backup, text),
        Action::Restore(restore) => restore_words(restore, text),
        Action::Rescue(rescue) => rescue_words(rescue, is_drill, text),
        Action::Recover(recover) => {
            let mut words = vec!["recover".to_owned(), "--if-versioned".into()];
            let time = recover.as_of.as_ref().map(text).transpose()?.filter(|time| !time.is_empty());
            words.extend(time.map(|time| format!("--as-of={time}")));
            words.extend((!is_drill).then(|| "--apply".to_owned()));
            Ok(words)
        }
        Action::Drill(drill) => with_names("drill", &drill.names, text),
        Action::Database(database) => database_words(database, is_drill, text),
        Action::Plan(plan) => {
            let words = plan.arguments.iter().map(text).collect::<Result<Vec<String>, String>>()?;
            Ok([vec!["plan".to_owned(), plan.verb.clone(), text(&plan.file)?], words].concat())
        }
        _ => Err("it runs no command of lifeboat".into()),
    }
}

fn backup_words(backup: &Backup, text: Fill<'_>) -> Result<Vec<String>, String> {
    let mut words = vec!["backup".to_owned()];
    for job in &backup.jobs {
        words.push(text(job)?);
    }
    for tag in &backup.tags {
        words.push(format!("--tag={}", text(tag)?));
    }
    Ok(words)
}

fn restore_words(restore: &Restore, text: Fill<'_>) -> Result<Vec<String>, String> {
    let snapshot = text(&restore.snapshot)?;
    let source = match &restore.path {
        Some(path) => format!("{snapshot}:{}", text(path)?),
        None => snapshot,
    };
    let mut words = vec!["restore".to_owned(), source];
    match &restore.target {
        Some(target) => words.push(format!("--target={}", text(target)?)),
        None => words.push("--in-place".into()),
    }
    words.extend(restore.verify.then(|| "--verify".to_owned()));
    words.extend(restore.trusted.then(|| "--trusted".to_owned()));
    words.extend(restore.delete.then(|| "--delete".to_owned()));
    Ok(words)
}

fn with_names(command: &str, names: &[Template], text: Fill<'_>) -> Result<Vec<String>, String> {
    let mut words = vec![command.to_owned()];
    for name in names {
        // One input may name several hosts, or be empty to mean all hosts.
        words.extend(text(name)?.split_whitespace().map(str::to_owned));
    }
    Ok(words)
}

/// The `rescue` command line or, in a drill, the equivalent `drill` command line.
fn rescue_words(rescue: &Rescue, is_drill: bool, text: Fill<'_>) -> Result<Vec<String>, String> {
    let mut words = with_names(if is_drill { "drill" } else { "rescue" }, &rescue.names, text)?;
    words.extend(rescue.trusted.then(|| "--trusted".to_owned()));
    if !is_drill {
        if let Some(before) = &rescue.before {
            words.push(format!("--before={}", text(before)?));
        }
        words.push(format!("--target={}", text(&rescue.target)?));
        words.push(format!("--confirm={}", process::host_name()));
    }
    Ok(words)
}

fn database_words(database: &Database, is_drill: bool, text: Fill<'_>) -> Result<Vec<String>, String> {
    let mut words = vec!["database".to_owned(), "restore".into(), text(&database.snapshot)?];
    if let Some(dump) = &database.dump {
        words.extend(Some(text(dump)?).filter(|name| !name.is_empty()));
    }
    let at = database.at.as_ref().map(text).transpose()?.filter(|at| !at.is_empty());
    for name in &database.only {
        // Point-in-time recovery restores the whole cluster, so an empty database name is ignored when `at` is set.
        let name = Some(text(name)?).filter(|name| at.is_none() || !name.is_empty());
        words.extend(name.map(|name| format!("--only={name}")));
    }
    words.extend(at.map(|at| format!("--at={at}")));
    if let Some(name) = &database.rename {
        words.push(format!("--as={}", text(name)?));
    }
    for table in &database.tables {
        words.push(format!("--table={}", text(table)?));
    }
    words.extend(database.accept.then(|| "--accept".to_owned()));
    if let Some(to) = &database.to {
        words.extend(Some(text(to)?).filter(|to| !to.is_empty()).map(|to| format!("--to={to}")));
    }
    words.extend(database.trusted.then(|| "--trusted".to_owned()));
    words.extend(database.replace.then(|| "--replace".to_owned()));
    words.extend((is_drill || database.dry_run).then(|| "--dry-run".to_owned()));
    Ok(words)
}

fn list(templates: &[Template], values: &Value) -> String {
    templates.iter().map(|template| template.preview(values)).collect::<Vec<_>>().join(", ")
}

/// The details of a step, line by line.
pub fn describe(step: &Step, values: &Value) -> Vec<String> {
    let text = |template: &Template| template.preview(values);
    let mut lines = Vec::new();
    match &step.action {
        Action::Notify(notify) => {
            let title = step.title_with(values);
            lines.push(format!("tell {} ({}): {title}", list(&notify.to, values), notify.severity.as_str()));
            lines.extend(text(&notify.message).lines().map(|line| format!("  {line}")));
        }
        Action::Approval(approval) => {
            lines.push(format!("ask for {} of: {}", count(approval.quorum), text(&approval.question)));
        }
        Action::Command(command) => lines.extend(program(&command.program, values)),
        Action::Http(http) => lines.push(call(&http.call, values)),
        Action::Check(condition) => lines.push(format!("check that {}", condition_text(condition, values))),
        Action::Wait(Wait::Time(time)) => lines.push(format!("wait {}", spell(*time))),
        Action::Wait(Wait::Until { condition, every }) => {
            let what = condition_text(condition, values);
            lines.push(format!("wait until {what}, checking every {}", spell(*every)));
        }
        Action::Manual(manual) => {
            lines.extend(text(&manual.instruction).lines().map(|line| format!("by hand: {line}")));
        }
        Action::Backup(_)
        | Action::Restore(_)
        | Action::Rescue(_)
        | Action::Recover(_)
        | Action::Drill(_)
        | Action::Database(_)
        | Action::Plan(_) => {
            // A preview never fails.
            let words = lifeboat_words(&step.action, values, &|template| Ok(text(template)));
            lines.push(Invocation::new("lifeboat", words.unwrap_or_default()).display());
        }
        Action::Parallel(steps) => {
            lines.push(format!("{} at once", counted(steps.len() as u64, "step", "steps")))
        }
        Action::Nested(nested) => lines.push(format!("run all of runbook {}", nested.name)),
        Action::Choice(choice) => {
            lines.push(format!("ask to choose: {}", text(&choice.question)));
            lines.extend(choice.options.iter().map(|(value, meaning)| format!("  {value}: {meaning}")));
        }
    }
    if let Some(asking) = step.action.asks() {
        lines.extend(waiting(step, asking, values));
    }
    lines
}

fn count(quorum: u32) -> String {
    if quorum == 1 { "an approval".into() } else { format!("{quorum} approvals") }
}

fn waiting(step: &Step, asking: &Asking, values: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    let who = if asking.who.is_empty() { "anybody".to_owned() } else { list(&asking.who, values) };
    let time = step.timeout.map_or("with no time limit".to_owned(), |time| format!("for {}", spell(time)));
    lines.push(format!("wait for {who}, {time}"));
    if !asking.notify.is_empty() {
        lines.push(format!("notify {} that an answer is needed", list(&asking.notify, values)));
    }
    if let Some(escalate) = &asking.escalate {
        lines.push(format!("if nobody answers, do {} and wait again", escalate.name));
    }
    if step.timeout.is_some() {
        lines.push(match &asking.on_timeout {
            OnTimeout::Fail => "then fail".into(),
            OnTimeout::Proceed => "then continue without an answer".into(),
            OnTimeout::Choose(value) => format!("then choose {value}"),
        });
    }
    lines
}

fn program(program: &Program, values: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    match &program.what {
        Executable::Arguments(arguments) => {
            let mut words = arguments.iter().map(|word| word.preview(values));
            let name = words.next().unwrap_or_default();
            lines.push(format!("run {}", Invocation::new(name, words).display()));
        }
        Executable::Script { text, shell } => {
            lines.push(format!("run a script by {shell}:"));
            lines.extend(text.trim_end().lines().map(|line| format!("  {line}")));
        }
    }
    for setting in &program.environment {
        lines.push(match &setting.value {
            Setting::Text(text) => format!("with {}={}", setting.name, text.preview(values)),
            Setting::Secret(name) => format!("with {} from the secret {}", setting.name, name.name),
        });
    }
    let optional = [("in", &program.directory), ("as", &program.user)];
    for (word, template) in optional {
        lines.extend(template.iter().map(|template| format!("{word} {}", template.preview(values))));
    }
    lines
}

fn call(call: &HttpCall, values: &Value) -> String {
    format!("{} {}", call.method, call.url.preview(values))
}

/// Describes a condition as a clause that can follow "check that".
fn condition_text(condition: &Condition, values: &Value) -> String {
    match condition {
        Condition::Program(one) => match &one.what {
            Executable::Arguments(_) => {
                let lines = program(one, values);
                let words = lines.first().map_or("", |line| line.trim_start_matches("run "));
                format!("`{words}` succeeds")
            }
            Executable::Script { text, .. } => match text.trim().lines().collect::<Vec<_>>().as_slice() {
                [line] => format!("the script `{line}` succeeds"),
                lines => format!("a script of {} lines succeeds", lines.len()),
            },
        },
        Condition::Http(one) => format!("{} answers as expected", call(one, values)),
        Condition::Tcp(address) => format!("something listens at {}", address.preview(values)),
        Condition::File(file) => format!("{} exists", file.preview(values)),
        Condition::Expression(expression) => expression.text.clone(),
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
    header: &Header,
    runbooks: &std::collections::BTreeMap<String, Runbook>,
) -> Result<Vec<PlannedStep>, RunbookError> {
    let state = RunState::begin(header.clone(), Default::default());
    let unknown = |what: &str| RunbookError::Record { run: header.run.clone(), what: what.into() };
    let runbook =
        runbooks.get(&header.runbook).ok_or_else(|| unknown("it does not contain the run's runbook"))?;
    let inputs: Map<String, Value> = header.inputs.clone().into_iter().collect();
    let scope = Scope { runbook, prefix: String::new(), inputs, depth: 0 };
    let planner = Planner { state: &state, runbooks, is_drill: header.mode == Mode::Drill };
    let mut planned = Vec::new();
    planner.scope(&scope, &mut planned);
    Ok(planned)
}

/// Plans a runbook for printing. Values known only at run time are shown as templates.
pub fn plan_scope(
    scope: &Scope<'_>,
    runbooks: &std::collections::BTreeMap<String, Runbook>,
) -> Vec<PlannedStep> {
    let header = Header {
        run: "RUN".into(),
        runbook: scope.runbook.name.clone(),
        operator: "OPERATOR".into(),
        host: "HOST".into(),
        ..Header::default()
    };
    let state = RunState::begin(header, Default::default());
    let mut planned = Vec::new();
    Planner { state: &state, runbooks, is_drill: false }.scope(scope, &mut planned);
    planned
}

struct Planner<'a> {
    state: &'a RunState,
    runbooks: &'a std::collections::BTreeMap<String, Runbook>,
    is_drill: bool,
}

impl Planner<'_> {
    fn scope(&self, scope: &Scope<'_>, planned: &mut Vec<PlannedStep>) {
        let handlers = scope.runbook.handler_ids();
        for step in order(&scope.runbook.steps, &handlers).unwrap_or_default() {
            self.step(scope, step, false, planned);
        }
        for step in scope.runbook.all_steps().into_iter().filter(|step| handlers.contains(&step.id)) {
            self.step(scope, step, true, planned);
        }
    }

    fn step(&self, scope: &Scope<'_>, step: &Step, only_if_needed: bool, planned: &mut Vec<PlannedStep>) {
        let values = scope.values(self.state, Some(step));
        let drill = match (&step.drill, &step.action) {
            _ if !self.is_drill => None,
            (Drill::Skip, _) => Some("left out".to_owned()),
            (Drill::Redirect(to), _) => Some(format!("goes to {} instead", list(to, &values))),
            (Drill::Run, Action::Notify(_)) => Some("marked [DRILL]".to_owned()),
            (Drill::Run, _) => None,
        };
        planned.push(PlannedStep {
            step: scope.path(step),
            kind: step.action.kind(),
            title: step.title_with(&values),
            phase: step.phase.as_str(),
            needs: step.needs.iter().map(|need| need.name.clone()).collect(),
            when: step.when.as_ref().map(|when| when.text.clone()),
            does: describe(step, &values),
            on_failure: match &step.on_failure {
                OnFailure::Halt => "halt".into(),
                OnFailure::Continue => "continue".into(),
                OnFailure::Rollback => "rollback".into(),
                OnFailure::Step(handler) => format!("do {}", handler.name),
            },
            retries: step.retry.count,
            timeout_seconds: step.timeout.map(|time| time.as_secs()),
            drill,
            only_if_needed,
        });
        step.children().iter().for_each(|child| {
            if !scope.runbook.handler_ids().contains(&child.id) {
                self.step(scope, child, only_if_needed, planned);
            }
        });
        if let Action::Nested(nested) = &step.action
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
            self.scope(&Scope { runbook, prefix, inputs, depth: scope.depth + 1 }, planned);
        }
    }
}
