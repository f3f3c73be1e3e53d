//! Parses steps and their actions.

use std::time::Duration;

use monitoring::notify::event::EventSeverity;
use support::schema::check::{TomlValue, listed_tables, spanned_strings};
use support::schema::diagnostic::Diagnostic;
use toml::de::DeValue;

use crate::runbook::expr::TextTemplate;
use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{
    AnswerPolicy, ApprovalStep, BackupStep, ChoiceStep, CommandStep, DatabaseStep, DrillPolicy, DrillStep,
    EvidenceForm, Executable, HttpCall, HttpStep, ManualStep, NamedValue, NestedRunbook, NotifyStep,
    OnTimeout, OutputForm, Phase, ProgramSpec, RecoverStep, RescueStep, RestorePlanStep, RestoreStep,
    RunbookFailurePolicy, RunbookStep, StepAction, StepCondition, StepEffect, StepRetry, TextOrSecret,
    WaitStep, is_shell,
};
use crate::runbook::read::reader::{TableReader, entry_template};
use crate::runbook::read::templates;
use crate::runbook::schema::sole_value;

/// Maximum nesting depth of `parallel` steps.
const DEPTH_MAX: u32 = 4;
/// The default interval for polling a condition.
const DEFAULT_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Makes a shell stop at a command that fails, also within a pipeline.
const STOP_AT_FAILURE: &str = "set -e; (set -o pipefail) 2>/dev/null && set -o pipefail; ";

type DiagnosticSink<'m> = &'m mut Vec<Diagnostic>;

/// Parses the `[[step]]` tables in `parent`. `phase` is the default for the first step.
pub(crate) fn read_steps(
    parent: &TableReader<'_, '_>,
    mut phase: Phase,
    depth: u32,
    diagnostics: DiagnosticSink<'_>,
) -> Vec<RunbookStep> {
    let mut steps = Vec::new();
    for (table, span) in listed_tables(parent.get("step")) {
        let table = TableReader { table, span, label: String::new() };
        if let Some(step) = read_step(table, phase, depth, diagnostics) {
            phase = step.phase;
            steps.push(step);
        }
    }
    steps
}

fn read_step(
    mut table: TableReader<'_, '_>,
    phase: Phase,
    depth: u32,
    diagnostics: DiagnosticSink<'_>,
) -> Option<RunbookStep> {
    let id = table.spanned_string("id")?;
    table.label = format!("step {}", id.name);
    table.span = id.span.clone();
    let kind = table.string("kind")?;
    let phase = table.string("phase").and_then(|word| Phase::parse(&word)).unwrap_or(phase);
    let check = table.table("check").and_then(|table| read_condition(&table, diagnostics));
    Some(RunbookStep {
        title: table.string("title").unwrap_or_else(|| id.name.replace('_', " ")),
        phase,
        needs: table.spanned_strings("needs"),
        when: table.expression("when"),
        timeout: table.duration("timeout"),
        retry: read_retry(&table),
        on_failure: read_on_failure(&table),
        rollback: table.spanned_string("rollback"),
        idempotent: table.bool("idempotent"),
        check,
        drill: table.get("drill").map(read_drill_policy),
        effect: match table.string("effect").as_deref() {
            Some("machine") => Some(StepEffect::Machine),
            Some("outside") => Some(StepEffect::Outside),
            Some("none") => Some(StepEffect::None),
            _ => None,
        },
        repository: table.template("repository"),
        requires_unambiguous_snapshot: true,
        action: read_action(&kind, &table, phase, depth, diagnostics)?,
        id: id.name,
        span: id.span,
    })
}

