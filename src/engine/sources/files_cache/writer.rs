//! Writes a files cache: the record of each directory, and the file that holds them.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::repo::tree::ChunkList;
use crate::sources::files_cache::{
    DirRecord, EntryRecords, FilesCacheHeader, INDEX_ROW_BYTES, MAGIC, RECORD_HEADER_BYTES,
    RESIDENT_MAX_BYTES, StatKey, checksum, path_hash,
};
use crate::sys::file::create_private_dir;
use crate::sys::spill_vec::SpillVec;

/// Builds the record of one directory, entry by entry.
#[derive(Debug, Default)]
pub(crate) struct DirRecordBuilder {
    entries: SpillVec<u8>,
    count: u32,
    header: Vec<u8>,
}

/// The payload of a directory's record: `head`, then `entries`.
#[derive(Debug)]
pub(crate) struct DirPayload {
    head: Vec<u8>,
    entries: SpillVec<u8>,
}

impl DirRecordBuilder {
    /// Adds the next entry in name order. The next backup reads it again unless it is `is_trusted`.
    pub(crate) fn push(&mut self, name: &[u8], key: &StatKey, line: &[u8], is_trusted: bool) {
        self.header.clear();
        key.encode(&mut self.header);
        // Names are at most NAME_MAX_BYTES and lines at most TREE_LINE_MAX_BYTES long.
        self.header.extend_from_slice(&(name.len() as u16).to_le_bytes());
        self.header.extend_from_slice(&(line.len() as u32).to_le_bytes());
        self.header.push(u8::from(is_trusted));
        for part in [&self.header, name, line] {
            self.entries.extend_from_slice(part);
        }
        self.count += 1;
    }

    pub(crate) fn count(&self) -> usize {
        self.count as usize
    }

    /// The lines of the entries so far.
    pub(crate) fn lines(&self) -> impl Iterator<Item = &[u8]> {
        EntryRecords(&self.entries).map(|entry| entry.stored_line)
    }

    /// Completes the record of a directory whose tree is in `chunks` and begins with the line `omitted_line`.
    pub(crate) fn finish(self, chunks: &ChunkList, omitted_line: &[u8]) -> DirPayload {
        let mut head = Vec::with_capacity(13 + chunks.ids.len() * 32 + omitted_line.len());
        head.extend_from_slice(&(chunks.ids.len() as u32).to_le_bytes());
        head.push(u8::from(chunks.indirect));
        head.extend_from_slice(&self.count.to_le_bytes());
        chunks.ids.iter().for_each(|id| head.extend_from_slice(&id.0));
        head.extend_from_slice(&(omitted_line.len() as u32).to_le_bytes());
        head.extend_from_slice(omitted_line);
        DirPayload { head, entries: self.entries }
    }
}

/// Writes the next files cache beside the old one. If that fails, for example on a full disk, the backup continues, and
/// [`FilesCacheWriter::finish`] returns the error.
pub struct FilesCacheWriter {
    out: io::Result<BufWriter<File>>,
    temp_path: PathBuf,
    path: PathBuf,
    /// Where each directory's record begins, by the hash of its path.
    index: BTreeMap<[u8; 16], u64>,
    offset: u64,
    /// A files cache under another name, which is deleted once this one is in place.
    pub obsolete_path: Option<PathBuf>,
}

