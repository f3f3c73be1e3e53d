//! Reports on the state of a repository's replicas.

use std::sync::Arc;
use std::time::Duration;

use engine::base::error_kind::ErrorKind;
use engine::maintain::collect;
use engine::maintain::replicas::catch_up;
use engine::repo::open::stores::FIRST_RESPONSE_TIMEOUT;
use engine::repo::remedy::Remedy;
use engine::store::client::Client;
use engine::store::replicas::ReplicaSet;
use engine::store::replicas::status::{ReplicaSetState, ReplicaState};
use engine::text::format;
use serde::Serialize;

use crate::exit::{CommandOutcome, Failure};
use crate::{Context, RepositoryChoice};

/// `choice`, but giving up quickly on a replica that has never responded: the others can be used instead.
pub fn with_short_timeout(choice: &RepositoryChoice) -> RepositoryChoice {
    let mut quick = choice.clone();
    quick.store_options.first_response_timeout = FIRST_RESPONSE_TIMEOUT;
    quick
}

pub fn no_replicas_error() -> Failure {
    Failure::usage("this repository has one store, and no replicas")
        .hint("`lifeboat setup --mirror ADDRESS` adds a second store")
}

/// Makes every listing depend on all required replicas, and fails if one is already known to be unreachable. That is
/// necessary before snapshots are declared invalid: the missing replica may have the last copy of one.
pub fn require_all(client: &Client) -> Result<(), Failure> {
    Ok(collect::replicas::require_all(client)?)
}

pub fn replica_set(client: &Client) -> Result<&Arc<ReplicaSet>, Failure> {
    client.replica_set().ok_or_else(no_replicas_error)
}

/// Like [`catch_up::finish`], for a command that runs every few seconds: it lists nothing, and waits only briefly.
pub fn catch_up_briefly(client: &Client, context: &Context) {
    let timeout = Duration::from_secs(2);
    catch_up::drain_within(client, context.interrupt_flag(), timeout, timeout);
    warn(context, client, None);
}

/// Prints one warning per replica problem, and returns the notes collected during the run.
pub fn warn(context: &Context, client: &Client, state: Option<&ReplicaSetState>) -> Vec<String> {
    let Some(set) = client.replica_set() else { return Vec::new() };
    let notes = set.take_warnings();
    for note in &notes {
        context.output.warning(note);
    }
    let state = state.cloned().unwrap_or_else(|| set.state());
    warn_of_gaps(context, client);
    for replica in state.replicas.iter().filter(|replica| replica.is_reachable && replica.state != "ok") {
        let error = replica.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        let queued = queued_suffix(replica);
        context.output.warning(&format!("replica {} is {}{queued}{error}", replica.name, replica.state));
    }
    if state.thin_snapshots > 0 {
        let place = match state.write_quorum {
            1 => "only on a mirror".to_owned(),
            quorum => format!("on fewer than {quorum} replicas"),
        };
        let count = format::pluralize(state.thin_snapshots, "snapshot is", "snapshots are");
        context.output.warn(&format!("warning: {count} {place}; `lifeboat replica status` lists them"));
    }
    notes
}

/// Warns about each unreachable replica, and says whether snapshots may be missing.
pub fn warn_of_gaps(context: &Context, client: &Client) {
    let Some(set) = client.replica_set() else { return };
    let gap_note = if set.is_incomplete() { "; newer snapshots may be missing" } else { "" };
    let unreachable_replicas = unreachable(client);
    for replica in &unreachable_replicas {
        let error = replica.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
        let queued = queued_suffix(replica);
        let is_diverged = set.diverged_members().any(|(one, _)| one.spec.name == replica.name);
        let state = if is_diverged { "left out" } else { "unreachable" };
        context.output.warning(&format!("replica {} is {state}{error}{queued}{gap_note}", replica.name));
    }
    if unreachable_replicas.is_empty() && !gap_note.is_empty() {
        context.output.warn("warning: too few replicas responded in time; newer snapshots may be missing");
    }
}

/// Returns `remedy` or, if there is none and a replica is unreachable, the advice to sync that replica.
pub fn remedy_or_sync(client: &Client, remedy: Remedy) -> Remedy {
    match (remedy, client.unreachable_replicas().into_iter().next()) {
        (Remedy::None, replica @ Some(_)) => Remedy::Sync { replica },
        (remedy, _) => remedy,
    }
}

pub fn unreachable(client: &Client) -> Vec<ReplicaState> {
    let replicas = client.replica_state().into_iter().flat_map(|state| state.replicas);
    replicas.filter(|replica| !replica.is_reachable).collect()
}

/// The names of the replicas that can be read, or the location of the only store.
pub fn reachable_names(client: &Client) -> String {
    let Some(set) = client.replica_set() else { return client.location() };
    let reachable = set.state().replicas.into_iter().filter(|replica| replica.is_reachable);
    Vec::from_iter(reachable.map(|replica| format!("replica {}", replica.name))).join(" and ")
}

fn queued_suffix(replica: &ReplicaState) -> String {
    match replica.queued_objects {
        0 => String::new(),
        count => format!("; {} queued for it", format::pluralize(count, "object is", "objects are")),
    }
}

/// A report with the state of the replicas.
#[derive(Serialize)]
pub struct WithReplicas<'a, T> {
    #[serde(flatten)]
    pub report: &'a T,
    /// The state of the replicas, if there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<&'a ReplicaSetState>,
}

/// Ends a command that changed the repository, warning about replicas that may have missed writes.
pub fn finish(context: &Context, client: &Client) -> CommandOutcome {
    let any = |is_match: fn(&ReplicaState) -> bool| {
        client.replica_state().is_some_and(|state| state.replicas.iter().any(is_match))
    };
    // A distant replica gets its writes in the background, or from its queue.
    if any(|one| one.is_reachable && one.missed_objects > 0) {
        catch_up::flush_queues(client, context.interrupt_flag());
    }
    warn(context, client, None);
    // Unlike a backup, such a command does not catch up replicas that were already behind.
    let has_missed_writes = any(|one| !one.is_reachable || one.missed_objects > 0 && one.state != "ok");
    if has_missed_writes { CommandOutcome::Reported(ErrorKind::Degraded) } else { CommandOutcome::Done }
}

/// The outcome of a successful command, considering the state of the replicas.
pub fn outcome(state: Option<&ReplicaSetState>) -> CommandOutcome {
    match state {
        Some(state) if state.is_degraded() => CommandOutcome::Reported(ErrorKind::Degraded),
        _ => CommandOutcome::Done,
    }
}
