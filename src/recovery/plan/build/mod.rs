//! Builds a plan from a plan file, a repository, and the state of this machine. Changes nothing.

mod cluster;
mod component;
pub mod databases;
pub mod filling;
pub mod forecast;
pub mod graph;
pub mod machine_plan;
pub mod placing;
pub mod sql;
pub mod steps;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::str::FromStr as _;

use database::throwaway::Throwaway;
use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::base::monitor::{Event, Interrupt, Monitor};
use engine::base::time::Timestamp;
use engine::browse::choosing;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::choose::name::{Filter, SnapshotName};
use engine::repo::snapshot::{Snapshot, SnapshotError};
use engine::restore::databases::in_use;
use engine::restore::error::InUse;
use engine::restore::guard::Guards;
use engine::restore::guard::trust::REMOVED_KEY;
use engine::restore::options::{RestoreOptions, Selection, literal_pattern};
use engine::restore::plan::items::Action as RestoreAction;
use engine::restore::plan::{RestorePlan, plan as plan_restore};
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::exact_path::{ExactPath, path_of};
use engine::text::format::counted;
use machine::action::CommandLine;

use crate::plan::artefact::{
    Content, Expectations, Files, Image, Part, Pinned, Plan, Reads, Step, Target, Work,
};
use crate::plan::build::component::ComponentContext;
use crate::plan::build::machine_plan::Machine;
use crate::plan::error::PlanError;
use crate::plan::file::model::{Component, OnFailure, PlanFile, TargetKind, Words};
use crate::plan::files;
use crate::plan::forecast::{Forecast, Lost};
use crate::plan::look;
use crate::plan::predict::Observation;
use crate::plan::safeguards::{Safeguards, power_of};
use crate::plan::sandbox;

/// The default number of concurrent steps.
const PARALLEL: usize = 2;
/// The mount point for a machine that is being rebuilt.
pub const BARE_METAL_ROOT: &str = "/mnt/lifeboat";
/// A non-existent path. Files that commands read are sized by planning a restore to it.
const NOWHERE: &str = "/.lifeboat-nowhere";

pub struct Context<'a> {
    pub file: &'a PlanFile,
    pub source: &'a str,
    pub indexed: &'a IndexedRepository,
    /// The host names under which this machine's backups are recorded.
    pub own_hosts: &'a [String],
    pub safeguards: &'a Safeguards,
    /// The directory for restore journals.
    pub state_dir: &'a Path,
    pub history: &'a [Observation],
    pub now: Timestamp,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

