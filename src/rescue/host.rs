//! Plans the rescue of one host, with all its jobs, and runs that plan.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::plan::apply::Options;
use crate::plan::apply::record::RunRecord;
use crate::plan::artefact::{Plan, Step, Work};
use crate::plan::build::forecast::UNVERIFIED;
use crate::plan::error::PlanError;
use crate::plan::file::model::PlanFile;
use crate::plan::files::reading;
use crate::plan::forecast::Lost;
use crate::plan::init::databases::torn;
use crate::repo::attachment::KIND_SYSTEM;
use crate::repo::snapshot::Snapshot;
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::jobs::Job;
use crate::rescue::judge::{NEVER_COMPARED, age, applied, examine, judge};
use crate::rescue::record::{Rehearsal, Verdict};
use crate::rescue::state::{Loading, Rescue};
use crate::rescue::used::NOT_RESTORED;
use crate::rescue::whole::{DATABASE, FILES, components, database_of};
use crate::rescue::{file, kept, older, servers, unchanged, used};
use crate::restore::options::literal_pattern;
use crate::restore::owners::has_accounts;
use crate::restore::repository::{RepositorySource, origin_of};

/// The check that finds data directories without a dump.
pub const SERVER_FILES: &str = "files of a database server";

/// A host, its plan, and the results of its jobs.
pub struct Host {
    pub name: String,
    /// None if nothing can be restored.
    pub plan: Option<Plan>,
    pub jobs: Vec<Rehearsal>,
}

impl Host {
    /// A host whose backups are too damaged to restore anything.
    pub fn lost(name: &str, jobs: &[Job<'_>], why: &str) -> Self {
        let of = |job: &Job<'_>| {
            let mut rehearsal = job.begun();
            rehearsal.not_compared.push("anything of this host: its backups are damaged".into());
            rehearsal.find(Verdict::Damage, FILES, rehearsal.name.clone(), why);
            rehearsal
        };
        Self { name: name.to_owned(), plan: None, jobs: jobs.iter().map(of).collect() }
    }
}

