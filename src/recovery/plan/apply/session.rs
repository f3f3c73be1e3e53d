//! One session of a run, from taking the lock to writing the record. A resumed run has several.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use engine::base::error_kind::chain;
use engine::base::hex;
use engine::restore::cold::warming::Warming;
use engine::sys::error::SysError;
use engine::sys::file::create_private_dir;
use engine::sys::journal::Journal;
use engine::sys::lock::{Lock, LockError};
use engine::sys::parallel::lock;
use engine::sys::process;
use machine::action::{Bindings, Operation};

use crate::plan::apply::begin::{done_before, place_is_free, run_id};
use crate::plan::apply::context::Context;
use crate::plan::apply::ending::{Ending, Skip};
use crate::plan::apply::evidence;
use crate::plan::apply::log::{self, Completion, Known, Line, Past};
use crate::plan::apply::record::directory;
use crate::plan::apply::record::{Outcome, RunRecord, SCHEMA, StepRecord, StepState};
use crate::plan::apply::schedule::{Progress, Schedule, is_done, is_volatile};
use crate::plan::apply::shared::Shared;
use crate::plan::apply::{admit, choose, keep, release, warmth};
use crate::plan::artefact::{RootFound, Step, Work};
use crate::plan::changes;
use crate::plan::disks;
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::forecast::{Objective, State, Verdict};
use crate::plan::sandbox::{self, Confinement, Removal};
use crate::plan::verify;

/// A session of a run. Holds the plan's lock.
pub struct Session<'a> {
    context: &'a Context<'a>,
    chosen: BTreeSet<String>,
    journal: Arc<Mutex<Journal>>,
    path: PathBuf,
    past: Past,
    progress: Progress,
    begun: Instant,
    warnings: Vec<String>,
    _lock: Lock,
}

/// The result of opening a session.
pub enum Opened<'a> {
    /// There is work to do.
    Session(Box<Session<'a>>),
    /// The run was requested with `--once` and has succeeded before.
    Past(Box<RunRecord>),
}

