//! The parallel walk: several threads list directories ahead, and the consumer receives them in order.
//!
//! A ticket stands for a directory that will be needed. Threads take tickets depth-first and list them, as
//! far ahead as a budget allows. The consumer takes the tickets in the order of names, and lists a directory
//! itself if no thread has started on it. So there is always progress, the order never depends on timing,
//! and memory and open handles are bounded.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use crate::filter::Filter;
use crate::sources::open_dirs::OpenDirLimit;
use crate::sources::root::RootNode;
use crate::sources::scanned::{ListingTicket, SourceDir, WalkAction, WalkDirKind};
use crate::sys::block::is_block_device;
use crate::sys::error::SysResult;
use crate::sys::stat::FileKind;

/// Maximum directories listed ahead; each holds an open handle.
const DIRS_AHEAD_MAX: usize = 256;
/// Maximum entries listed ahead; each takes a few hundred bytes.
const ENTRIES_AHEAD_MAX: usize = 1 << 13;

/// The walk's state, shared by its threads.
pub(crate) struct SourceWalk<'a> {
    filter: &'a Filter,
    stack: Mutex<Vec<Arc<ListingTicket>>>,
    wake: Condvar,
    /// Helpers that wait for `wake`. Changed only while `stack` is locked.
    idle_helper_count: AtomicUsize,
    dirs_ahead: AtomicUsize,
    entries_ahead: AtomicUsize,
    stopped: AtomicBool,
    pub(super) reserves_attachment_dir: bool,
    redirects: &'a [(PathBuf, PathBuf)],
    pub(super) open_dirs: Arc<OpenDirLimit>,
}

/// `(from, to)` pairs of directories: files are read from `to` but recorded under `from`.
pub type Redirects = Vec<(PathBuf, PathBuf)>;

impl<'a> SourceWalk<'a> {
    /// Creates a walk with the rules of `filter`, for a process that may have `fd_limit` files open.
    pub(crate) fn new(filter: &'a Filter, fd_limit: u64) -> Self {
        Self {
            filter,
            stack: Mutex::default(),
            wake: Condvar::new(),
            idle_helper_count: AtomicUsize::new(0),
            dirs_ahead: AtomicUsize::new(0),
            entries_ahead: AtomicUsize::new(0),
            stopped: AtomicBool::new(false),
            reserves_attachment_dir: false,
            redirects: &[],
            open_dirs: OpenDirLimit::for_fd_limit(fd_limit),
        }
    }

    pub(crate) fn filter(&self) -> &Filter {
        self.filter
    }

    /// Applies `redirects`, for example to read from a file system snapshot.
    pub(crate) fn redirected(self, redirects: &'a Redirects) -> Self {
        Self { redirects, ..self }
    }

    /// The device to read for the source at `path`, if that is a block device or a link to one.
    pub(crate) fn disk_path(&self, path: &[u8], kind: FileKind) -> Option<PathBuf> {
        let source = Path::new(std::ffi::OsStr::from_bytes(path));
        let is_disk = matches!(kind, FileKind::BlockDev | FileKind::Symlink) && is_block_device(source);
        is_disk.then(|| self.redirect(path))
    }

    /// `path` after applying the innermost redirect.
    pub(super) fn redirect(&self, path: &[u8]) -> PathBuf {
        let path = Path::new(std::ffi::OsStr::from_bytes(path));
        let matching =
            self.redirects.iter().filter_map(|(from, to)| Some((to, path.strip_prefix(from).ok()?)));
        match matching.min_by_key(|(_, below)| below.as_os_str().len()) {
            // Joining an empty path would add a slash.
            Some((to, below)) if below.as_os_str().is_empty() => to.clone(),
            Some((to, below)) => to.join(below),
            None => path.to_owned(),
        }
    }

    /// Whether a redirect starts exactly at `path`.
    pub(super) fn is_redirected(&self, path: &[u8]) -> bool {
        self.redirects.iter().any(|(from, _)| from.as_os_str().as_bytes() == path)
    }

