//! The highest sequence number that any collection has seen of each host's snapshots.
//!
//! Once a collection has ended, a snapshot that it deleted and one that was lost before it look alike: both
//! are missing and void. A host tells them apart for its newest snapshot by this list, because a collection
//! only deletes snapshots that it has seen.

use std::collections::HashMap;

use crate::base::ids::SnapshotId;
use crate::repo::epoch::{Epoch, ListName};
use crate::repo::epoch_store::{self, EpochError};
use crate::store::client::Client;

/// The name of the entry that holds the epoch from which the list is complete. No host has this name.
const BEGUN: &str = "";

/// Sequence numbers by the hash of a name: a host's as in keys, an unreadable snapshot's id, or [`BEGUN`].
#[derive(Clone, Debug)]
pub struct Heads(HashMap<[u8; 8], u64>);

fn hash(host: &str) -> [u8; 8] {
    blake3::hash(host.as_bytes()).as_bytes().as_chunks::<8>().0[0]
}

impl Heads {
    /// A list that knows nothing of the snapshots that collections up to `epoch` have deleted.
    pub fn begin(epoch: &Epoch) -> Self {
        Self([(hash(BEGUN), epoch.settled)].into())
    }

    /// The list of `epoch`; `None` if it has none, or the list is lost. No data depends on it.
    pub fn read(client: &Client, epoch: &Epoch) -> Result<Option<Self>, EpochError> {
        let entries = match epoch.heads.map(|name| epoch_store::read_list(client, &name)) {
            Some(Err(error)) if error.is_loss() => return Ok(None),
            Some(entries) => entries?,
            None => return Ok(None),
        };
        let halves = entries.iter().map(|entry| entry.as_chunks::<8>().0);
        Ok(Some(Self(halves.map(|half| (half[0], u64::from_be_bytes(half[1]))).collect())))
    }

    pub fn see(&mut self, host: &str, sequence: u64) {
        let highest = self.0.entry(hash(host)).or_default();
        *highest = sequence.max(*highest);
    }

    /// Records a snapshot whose sequence number cannot be read.
    pub fn see_unreadable(&mut self, id: &SnapshotId) {
        self.see(&id.to_string(), 0);
    }

    /// False if no collection can have deleted the snapshot `id`, whose backup began in `epoch`.
    pub fn covers(&self, host: &str, id: &SnapshotId, sequence: u64, epoch: u64) -> bool {
        let entry = |name: &str| self.0.get(&hash(name)).copied();
        entry(host) >= Some(sequence) || entry(BEGUN) > Some(epoch) || entry(&id.to_string()).is_some()
    }

    /// Stores the list for the record `number`.
    pub fn write(&self, client: &Client, number: u64) -> Result<ListName, EpochError> {
        let entry = |(host, sequence): (&[u8; 8], &u64)| {
            (u128::from(u64::from_be_bytes(*host)) << 64 | u128::from(*sequence)).to_be_bytes()
        };
        epoch_store::write_list(client, number, self.0.iter().map(entry).collect())
    }
}
