//! Brings replicas up to date: drains their queues, and copies objects missing from their listings.
//!
//! An object that too few replicas have may have been deleted on the others, and is only copied on request.
//!
//! Bodies are copied without being decrypted, so damage cannot be detected directly. An object is therefore
//! copied only if two replicas agree on it, or only one replica has it. A differing copy is replaced only by
//! one known to be correct. The process can be interrupted and rerun at any time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::base::monitor::{Event, Interrupt, Monitor};
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::{Locking, Rank};
use crate::store::replicas::Set;
use crate::store::replicas::breaker::State;
use crate::store::replicas::compare::{Standing, most_common};
use crate::store::replicas::member::is_answer;
use crate::store::replicas::queue::Task;

const PARALLEL: usize = 4;
const FAILURES_MAX: usize = 20;
/// The end of the message about copies that differ.
pub const DEEP_ADVICE: &str = "; `lifeboat replica sync --deep` uses a key to tell which is right";

/// Uses spare copies to distinguish good copies from damaged ones without a decryption key.
#[derive(Clone, Copy, Debug)]
pub struct SpareRules {
    /// The name of an object's spare copy, if it has one.
    pub spare_of: fn(&Key) -> Option<Key>,
    /// Whether a body is confirmed, by itself or by one of these spare copies.
    pub confirms: fn(&Key, &Bytes, &[Bytes]) -> bool,
}

/// The limits and progress monitor for one catch-up run.
pub struct FillContext<'a> {
    pub vouching: SpareRules,
    pub monitor: &'a dyn Monitor,
    pub interrupt: &'a Interrupt,
    pub until: Option<Instant>,
}

