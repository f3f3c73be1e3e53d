//! Runs the programs of steps, with their arguments and environment, and removes secrets from the output.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::base::secret::SecretText;
use engine::sys::command::{ChildInput, CommandOutput, Invocation};
use engine::sys::meta::owners::OwnerCache;
use engine::sys::process::{find_by_environment, uid_and_gid};
use monitoring::notify::model::SecretSource;
use serde_json::Value;

use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{Executable, NamedValue, ProgramSpec, TextOrSecret};
use crate::runbook::services::RunServices;

/// Maximum bytes of output that a step keeps.
pub(crate) const OUTPUT_MAX_BYTES: usize = 64 << 10;
/// The placeholder that replaces secrets in output.
const REDACTED: &str = "[secret]";
const BASH: &str = "/bin/bash";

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
    let invocation = match &program.executable {
        Executable::Script { text, shell, prelude } => {
            Invocation::new(shell.as_deref().unwrap_or(default_shell()), ["-c", &format!("{prelude}{text}")])
        }
        Executable::Arguments(arguments) => {
            let argv = arguments.iter().map(render).collect::<Result<Vec<String>, String>>()?;
            let mut argv = argv.into_iter();
            let program = argv.next().filter(|word| !word.is_empty()).ok_or("the program name is empty")?;
            Invocation::new(program, argv)
        }
    };
    let mut invocation = invocation.without_secrets();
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
    if invocation.user.is_some_and(|(uid, _)| uid != uid_and_gid().0) {
        // Another account gets only those of the runbook's secrets that its step names.
        let names = scope.runbook.secrets.iter().filter_map(|secret| match &secret.value {
            SecretSource::Variable(name) => Some(OsString::from(name)),
            _ => None,
        });
        invocation.environment.removed_variables.extend(names);
    }
    invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
    let stdin = program.stdin.as_ref().map(render).transpose()?;
    Ok(PreparedProgram { invocation, stdin, secrets })
}

/// Debian's /bin/sh has no pipefail, so bash is the default where it exists. The shells of systems without it, such as
/// BusyBox's, have pipefail too.
fn default_shell() -> &'static str {
    if Path::new(BASH).exists() { BASH } else { "/bin/sh" }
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
