//! Runs a new drill: selects snapshots, test-restores them and stores the signed result.

pub mod boot;
pub mod fleet;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use context::choosing::{self, follow_renames, read_named};
use context::exit::{CommandResult, Failure, Outcome};
use context::guarding::safeguards;
use context::missing_jobs::{Missing, confirmed, is_named, undrilled};
use context::operator::{People, operator};
use context::output::Output;
use context::plan_file::read;
use context::{Context, RepositoryChoice};
use context::{opening, published};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::hex;
use engine::base::role::Role;
use engine::crypto::derive::random_bytes;
use engine::repo::open::prefetch::Purpose;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, series};
use engine::restore::options::Sample;
use engine::store::directory_of;
use engine::sys::file::absolute;
use engine::sys::process;
use engine::sys::space::free;
use engine::text::{escape, format};
use monitoring::health::objectives::Objectives;
use recovery::drill::error::DrillError;
use recovery::drill::prepare::{Prepared, of_plan, of_snapshot};
use recovery::drill::record::Drill;
use recovery::drill::rehearse::execute;
use recovery::drill::scratch::Scratch;
use recovery::drill::tool_less::{self, RESTORE_SCRIPT, Tools};
use recovery::plan::file::model::PlanFile;
use recovery::rescue;
use recovery::rescue::record::{FILES, RECOVERY_TIME, Rehearsal, Verdict};
use recovery::rescue::whole::{is_selected, name_of};

use crate::drill::fleet::Others;
use crate::finish::{Show, begun, keep, objectives, record_and_notify};
use crate::notify::{self, Activity};

/// The options of `lifeboat drill`, whose help explains them.
#[derive(Clone, Debug)]
pub struct Request {
    pub names: Vec<String>,
    pub fleet: bool,
    pub random: bool,
    pub sample: Option<f64>,
    pub dir: Option<PathBuf>,
    pub rto: Option<Duration>,
    pub rpo: Option<Duration>,
    pub without_replica: Vec<String>,
    pub without_cache: bool,
    pub tool_less: bool,
    pub boot: bool,
    pub check: Vec<String>,
    pub boot_timeout: Option<Duration>,
    pub memory: Option<u64>,
    pub secret: Vec<(String, PathBuf)>,
    pub by: Option<String>,
    pub approved_by: Option<String>,
    pub owner: Option<String>,
}

/// A snapshot or plan to drill.
enum Subject {
    Snapshot(Box<Snapshot>),
    Plan(Box<PlanFile>, String),
}

impl Request {
    /// True if the drill is not limited to certain names or to the fleet.
    fn is_of_all(&self) -> bool {
        self.names.is_empty() && !self.fleet
    }
}

pub fn run(request: &Request, context: &Context, show: Show) -> CommandResult {
    let choice = context.repository(None)?;
    let activity = Activity::of_repository("drill", &choice);
    match drill(request, context, &choice, show) {
        Ok(drill) => {
            notify::resolve(context, &activity, None);
            drill.rehearsals.iter().for_each(|one| record_and_notify(one, &drill.id, &activity, context));
            Ok(drill.result.kind().map_or(Outcome::Done, Outcome::Told))
        }
        Err(failure) => {
            let result = Err(failure);
            notify::ended(context, &activity, &result);
            result
        }
    }
}

