//! Applies a plan. This is the only part of the planner that changes the target.
//!
//! `apply` takes the plan's lock, checks that the plan is still valid, reads the journal of any interrupted run, asks
//! the user to confirm disks, and passes the steps to `schedule`. A step's intent is recorded durably before it starts
//! (`log`), and its result before any dependent step starts. After a crash, a step with an intent but no result is in
//! doubt, and its own check decides whether to repeat it. At the end, cleanup commands run, mounts and devices are
//! released, any sandbox is verifiably removed, and a record is written.

pub mod act;
mod admit;
pub mod begin;
pub mod choose;
pub mod commands;
pub mod context;
pub mod cut_off;
pub mod ending;
pub mod evidence;
pub mod keep;
pub mod log;
mod overwrite;
pub mod predecessors;
pub mod probes;
mod rebuilt;
pub mod record;
pub mod release;
pub mod schedule;
pub mod session;
mod shared;
pub mod warmth;

use engine::restore::cold::warming::Warming;

use crate::plan::apply::context::Context;
use crate::plan::error::PlanError;

/// Applies the plan and returns its record, even if steps failed. `warming` is the user's consent to warm up
/// packs in cold storage; without it, a plan that needs cold packs is not started.
pub fn apply(context: &Context<'_>, warming: Option<&Warming<'_>>) -> Result<record::RunRecord, PlanError> {
    match session::Session::open(context)? {
        session::Opened::Session(session) => session.run(warming),
        session::Opened::Past(record) => Ok(*record),
    }
}
