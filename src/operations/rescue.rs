//! Begins or continues a rescue: into a directory, onto the running system, or onto new disks.

mod advice;
mod damaged;
mod database_space;
mod disks;
mod hosts;
mod pick;
mod scope;
mod show;
mod unhealthy;

use std::path::{Path, PathBuf};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::operator::operator_name;
use context::published::mark_recovered;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::host_of;
use engine::sys::file::absolute;
use engine::text::{escape, format};
use monitoring::health::record::TaskHistoryStore;
use recovery::drill::record::RecoveryRecord;
use recovery::rescue::record::{FindingCause, RecoveryVerdict};
use recovery::rescue::state::{RescueState, unfinished};

use crate::bootstrap;
use crate::finish;
use crate::finish::ShowRecord;
use crate::notify::{self, Activity};
use crate::rescue::scope::RescueScope;
use crate::status::host_rename;

/// The options of `lifeboat rescue`, whose help explains them.
#[derive(Clone, Debug)]
pub struct RescueRequest {
    pub names: Vec<String>,
    pub target: Option<PathBuf>,
    pub to_disk: Vec<String>,
    pub card: Vec<String>,
    pub then: Option<String>,
    pub size: Option<u64>,
    pub wipe: bool,
    pub secret: Vec<(String, PathBuf)>,
    pub before: Option<String>,
    pub replace: bool,
    pub dry_run: bool,
    pub confirm: Vec<String>,
    pub restart: bool,
}

/// Makes this machine take over the identity of the snapshot's host; returns whether that is complete.
pub type TakeOver = fn(&Snapshot, &Context) -> Result<bool, Failure>;

pub fn run(
    request: &RescueRequest,
    context: &Context,
    show: ShowRecord,
    take_over: Option<TakeOver>,
) -> CommandResult {
    if take_over.is_some() && (request.names.len() != 1 || request.target.as_deref() != Some(Path::new("/")))
    {
        return Err(Failure::usage("--take-over needs the name of one host, and --target /"));
    }
    let choice = context.repository(None)?;
    let activity = Activity::of_repository("restore", &choice);
    match rescue(request, take_over.is_some(), context, show) {
        Ok(Some((drill, snapshots))) => {
            drill
                .rehearsals
                .iter()
                .for_each(|one| finish::record_and_notify(one, &drill.id, &activity, context));
            let is_complete =
                take_over.map_or(Ok(true), |step| take_over_host((&drill, &snapshots), step, context))?;
            if advice::needs_restart(&drill, &request.names) {
                context.output.note("restart this machine, so that all services run with what was restored");
            }
            Ok(drill
                .result
                .kind()
                .or((!is_complete).then_some(ErrorKind::Partial))
                .map_or(CommandOutcome::Done, CommandOutcome::Reported))
        }
        Ok(None) => Ok(CommandOutcome::Done),
        Err(failure) => {
            let result = Err(failure);
            notify::report_result(context, &activity, &result);
            result
        }
    }
}

/// Takes over from the rescued host, unless data are missing: the next backup would lack them too, and become the
/// newest.
fn take_over_host(
    (drill, snapshots): (&RecoveryRecord, &[Snapshot]),
    step: TakeOver,
    context: &Context,
) -> Result<bool, Failure> {
    let mut findings = drill.rehearsals.iter().flat_map(|job| &job.findings);
    let lacks_data = findings
        .any(|one| one.verdict >= RecoveryVerdict::Partial && one.problem != FindingCause::SystemSetup);
    let used = snapshots.iter().filter(|one| drill.rehearsals.iter().any(|job| job.uses(one.id)));
    match used.max_by_key(|one| one.time).filter(|_| !lacks_data) {
        Some(newest) => step(newest, context),
        None => {
            context.output.note(
                "This machine has not taken over, because not all data are back. Restore the rest, and repeat this. \
                 To go on without them, give the machine the host's name, and run `lifeboat setup`.",
            );
            Ok(false)
        }
    }
}