impl FillContext<'_> {
    fn is_over(&self) -> bool {
        self.interrupt.is_set() || self.until.is_some_and(|until| Instant::now() >= until)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filled {
    pub copied_objects: u64,
    pub copied_bytes: u64,
    /// Objects copied from the only reachable copy, so any damage went undetected.
    pub uncompared_objects: u64,
    pub deleted_objects: u64,
    pub left_objects: u64,
    pub failures: Vec<String>,
}

impl Set {
    /// Processes the queue of replica `at`.
    pub async fn drain(self: &Arc<Self>, at: usize, filling: &FillContext<'_>) -> Filled {
        let member = &self.members[at];
        let mut filled = Filled::default();
        if let Err(error) = member.queue.reload() {
            filled.failures.push(error.to_string());
        }
        if member.is_disk_mirror() && member.queue.entries().keys().any(|key| key.kind().traits().frees_room)
        {
            self.fill_before_deleting(at, filling, &mut filled).await;
        }
        let entries = member.queue.entries();
        if member.store().is_none() || entries.is_empty() {
            filled.left_objects = entries.len() as u64;
            return filled;
        }
        let keys =
            |task| entries.iter().filter(move |(_, entry)| entry.task == task).map(|(key, _)| key.clone());
        for key in keys(Task::Delete).collect::<Vec<_>>() {
            if filling.is_over() {
                break;
            }
            match member.delete(&key).await {
                Ok(()) => {
                    self.caught_up(member, &key);
                    filled.deleted_objects += 1;
                }
                Err(error) => {
                    filled.failures.push(format!("{key}: {}", chain(&error)));
                    if !is_answer(&error) {
                        break;
                    }
                }
            }
        }
        self.copy_all(at, keys(Task::Put).collect(), filling, &mut filled).await;
        filled.left_objects = member.queue.len() as u64;
        filled
    }

    /// Syncs the replicas `which` with the others. Objects in `also` are copied however few replicas hold
    /// them.
    pub async fn sync(
        self: &Arc<Self>,
        which: &[usize],
        also: &BTreeSet<String>,
        filling: &FillContext<'_>,
    ) -> Vec<Filled> {
        let mut done = Vec::new();
        for at in which {
            done.push(self.drain(*at, filling).await);
        }
        let census = self.census("").await;
        for (filled, at) in done.iter_mut().zip(which) {
            if let Err(error) = &census.listings[*at] {
                filled.failures.push(chain(error));
                continue;
            }
            let (mut keys, mut unjudged) = (Vec::new(), 0);
            for (key, holders) in &census.holders {
                let usual = most_common(holders.iter().map(|(_, size)| *size));
                let own = holders.iter().find(|(holder, _)| holder == at).map(|(_, size)| *size);
                if own == usual {
                    continue;
                }
                let is_wanted = also.contains(key.as_str());
                match if is_wanted { Standing::Live } else { census.judge(self, holders) } {
                    Standing::Live => keys.push((key.clone(), usual.unwrap_or(0))),
                    Standing::Unjudged => unjudged += 1,
                    Standing::Extra => {}
                }
            }
            if unjudged > 0 {
                filled.left_objects += unjudged;
                filled.failures.push(format!(
                    "objects on too few replicas: {unjudged}; they may have been deleted, and too few \
                     of the other replicas are reachable to confirm that"
                ));
            }
            let bytes = keys.iter().map(|(_, size)| *size).fold(0, u64::saturating_add);
            filling.monitor.event(Event::Total { files: keys.len() as u64, bytes });
            let (before, count) = (filled.copied_objects, keys.len() as u64);
            self.copy_all(*at, keys.into_iter().map(|(key, _)| key).collect(), filling, filled).await;
            filled.left_objects += count.saturating_sub(filled.copied_objects - before);
        }
        done
    }

    /// Copies `keys`, several at a time, but completes all objects of one rank before the next. After a
    /// failure, objects that may refer to the missing one are left for the next run.
    pub(super) async fn copy_all(
        self: &Arc<Self>,
        at: usize,
        mut keys: Vec<Key>,
        filling: &FillContext<'_>,
        filled: &mut Filled,
    ) {
        let member = &self.members[at];
        keys.sort_by_key(rank);
        let mut failed: Option<Rank> = None;
        for batch in keys.chunk_by(|one, next| rank(one) == rank(next)).flat_map(|same| same.chunks(PARALLEL))
        {
            if filling.is_over() {
                return;
            }
            let rank = rank(&batch[0]);
            if rank != Rank::Records && failed.is_some_and(|failed| failed < rank && failed != Rank::Records)
            {
                continue;
            }
            let mut copying = JoinSet::new();
            for key in batch.iter().cloned() {
                let (set, vouching) = (Arc::clone(self), filling.vouching);
                copying.spawn(async move {
                    let copied = set.copy_to(at, &key, vouching).await;
                    (key, copied)
                });
            }
            let mut is_down = false;
            while !copying.is_empty() {
                let left = filling
                    .until
                    .map_or(Duration::MAX, |until| until.saturating_duration_since(Instant::now()));
                // When the time is up, the rest stays in the queue.
                let Ok(Some(copied)) = tokio::time::timeout(left, copying.join_next()).await else { return };
                match copied {
                    // The replica refused the sidecar. Dequeue it, so that no backup waits for it.
                    Ok((key, Ok(_)))
                        if rank == Rank::Side && member.refuses_sides.load(Ordering::Relaxed) =>
                    {
                        self.caught_up(member, &key)
                    }
                    Ok((key, Ok((bytes, is_compared)))) => {
                        self.caught_up(member, &key);
                        filled.uncompared_objects += u64::from(!is_compared);
                        filled.copied_objects += 1;
                        filled.copied_bytes += bytes;
                        filling.monitor.event(Event::Advance { files: 1, bytes });
                    }
                    Ok((key, Err(error))) => {
                        failed = failed.or((!is_damage(&error)).then_some(rank));
                        is_down |= !member.takes_part();
                        if filled.failures.len() < FAILURES_MAX {
                            filled.failures.push(format!("{key}: {}", chain(&error)));
                        }
                    }
                    // The copy task died, so the object is still missing.
                    Err(_) => failed = failed.or(Some(rank)),
                }
            }
            if is_down {
                return;
            }
        }
    }

    /// Copies one object to replica `at`; returns the bytes copied and whether they were cross-checked.
    async fn copy_to(&self, at: usize, key: &Key, vouching: SpareRules) -> Result<(u64, bool), StoreError> {
        let member = &self.members[at];
        let others = self.get_from_others(at, key).await?;
        // Deleted in the meantime: there is nothing left to copy.
        let Some(body) = others.first() else { return Ok((0, true)) };
        if others.iter().all(|other| other == body) {
            let is_compared = others.len() > 1 || self.is_confirmed(key, body, vouching).await?;
            match member.write(key, body.clone(), false).await {
                Ok(()) => return Ok((body.len() as u64, is_compared)),
                // Either a delayed write has arrived, or the replica holds a different body.
                Err(StoreError::AlreadyExists { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let copies = self.readable_copies(key, limits::PACK_MAX_BYTES).await;
        // A majority may hold the same damage. It decides only where a wrong choice is harmless, or against a write
        // that is known to have failed. A queued contested key proves no failure: reads queue every outvoted copy.
        let traits = key.kind().traits();
        let is_voted = traits.locking == Locking::Never || !traits.is_contested && member.queue.contains(key);
        let Some(right) = self.right_one(key, &copies, is_voted, vouching).await else {
            if let Some(chosen) = self.right_one(key, &copies, member.queue.contains(key), vouching).await {
                return self.follow_vote(at, key, copies[at].as_ref(), chosen).await;
            }
            let why = format!("the copies differ, and none was changed{DEEP_ADVICE}");
            return Err(self.too_few(key, "copy", why));
        };
        for (other, _) in self.members.iter().zip(&copies).filter(|(_, one)| one.as_ref() != Some(&right)) {
            self.missed(other, key, Task::Put);
        }
        if copies[at].as_ref() == Some(&right) {
            return Ok((0, true));
        }
        let bytes = right.len() as u64;
        self.replace(at, key, right).await.map(|replaced| (if replaced { bytes } else { 0 }, true))
    }

    /// Gives replica `at` the body that won a vote, unless it holds another, which may be the last intact one.
    async fn follow_vote(
        &self,
        at: usize,
        key: &Key,
        held: Option<&Bytes>,
        chosen: Bytes,
    ) -> Result<(u64, bool), StoreError> {
        let (member, bytes) = (&self.members[at], chosen.len() as u64);
        if held.is_none() {
            return member.write(key, chosen, false).await.map(|()| (bytes, true));
        }
        if held != Some(&chosen) {
            self.note(format!("replica {} keeps its different {key}{DEEP_ADVICE}", member.spec.name));
        }
        Ok((0, true))
    }

    /// Whether the only reachable copy of `key` agrees with its spare copy; false if there is no spare. Fails
    /// if they disagree.
    async fn is_confirmed(&self, key: &Key, body: &Bytes, vouching: SpareRules) -> Result<bool, StoreError> {
        let spares = self.spares_of(key, vouching).await;
        if (vouching.confirms)(key, body, &spares) {
            return Ok(true);
        }
        if spares.is_empty() {
            return Ok(false);
        }
        let why = "the only reachable copy does not match its spare copy; run `lifeboat repair`";
        Err(self.too_few(key, "copy", why.into()))
    }

    async fn spares_of(&self, key: &Key, vouching: SpareRules) -> Vec<Bytes> {
        match (vouching.spare_of)(key) {
            Some(spare) => {
                let copies = self.readable_copies(&spare, limits::SNAPSHOT_MAX_BYTES).await;
                copies.into_iter().flatten().collect()
            }
            None => Vec::new(),
        }
    }

    /// Picks the correct body from `copies` (in replica order), preferring those confirmed by a spare copy.
    /// If the candidates differ, a majority decides only if they are confirmed or `is_voted` is set, because
    /// damage may have been replicated.
    async fn right_one(
        &self,
        key: &Key,
        copies: &[Option<Bytes>],
        is_voted: bool,
        vouching: SpareRules,
    ) -> Option<Bytes> {
        let spares = self.spares_of(key, vouching).await;
        let all: Vec<&Bytes> = copies.iter().flatten().collect();
        let confirmed: Vec<&Bytes> =
            all.iter().copied().filter(|copy| (vouching.confirms)(key, copy, &spares)).collect();
        let (candidates, is_voted) = if confirmed.is_empty() { (all, is_voted) } else { (confirmed, true) };
        let first = candidates.first()?;
        if candidates.iter().all(|one| one == first) {
            return Some((*first).clone());
        }
        let votes = |body: &Bytes| {
            let pairs = self.members.iter().zip(copies);
            pairs.filter(|(one, copy)| one.is_required() && copy.as_ref() == Some(body)).count()
        };
        candidates.into_iter().find(|body| is_voted && votes(body) >= self.majority()).cloned()
    }

    /// Every replica's copy, if it can be read.
    async fn readable_copies(&self, key: &Key, max_bytes: u64) -> Vec<Option<Bytes>> {
        let mut copies = Vec::new();
        for at in 0..self.members.len() {
            copies.push(self.copy(at, key, max_bytes).await.ok());
        }
        copies
    }

    /// Reads the other replicas' copies until two match. For a contested key, reads all of them.
    async fn get_from_others(&self, at: usize, key: &Key) -> Result<Vec<Bytes>, StoreError> {
        let (mut found, mut failure) = (Vec::new(), None);
        let mut others: Vec<usize> = (0..self.members.len()).filter(|other| *other != at).collect();
        others.sort_by_key(|other| self.members[*other].state() != State::Closed);
        for other in others {
            match self.copy(other, key, limits::PACK_MAX_BYTES).await {
                Ok(body) => {
                    let is_confirmed = found.contains(&body);
                    found.push(body);
                    if is_confirmed && !key.is_contested() {
                        break;
                    }
                }
                Err(StoreError::NotFound { .. }) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.filter(|_| found.is_empty()).map_or(Ok(found), Err)
    }
}

/// True if a copy failed because the source is damaged. Retrying cannot help, and one bad pack must not keep
/// every snapshot off the replica.
fn is_damage(error: &StoreError) -> bool {
    match error {
        StoreError::Quorum { action, .. } => *action == "copy",
        StoreError::Io { .. } => error.is_unreadable(),
        _ => matches!(error, StoreError::ShortRead { .. } | StoreError::TooLarge { .. }),
    }
}

fn rank(key: &Key) -> Rank {
    key.kind().traits().rank
}
