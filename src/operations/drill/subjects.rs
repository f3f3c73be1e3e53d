//! Selects the snapshots and plans that a drill restores.

use std::path::Path;

use context::Context;
use context::exit::Failure;
use context::missing_jobs::{MissingJob, confirm_missing, is_named, missing_for_drill};
use context::plan_file::read;
use context::selection::{self, follow_renames};
use engine::crypto::derive::random_bytes;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, series};
use engine::sys::process;
use recovery::drill::group::are_neighbours;
use recovery::plan::file::model::PlanFile;
use recovery::rescue::components::{is_selected, name_of};
use recovery::rescue::record::{FILES_CHECK, JobRecovery, RecoveryVerdict};

use crate::drill::DrillRequest;
use crate::drill::fleet::FleetDrillJobs;

/// A snapshot or plan to drill.
pub(super) enum DrillSubject {
    Snapshot(Box<Snapshot>),
    Plan(Box<PlanFile>, String),
}

impl DrillSubject {
    pub(super) fn snapshot(&self) -> Option<&Snapshot> {
        if let DrillSubject::Snapshot(snapshot) = self { Some(snapshot) } else { None }
    }
}

/// The names of the subjects that another machine has backed up. The host name alone is not enough, because a backup
/// can specify any name.
pub(super) fn remote_subject_names(
    subjects: &[DrillSubject],
    repository: &Repository,
    context: &Context,
) -> Vec<String> {
    let (machine_id, names) =
        (repository.machine_id(), [process::host_name(), selection::event_host(context)]);
    let name = |subject: &DrillSubject| {
        let DrillSubject::Snapshot(snapshot) = subject else { return None };
        let ids = snapshot.machine.as_ref().zip(machine_id.as_ref());
        let is_own = ids.is_some_and(|(machine, own)| machine.has_identity(own));
        (!is_own && !names.contains(&snapshot.host)).then(|| name_of(snapshot))
    };
    subjects.iter().filter_map(name).collect()
}

/// The snapshots and plans selected by the arguments, and the selected jobs that have no backup.
pub(super) fn select_subjects(
    request: &DrillRequest,
    context: &Context,
    repository: &Repository,
    fleet_jobs: &FleetDrillJobs,
    mut snapshot_list: SnapshotList,
) -> Result<(Vec<DrillSubject>, Vec<MissingJob>), Failure> {
    if !request.names.is_empty() {
        follow_renames(context, repository, &mut snapshot_list, &request.names);
    }
    if let Some(damage) = snapshot_list.damage_warning(|_| true) {
        context.report_skipped(&damage);
    }
    let now = context.clock.now();
    snapshot_list.date_warnings(now).iter().for_each(|warning| context.output.warn(warning));
    let mut newest = snapshot_list.newest_of_each(now);
    newest.sort_by_key(|snapshot| name_of(snapshot));
    let pick_subject = |snapshot: &Snapshot| {
        let candidates: Vec<&Snapshot> =
            snapshot_list.snapshots.iter().filter(|other| series(other) == series(snapshot)).collect();
        let index = u64::from_le_bytes(random_bytes()) % candidates.len() as u64;
        let chosen = if request.random { candidates[index as usize] } else { snapshot };
        DrillSubject::Snapshot(Box::new(chosen.clone()))
    };
    let mut missing = confirm_missing(context, repository, &snapshot_list, |snapshot_list| {
        let mut missing = missing_for_drill(context, repository, snapshot_list)?;
        missing.retain(|job| request.selects_all() || request.names.iter().any(|name| is_named(name, job)));
        Ok(missing)
    })?;
    fleet_jobs.adjust_missing(&mut missing, request, now);
    for one in snapshot_list.unreadable.iter().filter(|one| snapshot_list.missing.contains(&one.id)) {
        let mut lost = JobRecovery { name: one.host.clone(), ..JobRecovery::default() };
        lost.report(
            RecoveryVerdict::Damage,
            FILES_CHECK,
            format!("snapshot {}", one.id.short()),
            format!("{}, and may be the newest", one.reason),
        );
        missing.push((one.host.clone(), lost));
    }
    // A job's name does not select hosts on which the job is paused or retired.
    let matches_name = |name: &str, one: &Snapshot| {
        is_selected(name, one) && !(one.job.as_deref() == Some(name) && fleet_jobs.is_inactive(one))
    };
    let mut subjects = Vec::new();
    for name in &request.names {
        if Path::new(name).is_file() {
            let (source, file) = read(Path::new(name), context)?;
            subjects.push(DrillSubject::Plan(Box::new(file), source));
            continue;
        }
        let previous_count = subjects.len();
        subjects.extend(
            newest.iter().filter(|one| matches_name(name, one)).map(|snapshot| pick_subject(snapshot)),
        );
        if subjects.len() == previous_count && !missing.iter().any(|job| is_named(name, job)) {
            let available: Vec<String> = newest.iter().map(|one| name_of(one)).collect();
            return Err(Failure::usage(format!("no job, host or plan file is called {name}"))
                .hint(format!("there are snapshots of {}", available.join(", "))));
        }
    }
    let is_wanted = |one: &Snapshot| request.selects_all() || request.fleet && fleet_jobs.covers(one);
    let is_due = |one: &Snapshot| {
        !fleet_jobs.is_inactive(one) && !request.names.iter().any(|name| matches_name(name, one))
    };
    subjects.extend(
        newest.iter().filter(|one| is_wanted(one) && is_due(one)).map(|snapshot| pick_subject(snapshot)),
    );
    // A project may not start without those on its networks.
    let starts_projects =
        request.sample.is_none() && request.keep.is_none() && !request.boot && !request.tool_less;
    let is_missing_neighbour = |subjects: &[DrillSubject], one: &Snapshot| {
        let chosen = || subjects.iter().filter_map(DrillSubject::snapshot);
        chosen().any(|other| are_neighbours(one, other))
            && chosen().all(|other| series(other) != series(one))
            && !fleet_jobs.is_inactive(one)
    };
    while let Some(one) = newest.iter().find(|one| starts_projects && is_missing_neighbour(&subjects, one)) {
        context.output.note(&format!("{} is drilled too, because it shares a network", name_of(one)));
        subjects.push(pick_subject(one));
    }
    if subjects.is_empty() && newest.is_empty() {
        Err(Failure::usage("there are no snapshots yet, so there is nothing to drill"))
    } else if subjects.is_empty() && missing.is_empty() {
        let why =
            if request.fleet { "paused, retired, or not covered by --fleet" } else { "paused or retired" };
        Err(Failure::usage(format!("every job is {why}, so there is nothing to drill"))
            .hint("`lifeboat host list` shows them; specify a host to drill it anyway"))
    } else {
        Ok((subjects, missing))
    }
}
