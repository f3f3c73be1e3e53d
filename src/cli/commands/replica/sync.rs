//! `lifeboat replica sync`: brings replicas back in sync, whatever caused them to differ.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::ids::PackName;
use crate::base::limits;
use crate::base::monitor::{Event, Monitor as _};
use crate::base::role::Role;
use crate::cli::commands::replica::{SyncArgs, status};
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::{opening, replicas};
use crate::health::record::{Figures, Replica};
use crate::index::rows::PackRow;
use crate::maintain::minority;
use crate::repo::copies::{Verdict, verdict};
use crate::repo::slots::removal;
use crate::repo::spare;
use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::replicas::{FillContext, Filled};
use crate::text::{escape, format};

/// The result of syncing one replica.
#[derive(Serialize)]
struct Synced {
    name: String,
    /// True if the replica now has every object.
    is_complete: bool,
    copied_objects: u64,
    copied_bytes: u64,
    /// Objects copied, unverified, from the only reachable copy.
    uncompared_objects: u64,
    deleted_objects: u64,
    /// Objects that the replica still lacks.
    left_objects: u64,
    /// The first few failures.
    failures: Vec<String>,
}

/// An object that could not be repaired.
#[derive(Serialize)]
struct Unrepaired {
    key: String,
    why: &'static str,
}

/// The damaged objects found by `--deep`, split by whether they were repaired.
#[derive(Default)]
struct Healed {
    repaired: Vec<String>,
    unrepaired: Vec<Unrepaired>,
}

pub fn run(args: &SyncArgs, context: &Context, figures: &mut Figures) -> CommandResult {
    let choice = context.repository(None)?;
    let names: Vec<&str> = choice.replicas.iter().map(|spec| spec.name.as_str()).collect();
    if names.is_empty() {
        return Err(replicas::no_replicas());
    }
    if let Some(unknown) = args.names.iter().chain(&args.from).find(|name| !names.contains(&name.as_str())) {
        return Err(Failure::usage(format!("there is no replica `{unknown}`"))
            .hint(format!("there are: {}", names.join(", "))));
    }
    let client = replicas::open_all(context, &choice, &|name| args.names.iter().any(|one| one == name))?;
    replicas::meet(&client, &args.names);
    // Replay key slot removals first, so that the sync cannot copy removed slots back.
    for slot in removal::repeat(&client)? {
        context.output.note(&format!(
            "key slot {} was removed before, and a replica still had it",
            escape::text(&slot)
        ));
    }
    let mut synced = sync(args, context, &client)?;
    let healed = if args.deep { heal(context)? } else { Healed::default() };
    if !healed.repaired.is_empty() && synced.iter().any(|one| !one.is_complete) {
        // Sync again, now that differing copies have been repaired.
        let before = std::mem::replace(&mut synced, sync(args, context, &client)?);
        for (one, before) in synced.iter_mut().zip(before) {
            one.copied_objects += before.copied_objects;
            one.copied_bytes += before.copied_bytes;
            one.uncompared_objects += before.uncompared_objects;
            one.deleted_objects += before.deleted_objects;
        }
    }
    if args.names.is_empty() {
        let replica = |one: &Synced| Replica {
            name: one.name.clone(),
            is_up: one.failures.is_empty(),
            missing_objects: one.left_objects,
        };
        figures.replicas = Some(synced.iter().map(replica).collect());
    }
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.replica-sync/1",
            replicas: &synced,
            repaired: &healed.repaired,
            unrepaired: &healed.unrepaired,
        })?;
    } else {
        // Unreachable replicas are reported in a warning instead.
        let away = replicas::unreachable(&client);
        let reached: Vec<&Synced> =
            synced.iter().filter(|one| away.iter().all(|other| other.name != one.name)).collect();
        context.output.text(&told(args, &reached, &healed))?;
    }
    replicas::warn(context, &client, None);
    Ok(if !healed.unrepaired.is_empty() {
        Outcome::Told(ErrorKind::Damage)
    } else if synced.iter().all(|one| one.is_complete) {
        Outcome::Done
    } else {
        Outcome::Told(ErrorKind::Degraded)
    })
}

fn sync(args: &SyncArgs, context: &Context, client: &Client) -> Result<Vec<Synced>, Failure> {
    let members = replicas::set_of(client)?.members();
    let which: Vec<usize> = (0..members.len())
        .filter(|at| args.names.is_empty() || args.names.contains(&members[*at].spec.name))
        .collect();
    let compared = status::compare(context, client, false)?;
    let from = compared.replicas.iter().filter(|one| Some(&one.name) == args.from.as_ref());
    let asked = from.flat_map(|one| one.extra.iter().chain(&one.unjudged));
    let also: BTreeSet<String> =
        compared.replicas.iter().flat_map(|one| &one.missing).chain(asked).cloned().collect();
    // Extra objects that are not copied may be the last copies of data that the other replicas lost.
    let is_sure = compared.extra().difference(&also).all(|key| !minority::holds_data(key));
    if !is_sure {
        context
            .output
            .warning("data that may have been deleted is not copied; see `lifeboat replica status`");
    }
    let interrupt = context.interrupt()?;
    let progress = context.output.progress();
    progress.event(Event::Stage("copying"));
    let filling = FillContext { vouching: spare::VOUCHING, monitor: &progress, interrupt, until: None };
    let filled = client.with_replicas(|set| set.sync(&which, &also, &filling));
    progress.finish();
    let synced = |(at, filled): (usize, Filled)| Synced {
        name: members[at].spec.name.clone(),
        is_complete: is_sure && filled.left_objects == 0 && filled.failures.is_empty() && !interrupt.is_set(),
        copied_objects: filled.copied_objects,
        copied_bytes: filled.copied_bytes,
        uncompared_objects: filled.uncompared_objects,
        deleted_objects: filled.deleted_objects,
        left_objects: filled.left_objects,
        failures: filled.failures,
    };
    Ok(which.into_iter().zip(filled.unwrap_or_default()).map(synced).collect())
}

