//! Chooses among versions of one snapshot, for `repair` and `prune`.
//!
//! `repair --snapshots` replaces a damaged snapshot with an incomplete one. If the lost data comes back
//! before the original is pruned, the original takes its place again.

use engine::browse::browse_context::BrowseContext;
use engine::remake;
use engine::remake::salvage::Salvager;
use engine::repo::open::Repository;
use engine::repo::snapshot::listing;
use engine::repo::status::protections;
use engine::repo::validity::visible::Visibility;
use engine::sys::parallel;

use crate::Context;
use crate::exit::Failure;

/// Reinstates the better versions of incomplete snapshots, forgets the superseded ones, and reports both.
pub fn resolve_incomplete(
    context: &Context,
    repository: &Repository,
    is_dry_run: bool,
) -> Result<(), Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let visibility = Visibility::read(client, keyring)?;
    let listed = listing::list_all(client, keyring)?.into_iter().filter_map(|entry| entry.snapshot.ok());
    let valid: Vec<_> = listed.filter(|one| visibility.is_valid(one)).collect();
    if valid.iter().all(|one| !one.is_incomplete_version()) {
        return Ok(());
    }
    let indexed = repository.clone().load_index()?;
    let (monitor, interrupt, threads) =
        (&*context.output.progress(), context.interrupt()?, parallel::worker_count(0));
    let browse_context = BrowseContext { repository: &indexed, monitor, interrupt, threads };
    let remake_context = remake::RemakeContext::of(&browse_context, context.clock);
    let mut salvager = Salvager::new(&browse_context, &valid, &remake_context);
    let protected = protections::in_force(repository, &visibility, context.clock.now());
    let note = |text: String| {
        context.output.note(&format!("{}{text}", if is_dry_run { "would be done: " } else { "" }))
    };
    for worse in valid.iter().filter(|one| visibility.is_visible(one) && one.is_incomplete_version()) {
        let Some((better, is_readable)) = salvager.better_version(worse, &visibility)? else { continue };
        let is_safe = is_dry_run || salvager.undelete(better)?;
        let (worse_id, better_id) = (worse.id.short(), better.id.short());
        if !visibility.is_visible(better) {
            note(format!(
                "snapshot {better_id}, whose data is fully or partly available again, is no longer forgotten"
            ));
        }
        if is_safe && is_readable && better.tags == worse.tags && !protected.contains_key(&worse.id) {
            if !is_dry_run {
                salvager.forget(worse)?;
            }
            note(format!("the incomplete snapshot {worse_id} is forgotten in favour of {better_id}"));
        }
    }
    Ok(())
}
