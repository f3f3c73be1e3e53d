//! Detects mass changes that destroy data, such as ransomware or an accidental `rm`. Ordinary changes are not reported.
//!
//! The snapshot is kept and flagged. Only a person can tell whether the loss was intended, so the problem stays open,
//! and the last snapshot before it is retained, until somebody acknowledges it.

mod area;
mod classify;
mod compare;
mod dumps;
pub mod history;
mod names;

use engine::repo::snapshot::{Snapshot, SnapshotStats, Suspicion};
use engine::sys::error::show_path;
use engine::text::format;

use crate::health::change::area::{AreaChanges, FileTally};
use crate::health::change::compare::BackupDiff;
use crate::health::record::{RunMetrics, TaskHistory};

/// With fewer new bytes, headers and padding say more about the stored size than the contents do.
const COMPRESSED_MIN_BYTES: u64 = 512 << 10;
/// Data looks encrypted if it used to compress to at most the first percentage and now needs at least the second.
const STORED_PERCENT: (u64, u64) = (70, 95);
/// People encrypt a few files themselves. An alarm needs this many in one backup, or twice as many across recent
/// backups.
const ENCRYPTED_MIN: u64 = 10;
/// With at least this many deleted files, a quarter of an area is enough for an alarm, instead of half.
const DELETED_MANY: u64 = 200;
/// At or above this total size, even a few files can raise an alarm.
const LARGE_BYTES: u64 = 1 << 20;

/// The change metrics of a backup, for monitoring. `before` has the job's earlier backups.
pub fn measure(before: Option<&TaskHistory>, counts: &SnapshotStats) -> RunMetrics {
    let changed = counts.files_new + counts.files_changed;
    let bytes_before = before.and_then(|before| before.done.as_ref()?.figures.source_bytes);
    let replaced = |before: u64| counts.new_bytes.saturating_sub(counts.total_bytes.saturating_sub(before));
    RunMetrics {
        source_bytes: Some(counts.total_bytes),
        source_files: Some(changed + counts.files_unmodified),
        changed_files: Some(changed),
        // Unchanged files are stored again if their packs were lost.
        replaced_bytes: bytes_before
            .filter(|_| !counts.is_first_of_files)
            .map(|before| if changed == 0 { 0 } else { replaced(before).min(before) }),
        stored_percent: (counts.new_bytes >= COMPRESSED_MIN_BYTES)
            .then(|| counts.stored_bytes.saturating_mul(100) / counts.new_bytes),
        stored_bytes: Some(counts.stored_bytes),
        disguised_files: Some(counts.files_disguised).filter(|count| *count > 0),
        ..RunMetrics::default()
    }
}

/// The kind of suspected loss, and a description with the numbers.
type SuspectedLoss = (Suspicion, String);

/// The loss among the files of `snapshot`, if any, and how many were replaced by high-entropy data. The pair counts
/// such files in recent backups: those that raised no alarm, and those that did.
fn detect_file_loss(
    snapshot: &Snapshot,
    mut comparison: BackupDiff<'_>,
    (earlier, already_reported): (u64, u64),
) -> (Option<SuspectedLoss>, u64) {
    let areas = comparison.areas();
    let of_dump = comparison.shrunk.take().map(|text| (Suspicion::Shrunk, text));
    let is_touched = |area: &AreaChanges| {
        area.encrypted.files + area.overwritten.files > 0 || area.deleted.files > area.added.files
    };
    if !areas.iter().any(is_touched) {
        return (of_dump, 0);
    }
    comparison.count_before();
    let example =
        comparison.example.as_ref().map(|path| format!(" (see {})", show_path(path))).unwrap_or_default();
    let classify = |areas: Vec<AreaChanges>| {
        let (all, parts) = areas.split_first()?;
        if let Some(text) = describe_encrypted(all, earlier) {
            let is_disguised = snapshot.statistics.files_disguised * 2 > all.encrypted.files;
            return Some((
                if is_disguised { Suspicion::Disguised } else { Suspicion::Incompressible },
                text + &example,
            ));
        }
        if let Some(text) = areas.iter().find_map(describe_overwritten) {
            return Some((Suspicion::ManyFiles, text + &example));
        }
        let of_part = |area: &AreaChanges| {
            Some(format!("in {}, {}", show_path(&area.path), describe_deleted(area, 50, already_reported)?))
        };
        let text = parts.iter().find_map(describe_symlinked).or_else(|| parts.iter().find_map(of_part));
        Some((Suspicion::Shrunk, text.or_else(|| describe_deleted(all, 10, already_reported))?))
    };
    let loss = classify(comparison.areas()).and_then(|_| {
        comparison.find_duplicates();
        classify(comparison.areas())
    });
    (loss.or(of_dump), areas[0].encrypted.files)
}

