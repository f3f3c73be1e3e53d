//! Timestamp granularity, and what a file's timestamps prove given that granularity.
//!
//! No system call reports the granularity, and on FUSE or a network share it can be anything. So it is inferred from
//! each timestamp: one without a fraction may have been rounded to two seconds, one with two digits to a hundredth, and
//! so on.

use std::thread;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::base::time::Timestamp;
use crate::sys::stat::Stat;

/// The coarsest granularity: two seconds, on FAT.
pub(crate) const GRANULARITY_MAX_SECONDS: u64 = 2;
const NANOS_PER_SECOND: i128 = 1_000_000_000;
/// How far the clock that stamps files may lag behind the real one, with a margin.
const LAG_MAX_NANOS: i128 = 50_000_000;
/// The start of the year 2000. No real change time on a Linux disk is older.
const PLAUSIBLE_CTIME_MIN_SECONDS: i64 = 946_684_800;

fn nanos(time: Timestamp) -> i128 {
    i128::from(time.seconds) * NANOS_PER_SECOND + i128::from(time.nanos)
}

/// The coarsest granularity that `stored` may have been rounded to.
fn granularity_nanos(stored: Timestamp) -> i128 {
    if stored.nanos == 0 {
        return i128::from(GRANULARITY_MAX_SECONDS) * NANOS_PER_SECOND;
    }
    let trailing_zeros = (1..9).take_while(|digits| stored.nanos.is_multiple_of(10u32.pow(*digits))).count();
    10i128.pow(trailing_zeros as u32)
}

/// Whether `stored` may be `requested`, rounded by the file system.
pub(crate) fn may_be_rounded(stored: Timestamp, requested: Timestamp) -> bool {
    (nanos(stored) - nanos(requested)).abs() < granularity_nanos(stored)
}

/// Whether any change after `now` gives the file another change time.
pub(crate) fn is_settled(now: Timestamp, stat: &Stat) -> bool {
    nanos(now) - nanos(stat.ctime) > granularity_nanos(stat.ctime) + LAG_MAX_NANOS
}

/// Whether the times say nothing about the contents. A file system without ctime reports the mtime instead, and
/// reproducible builds (npm, Nix, images) set the mtime to the same early date in every version.
pub(crate) fn has_synthetic_times(stat: &Stat) -> bool {
    stat.ctime == stat.mtime && stat.ctime.seconds < PLAUSIBLE_CTIME_MIN_SECONDS
}

/// A moment on the kernel's clock, which stamps the files of local file systems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KernelTime(pub Timestamp);

impl KernelTime {
    pub(crate) fn now() -> Self {
        Self(read(ClockId::Realtime))
    }

    /// Whether the last change of a file was before this moment.
    pub(crate) fn is_after_change_of(self, stat: &Stat) -> bool {
        nanos(stat.ctime) + granularity_nanos(stat.ctime) <= nanos(self.0)
    }

    /// Waits until no new change can be stamped with an earlier time: one tick of the kernel at most.
    pub(crate) fn wait_until_past(self) {
        for _ in 0..LAG_MAX_NANOS / 1_000_000 {
            if read(ClockId::RealtimeCoarse) >= self.0 {
                return;
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}

fn read(clock: ClockId) -> Timestamp {
    let time = clock_gettime(clock);
    Timestamp::from((time.tv_sec, u32::try_from(time.tv_nsec).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_the_step_a_change_after_a_settled_look_gets_another_time() {
        let like = Stat::of_path(b"/").unwrap();
        let time =
            |all: i128| Timestamp::from(((all / NANOS_PER_SECOND) as i64, (all % NANOS_PER_SECOND) as u32));
        for step in [1, 100, 1000, 10_000_000, NANOS_PER_SECOND, 2 * NANOS_PER_SECOND] {
            for written in (0..40).map(|at| 1_700_000_000 * NANOS_PER_SECOND + at * 123_456_789) {
                let stored = |real: i128| time(real / step * step);
                assert!(may_be_rounded(stored(written), time(written)));
                assert!(!may_be_rounded(stored(written), time(written + 2 * NANOS_PER_SECOND)));
                let stat = Stat { ctime: stored(written), ..like.clone() };
                for now in (0..100).map(|at| written + at * 30_000_001) {
                    assert!(!is_settled(time(now), &stat) || stored(now - LAG_MAX_NANOS) != stat.ctime);
                }
                assert!(is_settled(time(written + 3 * NANOS_PER_SECOND), &stat));
            }
        }
    }
}
