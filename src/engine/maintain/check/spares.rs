//! Reports on the small objects that everything else depends on, and on their redundant copies. Otherwise a
//! damaged key slot would go unnoticed until the day its owner needs it.

use crate::base::error_kind::chain;
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::FindingCollector;
use crate::maintain::pairs::{self, PairLoss, PairState};
use crate::repo::objects::spare::{SparePairState, spare_key};
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::SnapshotError;
use crate::store::ObjectMeta;
use crate::store::kind::ObjectKind;
use crate::text::format;

pub(crate) fn check_spares(
    context: &CheckContext<'_>,
    listed: &[ObjectMeta],
    findings: &mut FindingCollector,
) -> Result<(), CheckError> {
    let states = pairs::inspect(context.repository.repository(), listed).map_err(SnapshotError::from)?;
    context.check_interrupt()?;
    let (mut without_copy_count, mut unread) = (0, Vec::new());
    for (key, state) in states {
        let (name, code) = (key.as_str(), finding_code(key.as_str()));
        match state {
            PairState::Intact | PairState::Leftover => {}
            PairState::Repairable(SparePairState::NoSpare(_)) => without_copy_count += 1,
            PairState::Repairable(SparePairState::SpareDamaged(_)) => {
                let message = "this redundant copy is damaged; the object itself is intact";
                findings.add_repairable(code, spare_key(&key)?.as_str(), message);
            }
            PairState::Repairable(SparePairState::Missing(_)) => {
                findings.add_repairable(code, name, "it is missing; its redundant copy is used instead");
            }
            PairState::Repairable(_) => {
                findings.add_repairable(code, name, "it is damaged; its redundant copy is used instead");
            }
            PairState::SlotMissing(slot) => {
                let message =
                    "this key slot was deleted or lost, and opens nothing; its redundant copy remains";
                findings.add_damage("slot-removed", name, message, Remedy::RestoreSlot { slot });
            }
            PairState::Lost(loss) => {
                let remedy = match loss {
                    PairLoss::Config | PairLoss::Decision | PairLoss::Harmless => Remedy::Repair,
                    PairLoss::Epoch => Remedy::RestartEpochs,
                    PairLoss::Slot(slot) => Remedy::ReplaceKey { slot },
                    PairLoss::Generations => Remedy::accept(name),
                };
                findings.add_damage(code, name, "it is damaged, and there is no intact copy", remedy);
            }
            PairState::Unreadable(error) => unread.push(format!("{name}: {}", chain(&error))),
        }
    }
    // A writer is denied most of these objects for the same reason, so report only the first.
    if let Some(first) = unread.first() {
        let more = match unread.len() {
            1 => String::new(),
            count => format!(", and {} more", format::count(count as u64 - 1)),
        };
        findings.add_unchecked_optional("objects and their redundant copies", format!("{first}{more}"));
    }
    if without_copy_count > 0 {
        let count = format::pluralize(without_copy_count, "object has", "objects have");
        findings.add_remark(format!("{count} no redundant copy; run `lifeboat repair` to create the copies"));
    }
    Ok(())
}

fn finding_code(key: &str) -> &'static str {
    let kinds = [
        (ObjectKind::Config, "config-damaged"),
        (ObjectKind::Epoch, "epoch-damaged"),
        (ObjectKind::Decision, "decision-damaged"),
    ];
    kinds.iter().find(|(kind, _)| *kind == ObjectKind::of(key)).map_or("slot-damaged", |(_, code)| code)
}
