//! Chooses among versions of one snapshot, for `repair` and `prune`.
//!
//! `repair --snapshots` replaces a damaged snapshot with an incomplete one. If the lost data comes back
//! before the original is pruned, the original takes its place again.

use crate::browse::reading::Reading;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::remake;
use crate::remake::salvage::Salvager;
use crate::repo::open::Repository;
use crate::repo::snapshot;
use crate::repo::visible::Visibility;
use crate::sys::clock::SystemClock;
use crate::sys::process;

/// Forgets incomplete snapshots of which there is a better or an equal version, and says so.
pub fn settle(context: &Context, repository: &Repository, is_dry_run: bool) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let visibility = Visibility::read(client, keyring)?;
    let listed = snapshot::list_all(client, keyring)?.into_iter().filter_map(|entry| entry.snapshot.ok());
    let valid: Vec<_> = listed.filter(|one| visibility.counts(one)).collect();
    if valid.iter().all(|one| !one.is_incomplete_version()) {
        return Ok(());
    }
    let indexed = repository.clone().load_index()?;
    let (monitor, interrupt, threads) = (&context.output.progress(), context.interrupt()?, process::cpus());
    let reading = Reading { repository: &indexed, monitor, interrupt, threads };
    let remaking = remake::Context::of(&reading, &SystemClock);
    let mut salvager = Salvager::new(&reading, &valid, &remaking);
    for worse in valid.iter().filter(|one| visibility.shows(one) && one.is_incomplete_version()) {
        let Some(better) = salvager.better_version(worse, &visibility)? else { continue };
        if is_dry_run || salvager.prefer(better, worse)? {
            let why = if better.faults < worse.faults { "whose data is back" } else { "which is the same" };
            let verb = if is_dry_run { "would give" } else { "gave" };
            let (worse, better) = (worse.id.short(), better.id.short());
            context.output.note(&format!("the incomplete snapshot {worse} {verb} way to {better}, {why}"));
        }
    }
    Ok(())
}
