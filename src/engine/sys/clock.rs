//! The system's clocks, for passing to everything that needs the time.

use std::time::{Duration, SystemTime};

use rustix::time::ClockId;

use crate::base::time::{Clock, Timestamp};

/// Wall-clock time, and a monotonic clock that keeps counting during suspend.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        SystemTime::now().into()
    }

    fn elapsed(&self) -> Duration {
        let time = rustix::time::clock_gettime(ClockId::Boottime);
        let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
        Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
    }
}

/// The seconds since the boot for which this machine has been awake, and those for which it was suspended.
pub fn awake_and_asleep_seconds() -> (i64, i64) {
    let [awake, uptime] =
        [ClockId::Monotonic, ClockId::Boottime].map(|id| rustix::time::clock_gettime(id).tv_sec);
    (awake, uptime - awake)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_tells_this_century_and_never_goes_back() {
        let clock = SystemClock;
        assert!(clock.now().seconds > 1_600_000_000);
        let first = clock.elapsed();
        assert!(clock.elapsed() >= first && first > Duration::ZERO);
    }
}
