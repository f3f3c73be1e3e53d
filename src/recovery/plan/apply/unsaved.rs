//! Finds the files that a plan would overwrite although no snapshot has their contents.
//!
//! A built plan lists what it overwrites as of its build. It may be applied months later, so the target is examined
//! again before the user is asked.

use engine::repo::snapshot::listing;
use engine::restore::error::{RestoreError, UnsavedFiles};
use engine::restore::guard::RestoreGuards;
use engine::restore::guard::unsaved::Clearance;
use engine::restore::plan::{RestorePlan, plan as plan_restore};
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::process;

use crate::plan::apply::context::ApplyContext;
use crate::plan::apply::housekeeping;
use crate::plan::artefact::{PlanStep, StepWork};
use crate::plan::error::PlanError;
use crate::plan::files;

/// Clears `planned`, a restore of the plan, if the snapshots of its hosts or of this one have what it overwrites.
pub(super) fn clear_if_saved(
    context: &ApplyContext<'_>,
    source: &RepositorySource<'_>,
    planned: &RestorePlan,
) -> Result<Clearance, RestoreError> {
    let pinned = context.plan.content.snapshots.iter().map(|pinned| pinned.host.clone());
    let hosts: Vec<String> = pinned.chain([context.host.to_owned(), process::host_name()]).collect();
    Clearance::if_saved(source, planned, &hosts, context.interrupt)
}

/// What `step` would undo although no snapshot has it, unless the plan has a key that allows that.
pub(super) fn find(context: &ApplyContext<'_>, step: &PlanStep) -> Result<Option<UnsavedFiles>, PlanError> {
    let StepWork::Files(files) = &step.work else { return Ok(None) };
    let journal_dir = housekeeping::restore_journal_dir(context.state_dir, &context.plan.id);
    let options =
        files::restore_options(&context.plan.content.target.root, files, &journal_dir, context.indexed);
    let repository = context.indexed.repository();
    if files.may_overwrite {
        return Ok(None);
    }
    // A missing snapshot was reported as a change, and its steps will fail.
    let Ok(snapshot) = listing::find(repository.client(), repository.keyring(), &step.snapshot.to_string())
    else {
        return Ok(None);
    };
    if !repository.has_made(&snapshot)
        && !options.target.read_dir().is_ok_and(|mut entries| entries.next().is_some())
    {
        return Ok(None);
    }
    let source = RepositorySource::new(context.indexed)?;
    let guards = RestoreGuards {
        protected: &context.safeguards.protected,
        trust: context.safeguards.trust_for_files(context.indexed, &snapshot, files),
        user_excludes: &files::user_excludes(files),
    };
    let planned =
        plan_restore(&source, &origin_of(&snapshot)?, &options, guards, context.monitor, context.interrupt);
    match planned.and_then(|planned| clear_if_saved(context, &source, &planned)) {
        Ok(_) => Ok(None),
        Err(RestoreError::Unsaved(unsaved)) => Ok(Some(unsaved)),
        Err(source) => Err(PlanError::Restore { component: step.component.clone(), source }),
    }
}
