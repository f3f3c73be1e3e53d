//! Restores a drill's subjects under the conditions of its scenario.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use context::browsing::save_new_damage;
use context::exit::Failure;
use context::opening;
use context::operator::ConsoleOperator;
use context::output::Output;
use context::safeguards::safeguards;
use context::selection;
use context::{Context, RepositoryChoice};
use engine::crypto::derive::random_bytes;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::restore::options::FileSample;
use engine::store::directory_of;
use engine::sys::file::absolute;
use engine::text::{escape, format};
use recovery::drill::group::partition;
use recovery::drill::prepare::{prepare_group, prepare_plan, prepare_snapshot};
use recovery::drill::run::{execute, execute_together};
use recovery::drill::tool_less::{self, RESTORE_SCRIPT, ScriptInputs};
use recovery::rescue;
use recovery::rescue::components::name_of;
use recovery::rescue::record::JobRecovery;

use crate::drill::subjects::DrillSubject;
use crate::drill::{DrillRequest, boot};
use crate::drill_records;

/// Reopens `repository` for the simulated scenario: with fewer replicas, or without local cache and state.
fn open_for_scenario(
    request: &DrillRequest,
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
    scratch: &Path,
) -> Result<Repository, Failure> {
    if request.without_replica.is_empty() && !request.without_cache {
        return Ok(repository.clone());
    }
    let mut reduced_choice = choice.clone();
    for name in &request.without_replica {
        let previous_count = reduced_choice.replicas.len();
        reduced_choice.replicas.retain(|replica| replica.name != *name);
        if reduced_choice.replicas.len() == previous_count {
            let available: Vec<&str> = choice.replicas.iter().map(|replica| replica.name.as_str()).collect();
            return Err(Failure::usage(format!("the repository has no replica {name}")).hint(format!(
                "it has {}: {}",
                format::pluralize(available.len() as u64, "replica", "replicas"),
                available.join(", ")
            )));
        }
    }
    if !choice.replicas.is_empty() && reduced_choice.replicas.is_empty() {
        return Err(Failure::usage("without any replica there is nothing to restore from"));
    }
    let mut paths = LocalPaths { state: scratch.join("state"), ..context.local_paths()? };
    if request.without_cache {
        paths.cache = scratch.join("cache");
    }
    let (client, config) = opening::store_and_config(context, &reduced_choice)?;
    let fingerprint = repository.config().fingerprint().to_hex();
    Ok(Repository::from_parts(client, config?, repository.keyring().clone(), Some(&fingerprint), paths)?
        .with_snapshot_cache())
}

/// Drills every subject. Returns the repository to store the evidence in, the results, and whether all child processes
/// have exited.
pub(super) fn run_subjects(
    request: &DrillRequest,
    context: &Context,
    choice: &RepositoryChoice,
    (repository, subjects): (Repository, Vec<DrillSubject>),
    scratch: &Path,
) -> Result<(Repository, Vec<JobRecovery>, bool), Failure> {
    let sample =
        request.sample.map(|percent| choose_sample(percent, &subjects, (choice, &repository), context));
    let started = Instant::now();
    let scenario_repository = open_for_scenario(request, context, choice, &repository, scratch)?;
    let indexed: IndexedRepository = scenario_repository.load_for_reading(OpenPurpose::Other)?;
    let opening_seconds = started.elapsed().as_secs_f64();
    // Booting a machine takes long enough for its steps to be of interest.
    let quiet = context.output.quiet || context.output.verbose == 0 && !request.boot;
    let operator = ConsoleOperator::new(Output { quiet, ..context.output }, request.secret.clone());
    let (progress, host) = (context.output.progress(), selection::event_host(context));
    let rescue_context = rescue::context::RescueContext {
        indexed: &indexed,
        scratch,
        safeguards: &safeguards(choice, context)?,
        sample,
        operator: &operator,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        clock: context.clock,
        host: &host,
    };
    let (mut recoveries, has_ended) = if request.tool_less {
        run_with_script(&rescue_context, context, choice, &subjects).map(|recoveries| (recoveries, true))
    } else if request.boot {
        let snapshots = subjects.iter().map(|subject| match subject {
            DrillSubject::Snapshot(snapshot) => Ok(snapshot.as_ref()),
            DrillSubject::Plan(..) => Err(Failure::usage("--boot needs a host or a job, not a plan")),
        });
        let snapshots: Vec<&Snapshot> = snapshots.collect::<Result<_, _>>()?;
        boot::run_boot_drills(request, &rescue_context, context, &snapshots)
            .map(|recoveries| (recoveries, true))
    } else {
        run_with_plans(&rescue_context, context, &subjects)
    }?;
    progress.finish();
    recoveries.iter_mut().filter(|one| one.is_sample).for_each(|one| one.sample = sample);
    // Backups then store the lost data again. What lacks in some replicas may be intact in the others.
    if request.without_replica.is_empty() {
        save_new_damage(context, &indexed);
    }
    for recovery in recoveries.iter_mut().filter(|_| !request.tool_less) {
        recovery.machine_seconds += opening_seconds;
        recovery.rto_seconds += opening_seconds;
    }
    Ok((repository, recoveries, has_ended))
}

