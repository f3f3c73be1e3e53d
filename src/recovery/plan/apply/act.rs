//! Executes one step.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use engine::base::error_kind::chain;
use engine::restore::error::RestoreError;
use engine::restore::execute::execute;
use engine::restore::guard::Guards;
use engine::restore::options::literal_pattern;
use engine::restore::plan::plan as plan_restore;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::restore::summary::RestoreSummary;
use engine::sys::disk;
use engine::sys::mounts;
use engine::sys::parallel::lock;
use engine::sys::process::boot_id;
use engine::sys::target::{Target, TargetDir};
use engine::text::format::counted;
use machine::action::{Action, Check, CommandLine, Operation, Place, Stage, TargetDisk};

use crate::plan::apply::commands::{self, Runner};
use crate::plan::apply::log::{Completion, Line};
use crate::plan::apply::shared::Shared;
use crate::plan::apply::{keep, probes, rebuilt};
use crate::plan::artefact::{Files, Step, Work};
use crate::plan::build::forecast::{load_of, place_of};
use crate::plan::disks::BegunDisk;
use crate::plan::error::StepError;
use crate::plan::file::model::TargetKind;
use crate::plan::files;
use crate::plan::load::{Loaded, Loader};
use crate::plan::predict::{Load, Observation, method_of};
use crate::plan::probe::Probe;
use crate::plan::safeguards::power_of;
use crate::plan::sandbox::Confinement;
use crate::plan::{disks, sandbox};

/// Maximum failed files listed by name.
const LISTED_MAX: usize = 5;
/// Held while a step replaces a file. Steps run in parallel, but several may edit one file, and all use the same
/// temporary file name.
static EDITING: Mutex<()> = Mutex::new(());

/// How a step was completed and how much work it took.
pub struct StepResult {
    pub how: Completion,
    pub observation: Option<Observation>,
}