fn told(args: &SyncArgs, synced: &[&Synced], healed: &Healed) -> String {
    let mut text = String::new();
    for one in synced {
        let name = escape::text(&one.name);
        let left = match one.left_objects {
            0 => String::new(),
            count => format!("; {} still missing", format::count(count)),
        };
        text.push_str(&format!(
            "{name}: {} copied ({}), {} deleted{left}\n",
            format::counted(one.copied_objects, "object", "objects"),
            format::size(one.copied_bytes),
            format::count(one.deleted_objects),
        ));
        if one.uncompared_objects > 0 {
            text.push_str(&format!(
                "    {} from the only reachable copy, unconfirmed; see `lifeboat check --read-data`\n",
                format::counted(one.uncompared_objects, "object", "objects"),
            ));
        }
        for failure in &one.failures {
            text.push_str(&format!("    FAILED {}\n", escape::text(failure)));
        }
    }
    if args.deep {
        let count = healed.repaired.len() as u64;
        text.push_str(&format!("{} repaired\n", format::counted(count, "damaged copy", "damaged copies")));
        for one in &healed.unrepaired {
            text.push_str(&format!("NOT repaired: {} ({})\n", escape::text(&one.key), one.why));
        }
    }
    text
}

/// Reads all copies of everything, and replaces bad ones with good ones.
fn heal(context: &Context) -> Result<Healed, Failure> {
    let indexed = opening::repository(context, None, Role::Restorer)?.load_index()?;
    let client = indexed.repository().client();
    let packs: HashMap<PackName, PackRow> =
        indexed.index().packs().into_iter().map(|row| (row.name, row)).collect();
    let comparison = status::compare(context, client, true)?;
    let uneven: BTreeSet<&String> =
        comparison.replicas.iter().flat_map(|one| one.different.iter().chain(&one.unreadable)).collect();
    let mut healed = Healed::default();
    for name in uneven {
        let Ok(key) = Key::new(name.clone()) else { continue };
        let spares = spares(client, &key);
        let judge = |body: &Bytes| match spares.is_empty() {
            true => verdict(indexed.repository().keyring(), &|pack| packs.get(pack).copied(), &key, body),
            false if spares.contains(body) => Verdict::Good,
            false => Verdict::Bad,
        };
        match heal_one(client, &key, &judge) {
            Ok(()) => healed.repaired.push(name.clone()),
            Err(why) => healed.unrepaired.push(Unrepaired { key: name.clone(), why }),
        }
    }
    Ok(healed)
}

/// The contents of `key` according to each of its intact spare copies.
fn spares(client: &Client, key: &Key) -> Vec<Bytes> {
    let mut found = Vec::new();
    if let Some(name) = (spare::VOUCHING.spare_of)(key) {
        client.each_copy(&name, limits::SNAPSHOT_MAX_BYTES, |copy| {
            found.extend(spare::decode(key, &copy));
            false
        });
    }
    found
}

/// Overwrites bad copies of `key` with a verified copy, or with the majority's if unverifiable.
fn heal_one(client: &Client, key: &Key, judge: &dyn Fn(&Bytes) -> Verdict) -> Result<(), &'static str> {
    let max = limits::PACK_MAX_BYTES;
    let mut copies: Vec<Bytes> = Vec::new();
    client.each_copy(key, max, |body| {
        copies.push(body);
        false
    });
    let total = copies.len();
    let verdicts: Vec<Verdict> = copies.iter().map(judge).collect();
    let good: Vec<&Bytes> = copies
        .iter()
        .zip(&verdicts)
        .filter(|(_, one)| **one == Verdict::Good)
        .map(|(body, _)| body)
        .collect();
    let votes = |body: &Bytes| copies.iter().filter(|other| *other == body).count();
    let chosen = match good.first() {
        // After racing writes, several copies may verify; the copy held by a majority won the race.
        Some(first) => match good.iter().find(|body| votes(body) * 2 > total) {
            Some(most) => most,
            None if good.iter().all(|body| body == first) => first,
            None => return Err("several copies are valid, but differ, and no majority decides"),
        },
        None if verdicts.contains(&Verdict::Unknown) => {
            match copies.iter().find(|body| votes(body) * 2 > total && total > 2) {
                Some(most) => most,
                None => return Err("no majority shows which copy is right, and this key cannot verify it"),
            }
        }
        None => return Err("all copies are damaged"),
    };
    let chosen = chosen.clone();
    match client.heal(key, max, &|body| *body == chosen) {
        Some(rescued) if rescued.is_everywhere => Ok(()),
        Some(_) => Err("a replica could not be reached, or its copy could not be replaced"),
        None => Err("the good copy can no longer be read"),
    }
}
