//! The command lines of the steps that are commands of Lifeboat.

use engine::sys::process;
use serde_json::Value;

use crate::runbook::expr::TextTemplate;
use crate::runbook::model::{BackupStep, DatabaseStep, RescueStep, RestoreStep, StepAction};
use crate::runbook::record::RunMode;

/// Renders a template, either with final values or as a preview.
type Renderer<'a> = &'a dyn Fn(&TextTemplate) -> Result<String, String>;

/// The lifeboat subcommand and arguments that carry out `action`. In a drill, it may restore into a `sandbox`.
pub(crate) fn lifeboat_arguments(
    action: &StepAction,
    values: &Value,
    sandbox: Option<&str>,
    render: Renderer<'_>,
) -> Result<Vec<String>, String> {
    let is_drill = values["run"]["mode"] == RunMode::Drill.as_str();
    match action {
        StepAction::Backup(backup) => backup_arguments(backup, render),
        StepAction::Restore(restore) => restore_arguments(restore, sandbox, render),
        StepAction::Rescue(rescue) => {
            let keep = sandbox.map(|dir| format!("--keep={dir}"));
            Ok(rescue_arguments(rescue, is_drill, render)?.into_iter().chain(keep).collect())
        }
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

/// The option with which the command of `action` overwrites unsaved contents, once a person has approved that.
pub(super) fn consent_option(action: &StepAction) -> Option<String> {
    match action {
        StepAction::Restore(_) => Some("--yes".to_owned()),
        StepAction::Rescue(_) | StepAction::Plan(_) => Some(confirm_option()),
        _ => None,
    }
}

fn confirm_option() -> String {
    format!("--confirm={}", process::host_name())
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

fn restore_arguments(
    restore: &RestoreStep,
    sandbox: Option<&str>,
    render: Renderer<'_>,
) -> Result<Vec<String>, String> {
    let snapshot = render(&restore.snapshot)?;
    let source = match &restore.path {
        Some(path) => format!("{snapshot}:{}", render(path)?),
        None => snapshot,
    };
    let mut argv = vec!["restore".to_owned(), source];
    match (sandbox, &restore.target) {
        (Some(dir), _) => argv.push(format!("--target={dir}")),
        (None, Some(target)) => argv.push(format!("--target={}", render(target)?)),
        (None, None) => argv.push("--in-place".into()),
    }
    argv.extend(restore.verify.then(|| "--verify".to_owned()));
    argv.extend(restore.trust_removed_keys.then(|| "--trusted".to_owned()));
    // A sandbox is empty, so this only keeps a drill from reopening what was closed after the backup.
    let overwrite = sandbox.map(|_| "never").or(restore.overwrite.as_deref());
    argv.extend(overwrite.map(|when| format!("--overwrite={when}")));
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
        argv.extend(rescue.overwrite.then(confirm_option));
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
