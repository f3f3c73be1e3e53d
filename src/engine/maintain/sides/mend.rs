//! Writes reconstructed objects back, and adds sidecars to objects that lack them.
//!
//! Each object is finished by itself, so an interrupted run has lost nothing. What is written back is proven to be the
//! object, so the damaged bytes are not quarantined: they would only fill a failing disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;

use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::base::time::Timestamp;
use crate::base::{budget, limits};
use crate::maintain::budget::Budget;
use crate::maintain::collect::error::CollectError;
use crate::maintain::sides::{Condition, Examiner, Sizes, inventory};
use crate::pack::reader::pack_name;
use crate::repo::objects::copies::has_copies;
use crate::repo::read::IndexedRepository;
use crate::repo::read::damage::KnownDamage;
use crate::repo::validity::epoch_store;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::side::layout::Layout;
use crate::store::side::share::Share;
use crate::store::side::{self, file};
use crate::sys::parallel::{self, lock};

const MEMORY_MAX_BYTES: u64 = 512 << 20;

/// The objects that are read. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// Those that were found damaged.
    Damaged,
    /// Those that lack a sidecar.
    Unprotected,
    /// All that have one.
    All,
}

#[derive(Clone, Copy)]
pub struct MendRequest<'a> {
    /// Keys of objects or of their sidecars.
    pub damaged: &'a BTreeSet<Key>,
    pub reach: Reach,
    /// After this, only what is `damaged` is read.
    pub until: Option<Instant>,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
}

#[derive(Debug, Default)]
pub struct MendReport {
    /// Objects and sidecars that were repaired.
    pub mended: BTreeSet<Key>,
    /// Those that could not be written.
    pub failed: BTreeMap<Key, StoreError>,
    /// Objects with more damage than their sidecars cover.
    pub lost: BTreeSet<Key>,
    pub sides_added: u64,
    /// Why no more sidecars were added.
    pub refusal: Option<StoreError>,
}

impl MendReport {
    /// Brings the `known` damage up to date. The next check finds out what a lost object costs.
    pub fn update(&self, known: &mut KnownDamage, now: Timestamp) {
        for key in &self.mended {
            known.mended.repaired(key.as_str(), now);
            known.log.remove(key.as_str());
            known.packs.retain(|name, _| Some(*name) != pack_name(key.as_str()));
        }
        self.failed.keys().for_each(|key| known.mended.found(key.as_str(), now));
        for key in &self.lost {
            if let Some(name) = pack_name(key.as_str()) {
                known.packs.entry(name).or_default();
            } else if key.kind() == ObjectKind::Log {
                known.log.entry(key.to_string()).or_insert_with(|| "it cannot be mended".into());
            }
        }
    }
}

