//! Parses steps and their actions.

use std::time::Duration;

use monitoring::notify::event::Severity;
use support::schema::check::{Value, listed, texts};
use support::schema::mistake::Mistake;
use toml::de::DeValue;

use crate::runbook::expr::Template;
use crate::runbook::model::{
    Action, Approval, Asking, Backup, Choice, Command, Condition, Database, Drill, EvidenceForm, Executable,
    Http, HttpCall, Manual, Named, Nested, Notify, OnFailure, OnTimeout, OutputForm, Phase, Plan, Program,
    Recover, Rehearsal, Rescue, Restore, Retry, Setting, Step, Wait,
};
use crate::runbook::read::reader::{Table, entry_template};
use crate::runbook::read::templates;
use crate::runbook::schema::only;

/// Maximum nesting depth of `parallel` steps.
const DEPTH_MAX: u32 = 4;
/// The default interval for polling a condition.
const EVERY: Duration = Duration::from_secs(5);

type Mistakes<'m> = &'m mut Vec<Mistake>;

/// Parses the `[[step]]` tables in `parent`. `phase` is the default for the first step.
pub fn steps(parent: &Table<'_, '_>, mut phase: Phase, depth: u32, mistakes: Mistakes<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (table, span) in listed(parent.get("step")) {
        let table = Table { table, span, what: String::new() };
        if let Some(step) = step(table, phase, depth, mistakes) {
            phase = step.phase;
            steps.push(step);
        }
    }
    steps
}

fn step(mut table: Table<'_, '_>, phase: Phase, depth: u32, mistakes: Mistakes<'_>) -> Option<Step> {
    let id = table.text("id")?;
    table.what = format!("step {}", id.name);
    table.span = id.span.clone();
    let kind = table.word("kind")?;
    let phase = table.word("phase").and_then(|word| Phase::parse(&word)).unwrap_or(phase);
    let check = table.table("check").and_then(|table| condition(&table, mistakes));
    Some(Step {
        title: table.word("title").unwrap_or_else(|| id.name.replace('_', " ")),
        phase,
        needs: table.texts("needs"),
        when: table.expression("when"),
        timeout: table.duration("timeout"),
        retry: retry(&table),
        on_failure: on_failure(&table),
        rollback: table.text("rollback"),
        idempotent: table.bool("idempotent"),
        check,
        drill: drill(&table),
        repository: table.template("repository"),
        action: action(&kind, &table, phase, depth, mistakes)?,
        id: id.name,
        span: id.span,
    })
}

fn action(
    kind: &str,
    table: &Table<'_, '_>,
    phase: Phase,
    depth: u32,
    mistakes: Mistakes<'_>,
) -> Option<Action> {
    let text = |key| table.template(key).unwrap_or_default();
    Some(match kind {
        "notify" => notify(table, mistakes),
        "approval" => Action::Approval(Approval {
            question: text("question"),
            quorum: table.integers("quorum").pop().unwrap_or(1),
            asking: asking(table),
        }),
        "command" => Action::Command(Command { program: program(table, mistakes)?, output: output(table) }),
        "http" => Action::Http(Http { call: http(table, text("url")), output: output(table) }),
        "check" => Action::Check(condition(table, mistakes)?),
        "wait" => wait(table, mistakes)?,
        "manual" => Action::Manual(Manual {
            instruction: text("instruction"),
            evidence: match table.word("evidence").as_deref() {
                Some("text") => EvidenceForm::Text,
                Some("file") => EvidenceForm::File,
                _ => EvidenceForm::None,
            },
            asking: asking(table),
        }),
        "choice" => choice(table, mistakes),
        "backup" => Action::Backup(Backup { jobs: table.templates("jobs"), tags: table.templates("tags") }),
        "restore" => restore(table, mistakes),
        "rescue" => Action::Rescue(Rescue {
            names: table.templates("names"),
            before: table.template("before"),
            target: text("target"),
            trusted: table.bool("trusted").unwrap_or(false),
        }),
        "recover" => Action::Recover(Recover { as_of: table.template("as_of") }),
        "drill" => Action::Drill(Rehearsal { names: table.templates("names") }),
        "database" => Action::Database(Database {
            snapshot: table.template("snapshot").unwrap_or_else(|| Template::of("latest")),
            dump: table.template("dump"),
            only: table.templates("only"),
            rename: table.template("as"),
            tables: table.templates("tables"),
            accept: table.bool("accept").unwrap_or(false),
            to: table.template("to"),
            at: table.template("at"),
            replace: table.bool("replace").unwrap_or(false),
            trusted: table.bool("trusted").unwrap_or(false),
            dry_run: table.bool("dry_run").unwrap_or(false),
        }),
        "plan" => Action::Plan(Plan {
            file: text("file"),
            verb: table.word("verb").unwrap_or("apply".into()),
            arguments: table.templates("arguments"),
        }),
        "parallel" if depth >= DEPTH_MAX || listed(table.get("step")).is_empty() => {
            let message = format!("{} needs steps of its own, at most {DEPTH_MAX} deep", table.what);
            mistakes.push(Mistake::at(table.span.clone(), message));
            return None;
        }
        "parallel" => Action::Parallel(steps(table, phase, depth + 1, mistakes)),
        "runbook" => {
            let name = table.text("runbook")?;
            let inputs = templates(table, "inputs", mistakes);
            Action::Nested(Nested { name: name.name, span: name.span, inputs })
        }
        _ => return None,
    })
}

