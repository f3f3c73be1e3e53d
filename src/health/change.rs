//! Detects backups with unusually many changes, which may indicate ransomware or an unmounted source disk.
//! The backup is kept and marked, but someone should check it before old snapshots are forgotten.
//!
//! Data that is only added is never suspicious by its size: encrypting files replaces them.

use crate::health::record::{Day, Figures, Record};
use crate::repo::snapshot::{Statistics, Suspicion};
use crate::text::format;

/// Fewer changed files than this are never suspicious.
const CHANGED_MIN: u64 = 100;
/// Nor are fewer replaced bytes than this, unless they stop compressing.
const REPLACED_MIN_BYTES: u64 = 4 << 20;
/// Minimum percentage of changed files, or of replaced bytes, for a backup to be suspicious.
const CHANGED_PERCENT: u64 = 25;
/// The changes must also exceed this multiple of the usual ones.
const CHANGED_TIMES: u64 = 5;
/// Days of history used to compute the usual figures.
const USUAL_DAYS: usize = 30;
/// Minimum file count for shrinkage to be suspicious: smaller sources often halve.
const FILES_MIN: u64 = 10;
/// With fewer new bytes, headers and padding say more about the stored size than the contents do.
const COMPRESSED_MIN_BYTES: u64 = 512 << 10;
/// Contents that used to be stored in at most the first percentage of their length now take the second.
const STORED_PERCENT: (u64, u64) = (70, 95);
/// The percentage of the source that such contents must have replaced.
const INCOMPRESSIBLE_PERCENT: u64 = 5;

/// Files that change behind their old size and time are suspicious from this many on, if they are this
/// percentage of all. A database may do that to a file through `mmap`, and a build with fixed times to a few.
const DISGUISED: [(u64, u64); 2] = [(2, 20), (CHANGED_MIN, 5)];

/// The figures of a backup that the next ones are compared with. `before` has the job's earlier backups.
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

/// How a backup is suspicious, if it is, with a sentence that gives the figures.
pub fn suspicion(before: &Record, counts: &Statistics) -> Option<(Suspicion, String)> {
    let (last, now) = (&before.done.as_ref()?.figures, measure(Some(before), counts));
    let found = |sign: Suspicion, text: Option<String>| Some((sign, text?));
    found(Suspicion::Shrunk, shrunk(last, &now))
        .or_else(|| found(Suspicion::ManyFiles, many_files(before, &now)))
        .or_else(|| found(Suspicion::Incompressible, incompressible(before, &now, counts.new_bytes)))
        .or_else(|| found(Suspicion::ManyBytes, many_bytes(before, &now)))
        .or_else(|| found(Suspicion::Disguised, disguised(before, &now)))
}

fn files(count: u64) -> String {
    format::counted(count, "file", "files")
}

fn shrunk(last: &Figures, now: &Figures) -> Option<String> {
    let (count, bytes) = (now.source_files?, now.source_bytes?);
    let (count_before, bytes_before) = (last.source_files?, last.source_bytes?);
    if count == 0 && count_before > 0 {
        return Some(format!("the source is empty; before, it had {}", files(count_before)));
    }
    let has_lost_bytes = bytes < bytes_before / 2;
    let is_shrunk = count_before >= FILES_MIN && (count < count_before / 2 || has_lost_bytes)
        || has_lost_bytes && count < count_before && bytes_before - bytes >= REPLACED_MIN_BYTES;
    is_shrunk.then(|| {
        let (size, size_before) = (format::size(bytes), format::size(bytes_before));
        format!("the source shrank to {} ({size}) from {} ({size_before})", files(count), files(count_before))
    })
}

fn many_files(before: &Record, now: &Figures) -> Option<String> {
    let (changed, all) = (now.changed_files?, now.source_files?);
    // On the first day, every file was new.
    let usual = usual(before.days.get(1..)?, |day| Some(day.changed_files)).unwrap_or(0);
    (changed >= CHANGED_MIN && is_much(changed, all, usual)).then(|| {
        let (changed, usual) = (format::count(changed), format::count(usual));
        format!("{changed} of {} are new or changed; usually, {usual} are", files(all))
    })
}

fn many_bytes(before: &Record, now: &Figures) -> Option<String> {
    let (replaced, all) = (now.replaced_bytes?, now.source_bytes?);
    // A single file is often a dump or an archive, which is all new each time; the second backup shows that.
    let usual = usual(&before.days, |day| day.replaced_bytes).or((now.source_files? > 1).then_some(0))?;
    (replaced >= REPLACED_MIN_BYTES && is_much(replaced, all, usual)).then(|| {
        let (replaced, all, usual) = (format::size(replaced), format::size(all), format::size(usual));
        format!("{replaced} of {all} were replaced by other contents; usually, {usual} are")
    })
}

fn incompressible(before: &Record, now: &Figures, new_bytes: u64) -> Option<String> {
    let (replaced, percent) = (now.replaced_bytes?, now.stored_percent?);
    let usual = usual(&before.days, |day| day.stored_percent)?;
    let is_replaced =
        replaced >= new_bytes / 2 && is_share(replaced, now.source_bytes?, INCOMPRESSIBLE_PERCENT);
    (is_replaced && usual <= STORED_PERCENT.0 && percent >= STORED_PERCENT.1).then(|| {
        let replaced = format::size(replaced);
        format!(
            "{replaced} were replaced by contents that do not compress, as if encrypted; usually, new \
             contents shrink to {usual}%"
        )
    })
}

fn disguised(before: &Record, now: &Figures) -> Option<String> {
    let (count, all) = (now.disguised_files?, now.source_files?);
    let usual = usual(&before.days, |day| Some(day.disguised_files.unwrap_or(0))).unwrap_or(0);
    let is_many = DISGUISED.iter().any(|(min, percent)| count >= *min && is_share(count, all, *percent));
    (is_many && count > usual.saturating_mul(CHANGED_TIMES)).then(|| {
        let count = format::count(count);
        format!("{count} of {} have other contents, but their old size and modification time", files(all))
    })
}

fn is_share(part: u64, all: u64, percent: u64) -> bool {
    u128::from(part) * 100 >= u128::from(all) * u128::from(percent)
}

fn is_much(changed: u64, all: u64, usual: u64) -> bool {
    is_share(changed, all, CHANGED_PERCENT) && changed > usual.saturating_mul(CHANGED_TIMES)
}

/// The median of a figure over the recent days that have it.
fn usual(days: &[Day], of: impl Fn(&Day) -> Option<u64>) -> Option<u64> {
    let mut values: Vec<u64> = days.iter().rev().take(USUAL_DAYS).filter_map(of).collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}
