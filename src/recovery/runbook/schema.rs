//! Every key of a runbook. Used for validation and for the manual page lifeboat-runbook-file(5).

use monitoring::notify::event::EventSeverity;
use support::schema::values::validate_command;
use support::schema::{SchemaField, TableVariant, ValueKind, field, join, required, variant};
use toml::de::DeValue;

use crate::runbook::expr::is_name;
use crate::runbook::model::{InputKind, Phase};

pub(crate) const SCHEMA_1: &str = "lifeboat.runbook/1";

const ID: ValueKind = ValueKind::Checked("letters a-z, digits and _, beginning with a letter", |text| {
    if is_name(text) { Ok(()) } else { Err(format!("`{text}` is not a valid id")) }
});
const TEMPLATE: ValueKind = ValueKind::Checked(
    "text, in which {{ inputs.NAME }}, {{ vars.NAME }}, {{ steps.ID.output }} are filled in",
    |_| Ok(()),
);
const TEMPLATES: ValueKind = ValueKind::CheckedList(
    "a list of strings, such as [\"one\", \"two\"]; {{ … }} is expanded in each",
    |_| Ok(()),
);
const ARGUMENTS: ValueKind = ValueKind::Value(
    "a list: the program and its arguments, such as [\"systemctl\", \"start\", \"nginx\"]",
    validate_command,
);
const STEP: ValueKind = ValueKind::Checked("the id of another step of this runbook", |_| Ok(()));
const STEPS: ValueKind =
    ValueKind::CheckedList("a list of step ids, such as [\"declare\", \"restore\"]", |_| Ok(()));
const EXPRESSION: ValueKind =
    ValueKind::Checked("a condition, such as \"inputs.site == 'north' and not steps.ping.failed\"", |_| {
        Ok(())
    });
const CONDITION: ValueKind = ValueKind::Table(&CONDITION_KEYS);
const CONDITION_KEYS: [SchemaField; 17] = join(&[PROGRAM, CONDITION_FIELDS, CONDITION_HTTP]);
const ENVIRONMENT: ValueKind =
    ValueKind::Value("a table: NAME = \"value\", or NAME = { secret = \"NAME\" }", |value| {
        let table = value.as_table().ok_or(String::new())?;
        let fits =
            |value: &DeValue<'_>| value.is_str() || sole_value(value, "secret").is_some_and(DeValue::is_str);
        match table.iter().find(|(_, value)| !fits(value.get_ref())) {
            Some((name, _)) => Err(format!("`{}` is neither text nor a secret", name.get_ref())),
            None => Ok(()),
        }
    });
const ON_FAILURE: ValueKind =
    ValueKind::Value("\"halt\", \"continue\", \"rollback\" or { step = \"ID\" }", |value| {
        match value.as_str() {
            Some("halt" | "continue" | "rollback") => Ok(()),
            _ if sole_value(value, "step").is_some_and(DeValue::is_str) => Ok(()),
            _ => Err("invalid value".into()),
        }
    });
const DRILL: ValueKind = ValueKind::Value("\"run\" or \"skip\"", |value| match value.as_str() {
    Some("run" | "skip") => Ok(()),
    _ => Err("invalid value".into()),
});
const NOTIFY_DRILL: ValueKind =
    ValueKind::Value("\"mark\", \"suppress\" or { redirect = [\"NAME\"] }", |value| match value.as_str() {
        Some("mark" | "run" | "suppress" | "skip") => Ok(()),
        _ if sole_value(value, "redirect").is_some() => Ok(()),
        _ => Err("invalid value".into()),
    });

/// The value of `key`, if `value` is a table with only this key.
pub(crate) fn sole_value<'t, 'i>(value: &'t DeValue<'i>, key: &str) -> Option<&'t DeValue<'i>> {
    let table = value.as_table().filter(|table| table.len() == 1)?;
    table.get(key).map(|value| value.get_ref())
}

