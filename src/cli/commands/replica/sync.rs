//! `lifeboat replica sync`: brings replicas back in sync, whatever caused them to differ.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening::has_key;
use context::{Context, RepositoryChoice, unacknowledged};
use context::{disks, rotation};
use context::{histories, opening, replicas};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::MonitorEvent;
use engine::base::role::Role;
use engine::maintain::needs;
use engine::maintain::replicas::catch_up;
use engine::maintain::replicas::heal::{self, HealReport, heal};
use engine::repo::config::detect::{StoreContents, detect_contents};
use engine::repo::keys::slots::removal;
use engine::repo::objects::{quarantine, spare};
use engine::repo::open::stores::ExpectedContents;
use engine::repo::open::stores::load_config;
use engine::repo::status::freshness;
use engine::repo::status::permit::PrunePermit;
use engine::store::Store;
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::store::replicas::compare::{CompareDepth, ReplicaDiff};
use engine::store::replicas::spec::ReplicaSetOptions;
use engine::store::replicas::status::ReplicaState;
use engine::store::replicas::{DEEP_SYNC_HINT, Replica, SyncContext, SyncStats};
use engine::text::{escape, format};
use monitoring::health::record::{ReplicaHealth, RunMetrics};
use operations::status::rotation::ensure_mounted;
use serde::Serialize;

use crate::cli::commands::replica::{ReplicaSyncArgs, status};

/// The result of syncing one replica.
#[derive(Serialize)]
struct ReplicaSyncResult {
    name: String,
    /// True if the replica now has every object.
    is_complete: bool,
    #[serde(flatten)]
    stats: SyncStats,
}

pub(crate) fn run(args: &ReplicaSyncArgs, context: &Context, metrics: &mut RunMetrics) -> CommandResult {
    let choice = context.repository(None)?;
    let names: Vec<&str> = choice.replicas.iter().map(|spec| spec.name.as_str()).collect();
    if names.is_empty() {
        return Err(replicas::no_replicas_error());
    }
    if let Some(unknown) = args.names.iter().chain(&args.from).find(|name| !names.contains(&name.as_str())) {
        return Err(Failure::usage(format!("there is no replica `{unknown}`"))
            .hint(format!("available replicas: {}", names.join(", "))));
    }
    for spec in choice.replicas.iter().filter(|spec| args.names.contains(&spec.name)) {
        ensure_mounted(context, &spec.url)?;
    }
    let replica_options = ReplicaSetOptions { awaits_all: true, ..choice.replica_options };
    let choice = &RepositoryChoice { replica_options, ..choice };
    let open = || opening::store(context, choice, ExpectedContents::RepositoryToFill(&args.names));
    let mut client = open()?;
    if histories::reconcile_replicas(context, choice, &client, args.delete_revoked) {
        client = open()?;
    }
    // Replay key slot removals first, so that the sync cannot copy removed slots back.
    for slot in removal::delete_all_leftovers(&client)? {
        context.output.note(&format!(
            "key slot {} was removed before, and a replica still had it",
            escape::text(&slot)
        ));
    }
    let is_source_behind = is_filled_from_stale_store(args, choice, &client, context);
    client.with_replicas(|set| set.exclude_small_mirrors());
    let mut synced = sync(args, context, &client)?;
    let (progress, interrupt) = (|| context.output.progress(), context.interrupt()?);
    let has_rival_records = || {
        let comparison =
            heal::compare(&client, CompareDepth::Listings, &*progress(), interrupt).unwrap_or_default();
        comparison.replicas.iter().flat_map(|one| &one.different).any(|key| heal::is_numbered_record(key))
    };
    let has_failed = synced.iter().any(|one| !one.stats.failures.is_empty());
    let healed = if args.deep || has_failed && has_key(choice) && has_rival_records() {
        let repository = opening::repository(context, None, Role::Restorer)?;
        // A record that has lost its name to another store's is no damage, so it is kept.
        let set_aside = &mut |key: &ObjectKey, body: &Bytes| {
            !heal::is_numbered_record(key.as_str()) || quarantine::save_body(&repository, key, body).is_ok()
        };
        heal(&repository, CompareDepth::deep_if(args.deep), false, (&*progress(), interrupt), set_aside)?
    } else {
        HealReport::default()
    };
    // Reading the index repairs segments too, without a report.
    let may_be_repaired =
        |one: &ReplicaSyncResult| !healed.repaired.is_empty() || args.deep && !one.stats.failures.is_empty();
    if synced.iter().any(|one| !one.is_complete && may_be_repaired(one)) {
        // Sync again, now that differing copies have been repaired.
        let first_pass = std::mem::replace(&mut synced, sync(args, context, &client)?);
        synced.iter_mut().zip(first_pass).for_each(|(one, earlier)| one.stats.add_work(&earlier.stats));
    }
    if let Ok(config) = load_config(&client) {
        disks::record_mounts(context, choice);
        rotation::record_replicas(context, (&client, &config), |name| {
            synced.iter().any(|one| one.name == name && one.is_complete)
        });
        let is_complete = |name: &str| Some(synced.iter().find(|one| one.name == name)?.is_complete);
        // Nothing can be completed while a required replica is down.
        let is_judged = replicas::unreachable(&client).iter().all(|one| one.role != "required");
        rotation::record_incomplete(context, choice, |name| is_complete(name).filter(|_| is_judged));
        unacknowledged::settle(context, choice, (&client, &config))
            .inspect(|text| context.output.warning(&format!("{text}; connect it")));
    }
    let replica = |state: &ReplicaState| match synced.iter().find(|one| one.name == state.name) {
        Some(one) => ReplicaHealth {
            name: one.name.clone(),
            // A copy also fails if the replica that has the object cannot be used.
            is_up: one.stats.failures.is_empty() || state.is_reachable && state.error.is_none(),
            missing_objects: one.stats.remaining_objects,
        },
        None => ReplicaHealth::from(state),
    };
    // Nothing new is known about replicas that were not named, except a required one with a write quorum of 1, which
    // counts as complete.
    let state = replicas::replica_set(&client)?.state();
    let is_known = |one: &ReplicaState| {
        args.names.contains(&one.name) || state.write_quorum == 1 && one.role == "required"
    };
    if args.names.is_empty() || state.replicas.iter().all(is_known) {
        metrics.replicas = Some(state.replicas.iter().map(replica).collect());
    }
    if context.output.json {
        let (replicas, repaired, unrepaired) = (&synced, &healed.repaired, &healed.unrepaired);
        context
            .output
            .document(&object! { schema: "lifeboat.replica-sync/1", replicas, repaired, unrepaired })?;
    } else {
        // Unreachable replicas are reported in a warning instead.
        let unreachable = replicas::unreachable(&client);
        let reachable: Vec<&ReplicaSyncResult> =
            synced.iter().filter(|one| unreachable.iter().all(|other| other.name != one.name)).collect();
        context.output.text(&summary(args, &reachable, &healed))?;
    }
    replicas::warn(context, &client, None);
    Ok(if !healed.unrepaired.is_empty() {
        CommandOutcome::Reported(ErrorKind::Damage)
    } else if synced.iter().all(|one| one.is_complete) && !is_source_behind {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Degraded)
    })
}

