//! Writes a lookup table, in one pass over the index and with one part in memory.

use std::collections::HashSet;

use super::{
    HEAD_SUFFIX, LOCATIONS_MAX, LookupHead, PACK_ENTRY_BYTES, PACK_NUMBER_BITS, PAGE_BYTES, PAGES_PER_PART,
    SCHEMA,
};
use super::{part_key, prefix_of};
use crate::base::hex;
use crate::base::ids::SegmentName;
use crate::crypto::derive::random_bytes;
use crate::crypto::error::CryptoError;
use crate::crypto::sealed;
use crate::crypto::x25519::Recipient;
use crate::index::cache::Index;
use crate::index::run::IndexRun;
use crate::index::run_writer::{BrokenSource, MergeSource, merge};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

#[derive(Debug, thiserror::Error)]
pub(crate) enum LookupWriteError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Seal(#[from] CryptoError),
    #[error("this machine's index cache is damaged")]
    Cache,
}

impl From<BrokenSource> for LookupWriteError {
    fn from(_: BrokenSource) -> Self {
        Self::Cache
    }
}

/// Stores a table of all rows in `index` that come from segments. The head is written last, which publishes the table.
pub(crate) fn write(index: &Index, client: &Client, recipient: &Recipient) -> Result<(), LookupWriteError> {
    let key_prefix = format!("{}{}", ObjectKind::Lookup.prefix(), hex::encode(&random_bytes::<16>()));
    let mut pages = PageWriter {
        client,
        recipient,
        key_prefix,
        page: Vec::new(),
        part: Vec::new(),
        sealed_page_count: 0,
    };
    let (runs, segments, mut pack_count) = (index.runs(), index.segments(), 0);
    let numbers = runs.iter().map(|run| write_packs(run, &segments, &mut pack_count, &mut pages));
    let numbers = numbers.collect::<Result<Vec<_>, _>>()?;
    pages.end_page()?;

    let (mut firsts, mut last_id, mut location_count) = (Vec::new(), None, 0);
    let sources: Vec<MergeSource<'_>> = runs.iter().map(|run| MergeSource::Run(run)).collect();
    merge(&sources, |source, row| {
        let Some(Some(pack)) = numbers[source].get(row.pack as usize) else { return Ok(()) };
        location_count = if last_id.replace(row.id) == Some(row.id) { location_count + 1 } else { 1 };
        if location_count > LOCATIONS_MAX {
            return Ok(());
        }
        firsts.extend(pages.page.is_empty().then(|| prefix_of(&row.id)));
        pages.push(&(prefix_of(&row.id) << PACK_NUMBER_BITS | u64::from(*pack)).to_le_bytes())
    })?;
    pages.finish(&LookupHead { schema: SCHEMA.into(), segments, packs: pack_count, firsts })
}

/// Writes the packs of `run` that one of `segments` describes, and returns their numbers.
fn write_packs(
    run: &IndexRun,
    segments: &HashSet<SegmentName>,
    pack_count: &mut u32,
    pages: &mut PageWriter<'_>,
) -> Result<Vec<Option<u32>>, LookupWriteError> {
    let mut numbers = Vec::with_capacity(run.packs.len());
    for (pack, source) in &run.packs {
        let origin = run.sources.get(*source as usize);
        // The highest pack number is reserved for padding.
        let origin =
            origin.filter(|one| segments.contains(&one.name) && *pack_count + 1 < 1 << PACK_NUMBER_BITS);
        numbers.push(origin.map(|_| *pack_count));
        if let Some(origin) = origin {
            let mut entry = Vec::with_capacity(PACK_ENTRY_BYTES);
            pack.encode(&mut entry);
            entry.extend_from_slice(&origin.name.0);
            pages.push(&entry)?;
            *pack_count += 1;
        }
    }
    Ok(numbers)
}

/// Collects entries in pages, and sealed pages in parts.
struct PageWriter<'a> {
    client: &'a Client,
    recipient: &'a Recipient,
    key_prefix: String,
    page: Vec<u8>,
    part: Vec<u8>,
    /// Pages that are sealed.
    sealed_page_count: usize,
}

impl PageWriter<'_> {
    fn push(&mut self, entry: &[u8]) -> Result<(), LookupWriteError> {
        self.page.extend_from_slice(entry);
        if self.page.len() + entry.len() > PAGE_BYTES { self.end_page() } else { Ok(()) }
    }

    fn end_page(&mut self) -> Result<(), LookupWriteError> {
        if self.page.is_empty() {
            return Ok(());
        }
        self.page.resize(PAGE_BYTES, 0xff);
        self.part.extend(sealed::seal(self.recipient, &self.page)?);
        self.page.clear();
        self.sealed_page_count += 1;
        if self.sealed_page_count.is_multiple_of(PAGES_PER_PART) { self.end_part() } else { Ok(()) }
    }

    fn end_part(&mut self) -> Result<(), LookupWriteError> {
        if self.part.is_empty() {
            return Ok(());
        }
        let key = ObjectKey::new(part_key(&self.key_prefix, (self.sealed_page_count - 1) / PAGES_PER_PART))?;
        Ok(self.client.create(&key, std::mem::take(&mut self.part).into())?)
    }

    fn finish(mut self, head: &LookupHead) -> Result<(), LookupWriteError> {
        self.end_page()?;
        self.end_part()?;
        // Text, names and numbers can always be serialised.
        let object = sealed::seal(self.recipient, &serde_json::to_vec(head).unwrap_or_default())?;
        Ok(self
            .client
            .create(&ObjectKey::new(format!("{}{HEAD_SUFFIX}", self.key_prefix))?, object.into())?)
    }
}
