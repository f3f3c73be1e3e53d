//! Runs steps in parallel as their dependencies finish, recording the start and result of each.
//!
//! One thread schedules steps and records their starts and results; workers execute them. After a halting
//! failure, a journal error or an interrupt, no new step starts, and the scheduler waits for the running
//! ones.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::mpsc::{self, Sender};
use std::thread::{self, Scope};
use std::time::{Duration, Instant};

use machine::action::task::Cause;

use crate::plan::apply::act::StepResult;
use crate::plan::apply::context::Context;
use crate::plan::apply::ending::{Ending, Skip};
use crate::plan::apply::log::{Known, Line};
use crate::plan::apply::shared::Shared;
use crate::plan::artefact::{Step, Work};
use crate::plan::error::{PlanError, StepError};
use crate::plan::file::model::OnFailure;
use crate::plan::predict::Observation;

/// How often to check for an interrupt while waiting.
const POLL: Duration = Duration::from_millis(50);

impl fmt::Display for Skip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Skip::Halted => f.write_str("the run was halted"),
            Skip::Needs(need) => write!(f, "{need} is not done"),
        }
    }
}

#[derive(Debug, Default)]
pub struct Progress {
    pub known: BTreeMap<String, Known>,
    /// Results of the steps that were not completed in this session.
    pub endings: BTreeMap<String, Ending>,
    /// The known reasons of the failures in `endings`.
    pub causes: BTreeMap<String, Cause>,
    /// Start and end time of each step, in seconds from the start of this session.
    pub times: BTreeMap<String, (f64, f64)>,
    pub observations: Vec<Observation>,
    halted: bool,
    interrupted: bool,
}

impl Progress {
    pub fn new(known: BTreeMap<String, Known>) -> Self {
        Self { known, ..Self::default() }
    }
}

struct Answer {
    id: String,
    attempt: u32,
    began: f64,
    seconds: f64,
    acted: Result<StepResult, StepError>,
}

/// Runs the steps in `chosen` that are not done, at most `parallel` at once.
pub struct Schedule<'a> {
    pub context: &'a Context<'a>,
    pub shared: &'a Shared<'a>,
    pub chosen: &'a BTreeSet<String>,
    pub begun: Instant,
}

