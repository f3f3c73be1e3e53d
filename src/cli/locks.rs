//! What the commands for Object Lock share: the stores one by one, and how failures are shown.

use std::time::Duration;

use crate::cli::context::{Context, RepositoryChoice};
use crate::cli::exit::Failure;
use crate::cli::opening;
use crate::maintain::lock::Place;
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::ledger::Ledger;
use crate::maintain::lock::windows::{Ages, Windows};
use crate::repo::open::stores::Expect;
use crate::text::format;

/// Opens each store of `choice` separately. A replica that cannot be opened is reported and skipped.
pub fn places(context: &Context, choice: &RepositoryChoice) -> Result<Vec<Place>, Failure> {
    let client = opening::store(context, choice, Expect::Anything)?;
    let members = client.store().replicas().into_iter().flat_map(|replicas| replicas.set().members());
    for (member, why) in members.filter_map(|member| Some((member, member.trouble()?))) {
        context.output.warning(&format!("replica {} is left out: {why}", member.spec.name));
    }
    Ok(Place::all(&client, context.interrupt_flag())?)
}

/// The ages up to which locks are renewed; `typed` is that of `--window`.
pub fn ages(typed: Option<Duration>, choice: &RepositoryChoice, places: &[Place]) -> Ages {
    Windows { snapshots: typed.or(choice.windows.snapshots), ..choice.windows }.ages(places)
}

/// A store's cached retention dates; losing them only costs a few more requests.
pub fn ledger(context: &Context, place: &Place) -> Ledger {
    context.local_paths().map_or_else(|_| Ledger::default(), |local| Ledger::of(&local, place))
}

/// The error for a lock command when no store has a lock policy.
pub fn no_policy() -> Failure {
    Failure::usage("no store of this repository locks its objects").hint(
        "put lock = \"governance\" or \"compliance\" into [repository.NAME.s3], or ?lock=… into the URL; \
         `lifeboat store probe` shows whether the bucket supports it",
    )
}

/// Reports objects that could not be locked.
pub fn report_failures(context: &Context, store: &str, troubles: &[ObjectFailure]) {
    const SHOWN: usize = 5;
    let (forbidden, troubles): (Vec<_>, Vec<_>) = troubles.iter().partition(|one| one.is_forbidden);
    if !forbidden.is_empty() {
        context.output.warning(&format!(
            "the policy of {store} allows no locks on epoch records, decisions and notes about hosts; print it \
             again with `lifeboat store policy`"
        ));
    }
    for failure in troubles.iter().take(SHOWN) {
        context.output.warning(&format!("{} is not locked as it should be: {}", failure.key, failure.why));
    }
    if let Some(more) = troubles.len().checked_sub(SHOWN).filter(|more| *more > 0) {
        let more = format::counted(more as u64, "more object", "more objects");
        context.output.warning(&format!("{more} in {store} not locked as they should be"));
    }
}
