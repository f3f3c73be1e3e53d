//! Caches the chunk ids of an attachment's live files, so that unchanged ones are not read again.
//!
//! A record is a hash of a file's path and metadata, and all its chunk ids. The caller looks each id up in the index,
//! so a record needs no other proof, and stays usable after a prune. If the cache cannot be read or written, the files
//! are just read again.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read as _, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::base::ids::ChunkId;
use crate::sys::file::{create_private_dir, open_owned_file};
use crate::sys::stat::Stat;

const ID_BYTES: usize = size_of::<ChunkId>();
const CHECKSUM_BYTES: usize = 8;

/// Identifies one version of one file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FileFingerprint([u8; 16]);

impl FileFingerprint {
    pub(crate) fn of(path: &[u8], stat: &Stat) -> Self {
        let mut hasher = blake3::Hasher::new();
        let times =
            [stat.mtime, stat.ctime].into_iter().flat_map(|time| [time.seconds as u64, time.nanos.into()]);
        for number in times.chain([stat.ino, stat.size]) {
            hasher.update(&number.to_le_bytes());
        }
        Self(hasher.update(path).finalize().as_bytes().as_chunks().0[0])
    }

    fn checksum(self, ids: &[u8]) -> [u8; CHECKSUM_BYTES] {
        blake3::Hasher::new().update(&self.0).update(ids).finalize().as_bytes().as_chunks().0[0]
    }
}

pub(crate) struct AttachmentCache {
    path: PathBuf,
    old_file: Option<File>,
    /// Where each record's ids begin in `old_file`, and their length in bytes.
    offsets: HashMap<FileFingerprint, (u64, usize)>,
    new_file: Option<BufWriter<File>>,
}

impl AttachmentCache {
    /// With `is_ignored`, old records are not used, but new ones are written.
    pub(crate) fn open(path: PathBuf, is_ignored: bool) -> Self {
        let old_file = open_owned_file(&path).ok().filter(|_| !is_ignored);
        let mut offsets = HashMap::new();
        // The records before a damaged one are still usable.
        let _ = old_file.as_ref().map(|file| read_offsets(file, &mut offsets));
        let _ = path.parent().map(create_private_dir);
        let new_file =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(temp_path(&path));
        Self { path, old_file, offsets, new_file: new_file.ok().map(BufWriter::new) }
    }

    pub(crate) fn get(&self, fingerprint: FileFingerprint) -> Option<Vec<ChunkId>> {
        let (offset, length) = *self.offsets.get(&fingerprint)?;
        let mut bytes = vec![0; length + CHECKSUM_BYTES];
        self.old_file.as_ref()?.read_exact_at(&mut bytes, offset).ok()?;
        let (ids, checksum) = bytes.split_at(length);
        (fingerprint.checksum(ids) == checksum)
            .then(|| ids.as_chunks().0.iter().copied().map(ChunkId).collect())
    }

    pub(crate) fn insert(&mut self, fingerprint: FileFingerprint, ids: &[ChunkId]) {
        let ids: Vec<u8> = ids.iter().flat_map(|id| id.0).collect();
        let parts: [&[u8]; 4] =
            [&fingerprint.0, &(ids.len() as u64).to_le_bytes(), &ids, &fingerprint.checksum(&ids)];
        self.new_file.take_if(|file| parts.iter().any(|part| file.write_all(part).is_err()));
    }

    /// Replaces the previous backup's records with the new ones.
    pub(crate) fn finish(mut self) {
        if self.new_file.take().is_some_and(|mut file| file.flush().is_ok()) {
            let _ = fs::rename(temp_path(&self.path), &self.path);
        }
    }
}

fn temp_path(path: &Path) -> PathBuf {
    path.with_extension("new")
}

fn read_offsets(file: &File, offsets: &mut HashMap<FileFingerprint, (u64, usize)>) -> io::Result<()> {
    let (size, mut reader, mut offset) = (file.metadata()?.len(), BufReader::new(file), 0);
    loop {
        let (mut fingerprint, mut length) = ([0; 16], [0; 8]);
        reader.read_exact(&mut fingerprint)?;
        reader.read_exact(&mut length)?;
        offset += 24;
        let length = u64::from_le_bytes(length);
        if length > size.saturating_sub(offset) || !(length as usize).is_multiple_of(ID_BYTES) {
            return Ok(());
        }
        offsets.insert(FileFingerprint(fingerprint), (offset, length as usize));
        reader.seek_relative((length as usize + CHECKSUM_BYTES) as i64)?;
        offset += length + CHECKSUM_BYTES as u64;
    }
}
