//! Every key of a runbook. Used for validation and for the manual page lifeboat-runbook-file(5).

use monitoring::notify::event::EventSeverity;
use support::schema::values::command;
use support::schema::{SchemaField, TableVariant, ValueKind, field, join, required, variant};
use toml::de::DeValue;

use crate::runbook::expr::is_name;
use crate::runbook::model::{InputKind, Phase, SCHEMA};

const ID: ValueKind = ValueKind::Checked("letters a-z, digits and _, beginning with a letter", |text| {
    if is_name(text) { Ok(()) } else { Err(format!("`{text}` cannot be an id")) }
});
const TEMPLATE: ValueKind = ValueKind::Checked(
    "text, in which {{ inputs.NAME }}, {{ vars.NAME }}, {{ steps.ID.output }} are filled in",
    |_| Ok(()),
);
const TEMPLATES: ValueKind = ValueKind::CheckedList(
    "a list of texts, such as [\"one\", \"two\"]; {{ … }} is filled in in each",
    |_| Ok(()),
);
const ARGUMENTS: ValueKind = ValueKind::Value(
    "a list: the program and its arguments, such as [\"systemctl\", \"start\", \"nginx\"]",
    command,
);
const STEP: ValueKind = ValueKind::Checked("the id of another step of this runbook", |_| Ok(()));
const STEPS: ValueKind =
    ValueKind::CheckedList("a list of ids of steps, such as [\"declare\", \"restore\"]", |_| Ok(()));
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
            _ => Err("not understood".into()),
        }
    });
const DRILL: ValueKind = ValueKind::Value("\"run\" or \"skip\"", |value| match value.as_str() {
    Some("run" | "skip") => Ok(()),
    _ => Err("not understood".into()),
});
const NOTIFY_DRILL: ValueKind =
    ValueKind::Value("\"mark\", \"suppress\" or { redirect = [\"NAME\"] }", |value| match value.as_str() {
        Some("mark" | "run" | "suppress" | "skip") => Ok(()),
        _ if sole_value(value, "redirect").is_some() => Ok(()),
        _ => Err("not understood".into()),
    });

/// The value of `key`, if `value` is a table with only this key.
pub(crate) fn sole_value<'t, 'i>(value: &'t DeValue<'i>, key: &str) -> Option<&'t DeValue<'i>> {
    let table = value.as_table().filter(|table| table.len() == 1)?;
    table.get(key).map(|value| value.get_ref())
}

pub const FILE: &[SchemaField] = &[
    required("schema", ValueKind::Word(&[SCHEMA]), "The version of this format."),
    required("title", ValueKind::Text, "The runbook's title."),
    field("description", ValueKind::Text, "Its purpose, and when to use it."),
    field("owner", ValueKind::Text, "The person or team responsible for it."),
    field("rto", ValueKind::Duration, "The recovery time objective, for the report."),
    field("rpo", ValueKind::Duration, "The recovery point objective, for the report."),
    field("inputs", ValueKind::Named(INPUT), "Values that a run needs; scripts get them as INPUT_NAME."),
    field("variables", ValueKind::Map, "Texts made from inputs; scripts get them as VAR_NAME."),
    field(
        "secrets",
        ValueKind::Named(SECRET),
        "Places of secrets. The secrets themselves are never written \
         down.",
    ),
    field(
        "outputs",
        ValueKind::Map,
        "Values for a runbook that runs this one as a step; it gets them as \
         steps.ID.output.NAME.",
    ),
    field(
        "step",
        ValueKind::List(STEP_COMMON),
        "The steps, in this order unless `needs` or phases change it.",
    ),
];

const INPUT: &[SchemaField] = &[
    field("type", ValueKind::Word(InputKind::WORDS), "The type (default: text)."),
    field("choices", ValueKind::Texts, "The options, for the type choice."),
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
    field("variable", ValueKind::Text, "An environment variable of lifeboat."),
    field("command", ARGUMENTS, "A program that prints the secret."),
    field("credential", ValueKind::Text, "A file in systemd's $CREDENTIALS_DIRECTORY."),
];

const STEP_COMMON: &[SchemaField] = &[
    required("id", ID, "Its id, unique in the runbook."),
    required("kind", ValueKind::Variant(KINDS), "The kind."),
    field("title", ValueKind::Text, "Its title, which may use inputs (default: the id)."),
    field("phase", ValueKind::Word(Phase::WORDS), "Its phase (default: that of the step before)."),
    field("needs", STEPS, "Steps that must be done before; if one of them failed, this one is skipped."),
    field("when", EXPRESSION, "A condition; the step is skipped if it is false."),
    field(
        "timeout",
        ValueKind::Duration,
        "How long one attempt may take, or how long people have to answer.",
    ),
    field("retry", ValueKind::Table(RETRY), "Further attempts if one fails."),
    field(
        "on_failure",
        ON_FAILURE,
        "The reaction to the last failure: `halt` (the default) stops the run, which can be resumed; \
         `continue` ignores it; `rollback` undoes all finished steps, last first, and ends the run; { step = \
         \"ID\" } runs that step, then continues.",
    ),
    field(
        "rollback",
        STEP,
        "The step that undoes it, run only in a rollback. If that step fails, the run halts instead of \
         ending. A `runbook` step without this key is undone by the nested runbook's own rollback steps.",
    ),
    field(
        "idempotent",
        ValueKind::Bool,
        "Whether it can safely be repeated after a crash that left unknown whether it was done. `command` \
         steps, changing `http` steps and `database` steps with `replace` cannot unless this says so; all others can.",
    ),
    field("check", CONDITION, "Finds out whether it was done, if a crash left that unknown."),
    field("drill", DRILL, "Whether a drill runs or skips it (default: run)."),
];

