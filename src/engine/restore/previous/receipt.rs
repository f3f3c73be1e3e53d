//! The receipt of a restore: which files it left with which contents, so that the next need not read them.
//!
//! Recording each file's inode and change time would cost a call for each. Instead, a file's fingerprint combines its
//! name and contents with the inode and change time of its directory, and the receipt has the moment at which the
//! restore ended. While the directory is unchanged, its names lead to the same files; and a file that was written to
//! has a later change time. The only undetected change is one made during the restore that also keeps the file's size
//! and modification time.
//!
//! A receipt is a cache. It expires when the machine reboots, because a crash may have cost files their contents.

use std::collections::HashMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::base::time::Timestamp;
use crate::repo::tree::TreeEntry;
use crate::restore::options::RestoreOptions;
use crate::restore::previous::journal;
use crate::sys::capabilities::times::KernelTime;
use crate::sys::stat::Stat;
use crate::sys::{file, process};

/// Largest receipt that is read; a hundred million files fit.
const MAX_BYTES: u64 = 2 << 30;
/// Receipts that are kept for one repository; most targets are never restored to again.
const RECEIPTS_MAX: usize = 32;
/// Fingerprints per write.
const WRITE_BATCH: usize = 4096;

pub(crate) type ReceiptHash = [u8; 16];

/// Identifies the name and contents of a file.
pub(crate) fn fingerprint_of(entry: &TreeEntry) -> ReceiptHash {
    let mut hash_input = entry.name.clone();
    hash_input.push(0);
    let numbers = entry.holes.iter().flat_map(|(offset, len)| [*offset, *len]).chain([entry.size]);
    numbers.for_each(|number| hash_input.extend_from_slice(&number.to_le_bytes()));
    entry.chunks.key(&hash_input)
}

/// Identifies a directory in its present state, until the machine reboots.
fn directory_fingerprint(boot: &str, stat: &Stat) -> ReceiptHash {
    let Stat { dev, ino, ctime, .. } = stat;
    journal::path_hash(format!("{boot} {dev} {ino} {} {}", ctime.seconds, ctime.nanos).as_bytes())
}

fn combined(file: ReceiptHash, directory: ReceiptHash) -> ReceiptHash {
    (u128::from_le_bytes(file) ^ u128::from_le_bytes(directory)).to_le_bytes()
}

fn path_of(options: &RestoreOptions, repository_id: &str) -> PathBuf {
    options.state_dir.join("receipts").join(journal::restore_key(options, repository_id))
}

/// The receipt of the last restore with the same target and options.
pub(crate) struct RestoreReceipt {
    boot_id: String,
    ended: KernelTime,
    /// Sorted.
    fingerprints: Vec<ReceiptHash>,
}

impl RestoreReceipt {
    /// The file contains the end time in 12 bytes, the fingerprints, and a hash of both.
    pub(crate) fn read(options: &RestoreOptions, repository_id: &str) -> Option<Self> {
        let bytes = file::read_bounded(&path_of(options, repository_id), MAX_BYTES).ok()?;
        let (body, hash) = bytes.split_last_chunk::<32>()?;
        let (seconds, rest) = body.split_first_chunk::<8>()?;
        let (nanos, fingerprints) = rest.split_first_chunk::<4>()?;
        let ended = KernelTime(Timestamp::from((i64::from_le_bytes(*seconds), u32::from_le_bytes(*nanos))));
        // After the clock was set back, new changes would look older than the receipt.
        if blake3::hash(body).as_bytes() != hash || ended.0 > KernelTime::now().0 {
            return None;
        }
        let mut fingerprints = fingerprints.as_chunks::<16>().0.to_vec();
        fingerprints.sort_unstable();
        Some(Self { boot_id: process::boot_id()?, ended, fingerprints })
    }

    /// Whether `file` in `directory` is as that restore left it, with the contents that `fingerprint` identifies.
    pub(crate) fn matches(&self, fingerprint: ReceiptHash, directory: &Stat, file: &Stat) -> bool {
        self.ended.is_after_change_of(file)
            && self
                .fingerprints
                .binary_search(&combined(fingerprint, directory_fingerprint(&self.boot_id, directory)))
                .is_ok()
    }

    /// Writes the receipt of a restore that made its last change before `ended`. `files` come with the number of their
    /// directory, which is passed to `stat_dir`. A failure only costs time.
    pub(crate) fn write(
        (options, repository_id): (&RestoreOptions, &str),
        ended: KernelTime,
        files: impl Iterator<Item = (u32, ReceiptHash)>,
        mut stat_dir: impl FnMut(u32) -> Option<Stat>,
    ) {
        let Some(boot) = process::boot_id() else { return };
        let mut dir_fingerprints = HashMap::new();
        let fingerprints = files.filter_map(|(parent, fingerprint)| {
            let directory = dir_fingerprints.entry(parent).or_insert_with(|| {
                let stat = stat_dir(parent).filter(|stat| ended.is_after_change_of(stat))?;
                Some(directory_fingerprint(&boot, &stat))
            });
            Some(combined(fingerprint, (*directory)?))
        });
        let path = path_of(options, repository_id);
        if let Some(directory) = path.parent().filter(|parent| file::create_private_dir(parent).is_ok()) {
            let _ = file::atomic_replace(&path, |file| encode(ended, fingerprints, file));
            remove_oldest(directory);
        }
        ended.wait_until_past();
    }
}

fn encode(
    ended: KernelTime,
    mut fingerprints: impl Iterator<Item = ReceiptHash>,
    out: &mut impl Write,
) -> io::Result<()> {
    let mut bytes = [&ended.0.seconds.to_le_bytes()[..], &ended.0.nanos.to_le_bytes()].concat();
    let mut hasher = blake3::Hasher::new();
    while !bytes.is_empty() {
        hasher.update(&bytes);
        out.write_all(&bytes)?;
        bytes.clear();
        fingerprints.by_ref().take(WRITE_BATCH).for_each(|fingerprint| bytes.extend_from_slice(&fingerprint));
    }
    out.write_all(hasher.finalize().as_bytes())
}

fn remove_oldest(directory: &Path) {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut receipts: Vec<_> =
        entries.filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()))).collect();
    receipts.sort_unstable();
    for (_, path) in receipts.iter().rev().skip(RECEIPTS_MAX) {
        let _ = file::remove_if_present(path);
    }
}