fn drill(
    request: &Request,
    context: &Context,
    choice: &RepositoryChoice,
    show: Show,
) -> Result<Drill, Failure> {
    context.interrupt()?;
    let (started, state_dir) = (context.clock.now(), context.state_dir()?);
    let repository = opening::able(context, None, Role::Restorer, "restoring files")?.remembering_snapshots();
    let snapshot_list =
        read_named(&repository, if request.fleet || request.is_of_all() { &[] } else { &request.names })?;
    let others = Others::read(context, &repository, &snapshot_list)?;
    let (subjects, missing) = subjects(request, context, &repository, &others, snapshot_list)?;
    let time: String = format::utc(started).chars().filter(|c| !"-:".contains(*c)).collect();
    let id = format!("{time}-{}", hex::encode(&random_bytes::<4>()));
    let (scratch, leftovers) = Scratch::create(&state_dir, &place(request, context), &id)?;
    for leftover in leftovers {
        let dir = escape::path(&leftover.dir);
        match leftover.removal.left.as_slice() {
            [] => context.output.note(&format!("removed {dir}, which an interrupted drill had left")),
            left => context.output.warn(&format!("an interrupted drill left {dir}: {}", left.join(", "))),
        }
    }
    let elsewhere = of_other_machines(&subjects, &repository, context);
    let rehearsed = rehearse(request, context, choice, (repository, subjects), &scratch.dir);
    let has_ended = rehearsed.as_ref().map_or(true, |(.., has_ended)| *has_ended);
    let removal = scratch.remove(has_ended);
    let (repository, mut rehearsals, _) = rehearsed?;
    rehearsals.iter_mut().for_each(|one| set_objectives(one, request, context, (&repository, &others)));
    rehearsals.extend(missing.into_iter().map(|(_, job)| job));
    let ran_by = operator(request.by.as_ref());
    let mut drill = Drill {
        approved_by: request.approved_by.clone(),
        scenario: scenario(request),
        rehearsals,
        elsewhere,
        removed: removal.verified,
        left: removal.left,
        ran_by: ran_by.clone(),
        ..begun(id, started, &repository)
    };
    drill.conclude(request.owner.as_ref().unwrap_or(&ran_by), context.clock.now());
    keep(&mut drill, &repository, &state_dir, context, show)?;
    explain_predecessors(&drill.rehearsals, context);
    Ok(drill)
}

/// The names of the subjects that another machine has backed up. The host name alone is not enough, because a backup
/// can specify any name.
fn of_other_machines(subjects: &[Subject], repository: &Repository, context: &Context) -> Vec<String> {
    let (own, names) = (repository.machine_id(), [process::host_name(), choosing::host(context)]);
    let name = |subject: &Subject| {
        let Subject::Snapshot(snapshot) = subject else { return None };
        let ids = snapshot.machine.as_ref().zip(own.as_ref());
        let is_own = ids.is_some_and(|(machine, own)| machine.is(own));
        (!is_own && !names.contains(&snapshot.host)).then(|| name_of(snapshot))
    };
    subjects.iter().filter_map(name).collect()
}

/// Explains a missed RPO of a machine whose host name another machine has used since.
fn explain_predecessors(rehearsals: &[Rehearsal], context: &Context) {
    let is_late = |one: &Rehearsal| one.rpo_wanted_seconds.is_some_and(|limit| one.rpo_seconds > limit);
    let key = |one: &Rehearsal| Some((one.snapshots.first()?.host.clone(), one.job.clone()?));
    for old in rehearsals.iter().filter(|one| is_late(one) && key(one).is_some()) {
        if let Some(new) = rehearsals.iter().find(|new| !is_late(new) && key(new) == key(old)) {
            context.output.note(&format!(
                "{} shares its host name with a newer machine. A replaced machine is drilled until 14 days \
                 after its last backup; to drill only the newer one: lifeboat drill {}",
                escape::text(&old.name),
                escape::shell(&new.name)
            ));
        }
    }
}

/// The directory to restore into: `--dir`, or else the temporary directory with the most free space.
fn place(request: &Request, context: &Context) -> PathBuf {
    let usual = [context.environment.path("TMPDIR").unwrap_or_else(|| "/tmp".into()), "/var/tmp".into()];
    let room = |dir: &PathBuf| free(dir).map_or(0, |free| free.bytes);
    let largest = usual.into_iter().max_by_key(room).unwrap_or_default();
    let dir = request.dir.clone().unwrap_or(largest);
    absolute(dir)
}

