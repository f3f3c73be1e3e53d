//! The state that the steps of a restore share: the plan, the open target, progress and failures.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::base::error_kind::chain;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::restore::error::RestoreError;
use crate::restore::execute::dirs::{DirCache, LinkedDirs, open_linked_dirs};
use crate::restore::options::RestoreOptions;
use crate::restore::plan::RestorePlan;
use crate::restore::plan::items::EntryAction;
use crate::restore::plan::owners::{AclMapping, OwnerResolver, ResolvedOwner};
use crate::restore::previous::journal::{RestoreJournal, path_hash};
use crate::restore::source::RestoreSource;
use crate::restore::summary::{EntryFailure, at_target};
use crate::sys::error::SysError;
use crate::sys::target::{TargetRoot, UnlockedEntry};
use crate::sys::{parallel, process};

/// Maximum warnings kept; the rest are only counted.
pub(in crate::restore) const WARNINGS_MAX: usize = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum WriteMode {
    /// Under its own name, if the file did not exist.
    #[default]
    New,
    /// Under a temporary name, and renamed when complete.
    Replace,
    /// Into the existing file.
    InPlace,
}

/// The state of a file that is written in several steps.
#[derive(Debug, Default)]
pub(crate) struct PartialFile {
    pub mode: WriteMode,
    /// The open file, unless too many are open.
    pub file: Option<Arc<File>>,
    /// True once the file was created or written to.
    pub is_started: bool,
    /// True if the file must be synced to detect write errors.
    pub needs_sync: bool,
    /// The error of a file that had to be closed in between.
    pub sync_error: Option<io::Error>,
}

pub(crate) type PartialFiles = Mutex<HashMap<u32, Arc<Mutex<PartialFile>>>>;

/// Why each entry is incomplete; the reason is empty for entries beyond `NAMED_MAX`.
pub(crate) type IncompleteReasons = BTreeMap<u32, String>;

#[derive(Debug, Default)]
pub(crate) struct RestoreCounters {
    pub(in crate::restore) files: AtomicU64,
    pub dirs: AtomicU64,
    /// Links and special files created.
    pub special_files: AtomicU64,
    /// Entries that already matched the snapshot.
    pub unchanged: AtomicU64,
    pub deleted: AtomicU64,
    pub(in crate::restore) written_bytes: AtomicU64,
    pub(in crate::restore) fetched_bytes: AtomicU64,
    pub(in crate::restore) requests: AtomicU64,
    /// Bytes reused from existing files.
    pub reused_bytes: AtomicU64,
}

impl RestoreCounters {
    pub(crate) fn record_fetch(&self, bytes: u64) {
        self.fetched_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.requests.fetch_add(1, Ordering::Relaxed);
    }
}

/// The state that all steps share.
pub(crate) struct RestoreRun<'a> {
    pub source: &'a dyn RestoreSource,
    pub plan: &'a RestorePlan,
    /// The options that the plan was made with.
    pub options: &'a RestoreOptions,
    /// User and group on this machine, by owner number.
    pub resolved_owners: Arc<[ResolvedOwner]>,
    /// Resolves owners that are not in the plan.
    pub resolver: OwnerResolver,
    pub acl_mapping: AclMapping,
    /// The default user and group of new files; `None` if files may inherit a directory's group.
    pub default_owner: Option<(u32, u32)>,
    pub workers: usize,
    /// The journal, which lists the finished files.
    pub journal: RestoreJournal,
    /// Files being written in several steps.
    pub partial_files: PartialFiles,
    /// Number of placements still to be written, by item.
    pub remaining_placements: Vec<AtomicU32>,
    pub counters: RestoreCounters,
    pub target: TargetRoot,
    /// Directories reached through symbolic links.
    pub linked_dirs: LinkedDirs,
    /// This process's limit on open files.
    pub open_files_max: usize,
    /// Ancestor directories that were temporarily made writable.
    pub unlocked_dirs: Mutex<Vec<UnlockedEntry>>,
    /// Marks existing files that were compared and already match, so they need no verification.
    pub already_matching: Vec<AtomicBool>,
    /// Entries that lack some of their metadata.
    pub incomplete: Mutex<IncompleteReasons>,
    /// True once the user knows that the target drops permissions.
    pub warned_about_modes: AtomicBool,
    /// Extraneous files that could not be deleted.
    pub delete_failures: Mutex<Vec<EntryFailure>>,
    pub(in crate::restore) monitor: &'a dyn Monitor,
    interrupt: &'a Interrupt,
    is_halted: AtomicBool,
    halt_error: Mutex<Option<RestoreError>>,
    failed: Vec<AtomicBool>,
    pub(in crate::restore) failures: Mutex<BTreeMap<u32, (String, bool)>>,
    pub(in crate::restore) warnings: Mutex<(Vec<String>, u64)>,
}

