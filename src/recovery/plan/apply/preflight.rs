//! Runs the restore and load safety checks for all steps of a plan before the first step starts.
//!
//! Each step is checked again when it runs. But by then the user has confirmed, and earlier steps have changed the
//! target.

use std::path::Path;

use engine::repo::snapshot::{Snapshot, listing};
use engine::restore::guard::RestoreRefusal;
use engine::restore::repository::origin_of;
use machine::action::RestoreStage;

use crate::plan::apply::context::ApplyContext;
use crate::plan::artefact::{PlanStep, StepWork};
use crate::plan::error::PlanError;
use crate::plan::files;
use crate::plan::load::DumpLoader;
use crate::plan::safeguards::privilege_of;

/// Refuses the plan if any pending step would be refused.
pub(crate) fn check_plan(
    context: &ApplyContext<'_>,
    is_pending: impl Fn(&str) -> bool,
) -> Result<(), PlanError> {
    let (content, repository) = (&context.plan.content, context.indexed.repository());
    let root = context.safeguards.protected.check_path(Path::new(&content.target.root));
    root.map_err(|refusal| refused(&content.name, refusal))?;
    for pinned in &content.snapshots {
        // A missing snapshot was reported as a change, and its steps will fail.
        let Ok(snapshot) = listing::find(repository.client(), repository.keyring(), &pinned.id.to_string())
        else {
            continue;
        };
        let steps = content.steps.iter().filter(|step| step.snapshot == pinned.id && is_pending(&step.id));
        check_steps(context, &snapshot, steps)?;
    }
    Ok(())
}

fn check_steps<'a>(
    context: &ApplyContext<'_>,
    snapshot: &Snapshot,
    steps: impl Iterator<Item = &'a PlanStep>,
) -> Result<(), PlanError> {
    let loader = DumpLoader::new(
        files::new_browse_context(context.indexed, context.interrupt),
        snapshot,
        context.safeguards,
    );
    for step in steps {
        match &step.work {
            StepWork::Files(files) => {
                let root = &context.plan.content.target.root;
                let options = files::restore_options(root, files, context.state_dir, context.indexed);
                let checked = context.safeguards.protected.check_restore(&origin_of(snapshot)?, &options);
                checked.map_err(|refusal| refused(&step.component, refusal))?;
            }
            StepWork::Action(action) if action.stage == RestoreStage::Databases => {
                let component = step.component.clone();
                loader
                    .authorize(action)
                    .map_err(|error| PlanError::Component { component, why: error.message })?;
            }
            StepWork::Action(action) => {
                let Some(privilege) = privilege_of(action.stage) else { continue };
                let checked = context.safeguards.authorize_author(context.indexed, snapshot, privilege);
                checked.map_err(|why| PlanError::Component { component: step.component.clone(), why })?;
            }
            StepWork::Verify(_) => {}
        }
    }
    Ok(())
}

fn refused(component: &str, refusal: RestoreRefusal) -> PlanError {
    PlanError::Restore { component: component.to_owned(), source: refusal.into() }
}
