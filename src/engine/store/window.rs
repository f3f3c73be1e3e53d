//! How many large transfers are in flight: as few as fill the line.
//!
//! One connection may fill a line, or carry a tenth of it. More transfers than the line needs cost memory, and each
//! takes longer. So the window doubles for as long as the throughput follows. From then on it probes a wider and a
//! narrower window in turns, because a line changes during a long run. Whatever else limits the throughput
//! (`connections`, a bandwidth limit, the processor) looks like a full line.
//!
//! `connections` is a different limit: it protects the store, and reacts to throttling.

use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::sys::parallel::lock;

/// Maximum concurrent requests.
pub(crate) const REQUESTS_MAX: usize = 32;
/// The unneeded bytes that are cheaper to download than another request. With that many in flight, a request costs 1/32 of
/// a round trip, in which a line of 400 Mbit/s at 150 ms carries this much.
pub(crate) const REMOTE_GAP_BYTES: u64 = 256 << 10;
/// A shorter round would measure the scheduler.
const ROUND_MIN: Duration = Duration::from_millis(100);
/// The pause after a probe doubles up to this: early on, one that met a hiccup is soon repeated.
const PAUSE_MAX_ROUNDS: u32 = 16;
/// The wider of two windows is kept if the throughput follows this share of the step between them.
const RESPONSE_MIN: f64 = 0.2;
/// If it follows this share, the line has room for another step.
const RESPONSE_FULL: f64 = 0.6;
/// Slower transfers get no company: at a quarter of this rate, `remote` takes them for stalled.
const RATE_MIN_BYTES_PER_SECOND: f64 = (256 << 10) as f64;

/// Admits transfers. Its width counts requests of the full size, and smaller ones take only their share of it.
#[derive(Debug)]
pub(crate) struct TransferWindow {
    state: Mutex<WindowState>,
    room_freed: Condvar,
    created_at: Instant,
}

/// A transfer in flight, until it is dropped.
#[derive(Debug)]
pub(crate) struct Transfer {
    window: Arc<TransferWindow>,
    start: TransferStart,
}

impl TransferWindow {
    /// A window for `min_width` requests of `request_bytes`, or for more as far as they fit in `max_bytes`.
    pub(crate) fn new(min_width: usize, request_bytes: u64, max_bytes: u64) -> Arc<Self> {
        let state = Mutex::new(WindowState::new(min_width, request_bytes, max_bytes));
        Arc::new(Self { state, room_freed: Condvar::new(), created_at: Instant::now() })
    }

    pub(crate) fn width(&self) -> usize {
        lock(&self.state).width()
    }

    pub(crate) fn request_bytes(&self) -> u64 {
        lock(&self.state).request_bytes
    }

    pub(crate) fn set_request_bytes(&self, bytes: u64) {
        lock(&self.state).request_bytes = bytes.max(1);
    }

    /// Waits until there is room for `bytes`; false if `timeout` ends first.
    pub(crate) fn wait_for_room(&self, bytes: u64, timeout: Duration) -> bool {
        let waited =
            self.room_freed.wait_timeout_while(lock(&self.state), timeout, |state| !state.has_room(bytes));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Counts a transfer of `bytes`, whether or not there is room.
    pub(crate) fn begin(self: &Arc<Self>, bytes: u64) -> Transfer {
        let mut state = lock(&self.state);
        Transfer { window: Arc::clone(self), start: state.begin(bytes, self.created_at.elapsed()) }
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let mut state = lock(&self.window.state);
        state.end(self.start, self.window.created_at.elapsed());
        self.window.room_freed.notify_all();
    }
}

#[derive(Clone, Copy, Debug)]
struct TransferStart {
    bytes: u64,
    at: Duration,
    byte_seconds: f64,
}

/// The transfers that have begun and ended since the width was last chosen.
#[derive(Debug, Default)]
struct Round {
    began_at: Duration,
    bytes: u64,
    seconds: f64,
    /// Their durations, and the mean bytes in flight during each, weighted by their sizes. By Little's law, the quotient
    /// is the throughput. It is known after one transfer's time, unlike the bytes that arrive in a period.
    weighted_seconds: f64,
    weighted_in_flight: f64,
}

#[derive(Debug)]
struct WindowState {
    request_bytes: u64,
    max_bytes: u64,
    min_width: usize,
    chosen_width: usize,
    in_flight_bytes: u64,
    /// The integral of `in_flight_bytes` up to `changed_at`.
    byte_seconds: f64,
    changed_at: Duration,
    round: Round,
    /// During a probe: the width before it, and the throughput at that width.
    baseline: Option<(usize, f64)>,
    /// What the width is multiplied by in this probe or the next.
    probe_factor: f64,
    /// The length of the last pause between two probes; 0 while the window doubles.
    pause_rounds: u32,
}

impl WindowState {
    fn new(min_width: usize, request_bytes: u64, max_bytes: u64) -> Self {
        Self {
            request_bytes: request_bytes.max(1),
            max_bytes,
            min_width,
            chosen_width: min_width,
            in_flight_bytes: 0,
            byte_seconds: 0.0,
            changed_at: Duration::ZERO,
            round: Round::default(),
            baseline: None,
            probe_factor: 2.0,
            pause_rounds: 0,
        }
    }

