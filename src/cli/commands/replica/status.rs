//! `lifeboat replica list` and `status`: the replicas as configured, and their actual state.

use context::Context;
use context::exit::{CommandResult, Failure, Outcome};
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::needs;
use engine::maintain::needs::Needs;
use engine::maintain::replicas::heal;
use engine::repo::census::clearance::Clearance;
use engine::repo::census::kept::Need;
use engine::store::client::Client;
use engine::store::replicas::compare::{Compared, Comparison, Depth};
use engine::store::replicas::spec::ReplicaSpec;
use engine::store::replicas::status::ReplicaState;
use engine::text::table::Table;
use engine::text::{escape, format};
use monitoring::health::record::{Figures, Replica};
use serde::Serialize;

/// Maximum number of objects listed per category in text output.
const NAMED: usize = 5;

pub fn list(context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    if choice.replicas.is_empty() {
        return Err(replicas::no_replicas());
    }
    let required = choice.replicas.iter().filter(|spec| spec.role.as_str() == "required").count();
    let quorum = choice.set.write_quorum.unwrap_or(required / 2 + 1);
    if context.output.json {
        return context.output.document(&object! {
            schema: "lifeboat.replica-list/1",
            write_quorum: quorum,
            read_policy: choice.set.read_policy.as_str(),
            replicas: choice.replicas.iter().map(configured).collect::<Vec<_>>(),
        });
    }
    let mut table = Table::of("NAME  ROLE  ZONE…  #WEIGHT  …URL");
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
    context.output.note(&format!("read policy: {}", choice.set.read_policy.as_str()));
    Ok(Outcome::Done)
}

fn configured(spec: &ReplicaSpec) -> impl Serialize {
    let ReplicaSpec { name, url, zone, role, weight } = spec;
    object! { name, url, zone: zone.as_deref(), role: role.as_str(), weight: *weight }
}

pub fn status(context: &Context, is_deep: bool, figures: &mut Figures) -> CommandResult {
    let choice = context.repository(None)?;
    let (client, config) = opening::in_use(context, &choice)?;
    let set = replicas::set_of(&client)?;
    let compared = compare(context, &client, Depth::deep_if(is_deep))?;
    if compared.objects == 0 {
        config.map_err(|error| Failure::from(&error))?;
    }
    let mut state = set.state();
    for (state, one) in state.replicas.iter_mut().zip(&compared.replicas) {
        state.state = word(state.state, one);
    }
    let replica = |(state, one): (&ReplicaState, &Compared)| Replica {
        name: state.name.clone(),
        is_up: one.is_reachable,
        missing_objects: one.missing.len() as u64,
    };
    figures.replicas = Some(state.replicas.iter().zip(&compared.replicas).map(replica).collect());
    figures.repository_bytes = Some(compared.bytes);
    let outcome = match outcome(&compared) {
        Outcome::Done if state.is_degraded() => Outcome::Told(ErrorKind::Degraded),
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
                Outcome::Done => "ok",
                Outcome::Told(ErrorKind::Damage) => "damaged",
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
        context.output.text(&told(&compared))?;
    }
    Ok(outcome)
}

pub fn compare(context: &Context, client: &Client, depth: Depth) -> Result<Comparison, Failure> {
    Ok(compare_and_clear(context, client, depth)?.0)
}

/// Like [`compare`], but also returns the permission to delete the objects that it classifies as garbage.
pub fn compare_and_clear(
    context: &Context,
    client: &Client,
    depth: Depth,
) -> Result<(Comparison, Option<Clearance>), Failure> {
    replicas::set_of(client)?;
    let interrupt = context.interrupt()?;
    let mut compared = heal::compare(client, depth, &*context.output.progress(), interrupt)?;
    let extra = compared.extra();
    let mut needs = Needs::without_key(&extra);
    if !needs.with(Need::Unknown).is_empty() {
        let opened = opening::repository(context, None, Role::Maintainer);
        match opened.and_then(|repository| Ok(needs::judge_now(&repository, &extra, interrupt)?)) {
            Ok(judged) => needs = judged,
            Err(failure) => context.output.warning(&format!(
                "too few replicas have {}; a maintainer's key is needed to tell loss from deletion: {}",
                format::counted(extra.len() as u64, "object", "objects"),
                failure.message()
            )),
        }
    }
    compared.settle(&needs.with(Need::Needed), &needs.with(Need::Garbage), &needs.with(Need::Optional));
    Ok((compared, needs.clearance))
}

/// Maps a comparison to the command's outcome.
pub fn outcome(comparison: &Comparison) -> Outcome {
    if comparison.replicas.iter().any(Compared::is_damaged) {
        Outcome::Told(ErrorKind::Damage)
    } else if comparison.is_same() && comparison.is_settled() {
        Outcome::Done
    } else {
        Outcome::Told(ErrorKind::Degraded)
    }
}

/// A replica's state in one word: the set's `state`, corrected by the comparison result `one`.
fn word(state: &'static str, one: &Compared) -> &'static str {
    match state {
        _ if !one.is_reachable => "down",
        "ok" if one.is_damaged() => "damaged",
        "ok" if !one.missing.is_empty() => "behind",
        state => state,
    }
}

fn show(context: &Context, states: &[ReplicaState], compared: &[Compared]) -> CommandResult {
    let mut table = Table::of("NAME  ROLE  STATE  #OBJECTS  #SIZE  #MISSING  #QUEUED  LAG");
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
pub fn told(comparison: &Comparison) -> String {
    let mut text = String::new();
    let away: Vec<&str> =
        comparison.replicas.iter().filter(|one| !one.is_reachable).map(|one| one.name.as_str()).collect();
    let unjudged = format!("cannot be judged while {} cannot be reached", away.join(" and "));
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
                let named: Vec<&str> = keys.iter().take(NAMED).map(String::as_str).collect();
                let more = if keys.len() > NAMED { ", …" } else { "" };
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
    if comparison.is_same() {
        let has_garbage = comparison.replicas.iter().any(|one| !one.garbage.is_empty());
        let rest = if has_extra || has_garbage { "apart from that, " } else { "" };
        text.push_str(&format!("{rest}all replicas are the same ({how})\n"));
    } else if comparison.replicas.iter().any(Compared::is_damaged) {
        text.push_str("`lifeboat replica sync --deep` replaces bad copies with good ones\n");
    } else if comparison.replicas.iter().any(|one| !one.missing.is_empty()) {
        text.push_str("`lifeboat replica sync` brings the replicas up to date\n");
    }
    if has_extra {
        text.push_str(
            "If something was not deleted on purpose, `lifeboat replica sync --from NAME` brings it back.\n",
        );
    }
    text
}
