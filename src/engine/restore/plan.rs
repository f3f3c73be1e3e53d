//! The plan: what a restore will do, as data. Planning changes nothing, anywhere.
//!
//! No file is written before the plan is complete, even to an empty target. A block holds files from all over the tree,
//! most of all in an old repository, and only the complete plan lets a restore fetch it once. The checks for room,
//! for cold packs and for the author's privileges need the whole tree too.

pub(super) mod case_folding;
mod closures;
mod copies;
pub(super) mod directories;
pub(super) mod extraneous;
pub(super) mod hard_links;
mod incomplete;
pub mod items;
pub(super) mod leaf;
pub(super) mod listing;
pub mod owners;
pub(super) mod report;
pub(super) mod rules;
pub(super) mod schedule;
pub(super) mod scope;
pub(super) mod selection;
pub(super) mod walk;

use std::path::PathBuf;

use crate::base::ids::{PackName, SnapshotId};
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::cold::{self, ColdCounts, ColdPack};
use crate::restore::error::RestoreError;
use crate::restore::guard::inodes::ProtectedInodes;
use crate::restore::guard::trust::{AuthorTrust, WithheldFeatures};
use crate::restore::guard::{RestoreGuards, RestoreRefusal};
use crate::restore::options::{RestoreOptions, RestoreSelection};
use crate::restore::plan::items::{CaseRename, Closure, Deletion, EntryAction, PlanItem, PlanItems};
use crate::restore::plan::owners::OwnerResolver;
use crate::restore::plan::schedule::{BlockRef, FetchSchedule};
use crate::restore::plan::walk::{RestoreDraft, RestorePlanner};
use crate::restore::previous::journal::{self, JournalState};
use crate::restore::previous::receipt::ReceiptHash;
use crate::restore::source::{PackRef, RestoreSource, SnapshotToRestore};
use crate::restore::summary::{IncompleteEntries, at_target};
use crate::sys::dir::DirHandle;
use crate::sys::exact_path::path_of;
use crate::sys::spill_vec::SpillVec;

/// The JSON schema's name.
const SCHEMA: &str = "lifeboat.restore-plan/1";

