//! The live tree as one side of a comparison. It is read through handles, and links are never followed.
//!
//! Contents are compared by chunk ids: for each chunk of the snapshot's file, the same number of bytes is
//! read from the live file and hashed. So the comparison needs no key to file contents, and reads no data
//! packs. It ignores inode flags and the names of owners, which depend on the machine.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use crate::base::ids::ChunkKind;
use crate::base::limits;
use crate::base::monitor::Event;
use crate::browse::error::BrowseError;
use crate::browse::reading::{Reading, at};
use crate::repo::tree::{ChunkList, Entry, EntryKind};
use crate::sys::dir::{DirHandle, Listed, scan};
use crate::sys::error::SysError;
use crate::sys::meta::sparse::next_data;
use crate::sys::meta::xattrs;

/// One side of a comparison: a directory of a snapshot, or of the live tree.
#[derive(Clone)]
pub enum Place {
    /// A directory in a snapshot, identified by its tree.
    Tree(ChunkList),
    Live(DirHandle),
}

impl Place {
    pub fn open(path: &Path) -> Result<Place, BrowseError> {
        Ok(Place::Live(DirHandle::open_root(path)?))
    }

    /// The entries, sorted by name.
    pub fn children(&self, reading: &Reading<'_>, path: &[u8]) -> Result<Vec<Entry>, BrowseError> {
        match self {
            Place::Tree(list) => reading.tree(path, list),
            Place::Live(dir) => reading.check().map(|()| children(dir, reading)),
        }
    }

    pub fn child(&self, entry: &Entry) -> Result<Place, BrowseError> {
        match self {
            Place::Tree(_) => Ok(Place::Tree(entry.chunks.clone())),
            Place::Live(dir) => Ok(Place::Live(dir.open_child(&entry.name)?)),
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
