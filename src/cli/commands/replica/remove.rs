//! `lifeboat replica remove`: checks that the other replicas have everything before one is removed.

use std::collections::BTreeSet;
use std::sync::Arc;

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas, unacknowledged};
use engine::base::error_kind::ErrorKind;
use engine::repo::status::permit::{PrunePermit, ReplicaPurgePermit};
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::store::probe;
use engine::store::replicas::compare::{CompareDepth, ReplicaComparison, ReplicaDiff};
use engine::store::replicas::{Replica, spec};
use engine::text::{escape, format};

use crate::cli::commands::replica::{ReplicaRemoveArgs, status};

pub(crate) fn run(args: &ReplicaRemoveArgs, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    let (client, config) = opening::store_and_config(context, &choice)?;
    let members = replicas::replica_set(&client)?.members();
    let index = members
        .iter()
        .position(|member| member.spec.name == args.name)
        .ok_or_else(|| Failure::usage(format!("there is no replica `{}`", args.name)))?;
    let remaining: Vec<_> =
        members.iter().map(|one| one.spec.clone()).filter(|one| one.name != args.name).collect();
    if let Some(why) = spec::validation_error(&remaining, None) {
        return Err(Failure::usage(format!("without `{}`, {why}", args.name)));
    }
    let (comparison, permit) =
        status::compare_with_permit(context, &client, CompareDepth::deep_if(args.delete_objects))?;
    if members[index].diverged().is_some() {
        return Err(Failure::new(
            ErrorKind::Damage,
            format!("{} has another history, with snapshots of its own", args.name),
        )
        .hint("`lifeboat replica sync` copies them, with a maintainer's key"));
    }
    if !comparison.replicas[index].is_reachable {
        return Err(unreadable_error(&args.name));
    }
    let redundant = check_redundant(&comparison, permit.as_ref(), index, &client)?;
    let mut only_here = redundant.as_ref().err().cloned().unwrap_or_default();
    // A writer's key can tell that a prune has deleted these, but may not delete them.
    only_here.retain(|key| args.delete_objects || permit.is_some() || !comparison.optional.contains(key));
    config.iter().for_each(|config| drop(unacknowledged::settle(context, &choice, (&client, config))));
    if let Some(text) = unacknowledged::on_replica(context, &choice, &args.name)
        && only_here.is_empty()
    {
        return Err(
            Failure::new(ErrorKind::Failed, text).hint("connect that disk, and run `lifeboat replica sync`")
        );
    }
    let mut deleted = 0;
    if args.delete_objects {
        if comparison.replicas.iter().any(ReplicaDiff::is_damaged) {
            return Err(Failure::new(ErrorKind::Damage, "the replicas' copies differ: nothing was deleted")
                .hint("`lifeboat replica sync --deep` replaces bad copies with good ones"));
        }
        let Ok(redundant) = redundant else {
            return Err(Failure::new(
                ErrorKind::Damage,
                format!("{} only in `{}`: nothing was deleted", count_phrase(&only_here), args.name),
            )
            .hint(format!("`lifeboat replica sync --from {}` copies them", args.name)));
        };
        deleted = delete_all(members, index, redundant)?;
    }
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.replica-remove/1",
            name: &args.name,
            only_here: &only_here,
            deleted_objects: deleted,
        })?;
    } else {
        let name = escape::text(&args.name);
        let mut text = if only_here.is_empty() {
            format!("the other replicas have everything that {name} has\n")
        } else {
            format!(
                "{} only in {name}; `lifeboat replica sync --from {name}` copies them\n",
                count_phrase(&only_here)
            )
        };
        if args.delete_objects {
            text.push_str(&format!("{} deleted\n", format::pluralize(deleted, "object", "objects")));
        } else {
            text.push_str("Contents were not compared; `lifeboat replica sync --deep` does that.\n");
        }
        if only_here.is_empty() {
            text.push_str(&format!("Next: remove {name} from the configuration of every host.\n"));
        }
        context.output.text(&text)?;
    }
    Ok(if only_here.is_empty() { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Damage) })
}

/// The error for an unreadable replica, which may hold the last copy of an object.
fn unreadable_error(name: &str) -> Failure {
    let message = format!("{name} cannot be read, and may have the only copy of an object: connect it first");
    Failure::new(ErrorKind::Failed, message).hint(
        "if it is permanently lost, remove it from the configuration; `lifeboat check` then shows whether the \
         others lack anything",
    )
}

fn count_phrase(keys: &[String]) -> String {
    format::pluralize(keys.len() as u64, "object is", "objects are")
}

/// Returns proof that the replica at index `index` may be emptied, or else the objects that only it has, excluding
/// garbage.
fn check_redundant(
    comparison: &ReplicaComparison,
    permit: Option<&PrunePermit>,
    index: usize,
    client: &Client,
) -> Result<Result<ReplicaPurgePermit, Vec<String>>, Failure> {
    let garbage: BTreeSet<String> = comparison.replicas[index].garbage.iter().cloned().collect();
    let (members, mut keys_elsewhere) = (client.replica_members(), BTreeSet::new());
    let keys_of = |member: &Replica| {
        let store = member.store().ok_or_else(|| unreadable_error(&member.spec.name))?;
        Ok::<_, Failure>(Client::new(store)?.list("")?.into_iter().map(|meta| meta.key))
    };
    for (at, replica) in
        comparison.replicas.iter().enumerate().filter(|(at, one)| *at != index && one.is_reachable)
    {
        let is_good = |key: &ObjectKey| !replica.different.iter().any(|other| other == key.as_str());
        keys_elsewhere.extend(keys_of(&members[at])?.filter(is_good));
    }
    let (member, stored_keys) = (&members[index], keys_of(&members[index])?.collect());
    // Ignore objects that are queued for deletion on this replica.
    let is_elsewhere = |key: &ObjectKey| keys_elsewhere.contains(key) || member.queue.has_pending_delete(key);
    Ok(ReplicaPurgePermit::of(stored_keys, is_elsewhere, &garbage, permit))
}

/// Empties the replica `index`, unless an object written to it appears on another: a link, a mount or a second host name
/// can give one store two addresses.
fn delete_all(members: &[Arc<Replica>], index: usize, permit: ReplicaPurgePermit) -> Result<u64, Failure> {
    let name = &members[index].spec.name;
    let client = Client::new(members[index].store().ok_or_else(|| unreadable_error(name))?)?;
    for other in members.iter().filter(|other| other.spec.name != *name) {
        let Some(store) = other.store() else { continue };
        // A replica that does not answer may be the same store too, so its error ends the command.
        if probe::is_same_store(&client, &Client::new(store)?)? {
            let text = format!("{name} and {} are the same store: nothing was deleted", other.spec.name);
            return Err(Failure::usage(text).hint(format!("remove {name} from the configuration")));
        }
    }
    Ok(permit.delete(&client)?)
}
