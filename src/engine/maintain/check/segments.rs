//! Checks the index in the store: every segment can be opened, is signed by an enrolled host, has its place
//! in its session's chain, and agrees with this machine's cache.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;

use crate::base::error_kind::{ErrorKind, chain};
use crate::base::ids::{ChunkId, ObjectHash, PackName, SegmentName, SnapshotId};
use crate::base::limits;
use crate::base::monitor::MonitorEvent;
use crate::index::rows::{ChunkLocation, ChunkRow, IndexRow};
use crate::index::segment::{Segment, decode_segment, segment_key};
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::maintain::check::objects::ObjectListing;
use crate::maintain::check::report::FindingCollector;
use crate::repo::keys::publisher::verify_segment;
use crate::repo::remedy::Remedy;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::refetch::{VerifiedReadError, get_verified};

#[derive(Clone, Debug)]
pub(crate) struct SegmentLink {
    pub name: SegmentName,
    pub number: u32,
    /// The hash of the preceding segment, according to this segment's header.
    pub previous: Option<ObjectHash>,
    pub hash: ObjectHash,
}

/// The segments of each session, by number.
pub(crate) type SessionSegments = HashMap<SnapshotId, Vec<SegmentLink>>;

/// The published segments that still exist.
#[derive(Debug, Default)]
pub(crate) struct PublishedSegments {
    pub sessions: SessionSegments,
    /// Packs that these segments describe. Excludes packs known only to this machine's cache.
    pub described_packs: HashSet<PackName>,
    /// True if maintainers have merged and deleted segments. A segment may then be missing, as long as every
    /// chunk can be found.
    pub is_merged: bool,
}

pub(crate) fn check_segments(
    context: &CheckContext<'_>,
    listing: &ObjectListing,
    findings: &mut FindingCollector,
) -> Result<PublishedSegments, CheckError> {
    let (mut sessions, mut described) = (SessionSegments::new(), HashSet::new());
    let mut is_cache_valid = true;
    let mut cached_checksums: HashMap<PackName, u64> = HashMap::new();
    context
        .repository
        .index()
        .for_each(|id, location| add_row(cached_checksums.entry(location.pack).or_default(), id, location));
    let mut is_merged = listing.gc_state.epoch.settled > 0;
    let bytes = listing.segments.iter().map(|(_, size)| size).sum();
    context.monitor.event(MonitorEvent::Total { files: listing.segments.len() as u64, bytes });
    for (name, size) in &listing.segments {
        context.check_interrupt()?;
        let key = segment_key(name);
        context.monitor.event(MonitorEvent::CurrentItem(&key));
        if let Some((segment, hash)) = read_segment(context, &key, findings)? {
            is_cache_valid &=
                compare_with_cache(context, (listing, &cached_checksums), &key, &segment, findings)?;
            described.extend(segment.rows.packs.iter().map(|pack| pack.name));
            let header = &segment.header;
            if header.publisher.is_some() {
                // Merged by a maintainer, and not part of a session.
                is_merged = true;
                continue;
            }
            let link = SegmentLink { name: *name, number: header.number, previous: header.previous, hash };
            sessions.entry(header.session).or_default().push(link);
        }
        context.monitor.event(MonitorEvent::Advance { files: 1, bytes: *size });
    }
    if !is_cache_valid {
        context.repository.index().rebuild().map_err(|error| CheckError::Read(error.into()))?;
        findings.add_remark("the local index cache was wrong and was rebuilt".into());
    }
    for links in sessions.values_mut() {
        links.sort_by_key(|link| (link.number, link.name));
        if !is_merged {
            check_chain(links, findings);
        }
    }
    Ok(PublishedSegments { sessions, described_packs: described, is_merged })
}

