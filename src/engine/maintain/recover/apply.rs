//! Carries out a plan: in the store itself, or by copying the result to another store.
//!
//! A deleted object is recovered by removing its delete markers, which costs nothing. If it was overwritten, or the
//! markers cannot be removed, its valid version is read and written again. Planted objects get a delete marker.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::base::monitor::Event;
use crate::maintain::budget::Budget;
use crate::maintain::lock::extend::{ObjectFailure, failure};
use crate::maintain::lock::{Context, Place, for_all};
use crate::maintain::recover::RecoverError;
use crate::maintain::recover::history::{Change, Stack};
use crate::maintain::recover::plan::Plan;
use crate::pack::reader::pack_name;
use crate::repo::census::clearance::Versioned;
use crate::repo::config::Config;
use crate::repo::keys::slots;
use crate::repo::objects::copies::{Verdict, verdict};
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::Rank;
use crate::store::side;

/// Maximum bytes of objects in memory; a larger object is processed alone.
const BUDGET_BYTES: u64 = 512 << 20;

#[derive(Debug, Default)]
pub struct Recovered {
    /// Objects that came back by the removal of their markers.
    pub unhidden: u64,
    pub rewritten: u64,
    pub rewritten_bytes: u64,
    /// Planted objects that are now behind a marker.
    pub hidden: u64,
    /// The objects that are back.
    pub keys: Vec<Key>,
    pub troubles: Vec<ObjectFailure>,
}

#[derive(Debug, Default)]
pub struct Copied {
    pub objects: u64,
    pub bytes: u64,
    /// Objects that already existed with the same contents.
    pub present: u64,
    pub troubles: Vec<ObjectFailure>,
}

enum Done {
    Unhidden,
    Rewritten(u64),
    Hidden,
    Nothing,
}

/// Groups `items` so that no object appears before those that it refers to.
fn by_rank<T>(items: impl Iterator<Item = T>, key: impl Fn(&T) -> &Key) -> impl Iterator<Item = Vec<T>> {
    let mut groups: BTreeMap<Rank, Vec<T>> = BTreeMap::new();
    items.for_each(|item| groups.entry(key(&item).kind().traits().rank).or_default().push(item));
    groups.into_values()
}

impl Plan {
    /// Undoes the changes in the store `at`, which keeps versions.
    pub fn apply(&self, at: usize, context: &Context<'_>) -> Result<Recovered, RecoverError> {
        let place = &self.history.places[at];
        self.lock_like_the_repository(&place.client)?;
        let (budget, versioned) = (Budget::new(BUDGET_BYTES), Versioned::of(&place.client));
        context.monitor.event(Event::Stage("bringing back"));
        let mut done = Recovered::default();
        for group in by_rank(self.steps(at), |(stack, _)| stack.key()) {
            let work = |(stack, change): &(&Stack, Change)| match (change, &versioned) {
                (Change::Planted, Some(versioned)) => versioned.hide(stack.key()).map(|()| Done::Hidden),
                // The final verification reports it if it does any harm.
                (Change::Planted, None) => Ok(Done::Nothing),
                _ => self.bring_back(place, stack, &budget),
            };
            for ((stack, change), result) in group.iter().zip(for_all(&group, context, work)?) {
                done.keys.extend((result.is_ok() && *change != Change::Planted).then(|| stack.key().clone()));
                match result {
                    Ok(Done::Unhidden) => done.unhidden += 1,
                    Ok(Done::Rewritten(bytes)) => {
                        done.rewritten += 1;
                        done.rewritten_bytes += bytes;
                    }
                    Ok(Done::Hidden) => done.hidden += 1,
                    Ok(Done::Nothing) => {}
                    Err(error) => done.troubles.push(failure(stack.key(), &error)),
                }
            }
        }
        Ok(done)
    }

    fn lock_like_the_repository(&self, client: &Client) -> Result<(), StoreError> {
        let config = Config::load(&self.history.view(|key| !key.kind().traits().is_bulk)?);
        config
            .ok()
            .and_then(|config| config.lock_policy())
            .into_iter()
            .for_each(|policy| client.lock_as_recorded(policy));
        Ok(())
    }

