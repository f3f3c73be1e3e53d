//! One session of a run, from taking the lock to writing the record. A resumed run has several.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use engine::base::error_kind::chain;
use engine::base::hex;
use engine::restore::cold::warming::WarmUpOptions;
use engine::sys::error::SysError;
use engine::sys::file::create_private_dir;
use engine::sys::journal::Journal;
use engine::sys::lock::{FileLock, FileLockError};
use engine::sys::parallel::lock;
use engine::sys::process;
use engine::text::format;
use machine::action::{ActionOperation, DiskBindings};

use crate::plan::apply::context::ApplyContext;
use crate::plan::apply::evidence;
use crate::plan::apply::log::{self, Completion, RunEvent, RunHistory, StepHistory};
use crate::plan::apply::outcome::{PlanStepOutcome, StepSkipReason};
use crate::plan::apply::prepare::{ensure_sandbox_unused, find_completed_run, run_id};
use crate::plan::apply::record::directory;
use crate::plan::apply::record::{PlanOutcome, PlanStepState, RunRecord, SCHEMA, StepRecord};
use crate::plan::apply::scheduler::{RunProgress, StepScheduler, is_done, is_volatile};
use crate::plan::apply::shared::StepContext;
use crate::plan::apply::{cold_storage, housekeeping, preflight, release, select, unsaved};
use crate::plan::artefact::{PlanStep, RootState, StepWork};
use crate::plan::changes;
use crate::plan::disks;
use crate::plan::error::PlanError;
use crate::plan::file::model::TargetKind;
use crate::plan::forecast::{ObjectiveKind, ObjectiveVerdict, VerdictState};
use crate::plan::sandbox::{self, SandboxNamespaces, SandboxRemoval};
use crate::plan::verify;

/// A session of a run. Holds the plan's lock.
pub(crate) struct RunSession<'a> {
    context: &'a ApplyContext<'a>,
    selected: BTreeSet<String>,
    journal: Arc<Mutex<Journal>>,
    journal_path: PathBuf,
    history: RunHistory,
    progress: RunProgress,
    session_start: Instant,
    warnings: Vec<String>,
    _lock: FileLock,
}

/// The result of opening a session.
pub(crate) enum SessionStart<'a> {
    /// There is work to do.
    Session(Box<RunSession<'a>>),
    /// The run was requested with `--once` and has succeeded before.
    AlreadyDone(Box<RunRecord>),
}

