//! Applies the policies of jobs and of a fleet to their snapshots. `maintain::retention` evaluates each group.
//!
//! A run that would forget what a job's policy keeps needs consent.

mod fleet;
pub mod plan;
mod policy;
mod skipped;

use std::collections::HashSet;
use std::time::Duration;

use config::model::JobSettings;
use config::retention::RetentionSettings;
use context::Context;
use context::consent::{self, Question};
use context::exit::{CommandResult, Failure};
use context::opening;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::maintain::replicas::catch_up;
use engine::repo::open::Repository;
use engine::repo::status::protections;
use engine::repo::validity::decisions::write_decision;
use engine::repo::validity::visible::Visibility;
use engine::text::format;

use crate::forget::plan::{ForgetPlan, GroupPlan, plan};
use crate::status::{health, host_rename};

/// The requested snapshots or policies.
pub enum ForgetScope<'a> {
    Jobs(Vec<(&'a str, &'a JobSettings)>),
    /// The policy from the command line, for snapshots of any job or none.
    Everything,
    /// The snapshots named on the command line, regardless of any policy.
    Snapshots,
}

/// The options of `lifeboat forget`, whose help explains them.
#[derive(Clone, Debug)]
pub struct ForgetOptions {
    pub names: Vec<String>,
    pub host: Vec<String>,
    pub fleet: bool,
    pub force: bool,
    pub imported: bool,
    pub simulate: Option<Duration>,
    pub dry_run: bool,
    pub prune: bool,
    pub yes: bool,
    pub policy: RetentionSettings,
}

impl ForgetOptions {
    fn has_typed_policy(&self) -> bool {
        !self.policy.policy().is_empty()
    }

    /// True if the run applies the configured policies to all that they cover.
    fn follows_configuration(&self) -> bool {
        self.host.is_empty() && !self.imported && !self.has_typed_policy()
    }

    fn covers_fleet(&self) -> bool {
        (self.fleet || self.names.is_empty()) && !self.has_typed_policy()
    }

    pub fn makes_changes(&self) -> bool {
        !self.dry_run && self.simulate.is_none()
    }
}

/// Returns the repository, the snapshots to forget, and false if a job needs `retention_hosts` or has clones.
pub fn forget(
    request: &ForgetOptions,
    context: &Context,
    scope: &ForgetScope<'_>,
    job: Option<&JobSettings>,
    show: impl FnOnce(&[GroupPlan], usize) -> CommandResult,
) -> Result<(Repository, Vec<SnapshotId>, bool), Failure> {
    let repository =
        opening::for_modification(context, job, Role::Maintainer, "forgetting snapshots")?.with_cache();
    let (client, keyring) = (repository.client(), repository.keyring());
    if request.makes_changes() {
        catch_up::prepare_for_deletion(client, context.interrupt_flag());
    }
    let now = context.clock.now();
    let visibility = Visibility::read(client, keyring)?;
    let protected: HashSet<_> = protections::in_force(&repository, &visibility, now).into_keys().collect();
    let ForgetPlan { groups, skipped, fleet } = plan(request, scope, &repository, &protected, now, context)?;
    if request.has_typed_policy() {
        skipped::report_unnamed_hosts(&groups, &skipped, context)?;
    }
    confirm_overruling(request, &groups, context)?;
    let forgotten: Vec<_> = groups.iter().flat_map(GroupPlan::forgotten).collect();
    if request.makes_changes() && !forgotten.is_empty() {
        write_decision(client, keyring, visibility.decisions.forget(&forgotten), now)?;
        // Refresh the local records, or `status` would show stale data.
        health::update_view_or_warn(context, &repository, &context.repository(job)?.title());
    }
    show(&groups, forgotten.len())?;
    if matches!(scope, ForgetScope::Everything) && groups.iter().any(|plan| plan.group.job.is_none()) {
        context
            .output
            .note("snapshots without a job are grouped by host and sources; each group has its own count");
    }
    let mut is_complete = matches!(scope, ForgetScope::Snapshots)
        || skipped::report_clones(&groups, job, request.makes_changes(), context)?;
    if let ForgetScope::Jobs(jobs) = scope
        && request.follows_configuration()
    {
        for job in jobs {
            is_complete &= skipped::report(
                *job,
                &groups,
                (&skipped, &host_rename::past_host_names(&repository)),
                request.makes_changes(),
                context,
            )?;
        }
        let reported = skipped.iter().filter_map(|group| group.job.as_deref()).collect();
        fleet.iter().for_each(|others| others.warn_uncovered(&reported, context));
    }
    Ok((repository, forgotten, is_complete))
}

/// Asks before `plans` forget a snapshot that its job's policy keeps. A run that changes nothing only says so.
fn confirm_overruling(
    request: &ForgetOptions,
    plans: &[GroupPlan],
    context: &Context,
) -> Result<(), Failure> {
    let mut items = Vec::new();
    for GroupPlan { group, kept_by_job, .. } in plans {
        let name = group.job.clone().unwrap_or_else(|| format::paths(&group.sources));
        let kept = group.snapshots.iter().filter(|one| kept_by_job.contains(&one.id));
        items.extend(kept.map(|one| {
            format!("{}  {}  {name} on {}", one.id.short(), format::timestamp(one.time), group.title)
        }));
    }
    if items.is_empty() || request.yes {
        return Ok(());
    }
    let total = items.len() as u64;
    let summary = format!(
        "this overrules a job's own policy for {}",
        format::pluralize(total, "snapshot", "snapshots")
    );
    if !request.makes_changes() {
        context.output.note(&summary);
        return Ok(());
    }
    consent::require(context, &Question { summary, items, total, prompt: "Forget them?", option: "--yes" })
}
