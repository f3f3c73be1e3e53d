//! Saves round trips to remote stores: a pack's header is fetched together with the first range, and packs of
//! trees are read ahead.
//!
//! Trees are read sequentially, and a snapshot's trees are stored together, so the next request is probably
//! for the following bytes. The read-ahead grows only as it is used, so reading a single directory stays
//! cheap.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::crypto::sealed::{SEALED_HEADER_MAX_BYTES, expected_sealed_range};
use crate::index::rows::{ChunkLocation, PackRow};
use crate::pack::reader::{PackError, PackReader};
use crate::repo::objects::copies::slice;
use crate::repo::read::{IndexedRepository, ReadError, pack_error};
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::window::REMOTE_GAP_BYTES;
use crate::sys::parallel;
use crate::sys::process::run_concurrently;

/// Maximum gap between the header of a pack of trees and its first range for both to be fetched in one request. The
/// trees in between are kept.
const HEADER_GAP_BYTES: u64 = 4 << 20;
/// Initial read-ahead in a pack of trees.
const INITIAL_BYTES: u64 = 1 << 20;
/// Factor by which the read-ahead grows each time.
const GROWTH_FACTOR: u64 = 4;
/// Number of packs that may be read at about the same time.
const CONCURRENT_HEADERS_MAX: usize = 32;

/// Read-ahead if all trees are needed: a complete pack of the size that we write, if memory allows.
fn max_read_ahead_bytes() -> u64 {
    (limits::PACK_TARGET_BYTES / 4 * 5).min(MemoryBudget::current().read_ahead_bytes()) as u64
}

/// The prefixes of packs of trees that have been fetched so far.
#[derive(Debug, Default)]
pub(super) struct ReadAhead {
    cache: Mutex<PrefixCache>,
    /// True if all trees of a snapshot will be read.
    wants_all: AtomicBool,
    /// The packs whose headers were last asked for.
    requested_headers: Mutex<VecDeque<PackName>>,
}

#[derive(Debug, Default)]
struct PrefixCache {
    packs: HashMap<PackName, PackPrefix>,
    bytes: usize,
}

/// A pack's cached prefix. Locked during a fetch, so that threads do not fetch the same bytes.
type PackPrefix = Arc<Mutex<Bytes>>;

impl ReadAhead {
    fn lock_cache(&self) -> MutexGuard<'_, PrefixCache> {
        // A poisoned lock is safe to use: entries are complete when they are inserted.
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that the header of `pack` is needed; false if another read has just done so.
    fn claim_header_fetch(&self, pack: PackName) -> bool {
        let mut requested = self.requested_headers.lock().unwrap_or_else(PoisonError::into_inner);
        let is_first = !requested.contains(&pack);
        if is_first {
            requested.truncate(CONCURRENT_HEADERS_MAX - 1);
            requested.push_front(pack);
        }
        is_first
    }

    fn prefix(&self, pack: &PackName) -> PackPrefix {
        Arc::clone(self.lock_cache().packs.entry(*pack).or_default())
    }

    /// Accounts for `added_bytes` cached bytes, and clears the cache if it exceeds the limit.
    fn grow(&self, added_bytes: usize) {
        let mut cache = self.lock_cache();
        cache.bytes += added_bytes;
        if cache.bytes > MemoryBudget::current().read_ahead_bytes() {
            *cache = PrefixCache::default();
            // The packs do not all fit in memory, so stop fetching them whole, which would thrash.
            self.wants_all.store(false, Ordering::Relaxed);
        }
    }
}

impl IndexedRepository {
    /// Announces that all trees of a snapshot will be read: packs of trees are fetched whole if they fit.
    pub(crate) fn expect_all_trees(&self) {
        self.read_ahead.wants_all.store(true, Ordering::Relaxed);
    }

    pub(super) fn expects_all_trees(&self) -> bool {
        self.read_ahead.wants_all.load(Ordering::Relaxed)
    }

