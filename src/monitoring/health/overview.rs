//! The state of all backups by host, the worst first, and in one sentence: for pages, digests and monitors.

use std::collections::BTreeMap;

use engine::text::figure::Tone;
use engine::text::format;
use serde::Serialize;

use crate::health::kind::ProblemKind;
use crate::health::report::{HealthProblem, HealthReport, JobHealth};

/// A sentence names at most this many hosts.
const NAMED_HOSTS_MAX: usize = 5;

#[derive(Debug, Default)]
pub struct HostHealth<'a> {
    pub name: &'a str,
    pub jobs: Vec<&'a JobHealth>,
    /// The critical ones first.
    pub problems: Vec<&'a HealthProblem>,
    /// True if the host's data comes from a stale repository view.
    pub is_stale: bool,
}

impl HostHealth<'_> {
    pub(crate) fn tone(&self) -> Tone {
        match self.problems.first() {
            Some(problem) if problem.is_critical => Tone::Bad,
            Some(_) => Tone::Warn,
            None if self.is_stale || self.jobs.iter().all(|job| job.goals.is_empty()) => Tone::Dim,
            None => Tone::Good,
        }
    }
}

/// Maps problems to their jobs and hosts.
pub(crate) struct ProblemSubjects<'a> {
    local_host: &'a str,
    jobs: BTreeMap<String, &'a JobHealth>,
}

impl<'a> ProblemSubjects<'a> {
    pub(crate) fn of(health: &'a HealthReport) -> Self {
        Self { local_host: &health.host, jobs: health.jobs.iter().map(|job| (job.title(), job)).collect() }
    }

    pub(crate) fn job(&self, problem: &HealthProblem) -> Option<&'a JobHealth> {
        self.jobs.get(&problem.about).copied().filter(|_| problem.kind.is_for_job())
    }

    /// The host of the problem's job. Repository problems belong to this machine, which monitors them.
    pub(crate) fn host(&self, problem: &'a HealthProblem) -> &'a str {
        problem.host.as_deref().or(self.job(problem).map(|job| job.host.as_str())).unwrap_or(self.local_host)
    }

    /// The problem's subject, prefixed with its host.
    pub(crate) fn title(&self, problem: &'a HealthProblem) -> String {
        let subject = &problem.about;
        if problem.host.is_some() { subject.clone() } else { format!("{}/{subject}", self.host(problem)) }
    }
}

/// Every host that has a job or a problem: the worst first, then by name.
pub fn hosts(health: &HealthReport) -> Vec<HostHealth<'_>> {
    let stale: Vec<&HealthProblem> =
        health.problems.iter().filter(|one| one.kind == ProblemKind::ViewStale).collect();
    let is_stale = |job: &JobHealth| {
        stale.iter().any(|one| one.about == job.repository || health.repository(&one.about).is_none())
    };
    let mut hosts: BTreeMap<&str, HostHealth<'_>> = BTreeMap::new();
    for job in &health.jobs {
        let host = hosts.entry(&job.host).or_default();
        host.jobs.push(job);
        host.is_stale |= job.is_remote && is_stale(job);
    }
    let subjects = ProblemSubjects::of(health);
    for problem in &health.problems {
        hosts.entry(subjects.host(problem)).or_default().problems.push(problem);
    }
    let mut hosts: Vec<HostHealth<'_>> =
        hosts.into_iter().map(|(name, host)| HostHealth { name, ..host }).collect();
    hosts.iter_mut().for_each(|host| host.problems.sort_by_key(|problem| !problem.is_critical));
    hosts.sort_by_cached_key(|host| {
        // So that web2 comes before web10.
        let stem = host.name.trim_end_matches(|c: char| c.is_ascii_digit());
        (host.tone(), stem, host.name.len())
    });
    hosts
}

/// The verdict on all hosts, in a few words.
pub(crate) fn verdict(health: &HealthReport, hosts: &[HostHealth<'_>]) -> (Tone, String) {
    let count = |tone: Tone| hosts.iter().filter(|host| host.tone() == tone).count();
    let describe_count = |count: usize, singular: &str, plural: &str| match hosts {
        [only] => format!("{} {singular}", only.name),
        _ if count == hosts.len() => format!("All {} hosts {plural}", format::count(count as u64)),
        _ => format!("{count} of {} hosts {}", hosts.len(), if count == 1 { singular } else { plural }),
    };
    if hosts.iter().any(|host| host.is_stale) {
        let tone = if count(Tone::Bad) > 0 { Tone::Bad } else { Tone::Warn };
        return (tone, ProblemKind::ViewStale.names().2.into());
    }
    match (count(Tone::Bad), count(Tone::Warn), count(Tone::Good)) {
        (0, 0, _) if health.jobs.is_empty() => (Tone::Dim, "Nothing has been backed up".into()),
        (0, 0, 0) => (Tone::Dim, "No objectives are set".into()),
        (0, 0, good) => (Tone::Good, describe_count(good, "is protected", "are protected")),
        (0, warned, _) => (Tone::Warn, describe_count(warned, "needs attention", "need attention")),
        (bad, ..) => (Tone::Bad, describe_count(bad, "is at risk", "are at risk")),
    }
}

/// The hosts of this `tone`: `db1, web2 and 3 more`; `None` if there are none.
pub(crate) fn names(hosts: &[HostHealth<'_>], tone: Tone) -> Option<String> {
    let host_names: Vec<&str> =
        hosts.iter().filter(|host| host.tone() == tone).map(|host| host.name).collect();
    let (named, others) = host_names.split_at(host_names.len().min(NAMED_HOSTS_MAX));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!host_names.is_empty()).then(|| format!("{}{more}", named.join(", ")))
}

/// The document of `status --json`, which Zabbix gets too.
pub fn document(health: &HealthReport) -> impl Serialize {
    #[derive(Serialize)]
    struct Row<'a> {
        host: &'a str,
        /// 2 if it has a critical problem, 1 if it has another, else 0.
        level: u8,
        text: String,
    }
    #[derive(Serialize)]
    struct Document<'a> {
        #[serde(flatten)]
        health: &'a HealthReport,
        hosts: Vec<Row<'a>>,
    }
    let rows = hosts(health).into_iter().map(|host| {
        let texts: Vec<String> =
            host.problems.iter().map(|one| format!("{}: {}", one.about, one.text)).collect();
        let level = host.problems.first().map_or(0, |worst| 1 + u8::from(worst.is_critical));
        Row { host: host.name, level, text: texts.join("; ") }
    });
    Document { health, hosts: rows.collect() }
}
