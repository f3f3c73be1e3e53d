//! The live tree as one side of a comparison. It is read through handles, and links are never followed.
//!
//! Contents are compared by chunk ids: for each chunk of the snapshot's file, the same number of bytes is
//! read from the live file and hashed. So the comparison needs no key to file contents, and reads no data
//! packs. It ignores inode flags and the names of owners, which depend on the machine.

use std::fs::File;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use crate::base::ids::ChunkKind;
use crate::base::limits;
use crate::base::monitor::MonitorEvent;
use crate::browse::browse_context::{BrowseContext, read_error};
use crate::browse::error::BrowseError;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::sources::open_dirs::{OpenDirLimit, WalkDir};
use crate::sources::scanned::{ListingTicket, WalkAction, WalkEntry};
use crate::sources::unchanged::UnchangedFiles;
use crate::sources::walk::SourceWalk;
use crate::sys::dir::{DirHandle, StatEntry, scan};
use crate::sys::error::{SysError, show_path};
use crate::sys::file::absolute;
use crate::sys::meta::sparse::next_data;
use crate::sys::meta::xattrs;
use crate::sys::stat::Stat;

/// The live tree as a backup walks it.
pub(super) struct LiveTree<'a> {
    pub walk: &'a SourceWalk<'a>,
    /// The files that need not be read; `None` to read all.
    pub unchanged_files: Option<UnchangedFiles>,
}

/// The location of a live entry, and the walk's next action for it.
pub(super) struct LiveEntry {
    pub dir: Arc<WalkDir>,
    pub stat: Stat,
    pub action: WalkAction,
}

impl LiveEntry {
    /// The entry at `path`, if there is one. A directory is listed through `ticket`; with `follows_symlink`, also
    /// a symlink to a directory.
    pub(crate) fn at(
        context: &BrowseContext<'_>,
        path: &Path,
        follows_symlink: bool,
        ticket: impl FnOnce() -> Arc<ListingTicket>,
    ) -> Option<(TreeEntry, Self)> {
        let open = || -> Result<(DirHandle, StatEntry), SysError> {
            let canonical = path.canonicalize().ok().filter(|real| follows_symlink && real.is_dir());
            let path = canonical.unwrap_or_else(|| absolute(path));
            let Some((parent, name)) = path.parent().zip(path.file_name()) else {
                let dir = DirHandle::open_root(&path)?;
                return Ok((dir.clone(), StatEntry { name: Vec::new(), stat: dir.stat()? }));
            };
            let dir = DirHandle::open_ancestor(parent)?;
            let stat = dir.stat_child(name.as_bytes())?;
            Ok((dir, StatEntry { name: name.as_bytes().to_vec(), stat }))
        };
        let (dir, stat_entry) = match open() {
            Ok(found) => found,
            Err(error) if error.is_not_found() => return None,
            Err(error) => {
                warn(context, &error);
                return None;
            }
        };
        let stat = stat_entry.stat.clone();
        let next = if stat.kind == EntryKind::Dir { WalkAction::Enter(ticket()) } else { WalkAction::BackUp };
        let entry = if stat_entry.name.is_empty() {
            TreeEntry::new(b"", &stat)
        } else {
            entry_of(&dir, context, stat_entry)
        };
        Some((
            entry,
            Self { dir: Arc::new(WalkDir::new(dir, &OpenDirLimit::for_fd_limit(0))), stat, action: next },
        ))
    }
}

impl LiveTree<'_> {
    /// The entries that a backup would take from a directory, sorted by name and without chunks. What cannot
    /// be read is left out with a warning, as a backup does.
    pub(crate) fn list(
        &self,
        context: &BrowseContext<'_>,
        ticket: &ListingTicket,
    ) -> Vec<(TreeEntry, LiveEntry)> {
        let listed = self.walk.take_listing(ticket).and_then(|scanned| Ok((scanned.dir.open()?, scanned)));
        let Ok((dir, scanned)) = listed.inspect_err(|error| warn(context, error)) else { return Vec::new() };
        for (name, reason) in &scanned.faults {
            let path = show_path(&dir.dir_path().path_of(name));
            context.monitor.event(MonitorEvent::Warning(&format!("{path}: {reason}")));
        }
        scanned.dir.close_if_over_limit();
        let entry = |WalkEntry { listed, action: next, .. }| {
            let live = LiveEntry { dir: Arc::clone(&scanned.dir), stat: listed.stat.clone(), action: next };
            (entry_of(&dir, context, listed), live)
        };
        scanned.entries.into_iter().map(entry).collect()
    }

    /// True if the live file `name` differs from `old`, at `path` in the snapshot, or cannot be read.
    pub(crate) fn differs(
        &mut self,
        context: &BrowseContext<'_>,
        (path, old): (&[u8], &TreeEntry),
        (name, live): (&[u8], &LiveEntry),
    ) -> Result<bool, BrowseError> {
        let is_same = live.dir.open().map_err(BrowseError::System).and_then(|dir| {
            let is_unchanged =
                self.unchanged_files.as_mut().is_some_and(|saved| saved.matches(path, old, &dir, &live.stat));
            Ok(is_unchanged || has_contents_of(&dir, context, name, path, old)?)
        });
        match is_same {
            Err(BrowseError::System(error)) => {
                warn(context, &error);
                Ok(true)
            }
            is_same => Ok(!is_same?),
        }
    }
}

