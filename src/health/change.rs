//! Detects backups with unusually many changes, which may indicate ransomware or an unmounted source disk.
//! The backup is kept, but someone should check it before old snapshots are forgotten.

use crate::health::record::{Figures, Record};
use crate::text::format;

/// Fewer changed files than this are never suspicious.
const CHANGED_MIN: u64 = 100;
/// Minimum percentage of changed files for a backup to be suspicious.
const CHANGED_PERCENT: u64 = 25;
/// The changes must also exceed this multiple of the usual number.
const CHANGED_TIMES: u64 = 5;
/// Days of history used to compute the usual number of changes.
const USUAL_DAYS: usize = 30;
/// Minimum file count for shrinkage to be suspicious: smaller sources often halve.
const FILES_MIN: u64 = 10;

/// Why a backup with these `figures` is suspicious, if it is, given the history in `before`.
pub fn suspicion(before: &Record, figures: &Figures) -> Option<String> {
    let last = &before.done.as_ref()?.figures;
    let (files, bytes) = (figures.source_files?, figures.source_bytes?);
    let (files_before, bytes_before) = (last.source_files?, last.source_bytes?);
    let counted = |count| format::counted(count, "file", "files");
    if files == 0 && files_before > 0 {
        return Some(format!("the source is empty; before, it had {}", counted(files_before)));
    }
    if files_before >= FILES_MIN && (files < files_before / 2 || bytes < bytes_before / 2) {
        return Some(format!(
            "the source shrank to {} ({}) from {} ({})",
            counted(files),
            format::size(bytes),
            counted(files_before),
            format::size(bytes_before)
        ));
    }
    let changed = figures.changed_files?;
    let usual = usual_changes(before);
    let is_much = changed >= CHANGED_MIN && changed.saturating_mul(100) >= files * CHANGED_PERCENT;
    (is_much && changed > usual * CHANGED_TIMES).then(|| {
        let (changed, usual) = (format::count(changed), format::count(usual));
        format!("{changed} of {} are new or changed; usually, {usual} are", counted(files))
    })
}

/// Median changed files over recent days, excluding the first day, when every file was new.
fn usual_changes(before: &Record) -> u64 {
    let days = before.days.iter().skip(1).rev().take(USUAL_DAYS);
    let mut changes: Vec<u64> = days.map(|day| day.changed_files).collect();
    changes.sort_unstable();
    changes.get(changes.len() / 2).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::suspicion;
    use crate::health::record::tests::{attempt, time};
    use crate::health::record::{Attempt, Figures, Record, Records};
    use crate::notify::event::Outcome;

    fn figures(files: u64, changed: u64) -> Figures {
        Figures {
            source_files: Some(files),
            source_bytes: Some(files * 1000),
            changed_files: Some(changed),
            ..Figures::default()
        }
    }

    #[test]
    fn far_more_changes_than_usual_and_lost_sources_are_suspicious() {
        let state = tempfile::tempdir().unwrap();
        let records = Records::open(state.path());
        assert_eq!(suspicion(&Record::new("backup", "home", time(0)), &figures(1000, 1000)), None);
        for day in 0..10 {
            let changed = if day == 0 { 1000 } else { 60 };
            let attempt = Attempt { figures: figures(1000, changed), ..attempt(day * 86_400, Outcome::Ok) };
            records.note("backup", "home", attempt).unwrap();
        }
        let before = records.load("backup", "home").unwrap();
        let said = |files, changed| suspicion(&before, &figures(files, changed)).unwrap_or_default();
        assert_eq!(said(1000, 60) + &said(1000, 290) + &said(600, 0), "");
        assert_eq!(said(1000, 900), "900 of 1,000 files are new or changed; usually, 60 are");
        assert_eq!(said(0, 0), "the source is empty; before, it had 1,000 files");
        assert!(said(499, 0).starts_with("the source shrank to 499 files"), "{}", said(499, 0));
    }
}
