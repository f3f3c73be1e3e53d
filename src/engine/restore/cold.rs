//! Cold storage: finds the packs of a plan that cannot be read yet, and waits for them.
//!
//! Warming up costs money and takes hours, so it is part of the plan and only starts on request. No local
//! state is kept: the store knows what was requested, so rerunning the command on any machine resumes an
//! interrupted wait.

use std::thread;
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::base::ids::PackName;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::restore::error::RestoreError;
use crate::restore::plan::RestorePlan;
use crate::restore::source::{PackRef, Source, SourceError};
use crate::store::archive::{ArchiveClass, WarmUp, WarmUpSpeed, Warmth};

/// Longest sleep before checking for an interrupt.
const NAP: Duration = Duration::from_millis(200);
/// Shortest interval between two queries to the store.
const POLL_MIN: Duration = Duration::from_secs(15);
/// Longest interval between two queries to the store.
const POLL_MAX: Duration = Duration::from_secs(300);
/// Maximum rounds of requests. Each costs money, and short-lived copies may never all be readable at once.
const ROUNDS_MAX: usize = 3;

/// A pack that a plan needs and that cannot be read yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ColdPack {
    pub pack: PackName,
    /// The object's size, which determines the price.
    pub bytes: u64,
    pub class: ArchiveClass,
    /// True if a readable copy was already requested.
    pub is_warming: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ColdCounts {
    /// Packs that cannot be read yet.
    pub packs: u64,
    /// Packs for which warming up has already been requested.
    pub warming: u64,
    pub bytes: u64,
    /// Maximum wait for all packs at the fastest tier, in seconds; null if the store lacks that tier.
    pub expedited_seconds: Option<u64>,
    /// Maximum wait at the standard tier.
    pub standard_seconds: Option<u64>,
    /// Maximum wait at the cheapest tier.
    pub bulk_seconds: Option<u64>,
}

impl ColdCounts {
    pub fn of(packs: &[ColdPack]) -> Self {
        let wait = |speed| {
            let waits = packs.iter().map(|pack| pack.class.expected_wait(speed).map(|wait| wait.as_secs()));
            waits.collect::<Option<Vec<u64>>>().and_then(|waits| waits.into_iter().max())
        };
        Self {
            packs: packs.len() as u64,
            warming: packs.iter().filter(|pack| pack.is_warming).count() as u64,
            bytes: packs.iter().map(|pack| pack.bytes).fold(0, u64::saturating_add),
            expedited_seconds: wait(WarmUpSpeed::Expedited),
            standard_seconds: wait(WarmUpSpeed::Standard),
            bulk_seconds: wait(WarmUpSpeed::Bulk),
        }
    }

    /// Maximum wait at `speed`; `None` if the store does not offer it.
    pub fn expected_wait(&self, speed: WarmUpSpeed) -> Option<Duration> {
        let seconds = match speed {
            WarmUpSpeed::Expedited => self.expedited_seconds,
            WarmUpSpeed::Standard => self.standard_seconds,
            WarmUpSpeed::Bulk => self.bulk_seconds,
        };
        seconds.map(Duration::from_secs)
    }
}

/// A user-supplied command that warms up the named packs, replacing the request to the store.
pub type WarmUpCommand<'a> = dyn Fn(&[PackName]) -> Result<(), SourceError> + 'a;

/// Options for warming up cold packs.
pub struct Warming<'a> {
    /// The speed, and how long the copies are kept.
    pub how: WarmUp,
    /// The command to run instead of asking the store.
    pub command: Option<&'a WarmUpCommand<'a>>,
    /// Wait until the packs can be read; otherwise return once everything has been requested.
    pub waits: bool,
    /// Interval between two checks; by default it grows with the time waited so far.
    pub poll: Option<Duration>,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

/// Finds which of `packs` cannot be read yet.
pub fn find(source: &dyn Source, packs: &[PackRef]) -> Result<Vec<ColdPack>, SourceError> {
    let warmth = source.warmth(packs)?;
    let cold = packs.iter().zip(warmth).filter_map(|(pack, warmth)| {
        let is_warming = matches!(warmth, Warmth::Warming(_));
        Some(ColdPack { pack: pack.name, bytes: pack.sealed_len, class: warmth.class()?, is_warming })
    });
    Ok(cold.collect())
}

