//! Reports paths that restic recently backed up on this machine but the jobs do not.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use context::Context;
use context::browsing::Opened;
use context::choosing::{FilterArgs, own_host, path_of};
use context::exit::Failure;
use engine::base::role::Role;
use engine::browse::diff::{Change, ChangeKind, DiffOptions, diff_snapshots};
use engine::remake::import::restic::listing::Original;

use crate::setup::join;
use crate::setup::restic::{listed, paths};

/// Warns of the paths of `recent` that no job has. Returns whether there are none.
pub fn has_sources(recent: &[&Original], context: &Context) -> Result<bool, Failure> {
    let jobs = &context.settings()?.job;
    let is_covered =
        |path: &PathBuf| jobs.values().flat_map(|job| &job.sources).any(|source| path.starts_with(source));
    let (mut here, absent): (Vec<PathBuf>, Vec<PathBuf>) =
        paths(recent).into_iter().partition(|path| path.symlink_metadata().is_ok());
    here.retain(|path| !is_covered(path));
    if !here.is_empty() {
        context
            .output
            .warning(&format!("restic saves {}, which no job has among its `sources`", listed(&here)));
    }
    if !absent.is_empty() {
        context.output.warning(&format!(
            "restic has saved {}, which is not on this machine and is not backed up; if it is a dump, see \
             lifeboat-databases(7)",
            listed(&absent)
        ));
    }
    Ok(here.is_empty() && absent.is_empty())
}

/// Warns of the files of `recent` that the newest backup lacks: those that still exist, and those of directories that
/// look like the mount point of a missing disk. Returns false if a whole source looks like such a mount point.
pub fn has_files(recent: &[&Original], context: &Context) -> Result<bool, Failure> {
    if join::cannot_restore(context) {
        return Ok(true);
    }
    let opened = Opened::new(context, Role::Maintainer, "comparing with restic's snapshots")?;
    let (host, top, reading) = (own_host(context)?, path_of(None)?, opened.reading()?);
    let mut imports = opened.snapshots(&[], &FilterArgs::default())?;
    imports.retain(|one| {
        one.imported.as_ref().is_some_and(|mark| recent.iter().any(|one| one.identity == mark.identity))
    });
    let (mut lacking, mut emptied) = (BTreeSet::new(), BTreeSet::new());
    for new in opened.newest_of_each()?.iter().filter(|one| one.host == host && one.job.is_some()) {
        for old in &imports {
            let mut found = Differences::default();
            let mut see = |change: Change| {
                let is_in = |sources: &[String]| {
                    sources.iter().any(|source| Path::new(&change.path).starts_with(source))
                };
                if is_in(&new.sources) && is_in(&old.sources) {
                    found.add(&change);
                }
                Ok(())
            };
            diff_snapshots(
                &reading,
                old,
                new,
                &top,
                DiffOptions { contents_only: true, is_brief: false },
                &mut see,
            )?;
            emptied.extend(found.emptied());
            lacking.append(&mut found.lacking);
        }
    }
    opened.finish();
    if !emptied.is_empty() {
        context.output.warning(&format!(
            "nothing that restic has saved in {} is there now; is a disk not mounted?",
            listed(&Vec::from_iter(&emptied))
        ));
    }
    if !lacking.is_empty() {
        context.output.warning(&format!(
            "restic has saved {}, which the newest backup lacks; `lifeboat backup JOB --dry-run` shows what each \
             rule leaves out",
            listed(&Vec::from_iter(lacking)) ));
    }
    Ok(emptied.is_disjoint(&paths(recent)))
}

#[derive(Default)]
struct Differences {
    /// The topmost paths that exist and are no longer saved.
    lacking: BTreeSet<PathBuf>,
    /// How many entries of each directory are gone, and how many are new.
    turnover: BTreeMap<PathBuf, (usize, usize)>,
}

impl Differences {
    fn add(&mut self, change: &Change) {
        let path = Path::new(&change.path);
        let parent = path.parent().unwrap_or(path);
        match change.change {
            ChangeKind::Added => self.turnover.entry(parent.into()).or_default().1 += 1,
            ChangeKind::Removed if path.ancestors().any(|above| self.lacking.contains(above)) => {}
            ChangeKind::Removed if path.symlink_metadata().is_err() => {
                self.turnover.entry(parent.into()).or_default().0 += 1
            }
            // What lies behind a link is saved at its real path.
            ChangeKind::Removed if parent.canonicalize().is_ok_and(|real| real == parent) => {
                _ = self.lacking.insert(path.into())
            }
            _ => {}
        }
    }

    /// The directories that have shrunk, and kept none of their entries.
    fn emptied(&self) -> impl Iterator<Item = PathBuf> {
        let all = self.turnover.iter();
        all.filter(|(path, (gone, new))| {
            gone > new && path.read_dir().is_ok_and(|entries| entries.count() == *new)
        })
        .map(|(path, _)| path.clone())
    }
}
