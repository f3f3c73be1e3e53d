//! Reports on the small objects that everything else depends on, and on their spare copies. Otherwise a
//! damaged key slot would go unnoticed until the day its owner needs it.

use crate::base::error_kind::chain;
use crate::maintain::check::Context;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::report::Findings;
use crate::maintain::pairs::{self, Loss, State};
use crate::repo::objects::spare::{Pair, spare_key};
use crate::repo::remedy::Remedy;
use crate::repo::snapshot::SnapshotError;
use crate::store::ObjectMeta;
use crate::store::kind::ObjectKind;
use crate::text::format;

pub fn check_spares(
    context: &Context<'_>,
    listed: &[ObjectMeta],
    findings: &mut Findings,
) -> Result<(), CheckError> {
    let judged = pairs::judge(context.repository.repository(), listed).map_err(SnapshotError::from)?;
    context.check()?;
    let (mut alone, mut unread) = (0, Vec::new());
    for (key, state) in judged {
        let (name, code) = (key.as_str(), code(key.as_str()));
        match state {
            State::Sound | State::Leftover => {}
            State::Mendable(Pair::Alone(_)) => alone += 1,
            State::Mendable(Pair::SpareDamaged(_)) => {
                let what = "this spare copy is damaged; the object itself is intact";
                findings.mendable(code, spare_key(&key)?.as_str(), what);
            }
            State::Mendable(Pair::Missing(_)) => {
                findings.mendable(code, name, "it is missing; its spare copy is used");
            }
            State::Mendable(_) => {
                findings.mendable(code, name, "it is damaged; its spare copy is used");
            }
            State::SlotGone(slot) => {
                let what = "this key slot was deleted or lost, and opens nothing; its spare copy is left";
                findings.damage("slot-removed", name, what, Remedy::RestoreSlot { slot });
            }
            State::Lost(loss) => {
                let remedy = match loss {
                    Loss::Config | Loss::Decision | Loss::Harmless => Remedy::Repair,
                    Loss::Epoch => Remedy::RestartEpochs,
                    Loss::Slot(slot) => Remedy::ReplaceKey { slot },
                    Loss::Generations => Remedy::accept(name),
                };
                findings.damage(code, name, "it is damaged, and there is no intact copy", remedy);
            }
            State::Unread(error) => unread.push(format!("{name}: {}", chain(&error))),
        }
    }
    // A writer is denied most of these objects for the same reason, so report only the first.
    if let Some(first) = unread.first() {
        let more = match unread.len() {
            1 => String::new(),
            count => format!(", and {} more", format::count(count as u64 - 1)),
        };
        findings.not_checked_optional("objects and their spare copies", format!("{first}{more}"));
    }
    if alone > 0 {
        let count = format::counted(alone, "object has", "objects have");
        findings.remark(format!("{count} no spare copy; `lifeboat repair` makes them"));
    }
    Ok(())
}

fn code(key: &str) -> &'static str {
    let kinds = [
        (ObjectKind::Config, "config-damaged"),
        (ObjectKind::Epoch, "epoch-damaged"),
        (ObjectKind::Decision, "decision-damaged"),
    ];
    kinds.iter().find(|(kind, _)| *kind == ObjectKind::of(key)).map_or("slot-damaged", |(_, code)| code)
}
