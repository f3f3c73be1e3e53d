//! Says where a path is that the chosen snapshot lacks.
//!
//! The suggested command is the typed one with another snapshot. It is never one from after a typed date, and never one that
//! the typed options exclude.

use config::values::SnapshotPath;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::select::path::{PathSearch, by_series};
use engine::browse::walk::look_up;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::SnapshotSelector;
use engine::repo::snapshot::choose::{SnapshotList, describe, host_of};
use engine::text::escape;

use crate::Context;
use crate::exit::Failure;
use crate::selection::{FilterArgs, path_of};

/// The path of `typed`, if `snapshot` has it. If not, the error suggests similar paths, or another snapshot that has it.
pub fn expect_path(
    context: &Context,
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    (typed, filter): (&SnapshotPath, &FilterArgs),
) -> Result<SnapPath, Failure> {
    let path = path_of(typed.path.as_deref())?;
    let failure = match look_up(browse_context, &root_of(snapshot)?, &path) {
        Ok(_) => return Ok(path),
        Err(error @ (BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. })) => {
            Failure::from(error)
        }
        Err(error) => return Err(error.into()),
    };
    let repository = browse_context.repository.repository();
    let select_hosts = |_| vec![snapshot.host.clone()];
    let list = SnapshotList::read_selected(
        repository.client(),
        repository.keyring(),
        context.clock.now(),
        select_hosts,
    );
    // If the snapshots cannot be listed, the error has no suggestion.
    let Ok(list) = list else { return Err(failure) };
    let filter = filter.filter();
    let jobs = by_series(list.snapshots.iter().filter(|one| filter.matches(one)).cloned().collect());
    let (same_host, others): (Vec<_>, Vec<_>) =
        jobs.iter().partition(|job| host_of(&job[0]) == host_of(snapshot));
    let mut search = PathSearch::new(browse_context, &path);
    let found = [same_host, others]
        .into_iter()
        .find_map(|jobs| jobs.into_iter().filter_map(|job| search.newest_in(job)).max_by_key(|one| one.time));
    let Some(other) = found else { return Err(failure) };
    let command = match typed.snapshot.base {
        SnapshotSelector::Time(_) => None,
        _ => context.command_line.with_snapshot(&typed.snapshot.to_string(), &list.name_of(other)),
    };
    let history = || format!("`lifeboat history {}` lists its versions", escape::shell(&path.to_string()));
    Err(failure.hint(match command {
        Some(command) => format!("{} has it: {command}", describe(other)),
        None => format!("{} has it; {}", describe(other), history()),
    }))
}
