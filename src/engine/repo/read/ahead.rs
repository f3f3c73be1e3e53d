//! Saves round trips to remote stores: a pack's header is fetched together with the first range, and packs of
//! trees are read ahead.
//!
//! Trees are read sequentially, and a snapshot's trees are stored together, so the next request is probably
//! for the following bytes. The read-ahead grows only as it is used, so reading a single directory stays
//! cheap.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Bytes, BytesMut};

use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::crypto::sealed::{SEALED_HEADER_MAX, expected_sealed_range};
use crate::index::rows::PackRow;
use crate::pack::reader::PackReader;
use crate::repo::copies::slice;
use crate::repo::read::{IndexedRepository, ReadError, pack_error};
use crate::store::error::StoreError;
use crate::store::key::Key;

/// Maximum gap between a pack's header and its first range for both to be fetched in one request.
const HEADER_GAP_BYTES: u64 = 4 << 20;
/// Initial read-ahead in a pack of trees.
const FIRST_BYTES: u64 = 1 << 20;
/// Factor by which the read-ahead grows each time.
const GROWTH: u64 = 4;
const KEPT_MAX_BYTES: usize = 128 << 20;

/// Read-ahead if all trees are needed: a complete pack of the size that we write.
const WHOLE_BYTES: u64 = limits::PACK_TARGET_BYTES as u64 / 4 * 5;

/// The prefixes of packs of trees that have been fetched so far.
#[derive(Debug, Default)]
pub(super) struct ReadAhead {
    kept: Mutex<Kept>,
    /// True if all trees of a snapshot will be read.
    wants_all: AtomicBool,
}

#[derive(Debug, Default)]
struct Kept {
    packs: HashMap<PackName, Prefix>,
    bytes: usize,
}

/// A pack's cached prefix. Locked during a fetch, so that threads do not fetch the same bytes.
type Prefix = Arc<Mutex<Bytes>>;

impl ReadAhead {
    fn kept(&self) -> MutexGuard<'_, Kept> {
        // A poisoned lock is safe to use: entries are complete when they are inserted.
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn beginning(&self, pack: &PackName) -> Prefix {
        Arc::clone(self.kept().packs.entry(*pack).or_default())
    }

    /// Accounts for `more` cached bytes, and clears the cache if it exceeds the limit.
    fn grow(&self, more: usize) {
        let mut kept = self.kept();
        kept.bytes += more;
        if kept.bytes > KEPT_MAX_BYTES {
            *kept = Kept::default();
            // The packs do not all fit in memory, so stop fetching them whole, which would thrash.
            self.wants_all.store(false, Ordering::Relaxed);
        }
    }
}

impl IndexedRepository {
    /// Announces that all trees of a snapshot will be read: packs of trees are fetched whole if they fit.
    pub fn expect_all_trees(&self) {
        self.ahead.wants_all.store(true, Ordering::Relaxed);
    }

    /// Whether to fetch the whole pack at once. This pays off because the root tree is stored last.
    fn reads_whole(&self, pack: &PackRow) -> bool {
        let wants_all = self.ahead.wants_all.load(Ordering::Relaxed);
        wants_all && pack.kind == ChunkKind::Meta && pack.sealed_len <= WHOLE_BYTES
    }

    /// True if the store is remote, so that each request costs a round trip.
    pub fn is_distant(&self) -> bool {
        self.repository().client().is_distant()
    }

    /// Fetches a pack's header and first range in one request; `None` if that fails or would not help.
    pub(super) fn read_first(&self, pack: &PackRow, plain: Range<u64>) -> Option<Result<Vec<u8>, ReadError>> {
        if !self.is_distant() || self.knows_header(&pack.name) {
            return None;
        }
        // Only an estimate: the header has the exact value.
        let hint = expected_sealed_range(plain.clone(), pack.sealed_len).ok()?;
        if hint.start > HEADER_GAP_BYTES && !self.reads_whole(pack) {
            return None;
        }
        let identities = self.identities(pack.kind).ok()?;
        let end = hint.end.max((SEALED_HEADER_MAX as u64).min(pack.sealed_len));
        let object = match self.fetch_ahead(pack, 0..end) {
            Ok(object) => object,
            Err(source) => return Some(Err(ReadError::Fetch { pack: pack.name, source })),
        };
        let key = Key::new("packs").ok()?;
        let of_object = |range: Range<u64>| slice(&key, &object, range);
        let reader = PackReader::open(identities, pack.sealed_len, of_object).ok()?;
        let reader = Arc::new(reader);
        self.keep_header(pack.name, &reader);
        let range = reader.sealed_range::<StoreError>(plain.clone()).ok()?;
        let pieces = slice(&key, &object, range).ok()?;
        match reader.open_range::<StoreError>(plain, &pieces) {
            Ok(read) => Some(Ok(read)),
            Err(error) => {
                self.forget_ahead(&pack.name);
                Some(Err(pack_error(pack.name, error)))
            }
        }
    }

    /// Fetches `range` of a pack, reading ahead if it is a pack of trees on a remote store.
    pub(super) fn fetch_ahead(&self, pack: &PackRow, range: Range<u64>) -> Result<Bytes, StoreError> {
        if pack.kind != ChunkKind::Meta || !self.is_distant() {
            return self.fetch(&pack.name, range);
        }
        let entry = self.ahead.beginning(&pack.name);
        let mut beginning = entry.lock().unwrap_or_else(PoisonError::into_inner);
        let have = beginning.len() as u64;
        let key = Key::new("packs")?;
        if range.end <= have {
            return slice(&key, &beginning, range);
        }
        // Fetch a range far beyond the cached prefix on its own: the gap may never be needed.
        if range.start > have.saturating_mul(GROWTH).max(HEADER_GAP_BYTES) && !self.reads_whole(pack) {
            drop(beginning);
            return self.fetch(&pack.name, range);
        }
        let first = if self.ahead.wants_all.load(Ordering::Relaxed) { WHOLE_BYTES } else { FIRST_BYTES };
        let wanted = have.saturating_mul(GROWTH).max(first);
        let end = range.end.max(wanted.min(pack.sealed_len));
        let more = self.fetch(&pack.name, have..end)?;
        let mut longer = BytesMut::with_capacity(beginning.len() + more.len());
        longer.extend_from_slice(&beginning);
        longer.extend_from_slice(&more);
        *beginning = longer.freeze();
        self.ahead.grow(more.len());
        slice(&key, &beginning, range)
    }

    /// Discards the cached data of a pack that failed verification.
    pub(super) fn forget_ahead(&self, pack: &PackName) {
        self.ahead.kept().packs.remove(pack);
    }
}
