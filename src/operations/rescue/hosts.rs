//! Plans a rescue and runs it, host by host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use context::Context;
use context::exit::Failure;
use context::operator::{ConsoleOperator, operator_name};
use context::safeguards::safeguards;
use context::selection;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::hex;
use engine::base::time::Clock as _;
use engine::base::warnings;
use engine::crypto::derive::random_bytes;
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::repo::snapshot::choose::host_of;
use engine::sys::clock::SystemClock;
use engine::sys::file::create_private_dir;
use engine::sys::lock::{FileLock, FileLockError};
use engine::sys::process;
use engine::sys::process::find_by_environment;
use engine::text::{escape, format};
use machine::action::task::{FailureCause, LoadTask};
use machine::capture::contribute::NOT_COVERED;
use recovery::drill::error::DrillError;
use recovery::drill::record::RecoveryRecord;
use recovery::plan::apply::commands::PLAN_VARIABLE;
use recovery::plan::apply::interrupted;
use recovery::plan::artefact::{BuiltPlan, StepWork};
use recovery::plan::command_env::InheritedEnvironment;
use recovery::plan::files::reading;
use recovery::plan::load::DumpLoader;
use recovery::plan::saved;
use recovery::rescue::host::{self, HostRescue};
use recovery::rescue::jobs::{JobToRestore, jobs, skip_conflicting_dumps};
use recovery::rescue::record::JobRecovery;
use recovery::rescue::state::{DumpKey, RescueState};
use recovery::rescue::{self, modified};

use crate::database_server::start_hint;
use crate::finish::{new_record, objectives};
use crate::rescue::scope::RescueScope;
use crate::rescue::{damaged, database_space, show};

