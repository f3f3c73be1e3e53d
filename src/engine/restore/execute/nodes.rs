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
const WORKER_BATCH_SIZE: usize = 128;

impl RestoreRun<'_> {
    /// Removes entries that the snapshot does not have.
    pub(crate) fn delete(&self) {
        let mut dirs = self.dirs();
        for deletion in &self.plan.deletions {
            if self.is_stopped() {
                return;
            }
            let removed = dirs.get(deletion.parent).and_then(|dir| {
                if deletion.components.is_empty() {
                    return dir.remove_tree(&deletion.name);
                }
                let components: Vec<&[u8]> = deletion.components.iter().map(Vec::as_slice).collect();
                dir.open_below(&components)?.remove_tree(&deletion.name)
            });
            match removed {
                Ok(()) => drop(self.counters.deleted.fetch_add(1, Ordering::Relaxed)),
                // The directory contains a mount point, which is left in place.
                Err(error) if error.io_kind() == io::ErrorKind::ResourceBusy => self.warn(&error),
                Err(error) => {
                    let path = show_path(&deletion.path(&self.plan.items));
                    let reason =
                        format!("it is not in the snapshot, but cannot be deleted: {}", chain(&error));
                    let mut undeleted = self.delete_failures.lock().unwrap_or_else(PoisonError::into_inner);
                    undeleted.push(EntryFailure { path, why: reason, damage: false });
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
            let has_work = matches!(item.action, EntryAction::Create | EntryAction::Update);
            if !has_work || !(is_dir || item.replaces_other_kind) {
                continue;
            }
            if self.is_stopped() {
                return;
            }
            let result = dirs.get(item.parent).and_then(|parent| {
                if item.replaces_other_kind {
                    self.remove_existing(&parent, items.name(number))?;
                }
                if is_dir {
                    dirs.put(number, self.make_dir(&parent, number)?);
                }
                Ok(())
            });
            match result {
                Ok(()) if is_dir => drop(self.counters.dirs.fetch_add(1, Ordering::Relaxed)),
                Ok(()) => {}
                Err(error) => self.fail(number, &error),
            }
        }
    }

    fn make_dir(&self, parent: &TargetDir, item_number: u32) -> SysResult<TargetDir> {
        let items = &self.plan.items;
        let (item, name) = (items.get(item_number), items.name(item_number));
        // The plan was made without access to this directory.
        let is_unknown = item.action == EntryAction::Update;
        if is_unknown && parent.stat_if_exists(name)?.is_some_and(|stat| stat.kind != FileKind::Dir) {
            self.remove_existing(parent, name)?;
        }
        let (dir, is_new) = parent.ensure_dir(name)?;
        if !is_new && item.action == EntryAction::Create && !item.replaces_other_kind {
            let reason = "a directory of this name already exists: the target ignores case, or another \
                program has just created it";
            self.record_incomplete(item_number, reason.into());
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
        let init_worker = || self.dirs();
        parallel::for_each(
            self.workers,
            items.len() as usize,
            WORKER_BATCH_SIZE,
            init_worker,
            |dirs, number| {
                let number = number as u32;
                let item = items.get(number);
                let is_link = items.extra(number).is_some_and(|extra| extra.hard_link_target.is_some());
                if item.kind == EntryKind::Dir || is_link {
                    return !self.is_stopped();
                }
                let has_work = match (item.kind, item.action) {
                    (EntryKind::File, EntryAction::Create) => item.chunk_count == 0,
                    (EntryKind::File, EntryAction::Update) => false,
                    (_, EntryAction::Create | EntryAction::Update) | (_, EntryAction::Metadata) => true,
                    _ => false,
                };
                if has_work && !self.has_failed(number) {
                    let result = dirs.get(item.parent).and_then(|dir| self.make_node(&dir, number));
                    self.record_node(number, result);
                }
                !self.is_stopped()
            },
        );
    }

    fn record_node(&self, item_number: u32, result: SysResult<()>) {
        let item = self.plan.items.get(item_number);
        match result {
            Err(error) => self.fail(item_number, &error),
            Ok(()) if item.action == EntryAction::Metadata => {}
            Ok(()) if item.kind == EntryKind::File => self.record_finished_file(item_number),
            Ok(()) => drop(self.counters.special_files.fetch_add(1, Ordering::Relaxed)),
        }
    }

    fn make_node(&self, dir: &TargetDir, item_number: u32) -> SysResult<()> {
        let items = &self.plan.items;
        let (item, extra, name) = (items.get(item_number), items.extra(item_number), items.name(item_number));
        let is_new = item.action != EntryAction::Metadata;
        let metadata = self.metadata_for(item_number, is_new);
        if !is_new {
            self.record_metadata_errors(item_number, &dir.set_child_attributes(name, &metadata.attributes()));
            return Ok(());
        }
        if item.action == EntryAction::Update {
            self.remove_existing(dir, name)?;
        }
        let device = extra.and_then(|extra| extra.device).unwrap_or_default();
        match item.kind {
            EntryKind::File => {
                let file = dir.create_file(name)?;
                let set_len_error = |error| SysError::new("set the length of", self.path(item_number), error);
                let set_length = || if item.size > 0 { file.set_len(item.size) } else { Ok(()) };
                return self.write_new_file(dir, item_number, &file, || set_length().map_err(set_len_error));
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
        self.record_metadata_errors(item_number, &dir.set_child_attributes(name, &metadata.attributes()));
        Ok(())
    }

    /// Creates hard links, once the files exist.
    pub(crate) fn make_links(&self) {
        let items = &self.plan.items;
        let mut dirs = self.dirs();
        for number in 0..items.len() {
            let Some(link_source) = items.extra(number).and_then(|extra| extra.hard_link_target) else {
                continue;
            };
            let item = items.get(number);
            if !matches!(item.action, EntryAction::Create | EntryAction::Update | EntryAction::Metadata) {
                continue;
            }
            if self.is_stopped() {
                return;
            }
            if self.has_failed(link_source)
                || matches!(items.get(link_source).action, EntryAction::Lost | EntryAction::Refuse)
            {
                let is_damage =
                    items.get(link_source).action == EntryAction::Lost || self.is_damage(link_source);
                self.fail_with_reason(number, "its hard link target was not restored".into(), is_damage);
                continue;
            }
            match self.make_link(&mut dirs, number, link_source) {
                Ok(true) => drop(self.counters.special_files.fetch_add(1, Ordering::Relaxed)),
                Ok(false) => drop(self.counters.unchanged.fetch_add(1, Ordering::Relaxed)),
                Err(error) => self.fail(number, &error),
            }
        }
    }

    /// Returns true if the link had to be created.
    fn make_link(&self, dirs: &mut DirCache<'_>, item_number: u32, link_source: u32) -> SysResult<bool> {
        let items = &self.plan.items;
        let source_dir = dirs.get(items.get(link_source).parent)?;
        let dir = dirs.get(items.get(item_number).parent)?;
        let (name, first_name) = (items.name(item_number), items.name(link_source));
        // If a new link's name already exists, this restore created it under another spelling.
        let is_new = items.get(item_number).action == EntryAction::Create;
        if !is_new && let Some(present) = dir.stat_if_exists(name)? {
            // FUSE may give different files one inode number.
            if present.nlink > 1
                && source_dir.stat_if_exists(first_name)?.is_some_and(|stat| stat.is_same_file(&present))
            {
                return Ok(false);
            }
            self.remove_existing(&dir, name)?;
        }
        let linked = match dir.make_link(name, &source_dir, first_name) {
            Err(error) if error.is_denied() && source_dir.clear_locking_flags(first_name) => {
                dir.make_link(name, &source_dir, first_name)
            }
            linked => linked,
        };
        match linked {
            // Fall back to a copy if the names are now on different file systems, or the file system lacks
            // hard links or allows too few per file.
            Err(error) if can_fall_back_to_copy(error.io_kind()) => {
                self.copy_file(&dir, item_number, &source_dir, link_source)?;
                if error.io_kind() != io::ErrorKind::CrossesDevices {
                    self.record_incomplete(
                        item_number,
                        format!("restored as a separate file, not a hard link: {}", error.source),
                    );
                }
            }
            linked => linked?,
        }
        Ok(true)
    }

    fn copy_file(
        &self,
        dir: &TargetDir,
        item_number: u32,
        source_dir: &TargetDir,
        link_source: u32,
    ) -> SysResult<()> {
        let items = &self.plan.items;
        let name = items.name(item_number);
        if items.get(item_number).kind != EntryKind::File {
            return self.make_node(dir, item_number);
        }
        let (mut contents, _) = source_dir.handle().open_regular_child(items.name(link_source))?;
        let file = dir.create_file(name)?;
        let write_error = |error| SysError::new("write", self.path(item_number), error);
        self.write_new_file(dir, item_number, &file, || {
            io::copy(&mut contents, &mut &file).map(drop).map_err(write_error)
        })
    }
}

/// True if a copy may work where a hard link failed: the link crosses file systems, is unsupported, or
/// exceeds the link limit.
fn can_fall_back_to_copy(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{CrossesDevices, PermissionDenied, TooManyLinks, Unsupported};
    matches!(kind, CrossesDevices | PermissionDenied | TooManyLinks | Unsupported)
}
