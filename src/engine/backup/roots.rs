//! Arranges the sources, and the directories that lead to them, as one tree below `/`.
//!
//! A source is stored where it really is, `/var/home/anna`, but people name it by the path they know,
//! `/home/anna`. So the links that lead to a source are stored as well: a look-up in the snapshot follows
//! them, and a restore to a new machine recreates them.

use std::collections::BTreeSet;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use crate::backup::error::BackupError;
use crate::sources::root::RootNode;
use crate::sys::error::{SysError, show_path};

#[derive(Debug, Default)]
pub(crate) struct ResolvedSources {
    /// Sorted absolute paths, with symlinks in their parent directories resolved.
    pub paths: Vec<PathBuf>,
    /// The tree of these sources.
    pub root: RootNode,
    /// Sources that do not exist.
    pub missing: Vec<(PathBuf, SysError)>,
    /// Sources that are links to directories outside the sources; only the link is backed up.
    pub links: Vec<PathBuf>,
}

/// Resolves `sources`; fails if none of them exists.
///
/// A source that is a link is stored as a link, unless its path ends with `/`. Tar, restic and borg do the
/// same; otherwise a shell's `*` would follow each link it meets.
pub(crate) fn resolve(sources: &[PathBuf]) -> Result<ResolvedSources, BackupError> {
    let mut resolved = ResolvedSources::default();
    for source in sources {
        let path = match absolute(source) {
            Ok(path) => path,
            Err(error) => {
                let path = std::path::absolute(source).unwrap_or_else(|_| source.clone());
                resolved.missing.push((path, SysError::at("find", source, error)));
                continue;
            }
        };
        resolved.root.at(&path).is_source = true;
        let mut links = BTreeSet::new();
        let traversed = if follows_final_symlink(source) { source } else { parent_of(source) };
        // If a link cannot be added, the source can still be found by its real path.
        let _ = add_links(traversed, &mut links);
        links.iter().for_each(|link| resolved.root.at(link).is_link = true);
        if path.is_symlink() && path.is_dir() {
            resolved.links.push(path.clone());
        }
        resolved.paths.push(path);
    }
    if resolved.paths.is_empty() && !resolved.missing.is_empty() {
        let (path, source) = resolved.missing.swap_remove(0);
        return Err(BackupError::Source { path: show_path(path.as_os_str().as_bytes()), source });
    }
    resolved.paths.sort();
    resolved.paths.dedup();
    let is_inside_source = |real: PathBuf| resolved.paths.iter().any(|path| real.starts_with(path));
    resolved.links.retain(|link| !link.canonicalize().is_ok_and(is_inside_source));
    Ok(resolved)
}

/// Whether `source` names the target of a link rather than the link itself.
fn follows_final_symlink(source: &Path) -> bool {
    let bytes = source.as_os_str().as_bytes();
    bytes.ends_with(b"/") || bytes.ends_with(b"/.") || source.file_name().is_none()
}

fn parent_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Adds every symlink that `path` passes through, recursively.
fn add_links(path: &Path, links: &mut BTreeSet<PathBuf>) -> std::io::Result<()> {
    for ancestor in path.ancestors() {
        let Some(name) = ancestor.file_name() else { continue };
        let parent = std::fs::canonicalize(parent_of(ancestor))?;
        let link = parent.join(name);
        if let Ok(target) = std::fs::read_link(&link)
            && links.insert(link)
        {
            add_links(&parent.join(target), links)?;
        }
    }
    Ok(())
}

fn absolute(source: &Path) -> std::io::Result<PathBuf> {
    if follows_final_symlink(source) {
        return std::fs::canonicalize(source);
    }
    // The last component must exist, but is not resolved if it is a symlink.
    std::fs::symlink_metadata(source)?;
    let mut path = std::fs::canonicalize(parent_of(source))?.into_os_string().into_vec();
    if path != b"/" {
        path.push(b'/');
    }
    // There is a file name: paths without one were handled by `follows_final_symlink` above.
    path.extend_from_slice(source.file_name().unwrap_or_default().as_bytes());
    Ok(PathBuf::from(std::ffi::OsString::from_vec(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_inside_a_source_stays_one() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("a/b")).unwrap();
        let found = resolve(&[dir.path().join("a/b"), dir.path().join("a")]).unwrap();
        let base = dir.path().canonicalize().unwrap();
        assert_eq!(found.paths, [base.join("a"), base.join("a/b")]);
        assert_eq!(found.root.sources(), found.paths);
    }

    #[test]
    fn a_link_is_taken_as_a_link_unless_a_slash_follows_and_is_known_for_one() {
        let dir = tempfile::tempdir().unwrap();
        let base = dir.path().canonicalize().unwrap();
        std::fs::create_dir(base.join("real")).unwrap();
        std::os::unix::fs::symlink("real", base.join("link")).unwrap();
        let found = resolve(&[base.join("link"), base.join("gone")]).unwrap();
        assert_eq!((&found.paths, &found.links), (&vec![base.join("link")], &vec![base.join("link")]));
        assert_eq!(found.missing.len(), 1);
        assert!(resolve(&[base.join("link"), base.join("real")]).unwrap().links.is_empty());
        let found = resolve(&[base.join("link/")]).unwrap();
        assert_eq!((found.paths, found.links.len()), (vec![base.join("real")], 0));
        assert!(resolve(&[base.join("gone")]).is_err());
    }

    #[test]
    fn every_link_that_a_source_was_reached_by_is_noted_once() {
        let dir = tempfile::tempdir().unwrap();
        let base = dir.path().canonicalize().unwrap();
        std::fs::create_dir_all(base.join("var/home/anna")).unwrap();
        for (target, link) in [("var/home", "home"), ("../home/anna", "var/me"), ("loop", "loop")] {
            std::os::unix::fs::symlink(target, base.join(link)).unwrap();
        }
        let mut found = resolve(&[base.join("var/me/"), base.join("home/anna")]).unwrap();
        assert_eq!(found.paths, [base.join("var/home/anna")]);
        for (path, is_link) in [("home", true), ("var/me", true), ("var", false), ("var/home", false)] {
            assert_eq!(found.root.at(&base.join(path)).is_link, is_link, "{path}");
        }
        assert_eq!(found.root.sources(), found.paths);
        assert!(resolve(&[base.join("loop/x")]).is_err());
    }
}
