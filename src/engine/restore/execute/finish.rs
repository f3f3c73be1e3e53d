//! Decides which metadata each entry gets, and sets it with as few system calls as possible.

use std::borrow::Cow;
use std::fs::File;
use std::sync::atomic::Ordering;

use crate::repo::tree::EntryKind;
use crate::restore::execute::run::RestoreRun;
use crate::restore::execute::times::wrong_date_message;
use crate::restore::guard::trust::CAPABILITY_XATTR;
use crate::restore::plan::items::{EntryAction, EntryOwner, ROOT};
use crate::sys::capabilities::times::GRANULARITY_MAX_SECONDS;
use crate::sys::error::show_path;
use crate::sys::meta::acl::mode_without_acl;
use crate::sys::meta::flags::LOCKING;
use crate::sys::stat::Stat;
use crate::sys::target::TargetDir;
use crate::sys::target::attributes::FileAttributes;

type CowXattrs<'a> = Cow<'a, [(Vec<u8>, Vec<u8>)]>;

/// The metadata of one entry, ready to be set.
pub(crate) struct EntryMetadata<'a> {
    xattrs: Option<CowXattrs<'a>>,
    base_attributes: FileAttributes<'static>,
}

impl EntryMetadata<'_> {
    pub(crate) fn attributes(&self) -> FileAttributes<'_> {
        FileAttributes { xattrs: self.xattrs.as_deref(), ..self.base_attributes }
    }
}

