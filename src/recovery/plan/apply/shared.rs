//! The state that all steps of a run share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use engine::sys::journal::Journal;
use engine::sys::parallel::lock;
use machine::action::{Bindings, CommandLine, Unbound};

use crate::plan::apply::context::Context;
use crate::plan::apply::log::{self, Line};
use crate::plan::disks::BegunDisk;
use crate::plan::error::PlanError;
use crate::plan::sandbox::Confinement;

/// State and services that all steps of a run share.
pub struct Shared<'a> {
    pub context: &'a Context<'a>,
    pub run: String,
    /// The namespaces that isolate a sandbox's commands, created when the first command runs.
    pub confinement: Mutex<Option<Arc<Confinement>>>,
    /// The current device nodes of target disks.
    pub bindings: Mutex<Bindings>,
    /// Devices and mounts to be released at the end.
    pub attached: Mutex<Vec<String>>,
    /// The target disks that any session of this run has started to overwrite, keyed by name.
    pub begun_disks: Mutex<BTreeMap<String, BegunDisk>>,
    /// The steps of this session that could not restore every entry exactly.
    pub incomplete: Mutex<BTreeMap<String, Option<String>>>,
    /// For each step that replaces live data, the generation of that data before the last attempt.
    pub generations: Mutex<BTreeMap<String, String>>,
    /// The steps that `--repeat` selects.
    pub repeat: BTreeSet<String>,
    /// The durable journal of intents and outcomes.
    pub journal: Arc<Mutex<Journal>>,
}

impl Shared<'_> {
    pub fn note(&self, line: &Line) -> Result<(), PlanError> {
        log::note(&self.journal, self.context.clock, line)
    }

    /// Replaces the names of target disks in `command` with their device nodes.
    pub fn bound(&self, command: &CommandLine) -> Result<CommandLine, Unbound> {
        lock(&self.bindings).command(command)
    }
}