/// The snapshots and plans selected by the arguments, and the selected jobs that have no backup.
fn subjects(
    request: &Request,
    context: &Context,
    repository: &Repository,
    others: &Others,
    mut snapshot_list: SnapshotList,
) -> Result<(Vec<Subject>, Vec<Missing>), Failure> {
    if !request.names.is_empty() {
        follow_renames(context, repository, &mut snapshot_list, &request.names);
    }
    if let Some(damage) = snapshot_list.damage(|_| true) {
        context.skip(&damage);
    }
    let now = context.clock.now();
    snapshot_list.wrong_dates(now).iter().for_each(|warning| context.output.warn(warning));
    let mut newest = snapshot_list.newest_of_each(now);
    newest.sort_by_key(|snapshot| name_of(snapshot));
    let own = |snapshot: &Snapshot| {
        let all: Vec<&Snapshot> =
            snapshot_list.snapshots.iter().filter(|other| series(other) == series(snapshot)).collect();
        let number = u64::from_le_bytes(random_bytes()) % all.len() as u64;
        let chosen = if request.random { all[number as usize] } else { snapshot };
        Subject::Snapshot(Box::new(chosen.clone()))
    };
    let mut missing = confirmed(context, repository, &snapshot_list, |snapshot_list| {
        let mut missing = undrilled(context, repository, snapshot_list)?;
        missing.retain(|job| request.is_of_all() || request.names.iter().any(|name| is_named(name, job)));
        Ok(missing)
    })?;
    others.correct(&mut missing, request, now);
    for one in snapshot_list.unreadable.iter().filter(|one| snapshot_list.missing.contains(&one.id)) {
        let mut lost = Rehearsal { name: one.host.clone(), ..Rehearsal::default() };
        lost.find(
            Verdict::Damage,
            FILES,
            format!("snapshot {}", one.id.short()),
            format!("{}, and may be the newest", one.why),
        );
        missing.push((one.host.clone(), lost));
    }
    // A job's name does not select hosts on which the job is paused or retired.
    let is_meant = |name: &str, one: &Snapshot| {
        is_selected(name, one) && !(one.job.as_deref() == Some(name) && others.rests(one))
    };
    let mut subjects = Vec::new();
    for name in &request.names {
        if Path::new(name).is_file() {
            let (source, file) = read(Path::new(name), context)?;
            subjects.push(Subject::Plan(Box::new(file), source));
            continue;
        }
        let before = subjects.len();
        subjects.extend(newest.iter().filter(|one| is_meant(name, one)).map(|snapshot| own(snapshot)));
        if subjects.len() == before && !missing.iter().any(|job| is_named(name, job)) {
            let there: Vec<String> = newest.iter().map(|one| name_of(one)).collect();
            return Err(Failure::usage(format!("no job, host or plan file is called {name}"))
                .hint(format!("there are snapshots of {}", there.join(", "))));
        }
    }
    let is_wanted = |one: &Snapshot| request.is_of_all() || request.fleet && others.covers(one);
    let is_due = |one: &Snapshot| !others.rests(one) && !request.names.iter().any(|name| is_meant(name, one));
    subjects.extend(newest.iter().filter(|one| is_wanted(one) && is_due(one)).map(|snapshot| own(snapshot)));
    if subjects.is_empty() && newest.is_empty() {
        Err(Failure::usage("there are no snapshots yet, so there is nothing to rehearse"))
    } else if subjects.is_empty() && missing.is_empty() {
        let why =
            if request.fleet { "paused, retired, or not covered by --fleet" } else { "paused or retired" };
        Err(Failure::usage(format!("every job is {why}, so there is nothing to rehearse"))
            .hint("`lifeboat host list` shows them; a host that is named is drilled all the same"))
    } else {
        Ok((subjects, missing))
    }
}

