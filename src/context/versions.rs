//! Chooses among versions of one snapshot, for `repair` and `prune`.
//!
//! `repair --snapshots` replaces a damaged snapshot with an incomplete one. If the lost data comes back
//! before the original is pruned, the original takes its place again.

use engine::browse::reading::Reading;
use engine::remake;
use engine::remake::salvage::Salvager;
use engine::repo::census::protections;
use engine::repo::open::Repository;
use engine::repo::snapshot::listing;
use engine::repo::validity::visible::Visibility;
use engine::sys::parallel;

use crate::Context;
use crate::exit::Failure;

/// Reinstates the better versions of incomplete snapshots, forgets the superseded ones, and reports both.
pub fn settle(context: &Context, repository: &Repository, is_dry_run: bool) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let visibility = Visibility::read(client, keyring)?;
    let listed = listing::list_all(client, keyring)?.into_iter().filter_map(|entry| entry.snapshot.ok());
    let valid: Vec<_> = listed.filter(|one| visibility.counts(one)).collect();
    if valid.iter().all(|one| !one.is_incomplete_version()) {
        return Ok(());
    }
    let indexed = repository.clone().load_index()?;
    let (monitor, interrupt, threads) =
        (&*context.output.progress(), context.interrupt()?, parallel::workers(0));
    let reading = Reading { repository: &indexed, monitor, interrupt, threads };
    let remaking = remake::Context::of(&reading, context.clock);
    let mut salvager = Salvager::new(&reading, &valid, &remaking);
    let protected = protections::in_force(repository, &visibility, context.clock.now());
    let note = |text: String| {
        context.output.note(&format!("{}{text}", if is_dry_run { "would be done: " } else { "" }))
    };
    for worse in valid.iter().filter(|one| visibility.shows(one) && one.is_incomplete_version()) {
        let Some((better, is_readable)) = salvager.better_version(worse, &visibility)? else { continue };
        let is_safe = is_dry_run || salvager.bring_back(better)?;
        let (short, other) = (worse.id.short(), better.id.short());
        if !visibility.shows(better) {
            note(format!("snapshot {other}, whose data is back in whole or in part, is no longer forgotten"));
        }
        if is_safe && is_readable && better.tags == worse.tags && !protected.contains_key(&worse.id) {
            if !is_dry_run {
                salvager.forget(worse)?;
            }
            note(format!("the incomplete snapshot {short} is forgotten in favour of {other}"));
        }
    }
    Ok(())
}
