//! Replaces data that does not verify with a good copy from another replica.
//!
//! The caller knows whether a body is good, and passes in the test.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::key::Key;
use crate::store::replicas::is_answer;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rescued {
    pub body: Bytes,
    /// Whether every replica is known to have the good copy now; if not, a damaged one may remain.
    pub is_everywhere: bool,
}

/// The copies of one object, classified by verification result.
#[derive(Default)]
struct Seen {
    good: Option<Bytes>,
    /// Replicas whose copy is not good.
    damaged: Vec<usize>,
    /// Replicas that lack the object, or whose copy cannot be read completely.
    lacking: Vec<usize>,
    /// Replicas whose copy could not be read.
    unseen: Vec<usize>,
    /// Several different copies are good.
    is_contested: bool,
}

impl Client {
    /// Checks every replica's copy of `key`. Returns the first that `is_good`, and writes it to the replicas
    /// whose copy is bad or missing. Nothing is replaced if several different copies are good, or if a
    /// replica's vote on a contested key is unknown. `None` if there is only one store, or no good copy.
    ///
    /// Once there is a good copy, slow replicas are skipped, and their copies queued.
    pub fn rescue(&self, key: &Key, max_bytes: u64, is_good: &dyn Fn(&Bytes) -> bool) -> Option<Rescued> {
        self.mend(key, self.look_at(key, max_bytes, is_good, false)?)
    }

    /// Like [`Client::rescue`], for repairing the copies themselves: slow replicas are not skipped.
    pub fn heal(&self, key: &Key, max_bytes: u64, is_good: &dyn Fn(&Bytes) -> bool) -> Option<Rescued> {
        self.mend(key, self.look_at(key, max_bytes, is_good, true)?)
    }

    fn look_at(
        &self,
        key: &Key,
        max_bytes: u64,
        is_good: &dyn Fn(&Bytes) -> bool,
        is_thorough: bool,
    ) -> Option<Seen> {
        // Verify identical copies only once, because verifying decrypts a whole pack.
        let mut judged: Vec<(Bytes, bool)> = Vec::new();
        let mut is_good = |body: &Bytes| match judged.iter().find(|(one, _)| one == body) {
            Some((_, is_good)) => *is_good,
            None => {
                let is_good = is_good(body);
                judged.push((body.clone(), is_good));
                is_good
            }
        };
        let is_enough: Option<&mut dyn FnMut(&Bytes) -> bool> =
            if is_thorough { None } else { Some(&mut is_good) };
        let copies = self.with_replicas(move |set| set.copies(key, max_bytes, is_enough))?;
        let mut seen = Seen::default();
        for (at, copy) in copies.into_iter().enumerate() {
            match copy {
                Some(Ok(body)) if seen.good.as_ref().is_some_and(|good| *good == body) => {}
                Some(Ok(body)) if seen.good.is_none() && is_good(&body) => seen.good = Some(body),
                // Two different bodies are valid, and nothing says which of them the damaged copy had.
                Some(Ok(body)) if is_good(&body) => seen.is_contested = true,
                Some(Ok(_)) => seen.damaged.push(at),
                Some(Err(error)) if error.is_unreadable() => seen.damaged.push(at),
                Some(Err(error)) if is_answer(&error) => seen.lacking.push(at),
                Some(Err(_)) => seen.unseen.push(at),
                None => {
                    self.store().replicas()?.set().members()[at].was_late();
                    seen.unseen.push(at);
                }
            }
        }
        Some(seen)
    }

    /// Writes the good copy to the other replicas, or queues the repair.
    fn mend(&self, key: &Key, seen: Seen) -> Option<Rescued> {
        let good = seen.good?;
        let is_contested = seen.is_contested || (!seen.unseen.is_empty() && key.is_contested());
        let mut is_everywhere = seen.unseen.is_empty() && !is_contested;
        if !is_contested {
            let set = self.store().replicas()?.set();
            seen.damaged.iter().for_each(|at| set.members()[*at].returned_damage(key));
            seen.unseen.iter().for_each(|at| set.not_looked_at(*at, key));
            for at in seen.damaged.iter().copied().chain(seen.lacking) {
                // A copy that cannot be replaced now is queued and reported by the set.
                let replaced = self.with_replicas(|set| set.replace(at, key, good.clone()))?;
                if seen.damaged.contains(&at) && matches!(replaced, Ok(true)) {
                    self.watch().note_replaced(key);
                }
                is_everywhere &= replaced.is_ok();
            }
        }
        Some(Rescued { body: good, is_everywhere })
    }

    /// Passes each readable copy of `key` to a callback, until it returns true.
    pub fn each_copy(&self, key: &Key, max_bytes: u64, mut see: impl FnMut(Bytes) -> bool) {
        let count = self.store().replicas().map_or(0, |replicas| replicas.set().members().len());
        for at in 0..count {
            if let Some(Ok(body)) = self.with_replicas(|set| set.copy(at, key, max_bytes))
                && see(body)
            {
                return;
            }
        }
    }
}