fn read_segment(
    context: &CheckContext<'_>,
    key: &str,
    findings: &mut FindingCollector,
) -> Result<Option<(Segment, ObjectHash)>, CheckError> {
    let repository = context.repository.repository();
    let mut report_damage = |what: String| {
        let id = findings.add_unneeded_damage("segment-damaged", key, what);
        findings.explain(id, "packs that only this segment describes must be searched one by one");
    };
    let object_key = ObjectKey::new(key)?;
    let decode = |object: &Bytes| {
        let segment =
            decode_segment(repository.keyring().index_identities(), object).map_err(|error| chain(&error))?;
        verify_segment(repository.keyring(), &segment)?;
        Ok((segment, ObjectHash(*blake3::hash(object).as_bytes())))
    };
    match get_verified(repository.client(), &object_key, limits::SEGMENT_MAX_BYTES, decode) {
        Ok(read) => return Ok(Some(read)),
        // Garbage collection has merged and removed the segment since the listing.
        Err(VerifiedReadError::Store(StoreError::NotFound { .. })) => {}
        Err(VerifiedReadError::Store(error)) if error.kind() == ErrorKind::Damage => {
            report_damage(error.to_string());
        }
        Err(VerifiedReadError::Store(error)) => return Err(error.into()),
        Err(VerifiedReadError::Damaged(what)) => report_damage(what),
    }
    Ok(None)
}

/// Checks that the index on this machine, which may come from the cache, agrees with `segment`.
fn compare_with_cache(
    context: &CheckContext<'_>,
    (listing, cached): (&ObjectListing, &HashMap<PackName, u64>),
    key: &str,
    segment: &Segment,
    findings: &mut FindingCollector,
) -> Result<bool, CheckError> {
    let index = context.repository.index();
    let rows = &segment.rows;
    // `decode_segment` has checked that these rows exist.
    let pack_of = |chunk: &ChunkRow| rows.blocks[chunk.block as usize].pack as usize;
    let location_of = |chunk: &ChunkRow| {
        ChunkLocation::join(&rows.packs[pack_of(chunk)], &rows.blocks[chunk.block as usize], chunk)
    };
    let (mut invalid_row_count, mut is_valid, mut sums) = (0u64, true, vec![0; rows.packs.len()]);
    for chunk in &rows.chunks {
        match location_of(chunk) {
            Some(location) => add_row(&mut sums[pack_of(chunk)], &chunk.id, &location),
            None => invalid_row_count += 1,
        }
    }
    // Look-ups skip missing packs. The sums also differ if several segments describe a pack.
    let differs = rows.packs.iter().zip(&sums).map(|(pack, sum)| {
        listing.packs.get(&pack.name) == Some(&pack.sealed_len) && cached.get(&pack.name) != Some(sum)
    });
    let differs: Vec<bool> = differs.collect();
    for chunk in rows.chunks.iter().filter(|chunk| differs[pack_of(chunk)]) {
        if is_valid && let Some(location) = location_of(chunk) {
            is_valid = index
                .locations(&chunk.id)
                .map_err(|error| CheckError::Read(error.into()))?
                .contains(&location);
        }
    }
    if invalid_row_count > 0 {
        let message = format!("{invalid_row_count} of its rows contradict each other");
        findings.add_damage("segment-damaged", key, message, Remedy::Repair);
    }
    Ok(is_valid)
}

/// Adds a row to the checksum of its pack's rows, which does not depend on their order.
fn add_row(sum: &mut u64, id: &ChunkId, location: &ChunkLocation) {
    let ChunkLocation { kind, pack_len, block_offset, frame_len, raw_len, offset, len, .. } = *location;
    let row = IndexRow { id: *id, pack: kind.number().into(), block_offset, frame_len, raw_len, offset, len };
    *sum = sum.wrapping_add(twox_hash::XxHash3_64::oneshot(&row.encode()) ^ pack_len);
}

/// Checks that the numbers start at 0 without gaps, and that each segment names the hash of the one before.
fn check_chain(links: &[SegmentLink], findings: &mut FindingCollector) {
    let mut expected: (u32, Option<ObjectHash>) = (0, None);
    for link in links {
        let key = segment_key(&link.name);
        if link.number != expected.0 {
            let message = if link.number < expected.0 {
                format!("its session has two segments of number {}", link.number)
            } else {
                format!("the segments {} to {} of its session are missing", expected.0, link.number - 1)
            };
            let id = findings.add_damage("segment-chain", key, message, Remedy::Repair);
            findings.explain(id, "packs that only these segments described must be searched one by one");
        } else if link.previous != expected.1 {
            let message = "it does not follow the preceding segment of its session";
            findings.add_damage("segment-chain", key, message, Remedy::Repair);
        }
        expected = (link.number.saturating_add(1), Some(link.hash));
    }
}
