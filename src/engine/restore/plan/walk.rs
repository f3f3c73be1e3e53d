//! Planning: walks the snapshot's trees and the target side by side, and changes nothing.
//!
//! Trees come from the repository and may be malicious: names are rechecked, depth and entry count are
//! limited, and cycles are detected. Existing files are only examined. A failure to examine one affects only
//! that entry and its contents.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::base::error_kind::chain;
use crate::base::ids::PackName;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::filter::{DirFilter, Filter, JobExcludes};
use crate::repo::tree::links::FileIdentity;
use crate::repo::tree::{ChunkList, EntryKind, TreeEntry};
use crate::restore::error::RestoreError;
use crate::restore::guard::RestoreGuards;
use crate::restore::guard::audience::Audiences;
use crate::restore::guard::inodes::ProtectedInodes;
use crate::restore::guard::originals::Originals;
use crate::restore::guard::trust::{REMOVED_KEY_WARNING, WithheldFeatures};
use crate::restore::options::OverwriteMode;
use crate::restore::options::{FileSample, RestoreOptions};
use crate::restore::plan::items::{
    CaseRename, Closure, Deletion, EntryAction, EntryOwner, PlanItems, ROOT, is_device,
};
use crate::restore::plan::listing::DirEntryQueue;
use crate::restore::plan::owners::OwnerResolver;
use crate::restore::plan::schedule::BlockRef;
use crate::restore::plan::selection::{SelectionMatch, SelectionPatterns};
use crate::restore::previous::journal::JournalState;
use crate::restore::previous::receipt::{ReceiptHash, RestoreReceipt};
use crate::restore::source::{PackRef, RestoreSource, SnapshotToRestore};
use crate::restore::summary::{IncompleteEntries, at_target};
use crate::sources::unchanged::UnchangedFiles;
use crate::sys::dir::DirHandle;
use crate::sys::error::{SysError, SysResult, show_path};
use crate::sys::mounts::MountTable;
use crate::sys::path::SharedPath;
use crate::sys::process;
use crate::sys::spill_vec::SpillVec;
use crate::sys::stat::Stat;
use crate::text::format::pluralize;

/// Maximum directories kept open during the walk; deeper ones are opened on demand.
const OPEN_DEPTH_MAX: u64 = 128;
/// Number of entries between interrupt checks and progress reports.
const REPORT_INTERVAL_ENTRIES: u32 = 4096;
/// ENAMETOOLONG on Linux: an entry with such a name cannot exist.
const NAME_TOO_LONG: i32 = 36;

#[derive(Debug, Default)]
pub(crate) struct RestoreDraft {
    pub items: PlanItems,
    /// Packs that hold the contents.
    pub packs: Vec<PackRef>,
    /// Blocks of these packs.
    pub blocks: Vec<BlockRef>,
    /// Extraneous files to be removed.
    pub deletions: Vec<Deletion>,
    pub case_renames: Vec<CaseRename>,
    /// The files for the receipt, by item number.
    pub receipt_files: SpillVec<(u32, ReceiptHash)>,
    /// Item numbers of (log, database) for each database being updated.
    pub database_logs: Vec<(u32, u32)>,
    /// Warnings to read before agreeing to the plan.
    pub warnings: Vec<String>,
    /// Include patterns that match nothing in the snapshot.
    pub unmatched_includes: Vec<String>,
    /// Exclude patterns that match nothing, in the snapshot or at the target.
    pub unmatched_excludes: Vec<String>,
    /// Why it is unknown what the job excludes today.
    pub job_excludes_error: Option<String>,
    /// True if a directory at the target passes its group on to new files.
    pub inherits_group: bool,
    /// True if something in the snapshot could grant privileges to its author.
    pub grants_privileges: bool,
    /// Requested entries that the backup could not read.
    pub incomplete: IncompleteEntries,
    /// Number of entries with attributes that only root can set, if this process does not run as root.
    pub root_only_count: u64,
    /// Number of files restored without their setuid or setgid bits or capabilities.
    pub stripped_count: u64,
    /// The entry of the directory that becomes the target, if a path was requested.
    pub root: Option<TreeEntry>,
    /// The requested path in the snapshot, with links resolved; empty for its root.
    pub subpath: Vec<u8>,
    /// True if that path is no directory.
    pub is_single_file: bool,
    /// Number of entries that lose permissions, because the directories that protected them are not restored.
    pub confined_count: u64,
    pub closures: Vec<Closure>,
    /// The items that other accounts cannot read now, and can afterwards.
    pub reopened: Vec<u32>,
}

