//! Detects a wrong local clock by comparing it with timestamps in the repository.
//!
//! No data depends on clocks, but snapshot dates and interval policies do. Only the user can tell which clock
//! is right, so this module only reports contradictions.

use crate::base::time::Timestamp;
use crate::text::format;

/// 2026-12-01: a clock that shows an earlier date is wrong, because this program did not exist then.
const PROGRAM_EPOCH: i64 = 1_796_083_200;
const HOUR_SECONDS: i64 = 3600;
const WEEK_SECONDS: i64 = 7 * 24 * 3600;
/// A gap this long between backups is less likely than a wrong clock.
const IMPLAUSIBLE_GAP_SECONDS: i64 = 365 * 24 * 3600;

/// Whether `now` is certainly wrong.
pub(crate) fn is_impossible(now: Timestamp) -> bool {
    now.seconds < PROGRAM_EPOCH
}

/// Returns a warning if `now` is too early, given the `known_times` timestamps in the repository.
pub fn behind_warning(now: Timestamp, known_times: impl Iterator<Item = Timestamp>) -> Option<String> {
    let message = format!("this machine's clock says {}", format::timestamp(now));
    if is_impossible(now) {
        return Some(format!(
            "{message}, which is wrong: set it, or new snapshots will be mistaken for old ones"
        ));
    }
    let latest = known_times.max().filter(|latest| latest.seconds > now.seconds + HOUR_SECONDS)?;
    let latest = format::timestamp(latest);
    Some(format!("{message}, but the repository was already changed at {latest}: one of the clocks is wrong"))
}

/// The last of `known_times`, if `now` is over a year later. Ignores times from the past week, which may come from the same
/// wrong clock.
pub(crate) fn last_before_jump(
    now: Timestamp,
    known_times: impl Iterator<Item = Timestamp>,
) -> Option<Timestamp> {
    let is_earlier = |time: &Timestamp| !is_impossible(*time) && time.seconds < now.seconds - WEEK_SECONDS;
    known_times.filter(is_earlier).max().filter(|last| last.seconds < now.seconds - IMPLAUSIBLE_GAP_SECONDS)
}

/// Returns a warning if `now` is over a year after the `known_times`.
pub fn ahead_warning(now: Timestamp, known_times: impl Iterator<Item = Timestamp>) -> Option<String> {
    let (last, now) = (format::timestamp(last_before_jump(now, known_times)?), format::timestamp(now));
    Some(format!("this machine's clock says {now}, over a year after the backup of {last}; check the clock"))
}

/// Returns a warning if `now` looks wrong, given the `known_times` times.
pub(crate) fn warning(now: Timestamp, known_times: &[Timestamp]) -> Option<String> {
    behind_warning(now, known_times.iter().copied())
        .or_else(|| ahead_warning(now, known_times.iter().copied()))
}

#[cfg(test)]
mod tests {
    use super::{PROGRAM_EPOCH, ahead_warning, behind_warning};
    use crate::base::time::Timestamp;

    const DAY: i64 = 86_400;

    fn at(days: i64) -> Timestamp {
        Timestamp { seconds: PROGRAM_EPOCH + days * DAY, nanos: 0 }
    }

    #[test]
    fn a_clock_that_contradicts_the_repository_is_named() {
        let all = || [at(100), at(101)].into_iter();
        assert!(behind_warning(at(102), all()).is_none() && ahead_warning(at(102), all()).is_none());
        assert!(behind_warning(at(-1), all()).unwrap().contains("2026-11-30"));
        assert!(behind_warning(at(50), all()).unwrap().contains("one of the clocks is wrong"));
        assert!(ahead_warning(at(2000), all()).is_some());
        assert!(
            ahead_warning(at(2000), [at(100), at(2000)].into_iter()).is_some(),
            "made by the same wrong clock"
        );
        assert!(
            ahead_warning(at(0), [at(-900)].into_iter()).is_none(),
            "an older clock was wrong, or it was imported"
        );
        assert!(ahead_warning(at(2000), [at(2000)].into_iter()).is_none(), "a new repository");
    }
}
