//! Applies the policies of jobs and of a fleet to their snapshots. `maintain::retention` evaluates each group.

pub mod fleet;
pub mod plan;
pub mod skipped;

use std::collections::HashSet;
use std::time::Duration;

use config::model::JobSettings;
use config::retention::RetentionSettings;
use context::Context;
use context::exit::{CommandResult, Failure};
use context::opening;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::maintain::replicas::catch_up;
use engine::repo::census::protections;
use engine::repo::open::Repository;
use engine::repo::validity::forget::decide;
use engine::repo::validity::visible::Visibility;

use crate::forget::plan::{GroupPlan, Plan, Wanted, plan};
use crate::status::{health, renamed};

/// The options of `lifeboat forget`, whose help explains them.
#[derive(Clone, Debug)]
pub struct Request {
    pub names: Vec<String>,
    pub host: Vec<String>,
    pub fleet: bool,
    pub force: bool,
    pub imported: bool,
    pub simulate: Option<Duration>,
    pub dry_run: bool,
    pub prune: bool,
    pub policy: RetentionSettings,
}

impl Request {
    fn follows_configuration(&self) -> bool {
        self.host.is_empty() && self.policy.policy().is_empty()
    }

    fn covers_fleet(&self) -> bool {
        (self.fleet || self.names.is_empty()) && self.policy.policy().is_empty()
    }

    pub fn acts(&self) -> bool {
        !self.dry_run && self.simulate.is_none()
    }
}

/// Returns the repository, the snapshots to forget, and false if a job needs `retention_hosts` or has clones.
pub fn forget(
    request: &Request,
    context: &Context,
    wanted: &Wanted<'_>,
    job: Option<&JobSettings>,
    show: impl FnOnce(&[GroupPlan], usize) -> CommandResult,
) -> Result<(Repository, Vec<SnapshotId>, bool), Failure> {
    let repository = opening::changing(context, job, Role::Maintainer, "forgetting snapshots")?.remembering();
    let (client, keyring) = (repository.client(), repository.keyring());
    if request.acts() {
        catch_up::before_deleting(client, context.interrupt_flag());
    }
    let now = context.clock.now();
    let visibility = Visibility::read(client, keyring)?;
    let protected: HashSet<_> = protections::in_force(&repository, &visibility, now).into_keys().collect();
    let Plan { groups, skipped, others } = plan(request, wanted, &repository, &protected, now, context)?;
    let forgotten: Vec<_> = groups.iter().flat_map(GroupPlan::forgotten).collect();
    if request.acts() && !forgotten.is_empty() {
        decide(client, keyring, visibility.decisions.forget(&forgotten), now)?;
        // Refresh the local records, or `status` would show stale data.
        health::learn_or_warn(context, &repository, &context.repository(job)?.title());
    }
    show(&groups, forgotten.len())?;
    if matches!(wanted, Wanted::Everything) && groups.iter().any(|plan| plan.group.job.is_none()) {
        context
            .output
            .note("snapshots without a job are grouped by host and sources; each group has its own count");
    }
    let mut is_complete =
        matches!(wanted, Wanted::Snapshots) || skipped::report_clones(&groups, job, request.acts(), context)?;
    if let Wanted::Jobs(jobs) = wanted
        && request.follows_configuration()
    {
        for job in jobs {
            is_complete &= skipped::report(
                *job,
                &groups,
                (&skipped, &renamed::names(&repository)),
                request.acts(),
                context,
            )?;
        }
        let told = skipped.iter().filter_map(|group| group.job.as_deref()).collect();
        others.iter().for_each(|others| others.name_uncovered(&told, context));
    }
    Ok((repository, forgotten, is_complete))
}
