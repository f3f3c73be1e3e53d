//! Finds where the top of a restic snapshot belongs.
//!
//! restic stores paths as they were typed: after `cd /srv; restic backup www` the snapshot says `/srv/www`,
//! but its tree begins with `www`. Lifeboat keeps every file at its whole path, or a restore in place would
//! write to `/www`. So the directory in which restic ran is worked out, and the tree is put there.

use std::collections::HashMap;
use std::collections::hash_map::Entry::{Occupied, Vacant};

use crate::remake::import::error::ImportError;
use crate::remake::import::restic::blobs::BlobIndex;
use crate::remake::import::restic::files::ResticId;
use crate::remake::import::restic::node::{ResticNode, ResticTreeReader};
use crate::sys::error::show_path;
use crate::sys::path::absolute;

pub(crate) struct RootLayout {
    /// The path components of the directory that restic's root tree represents.
    pub root_path: Vec<Vec<u8>>,
    /// The sources, as a snapshot's record has them.
    pub sources: Vec<String>,
    /// False if no directory fits all paths, as when some were relative and others were not.
    pub is_exact: bool,
}

/// The entries of a directory by their names as the record spells them: the real name, and the tree.
type DirNames = HashMap<String, (Vec<u8>, Option<ResticId>)>;

struct LayoutSearch<'s> {
    blobs: &'s BlobIndex<'s>,
    trees: &'s mut ResticTreeReader,
    root: ResticId,
    /// `None` for a tree that cannot be read.
    names_by_tree: HashMap<ResticId, Option<DirNames>>,
}

pub(crate) fn find(
    blobs: &BlobIndex<'_>,
    trees: &mut ResticTreeReader,
    root: ResticId,
    paths: &[String],
) -> Result<RootLayout, ImportError> {
    let paths: Vec<Vec<&str>> = paths.iter().map(|path| split_path(path)).collect();
    let mut search = LayoutSearch { blobs, trees, root, names_by_tree: HashMap::new() };
    let first = paths.first().map_or(&[][..], Vec::as_slice);
    let common =
        (0..first.len()).take_while(|at| paths.iter().all(|path| path.get(*at) == first.get(*at))).count();
    let bytes = |names: &[&str]| names.iter().map(|name| name.as_bytes().to_vec()).collect::<Vec<_>>();
    for depth in 0..=common {
        if search.fits(&paths, depth)? {
            let (root_path, mut sources) = (bytes(&first[..depth]), Vec::new());
            for path in &paths {
                let relative = search.resolve(&path[depth..])?.unwrap_or_else(|| bytes(&path[depth..]));
                sources.push([root_path.clone(), relative].concat());
            }
            return Ok(RootLayout { root_path, sources: format_sources(&sources), is_exact: true });
        }
    }
    let mut sources = Vec::new();
    for path in &paths {
        for depth in 0..=path.len() {
            if let Some(found) = search.resolve(&path[depth..])? {
                sources.push(found);
                break;
            }
        }
    }
    sources.extend(paths.is_empty().then(Vec::new));
    Ok(RootLayout { root_path: Vec::new(), sources: format_sources(&sources), is_exact: paths.is_empty() })
}

fn format_sources(sources: &[Vec<Vec<u8>>]) -> Vec<String> {
    let mut sorted: Vec<&Vec<Vec<u8>>> = sources.iter().collect();
    sorted.sort();
    sorted.dedup();
    sorted.into_iter().map(|names| show_path(&absolute(names))).collect()
}

/// The names in a path of Unix or Windows; restic stores `C:\x` as `C/x`.
fn split_path(path: &str) -> Vec<&str> {
    let is_windows = !path.starts_with('/') && path.get(1..2) == Some(":");
    let names = path.split(move |c| c == '/' || (is_windows && c == '\\'));
    let names = names.map(|name| name.strip_suffix(':').filter(|_| is_windows).unwrap_or(name));
    names.filter(|name| !["", ".", ".."].contains(name) && !name.contains('\0')).collect()
}

/// A name as Go writes it in JSON: a replacement character for each byte that is not UTF-8.
fn go_json_name(name: &[u8]) -> String {
    name.utf8_chunks()
        .map(|part| part.valid().to_owned() + &"\u{fffd}".repeat(part.invalid().len()))
        .collect()
}

impl LayoutSearch<'_> {
    /// True if the tree is what restic makes of `paths` when its working directory is their first `depth` components.
    fn fits(&mut self, paths: &[Vec<&str>], depth: usize) -> Result<bool, ImportError> {
        if paths.iter().any(|path| path.len() == depth) {
            return Ok(true);
        }
        let is_named = |name: &String| paths.iter().any(|path| path[depth] == name);
        let Some(root_names) = self.dir_names(self.root)?.filter(|top| top.keys().all(is_named)) else {
            return Ok(false);
        };
        let mut is_found = root_names.is_empty() && !paths.is_empty();
        for path in paths {
            is_found = is_found || self.resolve(&path[depth..])?.is_some();
        }
        Ok(is_found)
    }

    /// The real names of `path`, if the tree has it or may have had it.
    fn resolve(&mut self, path: &[&str]) -> Result<Option<Vec<Vec<u8>>>, ImportError> {
        let (mut tree, mut real_names) = (Some(self.root), Vec::new());
        for (at, name) in path.iter().enumerate() {
            let Some(id) = tree else { return Ok(None) };
            let Some(names) = self.dir_names(id)? else {
                real_names.extend(path[at..].iter().map(|name| name.as_bytes().to_vec()));
                break;
            };
            let Some((name, subtree)) = names.get(*name) else { return Ok(None) };
            real_names.push(name.clone());
            tree = *subtree;
        }
        Ok(Some(real_names))
    }

    fn dir_names(&mut self, tree: ResticId) -> Result<Option<&DirNames>, ImportError> {
        let row = |node: &ResticNode| {
            let subtree = if let ResticNode::Directory(_, tree) = node { Some(*tree) } else { None };
            (go_json_name(node.name()), (node.name().to_vec(), subtree))
        };
        Ok(match self.names_by_tree.entry(tree) {
            Occupied(known) => known.into_mut().as_ref(),
            Vacant(new) => {
                let nodes = self.trees.read(self.blobs, &tree)?;
                new.insert(nodes.ok().map(|nodes| nodes.iter().map(row).collect())).as_ref()
            }
        })
    }
}