/// Prepares the rescue of the host `name` into `root`. Databases that cannot be loaded here are left out of
/// the plan and reported as findings of their jobs.
pub fn prepare(
    context: &Context<'_>,
    rescue: &Rescue,
    name: &str,
    jobs: &[Job<'_>],
    root: &Path,
) -> Result<Host, RescueError> {
    let begun: Vec<Rehearsal> = jobs.iter().map(|job| begun(job, root, context)).collect::<Result<_, _>>()?;
    let parts: Vec<(bool, &Snapshot)> = jobs
        .iter()
        .flat_map(|job| job.parts.iter().map(|part| (part.id == job.newest.id, part)))
        .filter(|(_, part)| !components(part, "").is_empty())
        .collect();
    let gaps = jobs.iter().flat_map(|job| job.gaps.iter().cloned()).collect();
    let mut component_context = HostInput { rescue, name, root, parts, gaps, left: BTreeSet::new() };
    let mut found = begun.clone();
    let mut plan = component_context.plan(context, &[], &[], &mut found)?;
    let snapshots = component_context.parts.iter().map(|(_, part)| *part).collect();
    let backup = unchanged::Context { reading: reading(context.indexed, context.interrupt), snapshots, root };
    let find = |plan| used::find(plan, &begun, context.scratch, &|file| backup.is_unchanged(file));
    let used = plan.as_ref().map_or_else(BTreeMap::new, find);
    component_context.left = plan.as_ref().map_or_else(BTreeSet::new, |plan| used::dumps(plan, &used));
    let (mut lost, mut in_use) = plan.as_mut().map_or_else(Default::default, |plan| {
        (std::mem::take(&mut plan.forecast.lost), std::mem::take(&mut plan.forecast.in_use))
    });
    in_use.retain(|(_, one)| !used.contains_key(&used::file_of(&root.to_string_lossy(), &one.below)));
    if !lost.is_empty() || !in_use.is_empty() || !used.is_empty() {
        found = begun;
        let older = older::parts(context, jobs, &lost, &mut found)?;
        for (id, used) in in_use {
            let is_its = |job: &&mut Rehearsal| job.snapshots.iter().any(|tested| tested.id == id);
            let why = format!("{}: {NOT_RESTORED}; {}, and repeat this", used.what, used.next);
            found.iter_mut().filter(is_its).for_each(|job| {
                job.find(Verdict::Partial, FILES, &used.below, &why);
            });
            lost.extend(used.paths.into_iter().map(|path| (id, path)));
        }
        let ids = || {
            component_context.parts.iter().map(|(_, part)| part.id).chain(older.iter().map(|part| part.id))
        };
        for (file, kept) in used {
            lost.extend(used::paths(&file, root).iter().flat_map(|path| ids().map(|id| (id, path.clone()))));
            let Some(job) = found.iter_mut().find(|one| one.name == kept.job) else { continue };
            let below = file.strip_prefix(job.target.trim_end_matches('/')).unwrap_or(&file);
            match &kept.fails {
                Some(check) => job.find(Verdict::Partial, check, below, used::TAKEN),
                None => job.leave(file),
            }
        }
        plan = component_context.plan(context, &older, &lost, &mut found)?;
    }
    Ok(Host { name: name.to_owned(), plan, jobs: found })
}

/// The input for the plan of one host.
struct HostInput<'a> {
    rescue: &'a Rescue,
    name: &'a str,
    root: &'a Path,
    /// Pairs of (is the job's newest, snapshot trimmed to the parts to restore).
    parts: Vec<(bool, &'a Snapshot)>,
    /// Empty mount points of disks that a snapshot lacks.
    gaps: Vec<Lost>,
    /// Dumps that are skipped because their databases are in use.
    left: BTreeSet<Loading>,
}

impl HostInput<'_> {
    /// Builds the plan, taking `lost` paths from `older` snapshots; `None` if nothing can be restored.
    fn plan(
        &self,
        context: &Context<'_>,
        older: &[Snapshot],
        lost: &[Lost],
        found: &mut [Rehearsal],
    ) -> Result<Option<Plan>, RescueError> {
        let mut parts = self.parts.clone();
        parts.extend(older.iter().map(|part| (false, part)));
        parts.sort_by_key(|(_, part)| part.time);
        let suffixed = |(number, (is_newest, part))| (suffix(number, part, is_newest), part);
        let parts: Vec<(String, &Snapshot)> = parts.into_iter().enumerate().map(suffixed).collect();
        if parts.is_empty() {
            return Ok(None);
        }
        let (rescue, host, root) = (self.rescue, self.name, self.root);
        let spared = spared(context, &parts, root, found)?;
        let source = RepositorySource::new(context.indexed).map_err(PlanError::from)?;
        let has_accounts =
            |part: &Snapshot| origin_of(part).is_ok_and(|origin| has_accounts(&source, &origin, None));
        let brings_accounts = parts.iter().any(|(_, part)| has_accounts(part));
        let (parts, spared, lost) = (&parts[..], &spared[..], &[lost, &self.gaps].concat());
        let context_of_file = file::Context { rescue, host, root, parts, spared, lost, brings_accounts };
        let (text, mut file) = file::write(&context_of_file)?;
        file.component.retain(|_, component| {
            let is_of = |(id, name): &Loading| {
                component.snapshot == Some(id.to_string()) && component.only.contains(name)
            };
            !self.left.iter().any(is_of)
        });
        built(context, &text, file, found)
    }
}

