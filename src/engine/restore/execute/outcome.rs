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
        let here = MountTable::read()?;
        let mut mounts: HashMap<Vec<u8>, &MountEntry> = HashMap::new();
        for mount in here.at_or_below(&target) {
            if let Ok(below) = mount.point.strip_prefix(&target) {
                mounts.insert([b"/", below.as_os_str().as_bytes()].concat(), mount);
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
        let (items, fingerprints) = (&self.plan.items, &self.plan.for_receipt);
        if fingerprints.is_empty() || !self.target.root().handle().capabilities().tracks_changes() {
            return;
        }
        let is_right = |number: u32| {
            let is_left = matches!(
                items.get(number).action,
                EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost
            );
            !is_left && !self.has_failed(number)
        };
        let files = fingerprints.iter().filter(|(number, _)| is_right(*number));
        let files = files.map(|(number, fingerprint)| (items.get(*number).parent, *fingerprint));
        let mut dirs = self.dirs();
        let stat_dir = |number| dirs.get(number).and_then(|dir| dir.handle().stat()).ok();
        RestoreReceipt::write((self.options, &self.source.repository_id()), ended, files, stat_dir);
    }

    /// Removes the journal and returns the summary.
    pub(crate) fn finish(self, verified: Option<u64>, started: Instant) -> RestoreSummary {
        let plan = self.plan;
        let items = &plan.items;
        let shown = |number: u32| show_path(&items.path(number));
        let refused = (0..items.len()).filter(|number| items.get(*number).action == EntryAction::Refuse);
        let refusals: Vec<EntryFailure> = refused
            .map(|number| {
                let why = items.extra(number).and_then(|extra| extra.reason.clone()).unwrap_or_default();
                EntryFailure { path: shown(number), why, damage: false }
            })
            .collect();
        let failures = std::mem::take(&mut *self.failures.lock().unwrap_or_else(PoisonError::into_inner));
        let failed = failures
            .into_iter()
            .map(|(number, (why, damage))| EntryFailure { path: shown(number), why, damage })
            .chain(std::mem::take(&mut *self.undeleted.lock().unwrap_or_else(PoisonError::into_inner)))
            .collect();
        let incomplete = self.all_incomplete();
        let (mut warnings, mut warning_count) =
            std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner));
        if let Err(error) = self.journal.remove() {
            warnings.push(chain(&error));
            warning_count += 1;
        }
        let counts = plan.counts();
        let counted = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let dirs_there = items.list().iter().filter(|item| item.kind == EntryKind::Dir);
        let dirs_there = dirs_there.filter(|item| item.action == EntryAction::Metadata).count() as u64;
        let links = |number: &u32| items.extra(*number).is_some_and(|extra| extra.link_to.is_some());
        let links_there = (0..items.len())
            .filter(links)
            .filter(|number| items.get(*number).action == EntryAction::Metadata)
            .count() as u64;
        RestoreSummary {
            schema: SCHEMA,
            snapshot: plan.snapshot,
            target: plan.target.to_string_lossy().into_owned(),
            files: counted(&self.counters.files),
            dirs: counted(&self.counters.dirs) + dirs_there,
            others: counted(&self.counters.others),
            unchanged: counts.unchanged + counts.metadata - dirs_there - links_there
                + counted(&self.counters.unchanged),
            kept: counts.kept,
            deleted: counted(&self.counters.deleted),
            refused: counts.refuse,
            refusals,
            failed,
            incomplete: incomplete.named,
            incomplete_count: incomplete.count,
            unmatched: plan.unmatched.clone(),
            warnings,
            warning_count,
            written_bytes: counted(&self.counters.written),
            fetched_bytes: counted(&self.counters.fetched),
            requests: counted(&self.counters.requests),
            reused_bytes: counted(&self.counters.reused),
            verified,
            duration_seconds: started.elapsed().as_secs_f64(),
            resumed: plan.resumes,
        }
    }
}
