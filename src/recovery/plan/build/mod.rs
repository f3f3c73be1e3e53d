//! Builds a plan from a plan file, a repository, and the state of this machine. Changes nothing.

mod cluster;
mod component;
pub(crate) mod databases;
pub(crate) mod forecast;
mod graph;
mod images;
mod logins;
pub(crate) mod machine_plan;
mod network;
pub(crate) mod placement;
mod restored;
mod selection;
mod sql;
mod stale;
mod steps;
pub(crate) mod unfilled;
mod views;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::str::FromStr as _;

use database::throwaway::ThrowawayServer;
use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::base::monitor::{Interrupt, Monitor, MonitorEvent};
use engine::base::time::Timestamp;
use engine::browse::select;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName};
use engine::repo::snapshot::{Snapshot, SnapshotError};
use engine::restore::databases::in_use;
use engine::restore::error::DatabaseInUse;
use engine::restore::guard::RestoreGuards;
use engine::restore::guard::trust::REMOVED_KEY_WARNING;
use engine::restore::options::{RestoreOptions, RestoreSelection, literal_pattern};
use engine::restore::plan::items::EntryAction;
use engine::restore::plan::{RestorePlan, plan as plan_restore};
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::exact_path::{ExactPath, path_of};
use engine::text::format::pluralize;
use machine::action::CommandLine;

use crate::plan::artefact::{
    BuiltPlan, FilesStep, PinnedSnapshot, PlanComponent, PlanContent, PlanStep, PlanTarget, Preconditions,
    SandboxImage, StepInputs, StepWork,
};
use crate::plan::build::component::ComponentContext;
use crate::plan::build::machine_plan::MachinePlan;
use crate::plan::environment;
use crate::plan::error::PlanError;
use crate::plan::file::model::{ComponentSpec, PlanCommand, PlanFailurePolicy, PlanFile, TargetKind};
use crate::plan::files;
use crate::plan::forecast::{DamagedPath, Forecast};
use crate::plan::predict::StepTiming;
use crate::plan::safeguards::{Safeguards, privilege_of};
use crate::plan::sandbox;

/// The default number of concurrent steps.
const DEFAULT_PARALLEL: usize = 2;
/// The mount point for a machine that is being rebuilt.
pub const BARE_METAL_ROOT: &str = "/mnt/lifeboat";
/// A non-existent path. Files that commands read are sized by planning a restore to it.
const NONEXISTENT_PATH: &str = "/.lifeboat-nowhere";

pub struct BuildContext<'a> {
    pub file: &'a PlanFile,
    pub source: &'a str,
    pub indexed: &'a IndexedRepository,
    /// The host names under which this machine's backups are recorded.
    pub own_hosts: &'a [String],
    pub safeguards: &'a Safeguards,
    /// The directory for restore journals.
    pub state_dir: &'a Path,
    pub history: &'a [StepTiming],
    pub now: Timestamp,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

