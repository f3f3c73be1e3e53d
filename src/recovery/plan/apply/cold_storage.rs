//! Warms up cold storage before a run, so that every pack can be read before the first step writes anything.
//!
//! Warming up costs money and takes hours, so it needs consent, which is recorded in the journal along with
//! the pack count. The store remembers what was requested. A run that was interrupted, or did not wait, can
//! therefore be resumed with the same command without paying twice (`restore::cold`).

use std::collections::BTreeSet;

use engine::base::error_kind::ErrorKind;
use engine::base::ids::PackName;
use engine::repo::read::IndexedRepository;
use engine::restore::cold::warming::{WarmUpOptions, warm};
use engine::restore::cold::{ColdCounts, find};
use engine::restore::repository::RepositorySource;
use engine::restore::source::SourceError;
use engine::restore::source::{PackRef, RestoreSource as _};

use crate::plan::apply::log::RunEvent;
use crate::plan::artefact::PlanStep;
use crate::plan::error::PlanError;

/// Warms up everything that `steps` read; returns whether that was necessary. `note` writes to the journal.
pub(crate) fn ensure_warm<'s>(
    indexed: &IndexedRepository,
    steps: impl Iterator<Item = &'s PlanStep>,
    warming: Option<&WarmUpOptions<'_>>,
    note: &dyn Fn(&RunEvent) -> Result<(), PlanError>,
) -> Result<bool, PlanError> {
    let names: BTreeSet<PackName> = steps.flat_map(PlanStep::packs).map(|used| used.pack).collect();
    let source = RepositorySource::new(indexed)?;
    let has_command = warming.is_some_and(|warming| warming.command.is_some());
    if names.is_empty() || !source.reports_warmth() && !has_command {
        return Ok(false);
    }
    let rows = indexed.pack_rows(&names).map_err(SourceError::from)?.into_iter();
    let read: Vec<PackRef> = rows.map(|row| PackRef { name: row.name, sealed_len: row.sealed_len }).collect();
    let mut cold = find(&source, &read)?;
    let counts = ColdCounts::of(&cold);
    if counts.packs == 0 && source.reports_warmth() {
        return Ok(false);
    }
    let Some(warming) = warming else { return Err(PlanError::Cold { counts }) };
    let is_offered = counts.warming == counts.packs || counts.expected_wait(warming.how.speed).is_some();
    if !has_command && !is_offered {
        return Err(PlanError::UnsupportedSpeed { speed: warming.how.speed.as_str() });
    }
    let speed = warming.how.speed.as_str().to_owned();
    note(&RunEvent::WarmUp { packs: counts.packs, bytes: counts.bytes, speed })?;
    warm(&source, &read, &mut cold, warming).map_err(|source| match source {
        error if error.kind() == ErrorKind::Interrupted => PlanError::Interrupted,
        source => PlanError::Restore { component: "warming up".to_owned(), source },
    })?;
    if cold.is_empty() { Ok(true) } else { Err(PlanError::Cold { counts: ColdCounts::of(&cold) }) }
}
