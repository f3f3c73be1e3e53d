//! A vector of plain rows that spills to disk when it outgrows its share of memory.
//!
//! A restore's plan has rows for every file, so no fixed amount of memory holds every plan. A large table is a
//! memory-mapped unnamed file: its pages belong to the page cache, which the kernel writes out when memory is short. A
//! background thread releases the pages whenever the process nears its budget. Without room for such a file, the table
//! stays in memory.

use std::fs::File;
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, ptr, slice, thread};

use memmap2::{MmapRaw, UncheckedAdvice};
use rustix::fs::FallocateFlags;

use crate::base::budget::MemoryBudget;
use crate::sys::file::create_private_dir;
use crate::sys::memory;
use crate::sys::target::TargetRoot;

/// How often resident memory is checked. A pass over a table maps several megabytes in this time.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Free space that a table needs, as a multiple of its size.
const FREE_SPACE_FACTOR: u64 = 8;
/// Mappings are aligned to pages, which have at least this size.
const PAGE_MIN_BYTES: usize = 4096;

static SPILL_DIR: OnceLock<PathBuf> = OnceLock::new();
/// The mappings of all tables on the disk; `None` while no thread watches them.
static WATCHED_MAPS: Mutex<Option<Vec<Weak<MmapRaw>>>> = Mutex::new(None);

/// Lets large tables spill to unnamed files in `directory`. Only the first call counts.
pub fn set_spill_dir(directory: PathBuf) {
    let _ = SPILL_DIR.set(directory);
}

pub struct SpillVec<T: Copy> {
    /// The rows, unless they are in `file`.
    memory: Vec<T>,
    file: Option<SpillFile>,
}

struct SpillFile {
    file: File,
    map: Arc<MmapRaw>,
    /// Rows that are initialised, from the start of `map`.
    len: usize,
}

impl<T: Copy> SpillVec<T> {
    pub(crate) fn push(&mut self, row: T) {
        self.extend_from_slice(&[row]);
    }

    pub(crate) fn extend_from_slice(&mut self, rows: &[T]) {
        let (len, capacity) = (self.len() + rows.len(), self.capacity());
        if len > capacity {
            let capacity = len.max(capacity * 2);
            let is_large = capacity * size_of::<T>() > MemoryBudget::current().table_bytes();
            self.grow(capacity, SPILL_DIR.get().filter(|_| is_large).map(PathBuf::as_path));
        }
        let Some(mapping) = &mut self.file else { return self.memory.extend_from_slice(rows) };
        // SAFETY: the mapping has room for `len` rows and is aligned for them. `rows` cannot lie in it, because
        // the table is borrowed mutably.
        unsafe {
            let end = mapping.map.as_mut_ptr().cast::<T>().add(mapping.len);
            ptr::copy_nonoverlapping(rows.as_ptr(), end, rows.len());
        }
        mapping.len = len;
    }

    pub(crate) fn truncate(&mut self, len: usize) {
        match &mut self.file {
            Some(mapping) => mapping.len = mapping.len.min(len),
            None => self.memory.truncate(len),
        }
    }

    fn capacity(&self) -> usize {
        self.file.as_ref().map_or(self.memory.capacity(), |mapping| mapping.map.len() / size_of::<T>())
    }

    /// Makes room for `capacity` rows: in its file, or in a new one in `directory`, or else in memory.
    fn grow(&mut self, capacity: usize, directory: Option<&Path>) {
        const { assert!(size_of::<T>() > 0 && align_of::<T>() <= PAGE_MIN_BYTES) };
        let bytes = capacity * size_of::<T>();
        if let Some(mapping) = &mut self.file {
            match map(&mapping.file, bytes) {
                Ok(longer) => return mapping.map = longer,
                Err(_) => (self.memory, self.file) = (self.to_vec(), None),
            }
        } else if let Some(file) = directory.and_then(create_spill_file)
            && let Ok(map) = map(&file, bytes)
        {
            self.file = Some(SpillFile { file, map, len: 0 });
            let rows = std::mem::take(&mut self.memory);
            return self.extend_from_slice(&rows);
        }
        self.memory.reserve_exact(capacity - self.memory.len());
    }
}

fn create_spill_file(directory: &Path) -> Option<File> {
    create_private_dir(directory).ok()?;
    TargetRoot::open(directory).ok()?.root().create_unnamed()
}

