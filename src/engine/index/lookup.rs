//! The lookup table: finds a chunk's pack with two small reads, whatever the size of the index.
//!
//! `prune` derives it from the segments. It is only a hint, and is not signed: a reader goes on to the pack's directory
//! or to its segment, and verifies each chunk by its id. So any error in a table only causes a lookup miss.
//! docs/FORMAT.md §22 has the layout.

pub(crate) mod write;

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use crate::base::ids::{ChunkId, SegmentName};
use crate::base::limits;
use crate::crypto::sealed;
use crate::crypto::x25519::Identity;
use crate::index::rows::{PACK_ROW_BYTES, PackRow, filter_key};
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

const SCHEMA: &str = "lifeboat.lookup/1";
const HEAD_SUFFIX: &str = "-head";
/// Each page is sealed by itself, so that one request is enough to read it.
const PAGE_BYTES: usize = 64 << 10;
const PAGES_PER_PART: usize = 128;
/// A pack's row, and the name of its segment.
const PACK_ENTRY_BYTES: usize = PACK_ROW_BYTES + 16;
const PACKS_PER_PAGE: usize = PAGE_BYTES / PACK_ENTRY_BYTES;
/// A chunk's entry has 64 bits: a prefix of its id, then this many bits for its pack number.
const PACK_NUMBER_BITS: u32 = 24;
/// Maximum number of packs listed for one chunk. Each host may have its own copy of it.
const LOCATIONS_MAX: usize = 4;
/// Maximum number of tables tried: concurrent prunes each leave one.
const HEADS_MAX: usize = 3;
const CACHED_PAGES_MAX: usize = 32;

#[derive(Debug, Serialize, Deserialize)]
struct LookupHead {
    schema: String,
    /// The segments that the table was made from.
    segments: HashSet<SegmentName>,
    packs: u32,
    /// For each page of chunks, the prefix of its first id.
    firsts: Vec<u64>,
}

impl LookupHead {
    fn pack_page_count(&self) -> usize {
        (self.packs as usize).div_ceil(PACKS_PER_PAGE)
    }
}

fn prefix_of(id: &ChunkId) -> u64 {
    filter_key(&id.0) >> PACK_NUMBER_BITS
}

fn part_key(key_prefix: &str, part: usize) -> String {
    format!("{key_prefix}-{part}")
}

/// A stored table.
#[derive(Debug)]
pub(crate) struct LookupTable {
    client: Client,
    identities: Vec<Identity>,
    /// The common prefix of its object keys.
    key_prefix: String,
    head: LookupHead,
    pages: HashMap<usize, Vec<u8>>,
}

impl LookupTable {
    /// The newest complete table in the store, if one can be read.
    pub(crate) fn find(client: &Client, identities: &[Identity]) -> Option<Self> {
        Self::find_in(client, identities, &client.list(ObjectKind::Lookup.prefix()).ok()?)
    }

    /// Like [`Self::find`], for objects that are `listed` already.
    pub(crate) fn find_in(client: &Client, identities: &[Identity], listed: &[ObjectMeta]) -> Option<Self> {
        let mut heads: Vec<_> =
            listed.iter().filter(|meta| meta.key.as_str().ends_with(HEAD_SUFFIX)).collect();
        heads.sort_by_key(|meta| Reverse(meta.modified));
        let sizes: HashMap<&str, u64> = listed.iter().map(|meta| (meta.key.as_str(), meta.size)).collect();
        heads.into_iter().take(HEADS_MAX).find_map(|meta| {
            let object = client.get_bounded(&meta.key, limits::RECORD_MAX_BYTES).ok()?;
            let head: LookupHead = serde_json::from_slice(&sealed::open(identities, &object).ok()?).ok()?;
            let key_prefix = meta.key.as_str().strip_suffix(HEAD_SUFFIX)?.to_owned();
            let page_count = head.pack_page_count() + head.firsts.len();
            let is_stored = |part: usize| {
                let bytes =
                    PAGES_PER_PART.min(page_count - part * PAGES_PER_PART) * sealed::sealed_len(PAGE_BYTES);
                sizes.get(part_key(&key_prefix, part).as_str()) == Some(&(bytes as u64))
            };
            let is_usable = head.schema == SCHEMA && (0..page_count.div_ceil(PAGES_PER_PART)).all(is_stored);
            let (client, identities) = (client.clone(), identities.to_vec());
            is_usable.then(|| Self { client, identities, key_prefix, head, pages: HashMap::new() })
        })
    }

    /// The segments that the table was made from.
    pub(crate) fn segments(&self) -> &HashSet<SegmentName> {
        &self.head.segments
    }

    /// Whether `key` is one of the table's objects.
    pub(crate) fn owns(&self, key: &ObjectKey) -> bool {
        key.as_str().starts_with(&self.key_prefix)
    }

    /// The numbers of the packs that probably hold the chunk `id`.
    pub(crate) fn packs_of(&mut self, id: &ChunkId) -> Vec<u32> {
        let prefix = prefix_of(id);
        let end = self.head.firsts.partition_point(|first| *first <= prefix);
        // Entries of one prefix may begin on the page before.
        let start = end.saturating_sub(if self.head.firsts[..end].last() == Some(&prefix) { 2 } else { 1 });
        let mut numbers = Vec::new();
        for page in start..end {
            let page = self.page(self.head.pack_page_count() + page).unwrap_or_default();
            let entries = page.as_chunks().0.iter().map(|entry| u64::from_le_bytes(*entry));
            let matching =
                entries.filter(|entry| entry >> PACK_NUMBER_BITS == prefix).take(2 * LOCATIONS_MAX);
            numbers.extend(matching.map(|entry| (entry % (1 << PACK_NUMBER_BITS)) as u32));
        }
        numbers.retain(|number| *number < self.head.packs);
        numbers
    }

    /// The pack of this number, and the segment that described it.
    pub(crate) fn pack(&mut self, number: u32) -> Option<(PackRow, SegmentName)> {
        let page = self.page(number as usize / PACKS_PER_PAGE)?;
        let (row, segment) = page
            .as_chunks::<PACK_ENTRY_BYTES>()
            .0
            .get(number as usize % PACKS_PER_PAGE)?
            .split_last_chunk()?;
        Some((PackRow::decode(row)?, SegmentName(*segment)))
    }

    fn page(&mut self, number: usize) -> Option<&[u8]> {
        if !self.pages.contains_key(&number) {
            let key = ObjectKey::new(part_key(&self.key_prefix, number / PAGES_PER_PART)).ok()?;
            let bytes = sealed::sealed_len(PAGE_BYTES) as u64;
            let start = (number % PAGES_PER_PART) as u64 * bytes;
            let page =
                sealed::open(&self.identities, &self.client.get_range(&key, start..start + bytes).ok()?);
            if self.pages.len() >= CACHED_PAGES_MAX {
                self.pages.clear();
            }
            self.pages.insert(number, page.ok()?);
        }
        self.pages.get(&number).map(Vec::as_slice)
    }
}
