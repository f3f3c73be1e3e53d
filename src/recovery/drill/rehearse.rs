//! Runs a recovery in the sandbox. Files are compared straight after they are restored, because later steps may change
//! them.

use std::time::Instant;

use engine::base::error_kind::{ErrorKind, chain};
use engine::sys::process;

use crate::drill::error::DrillError;
use crate::drill::prepare::Prepared;
use crate::drill::project::databases::Databases;
use crate::plan::apply::commands::RUN_VARIABLE;
use crate::plan::apply::context::Options;
use crate::plan::apply::record::{RunRecord, StepRecord};
use crate::plan::artefact::{Plan, Step, Work};
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::judge::{NEVER_COMPARED, age, applied, examine, judge};
use crate::rescue::record::{FILES, Rehearsal, Verdict};

/// Runs one recovery; an error ends the whole drill. Also returns whether all its processes have ended.
pub fn execute(context: &Context<'_>, prepared: Prepared) -> Result<(Rehearsal, bool), DrillError> {
    let Prepared { mut rehearsal, plan, mut databases } = prepared;
    rehearsal.rpo_seconds = age(&rehearsal, context.clock.now());
    let (mut has_ended, mut finished) = (true, None);
    if let Some(plan) = &plan {
        rehearsal.target = plan.content.target.root.clone();
        match run(context, plan, databases.as_mut(), &mut rehearsal) {
            Ok(record) => {
                let mark = format!("{RUN_VARIABLE}={}", record.run);
                has_ended = process::with_variables(&[mark]).is_empty();
                judge(plan, &record, &mut rehearsal);
                finished = Some(record);
            }
            Err(error) if context.interrupt.is_set() => return Err(error.into()),
            Err(error) => {
                let verdict =
                    if error.kind() == ErrorKind::Damage { Verdict::Damage } else { Verdict::Partial };
                let why = match &error {
                    RescueError::Plan(error) => chain(error),
                    error => chain(error),
                };
                rehearsal.find(verdict, FILES, rehearsal.name.clone(), why);
            }
        }
    }
    databases.iter().for_each(|databases| databases.judge(finished.as_ref(), &mut rehearsal));
    rehearsal.not_compared.push(NEVER_COMPARED.into());
    Ok((rehearsal, has_ended))
}

/// Applies the plan in two sessions. In between, it compares the restored files and checks the `databases` among them.
fn run(
    context: &Context<'_>,
    plan: &Plan,
    databases: Option<&mut Databases>,
    rehearsal: &mut Rehearsal,
) -> Result<RunRecord, RescueError> {
    let steps = &plan.content.steps;
    let last = steps.iter().rposition(|step| matches!(step.work, Work::Files(_)));
    let mut options = Options { keep_sandbox: true, ..Options::default() };
    if let Some(last) = last {
        options.until = Some(steps[last].id.clone());
        let record = applied(context, plan, &options)?;
        let begun = Instant::now();
        for step in steps {
            let Work::Files(files) = &step.work else { continue };
            let known = record.steps.iter().find(|known| known.id == step.id);
            examine(context, plan, (step, files), known, rehearsal)?;
            if !known.is_some_and(StepRecord::is_done) {
                // The failure is already recorded. Treat the step as done so that its dependants are tested.
                options.assume_done.push(step.id.clone());
            }
        }
        if let Some(databases) = databases {
            databases.check_files(context.interrupt, rehearsal);
            let is_needless =
                |step: &&Step| databases.needless_components().any(|name| *name == step.component);
            options.assume_done.extend(steps.iter().filter(is_needless).map(|step| step.id.clone()));
        }
        rehearsal.compare_seconds = begun.elapsed().as_secs_f64();
        options.until = None;
        if last + 1 == steps.len() {
            return Ok(record);
        }
    }
    applied(context, plan, &options)
}
