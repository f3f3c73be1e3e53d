//! Plans the rescue of one host, with all its jobs. Nothing is changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use database::resident;
use engine::base::ids::SnapshotId;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::repo::wal::base::has_window;
use engine::restore::error::InUse;
use engine::restore::options::literal_pattern;
use engine::restore::plan::owners::has_accounts;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::exact_path::ExactPath;

use crate::plan::artefact::Plan;
use crate::plan::error::PlanError;
use crate::plan::files::reading;
use crate::plan::forecast::Lost;
use crate::plan::init::databases::{is_dumped, torn};
use crate::rescue::context::Context;
use crate::rescue::error::RescueError;
use crate::rescue::jobs::Job;
use crate::rescue::judge::{NEVER_COMPARED, age};
use crate::rescue::project::{self, Project, Wishes};
use crate::rescue::record::{FILES, Finding, Problem, Rehearsal, Subject, Verdict, check_of};
use crate::rescue::state::{Loading, Rescue, Restored};
use crate::rescue::whole::has_data;
use crate::rescue::{again, file, installed, kept, older, servers, unchanged, used};

/// The check that finds data directories without a dump.
const SERVER_FILES: &str = "files of a database server";
const DOCKER_SETTINGS: &str = "/etc/docker/daemon.json";

/// A host, its plan, and the results of its jobs.
pub struct Host {
    pub name: String,
    /// None if nothing can be restored.
    pub plan: Option<Plan>,
    pub jobs: Vec<Rehearsal>,
    /// Databases that the plan skips, because an earlier rescue has restored them.
    pub restored: Restored,
}

impl Host {
    /// A host for which there is no plan.
    pub fn without_plan(name: &str, jobs: Vec<Rehearsal>) -> Self {
        Self { name: name.to_owned(), plan: None, jobs, restored: Restored::new() }
    }

