//! Keeps a restore from opening files to accounts that could not reach them before.
//!
//! A home of mode 0700 protects files of mode 0644. If they are restored without that directory, or below one that is
//! open now, the protection is gone. The topmost restored entries then take it over: they lose the permissions of others,
//! and those of their group unless that could reach them before.
//!
//! A restore may also reopen what was closed after the backup, in place or as a copy. That needs consent, because the saved
//! modes may be the very thing that is wanted back. What the snapshot lacks in a reopened directory is closed.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use crate::repo::snapshot::attachment::DIRECTORY;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::restore::guard::originals::Originals;
use crate::restore::plan::items::EntryOwner;
use crate::restore::plan::owners::OwnerResolver;
use crate::sys::file::absolute;
use crate::sys::meta::acl::{ACCESS_ACL, mode_without_acl};
use crate::sys::stat::Stat;

/// Who can reach the entries of a directory, besides root and the owners of the directories on the way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Audience {
    #[default]
    Everyone,
    /// The members of the local group with this id.
    Group(u32),
    Nobody,
}

impl Audience {
    /// The permission bits by which an entry of the group `gid` is open to those who were not of the `earlier` audience.
    fn new_access(self, earlier: Self, gid: impl FnOnce() -> u32) -> u32 {
        if earlier == Self::Everyone || self.is_private() || self == earlier {
            return 0;
        }
        if earlier == Self::Group(gid()) { 0o007 } else { 0o077 }
    }

    /// A directory of root's group, as Docker makes them, is as private as root's own.
    fn is_private(self) -> bool {
        matches!(self, Self::Nobody | Self::Group(0))
    }

    /// Who of them can also pass a directory with this mode and group.
    fn through(self, mode: u32, gid: impl FnOnce() -> u32) -> Self {
        match self {
            _ if mode & 0o001 != 0 => self,
            Self::Group(0) if mode & 0o010 != 0 => self,
            Self::Everyone | Self::Group(_) if mode & 0o010 != 0 => Self::Group(gid()),
            _ => Self::Nobody,
        }
    }
}

/// Who could reach the entries of a directory when they were saved, and who can at the target before and after the restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Audiences {
    saved: Audience,
    before: Audience,
    here: Audience,
    /// Who can reach the originals today. Only set for the directory where a restore begins.
    original: Audience,
}

impl Audiences {
    /// For the entries of the directory `names` below the tree `root`, if they are restored into `target`, which need
    /// not exist. `read` reads a tree.
    pub fn of<E>(
        (root, names): (&ChunkList, &[impl AsRef<[u8]>]),
        target: &Path,
        owners: &OwnerResolver,
        read: impl Fn(&ChunkList) -> Result<Vec<TreeEntry>, E>,
    ) -> Result<Self, E> {
        let (mut saved, mut tree) = (Audience::Everyone, root.clone());
        // The directories of attachments never existed on the machine.
        let is_attachment = names.first().is_some_and(|name| name.as_ref() == DIRECTORY.as_bytes());
        for name in names.iter().filter(|_| !is_attachment) {
            let Some(entry) = read(&tree)?.into_iter().find(|entry| entry.name == name.as_ref()) else {
                break;
            };
            saved = saved.through(entry.mode, || local_gid(&entry, owners));
            tree = entry.chunks;
        }
        let existing =
            absolute(target).ancestors().find_map(|path| fs::canonicalize(path).ok()).unwrap_or_default();
        let directories: Vec<_> = existing.ancestors().filter_map(|path| fs::metadata(path).ok()).collect();
        let here = directories
            .iter()
            .rfold(Audience::Everyone, |above, dir| above.through(dir.mode(), || dir.gid()));
        Ok(Self { saved, before: here, here, original: Audience::Everyone })
    }

    /// These audiences, for a copy of the entries of the directory `original`.
    pub(in crate::restore) fn for_copy_of(self, original: &Path, originals: &Originals) -> Self {
        let directories = original.ancestors().filter_map(|path| originals.stat(path));
        let original = Vec::from_iter(directories.filter(|stat| stat.kind == EntryKind::Dir))
            .iter()
            .rfold(Audience::Everyone, |above, dir| above.through(dir.mode12, || dir.gid));
        Self { original, ..self }
    }

    /// Whether `entry` is open to somebody who cannot reach the directory of its original.
    pub(in crate::restore) fn exposes(self, entry: &TreeEntry, owners: &OwnerResolver) -> bool {
        entry.kind != EntryKind::Symlink
            && entry.mode & self.here.new_access(self.original, || local_gid(entry, owners)) != 0
    }

