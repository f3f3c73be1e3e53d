//! Creates and deletes everything that needs no fetching: directories, links, pipes, devices, empty files.

use std::io;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;

use crate::base::error_kind::chain;
use crate::repo::tree::EntryKind;
use crate::restore::execute::dirs::DirCache;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, ROOT};
use crate::restore::summary::EntryFailure;
use crate::sys::error::{SysError, SysResult, show_path};
use crate::sys::parallel;
use crate::sys::stat::FileKind;
use crate::sys::target::{SpecialFile, TargetDir};

/// Entries that a worker takes at once.
const STEP: usize = 128;

impl RestoreRun<'_> {
    /// Removes entries that the snapshot does not have.
    pub(crate) fn delete(&self) {
        let mut dirs = self.dirs();
        for deletion in &self.plan.deletions {
            if self.stopped() {
                return;
            }
            let removed = dirs.get(deletion.parent).and_then(|dir| {
                if deletion.below.is_empty() {
                    return dir.remove_tree(&deletion.name);
                }
                let below: Vec<&[u8]> = deletion.below.iter().map(Vec::as_slice).collect();
                dir.open_below(&below)?.remove_tree(&deletion.name)
            });
            match removed {
                Ok(()) => drop(self.counters.deleted.fetch_add(1, Ordering::Relaxed)),
                // The directory contains a mount point, which is left in place.
                Err(error) if error.io_kind() == io::ErrorKind::ResourceBusy => self.warn(&error),
                Err(error) => {
                    let path = show_path(&deletion.path(&self.plan.items));
                    let why = format!("it is not in the snapshot, but cannot be deleted: {}", chain(&error));
                    let mut undeleted = self.undeleted.lock().unwrap_or_else(PoisonError::into_inner);
                    undeleted.push(EntryFailure { path, why, damage: false });
                }
            }
        }
    }

    /// Creates the directories, and removes entries of another kind that are in the way.
    pub(crate) fn make_dirs(&self) {
        let items = &self.plan.items;
        let mut dirs = self.dirs();
        for number in 0..items.len() {
            let item = items.get(number);
            let is_dir = item.kind == EntryKind::Dir;
            let acts = matches!(item.action, EntryAction::Create | EntryAction::Update);
            if !acts || !(is_dir || item.replaces) {
                continue;
            }
            if self.stopped() {
                return;
            }
            let made = dirs.get(item.parent).and_then(|parent| {
                if item.replaces {
                    self.remove_existing(&parent, items.name(number))?;
                }
                if is_dir {
                    dirs.put(number, self.make_dir(&parent, number)?);
                }
                Ok(())
            });
            match made {
                Ok(()) if is_dir => drop(self.counters.dirs.fetch_add(1, Ordering::Relaxed)),
                Ok(()) => {}
                Err(error) => self.fail(number, &error),
            }
        }
    }

    fn make_dir(&self, parent: &TargetDir, number: u32) -> SysResult<TargetDir> {
        let items = &self.plan.items;
        let (item, name) = (items.get(number), items.name(number));
        // The plan was made without access to this directory.
        let is_unknown = item.action == EntryAction::Update;
        if is_unknown && parent.stat_if_exists(name)?.is_some_and(|stat| stat.kind != FileKind::Dir) {
            self.remove_existing(parent, name)?;
        }
        let (dir, is_new) = parent.ensure_dir(name)?;
        if !is_new && item.action == EntryAction::Create && !item.replaces {
            let why = "a directory of this name already exists: the target ignores case, or another \
                program has just created it";
            self.record_incomplete(number, why.into());
        }
        if is_new && (item.parent == ROOT || items.get(item.parent).action != EntryAction::Create) {
            dir.drop_default_acl()?;
        }
        Ok(dir)
    }

    /// Removes `name`. A non-empty directory is removed only with `--delete`.
    fn remove_existing(&self, dir: &TargetDir, name: &[u8]) -> SysResult<()> {
        let Some(stat) = dir.stat_if_exists(name)? else { return Ok(()) };
        let remove = || match (stat.kind, self.options.delete) {
            (FileKind::Dir, true) => dir.remove_tree(name),
            (FileKind::Dir, false) => dir.remove_dir(name),
            _ => dir.unlink(name),
        };
        match remove() {
            Err(error) if error.is_denied() && dir.clear_locking_flags(name) => remove(),
            result => result,
        }
    }

    /// Creates links, pipes, sockets, devices and empty files, and sets the metadata of entries that are
    /// otherwise up to date.
    pub(crate) fn make_nodes(&self) {
        let items = &self.plan.items;
        let start = || self.dirs();
        parallel::for_each(self.workers, items.len() as usize, STEP, start, |dirs, number| {
            let number = number as u32;
            let item = items.get(number);
            let is_link = items.extra(number).is_some_and(|extra| extra.link_to.is_some());
            if item.kind == EntryKind::Dir || is_link {
                return !self.stopped();
            }
            let acts = match (item.kind, item.action) {
                (EntryKind::File, EntryAction::Create) => item.chunk_count == 0,
                (EntryKind::File, EntryAction::Update) => false,
                (_, EntryAction::Create | EntryAction::Update) | (_, EntryAction::Metadata) => true,
                _ => false,
            };
            if acts && !self.has_failed(number) {
                let made = dirs.get(item.parent).and_then(|dir| self.make_node(&dir, number));
                self.record_node(number, made);
            }
            !self.stopped()
        });
    }

    fn record_node(&self, number: u32, made: SysResult<()>) {
        let item = self.plan.items.get(number);
        match made {
            Err(error) => self.fail(number, &error),
            Ok(()) if item.action == EntryAction::Metadata => {}
            Ok(()) if item.kind == EntryKind::File => self.finished_file(number),
            Ok(()) => drop(self.counters.others.fetch_add(1, Ordering::Relaxed)),
        }
    }

    fn make_node(&self, dir: &TargetDir, number: u32) -> SysResult<()> {
        let items = &self.plan.items;
        let (item, extra, name) = (items.get(number), items.extra(number), items.name(number));
        let is_new = item.action != EntryAction::Metadata;
        let wanted = self.metadata_for(number, is_new);
        if !is_new {
            self.record_metadata_errors(number, &dir.set_child_attributes(name, &wanted.attributes()));
            return Ok(());
        }
        if item.action == EntryAction::Update {
            self.remove_existing(dir, name)?;
        }
        let device = extra.and_then(|extra| extra.device).unwrap_or_default();
        match item.kind {
            EntryKind::File => {
                let file = dir.create_file(name)?;
                let named = |error| SysError::new("set the length of", self.path(number), error);
                let lengthen = || if item.size > 0 { file.set_len(item.size) } else { Ok(()) };
                return self.fill_new(dir, number, &file, || lengthen().map_err(named));
            }
            EntryKind::Symlink => {
                dir.make_symlink(name, extra.and_then(|extra| extra.target.as_deref()).unwrap_or_default())?;
            }
            EntryKind::Fifo => dir.make_special(name, SpecialFile::Fifo)?,
            EntryKind::Socket => dir.make_special(name, SpecialFile::Socket)?,
            EntryKind::CharDev => dir.make_special(name, SpecialFile::CharDev(device.0, device.1))?,
            EntryKind::BlockDev => dir.make_special(name, SpecialFile::BlockDev(device.0, device.1))?,
            EntryKind::Dir => {}
        }
        self.record_metadata_errors(number, &dir.set_child_attributes(name, &wanted.attributes()));
        Ok(())
    }

    /// Creates hard links, once the files exist.
    pub(crate) fn make_links(&self) {
        let items = &self.plan.items;
        let mut dirs = self.dirs();
        for number in 0..items.len() {
            let Some(first) = items.extra(number).and_then(|extra| extra.link_to) else { continue };
            let item = items.get(number);
            if !matches!(item.action, EntryAction::Create | EntryAction::Update | EntryAction::Metadata) {
                continue;
            }
            if self.stopped() {
                return;
            }
            if self.has_failed(first)
                || matches!(items.get(first).action, EntryAction::Lost | EntryAction::Refuse)
            {
                let damage = items.get(first).action == EntryAction::Lost || self.is_damage(first);
                self.fail_text(number, "its hard link target was not restored".into(), damage);
                continue;
            }
            match self.make_link(&mut dirs, number, first) {
                Ok(true) => drop(self.counters.others.fetch_add(1, Ordering::Relaxed)),
                Ok(false) => drop(self.counters.unchanged.fetch_add(1, Ordering::Relaxed)),
                Err(error) => self.fail(number, &error),
            }
        }
    }

    /// Returns true if the link had to be created.
    fn make_link(&self, dirs: &mut DirCache<'_>, number: u32, first: u32) -> SysResult<bool> {
        let items = &self.plan.items;
        let from = dirs.get(items.get(first).parent)?;
        let dir = dirs.get(items.get(number).parent)?;
        let (name, first_name) = (items.name(number), items.name(first));
        // If a new link's name already exists, this restore created it under another spelling.
        let is_new = items.get(number).action == EntryAction::Create;
        if !is_new && let Some(present) = dir.stat_if_exists(name)? {
            // FUSE may give different files one inode number.
            if present.nlink > 1
                && from.stat_if_exists(first_name)?.is_some_and(|stat| stat.is_same_file(&present))
            {
                return Ok(false);
            }
            self.remove_existing(&dir, name)?;
        }
        let linked = match dir.make_link(name, &from, first_name) {
            Err(error) if error.is_denied() && from.clear_locking_flags(first_name) => {
                dir.make_link(name, &from, first_name)
            }
            linked => linked,
        };
        match linked {
            // Fall back to a copy if the names are now on different file systems, or the file system lacks
            // hard links or allows too few per file.
            Err(error) if lacks_links(error.io_kind()) => {
                self.copy_file(&dir, number, &from, first)?;
                if error.io_kind() != io::ErrorKind::CrossesDevices {
                    self.record_incomplete(
                        number,
                        format!("restored as a separate file, not a hard link: {}", error.source),
                    );
                }
            }
            linked => linked?,
        }
        Ok(true)
    }

    fn copy_file(&self, dir: &TargetDir, number: u32, from: &TargetDir, first: u32) -> SysResult<()> {
        let items = &self.plan.items;
        let name = items.name(number);
        if items.get(number).kind != EntryKind::File {
            return self.make_node(dir, number);
        }
        let (mut contents, _) = from.handle().open_regular_child(items.name(first))?;
        let file = dir.create_file(name)?;
        let named = |error| SysError::new("write", self.path(number), error);
        self.fill_new(dir, number, &file, || io::copy(&mut contents, &mut &file).map(drop).map_err(named))
    }
}

/// True if a copy may work where a hard link failed: the link crosses file systems, is unsupported, or
/// exceeds the link limit.
fn lacks_links(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{CrossesDevices, PermissionDenied, TooManyLinks, Unsupported};
    matches!(kind, CrossesDevices | PermissionDenied | TooManyLinks | Unsupported)
}
