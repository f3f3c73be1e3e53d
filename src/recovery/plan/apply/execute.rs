//! Executes one step.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use engine::base::error_kind::chain;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::restore::error::RestoreError;
use engine::restore::execute::execute;
use engine::restore::guard::RestoreGuards;
use engine::restore::guard::unsaved::Clearance;
use engine::restore::options::literal_pattern;
use engine::restore::plan::plan as plan_restore;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::restore::summary::RestoreSummary;
use engine::sys::disk;
use engine::sys::mounts;
use engine::sys::parallel::lock;
use engine::sys::process::boot_id;
use engine::sys::target::{TargetDir, TargetRoot};
use engine::text::format::pluralize;
use machine::action::task::FailureCause;
use machine::action::{
    ActionOperation, CommandLine, DiskLocation, DoneCheck, PlanAction, RestoreStage, TargetDisk,
};
use machine::container::record;
use machine::container::recreate::ContainerTask;

use crate::plan::apply::commands::{self, StepRunner};
use crate::plan::apply::log::{Completion, RunEvent};
use crate::plan::apply::shared::StepContext;
use crate::plan::apply::{housekeeping, probes, rebuild_steps, unsaved};
use crate::plan::artefact::{FilesStep, PlanStep, StepWork};
use crate::plan::build::forecast::{timing_key, workload_of};
use crate::plan::disks::ClaimedDisk;
use crate::plan::error::StepError;
use crate::plan::file::model::TargetKind;
use crate::plan::files;
use crate::plan::load::{DumpLoader, LoadOutcome};
use crate::plan::predict::{StepTiming, Workload, timing_category};
use crate::plan::probe::VerifyProbe;
use crate::plan::safeguards::privilege_of;
use crate::plan::sandbox::SandboxNamespaces;
use crate::plan::{disks, sandbox};

/// Maximum failed files listed by name.
const LISTED_MAX: usize = 5;
/// Held while a step replaces a file. Steps run in parallel, but several may edit one file, and all use the same
/// temporary file name.
static FILE_EDIT_LOCK: Mutex<()> = Mutex::new(());

/// How a step was completed and how much work it took.
pub(crate) struct StepResult {
    pub completion: Completion,
    pub timing: Option<StepTiming>,
}

