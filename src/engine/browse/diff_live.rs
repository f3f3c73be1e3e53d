//! Compares a snapshot with the live tree.
//!
//! The live side is what a backup would take now: the backup's own walk lists it, by the rules that the
//! snapshot records. A live file is read unless its size differs or it is known to be the one that was saved.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::browse::browse_context::{BrowseContext, read_error, root_of};
use crate::browse::diff::{
    DiffEntry, DiffOptions, DiffStart, DiffSummary, NewSideDir, TreeDiffer, find_start,
};
use crate::browse::error::BrowseError;
use crate::browse::live::{LiveEntry, LiveTree};
use crate::browse::path::SnapPath;
use crate::filter::{Filter, FilterOptions};
use crate::repo::snapshot::{Snapshot, SnapshotError};
use crate::repo::tree::EntryKind;
use crate::repo::tree::lookup::LookupCache;
use crate::sources::root::RootNode;
use crate::sources::scanned::{ListingTicket, WalkAction};
use crate::sources::unchanged::UnchangedFiles;
use crate::sources::walk::SourceWalk;
use crate::sys::error::SysError;
use crate::sys::process;
use crate::sys::stat::Stat;

/// What the live side of a comparison consists of.
#[derive(Clone, Debug)]
pub enum LiveScope {
    /// The files that a backup would save. Lifeboat's `own_dirs` directories are always excluded.
    AsBackedUp { own_dirs: Vec<PathBuf> },
    /// Everything, and every file is read.
    Everything,
}

/// Compares `path` in `old` with the live entry at `live_path`, and calls the callback for each difference, in order.
pub fn diff_live(
    context: &BrowseContext<'_>,
    old: &Snapshot,
    (path, live_path): (&SnapPath, &Path),
    live: LiveScope,
    options: DiffOptions,
    visit: &mut dyn FnMut(DiffEntry) -> Result<(), BrowseError>,
) -> Result<DiffSummary, BrowseError> {
    let requested_path = PathBuf::from(OsStr::from_bytes(&path.to_bytes()));
    let (filter, sources, unchanged_files) = match live {
        LiveScope::AsBackedUp { own_dirs: own } => {
            let unchanged_files = UnchangedFiles::new(&context.repository.repository().state_dir());
            (filter_of(context, old, own)?, sources_of(old), Some(unchanged_files))
        }
        LiveScope::Everything => {
            let no_filter = FilterOptions { ignore_files: false, ..FilterOptions::default() };
            (
                Filter::new(no_filter).map_err(|error| invalid_rules_error(old, &error))?,
                vec![requested_path.clone()],
                None,
            )
        }
    };
    let start_paths = comparison_roots(&requested_path, &sources);
    if start_paths.is_empty() || find_start(context, old, path)?.is_none() {
        return Err(BrowseError::not_found(if start_paths.is_empty() {
            "source that is a path".into()
        } else {
            path.to_string()
        }));
    }
    let is_in_place = live_path == requested_path;
    if !is_in_place {
        Stat::of_path(path_bytes(live_path)).map_err(|error| SysError::at("open", live_path, error))?;
    }
    let redirects =
        if is_in_place { Vec::new() } else { vec![(requested_path.clone(), live_path.to_owned())] };
    let has_attachments = !old.attachments.is_empty();
    let walk = SourceWalk::new(&filter, process::raise_open_files_limit());
    let walk = walk.redirected(&redirects).reserving_attachment_dir(has_attachments);
    let mut diff = TreeDiffer::new(*context, options, visit)
        .with_live(LiveTree { walk: &walk, unchanged_files }, has_attachments);
    let (root, mut lookup_cache) = (root_of(old)?, LookupCache::default());
    for start_path in start_paths {
        let live_path = start_path
            .strip_prefix(&requested_path)
            .unwrap_or(&start_path)
            .iter()
            .fold(live_path.to_owned(), |at, name| at.join(name));
        let is_source = |path: &&Path| sources.binary_search_by(|source| source.as_path().cmp(*path)).is_ok();
        let enclosing_source = start_path.ancestors().find(is_source).filter(|_| is_in_place);
        let ticket = || {
            let nested =
                enclosing_source.and_then(|source| nested_ticket(&walk, source, &start_path, &sources));
            nested.unwrap_or_else(|| source_ticket(&walk, &start_path, &sources))
        };
        let cached = lookup_cache.find(&root, path_bytes(&start_path), |list| context.read_tree(b"", list));
        let found = match cached.and_then(|found| found.entry) {
            Some(entry) => Some(DiffStart::Entry(Box::new(entry))),
            None => find_start(context, old, &SnapPath::parse(path_bytes(&start_path))?)?,
        };
        let old = match found {
            Some(DiffStart::Root(tree)) => {
                diff.push(Vec::new(), Some(tree), Some(NewSideDir::Live(ticket())))?;
                diff.run()?;
                continue;
            }
            found => found.and_then(DiffStart::entry),
        };
        let was_dir = old.as_ref().is_some_and(|old| old.kind == EntryKind::Dir);
        // A directory that the user names may be reached through a link.
        let new = LiveEntry::at(context, &live_path, was_dir && start_path == requested_path, ticket);
        match (old, new) {
            // A different path is compared by its contents alone.
            (Some(old), Some((_, LiveEntry { action: WalkAction::Enter(ticket), .. })))
                if was_dir && !is_in_place =>
            {
                diff.push(
                    path_bytes(&start_path).to_vec(),
                    Some(old.chunks),
                    Some(NewSideDir::Live(ticket)),
                )?;
            }
            (old, new) => diff.compare_entries(
                path_bytes(&start_path),
                old,
                new.map(|(entry, live)| (entry, Some(live))),
            )?,
        }
        diff.run()?;
    }
    Ok(diff.finish())
}

