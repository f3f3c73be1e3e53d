//! One line of output for Nagios and everything that runs its plugins: Icinga, Naemon, Checkmk.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use engine::text::{escape, format};

use crate::health::overview::{ProblemSubjects, hosts};
use crate::health::report::{HealthProblem, HealthReport, JobHealth, format_elapsed};

/// With more remote jobs than this, their performance data is omitted, because agents truncate long lines.
const REMOTE_PERFDATA_MAX: usize = 10;

/// The state of a service; its number is the exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NagiosState {
    Ok,
    Warning,
    Critical,
    Unknown,
}

impl NagiosState {
    fn as_str(self) -> &'static str {
        ["OK", "WARNING", "CRITICAL", "UNKNOWN"][self as usize]
    }
}

/// Age limits for the newest backup, set independently of the objectives.
#[derive(Clone, Copy, Debug, Default)]
pub struct AgeThresholds {
    pub warning: Option<Duration>,
    pub critical: Option<Duration>,
}

/// The overall state and the output line covering all jobs.
pub fn check(health: &HealthReport, limits: AgeThresholds) -> (NagiosState, String) {
    let (hosts, subjects) = (hosts(health), ProblemSubjects::of(health));
    let is_fleet = hosts.iter().any(|host| host.name != health.host);
    let finding = |problem: &HealthProblem| NagiosFinding {
        state: if problem.is_critical { NagiosState::Critical } else { NagiosState::Warning },
        host: subjects.host(problem).to_owned(),
        text: format!(
            "{}: {}",
            if is_fleet { subjects.title(problem) } else { problem.about.clone() },
            problem.text
        ),
    };
    let mut findings: Vec<NagiosFinding> = health.problems.iter().map(finding).collect();
    findings.extend(health.jobs.iter().filter_map(|job| over_limit(job, limits, health)));
    findings.sort_by_key(|one| Reverse(one.state));
    let state = findings.first().map_or(NagiosState::Ok, |worst| worst.state);
    if health.jobs.is_empty() && findings.is_empty() {
        return (NagiosState::Unknown, line(NagiosState::Unknown, "there is no job to check"));
    }
    let mut sentences: Vec<String> = findings.iter().map(|one| one.text.clone()).collect();
    if hosts.len() > 1 {
        // The names come first, so that they survive truncation.
        let names: BTreeSet<&str> = findings.iter().map(|one| one.host.as_str()).collect();
        let host_count = format::pluralize(hosts.len() as u64, "host", "hosts");
        sentences.insert(
            0,
            match names.len() {
                0 => format!("{host_count}, no problem"),
                count => format!("{count} of {host_count}: {}", Vec::from_iter(names).join(", ")),
            },
        );
    } else if findings.is_empty() {
        let describe_job = |job: &JobHealth| {
            let when = job
                .backed_up
                .map_or("never".into(), |time| format!("{} ago", format_elapsed(time, health.time)));
            format!("{} backed up {when}", job.title())
        };
        sentences = health.jobs.iter().map(describe_job).collect();
    }
    (state, format!("{} | {}", line(state, &sentences.join("; ")), perfdata(health, limits)))
}

struct NagiosFinding {
    state: NagiosState,
    host: String,
    text: String,
}

/// The age of the job's newest backup in seconds, as of the last time that it was known.
fn age_seconds(job: &JobHealth) -> Option<u64> {
    Some((job.known_at.seconds - job.backed_up?.seconds).max(0).unsigned_abs())
}

fn over_limit(job: &JobHealth, limits: AgeThresholds, health: &HealthReport) -> Option<NagiosFinding> {
    let is_over = |limit: Option<Duration>| {
        limit.is_some_and(|limit| age_seconds(job).is_none_or(|age| age > limit.as_secs()))
    };
    let state = match (is_over(limits.critical), is_over(limits.warning)) {
        (true, _) => NagiosState::Critical,
        (_, true) => NagiosState::Warning,
        _ => return None,
    };
    let text = match job.backed_up {
        Some(time) => {
            format!("{}: the last backup is {} old", job.title(), format_elapsed(time, health.time))
        }
        None => format!("{}: there is no backup yet", job.title()),
    };
    Some(NagiosFinding { state, host: job.host.clone(), text })
}

/// The performance data.
fn perfdata(health: &HealthReport, limits: AgeThresholds) -> String {
    let has_room = health.jobs.iter().filter(|job| job.is_remote).count() <= REMOTE_PERFDATA_MAX;
    let data = health.jobs.iter().filter(|job| has_room || !job.is_remote).flat_map(|job| {
        let limit =
            |limit: Option<Duration>| limit.map(|limit| limit.as_secs().to_string()).unwrap_or_default();
        let (warning, critical) = (limit(limits.warning), limit(limits.critical.or(job.objectives.rpo)));
        let name =
            if job.host == health.host { job.job.clone() } else { format!("{}@{}", job.job, job.host) };
        let name = label(&name);
        let age = age_seconds(job).map(|age| format!("'{name} age'={age}s;{warning};{critical};0"));
        let size = job.figures.source_bytes.map(|bytes| format!("'{name} size'={bytes}B;;;0"));
        age.into_iter().chain(size)
    });
    let repaired_count: u64 = health.repositories.iter().map(|one| one.mended_objects).sum();
    data.chain([format!("mended={repaired_count};;;0"), format!("problems={};;;0", health.problems.len())])
        .collect::<Vec<_>>()
        .join(" ")
}

/// A name for performance data, which has no way to escape its separators.
fn label(name: &str) -> String {
    escape::text(name).replace(['\'', '=', '|'], "_")
}

/// One line without `|`, which would start the performance data.
pub fn line(state: NagiosState, text: &str) -> String {
    format!("LIFEBOAT {} - {}", state.as_str(), escape::text(text).replace('|', "/"))
}