    fn width(&self) -> usize {
        let max_width = (self.max_bytes / self.request_bytes).min(REQUESTS_MAX as u64) as usize;
        self.chosen_width.min(max_width).max(self.min_width)
    }

    fn window_bytes(&self) -> u64 {
        self.width() as u64 * self.request_bytes
    }

    fn has_room(&self, bytes: u64) -> bool {
        self.in_flight_bytes == 0 || self.in_flight_bytes + bytes <= self.window_bytes()
    }

    fn advance_to(&mut self, now: Duration) {
        self.byte_seconds += self.in_flight_bytes as f64 * now.saturating_sub(self.changed_at).as_secs_f64();
        self.changed_at = now;
    }

    fn begin(&mut self, bytes: u64, now: Duration) -> TransferStart {
        self.advance_to(now);
        self.in_flight_bytes += bytes;
        TransferStart { bytes, at: now, byte_seconds: self.byte_seconds }
    }

    fn end(&mut self, start: TransferStart, now: Duration) {
        self.advance_to(now);
        self.in_flight_bytes -= start.bytes;
        if start.at < self.round.began_at || now <= start.at {
            return;
        }
        let (bytes, seconds) = (start.bytes as f64, (now - start.at).as_secs_f64());
        self.round.bytes += start.bytes;
        self.round.seconds += seconds;
        self.round.weighted_seconds += bytes * seconds;
        self.round.weighted_in_flight += bytes * (self.byte_seconds - start.byte_seconds) / seconds;
        // A pause is measured as a whole. The doubling is in a hurry, and its steps are large enough for a few transfers to show.
        let rounds = if self.baseline.is_some() { 1 } else { self.pause_rounds.max(1) };
        let min_bytes = self.window_bytes() * u64::from(rounds) / if self.pause_rounds == 0 { 3 } else { 1 };
        if self.round.bytes >= min_bytes && now - self.round.began_at >= ROUND_MIN * rounds {
            let round = std::mem::replace(&mut self.round, Round { began_at: now, ..Round::default() });
            self.choose_width(&round);
        }
    }

    fn choose_width(&mut self, round: &Round) {
        let (width, throughput) = (self.width(), round.weighted_in_flight / round.weighted_seconds);
        if let Some((old_width, old_throughput)) = self.baseline.take() {
            let (step, gain) = (width as f64 / old_width as f64, throughput / old_throughput);
            let is_wider = step > 1.0;
            let response =
                if is_wider { (gain - 1.0) / (step - 1.0) } else { (1.0 / gain - 1.0) / (1.0 / step - 1.0) };
            let is_kept = (response >= RESPONSE_MIN) == is_wider;
            self.chosen_width = if is_kept { width } else { old_width };
            if !is_kept || is_wider && response < RESPONSE_FULL {
                return self.pause();
            }
        }
        if self.probe_factor < 1.0 || round.bytes as f64 / round.seconds >= RATE_MIN_BYTES_PER_SECOND {
            self.chosen_width = (width as f64 * self.probe_factor).round() as usize;
        }
        if self.width() == width { self.pause() } else { self.baseline = Some((width, throughput)) }
    }