    /// A host whose backups are too damaged to restore anything.
    pub fn lost(name: &str, jobs: &[Job<'_>], why: &str) -> Self {
        let of = |job: &Job<'_>| {
            let mut rehearsal = job.begun();
            rehearsal.not_compared.push("anything of this host: its backups are damaged".into());
            rehearsal.find(Verdict::Damage, FILES, rehearsal.name.clone(), why);
            rehearsal
        };
        Self::without_plan(name, jobs.iter().map(of).collect())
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
    let mut begun: Vec<Rehearsal> =
        jobs.iter().map(|job| begun(job, root, context)).collect::<Result<_, _>>()?;
    let parts: Vec<(bool, &Snapshot)> = jobs
        .iter()
        .flat_map(|job| job.parts.iter().map(|part| (part.id == job.newest.id, part)))
        .filter(|(_, part)| has_data(part))
        .collect();
    let snapshots: Vec<&Snapshot> = parts.iter().map(|(_, part)| *part).collect();
    let gaps = jobs.iter().flat_map(|job| job.gaps.iter().cloned()).collect();
    let restored = again::restored(context, &snapshots);
    let mut input = HostInput {
        rescue,
        name,
        root,
        parts,
        gaps,
        left: BTreeSet::new(),
        restored,
        projects: BTreeMap::new(),
    };
    input.projects = input.projects(context, &mut begun)?;
    let mut found = begun.clone();
    let mut plan = input.plan(context, &[], &[], &mut found)?;
    // The first plan shows what is damaged or in use. If anything is, a second plan works around it.
    if let Some(first) = &plan {
        let backup =
            unchanged::Context { reading: reading(context.indexed, context.interrupt), snapshots, root };
        let mut used = used::find(first, &begun, context.scratch, &|file| backup.is_unchanged(file));
        used.retain(|file, _| !input.projects.values().any(|project| project.overwrites(file)));
        let (mut lost, mut held) = (first.forecast.lost.clone(), first.forecast.in_use.clone());
        held.retain(|(id, _)| !input.projects.get(id).is_some_and(Project::is_stopped));
        held.retain(|(_, one)| !used.contains_key(&used::file_of(root, &one.below)));
        if !lost.is_empty() || !held.is_empty() || !used.is_empty() {
            input.left = used::dumps(first, &used);
            found = begun;
            let older = older::parts(context, jobs, &lost, &mut found)?;
            for (id, one) in held {
                note_held(id, &one, &mut found);
                lost.extend(one.paths.into_iter().map(|path| (id, path)));
            }
            let ids = || backup.snapshots.iter().copied().chain(&older).map(|part| part.id);
            for (file, kept) in used {
                lost.extend(
                    used::paths(&file, root).iter().flat_map(|path| ids().map(|id| (id, path.clone()))),
                );
                note_kept(file, &kept, root, &mut found);
            }
            plan = input.plan(context, &older, &lost, &mut found)?;
        }
    }
    Ok(Host { name: name.to_owned(), plan, jobs: found, restored: input.restored })
}

/// Reports a database of the snapshot `id` that is not restored, because a program is using it.
fn note_held(id: SnapshotId, held: &InUse, jobs: &mut [Rehearsal]) {
    let why = format!("{}: it was not restored; {}, and repeat this", held.what, held.next);
    let finding = Finding::of_path(Verdict::Partial, &held.below, why).because(Problem::Held);
    jobs.iter_mut().filter(|job| job.uses(id)).for_each(|job| job.add(finding.clone()));
}

/// Reports the database `file` under `root`, which stays as it is.
fn note_kept(file: PathBuf, kept: &used::Kept, root: &Path, jobs: &mut [Rehearsal]) {
    let Some(job) = jobs.iter_mut().find(|job| job.name == kept.job) else { return };
    if kept.is_ours {
        return job.leave_file(file);
    }
    let path = used::path_in(root, &file).unwrap_or_else(|| file.clone());
    let mut finding = Finding::of_path(Verdict::Partial, &path, used::TAKEN).because(Problem::Taken(file));
    if let Some(dump) = &kept.dump {
        (finding.check, finding.subject) = (check_of(dump), Subject::Dump(dump.clone()));
    }
    job.add(finding);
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
    restored: Restored,
    /// The compose projects, by their snapshots.
    projects: BTreeMap<SnapshotId, Project>,
}

impl HostInput<'_> {
    /// Inspects the compose projects in the snapshots. Projects are started only when restoring to the running system.
    fn projects(
        &self,
        context: &Context<'_>,
        jobs: &mut [Rehearsal],
    ) -> Result<BTreeMap<SnapshotId, Project>, RescueError> {
        let has_state = |part: &Snapshot| part.attachments.iter().any(|one| one.kind == KIND_SYSTEM);
        let installs = file::has_system(self.root) && self.parts.iter().any(|(_, part)| has_state(part));
        let configures = self
            .parts
            .iter()
            .any(|(_, part)| project::kind_in(context, part, DOCKER_SETTINGS.as_ref()).is_some());
        let (wishes, mut projects) =
            (Wishes { replaces: self.rescue.replaces, installs, configures }, BTreeMap::new());
        // A snapshot of `/` already restores the container runtime's whole data directory.
        let is_apart = |part: &Snapshot| part.source_paths().iter().all(|source| source != Path::new("/"));
        for (_, part) in self.parts.iter().filter(|(_, part)| self.root == Path::new("/") && is_apart(part)) {
            let Some(job) = jobs.iter_mut().find(|job| job.uses(part.id)) else { continue };
            let record = project::read(context, part, job)?;
            projects
                .extend(record.map(|record| (part.id, Project::here(context, record, part, wishes, job))));
        }
        Ok(projects)
    }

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
        // A project needs its runtime, whose program and settings come with the other jobs.
        parts.sort_by_key(|(_, part)| (self.projects.contains_key(&part.id), part.time));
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
        let (left, restored) = (&self.left, &self.restored);
        let mut adapting = BTreeMap::new();
        for (_, part) in self.parts.iter().filter(|_| root == Path::new("/")) {
            let step = installed::adapting(&reading(context.indexed, context.interrupt), part)?;
            adapting.extend(step.map(|step| (part.id, step)));
        }
        let input = file::Context {
            rescue,
            host,
            root,
            parts,
            spared,
            lost,
            left,
            restored,
            brings_accounts,
            adapting,
        };
        let mut file = file::compose(&input)?;
        let own_data: Vec<PathBuf> = self.projects.values().flat_map(Project::own_data).collect();
        for (suffix, part) in parts {
            // The older parts of a project's job fill in what its newest snapshot lacks.
            let is_of_project =
                self.parts.iter().any(|(_, one)| self.projects.contains_key(&one.id) && one.job == part.job);
            match (self.projects.get(&part.id), file.component.get_mut(&format!("files{suffix}"))) {
                (Some(project), files) => {
                    let inner =
                        Vec::from_iter(own_data.iter().filter(|path| project.surrounds(path)).cloned());
                    if let Some(files) = files {
                        files.exclude.extend(inner.iter().map(literal_pattern));
                    }
                    project.add(&mut file, part, suffix, &inner);
                }
                (None, Some(files)) if !is_of_project => {
                    files.exclude.extend(own_data.iter().map(literal_pattern))
                }
                (None, _) => {}
            }
        }
        if !self.projects.is_empty() {
            file::drop_idle(&mut file);
        }
        Ok(context.plan_possible(file, found)?)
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
        rehearsal.not_restored.extend(
            kept::paths(&reading(context.indexed, context.interrupt), part)?.into_iter().map(ExactPath),
        );
    }
    rehearsal.not_compared.push(NEVER_COMPARED.into());
    Ok(rehearsal)
}

