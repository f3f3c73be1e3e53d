//! Combines run records and repository state by job and repository.

use std::time::Duration;

use crate::base::time::Timestamp;
use crate::health::goals::{goals, recurring};
use crate::health::objectives::Objectives;
use crate::health::picture::{Health, JobHealth, Problem, RepositoryHealth};
use crate::health::record::{Day, Figures, Record};
use crate::health::seen::Seen;

/// The period over which growth is computed, in days.
const GROWTH_DAYS: i64 = 30;

/// A task that this machine has to do regularly, apart from the objectives of its jobs.
#[derive(Clone, Debug)]
pub struct Expectation {
    /// As in records.
    pub kind: String,
    pub name: String,
    pub every: Duration,
}

#[derive(Clone, Debug)]
pub struct JobFacts {
    pub name: String,
    pub host: String,
    /// The repository's name, or its address if it has none.
    pub repository: String,
    pub objectives: Objectives,
}

/// The data that the health report is computed from.
#[derive(Clone, Debug)]
pub struct Knowledge {
    pub now: Timestamp,
    pub host: String,
    pub jobs: Vec<JobFacts>,
    /// Default objectives, for jobs configured only on other hosts.
    pub general: Objectives,
    pub expectations: Vec<Expectation>,
    pub records: Vec<Record>,
    pub seen: Vec<Seen>,
    /// Notifications that have not been delivered yet.
    pub undelivered: u64,
    /// Problems found elsewhere, such as unfinished runs.
    pub others: Vec<Problem>,
}

impl Knowledge {
    fn record(&self, kind: &str, name: &str) -> Option<&Record> {
        self.records.iter().find(|record| record.kind == kind && record.name == name)
    }

    fn own_job(&self, facts: &JobFacts) -> JobHealth {
        let record = self.record("backup", &facts.name);
        // A drill may be recorded for the job, or for the whole host.
        let drills = [&facts.name, &facts.host].map(|name| self.record("drill", name));
        let drill = drills.into_iter().flatten().max_by_key(|record| record.ok);
        let seen = self.seen.iter().filter(|seen| seen.repository == facts.repository);
        let done = record.and_then(|record| record.done.as_ref());
        let of_job = |seen: &Seen| {
            let mut series = seen.series.iter();
            series.find(|one| one.job == facts.name && one.host == facts.host).map(|one| one.newest)
        };
        // A repository query made after the last backup overrides the local record, because snapshots can be
        // forgotten or lost. Manual backups (records named `REPOSITORY/`) are the exception: the query does
        // not list them separately.
        let is_newer = |seen: &Seen| done.is_none_or(|done| seen.asked > done.ended);
        let backed_up = match seen.max_by_key(|seen| seen.asked) {
            Some(seen) if is_newer(seen) && !facts.name.ends_with('/') => of_job(seen),
            seen => record.and_then(Record::whole_at).max(seen.and_then(of_job)),
        };
        let days = record.map(|record| record.days.clone()).unwrap_or_default();
        let drill_done = drill.and_then(|record| record.done.as_ref());
        JobHealth {
            job: facts.name.clone(),
            host: facts.host.clone(),
            repository: facts.repository.clone(),
            objectives: facts.objectives.clone(),
            known_since: record.map_or(self.now, |record| record.known_since),
            known_at: self.now,
            last_attempt: record.and_then(|record| record.last.clone()),
            backed_up,
            figures: done.map(|done| done.figures.clone()).unwrap_or_default(),
            growth_bytes: growth(&days),
            last_drill: drill.and_then(|record| record.last.clone()),
            drilled: drill.and_then(|record| record.ok),
            recovery_seconds: drill_done.and_then(|done| done.figures.recovery_seconds),
            goals: Vec::new(),
            days,
            drill_days: drill.map(|record| record.days.clone()).unwrap_or_default(),
        }
    }

    /// Jobs in the repositories that this machine does not run.
    fn other_jobs(&self) -> impl Iterator<Item = JobHealth> {
        let series = self.seen.iter().flat_map(|seen| seen.series.iter().map(move |one| (seen, one)));
        let others = series.filter(|(_, one)| {
            one.host != self.host && !self.jobs.iter().any(|job| job.name == one.job && job.host == one.host)
        });
        others.map(|(seen, one)| {
            let same = self.jobs.iter().find(|job| job.name == one.job);
            let figures = Figures { source_bytes: Some(one.source_bytes), ..Figures::default() };
            JobHealth {
                job: one.job.clone(),
                host: one.host.clone(),
                repository: seen.repository.clone(),
                objectives: same.map_or(&self.general, |job| &job.objectives).clone(),
                known_since: one.newest,
                known_at: seen.asked,
                backed_up: Some(one.newest),
                figures,
                ..JobHealth::default()
            }
        })
    }

