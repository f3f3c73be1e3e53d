//! Looks at the files that a plan will restore, for decisions that depend on a machine's settings.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use engine::browse::browse_context::BrowseContext;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::filter::EntryPatterns;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::{EntryKind, TreeEntry};
use engine::sys::exact_path::{bytes_of, path_of};

use crate::plan::build::BuildContext;
use crate::plan::file::model::ComponentSpec;
use crate::plan::files::{entry_at, new_browse_context};

/// Larger files are data, not settings. A firewall with a block list has several megabytes.
const SETTINGS_MAX_BYTES: u64 = 16 << 20;

/// The files that a plan restores to their own paths.
pub(crate) struct RestoredFiles<'a> {
    browse_context: BrowseContext<'a>,
    /// The newest snapshot first.
    pub parts: Vec<(&'a ComponentSpec, EntryPatterns, &'a Snapshot)>,
}

impl<'a> RestoredFiles<'a> {
    pub(crate) fn new(
        context: &BuildContext<'a>,
        parts: impl Iterator<Item = (&'a ComponentSpec, &'a Snapshot)>,
    ) -> Self {
        // An invalid pattern is reported when its component is built.
        let with_excludes = |(component, snapshot): (&'a ComponentSpec, _)| {
            (component, EntryPatterns::new(&component.exclude).unwrap_or_default(), snapshot)
        };
        let mut parts = Vec::from_iter(parts.map(with_excludes));
        parts.sort_by_key(|(.., snapshot): &(_, _, &Snapshot)| std::cmp::Reverse(snapshot.time));
        Self { browse_context: new_browse_context(context.indexed, context.interrupt), parts }
    }

    /// The files and links at or below `top`, down to `depth` levels, each with its snapshot and the size of a file.
    pub(crate) fn below(&self, top: &Path, depth: usize) -> BTreeMap<PathBuf, (&'a Snapshot, u64)> {
        let mut files = BTreeMap::new();
        for (component, excludes, snapshot) in &self.parts {
            let is_selected = |path: &Path| {
                component.paths.is_empty() || component.paths.iter().any(|own| path.starts_with(&**own))
            };
            let found = entry_at(&self.browse_context, snapshot, top);
            let mut pending: Vec<(PathBuf, TreeEntry, usize)> =
                Vec::from_iter(found.map(|entry| (top.to_owned(), entry, 0)));
            while let Some((path, entry, level)) = pending.pop() {
                match entry.kind {
                    _ if excludes.covers(bytes_of(&path), 0, entry.kind == EntryKind::Dir) => {}
                    // Unreadable directories are reported when they are restored.
                    EntryKind::Dir if level < depth => {
                        let children =
                            self.browse_context.read_tree(bytes_of(&path), &entry.chunks).unwrap_or_default();
                        pending.extend(
                            children
                                .into_iter()
                                .map(|one| (path.join(path_of(one.name.clone())), one, level + 1)),
                        );
                    }
                    EntryKind::File | EntryKind::Symlink if is_selected(&path) => {
                        let size = if entry.kind == EntryKind::File { entry.size } else { u64::MAX };
                        files.entry(path).or_insert((*snapshot, size));
                    }
                    _ => {}
                }
            }
        }
        files
    }

    /// Whether anything but directories is restored at or below `path`.
    pub(crate) fn has(&self, path: impl AsRef<Path>) -> bool {
        let has_entries = |snapshot: &Snapshot| {
            entry_at(&self.browse_context, snapshot, path.as_ref()).is_some_and(|entry| {
                entry.kind != EntryKind::Dir
                    || self
                        .browse_context
                        .read_tree(b"", &entry.chunks)
                        .is_ok_and(|entries| !entries.is_empty())
            })
        };
        self.parts.iter().any(|(component, excludes, snapshot)| {
            let overlaps = |own: &Path| path.as_ref().starts_with(own) || own.starts_with(&path);
            (component.paths.is_empty() || component.paths.iter().any(|own| overlaps(own)))
                && !excludes.covers(bytes_of(path.as_ref()), 0, true)
                && has_entries(snapshot)
        })
    }

    /// The small text files among `files`, with their contents.
    pub(crate) fn texts(
        &self,
        files: BTreeMap<PathBuf, (&'a Snapshot, u64)>,
    ) -> impl Iterator<Item = (String, String)> {
        files.into_iter().filter(|(_, (_, size))| *size <= SETTINGS_MAX_BYTES).filter_map(
            |(path, (snapshot, _))| {
                let mut bytes = Vec::new();
                cat(&self.browse_context, snapshot, &SnapPath::parse(bytes_of(&path)).ok()?, &mut bytes)
                    .ok()?;
                let text = String::from_utf8_lossy(&bytes).into_owned();
                (!bytes.contains(&0)).then_some((path.to_str()?.to_owned(), text))
            },
        )
    }

    /// Whether they all come from the machine that runs the plan.
    pub(crate) fn are_of_this_machine(&self, context: &BuildContext<'_>) -> bool {
        let own_id = context.indexed.repository().machine_id();
        self.parts.iter().all(|(.., snapshot)| {
            snapshot.machine.as_ref().zip(own_id.as_ref()).is_some_and(|(one, own)| one.has_identity(own))
        })
    }

    pub(crate) fn texts_below(&self, top: &str) -> impl Iterator<Item = (String, String)> {
        self.texts(self.below(top.as_ref(), usize::MAX))
    }
}
