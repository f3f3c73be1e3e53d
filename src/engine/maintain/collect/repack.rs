//! Repacking: copies what is still needed from wasteful packs to new ones, so that the old ones can be
//! deleted.
//!
//! That reads contents, so it needs a restorer's key, whose packs everybody relies on. It cannot lose data:
//! the new packs are published like any others, and only the marking that follows decides what is deleted.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use crate::base::ids::{ChunkId, ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::compress::{CompressError, Compressor};
use crate::index::rows::{Location, PackRow};
use crate::index::segment::SegmentRows;
use crate::maintain::collect::error::CollectError;
use crate::maintain::collect::mark::Marked;
use crate::maintain::collect::segments;
use crate::pack::reader::pack_key;
use crate::pack::writer::PackWriter;
use crate::repo::open::Survey;
use crate::store::key::Key;
use crate::sys::{parallel, process};

const LEVEL: i32 = 3;

#[derive(Clone, Copy, Debug)]
pub struct RepackLimits {
    /// Percent of the repository that unneeded chunks may take.
    pub max_unused_percent: f64,
    /// Most bytes of packs to rewrite in one run.
    pub max_bytes: Option<u64>,
}

/// Chooses the packs to write anew, the most wasteful first, from those that hold anything unneeded: the
/// others would come out as large as they are.
pub fn choose(
    stored: &HashMap<PackName, u64>,
    needed: &HashMap<PackName, u64>,
    wasteful: &HashSet<PackName>,
    limits: &RepackLimits,
) -> HashSet<PackName> {
    let size_of = |name: &PackName| stored.get(name).copied().unwrap_or(0);
    let unused = |(name, used): (&PackName, &u64)| {
        let used = if wasteful.contains(name) { *used } else { u64::MAX };
        (size_of(name).saturating_sub(used), size_of(name), *name)
    };
    let mut packs: Vec<(u64, u64, PackName)> = needed.iter().map(unused).collect();
    let kept: u64 = packs.iter().map(|(_, size, _)| size).sum();
    let mut left: u64 = packs.iter().map(|(unused, _, _)| unused).sum();
    let allowed = (kept as f64 * limits.max_unused_percent / 100.0) as u64;
    packs.sort_unstable_by_key(|(unused, size, name)| {
        (std::cmp::Reverse(u128::from(*unused) * 1_000_000 / u128::from(*size).max(1)), *name)
    });
    let (mut chosen, mut bytes) = (HashSet::new(), 0);
    for (unused, size, name) in packs {
        if left <= allowed || unused == 0 || limits.max_bytes.is_some_and(|max| bytes + size > max) {
            break;
        }
        (left, bytes) = (left - unused, bytes + size);
        chosen.insert(name);
    }
    chosen
}

/// One request fetches the blocks that begin within so many bytes.
const SPAN_BYTES: u32 = 2 << 20;
/// Plaintext that is read before any of it is written, from a local and from a distant store.
const BATCH_BYTES: (u64, u64) = (4 << 20, 24 << 20);

/// A chunk that is copied, and its place.
type Moved = (ChunkId, Location);