impl<'a> RestoreRun<'a> {
    pub(in crate::restore) fn begin(
        source: &'a dyn RestoreSource,
        plan: &'a RestorePlan,
        options: &'a RestoreOptions,
        monitor: &'a dyn Monitor,
        interrupt: &'a Interrupt,
    ) -> Result<Self, RestoreError> {
        let open_files_max = process::raise_open_files_limit();
        let target = TargetRoot::create(&options.target).map_err(RestoreError::Target)?;
        // A newly created target may inherit its group from a parent that the plan has not seen.
        let root_stat = target.root().handle().stat().map_err(RestoreError::Target)?;
        let has_own_group = root_stat.mode12 & 0o2000 == 0 && root_stat.gid == process::uid_and_gid().1;
        let default_owner = (has_own_group && !plan.inherits_group).then(process::uid_and_gid);
        let items = &plan.items;
        let kept = (0..items.len())
            .filter(|number| items.get(*number).action == EntryAction::Kept)
            .map(|number| path_hash(&items.path(number)));
        let journal = RestoreJournal::open(&plan.journal_path, plan.resumes, plan.creates_target, kept);
        let resolver = OwnerResolver::new(&options.owners);
        let acl_names = if options.xattrs { items.acl_names(plan.root.as_ref()) } else { Vec::new() };
        let account_warnings = resolver.warnings(items.owners(), &acl_names);
        let (linked_dirs, unreachable) = open_linked_dirs(&target, items);
        let run = Self {
            source,
            plan,
            options,
            resolved_owners: resolver.resolve_all(items.owners()),
            acl_mapping: resolver.acl_mapping(&acl_names),
            resolver,
            default_owner,
            workers: parallel::worker_count(options.workers),
            journal,
            partial_files: PartialFiles::default(),
            remaining_placements: items.list().iter().map(|item| AtomicU32::new(item.chunk_count)).collect(),
            counters: RestoreCounters::default(),
            target,
            linked_dirs,
            open_files_max: usize::try_from(open_files_max).unwrap_or(usize::MAX),
            unlocked_dirs: Mutex::default(),
            already_matching: items.list().iter().map(|_| AtomicBool::new(false)).collect(),
            incomplete: Mutex::default(),
            warned_about_modes: AtomicBool::new(false),
            delete_failures: Mutex::default(),
            monitor,
            interrupt,
            is_halted: AtomicBool::new(false),
            halt_error: Mutex::default(),
            failed: items.list().iter().map(|_| AtomicBool::new(false)).collect(),
            failures: Mutex::default(),
            warnings: Mutex::new((plan.warnings().to_vec(), plan.warnings().len() as u64)),
        };
        for number in (0..items.len()).filter(|number| items.get(*number).action == EntryAction::Lost) {
            let reason = items.extra(number).and_then(|extra| extra.reason.clone()).unwrap_or_default();
            run.fail_with_reason(number, reason, true);
        }
        unreachable.iter().for_each(|(number, error)| run.fail(*number, error));
        plan.warnings().iter().for_each(|warning| monitor.event(MonitorEvent::Warning(warning)));
        account_warnings.into_iter().for_each(|warning| run.warn_text(warning));
        run.restrict_new_target();
        Ok(run)
    }