impl StepContext<'_> {
    /// Executes `step`, or its fallback `fallback`. `in_doubt` means an earlier attempt was interrupted.
    pub(crate) fn execute_step(
        &self,
        step: &PlanStep,
        fallback: Option<&PlanAction>,
        attempt: u32,
        in_doubt: bool,
    ) -> Result<StepResult, StepError> {
        let started = Instant::now();
        let content = &self.context.plan.content;
        if in_doubt {
            ensure_no_orphans(&self.context.plan.id, &step.id)?;
        }
        let mut workload = workload_of(step, content);
        let completion = match &step.work {
            StepWork::Verify(verify) => {
                let is_file_probe =
                    matches!(verify.probe, VerifyProbe::Checksum { .. } | VerifyProbe::File { .. });
                let runner =
                    if is_file_probe { self.host_runner(Some(step)) } else { self.runner(Some(step))? };
                probes::verify(&runner, verify)?;
                Completion::Now
            }
            StepWork::Files(files) => {
                workload = self.restore(step, files)?;
                Completion::Now
            }
            StepWork::Action(action) if action.stage == RestoreStage::Databases => {
                self.run_database_action(step, fallback.unwrap_or(action), attempt, in_doubt)?
            }
            StepWork::Action(action) => self.run_action(step, fallback.unwrap_or(action), in_doubt)?,
        };
        let timing = (completion == Completion::Now).then(|| StepTiming {
            method: timing_category(step),
            place: timing_key(content),
            load: workload,
            seconds: started.elapsed().as_secs_f64(),
        });
        Ok(StepResult { completion, timing })
    }

    fn run_action(
        &self,
        step: &PlanStep,
        action: &PlanAction,
        in_doubt: bool,
    ) -> Result<Completion, StepError> {
        if let Some(privilege) = privilege_of(action.stage) {
            let (context, snapshot) = (self.context, self.host_runner(Some(step)).snapshot()?);
            context
                .safeguards
                .authorize_author(context.indexed, &snapshot, privilege)
                .map_err(StepError::failed)?;
        }
        let is_attach = matches!(action.operation, ActionOperation::Attach(_));
        if (in_doubt || action.volatile || action.stage == RestoreStage::Custom) && !is_attach {
            match &action.check {
                Some(check) if self.is_done(step, action, check)? => return Ok(Completion::Already),
                _ if in_doubt && self.needs_decision(step, action) => return Err(in_doubt_error(step)),
                _ => {}
            }
        }
        self.check_target_disks(action)?;
        match &action.operation {
            ActionOperation::Run { commands } => {
                let runner = self.runner(Some(step))?;
                for command in commands {
                    runner.run_checked(command)?;
                }
                self.sync(action)?;
            }
            ActionOperation::Recover(_) | ActionOperation::Replay(_) => {
                return Err(StepError::failed("only a database load step can recover a database".into()));
            }
            ActionOperation::Attach(target) => self.attach(target)?,
            ActionOperation::WriteFile { root, path, contents, mode } => {
                let _guard = lock(&FILE_EDIT_LOCK);
                if let Some((directory, name)) = open_parent(root, path, true)? {
                    directory.replace_file(name, contents.as_bytes(), *mode, None)?;
                }
            }
            ActionOperation::RewriteFile { root, path, rewrite } => {
                let _guard = lock(&FILE_EDIT_LOCK);
                if let Some((directory, name)) = open_parent(root, path, false)? {
                    directory.change_file(name, |old| rewrite.apply(old))?;
                }
            }
            ActionOperation::Inspect(inspection) => self
                .record_problems(step, &rebuild_steps::inspect(&self.host_runner(Some(step)), inspection)?)?,
            ActionOperation::Containers(task) => self.run_container_task(step, task)?,
            ActionOperation::RestoreDisk { path, node } => self.record_problems(
                step,
                &rebuild_steps::restore_disk(&self.host_runner(Some(step)), path, node)?,
            )?,
            ActionOperation::RestoreFiles { target, include } => {
                // The search for these files passes Lifeboat's own directories, which needs no warning.
                let protected_paths = self.context.safeguards.protected.untouched_paths();
                let relative_paths = protected_paths.iter().filter_map(|path| path.strip_prefix(target).ok());
                let exclude = relative_paths
                    .filter(|path| !include.is_empty() && path.parent().is_some())
                    .map(literal_pattern)
                    .collect();
                let files =
                    FilesStep { to: "/".into(), include: include.clone(), exclude, ..FilesStep::default() };
                self.restore_as(step, &files, target)?;
            }
        }
        Ok(Completion::Now)
    }

    fn run_container_task(&self, step: &PlanStep, task: &ContainerTask) -> Result<(), StepError> {
        let browse_context = files::new_browse_context(self.context.indexed, self.context.interrupt);
        let path = SnapPath::parse(format!("{}/{}", record::DIRECTORY, record::FILE_NAME).as_bytes())?;
        let mut bytes = Vec::new();
        cat(&browse_context, &self.host_runner(Some(step)).snapshot()?, &path, &mut bytes)?;
        let project =
            serde_json::from_slice(&bytes).map_err(|error| format!("its record cannot be read: {error}"));
        project.and_then(|project| task.run(&project)).map_err(StepError::failed)
    }

    /// Reports `problems` and records `step` as incomplete, if there are any.
    fn record_problems(&self, step: &PlanStep, problems: &[String]) -> Result<(), StepError> {
        if problems.is_empty() {
            return Ok(());
        }
        problems.iter().for_each(|flaw| self.context.operator.note(&format!("{}: {flaw}", step.id)));
        self.record_incomplete(step, problems.len() as u64, Some(problems.join("; ")))
    }

    fn record_incomplete(
        &self,
        step: &PlanStep,
        entry_count: u64,
        why: Option<String>,
    ) -> Result<(), StepError> {
        lock(&self.incomplete).insert(step.id.clone(), why.clone());
        Ok(self.append_event(&RunEvent::Incomplete { step: step.id.clone(), entries: entry_count, why })?)
    }

    /// Runs a database step with the executor that `database restore` also uses.
    fn run_database_action(
        &self,
        step: &PlanStep,
        action: &PlanAction,
        attempt: u32,
        in_doubt: bool,
    ) -> Result<Completion, StepError> {
        let (context, runner) = (self.context, self.runner(Some(step))?);
        let snapshot = runner.snapshot()?;
        let browse_context = files::new_browse_context(context.indexed, context.interrupt);
        let loader = DumpLoader::new(browse_context, &snapshot, context.safeguards);
        if in_doubt && self.needs_decision(step, action) {
            return if loader.is_done(action, &runner).map_err(StepError::from_load)? {
                Ok(Completion::Already)
            } else {
                Err(in_doubt_error(step))
            };
        }
        if self.may_overwrite(action) {
            self.check_overwrite(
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
        let problem = match loader.execute(action, &runner).map_err(StepError::from_load)? {
            LoadOutcome::AlreadyDone => return Ok(Completion::Already),
            LoadOutcome::Done => None,
            LoadOutcome::DoneWithErrors(errors) => Some(format!("accepted with errors: {errors}")),
            LoadOutcome::FellShort(why) => {
                self.record_problems(step, &[why])?;
                None
            }
            LoadOutcome::Recovered(recovered) => {
                recovered.advice().for_each(|line| context.operator.note(&format!("{}: {line}", step.id)));
                recovered.flaw
            }
        };
        if let Some(problem) = problem {
            context.operator.note(&format!("{}: {problem}", step.id));
            self.record_incomplete(step, 1, None)?;
        }
        self.sync(action)?;
        Ok(Completion::Now)
    }

    /// True if the user must decide whether `step` may run again after an interruption.
    fn needs_decision(&self, step: &PlanStep, action: &PlanAction) -> bool {
        !action.repeatable && !self.steps_to_repeat.contains(&step.id)
    }

    /// Makes the work of `action` durable: the journal may say "done" only once it would survive a crash.
    fn sync(&self, action: &PlanAction) -> Result<(), StepError> {
        let target = &self.context.plan.content.target;
        if !action.volatile && target.kind != TargetKind::Sandbox {
            mounts::sync_below(Path::new(&target.root))?;
        }
        Ok(())
    }

    /// Whether the action's check shows that the work is already done.
    fn is_done(&self, step: &PlanStep, action: &PlanAction, check: &DoneCheck) -> Result<bool, StepError> {
        let command = check.command();
        // An action on a disk that is no longer attached has to be repeated.
        if action.volatile && self.bind_devices(command).is_err() {
            return Ok(false);
        }
        Ok(check.is_met(&self.runner(Some(step))?.run(command)?))
    }

    /// A runner for the commands of `step` or of the cleanup, inside the sandbox if there is one.
    pub(crate) fn runner<'s>(&'s self, step: Option<&'s PlanStep>) -> Result<StepRunner<'s>, StepError> {
        let creates_sandbox = step.is_some_and(|step| step.component == sandbox::COMPONENT);
        let confinement = if creates_sandbox { None } else { self.sandbox_namespaces()? };
        Ok(StepRunner { namespaces: confinement, ..self.host_runner(step) })
    }

    /// A runner for commands on the host itself, regardless of the target.
    fn host_runner<'s>(&'s self, step: Option<&'s PlanStep>) -> StepRunner<'s> {
        StepRunner { shared: self, step, namespaces: None, is_interruptible: true }
    }

    /// A runner for undoing volatile steps. It ignores interrupts and runs outside any sandbox.
    pub(crate) fn teardown_runner(&self) -> StepRunner<'_> {
        StepRunner { is_interruptible: false, ..self.host_runner(None) }
    }

    /// The namespaces for the plan's commands; `None` unless the target is a sandbox. They are created on
    /// first use, because anything mounted after their creation is not visible inside.
    fn sandbox_namespaces(&self) -> Result<Option<Arc<SandboxNamespaces>>, StepError> {
        let target = &self.context.plan.content.target;
        if target.kind != TargetKind::Sandbox {
            return Ok(None);
        }
        let mut confinement = lock(&self.namespaces);
        if confinement.is_none() {
            std::fs::create_dir_all(&target.root)?;
            let programs = self.context.plan.content.steps.iter().filter_map(|step| match &step.work {
                StepWork::Action(action) => action.programs.as_deref(),
                _ => None,
            });
            // Without a sandbox the step does not run, which says nothing about the data.
            let namespaces =
                SandboxNamespaces::start(&target.root, programs).map_err(|error| StepError::Failed {
                    why: chain(&error),
                    needs_operator: false,
                    cause: Some(FailureCause::NotChecked),
                })?;
            *confinement = Some(Arc::new(namespaces));
        }
        Ok(confinement.clone())
    }

    /// Rechecks that every disk `action` destroys may be overwritten, and is still at the device node that
    /// the commands use. The intent to overwrite a disk is recorded durably before the first write.
    fn check_target_disks(&self, action: &PlanAction) -> Result<(), StepError> {
        let content = &self.context.plan.content;
        let mut claimed_disks = lock(&self.claimed_disks);
        let mut newly_claimed = Vec::new();
        for name in &action.destroys {
            let Some(target) = content.target.disks.iter().find(|target| target.disk.name == *name) else {
                return Err(StepError::failed(format!(
                    "the step overwrites the disk {name}, which the plan does not map"
                )));
            };
            let bound_node = lock(&self.bindings).device(name).map(str::to_owned);
            let claim = claimed_disks.get(name).cloned();
            // An image that we attached ourselves does not count as in use by others.
            let attached_image =
                bound_node.as_ref().filter(|_| matches!(target.disk.place, DiskLocation::Image { .. }));
            let effective_claim = claim.clone().or_else(|| attached_image.map(|_| ClaimedDisk::default()));
            let protected_paths = self.context.safeguards.protected.dirs_in_use();
            let candidate = disks::check_overwritable(
                content,
                target,
                &protected_paths,
                effective_claim.as_ref(),
                false,
            )?;
            if let Some(node) = bound_node {
                disks::ensure_at_node(&candidate, &node)?;
            }
            if claim.is_none() {
                newly_claimed
                    .push((name.clone(), ClaimedDisk { identity: candidate.identity, boot: boot_id() }));
            }
        }
        for (disk, entry) in newly_claimed {
            self.append_event(&RunEvent::Overwriting { disk: disk.clone(), begun: entry.clone() })?;
            claimed_disks.insert(disk, entry);
        }
        Ok(())
    }

    fn attach(&self, target: &TargetDisk) -> Result<(), StepError> {
        let device = match &target.place {
            // Check the disk's identity: the remaining steps use it even if they overwrite nothing.
            DiskLocation::Device(identity) => {
                let claim = lock(&self.claimed_disks).get(&target.name).cloned();
                disks::find_claimed(identity, claim.as_ref())?.path
            }
            DiskLocation::Image { path } => self.attach_image(path, target.size_bytes)?,
        };
        lock(&self.bindings).bind(&target.name, &device);
        Ok(())
    }

    fn attach_image(&self, path: &str, size_bytes: u64) -> Result<String, StepError> {
        let file = PathBuf::from(path);
        let runner = self.host_runner(None);
        let device = match disk::disks()?.into_iter().find(|disk| disk.is_backed_by(&file)) {
            Some(disk) => disk.path,
            None => {
                if disk::image_length(&file)?.unwrap_or(0) < size_bytes {
                    let created = std::fs::OpenOptions::new().create(true).append(true).open(&file);
                    created.and_then(|image| image.set_len(size_bytes)).map_err(|error| {
                        StepError::failed(format!("cannot create the image {path}: {error}"))
                    })?;
                }
                let argv = ["losetup", "--find", "--show", "--partscan", "--", path];
                runner.run_checked(&CommandLine::new(argv))?.text().trim().to_owned()
            }
        };
        lock(&self.attached).push(device.clone());
        // Some kernels do not scan partition tables themselves. Ignore errors: there may be no table yet.
        let _ = runner.run(&CommandLine::new(["partx", "--add", "--", &device]));
        Ok(device)
    }

    fn restore(&self, step: &PlanStep, files: &FilesStep) -> Result<Workload, StepError> {
        let root = &self.context.plan.content.target.root;
        files::create_destination_dir(root, files)?;
        self.restore_as(step, files, root)
    }

    fn restore_as(&self, step: &PlanStep, files: &FilesStep, root: &str) -> Result<Workload, StepError> {
        let context = self.context;
        let source = RepositorySource::new(context.indexed)?;
        let snapshot = self.host_runner(Some(step)).snapshot()?;
        let origin = origin_of(&snapshot)?;
        // Each step has its own journals, so that two steps never share one.
        let journal_dir = housekeeping::restore_journal_dir(context.state_dir, &context.plan.id);
        let mut options = files::restore_options(root, files, &journal_dir, context.indexed);
        if context.plan.content.target.kind == TargetKind::Sandbox && !files::supports_devices(root.as_ref())?
        {
            options.skips_devices = true;
            context
                .operator
                .note(&format!("{}: skipping device nodes: they cannot be created here", step.id));
        }
        if context.plan.content.target.kind == TargetKind::RunningSystem {
            files::configure_owners(root, &source, &origin, &mut options)?;
        }
        let guards = RestoreGuards {
            protected: &context.safeguards.protected,
            trust: context.safeguards.trust_for_files(context.indexed, &snapshot, files),
            user_excludes: &files::user_excludes(files),
        };
        let planned = plan_restore(&source, &origin, &options, guards, context.monitor, context.interrupt);
        let planned = planned.map_err(restore_failure)?;
        let counts = *planned.counts();
        let clearance = if self.is_confirmed || files.may_overwrite {
            Clearance::by_consent()
        } else {
            unsaved::clear_if_saved(context, &source, &planned).map_err(restore_failure)?
        };
        let result = execute(&source, &planned, &options, &clearance, context.monitor, context.interrupt);
        let summary = result.map_err(restore_failure)?;
        source.ensure_not_pruned(&snapshot, &summary).map_err(restore_failure)?;
        ensure_complete(&summary)?;
        for warning in summary.warnings.iter().take(LISTED_MAX) {
            context.operator.note(&format!("{}: {warning}", step.id));
        }
        for entry in summary.incomplete.iter().take(LISTED_MAX) {
            context.operator.note(&format!(
                "{}: {} is incomplete: {}",
                step.id,
                entry.full_path(&summary.target),
                entry.why
            ));
        }
        for mount_point in &files.unfilled {
            context.operator.note(&format!("{}: {mount_point} stays empty", step.id));
        }
        let incomplete_count = summary.incomplete_count + files.unfilled.len() as u64;
        if incomplete_count > 0 {
            self.record_incomplete(step, incomplete_count, None)?;
        }
        Ok(Workload {
            bytes: counts.restore_bytes,
            entries: counts.create + counts.update,
            requests: counts.requests,
        })
    }
}

