//! Brings back the replicas that are left out because they have diverged; see `maintain::replicas::reconcile`.

use engine::base::monitor::MonitorEvent;
use engine::base::role::Role;
use engine::maintain::replicas::reconcile::{ReconcileContext, reconcile};
use engine::repo::open::Repository;
use engine::store::client::Client;
use engine::text::{escape, format};

use crate::epochs::lock_epochs;
use crate::exit::Failure;
use crate::{Context, RepositoryChoice, opening, replicas};

/// Reconciles each replica that `client`, which was opened from `choice`, has left out. Returns true if `choice` has to be
/// opened again. One that stays out is reported like any replica that is down. See [`ReconcileContext`] for `deletes_revoked`.
pub fn reconcile_replicas(
    context: &Context,
    choice: &RepositoryChoice,
    client: &Client,
    deletes_revoked: bool,
) -> bool {
    let Some(set) = client.replica_set() else { return false };
    let mut has_changed = false;
    for (member, _) in set.diverged_members() {
        let name = &member.spec.name;
        match reconcile_replica(context, choice, name, deletes_revoked) {
            Ok(is_reconciled) => has_changed |= is_reconciled,
            Err(failure) => {
                context.output.warning(&format!("{name} stays apart: {}", escape::text(failure.message())))
            }
        }
    }
    has_changed
}

/// Returns false if too few required replicas are there to take the snapshots of the replica `name`.
fn reconcile_replica(
    context: &Context,
    choice: &RepositoryChoice,
    name: &str,
    deletes_revoked: bool,
) -> Result<bool, Failure> {
    let repository = opening::open_choice(context, choice, Role::Maintainer)?;
    let set = replicas::replica_set(repository.client())?;
    // The record above an earlier replica may follow this one too.
    let Some((member, other)) = set.diverged_members().find(|(one, _)| one.spec.name == name) else {
        return Ok(true);
    };
    let first = set.members().iter().filter(|one| one.is_required()).find_map(|one| one.store());
    let Some(first) = first.filter(|_| set.has_quorum() || member.is_required()) else {
        return Ok(false);
    };
    let alone = |store| Ok::<_, Failure>(Client::new(store)?.with_interrupt(context.interrupt_flag()));
    // If the quorum needs the replica that is left out, nobody else can write either.
    let target = if set.has_quorum() { repository.clone() } else { repository.with_client(alone(first)?) };
    reconcile_store(context, &target, (&alone(other.store.clone())?, name), deletes_revoked)?;
    Ok(true)
}

/// Secures in `repository` the snapshots of the store `other`, which messages call `name`.
pub fn reconcile_store(
    context: &Context,
    repository: &Repository,
    (other, name): (&Client, &str),
    deletes_revoked: bool,
) -> Result<(), Failure> {
    let (_lock, progress) = (lock_epochs(repository)?, context.output.progress());
    progress.event(MonitorEvent::Stage("copying"));
    let (interrupt, now) = (context.interrupt()?, context.clock.now());
    let secured = reconcile(
        repository,
        other,
        ReconcileContext { monitor: &*progress, interrupt, now, deletes_revoked },
    );
    progress.finish();
    let secured = secured.map_err(|error| Failure::from_error(error.kind(), &error))?;
    if !secured.is_empty() {
        let count = format::pluralize(secured.len() as u64, "snapshot was", "snapshots were");
        context
            .output
            .note(&format!("{count} copied from {}, which had another history", escape::text(name)));
    }
    Ok(())
}