/// Keys of a step's `retry` table.
const RETRY: &[SchemaField] = &[
    required("count", ValueKind::Integer(0, 100), "Attempts beyond the first."),
    field("backoff", ValueKind::Duration, "The wait before the second (default: 5s)."),
    field("factor", ValueKind::Number(1.0, 10.0), "How much longer each further wait is (default: 2)."),
    field("max", ValueKind::Duration, "The longest wait (default: 5m)."),
    field("jitter", ValueKind::Number(0.0, 1.0), "The random part of each wait (default: 0.1)."),
];

/// Keys of every step that waits for people.
const ANSWER_POLICY: &[SchemaField] = &[
    field("who", TEMPLATES, "Who may answer, by name (default: anybody)."),
    field("notify", TEMPLATES, "Contacts, groups or channels that are notified that an answer is needed."),
    field("escalate", STEP, "A step that runs if nobody answers within `timeout`, which then starts again."),
    field(
        "on_timeout",
        ValueKind::Checked("\"fail\", \"proceed\" or, of choice, a value", |_| Ok(())),
        "The reaction after that (default: fail).",
    ),
];

const NOTIFY: &[SchemaField] = &[
    required("to", TEMPLATES, "Contacts, groups or channels."),
    required("message", TEMPLATE, "The text below the title."),
    field("severity", ValueKind::Word(EventSeverity::WORDS), "The severity (default: info)."),
    field("required", ValueKind::Bool, "Whether the step fails if nobody can be reached."),
    field("acknowledge", ValueKind::Bool, "Whether somebody has to acknowledge it, within `timeout`."),
    field("who", TEMPLATES, "Who may acknowledge, by name (default: anybody)."),
    field("escalate", STEP, "A step that runs if nobody does; `timeout` then starts again."),
    field("on_timeout", ValueKind::Word(&["fail", "proceed"]), "The reaction after that (default: fail)."),
    field("drill", NOTIFY_DRILL, "In a drill messages are marked [DRILL], unless suppressed or redirected."),
];

const APPROVAL: &[SchemaField] = &[
    required("question", TEMPLATE, "The question."),
    field(
        "quorum",
        ValueKind::Integer(1, 100),
        "How many have to approve (default: 1). One refusal refuses.",
    ),
];

/// Keys of `command` steps and of conditions that run a program.
const PROGRAM: &[SchemaField] = &[
    field("run", ARGUMENTS, "A program and its arguments; no shell is involved."),
    field(
        "script",
        ValueKind::Text,
        "A script instead. Nothing is filled in: inputs and variables come as INPUT_X and VAR_X.",
    ),
    field("shell", ValueKind::Text, "The shell for it (default: /bin/sh)."),
    field("environment", ENVIRONMENT, "Further variables."),
    field("directory", TEMPLATE, "The working directory."),
    field("user", TEMPLATE, "The user that runs it; needs root."),
    field("group", TEMPLATE, "The group (default: the one with the user's name)."),
    field("stdin", TEMPLATE, "Its standard input."),
    field("success", ValueKind::Integers(0, 255), "Exit statuses that mean success (default: [0])."),
];

/// Keys of `command` and `http` steps.
const OUTPUT: &[SchemaField] = &[field(
    "output",
    ValueKind::Word(&["text", "json"]),
    "The format of its output, which later steps get as steps.ID.output or steps.ID.output.FIELD.",
)];

