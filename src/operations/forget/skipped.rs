//! Reports the hosts whose snapshots a job's retention policy did not cover.
//!
//! Skipping a host is normal if each host applies its own policy. Otherwise the repository grows without
//! limit, so `forget` raises an alarm until `retention_hosts` says which hosts are meant.

use std::collections::{BTreeMap, BTreeSet};

use config::model::{JobSettings, NamedJob};
use context::Context;
use context::exit::Failure;
use engine::base::role::Role;
use engine::maintain::retention::groups::SnapshotGroup;
use engine::text::escape;
use monitoring::notify::alarm::alarm_body;
use monitoring::notify::event::EventOutcome;

use crate::forget::plan::GroupPlan;
use crate::notify::{self, Activity};

/// Returns false if the job lacks `retention_hosts`, and either skipped a writer or skipped every host. No snapshots
/// are added under this machine's `former` names.
pub(crate) fn report(
    (name, job): NamedJob<'_>,
    plans: &[GroupPlan],
    (skipped, former): (&[SnapshotGroup], &[String]),
    should_notify: bool,
    context: &Context,
) -> Result<bool, Failure> {
    let is_of_job = |group: &SnapshotGroup| group.job.as_deref() == Some(name);
    let skipped = || skipped.iter().filter(|group| is_of_job(group));
    let covers_none = !plans.iter().any(|plan| is_of_job(&plan.group));
    let needs_hosts = job.retention_hosts.is_empty()
        && skipped().any(|group| covers_none && !former.contains(&group.host) || is_writer(group));
    let hosts = skipped().map(|group| group.title.as_str()).collect::<Vec<_>>().join(", ");
    let text = format!(
        "the retention policy of {name} skipped the snapshots of {hosts}; set the job's `retention_hosts` \
         to the hosts that this machine maintains, or to \"*\", or see `lifeboat man fleet`"
    );
    if needs_hosts {
        context.output.warning(&text);
    } else if !hosts.is_empty() {
        context.output.note(&escape::text(&text));
    }
    if should_notify {
        let prune_activity = Activity::of_repository("prune", &context.repository(Some(job))?);
        let outcome_text = if needs_hosts { "skips other hosts" } else { "covers the configured hosts" };
        let activity = Activity {
            key_subject: Some(format!("retention/{name}")),
            outcome_text: Some(outcome_text.into()),
            ..prune_activity
        };
        if needs_hosts {
            notify::notify(
                context,
                &activity,
                EventOutcome::Partial,
                &alarm_body(&text, "lifeboat man fleet"),
            );
        } else {
            notify::resolve(context, &activity, None);
        }
    }
    Ok(!needs_hosts)
}

/// Says which hosts a policy from the command line has left alone. Fails if it has covered nothing else, because a
/// script would otherwise forget nothing from now on.
pub(crate) fn report_unnamed_hosts(
    plans: &[GroupPlan],
    skipped: &[SnapshotGroup],
    context: &Context,
) -> Result<(), Failure> {
    let hosts: BTreeSet<&str> = skipped.iter().map(|group| group.host.as_str()).collect();
    if hosts.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(hosts).join(", ");
    let advice = "name each host that the policy is meant for with --host";
    if plans.is_empty() {
        let text = format!("nothing is forgotten: the snapshots belong to other machines ({names})");
        return Err(Failure::usage(text).hint(advice));
    }
    context.output.note(&escape::text(&format!("the snapshots of other machines ({names}) stay; {advice}")));
    Ok(())
}

/// Returns false if a policy found cloned hosts that cannot be distinguished, and so keeps more snapshots than
/// configured.
pub(crate) fn report_clones(
    plans: &[GroupPlan],
    job: Option<&JobSettings>,
    should_notify: bool,
    context: &Context,
) -> Result<bool, Failure> {
    let (prune_activity, now) =
        (Activity::of_repository("prune", &context.repository(job)?), context.clock.now());
    let mut hosts: BTreeMap<&str, bool> = BTreeMap::new();
    plans.iter().for_each(|plan| *hosts.entry(&plan.group.title).or_default() |= plan.group.has_clones(now));
    for (host, has_clones) in &hosts {
        let outcome_text = if *has_clones { "cannot tell machines apart" } else { "can tell machines apart" };
        let activity = Activity {
            key_subject: Some(format!("clones/{host}")),
            outcome_text: Some(outcome_text.into()),
            ..prune_activity.clone()
        };
        let text = format!(
            "several machines back up as {host} with the same name and id, or one was rolled back; the snapshots of \
             each are kept; give every clone its own host name or /etc/machine-id"
        );
        if *has_clones {
            context.output.warning(&text);
        }
        match (should_notify, has_clones) {
            (true, true) => notify::notify(context, &activity, EventOutcome::Partial, &text),
            (true, false) => notify::resolve(context, &activity, None),
            (false, _) => {}
        }
    }
    Ok(!hosts.values().any(|has_clones| *has_clones))
}

/// True if the host last used a writer's key, which cannot forget snapshots.
fn is_writer(group: &SnapshotGroup) -> bool {
    let newest = group.snapshots.iter().max_by_key(|snapshot| snapshot.time);
    newest.and_then(|snapshot| snapshot.signer.as_ref()).is_some_and(|signer| signer.role == Role::Writer)
}