fn describe_encrypted(area: &AreaChanges, earlier: u64) -> Option<String> {
    let FileTally { files, bytes } = area.encrypted;
    let is_much = files >= 3 && files * 5 >= area.before.files
        || files >= 2 && bytes >= LARGE_BYTES.max(area.before.bytes / 4);
    (files >= ENCRYPTED_MIN || files > 0 && files + earlier >= 2 * ENCRYPTED_MIN || is_much)
        .then(|| format!("{} files were replaced by random-looking data, as if encrypted", format::count(files + earlier)))
}

fn describe_symlinked(area: &AreaChanges) -> Option<String> {
    (area.is_link && area.deleted.files * 2 > area.before.files).then(|| {
        let (path, files) = (show_path(&area.path), format::counted(area.deleted.files, "file", "files"));
        format!("{path}, which had {files}, is now a symlink; add its target to `sources`, or it is not backed up")
    })
}

fn describe_overwritten(area: &AreaChanges) -> Option<String> {
    let FileTally { files, bytes } = area.overwritten;
    (files >= (area.before.files / 10).clamp(20, 200) || bytes > LARGE_BYTES.max(area.before.bytes / 2))
        .then(|| format!("{} emptied or made unreadable", format::counted(files, "file was", "files were")))
}

/// Areas with fewer than `files_min` files often shrink by half in normal use. Deleting files that were already
/// reported as encrypted is not a new loss.
fn describe_deleted(area: &AreaChanges, files_min: u64, already_reported: u64) -> Option<String> {
    let AreaChanges { before, deleted, added, .. } = area;
    let (files, bytes) = (
        deleted.files.saturating_sub(added.files + already_reported.min(area.deleted_high_entropy)),
        deleted.bytes.saturating_sub(added.bytes),
    );
    let is_large = bytes > LARGE_BYTES.max(before.bytes / 2) && files >= 2;
    let is_most = files * 2 > before.files && (before.files >= files_min || is_large);
    let is_many = files >= DELETED_MANY.max(before.files / 4);
    (is_most || is_many || is_large && files >= files_min.max(before.files / 10)).then(|| {
        let (files, all, size) =
            (format::count(deleted.files), format::count(before.files), format::size(deleted.bytes));
        format!("{files} of {all} files ({size}) were deleted")
    })
}

/// Detects a loss inside disk images, streams and other files that cannot be classified from their first and last
/// bytes: a quarter of the job's data has become incompressible.
fn detect_opaque_loss(
    before: &TaskHistory,
    counts: &SnapshotStats,
    classified_bytes: u64,
) -> Option<SuspectedLoss> {
    let now = measure(Some(before), counts);
    let mut percents: Vec<u64> =
        before.days.iter().rev().filter_map(|day| day.stored_percent).take(30).collect();
    percents.sort_unstable();
    let (usual, bytes) =
        (*percents.get(percents.len() / 2)?, now.replaced_bytes?.saturating_sub(classified_bytes));
    let is_high_entropy = usual <= STORED_PERCENT.0 && now.stored_percent? >= STORED_PERCENT.1;
    (is_high_entropy && bytes >= LARGE_BYTES.max(counts.total_bytes / 4)).then(|| {
        let text = format!(
            "{} were replaced by incompressible data, as if encrypted",
            format::size(bytes)
        );
        (Suspicion::Incompressible, text)
    })
}