/// A live directory's entries, sorted by name and without chunks. Unreadable entries are skipped with a
/// warning.
pub fn children(dir: &DirHandle, context: &BrowseContext<'_>) -> Vec<TreeEntry> {
    let listing = match scan(dir) {
        Ok(listing) => listing,
        // The directory vanished or is unreadable: warn, and treat it as empty.
        Err(error) => {
            warn(context, &error);
            return Vec::new();
        }
    };
    for unseen in listing.errors {
        warn(context, &dir.error("look at", &unseen.name, unseen.error));
    }
    listing.entries.into_iter().map(|listed| entry_of(dir, context, listed)).collect()
}

/// True if the live file `name` in `dir` has the same contents as the snapshot entry `old` at `path`.
pub fn has_contents_of(
    dir: &DirHandle,
    context: &BrowseContext<'_>,
    name: &[u8],
    path: &[u8],
    old: &TreeEntry,
) -> Result<bool, BrowseError> {
    let (file, stat) = dir.open_regular_child(name)?;
    if stat.size != old.size {
        return Ok(false);
    }
    let mut live =
        LiveFile { file, later_holes: old.holes.clone().into_iter(), next_hole: None, position: 0 };
    live.next_hole = live.later_holes.next();
    let mut is_same = true;
    let mut buffer = Vec::new();
    let to_error = |source| BrowseError::System(dir.error("read", name, source));
    let compared = context.for_each_id(path, &old.chunks, |id| {
        context.check_interrupt()?;
        let location =
            context.repository.locate(ChunkKind::Data, &id).map_err(|error| read_error(path, error))?;
        buffer.resize((location.len as usize).min(limits::CHUNK_MAX_BYTES), 0);
        is_same = live.read_content(&mut buffer).map_err(to_error)?
            && context.repository.verify(ChunkKind::Data, &id, &buffer);
        // Stop at the first difference; `Interrupted` only serves to break out of the loop.
        if is_same { Ok(()) } else { Err(BrowseError::Interrupted) }
    });
    match compared {
        Err(BrowseError::Interrupted) if !is_same => Ok(false),
        Err(error) => Err(error),
        Ok(()) => Ok(live.skip_holes().map_err(to_error)? && live.position == old.size),
    }
}

/// Reports a system error as a warning, so that the comparison can continue.
pub(crate) fn warn(context: &BrowseContext<'_>, error: &SysError) {
    context.monitor.event(MonitorEvent::Warning(&format!("{error}: {}", error.source)));
}

fn entry_of(dir: &DirHandle, context: &BrowseContext<'_>, StatEntry { name, stat }: StatEntry) -> TreeEntry {
    let mut entry = TreeEntry::new(&name, &stat);
    match stat.kind {
        EntryKind::File => entry.size = stat.size,
        EntryKind::Symlink => {
            let target = dir.read_link_child(&name).inspect_err(|error| warn(context, error));
            entry.target = Some(target.unwrap_or_default());
        }
        EntryKind::CharDev | EntryKind::BlockDev => entry.device = Some(stat.rdev),
        _ => {}
    }
    match xattrs::read_child(dir, &name) {
        Ok(found) => entry.xattrs = found.pairs,
        Err(source) => warn(context, &dir.error("read the attributes of", &name, source)),
    }
    entry
}

/// A live file, read according to the hole layout of the snapshot's file.
struct LiveFile {
    file: File,
    later_holes: std::vec::IntoIter<(u64, u64)>,
    next_hole: Option<(u64, u64)>,
    position: u64,
}

impl LiveFile {
    /// Fills `buffer`, skipping holes. Returns false at end of file, or if an expected hole holds data.
    fn read_content(&mut self, buffer: &mut [u8]) -> std::io::Result<bool> {
        let mut filled = 0;
        while filled < buffer.len() {
            if !self.skip_holes()? {
                return Ok(false);
            }
            let available = self.next_hole.map_or(u64::MAX, |(start, _)| start.saturating_sub(self.position));
            let read_len = usize::try_from(available).unwrap_or(usize::MAX).min(buffer.len() - filled);
            let read = self.file.read_at(&mut buffer[filled..filled + read_len], self.position)?;
            if read == 0 {
                return Ok(false);
            }
            filled += read;
            self.position += read as u64;
        }
        Ok(true)
    }

    /// Skips the holes that begin here; returns false if the file has content there.
    fn skip_holes(&mut self) -> std::io::Result<bool> {
        while let Some((start, len)) = self.next_hole.filter(|(start, _)| *start <= self.position) {
            let end = start.saturating_add(len);
            let mut buffer = [0; 64 << 10];
            while let Some(data) = next_data(&self.file, self.position)?.filter(|data| *data < end) {
                let max_len = buffer.len().min(usize::try_from(end - data).unwrap_or(usize::MAX));
                let read = self.file.read_at(&mut buffer[..max_len], data)?;
                if buffer[..read].iter().any(|byte| *byte != 0) {
                    return Ok(false);
                }
                self.position = data + read as u64;
                if read == 0 {
                    break;
                }
            }
            self.position = end;
            self.next_hole = self.later_holes.next();
        }
        Ok(true)
    }
}
