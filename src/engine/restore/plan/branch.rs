//! Plans directories: which action each needs, and how an existing one is reached.

use std::collections::HashSet;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::limits;
use crate::filter::DirFilter;
use crate::repo::tree::{Entry, LeftOut};
use crate::restore::error::RestoreError;
use crate::restore::options::Overwrite;
use crate::restore::plan::items::{Action, Item};
use crate::restore::plan::listing::Listing;
use crate::restore::plan::spellings;
use crate::restore::plan::strays::begins_another;
use crate::restore::plan::walk::{Existing, Frame, Scope, Walk};
use crate::sys::dir::DirHandle;
use crate::sys::error::SysResult;
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};
use crate::sys::way;

/// An existing directory at the target.
struct ExistingDir {
    stat: Stat,
    /// The link's destination, if the directory is reached through a symbolic link.
    destination: Option<DirHandle>,
}

impl ExistingDir {
    /// Records in `planned` how the directory is reached and whether its permissions must change first.
    fn note_in(&self, planned: &mut Item, above: &Frame, entry: &Entry) {
        let ExistingDir { stat, destination } = self;
        let is_wider = !planned.is_way && stat.mode12 & 0o777 & !entry.mode != 0;
        planned.by_link = destination.is_some();
        planned.needs_opening = is_wider || stat.refuses_work();
        planned.begins_file_system =
            destination.is_some() || above.stat.as_ref().is_none_or(|above| begins_another(stat, above));
    }
}