fn path_bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

fn invalid_rules_error(snapshot: &Snapshot, error: &dyn std::error::Error) -> BrowseError {
    let message = format!("its rules cannot be used: {error}");
    SnapshotError::Damaged { id: snapshot.id.to_string(), what: message }.into()
}

fn filter_of(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    own_dirs: Vec<PathBuf>,
) -> Result<Filter, BrowseError> {
    let repository = context.repository.repository();
    let root =
        context.repository.read_directory(&root_of(snapshot)?).map_err(|error| read_error(b"", error))?;
    let filter =
        root.1.rules.unwrap_or_default().for_walk().map_err(|error| invalid_rules_error(snapshot, &error))?;
    Ok(filter.excluding_own(own_dirs).excluding_own([repository.cache_dir(), repository.state_dir()]))
}

/// The sources that are paths, sorted, including those that the backup could not reach.
fn sources_of(snapshot: &Snapshot) -> Vec<PathBuf> {
    let mut sources = [snapshot.source_paths(), snapshot.missing_paths()].concat();
    let is_attached = |source: &Path| snapshot.attachments.iter().any(|one| Path::new(&one.path) == source);
    sources.retain(|source| source.is_absolute() && !is_attached(source));
    sources.sort();
    sources.dedup();
    sources
}

/// Where the comparison of `requested_path` begins: at the outermost sources below it, if it is only an ancestor of sources.
fn comparison_roots(requested_path: &Path, sources: &[PathBuf]) -> Vec<PathBuf> {
    let mut descendants: Vec<PathBuf> =
        sources.iter().filter(|source| source.starts_with(requested_path)).cloned().collect();
    descendants.dedup_by(|inner, outer| inner.starts_with(outer));
    let is_inside = sources.iter().any(|source| requested_path.starts_with(source));
    if is_inside || descendants.is_empty() && requested_path != Path::new("/") {
        vec![requested_path.to_owned()]
    } else {
        descendants
    }
}

/// The listing ticket for the source `source_path`, including the sources nested in it.
fn source_ticket(walk: &SourceWalk<'_>, source_path: &Path, sources: &[PathBuf]) -> Arc<ListingTicket> {
    let mut node = RootNode { is_source: true, ..RootNode::default() };
    let from = sources.partition_point(|source| source.as_path() < source_path);
    for inner in sources[from..].iter().map_while(|source| source.strip_prefix(source_path).ok()) {
        node.at(inner).is_source = true;
    }
    walk.start_at(path_bytes(source_path), node)
}

/// The listing ticket for `target` in a walk from `source`, with the ignore files between them applied.
fn nested_ticket(
    walk: &SourceWalk<'_>,
    source: &Path,
    target: &Path,
    sources: &[PathBuf],
) -> Option<Arc<ListingTicket>> {
    target.strip_prefix(source).ok()?.iter().try_fold(source_ticket(walk, source, sources), |ticket, name| {
        let mut entries = walk.take_listing(&ticket).ok()?.entries.into_iter();
        match entries.find(|found| found.listed.name == name.as_bytes())?.action {
            WalkAction::Enter(ticket) => Some(ticket),
            _ => None,
        }
    })
}
