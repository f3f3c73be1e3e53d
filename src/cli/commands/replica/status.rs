//! `lifeboat replica list` and `status`: the replicas as configured, and their actual state.

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::needs;
use engine::maintain::needs::ObjectNeeds;
use engine::maintain::replicas::heal;
use engine::repo::status::permit::PrunePermit;
use engine::repo::status::retained::ObjectNeed;
use engine::store::client::Client;
use engine::store::replicas::compare::{CompareDepth, ReplicaComparison, ReplicaDiff};
use engine::store::replicas::spec::ReplicaSpec;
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
        return Err(replicas::no_replicas());
    }
    let required = choice.replicas.iter().filter(|spec| spec.role.as_str() == "required").count();
    let quorum = choice.replica_options.write_quorum.unwrap_or(required / 2 + 1);
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.replica-list/1",
            write_quorum: quorum,
            read_policy: choice.replica_options.read_policy.as_str(),
            replicas: choice.replicas.iter().map(configured).collect::<Vec<_>>(),
        });
    }
    let mut table = TextTable::from_header("NAME  ROLE  ZONE…  #WEIGHT  …URL");
    for spec in &choice.replicas {
        table.row([
            spec.name.clone(),
            spec.role.as_str().into(),
            spec.zone.clone().unwrap_or_default(),
            spec.weight.to_string(),
            spec.url.clone(),
        ]);
    }
    context.output.table(&table)?;
    context.output.note(&format!("a write succeeds when {quorum} of {required} required replicas have it"));
    context.output.note(&format!("read policy: {}", choice.replica_options.read_policy.as_str()));
    Ok(CommandOutcome::Done)
}

fn configured(spec: &ReplicaSpec) -> impl Serialize {
    let ReplicaSpec { name, url, zone, role, weight } = spec;
    object! { name, url, zone: zone.as_deref(), role: role.as_str(), weight: *weight }
}

pub(crate) fn status(context: &Context, is_deep: bool, metrics: &mut RunMetrics) -> CommandResult {
    let choice = context.repository(None)?;
    let (client, config) = opening::store_and_config(context, &choice)?;
    let set = replicas::set_of(&client)?;
    let compared = compare(context, &client, CompareDepth::deep_if(is_deep))?;
    if compared.objects == 0 {
        config.map_err(|error| Failure::from(&error))?;
    }
    let mut state = set.state();
    for (state, one) in state.replicas.iter_mut().zip(&compared.replicas) {
        state.state = state_label(state.state, one);
    }
    let replica = |(state, one): (&ReplicaState, &ReplicaDiff)| ReplicaHealth {
        name: state.name.clone(),
        is_up: one.is_reachable,
        missing_objects: one.missing.len() as u64,
    };
    metrics.replicas = Some(state.replicas.iter().zip(&compared.replicas).map(replica).collect());
    metrics.repository_bytes = Some(compared.bytes);
    let outcome = match outcome(&compared) {
        CommandOutcome::Done if state.is_degraded() => CommandOutcome::Reported(ErrorKind::Degraded),
        outcome => outcome,
    };
    if context.output.json {
        let pairs = state.replicas.iter().zip(&compared.replicas);
        let standing = pairs.map(|(state, one)| {
            object! {
                #[serde(flatten)] state,
                reachable: one.is_reachable,
                objects: one.is_reachable.then_some(one.objects),
                bytes: one.is_reachable.then_some(one.bytes),
                missing: one.is_reachable.then_some(one.missing.as_slice()),
                extra: &one.extra,
                garbage: &one.garbage,
                unjudged: &one.unjudged,
                different: &one.different,
                unreadable: &one.unreadable,
                cold: one.cold,
                missing_objects: one.missing.len(),
                extra_objects: one.extra.len() + one.garbage.len() + one.unjudged.len(),
                different_objects: one.different.len(),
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
            objects: compared.objects,
            bytes: compared.bytes,
            is_deep,
            replicas: standing.collect::<Vec<_>>(),
        })?;
    } else {
        show(context, &state.replicas, &compared.replicas)?;
        context.output.text(&summary(&compared))?;
    }
    Ok(outcome)
}

pub(crate) fn compare(
    context: &Context,
    client: &Client,
    depth: CompareDepth,
) -> Result<ReplicaComparison, Failure> {
    Ok(compare_with_clearance(context, client, depth)?.0)
}

/// Like [`compare`], but also returns the permission to delete the objects that it classifies as garbage.
pub(crate) fn compare_with_clearance(
    context: &Context,
    client: &Client,
    depth: CompareDepth,
) -> Result<(ReplicaComparison, Option<PrunePermit>), Failure> {
    replicas::set_of(client)?;
    let interrupt = context.interrupt()?;
    let mut compared = heal::compare(client, depth, &*context.output.progress(), interrupt)?;
    let extra = compared.extra();
    let mut needs = ObjectNeeds::without_key(&extra);
    if !needs.with(ObjectNeed::Unknown).is_empty() {
        let opened = opening::repository(context, None, Role::Maintainer);
        match opened.and_then(|repository| Ok(needs::classify_now(&repository, &extra, interrupt)?)) {
            Ok(judged) => needs = judged,
            Err(failure) => context.output.warning(&format!(
                "too few replicas have {}; a maintainer's key is needed to tell loss from deletion: {}",
                format::counted(extra.len() as u64, "object", "objects"),
                failure.message()
            )),
        }
    }
    compared.classify_extra(
        &needs.with(ObjectNeed::Needed),
        &needs.with(ObjectNeed::Garbage),
        &needs.with(ObjectNeed::Optional),
    );
    Ok((compared, needs.permit))
}

/// Maps a comparison to the command's outcome.
pub(crate) fn outcome(comparison: &ReplicaComparison) -> CommandOutcome {
    if comparison.replicas.iter().any(ReplicaDiff::is_damaged) {
        CommandOutcome::Reported(ErrorKind::Damage)
    } else if comparison.is_in_sync() && comparison.is_classified() {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Degraded)
    }
}

