//! Places spare copies and parity in a different region of the disk from their objects.
//!
//! ext4 and XFS put a new file near the directory in which it is created. Drafts from one directory would give an
//! object and its spare neighbouring inodes and blocks, and one sector holds sixteen inodes. XFS spreads directories
//! by itself; ext4 does so below a directory that is marked as the top of a hierarchy.

use crate::store::directory::{StoreDirectory, TMP_DIR};
use crate::store::key::ObjectKey;
use crate::store::kind::{ObjectKind, SPARE_SUFFIX};
use crate::sys::error::SysResult;
use crate::sys::meta::flags;
use crate::sys::target::TargetDir;

/// The folder in `tmp/` for the drafts of spares and parity.
pub(super) const SIDECAR_TMP: &[u8] = b"apart";

impl StoreDirectory {
    /// The folder in which the object `key` is written before it is renamed into place.
    pub(super) fn draft_dir(&self, key: &ObjectKey) -> SysResult<TargetDir> {
        let is_copy = key.kind() == ObjectKind::Parity || key.as_str().ends_with(SPARE_SUFFIX);
        match is_copy.then(|| self.sidecar_tmp()) {
            Some(Ok(apart)) => Ok(apart),
            _ => self.sharing.ensure_dir(self.root.root(), TMP_DIR),
        }
    }

    fn sidecar_tmp(&self) -> SysResult<TargetDir> {
        self.root.dir(&[TMP_DIR, SIDECAR_TMP]).or_else(|_| {
            let tmp = self.sharing.ensure_dir(self.root.root(), TMP_DIR)?;
            // Other file systems have no TOPDIR flag.
            let _ = flags::get(&tmp).and_then(|before| flags::set(&tmp, before | flags::TOPDIR));
            self.sharing.ensure_dir(&tmp, SIDECAR_TMP)
        })
    }

    /// Creates the folder `name` in the root, unless it exists. It is created elsewhere and moved, because ext4
    /// would put all later folders of the root beside it.
    pub(super) fn create_top_dir_elsewhere(&self, name: &[u8]) -> SysResult<()> {
        if self.root.root().handle().stat_child(name).is_ok() {
            return Ok(());
        }
        let staging_dir = self.sidecar_tmp()?;
        // This helps only if the file system accepted the TOPDIR flag, and some mounts handle directory renames badly.
        if flags::get(self.root.dir(&[TMP_DIR])?).unwrap_or(0) & flags::TOPDIR == 0 {
            return Ok(());
        }
        self.sharing.ensure_dir(&staging_dir, name)?;
        staging_dir.rename(name, self.root.root(), name, false)
    }
}
