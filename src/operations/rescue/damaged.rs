//! Damaged snapshots: a rescue falls back to older snapshots and notes this in its record.

use context::Context;
use context::exit::Failure;
use engine::browse::select::drop_unreadable;
use engine::repo::layout::host_for_key;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::describe;
use recovery::plan::files::new_browse_context;
use recovery::rescue::components::empty_result;
use recovery::rescue::host::HostRescue;
use recovery::rescue::record::{FILES_CHECK, JobRecovery, RecoveryVerdict};

use crate::rescue::scope::RescueScope;

/// A snapshot that cannot be restored, with the reason.
pub(crate) type UnrestorableSnapshot = (Snapshot, String);

/// Removes unrestorable snapshots from the rescue's scope, and returns the ones that belong to the requested jobs.
pub(crate) fn remove_unrestorable(
    scope: &mut RescueScope,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<Vec<UnrestorableSnapshot>, Failure> {
    let browse_context = new_browse_context(indexed, context.interrupt()?);
    let mut snapshot_list = std::mem::take(&mut scope.snapshot_list);
    let damaged =
        drop_unreadable(&browse_context, &mut snapshot_list, context.clock.now(), |one| scope.wants(one))?;
    scope.snapshot_list = snapshot_list;
    for (snapshot, why) in &damaged {
        context.report_damage(&format!("skipped {}, which cannot be restored: {why}", describe(snapshot)));
    }
    Ok(damaged)
}

/// Adds a finding for each damaged snapshot to the job results.
pub(crate) fn add_findings(
    hosts: &mut Vec<HostRescue>,
    damaged: &[UnrestorableSnapshot],
    scope: &RescueScope,
) {
    for (snapshot, why) in damaged {
        let placeholder = empty_result(snapshot);
        let what = format!("snapshot {}", describe(snapshot));
        let why = format!("it is damaged, so its changes were not restored: {why}");
        result_for_job(hosts, &snapshot.host, placeholder).report(
            RecoveryVerdict::Damage,
            FILES_CHECK,
            what,
            why,
        );
    }
    for unreadable in &scope.snapshot_list.unreadable {
        let what = format!("snapshot {}", unreadable.id.short());
        let (verdict, state) = if unreadable.is_key_too_old {
            (RecoveryVerdict::Partial, "cannot be checked, so newer data may exist")
        } else {
            (RecoveryVerdict::Damage, "is damaged, so newer data may be lost")
        };
        let why = format!("its record {state}: {}", unreadable.reason);
        let is_same_host = |host: &&mut HostRescue| host_for_key(&host.name) == unreadable.host;
        match hosts.iter_mut().find(is_same_host) {
            // The snapshot's job is unknown, so flag every job of the host.
            Some(host) => {
                host.jobs.iter_mut().for_each(|job| job.report(verdict, FILES_CHECK, &what, &why));
            }
            None if scope.names.is_empty() || scope.names.contains(&unreadable.host) => {
                let placeholder = JobRecovery { name: unreadable.host.clone(), ..JobRecovery::default() };
                result_for_job(hosts, &unreadable.host, placeholder).report(verdict, FILES_CHECK, what, why);
            }
            None => {}
        }
    }
}

/// Finds the result on host `name` for the same job as the placeholder `placeholder`. If there is none, because
/// no snapshot of the job is readable, inserts the placeholder.
fn result_for_job<'a>(
    hosts: &'a mut Vec<HostRescue>,
    name: &str,
    mut placeholder: JobRecovery,
) -> &'a mut JobRecovery {
    let host_index = hosts.iter().position(|host| host.name == name).unwrap_or_else(|| {
        hosts.push(HostRescue::without_plan(name, Vec::new()));
        hosts.len() - 1
    });
    let jobs = &mut hosts[host_index].jobs;
    let job_index = jobs.iter().position(|job| job.name == placeholder.name).unwrap_or_else(|| {
        placeholder.snapshots.clear();
        placeholder.not_compared.push("a job with no readable snapshot".into());
        jobs.push(placeholder);
        jobs.len() - 1
    });
    &mut jobs[job_index]
}