/// Warns if a required replica that is empty is about to be filled from stores that lack this machine's newest snapshots.
fn is_filled_from_stale_store(
    args: &ReplicaSyncArgs,
    choice: &RepositoryChoice,
    client: &Client,
    context: &Context,
) -> bool {
    let named = client
        .replica_members()
        .iter()
        .filter(|one| one.is_required() && args.names.contains(&one.spec.name));
    let is_empty =
        |store: Arc<dyn Store>| !matches!(detect_contents(client, &*store), Ok(StoreContents::Repository(_)));
    if !named.filter_map(|one| one.store()).any(is_empty) || !has_key(choice) {
        return false;
    }
    let repository = opening::open_choice(context, choice, Role::Writer);
    let absent = repository.map(|repository| freshness::absent_head(&repository, repository.client()));
    let Ok(Ok(Some(absent))) = absent else { return false };
    context.output.warning(&format!(
        "the other replicas are behind: they lack {absent}; if the old store still exists, name it in the configuration \
         again, and use `lifeboat setup --move-to`"
    ));
    true
}

fn sync(
    args: &ReplicaSyncArgs,
    context: &Context,
    client: &Client,
) -> Result<Vec<ReplicaSyncResult>, Failure> {
    let members = client.replica_members();
    let is_named = |one: &Replica| args.names.is_empty() || args.names.contains(&one.spec.name);
    let indices = Vec::from_iter((0..members.len()).filter(|at| is_named(&members[*at])));
    let (comparison, permit) = status::compare_with_permit(context, client, CompareDepth::Listings)?;
    let source_replicas = comparison.replicas.iter().filter(|one| Some(&one.name) == args.from.as_ref());
    let requested_keys = source_replicas.flat_map(|one| one.extra.iter().chain(&one.unjudged));
    let keys_to_copy: BTreeSet<String> =
        comparison.replicas.iter().flat_map(|one| &one.missing).chain(requested_keys).cloned().collect();
    // Extra objects that are not copied may be the last copies of data that the other replicas lost.
    let copies_all_unclassified = comparison.unclassified_keys().is_subset(&keys_to_copy);
    if !copies_all_unclassified {
        context
            .output
            .warning("data that may have been deleted is not copied; see `lifeboat replica status`");
    }
    // On a reconnected disk, copy new data before deleting old data, as far as space allows.
    let is_mirror = |at: &&usize| members[**at].is_disk_mirror();
    let garbage: BTreeSet<String> =
        indices.iter().filter(is_mirror).flat_map(|at| comparison.replicas[*at].garbage.clone()).collect();
    let mut early_stats = Vec::new();
    let interrupt = context.interrupt()?;
    let progress = context.output.progress();
    progress.event(MonitorEvent::Stage("copying"));
    let sync_context =
        SyncContext { spare_rules: spare::SPARE_RULES, monitor: &*progress, interrupt, deadline: None };
    let copy =
        || client.with_replicas(|set| set.sync(&indices, &keys_to_copy, &sync_context)).unwrap_or_default();
    if let Some(permit) = permit.as_ref().filter(|_| !garbage.is_empty()) {
        early_stats = copy();
        if interrupt.is_set() {
            return Err(Failure::new(ErrorKind::Interrupted, "interrupted; run this again"));
        }
        catch_up::clear_mirrors(client, (permit, &garbage), &is_named, interrupt)?;
    }
    let delete =
        |at: &usize| Some(delete_records(context, client, permit.as_ref()?, &comparison.replicas[*at]));
    let deleted: Vec<u64> = indices.iter().map(|at| delete(at).unwrap_or(0)).collect();
    let mut all_stats = copy();
    progress.finish();
    all_stats.iter_mut().zip(&early_stats).for_each(|(stats, early)| stats.add_work(early));
    let to_result = |((at, deleted), mut stats): ((&usize, u64), SyncStats)| {
        stats.deleted_objects += deleted;
        let is_copied = stats.remaining_objects == 0 && stats.failures.is_empty() && !interrupt.is_set();
        let (name, is_complete) = (members[*at].spec.name.clone(), copies_all_unclassified && is_copied);
        ReplicaSyncResult { name, is_complete, stats }
    };
    Ok(indices.iter().zip(deleted).zip(all_stats).map(to_result).collect())
}

