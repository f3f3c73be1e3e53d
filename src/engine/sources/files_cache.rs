//! The files cache: a local record of the previous backup, which saves reading unchanged files.
//!
//! A writer cannot read old trees, because they are sealed to the recovery keys. The files cache therefore stores each
//! directory's tree chunks, and each entry's metadata and encoded tree line. An unchanged entry's line is copied, and
//! an unchanged directory's tree is reused whole, so an unchanged entry costs one `statx`.
//!
//! The file is written in one pass and has a checksum for each record. It is only a cache: a damaged record
//! counts as missing, and its files are read again.

mod writer;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::{Deserialize, Serialize};

use crate::base::ids::{ChunkId, PackName, SegmentName, SnapshotId};
use crate::base::time::Timestamp;
use crate::repo::tree::ChunkList;
use crate::sources::content_class::ContentClass;
pub use crate::sources::files_cache::writer::FilesCacheWriter;
pub(crate) use crate::sources::files_cache::writer::{DirPayload, DirRecordBuilder};
use crate::sys::file::MappedFile;
use crate::sys::stat::{FileKind, Stat};

/// First bytes of the file; the last byte is the version.
const MAGIC: &[u8; 8] = b"LBCAT\0\0\x03";
/// Bytes of a record before its payload: length 4, path hash 16, checksum 8.
const RECORD_HEADER_BYTES: usize = 28;
/// Bytes of an index row: path hash 16, offset 8.
const INDEX_ROW_BYTES: usize = 24;
/// Maximum bytes of records kept in memory after being read; most are needed only once.
const RESIDENT_MAX_BYTES: usize = 1 << 20;
/// Footer size: record count (8 bytes), description length (8 bytes), checksum (32 bytes).
const FOOTER_BYTES: usize = 48;
/// Bytes of an entry before its name: the key ([`StatKey::encode`]), name length 2, line length 4, and a flag
/// byte that is set if the next backup may copy the line.
const ENTRY_HEADER_BYTES: usize = StatKey::BYTES + 7;

/// Identifies the previous backup, and lists the conditions under which the files cache is still valid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesCacheHeader {
    pub repository: String,
    pub snapshot: Option<SnapshotId>,
    /// The garbage collection epoch at the time of the backup.
    pub epoch: u64,
    /// The index segments at the time of the backup, including those it published.
    pub segments: Vec<SegmentName>,
    /// User names as written into tree lines.
    pub users: BTreeMap<u32, Option<String>>,
    /// Group names as written into tree lines.
    pub groups: BTreeMap<u32, Option<String>>,
    /// False if lines may have ACLs without the names of their accounts. Such entries are read once more.
    #[serde(default)]
    pub has_acl_names: bool,
    /// Options that affect the lines' contents; see `BackupOptions::fingerprint`.
    pub options: String,
    /// Packs already known to be missing or damaged, so no line relies on them.
    #[serde(default)]
    pub gone: Vec<PackName>,
    /// Display paths of the sources and disks that the backup reported as missing.
    #[serde(default)]
    pub missing: Vec<String>,
    /// `None` in files caches of earlier releases.
    #[serde(default)]
    pub lineage: Option<CacheLineage>,
}

/// The host and job that own a files cache, so that a backup with other sources can find it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheLineage {
    pub host: String,
    pub job: Option<String>,
    /// The number of sources.
    pub sources: usize,
}

/// The metadata used to detect whether an entry has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatKey {
    kind: u8,
    mode: u32,
    uid: u32,
    gid: u32,
    /// The link count. For a directory: 1 if it is a mount point, otherwise 0.
    nlink: u32,
    size: u64,
    ino: u64,
    mtime: Timestamp,
    ctime: Timestamp,
    rdev: (u32, u32),
    /// Not metadata, and not compared. It is stored in the high bits of the `kind` byte, so an earlier release reads
    /// the file again.
    pub content_class: ContentClass,
}

/// Metadata to ignore when detecting changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IgnoredMetadata {
    /// Ignore ctime, for file systems where it is unreliable.
    pub ignore_ctime: bool,
    /// Ignore the inode number, for network file systems.
    pub ignore_inode: bool,
}

impl StatKey {
    const BYTES: usize = 1 + 4 * 4 + 8 * 2 + 12 * 2 + 8;

    /// Extracts the compared metadata from `stat`.
    pub(crate) fn of(stat: &Stat) -> Self {
        let is_dir = stat.kind == FileKind::Dir;
        Self {
            kind: stat.kind as u8,
            mode: stat.mode12,
            uid: stat.uid,
            gid: stat.gid,
            // Ignore a directory's link count and size: they follow from its entries, which are compared
            // anyway.
            nlink: if is_dir { stat.is_mount_root().into() } else { stat.nlink },
            size: if is_dir { 0 } else { stat.size },
            ino: stat.ino,
            mtime: stat.mtime,
            ctime: stat.ctime,
            rdev: stat.rdev,
            content_class: ContentClass::Unknown,
        }
    }