/// Copies the needed chunks of the packs `chosen` to new packs, and publishes these.
pub fn repack(
    survey: &Survey,
    marked: &Marked,
    chosen: &HashSet<PackName>,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<(), CollectError> {
    let mut moved: Vec<Moved> = Vec::new();
    marked.for_each_needed(&mut |id, place| {
        if chosen.contains(&place.pack) {
            moved.push((*id, *place));
        }
    })?;
    // In storage order, so that each block is fetched once.
    moved.sort_unstable_by_key(|(_, place)| (place.kind, place.pack, place.block_offset, place.offset));
    // Collectors that raced or were killed may have written packs anew twice. What such packs have in common
    // must not be written once more, or it stays twice for ever.
    let (mut seen, mut once) = (HashSet::new(), Vec::new());
    for one in moved {
        if seen.insert(one.0) && !marked.is_elsewhere(&one.0, &survey.stored, chosen)? {
            once.push(one);
        }
    }
    let moved = once;
    drop(seen);
    monitor.event(Event::Stage("repacking"));
    monitor.event(Event::Total { files: moved.len() as u64, bytes: 0 });
    let client = survey.indexed.repository().client();
    let batch_bytes = if client.is_distant() { BATCH_BYTES.1 } else { BATCH_BYTES.0 };
    let mut writing = Writing { survey, rows: SegmentRows::default() };
    let idle = Mutex::default();
    for same in moved.chunk_by(|(_, one), (_, next)| one.kind == next.kind) {
        let kind = same[0].1.kind;
        let mut pack = PackWriter::create(kind);
        for batch in portions(same, batch_bytes, |(_, place)| place.len.into()) {
            if interrupt.is_set() {
                return Err(CollectError::Interrupted);
            }
            let chunks = read(survey, batch)?;
            let blocks =
                portions(&chunks, limits::BLOCK_TARGET_BYTES as u64, |(_, chunk)| chunk.len() as u64);
            let frames = parallel::try_map(process::cpus(), &blocks, |block| compress(block, &idle));
            for (block, frame) in blocks.iter().zip(frames.map_err(CollectError::Compress)?) {
                let rows: Vec<_> = block.iter().map(|(id, chunk)| (*id, chunk.len() as u32)).collect();
                let bytes: u32 = rows.iter().map(|(_, len)| len).sum();
                monitor.event(Event::Advance { files: rows.len() as u64, bytes: bytes.into() });
                pack.push(&frame, bytes, rows);
                if pack.is_full() {
                    writing.store(kind, std::mem::replace(&mut pack, PackWriter::create(kind)))?;
                }
            }
        }
        writing.store(kind, pack)?;
    }
    writing.publish()
}

/// Cuts `items` into portions, each of which ends as soon as it has `bytes`.
fn portions<T>(items: &[T], bytes: u64, size: impl Fn(&T) -> u64) -> Vec<&[T]> {
    let mut sum = 0;
    let is_last = |item: &T| {
        sum = size(item) + if sum < bytes { sum } else { 0 };
        sum >= bytes
    };
    items.split_inclusive(is_last).collect()
}

fn read(survey: &Survey, batch: &[Moved]) -> Result<Vec<(ChunkId, Bytes)>, CollectError> {
    let span = |(_, place): &Moved| (place.pack, place.block_offset / SPAN_BYTES);
    let spans: Vec<&[Moved]> = batch.chunk_by(|one, next| span(one) == span(next)).collect();
    let threads = survey.indexed.repository().client().at_once(spans.len()).max(process::cpus());
    let read = parallel::try_map(threads, &spans, |span| survey.indexed.read_together(span));
    Ok(batch
        .iter()
        .map(|(id, _)| *id)
        .zip(read.map_err(CollectError::Repack)?.into_iter().flatten())
        .collect())
}

/// Compressors are reused: they remember whether searching for matches pays.
fn compress(block: &[(ChunkId, Bytes)], idle: &Mutex<Vec<Compressor>>) -> Result<Vec<u8>, CompressError> {
    let parts: Vec<&[u8]> = block.iter().map(|(_, chunk)| &chunk[..]).collect();
    let mut frame = Vec::new();
    let idle = || idle.lock().unwrap_or_else(PoisonError::into_inner);
    let mut compressor = idle().pop().map_or_else(|| Compressor::new(LEVEL), Ok)?;
    compressor.compress(&parts.concat(), &mut frame)?;
    idle().push(compressor);
    Ok(frame)
}

/// New packs that are not published yet.
struct Writing<'a> {
    survey: &'a Survey,
    rows: SegmentRows,
}

impl Writing<'_> {
    fn store(&mut self, kind: ChunkKind, pack: PackWriter) -> Result<(), CollectError> {
        if pack.is_empty() {
            return Ok(());
        }
        let repository = self.survey.indexed.repository();
        let sealed = pack.finish(repository.keyring().pack_recipient(kind)).map_err(CollectError::Seal)?;
        let sealed_len = sealed.body.len() as u64;
        repository.client().create(&Key::new(pack_key(&sealed.name))?, sealed.body)?;
        self.rows.add_pack(PackRow { name: sealed.name, kind, sealed_len }, &sealed.directory);
        if self.rows.chunks.len() >= limits::SEGMENT_TARGET_CHUNKS { self.publish() } else { Ok(()) }
    }

    fn publish(&mut self) -> Result<(), CollectError> {
        let mut rows = std::mem::take(&mut self.rows);
        if rows.packs.is_empty() {
            return Ok(());
        }
        let repository = self.survey.indexed.repository();
        segments::write(repository, &mut rows, repository.keyring().certificate(), Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{HashMap, HashSet};

    use super::{RepackLimits, choose};
    use crate::base::ids::PackName;

    #[test]
    fn the_most_wasteful_packs_go_first_and_no_more_than_necessary() {
        let name = |byte: u8| PackName([byte; 16]);
        let stored = HashMap::from([(name(1), 100), (name(2), 100), (name(3), 100), (name(4), 100)]);
        let used = [(name(1), 100), (name(2), 90), (name(3), 20), (name(4), 50)];
        let needed = HashMap::from(used);
        let wasteful = HashSet::from([name(2), name(3), name(4)]);
        let limits = |max_unused_percent, max_bytes| RepackLimits { max_unused_percent, max_bytes };
        let chosen = |limits: &RepackLimits| {
            let mut chosen: Vec<u8> =
                choose(&stored, &needed, &wasteful, limits).iter().map(|name| name.0[0]).collect();
            chosen.sort_unstable();
            chosen
        };
        assert_eq!(chosen(&limits(100.0, None)), [0; 0]);
        assert_eq!(chosen(&limits(15.0, None)), [3]);
        assert_eq!(chosen(&limits(5.0, None)), [3, 4]);
        assert_eq!(chosen(&limits(0.0, None)), [2, 3, 4]);
        assert_eq!(chosen(&limits(0.0, Some(250))), [3, 4]);
    }
}
