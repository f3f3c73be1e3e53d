//! Reserved disk space for a directory store.
//!
//! Deleting garbage first requires writing a few kilobytes of records, so a full disk could never be freed. A
//! reserve file in `tmp/` is therefore deleted to make room for those records, and recreated once there is
//! space, or before a backup can take its place.
//!
//! Each record also takes an inode and a whole cluster, which is 128 KiB on a large exFAT disk. So does an empty
//! folder, and the reserve has some of those too.

use std::io::Write as _;
use std::path::Path;

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::store::key::{ObjectKey, RESERVED_SEGMENT};
use crate::store::kind::ObjectKind;
use crate::sys::space;
use crate::sys::target::shared::SharingPolicy;
use crate::sys::target::{TargetDir, TargetRoot};

pub(crate) const FILE_NAME: &str = "reserve";
/// Enough for the lists of 30,000 packs.
pub(crate) const SIZE_BYTES: usize = 1 << 20;
/// Free space needed to create the reserve, as a multiple of its size, so it does not refill the disk.
const FREE_SPACE_FACTOR: u64 = 4;
/// The directory in `tmp/` that holds the empty placeholder directories.
const PLACEHOLDER_DIR: &[u8] = b"places";
/// `forget` and `prune` write about twenty files before they delete any.
const PLACEHOLDERS_MIN: u64 = 32;
/// Placeholders beyond the minimum are for the backup that follows a `prune` which has freed only a few large files.
const PLACEHOLDERS_MAX: u64 = 64;

/// How much of the reserve is created even if that fills the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReserveMinimum {
    Nothing,
    ForOnePrune,
    All,
}

/// Whether `key` may use the reserve: true for records that must be written before anything is deleted.
pub(crate) fn is_usable_by(key: &ObjectKey) -> bool {
    key.kind().properties().may_use_reserve
}

/// Deletes the reserve, if there is one.
pub(crate) fn release(root: &TargetRoot) {
    let _ = root.dir(&[RESERVED_SEGMENT.as_bytes()]).and_then(|tmp| tmp.unlink(FILE_NAME.as_bytes()));
    if let Ok(placeholders) = root.dir(&[RESERVED_SEGMENT.as_bytes(), PLACEHOLDER_DIR]) {
        // Highest first, so that the remaining numbers are contiguous.
        for number in (1..=PLACEHOLDERS_MAX).rev() {
            let _ = rustix::fs::unlinkat(&placeholders, number.to_string(), rustix::fs::AtFlags::REMOVEDIR);
        }
    }
}

/// Whether the reserve is recreated at once after `key` has used it: the `prune` that follows a `forget` may be hours
/// away, and other programs may share the disk.
pub(crate) fn must_refill_after(key: &ObjectKey) -> bool {
    key.kind() == ObjectKind::Decision
}

/// Whether `key` announces a backup, which would use up whatever space the reserve has left free.
pub(crate) fn must_fill_before(key: &ObjectKey) -> bool {
    key.kind() == ObjectKind::Session
}

/// Creates what is missing of the reserve, if there is ample room or the given minimum requires it. The store works
/// without it, so failures are ignored.
pub(crate) fn fill(root: &TargetRoot, location: &str, sharing: &SharingPolicy, minimum: ReserveMinimum) {
    let Ok(tmp) = root.dir(&[RESERVED_SEGMENT.as_bytes()]) else { return };
    let has_ample_space = space::free(Path::new(location)).is_ok_and(|free| {
        free.free_bytes >= FREE_SPACE_FACTOR * SIZE_BYTES as u64 + 2 * PLACEHOLDERS_MAX * free.block_bytes
            && free.free_inodes.is_none_or(|inodes| inodes >= 2 * PLACEHOLDERS_MAX)
    });
    let has_placeholder = |number: u64| {
        root.dir(&[RESERVED_SEGMENT.as_bytes(), PLACEHOLDER_DIR, number.to_string().as_bytes()]).is_ok()
    };
    let placeholder_count = match minimum {
        ReserveMinimum::Nothing if !has_ample_space => return,
        ReserveMinimum::ForOnePrune if !has_ample_space => PLACEHOLDERS_MIN,
        _ => PLACEHOLDERS_MAX,
    };
    if !tmp.handle().stat_child(FILE_NAME.as_bytes()).is_ok_and(|stat| stat.size >= SIZE_BYTES as u64) {
        create_reserve_file(&tmp, sharing);
    }
    if !has_placeholder(placeholder_count)
        && let Ok(placeholders) = sharing.ensure_dir(&tmp, PLACEHOLDER_DIR)
    {
        let _ = (1..=placeholder_count).try_for_each(|number| {
            sharing.ensure_dir(&placeholders, number.to_string().as_bytes()).map(drop)
        });
    }
}

fn create_reserve_file(tmp: &TargetDir, sharing: &SharingPolicy) {
    // Use random bytes, because some file systems allocate no space for zeros.
    let mut bytes = vec![0; SIZE_BYTES];
    let _ = tmp.unlink(FILE_NAME.as_bytes());
    let Ok(mut file) = tmp.create_file(FILE_NAME.as_bytes()) else { return };
    sharing.apply(&file, tmp);
    // A part of the reserve is better than none.
    let _ = SystemRandom::new().fill(&mut bytes).map(|()| file.write_all(&bytes));
    let _ = file.sync_data();
}

/// Whether the directory `location` can take `bytes`, and still leave room to create the reserve. True if unknown.
pub(crate) fn leaves_room(location: &Path, bytes: u64) -> bool {
    !space::free(location)
        .is_ok_and(|free| free.free_bytes < bytes.saturating_add(FREE_SPACE_FACTOR * SIZE_BYTES as u64))
}
