//! The consent of a rescue that a runbook has started. Its step asks for this machine to be changed, but not for files
//! to be lost or exposed, so the rescue stops before the first host if the plan of any host overwrites or reopens one.

use context::Context;
use context::consent::{self, ITEMS_SHOWN, Question};
use context::exit::Failure;
use engine::sys::process;
use engine::text::format::pluralize;
use recovery::plan::changes::{overwritten, reopened};
use recovery::rescue::host::HostRescue;

/// The confirmations with which `hosts` are restored: those that were `given`, and this machine's name.
pub(super) fn confirmations(
    given: &[String],
    hosts: &[HostRescue],
    context: &Context,
) -> Result<Vec<String>, Failure> {
    let machine = process::host_name();
    let plans = || hosts.iter().filter_map(|host| host.plan.as_ref());
    let (counts, paths): (Vec<u64>, Vec<Vec<String>>) = plans().map(overwritten).unzip();
    let (replaced, opened) = (counts.iter().sum(), Vec::from_iter(plans().flat_map(reopened)));
    let total = replaced + opened.len() as u64;
    if total > 0 && !given.contains(&machine) {
        let overwrites =
            (replaced > 0).then(|| format!("overwrite {}", pluralize(replaced, "file", "files")));
        let entries = pluralize(opened.len() as u64, "closed entry", "closed entries");
        let opens = (!opened.is_empty()).then(|| format!("open {entries} to other accounts"));
        let summary = format!(
            "the rescue would {}",
            Vec::from_iter(overwrites.into_iter().chain(opens)).join(", and ")
        );
        let option = &format!("--confirm={machine}");
        let items = paths.into_iter().flatten().chain(opened).take(ITEMS_SHOWN).collect();
        let question = Question { summary, items, total, prompt: "Go ahead?", option };
        consent::require(context, &question)
            .map_err(|failure| failure.with_unsaved(total, question.items))?;
    }
    Ok([given, &[machine]].concat())
}
