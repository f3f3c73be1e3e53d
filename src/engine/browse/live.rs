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
use crate::base::monitor::Event;
use crate::browse::error::BrowseError;
use crate::browse::reading::{Reading, at};
use crate::repo::tree::{Entry, EntryKind};
use crate::sources::folder::{Folder, OpenFolders};
use crate::sources::saved::Saved;
use crate::sources::scanned::{Found, Next, Ticket};
use crate::sources::walk::Walk;
use crate::sys::dir::{DirHandle, Listed, scan};
use crate::sys::error::{SysError, show_path};
use crate::sys::file::absolute;
use crate::sys::meta::sparse::next_data;
use crate::sys::meta::xattrs;
use crate::sys::stat::Stat;

/// The live tree as a backup walks it.
pub(super) struct LiveTree<'a> {
    pub walk: &'a Walk<'a>,
    /// The files that need not be read; `None` to read all.
    pub saved: Option<Saved>,
}

/// Where an entry of the live tree is, and how the walk goes on there.
pub(super) struct LiveEntry {
    pub dir: Arc<Folder>,
    pub stat: Stat,
    pub next: Next,
}

impl LiveEntry {
    /// The entry at `place`, if there is one. A directory is listed through `ticket`; with `follows`, also
    /// one behind a link.
    pub fn at(
        reading: &Reading<'_>,
        place: &Path,
        follows: bool,
        ticket: impl FnOnce() -> Arc<Ticket>,
    ) -> Option<(Entry, Self)> {
        let look = || -> Result<(DirHandle, Listed), SysError> {
            let real = place.canonicalize().ok().filter(|real| follows && real.is_dir());
            let place = real.unwrap_or_else(|| absolute(place));
            let Some((parent, name)) = place.parent().zip(place.file_name()) else {
                let dir = DirHandle::open_root(&place)?;
                return Ok((dir.clone(), Listed { name: Vec::new(), stat: dir.stat()? }));
            };
            let dir = DirHandle::open_way(parent)?;
            let stat = dir.stat_child(name.as_bytes())?;
            Ok((dir, Listed { name: name.as_bytes().to_vec(), stat }))
        };
        let (dir, listed) = match look() {
            Ok(found) => found,
            Err(error) if error.is_not_found() => return None,
            Err(error) => {
                warn(reading, &error);
                return None;
            }
        };
        let stat = listed.stat.clone();
        let next = if stat.kind == EntryKind::Dir { Next::Enter(ticket()) } else { Next::Take };
        let entry =
            if listed.name.is_empty() { Entry::new(b"", &stat) } else { entry_of(&dir, reading, listed) };
        Some((entry, Self { dir: Arc::new(Folder::new(dir, &OpenFolders::within(0))), stat, next }))
    }
}

impl LiveTree<'_> {
    /// The entries that a backup would take from a directory, sorted by name and without chunks. What cannot
    /// be read is left out with a warning, as a backup does.
    pub fn list(&self, reading: &Reading<'_>, ticket: &Ticket) -> Vec<(Entry, LiveEntry)> {
        let listed = self.walk.take(ticket).and_then(|scanned| Ok((scanned.dir.open()?, scanned)));
        let Ok((dir, scanned)) = listed.inspect_err(|error| warn(reading, error)) else { return Vec::new() };
        for (name, why) in &scanned.faults {
            let path = show_path(&dir.place().path_of(name));
            reading.monitor.event(Event::Warning(&format!("{path}: {why}")));
        }
        scanned.dir.rest();
        let entry = |Found { listed, next, .. }| {
            let live = LiveEntry { dir: Arc::clone(&scanned.dir), stat: listed.stat.clone(), next };
            (entry_of(&dir, reading, listed), live)
        };
        scanned.entries.into_iter().map(entry).collect()
    }

    /// True if the live file `name` differs from `old`, at `path` in the snapshot, or cannot be read.
    pub fn differs(
        &mut self,
        reading: &Reading<'_>,
        (path, old): (&[u8], &Entry),
        (name, live): (&[u8], &LiveEntry),
    ) -> Result<bool, BrowseError> {
        let is_same = live.dir.open().map_err(BrowseError::System).and_then(|dir| {
            let is_saved = self.saved.as_mut().is_some_and(|saved| saved.has(path, old, &dir, &live.stat));
            Ok(is_saved || has_contents_of(&dir, reading, name, path, old)?)
        });
        match is_same {
            Err(BrowseError::System(error)) => {
                warn(reading, &error);
                Ok(true)
            }
            is_same => Ok(!is_same?),
        }
    }
}

