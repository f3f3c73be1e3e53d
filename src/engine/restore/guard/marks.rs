//! Recognises protected files and directories at the target, by device and inode.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::restore::guard::{Protected, with_parts};
use crate::sys::stat::{FileKind, Stat};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Held {
    Store,
    Local,
    Key,
    Settings,
    /// A symbolic link in the path of one of the others.
    Link,
}

impl Held {
    pub fn why(self) -> &'static str {
        match self {
            Held::Store => "it is a repository, or a part of one",
            Held::Local => "it is Lifeboat's state or cache directory",
            Held::Key => "it is the key that opens the repository",
            Held::Settings => "it belongs to Lifeboat's configuration",
            Held::Link => "it leads to a repository or to Lifeboat's own files",
        }
    }
}

/// The protected entries that exist, the most strictly protected first.
pub struct Marks<'a> {
    pub protected: &'a Protected,
    entries: Vec<(Stat, Held)>,
}

impl<'a> Marks<'a> {
    pub fn of(protected: &'a Protected) -> Self {
        let Protected { local, keys, settings, .. } = protected;
        let (stores, local) = (protected.all_stores(), with_parts(local));
        let lists =
            [(&stores, Held::Store), (&local, Held::Local), (keys, Held::Key), (settings, Held::Settings)];
        let stat = |path: &Path| Stat::of_path(path.as_os_str().as_bytes()).ok();
        let mut entries = Vec::new();
        for (path, held) in lists.into_iter().flat_map(|(list, held)| list.iter().map(move |it| (it, held))) {
            let real = fs::canonicalize(path).ok().and_then(|real| stat(&real));
            entries.extend(real.map(|real| (real, held)));
            let links = path.ancestors().filter_map(stat).filter(|stat| stat.kind == FileKind::Symlink);
            entries.extend(links.map(|link| (link, Held::Link)));
        }
        Self { protected, entries }
    }

    pub fn find(&self, stat: &Stat) -> Option<Held> {
        self.entries.iter().find(|(own, _)| own.is_same_file(stat)).map(|(_, held)| *held)
    }
}
