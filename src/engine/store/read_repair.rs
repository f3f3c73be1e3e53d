//! Replaces data that does not verify with a good copy from another replica.
//!
//! The caller supplies the function that verifies a body.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::replicas::is_definite_response;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RepairedObject {
    pub body: Bytes,
    /// Whether every replica is known to have the good copy now; if not, a damaged one may remain.
    pub is_everywhere: bool,
}

/// The copies of one object, classified by verification result.
#[derive(Default)]
struct CopyCheck {
    good: Option<Bytes>,
    /// Replicas whose copy is not good.
    damaged: Vec<usize>,
    /// Replicas that lack the object, or whose copy cannot be read completely.
    missing: Vec<usize>,
    /// Replicas whose copy could not be read.
    unchecked: Vec<usize>,
    /// Several different copies are good.
    is_ambiguous: bool,
}

impl Client {
    /// Checks every replica's copy of `key`. Returns the first that `is_good`, and writes it to the replicas
    /// whose copy is bad or missing. Nothing is replaced if several different copies are good, or if a
    /// replica's vote on a contested key is unknown. `None` if there is only one store, or no good copy.
    ///
    /// Once there is a good copy, slow replicas are skipped, and their copies queued.
    pub(crate) fn read_repair(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_good: &dyn Fn(&Bytes) -> bool,
    ) -> Option<RepairedObject> {
        self.replace_bad_copies(key, self.check_copies(key, max_bytes, is_good, false)?)
    }

    /// Like [`Client::read_repair`], for repairing the copies themselves: slow replicas are not skipped.
    pub(crate) fn repair_copies(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_good: &dyn Fn(&Bytes) -> bool,
    ) -> Option<RepairedObject> {
        self.replace_bad_copies(key, self.check_copies(key, max_bytes, is_good, true)?)
    }

    fn check_copies(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_good: &dyn Fn(&Bytes) -> bool,
        is_thorough: bool,
    ) -> Option<CopyCheck> {
        // Verify identical copies only once, because verifying decrypts a whole pack.
        let mut verified: Vec<(Bytes, bool)> = Vec::new();
        let mut is_good = |body: &Bytes| match verified.iter().find(|(one, _)| one == body) {
            Some((_, is_good)) => *is_good,
            None => {
                let is_good = is_good(body);
                verified.push((body.clone(), is_good));
                is_good
            }
        };
        let is_enough: Option<&mut dyn FnMut(&Bytes) -> bool> =
            if is_thorough { None } else { Some(&mut is_good) };
        let copies = self.with_replicas(move |set| set.read_copies(key, max_bytes, is_enough))?;
        let mut check = CopyCheck::default();
        for (at, copy) in copies.into_iter().enumerate() {
            match copy {
                Some(Ok(body)) if check.good.as_ref().is_some_and(|good| *good == body) => {}
                Some(Ok(body)) if check.good.is_none() && is_good(&body) => check.good = Some(body),
                // Two different bodies are valid, and nothing says which of them the damaged copy had.
                Some(Ok(body)) if is_good(&body) => check.is_ambiguous = true,
                Some(Ok(_)) => check.damaged.push(at),
                Some(Err(error)) if error.is_unreadable() => check.damaged.push(at),
                Some(Err(error)) if is_definite_response(&error) => check.missing.push(at),
                Some(Err(_)) => check.unchecked.push(at),
                None => {
                    self.store().replicas()?.set().members()[at].record_too_slow();
                    check.unchecked.push(at);
                }
            }
        }
        Some(check)
    }

    /// Writes the good copy to the other replicas, or queues the repair.
    fn replace_bad_copies(&self, key: &ObjectKey, check: CopyCheck) -> Option<RepairedObject> {
        let good = check.good?;
        let is_contested = check.is_ambiguous || (!check.unchecked.is_empty() && key.is_contested());
        let mut is_everywhere = check.unchecked.is_empty() && !is_contested;
        if !is_contested {
            let set = self.store().replicas()?.set();
            check.damaged.iter().for_each(|at| set.members()[*at].record_damage(key));
            check.unchecked.iter().for_each(|at| set.queue_unchecked(*at, key));
            for at in check.damaged.iter().copied().chain(check.missing) {
                // A copy that cannot be replaced now is queued and reported by the set.
                let replaced = self.with_replicas(|set| set.replace(at, key, good.clone()))?;
                if check.damaged.contains(&at) && matches!(replaced, Ok(true)) {
                    self.repair_tracker().record_replaced(key);
                }
                is_everywhere &= replaced.is_ok();
            }
        }
        Some(RepairedObject { body: good, is_everywhere })
    }

    /// Passes each readable copy of `key` to a callback, until it returns true.
    pub(crate) fn for_each_copy(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        mut visit: impl FnMut(Bytes) -> bool,
    ) {
        let count = self.store().replicas().map_or(0, |replicas| replicas.set().members().len());
        for at in 0..count {
            if let Some(Ok(body)) = self.with_replicas(|set| set.read_copy(at, key, max_bytes))
                && visit(body)
            {
                return;
            }
        }
    }
}
