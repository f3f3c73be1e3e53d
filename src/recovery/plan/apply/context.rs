//! The inputs of a run: the plan, the user's options, and the user interface.

use std::path::Path;

use engine::base::monitor::{Interrupt, Monitor};
use engine::base::secret::SecretText;
use engine::base::time::Clock;
use engine::repo::read::IndexedRepository;

use crate::plan::apply::outcome::PlanStepOutcome;
use crate::plan::artefact::{BuiltPlan, PlanStep};
use crate::plan::disks;
use crate::plan::safeguards::Safeguards;

/// The user's options for applying a plan.
#[derive(Clone, Debug, Default)]
pub struct ApplyOptions {
    /// Only these steps, components or groups; all if empty.
    pub only: Vec<String>,
    /// Start at this step, component or group.
    pub from: Option<String>,
    /// Stop after this step, component or group.
    pub until: Option<String>,
    /// Apply the plan even if snapshots, target or programs have changed.
    pub accept_changes: bool,
    /// Confirmations given in advance: disks by identity or device node, and this machine by its name.
    pub confirmed: Vec<String>,
    /// Do not remove a sandbox at the end.
    pub keep_sandbox: bool,
    /// Start over instead of continuing an interrupted run.
    pub restart: bool,
    /// Steps that the user has verified as done.
    pub assume_done: Vec<String>,
    /// Steps in doubt that should be repeated.
    pub repeat: Vec<String>,
    /// An idempotency key: if a run with the same key has already succeeded, nothing is done.
    pub idempotency_key: Option<String>,
}

/// The user interface: shows progress, asks for confirmations and secrets. Called from several threads.
pub trait Operator: Send + Sync {
    fn step_started(&self, step: &PlanStep, attempt: u32);
    fn step_finished(&self, step: &PlanStep, outcome: &PlanStepOutcome, seconds: f64);
    fn note(&self, text: &str);
    /// Asks the user to confirm overwriting `disk` by typing its name.
    fn confirm_disk(&self, disk: &disks::DiskToOverwrite) -> bool;
    /// Asks the user to confirm changes to the running system by typing the name of `machine`.
    fn confirm_system(&self, machine: &str, changes: &[String]) -> bool;
    /// The secret called `name`, if available.
    fn secret(&self, name: &str) -> Option<SecretText>;
}

pub struct ApplyContext<'a> {
    pub plan: &'a BuiltPlan,
    pub options: &'a ApplyOptions,
    pub indexed: &'a IndexedRepository,
    /// Where plans, journals and records are kept.
    pub state_dir: &'a Path,
    pub safeguards: &'a Safeguards,
    pub operator: &'a dyn Operator,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
    /// The host name to put in signed records.
    pub host: &'a str,
}