pub const FILE: &[SchemaField] = &[
    required(
        "schema",
        ValueKind::Word(&[SCHEMA_1, "lifeboat.runbook/2"]),
        "The version of this format; use 2.",
    ),
    required("title", ValueKind::Text, "The runbook's title."),
    field("description", ValueKind::Text, "Its purpose, and when to use it."),
    field("owner", ValueKind::Text, "The person or team responsible for it."),
    field(
        "rto",
        ValueKind::Duration,
        "The recovery time objective: from the start of the run to the end of its recovery phase.",
    ),
    field(
        "rpo",
        ValueKind::Duration,
        "The recovery point objective: the age of the restored data at the start of the run.",
    ),
    field("inputs", ValueKind::Named(INPUT), "Values that a run needs; scripts get them as INPUT_NAME."),
    field("variables", ValueKind::Map, "Strings derived from inputs; scripts get them as VAR_NAME."),
    field(
        "secrets",
        ValueKind::Named(SECRET),
        "Where each secret is read from. Secret values are never \
         stored.",
    ),
    field(
        "outputs",
        ValueKind::Map,
        "Values returned to a parent runbook that runs this one as a step, available there as \
         steps.ID.output.NAME.",
    ),
    field(
        "step",
        ValueKind::List(STEP_COMMON),
        "The steps, in this order unless `needs` or phases change it.",
    ),
];

const INPUT: &[SchemaField] = &[
    field("type", ValueKind::Word(InputKind::NAMES), "The type (default: text)."),
    field("choices", ValueKind::Texts, "The allowed values, if the type is choice."),
    field(
        "default",
        ValueKind::Value("a value of that type", |_| Ok(())),
        "The default value; an input without one is required.",
    ),
    field("description", ValueKind::Text, "A description for the person who is asked."),
];

/// Keys of `[secrets.NAME]`.
const SECRET: &[SchemaField] = &[
    field("file", ValueKind::Text, "A file with the secret in its first line."),
    field("variable", ValueKind::Text, "A variable in lifeboat's environment."),
    field("command", ARGUMENTS, "A program that prints the secret."),
    field("credential", ValueKind::Text, "A file in systemd's $CREDENTIALS_DIRECTORY."),
];

const STEP_COMMON: &[SchemaField] = &[
    required("id", ID, "The step's id, unique in the runbook."),
    required("kind", ValueKind::Variant(KINDS), "The kind of step."),
    field("title", ValueKind::Text, "The step's title, which may use inputs (default: the id)."),
    field("phase", ValueKind::Word(Phase::NAMES), "The step's phase (default: the previous step's)."),
    field("needs", STEPS, "Steps that must finish first; if one of them failed, this one is skipped."),
    field("when", EXPRESSION, "A condition; the step is skipped if it is false."),
    field(
        "timeout",
        ValueKind::Duration,
        "How long one attempt may take, or how long people have to answer.",
    ),
    field("retry", ValueKind::Table(RETRY), "How to retry the step if it fails."),
    field(
        "on_failure",
        ON_FAILURE,
        "What happens if the last attempt fails: `halt` (the default) stops the run, which can be resumed; \
         `continue` ignores the failure; `rollback` undoes all finished steps in reverse order and ends the run; { step = \
         \"ID\" } runs that step, then continues.",
    ),
    field(
        "rollback",
        STEP,
        "The step that undoes this one, run only in a rollback. If that step fails, the run halts instead of \
         ending. A `runbook` step without this key is undone by the nested runbook's own rollback steps.",
    ),
    field(
        "idempotent",
        ValueKind::Bool,
        "Whether the step is safe to repeat if a crash left its result unknown. The default is false for `command` \
         steps, `http` steps that change state and `database` steps with `replace`, and true for all others.",
    ),
    field("check", CONDITION, "Tests whether the step completed, if a crash left its result unknown."),
    field(
        "drill",
        DRILL,
        "Whether a drill really runs this step. By default it skips steps that can change something.",
    ),
    field(
        "effect",
        ValueKind::Word(&["machine", "outside", "none"]),
        "Where the step's effect lies. After a take-over, a step with `machine` is repeated; one with `outside` is not \
         repeated without asking. The default depends on the kind, and a `command` has none.",
    ),
];

