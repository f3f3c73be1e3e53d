//! Stops a restore from destroying the repository that it reads from or, with `--delete`, the siblings of the
//! restored directory and files that a mistyped pattern was meant to protect.
//!
//! A repository on a local disk may be below the target, or contain it: `--delete` would then delete every
//! backup, and a file named `config` would replace the repository's own. Directories are compared by device
//! and inode, so that links and bind mounts do not matter.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::cli::commands::restore::Args;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::restore::plan::RestorePlan;
use crate::store::check_url;
use crate::sys::file::absolute;
use crate::text::escape;

/// Refuses to restore into a local repository, or to use `--delete` in a directory that contains one.
/// `sources` are the snapshot's source paths, which a full in-place restore writes to.
pub fn spare_repository(args: &Args, context: &Context, sources: &[String]) -> Result<(), Failure> {
    let places: Vec<PathBuf> = match (&args.target, &args.snapshot.path) {
        (Some(target), _) => vec![absolute(target)],
        (None, Some(path)) => vec![Path::new("/").join(path)],
        (None, None) => sources.iter().map(PathBuf::from).collect(),
    };
    for url in context.repository(None)?.urls() {
        let Some(repository) = check_url(url)? else { continue };
        let Ok(repository) = fs::canonicalize(repository) else { continue };
        for place in &places {
            let shown = escape::path(place);
            // For a path that does not exist yet, check its nearest existing ancestor.
            let there = place.ancestors().find_map(|above| fs::canonicalize(above).ok()).unwrap_or_default();
            if is_inside(&there, &repository) {
                return Err(Failure::usage(format!("{shown} is inside the repository itself"))
                    .hint("restore into another directory"));
            }
            if args.delete && place.exists() && is_inside(&repository, &there) {
                return Err(Failure::usage(format!(
                    "the repository is inside {shown}, and --delete could delete it with all backups"
                ))
                .hint(
                    "leave out --delete, or restore into a directory that does not contain the repository",
                ));
            }
        }
    }
    Ok(())
}

/// Refuses `--delete` when the target is an ancestor of the restored path, which would delete everything else
/// in the target. Usually the user forgot to append the directory's name to the target.
pub fn spare_neighbours(args: &Args) -> Result<(), Failure> {
    let (Some(target), Some(path), true) = (&args.target, &args.snapshot.path, args.delete) else {
        return Ok(());
    };
    let place = Path::new("/").join(path);
    let mut above = place.ancestors().skip(1);
    let there = above.find_map(|above| fs::canonicalize(above).ok()).unwrap_or_default();
    if !is_inside(&there, target) {
        return Ok(());
    }
    let (place, target) = (escape::path(&place), escape::path(target));
    Err(Failure::usage(format!(
        "{place} is inside {target}, and --delete would remove everything else in it"
    ))
    .hint(format!("write --target {place}, or leave out --delete")))
}

fn is_inside(path: &Path, directory: &Path) -> bool {
    let identity = |path: &Path| fs::metadata(path).map(|stat| (stat.dev(), stat.ino())).ok();
    let wanted = identity(directory);
    wanted.is_some() && path.ancestors().any(|above| identity(above) == wanted)
}

/// Reports exclude patterns that match nothing; an error if `--delete` could then delete files.
pub fn expect_excluded(args: &Args, context: &Context, planned: &RestorePlan) -> Result<(), Failure> {
    let given = |pattern: &&String| args.selection.exclude.contains(pattern);
    let idle: Vec<_> = planned.idle_excludes().iter().filter(given).map(|text| escape::text(text)).collect();
    if idle.is_empty() {
        return Ok(());
    }
    let what = format!("nothing in the snapshot or at the target matches --exclude {}", idle.join(" or "));
    if !args.delete {
        context.output.warn(&what);
        return Ok(());
    }
    Err(Failure::usage(format!("{what}; nothing was changed"))
        .hint("correct the pattern or leave it out: a name matches at any depth, /PATH from the top"))
}