pub fn build(context: &BuildContext<'_>) -> Result<BuiltPlan, PlanError> {
    let file = context.file;
    let snapshots = resolve_snapshots(context)?;
    let mut target = target(file)?;
    let machine_snapshot =
        machine_plan::snapshot_of_machine(file, &snapshots, |component| spec_of(file, component));
    let in_place = file.component.values().filter(|component| placement::is_in_place(component));
    let restored =
        restored::RestoredFiles::new(context, in_place.map(|one| (one, &snapshots[&spec_of(file, one)])));
    let machine = MachinePlan::plan(context, machine_snapshot, (&target, &restored))?;
    target.disks = machine.disks.clone();
    let needs = graph::dependencies(&file.component, file.target.kind == TargetKind::BareMetal);
    let order = graph::component_order(&needs)?;
    let mut steps: Vec<PlanStep> = Vec::new();
    let mut components = Vec::new();
    let mut servers: Vec<ThrowawayServer> = Vec::new();
    let mut shortfalls = Vec::new();
    add_sandbox_steps(&snapshots, &target, &mut steps, &mut components);
    for name in &order {
        let component = &file.component[name];
        // Actions that need trust refer to the snapshot that they were generated from, whose author is checked when
        // they run.
        let needs_trust = machine_plan::stage_of(&component.kind).and_then(privilege_of).is_some();
        let snapshot =
            machine_snapshot.filter(|_| needs_trust).unwrap_or(&snapshots[&spec_of(file, component)]);
        let mut after: Vec<String> = graph::final_steps_of(&steps, sandbox::COMPONENT);
        after.extend(graph::prerequisite_steps(&steps, &needs, name));
        let component_context = ComponentContext {
            file,
            root: &target.root,
            name,
            component,
            snapshot: snapshot.id,
            prerequisites: after,
            can_chroot: !machine.cannot_run_programs,
        };
        let mut new_steps = placement::volume_steps(context, &machine, snapshot, &component_context);
        let narrowed = placement::without_surviving(context, &machine, snapshot, component);
        let component_context =
            ComponentContext { component: narrowed.as_ref().unwrap_or(component), ..component_context };
        if narrowed.is_some() {
            new_steps.extend(component_steps(
                context,
                &component_context,
                snapshot,
                (&machine, &mut servers),
                &steps,
            )?);
        }
        for step in &mut new_steps {
            shortfalls.extend(measure_step(context, step, &component_context, snapshot, &steps)?);
        }
        steps.extend(new_steps);
        if narrowed.is_some() {
            steps.extend(component_context.verify_steps(&steps, &servers)?);
        }
        components.push(PlanComponent {
            name: name.clone(),
            kind: component.kind.clone(),
            group: component.group.clone(),
            needs: needs[name].iter().cloned().collect(),
            rto_seconds: component.rto.map(|rto| rto.as_secs()),
            rpo_seconds: component.rpo.map(|rpo| rpo.as_secs()),
            snapshot: snapshot.id,
        });
    }
    machine.ensure_runnable(&mut steps)?;
    machine.add_bind_dependencies(&mut steps);
    let empty_file_systems = unfilled::mark_empty(context, &machine, &snapshots, &mut steps)?;
    graph::expand_after(&mut steps);
    let steps = graph::sort(steps)?;
    let tools = environment::tool_hashes(&steps);
    let content = PlanContent {
        name: file.name.clone(),
        file: hash(context.source),
        tool: env!("CARGO_PKG_VERSION").to_owned(),
        repository: context.indexed.repository().id().to_string(),
        snapshots: pinned(&snapshots),
        cleanup: cleanup_commands(file),
        expects: Preconditions {
            tools: tools.iter().filter_map(|(name, hash)| Some((name.clone(), hash.clone()?))).collect(),
            disks: machine.expected_disks.clone(),
            root: environment::root_state(&target.root)?,
        },
        target,
        parallel: file.parallel.unwrap_or(DEFAULT_PARALLEL),
        rto_seconds: file.rto.map(|rto| rto.as_secs()),
        rpo_seconds: file.rpo.map(|rpo| rpo.as_secs()),
        components,
        steps,
    };
    let missing = tools.into_iter().filter(|(_, hash)| hash.is_none()).map(|(name, _)| name).collect();
    let mut forecast = forecast::forecast(context, &content, missing)?;
    forecast.warnings.extend(placement::empty_device_warnings(&machine, &content.steps));
    let survivor_warnings = machine
        .hardware
        .kept
        .iter()
        .map(|point| format!("{point} has survived and is left unchanged: nothing is restored to it"));
    forecast.warnings.extend(
        machine
            .warnings
            .into_iter()
            .chain(empty_file_systems.warnings)
            .chain(survivor_warnings)
            .chain(machine.hardware.remarks.clone())
            .chain(machine.hardware.lacks.clone()),
    );
    forecast.hardware = machine.hardware;
    forecast.missing += empty_file_systems.missing_count;
    shortfalls.into_iter().for_each(|shortfall| shortfall.add_to(&mut forecast));
    BuiltPlan::new(content, forecast)
}

/// The hash that identifies a plan file's text.
pub fn hash(source: &str) -> String {
    hex::encode(blake3::hash(source.as_bytes()).as_bytes())
}

/// The steps that create the image of a sandbox, if it has one; all other steps come after them.
fn add_sandbox_steps(
    snapshots: &BTreeMap<String, Snapshot>,
    target: &PlanTarget,
    steps: &mut Vec<PlanStep>,
    components: &mut Vec<PlanComponent>,
) {
    let (Some(image), Some(snapshot)) = (&target.image, snapshots.values().next()) else { return };
    let name = sandbox::COMPONENT;
    for action in sandbox::image_actions(image, &target.root) {
        steps.push(PlanStep {
            id: format!("{name}/{}", action.id),
            component: name.to_owned(),
            title: action.title.clone(),
            snapshot: snapshot.id,
            needs: action.needs.iter().map(|id| format!("{name}/{id}")).collect(),
            after: Vec::new(),
            work: StepWork::Action(Box::new(action)),
            reads: None,
            on_failure: PlanFailurePolicy::Halt,
            retries: 0,
            retry_delay_seconds: 0,
        });
    }
    components.push(PlanComponent {
        name: name.to_owned(),
        kind: "sandbox".to_owned(),
        group: None,
        needs: Vec::new(),
        rto_seconds: None,
        rpo_seconds: None,
        snapshot: snapshot.id,
    });
}

