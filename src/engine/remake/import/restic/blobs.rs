//! Finds restic's blobs by its index, and reads them in few requests. Every blob is checked against its id.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use serde::Deserialize;

use crate::base::monitor::{Monitor, MonitorEvent};
use crate::remake::import::error::ImportError;
use crate::remake::import::restic::decrypt::OVERHEAD_BYTES;
use crate::remake::import::restic::files::{OBJECT_MAX_BYTES, ReadOutcome, ResticId, ResticRepository};
use crate::sys::parallel;

/// Blobs at most this far apart are read with one request from a remote store.
const GAP_MAX_BYTES: u64 = 512 << 10;
/// Trees are small and stored together, so this much is fetched around each from a remote store.
const WINDOW_BYTES: u64 = 2 << 20;
const WINDOWS_MAX: usize = 64;

#[derive(Deserialize)]
struct IndexFile {
    packs: Option<Vec<IndexPack>>,
}

#[derive(Deserialize)]
struct IndexPack {
    id: ResticId,
    blobs: Option<Vec<IndexBlob>>,
}

#[derive(Deserialize)]
struct IndexBlob {
    id: ResticId,
    offset: u32,
    length: u32,
    /// restic leaves it out where rustic writes null.
    uncompressed_length: Option<u32>,
}

/// One copy of a blob.
#[derive(Clone, Copy)]
struct BlobLocation {
    id: ResticId,
    pack: u32,
    offset: u32,
    sealed_len: u32,
    /// 0 if the blob is not compressed.
    unpacked_len: u32,
}

impl BlobLocation {
    fn start(&self) -> u64 {
        u64::from(self.offset)
    }

    fn end(&self) -> u64 {
        self.start() + u64::from(self.sealed_len)
    }
}

pub(crate) struct BlobIndex<'a> {
    pub restic: &'a ResticRepository,
    /// Each pack, with the end of its last blob.
    packs: Vec<(ResticId, u64)>,
    /// Sorted by id.
    rows: Vec<BlobLocation>,
    /// Bytes of files' contents that were read.
    pub read_bytes: AtomicU64,
}

/// What one thread keeps between reads.
#[derive(Default)]
pub(crate) struct BlobReader {
    zstd: Option<zstd::bulk::Decompressor<'static>>,
    /// Parts of packs with trees, by pack and offset.
    windows: HashMap<(u32, u64), Bytes>,
    eviction_order: VecDeque<(u32, u64)>,
}

impl<'a> BlobIndex<'a> {
    /// Reads the index. A damaged index file causes a warning; the blobs that it listed are reported later as missing.
    pub(crate) fn load(
        restic: &'a ResticRepository,
        monitor: &dyn Monitor,
        threads: usize,
    ) -> Result<Self, ImportError> {
        let blobs =
            Mutex::new(Self { restic, packs: Vec::new(), rows: Vec::new(), read_bytes: AtomicU64::new(0) });
        parallel::try_map(restic.concurrency().max(threads), &restic.list("index/")?, |id| {
            match restic.read::<IndexFile>(&format!("index/{id}"), Some(id))? {
                Ok(file) => blobs.lock().unwrap_or_else(PoisonError::into_inner).add(file),
                Err(why) => monitor.event(MonitorEvent::Warning(&format!(
                    "restic's index file {} cannot be used: {why}; run `restic repair index` to rebuild it",
                    id.short()
                ))),
            }
            Ok::<(), ImportError>(())
        })?;
        let mut blobs = blobs.into_inner().unwrap_or_else(PoisonError::into_inner);
        blobs.rows.sort_unstable_by_key(|row| row.id);
        Ok(blobs)
    }

    fn add(&mut self, file: IndexFile) {
        for IndexPack { id, blobs } in file.packs.unwrap_or_default() {
            let (pack, mut end) = (self.packs.len() as u32, 0);
            for IndexBlob { id, offset, length, uncompressed_length } in blobs.unwrap_or_default() {
                let uncompressed_length = uncompressed_length.unwrap_or(0);
                let row =
                    BlobLocation { id, pack, offset, sealed_len: length, unpacked_len: uncompressed_length };
                if length >= OVERHEAD_BYTES && length.max(uncompressed_length) as usize <= OBJECT_MAX_BYTES {
                    end = row.end().max(end);
                    self.rows.push(row);
                }
            }
            self.packs.push((id, end));
        }
    }

    fn locations(&self, id: &ResticId) -> impl Iterator<Item = &BlobLocation> {
        self.rows[self.rows.partition_point(|row| row.id < *id)..].iter().take_while(move |row| row.id == *id)
    }

    /// The length of a blob's plaintext; `None` if the index lacks it.
    pub(crate) fn len_of(&self, id: &ResticId) -> Option<u32> {
        let row = self.locations(id).next()?;
        Some(if row.unpacked_len > 0 { row.unpacked_len } else { row.sealed_len - OVERHEAD_BYTES })
    }

    fn decode_blob(&self, row: &BlobLocation, sealed: &[u8], reader: &mut BlobReader) -> Option<Bytes> {
        let mut plain = self.restic.key.open(sealed)?;
        let len = row.unpacked_len as usize;
        if len > 0 {
            let zstd = reader.zstd.get_or_insert_default();
            plain = zstd.decompress(&plain, len).ok().filter(|plain| plain.len() == len)?;
        }
        (ResticId::of(&plain) == row.id).then(|| plain.into())
    }

