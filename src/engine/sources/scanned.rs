//! A listed directory, and the tickets through which its subdirectories are handed from thread to thread.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use crate::base::time::Timestamp;
use crate::filter::{DirFilter, ExcludeReason};
use crate::repo::tree::OmittedEntries;
use crate::sources::open_dirs::WalkDir;
use crate::sources::root::RootNode;
use crate::sys::dir::StatEntry;
use crate::sys::error::{SysError, SysResult};
use crate::sys::stat::Stat;

/// Unused capacity, in entries, that a listing may have before it is shrunk.
pub(super) const UNUSED_CAPACITY_MAX: usize = 8192;

/// The entries of a directory that are sources or lead to sources.
pub(super) type NestedSources = BTreeMap<Vec<u8>, RootNode>;

#[derive(Debug)]
pub(crate) struct SourceDir {
    pub dir: Arc<WalkDir>,
    /// The directory's own metadata, read before it was listed.
    pub stat: Stat,
    /// When `stat` was read. Uses the real clock, because it is compared with file system timestamps.
    pub stat_time: Timestamp,
    /// The rules applied to the directory; `None` if it only leads to sources.
    pub filter: Option<Arc<DirFilter>>,
    pub xattrs: Vec<(Vec<u8>, Vec<u8>)>,
    pub flags: u32,
    /// Entries to back up, sorted by name.
    pub entries: VecDeque<WalkEntry>,
    /// Entries that a rule leaves out, with the reason.
    pub excluded: Vec<(Vec<u8>, ExcludeReason)>,
    /// Entries that exist but cannot be backed up, with the reason.
    pub faults: Vec<(Vec<u8>, String)>,
    /// Entries that vanished while the directory was read, with inode numbers.
    pub vanished: Vec<(Vec<u8>, u64)>,
    /// Sources that cannot be reached.
    pub unreachable: Vec<(Vec<u8>, SysError)>,
    /// The reason, if all the contents are excluded.
    pub contents_excluded: Option<ExcludeReason>,
    /// The reason, if the directory's own metadata is incomplete.
    pub metadata_fault: Option<String>,
    /// Warnings about ignore files and marker files.
    pub warnings: Vec<String>,
    /// True if the directory only leads to sources, and nothing else in it is wanted.
    pub is_ancestor_only: bool,
    /// Why entries may be missing here, such as an unmounted disk.
    pub incomplete_reason: Option<String>,
}

/// An entry to back up.
#[derive(Debug)]
pub(crate) struct WalkEntry {
    pub listed: StatEntry,
    pub action: WalkAction,
    /// True if the user named this entry as a source.
    pub is_source: bool,
}

/// How an entry is backed up. The rare cases are boxed, because a directory may have millions of entries.
#[derive(Debug)]
pub(crate) enum WalkAction {
    /// Not a directory.
    BackUp,
    /// A directory, to be listed through this ticket.
    Enter(Arc<ListingTicket>),
    /// A directory stored without its contents, for the given reason.
    SkipContents(Box<ExcludeReason>),
    /// A directory that cannot be opened.
    Unreadable(Box<SysError>),
}

impl SourceDir {
    /// Takes the next entry. A long listing is shrunk as it is consumed.
    pub(crate) fn next_entry(&mut self) -> Option<WalkEntry> {
        if self.entries.capacity() - self.entries.len() > UNUSED_CAPACITY_MAX.max(self.entries.len() / 4) {
            self.entries.shrink_to_fit();
        }
        self.entries.pop_front()
    }

    /// Everything in the directory that will not be in the snapshot.
    pub(crate) fn omitted_entries(&self) -> OmittedEntries {
        let unreadable = self.faults.iter().map(|(name, _)| name.clone()).collect();
        if self.is_ancestor_only
            || self.incomplete_reason.is_some()
            || self.contents_excluded.is_some()
            || self.is_all_excluded()
        {
            return OmittedEntries { unreadable, ..OmittedEntries::everything() };
        }
        let is_included = |name: &[u8]| {
            self.entries.binary_search_by(|found| found.listed.name.as_slice().cmp(name)).is_ok()
        };
        let excluded = self.excluded.iter().map(|(name, _)| name).filter(|name| !is_included(name));
        OmittedEntries { excluded: excluded.cloned().collect(), unreadable, ..OmittedEntries::default() }
    }

    /// True if the directory is completely empty, without even excluded entries.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
            && self.excluded.is_empty()
            && self.faults.is_empty()
            && self.vanished.is_empty()
            && self.contents_excluded.is_none()
    }

    /// True if a pattern such as `dir/*` leaves out everything here.
    fn is_all_excluded(&self) -> bool {
        self.entries.is_empty() && self.excluded.iter().any(|(_, reason)| reason.covers_siblings())
    }
}

/// A pending directory listing, which any thread may produce.
pub(crate) struct ListingTicket {
    state: Mutex<ListingState>,
    changed: Condvar,
}

impl std::fmt::Debug for ListingTicket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Ticket")
    }
}

enum ListingState {
    Waiting(Box<ListingRequest>),
    Running,
    Ready(Box<SysResult<SourceDir>>),
    Taken,
}

/// The directory that a ticket stands for.
pub(super) struct ListingRequest {
    pub kind: WalkDirKind,
    pub path: Vec<u8>,
}

/// Kinds of directory in the walk.
pub(super) enum WalkDirKind {
    /// A directory inside a source; `nested_sources` holds any nested sources.
    Inside {
        parent: Arc<WalkDir>,
        name: Vec<u8>,
        filter: Arc<DirFilter>,
        nested_sources: BTreeMap<Vec<u8>, RootNode>,
    },
    /// A source that is a directory, or a directory on the way to sources.
    Root(RootNode),
}

fn taken_error() -> SysError {
    SysError::new("list", &b""[..], std::io::Error::other("the directory was consumed already"))
}

impl ListingTicket {
    pub(super) fn new(kind: WalkDirKind, path: Vec<u8>) -> Arc<Self> {
        let request = Box::new(ListingRequest { kind, path });
        Arc::new(Self { state: Mutex::new(ListingState::Waiting(request)), changed: Condvar::new() })
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, ListingState> {
        // The state is replaced in one step, so a poisoned lock still holds a valid value.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(*self.lock(), ListingState::Waiting(_))
    }

    pub(super) fn begin(&self) -> Option<Box<ListingRequest>> {
        let mut state = self.lock();
        match std::mem::replace(&mut *state, ListingState::Running) {
            ListingState::Waiting(request) => Some(request),
            other => {
                *state = other;
                None
            }
        }
    }

    pub(super) fn finish(&self, result: SysResult<SourceDir>) {
        *self.lock() = ListingState::Ready(Box::new(result));
        self.changed.notify_all();
    }

    /// Marks the ticket as used.
    pub(super) fn close(&self) {
        *self.lock() = ListingState::Taken;
        self.changed.notify_all();
    }

    pub(super) fn wait(&self) -> SysResult<SourceDir> {
        let mut state = self.lock();
        loop {
            match std::mem::replace(&mut *state, ListingState::Taken) {
                ListingState::Ready(result) => return *result,
                ListingState::Taken => return Err(taken_error()),
                other => *state = other,
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}