/// A planned restore. Serialises as `lifeboat.restore-plan/1`.
#[derive(Debug)]
pub struct RestorePlan {
    pub(in crate::restore) snapshot: SnapshotId,
    pub(in crate::restore) target: PathBuf,
    pub(in crate::restore) items: PlanItems,
    pub(in crate::restore) packs: Vec<PackRef>,
    pub(in crate::restore) blocks: Vec<BlockRef>,
    pub(in crate::restore) schedule: FetchSchedule,
    pub(in crate::restore) deletions: Vec<Deletion>,
    pub(in crate::restore) case_renames: Vec<CaseRename>,
    pub(in crate::restore) closures: Vec<Closure>,
    /// The items that other accounts cannot read now, and can afterwards.
    pub(in crate::restore) reopened: Vec<u32>,
    /// The files for the receipt, by item number.
    pub(in crate::restore) receipt_files: SpillVec<(u32, ReceiptHash)>,
    /// Item numbers of (log, database) for each database being updated.
    pub(in crate::restore) database_logs: Vec<(u32, u32)>,
    /// The snapshot directory that becomes the target, if the restore creates the target. An existing target
    /// keeps its mode and owner, because it may be shared, like /tmp.
    pub(in crate::restore) root: Option<TreeEntry>,
    /// True if the restore creates the target.
    pub(in crate::restore) creates_target: bool,
    pub(in crate::restore) inherits_group: bool,
    pub(in crate::restore) withheld: WithheldFeatures,
    pub(in crate::restore) journal_path: PathBuf,
    pub(in crate::restore) resumes: bool,
    pub(in crate::restore) cold_packs: Vec<ColdPack>,
    pub(in crate::restore) unmatched_includes: Vec<String>,
    pub(in crate::restore) unmatched_excludes: Vec<String>,
    pub(in crate::restore) incomplete: IncompleteEntries,
    /// The path in the snapshot that is restored to the target, and whether that is a single file.
    subpath: (Vec<u8>, bool),
    warnings: Vec<String>,
    counts: PlanCounts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackReads {
    pub pack: PackName,
    pub requests: u64,
    /// Plaintext bytes read from the pack.
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct PlanCounts {
    /// Regular files; hard links count once.
    pub files: u64,
    pub dirs: u64,
    /// Symbolic links, hard links, pipes, sockets and devices.
    pub others: u64,
    pub total_bytes: u64,
    pub create: u64,
    /// Entries to be compared and updated.
    pub update: u64,
    /// Entries for which only metadata is set.
    pub metadata: u64,
    /// Entries that are already up to date.
    pub unchanged: u64,
    /// Entries left alone as requested.
    pub kept: u64,
    pub delete: u64,
    /// Entries not restored, for reasons that the user can fix.
    pub refuse: u64,
    /// Entries lost because of damage.
    pub lost: u64,
    /// Total length of the files to be created or updated, without their holes.
    pub restore_bytes: u64,
    /// Upper bound on the bytes to fetch; for updated files, only the differences are fetched.
    pub fetch_bytes: u64,
    /// Upper bound on the number of ranged reads.
    pub requests: u64,
    /// Upper bound on the number of packs read.
    pub packs: u64,
}

/// Starts prefetching the trees, unless `selection` is narrow. [`plan`] does so itself; call it to read trees earlier.
pub fn prefetch_trees(source: &dyn RestoreSource, selection: &RestoreSelection) {
    if selection.subpath.is_none() && selection.include.is_empty() {
        source.prefetch_all_trees();
    }
}

/// Plans the restore of `origin` from `source`, or refuses it.
pub fn plan(
    source: &dyn RestoreSource,
    origin: &SnapshotToRestore,
    options: &RestoreOptions,
    guards: RestoreGuards<'_>,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<RestorePlan, RestoreError> {
    OwnerResolver::new(&options.owners).check()?;
    guards.protected.check_restore(origin, options)?;
    monitor.event(MonitorEvent::Stage("planning"));
    prefetch_trees(source, &options.selection);
    let journal_path = journal::path_of(options, &source.repository_id(), origin.snapshot);
    let previous = if options.resume { JournalState::read(&journal_path) } else { None };
    let root = match DirHandle::open_root(&options.target) {
        Ok(root) => Some(root),
        Err(error) if error.is_not_found() => None,
        Err(error) => return Err(RestoreError::Target(error)),
    };
    let created_earlier = previous.as_ref().is_some_and(|previous| previous.made_target);
    let creates_target = root.is_none() || created_earlier;
    let is_setgid = match &root {
        Some(root) => root.stat().map_err(RestoreError::Target)?.mode12 & 0o2000 != 0,
        None => false,
    };
    let protected_inodes = ProtectedInodes::of(guards.protected);
    let walk = |withheld| {
        let (restrictions, progress) = ((guards, &protected_inodes, withheld), (monitor, interrupt));
        let planner = RestorePlanner::new(
            source,
            origin,
            options,
            restrictions,
            previous.as_ref(),
            root.clone(),
            progress,
        )?;
        planner.run()
    };
    let (mut draft, withheld) =
        walk_as_trusted(guards.trust, |withheld| walk_with_stored_packs(source, || walk(withheld)))?;
    source.release_trees();
    draft.unmatched_excludes.retain(|pattern| guards.user_excludes.contains(pattern));
    let RestoreDraft { items, packs, blocks, deletions, incomplete, warnings, root, .. } = draft;
    let is_wanted = |at: usize| items.get(items.placements()[at].item).changes_contents();
    let schedule =
        FetchSchedule::new(&blocks, items.placements(), is_wanted, options.gap_bytes, options.span_max_bytes);
    let mut plan = RestorePlan {
        snapshot: origin.snapshot,
        target: options.target.clone(),
        items,
        packs,
        blocks,
        schedule,
        deletions,
        case_renames: draft.case_renames,
        closures: draft.closures,
        reopened: draft.reopened,
        receipt_files: draft.receipt_files,
        database_logs: draft.database_logs,
        root: root.filter(|_| creates_target),
        creates_target,
        inherits_group: is_setgid || draft.inherits_group,
        withheld,
        journal_path,
        resumes: previous.is_some(),
        cold_packs: Vec::new(),
        unmatched_includes: draft.unmatched_includes,
        unmatched_excludes: draft.unmatched_excludes,
        incomplete,
        subpath: (draft.subpath, draft.is_single_file),
        warnings,
        counts: PlanCounts::default(),
    };
    plan.check_excludes(options, draft.job_excludes_error)?;
    plan.counts = plan.compute_counts();
    plan.cold_packs = cold::find(source, &plan.packs_read())?;
    monitor.event(MonitorEvent::Total { files: plan.counts.files, bytes: plan.counts.restore_bytes });
    Ok(plan)
}

/// Walks the snapshot. Only if it has something that could grant privileges is its key looked up; if that is
/// not trusted, the walk is repeated without those things.
fn walk_as_trusted(
    trust: AuthorTrust<'_>,
    walk: impl Fn(WithheldFeatures) -> Result<RestoreDraft, RestoreError>,
) -> Result<(RestoreDraft, WithheldFeatures), RestoreError> {
    let declined = trust.declined();
    let draft = walk(declined)?;
    let withheld = if draft.grants_privileges { trust.withheld() } else { declined };
    if withheld == declined {
        return Ok((draft, withheld));
    }
    drop(draft);
    Ok((walk(withheld)?, withheld))
}

/// Walks the snapshot, and then asks the store for just the packs that it needs. If one is missing, the walk is repeated.
fn walk_with_stored_packs(
    source: &dyn RestoreSource,
    walk: impl Fn() -> Result<RestoreDraft, RestoreError>,
) -> Result<RestoreDraft, RestoreError> {
    let draft = walk()?;
    if source.confirm_packs(&draft.packs)? {
        return Ok(draft);
    }
    drop(draft);
    walk()
}

impl RestorePlan {
    pub fn counts(&self) -> &PlanCounts {
        &self.counts
    }

    /// Warnings to read before agreeing to the plan.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// What is left out because it could grant privileges to the snapshot's author.
    pub fn withheld(&self) -> WithheldFeatures {
        self.withheld
    }

    /// Include patterns that match nothing in the snapshot.
    pub fn unmatched_includes(&self) -> &[String] {
        &self.unmatched_includes
    }

    /// Typed exclude patterns that match nothing, in the snapshot or at the target.
    pub fn unmatched_excludes(&self) -> &[String] {
        &self.unmatched_excludes
    }

    /// Requested entries that the backup could not read.
    pub fn incomplete(&self) -> &IncompleteEntries {
        &self.incomplete
    }

    /// Upper bounds on the requests and bytes for each pack.
    pub fn pack_reads(&self) -> Vec<PackReads> {
        let spans = self.schedule.spans.chunk_by(|one, two| one.pack == two.pack);
        spans
            .map(|spans| PackReads {
                pack: self.packs[spans[0].pack as usize].name,
                requests: spans.len() as u64,
                bytes: spans.iter().map(|span| span.plain_range.end - span.plain_range.start).sum(),
            })
            .collect()
    }

    /// Paths below the target of existing files whose contents are replaced.
    pub fn overwritten(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        self.replaced().map(|number| self.items.path(number))
    }

    pub(in crate::restore) fn path_in_snapshot(&self, item: u32) -> Vec<u8> {
        let (subpath, is_single_file) = &self.subpath;
        if *is_single_file { subpath.clone() } else { [&subpath[..], &self.items.path(item)].concat() }
    }

    /// The full paths of entries deleted because they are not in the snapshot. A directory stands for its contents too.
    pub fn deleted(&self) -> impl Iterator<Item = PathBuf> + '_ {
        self.deletions.iter().map(|one| path_of(at_target(&self.target, &one.path(&self.items))))
    }

    /// The full paths of the entries that other accounts cannot read now, and can afterwards.
    pub fn reopened(&self) -> impl Iterator<Item = PathBuf> + '_ {
        self.reopened.iter().map(|item| path_of(at_target(&self.target, &self.items.path(*item))))
    }

