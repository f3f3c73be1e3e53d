//! Removes deleted packs from the index.
//!
//! A segment that names doomed packs is replaced by one without them, and small old segments are merged at
//! the same time. The new segment is stored before the old ones are deleted, so that every chunk can be found
//! at any moment. Packs of different publishers are never merged into one segment, because it names only one
//! publisher. Once a restorer has read a pack and published it again, other publishers' rows for that pack
//! are dropped.

use std::collections::{BTreeSet, HashMap, HashSet};

use bytes::Bytes;

use crate::base::ids::{PackName, SegmentName, SnapshotId};
use crate::base::limits;
use crate::base::role::Role;
use crate::crypto::derive::random_bytes;
use crate::crypto::sign::PublicKey;
use crate::index::rows::{BlockRow, ChunkRow};
use crate::index::segment::{
    self, Segment, SegmentError, SegmentHeader, SegmentRows, decode_segment, segment_key, segment_name,
};
use crate::maintain::collect::error::CollectError;
use crate::repo::keys::certificate::{Certificate, SignedCertificate};
use crate::repo::keys::publisher::{SegmentPublisher, verify_segment};
use crate::repo::open::Repository;
use crate::repo::status::permit::PrunePermit;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::refetch::{VerifiedReadError, get_verified};
use crate::sys::{parallel, process};

/// Segments with fewer chunks are merged when they are old.
const SMALL_SEGMENT_CHUNKS: usize = limits::SEGMENT_TARGET_CHUNKS / 4;
/// Rows that wait to be merged, of all publishers together. Without a limit, a fleet's whole index could wait.
const PENDING_CHUNKS_MAX: usize = 8 * limits::SEGMENT_TARGET_CHUNKS;

/// How many small segments are read concurrently; each read costs a round trip to the store.
const CONCURRENT_READS: usize = 32;
/// Larger segments are read one by one, so that memory stays bounded.
const SMALL_SEGMENT_BYTES: u64 = 1 << 20;

const PREFETCH_BYTES: u64 = 8 << 20;

fn list_segments(repository: &Repository) -> Result<Vec<SegmentName>, CollectError> {
    let listed = repository.client().list(ObjectKind::Segment.prefix())?;
    Ok(listed.iter().filter_map(|meta| segment_name(meta.key.as_str())).collect())
}

/// All segments, in groups whose members are read at the same time.
fn list_read_groups(repository: &Repository) -> Result<Vec<Vec<SegmentName>>, CollectError> {
    let listed = repository.client().list(ObjectKind::Segment.prefix())?;
    let named = listed.iter().filter_map(|meta| Some((segment_name(meta.key.as_str())?, meta.size)));
    let (small, large): (Vec<_>, Vec<_>) = named.partition(|(_, size)| *size <= SMALL_SEGMENT_BYTES);
    let groups = small.chunks(CONCURRENT_READS).chain(large.chunks(1));
    Ok(groups.map(|group| group.iter().map(|(name, _)| *name).collect()).collect())
}

/// Fetches small segments from a remote store ahead of [`merge`], which reports any errors.
pub(crate) fn prefetch(repository: &Repository) {
    let client = repository.client();
    if !client.is_remote() || !repository.config().has_exclusive_create() {
        return;
    }
    let mut listed = client.list(ObjectKind::Segment.prefix()).unwrap_or_default();
    let mut remaining_bytes = PREFETCH_BYTES;
    listed.retain(|meta| remaining_bytes.checked_sub(meta.size).map(|left| remaining_bytes = left).is_some());
    // Leaves a few connections for the epoch records that are written meanwhile.
    parallel::map(CONCURRENT_READS - 4, &listed, |meta| {
        if client.cached(&meta.key).is_none()
            && let Ok(body) = client.get_bounded(&meta.key, meta.size)
        {
            client.add_to_cache(&meta.key, &body);
        }
    });
}

struct VerifiedSegment {
    segment: Segment,
    publisher: SegmentPublisher,
}

/// Reads a segment; `None` if it was deleted after the listing.
fn read(repository: &Repository, name: &SegmentName) -> Result<Option<VerifiedSegment>, CollectError> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let key = ObjectKey::new(segment_key(name))?;
    let decode = |object: &Bytes| {
        let segment = decode_segment(keyring.index_identities(), object)?;
        let published = verify_segment(keyring, &segment).map_err(SegmentError::Signature)?;
        Ok(VerifiedSegment { segment, publisher: published })
    };
    match get_verified(client, &key, limits::SEGMENT_MAX_BYTES, decode) {
        Ok(read) => Ok(Some(read)),
        Err(VerifiedReadError::Store(error)) if error.is_not_found() => Ok(None),
        Err(VerifiedReadError::Store(error)) => Err(error.into()),
        Err(VerifiedReadError::Damaged(error)) => {
            Err(CollectError::DamagedSegment { name: *name, reason: SegmentError::to_string(&error) })
        }
    }
}

/// The segments as read from the store, not from this machine's cache.
#[derive(Debug, Default)]
pub(crate) struct SegmentScan {
    /// Packs named by an intact segment.
    pub packs: HashSet<PackName>,
    pub damaged: Vec<SegmentName>,
}