    pub fn repository(&self, name: &str) -> RepositoryHealth {
        let last = |kind| self.record(kind, name).and_then(|record| record.last.as_ref());
        let jobs = self.jobs.iter().filter(|job| job.repository == name);
        let backups = jobs.filter_map(|job| self.record("backup", &job.name)?.last.as_ref());
        let replicas = backups.chain(last("replica")).chain(last("replica-sync")).chain(last("prune"));
        let replicas = replicas.filter(|attempt| attempt.figures.replicas.is_some());
        let seen = self.seen.iter().find(|seen| seen.repository == name);
        let (check, audit, prune) = (self.record("check", name), last("lock-audit"), last("prune"));
        let last_check = check.and_then(|record| record.last.clone());
        RepositoryHealth {
            repository: name.to_owned(),
            asked: seen.map(|seen| seen.asked),
            checked: check.and_then(Record::done_at),
            all_read_since: check.and_then(Record::all_read_since),
            damaged_objects: last_check.as_ref().and_then(|check| check.figures.damaged_objects),
            snapshots: seen
                .map(|seen| seen.snapshots)
                .or_else(|| last_check.as_ref().and_then(|check| check.figures.snapshots)),
            stored_bytes: seen
                .map(|seen| seen.stored_bytes)
                .or_else(|| prune.and_then(|prune| prune.figures.repository_bytes)),
            unused_bytes: prune.and_then(|prune| prune.figures.unused_bytes),
            replicas: replicas
                .max_by_key(|attempt| attempt.ended)
                .and_then(|attempt| attempt.figures.replicas.clone()),
            lock_expiry: audit.and_then(|audit| audit.figures.lock_expiry),
            locks_audited: audit.map(|audit| audit.ended),
            last_check,
        }
    }
}

impl Health {
    pub fn new(knowledge: &Knowledge) -> Self {
        let now = knowledge.now;
        let mut names: Vec<&String> = knowledge.jobs.iter().map(|job| &job.repository).collect();
        names.extend(knowledge.seen.iter().map(|seen| &seen.repository));
        names.sort();
        names.dedup();
        let repositories: Vec<RepositoryHealth> =
            names.into_iter().map(|name| knowledge.repository(name)).collect();
        let own = knowledge.jobs.iter().map(|job| knowledge.own_job(job));
        let mut jobs: Vec<JobHealth> = own.chain(knowledge.other_jobs()).collect();
        for job in &mut jobs {
            let repository = repositories.iter().find(|one| one.repository == job.repository);
            job.goals = goals(job, repository.unwrap_or(&RepositoryHealth::default()), &knowledge.host, now);
        }
        let goal = |Expectation { kind, name, every }: &Expectation| {
            recurring((kind, name), *every, knowledge.record(kind, name), &knowledge.host, now)
        };
        let expected: Vec<_> = knowledge.expectations.iter().filter_map(goal).collect();
        let mut health = Self {
            schema: "lifeboat.status/1",
            time: now,
            host: knowledge.host.clone(),
            is_met: jobs.iter().flat_map(|job| &job.goals).chain(&expected).all(|goal| !goal.is_missed),
            has_objectives: !expected.is_empty()
                || jobs.iter().any(|job| job.objectives != Objectives::default()),
            jobs,
            repositories,
            expected,
            problems: Vec::new(),
            undelivered: knowledge.undelivered,
        };
        health.problems = health.find_problems(knowledge);
        health
    }
}

/// How much the source has grown in the last 30 days, or since the first backup.
fn growth(days: &[Day]) -> Option<i64> {
    // Skip days before the first backup, which have no size.
    let days = &days[days.iter().position(|day| day.source_bytes > 0)?..];
    let (last, before) = days.split_last()?;
    let then = before.iter().rev().find(|day| last.day - day.day >= GROWTH_DAYS).or(before.first())?;
    Some(last.source_bytes as i64 - then.source_bytes as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::record::tests::attempt;
    use crate::health::record::{Attempt, Figures};
    use crate::notify::event::Outcome;

    #[test]
    fn a_day_of_failures_neither_shrinks_nor_grows_the_source() {
        let mut record = Record::new("backup", "home", Timestamp::default());
        let mut grown = |day: i64, outcome, source_bytes| {
            let figures = Figures { source_bytes, ..Figures::default() };
            record.add(Attempt { figures, ..attempt(day * 86_400, outcome) });
            growth(&record.days)
        };
        assert_eq!(grown(1, Outcome::Failed, None), None);
        grown(2, Outcome::Ok, Some(100));
        assert_eq!(grown(3, Outcome::Ok, Some(150)), Some(50));
        assert_eq!(grown(4, Outcome::Failed, None), Some(50));
        assert_eq!(grown(5, Outcome::Ok, Some(90)), Some(-10));
    }
}