    /// With `reserves`, leaves out a real `/.lifeboat`, because attachments are stored there.
    pub(crate) fn reserving_attachment_dir(self, reserves: bool) -> Self {
        Self { reserves_attachment_dir: reserves, ..self }
    }

    /// The ticket of `/`, with the sources below it.
    pub(crate) fn start(&self, root: RootNode) -> Arc<ListingTicket> {
        self.start_at(b"/", root)
    }

    /// The ticket of the directory `path`, for a walk that begins there.
    pub(crate) fn start_at(&self, path: &[u8], root: RootNode) -> Arc<ListingTicket> {
        ListingTicket::new(WalkDirKind::Root(root), path.to_vec())
    }

    /// Lists directories ahead until the walk is stopped; run by each helper thread.
    pub(crate) fn run_helper(&self) {
        while let Some(ticket) = self.next_ticket() {
            if let Some(request) = ticket.begin() {
                let result = self.list(*request);
                if let Ok(scanned) = &result {
                    self.dirs_ahead.fetch_add(1, Ordering::Relaxed);
                    self.entries_ahead.fetch_add(scanned.entries.len(), Ordering::Relaxed);
                    self.push_children(scanned);
                }
                ticket.finish(result);
            }
        }
    }

    /// Stops the helper threads.
    pub(crate) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        let _stack = self.stack.lock().unwrap_or_else(PoisonError::into_inner);
        self.wake.notify_all();
    }

    fn next_ticket(&self) -> Option<Arc<ListingTicket>> {
        let mut stack = self.stack.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            if self.stopped.load(Ordering::Acquire) {
                return None;
            }
            if self.has_room(1)
                && let Some(ticket) = stack.pop()
            {
                return Some(ticket);
            }
            self.idle_helper_count.fetch_add(1, Ordering::Relaxed);
            stack = self.wake.wait(stack).unwrap_or_else(PoisonError::into_inner);
            self.idle_helper_count.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// True if less than 1/`divisor` of the budget is in use.
    fn has_room(&self, divisor: usize) -> bool {
        self.dirs_ahead.load(Ordering::Relaxed) * divisor < DIRS_AHEAD_MAX.min(self.open_dirs.max() / 2)
            && self.entries_ahead.load(Ordering::Relaxed) * divisor < ENTRIES_AHEAD_MAX
    }

    /// Wakes the helpers if they have much to do. Waking them for each directory costs as much as listing it.
    fn wake_helpers(&self, stack: &[Arc<ListingTicket>], is_urgent: bool) {
        if self.idle_helper_count.load(Ordering::Relaxed) > 0
            && !stack.is_empty()
            && self.has_room(if is_urgent { 1 } else { 2 })
        {
            self.wake.notify_all();
        }
    }

    /// Returns the listing for `ticket`, producing it on this thread if no helper has started on it.
    pub(crate) fn take_listing(&self, ticket: &ListingTicket) -> SysResult<SourceDir> {
        if let Some(request) = ticket.begin() {
            let result = self.list(*request);
            ticket.close();
            if let Ok(scanned) = &result {
                self.push_children(scanned);
            }
            return result;
        }
        let result = ticket.wait();
        if let Ok(scanned) = &result {
            self.dirs_ahead.fetch_sub(1, Ordering::Relaxed);
            self.entries_ahead.fetch_sub(scanned.entries.len(), Ordering::Relaxed);
            self.wake_helpers(&self.stack.lock().unwrap_or_else(PoisonError::into_inner), false);
        }
        result
    }

    fn push_children(&self, scanned: &SourceDir) {
        let tickets = scanned.entries.iter().rev().filter_map(|found| match &found.action {
            WalkAction::Enter(ticket) => Some(Arc::clone(ticket)),
            _ => None,
        });
        let mut stack = self.stack.lock().unwrap_or_else(PoisonError::into_inner);
        // Tickets that the consumer listed itself are on top of the stack, because it uses the same order.
        while stack.pop_if(|ticket| !ticket.is_waiting()).is_some() {}
        stack.extend(tickets);
        self.wake_helpers(&stack, true);
    }
}
