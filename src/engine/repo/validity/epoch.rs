//! Epoch records: the state of garbage collection, and the snapshots that are valid.
//!
//! Writers never wait for garbage collection, and nothing depends on clocks. Instead, a collection (`lifeboat prune`)
//! advances through numbered records. First, packs are *condemned*: new backups store their chunks again. Next, the
//! *floor* is raised: backups that began earlier are no longer acknowledged. Finally, packs that are still unneeded are
//! *doomed*, deleted, and removed from the record. This file only defines the records and the order of steps.
//! `epoch_store` does the I/O; `tests::simulation` tests the protocol with crashes and delays.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::time::Timestamp;
use crate::crypto::sign::PublicKey;
use crate::store::kind::ObjectKind;

/// The value of the record's `schema` field.
const SCHEMA: &str = "lifeboat.epoch/1";
pub(crate) const PREFIX: &str = ObjectKind::Epoch.prefix();
/// The highest number that a record can have: eight digits.
pub(crate) const NUMBER_MAX: u64 = 99_999_999;

/// One epoch record. The record with the highest number is the current one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    /// Always [`SCHEMA`].
    pub schema: String,
    /// The number in the record's key. 0 is the state before the first prune and is never stored.
    pub number: u64,
    /// Random, so that no two maintainers ever write the same record.
    pub nonce: String,
    /// The hashes of the records that this one follows, as far as the heads list does not name them yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous: Vec<ObjectHash>,
    /// The machine that wrote this record. If the store lacks exclusive create, only that machine may prune.
    pub host: String,
    /// When the record was written; informational only.
    pub time: Timestamp,
    /// A backup that began in an epoch below this is not acknowledged.
    pub floor: u64,
    /// Snapshots from epochs below this are valid only if they are in the ledger.
    pub settled: u64,
    /// The number of the last record that condemned packs.
    pub since: u64,
    /// Packs that no snapshot seemed to need; new backups do not rely on them.
    pub condemned: Option<ListName>,
    /// Packs that are being deleted.
    pub doomed: Option<ListName>,
    /// Accepted snapshots. A snapshot below `settled` or from a revoked key is valid only if listed here.
    pub ledger: Option<ListName>,
    /// The highest sequence number that prunes have seen for each host; see `repo::validity::heads`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heads: Option<ListName>,
    /// The snapshots that were protected at the last prune, or since; see `repo::status::protections`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub protected: BTreeSet<SnapshotId>,
    /// Signing keys being removed: only what they signed before the next record remains valid.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub closing: BTreeSet<PublicKey>,
    /// Removed signing keys. Their snapshots are valid only if they are in the ledger.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub revoked: BTreeSet<PublicKey>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PruneStep {
    /// Determine the packs that no snapshot needs, and condemn them.
    Condemn,
    /// Wait for earlier backups to end, then raise the floor.
    RaiseFloor,
    /// List the snapshots again, and doom the condemned packs that are still not needed.
    Doom,
    /// Delete the doomed packs, and remove them from the record.
    Delete,
}

impl Epoch {
    /// The next step of the collection after this record.
    pub(crate) fn next_step(&self) -> PruneStep {
        if self.doomed.is_some() {
            PruneStep::Delete
        } else if self.condemned.is_none() {
            PruneStep::Condemn
        } else if self.floor < self.since {
            PruneStep::RaiseFloor
        } else {
            // Raise the floor only once: two prunes that took turns raising it would never finish.
            PruneStep::Doom
        }
    }

    /// The next record, with the same contents.
    pub(crate) fn successor(&self, number: u64, nonce: String, host: &str, time: Timestamp) -> Self {
        let previous = self.previous.iter().copied().chain(self.hash()).collect();
        Self { schema: SCHEMA.into(), number, nonce, previous, host: host.to_owned(), time, ..self.clone() }
    }

    /// The hash by which later records name this one; `None` before the first record. It covers only the nonce, which is
    /// signed and unique, so it does not depend on the fields that a release knows.
    pub(crate) fn hash(&self) -> Option<ObjectHash> {
        (self.number > 0).then(|| ObjectHash(*blake3::hash(self.nonce.as_bytes()).as_bytes()))
    }

    pub(crate) fn condemn(self, list: ListName) -> Self {
        Self { since: self.number, condemned: Some(list), ..self }
    }

    /// Raises the floor to the record that condemned packs. Call once earlier backups have ended.
    pub(crate) fn raise_floor(self) -> Self {
        Self { floor: self.since, ..self }
    }

    /// Dooms the packs of `doomed`. From now on, older snapshots are only valid if they are in `ledger`.
    pub(crate) fn doom(self, doomed: ListName, ledger: ListName) -> Self {
        let settled = self.floor;
        Self { settled, condemned: None, doomed: Some(doomed), ledger: Some(ledger), ..self }
    }