/// Reads every segment, to find damaged segments and unindexed packs.
pub(crate) fn scan(repository: &Repository) -> Result<SegmentScan, CollectError> {
    let mut scanned = SegmentScan::default();
    for name in list_segments(repository)? {
        match read(repository, &name) {
            Ok(read) => {
                let rows = read.into_iter().flat_map(|read| read.segment.rows.packs);
                scanned.packs.extend(rows.map(|pack| pack.name));
            }
            Err(CollectError::DamagedSegment { name, .. }) => scanned.damaged.push(name),
            Err(error) => return Err(error),
        }
    }
    Ok(scanned)
}

/// Writes a segment of packs published by `publisher`, which replaces `replaces`.
pub fn write(
    repository: &Repository,
    rows: &mut SegmentRows,
    publisher: &SignedCertificate,
    replaces: Vec<SegmentName>,
) -> Result<(), CollectError> {
    let keyring = repository.keyring();
    rows.sort();
    let first = SegmentHeader::first(SnapshotId(random_bytes()), keyring.host(), keyring.certificate());
    let header = SegmentHeader { publisher: Some(publisher), replaces, ..first };
    let sign = |hash: &[u8; 32]| keyring.sign(segment::SIGN_CONTEXT, hash);
    let object = segment::encode_segment(&header, rows, keyring.index_recipient(), sign)
        .map_err(CollectError::Merge)?;
    repository.client().create(&ObjectKey::new(segment_key(&SegmentName(random_bytes())))?, object)?;
    Ok(())
}

/// Gives `target` the rows that the segments of `source` have for `packs`, unless its own describe them.
pub(crate) fn copy_rows(
    source: &Repository,
    target: &Repository,
    packs: &HashSet<PackName>,
) -> Result<(), CollectError> {
    let undescribed = packs - &scan(target)?.packs;
    for name in list_segments(source)?.into_iter().filter(|_| !undescribed.is_empty()) {
        let (segment, publisher) = match read(source, &name) {
            Ok(Some(VerifiedSegment { segment, publisher })) => (segment, publisher),
            // `repair` finds its packs by their own directories.
            Ok(None) | Err(CollectError::DamagedSegment { .. }) => continue,
            Err(error) => return Err(error),
        };
        let mut wanted = SegmentMerge::default();
        wanted.add(name, &segment.rows, &|pack| !undescribed.contains(pack));
        if !wanted.rows.packs.is_empty() {
            write(target, &mut wanted.rows, &publisher.signed, Vec::new())?;
        }
    }
    Ok(())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MergeStats {
    pub deleted: u64,
    pub written: u64,
}

/// Rows to be removed from the segments.
#[derive(Debug)]
pub(crate) struct ObsoleteRows<'a> {
    pub doomed: &'a HashSet<PackName>,
    /// Packs that a restorer has published again: other publishers' rows are not needed.
    pub attested: &'a HashSet<PackName>,
    /// Removed keys, whose signatures are no longer trusted.
    pub revoked: &'a BTreeSet<PublicKey>,
}

impl ObsoleteRows<'_> {
    /// The packs that a segment of this publisher need not contain.
    fn filter_for(&self, publisher: &Certificate) -> impl Fn(&PackName) -> bool {
        let is_trusted_by_all =
            publisher.role == Role::Restorer && !self.revoked.contains(&publisher.public_key);
        move |pack| self.doomed.contains(pack) || (!is_trusted_by_all && self.attested.contains(pack))
    }
}

/// Removes needless rows from all segments, and merges small ones of sessions in `ledger`.
pub(crate) fn merge(
    repository: &Repository,
    permit: &PrunePermit,
    obsolete: &ObsoleteRows<'_>,
    ledger: &HashSet<SnapshotId>,
) -> Result<MergeStats, CollectError> {
    let mut pending_merges: HashMap<PublicKey, SegmentMerge> = HashMap::new();
    let mut stats = MergeStats::default();
    let segments = list_read_groups(repository)?.into_iter().flat_map(|names| {
        let read = parallel::map(
            repository.client().concurrency(names.len()).max(process::cpu_count()),
            &names,
            |name| read(repository, name),
        );
        names.into_iter().zip(read)
    });
    for (name, read) in segments {
        let Some(VerifiedSegment { segment, publisher: published }) = read? else { continue };
        let is_obsolete = obsolete.filter_for(&published.certificate);
        let header = &segment.header;
        let is_old = header.publisher.is_some() || ledger.contains(&header.session);
        let is_small = segment.rows.chunks.len() < SMALL_SEGMENT_CHUNKS;
        let needs_rewrite = segment.rows.packs.iter().any(|pack| is_obsolete(&pack.name));
        if !(needs_rewrite || is_old && is_small) {
            continue;
        }
        let publisher_merge = pending_merges.entry(published.certificate.public_key).or_default();
        publisher_merge.publisher.get_or_insert(published.signed);
        publisher_merge.add(name, &segment.rows, &is_obsolete);
        publisher_merge.needs_rewrite |= needs_rewrite;
        while let Some(due) = take_due(&mut pending_merges) {
            due.replace(repository, permit, &mut stats)?;
        }
    }
    for remaining_merge in pending_merges.into_values() {
        remaining_merge.replace(repository, permit, &mut stats)?;
    }
    Ok(stats)
}

