//! Stops a replacement machine from backing up before its data has been restored.
//!
//! The empty snapshot would become the newest one, which is what `rescue` restores and retention keeps.

use std::path::Path;
use std::{fs, io};

use config::global::GlobalArgs;
use context::Context;
use context::browsing::BrowseSession;
use context::exit::Failure;
use context::recovered::recovered_host;
use context::selection::{own_host, path_of};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::browse::error::BrowseError;
use engine::browse::ls;
use engine::browse::row::EntryRow;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::text::escape;

/// A source with this many files is assumed to be restored, which bounds the time spent counting.
const FILES_MAX: usize = 100_000;

/// Fails if a source has fewer than half as many files as in this host's newest snapshot of the job, or else in that of the
/// host whose configuration it has taken.
pub(crate) fn ensure_restored(name: &str, context: &Context) -> Result<(), Failure> {
    let settings = context.settings()?;
    let Some(job) = settings.job.get(name).filter(|job| !job.sources.is_empty()) else { return Ok(()) };
    let host = job.host.clone().map_or_else(|| own_host(context), Ok)?;
    let global = GlobalArgs {
        repo: settings.repository_of(job).map(str::to_owned),
        identity: Vec::new(),
        passphrase_file: None,
        passphrase_command: None,
        passphrase_fd: None,
        ..context.global.clone()
    };
    // Otherwise only the second context would notice a signal, and `setup` would continue.
    context.interrupt()?;
    let job_context = context.with_global_args(global);
    let session = match BrowseSession::new(&job_context, Role::Restorer, "reading snapshots") {
        // A writer's key cannot read snapshots. The backup itself reports a wrong key.
        Err(failure) if failure.kind() == ErrorKind::Key => return Ok(()),
        opened => opened?,
    };
    let newest = session.newest_of_each()?;
    session.finish();
    let of_host =
        |host: &String| newest.iter().find(|one| one.host == *host && one.job.as_deref() == Some(name));
    let Some(snapshot) = of_host(&host).or_else(|| of_host(&recovered_host(context)?)) else { return Ok(()) };
    for source in &snapshot.source_paths() {
        let count = count_files(source);
        if count < FILES_MAX && has_more_files(&session, snapshot, source, 2 * count)? {
            let (source, host, name) =
                (escape::path(source), escape::shell(&snapshot.host), escape::shell(name));
            let text = format!("{source} lacks most of the files in the last backup of {host}");
            return Err(Failure::new(ErrorKind::Failed, text).hint(format!(
                "restore the data first: lifeboat rescue {host} --target /\n\
                 or, if the files were deleted on purpose: lifeboat backup {name}"
            )));
        }
    }
    Ok(())
}

fn count_files(source: &Path) -> usize {
    let (mut count, mut pending) = (usize::from(source.is_file()), vec![source.to_owned()]);
    while let Some(directory) = pending.pop().filter(|_| count < FILES_MAX) {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => pending.push(entry.path()),
                _ => count += 1,
            }
        }
    }
    count
}

/// True if `snapshot` has more than `limit` files below `source`.
fn has_more_files(
    session: &BrowseSession<'_>,
    snapshot: &Snapshot,
    source: &Path,
    limit: usize,
) -> Result<bool, Failure> {
    let mut count = 0;
    let mut visit = |row: EntryRow| {
        count += usize::from(row.kind == EntryKind::File);
        // Abort the listing once the answer is known.
        if count > limit { Err(BrowseError::Output(io::ErrorKind::Other.into())) } else { Ok(()) }
    };
    match ls::list(&session.browse_context()?, snapshot, &path_of(Some(source))?, true, &mut visit) {
        Ok(_) | Err(BrowseError::Output(_) | BrowseError::NotFound { .. }) => Ok(count > limit),
        Err(error) => Err(error.into()),
    }
}
