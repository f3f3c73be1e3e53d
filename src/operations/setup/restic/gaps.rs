//! Reports paths that restic recently backed up on this machine but the jobs do not.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use context::Context;
use context::browsing::BrowseSession;
use context::exit::Failure;
use context::selection::{FilterArgs, own_host, path_of};
use engine::base::role::Role;
use engine::browse::diff::{DiffEntry, DiffKind, DiffOptions, diff_snapshots};
use engine::remake::import::restic::listing::ResticSnapshot;

use crate::setup::join;
use crate::setup::restic::{format_paths, paths};

/// Warns of the paths of `recent` that no job has. Returns whether there are none.
pub(crate) fn check_sources(recent: &[&ResticSnapshot], context: &Context) -> Result<bool, Failure> {
    let jobs = &context.settings()?.job;
    let is_covered =
        |path: &PathBuf| jobs.values().flat_map(|job| &job.sources).any(|source| path.starts_with(source));
    let (mut existing, absent): (Vec<PathBuf>, Vec<PathBuf>) =
        paths(recent).into_iter().partition(|path| path.symlink_metadata().is_ok());
    existing.retain(|path| !is_covered(path));
    if !existing.is_empty() {
        context.output.warning(&format!(
            "restic saves {}, which no job has among its `sources`",
            format_paths(&existing)
        ));
    }
    if !absent.is_empty() {
        context.output.warning(&format!(
            "restic has saved {}, which is not on this machine and is not backed up; if it is a dump, see \
             lifeboat-databases(7)",
            format_paths(&absent)
        ));
    }
    Ok(existing.is_empty() && absent.is_empty())
}

/// Warns of the files of `recent` that the newest backup lacks: those that still exist, and those of directories that
/// look like the mount point of a missing disk. Returns false if a whole source looks like such a mount point.
pub(crate) fn check_files(recent: &[&ResticSnapshot], context: &Context) -> Result<bool, Failure> {
    if join::cannot_restore(context) {
        return Ok(true);
    }
    let session = BrowseSession::new(context, Role::Maintainer, "comparing with restic's snapshots")?;
    let (host, root, browse_context) = (own_host(context)?, path_of(None)?, session.browse_context()?);
    let mut imports = session.snapshots(&[], &FilterArgs::default())?;
    imports.retain(|one| {
        one.imported.as_ref().is_some_and(|mark| recent.iter().any(|one| one.identity == mark.identity))
    });
    let (mut missing, mut emptied) = (BTreeSet::new(), BTreeSet::new());
    for new in session.newest_of_each()?.iter().filter(|one| one.host == host && one.job.is_some()) {
        for old in &imports {
            let mut gaps = SnapshotGaps::default();
            let mut visit = |change: DiffEntry| {
                let is_in = |sources: &[String]| {
                    sources.iter().any(|source| Path::new(&change.path).starts_with(source))
                };
                if is_in(&new.sources) && is_in(&old.sources) {
                    gaps.add(&change);
                }
                Ok(())
            };
            diff_snapshots(
                &browse_context,
                old,
                new,
                &root,
                DiffOptions { contents_only: true, is_brief: false },
                &mut visit,
            )?;
            emptied.extend(gaps.emptied_dirs());
            missing.append(&mut gaps.missing);
        }
    }
    session.finish();
    if !emptied.is_empty() {
        context.output.warning(&format!(
            "everything that restic saved in {} is missing now; is a disk not mounted?",
            format_paths(&Vec::from_iter(&emptied))
        ));
    }
    if !missing.is_empty() {
        context.output.warning(&format!(
            "restic has saved {}, which the newest backup lacks; `lifeboat backup JOB --dry-run` shows what each \
             rule excludes",
            format_paths(&Vec::from_iter(missing)) ));
    }
    Ok(emptied.is_disjoint(&paths(recent)))
}

#[derive(Default)]
struct SnapshotGaps {
    /// The topmost paths that exist and are no longer saved.
    missing: BTreeSet<PathBuf>,
    /// How many entries of each directory are gone, and how many are new.
    removed_and_added: BTreeMap<PathBuf, (usize, usize)>,
}

impl SnapshotGaps {
    fn add(&mut self, change: &DiffEntry) {
        let path = Path::new(&change.path);
        let parent = path.parent().unwrap_or(path);
        match change.change {
            DiffKind::Added => self.removed_and_added.entry(parent.into()).or_default().1 += 1,
            DiffKind::Removed if path.ancestors().any(|above| self.missing.contains(above)) => {}
            DiffKind::Removed if path.symlink_metadata().is_err() => {
                self.removed_and_added.entry(parent.into()).or_default().0 += 1
            }
            // Files behind a symlink are saved at its real path.
            DiffKind::Removed if parent.canonicalize().is_ok_and(|real| real == parent) => {
                _ = self.missing.insert(path.into())
            }
            _ => {}
        }
    }

    /// The directories that have shrunk, and kept none of their entries.
    fn emptied_dirs(&self) -> impl Iterator<Item = PathBuf> {
        let all = self.removed_and_added.iter();
        all.filter(|(path, (gone, new))| {
            gone > new && path.read_dir().is_ok_and(|entries| entries.count() == *new)
        })
        .map(|(path, _)| path.clone())
    }
}