/// Keys of a step's `retry` table.
const RETRY: &[SchemaField] = &[
    required("count", ValueKind::Integer(0, 100), "The number of retries after the first attempt."),
    field("backoff", ValueKind::Duration, "The delay before the first retry (default: 5s)."),
    field("factor", ValueKind::Number(1.0, 10.0), "The multiplier for each further delay (default: 2)."),
    field("max", ValueKind::Duration, "The maximum delay (default: 5m)."),
    field("jitter", ValueKind::Number(0.0, 1.0), "The random fraction of each delay (default: 0.1)."),
];

/// Keys of every step that waits for people.
const ANSWER_POLICY: &[SchemaField] = &[
    field("who", TEMPLATES, "Who may answer, by name (default: anybody)."),
    field("notify", TEMPLATES, "Contacts, groups or channels that are notified that an answer is needed."),
    field(
        "escalate",
        STEP,
        "A step that runs if nobody answers within `timeout`; the timeout then restarts.",
    ),
    field(
        "on_timeout",
        ValueKind::Checked("\"fail\", \"proceed\" or, in a `choice` step, an option", |_| Ok(())),
        "What happens if nobody answers in time, after any escalation (default: fail).",
    ),
];

const NOTIFY: &[SchemaField] = &[
    required("to", TEMPLATES, "Contacts, groups or channels."),
    required("message", TEMPLATE, "The text below the title."),
    field("severity", ValueKind::Word(EventSeverity::NAMES), "The severity (default: info)."),
    field("required", ValueKind::Bool, "Whether the step fails if nobody can be reached."),
    field(
        "acknowledge",
        ValueKind::Bool,
        "Whether somebody has to acknowledge the message within `timeout`.",
    ),
    field("who", TEMPLATES, "Who may acknowledge, by name (default: anybody)."),
    field("escalate", STEP, "A step that runs if nobody acknowledges; `timeout` then restarts."),
    field(
        "on_timeout",
        ValueKind::Word(&["fail", "proceed"]),
        "What happens if nobody acknowledges (default: fail).",
    ),
    field("drill", NOTIFY_DRILL, "In a drill messages are marked [DRILL], unless suppressed or redirected."),
];

const APPROVAL: &[SchemaField] = &[
    required("question", TEMPLATE, "The question."),
    field(
        "quorum",
        ValueKind::Integer(1, 100),
        "The number of approvals required (default: 1). A single refusal fails the step.",
    ),
    field(
        "other_key",
        ValueKind::Bool,
        "Each approval must come with a key of its own, other than the one that started the run. A link cannot approve.",
    ),
];

/// Keys of `command` steps and of conditions that run a program.
const PROGRAM: &[SchemaField] = &[
    field("run", ARGUMENTS, "A program and its arguments; no shell is involved."),
    field(
        "script",
        ValueKind::Text,
        "A shell script, instead of `run`. Templates are not expanded: inputs and variables are passed as INPUT_X and VAR_X.",
    ),
    field(
        "shell",
        ValueKind::Text,
        "The shell that runs `script` (default: /bin/bash if it exists, or else /bin/sh). It gets -e and, if it has that \
         option, pipefail, so a script stops at a command that fails. In a pipeline that ends early on purpose, as with \
         `head` or `grep -q`, use `set +o pipefail`.",
    ),
    field(
        "environment",
        ENVIRONMENT,
        "Additional environment variables. The repository's passphrase and the store's credentials are not inherited.",
    ),
    field("directory", TEMPLATE, "The working directory."),
    field("user", TEMPLATE, "The user that runs the program; requires root."),
    field("group", TEMPLATE, "The group (default: the one with the user's name)."),
    field("stdin", TEMPLATE, "The program's standard input."),
    field("success", ValueKind::Integers(0, 255), "Exit statuses that mean success (default: [0])."),
];

/// Keys of `command` and `http` steps.
const OUTPUT: &[SchemaField] = &[field(
    "output",
    ValueKind::Word(&["text", "json"]),
    "The format of the step's output, which later steps get as steps.ID.output or steps.ID.output.FIELD.",
)];

