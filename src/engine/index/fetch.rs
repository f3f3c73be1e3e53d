//! Reads the repository's segments, from which every run can be rebuilt.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;
use crate::base::ids::SegmentName;
use crate::base::limits;
use crate::base::time::Timestamp;
use crate::crypto::x25519::Identity;
use crate::index::error::{DamagedSegment, IndexError};
use crate::index::segment::{Segment, SegmentError, SegmentRows, decode_segment, segment_key, segment_name};
use crate::index::trust::{Publisher, SegmentOrigin};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::{VerifiedReadError, get_verified};
use crate::sys::{memory, parallel};

/// Maximum number of segments fetched concurrently.
const CONCURRENCY_MAX: usize = 32;
/// Maximum number of times to list the segments, if some keep vanishing while they are read.
const LIST_ATTEMPTS_MAX: usize = 5;

/// The overhead of one concurrent request, as the number of bytes that could be fetched in the same time.
const REQUEST_BYTES: u64 = 32 << 10;
/// An index with a lower fetch cost is fetched completely, and has no lookup table.
const LARGE_INDEX_BYTES: u64 = 4 << 20;
/// Above this size, large buffers are returned to the system, or each thread's heap would retain a segment's buffers.
const HUGE_INDEX_BYTES: u64 = 128 << 20;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedSegment {
    pub bytes: u64,
    pub modified: Option<Timestamp>,
}

impl ListedSegment {
    /// The cost of fetching the segment, in bytes, including the request overhead.
    pub(crate) fn cost_bytes(&self) -> u64 {
        self.bytes.min(limits::SEGMENT_MAX_BYTES) + REQUEST_BYTES
    }
}

pub(crate) type SegmentListing = HashMap<SegmentName, ListedSegment>;

/// The cost of fetching the whole index, in bytes.
pub(crate) fn cost_bytes(listed: &SegmentListing) -> u64 {
    listed.values().map(ListedSegment::cost_bytes).sum()
}

/// Whether a reader should fetch only what it needs of the index.
pub(crate) fn is_large(listed: &SegmentListing) -> bool {
    cost_bytes(listed) >= LARGE_INDEX_BYTES
}

/// Checks the signature of a segment, and returns who published its packs; the error says what is wrong.
pub(crate) type VerifySegment = Box<dyn Fn(&Segment) -> Result<Publisher, String> + Send + Sync>;

/// The segments of a repository, with the keys to read them.
pub(crate) struct SegmentReader {
    client: Client,
    identities: Vec<Identity>,
    verify: VerifySegment,
}

/// Rows of several segments that will become one run.
#[derive(Default)]
pub(crate) struct SegmentBatch {
    pub origins: Vec<SegmentOrigin>,
    /// For each pack, the index in `origins` of the segment that describes it.
    pub sources: Vec<u32>,
    /// The rows, not sorted yet.
    pub rows: SegmentRows,
}

/// The result of reading one segment: `Ok(None)` if it has vanished, `Ok(Some(Err(_)))` if damaged.
type SegmentFetchResult = Result<Option<Result<(SegmentRows, Publisher), SegmentError>>, StoreError>;

impl SegmentReader {
    /// The segments in `client`, which one of `identities` can open.
    pub(crate) fn new(client: Client, identities: Vec<Identity>, verify: VerifySegment) -> Self {
        Self { client, identities, verify }
    }

    pub(crate) fn list(&self) -> Result<SegmentListing, IndexError> {
        let listed = self.client.list(ObjectKind::Segment.prefix()).map_err(IndexError::Store)?;
        Ok(listed
            .iter()
            .filter_map(|meta| {
                Some((
                    segment_name(meta.key.as_str())?,
                    ListedSegment { bytes: meta.size, modified: meta.modified },
                ))
            })
            .collect())
    }

