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

/// Warms up everything that `steps` read; returns whether that was necessary. `log_event` writes to the journal.
pub(crate) fn ensure_warm<'s>(
    indexed: &IndexedRepository,
    steps: impl Iterator<Item = &'s PlanStep>,
    warm_up_options: Option<&WarmUpOptions<'_>>,
    log_event: &dyn Fn(&RunEvent) -> Result<(), PlanError>,
) -> Result<bool, PlanError> {
    let names: BTreeSet<PackName> = steps.flat_map(PlanStep::packs).map(|used| used.pack).collect();
    let source = RepositorySource::new(indexed)?;
    let has_command = warm_up_options.is_some_and(|warming| warming.command.is_some());
    if names.is_empty() || !source.reports_archive_status() && !has_command {
        return Ok(false);
    }
    let rows = indexed.pack_rows(&names).map_err(SourceError::from)?.into_iter();
    let packs: Vec<PackRef> =
        rows.map(|row| PackRef { name: row.name, sealed_len: row.sealed_len }).collect();
    let mut cold = find(&source, &packs)?;
    let counts = ColdCounts::of(&cold);
    if counts.packs == 0 && source.reports_archive_status() {
        return Ok(false);
    }
    let Some(warm_up_options) = warm_up_options else { return Err(PlanError::ColdStorage { counts }) };
    let can_warm_up =
        counts.warming == counts.packs || counts.expected_wait(warm_up_options.request.speed).is_some();
    if !has_command && !can_warm_up {
        return Err(PlanError::UnsupportedSpeed { speed: warm_up_options.request.speed.as_str() });
    }
    let speed = warm_up_options.request.speed.as_str().to_owned();
    log_event(&RunEvent::WarmUp { packs: counts.packs, bytes: counts.bytes, speed })?;
    warm(&source, &packs, &mut cold, warm_up_options).map_err(|source| match source {
        error if error.kind() == ErrorKind::Interrupted => PlanError::Interrupted,
        source => PlanError::Restore { component: "warming up".to_owned(), source },
    })?;
    if cold.is_empty() { Ok(true) } else { Err(PlanError::ColdStorage { counts: ColdCounts::of(&cold) }) }
}
