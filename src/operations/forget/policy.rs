//! Decides which policy applies to a group of snapshots, and which job's policy it would overrule.
//!
//! An option that selects snapshots only narrows. A policy from the command line covers this machine, unless
//! `--host` names other hosts.

use config::model::JobSettings;
use config::retention::RetentionSettings;
use context::Context;
use context::container::own_host_or_warn;
use context::exit::Failure;
use context::selection::own_hosts;
use engine::maintain::retention::RetentionPolicy;
use engine::maintain::retention::groups::SnapshotGroup;
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;

use crate::forget::fleet::FleetRetention;
use crate::forget::{ForgetOptions, ForgetScope};

/// Which policy applies to a group.
pub(super) enum PolicyChoice {
    Apply(RetentionPolicy),
    /// The group belongs to another machine, which neither the configuration nor `--host` names.
    Skipped,
    NotSelected,
}

/// The policy that normally decides about a group.
pub(super) enum JobPolicy {
    Configured(RetentionPolicy),
    /// The job's host reports a policy, which this machine cannot read.
    OnItsHost,
}

pub(super) struct PolicySources<'a> {
    pub request: &'a ForgetOptions,
    pub scope: &'a ForgetScope<'a>,
    pub repository: &'a Repository,
    pub fleet: Option<&'a FleetRetention>,
    pub context: &'a Context,
}

impl PolicySources<'_> {
    pub(super) fn choose(&self, group: &SnapshotGroup) -> Result<PolicyChoice, Failure> {
        let Self { request, fleet, context, .. } = *self;
        let is_named = request.host.contains(&group.host);
        if !request.host.is_empty() && !is_named || request.imported && !group.is_imported() {
            return Ok(PolicyChoice::NotSelected);
        }
        let job = match self.scope {
            ForgetScope::Jobs(jobs) => jobs.iter().find(|(name, _)| group.job.as_deref() == Some(*name)),
            ForgetScope::Everything | ForgetScope::Snapshots => None,
        };
        if request.has_typed_policy() {
            return Ok(if job.is_none() && matches!(self.scope, ForgetScope::Jobs(_)) {
                PolicyChoice::NotSelected
            } else if is_named || own_hosts(context)?.contains(&group.host) && self.is_this_machine(group) {
                PolicyChoice::Apply(request.policy.policy())
            } else {
                PolicyChoice::Skipped
            });
        }
        if !is_named && fleet.is_some_and(|others| others.has_ended(group)) {
            return Ok(PolicyChoice::NotSelected);
        }
        Ok(match (job, fleet.and_then(|others| others.retention(group, context))) {
            (_, Some(retention)) if request.covers_fleet() => self.apply_configured(retention),
            (Some((_, job)), _) if is_named || self.is_covered(group, job)? => {
                self.apply_configured(&job.retention)
            }
            (Some(_), None) => PolicyChoice::Skipped,
            _ => PolicyChoice::NotSelected,
        })
    }

    /// The policy that this run may overrule for `group`; `None` if there is none, or if the run only applies it.
    pub(super) fn overruled(&self, group: &SnapshotGroup) -> Result<Option<JobPolicy>, Failure> {
        let Self { request, fleet, context, .. } = *self;
        if request.host.is_empty() && request.policy == RetentionSettings::default() || group.is_imported() {
            return Ok(None);
        }
        let jobs = &context.settings()?.job;
        let job = group.job.as_ref().and_then(|name| jobs.get(name));
        let job = job.filter(|job| !job.retention.policy().is_empty());
        let configured = |retention: &RetentionSettings| JobPolicy::Configured(retention.job_policy());
        Ok(match (job, fleet.and_then(|others| others.retention(group, context))) {
            (Some(job), _) if self.is_covered(group, job)? => Some(configured(&job.retention)),
            (_, Some(retention)) => Some(configured(retention)),
            _ if fleet.is_some_and(|others| others.reports_policy(group)) => Some(JobPolicy::OnItsHost),
            (job, None) => job.map(|job| configured(&job.retention)),
        })
    }

    /// The time zone and the forget limit of a configured policy can be overridden separately.
    fn apply_configured(&self, retention: &RetentionSettings) -> PolicyChoice {
        let (typed, configured) = (self.request.policy.policy(), retention.job_policy());
        PolicyChoice::Apply(RetentionPolicy {
            zone: typed.zone.or(configured.zone),
            max_forget_percent: typed.max_forget_percent.or(configured.max_forget_percent),
            ..configured
        })
    }

    /// True if the job's configured policy applies to `group`. Another machine may have a job of the same name
    /// with a different policy.
    fn is_covered(&self, group: &SnapshotGroup, job: &JobSettings) -> Result<bool, Failure> {
        let host = job.host.clone().map_or_else(|| own_host_or_warn(self.context), Ok)?;
        Ok(job.retention_hosts.iter().any(|host| host == "*" || *host == group.host)
            || group.host == host && self.is_this_machine(group))
    }

    /// False if `group` belongs to another machine with the same host name.
    fn is_this_machine(&self, group: &SnapshotGroup) -> bool {
        let own_id = self.repository.machine_id();
        let is_own = |one: &Snapshot| {
            let ids = one.machine.as_ref().zip(own_id.as_ref());
            one.twin.is_none() || ids.is_some_and(|(machine, own)| machine.has_identity(own))
        };
        group.is_imported() || group.snapshots.iter().any(is_own)
    }
}
