//! The end of a restore: makes the written data durable, and summarises.

use std::collections::HashMap;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use crate::base::error_kind::chain;
use crate::repo::tree::EntryKind;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::EntryAction;
use crate::restore::previous::receipt::RestoreReceipt;
use crate::restore::summary::{EntryFailure, RestoreSummary, SCHEMA};
use crate::sys::capabilities::times::KernelTime;
use crate::sys::error::{SysResult, show_path};
use crate::sys::mounts::{MountEntry, MountTable};

impl RestoreRun<'_> {
    /// Syncs the file systems that the plan wrote to: the target's, those reached through followed links, and
    /// those mounted below the target. Others are skipped, because a network file system may hang.
    pub(crate) fn sync_file_systems(&self) -> SysResult<()> {
        self.target.root().sync_file_system()?;
        self.linked_dirs.values().try_for_each(|dir| dir.sync_file_system())?;
        let target = fs::canonicalize(&self.plan.target).unwrap_or_else(|_| self.plan.target.clone());
        let mount_table = MountTable::read()?;
        let mut mounts: HashMap<Vec<u8>, &MountEntry> = HashMap::new();
        for mount in mount_table.mounts_at_or_below(&target) {
            if let Ok(relative) = mount.mount_point.strip_prefix(&target) {
                mounts.insert([b"/", relative.as_os_str().as_bytes()].concat(), mount);
            }
        }
        let items = &self.plan.items;
        for number in 0..items.len() {
            if mounts.is_empty() {
                break;
            }
            let item = items.get(number);
            let is_used = item.kind == EntryKind::Dir && item.action != EntryAction::Refuse;
            let mount = is_used.then(|| mounts.remove(&items.path(number))).flatten();
            if let Some(Err(error)) = mount.map(MountEntry::sync) {
                self.fail(number, &error);
            }
        }
        Ok(())
    }

    /// Records which files are as in the snapshot; the last change was made before `ended`.
    pub(crate) fn write_receipt(&self, ended: KernelTime) {
        let (items, fingerprints) = (&self.plan.items, &self.plan.receipt_files);
        if fingerprints.is_empty() || !self.target.root().handle().capabilities().tracks_changes() {
            return;
        }
        let is_restored = |number: u32| {
            let is_untouched = matches!(
                items.get(number).action,
                EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost
            );
            !is_untouched && !self.has_failed(number)
        };
        let files = fingerprints.iter().filter(|(number, _)| is_restored(*number));
        let files = files.map(|(number, fingerprint)| (items.get(*number).parent, *fingerprint));
        let mut dirs = self.dirs();
        let stat_dir = |number| dirs.get(number).and_then(|dir| dir.handle().stat()).ok();
        RestoreReceipt::write((self.options, &self.source.repository_id()), ended, files, stat_dir);
    }

    /// Removes the journal and returns the summary.
    pub(crate) fn finish(self, verified: Option<u64>, started: Instant) -> RestoreSummary {
        let plan = self.plan;
        let items = &plan.items;
        let display_path = |number: u32| show_path(&items.path(number));
        let refused = (0..items.len()).filter(|number| items.get(*number).action == EntryAction::Refuse);
        let refusals: Vec<EntryFailure> = refused
            .map(|number| {
                let why = items.extra(number).and_then(|extra| extra.reason.clone()).unwrap_or_default();
                EntryFailure { path: display_path(number), why, damage: false }
            })
            .collect();
        let failures = std::mem::take(&mut *self.failures.lock().unwrap_or_else(PoisonError::into_inner));
        let failed = failures
            .into_iter()
            .map(|(number, (why, damage))| EntryFailure { path: display_path(number), why, damage })
            .chain(std::mem::take(&mut *self.delete_failures.lock().unwrap_or_else(PoisonError::into_inner)))
            .collect();
        let incomplete = self.all_incomplete();
        let (mut warnings, mut warning_count) =
            std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner));
        if let Err(error) = self.journal.remove() {
            warnings.push(chain(&error));
            warning_count += 1;
        }
        let counts = plan.counts();
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let existing_dirs = items.list().iter().filter(|item| item.kind == EntryKind::Dir);
        let existing_dir_count =
            existing_dirs.filter(|item| item.action == EntryAction::Metadata).count() as u64;
        let is_hard_link =
            |number: &u32| items.extra(*number).is_some_and(|extra| extra.hard_link_target.is_some());
        let existing_link_count = (0..items.len())
            .filter(is_hard_link)
            .filter(|number| items.get(*number).action == EntryAction::Metadata)
            .count() as u64;
        RestoreSummary {
            schema: SCHEMA,
            snapshot: plan.snapshot,
            target: plan.target.to_string_lossy().into_owned(),
            files: load(&self.counters.files),
            dirs: load(&self.counters.dirs) + existing_dir_count,
            others: load(&self.counters.special_files),
            unchanged: counts.unchanged + counts.metadata - existing_dir_count - existing_link_count
                + load(&self.counters.unchanged),
            kept: counts.kept,
            deleted: load(&self.counters.deleted),
            refused: counts.refuse,
            refusals,
            failed,
            incomplete: incomplete.named,
            incomplete_count: incomplete.count,
            unmatched: plan.unmatched_includes.clone(),
            warnings,
            warning_count,
            written_bytes: load(&self.counters.written_bytes),
            fetched_bytes: load(&self.counters.fetched_bytes),
            requests: load(&self.counters.requests),
            reused_bytes: load(&self.counters.reused_bytes),
            verified,
            duration_seconds: started.elapsed().as_secs_f64(),
            resumed: plan.resumes,
        }
    }
}
