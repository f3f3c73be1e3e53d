//! The state that all steps of a run share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use engine::sys::journal::Journal;
use engine::sys::parallel::lock;
use machine::action::{CommandLine, DiskBindings, UnboundDiskError};

use crate::plan::apply::context::ApplyContext;
use crate::plan::apply::log::{self, RunEvent};
use crate::plan::disks::ClaimedDisk;
use crate::plan::error::PlanError;
use crate::plan::sandbox::SandboxNamespaces;

/// State and services that all steps of a run share.
pub(crate) struct StepContext<'a> {
    pub context: &'a ApplyContext<'a>,
    pub run_id: String,
    /// True if the user has confirmed the changes to the target, or the target is the plan's own.
    pub is_confirmed: bool,
    /// The namespaces that isolate a sandbox's commands, created when the first command runs.
    pub namespaces: Mutex<Option<Arc<SandboxNamespaces>>>,
    /// The current device nodes of target disks.
    pub bindings: Mutex<DiskBindings>,
    /// Devices and mounts to be released at the end.
    pub attached: Mutex<Vec<String>>,
    /// The target disks that any session of this run has started to overwrite, keyed by name.
    pub claimed_disks: Mutex<BTreeMap<String, ClaimedDisk>>,
    /// The steps of this session that could not restore every entry exactly.
    pub incomplete: Mutex<BTreeMap<String, Option<String>>>,
    /// For each step that replaces live data, the generation of that data before the last attempt.
    pub generations: Mutex<BTreeMap<String, String>>,
    /// The steps that `--repeat` selects.
    pub steps_to_repeat: BTreeSet<String>,
    /// The durable journal of intents and outcomes.
    pub journal: Arc<Mutex<Journal>>,
}

impl StepContext<'_> {
    pub(crate) fn append_event(&self, event: &RunEvent) -> Result<(), PlanError> {
        log::append_event(&self.journal, self.context.clock, event)
    }

    /// Replaces the names of target disks in `command` with their device nodes.
    pub(crate) fn bind_devices(&self, command: &CommandLine) -> Result<CommandLine, UnboundDiskError> {
        lock(&self.bindings).resolve_command(command)
    }
}
