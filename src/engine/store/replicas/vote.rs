//! Creating contested keys by vote, and reading what was chosen. Why this is safe is explained in `replicas`.
//!
//! A vote is the body that a required replica holds under a key. It is cast once and does not change, so what
//! was chosen stays chosen: anybody who sees more votes later gets the same body.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;

use crate::base::error_kind::chain;
use crate::base::limits;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::replicas::ReplicaSet;
use crate::store::replicas::queue::MissedOperation;
use crate::store::replicas::replica::Replica;
use crate::store::replicas::spec::majority;
use crate::sys::parallel::lock;

/// The largest body under a contested key.
const BODY_MAX_BYTES: u64 = limits::SNAPSHOT_MAX_BYTES;
/// Typical size of an object that several writers race to create; used to compute timeouts.
const BODY_TYPICAL_BYTES: u64 = 64 << 10;
/// How long each replica may take in the first round.
const FIRST_ROUND_TIMEOUT: Duration = Duration::from_secs(5);

/// The winning body among `votes` (in replica order); `None` while a missing vote could change it.
fn winning_body<B: PartialEq>(votes: &[Option<B>]) -> Option<&B> {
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

impl ReplicaSet {
    /// Creates `key` if `body` wins the vote.
    ///
    /// Votes are cast sequentially, in the configured order, so racing writers meet at the first replica that
    /// both see. The later writer then proposes the body it found there to the remaining replicas.
    pub(super) async fn create_by_vote(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        self.await_replicas(self.write_quorum()).await;
        let voters: Vec<&Arc<Replica>> = self.required_members().collect();
        let mut votes: Vec<Option<Bytes>> = vec![None; voters.len()];
        let (mut proposal, mut accepted_count, mut errors) = (body.clone(), 0, Vec::new());
        // The first round uses a short timeout. If it is inconclusive, retry with the full timeout.
        for short_timeout in [Some(FIRST_ROUND_TIMEOUT), None] {
            errors.clear();
            for (index, voter) in voters.iter().enumerate() {
                if votes[index].is_some() || (short_timeout.is_some() && !voter.is_participating()) {
                    continue;
                }
                match cast_vote(voter, key, &proposal, short_timeout).await {
                    Ok(None) => {
                        accepted_count += usize::from(proposal == body);
                        votes[index] = Some(proposal.clone());
                    }
                    Ok(Some(other)) => {
                        if accepted_count == 0 {
                            proposal = other.clone();
                        }
                        votes[index] = Some(other);
                    }
                    Err(error) => errors.push(format!("{}: {}", voter.spec.name, chain(&error))),
                }
            }
            let Some(winner) = winning_body(&votes) else { continue };
            // Another writer's body, or ours from an earlier attempt: the caller reads it back to find out.
            let is_taken = *winner != body || accepted_count == 0;
            if is_taken
                || votes.iter().flatten().filter(|vote| *vote == winner).count() >= self.write_quorum()
            {
                self.propagate_winner(key, &votes, winner).await;
                let already_exists =
                    || StoreError::AlreadyExists { location: self.location(), key: key.to_string() };
                return if is_taken { Err(already_exists()) } else { Ok(()) };
            }
        }
        Err(self.write_quorum_error(key, "write", accepted_count, errors))
    }

    /// Records which replicas lack the chosen body, and copies it to the mirrors, which have no vote.
    async fn propagate_winner(&self, key: &ObjectKey, votes: &[Option<Bytes>], winner: &Bytes) {
        for (voter, _) in self.required_members().zip(votes).filter(|(_, vote)| vote.as_ref() != Some(winner))
        {
            self.record_missed(voter, key, MissedOperation::Put);
        }
        for mirror in self.members.iter().filter(|member| !member.is_required()) {
            if !mirror.is_participating()
                || !matches!(cast_vote(mirror, key, winner, Some(FIRST_ROUND_TIMEOUT)).await, Ok(None))
            {
                self.record_missed(mirror, key, MissedOperation::Put);
            }
        }
    }

    /// True if the last read of `key` returned a body that may have lost the vote, or may still lose it.
    pub(crate) fn is_undecided(&self, key: &ObjectKey) -> bool {
        lock(&self.undecided_keys).contains(key)
    }

    /// Proposes `body`, which some replica holds, to those that have not voted: its writer may have died
    /// before it reached them. Failures are ignored; the next read shows whether a body is chosen.
    pub(crate) async fn finish_vote(&self, key: &ObjectKey, body: &Bytes) {
        for voter in self.required_members().filter(|voter| voter.is_participating()) {
            // Read first, because some stores would overwrite a vote.
            if matches!(read_vote(voter, key, BODY_MAX_BYTES).await, Ok(None)) {
                drop(cast_vote(voter, key, body, Some(FIRST_ROUND_TIMEOUT)).await);
            }
        }
    }

    /// The chosen body of a contested key. If there is none, returns any copy; see [`ReplicaSet::is_undecided`].
    pub(super) async fn get_winner(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, StoreError> {
        let voters: Vec<&Arc<Replica>> = self.required_members().collect();
        let mut votes: Vec<Option<Bytes>> = vec![None; voters.len()];
        let (mut lacking, mut failures) = (Vec::new(), Vec::new());
        // Replicas with an open breaker are asked only if the others are too few.
        let mut selected: Vec<bool> = voters.iter().map(|voter| voter.is_participating()).collect();
        if selected.iter().filter(|selected| **selected).count() < self.majority() {
            selected.fill(true);
        }
        let mut reads = JoinSet::new();
        for (index, voter) in voters.iter().enumerate().filter(|(at, _)| selected[*at]) {
            let (voter, key) = (Arc::clone(voter), key.clone());
            reads.spawn(async move { (index, read_vote(&voter, &key, max_bytes).await) });
        }
        while let Some(joined) = reads.join_next().await {
            let Ok((index, response)) = joined else { continue };
            match response {
                Ok(Some(body)) => votes[index] = Some(body),
                Ok(None) => lacking.push(voters[index]),
                Err(error) => failures.push(error),
            }
            if let Some(body) = winning_body(&votes) {
                self.queue_losers(key, &votes, body);
                lock(&self.undecided_keys).remove(key);
                return Ok(body.clone());
            }
        }
        if let Some(body) = votes.iter().flatten().next() {
            if votes.iter().flatten().count() + lacking.len() < votes.len() {
                self.mark_incomplete();
            }
            lock(&self.undecided_keys).insert(key.clone());
            return Ok(body.clone());
        }
        for mirror in self.members.iter().filter(|member| !member.is_required()) {
            match read_vote(mirror, key, max_bytes).await {
                Ok(Some(body)) => {
                    lacking.iter().for_each(|voter| self.record_missed(voter, key, MissedOperation::Put));
                    return Ok(body);
                }
                Ok(None) => {}
                Err(error) => failures.push(error),
            }
        }
        failures.sort_by_key(|error| !matches!(error, StoreError::TooLarge { .. }));
        match failures.into_iter().next() {
            Some(error @ StoreError::TooLarge { .. }) => Err(error),
            Some(error) if lacking.len() < self.read_quorum() => Err(error),
            _ => Err(self.not_found(key)),
        }
    }

    /// Records the replicas that hold a body other than the chosen one: losers of a vote, or damaged copies.
    fn queue_losers(&self, key: &ObjectKey, votes: &[Option<Bytes>], winner: &Bytes) {
        for (voter, vote) in self.required_members().zip(votes) {
            if vote.as_ref().is_some_and(|vote| vote != winner) {
                let name = &voter.spec.name;
                self.warn(format!(
                    "replica {name} has a copy of {key} that differs from the others: queued for repair"
                ));
                self.record_missed(voter, key, MissedOperation::Put);
            }
        }
    }
}

/// Asks one replica to create `key`; returns the existing body if there is one.
async fn cast_vote(
    member: &Replica,
    key: &ObjectKey,
    body: &Bytes,
    short_timeout: Option<Duration>,
) -> Result<Option<Bytes>, StoreError> {
    let timeout = member.read_timeout(BODY_TYPICAL_BYTES.max(body.len() as u64));
    let timeout = short_timeout.map_or(timeout, |short_limit| short_limit.min(timeout));
    let create = |store: Arc<dyn crate::store::Store>| async move { store.create(key, body.clone()).await };
    match member.request(timeout, None, create).await {
        Ok(()) => Ok(None),
        // The existing object may be deleted before we can read it.
        Err(error @ StoreError::AlreadyExists { .. }) => {
            read_vote(member, key, BODY_MAX_BYTES).await?.map(Some).ok_or(error)
        }
        Err(error) => Err(error),
    }
}

/// The copy of `key` on `member`; `None` if it is missing or queued for deletion.
async fn read_vote(member: &Replica, key: &ObjectKey, max_bytes: u64) -> Result<Option<Bytes>, StoreError> {
    if member.queue.has_pending_delete(key) {
        return Ok(None);
    }
    let read = |store: Arc<dyn crate::store::Store>| async move { store.get_bounded(key, max_bytes).await };
    match member.request(member.read_timeout(BODY_TYPICAL_BYTES), Some(BODY_TYPICAL_BYTES), read).await {
        Ok(body) => Ok(Some(body)),
        Err(StoreError::NotFound { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::winning_body;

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
                let Some(body) = winning_body(&votes).copied() else { continue };
                for at in (0..count).filter(|at| votes[*at].is_none()) {
                    for later in 0..3 {
                        let mut more = votes.clone();
                        more[at] = Some(later);
                        assert_eq!(winning_body(&more), Some(&body), "{votes:?} then {more:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn once_all_votes_are_cast_there_is_a_decision() {
        for count in 1..=5 {
            for votes in all(count, 3).iter().filter(|votes| votes.iter().all(Option::is_some)) {
                assert!(winning_body(votes).is_some(), "{votes:?}");
            }
        }
    }

    #[test]
    fn replacing_a_losing_body_by_the_chosen_one_changes_nothing() {
        for votes in all(4, 3) {
            let Some(body) = winning_body(&votes).copied() else { continue };
            for at in 0..4 {
                let mut healed = votes.clone();
                healed[at] = Some(body);
                assert_eq!(winning_body(&healed), Some(&body));
            }
        }
    }

    #[test]
    fn nothing_is_chosen_without_a_majority_while_votes_are_missing() {
        assert_eq!(winning_body::<u8>(&[None, None, None]), None);
        assert_eq!(winning_body(&[Some(1), None, None]), None);
        assert_eq!(winning_body(&[Some(1), None, Some(2)]), None);
        assert_eq!(winning_body(&[Some(1), None, Some(1)]), Some(&1));
    }
}