impl Shared<'_> {
    /// Executes `step`, or its fallback `instead`. `in_doubt` means an earlier attempt was interrupted.
    pub fn act(
        &self,
        step: &Step,
        instead: Option<&Action>,
        attempt: u32,
        in_doubt: bool,
    ) -> Result<StepResult, StepError> {
        let begun = Instant::now();
        let content = &self.context.plan.content;
        if in_doubt {
            nothing_survives(&self.context.plan.id, &step.id)?;
        }
        let mut load = load_of(step, content);
        let how = match &step.work {
            Work::Verify(verify) => {
                let is_look = matches!(verify.probe, Probe::Checksum { .. } | Probe::File { .. });
                let runner = if is_look { self.outside(Some(step)) } else { self.runner(Some(step))? };
                probes::verify(&runner, verify)?;
                Completion::Now
            }
            Work::Files(files) => {
                load = self.restore(step, files)?;
                Completion::Now
            }
            Work::Action(action) if action.stage == Stage::Databases => {
                self.load(step, instead.unwrap_or(action), attempt, in_doubt)?
            }
            Work::Action(action) => self.action(step, instead.unwrap_or(action), in_doubt)?,
        };
        let observation = (how == Completion::Now).then(|| Observation {
            method: method_of(step),
            place: place_of(content),
            load,
            seconds: begun.elapsed().as_secs_f64(),
        });
        Ok(StepResult { how, observation })
    }

    fn action(&self, step: &Step, action: &Action, in_doubt: bool) -> Result<Completion, StepError> {
        if let Some(deed) = power_of(action.stage) {
            let (context, snapshot) = (self.context, self.outside(Some(step)).snapshot()?);
            context.safeguards.admit_author(context.indexed, &snapshot, deed).map_err(StepError::failed)?;
        }
        let binds = matches!(action.operation, Operation::Attach(_));
        if (in_doubt || action.volatile || action.stage == Stage::Custom) && !binds {
            match &action.check {
                Some(check) if self.is_done(step, action, check)? => return Ok(Completion::Already),
                _ if in_doubt && self.needs_decision(step, action) => return Err(doubt(step)),
                _ => {}
            }
        }
        self.guard(action)?;
        match &action.operation {
            Operation::Run { commands } => {
                let runner = self.runner(Some(step))?;
                for command in commands {
                    runner.succeed(command)?;
                }
                self.sync(action)?;
            }
            Operation::Recover(_) => {
                return Err(StepError::failed("only the load of a database recovers it".into()));
            }
            Operation::Attach(target) => self.attach(target)?,
            Operation::WriteFile { root, path, contents, mode } => {
                let _alone = lock(&EDITING);
                if let Some((directory, name)) = place_of_file(root, path, true)? {
                    directory.replace_file(name, contents.as_bytes(), *mode, None)?;
                }
            }
            Operation::RewriteFile { root, path, rewrite } => {
                let _alone = lock(&EDITING);
                if let Some((directory, name)) = place_of_file(root, path, false)? {
                    directory.change_file(name, |old| rewrite.apply(old))?;
                }
            }
            Operation::Inspect(inspection) => {
                self.fall_short(step, &rebuilt::inspect(&self.outside(Some(step)), inspection)?)?
            }
            Operation::RestoreDisk { path, node } => {
                self.fall_short(step, &rebuilt::fill(&self.outside(Some(step)), path, node)?)?
            }
            Operation::RestoreFiles { target, include } => {
                // The search for these files passes Lifeboat's own directories, which needs no warning.
                let own = self.context.safeguards.protected.left_alone();
                let own = own.iter().filter_map(|path| path.strip_prefix(target).ok());
                let exclude = own
                    .filter(|path| !include.is_empty() && path.parent().is_some())
                    .map(literal_pattern)
                    .collect();
                let files = Files { to: "/".into(), include: include.clone(), exclude, ..Files::default() };
                self.restore_as(step, &files, target)?;
            }
        }
        Ok(Completion::Now)
    }

    /// Reports `flaws` and records `step` as incomplete, if there are any.
    fn fall_short(&self, step: &Step, flaws: &[String]) -> Result<(), StepError> {
        if flaws.is_empty() {
            return Ok(());
        }
        flaws.iter().for_each(|flaw| self.context.operator.note(&format!("{}: {flaw}", step.id)));
        self.note_incomplete(step, flaws.len() as u64, Some(flaws.join("; ")))
    }

    fn note_incomplete(&self, step: &Step, entries: u64, why: Option<String>) -> Result<(), StepError> {
        lock(&self.incomplete).insert(step.id.clone(), why.clone());
        Ok(self.note(&Line::Incomplete { step: step.id.clone(), entries, why })?)
    }

    /// Runs a database step with the executor that `database restore` also uses.
    fn load(
        &self,
        step: &Step,
        action: &Action,
        attempt: u32,
        in_doubt: bool,
    ) -> Result<Completion, StepError> {
        let (context, runner) = (self.context, self.runner(Some(step))?);
        let snapshot = runner.snapshot()?;
        let reading = files::reading(context.indexed, context.interrupt);
        let loader = Loader::new(reading, &snapshot, context.safeguards);
        if in_doubt && self.needs_decision(step, action) {
            return if loader.is_done(action, &runner).map_err(StepError::from_load)? {
                Ok(Completion::Already)
            } else {
                Err(doubt(step))
            };
        }
        if self.may_overwrite(action) {
            self.admit_overwrite(
                step,
                attempt,
                in_doubt,
                loader.generation(action, &runner).map_err(StepError::from_load)?,
            )?;
        }
        // A script cannot always distinguish the results of an earlier attempt from other data.
        let action = &mut action.clone();
        for command in action.commands_mut().filter(|command| in_doubt && command.is_script()) {
            command.env.insert("IN_DOUBT".into(), "1".into());
        }
        let flaw = match loader.execute(action, &runner).map_err(StepError::from_load)? {
            Loaded::Before => return Ok(Completion::Already),
            Loaded::Now => None,
            Loaded::Flawed(errors) => Some(format!("accepted with errors: {errors}")),
            Loaded::Recovered(recovered) => {
                recovered.advice().for_each(|line| context.operator.note(&format!("{}: {line}", step.id)));
                recovered.flaw
            }
        };
        if let Some(flaw) = flaw {
            context.operator.note(&format!("{}: {flaw}", step.id));
            self.note_incomplete(step, 1, None)?;
        }
        self.sync(action)?;
        Ok(Completion::Now)
    }

    /// True if the user must decide whether `step` may run again after an interruption.
    fn needs_decision(&self, step: &Step, action: &Action) -> bool {
        !action.repeatable && !self.repeat.contains(&step.id)
    }

    /// Makes the work of `action` durable: the journal may say "done" only once it would survive a crash.
    fn sync(&self, action: &Action) -> Result<(), StepError> {
        let target = &self.context.plan.content.target;
        if !action.volatile && target.kind != TargetKind::Sandbox {
            mounts::sync_below(Path::new(&target.root))?;
        }
        Ok(())
    }

    /// Whether the action's check shows that the work is already done.
    fn is_done(&self, step: &Step, action: &Action, check: &Check) -> Result<bool, StepError> {
        let command = check.command();
        // An action on a disk that is no longer attached has to be repeated.
        if action.volatile && self.bound(command).is_err() {
            return Ok(false);
        }
        Ok(check.is_met(&self.runner(Some(step))?.run(command)?))
    }

    /// A runner for the commands of `step` or of the cleanup, inside the sandbox if there is one.
    pub fn runner<'s>(&'s self, step: Option<&'s Step>) -> Result<Runner<'s>, StepError> {
        let makes_it = step.is_some_and(|step| step.component == sandbox::COMPONENT);
        let confinement = if makes_it { None } else { self.confinement()? };
        Ok(Runner { confinement, ..self.outside(step) })
    }

    /// A runner for commands on the host itself, regardless of the target.
    fn outside<'s>(&'s self, step: Option<&'s Step>) -> Runner<'s> {
        Runner { shared: self, step, confinement: None, is_interruptible: true }
    }

    /// A runner for undoing volatile steps. It ignores interrupts and runs outside any sandbox.
    pub fn at_the_end(&self) -> Runner<'_> {
        Runner { is_interruptible: false, ..self.outside(None) }
    }

    /// The namespaces for the plan's commands; `None` unless the target is a sandbox. They are created on
    /// first use, because anything mounted after their creation is not visible inside.
    fn confinement(&self) -> Result<Option<Arc<Confinement>>, StepError> {
        let target = &self.context.plan.content.target;
        if target.kind != TargetKind::Sandbox {
            return Ok(None);
        }
        let mut confinement = lock(&self.confinement);
        if confinement.is_none() {
            std::fs::create_dir_all(&target.root)?;
            let programs = self.context.plan.content.steps.iter().filter_map(|step| match &step.work {
                Work::Action(action) => action.programs.as_deref(),
                _ => None,
            });
            *confinement = Some(Arc::new(Confinement::start(&target.root, programs)?));
        }
        Ok(confinement.clone())
    }

    /// Rechecks that every disk `action` destroys may be overwritten, and is still at the device node that
    /// the commands use. The intent to overwrite a disk is recorded durably before the first write.
    fn guard(&self, action: &Action) -> Result<(), StepError> {
        let content = &self.context.plan.content;
        let mut begun = lock(&self.begun_disks);
        let mut first = Vec::new();
        for name in &action.destroys {
            let Some(target) = content.target.disks.iter().find(|target| target.disk.name == *name) else {
                return Err(StepError::failed(format!(
                    "it overwrites the disk {name}, which the plan does not map"
                )));
            };
            let bound = lock(&self.bindings).device(name).map(str::to_owned);
            let known = begun.get(name).cloned();
            // An image that we attached ourselves does not count as in use by others.
            let ours = bound.as_ref().filter(|_| matches!(target.disk.place, Place::Image { .. }));
            let known_or_ours = known.clone().or_else(|| ours.map(|_| BegunDisk::default()));
            let holds = self.context.safeguards.protected.in_use();
            let candidate = disks::examine(content, target, &holds, known_or_ours.as_ref(), false)?;
            if let Some(node) = bound {
                disks::is_at(&candidate, &node)?;
            }
            if known.is_none() {
                first.push((name.clone(), BegunDisk { identity: candidate.identity, boot: boot_id() }));
            }
        }
        for (disk, entry) in first {
            self.note(&Line::Overwriting { disk: disk.clone(), begun: entry.clone() })?;
            begun.insert(disk, entry);
        }
        Ok(())
    }

    fn attach(&self, target: &TargetDisk) -> Result<(), StepError> {
        let device = match &target.place {
            // Check the disk's identity: the remaining steps use it even if they overwrite nothing.
            Place::Device(identity) => {
                let begun = lock(&self.begun_disks).get(&target.name).cloned();
                disks::find_begun(identity, begun.as_ref())?.path
            }
            Place::Image { path } => self.attach_image(path, target.size_bytes)?,
        };
        lock(&self.bindings).bind(&target.name, &device);
        Ok(())
    }

    fn attach_image(&self, path: &str, size_bytes: u64) -> Result<String, StepError> {
        let file = PathBuf::from(path);
        let runner = self.outside(None);
        let device = match disk::disks()?.into_iter().find(|disk| disk.is_backed_by(&file)) {
            Some(disk) => disk.path,
            None => {
                if disk::image_length(&file)?.unwrap_or(0) < size_bytes {
                    let made = std::fs::OpenOptions::new().create(true).append(true).open(&file);
                    made.and_then(|image| image.set_len(size_bytes)).map_err(|error| {
                        StepError::failed(format!("cannot make the image {path}: {error}"))
                    })?;
                }
                let words = ["losetup", "--find", "--show", "--partscan", "--", path];
                runner.succeed(&CommandLine::new(words))?.text().trim().to_owned()
            }
        };
        lock(&self.attached).push(device.clone());
        // Some kernels do not scan partition tables themselves. Ignore errors: there may be no table yet.
        let _ = runner.run(&CommandLine::new(["partx", "--add", "--", &device]));
        Ok(device)
    }

    fn restore(&self, step: &Step, files: &Files) -> Result<Load, StepError> {
        let root = &self.context.plan.content.target.root;
        files::make_directory(root, files)?;
        self.restore_as(step, files, root)
    }

    fn restore_as(&self, step: &Step, files: &Files, root: &str) -> Result<Load, StepError> {
        let context = self.context;
        let source = RepositorySource::new(context.indexed)?;
        let snapshot = self.outside(Some(step)).snapshot()?;
        let origin = origin_of(&snapshot)?;
        // Each step has its own journals, so that two steps never share one.
        let state = keep::journals_of_run(context.state_dir, &context.plan.id);
        let mut options = files::options(root, files, &state, context.indexed);
        if context.plan.content.target.kind == TargetKind::Sandbox && !files::takes_devices(root.as_ref())? {
            options.without_devices = true;
            context.operator.note(&format!("{}: device nodes are left out: none can be made here", step.id));
        }
        if context.plan.content.target.kind == TargetKind::RunningSystem {
            files::settle_owners(root, &source, &origin, &mut options)?;
        }
        let guards = Guards {
            protected: &context.safeguards.protected,
            trust: context.safeguards.trust_files(context.indexed, &snapshot, files),
            typed_excludes: &files::typed_excludes(files),
        };
        let planned = plan_restore(&source, &origin, &options, guards, context.monitor, context.interrupt);
        let planned = planned.map_err(restore_failure)?;
        let counts = *planned.counts();
        let done = execute(&source, &planned, &options, context.monitor, context.interrupt);
        let summary = done.map_err(restore_failure)?;
        judge(&summary)?;
        for warning in summary.warnings.iter().take(LISTED_MAX) {
            context.operator.note(&format!("{}: {warning}", step.id));
        }
        for entry in summary.incomplete.iter().take(LISTED_MAX) {
            context.operator.note(&format!(
                "{}: {} is incomplete: {}",
                step.id,
                entry.place(&summary.target),
                entry.why
            ));
        }
        for point in &files.unfilled {
            context
                .operator
                .note(&format!("{}: {point} stays empty: the snapshot does not have it", step.id));
        }
        let entries = summary.incomplete_count + files.unfilled.len() as u64;
        if entries > 0 {
            self.note_incomplete(step, entries, None)?;
        }
        Ok(Load {
            bytes: counts.restore_bytes,
            entries: counts.create + counts.update,
            requests: counts.requests,
        })
    }
}