fn in_doubt_error(step: &PlanStep) -> StepError {
    StepError::waiting(format!(
        "an earlier run was interrupted during this step, so it may or may not be done; check, then use \
         --assume-done {0} or --repeat {0}",
        step.id
    ))
}

/// Refuses to repeat a step while programs from an interrupted run are still working on it.
fn ensure_no_orphans(plan: &str, step: &str) -> Result<(), StepError> {
    let orphan_pids: Vec<String> =
        commands::orphaned_processes(plan, step).iter().map(u32::to_string).collect();
    if orphan_pids.is_empty() {
        Ok(())
    } else {
        Err(StepError::waiting(format!(
            "an earlier run was interrupted during this step, and its programs are still running (process \
             {}); wait for them or stop them, then apply the plan again",
            orphan_pids.join(", ")
        )))
    }
}

fn restore_failure(error: RestoreError) -> StepError {
    match error {
        RestoreError::Interrupted => StepError::Interrupted,
        RestoreError::Unsaved(files) => {
            StepError::waiting(format!("{files}; apply the plan again to be asked"))
        }
        error => StepError::failed(chain(&error)),
    }
}

/// A restore that left anything out has failed, because later steps depend on it.
fn ensure_complete(summary: &RestoreSummary) -> Result<(), StepError> {
    let failed_entries: Vec<String> = summary
        .failed
        .iter()
        .chain(&summary.refusals)
        .take(LISTED_MAX)
        .map(|failure| format!("{}: {}", failure.full_path(&summary.target), failure.why))
        .collect();
    let count = summary.failed.len() as u64 + summary.refused;
    if count == 0 {
        return Ok(());
    }
    let count = pluralize(count, "entry was", "entries were");
    Err(StepError::failed(format!("{count} not restored: {}", failed_entries.join("; "))))
}