    /// Whether the entry is a directory that is a mount point.
    pub(crate) fn is_mount_root(&self) -> bool {
        self.kind == FileKind::Dir as u8 && self.nlink == 1
    }

    pub(crate) fn ino(&self) -> u64 {
        self.ino
    }

    pub fn is_kind(&self, kind: FileKind) -> bool {
        self.kind == kind as u8
    }

    pub fn size(&self) -> u64 {
        self.size
    }

    /// This key for contents that were read under `other`, with its change time and content class.
    pub(crate) fn with_contents_of(self, other: &Self) -> Self {
        Self { ctime: other.ctime, content_class: other.content_class, ..self }
    }

    /// Whether `other` is this file under another name: renaming changes nothing but the change time.
    pub(crate) fn is_renamed(&self, other: &Self) -> bool {
        self.matches(other, IgnoredMetadata { ignore_ctime: true, ignore_inode: false })
    }

    /// True if the keys are equal, apart from the ignored fields.
    pub(crate) fn matches(&self, other: &Self, ignored: IgnoredMetadata) -> bool {
        let mut other = Self { content_class: self.content_class, ..*other };
        if ignored.ignore_ctime {
            other.ctime = self.ctime;
        }
        if ignored.ignore_inode {
            other.ino = self.ino;
        }
        *self == other
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.kind | (self.content_class as u8) << 4);
        for number in [self.mode, self.uid, self.gid, self.nlink] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        for number in [self.size, self.ino] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        for time in [self.mtime, self.ctime] {
            out.extend_from_slice(&time.seconds.to_le_bytes());
            out.extend_from_slice(&time.nanos.to_le_bytes());
        }
        out.extend_from_slice(&self.rdev.0.to_le_bytes());
        out.extend_from_slice(&self.rdev.1.to_le_bytes());
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let u32_at = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
        let u64_at = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
        let time_at = |at: usize| Some(Timestamp { seconds: u64_at(at)? as i64, nanos: u32_at(at + 8)? });
        Some(Self {
            kind: bytes.first()? & 0x0f,
            content_class: ContentClass::from_number(bytes.first()? >> 4),
            mode: u32_at(1)?,
            uid: u32_at(5)?,
            gid: u32_at(9)?,
            nlink: u32_at(13)?,
            size: u64_at(17)?,
            ino: u64_at(25)?,
            mtime: time_at(33)?,
            ctime: time_at(45)?,
            rdev: (u32_at(57)?, u32_at(61)?),
        })
    }
}

/// The directory of the files caches, given the repository's state directory.
pub(crate) fn directory(state_dir: &Path) -> PathBuf {
    state_dir.join("catalogues")
}

/// The files cache of the job with this key.
pub(crate) fn path_of(state_dir: &Path, job_key: &str) -> PathBuf {
    directory(state_dir).join(format!("{job_key}.cat"))
}

/// Whether `path` is named like a finished files cache.
pub(crate) fn is_cache_file(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "cat")
}

/// Hash of a path, by which its record is found.
fn path_hash(path: &[u8]) -> [u8; 16] {
    let mut hash = [0; 16];
    hash.copy_from_slice(&blake3::hash(path).as_bytes()[..16]);
    hash
}

/// The previous backup's files cache, open for look-ups from any thread.
pub struct FilesCache {
    map: MappedFile,
    /// Bytes of records read since the map's memory was last released.
    resident_bytes: AtomicUsize,
    index: Range<usize>,
    pub header: FilesCacheHeader,
}

/// One directory of the previous backup.
#[derive(Clone, Debug)]
pub struct DirRecord<'a> {
    pub chunks: ChunkList,
    pub entry_count: usize,
    /// The whole record, to be copied if nothing has changed.
    record: &'a [u8],
    /// The line of the tree that lists what was left out; empty if there is none.
    pub omitted_line: &'a [u8],
    entries: &'a [u8],
}

#[derive(Clone, Copy, Debug)]
pub struct EntryRecord<'a> {
    pub name: &'a [u8],
    pub key: StatKey,
    /// The entry's line of the tree, with the line feed; empty if the next backup must read the entry again.
    pub reusable_line: &'a [u8],
    /// The entry's line of the tree, even if the next backup must not copy it.
    pub stored_line: &'a [u8],
}

