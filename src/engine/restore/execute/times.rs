//! Detects timestamps that the target's file systems cannot store. They silently store the nearest possible
//! value instead.
//!
//! Some file systems drop fractions of a second; ext4's range ends in 2038 with small inodes, and in 2446
//! with large ones. The supported range is contiguous, so only a few files need checking: the first with a
//! fraction, and each that is earlier or later than all checked so far. Dates between 1980 and 2038 need no
//! check.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use crate::base::time::Timestamp;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, ROOT};
use crate::sys::capabilities::times::GRANULARITY_MAX_SECONDS;
use crate::sys::error::show_path;
use crate::text::format::rfc3339;

/// Unix times that every file system can store, from 1980-01-02 (FAT) to 2038-01-18 (32 bits).
const PORTABLE_RANGE: RangeInclusive<i64> = 315_619_200..=2_147_385_600;

/// The limits of one file system.
struct TimeLimits {
    seconds: RangeInclusive<i64>,
    is_fraction_checked: bool,
}

impl RestoreRun<'_> {
    /// Reads back times that the file systems may not be able to store. Wrong dates make their entries
    /// incomplete; lost fractions of a second are reported once for each file system.
    pub(crate) fn check_times(&self) {
        let items = &self.plan.items;
        let file_system_count = 1 + items.list().iter().filter(|item| item.begins_file_system).count();
        let mut limits_by_fs: HashMap<u32, TimeLimits> = HashMap::new();
        let mut dirs = self.dirs();
        let mut known_fractions = 0;
        for number in 0..items.len() {
            let item = items.get(number);
            let is_unportable = !PORTABLE_RANGE.contains(&item.mtime.seconds);
            let has_fraction = item.mtime.nanos != 0 && known_fractions < file_system_count;
            let is_set =
                matches!(item.action, EntryAction::Create | EntryAction::Update | EntryAction::Metadata)
                    && !(item.is_ancestor || item.via_symlink)
                    && items.extra(number).is_none_or(|extra| extra.hard_link_target.is_none());
            if !is_set || !(is_unportable || has_fraction) {
                continue;
            }
            let default_limits = || TimeLimits { seconds: PORTABLE_RANGE, is_fraction_checked: false };
            let fs_limits = limits_by_fs.entry(self.file_system_of(number)).or_insert_with(default_limits);
            let is_storable = fs_limits.seconds.contains(&item.mtime.seconds);
            if is_storable && (item.mtime.nanos == 0 || fs_limits.is_fraction_checked) {
                continue;
            }
            if self.has_failed(number) || self.is_incomplete(number) {
                continue;
            }
            let stat_result = dirs.get(item.parent).and_then(|dir| dir.stat_if_exists(items.name(number)));
            let Ok(Some(stat)) = stat_result else { continue };
            let (expected, actual) = (item.mtime, stat.mtime);
            if expected.seconds.abs_diff(actual.seconds) > GRANULARITY_MAX_SECONDS {
                // Too far off for rounding. If the date is known to be storable, another program changed it.
                if !is_storable {
                    self.record_incomplete(number, wrong_date_message(expected, actual));
                }
                continue;
            }
            let (start, end) = (*fs_limits.seconds.start(), *fs_limits.seconds.end());
            fs_limits.seconds = start.min(expected.seconds)..=end.max(expected.seconds);
            if expected.nanos != 0 && !std::mem::replace(&mut fs_limits.is_fraction_checked, true) {
                known_fractions += 1;
                if expected != actual {
                    let path = show_path(&self.path(number));
                    let (expected, actual) = (rfc3339(expected), rfc3339(actual));
                    self.warn_text(format!(
                        "the file system of {path} drops fractions of a second: its time is {actual}, \
                         not {expected}"
                    ));
                }
            }
        }
    }

    /// The nearest directory at or above `item_number` at which a file system may begin.
    fn file_system_of(&self, item_number: u32) -> u32 {
        let mut at = item_number;
        while at != ROOT && !self.plan.items.get(at).begins_file_system {
            at = self.plan.items.get(at).parent;
        }
        at
    }
}

/// The message for a date that the target stored as `actual` instead of `expected`.
pub(crate) fn wrong_date_message(expected: Timestamp, actual: Timestamp) -> String {
    let (expected, actual) = (rfc3339(expected), rfc3339(actual));
    format!("its date is {actual}, not {expected}: its file system cannot store that date")
}