/// How long to wait for the processes of an interrupted session to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Calls `act` with the context for building and running a rescue's plans.
pub(crate) fn with_rescue_context<T>(
    context: &Context,
    indexed: &IndexedRepository,
    secrets: &[(String, PathBuf)],
    act: impl FnOnce(&rescue::context::RescueContext<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (state_dir, host) = (context.state_dir()?, selection::event_host(context));
    let people = ConsoleOperator::new(context.output, secrets.into());
    let progress = context.output.progress();
    let done = act(&rescue::context::RescueContext {
        indexed,
        scratch: &state_dir,
        safeguards: &safeguards(&context.repository(None)?, context)?,
        sample: None,
        operator: &people,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        clock: context.clock,
        host: &host,
    });
    progress.finish();
    done
}

/// Prevents other rescues on this machine until the lock is dropped.
pub(crate) fn lock(state_dir: &Path) -> Result<FileLock, Failure> {
    create_private_dir(state_dir)?;
    FileLock::acquire(&state_dir.join("rescue.lock")).map_err(|error| {
        let failure = Failure::of(error.kind(), &error);
        match error {
            FileLockError::Busy { .. } => failure.hint("another rescue is running on this machine"),
            FileLockError::Sys(_) => failure,
        }
    })
}

pub(crate) fn begin(scope: &RescueScope) -> RescueState {
    let began = SystemClock.now();
    let time: String = format::utc(began).chars().filter(|c| !"-:".contains(*c)).collect();
    RescueState {
        id: format!("{time}-{}", hex::encode(&random_bytes::<4>())),
        began,
        names: scope.names.clone(),
        target: scope.target.clone(),
        disks: scope.disks.clone(),
        until: scope
            .snapshot_list
            .newest_of_each(began)
            .iter()
            .map(|newest| newest.time)
            .max()
            .unwrap_or(began),
        before: None,
        replaces: false,
        plans: Vec::new(),
        loading: BTreeSet::new(),
    }
}

/// Waits for an interrupted session's processes to exit, then abandons its plans, which are rebuilt.
pub(crate) fn end_session(rescue: &RescueState, state_dir: &Path) -> Result<(), Failure> {
    let begun = Instant::now();
    for plan in &rescue.plans {
        let mark = [format!("{PLAN_VARIABLE}={plan}")];
        loop {
            let alive: Vec<String> = find_by_environment(&mark).iter().map(u32::to_string).collect();
            if alive.is_empty() {
                break;
            }
            if begun.elapsed() > EXIT_TIMEOUT {
                let what = format!(
                    "programs of the interrupted rescue are still running: process {}",
                    alive.join(", ")
                );
                return Err(Failure::new(ErrorKind::Waiting, what)
                    .hint("wait for them, or stop them, and run the same command again"));
            }
            thread::sleep(Duration::from_millis(100));
        }
        interrupted::abandon_run(state_dir, plan)?;
    }
    Ok(())
}

/// The jobs that were asked for. Machines that share a host name are kept apart, because their paths may collide.
pub(crate) fn by_host<'a>(
    scope: &'a RescueScope,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<BTreeMap<String, Vec<JobToRestore<'a>>>, Failure> {
    let mut by_host: BTreeMap<String, Vec<JobToRestore<'_>>> = BTreeMap::new();
    let reading = reading(indexed, context.interrupt()?);
    for job in jobs(&scope.snapshot_list, &reading, context.clock.now(), |newest| scope.wants(newest)) {
        by_host.entry(host_of(job.newest)).or_default().push(job);
    }
    Ok(by_host)
}

/// Builds and shows a plan for each host. Fails if there is not enough space for all of them.
pub(crate) fn prepare(
    scope: &mut RescueScope,
    rescue: &mut RescueState,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Vec<HostRescue>, Failure> {
    let damaged = damaged::remove_unrestorable(scope, context, indexed)?;
    let mut by_host = by_host(scope, context, indexed)?;
    skip_conflicting_dumps(by_host.values_mut().flatten());
    let is_alone = by_host.len() == 1;
    let mut hosts = with_rescue_context(context, indexed, &[], |preparing| {
        let prepare = |(name, mut jobs): (String, Vec<JobToRestore<'_>>)| {
            let root = if is_alone { scope.target.clone() } else { scope.target.join(host_for_key(&name)) };
            if rescue::plan_file::has_system(&root) {
                jobs.iter_mut().for_each(JobToRestore::preserve_system_paths);
            }
            match host::prepare(preparing, rescue, &name, &jobs, &root) {
                // Damage to one host does not stop the others from being restored.
                Err(error) if error.kind() == ErrorKind::Damage => {
                    Ok(HostRescue::lost(&name, &jobs, &chain(&error)))
                }
                prepared => {
                    let mut host = prepared?;
                    let is_whole = scope.names.is_empty() || scope.names.contains(&name);
                    if let Some(job) = host.jobs.first_mut().filter(|_| is_whole) {
                        job.not_backed_up = not_backed_up(&jobs, &root);
                    }
                    Ok(host)
                }
            }
        };
        by_host.into_iter().map(prepare).collect::<Result<Vec<HostRescue>, Failure>>()
    })?;
    for (host, job) in &scope.missing {
        match hosts.iter_mut().find(|known| known.name == *host) {
            Some(own) => own.jobs.push(job.clone()),
            None => hosts.push(HostRescue::without_plan(host, vec![job.clone()])),
        }
    }
    damaged::add_findings(&mut hosts, &damaged, scope);
    let plans: Vec<&BuiltPlan> = hosts.iter().filter_map(|host| host.plan.as_ref()).collect();
    show::plan(&escape::path(&rescue.target), &hosts, &plans, context)?;
    if rescue.target != Path::new("/") {
        plans.iter().try_for_each(|plan| warn_of_stopped_servers(plan, scope, context, indexed))?;
    }
    ensure_space(&plans)?;
    database_space::report_space(&plans, &scope.snapshot_list, context)?;
    let state_dir = context.state_dir()?;
    plans.iter().try_for_each(|plan| saved::put(&state_dir, plan).map(drop))?;
    rescue.plans = plans.iter().map(|plan| plan.id.clone()).collect();
    Ok(hosts)
}

/// Data that the machine of `jobs` had at its last backup, but that no job covered.
pub(crate) fn not_backed_up(jobs: &[JobToRestore<'_>], root: &Path) -> Vec<String> {
    let states = jobs.iter().flat_map(|job| &job.newest.attachments).filter(|one| one.kind == KIND_SYSTEM);
    match states.max_by_key(|state| state.time) {
        Some(state) => {
            state.details.get(NOT_COVERED).iter().flat_map(|all| all.lines()).map(str::to_owned).collect()
        }
        None if root == Path::new("/") && process::is_root() => {
            vec!["accounts, packages and services".into()]
        }
        None => Vec::new(),
    }
}

/// Warns about database servers that are not running, before the plan is confirmed. Not needed when restoring
/// onto the running system, where the plan starts them.
fn warn_of_stopped_servers(
    plan: &BuiltPlan,
    scope: &RescueScope,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<(), Failure> {
    let reading = reading(indexed, context.interrupt()?);
    let safeguards = safeguards(&context.repository(None)?, context)?;
    for step in plan.content.steps.iter().filter(|step| step.performs(&LoadTask::Preflight)) {
        let snapshot = scope.snapshot_list.snapshots.iter().find(|one| one.id == step.snapshot);
        let (StepWork::Action(action), Some(snapshot)) = (&step.work, snapshot) else { continue };
        let name = step.dump().map_or("", |dump| dump.name.as_str());
        let dump = snapshot.attachments.iter().find(|dump| dump.name == name);
        let engine = dump.and_then(|dump| dump.engine());
        let looked =
            DumpLoader::new(reading, snapshot, &safeguards).execute(action, &InheritedEnvironment::default());
        if let Some(hint) = looked
            .err()
            .and_then(|error| start_hint(engine, &error.why, error.cause == Some(FailureCause::NotInstalled)))
        {
            context.output.warn(&format!("no server runs for the database {}: {hint}", escape::text(name)));
        }
    }
    Ok(())
}

/// Fails if any destination lacks the space that the plans need in total.
pub(crate) fn ensure_space(plans: &[&BuiltPlan]) -> Result<(), Failure> {
    for space in show::space(plans) {
        if !space.fits {
            let error = DrillError::NoSpace { name: "the rescue".to_owned(), space };
            return Err(Failure::of(error.kind(), &error)
                .hint("make room, name another --target, or bring fewer hosts or jobs back at a time"));
        }
    }
    Ok(())
}

/// Runs the plans of `hosts` and returns the record, on which the caller must call `conclude`.
pub(crate) fn execute(
    rescue: &mut RescueState,
    (mut hosts, is_new): (Vec<HostRescue>, bool),
    confirmed: &[String],
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<RecoveryRecord, Failure> {
    let state_dir = context.state_dir()?;
    rescue.save(&state_dir)?;
    let mut is_begun = !is_new;
    for host in &mut hosts {
        let marks = modified::begin(&host.jobs, &state_dir)?;
        let result = with_rescue_context(context, indexed, &[], |rescue_context| {
            let mut begins = |loading: BTreeSet<DumpKey>| {
                rescue.loading.extend(loading);
                rescue.save(&state_dir)
            };
            Ok(rescue::run::execute(rescue_context, host, confirmed, &mut begins)?)
        });
        if matches!(&result, Ok(None)) || matches!(&result, Err(one) if one.kind() == ErrorKind::Waiting) {
            modified::write(&marks, &state_dir)?;
        }
        let loads = result.inspect_err(|failure| {
            // An unconfirmed rescue never started, so discard it and let the next one use newer snapshots.
            if !is_begun && failure.kind() == ErrorKind::Waiting {
                warnings::record(rescue.remove(&state_dir), "the next rescue will take the same snapshots");
            }
        })?;
        if let Some(plan) = host.plan.as_ref().filter(|_| loads.is_none()) {
            return Err(waiting_failure(plan));
        }
        rescue.record_loaded(&loads.unwrap_or_default(), &state_dir)?;
        modified::end(&host.jobs, context.clock.now(), &state_dir)?;
        is_begun = true;
        if !is_new {
            let all_seconds = context.clock.now().seconds.saturating_sub(rescue.began.seconds) as f64;
            host.jobs.iter_mut().for_each(|job| job.rto_seconds = job.rto_seconds.max(all_seconds));
        }
    }
    Ok(record(rescue, hosts, context, indexed))
}

pub(crate) fn record(
    rescue: &RescueState,
    hosts: Vec<HostRescue>,
    context: &Context,
    indexed: &IndexedRepository,
) -> RecoveryRecord {
    let mut rehearsals: Vec<JobRecovery> = hosts.into_iter().flat_map(|host| host.jobs).collect();
    for one in &mut rehearsals {
        let wanted = objectives(context, one.job.as_deref());
        // With `--before`, the user wants older data, so the RPO does not apply.
        one.rpo_wanted_seconds =
            wanted.rpo.filter(|_| rescue.before.is_none()).map(|wanted| wanted.as_secs());
        one.rto_wanted_seconds = wanted.rto.map(|wanted| wanted.as_secs());
    }
    RecoveryRecord {
        is_rescue: true,
        scenario: vec!["a real recovery".into()],
        rehearsals,
        ran_by: operator_name(None),
        ..new_record(rescue.id.clone(), rescue.began, indexed.repository())
    }
}

fn waiting_failure(plan: &BuiltPlan) -> Failure {
    let what = format!("a step of the plan {} waits for a person", plan.content.name);
    Failure::new(ErrorKind::Waiting, what).hint(format!(
        "`lifeboat plan apply {}` shows which and why; then repeat this command",
        plan.short_id()
    ))
}
