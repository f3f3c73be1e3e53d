//! Keeps a step from replacing live data a second time.
//!
//! A run may be killed after a load has committed and before the journal says so. The application then writes to the restored
//! data, and a repeated load would discard that. So the journal records what identifies the live data before each attempt.
//! While that is unchanged, no attempt has taken effect. Otherwise a person decides.
//!
//! An edited plan file gives another plan with a journal of its own, so the stalled runs of the same name count too.

use std::path::Path;

use crate::plan::apply::choose::{all_selected, choose};
use crate::plan::apply::context::Options;
use crate::plan::apply::cut_off::{InterruptedRun, cut_off, give_up, live_loads};
use crate::plan::apply::keep::open_journal;
use crate::plan::apply::log::Line;
use crate::plan::apply::shared::Shared;
use crate::plan::artefact::{Plan, Step};
use crate::plan::error::{PlanError, StepError};
use crate::sys::parallel::lock;

fn is_predecessor(run: &InterruptedRun, plan: &Plan) -> bool {
    run.has_loaded && run.name == plan.content.name && run.plan != plan.id
}

/// The stalled run of another version of `plan` that has loaded a database, and the step that would do so again, unless
/// `options` say what to do about it.
pub fn undecided_load<'p>(
    state_dir: &Path,
    plan: &'p Plan,
    options: &Options,
) -> Result<Option<(InterruptedRun, &'p Step)>, PlanError> {
    let mut runs = cut_off(state_dir);
    if options.restart || runs.iter().any(|run| run.plan == plan.id && run.has_loaded) {
        return Ok(None);
    }
    runs.retain(|run| is_predecessor(run, plan));
    let chosen = choose(plan, options)?;
    let decided = all_selected(plan, &[&options.assume_done[..], &options.repeat].concat())?;
    let step = live_loads(plan).find(|step| chosen.contains(&step.id) && !decided.contains(&step.id));
    Ok(runs.pop().zip(step))
}

/// Abandons those stalled runs, if the run of `plan` has ended.
pub fn supersede(state_dir: &Path, plan: &Plan) -> Result<(), PlanError> {
    if open_journal(state_dir, &plan.id).exists() || live_loads(plan).next().is_none() {
        return Ok(());
    }
    let runs = cut_off(state_dir);
    runs.iter().filter(|run| is_predecessor(run, plan)).try_for_each(|run| give_up(state_dir, &run.plan))
}

impl Shared<'_> {
    /// Lets an `attempt` of `step` replace the live data, whose present `generation` is as `action::Overwrite` describes it.
    pub(super) fn admit_overwrite(
        &self,
        step: &Step,
        attempt: u32,
        in_doubt: bool,
        generation: Option<String>,
    ) -> Result<(), StepError> {
        let earlier = lock(&self.generations).get(&step.id).cloned();
        let may_be_replaced = match (&earlier, &generation) {
            (Some(earlier), Some(now)) => has_changed(earlier, now),
            (None, Some(_)) => false,
            (_, None) => in_doubt,
        };
        if may_be_replaced && !self.repeat.contains(&step.id) {
            return Err(StepError::waiting(format!(
                "an earlier attempt may have put the data in place already, and loading them again would discard what \
                 was written since; check, then use --assume-done {0} or --repeat {0}",
                step.id
            )));
        }
        let Some(generation) = generation.filter(|text| !text.is_empty()) else { return Ok(()) };
        self.note(&Line::Intent { step: step.id.clone(), attempt, generation: Some(generation.clone()) })?;
        lock(&self.generations).insert(step.id.clone(), generation);
        Ok(())
    }
}

/// True if both are of the same destination, and differ.
fn has_changed(earlier: &str, now: &str) -> bool {
    earlier != now && earlier.split(' ').next() == now.split(' ').next()
}

#[cfg(test)]
mod tests {
    use super::has_changed;

    #[test]
    fn only_a_change_inside_the_same_destination_counts() {
        assert!(has_changed("16384 aa", "16384 bb") && has_changed("file", "file 12"));
        assert!(!has_changed("16384 aa", "16384 aa"));
        assert!(!has_changed("16384 aa", "16500 bb"), "a swap tells by itself");
        assert!(!has_changed("16384 aa", ""));
    }
}
