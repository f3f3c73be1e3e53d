//! Requests the cold packs of a plan, and waits for them.
//!
//! Warming up costs money and takes hours, so it is part of the plan and only starts on request. No local
//! state is kept: the store knows what was requested, so rerunning the command on any machine resumes an
//! interrupted wait.

use std::collections::HashSet;
use std::thread;
use std::time::{Duration, Instant};

use crate::base::ids::PackName;
use crate::base::monitor::{Interrupt, Monitor, MonitorEvent};
use crate::restore::cold::{ColdCounts, ColdPack, find};
use crate::restore::error::RestoreError;
use crate::restore::plan::RestorePlan;
use crate::restore::source::{PackRef, RestoreSource, SourceError};
use crate::store::archive::WarmUpRequest;

/// Longest sleep before checking for an interrupt.
const SLEEP_STEP: Duration = Duration::from_millis(200);
/// Shortest interval between two queries to the store.
const POLL_MIN: Duration = Duration::from_secs(15);
/// Longest interval between two queries to the store.
const POLL_MAX: Duration = Duration::from_secs(300);
/// Maximum rounds of requests. Each costs money, and short-lived copies may never all be readable at once.
const ROUNDS_MAX: usize = 3;

/// A user-supplied command that warms up the named packs, replacing the request to the store.
pub type WarmUpCommand<'a> = dyn Fn(&[PackName]) -> Result<(), SourceError> + 'a;

/// Options for warming up cold packs.
pub struct WarmUpOptions<'a> {
    /// The speed, and how long the copies are kept.
    pub how: WarmUpRequest,
    /// The command to run instead of asking the store.
    pub command: Option<&'a WarmUpCommand<'a>>,
    /// Wait until the packs can be read; otherwise return once everything has been requested.
    pub waits: bool,
    /// Interval between two checks; by default it grows with the time waited so far.
    pub poll: Option<Duration>,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

/// Requests the plan's cold packs and, unless told otherwise, waits until all can be read.
pub fn warm_up(
    source: &dyn RestoreSource,
    plan: &mut RestorePlan,
    warming: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    let read = plan.packs_read();
    warm(source, &read, &mut plan.cold, warming)
}

/// Warms up the packs in `cold`, a subset of `read`. Each is removed from `cold` once it is readable.
pub fn warm(
    source: &dyn RestoreSource,
    read: &[PackRef],
    cold: &mut Vec<ColdPack>,
    warming: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    if cold.is_empty() || !warming.waits {
        return warm_once(source, read, cold, warming);
    }
    for _ in 0..ROUNDS_MAX {
        warm_once(source, read, cold, warming)?;
        // Copies that were readable earlier may have expired during the wait.
        *cold = find(source, read)?;
        if cold.is_empty() {
            return Ok(());
        }
    }
    Err(RestoreError::Cold { counts: ColdCounts::of(cold) })
}

fn warm_once(
    source: &dyn RestoreSource,
    read: &[PackRef],
    cold: &mut Vec<ColdPack>,
    warming: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    let names = |packs: &[ColdPack]| packs.iter().map(|pack| pack.pack).collect::<Vec<_>>();
    warming.monitor.event(MonitorEvent::Stage("warming up"));
    match warming.command {
        // If the store gives no information, any pack may be cold.
        Some(command) if !source.reports_warmth() && !read.is_empty() => {
            return Ok(command(&read.iter().map(|pack| pack.name).collect::<Vec<_>>())?);
        }
        Some(command) if cold.iter().any(|pack| !pack.is_warming) => command(&names(cold))?,
        _ => {}
    }
    let began = Instant::now();
    let all = ColdCounts::of(cold);
    warming.monitor.event(MonitorEvent::Total { files: all.packs, bytes: all.bytes });
    loop {
        if warming.command.is_none() {
            // Request every pending pack that is not warming, in case an earlier request has lapsed.
            let asked: Vec<PackRef> = pack_refs(read, cold.iter().filter(|pack| !pack.is_warming));
            source.warm_up(&asked, warming.how)?;
        }
        let before = ColdCounts::of(cold);
        *cold = find(source, &pack_refs(read, cold.iter()))?;
        let now = ColdCounts::of(cold);
        let (files, bytes) = (before.packs - now.packs, before.bytes - now.bytes);
        warming.monitor.event(MonitorEvent::Advance { files, bytes });
        if cold.is_empty() || !warming.waits {
            return Ok(());
        }
        let by_age = (began.elapsed() / 20).clamp(POLL_MIN, POLL_MAX);
        sleep_interruptibly(warming.poll.unwrap_or(by_age), warming.interrupt)?;
    }
}

fn pack_refs<'a>(read: &[PackRef], cold: impl Iterator<Item = &'a ColdPack>) -> Vec<PackRef> {
    let names: HashSet<PackName> = cold.map(|pack| pack.pack).collect();
    read.iter().filter(|pack| names.contains(&pack.name)).copied().collect()
}

fn sleep_interruptibly(time: Duration, interrupt: &Interrupt) -> Result<(), RestoreError> {
    // Compare elapsed time instead of computing a deadline, which could overflow for a very long wait.
    let began = Instant::now();
    loop {
        if interrupt.is_set() {
            return Err(RestoreError::Interrupted);
        }
        let left = time.saturating_sub(began.elapsed());
        if left.is_zero() {
            return Ok(());
        }
        thread::sleep(left.min(SLEEP_STEP));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::sleep_interruptibly;
    use crate::base::monitor::Interrupt;
    use crate::restore::error::RestoreError;

    #[test]
    fn a_rest_that_would_outlast_every_clock_can_be_interrupted() {
        let interrupt = Interrupt::default();
        interrupt.set();
        let ended = sleep_interruptibly(Duration::MAX, &interrupt);
        assert!(matches!(ended, Err(RestoreError::Interrupted)), "{ended:?}");
        assert!(sleep_interruptibly(Duration::from_millis(1), &Interrupt::default()).is_ok());
    }
}
