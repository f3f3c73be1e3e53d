//! Replaces damaged copies with good ones from other replicas, for `replica sync --deep` and `repair`.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use serde::Serialize;

use crate::base::ids::{ChunkKind, PackName};
use crate::base::limits;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::index::rows::PackRow;
use crate::maintain::collect::error::CollectError;
use crate::pack::reader::is_meta_name;
use crate::repo::objects::copies::{Verdict, verdict};
use crate::repo::objects::spare;
use crate::repo::open::Repository;
use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::replicas::compare::{Comparison, Depth};

/// Why an object could not be repaired.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    AllDamaged,
    Other(&'static str),
}

/// An object that could not be repaired.
#[derive(Serialize)]
pub struct Unrepaired {
    pub key: String,
    pub why: &'static str,
    /// True if no replica has a good copy.
    #[serde(skip)]
    pub is_lost: bool,
}

/// The damaged objects found, split by whether they were repaired.
#[derive(Default)]
pub struct Healed {
    pub repaired: Vec<String>,
    pub unrepaired: Vec<Unrepaired>,
}

/// Compares the copies to this `depth`, and replaces bad ones with good ones; packs need a restorer's key.
/// Each bad copy is first handed to `keep`, which returns false if it must not be replaced.
pub fn heal(
    repository: &Repository,
    depth: Depth,
    is_dry_run: bool,
    (monitor, interrupt): (&dyn Monitor, &Interrupt),
    keep: &mut dyn FnMut(&Key, &Bytes) -> bool,
) -> Result<Healed, CollectError> {
    let indexed = repository.clone().load_index()?;
    let client = indexed.repository().client();
    let packs: HashMap<PackName, PackRow> =
        indexed.index().packs().into_iter().map(|row| (row.name, row)).collect();
    let comparison = compare(client, depth, monitor, interrupt)?;
    let uneven: BTreeSet<&String> =
        comparison.replicas.iter().flat_map(|one| one.different.iter().chain(&one.unreadable)).collect();
    let mut healed = Healed::default();
    for name in uneven {
        let Ok(key) = Key::new(name.clone()) else { continue };
        let spares = spares(client, &key);
        // A pack that is not in the index is verified by its own directory.
        let row = |name: &PackName, body: &Bytes| {
            let kind = if is_meta_name(name) { ChunkKind::Meta } else { ChunkKind::Data };
            packs.get(name).copied().unwrap_or(PackRow { name: *name, kind, sealed_len: body.len() as u64 })
        };
        let judge = |body: &Bytes| match spares.is_empty() {
            true => verdict(indexed.repository().keyring(), &|name| Some(row(name, body)), &key, body),
            false if spares.contains(body) => Verdict::Good,
            false => Verdict::Bad,
        };
        match good_copy(client, &key, &judge).and_then(|good| {
            if is_dry_run { Ok(()) } else { spread(client, &key, &good, keep).map_err(Obstacle::Other) }
        }) {
            Ok(()) => healed.repaired.push(name.clone()),
            Err(obstacle) => {
                let why = if let Obstacle::Other(why) = obstacle { why } else { "all copies are damaged" };
                let is_lost = obstacle == Obstacle::AllDamaged;
                healed.unrepaired.push(Unrepaired { key: name.clone(), why, is_lost });
            }
        }
    }
    Ok(healed)
}

/// Compares the replicas of `client` to this `depth`. A single store has nothing to compare.
pub fn compare(
    client: &Client,
    depth: Depth,
    monitor: &dyn Monitor,
    interrupt: &Interrupt,
) -> Result<Comparison, CollectError> {
    monitor.event(Event::Stage("comparing"));
    let compared = client.with_replicas(|set| set.compare(depth, monitor, interrupt));
    if interrupt.is_set() { Err(CollectError::Interrupted) } else { Ok(compared.unwrap_or_default()) }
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

/// A verified copy of `key`.
fn good_copy(client: &Client, key: &Key, judge: &dyn Fn(&Bytes) -> Verdict) -> Result<Bytes, Obstacle> {
    let mut copies: Vec<Bytes> = Vec::new();
    client.each_copy(key, limits::PACK_MAX_BYTES, |body| {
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
            None => {
                return Err(Obstacle::Other("several copies are valid, but differ, and no majority decides"));
            }
        },
        // A majority proves nothing: a damaged copy may have been copied, or a power cut has hit two disks.
        None if verdicts.contains(&Verdict::Unknown) => {
            return Err(Obstacle::Other("this key cannot tell which copy is right; use a restorer's"));
        }
        None => return Err(Obstacle::AllDamaged),
    };
    Ok(Bytes::clone(chosen))
}

/// Overwrites every other copy of `key` with `good`.
fn spread(
    client: &Client,
    key: &Key,
    good: &Bytes,
    keep: &mut dyn FnMut(&Key, &Bytes) -> bool,
) -> Result<(), &'static str> {
    let mut is_kept = true;
    client.each_copy(key, limits::PACK_MAX_BYTES, |body| {
        is_kept &= body == good || keep(key, &body);
        false
    });
    if !is_kept {
        return Err("a bad copy cannot be kept aside");
    }
    match client.heal(key, limits::PACK_MAX_BYTES, &|body| body == good) {
        Some(rescued) if rescued.is_everywhere => Ok(()),
        Some(_) => Err("a replica could not be reached, or its copy could not be replaced"),
        None => Err("the good copy can no longer be read"),
    }
}