    /// Stops acknowledging backups signed by `keys`.
    pub(crate) fn begin_revocation<'a>(mut self, keys: impl IntoIterator<Item = &'a PublicKey>) -> Self {
        self.closing.extend(keys);
        self
    }

    /// Revokes the keys that are being removed; `ledger` contains the snapshots that they have signed so far.
    pub(crate) fn revoke(mut self, ledger: ListName) -> Self {
        self.revoked.append(&mut self.closing);
        Self { ledger: Some(ledger), ..self }
    }

    /// The signing keys that were removed or are being removed.
    pub(crate) fn removed_keys(&self) -> impl Iterator<Item = &PublicKey> {
        self.closing.iter().chain(&self.revoked)
    }

    /// Removes the doomed packs from the record, once they are gone from every replica.
    pub(crate) fn clear_doomed(self) -> Self {
        Self { doomed: None, ..self }
    }

    /// Whether a prune has invalidated a backup that began in epoch `number`.
    pub(crate) fn has_invalidated(&self, number: u64) -> bool {
        self.floor > number
    }

    pub(crate) fn lists(&self) -> impl Iterator<Item = ListName> {
        [self.condemned, self.doomed, self.ledger, self.heads].into_iter().flatten()
    }
}

pub(crate) fn record_key(number: u64) -> String {
    format!("{PREFIX}{number:08}")
}

/// The number of the record at `key`, if it is a record's key.
pub(crate) fn parse_record_key(key: &str) -> Option<u64> {
    parse_number(key.strip_prefix(PREFIX)?)
}

fn parse_number(digits: &str) -> Option<u64> {
    let is_number = digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().ok()).flatten()
}

/// The name of a list of packs or snapshots: the number of its record, and the hash of its contents.
///
/// The number identifies garbage: if a list's number is at most that of the newest record, and that record
/// does not refer to it, the list can never be used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ListName {
    pub number: u64,
    /// BLAKE3 of the object.
    pub hash: ObjectHash,
}

impl ListName {
    pub(crate) fn key(&self) -> String {
        format!("{PREFIX}{self}")
    }

    pub(crate) fn parse_key(key: &str) -> Option<Self> {
        Self::parse(key.strip_prefix(PREFIX)?)
    }

    fn parse(text: &str) -> Option<Self> {
        let (number, hash) = text.split_once('-')?;
        Some(Self { number: parse_number(number)?, hash: ObjectHash::parse(hash)? })
    }
}

impl fmt::Display for ListName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08}-{}", self.number, self.hash)
    }
}

impl Serialize for ListName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ListName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<str>::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| D::Error::custom("not the name of a list"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Epoch, ListName, PruneStep, parse_record_key, record_key};
    use crate::base::ids::ObjectHash;
    use crate::base::time::Timestamp;

    fn list(number: u64) -> ListName {
        ListName { number, hash: ObjectHash([7; 32]) }
    }

    #[test]
    fn a_collection_takes_four_records_and_raises_the_floor_once() {
        let next = |epoch: &Epoch| epoch.successor(epoch.number + 1, "n".into(), "h", Timestamp::default());
        let idle = Epoch::default();
        assert_eq!(idle.next_step(), PruneStep::Condemn);
        let condemned = next(&idle).condemn(list(1));
        assert_eq!((condemned.next_step(), condemned.since, condemned.floor), (PruneStep::RaiseFloor, 1, 0));
        assert!(!condemned.has_invalidated(0), "a backup that began earlier may still finish");
        let raised = next(&condemned).raise_floor();
        assert_eq!((raised.next_step(), raised.floor, raised.settled), (PruneStep::Doom, 1, 0));
        assert!(raised.has_invalidated(0) && !raised.has_invalidated(1));
        let doomed = next(&raised).doom(list(3), list(3));
        assert_eq!((doomed.next_step(), doomed.settled, doomed.condemned), (PruneStep::Delete, 1, None));
        let done = next(&doomed).clear_doomed();
        assert_eq!((done.next_step(), done.number, done.settled), (PruneStep::Condemn, 4, 1));
        assert!(done.ledger.is_some(), "older snapshots are judged by it as long as there are any");
    }

    #[test]
    fn names_of_records_and_lists_are_told_apart() {
        assert_eq!(parse_record_key(&record_key(42)), Some(42));
        assert_eq!(ListName::parse_key(&list(42).key()), Some(list(42)));
        assert_eq!(parse_record_key(&list(42).key()), None);
        for wrong in ["epochs/1", "epochs/+0000001", "epochs/000000001", "epochs/0000000a", "packs/00000001"]
        {
            assert_eq!(parse_record_key(wrong), None, "{wrong}");
        }
    }
}
