//! `lifeboat replica list` and `status`: the replicas as configured, and their actual state.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::needs;
use engine::maintain::needs::ObjectNeeds;
use engine::maintain::replicas::heal;
use engine::repo::open::Repository;
use engine::repo::status::permit::PrunePermit;
use engine::repo::status::retained::ObjectNeed;
use engine::store::client::Client;
use engine::store::replicas::compare::{CompareDepth, ReplicaComparison, ReplicaDiff};
use engine::store::replicas::spec::{ReplicaRole, ReplicaSpec, majority};
use engine::store::replicas::status::ReplicaState;
use engine::text::table::TextTable;
use engine::text::{escape, format};
use monitoring::health::record::{ReplicaHealth, RunMetrics};
use serde::Serialize;

/// Maximum number of objects listed per category in text output.
const OBJECTS_SHOWN: usize = 5;

pub(crate) fn list(context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    if choice.replicas.is_empty() {
        return Err(replicas::no_replicas_error());
    }
    let required_count = choice.replicas.iter().filter(|spec| spec.role == ReplicaRole::Required).count();
    let quorum = choice.replica_options.write_quorum.unwrap_or(majority(required_count));
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.replica-list/1",
            write_quorum: quorum,
            read_policy: choice.replica_options.read_policy.as_str(),
            replicas: choice.replicas.iter().map(replica_row).collect::<Vec<_>>(),
        });
    }
    let mut table = TextTable::from_header("NAME  ROLE  ZONE…  #WEIGHT  …URL");
    for spec in &choice.replicas {
        table.add_row([
            spec.name.clone(),
            spec.role.as_str().into(),
            spec.zone.clone().unwrap_or_default(),
            spec.weight.to_string(),
            spec.url.clone(),
        ]);
    }
    context.output.table(&table)?;
    context
        .output
        .note(&format!("a write succeeds when {quorum} of {required_count} required replicas have it"));
    context.output.note(&format!("read policy: {}", choice.replica_options.read_policy.as_str()));
    Ok(CommandOutcome::Done)
}

fn replica_row(spec: &ReplicaSpec) -> impl Serialize {
    let ReplicaSpec { name, url, zone, role, weight } = spec;
    object! { name, url, zone: zone.as_deref(), role: role.as_str(), weight: *weight }
}

pub(crate) fn status(context: &Context, is_deep: bool, metrics: &mut RunMetrics) -> CommandResult {
    let choice = context.repository(None)?;
    let (client, config) = opening::store_and_config(context, &choice)?;
    let set = replicas::replica_set(&client)?;
    let comparison = compare(context, &client, CompareDepth::deep_if(is_deep))?;
    if comparison.objects == 0 {
        config.map_err(|error| Failure::from(&error))?;
    }
    let mut state = set.state();
    for (state, diff) in state.replicas.iter_mut().zip(&comparison.replicas) {
        state.state = state_label(state.state, diff);
    }
    let replica = |(state, diff): (&ReplicaState, &ReplicaDiff)| ReplicaHealth {
        name: state.name.clone(),
        is_up: diff.is_reachable,
        missing_objects: diff.missing.len() as u64,
    };
    metrics.replicas = Some(state.replicas.iter().zip(&comparison.replicas).map(replica).collect());
    metrics.repository_bytes = Some(comparison.bytes);
    let outcome = match outcome(&comparison) {
        CommandOutcome::Done if state.is_degraded() => CommandOutcome::Reported(ErrorKind::Degraded),
        outcome => outcome,
    };
    if context.output.json {
        let pairs = state.replicas.iter().zip(&comparison.replicas);
        let rows = pairs.map(|(state, diff)| {
            object! {
                #[serde(flatten)] state,
                reachable: diff.is_reachable,
                objects: diff.is_reachable.then_some(diff.objects),
                bytes: diff.is_reachable.then_some(diff.bytes),
                missing: diff.is_reachable.then_some(diff.missing.as_slice()),
                extra: &diff.extra,
                garbage: &diff.garbage,
                unjudged: &diff.unjudged,
                different: &diff.different,
                unreadable: &diff.unreadable,
                cold: diff.cold,
                missing_objects: diff.missing.len(),
                extra_objects: diff.extra.len() + diff.garbage.len() + diff.unjudged.len(),
                different_objects: diff.different.len(),
            }
        });
        context.output.document(&object! {
            schema: "lifeboat.replica-status/1",
            state: match outcome {
                CommandOutcome::Done => "ok",
                CommandOutcome::Reported(ErrorKind::Damage) => "damaged",
                _ => "degraded",
            },
            write_quorum: state.write_quorum,
            objects: comparison.objects,
            bytes: comparison.bytes,
            is_deep,
            replicas: rows.collect::<Vec<_>>(),
        })?;
    } else {
        show(context, &state.replicas, &comparison.replicas)?;
        context.output.text(&summary(&comparison))?;
    }
    Ok(outcome)
}

pub(crate) fn compare(
    context: &Context,
    client: &Client,
    depth: CompareDepth,
) -> Result<ReplicaComparison, Failure> {
    Ok(compare_with_permit(context, client, depth)?.0)
}