pub fn build(context: &Context<'_>) -> Result<Plan, PlanError> {
    let file = context.file;
    let snapshots = pin(context)?;
    let mut target = target(file)?;
    let own = machine_plan::snapshot_of_machine(file, &snapshots, |component| spec_of(file, component));
    let machine = match own {
        Some(snapshot) => Machine::plan(context, snapshot, &target)?,
        None => Machine::default(),
    };
    target.disks = machine.disks.clone();
    let needs = graph::needs(&file.component, file.target.kind == TargetKind::BareMetal);
    let order = graph::order(&needs)?;
    let mut steps: Vec<Step> = Vec::new();
    let mut parts = Vec::new();
    let mut servers: Vec<Throwaway> = Vec::new();
    let mut shortfalls = Vec::new();
    place(&snapshots, &target, &mut steps, &mut parts);
    for name in &order {
        let component = &file.component[name];
        // Actions that need trust refer to the snapshot that they were generated from, whose author is checked when
        // they run.
        let needs_trust = machine_plan::stage_of(&component.kind).and_then(power_of).is_some();
        let snapshot = own.filter(|_| needs_trust).unwrap_or(&snapshots[&spec_of(file, component)]);
        let mut after: Vec<String> = graph::ends_of(&steps, sandbox::COMPONENT);
        after.extend(graph::awaited(&steps, &needs, name));
        let component_context =
            ComponentContext { file, root: &target.root, name, component, snapshot: snapshot.id, after };
        let mut made = placing::volumes(context, &machine, snapshot, &component_context);
        let narrowed = placing::narrow(context, &machine, snapshot, component);
        let component_context =
            ComponentContext { component: narrowed.as_ref().unwrap_or(component), ..component_context };
        if narrowed.is_some() {
            made.extend(make(context, &component_context, snapshot, (&machine, &mut servers), &steps)?);
        }
        for step in &mut made {
            shortfalls.extend(measured(context, step, &component_context, snapshot, &steps)?);
        }
        steps.extend(made);
        if narrowed.is_some() {
            steps.extend(component_context.verifications(&steps, &servers)?);
        }
        parts.push(Part {
            name: name.clone(),
            kind: component.kind.clone(),
            group: component.group.clone(),
            needs: needs[name].iter().cloned().collect(),
            rto_seconds: component.rto.map(|rto| rto.as_secs()),
            rpo_seconds: component.rpo.map(|rpo| rpo.as_secs()),
            snapshot: snapshot.id,
        });
    }
    machine.bind_first(&mut steps);
    let empty = filling::mark(context, &machine, &snapshots, &mut steps)?;
    let steps = graph::sort(steps)?;
    let tools = look::tools(&steps);
    let content = Content {
        name: file.name.clone(),
        file: hash(context.source),
        tool: env!("CARGO_PKG_VERSION").to_owned(),
        repository: context.indexed.repository().id().to_string(),
        snapshots: pinned(&snapshots),
        cleanup: cleanup(file),
        expects: Expectations {
            tools: tools.iter().filter_map(|(name, hash)| Some((name.clone(), hash.clone()?))).collect(),
            disks: machine.found.clone(),
            root: look::root(&target.root)?,
        },
        target,
        parallel: file.parallel.unwrap_or(PARALLEL),
        rto_seconds: file.rto.map(|rto| rto.as_secs()),
        rpo_seconds: file.rpo.map(|rpo| rpo.as_secs()),
        components: parts,
        steps,
    };
    let missing = tools.into_iter().filter(|(_, hash)| hash.is_none()).map(|(name, _)| name).collect();
    let mut forecast = forecast::forecast(context, &content, missing)?;
    forecast.warnings.extend(placing::unfilled(&machine, &content.steps));
    let kept = machine
        .hardware
        .kept
        .iter()
        .map(|point| format!("{point} has survived, and stays as it is: nothing is restored to it"));
    forecast.warnings.extend(
        machine.warnings.into_iter().chain(empty.warnings).chain(kept).chain(machine.hardware.lacks.clone()),
    );
    forecast.hardware = machine.hardware;
    forecast.missing += empty.missing;
    shortfalls.into_iter().for_each(|shortfall| shortfall.note(&mut forecast));
    Plan::new(content, forecast)
}

/// The hash that identifies a plan file's text.
pub fn hash(source: &str) -> String {
    hex::encode(blake3::hash(source.as_bytes()).as_bytes())
}

