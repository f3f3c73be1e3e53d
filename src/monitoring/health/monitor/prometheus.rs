//! Metrics for Prometheus, in its text format.
//!
//! All metrics are gauges, because counters would reset with every run. The job label is `job_name`, because
//! Prometheus reserves `job`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use engine::base::time::Timestamp;

use crate::health::kind::ProblemKind;
use crate::health::overview::ProblemSubjects;
use crate::health::report::{HealthReport, JobHealth, RepositoryHealth, WalHealth};

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

type Metric<T> = (&'static str, &'static str, fn(&T) -> Option<f64>);

fn seconds(time: Option<Timestamp>) -> Option<f64> {
    time.map(|time| time.seconds as f64)
}

fn number(value: Option<u64>) -> Option<f64> {
    value.map(|value| value as f64)
}

const JOB_METRICS: &[Metric<JobHealth>] = &[
    ("backup_last_attempt_timestamp_seconds", "Start of the last backup, successful or not.", |job| {
        seconds(job.last_attempt.as_ref().map(|last| last.began))
    }),
    (
        "backup_last_success_timestamp_seconds",
        "Start time of the newest snapshot; 0 if there is none.",
        |job| Some(seconds(job.backed_up).unwrap_or(0.0)),
    ),
    ("backup_known_timestamp_seconds", "For another host's job: when the repository was last read.", |job| {
        seconds(job.is_remote.then_some(job.known_at))
    }),
    ("backup_exit_status", "Exit status of the last backup: 0 means success, 3 incomplete.", |job| {
        job.last_attempt.as_ref().map(|last| f64::from(last.exit_status))
    }),
    ("backup_duration_seconds", "Duration of the last backup.", |job| {
        job.last_attempt.as_ref().map(|last| (last.ended.seconds - last.began.seconds).max(0) as f64)
    }),
    ("backup_source_bytes", "Total size of the files in the newest snapshot.", |job| {
        number(job.figures.source_bytes)
    }),
    ("backup_source_files", "Files in the newest snapshot.", |job| number(job.figures.source_files)),
    ("backup_changed_files", "New and changed files in the newest snapshot.", |job| {
        number(job.figures.changed_files)
    }),
    ("backup_unreadable_files", "Sources that could not be read completely.", |job| {
        number(job.figures.unreadable_files)
    }),
    ("backup_stored_bytes", "Bytes that the backup added to the repository.", |job| {
        number(job.figures.stored_bytes)
    }),
    ("backup_cpu_seconds", "CPU time of the backup.", |job| job.figures.cpu_seconds),
    ("backup_peak_memory_bytes", "Peak memory use of the backup.", |job| {
        number(job.figures.peak_memory_bytes)
    }),
    ("backup_suspicious", "1 while a suspected data loss is unacknowledged.", |job| {
        Some(f64::from(u8::from(job.figures.suspicion.is_some())))
    }),
    ("rpo_objective_seconds", "Maximum allowed age of the newest backup.", |job| {
        job.objectives.rpo.map(|limit| limit.as_secs_f64())
    }),
    ("rto_objective_seconds", "Maximum allowed recovery time.", |job| {
        job.objectives.rto.map(|limit| limit.as_secs_f64())
    }),
    ("drill_last_success_timestamp_seconds", "When the last successful drill began.", |job| {
        seconds(job.drilled)
    }),
    ("drill_due_timestamp_seconds", "When the next drill is due.", |job| {
        let goal = job.goals.iter().find(|goal| goal.kind == "drill")?;
        goal.due.map(|due| due as f64)
    }),
    ("drill_recovery_seconds", "How long the recovery took in the last drill.", |job| job.recovery_seconds),
    ("verification_objective_seconds", "The maximum time allowed between reads of a pack.", |job| {
        job.objectives.verified_within.map(|limit| limit.as_secs_f64())
    }),
    ("lock_objective_seconds", "Minimum required remaining lock time.", |job| {
        job.objectives.lock_cover.map(|limit| limit.as_secs_f64())
    }),
];

const REPOSITORY_METRICS: &[Metric<RepositoryHealth>] = &[
    ("repository_snapshots", "Snapshots in the repository.", |one| number(one.snapshots)),
    ("view_timestamp_seconds", "When the other hosts' status was last read from the repository.", |one| {
        seconds(one.asked)
    }),
    ("view_objective_seconds", "Maximum allowed age of the other hosts' status.", |one| {
        number(one.view_limit_seconds)
    }),
    ("repository_stored_bytes", "Size of the repository.", |one| number(one.stored_bytes)),
    ("repository_unused_bytes", "Bytes in the repository that no snapshot needs.", |one| {
        number(one.unused_bytes)
    }),
    ("check_last_success_timestamp_seconds", "When the last check without damage began.", |one| {
        seconds(one.checked)
    }),
    (
        "check_oldest_verified_timestamp_seconds",
        "Every pack has been read at least once since this time.",
        |one| seconds(one.all_read_since),
    ),
    ("check_damaged_objects", "Damaged objects found by the last check.", |one| number(one.damaged_objects)),
    ("repository_mended_objects", "Objects that need repair, or needed it in the last 30 days.", |one| {
        Some(one.mended_objects as f64)
    }),
    ("lock_earliest_expiry_timestamp_seconds", "When the first lock of a needed object expires.", |one| {
        one.lock_expiry.map(|expiry| expiry as f64)
    }),
];