    /// Takes from `entry` the permissions that would give access to somebody new. True if it had any.
    pub fn confine(self, entry: &mut TreeEntry, owners: &OwnerResolver) -> bool {
        // With an ACL, the group's bits stand for further accounts.
        let has_acl = || entry.xattrs.iter().any(|(name, _)| name == ACCESS_ACL);
        let gid = || if has_acl() { u32::MAX } else { local_gid(entry, owners) };
        let new_access = self.here.new_access(self.saved, gid);
        if entry.mode & new_access == 0 || entry.kind == EntryKind::Symlink {
            return false;
        }
        entry.mode = mode_without_acl(entry.mode, &entry.xattrs) & !new_access;
        entry.xattrs.retain(|(name, _)| name != ACCESS_ACL);
        true
    }

    /// The audiences inside the directory `entry`, which was saved with `saved_mode`. It may be `existing` at the target,
    /// and the restore may leave that as it is.
    pub(in crate::restore) fn inside(
        self,
        (entry, saved_mode): (&TreeEntry, u32),
        (existing, is_left_alone): (Option<&Stat>, bool),
        owners: &OwnerResolver,
    ) -> Self {
        let unchanged_gid =
            existing.filter(|_| is_left_alone || !owners.restores_owners()).map(|stat| stat.gid);
        let mode = existing.filter(|_| is_left_alone).map_or(entry.mode, |stat| stat.mode12);
        let here = self.here.through(mode, || unchanged_gid.unwrap_or_else(|| local_gid(entry, owners)));
        let before = existing.map_or(here, |stat| self.before.through(stat.mode12, || stat.gid));
        let saved = self.saved.through(saved_mode, || local_gid(entry, owners));
        Self { saved, before, here, original: Audience::Everyone }
    }

    /// Whether no other account can reach the directory after the restore.
    pub(in crate::restore) fn is_private(self) -> bool {
        self.here.is_private()
    }

    /// Whether the restore opens the directory to somebody who cannot reach it now.
    pub(in crate::restore) fn is_reopened(self) -> bool {
        self.here.new_access(self.before, || 0) != 0
    }

    /// The mode that keeps those people from `stat`, an entry that the snapshot lacks; `None` if it has that.
    pub(in crate::restore) fn closed_mode(self, stat: &Stat) -> Option<u32> {
        let new_access = self.here.new_access(self.before, || stat.gid);
        (stat.mode12 & new_access != 0 && stat.kind != EntryKind::Symlink)
            .then_some(stat.mode12 & !new_access)
    }
}

fn local_gid(entry: &TreeEntry, owners: &OwnerResolver) -> u32 {
    owners.resolve(&EntryOwner::of(entry)).1.unwrap_or(entry.gid)
}

#[cfg(test)]
mod tests {
    use super::Audience::{Everyone, Group, Nobody};
    use super::*;
    use crate::base::time::Timestamp;
    use crate::restore::options::{OwnerMode, OwnerPolicy};

    #[test]
    fn an_entry_loses_only_the_permissions_that_would_give_access_to_somebody_new() {
        let owners = OwnerResolver::new(&OwnerPolicy { mode: OwnerMode::Numeric, ..OwnerPolicy::default() });
        for (saved, here, expected) in [
            (Everyone, Everyone, 0o755),
            (Nobody, Nobody, 0o755),
            (Group(7), Nobody, 0o755),
            (Group(8), Group(8), 0o755),
            (Group(7), Everyone, 0o750),
            (Group(8), Everyone, 0o700),
            (Nobody, Group(7), 0o700),
            (Nobody, Everyone, 0o700),
        ] {
            let mut entry = TreeEntry::minimal(b"a", EntryKind::Dir, 0o755, (5, 7), Timestamp::default());
            let (audiences, case) =
                (Audiences { saved, before: here, here, original: Everyone }, format!("{saved:?} {here:?}"));
            assert_eq!(audiences.confine(&mut entry, &owners), expected != 0o755, "{case}");
            assert_eq!(entry.mode, expected, "{case}");
            let mut child = TreeEntry::minimal(b"b", EntryKind::File, 0o644, (5, 7), Timestamp::default());
            assert!(
                !audiences.inside((&entry, 0o755), (None, false), &owners).confine(&mut child, &owners),
                "{case}"
            );
        }
    }
}
