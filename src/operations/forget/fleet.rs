//! Uses the host list to decide which retention policy, if any, applies to the snapshots of other hosts.

use std::collections::BTreeSet;
use std::time::Duration;

use config::model::JobSettings;
use config::retention::RetentionSettings;
use context::Context;
use context::exit::Failure;
use engine::maintain::retention::groups::SnapshotGroup;
use engine::repo::open::Repository;
use monitoring::health::host_list::{ExpectedJob, MuteKind, matching_policies};
use monitoring::health::inputs::HealthInputs;
use monitoring::health::report::title;
use monitoring::health::view::NO_JOB;

use crate::status::health;

/// The jobs of other hosts in one repository.
pub(crate) struct FleetRetention {
    repository: String,
    inputs: HealthInputs,
    entries: Vec<ExpectedJob>,
    /// The jobs that this host has reported, and that this configuration lacks.
    unconfigured: Vec<ExpectedJob>,
}

impl FleetRetention {
    /// `None` if all `groups` are this machine's, which avoids the requests on a single-host repository. If the run
    /// `may_overrule` policies, their jobs must be configured too: otherwise only the host's report shows a policy.
    pub(crate) fn read(
        context: &Context,
        (repository, job): (&Repository, Option<&JobSettings>),
        groups: &[SnapshotGroup],
        may_overrule: bool,
    ) -> Result<Option<Self>, Failure> {
        let (inputs, name) = (health::collect_inputs(context, false)?, context.repository(job)?.title());
        let jobs = &context.settings()?.job;
        let is_unknown =
            |group: &SnapshotGroup| group.job.as_ref().is_some_and(|job| !jobs.contains_key(job));
        if groups.iter().all(|group| group.host == inputs.host && !(may_overrule && is_unknown(group))) {
            return Ok(None);
        }
        let all = inputs.host_list(&health::query_view(repository, &name)?.0);
        let (mut unconfigured, entries): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|entry| inputs.is_own(entry));
        unconfigured.retain(|entry| !jobs.contains_key(&entry.job));
        Ok(Some(Self { repository: name, inputs, entries, unconfigured }))
    }

    /// The entry of the group's job. Backups without a job use any entry of their host.
    fn entry(&self, group: &SnapshotGroup) -> Option<&ExpectedJob> {
        let host_entries =
            self.entries.iter().filter(|entry| entry.host == group.title || entry.host == group.host);
        let mut job_entries =
            host_entries.filter(|entry| group.job.as_ref().is_none_or(|job| *job == entry.job));
        if group.job.is_some() {
            job_entries.next()
        } else {
            job_entries.min_by_key(|entry| entry.mute.is_some())
        }
    }

    /// Whether the group's job has ended permanently, so that its snapshots stay as they are.
    pub(crate) fn has_ended(&self, group: &SnapshotGroup) -> bool {
        self.entry(group)
            .and_then(|entry| entry.mute.as_ref())
            .is_some_and(|rest| rest.state != MuteKind::Paused)
    }

    /// Whether the group's job is still in use, and has a retention policy.
    pub(crate) fn reports_policy(&self, group: &SnapshotGroup) -> bool {
        let is_its_entry = |entry: &&ExpectedJob| {
            (entry.host == group.title || entry.host == group.host) && group.job.as_ref() == Some(&entry.job)
        };
        self.entries.iter().chain(&self.unconfigured).filter(is_its_entry).any(|entry| {
            entry.retention.is_some() && entry.mute.as_ref().is_none_or(|mute| mute.state == MuteKind::Paused)
        })
    }

    /// The age at which the group's job is overdue, by its own objective.
    pub(crate) fn overdue_after(&self, group: &SnapshotGroup) -> Option<Duration> {
        self.entry(group).filter(|entry| group.job.is_some() || entry.job == NO_JOB)?.objectives.rpo
    }

    /// The policy of the table `[fleet.NAME]` that applies to `group`.
    pub(crate) fn retention<'a>(
        &self,
        group: &SnapshotGroup,
        context: &'a Context,
    ) -> Option<&'a RetentionSettings> {
        self.entry(group)?;
        let job = group.job.as_deref().unwrap_or(NO_JOB);
        let policies = matching_policies(&self.inputs.policies, &self.repository, &group.host, job);
        let first =
            policies.into_iter().find(|policy| policy.has_retention).filter(|policy| policy.is_fleet)?;
        Some(&context.settings().ok()?.fleet.get(&first.name)?.retention)
    }

    /// Warns of the jobs that no policy covers, apart from those that are reported elsewhere.
    pub(crate) fn warn_uncovered(&self, reported: &BTreeSet<&str>, context: &Context) {
        let has_no_retention = |entry: &&ExpectedJob| {
            entry.series.is_some() && entry.mute.is_none() && entry.retention.is_none()
        };
        let uncovered = self
            .entries
            .iter()
            .filter(has_no_retention)
            .filter(|entry| !reported.contains(entry.job.as_str()));
        let names: Vec<String> = uncovered.map(|entry| title(&entry.host, &entry.job)).collect();
        if !names.is_empty() {
            let names = names.join(", ");
            context
                .output
                .warning(&format!("no retention policy here covers {names}; see `lifeboat man fleet`"));
        }
    }
}