/// An existing directory at the target.
#[derive(Clone)]
pub(in crate::restore) enum DirAccess {
    Open(DirHandle),
    /// Too deep to keep open, so stored as a path below an open directory.
    Deferred(DirHandle, SharedPath),
    /// A directory that we own but cannot read. The restore will make it accessible.
    Unreadable,
}

/// A file whose contents must be compared with the snapshot.
pub(in crate::restore) struct PendingComparison {
    pub item: u32,
    /// The file's parent directory.
    pub dir: DirHandle,
}

/// A planned file that has several names at the target, and had several in the snapshot.
pub(in crate::restore) struct HardLinkedFile {
    pub item: u32,
    pub identity: FileIdentity,
    pub stat: Stat,
}

/// The relation of a directory to the request, and to the backup's sources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DirScope {
    /// True if the directory or one of its ancestors was requested.
    pub is_requested: bool,
    /// True if the directory was backed up in full: it is a source or lies below one.
    pub is_in_source: bool,
    /// True if the directory only leads to a requested entry.
    pub is_ancestor: bool,
    /// True if the user named the directory, in this restore or in the backup.
    pub is_named: bool,
}

/// A directory that is being walked.
pub(in crate::restore) struct PlanFrame {
    pub item: u32,
    pub tree: ChunkList,
    pub entries: DirEntryQueue,
    pub existing: Option<DirAccess>,
    /// The handle from which `existing` is reached without following a link.
    pub base: Option<DirHandle>,
    pub stat: Option<Stat>,
    /// True if the patterns select everything in this directory.
    pub selected: bool,
    /// True if the source has prefetched the trees of this directory and of all below it.
    pub is_prefetched: bool,
    pub scope: DirScope,
    /// Index into `boundaries`, if this directory is on another file system, where nothing is deleted.
    pub boundary: Option<usize>,
    /// The backup's rules for this directory; `None` where nothing may be deleted.
    pub rules: Option<DirFilter>,
    /// Names that the target cannot distinguish from those of earlier entries.
    pub collisions: HashSet<Vec<u8>>,
    pub path_len: usize,
    pub audiences: Audiences,
}

pub(crate) struct RestorePlanner<'a> {
    pub(in crate::restore) source: &'a dyn RestoreSource,
    pub(in crate::restore) origin: &'a SnapshotToRestore,
    /// The origin's sources without a slash at the end, for look-ups: there may be as many as files.
    pub(in crate::restore) sources: BTreeSet<&'a str>,
    pub(in crate::restore) options: &'a RestoreOptions,
    pub(in crate::restore) protected_inodes: &'a ProtectedInodes<'a>,
    pub(in crate::restore) withheld: WithheldFeatures,
    pub(in crate::restore) previous_journal: Option<&'a JournalState>,
    pub(in crate::restore) unchanged_files: Option<UnchangedFiles>,
    pub(in crate::restore) receipt: Option<RestoreReceipt>,
    pub(in crate::restore) patterns: SelectionPatterns,
    pub(in crate::restore) resolver: OwnerResolver,
    pub(in crate::restore) monitor: &'a dyn Monitor,
    pub(in crate::restore) interrupt: &'a Interrupt,
    pub(in crate::restore) root: Option<DirHandle>,
    pub(in crate::restore) draft: RestoreDraft,
    pub(in crate::restore) pack_numbers: HashMap<PackName, u32>,
    pub(in crate::restore) block_numbers: HashMap<BlockRef, u32>,
    pub(in crate::restore) first_links: HashMap<FileIdentity, u32>,
    /// Files with several names, at the target and in the snapshot.
    pub(in crate::restore) hard_linked: Vec<HardLinkedFile>,
    /// Files that must be read to determine whether they are up to date.
    pub(in crate::restore) to_compare: Vec<PendingComparison>,
    /// The rules of the backup, if anything is to be deleted.
    pub(in crate::restore) rules: Option<Filter>,
    pub(in crate::restore) job_excludes: Option<&'a JobExcludes>,
    /// The job's rules of today, if anything is to be deleted.
    pub(in crate::restore) later_rules: Option<DirFilter>,
    /// Maximum directories open at once, scaled to the process's open-file limit.
    pub(in crate::restore) open_depth_max: usize,
    /// Paths where other file systems begin, and whether a warning was added.
    pub(in crate::restore) boundaries: Vec<(Vec<u8>, bool)>,
    /// Requested paths, with links resolved, sorted; everything if empty.
    pub(in crate::restore) paths: Vec<Vec<u8>>,
    /// The path in the snapshot that becomes the target, with links resolved.
    pub(in crate::restore) prefix: Vec<u8>,
    /// True if that is the target's own path.
    pub(in crate::restore) is_in_place: bool,
    /// `None` unless the snapshot is this machine's.
    pub(in crate::restore) originals: Option<Originals>,
    /// The current path below the target, starting with `/`.
    pub(in crate::restore) current_path: Vec<u8>,
}

