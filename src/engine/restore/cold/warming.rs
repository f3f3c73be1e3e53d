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
const POLL_INTERVAL_MIN: Duration = Duration::from_secs(15);
/// Longest interval between two queries to the store.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(300);
/// Maximum rounds of requests. Each costs money, and short-lived copies may never all be readable at once.
const ROUNDS_MAX: usize = 3;

/// A user-supplied command that warms up the named packs, replacing the request to the store.
pub type WarmUpCommand<'a> = dyn Fn(&[PackName]) -> Result<(), SourceError> + 'a;

/// Options for warming up cold packs.
pub struct WarmUpOptions<'a> {
    /// The speed, and how long the copies are kept.
    pub request: WarmUpRequest,
    /// The command to run instead of asking the store.
    pub command: Option<&'a WarmUpCommand<'a>>,
    /// Wait until the packs can be read; otherwise return once everything has been requested.
    pub waits: bool,
    /// Interval between two checks; by default it grows with the time waited so far.
    pub poll_interval: Option<Duration>,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

/// Requests the plan's cold packs and, unless told otherwise, waits until all can be read.
pub fn warm_up(
    source: &dyn RestoreSource,
    plan: &mut RestorePlan,
    options: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    let needed_packs = plan.packs_read();
    warm(source, &needed_packs, &mut plan.cold_packs, options)
}

/// Warms up the packs in `cold`, a subset of `needed_packs`. Each is removed from `cold` once it is readable.
pub fn warm(
    source: &dyn RestoreSource,
    needed_packs: &[PackRef],
    cold: &mut Vec<ColdPack>,
    options: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    if cold.is_empty() || !options.waits {
        return warm_once(source, needed_packs, cold, options);
    }
    for _ in 0..ROUNDS_MAX {
        warm_once(source, needed_packs, cold, options)?;
        // Copies that were readable earlier may have expired during the wait.
        *cold = find(source, needed_packs)?;
        if cold.is_empty() {
            return Ok(());
        }
    }
    Err(RestoreError::Cold { counts: ColdCounts::of(cold) })
}

fn warm_once(
    source: &dyn RestoreSource,
    needed_packs: &[PackRef],
    cold: &mut Vec<ColdPack>,
    options: &WarmUpOptions<'_>,
) -> Result<(), RestoreError> {
    let names = |packs: &[ColdPack]| packs.iter().map(|pack| pack.pack).collect::<Vec<_>>();
    options.monitor.event(MonitorEvent::Stage("warming up"));
    match options.command {
        // If the store gives no information, any pack may be cold.
        Some(command) if !source.reports_archive_status() && !needed_packs.is_empty() => {
            return Ok(command(&needed_packs.iter().map(|pack| pack.name).collect::<Vec<_>>())?);
        }
        Some(command) if cold.iter().any(|pack| !pack.is_warming) => command(&names(cold))?,
        _ => {}
    }
    let started = Instant::now();
    let total = ColdCounts::of(cold);
    options.monitor.event(MonitorEvent::Total { files: total.packs, bytes: total.bytes });
    loop {
        if options.command.is_none() {
            // Request every pending pack that is not warming, in case an earlier request has lapsed.
            let to_request: Vec<PackRef> =
                pack_refs(needed_packs, cold.iter().filter(|pack| !pack.is_warming));
            source.warm_up(&to_request, options.request)?;
        }
        let before = ColdCounts::of(cold);
        *cold = find(source, &pack_refs(needed_packs, cold.iter()))?;
        let after = ColdCounts::of(cold);
        let (files, bytes) = (before.packs - after.packs, before.bytes - after.bytes);
        options.monitor.event(MonitorEvent::Advance { files, bytes });
        if cold.is_empty() || !options.waits {
            return Ok(());
        }
        let backoff = (started.elapsed() / 20).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
        sleep_interruptibly(options.poll_interval.unwrap_or(backoff), options.interrupt)?;
    }
}

fn pack_refs<'a>(needed_packs: &[PackRef], cold: impl Iterator<Item = &'a ColdPack>) -> Vec<PackRef> {
    let names: HashSet<PackName> = cold.map(|pack| pack.pack).collect();
    needed_packs.iter().filter(|pack| names.contains(&pack.name)).copied().collect()
}

fn sleep_interruptibly(duration: Duration, interrupt: &Interrupt) -> Result<(), RestoreError> {
    // Compare elapsed time instead of computing a deadline, which could overflow for a very long wait.
    let began = Instant::now();
    loop {
        if interrupt.is_set() {
            return Err(RestoreError::Interrupted);
        }
        let remaining = duration.saturating_sub(began.elapsed());
        if remaining.is_zero() {
            return Ok(());
        }
        thread::sleep(remaining.min(SLEEP_STEP));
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