fn scenario(request: &Request) -> Vec<String> {
    let mut scenario: Vec<String> =
        request.without_replica.iter().map(|name| format!("the replica {name} is lost")).collect();
    let told = [
        (request.without_cache, "a new machine, without local index and state".to_owned()),
        (request.tool_less, "no Lifeboat, but Python, age and zstd".to_owned()),
        (request.boot, "the machine is started from its backup".to_owned()),
        (request.random, "a snapshot chosen at random".to_owned()),
        (request.sample.is_some(), format!("{}% of the files", request.sample.unwrap_or_default())),
    ];
    scenario.extend(told.into_iter().filter(|(is_so, _)| *is_so).map(|(_, what)| what));
    scenario
}

/// Reopens `own` for the simulated scenario: with fewer replicas, or without local cache and state.
fn reduced(
    request: &Request,
    context: &Context,
    choice: &RepositoryChoice,
    own: &Repository,
    scratch: &Path,
) -> Result<Repository, Failure> {
    if request.without_replica.is_empty() && !request.without_cache {
        return Ok(own.clone());
    }
    let mut left = choice.clone();
    for name in &request.without_replica {
        let before = left.replicas.len();
        left.replicas.retain(|replica| replica.name != *name);
        if left.replicas.len() == before {
            let there: Vec<&str> = choice.replicas.iter().map(|replica| replica.name.as_str()).collect();
            return Err(Failure::usage(format!("the repository has no replica {name}")).hint(format!(
                "it has {}: {}",
                format::counted(there.len() as u64, "replica", "replicas"),
                there.join(", ")
            )));
        }
    }
    if !choice.replicas.is_empty() && left.replicas.is_empty() {
        return Err(Failure::usage("without any replica there is nothing to restore from"));
    }
    let mut paths = LocalPaths { state: scratch.join("state"), ..context.local_paths()? };
    if request.without_cache {
        paths.cache = scratch.join("cache");
    }
    let (client, config) = opening::in_use(context, &left)?;
    let fingerprint = own.config().fingerprint().to_hex();
    Ok(Repository::from_parts(client, config?, own.keyring().clone(), Some(&fingerprint), paths)?
        .remembering_snapshots())
}

/// Drills every subject. Returns the repository to store the evidence in, the results, and whether all child processes
/// have exited.
fn rehearse(
    request: &Request,
    context: &Context,
    choice: &RepositoryChoice,
    (repository, subjects): (Repository, Vec<Subject>),
    scratch: &Path,
) -> Result<(Repository, Vec<Rehearsal>, bool), Failure> {
    let begun = Instant::now();
    let used = reduced(request, context, choice, &repository, scratch)?;
    let indexed: IndexedRepository = used.load_for_reading(Purpose::Other)?;
    let opening_seconds = begun.elapsed().as_secs_f64();
    // Starting a machine takes long enough for its steps to be of interest.
    let quiet = context.output.quiet || context.output.verbose == 0 && !request.boot;
    let people = People::new(Output { quiet, ..context.output }, request.secret.clone());
    let (progress, host) = (context.output.progress(), choosing::host(context));
    let seed = u64::from_le_bytes(random_bytes());
    let sample = request.sample.map(|percent| Sample { per_million: (percent * 1e4) as u32, seed });
    let rehearsing = rescue::context::Context {
        indexed: &indexed,
        scratch,
        safeguards: &safeguards(choice, context)?,
        sample,
        operator: &people,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        clock: context.clock,
        host: &host,
    };
    let (mut rehearsals, has_ended) = if request.tool_less {
        without_tool(&rehearsing, context, choice, &subjects).map(|rehearsals| (rehearsals, true))
    } else if request.boot {
        let snapshots = subjects.iter().map(|subject| match subject {
            Subject::Snapshot(snapshot) => Ok(snapshot.as_ref()),
            Subject::Plan(..) => Err(Failure::usage("--boot needs a host or a job, not a plan")),
        });
        let snapshots: Vec<&Snapshot> = snapshots.collect::<Result<_, _>>()?;
        boot::rehearse(request, &rehearsing, context, &snapshots).map(|rehearsals| (rehearsals, true))
    } else {
        with_plans(&rehearsing, context, &subjects)
    }?;
    progress.finish();
    for rehearsal in rehearsals.iter_mut().filter(|_| !request.tool_less) {
        rehearsal.machine_seconds += opening_seconds;
        rehearsal.rto_seconds += opening_seconds;
    }
    Ok((repository, rehearsals, has_ended))
}