const HTTP: &[SchemaField] = &[
    required("url", TEMPLATE, "The URL. The values in its path and query are percent-encoded."),
    field(
        "method",
        ValueKind::Word(&["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]),
        "The method (default: GET).",
    ),
    field("headers", ENVIRONMENT, "Headers."),
    field("body", TEMPLATE, "The body. Values are encoded for its Content-Type: JSON, a form, or XML."),
    field("expect", ValueKind::Integers(100, 599), "Statuses that mean success (default: any 2xx)."),
    field("contains", TEMPLATE, "Text that the response must contain."),
];

/// Keys of a condition, used by `check` and `wait` steps and to test whether a step was done.
const CONDITION_FIELDS: &[SchemaField] = &[
    field("http", TEMPLATE, "A URL whose response must match `expect` and `contains`."),
    field("tcp", TEMPLATE, "A HOST:PORT that must accept connections."),
    field("file", TEMPLATE, "An absolute path that must exist."),
    field("expression", EXPRESSION, "An expression, in the same syntax as `when`."),
];

const WAIT: &[SchemaField] = &[
    field("for", ValueKind::Duration, "A fixed time to wait."),
    field("until", CONDITION, "A condition to wait for, within `timeout`."),
    field("every", ValueKind::Duration, "The time between two checks (default: 5s)."),
];

const MANUAL: &[SchemaField] = &[
    required("instruction", TEMPLATE, "The instruction."),
    field(
        "evidence",
        ValueKind::Word(&["none", "text", "file"]),
        "Evidence that the person must provide (default: none).",
    ),
];

const CHOICE: &[SchemaField] = &[
    required("question", TEMPLATE, "The question."),
    required(
        "options",
        ValueKind::Map,
        "The options with their meaning; later steps get the chosen one as \
         steps.ID.output.",
    ),
];

const BACKUP: &[SchemaField] = &[
    required("jobs", TEMPLATES, "The names of configured jobs."),
    field("tags", TEMPLATES, "Tags to add to the snapshots."),
    field("repository", TEMPLATE, "The repository (default: that of each job)."),
];

const TRUSTED: SchemaField =
    field("trusted", ValueKind::Bool, "Trust snapshots whose key was removed, like `--trusted`.");

const RESTORE: &[SchemaField] = &[
    field("snapshot", TEMPLATE, "A snapshot, named as on the command line (default: latest)."),
    field("path", TEMPLATE, "The path to restore (default: everything)."),
    field("target", TEMPLATE, "The directory to restore into; this or `in_place` is required."),
    field("in_place", ValueKind::Bool, "Restore to the original location."),
    field("verify", ValueKind::Bool, "Read everything back and compare it (default: true)."),
    field(
        "overwrite",
        ValueKind::Word(&["never", "if-newer", "keep-both", "if-changed", "by-time", "always"]),
        "How to treat files that exist, as `--overwrite` does. Without this key, the step waits for an approval before it \
         overwrites contents that no snapshot is known to have.",
    ),
    field("delete", ValueKind::Bool, "Remove files that are not in the snapshot."),
    TRUSTED,
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const RESCUE: &[SchemaField] = &[
    field("names", TEMPLATES, "Hosts, jobs or HOST/JOB, as in `lifeboat rescue` (default: every host)."),
    field("before", TEMPLATE, "Use the newest snapshots up to this time, such as the start of an attack."),
    required("target", TEMPLATE, "The directory to restore into; \"/\" is the running system."),
    field("overwrite", ValueKind::Bool, "Overwrite files that differ, without waiting for an approval."),
    TRUSTED,
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const RECOVER: &[SchemaField] = &[
    field("as_of", TEMPLATE, "Snapshots forgotten up to this time stay forgotten (default: recover all)."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const DRILL_STEP: &[SchemaField] = &[
    field("names", TEMPLATES, "Hosts, jobs or plan files, as in `lifeboat drill` (default: every job)."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const DATABASE: &[SchemaField] = &[
    field("snapshot", TEMPLATE, "A snapshot, named as on the command line (default: latest)."),
    field("dump", TEMPLATE, "The dump, as NAME or JOB/NAME; optional if there is only one."),
    field("only", TEMPLATES, "Only these databases of the dump."),
    field(
        "to",
        TEMPLATE,
        "The server or file, as in `lifeboat database restore` (default: the original one).",
    ),
    field(
        "at",
        TEMPLATE,
        "Recover a database with `point_in_time` to this moment, unless the value is empty.",
    ),
    field("as", TEMPLATE, "Load the single selected database under this name, alongside the live one."),
    field("tables", TEMPLATES, "Only these tables of the single selected database."),
    field(
        "accept",
        ValueKind::Bool,
        "Keep a database that loaded with known errors; the command exits with status 3.",
    ),
    field("replace", ValueKind::Bool, "Replace an existing database; engine `command` always needs it."),
    TRUSTED,
    field("dry_run", ValueKind::Bool, "Load nothing; `output.snapshot` is the snapshot that would be used."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const PLAN: &[SchemaField] = &[
    required("file", TEMPLATE, "The path or id of a built plan; for `build`, the plan file."),
    field(
        "verb",
        ValueKind::Word(&["apply", "verify", "build"]),
        "The command (default: apply). A plan made by `build` is applied by a later step with file = \
         \"{{ steps.ID.output.id }}\".",
    ),
    field("arguments", TEMPLATES, "Additional arguments for `lifeboat plan`."),
];

const PARALLEL: &[SchemaField] =
    &[required("step", ValueKind::Nested, "Steps that run in parallel, as far as their `needs` allow.")];

/// Keys of `runbook` steps.
const NESTED: &[SchemaField] = &[
    required("runbook", ValueKind::Text, "The name of another runbook in the same directory."),
    field("inputs", ValueKind::Map, "The inputs for that runbook."),
];

pub(crate) const KINDS: &[TableVariant] = &[
    variant("notify", "Notifies people, and may wait for an acknowledgement.", &[NOTIFY]),
    variant("approval", "Waits for approval.", &[APPROVAL, ANSWER_POLICY]),
    variant("command", "Runs a program or a script.", &[PROGRAM, OUTPUT]),
    variant("http", "Sends an HTTP request.", &[HTTP, OUTPUT]),
    variant("check", "Checks a condition.", &[PROGRAM, CONDITION_FIELDS, CONDITION_HTTP]),
    variant("wait", "Waits for a time, or for a condition.", &[WAIT]),
    variant("manual", "Asks a person to do something.", &[MANUAL, ANSWER_POLICY]),
    variant("backup", "Runs backup jobs.", &[BACKUP]),
    variant(
        "restore",
        "Restores from a snapshot. A drill overwrites nothing, and removes the files at its end.",
        &[RESTORE],
    ),
    variant(
        "rescue",
        "Restores and compares every job of lost hosts. It waits only if it would overwrite files, so put an approval step \
         first. A drill runs `lifeboat drill` instead, and its files stay until the run ends.",
        &[RESCUE],
    ),
    variant(
        "recover",
        "Undoes an attack on the repository (`lifeboat recover --apply`), if its bucket is versioned. The run \
         continues even if some data is permanently lost. A drill changes nothing.",
        &[RECOVER],
    ),
    variant(
        "drill",
        "Restores into a sandbox, compares the data, and removes the sandbox, in live runs and drills alike.",
        &[DRILL_STEP],
    ),
    variant("database", "Loads a database dump. A drill only shows the commands.", &[DATABASE]),
    variant("plan", "Builds a restore plan, verifies that it is still valid, or applies it.", &[PLAN]),
    variant("parallel", "Runs several steps in parallel.", &[PARALLEL]),
    variant("runbook", "Runs another runbook.", &[NESTED]),
    variant("choice", "Asks a person to choose.", &[CHOICE, ANSWER_POLICY]),
];

/// Keys that can accompany `http` in a condition.
const CONDITION_HTTP: &[SchemaField] = &[
    field("method", ValueKind::Word(&["GET", "HEAD"]), "The method (default: GET)."),
    field("headers", ENVIRONMENT, "Headers."),
    field("expect", ValueKind::Integers(100, 599), "Statuses that mean success (default: any 2xx)."),
    field("contains", TEMPLATE, "Text that the response must contain."),
];