const HTTP: &[SchemaField] = &[
    required("url", TEMPLATE, "The URL."),
    field(
        "method",
        ValueKind::Word(&["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]),
        "The method (default: GET).",
    ),
    field("headers", ENVIRONMENT, "Headers."),
    field("body", TEMPLATE, "The body."),
    field("expect", ValueKind::Integers(100, 599), "Statuses that mean success (default: any 2xx)."),
    field("contains", TEMPLATE, "Text that the answer must contain."),
];

/// Keys of a condition, used by `check` and `wait` steps and to test whether a step was done.
const CONDITION_FIELDS: &[SchemaField] = &[
    field("http", TEMPLATE, "A URL that answers as `expect` and `contains` say."),
    field("tcp", TEMPLATE, "HOST:PORT where something listens."),
    field("file", TEMPLATE, "The absolute path of something that exists."),
    field("expression", EXPRESSION, "An expression such as those of `when`."),
];

const WAIT: &[SchemaField] = &[
    field("for", ValueKind::Duration, "A fixed time."),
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
    required("jobs", TEMPLATES, "Jobs of the configuration."),
    field("tags", TEMPLATES, "Tags of the snapshots."),
    field("repository", TEMPLATE, "The repository (default: that of each job)."),
];

const TRUSTED: SchemaField =
    field("trusted", ValueKind::Bool, "Trust snapshots whose key was removed, as `--trusted`.");

const RESTORE: &[SchemaField] = &[
    field("snapshot", TEMPLATE, "A snapshot, named as on the command line (default: latest)."),
    field("path", TEMPLATE, "The path to restore (default: everything)."),
    field("target", TEMPLATE, "The directory to restore into; this or `in_place` is required."),
    field("in_place", ValueKind::Bool, "Restore to the original place."),
    field("verify", ValueKind::Bool, "Read everything back and compare it (default: true)."),
    field("delete", ValueKind::Bool, "Remove files that the snapshot does not have."),
    TRUSTED,
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const RESCUE: &[SchemaField] = &[
    field("names", TEMPLATES, "Hosts, jobs or HOST/JOB, as in `lifeboat rescue` (default: every host)."),
    field("before", TEMPLATE, "Take the newest snapshots until this time, such as that of an attack."),
    required("target", TEMPLATE, "The directory that gets them; \"/\" is the running system."),
    TRUSTED,
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const RECOVER: &[SchemaField] = &[
    field("as_of", TEMPLATE, "What was forgotten until this time stays so (default: all comes back)."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const DRILL_STEP: &[SchemaField] = &[
    field("names", TEMPLATES, "Hosts, jobs or plan files, as in `lifeboat drill` (default: every job)."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const DATABASE: &[SchemaField] = &[
    field("snapshot", TEMPLATE, "A snapshot, named as on the command line (default: latest)."),
    field("dump", TEMPLATE, "The dump, by its name in the job; may be left out if there is only one."),
    field("only", TEMPLATES, "Only these databases of the dump."),
    field(
        "to",
        TEMPLATE,
        "The server or file, as in `lifeboat database restore` (default: the original one).",
    ),
    field("at", TEMPLATE, "Recover a PostgreSQL cluster to this point in time, unless it is empty."),
    field("as", TEMPLATE, "Load the one chosen database under this name, beside the live one."),
    field("tables", TEMPLATES, "Only these tables of the one chosen database."),
    field("accept", ValueKind::Bool, "Put a load with known errors in place; the command then exits with 3."),
    field("replace", ValueKind::Bool, "Replace an existing database; engine `command` always needs it."),
    TRUSTED,
    field("dry_run", ValueKind::Bool, "Load nothing; `output.snapshot` is the snapshot that would be used."),
    field("repository", TEMPLATE, "The repository (default: the run's)."),
];

const PLAN: &[SchemaField] = &[
    required("file", TEMPLATE, "The plan: its file, or its id; to build one, the plan file."),
    field(
        "verb",
        ValueKind::Word(&["apply", "verify", "build"]),
        "The command (default: apply). A plan made by `build` is applied by a later step with file = \
         \"{{ steps.ID.output.id }}\".",
    ),
    field("arguments", TEMPLATES, "Further arguments of `lifeboat plan`."),
];

const PARALLEL: &[SchemaField] =
    &[required("step", ValueKind::Nested, "Steps that run at once, as far as their `needs` allow.")];

/// Keys of `runbook` steps.
const NESTED: &[SchemaField] = &[
    required("runbook", ValueKind::Text, "The name of another runbook of the same directory."),
    field("inputs", ValueKind::Map, "Its inputs."),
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
    variant("restore", "Restores from a snapshot.", &[RESTORE]),
    variant(
        "rescue",
        "Restores and compares every job of lost hosts. Confirms by itself that this machine may be \
         changed: put an approval before it. A drill rehearses it instead (`lifeboat drill`).",
        &[RESCUE],
    ),
    variant(
        "recover",
        "Undoes an attack on the repository (`lifeboat recover --apply`), if its bucket keeps versions. The run goes \
         on if a part is lost for good. A drill changes nothing.",
        &[RECOVER],
    ),
    variant(
        "drill",
        "Restores into a sandbox, compares, and removes it again, in every mode.",
        &[DRILL_STEP],
    ),
    variant("database", "Loads a database dump. A drill only shows the commands.", &[DATABASE]),
    variant("plan", "Builds a restore plan, verifies that it still fits, or carries it out.", &[PLAN]),
    variant("parallel", "Runs several steps at once.", &[PARALLEL]),
    variant("runbook", "Runs another runbook.", &[NESTED]),
    variant("choice", "Asks a person to choose.", &[CHOICE, ANSWER_POLICY]),
];

/// Keys that can accompany `http` in a condition.
const CONDITION_HTTP: &[SchemaField] = &[
    field("method", ValueKind::Word(&["GET", "HEAD"]), "The method (default: GET)."),
    field("headers", ENVIRONMENT, "Headers."),
    field("expect", ValueKind::Integers(100, 599), "Statuses that mean success (default: any 2xx)."),
    field("contains", TEMPLATE, "Text that the answer must contain."),
];