    /// Opens the packs of these tree chunks all at once, if the store is remote. In a long history, the parts
    /// of one directory are spread over the packs of many backups.
    pub(crate) fn fetch_trees_ahead(&self, ids: &[ChunkId]) {
        if ids.len() < 2 || !self.is_remote() {
            return;
        }
        let locations =
            ids.iter().filter_map(|id| Some(self.index().find(ChunkKind::Meta, id).ok()??.location));
        let mut locations: Vec<_> =
            locations.filter(|location| self.headers.get(&location.pack).is_none()).collect();
        locations.sort_by_key(|place| (place.pack, place.block_offset));
        locations.dedup_by_key(|place| place.pack);
        let mut remaining_bytes = MemoryBudget::current().read_ahead_bytes() as u64 / 2;
        let max_bytes_per_pack =
            if self.expects_all_trees() { max_read_ahead_bytes() } else { HEADER_GAP_BYTES / 2 };
        locations.retain(|place| {
            remaining_bytes
                .checked_sub(place.pack_len.min(max_bytes_per_pack))
                .map(|left| remaining_bytes = left)
                .is_some()
        });
        locations.truncate(CONCURRENT_HEADERS_MAX);
        // The read that needs a chunk reports what is wrong with it.
        parallel::map(self.repository().client().concurrency(locations.len()), &locations, |place| {
            drop(self.read_block(place))
        });
    }

    /// Like [`Self::fetch_trees_ahead`], for the directories among `entries`, if all trees will be read.
    pub(crate) fn fetch_directories_ahead(&self, entries: &[TreeEntry]) {
        if self.expects_all_trees() && self.is_remote() {
            let directories = entries.iter().filter(|entry| entry.kind == EntryKind::Dir);
            self.fetch_trees_ahead(
                &directories.filter_map(|entry| entry.chunks.ids.first().copied()).collect::<Vec<_>>(),
            );
        }
    }

    /// Frees the memory used for reading trees. Packs that were read ahead stay if memory allows, because
    /// fetching them again would cost round trips.
    pub(crate) fn release_trees(&self) {
        self.release_blocks();
        if MemoryBudget::current().is_tight() {
            *self.read_ahead.lock_cache() = PrefixCache::default();
        }
    }

    /// Whether the block at `location` can be read without a request.
    pub(super) fn is_read_ahead(&self, location: &ChunkLocation) -> bool {
        let prefix = self.read_ahead.prefix(&location.pack);
        let range = expected_sealed_range(location.frame(), location.pack_len);
        range.is_ok_and(|range| range.end <= parallel::lock(&prefix).len() as u64)
    }

    /// Whether to fetch the whole pack at once. This pays off because the root tree is stored last.
    fn reads_whole(&self, pack: &PackRow) -> bool {
        let wants_all = self.read_ahead.wants_all.load(Ordering::Relaxed);
        wants_all && pack.kind == ChunkKind::Meta && pack.sealed_len <= max_read_ahead_bytes()
    }

    /// True if the store is remote, so that each request costs a round trip.
    pub(crate) fn is_remote(&self) -> bool {
        self.repository().client().is_remote()
    }

    /// Fetches a pack's header and first range in one request; `None` if that fails or would not help.
    pub(super) fn read_with_header(
        &self,
        pack: &PackRow,
        plain: Range<u64>,
    ) -> Option<Result<Vec<u8>, ReadError>> {
        if !self.is_remote() || self.headers.get(&pack.name).is_some() {
            return None;
        }
        // Only an estimate: the header has the exact value.
        let hint = expected_sealed_range(plain.clone(), pack.sealed_len).ok()?;
        let is_first = self.read_ahead.claim_header_fetch(pack.name);
        let gap_bytes = if pack.kind == ChunkKind::Meta { HEADER_GAP_BYTES } else { REMOTE_GAP_BYTES };
        if hint.start > gap_bytes && !self.reads_whole(pack) {
            return self.read_parallel_to_header(pack, plain, hint, is_first);
        }
        let identities = self.identities(pack.kind).ok()?;
        let end = hint.end.max((SEALED_HEADER_MAX_BYTES as u64).min(pack.sealed_len));
        let mut object = match self.fetch_ahead(pack, 0..end) {
            Ok(object) => object,
            Err(source) => return Some(Err(ReadError::Fetch { pack: pack.name, source })),
        };
        let key = ObjectKey::new(ObjectKind::Pack.top_level_name()).ok()?;
        let slice_object = |range: Range<u64>| slice(&key, &object, range);
        let reader = PackReader::open(identities, pack.sealed_len, slice_object).ok()?;
        let reader = Arc::new(reader);
        self.headers.insert(pack.name, &reader);
        let range = reader.sealed_range::<StoreError>(plain.clone()).ok()?;
        (range.end <= end).then(|| {
            object.truncate(range.end as usize);
            let read = reader.open_range(plain, object, range.start as usize);
            read.map_err(|error| self.evict_on_error(pack, error))
        })
    }

