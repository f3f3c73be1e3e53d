//! Writes this machine's host report to the repository: its jobs, their objectives, and their failures.
//!
//! A report is written only if it differs from the last one, or if that one is missing. It never affects a command's exit
//! status: a host that cannot report is noticed by its missing snapshots.

use std::path::Path;

use config::model::{JobSettings, NamedJob};
use context::exit::Failure;
use context::opening::{fail_fast, has_key};
use context::secrets::PassphraseSource;
use context::{Context, RepositoryChoice};
use context::{opening, selection};
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::maintain::replicas::catch_up;
use engine::repo::hosts::moves;
use engine::repo::hosts::notes::{self, HostNoteBody, JobReport, RunProblem};
use engine::repo::open::Repository;
use engine::repo::open::stores::ExpectedContents;
use engine::store::replicas::status::ReplicaState;
use engine::sys::file::{absolute, read_json, write_json};
use monitoring::health::change::history::LossHistory;
use monitoring::health::exposure::Exposure;
use monitoring::health::record::{TaskHistory, TaskHistoryStore};
use monitoring::health::uptime::WakeHistory;
use monitoring::notify::event::EventOutcome;
use serde::{Deserialize, Serialize};

use crate::status::delete_protection;
use crate::status::fleet;
use crate::status::host_rename;
use crate::{drill_records, kit};

const FILE_MAX_BYTES: u64 = 4 << 20;

/// The last report that one configuration wrote for one host.
#[derive(Debug, Default, Serialize, Deserialize)]
struct LastHostReport {
    key: String,
    jobs: Vec<JobReport>,
}

/// How far a backup got with its repository.
#[derive(Debug, Default)]
pub enum RepositoryAccess {
    #[default]
    NotTried,
    Refused,
    Open(Box<Repository>),
}

/// Reports the status of `job` after a backup, which was made for the host `typed` if `--host` was given.
pub(crate) fn after_backup(
    context: &Context,
    job: NamedJob<'_>,
    host_override: Option<&String>,
    access: RepositoryAccess,
    has_failed: bool,
) {
    let write = || {
        let choice = context.repository(Some(job.1))?;
        let repository = match access {
            RepositoryAccess::Open(repository) if !has_failed => *repository,
            RepositoryAccess::Open(open) if would_miss_quorum(&open) => return Ok(()),
            // The store itself may be what has failed.
            RepositoryAccess::Open(open) => {
                let client = opening::store(context, &fail_fast(&choice), ExpectedContents::Repository)?;
                let (config, keyring) = (open.config().clone(), open.keyring().clone());
                Repository::from_parts(
                    client,
                    config,
                    keyring,
                    choice.fingerprint.as_deref(),
                    context.local_paths()?,
                )?
            }
            RepositoryAccess::NotTried if has_key(&choice) => {
                opening::open_choice(context, &fail_fast(&choice), Role::Writer)?
            }
            RepositoryAccess::NotTried | RepositoryAccess::Refused => return Ok(()),
        };
        record_exposure(context, &choice, &repository);
        if !has_failed {
            kit::check_connections(context, &choice);
        }
        // A person may have signed in with a key of their own.
        if !has_failed && !context.output.console.is_interactive() {
            kit::check_access_keys(context, &choice, repository.client());
        }
        // A machine that does not run `watch` has no other occasion.
        if !has_failed && job.1.objectives.drill_every.or(job.1.objectives.rto).is_some() {
            drill_records::fetch_quietly(context, &choice, &repository);
        }
        let host = host_of(context, job.1);
        match host_override.filter(|typed| **typed != host) {
            Some(typed) => write_report(context, &repository, (typed, job.0), &[job]),
            None => write_report(context, &repository, (&host, ""), &jobs_of(context, &choice, &host)?),
        }
    };
    if let Err(failure) = write()
        && !has_failed
    {
        context.output.warning(&format!(
            "cannot write this host's objectives to the repository: {}; if a bucket's policy forbids \
             it, regenerate the policy with `lifeboat store policy`",
            failure.message()
        ));
    }
}

/// Whether a host report would miss the write quorum, and so only make the replicas diverge.
fn would_miss_quorum(repository: &Repository) -> bool {
    repository.client().store().replicas().is_some_and(|replicas| {
        let state = replicas.replica_set().state();
        let is_up = |one: &&ReplicaState| one.is_reachable && one.role == "required";
        state.replicas.iter().filter(is_up).count() < state.write_quorum
    })
}

/// Reports all jobs that belong in `repository`, so that a killed backup or a changed objective is known too.
pub(crate) fn report_all(
    context: &Context,
    choice: &RepositoryChoice,
    repository: &Repository,
) -> Result<(), Failure> {
    let mut hosts: Vec<String> = context.settings()?.job.values().map(|job| host_of(context, job)).collect();
    hosts.sort();
    hosts.dedup();
    for host in hosts.iter().filter(|host| repository.keyring().require_host(host).is_ok()) {
        write_report(context, repository, (host, ""), &jobs_of(context, choice, host)?)?;
    }
    Ok(())
}

fn host_of(context: &Context, job: &JobSettings) -> String {
    job.host.clone().unwrap_or_else(|| selection::event_host(context))
}

fn jobs_of<'a>(
    context: &'a Context,
    choice: &RepositoryChoice,
    host: &str,
) -> Result<Vec<NamedJob<'a>>, Failure> {
    let settings = context.settings()?;
    let matches_host_and_repository = |job: &JobSettings| {
        host_of(context, job) == host
            && fleet::is_same_repository(settings, settings.repository_of(job), choice)
    };
    Ok(settings
        .job
        .iter()
        .filter(|(_, job)| matches_host_and_repository(job))
        .map(|(name, job)| (name.as_str(), job))
        .collect())
}

