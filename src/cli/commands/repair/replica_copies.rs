//! The part of `lifeboat repair` that concerns replicas: replaces bad copies, and copies what is missing.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use context::Context;
use context::exit::Failure;
use context::{opening, replicas};
use engine::maintain::replicas::heal::heal;
use engine::repo::config::detect::{StoreContents, detect_contents};
use engine::repo::keys::slots::removal;
use engine::repo::objects::{quarantine, spare};
use engine::repo::open::Repository;
use engine::store::key::ObjectKey;
use engine::store::replicas::SyncContext;
use engine::store::replicas::compare::CompareDepth;

use crate::cli::commands::replica::status;

#[derive(Default)]
pub(crate) struct ReplicaRepairs {
    /// Objects whose bad copies were replaced.
    pub replaced: Vec<String>,
    /// Objects that were copied to the replicas that lacked them.
    pub added: Vec<String>,
    pub quarantined: Vec<String>,
}

/// Makes the replicas equal. Objects without a good copy are left to the rest of the repair, which may still
/// rebuild them.
pub(crate) fn repair(context: &Context, repository: &Repository, is_dry_run: bool) -> ReplicaRepairs {
    let mut copies = ReplicaRepairs::default();
    if repository.client().store().replicas().is_none() {
        return copies;
    }
    context
        .output
        .note("packs in buckets or without parity are compared by size only; `lifeboat replica sync --deep` reads them");
    if let Err(failure) = sync_replicas(context, repository, is_dry_run, &mut copies) {
        context.output.warning(&format!("the replicas were not compared: {}", failure.message()));
    }
    copies
}

fn sync_replicas(
    context: &Context,
    repository: &Repository,
    is_dry_run: bool,
    copies: &mut ReplicaRepairs,
) -> Result<(), Failure> {
    let client = repository.client();
    let members = replicas::replica_set(client)?.members();
    let short_timeout_choice = replicas::with_short_timeout(&context.repository(None)?);
    // A replica that has lost only its config is not an unmounted disk: the redundant copy of the config identifies it.
    for member in members.iter().filter(|member| member.store().is_none()) {
        if let Ok(store) = opening::single_store(context, &short_timeout_choice, &member.spec.url)
            .map(|one| Arc::clone(one.store()))
            && detect_contents(client, &*store)
                .is_ok_and(|site| site == StoreContents::Repository(repository.id()))
        {
            member.include(store);
        }
    }
    let mut quarantine = |key: &ObjectKey, bad_copy: &Bytes| {
        quarantine::save_body(repository, key, bad_copy).map(|kept| copies.quarantined.push(kept)).is_ok()
    };
    copies.replaced = heal(
        repository,
        CompareDepth::Metadata,
        is_dry_run,
        (&*context.output.progress(), context.interrupt()?),
        &mut quarantine,
    )?
    .repaired;
    if !is_dry_run {
        // Otherwise a removed key slot could be copied back.
        removal::delete_all_leftovers(client)?;
    }
    let diffs = status::compare(context, client, CompareDepth::Listings)?.replicas;
    let missing: BTreeSet<String> = diffs.iter().flat_map(|one| &one.missing).cloned().collect();
    let is_behind = |at: &usize| {
        diffs[*at].is_reachable && !(diffs[*at].missing.is_empty() && members[*at].queue.is_empty())
    };
    let behind_indices: Vec<usize> = (0..diffs.len()).filter(is_behind).collect();
    if is_dry_run || behind_indices.is_empty() {
        copies.added = missing.into_iter().collect();
        return Ok(());
    }
    let (progress, interrupt) = (context.output.progress(), context.interrupt()?);
    let sync_context =
        SyncContext { spare_rules: spare::SPARE_RULES, monitor: &*progress, interrupt, deadline: None };
    let sync_stats =
        client.with_replicas(|set| set.sync(&behind_indices, &missing, &sync_context)).unwrap_or_default();
    progress.finish();
    sync_stats.iter().flat_map(|one| &one.failures).for_each(|failure| context.output.warning(failure));
    let diffs_after = status::compare(context, client, CompareDepth::Listings)?.replicas;
    let still_missing: BTreeSet<String> = diffs_after.into_iter().flat_map(|one| one.missing).collect();
    copies.added = (&missing - &still_missing).into_iter().collect();
    Ok(())
}
