//! Runs the programs of steps, with their arguments and environment, and removes secrets from the output.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::base::secret::SecretText;
use engine::sys::command::{ChildInput, CommandOutput, Invocation};
use engine::sys::meta::owners::OwnerCache;
use engine::sys::process::find_by_environment;
use serde_json::Value;

use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{Executable, NamedValue, ProgramSpec, RunbookSchema, TextOrSecret, is_shell};
use crate::runbook::services::RunServices;

/// Maximum bytes of output that a step keeps.
pub(crate) const OUTPUT_MAX_BYTES: usize = 64 << 10;
/// The placeholder that replaces secrets in output.
const REDACTED: &str = "[secret]";
const BASH: &str = "/bin/bash";
/// Shares the script's first line, so that the shell's line numbers stay right.
const PIPEFAIL_IF_SUPPORTED: &str = "(set -o pipefail) 2>/dev/null && set -o pipefail; ";

/// A program that is ready to run.
pub(crate) struct PreparedProgram {
    pub invocation: Invocation,
    pub stdin: Option<String>,
    /// Secrets to redact from the program's output.
    pub secrets: Vec<SecretText>,
}

/// Holds the run id in the environment of each program and its children; see `orphaned_processes`.
pub(crate) const RUN_VARIABLE: &str = "LIFEBOAT_RUN";
/// Holds the step's path.
pub(crate) const STEP_VARIABLE: &str = "LIFEBOAT_STEP";

/// Prepares a program, rendering its templates with `values`.
pub(crate) fn prepare(
    program: &ProgramSpec,
    scope: &RunbookScope<'_>,
    values: &Value,
    path: &str,
    services: &dyn RunServices,
) -> Result<PreparedProgram, String> {
    let render = |template: &TextTemplate| template.render(values);
    let mut invocation = match &program.executable {
        Executable::Script { text, shell } => script_invocation(text, shell.as_deref(), scope.runbook.schema),
        Executable::Arguments(arguments) => {
            let argv = arguments.iter().map(render).collect::<Result<Vec<String>, String>>()?;
            let mut argv = argv.into_iter();
            let program = argv.next().filter(|word| !word.is_empty()).ok_or("the program name is empty")?;
            Invocation::new(program, argv)
        }
    };
    let (variables, secrets) = variables(program, scope, values, path, services)?;
    invocation.environment.variables.extend(variables);
    if let Some(directory) = &program.directory {
        invocation.environment.directory =
            Some(services.home().resolve_argument(Path::new(&render(directory)?)));
    }
    if let Some(user) = &program.user {
        let group = program.group.as_ref().map(render).transpose()?;
        invocation.user = Some(resolve_uid_gid(&render(user)?, group.as_deref())?);
    }
    invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
    let stdin = program.stdin.as_ref().map(render).transpose()?;
    Ok(PreparedProgram { invocation, stdin, secrets })
}

/// In schema 2, a script stops at a command that fails, also within a pipeline. Debian's /bin/sh has no pipefail, so
/// bash is the default where it exists; the shells of systems without it, such as BusyBox's, have pipefail too.
fn script_invocation(text: &str, shell: Option<&str>, schema: RunbookSchema) -> Invocation {
    let is_strict = schema == RunbookSchema::V2;
    let shell = shell.unwrap_or(if is_strict && Path::new(BASH).exists() { BASH } else { "/bin/sh" });
    if is_strict && is_shell(shell) {
        Invocation::new(shell, ["-e", "-c", &format!("{PIPEFAIL_IF_SUPPORTED}{text}")])
    } else {
        Invocation::new(shell, ["-c", text])
    }
}

type Variables = Vec<(OsString, OsString)>;

fn variables(
    program: &ProgramSpec,
    scope: &RunbookScope<'_>,
    values: &Value,
    path: &str,
    services: &dyn RunServices,
) -> Result<(Variables, Vec<SecretText>), String> {
    let run = values["run"]["id"].as_str().unwrap_or_default();
    let mode = values["run"]["mode"].as_str().unwrap_or_default();
    let mut variables: Variables = vec![
        (RUN_VARIABLE.into(), run.into()),
        (STEP_VARIABLE.into(), path.into()),
        ("LIFEBOAT_MODE".into(), mode.into()),
        ("LIFEBOAT_RUNBOOK".into(), scope.runbook.name.as_str().into()),
    ];
    for (kind, key) in [("INPUT", "inputs"), ("VAR", "vars")] {
        for (name, value) in values[key].as_object().into_iter().flatten() {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            variables.push((format!("{kind}_{}", name.to_uppercase()).into(), text.into()));
        }
    }
    let mut secrets = Vec::new();
    for setting in &program.environment {
        let text = resolve(setting, scope, values, services, &mut secrets)?;
        variables.push((setting.name.as_str().into(), text.into()));
    }
    Ok((variables, secrets))
}

/// Resolves a variable or header. If the value is a secret, it is also added to `secrets`.
pub(crate) fn resolve(
    setting: &NamedValue<TextOrSecret>,
    scope: &RunbookScope<'_>,
    values: &Value,
    services: &dyn RunServices,
    secrets: &mut Vec<SecretText>,
) -> Result<String, String> {
    match &setting.value {
        TextOrSecret::Text(template) => template.render(values),
        TextOrSecret::Secret(name) => {
            let source = scope.runbook.secrets.iter().find(|secret| secret.name == name.name);
            let source = source.ok_or_else(|| format!("there is no [secrets.{}]", name.name))?;
            let secret =
                services.secret(&source.value).map_err(|why| format!("the secret {}: {why}", name.name))?;
            let text = secret.expose().to_owned();
            secrets.push(secret);
            Ok(text)
        }
    }
}

/// The numeric ids of a user and a group.
fn resolve_uid_gid(user: &str, group: Option<&str>) -> Result<(u32, u32), String> {
    let owners = OwnerCache::new();
    let uid = user.parse().ok().or_else(|| owners.uid_of(user));
    let uid = uid.ok_or_else(|| format!("there is no user {user} on this machine"))?;
    let name = group.unwrap_or(user);
    let gid = name.parse().ok().or_else(|| owners.gid_of(name));
    let gid =
        gid.ok_or_else(|| format!("there is no group {name} on this machine; specify one with `group`"))?;
    Ok((uid, gid))
}

pub(crate) fn run(
    prepared: &PreparedProgram,
    timeout: Option<Duration>,
    stop: &Interrupt,
) -> Result<CommandOutput, String> {
    let mut invocation = prepared.invocation.clone();
    invocation.timeout = timeout;
    let input = match &prepared.stdin {
        Some(text) => ChildInput::Bytes(text.as_bytes()),
        None => ChildInput::Nothing,
    };
    invocation.run(input, Some(stop)).map_err(|error| format!("{error}: {}", error.source))
}

/// Redacts every secret in `text`.
pub(crate) fn redact(text: &str, secrets: &[SecretText]) -> String {
    secrets
        .iter()
        .filter(|secret| !secret.expose().is_empty())
        .fold(text.to_owned(), |text, secret| text.replace(secret.expose(), REDACTED))
}

/// Processes that a step has left running, identified by their inherited environment variables.
pub(crate) fn orphaned_processes(run: &str, step: &str) -> Vec<u32> {
    let env_markers = [format!("{RUN_VARIABLE}={run}"), format!("{STEP_VARIABLE}={step}")];
    find_by_environment(&env_markers)
}
