//! Interrupted restores of other snapshots to the same target.
//!
//! By the time the command is repeated, `latest` may mean a newer snapshot. Restoring that would mix two
//! snapshots, because files deleted between them would remain. So the interrupted restore is completed
//! instead.

use std::path::PathBuf;

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::browse::browse_context::BrowseContext;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::SnapshotSelector;
use engine::repo::snapshot::choose::{SnapshotList, describe, series};
use engine::restore::previous::journal;
use engine::restore::repository::RepositorySource;
use engine::restore::source::RestoreSource as _;
use engine::sys::file::remove_if_present;

use crate::cli::commands::restore::{Args, options};

/// Journals of interrupted restores, each with its snapshot.
pub(crate) type InterruptedRestores = Vec<(SnapshotId, PathBuf)>;

/// The snapshot to restore: `selected`, or an earlier snapshot of the same job whose restore was interrupted.
/// Also returns any other interrupted restores.
pub(crate) fn snapshot_to_restore(
    args: &Args,
    context: &Context,
    browse_context: &BrowseContext<'_>,
    selected: Snapshot,
) -> Result<(Snapshot, InterruptedRestores), Failure> {
    let repository = browse_context.repository.repository();
    let id = RepositorySource::new(browse_context.repository)?.repository_id();
    let mut interrupted = journal::find_interrupted(&options(args, repository.state_dir(), &selected), &id);
    let mut snapshot = selected;
    let is_pinned = matches!(args.snapshot.snapshot.base, SnapshotSelector::Id(_));
    if let Some((id, _)) = interrupted.first().filter(|(id, _)| *id != snapshot.id)
        && !(is_pinned || args.in_place || args.no_resume)
    {
        let snapshot_list = SnapshotList::read(repository.client(), repository.keyring())?;
        let is_interrupted_snapshot = |one: &Snapshot| one.id == *id && series(one) == series(&snapshot);
        if let Some(earlier) = snapshot_list.snapshots.into_iter().find(is_interrupted_snapshot) {
            context.output.note(&format!(
                "continuing the restore of {}, which was interrupted; --no-resume --delete restores {} instead",
                describe(&earlier),
                snapshot.id.short()
            ));
            snapshot = earlier;
        }
    }
    interrupted.retain(|(id, _)| *id != snapshot.id);
    Ok((snapshot, interrupted))
}

/// Removes the journals in `interrupted`, and warns that files from those snapshots may remain in the target.
pub(crate) fn discard_journals(
    interrupted: &InterruptedRestores,
    args: &Args,
    context: &Context,
) -> Result<Option<ErrorKind>, Failure> {
    interrupted.iter().try_for_each(|(_, journal)| remove_if_present(journal))?;
    if interrupted.is_empty() || args.delete {
        return Ok(None);
    }
    let ids: Vec<String> = interrupted.iter().map(|(id, _)| id.short()).collect();
    context.output.warn(&format!(
        "a restore of snapshot {} to the same target was interrupted: files found only in that snapshot are \
         still there; to remove them, repeat the command with --delete",
        ids.join(", ")
    ));
    Ok(Some(ErrorKind::Partial))
}
