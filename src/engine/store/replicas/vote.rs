//! Creating contested keys by vote, and reading what was chosen. Why this is safe is explained in `replicas`.
//!
//! A vote is the body that a required replica holds under a key. It is cast once and does not change, so what
//! was chosen stays chosen: anybody who sees more votes later gets the same body.

use std::collections::HashSet;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::replicas::Set;
use crate::store::replicas::member::Member;
use crate::store::replicas::queue::Task;
use crate::store::replicas::spec::majority;

/// The largest body under a contested key.
const BODY_MAX_BYTES: u64 = limits::SNAPSHOT_MAX_BYTES;
/// Typical size of a contested body, for calculating time limits.
const BODY_USUAL_BYTES: u64 = 64 << 10;
/// How long each replica may take in the first round.
const IMPATIENT: Duration = Duration::from_secs(5);

/// The winning body among `votes` (in replica order); `None` while a missing vote could change it.
fn chosen<B: PartialEq>(votes: &[Option<B>]) -> Option<&B> {
    let mut best: Option<(usize, &B)> = None;
    for body in votes.iter().flatten() {
        let supporters = votes.iter().flatten().filter(|other| *other == body).count();
        if best.is_none_or(|(most, _)| supporters > most) {
            best = Some((supporters, body));
        }
    }
    let is_decided = |supporters| supporters >= majority(votes.len()) || votes.iter().all(Option::is_some);
    best.filter(|(supporters, _)| is_decided(*supporters)).map(|(_, body)| body)
}

impl Set {
    /// Creates `key` if `body` wins the vote.
    ///
    /// Votes are cast sequentially, in the configured order, so racing writers meet at the first replica that
    /// both see. The later writer then proposes the body it found there to the remaining replicas.
    pub(super) async fn create_by_vote(&self, key: &Key, body: Bytes) -> Result<(), StoreError> {
        self.await_replicas(self.quorum()).await;
        let voters: Vec<&Arc<Member>> = self.required().collect();
        let mut votes: Vec<Option<Bytes>> = vec![None; voters.len()];
        let (mut proposal, mut new, mut why) = (body.clone(), 0, Vec::new());
        // The first round uses a short timeout. If it is inconclusive, retry with the full timeout.
        for haste in [Some(IMPATIENT), None] {
            why.clear();
            for (at, voter) in voters.iter().enumerate() {
                if votes[at].is_some() || (haste.is_some() && !voter.takes_part()) {
                    continue;
                }
                match cast(voter, key, &proposal, haste).await {
                    Ok(None) => {
                        new += usize::from(proposal == body);
                        votes[at] = Some(proposal.clone());
                    }
                    Ok(Some(other)) => {
                        if new == 0 {
                            proposal = other.clone();
                        }
                        votes[at] = Some(other);
                    }
                    Err(error) => why.push(format!("{}: {}", voter.spec.name, chain(&error))),
                }
            }
            let Some(winner) = chosen(&votes) else { continue };
            // Another writer's body, or ours from an earlier attempt: the caller reads it back to find out.
            let is_taken = *winner != body || new == 0;
            if is_taken || votes.iter().flatten().filter(|vote| *vote == winner).count() >= self.quorum() {
                self.spread(key, &votes, winner).await;
                let taken = || StoreError::AlreadyExists { location: self.location(), key: key.to_string() };
                return if is_taken { Err(taken()) } else { Ok(()) };
            }
        }
        Err(self.not_enough(key, "write", new, why))
    }

    /// Records which replicas lack the chosen body, and copies it to the mirrors, which have no vote.
    async fn spread(&self, key: &Key, votes: &[Option<Bytes>], winner: &Bytes) {
        for (voter, _) in self.required().zip(votes).filter(|(_, vote)| vote.as_ref() != Some(winner)) {
            self.missed(voter, key, Task::Put);
        }
        for mirror in self.members.iter().filter(|member| !member.is_required()) {
            if !mirror.takes_part() || !matches!(cast(mirror, key, winner, Some(IMPATIENT)).await, Ok(None)) {
                self.missed(mirror, key, Task::Put);
            }
        }
    }

    fn undecided(&self) -> MutexGuard<'_, HashSet<Key>> {
        self.undecided.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// True if the last read of `key` returned a body that may have lost the vote, or may still lose it.
    pub fn is_undecided(&self, key: &Key) -> bool {
        self.undecided().contains(key)
    }

    /// Proposes `body`, which some replica holds, to those that have not voted: its writer may have died
    /// before it reached them. Failures are ignored; the next read shows whether a body is chosen.
    pub async fn finish_vote(&self, key: &Key, body: &Bytes) {
        for voter in self.required().filter(|voter| voter.takes_part()) {
            // Read first, because some stores would overwrite a vote.
            if matches!(read_vote(voter, key, BODY_MAX_BYTES).await, Ok(None)) {
                drop(cast(voter, key, body, Some(IMPATIENT)).await);
            }
        }
    }