impl Schedule<'_> {
    /// Runs the selected steps, and keeps `progress` up to date.
    pub fn run(&self, progress: &mut Progress) -> Result<(), PlanError> {
        let (sender, told) = mpsc::channel::<Answer>();
        let mut error: Option<PlanError> = None;
        thread::scope(|scope| {
            let mut going = 0usize;
            loop {
                while error.is_none() && going < self.context.plan.content.parallel {
                    let Some(step) = self.next(progress) else { break };
                    match self.begin(scope, &sender, step, 1, Duration::ZERO, progress) {
                        Ok(()) => going += 1,
                        Err(why) => error = Some(why),
                    }
                }
                if going == 0 {
                    break;
                }
                // `sender` is still alive, so `recv` cannot fail.
                let Ok(result) = told.recv() else { break };
                going -= 1;
                match self.take(result, progress) {
                    Ok(None) => {}
                    Ok(Some((step, attempt, delay))) if error.is_none() => {
                        match self.begin(scope, &sender, step, attempt, delay, progress) {
                            Ok(()) => going += 1,
                            Err(why) => error = Some(why),
                        }
                    }
                    Ok(Some(_)) => {}
                    Err(why) => error = Some(why),
                }
            }
        });
        match error {
            Some(error) => Err(error),
            None if progress.interrupted || self.context.interrupt.is_set() => Err(PlanError::Interrupted),
            None => {
                self.skip(progress);
                Ok(())
            }
        }
    }

    fn next(&self, progress: &Progress) -> Option<&Step> {
        if progress.halted || progress.interrupted || self.context.interrupt.is_set() {
            return None;
        }
        self.context.plan.content.steps.iter().find(|step| {
            self.chosen.contains(&step.id)
                && !progress.times.contains_key(&step.id)
                && !progress.endings.contains_key(&step.id)
                && !is_done(progress, &step.id)
                && self.lacking(progress, step).is_none()
                && step.after.iter().all(|id| self.is_over(progress, id))
        })
    }

    /// True if the step has ended, or will not run because a dependency will not complete.
    fn is_over(&self, progress: &Progress, id: &str) -> bool {
        let will_not_run = |step: &Step| {
            step.needs.iter().any(|need| !is_done(progress, need) && self.is_over(progress, need))
        };
        is_done(progress, id)
            || progress.endings.contains_key(id)
            || !self.chosen.contains(id)
            || self.context.plan.step(id).is_none_or(will_not_run)
    }

    /// Finds an unfinished dependency of `step`. Indirect dependencies are searched too, because a volatile
    /// step must be repeated in each session even if the steps in between are done.
    fn lacking<'s>(&'s self, progress: &Progress, step: &'s Step) -> Option<&'s str> {
        if let Some(need) = step.needs.iter().find(|need| !is_done(progress, need)) {
            return Some(need);
        }
        let mut open: Vec<&str> = step.needs.iter().map(String::as_str).collect();
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        while let Some(id) = open.pop() {
            if self.chosen.contains(id) && !is_done(progress, id) {
                return Some(id);
            }
            if seen.insert(id) {
                let own = self.context.plan.step(id).map(|step| step.needs.as_slice()).unwrap_or_default();
                open.extend(own.iter().map(String::as_str));
            }
        }
        None
    }

    fn begin<'scope, 'env: 'scope>(
        &'env self,
        scope: &'scope Scope<'scope, 'env>,
        sender: &Sender<Answer>,
        step: &'env Step,
        attempt: u32,
        delay: Duration,
        progress: &mut Progress,
    ) -> Result<(), PlanError> {
        let in_doubt = attempt == 1 && progress.known.get(&step.id).is_some_and(|known| known.in_doubt);
        self.shared.note(&Line::Intent { step: step.id.clone(), attempt, generation: None })?;
        progress.times.insert(step.id.clone(), (self.begun.elapsed().as_secs_f64(), f64::NAN));
        self.context.operator.begun(step, attempt);
        let sender = sender.clone();
        let has_failed = |id: &str| progress.endings.contains_key(&format!("{}/{id}", step.component));
        let instead = if let Work::Action(action) = &step.work { action.instead(has_failed) } else { None };
        scope.spawn(move || {
            let acted = if self.wait(delay) {
                let begun = Instant::now();
                let began = self.begun.elapsed().as_secs_f64();
                let acted = self.shared.act(step, instead.as_ref(), attempt, in_doubt);
                (began, begun.elapsed().as_secs_f64(), acted)
            } else {
                (self.begun.elapsed().as_secs_f64(), 0.0, Err(StepError::Interrupted))
            };
            let (began, seconds, acted) = acted;
            // Sending can fail only if the scheduling loop panicked, since it waits for every worker.
            let _ = sender.send(Answer { id: step.id.clone(), attempt, began, seconds, acted });
        });
        Ok(())
    }

    /// Sleeps for `delay`; returns false if the run was interrupted.
    fn wait(&self, delay: Duration) -> bool {
        let begun = Instant::now();
        while begun.elapsed() < delay && !self.context.interrupt.is_set() {
            thread::sleep(POLL.min(delay.saturating_sub(begun.elapsed())));
        }
        !self.context.interrupt.is_set()
    }

    /// Records a step's result. If a retry is due, returns the step, attempt number and delay.
    fn take(
        &self,
        result: Answer,
        progress: &mut Progress,
    ) -> Result<Option<(&Step, u32, Duration)>, PlanError> {
        let Some(step) = self.context.plan.step(&result.id) else { return Ok(None) };
        let Answer { id, attempt, began, seconds, acted } = result;
        progress.times.insert(id.clone(), (began, began + seconds));
        match acted {
            Ok(StepResult { how, observation }) => {
                let line = Line::Done { step: id.clone(), how, seconds, observation: observation.clone() };
                self.shared.note(&line)?;
                progress.observations.extend(observation);
                let known = progress.known.entry(id).or_default();
                (known.done, known.in_doubt, known.why) = (Some((how, seconds)), false, None);
                known.attempts = attempt;
                self.context.operator.ended(step, &Ending::Done(how), seconds);
                Ok(None)
            }
            Err(StepError::Interrupted) => {
                progress.interrupted = true;
                Ok(None)
            }
            Err(StepError::Failed { why, needs_person, cause }) => {
                // A step that needs the user stays in doubt, so that the next run asks again.
                if !needs_person {
                    let line = Line::Failed { step: id.clone(), attempt, seconds, why: why.clone() };
                    self.shared.note(&line)?;
                }
                let known = progress.known.entry(id.clone()).or_default();
                (known.attempts, known.why) = (attempt, Some(why.clone()));
                known.lost_seconds += seconds;
                let ending = if needs_person { Ending::Waiting(why) } else { Ending::Failed(why) };
                self.context.operator.ended(step, &ending, seconds);
                if !needs_person && attempt <= step.retries && !progress.halted {
                    let doubled = step.retry_delay_seconds << (attempt - 1).min(10);
                    return Ok(Some((step, attempt + 1, Duration::from_secs(doubled))));
                }
                progress.causes.extend(cause.map(|cause| (id.clone(), cause)));
                progress.endings.insert(id, ending);
                progress.halted |= step.on_failure != OnFailure::Continue;
                Ok(None)
            }
        }
    }

    /// Records a reason for every selected step that was not run.
    fn skip(&self, progress: &mut Progress) {
        for step in &self.context.plan.content.steps {
            if !self.chosen.contains(&step.id)
                || is_done(progress, &step.id)
                || progress.endings.contains_key(&step.id)
            {
                continue;
            }
            let lacking = self.lacking(progress, step);
            let why = lacking.map_or(Skip::Halted, |need| Skip::Needs(need.to_owned()));
            progress.endings.insert(step.id.clone(), Ending::Skipped(why));
        }
    }
}

/// Whether the step is done. The effects of a volatile step end with its session.
pub fn is_done(progress: &Progress, id: &str) -> bool {
    progress.known.get(id).is_some_and(|known| known.done.is_some())
}

/// Whether the effects of the step end with the session.
pub fn is_volatile(step: &Step) -> bool {
    matches!(&step.work, Work::Action(action) if action.volatile)
}
