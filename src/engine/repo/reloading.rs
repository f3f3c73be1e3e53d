//! A repository for long-running readers, which reloads its index when that changes.
//!
//! A reader holds no lock, so `prune` may move chunks and delete packs at any time. Moved chunks always appear in new
//! segments, so a failed read means damage only if the store has no new segment.

pub mod watch;

use std::collections::HashSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::SegmentName;
use crate::index::segment::segment_name;
use crate::repo::open::Repository;
use crate::repo::open::prefetch::OpenPurpose;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::store::kind::ObjectKind;
use crate::sys::parallel::lock;

/// Maximum number of index reloads for one read.
const RELOADS_MAX: usize = 4;

/// Why something cannot be read.
#[derive(Clone, Debug)]
pub struct ReadFailure {
    pub kind: ErrorKind,
    pub reason: String,
}

impl ReadFailure {
    pub fn new(kind: ErrorKind, why: impl Into<String>) -> Self {
        Self { kind, reason: why.into() }
    }

    pub(crate) fn of(error: &ReadError) -> Self {
        Self::new(error.kind(), chain(error))
    }
}

impl From<ReadError> for ReadFailure {
    fn from(error: ReadError) -> Self {
        Self::of(&error)
    }
}

pub struct ReloadingRepository {
    repository: Repository,
    current: Mutex<Arc<IndexedRepository>>,
    generation: AtomicU64,
    /// The segments that were listed before `current` was loaded. Locked during a reload.
    segments: Mutex<HashSet<SegmentName>>,
}

impl ReloadingRepository {
    pub fn new(indexed: IndexedRepository) -> Self {
        Self {
            repository: indexed.repository().clone(),
            segments: Mutex::new(indexed.listed_segments()),
            generation: AtomicU64::new(0),
            current: Mutex::new(Arc::new(indexed)),
        }
    }

    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    pub fn current(&self) -> Arc<IndexedRepository> {
        Arc::clone(&lock(&self.current))
    }

    /// How often the index was loaded again.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Loads the index again if the store has new segments.
    pub(crate) fn reload(&self) -> Result<(), ReadFailure> {
        let mut known_segments = lock(&self.segments);
        let listed = self.repository.client().list(ObjectKind::Segment.prefix()).map_err(ReadError::List)?;
        let listed: HashSet<_> = listed.iter().filter_map(|meta| segment_name(meta.key.as_str())).collect();
        if listed.is_empty()
            && self.repository.client().list(ObjectKind::Slot.prefix()).map_err(ReadError::List)?.is_empty()
        {
            // The index may have marked packs as missing in the meantime, so reload it when the disk is back.
            known_segments.clear();
            return Err(ReadFailure::new(
                ErrorKind::NoRepository,
                "the repository is missing; is its disk mounted?",
            ));
        }
        if !listed.is_subset(&known_segments) {
            let newest = self.current().repository().with_newest_keys();
            let loaded = newest.and_then(|repository| repository.load_for_reading(OpenPurpose::Other));
            let loaded = loaded.map_err(|error| ReadFailure::new(error.kind(), chain(&error)))?;
            *lock(&self.current) = Arc::new(loaded);
            self.generation.fetch_add(1, Ordering::Release);
            *known_segments = listed;
        }
        Ok(())
    }

    /// Calls `read`, and again with a newer index if it finds damage.
    pub fn read<T>(
        &self,
        mut read: impl FnMut(&IndexedRepository) -> Result<T, ReadFailure>,
    ) -> Result<T, ReadFailure> {
        for _ in 0..RELOADS_MAX {
            let indexed = self.current();
            match read(&indexed) {
                Err(failure) if failure.kind == ErrorKind::Damage => {
                    self.reload()?;
                    if Arc::ptr_eq(&indexed, &self.current()) {
                        return Err(failure);
                    }
                }
                done => return done,
            }
        }
        read(&self.current())
    }
}
