//! Begins or continues a rescue: into a directory, onto the running system, or onto new disks.
//!
//! The steps, in order: `session` finds an unfinished rescue, and `scope` chooses hosts and snapshots. Then `plan` and
//! `execute` restore them, or `disks` rebuilds one. The record is signed and stored, and `advice` says what is left to do.
//! A rebuild ends with the five lines of `ending`.

mod advice;
mod backups;
mod damaged;
mod database_space;
mod disks;
mod ending;
mod execute;
mod later_snapshots;
mod pick;
mod plan;
mod progress;
mod scope;
mod screen;
mod session;
mod show;
mod unattended;
mod unhealthy;

use std::path::{Path, PathBuf};

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::operator::{ConsoleOperator, operator_name};
use context::recovered::mark_recovered;
use context::safeguards::safeguards;
use context::{Context, opening, selection};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::host_of;
use monitoring::health::record::TaskHistoryStore;
use recovery::record::RecoveryRecord;
use recovery::rescue::context::RescueContext;
use recovery::rescue::disks::mapping;
use recovery::rescue::host::HostRescue;
use recovery::rescue::record::{FindingCause, JobRecovery, RecoveryVerdict};
use recovery::rescue::state::RescueState;

use crate::finish::{ShowRecord, new_record, objectives};
use crate::notify::{self, Activity};
use crate::rescue::ending::RebuildEnding;
use crate::rescue::progress::StepProgress;
use crate::rescue::scope::RescueScope;
use crate::status::host_rename;
use crate::{bootstrap, finish};

/// The options of `lifeboat rescue`, whose help explains them.
#[derive(Clone, Debug)]
pub struct RescueRequest {
    pub names: Vec<String>,
    pub target: Option<PathBuf>,
    pub to_disk: Vec<String>,
    pub interface: Vec<String>,
    pub network: Option<String>,
    pub then: Option<String>,
    pub size: Option<u64>,
    pub wipe: bool,
    pub secret: Vec<(String, PathBuf)>,
    pub before: Option<String>,
    pub replace: bool,
    pub dry_run: bool,
    pub confirm: Vec<String>,
    pub restart: bool,
    pub unattended: bool,
}

impl RescueRequest {
    /// Whether the user is asked at each choice, and shown one screen at a time.
    fn is_guided(&self) -> bool {
        self.to_disk == [mapping::ASK]
    }
}

/// The rows of the five lines, and of the boot image's menu below them.
const ENDING_ROWS: usize = 11;

/// Makes this machine take over the identity of the snapshot's host; returns whether that is complete.
pub type TakeOver = fn(&Snapshot, &Context) -> Result<bool, Failure>;