fn read_action(
    kind: &str,
    table: &TableReader<'_, '_>,
    phase: Phase,
    depth: u32,
    diagnostics: DiagnosticSink<'_>,
) -> Option<StepAction> {
    let text = |key| table.template(key).unwrap_or_default();
    Some(match kind {
        "notify" => read_notify(table, diagnostics),
        "approval" => StepAction::Approval(ApprovalStep {
            question: text("question"),
            quorum: table.integers("quorum").pop().unwrap_or(1),
            other_key: table.bool("other_key").unwrap_or(false),
            answer_policy: read_answer_policy(table),
        }),
        "command" => StepAction::Command(CommandStep {
            program: program(table, diagnostics)?,
            output: read_output_form(table),
        }),
        "http" => StepAction::Http(HttpStep {
            call: read_http_call(table, text("url")),
            output: read_output_form(table),
        }),
        "check" => StepAction::Check(read_condition(table, diagnostics)?),
        "wait" => read_wait(table, diagnostics)?,
        "manual" => StepAction::Manual(ManualStep {
            instruction: text("instruction"),
            evidence: match table.string("evidence").as_deref() {
                Some("text") => EvidenceForm::Text,
                Some("file") => EvidenceForm::File,
                _ => EvidenceForm::None,
            },
            answer_policy: read_answer_policy(table),
        }),
        "choice" => read_choice(table, diagnostics),
        "backup" => {
            StepAction::Backup(BackupStep { jobs: table.templates("jobs"), tags: table.templates("tags") })
        }
        "restore" => read_restore(table, diagnostics),
        "rescue" => StepAction::Rescue(RescueStep {
            names: table.templates("names"),
            before: table.template("before"),
            target: text("target"),
            overwrite: table.bool("overwrite").unwrap_or(false),
            trust_removed_keys: table.bool("trusted").unwrap_or(false),
        }),
        "recover" => StepAction::Recover(RecoverStep { as_of: table.template("as_of") }),
        "drill" => StepAction::Drill(DrillStep { names: table.templates("names") }),
        "database" => StepAction::Database(DatabaseStep {
            snapshot: table.template("snapshot").unwrap_or_else(|| TextTemplate::of("latest")),
            dump: table.template("dump"),
            only: table.templates("only"),
            rename: table.template("as"),
            tables: table.templates("tables"),
            accept_errors: table.bool("accept").unwrap_or(false),
            to: table.template("to"),
            at: table.template("at"),
            replace: table.bool("replace").unwrap_or(false),
            trust_removed_keys: table.bool("trusted").unwrap_or(false),
            dry_run: table.bool("dry_run").unwrap_or(false),
        }),
        "plan" => StepAction::Plan(RestorePlanStep {
            file: text("file"),
            subcommand: table.string("verb").unwrap_or("apply".into()),
            arguments: table.templates("arguments"),
        }),
        "parallel" if depth >= DEPTH_MAX || listed_tables(table.get("step")).is_empty() => {
            let message = format!("{} requires child steps, nested at most {DEPTH_MAX} deep", table.label);
            diagnostics.push(Diagnostic::at(table.span.clone(), message));
            return None;
        }
        "parallel" => StepAction::Parallel(read_steps(table, phase, depth + 1, diagnostics)),
        "runbook" => {
            let name = table.spanned_string("runbook")?;
            let inputs = templates(table, "inputs", diagnostics);
            StepAction::Nested(NestedRunbook { name: name.name, span: name.span, inputs })
        }
        _ => return None,
    })
}

fn read_answer_policy(table: &TableReader<'_, '_>) -> AnswerPolicy {
    AnswerPolicy {
        responders: table.templates("who"),
        notify: table.templates("notify"),
        escalation_step: table.spanned_string("escalate"),
        on_timeout: match table.string("on_timeout").as_deref() {
            None | Some("fail") => OnTimeout::Fail,
            Some("proceed") => OnTimeout::Proceed,
            Some(value) => OnTimeout::Choose(value.to_owned()),
        },
    }
}