impl RestorePlan {
    /// The packs that could not be read when the plan was made or last waited for.
    pub fn cold(&self) -> &[ColdPack] {
        &self.cold
    }

    /// Fails if any pack is still cold. Called before anything is written.
    pub(in crate::restore) fn need_warm(&self) -> Result<(), RestoreError> {
        if self.cold.is_empty() {
            return Ok(());
        }
        Err(RestoreError::Cold { counts: ColdCounts::of(&self.cold) })
    }

    /// The distinct packs that the plan reads.
    pub(in crate::restore) fn packs_read(&self) -> Vec<PackRef> {
        let spans = self.schedule.spans.chunk_by(|one, two| one.pack == two.pack);
        spans.map(|spans| self.packs[spans[0].pack as usize]).collect()
    }
}

/// Requests the plan's cold packs and, unless told otherwise, waits until all can be read.
pub fn warm_up(
    source: &dyn Source,
    plan: &mut RestorePlan,
    warming: &Warming<'_>,
) -> Result<(), RestoreError> {
    let read = plan.packs_read();
    warm(source, &read, &mut plan.cold, warming)
}

/// Warms up the packs in `cold`, a subset of `read`. Each is removed from `cold` once it is readable.
pub fn warm(
    source: &dyn Source,
    read: &[PackRef],
    cold: &mut Vec<ColdPack>,
    warming: &Warming<'_>,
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
    source: &dyn Source,
    read: &[PackRef],
    cold: &mut Vec<ColdPack>,
    warming: &Warming<'_>,
) -> Result<(), RestoreError> {
    let names = |packs: &[ColdPack]| packs.iter().map(|pack| pack.pack).collect::<Vec<_>>();
    warming.monitor.event(Event::Stage("warming up"));
    match warming.command {
        // If the store gives no information, any pack may be cold.
        Some(command) if !source.tells_warmth() && !read.is_empty() => {
            return Ok(command(&read.iter().map(|pack| pack.name).collect::<Vec<_>>())?);
        }
        Some(command) if cold.iter().any(|pack| !pack.is_warming) => command(&names(cold))?,
        _ => {}
    }
    let began = Instant::now();
    let all = ColdCounts::of(cold);
    warming.monitor.event(Event::Total { files: all.packs, bytes: all.bytes });
    loop {
        if warming.command.is_none() {
            // Request every pending pack that is not warming, in case an earlier request has lapsed.
            let asked: Vec<PackRef> = of(read, cold.iter().filter(|pack| !pack.is_warming));
            source.warm_up(&asked, warming.how)?;
        }
        let before = ColdCounts::of(cold);
        *cold = find(source, &of(read, cold.iter()))?;
        let now = ColdCounts::of(cold);
        let (files, bytes) = (before.packs - now.packs, before.bytes - now.bytes);
        warming.monitor.event(Event::Advance { files, bytes });
        if cold.is_empty() || !warming.waits {
            return Ok(());
        }
        let by_age = (began.elapsed() / 20).clamp(POLL_MIN, POLL_MAX);
        rest(warming.poll.unwrap_or(by_age), warming.interrupt)?;
    }
}

fn of<'a>(read: &[PackRef], cold: impl Iterator<Item = &'a ColdPack>) -> Vec<PackRef> {
    let names: std::collections::HashSet<PackName> = cold.map(|pack| pack.pack).collect();
    read.iter().filter(|pack| names.contains(&pack.name)).copied().collect()
}

fn rest(time: Duration, interrupt: &Interrupt) -> Result<(), RestoreError> {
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
        thread::sleep(left.min(NAP));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::rest;
    use crate::base::monitor::Interrupt;
    use crate::restore::error::RestoreError;

    #[test]
    fn a_rest_that_would_outlast_every_clock_can_be_interrupted() {
        let interrupt = Interrupt::default();
        interrupt.set();
        let ended = rest(Duration::MAX, &interrupt);
        assert!(matches!(ended, Err(RestoreError::Interrupted)), "{ended:?}");
        assert!(rest(Duration::from_millis(1), &Interrupt::default()).is_ok());
    }
}
