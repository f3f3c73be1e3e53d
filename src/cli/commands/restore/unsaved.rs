//! Asks before a restore overwrites contents that no snapshot has.

use context::consent::{self, ITEMS_SHOWN, Question};
use context::exit::Failure;
use context::{Context, selection};
use engine::repo::snapshot::Snapshot;
use engine::restore::databases::in_use::find_databases_in_use;
use engine::restore::error::RestoreError;
use engine::restore::guard::unsaved::Clearance;
use engine::restore::plan::RestorePlan;
use engine::restore::repository::RepositorySource;

use crate::cli::commands::restore::Args;

/// Fails if `plan` would destroy the only copy of something, and neither an option nor a person allows that.
pub(super) fn clear(
    args: &Args,
    context: &Context,
    (source, snapshot): (&RepositorySource<'_>, &Snapshot),
    plan: &RestorePlan,
) -> Result<Clearance, Failure> {
    if args.yes || args.overwrite.is_some() {
        return Ok(Clearance::by_consent());
    }
    let hosts = [selection::own_hosts(context)?, vec![snapshot.host.clone()]].concat();
    let unsaved = match Clearance::if_saved(source, plan, &hosts, context.interrupt()?) {
        Err(RestoreError::Unsaved(unsaved)) => unsaved,
        other => return Ok(other?),
    };
    // Nobody is asked for a restore that would then be refused.
    let databases = find_databases_in_use(plan);
    if !databases.is_empty() {
        return Err(RestoreError::InUse { databases }.into());
    }
    let question = Question {
        summary: unsaved.to_string(),
        items: unsaved.lines().take(ITEMS_SHOWN).collect(),
        total: unsaved.count(),
        prompt: if unsaved.overwritten.is_empty() {
            "Restore with the saved permissions?"
        } else {
            "Restore, and lose those changes?"
        },
        option: "--yes",
    };
    consent::require(context, &question).map_err(|failure| {
        let failure = failure.with_unsaved(question.total, question.items.clone());
        if !unsaved.overwritten.is_empty() && !args.delete {
            failure.add_hint("with --overwrite keep-both, both versions are kept")
        } else if !unsaved.reopened.is_empty() && !args.in_place {
            failure.add_hint("with --overwrite never, such a copy is closed too")
        } else {
            failure
        }
    })?;
    Ok(Clearance::by_consent())
}
