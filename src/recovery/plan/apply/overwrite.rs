//! Keeps a step from replacing live data a second time.
//!
//! A run may be killed after a load has committed and before the journal says so. The application then writes to the
//! restored data, and a repeated load would discard that. So the journal records a generation marker of the live data
//! before each attempt. If the marker is unchanged, no attempt has taken effect. Otherwise the user decides.
//!
//! `predecessors` does the same for the journals of other plans.

use engine::sys::parallel::lock;
use machine::action::PlanAction;

use crate::plan::apply::log::RunEvent;
use crate::plan::apply::shared::StepContext;
use crate::plan::artefact::PlanStep;
use crate::plan::error::StepError;
use crate::plan::file::model::TargetKind;

/// The first version whose plans say which actions replace live data.
const OVERWRITES_SINCE: &str = "0.4.0";

impl StepContext<'_> {
    /// Whether `action` may replace data that somebody has written since an earlier attempt.
    pub(super) fn may_overwrite(&self, action: &PlanAction) -> bool {
        let content = &self.context.plan.content;
        let is_unmarked = content.compare_version(OVERWRITES_SINCE).is_lt() && action.finalizes_database();
        content.target.kind == TargetKind::RunningSystem && (action.overwrites.is_some() || is_unmarked)
    }

    /// Checks that this `attempt` of `step` may replace the live data, and journals its current `generation` (see
    /// `action::Overwrite`).
    pub(super) fn check_overwrite(
        &self,
        step: &PlanStep,
        attempt: u32,
        in_doubt: bool,
        generation: Option<String>,
    ) -> Result<(), StepError> {
        let previous_generation = lock(&self.generations).get(&step.id).cloned();
        let may_be_replaced = match (&previous_generation, &generation) {
            (Some(earlier), Some(now)) => generation_differs(earlier, now),
            (None, Some(_)) => false,
            (_, None) => in_doubt,
        };
        if may_be_replaced && !self.steps_to_repeat.contains(&step.id) {
            return Err(StepError::waiting(format!(
                "an earlier attempt may have already loaded the data, and loading it again would discard what \
                 was written since; check, then use --assume-done {0} or --repeat {0}",
                step.id
            )));
        }
        let Some(generation) = generation.filter(|text| !text.is_empty()) else { return Ok(()) };
        self.append_event(&RunEvent::Intent {
            step: step.id.clone(),
            attempt,
            generation: Some(generation.clone()),
        })?;
        lock(&self.generations).insert(step.id.clone(), generation);
        Ok(())
    }
}

/// True if the two generations refer to the same destination but differ.
fn generation_differs(earlier: &str, current: &str) -> bool {
    earlier != current && earlier.split(' ').next() == current.split(' ').next()
}

#[cfg(test)]
mod tests {
    use super::generation_differs;

    #[test]
    fn only_a_change_inside_the_same_destination_counts() {
        assert!(generation_differs("16384 aa", "16384 bb") && generation_differs("file", "file 12"));
        assert!(!generation_differs("16384 aa", "16384 aa"));
        assert!(!generation_differs("16384 aa", "16500 bb"), "a swap tells by itself");
        assert!(!generation_differs("16384 aa", ""));
    }
}
