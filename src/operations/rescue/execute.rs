//! Runs the plans of a rescue, host by host, and saves its progress so that it can be continued.

use std::collections::BTreeSet;

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::warnings;
use engine::repo::read::IndexedRepository;
use recovery::plan::artefact::BuiltPlan;
use recovery::rescue::host::HostRescue;
use recovery::rescue::state::{DumpKey, RescueState};
use recovery::rescue::{self, modified};

use crate::rescue::with_rescue_context;

/// Runs the plans of `hosts`, and adds the results to their jobs.
pub(crate) fn execute(
    rescue: &mut RescueState,
    hosts: &mut [HostRescue],
    is_new: bool,
    confirmed: &[String],
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<(), Failure> {
    let state_dir = context.state_dir()?;
    rescue.save(&state_dir)?;
    let mut has_started = !is_new;
    for host in hosts {
        let marks = modified::begin(&host.jobs, &state_dir)?;
        let result = with_rescue_context(context, indexed, &[], |rescue_context| {
            let mut on_start = |loading: BTreeSet<DumpKey>| {
                rescue.loading.extend(loading);
                rescue.save(&state_dir)
            };
            Ok(rescue::run::execute(rescue_context, host, confirmed, &mut on_start)?)
        });
        if matches!(&result, Ok(None)) || matches!(&result, Err(one) if one.kind() == ErrorKind::Waiting) {
            modified::write(&marks, &state_dir)?;
        }
        let loads = result.inspect_err(|failure| {
            // An unconfirmed rescue never started, so discard it and let the next one use newer snapshots.
            if !has_started && failure.kind() == ErrorKind::Waiting {
                warnings::record(rescue.remove(&state_dir), "the next rescue will use the same snapshots");
            }
        })?;
        if let Some(plan) = host.plan.as_ref().filter(|_| loads.is_none()) {
            return Err(waiting_failure(plan));
        }
        rescue.record_loaded(&loads.unwrap_or_default(), &state_dir)?;
        modified::end(&host.jobs, context.clock.now(), &state_dir)?;
        has_started = true;
        if !is_new {
            let total_seconds = context.clock.now().seconds.saturating_sub(rescue.began.seconds) as f64;
            host.jobs.iter_mut().for_each(|job| job.rto_seconds = job.rto_seconds.max(total_seconds));
        }
    }
    Ok(())
}

fn waiting_failure(plan: &BuiltPlan) -> Failure {
    let message = format!("a step of the plan {} needs manual action", plan.content.name);
    Failure::new(ErrorKind::Waiting, message).hint(format!(
        "`lifeboat plan apply {}` shows the step and the reason; then repeat this command",
        plan.short_id()
    ))
}
