//! Rebuilds the host into images on this machine, if the snapshot has no rescue system and none can be built here.
//!
//! The host's own programs then install its boot loader and load its databases, as root on this machine.

use std::path::Path;

use engine::base::error_kind::chain;
use engine::base::secret::SecretText;

use crate::drill::boot::{RebuildResult, RebuildSpec};
use crate::drill::error::DrillError;
use crate::plan::apply::context::Operator;
use crate::plan::apply::outcome::PlanStepOutcome;
use crate::plan::artefact::PlanStep;
use crate::plan::disks::DiskToOverwrite;
use crate::rescue::context::RescueContext;
use crate::rescue::disks::OriginalHost;
use crate::rescue::disks::run::{RebuildOutcome, execute};

/// Confirms overwrites on the user's behalf, because the images belong to the drill.
struct DrillOperator<'a> {
    user: &'a dyn Operator,
    passphrases: &'a [(String, SecretText)],
}

impl Operator for DrillOperator<'_> {
    fn step_started(&self, step: &PlanStep, attempt: u32) {
        self.user.step_started(step, attempt);
    }

    fn step_finished(&self, step: &PlanStep, outcome: &PlanStepOutcome, seconds: f64) {
        self.user.step_finished(step, outcome, seconds);
    }

    fn note(&self, text: &str) {
        self.user.note(text);
    }

    fn confirm_disk(&self, disk: &DiskToOverwrite) -> bool {
        disk.is_image
    }

    fn confirm_system(&self, _: &str, _: &[String]) -> bool {
        false
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        let (_, passphrase) = self.passphrases.iter().find(|(secret_name, _)| secret_name == name)?;
        Some(SecretText::new(passphrase.expose().to_owned()))
    }
}

pub(super) fn rebuild(
    context: &RescueContext<'_>,
    original: &OriginalHost<'_>,
    spec: &RebuildSpec<'_>,
    vm_dir: &Path,
) -> Result<RebuildResult, DrillError> {
    let context = &RescueContext {
        operator: &DrillOperator { user: context.operator, passphrases: &spec.passphrases },
        ..*context
    };
    let mut host = original.prepare(
        context,
        (&spec.disks, &spec.interfaces, &vm_dir.join("root")),
        (None, Some(&spec.probe_script)),
    )?;
    if let Some(space) = host.plan.iter().flat_map(|plan| &plan.forecast.space).find(|space| !space.fits) {
        return Err(DrillError::NoSpace { name: original.name.to_owned(), space: space.clone() });
    }
    let outcome = match execute(context, original, &mut host, &[]) {
        Err(error) if !context.interrupt.is_set() => RebuildOutcome::Waiting(chain(&error)),
        end => end?,
    };
    Ok((host.jobs, outcome))
}
