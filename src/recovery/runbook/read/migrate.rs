//! Turns a runbook of schema 1 into one that the engine runs like any other.
//!
//! Such runbooks lie in kits, repositories and journals, and must still recover a machine. So they keep the meaning of
//! their shell, of `latest`, and of the values that form a URL's host or path. In all else they follow schema 2: a drill
//! skips what can change something, and the other values of a request are encoded.

use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{
    Executable, ProgramSpec, Runbook, RunbookStep, StepAction, StepCondition, WaitStep,
};

pub(super) fn migrate_schema_1(runbook: &mut Runbook) {
    runbook.is_migrated = true;
    let mut pending: Vec<&mut RunbookStep> = runbook.steps.iter_mut().collect();
    while let Some(step) = pending.pop() {
        step.requires_unambiguous_snapshot = false;
        let mut conditions = Vec::from_iter(&mut step.check);
        match &mut step.action {
            StepAction::Command(command) => use_plain_shell(&mut command.program),
            StepAction::Http(http) => http.call.url_syntax = TextSyntax::UrlQuery,
            StepAction::Check(condition) | StepAction::Wait(WaitStep::Until { condition, .. }) => {
                conditions.push(condition);
            }
            StepAction::Parallel(children) => pending.extend(children),
            _ => {}
        }
        for condition in conditions {
            match condition {
                StepCondition::Program(program) => use_plain_shell(program),
                StepCondition::Http(call) => call.url_syntax = TextSyntax::UrlQuery,
                StepCondition::Tcp(_) | StepCondition::File(_) | StepCondition::Expression(_) => {}
            }
        }
    }
}

/// The script goes on after a command that fails.
fn use_plain_shell(program: &mut ProgramSpec) {
    if let Executable::Script { shell, prelude, .. } = &mut program.executable {
        shell.get_or_insert_with(|| "/bin/sh".to_owned());
        *prelude = "";
    }
}