const WAL_METRICS: &[Metric<WalHealth>] = &[
    ("wal_window_start_timestamp_seconds", "Start of the point-in-time recovery window.", |log| {
        seconds(log.from)
    }),
    (
        "wal_window_end_timestamp_seconds",
        "End of the recovery window, as of the last repository query.",
        |log| seconds(log.until),
    ),
    ("wal_gaps", "Gaps in the WAL within the recovery window.", |log| Some(log.gaps.len() as f64)),
    ("wal_waiting_segments", "Segments that the server has yet to archive.", |log| number(log.waiting)),
    ("wal_lag_seconds", "Age of the oldest unarchived segment.", |log| number(log.lag_seconds)),
];

pub fn metrics(health: &HealthReport) -> String {
    let mut writer = MetricsWriter::default();
    for (name, help, value) in JOB_METRICS {
        writer.write_family(name, help, health.jobs.iter().map(|job| (labels(job), value(job))));
    }
    let wal_labels = |log: &WalHealth| {
        let values = [&log.job, &log.host, &log.repository, &log.name].map(String::clone);
        ["job_name", "host", "repository", "database"].into_iter().zip(values).collect::<Labels>()
    };
    for (name, help, value) in WAL_METRICS {
        writer.write_family(name, help, health.logs.iter().map(|log| (wal_labels(log), value(log))));
    }
    let label = |one: &RepositoryHealth| vec![("repository", one.repository.clone())];
    for (name, help, value) in REPOSITORY_METRICS {
        writer.write_family(name, help, health.repositories.iter().map(|one| (label(one), value(one))));
    }
    let age = |one: &RepositoryHealth| Some((health.time.seconds - one.asked?.seconds).max(0) as f64);
    let ages = health.repositories.iter().map(|one| (label(one), age(one)));
    writer.write_family(
        "view_age_seconds",
        "Age of the other hosts' status when these metrics were generated.",
        ages,
    );
    let problem_samples = problem_counts(health).into_iter().map(|(labels, count)| (labels, Some(count)));
    writer.write_family("problem", "The problems that `lifeboat status` shows.", problem_samples);
    let replicas = health.repositories.iter().flat_map(|repository| {
        let replica_labels =
            move |name: &String| [label(repository), vec![("replica", name.clone())]].concat();
        repository.replicas.iter().flatten().map(move |one| (replica_labels(&one.name), one))
    });
    let up = replicas.clone().map(|(labels, one)| (labels, Some(f64::from(u8::from(one.is_up)))));
    writer.write_family("replica_up", "1 if the replica could be reached.", up);
    let missing = replicas.map(|(labels, one)| (labels, Some(one.missing_objects as f64)));
    writer.write_family("replica_missing_objects", "Objects missing from the replica.", missing);
    let mut write_single =
        |name, help, labels, value| writer.write_family(name, help, [(labels, Some(value))].into_iter());
    write_single(
        "notifications_undelivered",
        "Messages that have not been delivered yet.",
        vec![],
        health.undelivered as f64,
    );
    let is_inactive = health.problems.iter().any(|problem| problem.kind == ProblemKind::ScheduleInactive);
    write_single(
        "schedule_inactive",
        "1 if an installed task will not start.",
        vec![],
        u8::from(is_inactive).into(),
    );
    write_single(
        "state_timestamp_seconds",
        "When these metrics were generated.",
        vec![],
        health.time.seconds as f64,
    );
    let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
    write_single("build_info", "The version of the program.", version, 1.0);
    writer.0
}

type Labels = Vec<(&'static str, String)>;

fn labels(job: &JobHealth) -> Labels {
    vec![("job_name", job.job.clone()), ("host", job.host.clone()), ("repository", job.repository.clone())]
}

/// How many problems there are with each set of labels. Their texts are left out: those change every minute.
fn problem_counts(health: &HealthReport) -> BTreeMap<Labels, f64> {
    let subjects = ProblemSubjects::of(health);
    let mut counts = BTreeMap::new();
    for problem in &health.problems {
        let mut problem_labels =
            subjects.job(problem).map_or_else(|| vec![("host", subjects.host(problem).to_owned())], labels);
        if subjects.job(problem).is_none() && health.repository(&problem.about).is_some() {
            problem_labels.push(("repository", problem.about.clone()));
        }
        let severity = if problem.is_critical { "critical" } else { "warning" };
        let extra_labels = [
            ("kind", problem.kind.as_str()),
            ("severity", severity),
            ("about", &problem.about),
            ("command", &problem.command),
        ];
        problem_labels.extend(extra_labels.map(|(name, value)| (name, value.to_owned())));
        *counts.entry(problem_labels).or_default() += 1.0;
    }
    counts
}

#[derive(Default)]
struct MetricsWriter(String);

impl MetricsWriter {
    /// One metric with all its values; nothing if there are none. Writing to a string cannot fail.
    fn write_family(&mut self, name: &str, help: &str, samples: impl Iterator<Item = (Labels, Option<f64>)>) {
        let mut is_first = true;
        for (labels, value) in samples {
            let Some(value) = value else { continue };
            if std::mem::take(&mut is_first) {
                let _ = writeln!(self.0, "# HELP lifeboat_{name} {help}\n# TYPE lifeboat_{name} gauge");
            }
            let label = |(name, value): &(&str, String)| {
                let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
                format!("{name}=\"{value}\"")
            };
            let labels = labels.iter().map(label).collect::<Vec<_>>().join(",");
            let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
            let _ = writeln!(self.0, "lifeboat_{name}{labels} {value}");
        }
    }
}