impl<'a> RunSession<'a> {
    /// Takes the lock, checks that the plan is still valid, and reads what earlier sessions did.
    pub(crate) fn open(context: &'a ApplyContext<'a>) -> Result<SessionStart<'a>, PlanError> {
        let session_start = Instant::now();
        let plans_dir = directory(context.state_dir);
        create_private_dir(&plans_dir).map_err(PlanError::JournalIo)?;
        let id = &context.plan.id;
        let lock = FileLock::acquire(&plans_dir.join(format!("{id}.lock"))).map_err(|error| match error {
            FileLockError::Busy { .. } => PlanError::Busy(error),
            FileLockError::Sys(error) => PlanError::JournalIo(error),
        })?;
        let selected = select::select_steps(context.plan, context.options)?;
        let journal_path = housekeeping::active_journal_path(context.state_dir, id);
        if let Some(record) = find_completed_run(context, &journal_path)? {
            return Ok(SessionStart::AlreadyDone(Box::new(record)));
        }
        if context.options.restart && journal_path.exists() {
            let run = log::open(&journal_path, id)?.1.map_or_else(|| run_id(context), |past| past.run);
            log::archive_journal(&journal_path, &run)?;
            housekeeping::remove_run_files(context.state_dir, id)?;
        }
        // A run that stopped before its first step changed nothing, so all preconditions must still hold.
        let opened = if journal_path.exists() { Some(log::open(&journal_path, id)?) } else { None };
        let earlier_history = opened.as_ref().and_then(|(_, past)| past.as_ref());
        let has_started = earlier_history.is_some_and(|past| !past.steps.is_empty());
        let changes = verify::changes(context.plan, context.indexed, has_started)?;
        if !changes.is_empty() && !context.options.accept_changes {
            return Err(PlanError::Changed { changes });
        }
        let is_pending = |id: &str| {
            let step_history = earlier_history.and_then(|past| past.steps.get(id));
            selected.contains(id) && step_history.is_none_or(|known| known.done.is_none())
        };
        preflight::check_plan(context, is_pending)?;
        if !has_started {
            ensure_sandbox_unused(context)?;
        }
        let (journal, history) = match opened {
            Some(opened) => opened,
            None => log::open(&journal_path, id)?,
        };
        let history = history.unwrap_or_else(|| RunHistory {
            run: run_id(context),
            started_at: context.clock.now(),
            ..RunHistory::default()
        });
        let warnings = Vec::new();
        let (progress, journal) = (RunProgress::new(history.steps.clone()), Arc::new(Mutex::new(journal)));
        let session = Self {
            context,
            selected,
            journal,
            journal_path,
            history,
            progress,
            session_start,
            warnings,
            _lock: lock,
        };
        Ok(SessionStart::Session(Box::new(session)))
    }

    /// Runs the steps; `warm_up_options` is the user's consent to warm up cold storage.
    pub(crate) fn run(mut self, warm_up_options: Option<&WarmUpOptions<'_>>) -> Result<RunRecord, PlanError> {
        let context = self.context;
        let event = RunEvent::Begin {
            plan: context.plan.id.clone(),
            run: self.history.run.clone(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            once: self.idempotency_key(),
        };
        self.append_event(&event)?;
        let repeat = select::steps_matching_any(context.plan, &context.options.repeat)?;
        self.assume_done()?;
        self.reschedule_volatile();
        self.check_dependencies()?;
        self.confirm_disks()?;
        let is_confirmed = self.confirm_system()?;
        self.warm_up(warm_up_options)?;
        let shared = StepContext {
            context,
            run_id: self.history.run.clone(),
            is_confirmed,
            namespaces: Mutex::default(),
            bindings: Mutex::new(DiskBindings::default()),
            attached: Mutex::default(),
            claimed_disks: Mutex::new(self.history.disks.clone()),
            incomplete: Mutex::default(),
            generations: Mutex::new(self.history.generations.clone()),
            steps_to_repeat: repeat,
            journal: self.journal.clone(),
        };
        let scheduler = StepScheduler {
            context,
            shared: &shared,
            selected: &self.selected,
            session_start: self.session_start,
        };
        let result = scheduler.run(&mut self.progress);
        self.history.incomplete.append(&mut lock(&shared.incomplete));
        if result.is_ok() {
            self.cleanup(&shared);
        }
        // Stop the sandbox's programs first, as they may be using the mounts about to be released.
        let processes_ended = lock(&shared.namespaces)
            .take()
            .map(|confinement| Arc::into_inner(confinement).is_none_or(SandboxNamespaces::terminate));
        self.warnings.extend(release::release(&shared, &self.progress));
        result?;
        let removal = self.remove_sandbox(processes_ended);
        self.finish(removal)
    }

    fn append_event(&self, event: &RunEvent) -> Result<(), PlanError> {
        log::append_event(&self.journal, self.context.clock, event)
    }

    /// Applies `--assume-done`.
    fn assume_done(&mut self) -> Result<(), PlanError> {
        for id in select::steps_matching_any(self.context.plan, &self.context.options.assume_done)? {
            if is_done(&self.progress, &id) {
                continue;
            }
            self.append_event(&RunEvent::Done {
                step: id.clone(),
                how: Completion::Assumed,
                seconds: 0.0,
                observation: None,
            })?;
            let step_history = self.progress.steps.entry(id).or_default();
            (step_history.done, step_history.in_doubt) = (Some((Completion::Assumed, 0.0)), false);
        }
        Ok(())
    }

    /// Reschedules volatile steps that unfinished steps need: their effects ended with the last session.
    fn reschedule_volatile(&mut self) {
        let plan = self.context.plan;
        let mut needed: BTreeSet<&str> = BTreeSet::new();
        for step in plan.content.steps.iter().rev() {
            let is_pending = self.selected.contains(&step.id) && !is_done(&self.progress, &step.id);
            if is_pending || needed.contains(step.id.as_str()) {
                needed.extend(step.needs.iter().map(String::as_str));
            }
        }
        for step in plan.content.steps.iter().filter(|step| is_volatile(step)) {
            if needed.contains(step.id.as_str()) {
                self.selected.insert(step.id.clone());
                if let Some(step_history) = self.progress.steps.get_mut(&step.id) {
                    step_history.done = None;
                }
            }
        }
    }

    /// Checks that every dependency of a selected step is either selected or done.
    fn check_dependencies(&self) -> Result<(), PlanError> {
        let steps = &self.context.plan.content.steps;
        for step in steps.iter().filter(|step| self.selected.contains(&step.id)) {
            let is_met = |need: &&String| self.selected.contains(*need) || is_done(&self.progress, need);
            if let Some(need) = step.needs.iter().find(|need| !is_met(need)) {
                return Err(PlanError::Component {
                    component: step.id.clone(),
                    why: format!(
                        "it depends on {need}, which is neither done nor selected; add --step {need}, or \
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
            if let StepWork::Action(action) = &step.work
                && self.selected.contains(&step.id)
                && !is_done(&self.progress, &step.id)
            {
                names.extend(action.destroys.iter().map(String::as_str));
            }
        }
        let mut confirmed = Vec::new();
        for target in content.target.disks.iter().filter(|target| names.contains(target.disk.name.as_str())) {
            let claim = self.history.disks.get(&target.disk.name);
            let was_attached = self.was_attached(&target.disk.name);
            let protected_paths = self.context.safeguards.protected.dirs_in_use();
            let candidate =
                disks::check_overwritable(content, target, &protected_paths, claim, was_attached)?;
            let asked_at = Instant::now();
            let is_confirmed =
                self.context.options.confirmed.iter().any(|confirmation| candidate.is_named(confirmation));
            if !is_confirmed && !self.context.operator.confirm_disk(&candidate) {
                let image = candidate.is_image.then(|| candidate.device.clone());
                return Err(PlanError::Unconfirmed { disk: candidate.describe(), image });
            }
            let waited_seconds = if is_confirmed { 0.0 } else { asked_at.elapsed().as_secs_f64() };
            confirmed.push((candidate.describe(), waited_seconds));
        }
        for (disk, waited_seconds) in confirmed {
            self.history.waited_seconds += waited_seconds;
            self.append_event(&RunEvent::Confirmed { disk, waited_seconds })?;
        }
        Ok(())
    }

    /// Asks the user to confirm that this machine may be changed: once per run, and again if contents that no snapshot has
    /// have appeared since. False if nothing needed confirming.
    fn confirm_system(&mut self) -> Result<bool, PlanError> {
        // Use the real host name: the configuration may come from the lost host and carry its name.
        let (context, machine) = (self.context, &process::host_name());
        if context.plan.content.target.kind != TargetKind::RunningSystem {
            return Ok(true);
        }
        let is_confirmed = context.options.confirmed.iter().any(|confirmation| confirmation == machine);
        let mut changes = changes::changes(context.plan);
        let needs_confirmation = !changes.is_empty();
        changes.retain(|_| self.history.steps.is_empty());
        let mut unsaved = Vec::new();
        for step in &context.plan.content.steps {
            if !is_confirmed && self.selected.contains(&step.id) && !is_done(&self.progress, &step.id) {
                let Some(found) = unsaved::find(context, step)? else { continue };
                let lines = Vec::from_iter(found.lines());
                changes.push(format!("LOSES CHANGES, because {found}: {}", format::paths(&lines)));
                unsaved.extend(lines);
            }
        }
        if changes.is_empty() {
            return Ok(is_confirmed || needs_confirmation);
        }
        let asked_at = Instant::now();
        if !is_confirmed && !context.operator.confirm_system(machine, &changes) {
            return Err(PlanError::UnconfirmedSystem { machine: machine.to_owned(), changes, unsaved });
        }
        let waited_seconds = if is_confirmed { 0.0 } else { asked_at.elapsed().as_secs_f64() };
        self.history.waited_seconds += waited_seconds;
        self.append_event(&RunEvent::Confirmed { disk: machine.to_owned(), waited_seconds })?;
        Ok(true)
    }

    /// Whether an earlier session of this run has attached the disk `name`.
    fn was_attached(&self, name: &str) -> bool {
        self.context.plan.content.steps.iter().any(|step| {
            let is_attach = match &step.work {
                StepWork::Action(action) => {
                    matches!(&action.operation, ActionOperation::Attach(target) if target.name == name)
                }
                _ => false,
            };
            is_attach && self.history.steps.get(&step.id).is_some_and(|known| known.attempts > 0)
        })
    }

    /// Makes sure that all packs for the steps can be read, before anything is written.
    fn warm_up(&mut self, warm_up_options: Option<&WarmUpOptions<'_>>) -> Result<(), PlanError> {
        let steps = &self.context.plan.content.steps;
        let pending_steps = steps
            .iter()
            .filter(|step| self.selected.contains(&step.id) && !is_done(&self.progress, &step.id));
        let (started, journal, clock) = (Instant::now(), &self.journal, self.context.clock);
        let waited =
            cold_storage::ensure_warm(self.context.indexed, pending_steps, warm_up_options, &|line| {
                log::append_event(journal, clock, line)
            })?;
        if waited {
            let waited_seconds = started.elapsed().as_secs_f64();
            self.history.warm_up_seconds += waited_seconds;
            self.append_event(&RunEvent::Warm { waited_seconds })?;
        }
        Ok(())
    }

    /// Runs the cleanup of the plan and of every component that was started. Failures become warnings.
    fn cleanup(&mut self, shared: &StepContext<'_>) {
        let content = &self.context.plan.content;
        if self.is_unfinished() {
            return;
        }
        let has_started = |name: &str| {
            content.steps.iter().any(|step| {
                step.component == name
                    && self.progress.steps.get(&step.id).is_some_and(|known| known.attempts > 0)
            })
        };
        for (component, command) in &content.cleanup {
            if component.as_deref().is_none_or(has_started) {
                let result = shared.runner(None).and_then(|runner| runner.run_checked(command));
                self.warnings.extend(release::describe_failure(result, "cleanup"));
            }
        }
    }

    /// Whether the plan has steps that are neither done nor selected, which keeps the run open.
    fn is_unfinished(&self) -> bool {
        let steps = &self.context.plan.content.steps;
        steps.iter().any(|step| !self.selected.contains(&step.id) && !is_done(&self.progress, &step.id))
    }

    /// Removes a sandbox, unless it should be kept.
    fn remove_sandbox(&mut self, processes_ended: Option<bool>) -> Option<SandboxRemoval> {
        let content = &self.context.plan.content;
        let should_keep = content.target.keep || self.context.options.keep_sandbox || self.is_unfinished();
        if content.target.kind != TargetKind::Sandbox || should_keep {
            return None;
        }
        let root_existed = content.expects.root == RootState::Empty;
        let removal = sandbox::remove(&content.target, root_existed, processes_ended);
        self.warnings
            .extend(removal.left.iter().map(|what| format!("the sandbox could not be removed: {what}")));
        Some(removal)
    }

    fn outcome(&self) -> PlanOutcome {
        let step_outcomes = self.progress.outcomes.values();
        // Report incomplete entries at once, even if the plan has steps left.
        let mut outcome = if !self.history.incomplete.is_empty() {
            PlanOutcome::Partial
        } else if self.is_unfinished() {
            PlanOutcome::Unfinished
        } else {
            PlanOutcome::Done
        };
        for step_outcome in step_outcomes {
            outcome = match (step_outcome, outcome) {
                (PlanStepOutcome::Waiting(_), _) | (_, PlanOutcome::Waiting) => PlanOutcome::Waiting,
                (PlanStepOutcome::Skipped(StepSkipReason::Halted), _) => PlanOutcome::Failed,
                (_, PlanOutcome::Failed) => PlanOutcome::Failed,
                _ => PlanOutcome::Partial,
            };
        }
        let halts = |step: &&PlanStep| {
            step.on_failure != crate::plan::file::model::PlanFailurePolicy::Continue
                && matches!(self.progress.outcomes.get(&step.id), Some(PlanStepOutcome::Failed(_)))
        };
        if self.context.plan.content.steps.iter().any(|step| halts(&step)) && outcome != PlanOutcome::Waiting
        {
            PlanOutcome::Failed
        } else {
            outcome
        }
    }

    /// Writes the record, and archives the journal if the run has ended.
    fn finish(mut self, removal: Option<SandboxRemoval>) -> Result<RunRecord, PlanError> {
        let outcome = self.outcome();
        // Removing a sandbox destroys its contents, so the next run must start over.
        let has_ended = matches!(outcome, PlanOutcome::Done | PlanOutcome::Partial) && !self.is_unfinished();
        let should_archive = has_ended || removal.is_some();
        self.append_event(&RunEvent::End { outcome: outcome.as_str().to_owned() })?;
        let mut record = self.build_record(outcome);
        record.sandbox = removal;
        let state_dir = self.context.state_dir;
        self.sign(&mut record)?;
        record.write(state_dir)?;
        if should_archive {
            log::archive_journal(&self.journal_path, &record.run)?;
            housekeeping::remove_run_files(state_dir, &self.context.plan.id)?;
            housekeeping::prune_runs(state_dir, &record.name)?;
        }
        Ok(record)
    }

    /// Signs the record and stores it in the repository, to outlive this machine. Failure is a warning.
    fn sign(&self, record: &mut RunRecord) -> Result<(), PlanError> {
        let journal = std::fs::read(&self.journal_path);
        let journal =
            journal.map_err(|error| PlanError::JournalIo(SysError::at("read", &self.journal_path, error)))?;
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

    fn build_record(&mut self, outcome: PlanOutcome) -> RunRecord {
        let plan = self.context.plan;
        let session_seconds = self.session_start.elapsed().as_secs_f64();
        let (waited_seconds, warm_up_seconds) = (self.history.waited_seconds, self.history.warm_up_seconds);
        let total_seconds = self.history.seconds + session_seconds;
        let machine_seconds = (total_seconds - waited_seconds - warm_up_seconds).max(0.0);
        let steps = plan.content.steps.iter().map(|step| self.step_record(step)).collect();
        let mut observations = std::mem::take(&mut self.history.timings);
        observations.append(&mut self.progress.timings);
        RunRecord {
            schema: SCHEMA.to_owned(),
            run: self.history.run.clone(),
            plan: plan.id.clone(),
            name: plan.content.name.clone(),
            snapshot_time: plan.content.snapshots.iter().map(|pinned| pinned.time).min(),
            started: self.history.started_at,
            finished: self.context.clock.now(),
            outcome,
            sessions: self.history.session_count + 1,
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
            once: self.idempotency_key(),
            done_before: false,
        }
    }

    /// The run's `--once` name. It is inherited, so resuming the run by hand completes that request too.
    fn idempotency_key(&self) -> Option<String> {
        self.context.options.idempotency_key.clone().or_else(|| self.history.idempotency_key.clone())
    }

    fn step_record(&self, step: &PlanStep) -> StepRecord {
        let empty_history = StepHistory::default();
        let step_history = self.progress.steps.get(&step.id).unwrap_or(&empty_history);
        let (state, why) = match (&step_history.done, self.progress.outcomes.get(&step.id)) {
            (Some((Completion::Now, _)), _) => {
                (PlanStepState::Done, self.history.incomplete.get(&step.id).cloned().flatten())
            }
            (Some((Completion::Already, _)), _) => (PlanStepState::Already, None),
            (Some((Completion::Assumed, _)), _) => (PlanStepState::Assumed, None),
            (None, Some(PlanStepOutcome::Failed(why))) => (PlanStepState::Failed, Some(why.clone())),
            (None, Some(PlanStepOutcome::Waiting(why))) => (PlanStepState::Waiting, Some(why.clone())),
            (None, Some(PlanStepOutcome::Skipped(why))) => (PlanStepState::Skipped, Some(why.to_string())),
            (None, _) => (PlanStepState::Left, None),
        };
        let seconds = step_history.failed_seconds + step_history.done.map_or(0.0, |(_, seconds)| seconds);
        let predicted = self.context.plan.forecast.steps.get(&step.id);
        let is_measured = matches!(step_history.done, Some((Completion::Now, _)))
            && step_history.attempts == 1
            && step_history.failed_seconds == 0.0;
        let predicted_range = predicted.filter(|_| is_measured).map(|bar| bar.low_seconds..=bar.high_seconds);
        StepRecord {
            id: step.id.clone(),
            component: step.component.clone(),
            title: step.title.clone(),
            state,
            attempts: step_history.attempts,
            seconds,
            predicted: predicted.cloned(),
            within_bar: predicted_range.map(|bar| bar.contains(&seconds)),
            cause: self.progress.causes.get(&step.id).copied(),
            why,
        }
    }

    /// Whether the recovery time objectives were met, including time spent waiting for the user. A failed, skipped or
    /// incomplete step misses its objectives. Pending work gets no verdict until it has exceeded its limit.
    fn verdicts(&self, total_seconds: f64) -> Vec<ObjectiveVerdict> {
        let content = &self.context.plan.content;
        let steps_of = |name: Option<&String>| -> Vec<&String> {
            let steps = content.steps.iter().filter(|step| name.is_none_or(|name| step.component == *name));
            steps.map(|step| &step.id).collect()
        };
        let are_done = |ids: &[&String]| ids.iter().all(|id| is_done(&self.progress, id));
        let mut verdicts = content.verdicts(ObjectiveKind::Rto, |part| {
            let done = part.map(|part| steps_of(Some(&part.name))).filter(|ids| are_done(ids));
            let seconds = done.map_or(total_seconds, |ids| {
                let times = ids.into_iter().filter_map(|id| self.progress.times.get(id));
                self.history.seconds + times.map(|(_, end)| *end).fold(0.0, f64::max)
            });
            (seconds, seconds)
        });
        let step_outcomes = &self.progress.outcomes;
        let is_incomplete = |id: &&String| match step_outcomes.get(*id) {
            Some(PlanStepOutcome::Failed(_)) => true,
            // Without a failure, the step is only held up by one that waits for the user.
            Some(PlanStepOutcome::Skipped(_)) => {
                step_outcomes.values().any(|one| matches!(one, PlanStepOutcome::Failed(_)))
            }
            _ => self.history.incomplete.contains_key(*id),
        };
        verdicts.retain_mut(|verdict| {
            let ids = steps_of(verdict.component.as_ref());
            if ids.iter().any(is_incomplete) {
                verdict.state = VerdictState::Missed;
            }
            verdict.state == VerdictState::Missed || are_done(&ids)
        });
        verdicts
    }
}