impl FilesCacheWriter {
    /// Starts the files cache that will be renamed to `path`.
    pub(crate) fn create(path: &Path) -> Self {
        let temp_path = path.with_extension(format!("tmp{}", std::process::id()));
        let open_temp_file = || {
            path.parent().map_or(Ok(()), create_private_dir).map_err(|error| error.source)?;
            let file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&temp_path)?;
            let mut out = BufWriter::with_capacity(256 << 10, file);
            out.write_all(MAGIC)?;
            Ok(out)
        };
        let (out, path, offset) = (open_temp_file(), path.to_path_buf(), MAGIC.len() as u64);
        Self { out, temp_path, path, index: BTreeMap::new(), offset, obsolete_path: None }
    }

    /// Adds a directory, or replaces its earlier record.
    pub(crate) fn push(&mut self, path: &[u8], DirPayload { head, entries }: &DirPayload) {
        // A record of more than 4 GiB is left out; the next backup assembles that directory again.
        let Ok(len) = u32::try_from(head.len() + entries.len()) else { return };
        let hash = path_hash(path);
        let mut header = len.to_le_bytes().to_vec();
        header.extend_from_slice(&hash);
        header.extend_from_slice(&checksum([head, &entries[..]].into_iter()));
        header.extend_from_slice(head);
        self.write(hash, &header, entries);
    }

    /// Copies the record of an unchanged directory from the previous files cache.
    pub(crate) fn copy(&mut self, old: &DirRecord<'_>) {
        let (header, payload) = old.record.split_at(RECORD_HEADER_BYTES);
        let mut hash = [0; 16];
        hash.copy_from_slice(&header[4..20]);
        self.write(hash, header, payload);
    }

    fn write(&mut self, hash: [u8; 16], header: &[u8], payload: &[u8]) {
        let Ok(out) = &mut self.out else { return };
        if let Err(error) = out.write_all(header).and_then(|()| out.write_all(payload)) {
            self.out = Err(error);
            // The incomplete file is useless, and the disk may be full.
            let _ = std::fs::remove_file(&self.temp_path);
            return;
        }
        self.index.insert(hash, self.offset);
        self.offset += (header.len() + payload.len()) as u64;
    }

    /// The record that was added for the directory `path`; see [`DirRecord::decode`].
    pub fn read(&mut self, path: &[u8]) -> Option<SpillVec<u8>> {
        let offset = *self.index.get(&path_hash(path))?;
        let out = self.out.as_mut().ok()?;
        out.flush().ok()?;
        let mut len = [0; 4];
        out.get_ref().read_exact_at(&mut len, offset).ok()?;
        let (mut record, len) = (SpillVec::default(), RECORD_HEADER_BYTES + u32::from_le_bytes(len) as usize);
        while record.len() < len {
            let mut part = vec![0; RESIDENT_MAX_BYTES.min(len - record.len())];
            out.get_ref().read_exact_at(&mut part, offset + record.len() as u64).ok()?;
            record.extend_from_slice(&part);
        }
        Some(record)
    }

    /// Completes the files cache and replaces the old one with it.
    pub(crate) fn finish(mut self, header: &FilesCacheHeader) -> io::Result<()> {
        let mut out = std::mem::replace(&mut self.out, Err(io::ErrorKind::NotFound.into()))?;
        let mut tail = Vec::with_capacity(self.index.len() * INDEX_ROW_BYTES);
        for (hash, offset) in &self.index {
            tail.extend_from_slice(hash);
            tail.extend_from_slice(&offset.to_le_bytes());
        }
        let header_json = serde_json::to_vec(header)?;
        tail.extend_from_slice(&header_json);
        let mut counts = [0; 16];
        counts[..8].copy_from_slice(&(self.index.len() as u64).to_le_bytes());
        counts[8..].copy_from_slice(&(header_json.len() as u64).to_le_bytes());
        let mut hasher = blake3::Hasher::new();
        hasher.update(&tail).update(&counts);
        out.write_all(&tail)?;
        out.write_all(&counts)?;
        out.write_all(hasher.finalize().as_bytes())?;
        out.flush()?;
        std::fs::rename(&self.temp_path, &self.path)?;
        // If it stays, it only takes up space.
        let _ = self.obsolete_path.as_ref().map(std::fs::remove_file);
        Ok(())
    }
}

impl Drop for FilesCacheWriter {
    fn drop(&mut self) {
        // After `finish`, nothing is left under this name.
        let _ = std::fs::remove_file(&self.temp_path);
    }
}