    /// The chosen body of a contested key. If there is none, returns any copy; see [`Set::is_undecided`].
    pub(super) async fn get_chosen(&self, key: &Key, max_bytes: u64) -> Result<Bytes, StoreError> {
        let voters: Vec<&Arc<Member>> = self.required().collect();
        let mut votes: Vec<Option<Bytes>> = vec![None; voters.len()];
        let (mut absent, mut failures) = (0, Vec::new());
        // Replicas with an open breaker are asked only if the others are too few.
        let mut go: Vec<bool> = voters.iter().map(|voter| voter.takes_part()).collect();
        if go.iter().filter(|go| **go).count() < self.majority() {
            go.fill(true);
        }
        let mut reads = JoinSet::new();
        for (at, voter) in voters.iter().enumerate().filter(|(at, _)| go[*at]) {
            let (voter, key) = (Arc::clone(voter), key.clone());
            reads.spawn(async move { (at, read_vote(&voter, &key, max_bytes).await) });
        }
        while let Some(joined) = reads.join_next().await {
            let Ok((at, answer)) = joined else { continue };
            match answer {
                Ok(Some(body)) => votes[at] = Some(body),
                Ok(None) => absent += 1,
                Err(error) => failures.push(error),
            }
            if let Some(body) = chosen(&votes) {
                self.note_losers(key, &votes, body);
                self.undecided().remove(key);
                return Ok(body.clone());
            }
        }
        if let Some(body) = votes.iter().flatten().next() {
            if votes.iter().flatten().count() + absent < votes.len() {
                self.mark_incomplete();
            }
            self.undecided().insert(key.clone());
            return Ok(body.clone());
        }
        for mirror in self.members.iter().filter(|member| !member.is_required()) {
            match read_vote(mirror, key, max_bytes).await {
                Ok(Some(body)) => {
                    self.required().for_each(|member| self.missed(member, key, Task::Put));
                    return Ok(body);
                }
                Ok(None) => {}
                Err(error) => failures.push(error),
            }
        }
        failures.sort_by_key(|error| !matches!(error, StoreError::TooLarge { .. }));
        match failures.into_iter().next() {
            Some(error @ StoreError::TooLarge { .. }) => Err(error),
            Some(error) if absent < self.sight() => Err(error),
            _ => Err(StoreError::NotFound { location: self.location(), key: key.to_string() }),
        }
    }

    /// Records the replicas that hold a body other than the chosen one: losers of a vote, or damaged copies.
    fn note_losers(&self, key: &Key, votes: &[Option<Bytes>], found: &Bytes) {
        for (voter, vote) in self.required().zip(votes) {
            if vote.as_ref().is_some_and(|vote| vote != found) {
                let name = &voter.spec.name;
                self.note(format!("replica {name} has a different {key} from the others: queued for repair"));
                self.missed(voter, key, Task::Put);
            }
        }
    }
}

/// Asks one replica to create `key`; returns the existing body if there is one.
async fn cast(
    member: &Member,
    key: &Key,
    body: &Bytes,
    haste: Option<Duration>,
) -> Result<Option<Bytes>, StoreError> {
    let limit = member.read_limit(BODY_USUAL_BYTES.max(body.len() as u64));
    let limit = haste.map_or(limit, |haste| haste.min(limit));
    let create = |store: Arc<dyn crate::store::Store>| async move { store.create(key, body.clone()).await };
    match member.ask(limit, None, create).await {
        Ok(()) => Ok(None),
        // The existing object may be deleted before we can read it.
        Err(error @ StoreError::AlreadyExists { .. }) => {
            read_vote(member, key, BODY_MAX_BYTES).await?.map(Some).ok_or(error)
        }
        Err(error) => Err(error),
    }
}

/// The copy of `key` on `member`; `None` if it is missing or queued for deletion.
async fn read_vote(member: &Member, key: &Key, max_bytes: u64) -> Result<Option<Bytes>, StoreError> {
    if member.queue.hides(key) {
        return Ok(None);
    }
    let read = |store: Arc<dyn crate::store::Store>| async move { store.get_bounded(key, max_bytes).await };
    match member.ask(member.read_limit(BODY_USUAL_BYTES), Some(BODY_USUAL_BYTES), read).await {
        Ok(body) => Ok(Some(body)),
        Err(StoreError::NotFound { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::chosen;

    /// Every way in which `count` replicas can hold one of `bodies`, or nothing that is known.
    fn all(count: usize, bodies: u8) -> Vec<Vec<Option<u8>>> {
        let mut all = vec![Vec::new()];
        for _ in 0..count {
            let options: Vec<Option<u8>> = (0..bodies).map(Some).chain([None]).collect();
            all = all
                .into_iter()
                .flat_map(|votes| options.iter().map(move |one| [votes.clone(), vec![*one]].concat()))
                .collect();
        }
        all
    }

    #[test]
    fn what_was_chosen_stays_chosen_whatever_becomes_known_or_is_cast_later() {
        for count in 1..=5 {
            for votes in all(count, if count < 5 { 3 } else { 2 }) {
                let Some(body) = chosen(&votes).copied() else { continue };
                for at in (0..count).filter(|at| votes[*at].is_none()) {
                    for later in 0..3 {
                        let mut more = votes.clone();
                        more[at] = Some(later);
                        assert_eq!(chosen(&more), Some(&body), "{votes:?} then {more:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn once_all_votes_are_cast_there_is_a_decision() {
        for count in 1..=5 {
            for votes in all(count, 3).iter().filter(|votes| votes.iter().all(Option::is_some)) {
                assert!(chosen(votes).is_some(), "{votes:?}");
            }
        }
    }

    #[test]
    fn replacing_a_losing_body_by_the_chosen_one_changes_nothing() {
        for votes in all(4, 3) {
            let Some(body) = chosen(&votes).copied() else { continue };
            for at in 0..4 {
                let mut healed = votes.clone();
                healed[at] = Some(body);
                assert_eq!(chosen(&healed), Some(&body));
            }
        }
    }

    #[test]
    fn nothing_is_chosen_without_a_majority_while_votes_are_missing() {
        assert_eq!(chosen::<u8>(&[None, None, None]), None);
        assert_eq!(chosen(&[Some(1), None, None]), None);
        assert_eq!(chosen(&[Some(1), None, Some(2)]), None);
        assert_eq!(chosen(&[Some(1), None, Some(1)]), Some(&1));
    }
}