    /// Reads the `listed` segments except those in `covered`, and passes them to `on_batch` in batches. If a
    /// segment vanishes because it was merged, the listing is repeated. Returns the last listing and the
    /// damaged segments.
    pub(crate) fn read(
        &self,
        mut listed: SegmentListing,
        mut covered: HashSet<SegmentName>,
        on_batch: &mut dyn FnMut(SegmentBatch),
    ) -> Result<(HashSet<SegmentName>, Vec<DamagedSegment>), IndexError> {
        let mut damaged = Vec::new();
        let mut batch = SegmentBatch::default();
        for retries_left in (0..LIST_ATTEMPTS_MAX).rev() {
            let mut vanished = Vec::new();
            let mut missing: Vec<_> = listed
                .iter()
                .filter(|(name, _)| !covered.contains(*name))
                .map(|(name, one)| (name, &one.bytes))
                .collect();
            missing.sort_unstable();
            if missing.iter().fold(0u64, |sum, (_, bytes)| sum.saturating_add(**bytes)) > HUGE_INDEX_BYTES {
                memory::release_large_allocations_on_free();
            }
            for (name, segment) in fetch_groups(&missing).flat_map(|names| {
                parallel::map(
                    self.client.concurrency(names.len()).max(parallel::worker_count(0)),
                    &names,
                    |name| (*name, self.fetch(name)),
                )
            }) {
                match segment.map_err(IndexError::Store)? {
                    None => vanished.push(name),
                    Some(found) => {
                        covered.insert(name);
                        match found {
                            Ok((rows, publisher)) => batch.push(SegmentOrigin { name, publisher }, rows),
                            Err(error) => damaged.push(DamagedSegment { name, error }),
                        }
                    }
                }
                if size_of_val(&batch.rows.chunks[..]) >= MemoryBudget::current().index_bytes() {
                    on_batch(std::mem::take(&mut batch));
                }
            }
            if vanished.is_empty() {
                break;
            }
            if retries_left == 0 {
                // Listed repeatedly, but never found.
                let vanished_error = || SegmentError::Rows("it is listed but cannot be found");
                damaged.extend(
                    vanished.into_iter().map(|name| DamagedSegment { name, error: vanished_error() }),
                );
            } else {
                listed = self.list()?;
            }
        }
        if !batch.origins.is_empty() {
            on_batch(batch);
        }
        Ok((listed.into_keys().collect(), damaged))
    }

    fn fetch(&self, name: &SegmentName) -> SegmentFetchResult {
        let key = ObjectKey::new(segment_key(name))?;
        let decode = |object: &Bytes| {
            let segment = decode_segment(&self.identities, object)?;
            let publisher = (self.verify)(&segment).map_err(SegmentError::Signature)?;
            Ok((segment.rows, publisher))
        };
        match get_verified(&self.client, &key, limits::SEGMENT_MAX_BYTES, decode) {
            Ok(read) => Ok(Some(Ok(read))),
            Err(VerifiedReadError::Damaged(error)) => Ok(Some(Err(error))),
            Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => Ok(None),
            Err(VerifiedReadError::Store(error)) => Err(error),
        }
    }
}

/// Groups segments that are fetched together.
fn fetch_groups(missing: &[(&SegmentName, &u64)]) -> impl Iterator<Item = Vec<SegmentName>> {
    // A segment takes up to three times its size in memory.
    let max_bytes = MemoryBudget::current().index_bytes() as u64 / 3 * 2;
    let mut rest = missing.iter().peekable();
    std::iter::from_fn(move || {
        let mut bytes = 0u64;
        let mut names = Vec::new();
        while names.len() < CONCURRENCY_MAX
            && let Some((name, size)) =
                rest.next_if(|(_, size)| names.is_empty() || bytes.saturating_add(**size) <= max_bytes)
        {
            bytes = bytes.saturating_add(**size);
            names.push(**name);
        }
        (!names.is_empty()).then_some(names)
    })
}

impl SegmentBatch {
    fn push(&mut self, origin: SegmentOrigin, rows: SegmentRows) {
        self.sources.resize(self.rows.packs.len() + rows.packs.len(), self.origins.len() as u32);
        self.origins.push(origin);
        self.rows.append(rows);
    }
}

impl std::fmt::Debug for SegmentReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Segments({})", self.client.location())
    }
}