impl Walk<'_> {
    /// Records the fault and privileges of a directory, unless it only leads to the selection.
    fn note_directory(&mut self, entry: &Entry, is_way: bool, is_empty: bool) {
        // Patterns might have selected something in a directory of which the snapshot has nothing.
        if !is_way || is_empty && self.patterns.may_select_below(&self.path) {
            self.note_fault(entry);
        }
        if !is_way {
            self.note_privileges(entry);
        }
    }

    /// Plans the directory `entry`. `there` is the entry of the same name at the target, and `selected` is
    /// true if the patterns select everything in the directory.
    pub(in crate::restore) fn plan_dir(
        &mut self,
        entry: &Entry,
        frames: &[Frame],
        there: Option<Stat>,
        (scope, selected): (Scope, bool),
    ) -> Result<Option<Frame>, RestoreError> {
        let Some(above) = frames.last() else { return Ok(None) };
        let is_way = scope.is_way || !selected;
        let in_the_way = there.as_ref().map(|stat| stat.kind).filter(|kind| *kind != FileKind::Dir);
        let there = match self.reach(there, is_way || scope.is_named) {
            Ok(there) => there,
            Err(error) => {
                self.give_up(above.item, entry, &error)?;
                return Ok(None);
            }
        };
        if let Some(destination) = there.as_ref().and_then(|there| there.destination.as_ref())
            && self.refuses_link(above, entry, destination)?
        {
            return Ok(None);
        }
        let action = match &there {
            Some(_) if is_way => Action::Unchanged,
            Some(_) => Action::Metadata,
            None if matches!(above.existing, Some(Existing::Closed)) => Action::Update,
            None => Action::Create,
        };
        let item = self.found.items.push(above.item, entry, action)?;
        let planned = self.found.items.get_mut(item);
        planned.is_way = is_way;
        if let Some(there) = &there {
            there.note_in(planned, above, entry);
            self.found.inherits_group |= there.stat.mode12 & 0o2000 != 0;
        } else if let Some(kind) = in_the_way
            && !self.take_place_of(kind, item)
        {
            return Ok(None);
        }
        let Some((entries, left_out)) = self.entries_of(item, entry, frames)? else { return Ok(None) };
        self.note_directory(entry, is_way, entries.names().len() == 0);
        let existing = match there.as_ref().map(|there| self.enter(there, above, entry, frames.len())) {
            Some(Err(error)) => {
                self.refuse(item, chain(&error));
                return Ok(None);
            }
            Some(Ok(existing)) => Some(existing),
            None if action == Action::Update => Some(Existing::Closed),
            None => None,
        };
        let (stat, destination) = there.map_or((None, None), |there| (Some(there.stat), there.destination));
        let (rules, repeated) = self.inside(above, &entries, stat.as_ref(), existing.as_ref());
        let frame = Frame {
            item,
            tree: entry.chunks.clone(),
            entries: Listing::default(),
            base: destination.or_else(|| above.base.clone()),
            boundary: self.boundary_of(above, stat.as_ref(), scope),
            rules,
            repeated,
            existing,
            stat,
            selected,
            scope,
            path_len: self.path.len(),
        };
        self.note_unread(&frame, &entries, &left_out);
        let may_delete = !is_way && entry.fault.is_none();
        may_delete.then(|| self.plan_deletions(&frame, &entries, &left_out)).transpose()?;
        Ok(Some(Frame { entries, ..frame }))
    }

    /// Returns the backup's filter rules for this directory, and the names in `entries` that collide with
    /// earlier ones on a case-insensitive target.
    fn inside(
        &mut self,
        above: &Frame,
        entries: &Listing,
        there: Option<&Stat>,
        existing: Option<&Existing>,
    ) -> (Option<DirFilter>, HashSet<Vec<u8>>) {
        // A failure to open the directory is reported later, for its entries.
        let dir = self.open(existing).ok().flatten();
        let rules =
            there.and_then(|there| self.rules_inside(above.rules.as_ref(), entries, there, dir.as_ref()));
        (rules, dir.map(|dir| spellings::repeated(&dir, entries)).unwrap_or_default())
    }

    /// Plans to replace a non-directory with the directory `item`; returns false if that is not allowed.
    fn take_place_of(&mut self, kind: FileKind, item: u32) -> bool {
        if self.found.items.get(item).is_way || self.options.overwrite == Overwrite::Never {
            self.refuse(item, "an entry that is not a directory is in the way");
            return false;
        }
        self.found.items.get_mut(item).replaces = true;
        if kind == FileKind::Symlink {
            let path = self.shown(&self.path);
            self.found.warnings.push(format!(
                "{path} is a link at the target and a directory in the snapshot: the directory replaces \
                the link, and the link's destination stays as it is"
            ));
        }
        true
    }

    /// Opens the directory at the target; follows a link only if `follows` is set.
    fn reach(&self, there: Option<Stat>, follows: bool) -> SysResult<Option<ExistingDir>> {
        match (there, &self.root) {
            (Some(stat), _) if stat.kind == FileKind::Dir => {
                Ok(Some(ExistingDir { stat, destination: None }))
            }
            (Some(stat), Some(root)) if stat.kind == FileKind::Symlink && follows => {
                let names: Vec<&[u8]> = self.path[1..].split(|byte| *byte == b'/').collect();
                let destination = way::follow(root, &names)?;
                Ok(Some(ExistingDir { stat: destination.stat()?, destination: Some(destination) }))
            }
            _ => Ok(None),
        }
    }

    /// The entries of a directory in the snapshot, and the names that the backup left out; `None` if they
    /// are lost.
    fn entries_of(
        &mut self,
        item: u32,
        entry: &Entry,
        frames: &[Frame],
    ) -> Result<Option<(Listing, LeftOut)>, RestoreError> {
        let repeats = |frame: &Frame| frame.tree == entry.chunks && !entry.chunks.ids.is_empty();
        let why = if frames.len() >= limits::TREE_DEPTH_MAX {
            "the snapshot's directories are nested too deep".to_owned()
        } else if frames.iter().any(repeats) {
            "the directory contains itself: the snapshot was forged".to_owned()
        } else {
            let scouted = self.scouted.directory.take().and_then(|ticket| ticket.take());
            match scouted.map_or_else(|| Listing::read(self.source, &entry.chunks), Ok) {
                Ok(directory) => return Ok(Some(directory)),
                Err(error) if error.kind == ErrorKind::Damage => chain(&error),
                Err(error) => return Err(error.into()),
            }
        };
        self.lose(item, why);
        Ok(None)
    }

    fn enter(&self, there: &ExistingDir, above: &Frame, entry: &Entry, depth: usize) -> SysResult<Existing> {
        let stat = &there.stat;
        if let Some(destination) = &there.destination {
            return Ok(Existing::Open(destination.clone()));
        }
        let is_own = stat.uid == process::own_ids().0 && !process::is_root();
        if is_own && stat.mode12 & 0o500 != 0o500 {
            return Ok(Existing::Closed);
        }
        let Some(dir) = self.open(above.existing.as_ref())? else { return Ok(Existing::Closed) };
        let opened = dir.open_child(&entry.name)?;
        match &above.base {
            Some(base) if depth >= self.open_depth_max => {
                Ok(Existing::Far(base.clone(), opened.place().clone()))
            }
            _ => Ok(Existing::Open(opened)),
        }
    }

    /// The file system boundary, if any, that protects this directory from deletions. A directory that the
    /// user named explicitly has none.
    fn boundary_of(&mut self, above: &Frame, stat: Option<&Stat>, scope: Scope) -> Option<usize> {
        if scope.asked && !above.scope.asked {
            return None;
        }
        let begins = |(outer, inner)| begins_another(inner, outer);
        if self.options.delete && above.stat.as_ref().zip(stat).is_some_and(begins) {
            return Some(self.boundary());
        }
        above.boundary
    }
}
