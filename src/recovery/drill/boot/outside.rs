//! Rebuilds the host into images on this machine, if the snapshot has no rescue system and none can be built here.
//!
//! The host's own programs then install its boot loader and load its databases, as root on this machine.

use std::path::Path;

use engine::base::error_kind::chain;
use engine::base::secret::SecretText;

use crate::drill::boot::{Orders, Rebuilt};
use crate::drill::error::DrillError;
use crate::plan::apply::context::Operator;
use crate::plan::apply::ending::Ending;
use crate::plan::artefact::Step;
use crate::plan::disks::Candidate;
use crate::rescue::context::Context;
use crate::rescue::disks::Original;
use crate::rescue::disks::run::{End, execute};

/// Confirms overwrites on the user's behalf, because the images belong to the drill.
struct Deputy<'a> {
    user: &'a dyn Operator,
    passphrases: &'a [(String, SecretText)],
}

impl Operator for Deputy<'_> {
    fn begun(&self, step: &Step, attempt: u32) {
        self.user.begun(step, attempt);
    }

    fn ended(&self, step: &Step, ending: &Ending, seconds: f64) {
        self.user.ended(step, ending, seconds);
    }

    fn note(&self, text: &str) {
        self.user.note(text);
    }

    fn confirm(&self, disk: &Candidate) -> bool {
        disk.is_image
    }

    fn confirm_system(&self, _: &str, _: &[String]) -> bool {
        false
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        let (_, passphrase) = self.passphrases.iter().find(|(own, _)| own == name)?;
        Some(SecretText::new(passphrase.expose().to_owned()))
    }
}

pub(super) fn rebuild(
    context: &Context<'_>,
    original: &Original<'_>,
    orders: &Orders<'_>,
    place: &Path,
) -> Result<Rebuilt, DrillError> {
    let context = &Context {
        operator: &Deputy { user: context.operator, passphrases: &orders.passphrases },
        ..*context
    };
    let mut host = original.prepare(
        context,
        (&orders.disks, &orders.cards, &place.join("root")),
        Some(&orders.probe),
    )?;
    if let Some(space) = host.plan.iter().flat_map(|plan| &plan.forecast.space).find(|space| !space.fits) {
        return Err(DrillError::Room { name: original.name.to_owned(), space: space.clone() });
    }
    let end = match execute(context, original, &mut host, &[]) {
        Err(error) if !context.interrupt.is_set() => End::Waiting(chain(&error)),
        end => end?,
    };
    Ok((host.jobs, end))
}
