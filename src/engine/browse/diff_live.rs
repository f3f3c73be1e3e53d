//! Compares a snapshot with the live tree.
//!
//! The live side is what a backup would take now: the backup's own walk lists it, by the rules that the
//! snapshot records. A live file is read unless its size differs or it is known to be the one that was saved.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::browse::browse_context::{BrowseContext, read_error, root_of};
use crate::browse::diff::{DiffEntry, DiffOptions, DiffStart, DiffSummary, NewSideDir, TreeDiffer, find};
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
    /// The files that a backup would save. Lifeboat's `own` directories are always excluded.
    AsBackedUp { own: Vec<PathBuf> },
    /// Everything, and every file is read.
    Whole,
}

/// Compares `path` in `old` with the live entry at `place`, and calls the callback for each difference, in order.
pub fn diff_live(
    context: &BrowseContext<'_>,
    old: &Snapshot,
    (path, place): (&SnapPath, &Path),
    live: LiveScope,
    options: DiffOptions,
    visit: &mut dyn FnMut(DiffEntry) -> Result<(), BrowseError>,
) -> Result<DiffSummary, BrowseError> {
    let asked = PathBuf::from(OsStr::from_bytes(&path.to_bytes()));
    let (filter, sources, saved) = match live {
        LiveScope::AsBackedUp { own } => {
            let saved = UnchangedFiles::new(&context.repository.repository().state_dir());
            (filter_of(context, old, own)?, sources_of(old), Some(saved))
        }
        LiveScope::Whole => {
            let nothing = FilterOptions { ignore_files: false, ..FilterOptions::default() };
            (Filter::new(nothing).map_err(|error| damaged(old, &error))?, vec![asked.clone()], None)
        }
    };
    let tops = comparison_roots(&asked, &sources);
    if tops.is_empty() || find(context, old, path)?.is_none() {
        return Err(BrowseError::not_found(if tops.is_empty() {
            "source that is a path".into()
        } else {
            path.to_string()
        }));
    }
    let is_in_place = place == asked;
    if !is_in_place {
        Stat::of_path(bytes(place)).map_err(|error| SysError::at("open", place, error))?;
    }
    let redirects = if is_in_place { Vec::new() } else { vec![(asked.clone(), place.to_owned())] };
    let has_attachments = !old.attachments.is_empty();
    let walk = SourceWalk::new(&filter, process::raise_open_files_limit());
    let walk = walk.redirected(&redirects).reserving_attachment_dir(has_attachments);
    let mut diff =
        TreeDiffer::new(*context, options, visit).with_live(LiveTree { walk: &walk, saved }, has_attachments);
    let (root, mut lookup_cache) = (root_of(old)?, LookupCache::default());
    for top in tops {
        let place =
            top.strip_prefix(&asked).unwrap_or(&top).iter().fold(place.to_owned(), |at, name| at.join(name));
        let is_source = |path: &&Path| sources.binary_search_by(|source| source.as_path().cmp(*path)).is_ok();
        let within = top.ancestors().find(is_source).filter(|_| is_in_place);
        let ticket = || {
            let reached = within.and_then(|source| nested_ticket(&walk, source, &top, &sources));
            reached.unwrap_or_else(|| source_ticket(&walk, &top, &sources))
        };
        let cached = lookup_cache.find(&root, bytes(&top), |list| context.tree(b"", list));
        let found = match cached.and_then(|found| found.entry) {
            Some(entry) => Some(DiffStart::Entry(Box::new(entry))),
            None => find(context, old, &SnapPath::parse(bytes(&top))?)?,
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
        let new = LiveEntry::at(context, &place, was_dir && top == asked, ticket);
        match (old, new) {
            // A different path is compared by its contents alone.
            (Some(old), Some((_, LiveEntry { next: WalkAction::Enter(ticket), .. })))
                if was_dir && !is_in_place =>
            {
                diff.push(bytes(&top).to_vec(), Some(old.chunks), Some(NewSideDir::Live(ticket)))?;
            }
            (old, new) => {
                diff.compare_entries(bytes(&top), old, new.map(|(entry, live)| (entry, Some(live))))?
            }
        }
        diff.run()?;
    }
    Ok(diff.finish())
}

fn bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

fn damaged(snapshot: &Snapshot, error: &dyn std::error::Error) -> BrowseError {
    let what = format!("its rules cannot be used: {error}");
    SnapshotError::Damaged { id: snapshot.id.to_string(), what }.into()
}

fn filter_of(
    context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    own: Vec<PathBuf>,
) -> Result<Filter, BrowseError> {
    let repository = context.repository.repository();
    let root =
        context.repository.read_directory(&root_of(snapshot)?).map_err(|error| read_error(b"", error))?;
    let filter = root.1.rules.unwrap_or_default().for_walk().map_err(|error| damaged(snapshot, &error))?;
    Ok(filter.excluding_own(own).excluding_own([repository.cache_dir(), repository.state_dir()]))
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

/// Where the comparison of `asked` begins: at the outermost sources below it, if it is only an ancestor of sources.
fn comparison_roots(asked: &Path, sources: &[PathBuf]) -> Vec<PathBuf> {
    let mut below: Vec<PathBuf> =
        sources.iter().filter(|source| source.starts_with(asked)).cloned().collect();
    below.dedup_by(|inner, outer| inner.starts_with(outer));
    let is_inside = sources.iter().any(|source| asked.starts_with(source));
    if is_inside || below.is_empty() && asked != Path::new("/") { vec![asked.to_owned()] } else { below }
}

/// The listing ticket for the source `top`, including the sources nested in it.
fn source_ticket(walk: &SourceWalk<'_>, top: &Path, sources: &[PathBuf]) -> Arc<ListingTicket> {
    let mut node = RootNode { is_source: true, ..RootNode::default() };
    let from = sources.partition_point(|source| source.as_path() < top);
    for inner in sources[from..].iter().map_while(|source| source.strip_prefix(top).ok()) {
        node.at(inner).is_source = true;
    }
    walk.start_at(bytes(top), node)
}

/// The listing ticket for `top` in a walk from `source`, with the ignore files between them applied.
fn nested_ticket(
    walk: &SourceWalk<'_>,
    source: &Path,
    top: &Path,
    sources: &[PathBuf],
) -> Option<Arc<ListingTicket>> {
    top.strip_prefix(source).ok()?.iter().try_fold(source_ticket(walk, source, sources), |ticket, name| {
        let mut entries = walk.take(&ticket).ok()?.entries.into_iter();
        match entries.find(|found| found.listed.name == name.as_bytes())?.action {
            WalkAction::Enter(ticket) => Some(ticket),
            _ => None,
        }
    })
}
