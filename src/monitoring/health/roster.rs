//! The host list: which backups a repository expects from which hosts, and which objectives apply to them.
//!
//! It is derived, never stored: every host with a writer's key, a host report or a snapshot is on it. A job is muted
//! only by a signed record. `status`, `watch`, `host list`, drills and `forget` all use this list.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use engine::base::error_kind::ErrorKind;
use engine::base::time::Timestamp;
use engine::repo::hosts::members::Member;
use engine::repo::hosts::notes::{Deed, Duty, Mark, Trouble};
use engine::repo::snapshot::twins;
use engine::text::format;
use serde::Serialize;

use crate::health::objectives::Objectives;
use crate::health::record::{Attempt, Figures};
use crate::health::seen::{NO_JOB, Seen, Series};
use crate::notify::event::Outcome;

/// How long a host may take for its first backup if no objective says so.
const FIRST_BACKUP: Duration = Duration::from_secs(26 * 3600);
/// A machine may make a last backup after it was retired. A later one means that it is in use again.
const LAST_BACKUP: Duration = Duration::from_secs(86_400);
/// The name of the retention policy that a host applies to itself.
const ITSELF: &str = "its host";

/// The retention and objectives that this machine applies to some jobs of other hosts.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    pub name: String,
    pub repository: String,
    /// Empty for all, like `jobs`.
    pub hosts: Vec<String>,
    pub jobs: Vec<String>,
    pub has_retention: bool,
    pub objectives: Objectives,
    /// False for the `retention_hosts` of one of this machine's jobs.
    pub is_fleet: bool,
}

/// The policies that cover a job, in order of precedence: a job's own, then those that name host and job, the host, the
/// job, and neither.
pub fn covering<'a>(policies: &'a [Policy], repository: &str, host: &str, job: &str) -> Vec<&'a Policy> {
    let has = |names: &[String], name: &str| names.is_empty() || names.iter().any(|one| one == name);
    let covers = |one: &&Policy| one.repository == repository && has(&one.hosts, host) && has(&one.jobs, job);
    let mut found: Vec<&Policy> = policies.iter().filter(covers).collect();
    found.sort_by_key(|one| (one.is_fleet, one.hosts.is_empty(), one.jobs.is_empty()));
    found
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    Paused,
    Retired,
    KeyRemoved,
    /// The host has reported that the job is no longer in its configuration.
    Dropped,
}

/// Why a job raises no alarms.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Rest {
    pub state: State,
    pub until: Option<Timestamp>,
    pub reason: Option<String>,
}

impl fmt::Display for Rest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.state {
            State::Paused => "paused",
            State::Retired => "retired",
            State::KeyRemoved => "its key was removed",
            State::Dropped => "no longer configured",
        })?;
        self.until.iter().try_for_each(|until| write!(f, " until {}", format::timestamp(*until)))?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}

/// One job of one host.
#[derive(Clone, Debug)]
pub struct Entry {
    /// With the machine in brackets, if several share the name.
    pub host: String,
    /// `NO_JOB` if the host has none.
    pub job: String,
    pub rest: Option<Rest>,
    /// Only those of a job: `rpo`, `rto` and `drill_every`.
    pub objectives: Objectives,
    /// Whose retention policy covers it.
    pub retention: Option<String>,
    pub series: Option<Series>,
    /// Since when a first backup has been expected.
    pub since: Timestamp,
    /// The last backup, according to the host report or the snapshot.
    pub attempt: Option<Attempt>,
}

impl Entry {
    /// True if the job has no snapshot yet, and its first backup is overdue.
    pub fn has_never_begun(&self, now: Timestamp) -> bool {
        let is_late = self.objectives.rpo.is_some_and(|rpo| now > self.since.plus(rpo));
        self.series.is_none() && self.rest.is_none() && is_late
    }
}

/// What this machine's configuration says about other hosts.
pub struct Rules<'a> {
    pub policies: &'a [Policy],
    /// The objectives of this machine's jobs. They apply to jobs of the same name on hosts that have reported none.
    pub namesakes: BTreeMap<&'a str, &'a Objectives>,
    pub general: &'a Objectives,
}

