//! Detects mass changes that destroy data, such as ransomware or an accidental `rm`. Ordinary changes are not reported.
//!
//! The snapshot is kept and flagged. Only a person can tell whether the loss was intended, so the problem stays open,
//! and the last snapshot before it is retained, until somebody acknowledges it.

mod area;
mod compare;
mod dumps;
mod fate;
mod names;
pub mod trail;

use engine::repo::snapshot::{Snapshot, Statistics, Suspicion};
use engine::sys::error::show_path;
use engine::text::format;

use crate::health::change::area::{Amount, Area};
use crate::health::change::compare::Comparison;
use crate::health::record::{Figures, Record};

/// With fewer new bytes, headers and padding say more about the stored size than the contents do.
const COMPRESSED_MIN_BYTES: u64 = 512 << 10;
/// Data looks encrypted if it used to compress to at most the first percentage and now needs at least the second.
const STORED_PERCENT: (u64, u64) = (70, 95);
/// People encrypt a few files themselves. An alarm needs this many in one backup, or twice as many across recent
/// backups.
const ENCRYPTED_MIN: u64 = 10;
/// From this many deleted files on, a quarter of an area is enough for an alarm, instead of half.
const DELETED_MANY: u64 = 200;
/// From this size on, a few files matter too.
const LARGE_BYTES: u64 = 1 << 20;

/// The change metrics of a backup, for monitoring. `before` has the job's earlier backups.
pub fn measure(before: Option<&Record>, counts: &Statistics) -> Figures {
    let changed = counts.files_new + counts.files_changed;
    let bytes_before = before.and_then(|before| before.done.as_ref()?.figures.source_bytes);
    let replaced = |before: u64| counts.new_bytes.saturating_sub(counts.total_bytes.saturating_sub(before));
    Figures {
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
        ..Figures::default()
    }
}

/// The kind of suspected loss, and a description with the numbers.
type Loss = (Suspicion, String);

/// The loss among the files of `snapshot`, if any, and how many were replaced by high-entropy data. The pair counts
/// such files in recent backups: those that raised no alarm, and those that did.
fn of_files(
    snapshot: &Snapshot,
    mut comparison: Comparison<'_>,
    (earlier, spoiled): (u64, u64),
) -> (Option<Loss>, u64) {
    let areas = comparison.areas();
    let of_dump = comparison.shrunk.take().map(|text| (Suspicion::Shrunk, text));
    let is_touched = |area: &Area| {
        area.encrypted.files + area.overwritten.files > 0 || area.deleted.files > area.added.files
    };
    if !areas.iter().any(is_touched) {
        return (of_dump, 0);
    }
    comparison.count_before();
    let example =
        comparison.example.as_ref().map(|path| format!(" (see {})", show_path(path))).unwrap_or_default();
    let judge = |areas: Vec<Area>| {
        let (all, parts) = areas.split_first()?;
        if let Some(text) = encrypted(all, earlier) {
            let is_disguised = snapshot.statistics.files_disguised * 2 > all.encrypted.files;
            return Some((
                if is_disguised { Suspicion::Disguised } else { Suspicion::Incompressible },
                text + &example,
            ));
        }
        if let Some(text) = areas.iter().find_map(overwritten) {
            return Some((Suspicion::ManyFiles, text + &example));
        }
        let of_part =
            |area: &Area| Some(format!("in {}, {}", show_path(&area.path), deleted(area, 50, spoiled)?));
        let text = parts.iter().find_map(linked).or_else(|| parts.iter().find_map(of_part));
        Some((Suspicion::Shrunk, text.or_else(|| deleted(all, 10, spoiled))?))
    };
    let loss = judge(comparison.areas()).and_then(|_| {
        comparison.find_duplicates();
        judge(comparison.areas())
    });
    (loss.or(of_dump), areas[0].encrypted.files)
}

fn encrypted(area: &Area, earlier: u64) -> Option<String> {
    let Amount { files, bytes } = area.encrypted;
    let is_much = files >= 3 && files * 5 >= area.before.files
        || files >= 2 && bytes >= LARGE_BYTES.max(area.before.bytes / 4);
    (files >= ENCRYPTED_MIN || files > 0 && files + earlier >= 2 * ENCRYPTED_MIN || is_much)
        .then(|| format!("{} files were replaced by noise, as if encrypted", format::count(files + earlier)))
}

fn linked(area: &Area) -> Option<String> {
    (area.is_link && area.deleted.files * 2 > area.before.files).then(|| {
        let (path, files) = (show_path(&area.path), format::counted(area.deleted.files, "file", "files"));
        format!("{path}, which had {files}, is a link now; add its destination to `sources`, or it is not backed up")
    })
}

fn overwritten(area: &Area) -> Option<String> {
    let Amount { files, bytes } = area.overwritten;
    (files >= (area.before.files / 10).clamp(20, 200) || bytes > LARGE_BYTES.max(area.before.bytes / 2))
        .then(|| format!("{} emptied or made unreadable", format::counted(files, "file was", "files were")))
}

/// Areas with fewer than `files_min` files often shrink by half in normal use. Deleting files that were already
/// reported as encrypted is not a new loss.
fn deleted(area: &Area, files_min: u64, spoiled: u64) -> Option<String> {
    let Area { before, deleted, added, .. } = area;
    let (files, bytes) = (
        deleted.files.saturating_sub(added.files + spoiled.min(area.deleted_noise)),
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
fn of_opaque(before: &Record, counts: &Statistics, understood_bytes: u64) -> Option<Loss> {
    let now = measure(Some(before), counts);
    let mut percents: Vec<u64> =
        before.days.iter().rev().filter_map(|day| day.stored_percent).take(30).collect();
    percents.sort_unstable();
    let (usual, bytes) =
        (*percents.get(percents.len() / 2)?, now.replaced_bytes?.saturating_sub(understood_bytes));
    let is_noise = usual <= STORED_PERCENT.0 && now.stored_percent? >= STORED_PERCENT.1;
    (is_noise && bytes >= LARGE_BYTES.max(counts.total_bytes / 4)).then(|| {
        let text = format!(
            "{} were replaced by contents that do not compress, as if encrypted",
            format::size(bytes)
        );
        (Suspicion::Incompressible, text)
    })
}