fn doubt(step: &Step) -> StepError {
    StepError::waiting(format!(
        "an earlier run was interrupted during this step, so it may or may not be done; check, then use \
         --assume-done {0} or --repeat {0}",
        step.id
    ))
}

/// Refuses to repeat a step while programs from an interrupted run are still working on it.
fn nothing_survives(plan: &str, step: &str) -> Result<(), StepError> {
    let alive: Vec<String> = commands::survivors(plan, step).iter().map(u32::to_string).collect();
    if alive.is_empty() {
        Ok(())
    } else {
        Err(StepError::waiting(format!(
            "an earlier run was interrupted during this step, and its programs are still running (process \
             {}); wait for them or stop them, then apply the plan again",
            alive.join(", ")
        )))
    }
}

fn restore_failure(error: RestoreError) -> StepError {
    match error {
        RestoreError::Interrupted => StepError::Interrupted,
        error => StepError::failed(chain(&error)),
    }
}

/// A restore that left anything out has failed, because later steps depend on it.
fn judge(summary: &RestoreSummary) -> Result<(), StepError> {
    let left: Vec<String> = summary
        .failed
        .iter()
        .chain(&summary.refusals)
        .take(LISTED_MAX)
        .map(|failure| format!("{}: {}", failure.place(&summary.target), failure.why))
        .collect();
    let count = summary.failed.len() as u64 + summary.refused;
    if count == 0 {
        return Ok(());
    }
    let count = counted(count, "entry was", "entries were");
    Err(StepError::failed(format!("{count} not restored: {}", left.join("; "))))
}

