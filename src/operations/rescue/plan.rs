//! Builds and shows the plan of each host, and checks that this machine can run them.

use std::collections::BTreeMap;
use std::path::Path;

use context::Context;
use context::exit::Failure;
use context::safeguards::safeguards;
use engine::base::error_kind::{ErrorKind, chain};
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::repo::snapshot::choose::host_of;
use engine::sys::process;
use engine::text::escape;
use machine::action::task::{FailureCause, LoadTask};
use machine::capture::contribute::NOT_COVERED_KEY;
use recovery::drill::error::DrillError;
use recovery::plan::artefact::{BuiltPlan, StepWork};
use recovery::plan::command_env::InheritedEnvironment;
use recovery::plan::files::new_browse_context;
use recovery::plan::load::DumpLoader;
use recovery::plan::saved;
use recovery::rescue;
use recovery::rescue::host::{self, HostRescue};
use recovery::rescue::jobs::{JobToRestore, jobs, skip_conflicting_dumps};
use recovery::rescue::state::RescueState;

use crate::database_server::start_hint;
use crate::rescue::scope::RescueScope;
use crate::rescue::{damaged, database_space, show, with_rescue_context};

/// The jobs that were asked for. Machines that share a host name are kept apart, because their paths may collide.
pub(crate) fn jobs_by_host<'a>(
    scope: &'a RescueScope,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<BTreeMap<String, Vec<JobToRestore<'a>>>, Failure> {
    let mut by_host: BTreeMap<String, Vec<JobToRestore<'_>>> = BTreeMap::new();
    let browse_context = new_browse_context(indexed, context.interrupt()?);
    for job in jobs(&scope.snapshot_list, &browse_context, context.clock.now(), |newest| scope.wants(newest))
    {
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
    let mut by_host = jobs_by_host(scope, context, indexed)?;
    skip_conflicting_dumps(by_host.values_mut().flatten());
    let is_single_host = by_host.len() == 1;
    let mut hosts = with_rescue_context(context, indexed, &[], |preparing| {
        let prepare = |(name, mut jobs): (String, Vec<JobToRestore<'_>>)| {
            let root =
                if is_single_host { scope.target.clone() } else { scope.target.join(host_for_key(&name)) };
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
                    let covers_whole_host = scope.names.is_empty() || scope.names.contains(&name);
                    if let Some(job) = host.jobs.first_mut().filter(|_| covers_whole_host) {
                        job.not_backed_up = not_backed_up(&jobs, &root);
                    }
                    Ok(host)
                }
            }
        };
        by_host.into_iter().map(prepare).collect::<Result<Vec<HostRescue>, Failure>>()
    })?;
    for (host, job) in &scope.missing_jobs {
        match hosts.iter_mut().find(|known| known.name == *host) {
            Some(own) => own.jobs.push(job.clone()),
            None => hosts.push(HostRescue::without_plan(host, vec![job.clone()])),
        }
    }
    damaged::add_findings(&mut hosts, &damaged, scope);
    let plans: Vec<&BuiltPlan> = hosts.iter().filter_map(|host| host.plan.as_ref()).collect();
    show::print_plan(&escape::path(&rescue.target), &hosts, &plans, context)?;
    for hardware in plans.iter().map(|plan| &plan.forecast.hardware) {
        if !hardware.rows.is_empty() {
            show::print_hardware(hardware, context)?;
        }
        hardware.remarks.iter().for_each(|remark| context.output.warning(&escape::text(remark)));
    }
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
            state.details.get(NOT_COVERED_KEY).iter().flat_map(|all| all.lines()).map(str::to_owned).collect()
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
    let browse_context = new_browse_context(indexed, context.interrupt()?);
    let safeguards = safeguards(&context.repository(None)?, context)?;
    for step in plan.content.steps.iter().filter(|step| step.performs(&LoadTask::Preflight)) {
        let snapshot = scope.snapshot_list.snapshots.iter().find(|one| one.id == step.snapshot);
        let (StepWork::Action(action), Some(snapshot)) = (&step.work, snapshot) else { continue };
        let name = step.dump().map_or("", |dump| dump.name.as_str());
        let dump = snapshot.attachments.iter().find(|dump| dump.name == name);
        let engine = dump.and_then(|dump| dump.engine());
        let preflight_result = DumpLoader::new(browse_context, snapshot, &safeguards)
            .execute(action, &InheritedEnvironment::default());
        if let Some(hint) = preflight_result.err().and_then(|error| {
            start_hint(engine, &error.message, error.cause == Some(FailureCause::NotInstalled))
        }) {
            context
                .output
                .warn(&format!("no server is running for the database {}: {hint}", escape::text(name)));
        }
    }
    Ok(())
}

/// Fails if any destination lacks the space that the plans need in total.
pub(crate) fn ensure_space(plans: &[&BuiltPlan]) -> Result<(), Failure> {
    for space in show::total_space(plans) {
        if !space.fits {
            let error = DrillError::NoSpace { name: "the rescue".to_owned(), space };
            return Err(Failure::from_error(error.kind(), &error)
                .hint("free up space, specify another --target, or restore fewer hosts or jobs at a time"));
        }
    }
    Ok(())
}