/// The snapshot name that the plan file gives for `component`.
fn spec_of(file: &PlanFile, component: &ComponentSpec) -> String {
    let spec =
        component.snapshot.clone().or_else(|| file.snapshot.clone()).unwrap_or_else(|| "latest".into());
    databases::narrowed_snapshot(component, &spec).unwrap_or(spec)
}

/// Resolves every snapshot name in the plan file. The result is keyed by those names.
fn resolve_snapshots(context: &BuildContext<'_>) -> Result<BTreeMap<String, Snapshot>, PlanError> {
    let reading = files::new_browse_context(context.indexed, context.interrupt);
    let mut snapshots = BTreeMap::new();
    for (title, component) in &context.file.component {
        let spec = spec_of(context.file, component);
        databases::refuse_ambiguous(context, (title, component), &spec)?;
        if let Entry::Vacant(slot) = snapshots.entry(spec) {
            let name = SnapshotName::from_str(slot.key())
                .map_err(|why| SnapshotError::InvalidTime { spec: slot.key().clone(), why })?;
            let chosen = if context.file.target.kind == TargetKind::RunningSystem {
                select::choose_for_this_host(
                    &reading,
                    &name,
                    &SnapshotFilter::default(),
                    context.own_hosts,
                    context.now,
                )?
            } else {
                let filter =
                    SnapshotFilter { own_hosts: context.own_hosts.to_vec(), ..SnapshotFilter::default() };
                select::choose(&reading, &name, &filter, context.now)?
            };
            let skipped = chosen.damage.as_ref().map(|skipped| skipped.text.clone());
            for message in [&skipped, &chosen.warning, &chosen.note].into_iter().flatten() {
                context.monitor.event(MonitorEvent::Warning(message));
            }
            slot.insert(chosen.snapshot);
        }
    }
    Ok(snapshots)
}

fn pinned(snapshots: &BTreeMap<String, Snapshot>) -> Vec<PinnedSnapshot> {
    let pinned = |(named, snapshot): (&String, &Snapshot)| PinnedSnapshot {
        id: snapshot.id,
        named: named.clone(),
        host: snapshot.host.clone(),
        time: snapshot.time,
    };
    snapshots.iter().map(pinned).collect()
}

fn target(file: &PlanFile) -> Result<PlanTarget, PlanError> {
    let target = &file.target;
    let root = match (&target.root, target.kind) {
        (Some(root), _) => root.clone(),
        (None, TargetKind::RunningSystem) => "/".to_owned(),
        (None, _) => BARE_METAL_ROOT.to_owned(),
    };
    let image = target.image.as_ref().zip(target.size);
    Ok(PlanTarget {
        kind: target.kind,
        root: files::path_under_root("/", &root).display().to_string(),
        image: image.map(|(path, size_bytes)| SandboxImage { path: path.clone(), size_bytes }),
        keep: target.keep,
        disks: Vec::new(),
        protect: machine_plan::protected_disks(file)?,
    })
}

fn cleanup_commands(file: &PlanFile) -> Vec<(Option<String>, CommandLine)> {
    let line = |words: &PlanCommand| CommandLine::new(words.0.clone());
    let component_commands = file.component.iter().flat_map(|(name, component)| {
        component.cleanup.iter().map(move |words| (Some(name.clone()), line(words)))
    });
    component_commands.chain(file.cleanup.iter().map(|words| (None, line(words)))).collect()
}

/// The steps that restore one component. Servers that the run starts are added to `servers`.
fn component_steps(
    context: &BuildContext<'_>,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    (machine, servers): (&MachinePlan, &mut Vec<ThrowawayServer>),
    other_steps: &[PlanStep],
) -> Result<Vec<PlanStep>, PlanError> {
    if let Some(action) = &component_context.component.action {
        let step = component_context.action_step(action.clone(), component_context.prerequisites.clone());
        return Ok(vec![PlanStep { after: action.after.clone(), ..step }]);
    }
    match component_context.component.kind.as_str() {
        "files" => Ok(vec![component_context.files_step()]),
        "command" => Ok(vec![component_context.command_step()?]),
        "containers" => images::container_steps(machine.state.as_ref(), component_context),
        "databases" => databases::steps(context, component_context, snapshot, servers),
        kind => match machine_plan::stage_of(kind) {
            Some(stage) => machine.steps(component_context, stage, other_steps),
            None => Err(component_context.error(format!("cannot restore a component of kind {kind}"))),
        },
    }
}

/// Entries that will not be restored exactly.
struct StepShortfall {
    entry_count: u64,
    warning: String,
    /// The affected files that are lost to damage.
    lost: Vec<DamagedPath>,
    in_use: Vec<(SnapshotId, DatabaseInUse)>,
}