/// Takes the largest merge, if it fills a segment or if all of them together take too much memory.
fn take_due(pending: &mut HashMap<PublicKey, SegmentMerge>) -> Option<SegmentMerge> {
    let counts = pending.iter().map(|(publisher, merge)| (merge.rows.chunks.len(), *publisher));
    let total_count: usize = counts.clone().map(|(count, _)| count).sum();
    let (count, largest) = counts.max()?;
    let is_due = count >= limits::SEGMENT_TARGET_CHUNKS || total_count > PENDING_CHUNKS_MAX;
    is_due.then(|| pending.remove(&largest))?
}

/// For each pack, a hash of its rows: only equal rows are duplicates.
fn digests(rows: &SegmentRows) -> Vec<blake3::Hash> {
    let mut hashers = vec![blake3::Hasher::new(); rows.packs.len()];
    for chunk in &rows.chunks {
        let block = &rows.blocks[chunk.block as usize];
        let hasher = &mut hashers[block.pack as usize];
        hasher.update(&chunk.id.0);
        for number in [block.offset, block.frame_len, block.raw_len, chunk.offset, chunk.len] {
            hasher.update(&number.to_le_bytes());
        }
    }
    hashers.iter().map(blake3::Hasher::finalize).collect()
}

/// Segments of one publisher that are being merged.
#[derive(Debug, Default)]
struct SegmentMerge {
    /// The publisher of their packs.
    publisher: Option<SignedCertificate>,
    sources: Vec<SegmentName>,
    /// The packs so far, each with a hash of its rows.
    packs: HashSet<(PackName, blake3::Hash)>,
    rows: SegmentRows,
    /// Whether any of these segments has rows to be removed.
    needs_rewrite: bool,
}

impl SegmentMerge {
    /// Adds rows of packs that stay. A pack that an interrupted merge left in two segments is added once.
    fn add(&mut self, name: SegmentName, rows: &SegmentRows, is_obsolete: &dyn Fn(&PackName) -> bool) {
        self.sources.push(name);
        let mut packs = Vec::with_capacity(rows.packs.len());
        for (pack, digest) in rows.packs.iter().zip(digests(rows)) {
            let is_kept = !is_obsolete(&pack.name) && self.packs.insert((pack.name, digest));
            packs.push(is_kept.then_some(self.rows.packs.len() as u32));
            self.rows.packs.extend(is_kept.then_some(*pack));
        }
        let mut blocks = Vec::with_capacity(rows.blocks.len());
        for block in &rows.blocks {
            // `decode_segment` has checked the references between rows.
            let pack = packs[block.pack as usize];
            blocks.push(pack.map(|_| self.rows.blocks.len() as u32));
            self.rows.blocks.extend(pack.map(|pack| BlockRow { pack, ..*block }));
        }
        let kept = |chunk: &ChunkRow| Some(ChunkRow { block: blocks[chunk.block as usize]?, ..*chunk });
        self.rows.chunks.extend(rows.chunks.iter().filter_map(kept));
    }

    /// Stores the merged segment, then deletes the old ones.
    fn replace(
        mut self,
        repository: &Repository,
        permit: &PrunePermit,
        stats: &mut MergeStats,
    ) -> Result<(), CollectError> {
        if self.sources.len() < 2 && !self.needs_rewrite {
            return Ok(());
        }
        if let Some(publisher) = self.publisher.as_ref().filter(|_| !self.rows.packs.is_empty()) {
            write(repository, &mut self.rows, publisher, self.sources.clone())?;
            stats.written += 1;
        }
        let old = self.sources.iter().map(|name| ObjectKey::new(segment_key(name)));
        permit.delete(repository.client(), &old.collect::<Result<Vec<ObjectKey>, _>>()?)?;
        stats.deleted += self.sources.len() as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::ids::ChunkId;

    /// The sizes of the merges that are due, in quarters of a segment.
    fn due(quarters: &[usize]) -> Vec<usize> {
        let row = ChunkRow { id: ChunkId([0; 32]), block: 0, offset: 0, len: 1 };
        let mut pending: HashMap<PublicKey, SegmentMerge> = HashMap::new();
        for (publisher, count) in (0..).zip(quarters) {
            pending.entry(PublicKey([publisher; 32])).or_default().rows.chunks =
                vec![row; count * SMALL_SEGMENT_CHUNKS];
        }
        std::iter::from_fn(|| take_due(&mut pending))
            .map(|merge| merge.rows.chunks.len() / SMALL_SEGMENT_CHUNKS)
            .collect()
    }

    #[test]
    fn a_merge_is_written_when_it_is_full_or_is_the_largest_of_too_many() {
        assert_eq!(due(&[1, 4, 3]), [4]);
        assert_eq!(due(&[2; 16]), [0; 0]);
        assert_eq!(due(&[[1; 31].as_slice(), &[2, 3]].concat()), [3, 2]);
    }
}