    pub(in crate::restore) fn replaced(&self) -> impl Iterator<Item = u32> + '_ {
        let is_replaced = |number: &u32| {
            let item = self.items.get(*number);
            let differs = item.action == EntryAction::Update && item.kind != EntryKind::Dir;
            differs || item.replaces_other_kind && item.action == EntryAction::Create
        };
        (0..self.items.len()).filter(is_replaced)
    }

    /// Paths below the target of new entries other than directories.
    pub(in crate::restore) fn added(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let is_new = |item: &PlanItem| item.action == EntryAction::Create && item.kind != EntryKind::Dir;
        let numbers = 0..self.items.len();
        numbers.filter(move |number| is_new(self.items.get(*number))).map(|number| self.items.path(number))
    }

    /// Refuses to delete anything if a pattern that a person wrote has matched nothing, or the job's could not be read.
    fn check_excludes(
        &self,
        options: &RestoreOptions,
        job_error: Option<String>,
    ) -> Result<(), RestoreRefusal> {
        let has_removals =
            || !self.deletions.is_empty() || self.items.list().iter().any(|item| item.replaces_other_kind);
        if options.delete && !self.unmatched_excludes.is_empty() && has_removals() {
            return Err(RestoreRefusal::UnmatchedExcludes(self.unmatched_excludes.clone()));
        }
        job_error
            .filter(|_| has_removals())
            .map_or(Ok(()), |error| Err(RestoreRefusal::UnknownExcludes(error)))
    }

    fn compute_counts(&self) -> PlanCounts {
        let mut counts = PlanCounts { delete: self.deletions.len() as u64, ..PlanCounts::default() };
        for number in 0..self.items.len() {
            let item = self.items.get(number);
            if item.is_ancestor && item.action == EntryAction::Unchanged {
                continue;
            }
            let is_link = self.items.extra(number).is_some_and(|extra| extra.hard_link_target.is_some());
            match item.kind {
                EntryKind::File if !is_link => {
                    counts.files += 1;
                    counts.total_bytes = counts.total_bytes.saturating_add(item.size);
                    if matches!(item.action, EntryAction::Create | EntryAction::Update) {
                        let bytes = self.items.content_bytes(number);
                        counts.restore_bytes = counts.restore_bytes.saturating_add(bytes);
                    }
                }
                EntryKind::Dir => counts.dirs += 1,
                _ => counts.others += 1,
            }
            let counter = match item.action {
                EntryAction::Create => &mut counts.create,
                EntryAction::Update => &mut counts.update,
                EntryAction::Metadata => &mut counts.metadata,
                EntryAction::Unchanged => &mut counts.unchanged,
                EntryAction::Kept => &mut counts.kept,
                EntryAction::Delete => &mut counts.delete,
                EntryAction::Refuse => &mut counts.refuse,
                EntryAction::Lost => &mut counts.lost,
            };
            *counter += 1;
        }
        let spans = &self.schedule.spans;
        counts.fetch_bytes = self.schedule.fetch_bytes();
        counts.requests = spans.len() as u64;
        let pack_changes = spans.windows(2).filter(|pair| pair[0].pack != pair[1].pack).count();
        counts.packs = pack_changes as u64 + u64::from(!spans.is_empty());
        counts
    }

    /// The packs that could not be read when the plan was made or last waited for.
    pub fn cold_packs(&self) -> &[ColdPack] {
        &self.cold_packs
    }

    /// Fails if any pack is still cold. Called before anything is written.
    pub(in crate::restore) fn require_warm(&self) -> Result<(), RestoreError> {
        if self.cold_packs.is_empty() {
            return Ok(());
        }
        Err(RestoreError::Cold { counts: ColdCounts::of(&self.cold_packs) })
    }

    /// The distinct packs that the plan reads.
    pub(in crate::restore) fn packs_read(&self) -> Vec<PackRef> {
        let spans = self.schedule.spans.chunk_by(|one, two| one.pack == two.pack);
        spans.map(|spans| self.packs[spans[0].pack as usize]).collect()
    }
}
