//! Executes a plan: the order of the steps, and the state they share.
//!
//! The steps, in order: make directories writable, delete strays, create directories, create entries without
//! contents, compare existing files, write contents, create hard links, verify, set immutable and append-only
//! flags, set directory metadata (deepest first), and check timestamps that the target may be unable to
//! store.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use crate::base::error_kind::chain;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::restore::access::{LinkedDirs, open_ways};
use crate::restore::content::Slots;
use crate::restore::dirs::Dirs;
use crate::restore::error::RestoreError;
use crate::restore::fetch;
use crate::restore::in_use;
use crate::restore::incomplete::Reasons;
use crate::restore::items::Action;
use crate::restore::journal::{Journal, path_hash};
use crate::restore::options::RestoreOptions;
use crate::restore::owners::{Ids, Resolver};
use crate::restore::plan::RestorePlan;
use crate::restore::schedule::Schedule;
use crate::restore::source::Source;
use crate::restore::summary::{Failure, RestoreSummary};
use crate::sys::error::SysError;
use crate::sys::parallel;
use crate::sys::process;
use crate::sys::target::{OpenedUp, Target};

/// Maximum warnings kept; the rest are only counted.
const WARNINGS_MAX: usize = 1000;

#[derive(Debug, Default)]
pub struct Counters {
    pub(super) files: AtomicU64,
    pub dirs: AtomicU64,
    /// Links and special files created.
    pub others: AtomicU64,
    /// Entries that already matched the snapshot.
    pub unchanged: AtomicU64,
    pub deleted: AtomicU64,
    pub(super) written: AtomicU64,
    pub(super) fetched: AtomicU64,
    pub(super) requests: AtomicU64,
    /// Bytes reused from existing files.
    pub reused: AtomicU64,
}

impl Counters {
    pub fn fetched(&self, bytes: u64) {
        self.fetched.fetch_add(bytes, Ordering::Relaxed);
        self.requests.fetch_add(1, Ordering::Relaxed);
    }
}

/// The state that all steps share.
pub struct Run<'a> {
    pub source: &'a dyn Source,
    pub plan: &'a RestorePlan,
    /// The options that the plan was made with.
    pub options: &'a RestoreOptions,
    /// User and group on this machine, by owner number.
    pub ids: Arc<[Ids]>,
    /// Resolves owners that are not in the plan.
    pub resolver: Resolver,
    /// The default user and group of new files; `None` if files may inherit a directory's group.
    pub own: Option<(u32, u32)>,
    pub workers: usize,
    /// The journal, which lists the finished files.
    pub journal: Journal,
    /// Files being written in several steps.
    pub slots: Slots,
    /// Number of placements still to be written, by item.
    pub remaining: Vec<AtomicU32>,
    pub counters: Counters,
    pub target: Target,
    /// Directories reached through symbolic links.
    pub ways: LinkedDirs,
    /// This process's limit on open files.
    pub open_files_max: usize,
    /// Ancestor directories that were temporarily made writable.
    pub opened: Mutex<Vec<OpenedUp>>,
    /// Marks existing files that were compared and already match, so they need no verification.
    pub right: Vec<AtomicBool>,
    /// Entries that lack some of their metadata.
    pub incomplete: Mutex<Reasons>,
    /// Strays that could not be deleted.
    pub undeleted: Mutex<Vec<Failure>>,
    monitor: &'a dyn Monitor,
    interrupt: &'a Interrupt,
    halted: AtomicBool,
    why_halted: Mutex<Option<RestoreError>>,
    failed: Vec<AtomicBool>,
    pub(super) failures: Mutex<BTreeMap<u32, (String, bool)>>,
    pub(super) warnings: Mutex<(Vec<String>, u64)>,
}