/// Like [`compare`], but also returns the permission to delete the objects that it classifies as garbage.
pub(crate) fn compare_with_permit(
    context: &Context,
    client: &Client,
    depth: CompareDepth,
) -> Result<(ReplicaComparison, Option<PrunePermit>), Failure> {
    replicas::replica_set(client)?;
    let interrupt = context.interrupt()?;
    let mut comparison = heal::compare(client, depth, &*context.output.progress(), interrupt)?;
    let extra = comparison.extra_keys();
    let mut needs = ObjectNeeds::without_key(&extra);
    if !needs.keys_with(ObjectNeed::Unknown).is_empty() {
        let opened = opening::repository(context, None, Role::Maintainer);
        let classify = |repository: Repository| {
            if repository.keyring().role() < Role::Maintainer {
                needs = needs::classify_as_writer(&repository, &extra)?;
                if needs.keys_with(ObjectNeed::Unknown).is_empty() {
                    return Ok(());
                }
            }
            needs = needs::classify_now(&repository, &extra, interrupt)?;
            Ok(())
        };
        if let Err(failure) = opened.and_then(classify) {
            context.output.warning(&format!(
                "too few replicas have {}; a maintainer's key is needed to tell loss from deletion: {}",
                format::pluralize(extra.len() as u64, "object", "objects"),
                failure.message()
            ));
        }
    }
    comparison.classify_extra(
        &needs.keys_with(ObjectNeed::Needed),
        &needs.keys_with(ObjectNeed::Garbage),
        &needs.keys_with(ObjectNeed::Optional),
    );
    Ok((comparison, needs.permit))
}

/// Maps a comparison to the command's outcome.
pub(crate) fn outcome(comparison: &ReplicaComparison) -> CommandOutcome {
    if comparison.replicas.iter().any(ReplicaDiff::is_damaged) {
        CommandOutcome::Reported(ErrorKind::Damage)
    } else if comparison.is_in_sync() && comparison.unclassified_keys().is_empty() {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Degraded)
    }
}

/// A replica's state in one word: the set's `state`, corrected by the comparison result `diff`.
fn state_label(state: &'static str, diff: &ReplicaDiff) -> &'static str {
    match state {
        _ if !diff.is_reachable => "down",
        "ok" if diff.is_damaged() => "damaged",
        "ok" if !diff.missing.is_empty() => "behind",
        state => state,
    }
}

fn show(context: &Context, states: &[ReplicaState], diffs: &[ReplicaDiff]) -> CommandResult {
    let mut table = TextTable::from_header("NAME  ROLE  STATE  #OBJECTS  #SIZE  #MISSING  #QUEUED  LAG");
    for (state, diff) in states.iter().zip(diffs) {
        let lag = std::time::Duration::from_secs(state.lag_seconds);
        let if_reachable = |text: String| if diff.is_reachable { text } else { "?".into() };
        table.add_row([
            state.name.clone(),
            state.role.into(),
            state.state.into(),
            if_reachable(format::count(diff.objects)),
            if_reachable(format::size(diff.bytes)),
            if_reachable(format::count(diff.missing.len() as u64)),
            format::count(state.queued_objects),
            if state.queued_objects > 0 { format::duration(lag) } else { String::new() },
        ]);
    }
    context.output.table(&table)
}

/// A human-readable summary of the differences, with advice.
pub(crate) fn summary(comparison: &ReplicaComparison) -> String {
    let mut text = String::new();
    let unreachable: Vec<&str> =
        comparison.replicas.iter().filter(|one| !one.is_reachable).map(|one| one.name.as_str()).collect();
    let unevaluated_note =
        format!("cannot be evaluated while {} cannot be reached", unreachable.join(" and "));
    for replica in &comparison.replicas {
        let mut line = |what: String| {
            text.push_str(&escape::text(&format!("{}: {what}", replica.name)));
            text.push('\n');
        };
        if let Some(error) = &replica.error {
            line(format!("not reachable: {error}"));
            continue;
        }
        for (keys, what) in [
            (&replica.missing, "missing"),
            (&replica.different, "different from most copies"),
            (&replica.unreadable, "unreadable"),
            (&replica.extra, "deleted, or lost, on the others"),
            (&replica.unjudged, unevaluated_note.as_str()),
        ] {
            if !keys.is_empty() {
                let shown_keys: Vec<&str> = keys.iter().take(OBJECTS_SHOWN).map(String::as_str).collect();
                let more = if keys.len() > OBJECTS_SHOWN { ", …" } else { "" };
                let count = format::pluralize(keys.len() as u64, "object", "objects");
                line(format!("{count} {what} ({}{more})", shown_keys.join(", ")));
            }
        }
        if !replica.garbage.is_empty() {
            let count = format::pluralize(replica.garbage.len() as u64, "object", "objects");
            line(format!("{count} that no snapshot needs, left for `lifeboat prune` to delete"));
        }
        if replica.cold > 0 {
            line(format!(
                "{} in cold storage not compared",
                format::pluralize(replica.cold, "object", "objects")
            ));
        }
    }
    let method = if comparison.is_deep { "contents compared" } else { "listings and sizes compared" };
    let has_extra = comparison.replicas.iter().any(|one| !one.extra.is_empty());
    if comparison.is_in_sync() {
        let has_garbage = comparison.replicas.iter().any(|one| !one.garbage.is_empty());
        let prefix = if has_extra || has_garbage { "apart from that, " } else { "" };
        text.push_str(&format!("{prefix}all replicas are the same ({method})\n"));
    } else if comparison.replicas.iter().any(ReplicaDiff::is_damaged) {
        text.push_str("`lifeboat replica sync --deep` replaces bad copies with good ones\n");
    } else if comparison.replicas.iter().any(|one| !one.missing.is_empty()) {
        text.push_str("`lifeboat replica sync` brings the replicas up to date\n");
    }
    if has_extra {
        text.push_str(
            "If something was not deleted on purpose, `lifeboat replica sync --from NAME` restores it.\n",
        );
    }
    text
}