fn begun(job: &Job<'_>, root: &Path, context: &Context<'_>) -> Result<Rehearsal, RescueError> {
    let mut rehearsal = job.begun();
    rehearsal.target = root.display().to_string();
    rehearsal.rpo_seconds = age(&rehearsal, context.clock.now());
    if !file::has_system(root) && job.newest.attachments.iter().any(|one| one.kind == KIND_SYSTEM) {
        rehearsal.not_compared.push(
            "packages, accounts and units: the target has no operating system (see lifeboat-rebuild(7))"
                .into(),
        );
    }
    for part in job.parts.iter().filter(|_| file::has_system(root)) {
        rehearsal.not_restored.extend(kept::paths(&reading(context.indexed, context.interrupt), part)?);
    }
    rehearsal.not_compared.push(NEVER_COMPARED.into());
    Ok(rehearsal)
}

/// The suffix for a snapshot's component names.
fn suffix(number: usize, part: &Snapshot, is_newest: bool) -> String {
    let is_plain =
        |name: &&String| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    let job = part.job.as_ref().filter(is_plain).filter(|_| is_newest);
    job.map_or_else(|| format!("-{number}.paths"), |job| format!("-{job}"))
}

/// Patterns of files not to restore: lifeboat's own files and, if the target is an installed system, database
/// servers' data files.
fn spared(
    context: &Context<'_>,
    parts: &[(String, &Snapshot)],
    root: &Path,
    jobs: &mut [Rehearsal],
) -> Result<Vec<String>, RescueError> {
    let mut spared = file::below(root, context.safeguards.protected.left_alone().iter().map(AsRef::as_ref));
    if !file::has_system(root) {
        return Ok(spared);
    }
    let dumped: Vec<String> = parts.iter().flat_map(|(_, part)| torn(part)).collect();
    for (_, part) in parts {
        for directory in servers::directories(&reading(context.indexed, context.interrupt), part)? {
            if dumped.iter().any(|pattern| *pattern == format!("{directory}/*")) {
                continue;
            }
            let why = "these are a database server's own files, and there is no dump of them: stop the \
                server, restore them, and start it again";
            jobs.iter_mut().filter(|job| is_of(job, part)).for_each(|job| {
                job.find(Verdict::Partial, SERVER_FILES, &directory, why);
            });
            spared.push(literal_pattern(&directory));
        }
    }
    spared.extend(dumped);
    Ok(spared)
}

fn is_of(job: &Rehearsal, snapshot: &Snapshot) -> bool {
    job.snapshots.iter().any(|tested| tested.id == snapshot.id)
}

