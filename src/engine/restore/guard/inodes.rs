//! Recognises protected files and directories at the target, by device and inode.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::restore::guard::{ProtectedPaths, with_bind_mounts};
use crate::sys::stat::{FileKind, Stat};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProtectedKind {
    Store,
    Local,
    Key,
    Settings,
    /// A symbolic link in the path of one of the others.
    Link,
}

impl ProtectedKind {
    pub(crate) fn skip_reason(self) -> &'static str {
        match self {
            ProtectedKind::Store => "it is a repository, or a part of one",
            ProtectedKind::Local => "it is Lifeboat's state or cache directory",
            ProtectedKind::Key => "it is the key that opens the repository",
            ProtectedKind::Settings => "it belongs to Lifeboat's configuration",
            ProtectedKind::Link => "it leads to a repository or to Lifeboat's own files",
        }
    }
}

/// The protected entries that exist, the most strictly protected first.
pub(crate) struct ProtectedInodes<'a> {
    pub protected: &'a ProtectedPaths,
    entries: Vec<(Stat, ProtectedKind)>,
}

impl<'a> ProtectedInodes<'a> {
    pub(crate) fn of(protected: &'a ProtectedPaths) -> Self {
        let ProtectedPaths { local_dirs: local, key_files: keys, config_files: settings, .. } = protected;
        let (stores, local) = (protected.all_stores(), with_bind_mounts(local));
        let lists = [
            (&stores, ProtectedKind::Store),
            (&local, ProtectedKind::Local),
            (keys, ProtectedKind::Key),
            (settings, ProtectedKind::Settings),
        ];
        let stat = |path: &Path| Stat::of_path(path.as_os_str().as_bytes()).ok();
        let mut entries = Vec::new();
        for (path, kind) in lists.into_iter().flat_map(|(list, kind)| list.iter().map(move |it| (it, kind))) {
            let resolved = fs::canonicalize(path).ok().and_then(|real| stat(&real));
            entries.extend(resolved.map(|real| (real, kind)));
            let links = path.ancestors().filter_map(stat).filter(|stat| stat.kind == FileKind::Symlink);
            entries.extend(links.map(|link| (link, ProtectedKind::Link)));
        }
        Self { protected, entries }
    }

    pub(crate) fn find(&self, stat: &Stat) -> Option<ProtectedKind> {
        self.entries.iter().find(|(own, _)| own.is_same_file(stat)).map(|(_, kind)| *kind)
    }
}
