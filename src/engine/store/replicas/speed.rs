//! How fast a replica responds: moving averages of its latency and its throughput.
//!
//! Latency is tracked the way TCP tracks round trips (RFC 6298: a moving average with weight 1/8, and its
//! mean deviation with 1/4). Throughput uses weight 1/4. The module is pure: callers pass in the
//! measurements.

use std::time::Duration;

/// A read of at most this size is used as a latency sample.
const LATENCY_SAMPLE_MAX_BYTES: u64 = 64 << 10;
/// The assumed throughput before anything is measured: high, so that every replica is tried.
const ASSUMED_BYTES_PER_SECOND: f64 = 1e9;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SpeedEstimate {
    latency_seconds: Option<f64>,
    deviation_seconds: f64,
    bytes_per_second: Option<f64>,
}

impl SpeedEstimate {
    pub(crate) fn record(&mut self, bytes: u64, elapsed: Duration) {
        let seconds = elapsed.as_secs_f64();
        if bytes <= LATENCY_SAMPLE_MAX_BYTES || self.latency_seconds.is_none() {
            match self.latency_seconds {
                None => (self.latency_seconds, self.deviation_seconds) = (Some(seconds), seconds / 2.0),
                Some(average) => {
                    self.deviation_seconds += ((seconds - average).abs() - self.deviation_seconds) / 4.0;
                    self.latency_seconds = Some(average + (seconds - average) / 8.0);
                }
            }
        }
        if bytes > LATENCY_SAMPLE_MAX_BYTES {
            let transfer_seconds =
                (seconds - self.latency_seconds.unwrap_or(0.0)).max(seconds / 10.0).max(1e-9);
            let rate = bytes as f64 / transfer_seconds;
            self.bytes_per_second = Some(self.bytes_per_second.map_or(rate, |old| old + (rate - old) / 4.0));
        }
    }

    /// Expected seconds to read `bytes` when `outstanding_bytes` are queued ahead.
    pub(crate) fn expected_seconds(&self, bytes: u64, outstanding_bytes: u64) -> f64 {
        let rate = self.bytes_per_second.unwrap_or(ASSUMED_BYTES_PER_SECOND);
        self.latency_seconds.unwrap_or(0.0) + bytes.saturating_add(outstanding_bytes) as f64 / rate
    }

    /// How long to wait for `bytes` before also asking another replica; `None` without measurements.
    pub(crate) fn hedge_threshold(&self, bytes: u64, outstanding_bytes: u64) -> Option<Duration> {
        self.latency_seconds?;
        let seconds = 2.0 * self.expected_seconds(bytes, outstanding_bytes) + 4.0 * self.deviation_seconds;
        Some(Duration::from_secs_f64(seconds.clamp(0.01, 3600.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn speed(latency_ms: u64, bytes: u64, took_ms: u64) -> SpeedEstimate {
        let mut speed = SpeedEstimate::default();
        for _ in 0..50 {
            speed.record(100, Duration::from_millis(latency_ms));
            speed.record(bytes, Duration::from_millis(took_ms));
        }
        speed
    }

    #[test]
    fn near_replicas_win_small_reads_and_wide_ones_large_reads() {
        let near = speed(2, 1 << 20, 1002);
        let wide = speed(80, 100 << 20, 1080);
        assert!(near.expected_seconds(1000, 0) < wide.expected_seconds(1000, 0));
        assert!(near.expected_seconds(32 << 20, 0) > wide.expected_seconds(32 << 20, 0));
        assert!(near.expected_seconds(1000, 8 << 20) > wide.expected_seconds(1000, 0), "a queue counts");
    }

    #[test]
    fn what_is_late_follows_what_is_usual() {
        assert_eq!(SpeedEstimate::default().hedge_threshold(10, 0), None);
        let usual = speed(20, 1 << 20, 120);
        let late = usual.hedge_threshold(100, 0).unwrap();
        assert!(late > Duration::from_millis(40) && late < Duration::from_millis(80), "{late:?}");
        assert!(usual.hedge_threshold(10 << 20, 0).unwrap() > Duration::from_secs(2));
    }

    #[test]
    fn a_replica_that_becomes_slow_is_seen_as_slow() {
        let mut speed = speed(2, 1 << 20, 12);
        (0..20).for_each(|_| speed.record(100, Duration::from_millis(500)));
        assert!(speed.expected_seconds(0, 0) > 0.4);
    }
}