    /// Fetches the range `hint`, in which `plain` is expected, without waiting for the pack's header. That is fetched
    /// at the same time if this read `is_first`; otherwise another read is already fetching it.
    fn read_parallel_to_header(
        &self,
        pack: &PackRow,
        plain: Range<u64>,
        hint: Range<u64>,
        is_first: bool,
    ) -> Option<Result<Vec<u8>, ReadError>> {
        let fetch_header = || self.pack_reader(&pack.name, pack.kind, pack.sealed_len);
        let fetch_ciphertext = || self.fetch_ahead(pack, hint.clone());
        let (ciphertext, reader) = if is_first {
            run_concurrently(fetch_ciphertext, fetch_header)
        } else {
            (fetch_ciphertext(), fetch_header())
        };
        let reader = match reader {
            Ok(reader) => reader,
            Err(error) => return Some(Err(error)),
        };
        (reader.sealed_range::<StoreError>(plain.clone()).ok()? == hint).then(|| {
            let read =
                ciphertext.map_err(PackError::Fetch).and_then(|pieces| reader.open_range(plain, pieces, 0));
            read.map_err(|error| self.evict_on_error(pack, error))
        })
    }

    /// Fetches `range` of a pack, reading ahead if it is a pack of trees on a remote store.
    pub(super) fn fetch_ahead(&self, pack: &PackRow, range: Range<u64>) -> Result<Bytes, StoreError> {
        if pack.kind != ChunkKind::Meta || !self.is_remote() {
            return self.fetch(&pack.name, range);
        }
        let entry = self.read_ahead.prefix(&pack.name);
        let mut prefix = entry.lock().unwrap_or_else(PoisonError::into_inner);
        let cached_len = prefix.len() as u64;
        let key = ObjectKey::new(ObjectKind::Pack.top_level_name())?;
        if range.end <= cached_len {
            return slice(&key, &prefix, range);
        }
        // Fetch a range far beyond the cached prefix on its own: the gap may never be needed.
        let max_end =
            cached_len.saturating_mul(GROWTH_FACTOR).max(HEADER_GAP_BYTES).min(max_read_ahead_bytes());
        if range.start > max_end && !self.reads_whole(pack) {
            drop(prefix);
            return self.fetch(&pack.name, range);
        }
        let initial_len = if self.read_ahead.wants_all.load(Ordering::Relaxed) {
            max_read_ahead_bytes()
        } else {
            INITIAL_BYTES
        };
        let target_len =
            cached_len.saturating_mul(GROWTH_FACTOR).max(initial_len).min(max_read_ahead_bytes());
        let end = range.end.max(target_len.min(pack.sealed_len));
        let fetched = self.fetch(&pack.name, cached_len..end)?;
        self.read_ahead.grow(fetched.len());
        *prefix = if cached_len == 0 { fetched } else { [&prefix[..], &fetched[..]].concat().into() };
        slice(&key, &prefix, range)
    }

    /// Discards all that is cached of a pack that could not be read, and names it in the `error`.
    pub(super) fn evict_on_error(&self, pack: &PackRow, error: PackError<StoreError>) -> ReadError {
        self.evict_pack(&pack.name);
        pack_error(pack.name, error)
    }

    pub(super) fn evict_pack(&self, pack: &PackName) {
        self.read_ahead.lock_cache().packs.remove(pack);
        self.headers.remove(pack);
    }
}