impl Rules<'_> {
    /// Every job in the repository view, by host and name.
    pub fn roster(&self, seen: &Seen, now: Timestamp) -> Vec<Entry> {
        let mut hosts: BTreeMap<&str, (Option<&Member>, Vec<&Series>)> = BTreeMap::new();
        for series in seen.series.iter().chain(&seen.manual) {
            hosts.entry(host_name(&series.host)).or_default().1.push(series);
        }
        for member in &seen.members {
            hosts.entry(&member.host).or_default().0 = Some(member);
        }
        let (mut entries, unknown) = (Vec::new(), Member::default());
        for (host, (member, made)) in hosts {
            let member = member.unwrap_or(&unknown);
            let of_jobs = made.iter().filter(|one| one.job != NO_JOB);
            let mut jobs: Vec<(&str, Option<&Series>)> = of_jobs.map(|one| (&*one.job, Some(*one))).collect();
            let unmade = member.duties.iter().filter(|duty| made.iter().all(|one| one.job != duty.name));
            let has_limit = |job: &str| {
                let policies = covering(self.policies, &seen.repository, host, job);
                policies.iter().any(|policy| policy.objectives.rpo.is_some())
            };
            let owed = unmade.filter(|duty| is_owed(duty, has_limit(&duty.name)));
            jobs.extend(owed.map(|duty| (&*duty.name, None)));
            if jobs.is_empty() && (!made.is_empty() || member.key_since.is_some()) {
                jobs.push((NO_JOB, made.first().copied()));
            }
            jobs.sort_by_key(|(job, _)| *job);
            entries.extend(jobs.into_iter().map(|job| self.entry(seen, (host, member), job, now)));
        }
        entries
    }

    fn entry(
        &self,
        seen: &Seen,
        (host, member): (&str, &Member),
        (job, series): (&str, Option<&Series>),
        now: Timestamp,
    ) -> Entry {
        let duty = member.duties.iter().find(|duty| duty.name == job);
        let policies = covering(self.policies, &seen.repository, host, job);
        let policy = policies.iter().find(|policy| policy.has_retention).map(|policy| policy.name.clone());
        let mut objectives = self.objectives(job, duty, &policies);
        if series.is_none() {
            objectives.drill_every = None;
        }
        if series.is_none() && job == NO_JOB {
            objectives.rpo.get_or_insert(FIRST_BACKUP);
        }
        Entry {
            host: series.map_or(host, |series| series.host.as_str()).to_owned(),
            job: job.to_owned(),
            rest: rest(member, job, duty, series, now),
            objectives,
            retention: policy.or(duty.filter(|duty| duty.has_retention).map(|_| ITSELF.into())),
            series: series.cloned(),
            since: since(member, duty, series).min(seen.asked),
            attempt: attempt(host, duty.and_then(|duty| duty.trouble.as_ref()), series, seen.asked),
        }
    }

    /// The host's own objectives; failing those, a policy's, what its schedule implies, or this machine's.
    fn objectives(&self, job: &str, duty: Option<&Duty>, policies: &[&Policy]) -> Objectives {
        let stated = |field: fn(&Duty) -> Option<u64>| duty.and_then(field).map(Duration::from_secs);
        let fleet = policies.iter().fold(Objectives::default(), |all, policy| all.or(&policy.objectives));
        let own = self.namesakes.get(job).copied().unwrap_or(self.general);
        let general_drills =
            self.general.drill_every.filter(|_| policies.iter().any(|policy| policy.is_fleet));
        Objectives {
            rpo: stated(|duty| duty.rpo_seconds)
                .or(fleet.rpo)
                .or(stated(|duty| duty.scheduled_seconds))
                .or(own.rpo),
            rto: stated(|duty| duty.rto_seconds).or(fleet.rto).or(own.rto),
            // A writer cannot drill, so drills are left to the machine that has a policy for the job.
            drill_every: fleet.drill_every.or(general_drills).filter(|_| job != NO_JOB),
            ..Objectives::default()
        }
    }
}

/// The host's name in `title`, which may have a machine in brackets.
pub fn host_name(title: &str) -> &str {
    title.split_once('[').map_or(title, |(host, _)| host)
}