/// Maps `bytes` of `file`. Writing to a mapping on a full disk ends the process, so they are allocated first.
/// Allocation guarantees nothing on copy-on-write file systems, so much more space must be free.
fn map(file: &File, bytes: usize) -> io::Result<Arc<MmapRaw>> {
    let space = rustix::fs::fstatvfs(file)?;
    if space.f_bavail.saturating_mul(space.f_frsize) / FREE_SPACE_FACTOR < bytes as u64 {
        return Err(io::ErrorKind::StorageFull.into());
    }
    rustix::fs::fallocate(file, FallocateFlags::empty(), 0, bytes as u64)?;
    let map = Arc::new(MmapRaw::map_raw(file)?);
    let mut watched = watched_maps();
    // Without the thread, the pages stay until the kernel needs them.
    if watched.is_some() || thread::Builder::new().name("tables".into()).spawn(watch_memory).is_ok() {
        watched.get_or_insert_default().push(Arc::downgrade(&map));
    }
    Ok(map)
}

fn watched_maps() -> MutexGuard<'static, Option<Vec<Weak<MmapRaw>>>> {
    WATCHED_MAPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Releases the pages of all tables while memory is short; ends with the last table.
fn watch_memory() {
    loop {
        thread::sleep(POLL_INTERVAL);
        let mut watched = watched_maps();
        let maps: Vec<Arc<MmapRaw>> = watched.iter().flatten().filter_map(Weak::upgrade).collect();
        if maps.is_empty() {
            return *watched = None;
        }
        drop(watched);
        if memory::resident_bytes().is_some_and(|bytes| bytes > MemoryBudget::current().limit_bytes() / 2) {
            maps.iter().for_each(|map| release(map));
        }
    }
}

fn release(map: &MmapRaw) {
    // SAFETY: the mapping is shared, so the file keeps what was written, and the next access finds it again.
    let _ = unsafe { map.unchecked_advise(UncheckedAdvice::DontNeed) };
}

impl<T: Copy> Default for SpillVec<T> {
    fn default() -> Self {
        Self { memory: Vec::new(), file: None }
    }
}

impl<T: Copy> Extend<T> for SpillVec<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, rows: I) {
        rows.into_iter().for_each(|row| self.push(row));
    }
}

impl<T: Copy> Deref for SpillVec<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        let Some(mapping) = &self.file else { return &self.memory };
        // SAFETY: the first `len` rows were written by this table, and the file has no name or other handle
        // through which they could change.
        unsafe { slice::from_raw_parts(mapping.map.as_ptr().cast(), mapping.len) }
    }
}

impl<T: Copy> DerefMut for SpillVec<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        let Some(mapping) = &self.file else { return &mut self.memory };
        // SAFETY: as for `deref`; the table is borrowed mutably.
        unsafe { slice::from_raw_parts_mut(mapping.map.as_mut_ptr().cast(), mapping.len) }
    }
}

impl<T: Copy> fmt::Debug for SpillVec<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SpillVec({} rows)", self.len())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_table_holds_what_a_vector_would_wherever_it_is(
            steps in prop::collection::vec((0..6u8, 0..3000usize), 1..30),
        ) {
            let directory = tempfile::tempdir_in("/dev/shm").unwrap();
            let (mut table, mut model) = (SpillVec::default(), Vec::new());
            for (step, count) in steps {
                match step {
                    0 => {
                        table.grow(table.capacity() + count + 1, Some(directory.path()));
                        prop_assert!(table.file.is_some() && table.memory.capacity() == 0);
                    }
                    1 => table.file.iter().for_each(|mapping| release(&mapping.map)),
                    2 => {
                        table.truncate(count);
                        model.truncate(count);
                    }
                    3 => {
                        table.reverse();
                        model.reverse();
                    }
                    _ => {
                        let rows: Vec<(u8, u64)> = (0..count).map(|n| (step, (n * count) as u64)).collect();
                        table.extend_from_slice(&rows);
                        model.extend(rows);
                    }
                }
                prop_assert!(table[..] == model[..]);
            }
            prop_assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
        }
    }

    #[test]
    fn a_table_without_room_on_the_disk_is_in_memory() {
        let mut table = SpillVec::default();
        table.extend(0..100u32);
        table.grow(1000, Some(Path::new("/proc/nowhere")));
        assert!(table.file.is_none());
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        table.grow(2000, Some(directory.path()));
        // A file that can no longer be allocated, as on a full disk.
        table.file.as_mut().unwrap().file = File::open("/dev/null").unwrap();
        table.extend(100..5000);
        assert!(table.file.is_none() && table.iter().copied().eq(0..5000));
    }
}