    pub(crate) fn dirs(&self) -> DirCache<'_> {
        DirCache::new(
            &self.target,
            &self.plan.items,
            &self.linked_dirs,
            self.open_files_max / (8 * self.workers),
        )
    }

    /// True if all work must stop.
    pub(crate) fn is_stopped(&self) -> bool {
        if self.is_halted.load(Ordering::Relaxed) {
            return true;
        }
        if self.interrupt.is_set() {
            self.stop(RestoreError::Interrupted);
            return true;
        }
        false
    }

    /// Stops all work. Only the first error is reported.
    pub(crate) fn stop(&self, error: RestoreError) {
        let mut halt_error = self.halt_error.lock().unwrap_or_else(PoisonError::into_inner);
        halt_error.get_or_insert(error);
        self.is_halted.store(true, Ordering::Relaxed);
    }

    /// Returns the error that stopped the restore, if any.
    pub(crate) fn check_stopped(&self) -> Result<(), RestoreError> {
        if !self.is_stopped() {
            return Ok(());
        }
        let mut halt_error = self.halt_error.lock().unwrap_or_else(PoisonError::into_inner);
        Err(halt_error.take().unwrap_or(RestoreError::Interrupted))
    }

    /// Marks an entry as failed after a system error; a full disk aborts the whole restore.
    pub(crate) fn fail(&self, item_number: u32, error: &SysError) {
        if matches!(error.io_kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
            let source = io::Error::from(error.io_kind());
            self.stop(RestoreError::TargetFull(SysError::new(error.op, error.path.clone(), source)));
        }
        self.fail_with_reason(item_number, chain(error), false);
    }

    /// Marks an entry as failed, keeping the first reason. `is_damage` is true if the repository is at fault.
    pub(crate) fn fail_with_reason(&self, item_number: u32, reason: String, is_damage: bool) {
        self.failed[item_number as usize].store(true, Ordering::Release);
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        failures.entry(item_number).or_insert((reason, is_damage));
    }

    pub(crate) fn has_failed(&self, item_number: u32) -> bool {
        self.failed[item_number as usize].load(Ordering::Acquire)
    }

    /// True if the entry failed because the repository is damaged.
    pub(crate) fn is_damage(&self, item_number: u32) -> bool {
        let failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        failures.get(&item_number).is_some_and(|(_, damage)| *damage)
    }

    /// Adds a warning about an error that does not affect file contents.
    pub(crate) fn warn(&self, error: &SysError) {
        self.warn_text(chain(error));
    }

    /// Adds a free-text warning.
    pub(crate) fn warn_text(&self, text: String) {
        self.monitor.event(MonitorEvent::Warning(&text));
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.1 += 1;
        if warnings.0.len() < WARNINGS_MAX {
            warnings.0.push(text);
        }
    }

    pub(crate) fn warn_all(&self, errors: Vec<SysError>) {
        errors.iter().for_each(|error| self.warn(error));
    }

    /// The whole path of an entry, for messages.
    pub(crate) fn path(&self, item_number: u32) -> Vec<u8> {
        at_target(&self.plan.target, &self.plan.items.path(item_number))
    }

    /// True if the plan updates an existing entry.
    pub(crate) fn is_update(&self, item_number: u32) -> bool {
        self.plan.items.get(item_number).action == EntryAction::Update
    }

    /// Counts and reports written files and bytes.
    pub(crate) fn advance(&self, files: u64, bytes: u64) {
        self.counters.written_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.monitor.event(MonitorEvent::Advance { files, bytes });
    }

    /// Counts a finished file and adds it to the journal.
    pub(crate) fn record_finished_file(&self, item_number: u32) {
        self.counters.files.fetch_add(1, Ordering::Relaxed);
        self.record_done(item_number);
    }

    /// Counts a file that was planned for update but already matched.
    pub(crate) fn count_matching(&self, item_number: u32) {
        self.already_matching[item_number as usize].store(true, Ordering::Relaxed);
        self.counters.unchanged.fetch_add(1, Ordering::Relaxed);
        self.monitor
            .event(MonitorEvent::Advance { files: 1, bytes: self.plan.items.content_bytes(item_number) });
        self.record_done(item_number);
    }

    fn record_done(&self, item_number: u32) {
        let item = self.plan.items.get(item_number);
        self.journal.record_done(&self.plan.items.path(item_number), item.size, item.mtime);
    }
}
