//! Cold storage: finds the packs that cannot be read yet, and estimates the wait for them.

pub mod warming;

use std::time::Duration;

use serde::Serialize;

use crate::base::ids::PackName;
use crate::restore::source::{PackRef, RestoreSource, SourceError};
use crate::store::archive::{ArchiveClass, ArchiveStatus, WarmUpSpeed};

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

/// Finds which of `packs` cannot be read yet.
pub fn find(source: &dyn RestoreSource, packs: &[PackRef]) -> Result<Vec<ColdPack>, SourceError> {
    let statuses = source.archive_status(packs)?;
    let cold = packs.iter().zip(statuses).filter_map(|(pack, status)| {
        let is_warming = matches!(status, ArchiveStatus::Warming(_));
        Some(ColdPack { pack: pack.name, bytes: pack.sealed_len, class: status.class()?, is_warming })
    });
    Ok(cold.collect())
}
