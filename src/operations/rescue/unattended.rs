//! The consent of a rescue that a runbook has started. Its step asks for this machine to be changed, but not for files
//! to be lost, so the rescue stops before the first host if the plan of any host overwrites one.

use context::Context;
use context::consent::{self, ITEMS_SHOWN, Question};
use context::exit::Failure;
use engine::sys::process;
use engine::text::format::pluralize;
use recovery::plan::changes::overwritten;
use recovery::rescue::host::HostRescue;

/// The confirmations with which `hosts` are restored: those that were `given`, and this machine's name.
pub(super) fn confirmations(
    given: &[String],
    hosts: &[HostRescue],
    context: &Context,
) -> Result<Vec<String>, Failure> {
    let machine = process::host_name();
    let (counts, paths): (Vec<u64>, Vec<Vec<String>>) =
        hosts.iter().filter_map(|host| host.plan.as_ref()).map(overwritten).unzip();
    let total = counts.iter().sum();
    if total > 0 && !given.contains(&machine) {
        let summary = format!("the rescue would overwrite {}", pluralize(total, "file", "files"));
        let option = &format!("--confirm={machine}");
        let items = paths.into_iter().flatten().take(ITEMS_SHOWN).collect();
        let question = Question { summary, items, total, prompt: "Overwrite them?", option };
        consent::require(context, &question)
            .map_err(|failure| failure.with_unsaved(total, question.items))?;
    }
    Ok([given, &[machine]].concat())
}
