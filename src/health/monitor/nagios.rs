//! One line of output for Nagios and everything that runs its plugins: Icinga, Naemon, Checkmk.

use std::time::Duration;

use crate::health::picture::{Health, JobHealth, ago};
use crate::text::escape;

/// The state of a service; its number is the exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Ok,
    Warning,
    Critical,
    Unknown,
}

impl State {
    fn as_str(self) -> &'static str {
        ["OK", "WARNING", "CRITICAL", "UNKNOWN"][self as usize]
    }
}

/// Age limits for the newest backup, set independently of the objectives.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    pub warning: Option<Duration>,
    pub critical: Option<Duration>,
}

/// The overall state and the output line covering all jobs.
pub fn check(health: &Health, limits: Limits) -> (State, String) {
    let age = |job: &JobHealth| Some((health.time.seconds - job.backed_up?.seconds).max(0));
    let mut state = State::Ok;
    let mut sentences = Vec::new();
    for problem in &health.problems {
        state = state.max(if problem.is_critical { State::Critical } else { State::Warning });
        sentences.push(format!("{}: {}", problem.about, problem.text));
    }
    for job in &health.jobs {
        let is_over = |limit: Option<Duration>| {
            limit.is_some_and(|limit| age(job).is_none_or(|age| age.unsigned_abs() > limit.as_secs()))
        };
        let found = match (is_over(limits.critical), is_over(limits.warning)) {
            (true, _) => State::Critical,
            (_, true) => State::Warning,
            _ => continue,
        };
        state = state.max(found);
        sentences.push(match job.backed_up {
            Some(time) => format!("{}: the last backup is {} old", job.job, ago(time, health.time)),
            None => format!("{}: there is no backup yet", job.job),
        });
    }
    if health.jobs.is_empty() {
        return (State::Unknown, line(State::Unknown, "there is no job to check"));
    }
    if sentences.is_empty() {
        let each = |job: &JobHealth| {
            let when = job.backed_up.map_or("never".into(), |time| format!("{} ago", ago(time, health.time)));
            format!("{} backed up {when}", job.job)
        };
        sentences = health.jobs.iter().map(each).collect();
    }
    let data = health.jobs.iter().flat_map(|job| {
        let limit =
            |limit: Option<Duration>| limit.map(|limit| limit.as_secs().to_string()).unwrap_or_default();
        let (warning, critical) = (limit(limits.warning), limit(limits.critical.or(job.objectives.rpo)));
        let name =
            if job.host == health.host { job.job.clone() } else { format!("{}@{}", job.job, job.host) };
        let name = label(&name);
        let age = age(job).map(|age| format!("'{name} age'={age}s;{warning};{critical};0"));
        let size = job.figures.source_bytes.map(|bytes| format!("'{name} size'={bytes}B;;;0"));
        age.into_iter().chain(size)
    });
    let data = data.collect::<Vec<_>>().join(" ");
    (state, format!("{} | {data}", line(state, &sentences.join("; "))))
}

/// A name for performance data, which has no way to escape its separators.
fn label(name: &str) -> String {
    escape::text(name).replace(['\'', '=', '|'], "_")
}

/// One line without `|`, which would start the performance data.
pub fn line(state: State, text: &str) -> String {
    format!("LIFEBOAT {} - {}", state.as_str(), escape::text(text).replace('|', "/"))
}
