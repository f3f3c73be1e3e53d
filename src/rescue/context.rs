//! What a recovery needs to build its plans and to run them.

use std::path::Path;

use crate::base::monitor::{Interrupt, Monitor};
use crate::base::time::Clock;
use crate::plan::apply::Operator;
use crate::plan::artefact::Plan;
use crate::plan::build::{self, build};
use crate::plan::error::PlanError;
use crate::plan::file::model::PlanFile;
use crate::plan::safeguards::Safeguards;
use crate::repo::read::IndexedRepository;
use crate::restore::options::Sample;

pub struct Context<'a> {
    pub indexed: &'a IndexedRepository,
    /// The directory for journals and restored files.
    pub scratch: &'a Path,
    pub safeguards: &'a Safeguards,
    pub memory_limit: Option<u64>,
    pub sample: Option<Sample>,
    pub operator: &'a dyn Operator,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
    pub host: &'a str,
}

impl Context<'_> {
    pub fn plan(&self, file: &PlanFile, source: &str) -> Result<Plan, PlanError> {
        build(&build::Context {
            file,
            source,
            indexed: self.indexed,
            own_hosts: &[],
            safeguards: self.safeguards,
            state_dir: self.scratch,
            history: &[],
            now: self.clock.now(),
            memory_limit: self.memory_limit,
            monitor: self.monitor,
            interrupt: self.interrupt,
        })
    }
}