fn asking(table: &Table<'_, '_>) -> Asking {
    Asking {
        who: table.templates("who"),
        notify: table.templates("notify"),
        escalate: table.text("escalate"),
        on_timeout: match table.word("on_timeout").as_deref() {
            None | Some("fail") => OnTimeout::Fail,
            Some("proceed") => OnTimeout::Proceed,
            Some(value) => OnTimeout::Choose(value.to_owned()),
        },
    }
}

fn notify(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Action {
    let is_acknowledged = table.bool("acknowledge").unwrap_or(false);
    let asking = Asking { notify: Vec::new(), ..asking(table) };
    if !is_acknowledged && (asking.escalate.is_some() || !asking.who.is_empty()) {
        let message =
            format!("{} waits for no acknowledgement, so `who` and `escalate` have no effect", table.what);
        mistakes.push(Mistake::at(table.span.clone(), message).expected("acknowledge = true"));
    }
    Action::Notify(Notify {
        to: table.templates("to"),
        message: table.template("message").unwrap_or_default(),
        severity: table.word("severity").and_then(|word| Severity::parse(&word)).unwrap_or(Severity::Info),
        required: table.bool("required").unwrap_or(false),
        acknowledge: is_acknowledged.then_some(asking),
    })
}

fn choice(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Action {
    let entries = table.entries("options").into_iter();
    let meaning = |value: &Value<'_>| entry_template(value).map(|text| text.text).unwrap_or_default();
    let options: Vec<(String, String)> =
        entries.map(|(key, value)| (key.get_ref().to_string(), meaning(value))).collect();
    let mut asking = asking(table);
    if asking.on_timeout == OnTimeout::Proceed {
        asking.on_timeout = OnTimeout::Choose("proceed".into());
    }
    if let OnTimeout::Choose(value) = &asking.on_timeout
        && !options.iter().any(|(option, _)| option == value)
    {
        let span = table.get("on_timeout").map_or(table.span.clone(), |value| value.span());
        let mistake = Mistake::at(span, format!("`on_timeout` cannot be `{value}`"));
        let values = options.iter().map(|(option, _)| option.as_str());
        mistakes.push(mistake.expected("fail, or one of the options").suggest(value, values));
    }
    Action::Choice(Choice { question: table.template("question").unwrap_or_default(), options, asking })
}

fn restore(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Action {
    let target = table.template("target");
    if target.is_some() == table.bool("in_place").unwrap_or(false) {
        let message = format!("{} needs either `target` or `in_place = true`", table.what);
        mistakes.push(Mistake::at(table.span.clone(), message));
    }
    Action::Restore(Restore {
        snapshot: table.template("snapshot").unwrap_or_else(|| Template::of("latest")),
        path: table.template("path"),
        target,
        verify: table.bool("verify").unwrap_or(true),
        delete: table.bool("delete").unwrap_or(false),
        trusted: table.bool("trusted").unwrap_or(false),
    })
}

fn wait(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Option<Action> {
    let every = table.duration("every").unwrap_or(EVERY).max(Duration::from_millis(10));
    match (table.duration("for"), table.table("until")) {
        (Some(time), None) => Some(Action::Wait(Wait::Time(time))),
        (None, Some(until)) => {
            let condition = condition(&until, mistakes)?;
            Some(Action::Wait(Wait::Until { condition, every }))
        }
        _ => {
            let message = format!("{} needs either `for` or `until`", table.what);
            mistakes.push(Mistake::at(table.span.clone(), message));
            None
        }
    }
}

fn condition(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Option<Condition> {
    let names = ["run", "script", "http", "tcp", "file", "expression"];
    let present: Vec<&str> = names.into_iter().filter(|name| table.table.contains_key(*name)).collect();
    let [one] = present.as_slice() else {
        let message = format!("{} needs exactly one of {}", table.what, names.join(", "));
        mistakes.push(Mistake::at(table.span.clone(), message));
        return None;
    };
    Some(match *one {
        "http" => Condition::Http(Box::new(http(table, table.template("http")?))),
        "tcp" => Condition::Tcp(table.template("tcp")?),
        "file" => Condition::File(table.template("file")?),
        "expression" => Condition::Expression(table.expression("expression")?),
        _ => Condition::Program(Box::new(program(table, mistakes)?)),
    })
}

fn http(table: &Table<'_, '_>, url: Template) -> HttpCall {
    HttpCall {
        method: table.word("method").unwrap_or("GET".into()),
        url,
        headers: settings(table, "headers"),
        body: table.template("body"),
        expect: table.integers("expect"),
        contains: table.template("contains"),
    }
}

fn program(table: &Table<'_, '_>, mistakes: Mistakes<'_>) -> Option<Program> {
    let arguments = table.templates("run");
    let what = match (arguments.is_empty(), table.word("script")) {
        (false, None) => Executable::Arguments(arguments),
        (true, Some(text)) => {
            Executable::Script { text, shell: table.word("shell").unwrap_or("/bin/sh".into()) }
        }
        _ => {
            let message = format!("{} needs either `run` or `script`", table.what);
            mistakes.push(Mistake::at(table.span.clone(), message));
            return None;
        }
    };
    let success = table.integers("success");
    Some(Program {
        what,
        environment: settings(table, "environment"),
        directory: table.template("directory"),
        user: table.template("user"),
        group: table.template("group"),
        stdin: table.template("stdin"),
        success: if success.is_empty() { vec![0] } else { success },
    })
}

fn output(table: &Table<'_, '_>) -> OutputForm {
    if table.word("output").as_deref() == Some("json") { OutputForm::Json } else { OutputForm::Text }
}

/// A table whose values may be secrets.
fn settings(table: &Table<'_, '_>, key: &'static str) -> Vec<Named<Setting>> {
    let setting = |value: &Value<'_>| match value.get_ref() {
        DeValue::String(_) => entry_template(value).map(Setting::Text),
        other => {
            let name = only(other, "secret")?.as_str()?.to_owned();
            Some(Setting::Secret(Named { name, span: value.span(), value: () }))
        }
    };
    let entries = table.entries(key).into_iter();
    entries
        .filter_map(|(key, value)| {
            Some(Named { name: key.get_ref().to_string(), span: key.span(), value: setting(value)? })
        })
        .collect()
}

fn retry(table: &Table<'_, '_>) -> Retry {
    let Some(table) = table.table("retry") else { return Retry::default() };
    let default = Retry::default();
    Retry {
        count: table.integers("count").pop().unwrap_or(0),
        backoff: table.duration("backoff").unwrap_or(default.backoff),
        factor: table.number("factor").unwrap_or(default.factor),
        max: table.duration("max").unwrap_or(default.max),
        jitter: table.number("jitter").unwrap_or(default.jitter),
    }
}

fn on_failure(table: &Table<'_, '_>) -> OnFailure {
    let Some(value) = table.get("on_failure") else { return OnFailure::Halt };
    match value.get_ref() {
        DeValue::Table(step) => match texts(step.get("step")).into_iter().next() {
            Some((name, span)) => OnFailure::Step(Named { name: name.to_owned(), span, value: () }),
            None => OnFailure::Halt,
        },
        other => match other.as_str() {
            Some("continue") => OnFailure::Continue,
            Some("rollback") => OnFailure::Rollback,
            _ => OnFailure::Halt,
        },
    }
}

fn drill(table: &Table<'_, '_>) -> Drill {
    let Some(value) = table.get("drill") else { return Drill::Run };
    match value.get_ref() {
        DeValue::Table(redirect) => {
            let to = texts(redirect.get("redirect")).into_iter();
            Drill::Redirect(to.map(|(text, span)| Template { text: text.to_owned(), span }).collect())
        }
        other if matches!(other.as_str(), Some("suppress" | "skip")) => Drill::Skip,
        _ => Drill::Run,
    }
}