/// Opens the parent directory of `path` below `root`, without following symlinks, and returns it with the
/// file name. `make` creates missing directories.
fn place_of_file<'p>(
    root: &str,
    path: &'p str,
    make: bool,
) -> Result<Option<(TargetDir, &'p [u8])>, StepError> {
    let mut names: Vec<&[u8]> = path.split('/').filter(|name| !name.is_empty()).map(str::as_bytes).collect();
    let Some(name) = names.pop() else { return Err(StepError::failed(format!("{path} is not a file path"))) };
    let target = Target::create(root.as_ref())?;
    let directory = if make && !names.is_empty() { target.make_dirs(&names) } else { target.dir(&names) };
    match directory {
        Ok(directory) => Ok(Some((directory, name))),
        Err(error) if error.is_not_found() && !make => Ok(None),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_in_doubt_waits_for_what_a_killed_run_left_running() {
        let mut child = std::process::Command::new("sleep")
            .arg("1000")
            .env("LIFEBOAT_PLAN", "p-7")
            .env("LIFEBOAT_STEP", "a/run")
            .spawn()
            .unwrap();
        // `spawn` may return a moment before the kernel shows the new environment.
        let environment = format!("/proc/{}/environ", child.id());
        while !std::fs::read(&environment).unwrap().windows(6).any(|part| part == b"=a/run") {
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        let told = nothing_survives("p-7", "a/run");
        let others = [nothing_survives("p-7", "b/run"), nothing_survives("p-8", "a/run")];
        child.kill().unwrap();
        child.wait().unwrap();
        match told {
            Err(StepError::Failed { why, needs_person: true, .. }) => {
                assert!(why.contains(&format!("(process {})", child.id())), "{why}");
            }
            other => panic!("{other:?}"),
        }
        assert_eq!(others, [Ok(()), Ok(())]);
        assert_eq!(nothing_survives("p-7", "a/run"), Ok(()));
    }
}