/// The steps that create the image of a sandbox, if it has one; all other steps come after them.
fn place(
    snapshots: &BTreeMap<String, Snapshot>,
    target: &Target,
    steps: &mut Vec<Step>,
    parts: &mut Vec<Part>,
) {
    let (Some(image), Some(snapshot)) = (&target.image, snapshots.values().next()) else { return };
    let name = sandbox::COMPONENT;
    for action in sandbox::image_actions(image, &target.root) {
        steps.push(Step {
            id: format!("{name}/{}", action.id),
            component: name.to_owned(),
            title: action.title.clone(),
            snapshot: snapshot.id,
            needs: action.needs.iter().map(|id| format!("{name}/{id}")).collect(),
            after: Vec::new(),
            work: Work::Action(Box::new(action)),
            reads: None,
            on_failure: OnFailure::Halt,
            retries: 0,
            retry_delay_seconds: 0,
        });
    }
    parts.push(Part {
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
fn spec_of(file: &PlanFile, component: &Component) -> String {
    component.snapshot.clone().or_else(|| file.snapshot.clone()).unwrap_or_else(|| "latest".into())
}

/// Resolves every snapshot name in the plan file. The result is keyed by those names.
fn pin(context: &Context<'_>) -> Result<BTreeMap<String, Snapshot>, PlanError> {
    let reading = files::reading(context.indexed, context.interrupt);
    let mut found = BTreeMap::new();
    for component in context.file.component.values() {
        let spec = spec_of(context.file, component);
        if let Entry::Vacant(free) = found.entry(spec) {
            let name = SnapshotName::from_str(free.key())
                .map_err(|why| SnapshotError::Time { spec: free.key().clone(), why })?;
            let chosen = if context.file.target.kind == TargetKind::RunningSystem {
                choosing::choose_own(&reading, &name, &Filter::default(), context.own_hosts, context.now)?
            } else {
                choosing::choose(&reading, &name, &Filter::default(), context.now)?
            };
            let skipped = chosen.damage.as_ref().map(|skipped| skipped.text.clone());
            for said in [&skipped, &chosen.warning, &chosen.note].into_iter().flatten() {
                context.monitor.event(Event::Warning(said));
            }
            free.insert(chosen.snapshot);
        }
    }
    Ok(found)
}

fn pinned(snapshots: &BTreeMap<String, Snapshot>) -> Vec<Pinned> {
    let pinned = |(named, snapshot): (&String, &Snapshot)| Pinned {
        id: snapshot.id,
        named: named.clone(),
        host: snapshot.host.clone(),
        time: snapshot.time,
    };
    snapshots.iter().map(pinned).collect()
}

fn target(file: &PlanFile) -> Result<Target, PlanError> {
    let target = &file.target;
    let root = match (&target.root, target.kind) {
        (Some(root), _) => root.clone(),
        (None, TargetKind::RunningSystem) => "/".to_owned(),
        (None, _) => BARE_METAL_ROOT.to_owned(),
    };
    let image = target.image.as_ref().zip(target.size);
    Ok(Target {
        kind: target.kind,
        root: files::below("/", &root).display().to_string(),
        image: image.map(|(path, size_bytes)| Image { path: path.clone(), size_bytes }),
        keep: target.keep,
        disks: Vec::new(),
        protect: machine_plan::protect(file)?,
    })
}

fn cleanup(file: &PlanFile) -> Vec<(Option<String>, CommandLine)> {
    let line = |words: &Words| CommandLine::new(words.0.clone());
    let own = file.component.iter().flat_map(|(name, component)| {
        component.cleanup.iter().map(move |words| (Some(name.clone()), line(words)))
    });
    own.chain(file.cleanup.iter().map(|words| (None, line(words)))).collect()
}

/// The steps that restore one component. Servers that the run starts are added to `servers`.
fn make(
    context: &Context<'_>,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    (machine, servers): (&Machine, &mut Vec<Throwaway>),
    others: &[Step],
) -> Result<Vec<Step>, PlanError> {
    if let Some(action) = &component_context.component.action {
        let step = component_context.action(action.clone(), component_context.after.clone());
        return Ok(vec![Step { after: action.after.clone(), ..step }]);
    }
    match component_context.component.kind.as_str() {
        "files" => Ok(vec![component_context.files()]),
        "command" => Ok(vec![component_context.command()?]),
        "containers" => machine.containers(component_context),
        "databases" => databases::steps(context, component_context, snapshot, servers),
        kind => match machine_plan::stage_of(kind) {
            Some(stage) => machine.steps(component_context, stage, others),
            None => Err(component_context.fault(format!("there is no way to restore {kind}"))),
        },
    }
}

/// Entries that will not be restored exactly.
struct Shortfall {
    count: u64,
    warning: String,
    /// The affected files that are lost to damage.
    lost: Vec<Lost>,
    in_use: Vec<(SnapshotId, InUse)>,
}

impl Shortfall {
    fn note(self, forecast: &mut Forecast) {
        forecast.missing += self.count;
        forecast.lost.extend(self.lost);
        forecast.warnings.extend((self.count > 0).then_some(self.warning));
        let warnings = self.in_use.iter().map(|(_, used)| format!("{}: {}", used.what, used.next));
        forecast.warnings.extend(warnings);
        forecast.in_use.extend(self.in_use);
    }
}

/// Fills in how much `step` reads and writes, and returns any shortfall.
fn measured(
    context: &Context<'_>,
    step: &mut Step,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    earlier: &[Step],
) -> Result<Option<Shortfall>, PlanError> {
    let options = match &step.work {
        Work::Files(files) => {
            files::options(component_context.root, files, context.state_dir, context.indexed)
        }
        Work::Action(_) if !step.entries().is_empty() => {
            let root = files::below(component_context.root, NOWHERE);
            let selection = Selection {
                include: step.entries().into_iter().map(literal_pattern).collect(),
                ..Selection::default()
            };
            RestoreOptions { selection, ..RestoreOptions::new(root, context.state_dir) }
        }
        _ => return Ok(None),
    };
    context.monitor.event(Event::Current(&step.id));
    let source = RepositorySource::new(context.indexed)?;
    let origin = origin_of(snapshot)?;
    let files = if let Work::Files(files) = &step.work { files.as_ref().clone() } else { Files::default() };
    let typed = files::typed_excludes(&files);
    let guards = Guards {
        protected: &context.safeguards.protected,
        trust: context.safeguards.trust_files(context.indexed, snapshot, &files),
        typed_excludes: &typed,
    };
    let planned = plan_restore(&source, &origin, &options, guards, context.monitor, context.interrupt)
        .map_err(|source| PlanError::Restore { component: component_context.name.to_owned(), source })?;
    let (mut amount, packs) = files::amount(&planned);
    if let Work::Files(files) = &mut step.work {
        (files.amount, files.packs) = (amount, packs);
        files.overwritten = files::overwritten(&planned, &options.target);
        files.deleted = files::deleted(&planned);
    } else {
        let is_lost = |path: &String| {
            let is_counted =
                earlier.iter().any(|other| other.overwritten().contains(&ExactPath(path.into())));
            Path::new(path).exists() && !is_counted
        };
        if let Work::Action(action) = &step.work {
            amount.replaced = action.writes.iter().filter(|path| is_lost(path)).count() as u64;
        }
        let paths = step.entries().into_iter().map(str::to_owned).collect();
        step.reads = Some(Box::new(Reads { paths, amount, packs }));
    }
    let mut paths = Vec::new();
    if matches!(&step.work, Work::Files(files) if files.from.is_none()) {
        planned.each(|path, action, _| {
            paths.extend((action == RestoreAction::Lost).then(|| (snapshot.id, path_of(path))));
        });
    }
    let (count, warning) = inexact(&step.id, &planned);
    let in_use: Vec<_> = in_use::databases(&planned).into_iter().map(|used| (snapshot.id, used)).collect();
    let is_short = count > 0 || !in_use.is_empty();
    Ok(is_short.then_some(Shortfall { count, warning, lost: paths, in_use }))
}

/// The number of entries that the step `id` will not restore exactly, and the warning about them.
fn inexact(id: &str, planned: &RestorePlan) -> (u64, String) {
    let (lost, incomplete) = (planned.counts().lost, planned.incomplete().count);
    if planned.withheld().is_of_key() {
        let count = lost + incomplete + planned.counts().refuse;
        let entries = counted(count, "entry", "entries");
        return (count, format!("{id}: {entries} will not be restored exactly; {REMOVED_KEY}"));
    }
    let warning = format!(
        "{id}: {} lost to damage (`lifeboat check --read-data` says more), {} not backed up completely",
        counted(lost, "entry is", "entries are"),
        counted(incomplete, "entry was", "entries were"),
    );
    (lost + incomplete, warning)
}

pub fn pinned_of(content: &Content, id: SnapshotId) -> Option<&Pinned> {
    content.snapshots.iter().find(|pinned| pinned.id == id)
}
