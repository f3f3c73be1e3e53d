//! Runs the restore and load safety checks for all steps of a plan before the first step starts.
//!
//! Each step is checked again when it runs. But by then the user has confirmed, and earlier steps have changed the
//! target.

use std::path::Path;

use engine::repo::snapshot::{Snapshot, listing};
use engine::restore::guard::Refusal;
use engine::restore::repository::origin_of;
use machine::action::Stage;

use crate::plan::apply::context::Context;
use crate::plan::artefact::{Step, Work};
use crate::plan::error::PlanError;
use crate::plan::files;
use crate::plan::load::Loader;
use crate::plan::safeguards::power_of;

/// Refuses the plan if any pending step would be refused.
pub fn admit(context: &Context<'_>, is_open: impl Fn(&str) -> bool) -> Result<(), PlanError> {
    let (content, repository) = (&context.plan.content, context.indexed.repository());
    let root = context.safeguards.protected.admit_place(Path::new(&content.target.root));
    root.map_err(|refusal| refused(&content.name, refusal))?;
    for pinned in &content.snapshots {
        // A snapshot that is gone was reported as a change, and its steps will fail.
        let Ok(snapshot) = listing::find(repository.client(), repository.keyring(), &pinned.id.to_string())
        else {
            continue;
        };
        let steps = content.steps.iter().filter(|step| step.snapshot == pinned.id && is_open(&step.id));
        admit_steps(context, &snapshot, steps)?;
    }
    Ok(())
}

fn admit_steps<'a>(
    context: &Context<'_>,
    snapshot: &Snapshot,
    steps: impl Iterator<Item = &'a Step>,
) -> Result<(), PlanError> {
    let loader =
        Loader::new(files::reading(context.indexed, context.interrupt), snapshot, context.safeguards);
    for step in steps {
        match &step.work {
            Work::Files(files) => {
                let root = &context.plan.content.target.root;
                let options = files::options(root, files, context.state_dir, context.indexed);
                let admitted = context.safeguards.protected.admit(&origin_of(snapshot)?, &options);
                admitted.map_err(|refusal| refused(&step.component, refusal))?;
            }
            Work::Action(action) if action.stage == Stage::Databases => {
                let component = step.component.clone();
                loader.admit(action).map_err(|error| PlanError::Component { component, why: error.why })?;
            }
            Work::Action(action) => {
                let Some(deed) = power_of(action.stage) else { continue };
                let admitted = context.safeguards.admit_author(context.indexed, snapshot, deed);
                admitted.map_err(|why| PlanError::Component { component: step.component.clone(), why })?;
            }
            Work::Verify(_) => {}
        }
    }
    Ok(())
}

fn refused(component: &str, refusal: Refusal) -> PlanError {
    PlanError::Restore { component: component.to_owned(), source: refusal.into() }
}
