//! Names what restic has lately saved on this machine, and the jobs do not.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::base::role::Role;
use crate::browse::diff::{Change, ChangeKind, DiffOptions, diff_snapshots};
use crate::cli::browsing::Opened;
use crate::cli::choosing::{FilterArgs, own_host, path_of};
use crate::cli::commands::setup::join;
use crate::cli::commands::setup::restic::{listed, paths};
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::remake::import::restic::listing::Original;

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

/// Warns of the files of `recent` that still lie in a source, and are missing from its newest backup.
pub fn compare_files(recent: &[&Original], context: &Context) -> Result<(), Failure> {
    if join::cannot_restore(context) {
        return Ok(());
    }
    let opened = Opened::new(context, Role::Maintainer, "comparing with restic's snapshots")?;
    let (host, top, reading) = (own_host(context)?, path_of(None)?, opened.reading()?);
    let mut imports = opened.snapshots(&[], &FilterArgs::default())?;
    imports.retain(|one| {
        one.imported.as_ref().is_some_and(|mark| recent.iter().any(|one| one.identity == mark.identity))
    });
    let mut lacking = BTreeSet::<PathBuf>::new();
    for new in opened.newest_of_each()?.iter().filter(|one| one.host == host && one.job.is_some()) {
        let mut see = |change: Change| {
            let path = Path::new(&change.path);
            if change.change == ChangeKind::Removed
                && new.sources.iter().any(|source| path.starts_with(source))
                && !path.ancestors().any(|above| lacking.contains(above))
                && path.symlink_metadata().is_ok()
            {
                lacking.insert(path.to_owned());
            }
            Ok(())
        };
        for old in &imports {
            diff_snapshots(&reading, old, new, &top, DiffOptions { contents_only: true }, &mut see)?;
        }
    }
    opened.finish();
    if !lacking.is_empty() {
        context.output.warning(&format!(
            "restic has saved {}, which the newest backup lacks; `lifeboat backup JOB --dry-run` shows what each \
             rule leaves out",
            listed(&Vec::from_iter(lacking))
        ));
    }
    Ok(())
}
