//! Applies a plan. This is the only part of the planner that changes the target.
//!
//! `apply` takes the plan's lock, checks that the plan is still valid, reads the journal of any interrupted run, asks
//! the user to confirm disks, and passes the steps to `scheduler`. A step's intent is recorded durably before it starts
//! (`log`), and its result before any dependent step starts. After a crash, a step with an intent but no result is in
//! doubt, and its own check decides whether to repeat it. At the end, cleanup commands run, mounts and devices are
//! released, any sandbox is verifiably removed, and a record is written.

mod cold_storage;
pub mod commands;
pub mod context;
pub mod evidence;
mod execute;
pub mod housekeeping;
pub mod interrupted;
pub mod log;
pub mod outcome;
mod overwrite;
pub mod predecessors;
mod preflight;
mod prepare;
mod probes;
mod rebuild_steps;
pub mod record;
mod release;
mod scheduler;
pub mod select;
mod session;
mod shared;
mod unsaved;

use engine::restore::cold::warming::WarmUpOptions;

use crate::plan::apply::context::ApplyContext;
use crate::plan::error::PlanError;

/// Applies the plan and returns its record, even if steps failed. `warm_up_options` is the user's consent to warm up
/// packs in cold storage; without it, a plan that needs cold packs is not started.
pub fn apply(
    context: &ApplyContext<'_>,
    warm_up_options: Option<&WarmUpOptions<'_>>,
) -> Result<record::RunRecord, PlanError> {
    match session::RunSession::open(context)? {
        session::SessionStart::Session(session) => session.run(warm_up_options),
        session::SessionStart::AlreadyDone(record) => Ok(*record),
    }
}