/// Executes `plan`, with the options that it was made with.
pub fn execute(
    source: &dyn Source,
    plan: &RestorePlan,
    options: &RestoreOptions,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<RestoreSummary, RestoreError> {
    if plan.target != options.target {
        return Err(RestoreError::OtherPlan);
    }
    plan.need_warm()?;
    let used = in_use::databases(plan);
    if !used.is_empty() {
        return Err(RestoreError::InUse { used });
    }
    let started = Instant::now();
    let run = Run::begin(source, plan, options, monitor, interrupt)?;
    let verified = match run.steps() {
        Ok(verified) => verified,
        Err(error) => {
            run.give_up_all();
            run.close_again();
            run.journal.flush()?;
            return Err(error);
        }
    };
    if options.sync {
        monitor.event(Event::Stage("synchronising"));
        run.sync_file_systems().map_err(RestoreError::Target)?;
    }
    Ok(run.finish(verified, started))
}

impl<'a> Run<'a> {
    fn begin(
        source: &'a dyn Source,
        plan: &'a RestorePlan,
        options: &'a RestoreOptions,
        monitor: &'a dyn Monitor,
        interrupt: &'a Interrupt,
    ) -> Result<Self, RestoreError> {
        let open_files_max = process::raise_open_files_limit();
        let target = Target::create(&options.target).map_err(RestoreError::Target)?;
        // A newly created target may inherit its group from a parent that the plan has not seen.
        let top = target.root().handle().stat().map_err(RestoreError::Target)?;
        let has_own_group = top.mode12 & 0o2000 == 0 && top.gid == process::own_ids().1;
        let own = (has_own_group && !plan.inherits_group).then(process::own_ids);
        let items = &plan.items;
        let kept = (0..items.len())
            .filter(|number| items.get(*number).action == Action::Kept)
            .map(|number| path_hash(&items.path(number)));
        let journal = Journal::open(&plan.journal, plan.resumes, plan.makes_target, kept)?;
        let resolver = Resolver::new(&options.owners);
        let (ways, unreachable) = open_ways(&target, items);
        let run = Self {
            source,
            plan,
            options,
            ids: resolver.resolve_all(items.owners()),
            resolver,
            own,
            workers: parallel::workers(options.workers),
            journal,
            slots: Slots::default(),
            remaining: items.list().iter().map(|item| AtomicU32::new(item.chunk_count)).collect(),
            counters: Counters::default(),
            target,
            ways,
            open_files_max: usize::try_from(open_files_max).unwrap_or(usize::MAX),
            opened: Mutex::default(),
            right: items.list().iter().map(|_| AtomicBool::new(false)).collect(),
            incomplete: Mutex::default(),
            undeleted: Mutex::default(),
            monitor,
            interrupt,
            halted: AtomicBool::new(false),
            why_halted: Mutex::default(),
            failed: items.list().iter().map(|_| AtomicBool::new(false)).collect(),
            failures: Mutex::default(),
            warnings: Mutex::new((plan.warnings().to_vec(), plan.warnings().len() as u64)),
        };
        for number in (0..items.len()).filter(|number| items.get(*number).action == Action::Lost) {
            let why = items.extra(number).and_then(|extra| extra.reason.clone()).unwrap_or_default();
            run.fail_text(number, why, true);
        }
        unreachable.iter().for_each(|(number, error)| run.fail(*number, error));
        plan.warnings().iter().for_each(|warning| monitor.event(Event::Warning(warning)));
        run.close_new_target();
        Ok(run)
    }

    fn steps(&self) -> Result<Option<u64>, RestoreError> {
        let counts = self.plan.counts();
        self.monitor.event(Event::Stage("restoring"));
        self.monitor.event(Event::Total { files: counts.files, bytes: counts.restore_bytes });
        self.open_up();
        self.delete();
        self.check_stopped()?;
        self.make_dirs();
        self.check_stopped()?;
        self.make_nodes();
        self.check_stopped()?;
        let wanted = self.compare();
        self.check_stopped()?;
        match wanted {
            None => fetch::write_all(self, &self.plan.schedule)?,
            Some(wanted) => {
                let items = &self.plan.items;
                let is_wanted = |at: usize| wanted[at].load(Ordering::Relaxed);
                for (number, left) in self.remaining.iter().enumerate() {
                    let (first, list) = items.placements_of(number as u32);
                    let count = (first..first + list.len()).filter(|at| is_wanted(*at)).count();
                    left.store(count as u32, Ordering::Relaxed);
                }
                let (blocks, options) = (&self.plan.blocks, self.options);
                let (gap, most) = (options.gap_bytes, options.span_max_bytes);
                let schedule = Schedule::new(blocks, items.placements(), is_wanted, gap, most);
                fetch::write_all(self, &schedule)?;
            }
        }
        self.part_from_old_files();
        self.make_links();
        self.check_stopped()?;
        let verified = self.options.verify.then(|| {
            self.monitor.event(Event::Stage("verifying"));
            self.verify()
        });
        self.check_stopped()?;
        self.lock_files();
        self.finish_dirs();
        self.close_again();
        self.check_stopped()?;
        self.check_times();
        Ok(verified)
    }

    pub fn dirs(&self) -> Dirs<'_> {
        Dirs::new(&self.target, &self.plan.items, &self.ways, self.open_files_max / (8 * self.workers))
    }

    /// True if all work must stop.
    pub fn stopped(&self) -> bool {
        if self.halted.load(Ordering::Relaxed) {
            return true;
        }
        if self.interrupt.is_set() {
            self.stop(RestoreError::Interrupted);
            return true;
        }
        false
    }

    /// Stops all work. Only the first error is reported.
    pub fn stop(&self, error: RestoreError) {
        let mut why = self.why_halted.lock().unwrap_or_else(PoisonError::into_inner);
        why.get_or_insert(error);
        self.halted.store(true, Ordering::Relaxed);
    }

    /// Returns the error that stopped the restore, if any.
    pub fn check_stopped(&self) -> Result<(), RestoreError> {
        if !self.stopped() {
            return Ok(());
        }
        let mut why = self.why_halted.lock().unwrap_or_else(PoisonError::into_inner);
        Err(why.take().unwrap_or(RestoreError::Interrupted))
    }

    /// Marks an entry as failed after a system error; a full disk aborts the whole restore.
    pub fn fail(&self, number: u32, error: &SysError) {
        if matches!(error.io_kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
            let source = io::Error::from(error.io_kind());
            self.stop(RestoreError::Full(SysError::new(error.op, error.path.clone(), source)));
        }
        self.fail_text(number, chain(error), false);
    }

    /// Marks an entry as failed, keeping the first reason. `damage` is true if the repository is at fault.
    pub fn fail_text(&self, number: u32, why: String, damage: bool) {
        self.failed[number as usize].store(true, Ordering::Release);
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        failures.entry(number).or_insert((why, damage));
    }

    pub fn has_failed(&self, number: u32) -> bool {
        self.failed[number as usize].load(Ordering::Acquire)
    }

    /// True if the entry failed because the repository is damaged.
    pub fn is_damage(&self, number: u32) -> bool {
        let failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        failures.get(&number).is_some_and(|(_, damage)| *damage)
    }

    /// Adds a warning about an error that does not affect file contents.
    pub fn warn(&self, error: &SysError) {
        self.note(chain(error));
    }

    /// Adds a free-text warning.
    pub fn note(&self, text: String) {
        self.monitor.event(Event::Warning(&text));
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.1 += 1;
        if warnings.0.len() < WARNINGS_MAX {
            warnings.0.push(text);
        }
    }

    pub fn warn_all(&self, errors: Vec<SysError>) {
        errors.iter().for_each(|error| self.warn(error));
    }

    /// True if the plan updates an existing entry.
    pub fn updates(&self, number: u32) -> bool {
        self.plan.items.get(number).action == Action::Update
    }

    /// Counts and reports written files and bytes.
    pub fn advance(&self, files: u64, bytes: u64) {
        self.counters.written.fetch_add(bytes, Ordering::Relaxed);
        self.monitor.event(Event::Advance { files, bytes });
    }

    /// Counts a finished file and adds it to the journal.
    pub fn finished_file(&self, number: u32) {
        self.counters.files.fetch_add(1, Ordering::Relaxed);
        self.note_done(number);
    }

    /// Counts a file that was planned for update but already matched.
    pub fn found_right(&self, number: u32) {
        self.right[number as usize].store(true, Ordering::Relaxed);
        self.counters.unchanged.fetch_add(1, Ordering::Relaxed);
        self.monitor.event(Event::Advance { files: 1, bytes: self.plan.items.content_bytes(number) });
        self.note_done(number);
    }

    fn note_done(&self, number: u32) {
        let item = self.plan.items.get(number);
        if let Err(error) = self.journal.done(&self.plan.items.path(number), item.size, item.mtime) {
            self.stop(error);
        }
    }
}
