//! Notices directories whose disks are missing, by comparing them with the previous backup.

use crate::backup::assemble::Assembler;
use crate::repo::tree::decode_entry;
use crate::sources::files_cache::{EntryRecord, StatKey};
use crate::sources::scanned::SourceDir;
use crate::sys::error::show_path;
use crate::text::format;

/// Start of the reason given for a directory whose disk may be missing.
const EMPTIED_PREFIX: &str = "it is empty and";
const UNMOUNTED_MESSAGE: &str = "the disk that earlier backups found here is missing";
const ADVICE: &str = "is it mounted? If the change is intended, back up once with --force";

impl Assembler<'_, '_, '_> {
    /// Reports a former mount point whose disk is no longer mounted, even if files have been written there
    /// since, and returns true if so. Every backup repeats the report until the disk is back, or `--force`
    /// confirms that it was removed on purpose.
    pub(super) fn report_missing_mount(
        &self,
        scanned: &mut SourceDir,
        path: &[u8],
        old: Option<EntryRecord<'_>>,
        key: StatKey,
    ) -> bool {
        let Some(old) = old.filter(|_| !key.is_mount_root() && !self.context.options.force) else {
            return false;
        };
        let is_missing = if old.key.is_mount_root() {
            let old_dir = self.context.files_cache.and_then(|files_cache| files_cache.directory(path));
            // Compare inodes, because a sandbox such as systemd's bind-mounts directories onto themselves.
            let is_different_dir = old.key.ino() != key.ino() || scanned.is_empty();
            is_different_dir && old_dir.is_some_and(|before| before.entry_count > 0)
        } else {
            // Searching is much cheaper than decoding every directory's line.
            str::from_utf8(old.stored_line).is_ok_and(|line| line.contains(UNMOUNTED_MESSAGE))
                && decode_entry(old.stored_line, 1)
                    .is_ok_and(|old| old.fault.as_deref() == Some(UNMOUNTED_MESSAGE))
        };
        if is_missing {
            self.context.tracker.record_missing(path, &format!("{UNMOUNTED_MESSAGE}; {ADVICE}"));
            scanned.incomplete_reason = Some(UNMOUNTED_MESSAGE.into());
        }
        is_missing
    }

    /// Reports a source that has become empty, usually because its disk is not mounted. Every backup repeats
    /// the report until the data is back or `--force` accepts the change. The fault stops a restore from
    /// emptying the disk, and keeps the last snapshot with the files as the last complete one.
    pub(super) fn report_emptied_source(
        &self,
        scanned: &mut SourceDir,
        path: &[u8],
        old: Option<EntryRecord<'_>>,
        is_source: bool,
    ) {
        let is_suspect = is_source && scanned.is_empty() && !self.context.options.force;
        let Some(files_cache) = self.context.files_cache.filter(|_| is_suspect) else { return };
        let count = files_cache.directory(path).map_or(0, |directory| directory.entry_count);
        let fault = old.and_then(|old| decode_entry(old.stored_line, 1).ok()?.fault);
        let message = if count > 0 {
            let old_count_text = format::pluralize(count as u64, "entry", "entries");
            format!("{EMPTIED_PREFIX} had {old_count_text} at an earlier backup")
        } else if let Some(fault) = fault.filter(|fault| fault.starts_with(EMPTIED_PREFIX)) {
            fault
        } else if files_cache.header.missing.contains(&show_path(path)) {
            format!("{EMPTIED_PREFIX} was missing at an earlier backup")
        } else {
            return;
        };
        let hint = "If the directory is often empty, put a file such as .keep in it";
        self.context.tracker.record_missing(path, &format!("{message}; {ADVICE}. {hint}"));
        scanned.incomplete_reason = Some(message);
    }
}