/// Runs the rescue and returns its record with the snapshots that it chose from, or `None` for a dry run.
fn rescue(
    request: &RescueRequest,
    takes_over: bool,
    context: &Context,
    show: ShowRecord,
) -> Result<Option<(RecoveryRecord, Vec<Snapshot>)>, Failure> {
    context.interrupt()?;
    let state_dir = context.state_dir()?;
    let _lock = hosts::lock(&state_dir)?;
    let repository =
        opening::with_role(context, None, Role::Restorer, "restoring files")?.with_snapshot_cache();
    let is_selected = |names: &[String], target: &PathBuf| {
        (request.names.is_empty() || request.names == names)
            && request.target.as_ref().is_none_or(|wanted| absolute(wanted) == *target)
    };
    let mut open = unfinished(&state_dir);
    open.retain(|rescue| is_selected(&rescue.names, &rescue.target) && rescue.disks == request.to_disk);
    // A rebuild that was refused before its first step has nothing to continue.
    for idle in
        open.extract_if(.., |one| !one.disks.is_empty() && disks::unfinished_plan(one, &state_dir).is_none())
    {
        idle.remove(&state_dir)?;
    }
    if request.restart && !request.dry_run {
        open.drain(..).try_for_each(|rescue| {
            hosts::end_session(&rescue, &state_dir)?;
            Ok::<_, Failure>(rescue.remove(&state_dir)?)
        })?;
    }
    let begun = open.pop().filter(|_| !request.restart);
    let mut scope = scope::resolve_scope(request, begun.as_ref(), context, &repository)?;
    let is_host =
        |one: &Snapshot| request.names.iter().any(|name| *name == one.host || *name == host_of(one));
    if takes_over && !scope.snapshot_list.snapshots.iter().any(is_host) {
        return Err(Failure::usage("--take-over needs the name of a host, not that of a job"));
    }
    // A machine with its own backups is not a replacement for another host.
    let has_backups = TaskHistoryStore::open(&state_dir)
        .list()
        .iter()
        .any(|one| one.kind == "backup" && one.done.is_some());
    let is_new = begun.is_none();
    let mut rescue = begun.unwrap_or_else(|| hosts::begin(&scope));
    rescue.before = scope.before;
    rescue.replaces = request.replace;
    let began = format::timestamp(rescue.began);
    if !is_new && rescue.disks.is_empty() {
        context.output.note(&format!(
            "continuing the rescue to {} that was begun at {began}: restored data is compared again; \
             --restart takes newer snapshots",
            escape::path(&rescue.target)
        ));
    } else if !is_new {
        context
            .output
            .note(&format!("continuing the rebuild that was begun at {began}; --restart --wipe starts over"));
    }
    if !request.dry_run && rescue.disks.is_empty() {
        hosts::end_session(&rescue, &state_dir)?;
    }
    let indexed = repository.load_for_reading(OpenPurpose::Other)?;
    // Read before the rescue, which may bring back a configuration with an outdated address.
    let url = context.repository(None)?.url;
    let is_configured =
        context.settings()?.repository.values().any(|one| Path::new(&one.url) == Path::new(&url));
    let drill = if rescue.disks.is_empty() {
        restore(request, (&mut scope, &mut rescue), is_new, context, &indexed)?
    } else {
        disks::rebuild(request, (&mut scope, &mut rescue), context, &indexed)?
    };
    let Some(mut drill) = drill else {
        context.output.note("nothing was done");
        return Ok(None);
    };
    drill.rehearsals.iter_mut().for_each(|job| advice::annotate(job, &scope.snapshot_list));
    drill.conclude(&operator_name(None), context.clock.now());
    finish::store_record(&mut drill, indexed.repository(), &state_dir, context, show)?;
    rescue.remove(&state_dir)?;
    let tested = drill.rehearsals.iter().flat_map(|job| &job.snapshots).next();
    if let Some(tested) = tested.filter(|_| scope.target == Path::new("/") && !has_backups) {
        host_rename::remember(indexed.repository(), &tested.host);
    }
    if is_configured && scope.target == Path::new("/") {
        bootstrap::keep_repository_url(&url, context)?;
    }
    if rescue.disks.is_empty() {
        advice::print_next_steps(&drill, rescue.before, &scope.snapshot_list, context, &indexed)?;
    } else if request.then.is_none() {
        advice::after_rebuild(&drill, rescue.before, &scope.snapshot_list, context);
    }
    Ok(Some((drill, scope.snapshot_list.snapshots)))
}

/// Restores the hosts below the target. Returns the record, or `None` for a dry run.
fn restore(
    request: &RescueRequest,
    (scope, rescue): (&mut RescueScope, &mut RescueState),
    is_new: bool,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Option<RecoveryRecord>, Failure> {
    let hosts = hosts::prepare(scope, rescue, context, indexed)?;
    if request.dry_run {
        return Ok(None);
    }
    if scope.target == Path::new("/") {
        mark_recovered(context)?;
    }
    hosts::execute(rescue, (hosts, is_new), &request.confirm, context, indexed).map(Some)
}
