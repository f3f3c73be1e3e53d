//! Permissions in a directory that several local users write to. Files created by root go to the directory's
//! owner. If the directory is group-writable, the group gets access too.

use std::os::fd::AsFd;

use rustix::fs::{Gid, Mode, Uid};

use crate::sys::process::own_ids;
use crate::sys::stat::Stat;

/// Who gets access to new entries in a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sharing {
    /// The owner and group that new files get if root creates them, so that the owner can still use them.
    owner: Option<(u32, u32)>,
    has_group: bool,
}

impl Sharing {
    /// The rules for a target with the metadata `root`.
    pub fn of(root: &Stat) -> Self {
        let is_anothers = own_ids().0 == 0 && root.uid != 0;
        Self { owner: is_anothers.then_some((root.uid, root.gid)), has_group: root.mode12 & 0o020 != 0 }
    }

    /// Shares a newly created private file or directory. If the file system refuses, it stays private.
    pub fn adopt(&self, made: impl AsFd, is_directory: bool) {
        if let Some((user, group)) = self.owner {
            let _ = rustix::fs::fchown(&made, Some(Uid::from_raw(user)), Some(Gid::from_raw(group)));
        }
        if self.has_group {
            // The setgid bit makes new entries inherit the directory's group.
            let mode = if is_directory { 0o2770 } else { 0o660 };
            let _ = rustix::fs::fchmod(&made, Mode::from_raw_mode(mode));
        }
    }
}
