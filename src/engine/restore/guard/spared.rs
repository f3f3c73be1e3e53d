//! Leaves protected files and directories alone, wherever the walk meets them at the target.

use std::io::Read as _;
use std::path::PathBuf;

use crate::repo::tree::{Entry, EntryKind};
use crate::restore::error::RestoreError;
use crate::restore::guard::marks::Held;
use crate::restore::options::Overwrite;
use crate::restore::plan::items::Action;
use crate::restore::plan::walk::{Frame, Scope, Walk};
use crate::sys::dir::DirHandle;
use crate::sys::stat::Stat;

impl Walk<'_> {
    /// Plans nothing for `entry` if `there`, the entry of its name at the target, must stay as it is. Returns
    /// true in that case.
    pub(in crate::restore) fn leaves_alone(
        &mut self,
        frame: &Frame,
        entry: &Entry,
        there: &Stat,
        scope: Scope,
    ) -> Result<bool, RestoreError> {
        let Some(held) = self.marks.find(there) else { return Ok(false) };
        let is_dir = entry.kind == EntryKind::Dir;
        // `loses` is true if the snapshot has something that is not restored.
        let (loses, is_refused) = match held {
            Held::Settings | Held::Link => return Ok(false),
            Held::Local if is_dir && (scope.is_way || scope.is_named) => return Ok(false),
            Held::Local => (true, false),
            Held::Store => {
                let is_empty = is_dir && self.source.tree(&entry.chunks).is_ok_and(|tree| tree.is_empty());
                (!is_empty, true)
            }
            Held::Key => {
                let is_same = self.has_contents(frame, entry).unwrap_or(false);
                (!is_same, self.options.overwrite != Overwrite::Never)
            }
        };
        let item = self.found.items.push(frame.item, entry, Action::Kept)?;
        if loses && is_refused {
            self.refuse(item, format!("{}; restore this to another place", held.why()));
        } else if loses {
            self.warn_left(held);
        }
        Ok(true)
    }

    /// Whether the file of the name of `entry` at the target has its contents; `None` if that is unknown.
    fn has_contents(&self, frame: &Frame, entry: &Entry) -> Option<bool> {
        let dir = self.open(frame.existing.as_ref()).ok()??;
        let (file, stat) = dir.open_regular_child(&entry.name).ok()?;
        if entry.kind != EntryKind::File || entry.size != stat.size || entry.content_bytes() != stat.size {
            return Some(false);
        }
        for id in self.source.resolve(&entry.chunks).ok()? {
            let (len, mut chunk) = (self.source.locate(&id).ok()?.len, Vec::new());
            (&file).take(u64::from(len)).read_to_end(&mut chunk).ok()?;
            if self.source.chunk_id(&chunk) != id {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Refuses the directory `entry` if a link at the target leads from it to `destination` in a repository.
    /// Returns true in that case.
    pub(in crate::restore) fn refuses_link(
        &mut self,
        frame: &Frame,
        entry: &Entry,
        destination: &DirHandle,
    ) -> Result<bool, RestoreError> {
        let is_store = destination.stat().is_ok_and(|stat| self.marks.find(&stat) == Some(Held::Store));
        let is_in_store = |path: PathBuf| self.marks.protected.admit_place(&path).is_err();
        if !is_store && !destination.real_path().is_some_and(is_in_store) {
            return Ok(false);
        }
        let item = self.found.items.push(frame.item, entry, Action::Refuse)?;
        self.refuse(item, "it is a link into a repository; restore this to another place");
        Ok(true)
    }

    /// True if the extraneous file at the current path must not be deleted.
    pub(in crate::restore) fn is_protected(&mut self, stray: &Stat) -> bool {
        let Some(held) = self.marks.find(stray) else { return false };
        self.warn_left(held);
        true
    }

    fn warn_left(&mut self, held: Held) {
        let path = self.shown(&self.path);
        self.found.warnings.push(format!("{path} is left as it is: {}", held.why()));
    }
}