impl<'a> RestorePlanner<'a> {
    /// Creates a walk that compares with `root`, the target if it exists.
    pub(crate) fn new(
        source: &'a dyn RestoreSource,
        origin: &'a SnapshotToRestore,
        options: &'a RestoreOptions,
        (guards, marks, withheld): (RestoreGuards<'a>, &'a ProtectedInodes<'a>, WithheldFeatures),
        previous_journal: Option<&'a JournalState>,
        root: Option<DirHandle>,
        (monitor, interrupt): (&'a dyn Monitor, &'a Interrupt),
    ) -> Result<Self, RestoreError> {
        Ok(Self {
            source,
            origin,
            sources: origin.sources.iter().map(|source| source.trim_end_matches('/')).collect(),
            options,
            protected_inodes: marks,
            withheld,
            previous_journal,
            unchanged_files: source.state_dir().as_deref().map(UnchangedFiles::new),
            receipt: root.as_ref().and_then(|_| RestoreReceipt::read(options, &source.repository_id())),
            patterns: SelectionPatterns::new(&options.selection)?,
            resolver: OwnerResolver::new(&options.owners),
            monitor,
            interrupt,
            root,
            draft: RestoreDraft::default(),
            pack_numbers: HashMap::new(),
            block_numbers: HashMap::new(),
            first_links: HashMap::new(),
            hard_linked: Vec::new(),
            to_compare: Vec::new(),
            rules: None,
            job_excludes: origin.job.as_ref().and_then(|job| guards.protected.job_excludes.get(job)),
            later_rules: None,
            open_depth_max: (process::raise_open_files_limit() / 4).min(OPEN_DEPTH_MAX) as usize,
            boundaries: Vec::new(),
            paths: Vec::new(),
            prefix: Vec::new(),
            is_in_place: false,
            // Without /proc, no mount is known that must be avoided.
            originals: guards
                .trust
                .is_this_machine()
                .then(|| Originals::among(&MountTable::read().unwrap_or_default())),
            current_path: Vec::new(),
        })
    }

    pub(in crate::restore) fn run(mut self) -> Result<RestoreDraft, RestoreError> {
        self.load_rules()?;
        let mut frames = vec![self.start()?];
        while let Some(frame) = frames.last_mut() {
            match frame.entries.take()? {
                Some(entry) => {
                    self.current_path.truncate(frame.path_len);
                    self.current_path.push(b'/');
                    self.current_path.extend_from_slice(&entry.name);
                    if let Some(next) = self.visit(entry, &frames)? {
                        frames.push(next);
                    }
                }
                None => {
                    let item = frame.item;
                    let is_ancestor = item != ROOT && self.draft.items.get(item).is_ancestor;
                    frames.pop();
                    // Drop an intermediate directory if nothing below it was selected.
                    if is_ancestor && self.draft.items.len() == item + 1 {
                        self.draft.items.truncate(item);
                    }
                }
            }
        }
        self.compare_queued()?;
        self.skip_orphaned_logs();
        self.keep_links();
        self.record_missing();
        self.record_displaced_owners();
        self.draft.unmatched_includes = self.patterns.unmatched_includes();
        self.draft.unmatched_excludes = self.patterns.unmatched_excludes();
        if self.draft.root.is_none() && self.draft.items.list().iter().all(|item| item.is_ancestor) {
            let mut excludes = self.options.selection.exclude.clone();
            excludes.retain(|pattern| {
                !self.draft.unmatched_excludes.contains(pattern) && !pattern.starts_with('!')
            });
            return Err(RestoreError::NothingSelected { patterns: self.draft.unmatched_includes, excludes });
        }
        self.add_warnings();
        Ok(self.draft)
    }

    /// Names the first entry of each owner that cannot be restored, because another account has its number.
    fn record_displaced_owners(&mut self) {
        let RestoreDraft { items, incomplete, root, .. } = &mut self.draft;
        let root_owner = root.as_ref().filter(|_| self.root.is_none()).map(EntryOwner::of);
        let mut reasons = BTreeSet::new();
        let owners = items.owners().iter().zip(0..).map(|(owner, number)| (owner, Some(number)));
        for (owner, number) in root_owner.iter().map(|owner| (owner, None)).chain(owners) {
            let Some(reason) = self.resolver.displacement(owner).filter(|reason| !reasons.contains(reason))
            else {
                continue;
            };
            let is_restored = |item: &u32| {
                let action = items.get(*item).action;
                Some(items.owner_number(*item)) == number
                    && matches!(action, EntryAction::Create | EntryAction::Update | EntryAction::Metadata)
            };
            let first = (0..items.len()).find(is_restored).map(|item| items.path(item));
            if let Some(path) = first.or_else(|| number.is_none().then(Vec::new)) {
                incomplete.add(&path, reason.clone());
                reasons.insert(reason);
            }
        }
    }

    fn add_warnings(&mut self) {
        if self.draft.confined_count > 0 {
            self.draft.warnings.push(format!(
                "{} closed to other accounts, who cannot read the original",
                pluralize(self.draft.confined_count, "entry is", "entries are")
            ));
        }
        if !self.draft.closures.is_empty() {
            self.draft.warnings.push(format!(
                "{} closed to other accounts: the snapshot has no copy, and reopens a directory above",
                pluralize(self.draft.closures.len() as u64, "entry is", "entries are")
            ));
        }
        self.draft
            .warnings
            .extend(self.withheld.is_due_to_removed_key().then(|| REMOVED_KEY_WARNING.to_owned()));
        if self.draft.stripped_count > 0 {
            let reason = if self.withheld.privileges.is_withheld() {
                "the snapshot is not trusted"
            } else {
                "their owners change"
            };
            let files = match self.draft.stripped_count {
                1 => "1 file is".to_owned(),
                count => format!("{count} files are"),
            };
            self.draft
                .warnings
                .push(format!("{files} restored without setuid and setgid bits and capabilities: {reason}"));
        }
        let (uid, _) = process::uid_and_gid();
        let has_other_owners = self.draft.items.owners().iter().any(|owner| owner.uid != uid);
        let attribute_warning = match self.draft.root_only_count {
            0 => None,
            1 => Some("1 entry may lack attributes that only root can set".to_owned()),
            count => Some(format!("{count} entries may lack attributes that only root can set")),
        };
        let owner_warning = (has_other_owners && !process::is_root())
            .then(|| "all restored files will belong to the current user".to_owned());
        let limitations: Vec<String> = owner_warning.into_iter().chain(attribute_warning).collect();
        if !limitations.is_empty() {
            self.draft.warnings.push(format!("not running as root: {}", limitations.join(", and ")));
        }
    }

    /// Plans one entry; returns a frame if it is a directory to descend into.
    fn visit(
        &mut self,
        mut entry: TreeEntry,
        frames: &[PlanFrame],
    ) -> Result<Option<PlanFrame>, RestoreError> {
        // The caller holds at least the frame that the entry came from.
        let Some(frame) = frames.last() else { return Ok(None) };
        if self.draft.items.len().is_multiple_of(REPORT_INTERVAL_ENTRIES) {
            if self.interrupt.is_set() {
                return Err(RestoreError::Interrupted);
            }
            let files = u64::from(self.draft.items.len());
            self.monitor.event(MonitorEvent::Total { files, bytes: 0 });
        }
        let is_dir = entry.kind == EntryKind::Dir;
        let Some((scope, verdict)) = self.choose(frame, &entry) else { return Ok(None) };
        let is_sampled =
            |sample: FileSample| entry.kind != EntryKind::File || sample.includes(&self.current_path);
        let is_refused = self.options.skips_devices && is_device(entry.kind);
        if is_refused || !self.options.selection.sample.is_none_or(is_sampled) {
            return Ok(None);
        }
        self.apply_file_name(frame, &mut entry);
        let lookup = self.open(frame.existing.as_ref()).and_then(|dir| {
            let existing = dir.as_ref().map(|dir| stat_if_exists(dir, &entry.name)).transpose()?.flatten();
            Ok((dir, existing))
        });
        let (dir, existing) = match lookup {
            Ok(looked) => looked,
            Err(error) => {
                self.refuse_with_error(frame.item, &entry, &error)?;
                return Ok(None);
            }
        };
        if frame.collisions.contains(&entry.name) {
            let item = self.draft.items.push(frame.item, &entry, EntryAction::Refuse)?;
            let reason = "the target ignores case, and another entry has the same name there";
            self.refuse(item, reason);
            return Ok(None);
        }
        if let Some(existing) = &existing
            && self.skip_if_protected(frame, &entry, existing, scope)?
        {
            return Ok(None);
        }
        let (saved_mode, selected) = (entry.mode, verdict == SelectionMatch::Selected);
        let is_left_alone = is_dir && (scope.is_ancestor || !selected) && existing.is_some();
        if !is_left_alone {
            self.confine(frame, &mut entry, existing.as_ref());
        }
        let item = self.draft.items.len();
        let reopens = !is_left_alone && self.reopens(frame, &entry, dir.as_ref().zip(existing.as_ref()));
        if is_dir {
            let first_deletion = self.draft.deletions.len();
            let Some(mut inner) = self.plan_dir(&entry, frames, existing, (scope, selected))? else {
                return Ok(None);
            };
            let existing = (inner.stat.as_ref(), is_left_alone);
            inner.audiences = frame.audiences.inside((&entry, saved_mode), existing, &self.resolver);
            self.plan_closures(&inner, &entry, first_deletion);
            self.draft.reopened.extend(reopens.then_some(item));
            return Ok(Some(inner));
        }
        self.plan_leaf(frame, &entry, dir.as_ref(), existing.clone(), scope.is_ancestor)?;
        let is_restored =
            |action| !matches!(action, EntryAction::Kept | EntryAction::Refuse | EntryAction::Lost);
        self.draft
            .reopened
            .extend((reopens && is_restored(self.draft.items.get(item).action)).then_some(item));
        if let Some(dir) =
            dir.filter(|_| self.options.overwrite == OverwriteMode::KeepBoth && !scope.is_ancestor)
        {
            self.plan_copy(frame, entry, &dir, existing)?;
        }
        Ok(None)
    }

    /// Opens a directory of the target; `None` if it does not exist or cannot be read yet.
    pub(in crate::restore) fn open(&self, existing: Option<&DirAccess>) -> SysResult<Option<DirHandle>> {
        match existing {
            Some(DirAccess::Open(dir)) => Ok(Some(dir.clone())),
            Some(DirAccess::Deferred(base, place)) => base.reopen(place).map(Some),
            Some(DirAccess::Unreadable) | None => Ok(None),
        }
    }

    /// Adds `entry` to the plan as refused, because of an `error` at the target.
    pub(in crate::restore) fn refuse_with_error(
        &mut self,
        parent: u32,
        entry: &TreeEntry,
        error: &SysError,
    ) -> Result<(), RestoreError> {
        let item = self.draft.items.push(parent, entry, EntryAction::Refuse)?;
        self.refuse(item, chain(error));
        Ok(())
    }

    /// The whole path of `below`, a path below the target, for messages.
    pub(in crate::restore) fn display_path(&self, below: &[u8]) -> String {
        show_path(&at_target(&self.options.target, below))
    }

    pub(in crate::restore) fn refuse(&mut self, item: u32, why: impl Into<String>) {
        let planned = self.draft.items.get_mut(item);
        (planned.action, planned.is_ancestor) = (EntryAction::Refuse, false);
        self.draft.items.extra_mut(item).reason = Some(why.into());
    }

    pub(in crate::restore) fn mark_lost(&mut self, item: u32, why: impl Into<String>) {
        let planned = self.draft.items.get_mut(item);
        (planned.action, planned.is_ancestor) = (EntryAction::Lost, false);
        self.draft.items.extra_mut(item).reason = Some(why.into());
    }
}

/// The metadata of `name` in a directory of the target, if it exists.
pub(super) fn stat_if_exists(dir: &DirHandle, name: &[u8]) -> SysResult<Option<Stat>> {
    match dir.stat_child(name) {
        Ok(stat) => Ok(Some(stat)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) if error.source.raw_os_error() == Some(NAME_TOO_LONG) => Ok(None),
        Err(error) => Err(error),
    }
}