/// A replica's state in one word: the set's `state`, corrected by the comparison result `one`.
fn state_label(state: &'static str, one: &ReplicaDiff) -> &'static str {
    match state {
        _ if !one.is_reachable => "down",
        "ok" if one.is_damaged() => "damaged",
        "ok" if !one.missing.is_empty() => "behind",
        state => state,
    }
}

fn show(context: &Context, states: &[ReplicaState], compared: &[ReplicaDiff]) -> CommandResult {
    let mut table = TextTable::from_header("NAME  ROLE  STATE  #OBJECTS  #SIZE  #MISSING  #QUEUED  LAG");
    for (state, one) in states.iter().zip(compared) {
        let lag = std::time::Duration::from_secs(state.lag_seconds);
        let known = |text: String| if one.is_reachable { text } else { "?".into() };
        table.row([
            state.name.clone(),
            state.role.into(),
            state.state.into(),
            known(format::count(one.objects)),
            known(format::size(one.bytes)),
            known(format::count(one.missing.len() as u64)),
            format::count(state.queued_objects),
            if state.queued_objects > 0 { format::duration(lag) } else { String::new() },
        ]);
    }
    context.output.table(&table)
}

/// A human-readable summary of the differences, with advice.
pub(crate) fn summary(comparison: &ReplicaComparison) -> String {
    let mut text = String::new();
    let away: Vec<&str> =
        comparison.replicas.iter().filter(|one| !one.is_reachable).map(|one| one.name.as_str()).collect();
    let unjudged = format!("cannot be evaluated while {} cannot be reached", away.join(" and "));
    for one in &comparison.replicas {
        let mut line = |what: String| {
            text.push_str(&escape::text(&format!("{}: {what}", one.name)));
            text.push('\n');
        };
        if let Some(error) = &one.error {
            line(format!("not reachable: {error}"));
            continue;
        }
        for (keys, what) in [
            (&one.missing, "missing"),
            (&one.different, "different from most copies"),
            (&one.unreadable, "unreadable"),
            (&one.extra, "deleted, or lost, on the others"),
            (&one.unjudged, unjudged.as_str()),
        ] {
            if !keys.is_empty() {
                let named: Vec<&str> = keys.iter().take(OBJECTS_SHOWN).map(String::as_str).collect();
                let more = if keys.len() > OBJECTS_SHOWN { ", …" } else { "" };
                let count = format::counted(keys.len() as u64, "object", "objects");
                line(format!("{count} {what} ({}{more})", named.join(", ")));
            }
        }
        if !one.garbage.is_empty() {
            let count = format::counted(one.garbage.len() as u64, "object", "objects");
            line(format!("{count} that no snapshot needs, left for `lifeboat prune` to delete"));
        }
        if one.cold > 0 {
            line(format!("{} in cold storage not compared", format::counted(one.cold, "object", "objects")));
        }
    }
    let how = if comparison.is_deep { "contents compared" } else { "listings and sizes compared" };
    let has_extra = comparison.replicas.iter().any(|one| !one.extra.is_empty());
    if comparison.is_in_sync() {
        let has_garbage = comparison.replicas.iter().any(|one| !one.garbage.is_empty());
        let rest = if has_extra || has_garbage { "apart from that, " } else { "" };
        text.push_str(&format!("{rest}all replicas are the same ({how})\n"));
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
