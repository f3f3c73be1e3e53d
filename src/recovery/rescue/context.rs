//! What a recovery needs to build its plans and to run them.

use std::path::Path;

use engine::base::monitor::{Interrupt, Monitor};
use engine::base::time::Clock;
use engine::repo::read::IndexedRepository;
use engine::restore::options::FileSample;

use crate::plan::apply::context::Operator;
use crate::plan::artefact::BuiltPlan;
use crate::plan::build::{self, build};
use crate::plan::error::PlanError;
use crate::plan::file::model::PlanFile;
use crate::plan::file::render::{PlanLayout, render};
use crate::plan::safeguards::Safeguards;
use crate::rescue::error::RescueError;
use crate::rescue::record::{FindingCause, JobRecovery, RestoredSnapshot};

pub struct RescueContext<'a> {
    pub indexed: &'a IndexedRepository,
    /// The directory for journals and restored files.
    pub scratch: &'a Path,
    pub safeguards: &'a Safeguards,
    pub sample: Option<FileSample>,
    pub operator: &'a dyn Operator,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub clock: &'a dyn Clock,
    pub host: &'a str,
}

impl RescueContext<'_> {
    pub(crate) fn plan(&self, file: &PlanFile, source: &str) -> Result<BuiltPlan, PlanError> {
        build(&build::BuildContext {
            file,
            source,
            indexed: self.indexed,
            own_hosts: &[],
            safeguards: self.safeguards,
            state_dir: self.scratch,
            history: &[],
            now: self.clock.now(),
            monitor: self.monitor,
            interrupt: self.interrupt,
        })
    }

    /// Builds `file` without the dumps that cannot be loaded here, each of which becomes a finding of its job
    /// in `jobs`. Returns `None` if nothing is left to restore.
    pub(crate) fn plan_best_effort(
        &self,
        mut file: PlanFile,
        jobs: &mut [JobRecovery],
    ) -> Result<Option<BuiltPlan>, PlanError> {
        file.is_compared = true;
        while file.component.values().any(|component| component.kind != "command") {
            let (name, why) = match self.plan(&file, &render(&file, &PlanLayout::default())) {
                Err(PlanError::Component { component, why }) => (component, why),
                built => return built.map(Some),
            };
            let Some(load) = file.component.remove(&name).filter(|one| one.kind == "databases") else {
                return Err(PlanError::Component { component: name, why });
            };
            // No service is started without its database.
            while let Some(orphan) = find_orphan(&file) {
                file.component.remove(&orphan);
            }
            let is_source = |restored: &RestoredSnapshot| load.snapshot == Some(restored.id.to_string());
            if let Some(job) = jobs.iter_mut().find(|job| job.snapshots.iter().any(is_source)) {
                load.only.iter().for_each(|dump| job.skip_dump(dump, &why, FindingCause::Other));
            }
        }
        Ok(None)
    }
}

/// A component with a dependency that is missing from `file`.
fn find_orphan(file: &PlanFile) -> Option<String> {
    let is_orphan = |needs: &[String]| needs.iter().any(|need| !file.component.contains_key(need));
    file.component.iter().find(|(_, one)| is_orphan(&one.needs)).map(|(name, _)| name.clone())
}

/// Converts `root` to a string, as a plan's commands require.
pub fn target_root(root: &Path) -> Result<String, RescueError> {
    let not_utf8 = || RescueError::Target { path: root.to_owned(), why: "its path is not valid UTF-8" };
    root.to_str().map(str::to_owned).ok_or_else(not_utf8)
}
