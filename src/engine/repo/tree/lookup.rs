//! Finds a path in a snapshot as `cd` would on the original machine.
//!
//! Symbolic links on the way are followed inside the snapshot, because people type the path that they know
//! (`/home/x`), not the stored one (`/var/home/x`). If a path does not exist, the error suggests existing
//! ones: restoring a mistyped path must never look like an empty success.

use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::sys::error::show_path;
use crate::sys::path::{join, names_in};
use crate::text::escape;
use crate::text::similar::{SIMILARITY_MIN, normalize, similarity};

/// Maximum symbolic links followed in one path; the kernel has the same limit.
const LINKS_MAX: usize = 40;
/// Maximum suggestions for a missing name.
const SUGGESTIONS_MAX: usize = 3;

/// A path in a snapshot, for messages; the root is the empty path.
pub fn show(path: &[u8]) -> String {
    if path.is_empty() { "/".to_owned() } else { escape::bytes(path) }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResolvedPath {
    /// The path components, with links resolved; empty for the root of the snapshot.
    pub names: Vec<Vec<u8>>,
    /// `None` for the root, which has no entry.
    pub entry: Option<TreeEntry>,
}

impl ResolvedPath {
    /// The absolute path, with links resolved; empty for the root.
    pub fn path(&self) -> Vec<u8> {
        join(&self.names)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum LookupError<E> {
    Missing(MissingPath),
    /// A directory on the way cannot be read.
    Unreadable(E),
}

/// A path that the snapshot does not have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MissingPath {
    #[error("the snapshot has no {}{}", show_path(path), suggestion_text(suggestions, link.as_ref()))]
    NotFound {
        /// The first missing part of the path, with links resolved.
        path: Vec<u8>,
        /// Paths in the same directory with similar names.
        suggestions: Vec<Vec<u8>>,
        /// The last link followed, with its target.
        link: Option<(Vec<u8>, Vec<u8>)>,
    },
    /// The path continues below an entry that is not a directory.
    #[error("{} is not a directory in the snapshot", show_path(path))]
    NotADirectory { path: Vec<u8> },
    /// The links on the way form a cycle.
    #[error("the links at {} form a cycle", show_path(path))]
    SymlinkLoop { path: Vec<u8> },
}

/// Completes the message "the snapshot has no PATH" with the link that led there and similar paths.
pub(crate) fn suggestion_text(suggestions: &[Vec<u8>], link: Option<&(Vec<u8>, Vec<u8>)>) -> String {
    let mut text = link.map_or_else(String::new, |(link, target)| {
        format!(" ({} is a link to {})", show_path(link), show_path(target))
    });
    let suggestions: Vec<String> = suggestions.iter().map(|path| show_path(path)).collect();
    if suggestions.is_empty() {
        text.push_str("; `lifeboat ls` lists its contents");
    } else {
        text.push_str("; it has ");
        text.push_str(&suggestions.join(", "));
    }
    text
}

/// Finds `path` below the tree `root`; `read` reads a directory. A trailing slash follows a link.
pub fn look_up<E>(
    root: &ChunkList,
    path: &[u8],
    mut read: impl FnMut(&[u8], &ChunkList) -> Result<Vec<TreeEntry>, E>,
) -> Result<ResolvedPath, LookupError<E>> {
    look_up_with_name(root, path, |above, list, _| read(above, list))
}

/// Like [`look_up`], but `read` gets the name that is wanted, and may return only the entries around it.
pub(crate) fn look_up_with_name<E>(
    root: &ChunkList,
    path: &[u8],
    mut read: impl FnMut(&[u8], &ChunkList, &[u8]) -> Result<Vec<TreeEntry>, E>,
) -> Result<ResolvedPath, LookupError<E>> {
    let missing = |why| Err(LookupError::Missing(why));
    let follows_last = path.ends_with(b"/") || path.ends_with(b"/.");
    let mut remaining: Vec<Vec<u8>> = reversed_components(path);
    let mut resolved: Vec<TreeEntry> = Vec::new();
    let (mut link_count, mut last_link) = (0, None);
    while let Some(name) = remaining.pop() {
        if name == b".." {
            resolved.pop();
            continue;
        }
        let dir_path = join(resolved.iter().map(|entry| &entry.name));
        let mut entries = read(&dir_path, resolved.last().map_or(root, |entry| &entry.chunks), &name)
            .map_err(LookupError::Unreadable)?;
        let path = [&dir_path[..], b"/", &name].concat();
        let Some(index) = entries.iter().position(|entry| entry.name == name) else {
            let suggestions = similar_names(&dir_path, &name, &entries);
            return missing(MissingPath::NotFound { path, suggestions, link: last_link });
        };
        let entry = entries.swap_remove(index);
        match entry.kind {
            EntryKind::Dir => resolved.push(entry),
            EntryKind::Symlink if follows_last || !remaining.is_empty() => {
                link_count += 1;
                if link_count > LINKS_MAX {
                    return missing(MissingPath::SymlinkLoop { path });
                }
                let target = entry.target.unwrap_or_default();
                if target.starts_with(b"/") {
                    resolved.clear();
                }
                remaining.extend(reversed_components(&target));
                last_link = Some((path, target));
            }
            _ if remaining.is_empty() => {
                let mut names: Vec<Vec<u8>> = resolved.into_iter().map(|entry| entry.name).collect();
                names.push(name);
                return Ok(ResolvedPath { names, entry: Some(entry) });
            }
            _ => return missing(MissingPath::NotADirectory { path }),
        }
    }
    let names = resolved.iter().map(|entry| entry.name.clone()).collect();
    Ok(ResolvedPath { names, entry: resolved.pop() })
}

/// Finds many paths of one snapshot, given in order, without reading their directories again for each.
#[derive(Debug, Default)]
pub struct LookupCache {
    /// The name and the entries of each directory on the way to the last path.
    dir_stack: Vec<(Vec<u8>, Vec<TreeEntry>)>,
}

impl LookupCache {
    /// Like [`look_up`], if the path leads only through directories. On `None`, the caller falls back on [`look_up`].
    pub fn find<E>(
        &mut self,
        root: &ChunkList,
        path: &[u8],
        read: impl Fn(&ChunkList) -> Result<Vec<TreeEntry>, E>,
    ) -> Option<ResolvedPath> {
        if path.ends_with(b"/") || path.ends_with(b"/.") {
            return None;
        }
        let mut resolved = ResolvedPath::default();
        for (depth, name) in reversed_components(path).into_iter().rev().enumerate() {
            let (dir_name, tree): (&[u8], &ChunkList) = match &resolved.entry {
                None => (&b""[..], root),
                Some(entry) if entry.kind == EntryKind::Dir => (entry.name.as_slice(), &entry.chunks),
                Some(_) => return None,
            };
            if self.dir_stack.get(depth).is_none_or(|(known, _)| known.as_slice() != dir_name) {
                self.dir_stack.truncate(depth);
                self.dir_stack.push((dir_name.to_vec(), read(tree).ok()?));
            }
            let entries = &self.dir_stack[depth].1;
            let index = entries.binary_search_by(|entry| entry.name.cmp(&name)).ok()?;
            resolved.entry = Some(entries[index].clone());
            resolved.names.push(name);
        }
        Some(resolved)
    }
}

/// The names in `path`, the last one first.
fn reversed_components(path: &[u8]) -> Vec<Vec<u8>> {
    names_in(path).rev().map(<[u8]>::to_vec).collect()
}

/// The entries of `dir_path` most similar to `name`; all of them if there are few.
fn similar_names(dir_path: &[u8], name: &[u8], entries: &[TreeEntry]) -> Vec<Vec<u8>> {
    let user_input = normalize(name);
    let mut scored: Vec<(f64, &TreeEntry)> =
        entries.iter().map(|entry| (similarity(&user_input, &normalize(&entry.name)), entry)).collect();
    scored.sort_by(|one, two| two.0.total_cmp(&one.0));
    if entries.len() > SUGGESTIONS_MAX || scored.first().is_some_and(|(best, _)| *best >= SIMILARITY_MIN) {
        scored.retain(|(similarity, _)| *similarity >= SIMILARITY_MIN);
    }
    scored.truncate(SUGGESTIONS_MAX);
    scored.into_iter().map(|(_, entry)| [dir_path, b"/", &entry.name].concat()).collect()
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::{LookupError, MissingPath, ResolvedPath, look_up};
    use crate::base::ids::ChunkId;
    use crate::base::time::Timestamp;
    use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};

    fn entry(name: &str, kind: EntryKind, target: Option<&str>, tree: u8) -> TreeEntry {
        TreeEntry {
            target: target.map(Into::into),
            chunks: ChunkList { ids: vec![ChunkId([tree; 32])], indirect: false },
            ..TreeEntry::minimal(name.as_bytes(), kind, 0o755, (0, 0), Timestamp::default())
        }
    }

    /// `/home -> /var/home`, `/loop -> loop`, `/var/home/x/notes `, `/var/file`, `/var/here -> home/x`.
    fn tree(list: &ChunkList) -> Vec<TreeEntry> {
        use crate::sys::stat::FileKind::{Dir, File, Symlink};
        match list.ids.first().map(|id| id.0[0]) {
            None => vec![
                entry("home", Symlink, Some("/var/home"), 0),
                entry("loop", Symlink, Some("loop"), 0),
                entry("var", Dir, None, 1),
            ],
            Some(1) => vec![
                entry("file", File, None, 0),
                entry("here", Symlink, Some("./home//x"), 0),
                entry("home", Dir, None, 2),
            ],
            Some(2) => vec![entry("x", Dir, None, 3)],
            _ => vec![entry("notes ", File, None, 0)],
        }
    }

    fn find(path: &str) -> Result<ResolvedPath, MissingPath> {
        let read = |_: &[u8], list: &ChunkList| Ok::<_, Infallible>(tree(list));
        look_up(&ChunkList::default(), path.as_bytes(), read).map_err(|error| match error {
            LookupError::Missing(missing) => missing,
            LookupError::Unreadable(never) => match never {},
        })
    }

    fn place(path: &str) -> String {
        String::from_utf8(find(path).unwrap().path()).unwrap()
    }

    #[test]
    fn links_on_the_way_are_followed_and_the_last_one_only_before_a_slash() {
        assert_eq!(place("/home/x/notes "), "/var/home/x/notes ");
        assert_eq!(place("var/here/../x"), "/var/home/x");
        assert_eq!(place("/home"), "/home");
        assert_eq!(place("/home/"), "/var/home");
        assert!(matches!(find("/loop/x"), Err(MissingPath::SymlinkLoop { .. })));
    }

    #[test]
    fn slashes_and_dots_too_many_change_nothing() {
        for path in ["/var/home/x", "//var///home/x/", "var/./home/x", "/../var/home/x/."] {
            assert_eq!(place(path), "/var/home/x", "{path}");
        }
        assert_eq!(find("//").unwrap(), ResolvedPath::default());
    }

    #[test]
    fn what_is_not_there_is_told_with_names_like_it_and_the_link_that_led_there() {
        let told = find("/home/x/Notes").unwrap_err().to_string();
        let expected = "the snapshot has no /var/home/x/Notes (/home is a link to /var/home); it has \
                        /var/home/x/notes ";
        assert_eq!(told, expected);
        let told = find("/vra/home").unwrap_err().to_string();
        assert_eq!(told, "the snapshot has no /vra; it has /var");
        assert_eq!(find("/var/file/x"), Err(MissingPath::NotADirectory { path: b"/var/file".to_vec() }));
    }
}