/// Opens the parent directory of `path` below `root`, without following symlinks, and returns it with the
/// file name. `create_dirs` creates missing directories.
fn open_parent<'p>(
    root: &str,
    path: &'p str,
    create_dirs: bool,
) -> Result<Option<(TargetDir, &'p [u8])>, StepError> {
    let mut names: Vec<&[u8]> = path.split('/').filter(|name| !name.is_empty()).map(str::as_bytes).collect();
    let Some(name) = names.pop() else { return Err(StepError::failed(format!("{path} is not a file path"))) };
    let target = TargetRoot::create(root.as_ref())?;
    let directory =
        if create_dirs && !names.is_empty() { target.make_dirs(&names) } else { target.dir(&names) };
    match directory {
        Ok(directory) => Ok(Some((directory, name))),
        Err(error) if error.is_not_found() && !create_dirs => Ok(None),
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
        let told = ensure_no_orphans("p-7", "a/run");
        let others = [ensure_no_orphans("p-7", "b/run"), ensure_no_orphans("p-8", "a/run")];
        child.kill().unwrap();
        child.wait().unwrap();
        match told {
            Err(StepError::Failed { why, needs_operator: true, .. }) => {
                assert!(why.contains(&format!("(process {})", child.id())), "{why}");
            }
            other => panic!("{other:?}"),
        }
        assert_eq!(others, [Ok(()), Ok(())]);
        assert_eq!(ensure_no_orphans("p-7", "a/run"), Ok(()));
    }
}
