//! Detects boots and resumes from suspend, and gives runs that were missed meanwhile a grace period.
//!
//! Each backup or scheduled run records the kernel's uptime clocks, and the next run compares them. The wall clock
//! cannot be used: a stopped scheduler leaves the same gap.

use std::path::Path;

use engine::base::time::Timestamp;
use engine::sys::clock::awake_and_asleep_seconds;
use engine::sys::file::{read_json, write_json};
use engine::sys::process::boot_id;
use serde::{Deserialize, Serialize};

const FILE: &str = "awake.json";
const FILE_MAX_BYTES: u64 = 64 << 10;
/// Time for a timer's random delay, and for two retries while the network comes up.
const GRACE_SECONDS: i64 = 3600;
/// The grace period while a backup is running.
const RUNNING_GRACE_SECONDS: i64 = 6 * 3600;
/// A machine that has been up for longer gets no grace period. Hourly runs can be 80 minutes apart.
const UPTIME_MAX_SECONDS: i64 = 110 * 60;
/// A machine that was switched off again too soon gets one more grace period within this time.
const SECOND_CHANCE_SECONDS: i64 = 20 * 3600;
/// A smaller difference is measurement error, not a suspend.
pub const ASLEEP_MIN_SECONDS: i64 = 10;
const GRACE_PERIODS_MAX: usize = 3;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct UptimeClocks {
    boot: Option<String>,
    awake_seconds: i64,
    asleep_seconds: i64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct WakeHistory {
    clocks: Option<UptimeClocks>,
    /// When the last boot or resume was detected.
    returned: Option<Timestamp>,
    /// When the last grace periods began, in Unix seconds, the newest first.
    graces: Vec<i64>,
}

impl WakeHistory {
    pub fn read(state_dir: &Path, now: Timestamp) -> Self {
        let (awake_seconds, asleep_seconds) = awake_and_asleep_seconds();
        let mut history: Self = read_json(&state_dir.join(FILE), FILE_MAX_BYTES).unwrap_or_default();
        history.observe(UptimeClocks { boot: boot_id(), awake_seconds, asleep_seconds }, now);
        history
    }

    /// Like [`WakeHistory::read`], and saves the result.
    pub fn update(state_dir: &Path, now: Timestamp) -> Self {
        let history = Self::read(state_dir, now);
        // A grace period that cannot be recorded would never end.
        write_json(&state_dir.join(FILE), &history).map(|()| history).unwrap_or_default()
    }

    fn observe(&mut self, clocks: UptimeClocks, now: Timestamp) {
        self.graces.retain(|began| *began <= now.seconds);
        let Some(last) = self.clocks.replace(clocks.clone()) else { return };
        let awake_seconds = if clocks.boot != last.boot || clocks.awake_seconds < last.awake_seconds {
            clocks.awake_seconds
        } else if clocks.asleep_seconds > last.asleep_seconds + ASLEEP_MIN_SECONDS {
            clocks.awake_seconds - last.awake_seconds
        } else {
            return;
        };
        self.returned = Some(now);
        if awake_seconds < UPTIME_MAX_SECONDS
            && self.graces.first().is_none_or(|began| began + GRACE_SECONDS <= now.seconds)
        {
            self.graces.insert(0, now.seconds);
            self.graces.truncate(GRACE_PERIODS_MAX);
        }
    }

    pub fn has_woken_since(&self, time: Timestamp) -> bool {
        self.returned > Some(time)
    }

    /// Whether a task that was due at `due` (Unix seconds) is still within a grace period.
    pub fn is_in_grace_period(&self, due: i64, is_running: bool, now: Timestamp) -> bool {
        let grace_seconds = if is_running { RUNNING_GRACE_SECONDS } else { GRACE_SECONDS };
        match self.graces.iter().filter(|began| *began + grace_seconds > due).collect::<Vec<_>>()[..] {
            [only] => now.seconds < only + grace_seconds,
            [second, first] => now.seconds < second + grace_seconds && second - first < SECOND_CHANCE_SECONDS,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a backup due at minute 1000 is excused at each look: (minute, boot, minutes awake, minutes asleep).
    fn excused<const N: usize>(looks: [(i64, u8, i64, i64); N]) -> [bool; N] {
        let mut own = WakeHistory {
            clocks: Some(UptimeClocks { boot: Some("0".into()), ..UptimeClocks::default() }),
            ..WakeHistory::default()
        };
        looks.map(|(minute, boot, awake, asleep)| {
            let now = Timestamp { seconds: minute * 60, nanos: 0 };
            own.observe(
                UptimeClocks {
                    boot: Some(boot.to_string()),
                    awake_seconds: awake * 60,
                    asleep_seconds: asleep * 60,
                },
                now,
            );
            own.is_in_grace_period(1000 * 60, false, now)
        })
    }

    #[test]
    fn a_boot_or_a_wake_gives_an_hour_and_staying_up_gives_nothing() {
        assert_eq!(excused([(5000, 1, 1, 0), (5059, 1, 60, 0), (5061, 1, 62, 0)]), [true, true, false]);
        assert_eq!(excused([(5000, 0, 30, 4970), (5061, 0, 91, 4970)]), [true, false]);
        assert_eq!(excused([(5000, 0, 5000, 0), (9000, 1, 180, 0)]), [false, false]);
    }

    #[test]
    fn a_machine_that_keeps_restarting_runs_out_of_excuses() {
        let often = excused([1, 2, 3, 4, 5].map(|boot| (5000 + 30 * i64::from(boot), boot, 1, 0)));
        assert_eq!(often, [true, true, true, true, false]);
        assert_eq!(excused([(5000, 1, 1, 0), (6440, 2, 1, 0)]), [true, false]);
    }
}