/// Repairs the objects in the scope of `request`, the damaged objects first. After an interrupt, it returns what it has
/// done.
pub fn mend(indexed: &IndexedRepository, request: &MendRequest<'_>) -> Result<MendReport, CollectError> {
    let examiner = Examiner::new(indexed);
    let work = choose(&examiner, request)?;
    let (monitor, report) = (request.monitor, Mutex::new(MendReport::default()));
    let bytes_of = |sizes: &Sizes| sizes.object.max(sizes.side).unwrap_or(0);
    monitor.event(Event::Stage("mending and adding parity"));
    let bytes = work.iter().map(|(.., sizes)| bytes_of(sizes)).fold(0, u64::saturating_add);
    monitor.event(Event::Total { files: work.len() as u64, bytes });
    let memory = Budget::new(MEMORY_MAX_BYTES.min(budget::Budget::of_process().limit_bytes() / 2));
    let threads = examiner.client().at_once(work.len()).max(parallel::workers(0));
    parallel::try_map(threads, &work, |(reach, key, sizes)| {
        let _held = memory.take(bytes_of(sizes).saturating_mul(2));
        // The other replicas may still take it.
        let is_refused =
            sizes.side.is_none() && !has_copies(examiner.client()) && lock(&report).refusal.is_some();
        let is_late = request.until.is_some_and(|until| Instant::now() >= until);
        if !request.interrupt.is_set() && (*reach == Reach::Damaged || !is_late && !is_refused) {
            monitor.event(Event::Current(key.as_str()));
            mend_one(&examiner, key, &report)?;
            monitor.event(Event::Advance { files: 1, bytes: bytes_of(sizes) });
        }
        Ok::<_, StoreError>(())
    })?;
    Ok(report.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// The objects to read, each with the reason, in the order of the reasons.
fn choose(
    examiner: &Examiner<'_>,
    request: &MendRequest<'_>,
) -> Result<Vec<(Reach, Key, Sizes)>, CollectError> {
    let client = examiner.client();
    let going = epoch_store::standing(client, examiner.indexed.repository().keyring())?.excluded;
    let reason = |(key, sizes): (Key, Sizes)| {
        let reach = if side::key_of(&key).iter().chain([&key]).any(|key| request.damaged.contains(key)) {
            Reach::Damaged
        } else if examiner.is_unprotected(&key, sizes, &going) {
            Reach::Unprotected
        } else {
            sizes.object.and(sizes.side).map(|_| Reach::All)?
        };
        (reach <= request.reach).then_some((reach, key, sizes))
    };
    let mut work: Vec<_> = inventory(&client.list("")?).into_iter().filter_map(reason).collect();
    work.sort_by_key(|(reach, ..)| *reach);
    Ok(work)
}

/// Fails only if the store cannot be read.
fn mend_one(examiner: &Examiner<'_>, key: &Key, report: &Mutex<MendReport>) -> Result<(), StoreError> {
    let note = |key: Key, written: Result<(), StoreError>| match written {
        Ok(()) => lock(report).mended.extend([key]),
        Err(error) => lock(report).failed.extend([(key, error)]),
    };
    let mut condition = examiner.examine(key)?;
    if let Condition::Mendable(object) = condition {
        let written = write_back(examiner, key, object);
        // This reads it back, and shows whether its sidecar is damaged too.
        condition = if written.is_ok() { examiner.examine(key)? } else { Condition::Unjudged };
        let is_damaged = matches!(condition, Condition::Mendable(_) | Condition::Lost);
        note(key.clone(), if is_damaged { Err(does_not_hold(examiner, key)) } else { written });
    }
    match condition {
        Condition::SideDamaged(object) => {
            side::key_of(key).into_iter().for_each(|side| note(side, write_side(examiner, key, &object)));
        }
        Condition::Unprotected(object) => match write_side(examiner, key, &object) {
            Ok(()) => lock(report).sides_added += 1,
            Err(error) => lock(report).refusal = Some(error),
        },
        Condition::Lost => lock(report).lost.extend([key.clone()]),
        Condition::Sound
        | Condition::Mendable(_)
        | Condition::Disputed
        | Condition::Gone
        | Condition::Unjudged => {}
    }
    Ok(())
}

fn write_back(examiner: &Examiner<'_>, key: &Key, object: Bytes) -> Result<(), StoreError> {
    let client = examiner.client();
    // This leaves intact replicas alone.
    if client.heal(key, limits::PACK_MAX_BYTES, &|copy| *copy == object).is_some() {
        return Ok(());
    }
    match client.put(key, object.clone()) {
        // A role may create what it may not replace.
        Err(_) if client.stat(key).is_err_and(|error| error.is_not_found()) => {
            client.create_alone(key, object)
        }
        written => written,
    }
}

fn write_side(examiner: &Examiner<'_>, key: &Key, object: &[u8]) -> Result<(), StoreError> {
    let (client, size) = (examiner.client(), object.len() as u64);
    // Existing parity is maintained, even if this machine adds none.
    let usual = || Layout::choose(examiner.side_for(key)?, Share::USUAL, size);
    let Some(layout) = examiner.layout(key, size).or_else(usual) else { return Ok(()) };
    let body = file::encode(layout, object);
    client.store_side(key, body.clone())?;
    if let Some(replica) =
        client.store().replicas().and_then(|all| all.set().refusing_sides().next()?.store())
    {
        return Err(StoreError::Denied {
            location: replica.location(),
            key: side::PREFIX.into(),
            action: "create",
            said: "".into(),
        });
    }
    if client.get_side(key, size)? == Some(body) { Ok(()) } else { Err(does_not_hold(examiner, key)) }
}

fn does_not_hold(examiner: &Examiner<'_>, key: &Key) -> StoreError {
    let source = std::io::Error::other("the store gives back other bytes than were written");
    StoreError::Io { location: examiner.client().location(), key: key.to_string(), action: "mend", source }
}
