//! Plans entries other than directories: their action, and the source of their contents.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::ChunkId;
use crate::base::limits;
use crate::repo::tree::links::identity;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::device;
use crate::restore::error::RestoreError;
use crate::restore::guard::trust::{STRIPPED_REASON, WithholdReason, has_privileges};
use crate::restore::options::OverwriteMode;
use crate::restore::plan::items::{Deletion, EntryAction, EntryOwner, Placement, is_device};
use crate::restore::plan::schedule::BlockRef;
use crate::restore::plan::walk::{DirAccess, HardLinkedFile, PlanFrame, RestorePlanner};
use crate::restore::previous::receipt::fingerprint_of;
use crate::restore::source::{PackRef, SourceError};
use crate::restore::summary::at_target;
use crate::sys::capabilities::times::may_be_rounded;
use crate::sys::dir::DirHandle;
use crate::sys::error::show_path;
use crate::sys::meta::acl::mode_without_acl;
use crate::sys::meta::{flags, xattrs};
use crate::sys::process;
use crate::sys::stat::{FileKind, Stat};

impl RestorePlanner<'_> {
    /// Plans one non-directory entry. `dir` is the target directory for `frame`, and `existing` is the existing entry of
    /// the same name. A link that only leads to a source (`is_ancestor`) never replaces anything.
    pub(in crate::restore) fn plan_leaf(
        &mut self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        dir: Option<&DirHandle>,
        existing: Option<Stat>,
        is_ancestor: bool,
    ) -> Result<(), RestoreError> {
        // If the directory is unreadable, nothing is known about its existing entries.
        let is_dir_unreadable = matches!(frame.existing, Some(DirAccess::Unreadable));
        let is_saved = dir.zip(existing.as_ref()).is_some_and(|(dir, stat)| {
            (self.needs_comparison(entry) || !entry.xattrs.is_empty()) && self.is_saved(entry, dir, stat)
        });
        let action = match self.choose_action(entry, dir, existing.as_ref(), is_saved) {
            _ if is_dir_unreadable => EntryAction::Update,
            EntryAction::Create | EntryAction::Update if is_ancestor && existing.is_some() => {
                EntryAction::Kept
            }
            action => action,
        };
        let identity = identity(entry);
        let link_source = identity.and_then(|identity| self.first_links.get(&identity).copied());
        let item = self.draft.items.push(frame.item, entry, action)?;
        self.draft.items.get_mut(item).replaces_other_kind =
            existing.as_ref().is_some_and(|stat| action == EntryAction::Create || entry.kind != stat.kind);
        self.draft.grants_privileges |= is_device(entry.kind) || has_privileges(entry);
        let kept_existing = dir
            .zip(existing.as_ref())
            .filter(|(_, stat)| self.options.overwrite.keeps(stat.mtime, entry.mtime));
        if action == EntryAction::Kept
            || kept_existing.is_some_and(|(dir, stat)| self.keep_unless_remnant(item, entry, dir, stat))
        {
            return Ok(());
        }
        if let Some(fault) = &entry.fault
            && matches!(action, EntryAction::Create | EntryAction::Update)
            && (existing.is_some() || is_dir_unreadable)
        {
            let reason = "the existing file is kept, because the snapshot's copy is incomplete";
            self.refuse(item, format!("{reason}: {}", show_path(fault.as_bytes())));
            return Ok(());
        }
        self.record_fault(entry);
        self.count_root_only(entry);
        if is_dir_unreadable && self.options.overwrite.may_keep() {
            self.refuse(item, "its directory cannot be read, so it may already exist");
            return Ok(());
        }
        if let Some(reason) = self.refusal_reason(frame, entry, dir, existing.as_ref()) {
            self.refuse(item, reason);
            return Ok(());
        }
        if let Some(link_source) = link_source {
            self.draft.items.extra_mut(item).hard_link_target = Some(link_source);
            let is_same = action == EntryAction::Unchanged;
            self.draft.items.get_mut(item).action = if is_same { EntryAction::Metadata } else { action };
            return Ok(());
        }
        self.first_links.extend(identity.map(|identity| (identity, item)));
        self.record_stripped(entry);
        if let Some((identity, stat)) = identity.zip(existing.clone())
            && stat.kind == FileKind::File
            && stat.nlink > 1
        {
            self.hard_linked.push(HardLinkedFile { item, identity, stat });
        }
        self.draft.items.get_mut(item).was_saved = is_saved;
        self.plan_contents(item, entry, frame, dir.zip(existing))
    }

    /// True if the current file was asked for by its own path or by a pattern, and not as part of a directory. It is then
    /// always read: somebody may have found it damaged.
    fn is_named_singly(&self, frame: &PlanFrame) -> bool {
        self.draft.is_single_file || !frame.selected || self.paths.binary_search(&self.current_path).is_ok()
    }

    /// Places the chunks of a file that must be written, or compared with the `existing` file.
    fn plan_contents(
        &mut self,
        item: u32,
        entry: &TreeEntry,
        frame: &PlanFrame,
        existing: Option<(&DirHandle, Stat)>,
    ) -> Result<(), RestoreError> {
        let action = self.draft.items.get(item).action;
        let fingerprint = self.needs_comparison(entry).then(|| fingerprint_of(entry));
        self.draft.receipt_files.extend(fingerprint.map(|fingerprint| (item, fingerprint)));
        match (action, existing) {
            _ if entry.kind != EntryKind::File => Ok(()),
            (EntryAction::Create | EntryAction::Update, _) => self.place_contents(item, entry),
            (EntryAction::Unchanged | EntryAction::Metadata, Some((dir, stat))) => {
                let Some(fingerprint) = fingerprint else { return Ok(()) };
                let was_saved =
                    self.draft.items.get(item).was_saved || self.is_restored(fingerprint, frame, dir, &stat);
                self.draft.items.get_mut(item).was_saved = was_saved;
                if was_saved && !self.is_named_singly(frame) {
                    return Ok(());
                }
                self.place_contents(item, entry)?;
                if self.draft.items.get(item).action == action {
                    self.queue_comparison(item, dir.clone())
                } else {
                    Ok(())
                }
            }
            _ => Ok(()),
        }
    }

    /// Records that a file is restored without its setuid and setgid bits or capabilities.
    fn record_stripped(&mut self, entry: &TreeEntry) {
        if !has_privileges(entry) || self.keeps_privileges(entry) {
            return;
        }
        self.draft.stripped_count += 1;
        if self.withheld.privileges == WithholdReason::RemovedKey {
            self.draft.incomplete.add(&self.current_path, STRIPPED_REASON.into());
        }
    }

    /// Why `entry` is not restored although it was selected. Plans the deletion of a directory in its way, if that is allowed.
    fn refusal_reason(
        &mut self,
        frame: &PlanFrame,
        entry: &TreeEntry,
        dir: Option<&DirHandle>,
        existing: Option<&Stat>,
    ) -> Option<String> {
        if is_device(entry.kind) && self.withheld.devices.is_withheld() {
            return Some("it is a device, and the snapshot is not trusted".into());
        }
        let path = || OsString::from_vec(at_target(&self.options.target, &self.current_path)).into();
        if let Some(reason) = device::refusal_reason(entry, path) {
            return Some(reason);
        }
        let dir = dir.filter(|_| existing.is_some_and(|stat| stat.kind == FileKind::Dir))?;
        let names = dir.open_child(&entry.name).and_then(|dir| dir.read_names());
        if names.is_ok_and(|names| names.is_empty()) {
            return None;
        }
        let reason = "a non-empty directory is in the way";
        if !self.options.delete {
            return Some(format!("{reason}; move it away, and restore again"));
        }
        if !self.is_dir_removable(frame, dir, &entry.name) {
            return Some(format!("{reason}, and it contains excluded files; move it away"));
        }
        self.draft.deletions.push(Deletion {
            parent: frame.item,
            components: Vec::new(),
            name: entry.name.clone(),
        });
        None
    }

    fn choose_action(
        &self,
        entry: &TreeEntry,
        dir: Option<&DirHandle>,
        existing: Option<&Stat>,
        is_saved: bool,
    ) -> EntryAction {
        let Some(stat) = existing else { return EntryAction::Create };
        let may_be_remnant = self.previous_journal.is_some_and(|past| !past.was_kept(&self.current_path));
        if self.options.overwrite.keeps(stat.mtime, entry.mtime) && !may_be_remnant {
            return EntryAction::Kept;
        }
        if entry.kind != stat.kind {
            return EntryAction::Create;
        }
        let is_shared = entry.kind == EntryKind::File && entry.hardlink.is_none() && stat.nlink > 1;
        if is_shared && !stat.is_mount_root() && !self.metadata_matches(entry, stat) {
            // The file is hard-linked at the target but not in the snapshot. Changing its metadata would
            // affect the other names, so recreate it.
            return EntryAction::Create;
        }
        let is_same = match entry.kind {
            EntryKind::File => self.looks_unchanged(entry, dir, stat),
            EntryKind::Symlink => {
                let target = dir.and_then(|dir| dir.read_link_child(&entry.name).ok());
                target.is_some() && target == entry.target
            }
            EntryKind::CharDev | EntryKind::BlockDev => entry.device == Some(stat.rdev),
            _ => true,
        };
        if !is_same {
            EntryAction::Update
        } else if self.metadata_matches(entry, stat)
            && (is_saved && !self.has_other_acl(entry) || !self.has_attributes(entry))
        {
            EntryAction::Unchanged
        } else {
            EntryAction::Metadata
        }
    }

    /// True if a file's contents may be up to date, judging by size and modification time.
    fn looks_unchanged(&self, entry: &TreeEntry, dir: Option<&DirHandle>, stat: &Stat) -> bool {
        if self.options.verify {
            return false;
        }
        let is_rounded = || {
            let rounds = dir.is_some_and(|dir| !dir.capabilities().keeps_metadata());
            rounds && self.needs_comparison(entry) && may_be_rounded(stat.mtime, entry.mtime)
        };
        let is_match = stat.size == entry.size && (stat.mtime == entry.mtime || is_rounded());
        if self.previous_journal.is_some_and(|past| past.is_done(&self.current_path, stat.size, stat.mtime)) {
            return is_match;
        }
        let rebooted = self.previous_journal.is_some_and(|past| past.rebooted);
        is_match && self.options.overwrite != OverwriteMode::Always && !rebooted
    }

    /// True if `entry` gets ACLs, capabilities or other attributes, which a file's metadata does not show.
    fn has_attributes(&self, entry: &TreeEntry) -> bool {
        self.options.xattrs && !entry.xattrs.is_empty()
    }

    /// True if the accounts in the ACL of `entry` have other ids now.
    fn has_other_acl(&self, entry: &TreeEntry) -> bool {
        self.resolver.acl_mapping(&entry.acl_names).apply(&entry.xattrs).is_some()
    }

    fn metadata_matches(&self, entry: &TreeEntry, stat: &Stat) -> bool {
        let (uid, gid) = self.resolver.resolve(&EntryOwner::of(entry));
        let mut mode = if self.keeps_privileges(entry) { entry.mode } else { entry.mode & !0o6000 };
        if !self.options.xattrs {
            mode = mode_without_acl(mode, &entry.xattrs);
        }
        // The immutable and append-only flags are restored only by root, and only on files.
        let checks_lock = entry.kind == EntryKind::File && process::is_root();
        let is_locked = entry.flags & flags::LOCKING != 0;
        (entry.kind == EntryKind::Symlink || mode == stat.mode12)
            && uid.is_none_or(|uid| uid == stat.uid)
            && gid.is_none_or(|gid| gid == stat.gid)
            && entry.mtime == stat.mtime
            && (!checks_lock || is_locked == stat.is_locked())
    }

    /// Counts entries with attributes that only root could set.
    pub(in crate::restore) fn count_root_only(&mut self, entry: &TreeEntry) {
        let needs_root = entry.flags & flags::LOCKING != 0
            || (self.options.xattrs && entry.xattrs.iter().any(|(name, _)| xattrs::is_privileged(name)));
        self.draft.root_only_count += u64::from(needs_root && !process::is_root());
    }

    /// True if a file gets back its setuid and setgid bits and capabilities.
    fn keeps_privileges(&self, entry: &TreeEntry) -> bool {
        !self.withheld.privileges.is_withheld()
            && self.resolver.keeps_setid(&EntryOwner::of(entry), entry.mode)
    }

    /// Determines the source and destination of every chunk of a file.
    fn place_contents(&mut self, item: u32, entry: &TreeEntry) -> Result<(), RestoreError> {
        if self.place_or_explain(item, entry)?.is_some() {
            // Load the full index before declaring a file lost.
            self.source.complete_index()?;
            if let Some(reason) = self.place_or_explain(item, entry)? {
                self.mark_lost(item, reason);
                return Ok(());
            }
        }
        let (_, placements) = self.draft.items.placements_of(item);
        let is_single_block = placements.windows(2).all(|pair| pair[0].block == pair[1].block);
        self.draft.items.get_mut(item).is_single_block = is_single_block;
        Ok(())
    }

    /// Places all chunks of a file, or none; in that case returns the reason.
    fn place_or_explain(&mut self, item: u32, entry: &TreeEntry) -> Result<Option<String>, RestoreError> {
        let reason = match self.try_place(item, entry)? {
            Ok(content) if content == entry.content_bytes() => return Ok(None),
            Ok(_) => "its chunks do not add up to its size: the snapshot is damaged".to_owned(),
            Err(error) => chain(&error),
        };
        self.draft.items.clear_placements(item);
        Ok(Some(reason))
    }

    /// Returns the bytes placed, or a description of the damage.
    fn try_place(&mut self, item: u32, entry: &TreeEntry) -> Result<Result<u64, SourceError>, RestoreError> {
        let mut content_offset = 0u64;
        for ids in self.source.resolve_parts(&entry.chunks) {
            let placed = ids.map_err(RestoreError::Source).and_then(|ids| {
                let place = |at: u64, id| Ok(at.saturating_add(u64::from(self.place_chunk(item, id, at)?)));
                ids.into_iter().try_fold(content_offset, place)
            });
            match placed {
                Ok(end) => content_offset = end,
                Err(RestoreError::Source(error)) if error.kind == ErrorKind::Damage => return Ok(Err(error)),
                Err(error) => return Err(error),
            }
        }
        Ok(Ok(content_offset))
    }

    fn place_chunk(&mut self, item: u32, id: ChunkId, content_offset: u64) -> Result<u32, RestoreError> {
        let location = self.source.locate(&id)?;
        if location.len == 0 || location.len as usize > limits::CHUNK_MAX_BYTES {
            return Err(SourceError::damage(format!("chunk {id} has an impossible length")).into());
        }
        let next = self.draft.packs.len() as u32;
        let pack = *self.pack_numbers.entry(location.pack).or_insert(next);
        if pack == next {
            self.draft.packs.push(PackRef { name: location.pack, sealed_len: location.pack_len });
        }
        let block = BlockRef {
            pack,
            offset: location.block_offset,
            frame_len: location.frame_len,
            raw_len: location.raw_len,
        };
        let next = self.draft.blocks.len() as u32;
        let number = *self.block_numbers.entry(block).or_insert(next);
        if number == next {
            self.draft.blocks.push(block);
        }
        let (offset, len) = (location.offset, location.len);
        self.draft.items.add_placement(Placement { id, block: number, offset, len, item, content_offset })?;
        Ok(len)
    }
}