impl StepShortfall {
    fn add_to(self, forecast: &mut Forecast) {
        forecast.missing += self.entry_count;
        forecast.lost.extend(self.lost);
        forecast.warnings.extend((self.entry_count > 0).then_some(self.warning));
        let warnings = self.in_use.iter().map(|(_, used)| format!("{}: {}", used.description, used.hint));
        forecast.warnings.extend(warnings);
        forecast.in_use.extend(self.in_use);
    }
}

/// Fills in how much `step` reads and writes, and returns any shortfall.
fn measure_step(
    context: &BuildContext<'_>,
    step: &mut PlanStep,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    earlier_steps: &[PlanStep],
) -> Result<Option<StepShortfall>, PlanError> {
    let options = match &step.work {
        StepWork::Files(files) => {
            files::restore_options(component_context.root, files, context.state_dir, context.indexed)
        }
        StepWork::Action(_) if !step.input_paths().is_empty() => {
            let root = files::path_under_root(component_context.root, NONEXISTENT_PATH);
            let selection = RestoreSelection {
                include: step.input_paths().into_iter().map(literal_pattern).collect(),
                ..RestoreSelection::default()
            };
            RestoreOptions { selection, ..RestoreOptions::new(root, context.state_dir) }
        }
        _ => return Ok(None),
    };
    context.monitor.event(MonitorEvent::CurrentItem(&step.id));
    let source = RepositorySource::new(context.indexed)?;
    let origin = origin_of(snapshot)?;
    let files =
        if let StepWork::Files(files) = &step.work { files.as_ref().clone() } else { FilesStep::default() };
    let user_excludes = files::user_excludes(&files);
    let guards = RestoreGuards {
        protected: &context.safeguards.protected,
        trust: context.safeguards.trust_for_files(context.indexed, snapshot, &files),
        user_excludes: &user_excludes,
    };
    let planned = plan_restore(&source, &origin, &options, guards, context.monitor, context.interrupt)
        .map_err(|source| PlanError::Restore { component: component_context.name.to_owned(), source })?;
    let (mut amount, packs) = files::work_size(&planned);
    if let StepWork::Files(files) = &mut step.work {
        (files.amount, files.packs) = (amount, packs);
        files.overwritten = files::overwritten(&planned, &options.target);
        files.deleted = files::deleted(&planned);
        files.reopened = planned.reopened().map(ExactPath).collect();
    } else {
        let is_lost = |path: &String| {
            let is_counted =
                earlier_steps.iter().any(|other| other.overwritten_paths().contains(&ExactPath(path.into())));
            Path::new(path).exists() && !is_counted
        };
        if let StepWork::Action(action) = &step.work {
            amount.replaced = action.writes.iter().filter(|path| is_lost(path)).count() as u64;
        }
        let paths = step.input_paths().into_iter().map(str::to_owned).collect();
        step.reads = Some(Box::new(StepInputs { paths, amount, packs }));
    }
    let mut paths = Vec::new();
    if matches!(&step.work, StepWork::Files(files) if files.from.is_none()) {
        planned.for_each_change(|path, action, _| {
            paths.extend((action == EntryAction::Lost).then(|| (snapshot.id, path_of(path))));
        });
    }
    let (count, warning) = inexact_entries(&step.id, &planned);
    let in_use: Vec<_> =
        in_use::find_databases_in_use(&planned).into_iter().map(|used| (snapshot.id, used)).collect();
    let has_shortfall = count > 0 || !in_use.is_empty();
    Ok(has_shortfall.then_some(StepShortfall { entry_count: count, warning, lost: paths, in_use }))
}

/// The number of entries that the step `id` will not restore exactly, and the warning about them.
fn inexact_entries(id: &str, planned: &RestorePlan) -> (u64, String) {
    let (lost, incomplete) = (planned.counts().lost, planned.incomplete().count);
    if planned.withheld().is_due_to_removed_key() {
        let count = lost + incomplete + planned.counts().refuse;
        let entries = pluralize(count, "entry", "entries");
        return (count, format!("{id}: {entries} will not be restored exactly; {REMOVED_KEY_WARNING}"));
    }
    let warning = format!(
        "{id}: {} lost to damage (`lifeboat check --read-data` shows details), {} not backed up completely",
        pluralize(lost, "entry is", "entries are"),
        pluralize(incomplete, "entry was", "entries were"),
    );
    (lost + incomplete, warning)
}

fn pinned_of(content: &PlanContent, id: SnapshotId) -> Option<&PinnedSnapshot> {
    content.snapshots.iter().find(|pinned| pinned.id == id)
}
