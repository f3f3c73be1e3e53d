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
    pub is_on_all_replicas: bool,
}

/// The copies of one object, classified by verification result.
#[derive(Default)]
struct CopyCheck {
    valid_body: Option<Bytes>,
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
    /// Checks every replica's copy of `key`. Returns the first that `is_valid`, and writes it to the replicas
    /// whose copy is bad or missing. Nothing is replaced if several different copies are good, or if a
    /// replica's vote on a contested key is unknown. `None` if there is only one store, or no good copy.
    ///
    /// Once there is a good copy, slow replicas are skipped, and their copies queued.
    pub(crate) fn read_repair(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_valid: &dyn Fn(&Bytes) -> bool,
    ) -> Option<RepairedObject> {
        self.replace_bad_copies(key, self.check_copies(key, max_bytes, is_valid, false)?)
    }

    /// Like [`Client::read_repair`], for repairing the copies themselves: slow replicas are not skipped.
    pub(crate) fn repair_copies(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_valid: &dyn Fn(&Bytes) -> bool,
    ) -> Option<RepairedObject> {
        self.replace_bad_copies(key, self.check_copies(key, max_bytes, is_valid, true)?)
    }

    fn check_copies(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        is_valid: &dyn Fn(&Bytes) -> bool,
        is_thorough: bool,
    ) -> Option<CopyCheck> {
        // Verify identical copies only once, because verifying decrypts a whole pack.
        let mut verified: Vec<(Bytes, bool)> = Vec::new();
        let mut is_valid = |body: &Bytes| match verified.iter().find(|(one, _)| one == body) {
            Some((_, is_good)) => *is_good,
            None => {
                let is_valid = is_valid(body);
                verified.push((body.clone(), is_valid));
                is_valid
            }
        };
        let accept_early: Option<&mut dyn FnMut(&Bytes) -> bool> =
            if is_thorough { None } else { Some(&mut is_valid) };
        let copies = self.with_replicas(move |set| set.read_copies(key, max_bytes, accept_early))?;
        let mut check = CopyCheck::default();
        for (index, copy) in copies.into_iter().enumerate() {
            match copy {
                Some(Ok(body)) if check.valid_body.as_ref().is_some_and(|good| *good == body) => {}
                Some(Ok(body)) if check.valid_body.is_none() && is_valid(&body) => {
                    check.valid_body = Some(body)
                }
                // Two different bodies are valid, and nothing says which of them the damaged copy had.
                Some(Ok(body)) if is_valid(&body) => check.is_ambiguous = true,
                Some(Ok(_)) => check.damaged.push(index),
                Some(Err(error)) if error.is_unreadable() => check.damaged.push(index),
                Some(Err(error)) if is_definite_response(&error) => check.missing.push(index),
                Some(Err(_)) => check.unchecked.push(index),
                None => {
                    self.replica_set()?.members()[index].record_too_slow();
                    check.unchecked.push(index);
                }
            }
        }
        Some(check)
    }

    /// Writes the good copy to the other replicas, or queues the repair.
    fn replace_bad_copies(&self, key: &ObjectKey, check: CopyCheck) -> Option<RepairedObject> {
        let valid_body = check.valid_body?;
        let is_contested = check.is_ambiguous || (!check.unchecked.is_empty() && key.is_contested());
        let mut is_on_all_replicas = check.unchecked.is_empty() && !is_contested;
        if !is_contested {
            let set = self.replica_set()?;
            check.damaged.iter().for_each(|at| set.members()[*at].record_damage(key));
            check.unchecked.iter().for_each(|at| set.queue_unchecked(*at, key));
            for index in check.damaged.iter().copied().chain(check.missing) {
                // A copy that cannot be replaced now is queued and reported by the set.
                let replaced = self.with_replicas(|set| set.replace_copy(index, key, valid_body.clone()))?;
                if check.damaged.contains(&index) && matches!(replaced, Ok(true)) {
                    self.repair_tracker().record_replaced(key, &set.members()[index].spec.name);
                }
                is_on_all_replicas &= replaced.is_ok();
            }
        }
        Some(RepairedObject { body: valid_body, is_on_all_replicas })
    }

    /// The readable copies of `key`, in the order of the replicas.
    pub(crate) fn copies(&self, key: &ObjectKey, max_bytes: u64) -> Vec<Bytes> {
        self.with_replicas(|set| set.readable_copies(key, max_bytes))
            .into_iter()
            .flatten()
            .flatten()
            .collect()
    }

    /// Passes each readable copy of `key` to a callback, until it returns true.
    pub(crate) fn for_each_copy(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        mut visit: impl FnMut(Bytes) -> bool,
    ) {
        let replica_count = self.replica_members().len();
        for index in 0..replica_count {
            if let Some(Ok(body)) = self.with_replicas(|set| set.read_copy(index, key, max_bytes))
                && visit(body)
            {
                return;
            }
        }
    }
}
