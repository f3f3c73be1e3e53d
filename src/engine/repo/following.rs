//! A repository for a reader that runs for long: its index and its snapshots are loaded again when they change.
//!
//! A reader holds no lock, so `prune` may move chunks and delete packs under it. Chunks get new places only
//! through new segments. So what cannot be read is damaged only if the store has no segment that is new to
//! us.

use std::collections::HashSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::SegmentName;
use crate::index::segment::segment_name;
use crate::repo::open::Repository;
use crate::repo::read::{IndexedRepository, ReadError};
use crate::repo::snapshot::SnapshotError;
use crate::repo::snapshot::choose::SnapshotList;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::sys::parallel::lock;

/// How often one read follows its chunks to a new place.
const RENEWALS_MAX: usize = 4;

/// Why something cannot be read.
#[derive(Clone, Debug)]
pub struct Unread {
    pub kind: ErrorKind,
    pub why: String,
}

impl Unread {
    pub fn new(kind: ErrorKind, why: impl Into<String>) -> Self {
        Self { kind, why: why.into() }
    }

    pub fn of(error: &ReadError) -> Self {
        Self::new(error.kind(), chain(error))
    }
}

impl From<ReadError> for Unread {
    fn from(error: ReadError) -> Self {
        Self::of(&error)
    }
}

pub struct Source {
    repository: Repository,
    current: Mutex<Arc<IndexedRepository>>,
    generation: AtomicU64,
    /// The segments that were listed before `current` was loaded. Locked while it is renewed.
    segments: Mutex<HashSet<SegmentName>>,
}

impl Source {
    pub fn new(indexed: IndexedRepository) -> Self {
        Self {
            repository: indexed.repository().clone(),
            segments: Mutex::new(indexed.index().segments()),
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
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Loads the index again if the store has new segments.
    pub fn renew(&self) -> Result<(), Unread> {
        let mut known = lock(&self.segments);
        let listed = self.repository.client().list(ObjectKind::Segment.prefix()).map_err(ReadError::List)?;
        let listed: HashSet<_> = listed.iter().filter_map(|meta| segment_name(meta.key.as_str())).collect();
        if listed.is_empty()
            && self.repository.client().list(ObjectKind::Slot.prefix()).map_err(ReadError::List)?.is_empty()
        {
            // What the index has concluded meanwhile is wrong, so it is loaded again when the disk is back.
            known.clear();
            return Err(Unread::new(ErrorKind::NoRepository, "the repository is gone; is its disk mounted?"));
        }
        if !listed.is_subset(&known) {
            let loaded = self.current().repository().with_newest_keys().and_then(Repository::load_index);
            let loaded = loaded.map_err(|error| Unread::new(error.kind(), chain(&error)))?;
            *lock(&self.current) = Arc::new(loaded);
            self.generation.fetch_add(1, Ordering::Release);
            *known = listed;
        }
        Ok(())
    }

    /// Calls `read`, and again with a newer index if it meets damage.
    pub fn read<T>(
        &self,
        mut read: impl FnMut(&IndexedRepository) -> Result<T, Unread>,
    ) -> Result<T, Unread> {
        for _ in 0..RENEWALS_MAX {
            let used = self.current();
            match read(&used) {
                Err(unread) if unread.kind == ErrorKind::Damage => {
                    self.renew()?;
                    if Arc::ptr_eq(&used, &self.current()) {
                        return Err(unread);
                    }
                }
                done => return done,
            }
        }
        read(&self.current())
    }
}

/// Looks for new and forgotten snapshots.
pub struct SnapshotWatch {
    source: Arc<Source>,
    /// The repository, with a cache of the snapshots' records.
    repository: Repository,
    /// The objects that the last list was made from.
    objects: Mutex<Option<Vec<Key>>>,
}

impl SnapshotWatch {
    pub fn new(source: Arc<Source>) -> Self {
        Self { repository: source.repository().remembering(), source, objects: Mutex::default() }
    }

    /// Gives the snapshots to `take`, unless they are those that it has last accepted.
    pub fn look(&self, take: impl FnOnce(SnapshotList) -> Result<(), Unread>) -> Result<(), Unread> {
        let client = self.repository.client();
        let unread = |error: SnapshotError| Unread::new(error.kind(), chain(&error));
        let mut objects = Vec::new();
        let (snapshots, decisions) = client.beside(
            || client.list(ObjectKind::Snapshot.prefix()),
            || client.list(ObjectKind::Decision.prefix()),
        );
        for listed in [snapshots, decisions] {
            objects
                .extend(listed.map_err(SnapshotError::Store).map_err(unread)?.into_iter().map(|one| one.key));
        }
        if lock(&self.objects).as_ref() == Some(&objects) {
            return Ok(());
        }
        let newest = self.source.current().repository().with_newest_keys();
        let newest = newest.map_err(|error| Unread::new(error.kind(), chain(&error)))?;
        let keyring = newest.keyring();
        // A snapshot's segments are stored before it, so the index has those of all that are listed here.
        let (list, renewed) = client.beside(|| SnapshotList::read(client, keyring), || self.source.renew());
        let list = list.map_err(unread)?;
        renewed?;
        take(list)?;
        *lock(&self.objects) = Some(objects);
        Ok(())
    }
}