/// Sets the RPO and RTO limits from the options, or else the objectives of the job on its own host.
fn set_objectives(
    rehearsal: &mut Rehearsal,
    request: &Request,
    context: &Context,
    (repository, others): (&Repository, &Others),
) {
    let wanted = match others.objectives(rehearsal) {
        Some((wanted, rests)) => {
            // A host running an earlier release has sent no host report, but may have published its configuration.
            let published =
                || published::rpo(repository, &rehearsal.snapshots.first()?.host, rehearsal.job.as_deref()?);
            Objectives { rpo: wanted.rpo.or_else(published).filter(|_| !rests && !request.random), ..wanted }
        }
        None => objectives(context, rehearsal.job.as_deref()),
    };
    rehearsal.rpo_wanted_seconds = request.rpo.or(wanted.rpo).map(|wanted| wanted.as_secs());
    rehearsal.rto_wanted_seconds = request.rto.or(wanted.rto).map(|wanted| wanted.as_secs());
    if request.rto.is_some() && rehearsal.is_sample {
        let why = "--rto was given, but only a sample was restored";
        rehearsal.record(CheckRecord::required(RECOVERY_TIME, CheckResult::not_checked(why)));
    }
}

fn with_plans(
    rehearsing: &rescue::context::Context<'_>,
    context: &Context,
    subjects: &[Subject],
) -> Result<(Vec<Rehearsal>, bool), Failure> {
    let prepare = |(number, subject): (usize, &Subject)| match subject {
        Subject::Snapshot(snapshot) => of_snapshot(rehearsing, snapshot, number),
        Subject::Plan(file, source) => of_plan(rehearsing, (**file).clone(), source, number),
    };
    let prepared: Vec<Prepared> = subjects.iter().enumerate().map(prepare).collect::<Result<_, _>>()?;
    let needed = prepared.iter().map(Prepared::expect_room).collect::<Result<Vec<u64>, DrillError>>()?;
    let (needed, place) = (needed.into_iter().max().unwrap_or(0), escape::path(rehearsing.scratch));
    context.output.detail(&format!("restoring into {place}, which takes up to {}", format::size(needed)));
    let (mut rehearsals, mut all_ended) = (Vec::new(), true);
    for prepared in prepared {
        let (rehearsal, has_ended) = execute(rehearsing, prepared)?;
        rehearsals.push(rehearsal);
        all_ended &= has_ended;
    }
    Ok((rehearsals, all_ended))
}

fn without_tool(
    rehearsing: &rescue::context::Context<'_>,
    context: &Context,
    choice: &RepositoryChoice,
    subjects: &[Subject],
) -> Result<Vec<Rehearsal>, Failure> {
    let unfit = |what: &str| Failure::usage(format!("--tool-less needs {what}"));
    let repository = directory_of(&choice.url)
        .ok_or_else(|| unfit("a repository in a local directory").hint("copy it there first"))?;
    let identity = choice.identity_files.first().ok_or_else(|| unfit("an age identity file (--identity)"))?;
    let (repository, identity) = (absolute(&repository), absolute(identity));
    let tools = Tools { repository: &repository, identity: &identity, script: RESTORE_SCRIPT };
    let mut rehearsals = Vec::new();
    for (number, subject) in subjects.iter().enumerate() {
        let Subject::Snapshot(snapshot) = subject else { return Err(unfit("a job or a host, not a plan")) };
        let needed = format::size(snapshot.statistics.total_bytes);
        context
            .output
            .note(&format!("restoring {} with restore.py, which takes {needed}", name_of(snapshot)));
        rehearsals.push(tool_less::rehearse(rehearsing, &tools, snapshot, number)?);
    }
    Ok(rehearsals)
}