struct RescueResult {
    record: RecoveryRecord,
    /// The snapshots that the rescue chose from.
    snapshots: Vec<Snapshot>,
    ending: Option<RebuildEnding>,
}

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
    match choice.keeping_logins(context, || rescue(request, take_over.is_some(), context, show)) {
        Ok(Some(RescueResult { record, snapshots, ending })) => {
            record.jobs.iter().for_each(|one| finish::record_and_notify(one, &record.id, &activity, context));
            let is_complete =
                take_over.map_or(Ok(true), |step| take_over_host((&record, &snapshots), step, context))?;
            if advice::needs_restart(&record, &request.names) {
                context.output.note("reboot this machine, so that all services use the restored data");
            }
            let kind = record.result.kind().or((!is_complete).then_some(ErrorKind::Partial));
            if let Some(ending) = ending {
                // Its warnings would push the verdict off the screen.
                notify::finish(context, kind.map_or(0, ErrorKind::exit_status));
                let lines = ending.lines(&record, context.skipped_kind().is_some());
                context.output.note(&format!("\n{}", lines.join("\n")));
            }
            Ok(kind.map_or(CommandOutcome::Done, CommandOutcome::Reported))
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
    (record, snapshots): (&RecoveryRecord, &[Snapshot]),
    take_over: TakeOver,
    context: &Context,
) -> Result<bool, Failure> {
    let mut findings = record.jobs.iter().flat_map(|job| &job.findings);
    let has_missing_data = findings
        .any(|one| one.verdict >= RecoveryVerdict::Partial && one.problem != FindingCause::SystemSetup);
    let used_snapshots =
        snapshots.iter().filter(|one| record.jobs.iter().any(|job| job.uses_snapshot(one.id)));
    match used_snapshots.max_by_key(|one| one.time).filter(|_| !has_missing_data) {
        Some(newest) => take_over(newest, context),
        None => {
            context.output.note(
                "This machine has not taken over, because some data was not restored. Restore the rest, and run this again. \
                 To continue without that data, give the machine the host's name, and run `lifeboat setup`.",
            );
            Ok(false)
        }
    }
}

/// Runs the rescue; `None` for a dry run.
fn rescue(
    request: &RescueRequest,
    takes_over: bool,
    context: &Context,
    show: ShowRecord,
) -> Result<Option<RescueResult>, Failure> {
    context.interrupt()?;
    let state_dir = context.state_dir()?;
    let _lock = session::lock(&state_dir)?;
    let repository =
        opening::with_role(context, None, Role::Restorer, "restoring files")?.with_snapshot_cache();
    let (unfinished, discarded) = session::find_unfinished(request, &state_dir)?;
    let mut scope = scope::resolve_scope(request, unfinished.as_ref(), context, &repository)?;
    let is_named_host =
        |one: &Snapshot| request.names.iter().any(|name| *name == one.host || *name == host_of(one));
    if takes_over && !scope.snapshot_list.snapshots.iter().any(is_named_host) {
        return Err(Failure::usage("--take-over needs the name of a host, not that of a job"));
    }
    // A machine with its own backups is not a replacement for another host.
    let has_backups = TaskHistoryStore::open(&state_dir)
        .list()
        .iter()
        .any(|one| one.kind == "backup" && one.done.is_some());
    let is_new = unfinished.is_none();
    let mut rescue = unfinished.unwrap_or_else(|| session::begin(&scope));
    later_snapshots::report_remnants(&discarded, &rescue, context);
    rescue.before = scope.before;
    rescue.replaces = request.replace;
    rescue.network = request.network.clone().or(rescue.network);
    if !is_new {
        session::note_continuation(&rescue, context);
    }
    if !request.dry_run && rescue.disks.is_empty() {
        session::end_session(&rescue, &state_dir)?;
    }
    let indexed =
        progress::showing("reading the index", context, || repository.load_for_reading(OpenPurpose::Other))?;
    context::replicas::warn_of_gaps(context, indexed.repository().client());
    // Read before the rescue, which may restore a configuration with an outdated address.
    let url = context.repository(None)?.url;
    let is_configured =
        context.settings()?.repository.values().any(|one| Path::new(&one.url) == Path::new(&url));
    let hosts = if rescue.disks.is_empty() {
        restore(request, (&mut scope, &mut rescue), is_new, context, &indexed)?.map(|hosts| (hosts, None))
    } else {
        disks::rebuild(request, (&mut scope, &mut rescue), context, &indexed)?
            .map(|(hosts, backups)| (hosts, Some(backups)))
    };
    let Some((hosts, backups)) = hosts else {
        context.output.note("nothing was done");
        return Ok(None);
    };
    let host = hosts.first().map(|host| host.name.clone()).unwrap_or_default();
    let mut record = record_of(&rescue, hosts, context, &indexed);
    record.jobs.iter_mut().for_each(|job| advice::add_start_hints(job, &scope.snapshot_list));
    record.conclude(&operator_name(None), context.clock.now());
    let is_paged = request.is_guided() && !context.output.json;
    let show: ShowRecord = if is_paged { &|_, _, _| Ok(CommandOutcome::Done) } else { show };
    finish::store_record(&mut record, indexed.repository(), &state_dir, context, show)?;
    rescue.remove(&state_dir)?;
    let restored = record.jobs.iter().flat_map(|job| &job.snapshots).next();
    if let Some(restored) = restored.filter(|_| scope.target == Path::new("/") && !has_backups) {
        host_rename::record_host_name(indexed.repository(), &restored.host);
    }
    if is_configured && scope.target == Path::new("/") {
        bootstrap::keep_repository_url(&url, context)?;
    }
    let mut ending = None;
    if rescue.disks.is_empty() {
        advice::print_next_steps(&record, rescue.before, &scope.snapshot_list, context, &indexed)?;
    } else if let Some(backups) = backups.filter(|_| request.then.is_none()) {
        let commands = advice::steps_after_rebuild(&record, rescue.before, &scope.snapshot_list);
        if is_paged {
            let text =
                format!("\n{}{}", show::describe_result(&record), commands.as_deref().unwrap_or_default());
            // The machine is rebuilt, also if nobody reads on.
            let _ = screen::page(&text, ENDING_ROWS, context);
        } else if let Some(commands) = &commands {
            context.output.note(commands);
        }
        let is_image = rescue.disks.iter().any(|disk| disk.contains("image:"));
        ending = Some(RebuildEnding { host, backups, has_commands: commands.is_some(), is_image });
    }
    Ok(Some(RescueResult { record, snapshots: scope.snapshot_list.snapshots, ending }))
}

/// Restores the hosts below the target. Returns their results, or `None` for a dry run.
fn restore(
    request: &RescueRequest,
    (scope, rescue): (&mut RescueScope, &mut RescueState),
    is_new: bool,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Option<Vec<HostRescue>>, Failure> {
    let mut hosts = plan::prepare(scope, rescue, context, indexed)?;
    if request.dry_run {
        let mut findings = hosts.iter().flat_map(|host| &host.jobs).flat_map(|job| &job.findings);
        if findings.any(|finding| finding.verdict == RecoveryVerdict::Damage) {
            context.report_damage("the backups are damaged; `lifeboat check` reports what is lost");
        }
        return Ok(None);
    }
    let confirmed = if request.unattended {
        unattended::confirmations(&request.confirm, &hosts, context)?
    } else {
        request.confirm.clone()
    };
    if scope.target == Path::new("/") {
        mark_recovered(context, None)?;
    }
    execute::execute(rescue, &mut hosts, is_new, &confirmed, context, indexed)?;
    Ok(Some(hosts))
}

fn record_of(
    rescue: &RescueState,
    hosts: Vec<HostRescue>,
    context: &Context,
    indexed: &IndexedRepository,
) -> RecoveryRecord {
    let mut jobs: Vec<JobRecovery> = hosts.into_iter().flat_map(|host| host.jobs).collect();
    for job in &mut jobs {
        let job_objectives = objectives(context, job.job.as_deref());
        // With `--before`, the user wants older data, so the RPO does not apply.
        job.rpo_wanted_seconds =
            job_objectives.rpo.filter(|_| rescue.before.is_none()).map(|wanted| wanted.as_secs());
        job.rto_wanted_seconds = job_objectives.rto.map(|wanted| wanted.as_secs());
    }
    RecoveryRecord {
        is_rescue: true,
        scenario: vec!["a real recovery".into()],
        jobs,
        ran_by: operator_name(None),
        ..new_record(rescue.id.clone(), rescue.began, indexed.repository())
    }
}

/// Calls `work` with the context for building and running a rescue's plans.
fn with_rescue_context<T>(
    context: &Context,
    indexed: &IndexedRepository,
    secrets: &[(String, PathBuf)],
    work: impl FnOnce(&RescueContext<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (state_dir, host) = (context.state_dir()?, selection::event_host(context));
    let progress = context.output.progress();
    let operator = StepProgress::new(ConsoleOperator::new(context.output, secrets.into()), &*progress);
    let result = work(&RescueContext {
        indexed,
        scratch: &state_dir,
        safeguards: &safeguards(&context.repository(None)?, context)?,
        sample: None,
        operator: &operator,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        clock: context.clock,
        host: &host,
    });
    progress.finish();
    result
}