/// Deletes the records that `prune` deleted while this replica was offline; returns their number. Other hosts cannot
/// tell them from records that most replicas have lost, and would raise an alarm after every backup.
fn delete_records(context: &Context, client: &Client, permit: &PrunePermit, replica: &ReplicaDiff) -> u64 {
    let records = replica.garbage.iter().filter(|key| needs::is_directly_deletable(key));
    let mut count = 0;
    // Reverse order deletes a snapshot before the decision that hides it, and a redundant copy before its original.
    for name in records.rev() {
        if let Err(error) = ObjectKey::new(name).and_then(|key| permit.delete(client, &[key])) {
            context.output.warning(&format!("{name} is left for `lifeboat prune`: {}", chain(&error)));
            break;
        }
        count += 1;
    }
    count
}

fn summary(args: &ReplicaSyncArgs, synced: &[&ReplicaSyncResult], healed: &HealReport) -> String {
    let mut text = String::new();
    for ReplicaSyncResult { name, stats: result, .. } in synced {
        let name = escape::text(name);
        let remaining_note = match result.remaining_objects {
            0 => String::new(),
            count => format!("; {} still missing", format::count(count)),
        };
        text.push_str(&format!(
            "{name}: {} copied ({}), {} deleted{remaining_note}\n",
            format::pluralize(result.copied_objects, "object", "objects"),
            format::size(result.copied_bytes),
            format::count(result.deleted_objects),
        ));
        if result.uncompared_objects > 0 {
            text.push_str(&format!(
                "    {} from the only reachable copy, unconfirmed; see `lifeboat check --read-data`\n",
                format::pluralize(result.uncompared_objects, "object", "objects"),
            ));
        }
        for failure in &result.failures {
            // The advice would be to repeat this command.
            let advice = if args.deep { DEEP_SYNC_HINT } else { "" };
            let failure = failure.strip_suffix(advice).unwrap_or(failure);
            text.push_str(&format!("    FAILED {}\n", escape::text(failure)));
        }
    }
    if args.deep {
        let count = healed.repaired.len() as u64;
        text.push_str(&format!("{} repaired\n", format::pluralize(count, "damaged copy", "damaged copies")));
        for one in &healed.unrepaired {
            text.push_str(&format!("NOT repaired: {} ({})\n", escape::text(&one.key), one.why));
        }
        if healed.unrepaired.iter().any(|one| one.is_lost) {
            text.push_str(
                "`lifeboat check --read-data` shows what is affected; then run `lifeboat repair`\n",
            );
        }
    }
    text
}