impl FilesCache {
    /// Opens the files cache at `path`; `None` if there is no usable one.
    pub(crate) fn open(path: &Path) -> Option<Self> {
        let map = MappedFile::open(path, u64::MAX).ok()?;
        let (rest, footer) = map.split_at_checked(map.len().checked_sub(FOOTER_BYTES)?)?;
        let read_usize = |at: usize| {
            let bytes: [u8; 8] = footer.get(at..at + 8)?.try_into().ok()?;
            usize::try_from(u64::from_le_bytes(bytes)).ok()
        };
        let header_offset = rest.len().checked_sub(read_usize(8)?)?;
        let index_offset = header_offset.checked_sub(read_usize(0)?.checked_mul(INDEX_ROW_BYTES)?)?;
        if !rest.starts_with(MAGIC) || index_offset < MAGIC.len() {
            return None;
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(&map[index_offset..header_offset + read_usize(8)?]).update(&footer[..16]);
        if hasher.finalize().as_bytes() != &footer[16..] {
            return None;
        }
        let header = serde_json::from_slice(&rest[header_offset..]).ok()?;
        Some(Self { index: index_offset..header_offset, header, map, resident_bytes: AtomicUsize::new(0) })
    }

    /// The record of the directory `path`, if the previous backup had it.
    pub fn directory(&self, path: &[u8]) -> Option<DirRecord<'_>> {
        let hash = path_hash(path);
        let rows = self.map[self.index.clone()].as_chunks::<INDEX_ROW_BYTES>().0;
        let row = rows.get(rows.partition_point(|row| row[..16] < hash[..]))?;
        if row[..16] != hash {
            return None;
        }
        let offset = usize::try_from(u64::from_le_bytes(row[16..].try_into().ok()?)).ok()?;
        let header = self.map.get(offset..offset.checked_add(RECORD_HEADER_BYTES)?)?;
        let len = u32::from_le_bytes(header[..4].try_into().ok()?) as usize;
        let record = self.map.get(offset..offset.checked_add(RECORD_HEADER_BYTES + len)?)?;
        let parts = record[RECORD_HEADER_BYTES..]
            .chunks(RESIDENT_MAX_BYTES)
            .inspect(|part| self.track_resident(part.len()));
        if header[4..20] != hash || header[20..28] != checksum(parts) {
            return None;
        }
        DirRecord::decode(record)
    }

    /// The byte range of the entries of the directory `path`, for [`FilesCache::seek`].
    pub(crate) fn entries_of(&self, path: &[u8]) -> Range<usize> {
        self.directory(path).map_or(0..0, |directory| {
            let start = directory.entries.as_ptr().addr() - self.map.as_ptr().addr();
            start..start + directory.entries.len()
        })
    }

    /// [`EntryRecords::seek`] among the entries at `cursor`, for a caller that cannot keep a borrow.
    pub(crate) fn seek(&self, cursor: &mut Range<usize>, name: &[u8]) -> Option<EntryRecord<'_>> {
        let mut entries = EntryRecords(self.map.get(cursor.clone())?);
        let found = entries.seek(name);
        self.track_resident(cursor.len() - entries.0.len());
        cursor.start = cursor.end - entries.0.len();
        found
    }

    fn track_resident(&self, bytes: usize) {
        if self.resident_bytes.fetch_add(bytes, Ordering::Relaxed) >= RESIDENT_MAX_BYTES {
            self.release();
        }
    }

    /// Releases the memory of the records read so far; they stay valid.
    pub(crate) fn release(&self) {
        self.resident_bytes.store(0, Ordering::Relaxed);
        self.map.release();
    }
}

impl<'a> DirRecord<'a> {
    /// Decodes a record from its on-disk form.
    pub fn decode(record: &'a [u8]) -> Option<Self> {
        let payload = record.get(RECORD_HEADER_BYTES..)?;
        let count = u32::from_le_bytes(payload.get(..4)?.try_into().ok()?) as usize;
        let indirect = *payload.get(4)? != 0;
        let ids_end = count.checked_mul(32)?.checked_add(9)?;
        let ids = payload.get(9..ids_end)?.as_chunks::<32>().0.iter().map(|id| ChunkId(*id)).collect();
        let entry_count = u32::from_le_bytes(payload.get(5..9)?.try_into().ok()?) as usize;
        let (len, rest) = payload[ids_end..].split_at_checked(4)?;
        let (omitted_line, entries) =
            rest.split_at_checked(u32::from_le_bytes(len.try_into().ok()?) as usize)?;
        Some(Self { chunks: ChunkList { ids, indirect }, entry_count, record, omitted_line, entries })
    }

    /// The entries, sorted by name.
    pub fn entries(&self) -> EntryRecords<'a> {
        EntryRecords(self.entries)
    }
}

/// The remaining entries of a directory's record.
#[derive(Clone, Copy, Debug, Default)]
pub struct EntryRecords<'a>(&'a [u8]);