    /// Ends a probe. The next one goes the other way, except that the doubling may have ended too early.
    fn pause(&mut self) {
        let was_wider = self.probe_factor > 1.0 && self.pause_rounds > 0;
        self.probe_factor = if was_wider { 1.0 / 1.5 } else { 1.5 };
        self.pause_rounds = (2 * self.pause_rounds).clamp(1, PAUSE_MAX_ROUNDS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST_BYTES: u64 = 8_000_000;
    const STEP: Duration = Duration::from_millis(5);

    /// A sender that always has data, on a line with a round trip of 50 ms that its connections share evenly.
    struct Simulation {
        state: WindowState,
        now: Duration,
        /// With the bytes that each has left.
        transfers: Vec<(TransferStart, f64)>,
    }

    #[derive(Debug)]
    struct Outcome {
        filled_share: f64,
        mean_width: f64,
        max_width: usize,
    }

    impl Simulation {
        fn new(max_bytes: u64) -> Self {
            let state = WindowState::new(3, REQUEST_BYTES, max_bytes);
            Self { state, now: Duration::ZERO, transfers: Vec::new() }
        }

        /// The rates are in MB/s.
        fn run(&mut self, seconds: u32, line_rate: f64, connection_rate: f64) -> Outcome {
            let (steps, mut sent, mut widths) = (seconds * 200, 0.0, Vec::new());
            for step in 0..steps {
                let bytes = REQUEST_BYTES - u64::from(step % 7) * 250_000;
                if self.state.has_room(REQUEST_BYTES) {
                    self.transfers.push((self.state.begin(bytes, self.now), bytes as f64));
                }
                self.now += STEP;
                let is_sending = |(start, _): &&mut (TransferStart, f64)| self.now - start.at > 10 * STEP;
                let sending: Vec<_> = self.transfers.iter_mut().filter(is_sending).collect();
                let each = connection_rate.min(line_rate / sending.len() as f64) * 1e6 * STEP.as_secs_f64();
                for (_, left) in sending {
                    sent += each.min(*left);
                    *left -= each;
                }
                for (start, _) in self.transfers.extract_if(.., |(_, left)| *left <= 0.0) {
                    self.state.end(start, self.now);
                }
                widths.push(self.state.width());
            }
            Outcome {
                filled_share: sent / (line_rate * 1e6 * f64::from(seconds)),
                mean_width: widths.iter().sum::<usize>() as f64 / f64::from(steps),
                max_width: widths.into_iter().max().unwrap(),
            }
        }
    }

    #[test]
    fn it_stays_narrow_where_one_connection_fills_the_line() {
        let outcome = Simulation::new(u64::MAX).run(300, 50.0, 50.0);
        assert!(
            outcome.filled_share > 0.95 && outcome.mean_width < 4.0 && outcome.max_width <= 6,
            "{outcome:?}"
        );
    }

    #[test]
    fn it_soon_fills_a_line_that_takes_ten_connections() {
        let mut simulation = Simulation::new(u64::MAX);
        let start = simulation.run(22, 50.0, 5.0);
        assert!(start.filled_share > 0.88, "{start:?}");
        let later = simulation.run(600, 50.0, 5.0);
        assert!(later.filled_share > 0.95 && later.mean_width < 16.0, "{later:?}");
    }

    #[test]
    fn a_hiccup_during_the_doubling_is_soon_made_up_for() {
        let mut simulation = Simulation::new(u64::MAX);
        simulation.run(2, 50.0, 5.0);
        simulation.run(2, 10.0, 5.0);
        simulation.run(12, 50.0, 5.0);
        let outcome = simulation.run(10, 50.0, 5.0);
        assert!(outcome.filled_share > 0.9, "{outcome:?}");
    }

    #[test]
    fn it_follows_a_line_that_changes() {
        let mut simulation = Simulation::new(u64::MAX);
        for (connection_rate, widths) in [(50.0, 3.0..4.0), (5.0, 9.0..16.0), (50.0, 3.0..4.0)] {
            simulation.run(120, 50.0, connection_rate);
            let outcome = simulation.run(120, 50.0, connection_rate);
            assert!(outcome.filled_share > 0.9 && widths.contains(&outcome.mean_width), "{outcome:?}");
        }
    }

    #[test]
    fn memory_and_slow_transfers_bound_it() {
        assert_eq!(Simulation::new(5 * REQUEST_BYTES).run(120, 50.0, 1.0).max_width, 5);
        assert_eq!(Simulation::new(0).run(120, 50.0, 1.0).max_width, 3);
        assert_eq!(Simulation::new(u64::MAX).run(120, 500.0, 2.0).max_width, REQUESTS_MAX);
        assert_eq!(Simulation::new(u64::MAX).run(2000, 0.3, 0.3).max_width, 3);
    }

    #[test]
    fn small_transfers_take_their_share_and_one_that_is_too_large_goes_alone() {
        let window = TransferWindow::new(2, 100, 0);
        let mut transfers: Vec<_> = (0..19).map(|_| window.begin(10)).collect();
        assert!(window.wait_for_room(10, Duration::ZERO) && !window.wait_for_room(11, Duration::ZERO));
        transfers.truncate(1);
        assert!(!window.wait_for_room(1000, Duration::ZERO));
        std::thread::scope(|scope| {
            scope.spawn(|| drop(transfers));
            assert!(window.wait_for_room(1000, Duration::MAX));
        });
    }
}