impl<'a> Session<'a> {
    /// Takes the lock, checks that the plan is still valid, and reads what earlier sessions did.
    pub fn open(context: &'a Context<'a>) -> Result<Opened<'a>, PlanError> {
        let begun = Instant::now();
        let plans = directory(context.state_dir);
        create_private_dir(&plans).map_err(PlanError::Journal)?;
        let id = &context.plan.id;
        let lock = Lock::acquire(&plans.join(format!("{id}.lock"))).map_err(|error| match error {
            LockError::Busy { .. } => PlanError::Busy(error),
            LockError::Sys(error) => PlanError::Journal(error),
        })?;
        let chosen = choose::choose(context.plan, context.options)?;
        let path = keep::open_journal(context.state_dir, id);
        if let Some(record) = done_before(context, &path)? {
            return Ok(Opened::Past(Box::new(record)));
        }
        if context.options.restart && path.exists() {
            let run = log::open(&path, id)?.1.map_or_else(|| run_id(context), |past| past.run);
            log::archive_journal(&path, &run)?;
            keep::end(context.state_dir, id)?;
        }
        // A run that stopped before its first step changed nothing, so all preconditions must still hold.
        let opened = if path.exists() { Some(log::open(&path, id)?) } else { None };
        let begun_before = opened.as_ref().and_then(|(_, past)| past.as_ref());
        let is_begun = begun_before.is_some_and(|past| !past.steps.is_empty());
        let changes = verify::changes(context.plan, context.indexed, is_begun)?;
        if !changes.is_empty() && !context.options.accept_changes {
            return Err(PlanError::Changed { changes });
        }
        let is_open = |id: &str| {
            let known = begun_before.and_then(|past| past.steps.get(id));
            chosen.contains(id) && known.is_none_or(|known| known.done.is_none())
        };
        admit::admit(context, is_open)?;
        if !is_begun {
            place_is_free(context)?;
        }
        let (journal, past) = match opened {
            Some(opened) => opened,
            None => log::open(&path, id)?,
        };
        let past = past.unwrap_or_else(|| Past {
            run: run_id(context),
            began: context.clock.now(),
            ..Past::default()
        });
        let warnings = Vec::new();
        let (progress, journal) = (Progress::new(past.steps.clone()), Arc::new(Mutex::new(journal)));
        let session = Self { context, chosen, journal, path, past, progress, begun, warnings, _lock: lock };
        Ok(Opened::Session(Box::new(session)))
    }

    /// Runs the steps; `warming` is the user's consent to warm up cold storage.
    pub fn run(mut self, warming: Option<&Warming<'_>>) -> Result<RunRecord, PlanError> {
        let context = self.context;
        let line = Line::Begin {
            plan: context.plan.id.clone(),
            run: self.past.run.clone(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            once: self.once(),
        };
        self.note(&line)?;
        let repeat = choose::all_selected(context.plan, &context.options.repeat)?;
        self.assume_done()?;
        self.forget_volatile();
        self.needs_are_met()?;
        self.confirm_disks()?;
        self.confirm_system()?;
        self.warm_up(warming)?;
        let shared = Shared {
            context,
            run: self.past.run.clone(),
            confinement: Mutex::default(),
            bindings: Mutex::new(Bindings::default()),
            attached: Mutex::default(),
            begun_disks: Mutex::new(self.past.disks.clone()),
            incomplete: Mutex::default(),
            generations: Mutex::new(self.past.generations.clone()),
            repeat,
            journal: self.journal.clone(),
        };
        let schedule = Schedule { context, shared: &shared, chosen: &self.chosen, begun: self.begun };
        let result = schedule.run(&mut self.progress);
        self.past.incomplete.append(&mut lock(&shared.incomplete));
        if result.is_ok() {
            self.cleanup(&shared);
        }
        // Stop the sandbox's programs first, as they may be using the mounts about to be released.
        let ended = lock(&shared.confinement)
            .take()
            .map(|confinement| Arc::into_inner(confinement).is_none_or(Confinement::end));
        self.warnings.extend(release::release(&shared, &self.progress));
        result?;
        let removal = self.remove(ended);
        self.finish(removal)
    }

    fn note(&self, line: &Line) -> Result<(), PlanError> {
        log::note(&self.journal, self.context.clock, line)
    }

    /// Applies `--assume-done`.
    fn assume_done(&mut self) -> Result<(), PlanError> {
        for id in choose::all_selected(self.context.plan, &self.context.options.assume_done)? {
            if is_done(&self.progress, &id) {
                continue;
            }
            self.note(&Line::Done {
                step: id.clone(),
                how: Completion::Assumed,
                seconds: 0.0,
                observation: None,
            })?;
            let known = self.progress.known.entry(id).or_default();
            (known.done, known.in_doubt) = (Some((Completion::Assumed, 0.0)), false);
        }
        Ok(())
    }

    /// Reschedules volatile steps that unfinished steps need: their effects ended with the last session.
    fn forget_volatile(&mut self) {
        let plan = self.context.plan;
        let mut wanted: BTreeSet<&str> = BTreeSet::new();
        for step in plan.content.steps.iter().rev() {
            let is_open = self.chosen.contains(&step.id) && !is_done(&self.progress, &step.id);
            if is_open || wanted.contains(step.id.as_str()) {
                wanted.extend(step.needs.iter().map(String::as_str));
            }
        }
        for step in plan.content.steps.iter().filter(|step| is_volatile(step)) {
            if wanted.contains(step.id.as_str()) {
                self.chosen.insert(step.id.clone());
                if let Some(known) = self.progress.known.get_mut(&step.id) {
                    known.done = None;
                }
            }
        }
    }

    /// Checks that every dependency of a selected step is either selected or done.
    fn needs_are_met(&self) -> Result<(), PlanError> {
        let steps = &self.context.plan.content.steps;
        for step in steps.iter().filter(|step| self.chosen.contains(&step.id)) {
            let is_met = |need: &&String| self.chosen.contains(*need) || is_done(&self.progress, need);
            if let Some(need) = step.needs.iter().find(|need| !is_met(need)) {
                return Err(PlanError::Component {
                    component: step.id.clone(),
                    why: format!(
                        "it needs {need}, which is neither done nor selected; add --step {need}, or \
                         --assume-done {need} if you know that it is done"
                    ),
                });
            }
        }
        Ok(())
    }

    /// Asks the user to confirm every disk that the remaining steps overwrite.
    fn confirm_disks(&mut self) -> Result<(), PlanError> {
        let content = &self.context.plan.content;
        let mut names: BTreeSet<&str> = BTreeSet::new();
        for step in &content.steps {
            if let Work::Action(action) = &step.work
                && self.chosen.contains(&step.id)
                && !is_done(&self.progress, &step.id)
            {
                names.extend(action.destroys.iter().map(String::as_str));
            }
        }
        let mut confirmed = Vec::new();
        for target in content.target.disks.iter().filter(|target| names.contains(target.disk.name.as_str())) {
            let begun = self.past.disks.get(&target.disk.name);
            let is_ours = self.was_attached(&target.disk.name);
            let holds = self.context.safeguards.protected.in_use();
            let candidate = disks::examine(content, target, &holds, begun, is_ours)?;
            let asked = Instant::now();
            let is_confirmed = self.context.options.confirmed.iter().any(|typed| candidate.is_named(typed));
            if !is_confirmed && !self.context.operator.confirm(&candidate) {
                let image = candidate.is_image.then(|| candidate.device.clone());
                return Err(PlanError::Unconfirmed { disk: candidate.describe(), image });
            }
            let waited_seconds = if is_confirmed { 0.0 } else { asked.elapsed().as_secs_f64() };
            confirmed.push((candidate.describe(), waited_seconds));
        }
        for (disk, waited_seconds) in confirmed {
            self.past.waited_seconds += waited_seconds;
            self.note(&Line::Confirmed { disk, waited_seconds })?;
        }
        Ok(())
    }

    /// Asks the user to confirm that this machine may be changed, once per run rather than per session.
    fn confirm_system(&mut self) -> Result<(), PlanError> {
        // Use the real host name: the configuration may come from the lost host and carry its name.
        let (context, machine) = (self.context, &process::host_name());
        let changes = changes::changes(context.plan);
        if changes.is_empty() || !self.past.steps.is_empty() {
            return Ok(());
        }
        let asked = Instant::now();
        let is_confirmed = context.options.confirmed.iter().any(|typed| typed == machine);
        if !is_confirmed && !context.operator.confirm_system(machine, &changes) {
            return Err(PlanError::UnconfirmedSystem { machine: machine.to_owned() });
        }
        let waited_seconds = if is_confirmed { 0.0 } else { asked.elapsed().as_secs_f64() };
        self.past.waited_seconds += waited_seconds;
        self.note(&Line::Confirmed { disk: machine.to_owned(), waited_seconds })
    }

    /// Whether an earlier session of this run has attached the disk `name`.
    fn was_attached(&self, name: &str) -> bool {
        self.context.plan.content.steps.iter().any(|step| {
            let is_attach = match &step.work {
                Work::Action(action) => {
                    matches!(&action.operation, Operation::Attach(target) if target.name == name)
                }
                _ => false,
            };
            is_attach && self.past.steps.get(&step.id).is_some_and(|known| known.attempts > 0)
        })
    }

    /// Makes sure that all packs for the steps can be read, before anything is written.
    fn warm_up(&mut self, warming: Option<&Warming<'_>>) -> Result<(), PlanError> {
        let steps = &self.context.plan.content.steps;
        let open =
            steps.iter().filter(|step| self.chosen.contains(&step.id) && !is_done(&self.progress, &step.id));
        let (begun, journal, clock) = (Instant::now(), &self.journal, self.context.clock);
        let waited =
            warmth::see(self.context.indexed, open, warming, &|line| log::note(journal, clock, line))?;
        if waited {
            let waited_seconds = begun.elapsed().as_secs_f64();
            self.past.warm_up_seconds += waited_seconds;
            self.note(&Line::Warm { waited_seconds })?;
        }
        Ok(())
    }

    /// Runs the cleanup of the plan and of every component that was started. Failures become warnings.
    fn cleanup(&mut self, shared: &Shared<'_>) {
        let content = &self.context.plan.content;
        if self.is_unfinished() {
            return;
        }
        let is_begun = |name: &str| {
            content.steps.iter().any(|step| {
                step.component == name
                    && self.progress.known.get(&step.id).is_some_and(|known| known.attempts > 0)
            })
        };
        for (component, command) in &content.cleanup {
            if component.as_deref().is_none_or(is_begun) {
                let result = shared.runner(None).and_then(|runner| runner.succeed(command));
                self.warnings.extend(release::describe_failure(result, "cleanup"));
            }
        }
    }

    /// Whether the plan has steps that are neither done nor selected, which keeps the run open.
    fn is_unfinished(&self) -> bool {
        let steps = &self.context.plan.content.steps;
        steps.iter().any(|step| !self.chosen.contains(&step.id) && !is_done(&self.progress, &step.id))
    }

    /// Removes a sandbox, unless it should be kept.
    fn remove(&mut self, ended: Option<bool>) -> Option<Removal> {
        let content = &self.context.plan.content;
        let keeps = content.target.keep || self.context.options.keep_sandbox || self.is_unfinished();
        if content.target.kind != TargetKind::Sandbox || keeps {
            return None;
        }
        let was_there = content.expects.root == RootFound::Empty;
        let removal = sandbox::remove(&content.target, was_there, ended);
        self.warnings
            .extend(removal.left.iter().map(|what| format!("the sandbox could not be removed: {what}")));
        Some(removal)
    }

    fn outcome(&self) -> Outcome {
        let endings = self.progress.endings.values();
        // Report incomplete entries at once, even if the plan has steps left.
        let mut outcome = if !self.past.incomplete.is_empty() {
            Outcome::Partial
        } else if self.is_unfinished() {
            Outcome::Unfinished
        } else {
            Outcome::Done
        };
        for ending in endings {
            outcome = match (ending, outcome) {
                (Ending::Waiting(_), _) | (_, Outcome::Waiting) => Outcome::Waiting,
                (Ending::Skipped(Skip::Halted), _) => Outcome::Failed,
                (_, Outcome::Failed) => Outcome::Failed,
                _ => Outcome::Partial,
            };
        }
        let halts = |step: &&Step| {
            step.on_failure != crate::plan::file::model::OnFailure::Continue
                && matches!(self.progress.endings.get(&step.id), Some(Ending::Failed(_)))
        };
        if self.context.plan.content.steps.iter().any(|step| halts(&step)) && outcome != Outcome::Waiting {
            Outcome::Failed
        } else {
            outcome
        }
    }

    /// Writes the record, and archives the journal if the run has ended.
    fn finish(mut self, removal: Option<Removal>) -> Result<RunRecord, PlanError> {
        let outcome = self.outcome();
        // Removing a sandbox destroys its contents, so the next run must start over.
        let has_ended = matches!(outcome, Outcome::Done | Outcome::Partial) && !self.is_unfinished();
        let is_over = has_ended || removal.is_some();
        self.note(&Line::End { outcome: outcome.word().to_owned() })?;
        let mut record = self.record(outcome);
        record.sandbox = removal;
        let state_dir = self.context.state_dir;
        self.sign(&mut record)?;
        record.write(state_dir)?;
        if is_over {
            log::archive_journal(&self.path, &record.run)?;
            keep::end(state_dir, &self.context.plan.id)?;
            keep::prune_runs(state_dir, &record.name)?;
        }
        Ok(record)
    }

    /// Signs the record and stores it in the repository, to outlive this machine. Failure is a warning.
    fn sign(&self, record: &mut RunRecord) -> Result<(), PlanError> {
        let journal = std::fs::read(&self.path);
        let journal = journal.map_err(|error| PlanError::Journal(SysError::at("read", &self.path, error)))?;
        if let Err(error) = evidence::put(self.context, record, &journal) {
            record.evidence = None;
            let what = format!(
                "the record of this run is kept on this machine only, and is not signed: {}",
                chain(&error)
            );
            record.warnings.push(what);
        }
        Ok(())
    }

    fn record(&mut self, outcome: Outcome) -> RunRecord {
        let plan = self.context.plan;
        let session = self.begun.elapsed().as_secs_f64();
        let (waited_seconds, warm_up_seconds) = (self.past.waited_seconds, self.past.warm_up_seconds);
        let all_seconds = self.past.seconds + session;
        let machine_seconds = (all_seconds - waited_seconds - warm_up_seconds).max(0.0);
        let steps = plan.content.steps.iter().map(|step| self.step_record(step)).collect();
        let mut observations = std::mem::take(&mut self.past.observations);
        observations.append(&mut self.progress.observations);
        RunRecord {
            schema: SCHEMA.to_owned(),
            run: self.past.run.clone(),
            plan: plan.id.clone(),
            name: plan.content.name.clone(),
            started: self.past.began,
            finished: self.context.clock.now(),
            outcome,
            sessions: self.past.sessions + 1,
            machine_seconds,
            waited_seconds,
            warm_up_seconds,
            predicted: plan.forecast.total.clone(),
            steps,
            verdicts: self.verdicts(machine_seconds + waited_seconds + warm_up_seconds),
            warnings: std::mem::take(&mut self.warnings),
            sandbox: None,
            journal: hex::encode(&lock(&self.journal).head()),
            evidence: None,
            observations,
            once: self.once(),
            done_before: false,
        }
    }

    /// The run's `--once` name. It is inherited, so resuming the run by hand completes that request too.
    fn once(&self) -> Option<String> {
        self.context.options.once.clone().or_else(|| self.past.once.clone())
    }

    fn step_record(&self, step: &Step) -> StepRecord {
        let nothing = Known::default();
        let known = self.progress.known.get(&step.id).unwrap_or(&nothing);
        let (state, why) = match (&known.done, self.progress.endings.get(&step.id)) {
            (Some((Completion::Now, _)), _) => {
                (StepState::Done, self.past.incomplete.get(&step.id).cloned().flatten())
            }
            (Some((Completion::Already, _)), _) => (StepState::Already, None),
            (Some((Completion::Assumed, _)), _) => (StepState::Assumed, None),
            (None, Some(Ending::Failed(why))) => (StepState::Failed, Some(why.clone())),
            (None, Some(Ending::Waiting(why))) => (StepState::Waiting, Some(why.clone())),
            (None, Some(Ending::Skipped(why))) => (StepState::Skipped, Some(why.to_string())),
            (None, _) => (StepState::Left, None),
        };
        let seconds = known.lost_seconds + known.done.map_or(0.0, |(_, seconds)| seconds);
        let predicted = self.context.plan.forecast.steps.get(&step.id);
        let is_measured = matches!(known.done, Some((Completion::Now, _)))
            && known.attempts == 1
            && known.lost_seconds == 0.0;
        let bar = predicted.filter(|_| is_measured).map(|bar| bar.low_seconds..=bar.high_seconds);
        StepRecord {
            id: step.id.clone(),
            component: step.component.clone(),
            title: step.title.clone(),
            state,
            attempts: known.attempts,
            seconds,
            predicted: predicted.cloned(),
            within_bar: bar.map(|bar| bar.contains(&seconds)),
            cause: self.progress.causes.get(&step.id).copied(),
            why,
        }
    }

    /// Whether the recovery time objectives were met, including time spent waiting for the user. A failed, skipped or
    /// incomplete step misses its objectives. Pending work gets no verdict until it has exceeded its limit.
    fn verdicts(&self, total_seconds: f64) -> Vec<Verdict> {
        let content = &self.context.plan.content;
        let steps_of = |name: Option<&String>| -> Vec<&String> {
            let own = content.steps.iter().filter(|step| name.is_none_or(|name| step.component == *name));
            own.map(|step| &step.id).collect()
        };
        let are_done = |ids: &[&String]| ids.iter().all(|id| is_done(&self.progress, id));
        let mut verdicts = content.verdicts(Objective::Rto, |part| {
            let done = part.map(|part| steps_of(Some(&part.name))).filter(|ids| are_done(ids));
            let seconds = done.map_or(total_seconds, |ids| {
                let times = ids.into_iter().filter_map(|id| self.progress.times.get(id));
                self.past.seconds + times.map(|(_, end)| *end).fold(0.0, f64::max)
            });
            (seconds, seconds)
        });
        let endings = &self.progress.endings;
        let fell_short = |id: &&String| match endings.get(*id) {
            Some(Ending::Failed(_)) => true,
            // Without a failure, the step is only held up by one that waits for the user.
            Some(Ending::Skipped(_)) => endings.values().any(|one| matches!(one, Ending::Failed(_))),
            _ => self.past.incomplete.contains_key(*id),
        };
        verdicts.retain_mut(|verdict| {
            let ids = steps_of(verdict.component.as_ref());
            if ids.iter().any(fell_short) {
                verdict.state = State::Missed;
            }
            verdict.state == State::Missed || are_done(&ids)
        });
        verdicts
    }
}
