//! Leaves protected files and directories alone, wherever the walk meets them at the target.

use std::path::PathBuf;

use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::execute::verify::has_contents;
use crate::restore::guard::inodes::ProtectedKind;
use crate::restore::options::OverwriteMode;
use crate::restore::plan::items::EntryAction;
use crate::restore::plan::walk::{DirScope, PlanFrame, RestorePlanner};
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

impl RestorePlanner<'_> {
    /// Plans nothing for `entry` if `existing`, the entry of its name at the target, must stay as it is. Returns
    /// true in that case.
    pub(in crate::restore) fn skip_if_protected(
        &mut self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        existing: &Stat,
        scope: DirScope,
    ) -> Result<bool, RestoreError> {
        let Some(kind) = self.protected_inodes.find(existing) else { return Ok(false) };
        let is_dir = entry.kind == EntryKind::Dir;
        // `skips_data` is true if the snapshot has something that is not restored.
        let (skips_data, is_refused) = match kind {
            ProtectedKind::Settings | ProtectedKind::Link => return Ok(false),
            ProtectedKind::Local if is_dir && (scope.is_ancestor || scope.is_named) => return Ok(false),
            ProtectedKind::Local => (true, false),
            ProtectedKind::Store => {
                let is_empty = is_dir && self.source.tree(&entry.chunks).is_ok_and(|tree| tree.is_empty());
                (!is_empty, true)
            }
            ProtectedKind::Key => {
                let is_same = self.has_same_contents(frame, entry).unwrap_or(false);
                (!is_same, self.options.overwrite != OverwriteMode::Never)
            }
        };
        let item = self.draft.items.push(frame.item, entry, EntryAction::Kept)?;
        if skips_data && is_refused {
            self.refuse(item, format!("{}; restore this to another location", kind.skip_reason()));
        } else if skips_data {
            self.warn_skipped(kind);
        }
        Ok(true)
    }

    /// Whether the existing file at the target has the same contents as `entry`; `None` if that is unknown.
    pub(in crate::restore) fn has_same_contents(&self, frame: &PlanFrame, entry: &TreeEntry) -> Option<bool> {
        let dir = self.open(frame.existing.as_ref()).ok()??;
        let (file, stat) = dir.open_regular_child(&entry.name).ok()?;
        has_contents(self.source, (&file, &stat), entry)
    }

    /// Refuses the directory `entry` if a link at the target leads from it to `destination` in a repository.
    /// Returns true in that case.
    pub(in crate::restore) fn refuses_link(
        &mut self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        destination: &DirHandle,
    ) -> Result<bool, RestoreError> {
        let is_store = destination
            .stat()
            .is_ok_and(|stat| self.protected_inodes.find(&stat) == Some(ProtectedKind::Store));
        let is_in_store = |path: PathBuf| self.protected_inodes.protected.check_path(&path).is_err();
        if !is_store && !destination.real_path().is_some_and(is_in_store) {
            return Ok(false);
        }
        let item = self.draft.items.push(frame.item, entry, EntryAction::Refuse)?;
        self.refuse(item, "it is a link into a repository; restore this to another location");
        Ok(true)
    }

    /// True if the extraneous file at the current path must not be deleted.
    pub(in crate::restore) fn is_protected(&mut self, extraneous: &Stat) -> bool {
        let Some(kind) = self.protected_inodes.find(extraneous) else { return false };
        self.warn_skipped(kind);
        true
    }

    fn warn_skipped(&mut self, kind: ProtectedKind) {
        let path = self.display_path(&self.current_path);
        self.draft.warnings.push(format!("{path} is left unchanged: {}", kind.skip_reason()));
    }
}
