//! Looks at the files that a snapshot of this machine was made from, to learn what has been closed since.
//!
//! A restore is often due to a dead file server, and a look at its mount would never return. Only local file systems are asked.

use std::path::{Path, PathBuf};

use crate::sys::exact_path::bytes_of;
use crate::sys::mounts::MountTable;
use crate::sys::stat::Stat;

pub(in crate::restore) struct Originals {
    /// The mount points below which nothing is looked at.
    avoided: Vec<PathBuf>,
}

impl Originals {
    pub fn among(mounts: &MountTable) -> Self {
        // If the root's file system hung, this program would not run.
        let avoided = mounts.iter().filter(|mount| mount.may_hang() && mount.mount_point != Path::new("/"));
        Self { avoided: avoided.map(|mount| mount.mount_point.clone()).collect() }
    }

    /// The entry at the absolute `path`, if there is one that can be looked at.
    pub fn stat(&self, path: &Path) -> Option<Stat> {
        let is_avoided = self.avoided.iter().any(|mount_point| path.starts_with(mount_point));
        if is_avoided { None } else { Stat::of_path(bytes_of(path)).ok() }
    }
}

#[test]
fn a_share_is_not_looked_at() {
    let mounts = b"1 0 8:1 / / rw - virtiofs root rw\n2 1 0:50 / /usr rw - nfs4 nas:/usr rw\n\
                   3 1 0:5 / /dev rw - devtmpfs udev rw\n";
    let originals = Originals::among(&MountTable::parse(mounts));
    let found = ["/etc", "/dev", "/usr", "/usr/bin"].map(|path| originals.stat(Path::new(path)).is_some());
    assert_eq!(found, [true, true, false, false]);
}