/// Writes the report of `jobs` for `host`. Other jobs that were reported earlier under the same `scope` are marked as
/// dropped.
fn write_report(
    context: &Context,
    repository: &Repository,
    (host, scope): (&str, &str),
    jobs: &[NamedJob<'_>],
) -> Result<(), Failure> {
    let (client, keyring, now) = (repository.client(), repository.keyring(), context.clock.now());
    // Several configurations may share a host and a state directory.
    let configuration = config::locate(context.global.config.as_deref(), &context.environment).map(absolute);
    let name = blake3::hash(format!("{configuration:?} {host:?} {scope:?}").as_bytes()).to_hex();
    let file = repository.history_dir().join(format!("stated-{}", &name[..16]));
    let previous_report: LastHostReport = read_json(&file, FILE_MAX_BYTES).unwrap_or_default();
    let state = context.state_dir()?;
    let (records, wake_history) =
        (TaskHistoryStore::open(&state).list_as_of(now), WakeHistory::read(&state, now));
    let mut job_reports: Vec<JobReport> = jobs
        .iter()
        .map(|job| build_job_report(*job, (&state, &records, &wake_history), keyring.role()))
        .collect();
    for job_report in &mut job_reports {
        let previous_job =
            previous_report.jobs.iter().find(|old| old.name == job_report.name && old.dropped.is_none());
        job_report.since = previous_job.and_then(|old| old.since).or(Some(now));
        // A job's retention policy does not apply to a host that is only named on the command line.
        job_report.has_retention &= scope.is_empty();
    }
    job_reports.extend(dropped_jobs(&previous_report.jobs, &job_reports, now));
    if job_reports.is_empty() {
        return Ok(());
    }
    host_rename::retire_former_name(context, repository, host, &job_reports)?;
    let listed = notes::list(client, Some(host))?;
    if job_reports == previous_report.jobs && listed.iter().any(|key| key.as_str() == previous_report.key) {
        return Ok(());
    }
    // A later note would hide that the host has left this store.
    if moves::missed(repository, host, &client.location()).is_some() {
        return Ok(());
    }
    let key = notes::write(
        client,
        keyring,
        (host, &listed),
        &HostNoteBody::Statement { jobs: job_reports.clone() },
        now,
    )?;
    catch_up::finish(client, context.interrupt_flag());
    // If this fails, the next run only writes the same report again.
    let _ = write_json(&file, &LastHostReport { key: key.to_string(), jobs: job_reports });
    Ok(())
}

fn build_job_report(
    (name, job): NamedJob<'_>,
    (state, records, awake): (&Path, &[TaskHistory], &WakeHistory),
    role: Role,
) -> JobReport {
    let record = records.iter().find(|record| record.kind == "backup" && record.name == name);
    // A run that a shutdown has interrupted is about to resume.
    let is_paused = |record: &TaskHistory| {
        record.will_continue(awake)
            && record.last.as_ref().is_some_and(|last| awake.has_woken_since(last.began))
    };
    let last = record.and_then(|record| if is_paused(record) { &record.done } else { &record.last }.as_ref());
    let suspicion = LossHistory::load(state, name).open.map(|open| open.text);
    let failed_run = last.filter(|last| {
        !matches!(last.outcome, EventOutcome::Ok | EventOutcome::Degraded) || suspicion.is_some()
    });
    let job_report = JobReport {
        name: name.to_owned(),
        since: None,
        rpo_seconds: job.objectives.rpo.map(|rpo| rpo.as_secs()),
        rto_seconds: job.objectives.rto.map(|rto| rto.as_secs()),
        scheduled_seconds: job.calendar().map(|calendar| calendar.overdue_hours() * 3600),
        has_retention: role >= Role::Maintainer && !job.retention.policy().is_empty(),
        dropped: None,
        trouble: failed_run.map(|last| RunProblem {
            began: last.began,
            ended: last.ended,
            exit_status: last.exit_status,
            message: last.message.lines().next().unwrap_or_default().to_owned(),
            suspicion,
        }),
    };
    job_report.truncated()
}

fn dropped_jobs(previous_reports: &[JobReport], job_reports: &[JobReport], now: Timestamp) -> Vec<JobReport> {
    let dropped = previous_reports
        .iter()
        .filter(|old| job_reports.iter().all(|job_report| job_report.name != old.name));
    dropped
        .map(|old| JobReport { dropped: old.dropped.or(Some(now)), trouble: None, ..old.clone() })
        .collect()
}

/// Records what an attacker could do with the key that has opened `repository`, if that key is kept here.
pub(crate) fn record_exposure(context: &Context, choice: &RepositoryChoice, repository: &Repository) {
    let configured = context.settings().ok().and_then(|all| all.repository.get(choice.name.as_ref()?));
    let is_stored_locally =
        configured.is_some_and(|own| match (choice.identity_files.first(), &choice.passphrase) {
            (Some(file), _) => own.identity_file.contains(file),
            (None, source) => source.is_some() && *source == PassphraseSource::from_settings(own),
        });
    if let Some(state) = context.state_dir().ok().filter(|_| is_stored_locally)
        && let Some(guard) = delete_protection::evaluate(&state, repository)
    {
        let mut exposure = Exposure::new(&choice.title(), repository.keyring().role(), guard);
        if choice.rclone_addresses().next().is_some() {
            exposure = exposure.with_rclone_limits();
        }
        // An unusable state directory is reported with the record of the run.
        let _ = exposure.save(&state);
    }
}