/// The suffix for a snapshot's component names.
pub(super) fn suffix(number: usize, part: &Snapshot, is_newest: bool) -> String {
    let is_plain =
        |name: &&String| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    let job = part.job.as_ref().filter(is_plain).filter(|job| is_newest && !job.ends_with(".paths"));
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
    // A base backup restores the whole data directory; configuration outside it is restored with the files.
    let bases = parts.iter().flat_map(|(_, part)| &part.attachments).filter(|dump| has_window(dump));
    let clusters: Vec<&Path> = bases.filter_map(resident::directory).map(Path::new).collect();
    spared.extend(clusters.iter().map(|directory| format!("{}/*", literal_pattern(directory))));
    let reading = reading(context.indexed, context.interrupt);
    for (_, part) in parts {
        let mut report = |directory: &Path, what: &str| {
            let why = format!("{what}: stop the server, restore them, and start it again");
            let finding = Finding::of_path(Verdict::Partial, directory, why).because(Problem::ServerFiles);
            let finding = Finding { check: SERVER_FILES.into(), ..finding };
            jobs.iter_mut().filter(|job| job.uses(part.id)).for_each(|job| job.add(finding.clone()));
        };
        for directory in servers::directories(&reading, part)? {
            let is_dumped = parts.iter().any(|(_, other)| is_dumped(other, &directory));
            if !is_dumped && !clusters.contains(&directory.as_path()) {
                report(&directory, "these are a database server's own files, and there is no dump of them");
                spared.push(literal_pattern(&directory));
            }
        }
        let earlier = parts.iter().filter(|(_, other)| other.job == part.job && other.time < part.time);
        let dumps = earlier.flat_map(|(_, other)| &other.attachments).filter(|dump| !has_window(dump));
        for directory in BTreeSet::from_iter(dumps.filter_map(resident::directory).map(Path::new)) {
            if servers::was_stopped(&reading, part, directory)? {
                report(directory, "these files of a stopped database server are newer than its last dump");
            }
        }
    }
    spared.extend(parts.iter().flat_map(|(_, part)| torn(part)));
    Ok(spared)
}