/// Whether a job without a snapshot is expected to have one. One that is only run by hand, and never was, is not.
fn is_owed(duty: &Duty, has_limit: bool) -> bool {
    let is_meant = duty.rpo_seconds.is_some() || duty.scheduled_seconds.is_some() || duty.trouble.is_some();
    (is_meant || has_limit) && duty.dropped.is_none()
}

/// Since when a job has been expected: since its host first reported it, or else since its host got a key.
fn since(member: &Member, duty: Option<&Duty>, series: Option<&Series>) -> Timestamp {
    let stated = duty.and_then(|duty| duty.since.or(member.stated));
    series.map(|series| series.oldest).or(stated).or(member.key_since).unwrap_or_default()
}

fn rest(
    member: &Member,
    job: &str,
    duty: Option<&Duty>,
    series: Option<&Series>,
    now: Timestamp,
) -> Option<Rest> {
    let last = series.map(|series| series.last.map_or(series.newest, |last| last.began));
    let of_mark = |mark: &Mark| {
        let has_new_key =
            mark.subject() == (None, None) && member.key_since.is_some_and(|since| since > mark.time);
        let is_back = has_new_key || last.is_some_and(|last| last > mark.time.plus(LAST_BACKUP));
        let state = match mark.deed {
            Deed::Retire if !is_back => State::Retired,
            Deed::Pause if mark.until.is_some_and(|until| now < until) => State::Paused,
            Deed::Retire | Deed::Pause | Deed::Resume => return None,
        };
        Some(Rest { state, until: mark.until, reason: mark.reason.clone() })
    };
    let is_its = |machine: &str| {
        series.and_then(|one| one.machine.as_ref()).is_some_and(|own| twins::is_same(own, machine))
    };
    let is_about = |(machine, name): (Option<&str>, Option<&str>)| {
        machine.is_none_or(is_its) && name.is_none_or(|name| name == job)
    };
    let marks = member.marks.iter().filter(|mark| is_about(mark.subject()));
    // If several machines share a host name, one machine's report does not apply to the others.
    let is_alone = series.is_none_or(|series| series.host == member.host);
    let dropped = duty.and_then(|duty| duty.dropped).filter(|_| is_alone);
    let is_dropped = dropped.is_some_and(|dropped| last.is_none_or(|last| last < dropped));
    let state = member.is_key_removed.then_some(State::KeyRemoved).or(is_dropped.then_some(State::Dropped));
    let marked = marks.filter_map(of_mark).max_by_key(|rest| rest.state == State::Retired);
    marked.or(state.map(|state| Rest { state, until: None, reason: None }))
}

/// The last run: the failure that the host reported, unless a snapshot has been made since.
fn attempt(
    host: &str,
    trouble: Option<&Trouble>,
    series: Option<&Series>,
    asked: Timestamp,
) -> Option<Attempt> {
    let (made, partial) = (series.and_then(|series| series.last), ErrorKind::Partial.exit_status());
    let of_snapshot = made.map(|made| Trouble {
        began: made.began,
        ended: made.ended,
        exit_status: if made.faults > 0 { partial } else { 0 },
        ..Trouble::default()
    });
    let run = trouble
        .filter(|trouble| made.is_none_or(|made| made.began <= trouble.ended))
        .cloned()
        .or(of_snapshot)?;
    let outcome = match run.exit_status {
        0 => Outcome::Ok,
        status if status == partial => Outcome::Partial,
        status if status == ErrorKind::Degraded.exit_status() => Outcome::Ok,
        status if status == ErrorKind::Objective.exit_status() => Outcome::Missed,
        _ => Outcome::Failed,
    };
    // Another machine's clock cannot be trusted.
    let plausible = |time: Timestamp| time.min(asked).max(Timestamp::default());
    Some(Attempt {
        host: host.to_owned(),
        began: plausible(run.began),
        ended: plausible(run.ended),
        outcome,
        exit_status: run.exit_status,
        message: run.message,
        figures: Figures {
            suspicion: trouble.and_then(|trouble| trouble.suspicion.clone()),
            ..Figures::default()
        },
    })
}
