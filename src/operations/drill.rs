//! Runs a new drill: selects snapshots, test-restores them and stores the signed result.

mod boot;
mod execution;
mod fleet;
mod objectives;
mod subjects;

use std::path::PathBuf;
use std::time::Duration;

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::operator::operator_name;
use context::selection::read_named;
use context::{Context, RepositoryChoice};
use engine::base::hex;
use engine::base::role::Role;
use engine::crypto::derive::random_bytes;
use engine::sys::error::SysError;
use engine::sys::file::absolute;
use engine::text::{escape, format};
use recovery::drill::keep::keep_files;
use recovery::drill::scratch::DrillDirectory;
use recovery::record::RecoveryRecord;

use crate::drill::execution::run_subjects;
use crate::drill::fleet::FleetDrillJobs;
use crate::drill::objectives::{explain_predecessors, set_objectives};
use crate::drill::subjects::{remote_subject_names, select_subjects};
use crate::finish::{ShowRecord, new_record, record_and_notify, store_record};
use crate::notify::{self, Activity};
use crate::runbook::sandbox::temporary_dir;

/// The options of `lifeboat drill`, whose help explains them.
#[derive(Clone, Debug)]
pub struct DrillRequest {
    pub names: Vec<String>,
    pub fleet: bool,
    pub random: bool,
    pub sample: Option<f64>,
    pub dir: Option<PathBuf>,
    pub keep: Option<PathBuf>,
    pub rto: Option<Duration>,
    pub rpo: Option<Duration>,
    pub default_rpo: Option<Duration>,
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

impl DrillRequest {
    /// True if the drill is not limited to certain names or to the fleet.
    fn selects_all(&self) -> bool {
        self.names.is_empty() && !self.fleet
    }
}

pub fn run(request: &DrillRequest, context: &Context, show: ShowRecord) -> CommandResult {
    let choice = context.repository(None)?;
    let activity = Activity::of_repository("drill", &choice);
    match drill(request, context, &choice, show) {
        Ok(drill) => {
            notify::resolve(context, &activity, None);
            drill.jobs.iter().for_each(|one| record_and_notify(one, &drill.id, &activity, context));
            Ok(drill.result.kind().map_or(CommandOutcome::Done, CommandOutcome::Reported))
        }
        Err(failure) => {
            let result = Err(failure);
            notify::report_result(context, &activity, &result);
            result
        }
    }
}

fn drill(
    request: &DrillRequest,
    context: &Context,
    choice: &RepositoryChoice,
    show: ShowRecord,
) -> Result<RecoveryRecord, Failure> {
    context.interrupt()?;
    let (started, state_dir) = (context.clock.now(), context.state_dir()?);
    let repository =
        opening::with_role(context, None, Role::Restorer, "restoring files")?.with_snapshot_cache();
    let snapshot_list =
        read_named(&repository, if request.fleet || request.selects_all() { &[] } else { &request.names })?;
    let fleet_jobs = FleetDrillJobs::read(context, &repository, &snapshot_list)?;
    let (subjects, missing) = select_subjects(request, context, &repository, &fleet_jobs, snapshot_list)?;
    let time: String = format::utc(started).chars().filter(|c| !"-:".contains(*c)).collect();
    let id = format!("{time}-{}", hex::encode(&random_bytes::<4>()));
    if let Some(dir) = &request.keep {
        std::fs::create_dir_all(dir).map_err(|error| SysError::at("make", dir, error))?;
    }
    let (scratch, leftovers) = DrillDirectory::create(&state_dir, &scratch_parent(request, context), &id)?;
    for leftover in leftovers {
        let dir = escape::path(&leftover.dir);
        match leftover.removal.left.as_slice() {
            [] => context.output.note(&format!("removed {dir}, which an interrupted drill left behind")),
            left => context.output.warn(&format!("an interrupted drill left {dir}: {}", left.join(", "))),
        }
    }
    let remote_subjects = remote_subject_names(&subjects, &repository, context);
    let mut drill_result = run_subjects(request, context, choice, (repository, subjects), &scratch.dir);
    if let (Ok((_, recoveries, _)), Some(dir)) = (&mut drill_result, &request.keep)
        && let Err(error) = keep_files(recoveries, &absolute(dir))
    {
        drill_result = Err(error.into());
    }
    let has_ended = drill_result.as_ref().map_or(true, |(.., has_ended)| *has_ended);
    let removal = scratch.remove(has_ended);
    let (repository, mut recoveries, _) = drill_result?;
    recoveries.iter_mut().for_each(|one| set_objectives(one, request, context, (&repository, &fleet_jobs)));
    recoveries.extend(missing.into_iter().map(|(_, job)| job));
    let ran_by = operator_name(request.by.as_ref());
    let mut drill = RecoveryRecord {
        approved_by: request.approved_by.clone(),
        scenario: scenario(request),
        jobs: recoveries,
        elsewhere: remote_subjects,
        removed: removal.verified,
        left: removal.left,
        ran_by: ran_by.clone(),
        ..new_record(id, started, &repository)
    };
    drill.conclude(request.owner.as_ref().unwrap_or(&ran_by), context.clock.now());
    store_record(&mut drill, &repository, &state_dir, context, show)?;
    explain_predecessors(&drill.jobs, context);
    Ok(drill)
}

/// The directory to restore into: `--dir`, or else the temporary directory with the most free space.
fn scratch_parent(request: &DrillRequest, context: &Context) -> PathBuf {
    absolute(request.keep.clone().or(request.dir.clone()).unwrap_or_else(|| temporary_dir(context)))
}

fn scenario(request: &DrillRequest) -> Vec<String> {
    let mut scenario: Vec<String> =
        request.without_replica.iter().map(|name| format!("the replica {name} is lost")).collect();
    let conditions = [
        (request.without_cache, "a new machine, without local index and state".to_owned()),
        (request.tool_less, "without Lifeboat, using Python, age and zstd".to_owned()),
        (request.boot, "the machine is booted from its backup".to_owned()),
        (request.random, "a snapshot chosen at random".to_owned()),
        (
            request.keep.is_some(),
            "a rehearsed runbook, which removes the restored files when it ends".to_owned(),
        ),
        (request.sample.is_some(), format!("{}% of the files", request.sample.unwrap_or_default())),
    ];
    scenario.extend(conditions.into_iter().filter(|(is_so, _)| *is_so).map(|(_, what)| what));
    scenario
}