    fn bring_back(&self, place: &Place, stack: &Stack, budget: &Budget) -> Result<Done, StoreError> {
        let is_unremoved =
            slots::slot_name(stack.key().as_str()).is_some_and(|slot| self.unremoved.contains(slot));
        if stack.above().iter().all(|one| one.is_marker) && !is_unremoved && unhide(place, stack)? {
            return Ok(Done::Unhidden);
        }
        let _held = budget.take(stack.sound().map_or(0, |sound| sound.size));
        let Some((at, body)) = self.read_sound(stack)? else { return Ok(Done::Nothing) };
        if at == 0 {
            return Ok(Done::Nothing);
        }
        let bytes = body.len() as u64;
        match place.client.put(stack.key(), body.clone()) {
            // A role's policy allows only conditional writes, which succeed above a marker.
            Err(StoreError::Denied { .. }) if stack.versions[0].is_marker => {
                place.client.create_alone(stack.key(), body)?
            }
            written => written?,
        }
        Ok(Done::Rewritten(bytes))
    }

    /// Reads the valid version of `stack`. For a pack with several versions, that is the first whose chunks verify: the
    /// oldest may have been repaired from a replica.
    fn read_sound(&self, stack: &Stack) -> Result<Option<(usize, Bytes)>, StoreError> {
        let Some(sound) = stack.sound else { return Ok(None) };
        let (first, distinct) = (self.history.read_version(stack, sound)?, stack.distinct());
        let name = pack_name(stack.key().as_str()).filter(|_| distinct.len() > 1);
        if let Some((indexed, name)) = self.indexed.as_ref().zip(name) {
            let row = indexed.index().packs().into_iter().find(|row| row.name == name);
            let judge = |body: &Bytes| verdict(indexed.repository().keyring(), &|_| row, stack.key(), body);
            let others = distinct.into_iter().filter(|at| *at != sound);
            for at in others.filter(|at| Some(stack.versions[*at].size) == row.map(|row| row.sealed_len)) {
                let body = self.history.read_version(stack, at)?;
                if judge(&body) == Verdict::Good && judge(&first) == Verdict::Bad {
                    return Ok(Some((at, body)));
                }
            }
        }
        Ok(Some((sound, first)))
    }

    /// Copies the recovered repository to `target`. What is there already is skipped, so that it can resume.
    pub fn copy(&self, target: &Client, context: &Context<'_>) -> Result<Copied, RecoverError> {
        let objects = self.history.objects.keys().filter(|key| self.has(key));
        let stacks = objects.filter_map(|key| self.history.sound_of(key.as_str()).next());
        context.monitor.event(Event::Stage("copying"));
        let (budget, mut copied) = (Budget::new(BUDGET_BYTES), Copied::default());
        for group in by_rank(stacks, |stack| stack.key()) {
            let work = |stack: &&Stack| self.copy_one(stack, target, &budget);
            for (stack, result) in group.iter().zip(for_all(&group, context, work)?) {
                match result {
                    Ok(Some(bytes)) => {
                        (copied.objects, copied.bytes) = (copied.objects + 1, copied.bytes + bytes)
                    }
                    Ok(None) => copied.present += 1,
                    Err(error) => copied.troubles.push(failure(stack.key(), &error)),
                }
            }
        }
        Ok(copied)
    }

    /// Returns the bytes copied; `None` if `target` has the same contents already.
    fn copy_one(&self, stack: &Stack, target: &Client, budget: &Budget) -> Result<Option<u64>, StoreError> {
        let key = stack.key();
        let there = match target.stat(key) {
            Ok(there) => Some(there.size),
            Err(StoreError::NotFound { .. }) => None,
            Err(error) => return Err(error),
        };
        let size = stack.sound().map_or(0, |sound| sound.size);
        let _held = budget.take(size.saturating_mul(if there.is_some() { 2 } else { 1 }));
        let Some((_, body)) = self.read_sound(stack)? else { return Ok(None) };
        let bytes = body.len() as u64;
        match there {
            // Do not generate a sidecar: the original one is copied later, and may be needed to repair the object.
            None if side::key_of(key).is_some_and(|side| self.has(&side)) => {
                target.create_alone(key, body).map(|()| Some(bytes))
            }
            None => target.create(key, body).map(|()| Some(bytes)),
            Some(size) if size == bytes && target.get_bounded(key, size)? == body => Ok(None),
            Some(_) => Err(StoreError::AlreadyExists { location: target.location(), key: key.to_string() }),
        }
    }
}

/// Removes the markers above an object; returns false if the credentials do not allow it.
fn unhide(place: &Place, stack: &Stack) -> Result<bool, StoreError> {
    let Some(vault) = place.client.store().vault() else { return Ok(false) };
    for marker in stack.above() {
        match place.client.finish(vault.delete_version(stack.key(), &marker.id)) {
            Ok(()) => {}
            Err(StoreError::Denied { .. } | StoreError::Locked { .. }) => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    // Somebody may have deleted it again meanwhile.
    match place.client.stat(stack.key()) {
        Ok(there) => Ok(Some(there.size) == stack.sound().map(|sound| sound.size)),
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