/// Other files each time, unless a sample has found damage: its files are tested again until they pass.
fn choose_sample(
    percent: f64,
    subjects: &[DrillSubject],
    (choice, repository): (&RepositoryChoice, &Repository),
    context: &Context,
) -> FileSample {
    drill_records::fetch_quietly(context, choice, repository);
    let names = Vec::from_iter(subjects.iter().filter_map(|subject| match subject {
        DrillSubject::Snapshot(snapshot) => Some(name_of(snapshot)),
        DrillSubject::Plan(..) => None,
    }));
    let (state, fingerprint) = (context.state_dir().ok(), repository.config().fingerprint());
    let failed = state.and_then(|state| drill_records::failed_sample(&state, &fingerprint, &names));
    let seed = failed.map_or_else(|| u64::from_le_bytes(random_bytes()), |failed| failed.seed);
    FileSample { per_million: (percent * 1e4) as u32, seed }
}

fn run_with_plans(
    rescue_context: &rescue::context::RescueContext<'_>,
    context: &Context,
    subjects: &[DrillSubject],
) -> Result<(Vec<JobRecovery>, bool), Failure> {
    let snapshots = Vec::from_iter(subjects.iter().map(DrillSubject::snapshot));
    let (mut groups, mut needed_bytes) = (Vec::new(), 0);
    for numbers in partition(&snapshots) {
        let members =
            Vec::from_iter(numbers.iter().filter_map(|number| Some((*number, snapshots[*number]?))));
        let (group, mut prepared) = (prepare_group(rescue_context, &members)?, Vec::new());
        for number in numbers {
            let drill = match &subjects[number] {
                DrillSubject::Snapshot(snapshot) => {
                    prepare_snapshot(rescue_context, snapshot, number, group.as_ref())?
                }
                DrillSubject::Plan(file, source) => {
                    prepare_plan(rescue_context, (**file).clone(), source, number)?
                }
            };
            prepared.push((number, drill));
        }
        let mut group_bytes = 0;
        for (_, drill) in &prepared {
            group_bytes += drill.ensure_space()?;
        }
        needed_bytes = needed_bytes.max(group_bytes);
        groups.push((group, prepared));
    }
    let scratch_path = escape::path(rescue_context.scratch);
    context
        .output
        .detail(&format!("restoring into {scratch_path}, which needs up to {}", format::size(needed_bytes)));
    let mut results = BTreeMap::new();
    for (group, members) in groups {
        if let Some(group) = &group {
            let numbers = Vec::from_iter(members.iter().map(|(number, _)| *number));
            results.extend(numbers.into_iter().zip(execute_together(rescue_context, group, members)?));
            continue;
        }
        for (number, drill) in members {
            results.insert(number, execute(rescue_context, drill)?);
        }
    }
    let all_ended = results.values().all(|(_, has_ended)| *has_ended);
    Ok((results.into_values().map(|(recovery, _)| recovery).collect(), all_ended))
}

fn run_with_script(
    rescue_context: &rescue::context::RescueContext<'_>,
    context: &Context,
    choice: &RepositoryChoice,
    subjects: &[DrillSubject],
) -> Result<Vec<JobRecovery>, Failure> {
    let usage_error = |what: &str| Failure::usage(format!("--tool-less needs {what}"));
    let repository = directory_of(&choice.url).ok_or_else(|| {
        usage_error("a repository in a local directory")
            .hint("copy the repository to a local directory first")
    })?;
    let identity =
        choice.identity_files.first().ok_or_else(|| usage_error("an age identity file (--identity)"))?;
    let (repository, identity) = (absolute(&repository), absolute(identity));
    let script_inputs = ScriptInputs { repository: &repository, identity: &identity, script: RESTORE_SCRIPT };
    let mut recoveries = Vec::new();
    for (number, subject) in subjects.iter().enumerate() {
        let DrillSubject::Snapshot(snapshot) = subject else {
            return Err(usage_error("a job or a host, not a plan"));
        };
        let needed = format::size(snapshot.statistics.total_bytes);
        context
            .output
            .note(&format!("restoring {} with restore.py, which needs {needed}", name_of(snapshot)));
        recoveries.push(tool_less::run_script_drill(rescue_context, &script_inputs, snapshot, number)?);
    }
    Ok(recoveries)
}