/// Builds the plan for `file`, without databases that cannot be loaded here; `None` if nothing is left.
fn built(
    context: &Context<'_>,
    source: &str,
    mut file: PlanFile,
    jobs: &mut [Rehearsal],
) -> Result<Option<Plan>, RescueError> {
    while file.component.values().any(|component| component.kind != "command") {
        match context.plan(&file, source) {
            Ok(mut plan) => {
                // Drop the "unverified" warning: a rescue runs its own comparison and reports any gaps.
                plan.forecast.warnings.retain(|warning| !warning.starts_with(UNVERIFIED));
                return Ok(Some(plan));
            }
            Err(PlanError::Component { component, why }) if component.starts_with(DATABASE) => {
                let Some(left_out) = file.component.remove(&component) else { break };
                let name = left_out.only.first().cloned().unwrap_or(component);
                let id = left_out.snapshot.unwrap_or_default();
                let is_its = |job: &&mut Rehearsal| job.snapshots.iter().any(|one| one.id.to_string() == id);
                if let Some(job) = jobs.iter_mut().find(is_its) {
                    let check = format!("database {name}");
                    job.not_compared.push(check.clone());
                    job.find(Verdict::Partial, &check, name, why);
                }
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(None)
}

/// Runs the plan of `host`, and compares each job right after it was restored. `begins` receives the dumps
/// that are about to be loaded, whose databases do not exist yet. Returns false if a step waits for a person,
/// so that the rescue is not over.
pub fn execute(
    context: &Context<'_>,
    host: &mut Host,
    confirmed: &[String],
    begins: &mut dyn FnMut(BTreeSet<Loading>) -> Result<(), RescueError>,
) -> Result<bool, RescueError> {
    let Some(plan) = &host.plan else { return Ok(true) };
    let mut options = Options { confirmed: confirmed.to_vec(), ..Options::default() };
    let (steps, mut record) = (&plan.content.steps, None);
    let is_load = |step: &Step| step.component.starts_with(DATABASE);
    for step in steps {
        if !is_load(step) {
            options.only.push(step.id.clone());
        }
        let Work::Files(files) = &step.work else { continue };
        let restored = apply_despite_failures(context, plan, &mut options, &mut host.jobs)?;
        let known = restored.steps.iter().find(|known| known.id == step.id);
        if let Some(job) = job_of(&mut host.jobs, step) {
            examine(context, plan, (step, files), known, job)?;
        }
        if !known.is_some_and(|known| known.is_done()) {
            // The comparison lists whatever is missing; everything else is still restored.
            options.assume_done.push(step.id.clone());
        }
        record = (options.only.len() == steps.len()).then_some(restored);
    }
    if steps.iter().any(is_load) {
        let looks = steps.iter().filter(|step| is_load(step) && step.id.ends_with(":begin"));
        options.only.extend(looks.map(|step| step.id.clone()));
        let looked = if options.only.is_empty() {
            None
        } else {
            Some(apply_despite_failures(context, plan, &mut options, &mut host.jobs)?)
        };
        begins(free(plan, looked.as_ref()))?;
    }
    options.only.clear();
    let record = match record {
        Some(record) => record,
        None => apply_despite_failures(context, plan, &mut options, &mut host.jobs)?,
    };
    if record.steps.iter().any(|step| step.state == "waiting") {
        return Ok(false);
    }
    host.jobs.iter_mut().for_each(|job| judge(plan, &record, job));
    Ok(true)
}

/// Applies the plan, and continues after failed steps. Failures to set up the machine, such as an unavailable
/// package, become findings; files and databases are judged elsewhere.
fn apply_despite_failures(
    context: &Context<'_>,
    plan: &Plan,
    options: &mut Options,
    jobs: &mut [Rehearsal],
) -> Result<RunRecord, RescueError> {
    loop {
        let record = applied(context, plan, options)?;
        let mut goes_on = false;
        for (step, known) in plan.content.steps.iter().zip(&record.steps) {
            let is_other = matches!(step.work, Work::Files(_)) || step.component.starts_with(DATABASE);
            if is_other || known.state != "failed" {
                continue;
            }
            // Installers are verbose, and print the cause of a failure on the last line.
            let why = known.why.as_deref().unwrap_or_default();
            let why = why.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
            job_of(jobs, step)
                .into_iter()
                .for_each(|job| job.find(Verdict::Partial, &step.id, &step.title, why));
            options.assume_done.push(step.id.clone());
            goes_on = true;
        }
        if !goes_on {
            return Ok(record);
        }
    }
}

/// The dumps that are safe to load, because their databases do not exist yet or were created by this rescue.
/// A dump qualifies if its `:begin` step succeeded in `looked`.
fn free(plan: &Plan, looked: Option<&RunRecord>) -> BTreeSet<Loading> {
    let has_failed = |step: &Step| {
        let known = looked.and_then(|record| record.steps.iter().find(|known| known.id == step.id));
        step.id.ends_with(":begin") && !known.is_some_and(|known| known.is_done())
    };
    let steps = || plan.content.steps.iter().filter(|step| step.component.starts_with(DATABASE));
    let taken: BTreeSet<&str> =
        steps().filter(|step| has_failed(step)).map(|step| step.component.as_str()).collect();
    let free = steps().filter(|step| !taken.contains(step.component.as_str()));
    free.filter_map(|step| Some((step.snapshot, database_of(step)?.to_owned()))).collect()
}

fn job_of<'a>(jobs: &'a mut [Rehearsal], step: &Step) -> Option<&'a mut Rehearsal> {
    jobs.iter_mut().find(|job| job.snapshots.iter().any(|tested| tested.id == step.snapshot))
}
