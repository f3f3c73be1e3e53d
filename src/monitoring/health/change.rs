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
const STORED_PERCENT_THRESHOLDS: (u64, u64) = (70, 95);
/// People encrypt a few files themselves. An alarm needs this many in one backup, or twice as many across recent
/// backups.
const ENCRYPTED_FILES_MIN: u64 = 10;
/// With at least this many deleted files, a quarter of an area is enough for an alarm, instead of half.
const MANY_DELETED_FILES: u64 = 200;
/// At or above this total size, even a few files can raise an alarm.
const LARGE_BYTES: u64 = 1 << 20;

/// The change metrics of a backup, for monitoring. `before` has the job's earlier backups.
pub fn measure(history: Option<&TaskHistory>, stats: &SnapshotStats) -> RunMetrics {
    let changed = stats.files_new + stats.files_changed;
    let bytes_before = history.and_then(|before| before.done.as_ref()?.figures.source_bytes);
    let replaced = |before: u64| stats.new_bytes.saturating_sub(stats.total_bytes.saturating_sub(before));
    RunMetrics {
        source_bytes: Some(stats.total_bytes),
        source_files: Some(changed + stats.files_unmodified),
        changed_files: Some(changed),
        // Unchanged files are stored again if their packs were lost.
        replaced_bytes: bytes_before
            .filter(|_| !stats.is_first_of_files)
            .map(|before| if changed == 0 { 0 } else { replaced(before).min(before) }),
        stored_percent: (stats.new_bytes >= COMPRESSED_MIN_BYTES)
            .then(|| stats.stored_bytes.saturating_mul(100) / stats.new_bytes),
        stored_bytes: Some(stats.stored_bytes),
        disguised_files: Some(stats.files_disguised).filter(|count| *count > 0),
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
    (earlier_encrypted_count, already_reported): (u64, u64),
) -> (Option<SuspectedLoss>, u64) {
    let areas = comparison.areas();
    let dump_loss = comparison.shrinkage.take().map(|text| (Suspicion::Shrunk, text));
    let is_touched = |area: &AreaChanges| {
        area.encrypted.files + area.overwritten.files > 0 || area.deleted.files > area.added.files
    };
    if !areas.iter().any(is_touched) {
        return (dump_loss, 0);
    }
    comparison.count_previous_files();
    let example =
        comparison.example_dir.as_ref().map(|path| format!(" (see {})", show_path(path))).unwrap_or_default();
    let classify = |areas: Vec<AreaChanges>| {
        let (total, subareas) = areas.split_first()?;
        if let Some(text) = describe_encrypted(total, earlier_encrypted_count) {
            let is_disguised = snapshot.statistics.files_disguised * 2 > total.encrypted.files;
            return Some((
                if is_disguised { Suspicion::Disguised } else { Suspicion::Incompressible },
                text + &example,
            ));
        }
        if let Some(text) = areas.iter().find_map(describe_overwritten) {
            return Some((Suspicion::ManyFiles, text + &example));
        }
        let describe_subarea = |area: &AreaChanges| {
            Some(format!("in {}, {}", show_path(&area.path), describe_deleted(area, 50, already_reported)?))
        };
        let text = subareas
            .iter()
            .find_map(describe_symlinked)
            .or_else(|| subareas.iter().find_map(describe_subarea));
        Some((Suspicion::Shrunk, text.or_else(|| describe_deleted(total, 10, already_reported))?))
    };
    let loss = classify(comparison.areas()).and_then(|_| {
        comparison.find_duplicates();
        classify(comparison.areas())
    });
    (loss.or(dump_loss), areas[0].encrypted.files)
}

fn describe_encrypted(area: &AreaChanges, earlier_encrypted_count: u64) -> Option<String> {
    let FileTally { files, bytes } = area.encrypted;
    let is_large_share = files >= 3 && files * 5 >= area.previous.files
        || files >= 2 && bytes >= LARGE_BYTES.max(area.previous.bytes / 4);
    (files >= ENCRYPTED_FILES_MIN
        || files > 0 && files + earlier_encrypted_count >= 2 * ENCRYPTED_FILES_MIN
        || is_large_share)
        .then(|| {
            format!(
                "{} files were replaced by random-looking data, as if encrypted",
                format::count(files + earlier_encrypted_count)
            )
        })
}

fn describe_symlinked(area: &AreaChanges) -> Option<String> {
    (area.is_link && area.deleted.files * 2 > area.previous.files).then(|| {
        let (path, files) = (show_path(&area.path), format::pluralize(area.deleted.files, "file", "files"));
        format!(
            "{path}, which had {files}, is now a symlink; add its target to `sources`, or it is not backed up"
        )
    })
}

fn describe_overwritten(area: &AreaChanges) -> Option<String> {
    let FileTally { files, bytes } = area.overwritten;
    (files >= (area.previous.files / 10).clamp(20, 200) || bytes > LARGE_BYTES.max(area.previous.bytes / 2))
        .then(|| format!("{} emptied or made unreadable", format::pluralize(files, "file was", "files were")))
}

/// Areas with fewer than `files_min` files often shrink by half in normal use. Deleting files that were already
/// reported as encrypted is not a new loss.
fn describe_deleted(area: &AreaChanges, files_min: u64, already_reported: u64) -> Option<String> {
    let AreaChanges { previous: before, deleted, added, .. } = area;
    let (files, bytes) = (
        deleted.files.saturating_sub(added.files + already_reported.min(area.deleted_high_entropy)),
        deleted.bytes.saturating_sub(added.bytes),
    );
    let is_large = bytes > LARGE_BYTES.max(before.bytes / 2) && files >= 2;
    let is_majority = files * 2 > before.files && (before.files >= files_min || is_large);
    let is_many = files >= MANY_DELETED_FILES.max(before.files / 4);
    (is_majority || is_many || is_large && files >= files_min.max(before.files / 10)).then(|| {
        let (files, total_files, size) =
            (format::count(deleted.files), format::count(before.files), format::size(deleted.bytes));
        format!("{files} of {total_files} files ({size}) were deleted")
    })
}

/// Detects a loss inside disk images, streams and other files that cannot be classified from their first and last
/// bytes: a quarter of the job's data has become incompressible.
fn detect_opaque_loss(
    history: &TaskHistory,
    stats: &SnapshotStats,
    classified_bytes: u64,
) -> Option<SuspectedLoss> {
    let metrics = measure(Some(history), stats);
    let mut percents: Vec<u64> =
        history.days.iter().rev().filter_map(|day| day.stored_percent).take(30).collect();
    percents.sort_unstable();
    let (median_percent, bytes) =
        (*percents.get(percents.len() / 2)?, metrics.replaced_bytes?.saturating_sub(classified_bytes));
    let is_high_entropy = median_percent <= STORED_PERCENT_THRESHOLDS.0
        && metrics.stored_percent? >= STORED_PERCENT_THRESHOLDS.1;
    (is_high_entropy && bytes >= LARGE_BYTES.max(stats.total_bytes / 4)).then(|| {
        let text = format!("{} were replaced by incompressible data, as if encrypted", format::size(bytes));
        (Suspicion::Incompressible, text)
    })
}