/// A live directory's entries, sorted by name and without chunks. Unreadable entries are skipped with a
/// warning.
pub fn children(dir: &DirHandle, reading: &Reading<'_>) -> Vec<Entry> {
    let listing = match scan(dir) {
        Ok(listing) => listing,
        // The directory vanished or is unreadable: warn, and treat it as empty.
        Err(error) => {
            warn(reading, &error);
            return Vec::new();
        }
    };
    for unseen in listing.errors {
        warn(reading, &dir.error("look at", &unseen.name, unseen.error));
    }
    listing.entries.into_iter().map(|listed| entry_of(dir, reading, listed)).collect()
}

/// True if the live file `name` in `dir` has the same contents as the snapshot entry `old` at `path`.
pub fn has_contents_of(
    dir: &DirHandle,
    reading: &Reading<'_>,
    name: &[u8],
    path: &[u8],
    old: &Entry,
) -> Result<bool, BrowseError> {
    let (file, stat) = dir.open_regular_child(name)?;
    if stat.size != old.size {
        return Ok(false);
    }
    let mut live = LiveFile { file, holes: old.holes.clone().into_iter(), hole: None, position: 0 };
    live.hole = live.holes.next();
    let mut is_same = true;
    let mut buffer = Vec::new();
    let fail = |source| BrowseError::System(dir.error("read", name, source));
    let compared = reading.each_id(path, &old.chunks, |id| {
        reading.check()?;
        let place = reading.repository.locate(ChunkKind::Data, &id).map_err(|error| at(path, error))?;
        buffer.resize((place.len as usize).min(limits::CHUNK_MAX_BYTES), 0);
        is_same = live.read_content(&mut buffer).map_err(fail)?
            && reading.repository.verify(ChunkKind::Data, &id, &buffer);
        // Stop at the first difference; `Interrupted` only serves to break out of the loop.
        if is_same { Ok(()) } else { Err(BrowseError::Interrupted) }
    });
    match compared {
        Err(BrowseError::Interrupted) if !is_same => Ok(false),
        Err(error) => Err(error),
        Ok(()) => Ok(live.skip_holes().map_err(fail)? && live.position == old.size),
    }
}

/// Reports a system error as a warning, so that the comparison can continue.
pub fn warn(reading: &Reading<'_>, error: &SysError) {
    reading.monitor.event(Event::Warning(&format!("{error}: {}", error.source)));
}

fn entry_of(dir: &DirHandle, reading: &Reading<'_>, Listed { name, stat }: Listed) -> Entry {
    let mut entry = Entry::new(&name, &stat);
    match stat.kind {
        EntryKind::File => entry.size = stat.size,
        EntryKind::Symlink => {
            let target = dir.read_link_child(&name).inspect_err(|error| warn(reading, error));
            entry.target = Some(target.unwrap_or_default());
        }
        EntryKind::CharDev | EntryKind::BlockDev => entry.device = Some(stat.rdev),
        _ => {}
    }
    match xattrs::read_child(dir, &name) {
        Ok(found) => entry.xattrs = found.pairs,
        Err(source) => warn(reading, &dir.error("read the attributes of", &name, source)),
    }
    entry
}

/// A live file, read according to the hole layout of the snapshot's file.
struct LiveFile {
    file: File,
    holes: std::vec::IntoIter<(u64, u64)>,
    hole: Option<(u64, u64)>,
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
            let room = self.hole.map_or(u64::MAX, |(start, _)| start.saturating_sub(self.position));
            let wanted = usize::try_from(room).unwrap_or(usize::MAX).min(buffer.len() - filled);
            let read = self.file.read_at(&mut buffer[filled..filled + wanted], self.position)?;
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
        while let Some((start, len)) = self.hole.filter(|(start, _)| *start <= self.position) {
            let end = start.saturating_add(len);
            let mut buffer = [0; 64 << 10];
            while let Some(data) = next_data(&self.file, self.position)?.filter(|data| *data < end) {
                let most = buffer.len().min(usize::try_from(end - data).unwrap_or(usize::MAX));
                let read = self.file.read_at(&mut buffer[..most], data)?;
                if buffer[..read].iter().any(|byte| *byte != 0) {
                    return Ok(false);
                }
                self.position = data + read as u64;
                if read == 0 {
                    break;
                }
            }
            self.position = end;
            self.hole = self.holes.next();
        }
        Ok(true)
    }
}
