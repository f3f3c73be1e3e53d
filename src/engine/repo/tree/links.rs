//! Determines which entries are hard links to the same file.
//!
//! Snapshots record the device and inode at the source, but these numbers are reused: after a reboot, for the
//! next disk in the same port, on network file systems. Entries copied from an earlier backup keep old
//! numbers beside new ones, so equal numbers alone prove nothing. Entries are therefore linked only if all
//! their other metadata matches too.

use crate::repo::tree::{EntryKind, TreeEntry};

/// A hash of everything that hard links to one file share. Kept short: there may be millions.
pub(crate) type FileIdentity = [u8; 16];

/// The identity of a hard-linked entry; `None` if the entry has no other links.
pub(crate) fn identity(entry: &TreeEntry) -> Option<FileIdentity> {
    let (device, inode) = entry.hardlink.filter(|_| entry.kind != EntryKind::Dir)?;
    let mut hasher = blake3::Hasher::new();
    let mut hash_u64 = |value: u64| {
        hasher.update(&value.to_le_bytes());
    };
    let (major, minor) = entry.device.unwrap_or_default();
    let mode = u64::from(entry.mode) << 32 | u64::from(entry.flags);
    let fields = [device, inode, entry.kind as u64, entry.size, mode, u64::from(entry.chunks.indirect)];
    fields.into_iter().for_each(&mut hash_u64);
    [entry.uid, entry.gid, major, minor, entry.mtime.nanos]
        .into_iter()
        .map(u64::from)
        .for_each(&mut hash_u64);
    hash_u64(entry.mtime.seconds as u64);
    entry.holes.iter().for_each(|(offset, len)| [*offset, *len].into_iter().for_each(&mut hash_u64));
    let pairs = entry.xattrs.iter().flat_map(|(name, value)| [name.as_slice(), value]);
    let texts = pairs.chain(entry.target.as_deref());
    let ids = entry.chunks.ids.iter().map(|id| id.0.as_slice());
    for bytes in texts.chain([&b""[..]]).chain(ids) {
        hasher.update(&(bytes.len() as u64).to_le_bytes()).update(bytes);
    }
    let mut identity = FileIdentity::default();
    identity.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    Some(identity)
}