    /// Reads one blob, from any of its copies.
    fn read(&self, id: &ResticId, reader: &mut BlobReader) -> ReadOutcome<Bytes> {
        let mut damage = None;
        for row in self.locations(id) {
            let pack = &self.packs[row.pack as usize].0;
            let sealed = self.restic.read_pack(pack, row.start()..row.end())?;
            match sealed.and_then(|sealed| {
                self.decode_blob(row, &sealed, reader).ok_or_else(|| "it is damaged".into())
            }) {
                Ok(plain) => return Ok(Ok(plain)),
                Err(why) => damage = Some(format!("restic's pack {}: {why}", pack.short())),
            }
        }
        Ok(Err(damage.unwrap_or_else(|| not_indexed_message(id))))
    }

    /// Reads a part of a file's contents.
    pub(crate) fn read_data(&self, id: &ResticId, reader: &mut BlobReader) -> ReadOutcome<Bytes> {
        let read = self.read(id, reader)?;
        self.read_bytes.fetch_add(read.as_ref().map_or(0, |plain| plain.len() as u64), Ordering::Relaxed);
        Ok(read)
    }

    /// Like [`Self::read_data`] for each of `ids`, with one request for neighbours.
    pub(crate) fn read_all(
        &self,
        ids: &[ResticId],
        reader: &mut BlobReader,
    ) -> Result<Vec<Result<Bytes, String>>, ImportError> {
        let gap = if self.restic.concurrency() > 1 { GAP_MAX_BYTES } else { 4096 };
        let first_location = |(at, id): (usize, &ResticId)| Some((at, *self.locations(id).next()?));
        let mut locations: Vec<(usize, BlobLocation)> =
            ids.iter().enumerate().filter_map(first_location).collect();
        locations.sort_unstable_by_key(|(_, row)| (row.pack, row.offset));
        let mut plain = vec![None; ids.len()];
        for run in
            locations.chunk_by(|(_, one), (_, next)| one.pack == next.pack && next.start() <= one.end() + gap)
        {
            let (first, end) = (run[0].1, run.iter().map(|(_, row)| row.end()).max().unwrap_or(0));
            let Ok(sealed) = self.restic.read_pack(&self.packs[first.pack as usize].0, first.start()..end)?
            else {
                continue;
            };
            for (at, row) in run {
                let offset = (row.offset - first.offset) as usize;
                plain[*at] = self.decode_blob(row, &sealed[offset..offset + row.sealed_len as usize], reader);
            }
        }
        self.read_bytes
            .fetch_add(plain.iter().flatten().map(|plain| plain.len() as u64).sum(), Ordering::Relaxed);
        // Whatever failed is read alone, which saves its neighbours and tries its other copies.
        let read_if_missing = |(id, plain): (&ResticId, Option<Bytes>)| {
            plain.map_or_else(|| self.read_data(id, reader), |it| Ok(Ok(it)))
        };
        ids.iter().zip(plain).map(read_if_missing).collect()
    }

    pub(crate) fn read_tree(&self, id: &ResticId, reader: &mut BlobReader) -> ReadOutcome<Bytes> {
        if let Some(row) = self.locations(id).next().filter(|_| self.restic.concurrency() > 1)
            && let Some(sealed) = self.read_from_window(row, reader)?
            && let Some(plain) = self.decode_blob(row, &sealed, reader)
        {
            return Ok(Ok(plain));
        }
        self.read(id, reader)
    }

    /// The sealed blob, if it lies within one window that can be read.
    fn read_from_window(
        &self,
        row: &BlobLocation,
        reader: &mut BlobReader,
    ) -> Result<Option<Bytes>, ImportError> {
        let (pack, pack_end) = &self.packs[row.pack as usize];
        let start = row.start() - row.start() % WINDOW_BYTES;
        let key = (row.pack, start);
        if let std::collections::hash_map::Entry::Vacant(slot) = reader.windows.entry(key) {
            let window = self.restic.read_pack(pack, start..(start + WINDOW_BYTES).min(*pack_end))?;
            slot.insert(window.unwrap_or_default());
            reader.eviction_order.push_back(key);
            if reader.eviction_order.len() > WINDOWS_MAX
                && let Some(oldest) = reader.eviction_order.pop_front()
            {
                reader.windows.remove(&oldest);
            }
        }
        let range = (row.start() - start) as usize..(row.end() - start) as usize;
        Ok(reader
            .windows
            .get(&key)
            .filter(|window| range.end <= window.len())
            .map(|window| window.slice(range)))
    }
}

pub(crate) fn not_indexed_message(id: &ResticId) -> String {
    format!("restic's index lacks the blob {}", id.short())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_without_compression_may_have_null_for_its_length() {
        let blob = serde_json::json!({"id": "ab".repeat(32), "offset": 0, "length": 40, "uncompressed_length": null});
        assert_eq!(serde_json::from_str::<IndexBlob>(&blob.to_string()).unwrap().uncompressed_length, None);
    }
}