impl<'a> EntryRecords<'a> {
    /// The entry `name`; call it with names in ascending order.
    pub fn seek(&mut self, name: &[u8]) -> Option<EntryRecord<'a>> {
        loop {
            let mut rest = *self;
            let entry = rest.next().filter(|entry| entry.name <= name)?;
            *self = rest;
            if entry.name == name {
                return Some(entry);
            }
        }
    }
}

impl<'a> Iterator for EntryRecords<'a> {
    type Item = EntryRecord<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        let header = self.0.get(..ENTRY_HEADER_BYTES)?;
        let key = StatKey::decode(header)?;
        let offset = StatKey::BYTES;
        let name_len = usize::from(u16::from_le_bytes([header[offset], header[offset + 1]]));
        let line_len = u32::from_le_bytes(header[offset + 2..offset + 6].try_into().ok()?) as usize;
        let name = self.0.get(ENTRY_HEADER_BYTES..ENTRY_HEADER_BYTES + name_len)?;
        let end = (ENTRY_HEADER_BYTES + name_len).checked_add(line_len)?;
        let stored_line = self.0.get(ENTRY_HEADER_BYTES + name_len..end)?;
        let reusable_line = if header[offset + 6] == 0 { &[] } else { stored_line };
        self.0 = &self.0[end..];
        Some(EntryRecord { name, key, reusable_line, stored_line })
    }
}

/// The checksum of a payload that comes in `parts`.
fn checksum<'a>(parts: impl Iterator<Item = &'a [u8]>) -> [u8; 8] {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    let mut sum = [0; 8];
    sum.copy_from_slice(&hasher.finalize().as_bytes()[..8]);
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(size: u64) -> StatKey {
        let time = Timestamp { seconds: -5, nanos: 7 };
        StatKey {
            kind: 0,
            mode: 0o644,
            uid: 1,
            gid: 2,
            nlink: 1,
            size,
            ino: 9,
            mtime: time,
            ctime: time,
            rdev: (3, 4),
            content_class: ContentClass::HighEntropy,
        }
    }

    fn write(path: &Path) {
        let mut writer = FilesCacheWriter::create(path);
        for dir in 0..100u8 {
            let mut record = DirRecordBuilder::default();
            record.push(b"a", &key(1), b"line a\n", true);
            record.push(&[0xff], &key(2), b"line b\n", false);
            let chunks = ChunkList { ids: vec![ChunkId([dir; 32])], indirect: false };
            writer.push(&[b'/', dir], &record.finish(&chunks, b"left out\n"));
        }
        writer.finish(&FilesCacheHeader { epoch: 3, ..FilesCacheHeader::default() }).unwrap();
    }

    #[test]
    fn directories_are_found_with_their_entries() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("catalogue");
        write(&path);
        let catalogue = FilesCache::open(&path).unwrap();
        assert_eq!(catalogue.header.epoch, 3);
        let record = catalogue.directory(&[b'/', 42]).unwrap();
        assert_eq!(
            (&record.chunks.ids[..], record.omitted_line),
            (&[ChunkId([42; 32])][..], &b"left out\n"[..])
        );
        let entries: Vec<_> = record.entries().map(|e| (e.name, e.key, e.reusable_line)).collect();
        assert_eq!(entries, [(&b"a"[..], key(1), &b"line a\n"[..]), (&[0xff][..], key(2), &b""[..])]);
        assert!(catalogue.directory(b"/nowhere").is_none());
    }

    #[test]
    fn a_damaged_catalogue_never_lies() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("catalogue");
        write(&path);
        let whole = std::fs::read(&path).unwrap();
        for at in (0..whole.len()).step_by(37) {
            let mut damaged = whole.clone();
            damaged[at] ^= 4;
            std::fs::write(&path, &damaged).unwrap();
            let Some(catalogue) = FilesCache::open(&path) else { continue };
            if let Some(record) = catalogue.directory(&[b'/', 42]) {
                assert_eq!(record.chunks.ids, [ChunkId([42; 32])], "byte {at}");
                assert_eq!(record.entries().count(), 2);
            }
        }
        std::fs::write(&path, &whole[..whole.len() - 1]).unwrap();
        assert!(FilesCache::open(&path).is_none());
    }

    #[test]
    fn what_is_ignored_does_not_count_as_a_change() {
        let (old, mut new) = (key(1), key(1));
        new.ino = 10;
        new.ctime.nanos = 8;
        assert!(!old.matches(&new, IgnoredMetadata::default()));
        assert!(!old.matches(&new, IgnoredMetadata { ignore_ctime: true, ignore_inode: false }));
        assert!(old.matches(&new, IgnoredMetadata { ignore_ctime: true, ignore_inode: true }));
    }
}
