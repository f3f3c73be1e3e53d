//! Keeps the progress line of a rescue on what is being done, so that no long step looks like a hang.

use std::sync::Mutex;

use context::Context;
use context::operator::ConsoleOperator;
use engine::base::monitor::{Monitor, MonitorEvent};
use engine::base::secret::SecretText;
use engine::sys::parallel::lock;
use machine::action::ActionOperation;
use recovery::plan::apply::context::Operator;
use recovery::plan::apply::outcome::PlanStepOutcome;
use recovery::plan::artefact::{PlanStep, StepWork};
use recovery::plan::disks::DiskToOverwrite;

/// Shows `stage` and a clock during `work`, where progress is drawn.
pub(crate) fn showing<T>(stage: &str, context: &Context, work: impl FnOnce() -> T) -> T {
    let progress = context.output.shows_progress.then(|| context.output.progress());
    progress.iter().for_each(|line| line.event(MonitorEvent::Stage(stage)));
    let result = work();
    progress.iter().for_each(|line| line.finish());
    result
}

/// An operator that also names the oldest running step on the progress line.
pub(crate) struct StepProgress<'a> {
    operator: ConsoleOperator,
    monitor: &'a dyn Monitor,
    /// The id of each running step, and its title unless it reports its own progress.
    running: Mutex<Vec<(String, Option<String>)>>,
}

impl<'a> StepProgress<'a> {
    pub(crate) fn new(operator: ConsoleOperator, monitor: &'a dyn Monitor) -> Self {
        Self { operator, monitor, running: Mutex::default() }
    }

    fn update(&self, step: &PlanStep, is_running: bool) {
        let has_own_progress = match &step.work {
            StepWork::Files(_) => true,
            StepWork::Action(action) => matches!(
                action.operation,
                ActionOperation::RestoreDisk { .. } | ActionOperation::RestoreFiles { .. }
            ),
            StepWork::Verify(_) => false,
        };
        let mut running = lock(&self.running);
        running.retain(|(id, _)| *id != step.id);
        running
            .extend(is_running.then(|| (step.id.clone(), (!has_own_progress).then(|| step.title.clone()))));
        // A new stage would reset the figures of a restore that runs beside this step.
        let titles: Option<Vec<&str>> = running.iter().map(|(_, title)| title.as_deref()).collect();
        if let Some(title) = titles.as_ref().and_then(|titles| titles.first()) {
            self.monitor.event(MonitorEvent::Stage(title));
        }
    }
}

impl Operator for StepProgress<'_> {
    fn step_started(&self, step: &PlanStep, attempt: u32) {
        self.update(step, true);
        self.operator.step_started(step, attempt);
    }

    fn step_finished(&self, step: &PlanStep, outcome: &PlanStepOutcome, seconds: f64) {
        self.update(step, false);
        self.operator.step_finished(step, outcome, seconds);
    }

    fn note(&self, text: &str) {
        self.operator.note(text);
    }

    fn confirm_disk(&self, disk: &DiskToOverwrite) -> bool {
        self.operator.confirm_disk(disk)
    }

    fn confirm_system(&self, machine: &str, changes: &[String]) -> bool {
        self.operator.confirm_system(machine, changes)
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        self.operator.secret(name)
    }
}