fn read_notify(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> StepAction {
    let needs_acknowledgement = table.bool("acknowledge").unwrap_or(false);
    let policy = AnswerPolicy { notify: Vec::new(), ..read_answer_policy(table) };
    if !needs_acknowledgement && (policy.escalation_step.is_some() || !policy.responders.is_empty()) {
        let message = format!(
            "{} does not wait for an acknowledgement, so `who` and `escalate` have no effect",
            table.label
        );
        diagnostics.push(Diagnostic::at(table.span.clone(), message).expected("acknowledge = true"));
    }
    StepAction::Notify(NotifyStep {
        to: table.templates("to"),
        message: table.template("message").unwrap_or_default(),
        severity: table
            .string("severity")
            .and_then(|word| EventSeverity::parse(&word))
            .unwrap_or(EventSeverity::Info),
        required: table.bool("required").unwrap_or(false),
        acknowledge: needs_acknowledgement.then_some(policy),
    })
}

fn read_choice(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> StepAction {
    let entries = table.entries("options").into_iter();
    let description = |value: &TomlValue<'_>| entry_template(value).map(|text| text.text).unwrap_or_default();
    let options: Vec<(String, String)> =
        entries.map(|(key, value)| (key.get_ref().to_string(), description(value))).collect();
    let mut policy = read_answer_policy(table);
    if policy.on_timeout == OnTimeout::Proceed {
        policy.on_timeout = OnTimeout::Choose("proceed".into());
    }
    if let OnTimeout::Choose(value) = &policy.on_timeout
        && !options.iter().any(|(option, _)| option == value)
    {
        let span = table.get("on_timeout").map_or(table.span.clone(), |value| value.span());
        let diagnostic = Diagnostic::at(span, format!("`on_timeout` cannot be `{value}`"));
        let values = options.iter().map(|(option, _)| option.as_str());
        diagnostics.push(diagnostic.expected("fail, or one of the options").suggest(value, values));
    }
    StepAction::Choice(ChoiceStep {
        question: table.template("question").unwrap_or_default(),
        options,
        answer_policy: policy,
    })
}

fn read_restore(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> StepAction {
    let target = table.template("target");
    if target.is_some() == table.bool("in_place").unwrap_or(false) {
        let message = format!("{} needs either `target` or `in_place = true`", table.label);
        diagnostics.push(Diagnostic::at(table.span.clone(), message));
    }
    StepAction::Restore(RestoreStep {
        snapshot: table.template("snapshot").unwrap_or_else(|| TextTemplate::of("latest")),
        path: table.template("path"),
        target,
        verify: table.bool("verify").unwrap_or(true),
        overwrite: table.string("overwrite"),
        delete: table.bool("delete").unwrap_or(false),
        trust_removed_keys: table.bool("trusted").unwrap_or(false),
    })
}

fn read_wait(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> Option<StepAction> {
    let poll_interval =
        table.duration("every").unwrap_or(DEFAULT_POLL_INTERVAL).max(Duration::from_millis(10));
    match (table.duration("for"), table.table("until")) {
        (Some(time), None) => Some(StepAction::Wait(WaitStep::Time(time))),
        (None, Some(until)) => {
            let condition = read_condition(&until, diagnostics)?;
            Some(StepAction::Wait(WaitStep::Until { condition, poll_interval }))
        }
        _ => {
            let message = format!("{} needs either `for` or `until`", table.label);
            diagnostics.push(Diagnostic::at(table.span.clone(), message));
            None
        }
    }
}

fn read_condition(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> Option<StepCondition> {
    let names = ["run", "script", "http", "tcp", "file", "expression"];
    let present: Vec<&str> = names.into_iter().filter(|name| table.table.contains_key(*name)).collect();
    let [key] = present.as_slice() else {
        let message = format!("{} needs exactly one of {}", table.label, names.join(", "));
        diagnostics.push(Diagnostic::at(table.span.clone(), message));
        return None;
    };
    Some(match *key {
        "http" => StepCondition::Http(Box::new(read_http_call(table, table.template("http")?))),
        "tcp" => StepCondition::Tcp(table.template("tcp")?),
        "file" => StepCondition::File(table.template("file")?),
        "expression" => StepCondition::Expression(table.expression("expression")?),
        _ => StepCondition::Program(Box::new(program(table, diagnostics)?)),
    })
}

fn read_http_call(table: &TableReader<'_, '_>, url: TextTemplate) -> HttpCall {
    HttpCall {
        method: table.string("method").unwrap_or("GET".into()),
        url,
        url_syntax: TextSyntax::Url,
        headers: read_settings(table, "headers"),
        body: table.template("body"),
        expected_statuses: table.integers("expect"),
        expected_text: table.template("contains"),
    }
}

fn program(table: &TableReader<'_, '_>, diagnostics: DiagnosticSink<'_>) -> Option<ProgramSpec> {
    let arguments = table.templates("run");
    let executable = match (arguments.is_empty(), table.string("script")) {
        (false, None) => Executable::Arguments(arguments),
        (true, Some(text)) => {
            let shell = table.string("shell");
            let prelude = if shell.as_deref().is_none_or(is_shell) { STOP_AT_FAILURE } else { "" };
            Executable::Script { text, shell, prelude }
        }
        _ => {
            let message = format!("{} needs either `run` or `script`", table.label);
            diagnostics.push(Diagnostic::at(table.span.clone(), message));
            return None;
        }
    };
    let success = table.integers("success");
    Some(ProgramSpec {
        executable,
        environment: read_settings(table, "environment"),
        directory: table.template("directory"),
        user: table.template("user"),
        group: table.template("group"),
        stdin: table.template("stdin"),
        success_codes: if success.is_empty() { vec![0] } else { success },
    })
}

fn read_output_form(table: &TableReader<'_, '_>) -> OutputForm {
    if table.string("output").as_deref() == Some("json") { OutputForm::Json } else { OutputForm::Text }
}

/// A table whose values may be secrets.
fn read_settings(table: &TableReader<'_, '_>, key: &'static str) -> Vec<NamedValue<TextOrSecret>> {
    let setting = |value: &TomlValue<'_>| match value.get_ref() {
        DeValue::String(_) => entry_template(value).map(TextOrSecret::Text),
        other => {
            let name = sole_value(other, "secret")?.as_str()?.to_owned();
            Some(TextOrSecret::Secret(NamedValue { name, span: value.span(), value: () }))
        }
    };
    let entries = table.entries(key).into_iter();
    entries
        .filter_map(|(key, value)| {
            Some(NamedValue { name: key.get_ref().to_string(), span: key.span(), value: setting(value)? })
        })
        .collect()
}

fn read_retry(table: &TableReader<'_, '_>) -> StepRetry {
    let Some(table) = table.table("retry") else { return StepRetry::default() };
    let default = StepRetry::default();
    StepRetry {
        count: table.integers("count").pop().unwrap_or(0),
        backoff: table.duration("backoff").unwrap_or(default.backoff),
        factor: table.number("factor").unwrap_or(default.factor),
        max_delay: table.duration("max").unwrap_or(default.max_delay),
        jitter: table.number("jitter").unwrap_or(default.jitter),
    }
}

fn read_on_failure(table: &TableReader<'_, '_>) -> RunbookFailurePolicy {
    let Some(value) = table.get("on_failure") else { return RunbookFailurePolicy::Halt };
    match value.get_ref() {
        DeValue::Table(step) => match spanned_strings(step.get("step")).into_iter().next() {
            Some((name, span)) => {
                RunbookFailurePolicy::Step(NamedValue { name: name.to_owned(), span, value: () })
            }
            None => RunbookFailurePolicy::Halt,
        },
        other => match other.as_str() {
            Some("continue") => RunbookFailurePolicy::Continue,
            Some("rollback") => RunbookFailurePolicy::Rollback,
            _ => RunbookFailurePolicy::Halt,
        },
    }
}

fn read_drill_policy(value: &TomlValue<'_>) -> DrillPolicy {
    match value.get_ref() {
        DeValue::Table(redirect) => {
            let to = spanned_strings(redirect.get("redirect")).into_iter();
            DrillPolicy::Redirect(
                to.map(|(text, span)| TextTemplate { text: text.to_owned(), span }).collect(),
            )
        }
        other if matches!(other.as_str(), Some("suppress" | "skip")) => DrillPolicy::Skip,
        _ => DrillPolicy::Run,
    }
}