impl<'a> RestoreRun<'a> {
    /// The metadata to set on entry `item_number`. For a new entry, only what differs from the defaults.
    pub(crate) fn metadata_for(&self, item_number: u32, is_new: bool) -> EntryMetadata<'a> {
        let plan = self.plan;
        let item = plan.items.get(item_number);
        let extra = plan.items.extra(item_number);
        let (uid, gid) = self.resolved_owners[plan.items.owner_number(item_number) as usize];
        let has_default_owner =
            is_new && self.default_owner.is_some_and(|own| (uid, gid) == (Some(own.0), Some(own.1)));
        let mut mode = u32::from(item.mode);
        if !self.options.xattrs {
            let xattrs = extra.and_then(|extra| extra.xattrs.as_deref());
            mode = mode_without_acl(mode, xattrs.unwrap_or_default());
        }
        let has_final_mode = is_new && item.kind == EntryKind::File && mode == 0o600;
        // Leave these flags to `set_immutable_flags`: an immutable file could not be renamed to its final name.
        let deferred_flags = if item.kind == EntryKind::File { LOCKING } else { 0 };
        let flags = extra.map_or(0, |extra| extra.flags & !deferred_flags);
        let has_flags = matches!(item.kind, EntryKind::File | EntryKind::Dir) && (!is_new || flags != 0);
        let base_attributes = FileAttributes {
            uid: if has_default_owner { None } else { uid },
            gid: if has_default_owner { None } else { gid },
            mode12: (!has_final_mode && item.kind != EntryKind::Symlink).then_some(mode),
            keep_setid: self.keeps_privileges(item_number),
            mtime: Some(item.mtime),
            atime: extra.and_then(|extra| extra.atime),
            xattrs: None,
            flags: has_flags.then_some(flags),
        };
        EntryMetadata { xattrs: self.wanted_xattrs(item_number, is_new), base_attributes }
    }

    fn keeps_privileges(&self, item_number: u32) -> bool {
        let items = &self.plan.items;
        let mode = u32::from(items.get(item_number).mode);
        !self.plan.withheld.privileges.is_withheld()
            && self.resolver.keeps_setid(items.owner(item_number), mode)
    }

    fn wanted_xattrs(&self, item_number: u32, is_new: bool) -> Option<CowXattrs<'a>> {
        let plan = self.plan;
        let item = plan.items.get(item_number);
        // New files may inherit an ACL from an existing directory.
        let inherits = item.parent == ROOT || plan.items.get(item.parent).action != EntryAction::Create;
        let no_xattrs = (item.kind != EntryKind::Symlink).then_some(Cow::Borrowed(&[][..]));
        if !self.options.xattrs {
            return no_xattrs.filter(|_| is_new && inherits);
        }
        let Some(xattrs) = plan.items.extra(item_number).and_then(|extra| extra.xattrs.as_deref()) else {
            return no_xattrs.filter(|_| !is_new || inherits);
        };
        let mut xattrs = self.with_local_accounts(xattrs);
        let has_capabilities = xattrs.iter().any(|(name, _)| name == CAPABILITY_XATTR);
        if has_capabilities && self.plan.withheld.privileges.is_withheld() {
            xattrs.to_mut().retain(|(name, _)| name != CAPABILITY_XATTR);
        }
        Some(xattrs)
    }

    fn with_local_accounts(&self, xattrs: &'a [(Vec<u8>, Vec<u8>)]) -> CowXattrs<'a> {
        self.acl_mapping.apply(xattrs).map_or(Cow::Borrowed(xattrs), Cow::Owned)
    }

    /// Warns, once, if the file system of the new `file` has dropped its permissions without an error.
    pub(crate) fn check_mode(&self, dir: &TargetDir, item_number: u32, file: &File) {
        if dir.handle().capabilities().keeps_metadata() || self.warned_about_modes.load(Ordering::Relaxed) {
            return;
        }
        let expected_mode = u32::from(self.plan.items.get(item_number).mode) & 0o777;
        let Ok(actual_mode) = Stat::of_fd(file).map(|stat| stat.mode12 & 0o777) else { return };
        let is_wider = actual_mode & !expected_mode != 0 && !self.is_incomplete(item_number);
        if is_wider && !self.warned_about_modes.swap(true, Ordering::Relaxed) {
            let path = show_path(&self.path(item_number));
            self.warn_text(format!(
                "the file system of {path} does not preserve permissions: its mode is {actual_mode:o}, not {expected_mode:o}"
            ));
        }
    }

    /// Sets the metadata of every restored directory, deepest first, because work inside a directory changes
    /// its times.
    pub(crate) fn finish_dirs(&self) {
        let mut dirs = self.dirs();
        for number in (0..self.plan.items.len()).rev() {
            let item = self.plan.items.get(number);
            if item.kind != EntryKind::Dir
                || !matches!(item.action, EntryAction::Create | EntryAction::Update | EntryAction::Metadata)
            {
                continue;
            }
            if self.is_stopped() || self.has_failed(number) {
                continue;
            }
            let metadata = self.metadata_for(number, item.action == EntryAction::Create);
            match dirs.get(number) {
                Ok(dir) => self.record_metadata_errors(number, &dir.set_attributes(&metadata.attributes())),
                Err(error) => self.fail(number, &error),
            }
        }
        self.finish_root();
    }

    /// Denies others access to a target that we created, until it has its final metadata.
    pub(crate) fn restrict_new_target(&self) {
        if self.plan.root.is_some() && self.plan.creates_target {
            let root = self.target.root();
            self.warn_all(
                root.set_attributes(&FileAttributes { mode12: Some(0o700), ..FileAttributes::default() }),
            );
            self.warn_all(root.drop_default_acl().err().into_iter().collect());
        }
    }

    /// Sets the metadata of the target itself.
    fn finish_root(&self) {
        let Some(entry) = &self.plan.root else { return };
        let (uid, gid) = self.resolver.resolve(&EntryOwner::of(entry));
        let (mode, xattrs) = if self.options.xattrs {
            (entry.mode, self.with_local_accounts(&entry.xattrs))
        } else {
            (mode_without_acl(entry.mode, &entry.xattrs), Cow::default())
        };
        let attributes = FileAttributes {
            uid,
            gid,
            mode12: Some(mode),
            keep_setid: true,
            mtime: Some(entry.mtime),
            atime: entry.atime,
            xattrs: Some(&xattrs),
            flags: (entry.flags != 0).then_some(entry.flags),
        };
        let root = self.target.root();
        self.record_metadata_errors(ROOT, &root.set_attributes(&attributes));
        if let Ok(stat) = root.handle().stat()
            && stat.mtime.seconds.abs_diff(entry.mtime.seconds) > GRANULARITY_MAX_SECONDS
        {
            self.record_incomplete(ROOT, wrong_date_message(entry.mtime, stat.mtime));
        }
    }
}
