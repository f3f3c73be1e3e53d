//! Plans entries other than directories: their action, and the source of their contents.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::index::rows::Location;
use crate::repo::tree::links::identity;
use crate::repo::tree::{Entry, EntryKind};
use crate::restore::device;
use crate::restore::earlier::receipt::mark_of;
use crate::restore::error::RestoreError;
use crate::restore::guard::trust::{Distrust, STRIPPED, has_privileges};
use crate::restore::options::Overwrite;
use crate::restore::plan::items::{Action, Owner, Placement, is_device};
use crate::restore::plan::schedule::BlockRef;
use crate::restore::plan::walk::{Existing, Frame, Shared, Walk};
use crate::restore::source::{PackRef, SourceError};
use crate::restore::summary::at_target;
use crate::sys::dir::DirHandle;
use crate::sys::error::show_path;
use crate::sys::habits::times::may_be_rounded;
use crate::sys::meta::acl::mode_without_acl;
use crate::sys::meta::{flags, xattrs};
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};

impl Walk<'_> {
    /// Plans one non-directory entry. `dir` is the target directory for `frame`, and `there` is the existing entry of
    /// the same name. A link that only leads to a source (`is_ancestor`) never replaces anything.
    pub(in crate::restore) fn plan_leaf(
        &mut self,
        frame: &Frame,
        entry: &Entry,
        dir: Option<&DirHandle>,
        there: Option<Stat>,
        is_way: bool,
    ) -> Result<(), RestoreError> {
        // If the directory is unreadable, nothing is known about its existing entries.
        let is_closed = matches!(frame.existing, Some(Existing::Closed));
        let is_saved = dir.zip(there.as_ref()).is_some_and(|(dir, stat)| {
            (self.needs_proof(entry) || !entry.xattrs.is_empty()) && self.is_saved(entry, dir, stat)
        });
        let action = match self.action(entry, dir, there.as_ref(), is_saved) {
            _ if is_closed => Action::Update,
            Action::Create | Action::Update if is_way && there.is_some() => Action::Kept,
            action => action,
        };
        let identity = identity(entry);
        let first = identity.and_then(|identity| self.links.get(&identity).copied());
        let item = self.found.items.push(frame.item, entry, action)?;
        self.found.items.get_mut(item).replaces =
            there.as_ref().is_some_and(|stat| action == Action::Create || entry.kind != stat.kind);
        self.found.grants_privileges |= is_device(entry.kind) || has_privileges(entry);
        let guarded = dir.zip(there.as_ref()).filter(|_| self.options.overwrite == Overwrite::Never);
        if action == Action::Kept
            || guarded.is_some_and(|(dir, stat)| self.keep_unless_remnant(item, entry, dir, stat))
        {
            return Ok(());
        }
        if let Some(fault) = &entry.fault
            && matches!(action, Action::Create | Action::Update)
            && (there.is_some() || is_closed)
        {
            let why = "the existing file is kept, because the snapshot's copy is incomplete";
            self.refuse(item, format!("{why}: {}", show_path(fault.as_bytes())));
            return Ok(());
        }
        self.note_fault(entry);
        self.note_privileges(entry);
        if is_closed && self.options.overwrite == Overwrite::Never {
            self.refuse(item, "its directory cannot be read, so it may already exist");
            return Ok(());
        }
        if let Some(why) = self.refusal(frame, entry, dir, there.as_ref()) {
            self.refuse(item, why);
            return Ok(());
        }
        if let Some(first) = first {
            self.found.items.extra_mut(item).link_to = Some(first);
            let is_same = action == Action::Unchanged;
            self.found.items.get_mut(item).action = if is_same { Action::Metadata } else { action };
            return Ok(());
        }
        self.links.extend(identity.map(|identity| (identity, item)));
        self.note_stripped(entry);
        if let Some((identity, stat)) = identity.zip(there.clone())
            && stat.kind == FileKind::File
            && stat.nlink > 1
        {
            self.shared.push(Shared { item, identity, stat });
        }
        self.plan_contents(item, entry, frame, dir.zip(there).filter(|_| !is_saved))
    }

    /// Places the chunks of a file that must be written, or compared with the `existing` file, which is
    /// given unless it is known to be the one that was saved.
    fn plan_contents(
        &mut self,
        item: u32,
        entry: &Entry,
        frame: &Frame,
        existing: Option<(&DirHandle, Stat)>,
    ) -> Result<(), RestoreError> {
        let action = self.found.items.get(item).action;
        let mark = self.needs_proof(entry).then(|| mark_of(entry));
        self.found.for_receipt.extend(mark.map(|mark| (item, mark)));
        match (action, existing) {
            _ if entry.kind != EntryKind::File => Ok(()),
            (Action::Create | Action::Update, _) => self.place_contents(item, entry),
            (Action::Unchanged | Action::Metadata, Some((dir, stat)))
                if mark.is_some_and(|mark| !self.is_restored(mark, frame, dir, &stat)) =>
            {
                self.place_contents(item, entry)?;
                if self.found.items.get(item).action == action {
                    self.doubt(item, dir.clone())
                } else {
                    Ok(())
                }
            }
            _ => Ok(()),
        }
    }

    /// Records that a file is restored without its setuid and setgid bits or capabilities.
    fn note_stripped(&mut self, entry: &Entry) {
        if !has_privileges(entry) || self.keeps_privileges(entry) {
            return;
        }
        self.found.stripped += 1;
        if self.withheld.privileges == Distrust::OfKey {
            self.found.incomplete.add(&self.path, STRIPPED.into());
        }
    }

    /// Why `entry` is not restored although it was selected.
    fn refusal(
        &mut self,
        frame: &Frame,
        entry: &Entry,
        dir: Option<&DirHandle>,
        there: Option<&Stat>,
    ) -> Option<String> {
        if is_device(entry.kind) && self.withheld.devices.is_any() {
            return Some("it is a device, and the snapshot is not trusted".into());
        }
        let path = || OsString::from_vec(at_target(&self.options.target, &self.path)).into();
        if let Some(why) = device::refusal(entry, path) {
            return Some(why);
        }
        let dir = dir.filter(|_| there.is_some_and(|stat| stat.kind == FileKind::Dir))?;
        let names = dir.open_child(&entry.name).and_then(|dir| dir.read_names());
        if names.is_ok_and(|names| names.is_empty()) {
            return None;
        }
        let why = "a directory that is not empty is in the way";
        if !self.options.delete {
            return Some(format!("{why}; --delete would remove it"));
        }
        let may_go = self.may_clear(frame, dir, &entry.name);
        (!may_go).then(|| format!("{why}, and something in it is excluded; move it away"))
    }

    fn action(&self, entry: &Entry, dir: Option<&DirHandle>, there: Option<&Stat>, is_saved: bool) -> Action {
        let Some(stat) = there else { return Action::Create };
        let may_be_ours = self.past.is_some_and(|past| !past.was_kept(&self.path));
        if self.options.overwrite == Overwrite::Never && !may_be_ours {
            return Action::Kept;
        }
        if entry.kind != stat.kind {
            return Action::Create;
        }
        let is_shared = entry.kind == EntryKind::File && entry.hardlink.is_none() && stat.nlink > 1;
        if is_shared && !stat.is_mount_root() && !self.has_metadata(entry, stat) {
            // The file is hard-linked at the target but not in the snapshot. Changing its metadata would
            // affect the other names, so recreate it.
            return Action::Create;
        }
        let same = match entry.kind {
            EntryKind::File => self.is_right(entry, dir, stat),
            EntryKind::Symlink => {
                let target = dir.and_then(|dir| dir.read_link_child(&entry.name).ok());
                target.is_some() && target == entry.target
            }
            EntryKind::CharDev | EntryKind::BlockDev => entry.device == Some(stat.rdev),
            _ => true,
        };
        if !same {
            Action::Update
        } else if self.has_metadata(entry, stat) && (is_saved || !self.has_attributes(entry)) {
            Action::Unchanged
        } else {
            Action::Metadata
        }
    }

    /// True if a file's contents may be up to date, judging by size and modification time.
    fn is_right(&self, entry: &Entry, dir: Option<&DirHandle>, stat: &Stat) -> bool {
        if self.options.verify {
            return false;
        }
        let is_rounded = || {
            let rounds = dir.is_some_and(|dir| !dir.habits().keeps_metadata());
            rounds && self.needs_proof(entry) && may_be_rounded(stat.mtime, entry.mtime)
        };
        let fits = stat.size == entry.size && (stat.mtime == entry.mtime || is_rounded());
        if self.past.is_some_and(|past| past.is_done(&self.path, stat.size, stat.mtime)) {
            return fits;
        }
        let rebooted = self.past.is_some_and(|past| past.rebooted);
        fits && self.options.overwrite != Overwrite::Always && !rebooted
    }

    /// True if `entry` gets ACLs, capabilities or other attributes, which a file's metadata does not show.
    fn has_attributes(&self, entry: &Entry) -> bool {
        self.options.xattrs && !entry.xattrs.is_empty()
    }

    fn has_metadata(&self, entry: &Entry, stat: &Stat) -> bool {
        let (uid, gid) = self.resolver.resolve(&Owner::of(entry));
        let mut mode = if self.keeps_privileges(entry) { entry.mode } else { entry.mode & !0o6000 };
        if !self.options.xattrs {
            mode = mode_without_acl(mode, &entry.xattrs);
        }
        // The immutable and append-only flags are restored only by root, and only on files.
        let locks = entry.kind == EntryKind::File && process::is_root();
        let is_locked = entry.flags & flags::FORBIDDING != 0;
        (entry.kind == EntryKind::Symlink || mode == stat.mode12)
            && uid.is_none_or(|uid| uid == stat.uid)
            && gid.is_none_or(|gid| gid == stat.gid)
            && entry.mtime == stat.mtime
            && (!locks || is_locked == stat.is_locked())
    }

    /// Counts entries with attributes that only root could set.
    pub(in crate::restore) fn note_privileges(&mut self, entry: &Entry) {
        let is_roots = entry.flags & flags::FORBIDDING != 0
            || (self.options.xattrs && entry.xattrs.iter().any(|(name, _)| xattrs::is_privileged(name)));
        self.found.unprivileged += u64::from(is_roots && !process::is_root());
    }

    /// True if a file gets back its setuid and setgid bits and capabilities.
    fn keeps_privileges(&self, entry: &Entry) -> bool {
        !self.withheld.privileges.is_any() && self.resolver.keeps(&Owner::of(entry), entry.mode)
    }

    /// Determines the source and destination of every chunk of a file.
    fn place_contents(&mut self, item: u32, entry: &Entry) -> Result<(), RestoreError> {
        if self.place_or_explain(item, entry)?.is_some() {
            // Load the full index before declaring a file lost.
            self.source.complete_index()?;
            if let Some(why) = self.place_or_explain(item, entry)? {
                self.lose(item, why);
                return Ok(());
            }
        }
        let (_, placements) = self.found.items.placements_of(item);
        let one_block = placements.windows(2).all(|pair| pair[0].block == pair[1].block);
        self.found.items.get_mut(item).one_block = one_block;
        Ok(())
    }

    /// Places all chunks of a file, or none; in that case returns the reason.
    fn place_or_explain(&mut self, item: u32, entry: &Entry) -> Result<Option<String>, RestoreError> {
        let why = match self.try_place(item, entry)? {
            Ok(content) if content == entry.content_bytes() => return Ok(None),
            Ok(_) => "its chunks do not add up to its size: the snapshot is damaged".to_owned(),
            Err(error) => chain(&error),
        };
        self.found.items.unplace(item);
        Ok(Some(why))
    }

    /// Returns the bytes placed, or a description of the damage.
    fn try_place(&mut self, item: u32, entry: &Entry) -> Result<Result<u64, SourceError>, RestoreError> {
        let (mut content_at, mut scouted) = (0u64, std::mem::take(&mut self.scouted.places).into_iter());
        for ids in self.source.resolve_parts(&entry.chunks) {
            let placed = ids.map_err(RestoreError::Source).and_then(|ids| {
                let place = |at: u64, id| {
                    Ok(at.saturating_add(u64::from(self.place(item, id, scouted.next(), at)?)))
                };
                ids.into_iter().try_fold(content_at, place)
            });
            match placed {
                Ok(end) => content_at = end,
                Err(RestoreError::Source(error)) if error.kind == ErrorKind::Damage => return Ok(Err(error)),
                Err(error) => return Err(error),
            }
        }
        Ok(Ok(content_at))
    }

    fn place(
        &mut self,
        item: u32,
        id: ChunkId,
        scouted: Option<Location>,
        content_at: u64,
    ) -> Result<u32, RestoreError> {
        let location = scouted.map_or_else(|| self.source.locate(&id), Ok)?;
        if location.len == 0 || location.len as usize > limits::CHUNK_MAX_BYTES {
            return Err(SourceError::damage(format!("chunk {id} has an impossible length")).into());
        }
        let next = self.found.packs.len() as u32;
        let pack = *self.pack_numbers.entry(location.pack).or_insert(next);
        if pack == next {
            self.found.packs.push(PackRef { name: location.pack, sealed_len: location.pack_len });
        }
        let block = BlockRef {
            pack,
            offset: location.block_offset,
            frame_len: location.frame_len,
            raw_len: location.raw_len,
        };
        let next = self.found.blocks.len() as u32;
        let number = *self.block_numbers.entry(block).or_insert(next);
        if number == next {
            self.found.blocks.push(block);
        }
        let (offset, len) = (location.offset, location.len);
        self.found.items.place(Placement { id, block: number, offset, len, item, content_at })?;
        Ok(len)
    }
}
