//! Finds the objectives by which each drilled job is judged.

use context::Context;
use context::published;
use engine::base::check::{CheckRecord, CheckResult};
use engine::repo::open::Repository;
use engine::text::escape;
use monitoring::health::objectives::Objectives;
use recovery::rescue::record::{JobRecovery, RECOVERY_TIME_CHECK};

use crate::drill::DrillRequest;
use crate::drill::fleet::FleetDrillJobs;
use crate::finish::objectives;

/// Sets the RPO and RTO limits from the options, or else the objectives of the job on its own host.
pub(super) fn set_objectives(
    recovery: &mut JobRecovery,
    request: &DrillRequest,
    context: &Context,
    (repository, others): (&Repository, &FleetDrillJobs),
) {
    let default_rpo = request.default_rpo.filter(|_| !request.random);
    let job_objectives = match others.objectives(recovery) {
        Some((wanted, is_inactive)) => {
            // A host running an earlier release has sent no host report, but may have published its configuration.
            let published =
                || published::rpo(repository, &recovery.snapshots.first()?.host, recovery.job.as_deref()?);
            Objectives {
                rpo: wanted
                    .rpo
                    .or_else(published)
                    .or(default_rpo)
                    .filter(|_| !is_inactive && !request.random),
                ..wanted
            }
        }
        None => {
            let wanted = objectives(context, recovery.job.as_deref());
            // As for other hosts, a schedule counts as a declaration.
            let scheduled = || context.settings().ok()?.job.get(recovery.job.as_deref()?)?.overdue_after();
            Objectives { rpo: wanted.rpo.or(default_rpo.map(|rpo| scheduled().unwrap_or(rpo))), ..wanted }
        }
    };
    recovery.rpo_wanted_seconds = request.rpo.or(job_objectives.rpo).map(|wanted| wanted.as_secs());
    recovery.rto_wanted_seconds = request.rto.or(job_objectives.rto).map(|wanted| wanted.as_secs());
    if request.rto.is_some() && recovery.is_sample {
        let why = "--rto was given, but only a sample was restored";
        recovery.record_check(CheckRecord::required(RECOVERY_TIME_CHECK, CheckResult::not_checked(why)));
    }
}

/// Explains a missed RPO of a machine whose host name another machine has used since.
pub(super) fn explain_predecessors(recoveries: &[JobRecovery], context: &Context) {
    let misses_rpo = |one: &JobRecovery| one.rpo_wanted_seconds.is_some_and(|limit| one.rpo_seconds > limit);
    let key = |one: &JobRecovery| Some((one.snapshots.first()?.host.clone(), one.job.clone()?));
    for old in recoveries.iter().filter(|one| misses_rpo(one) && key(one).is_some()) {
        if let Some(new) = recoveries.iter().find(|new| !misses_rpo(new) && key(new) == key(old)) {
            context.output.note(&format!(
                "{} shares its host name with a newer machine. A replaced machine is drilled until 14 days \
                 after its last backup; to drill only the newer one: lifeboat drill {}",
                escape::text(&old.name),
                escape::shell(&new.name)
            ));
        }
    }
}
