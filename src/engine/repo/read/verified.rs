//! Records which packs a restorer has read completely, and when.
//!
//! These lists let `check` start with the least recently read packs, even if several machines share the work.
//! Backups do not use them: verified packs are republished in the index instead (`maintain::check::attest`).
//!
//! Each list is an evidence record with a random name, so that any number of checks can write at the same
//! time. Readers merge all lists, taking the latest time for each pack.

use std::collections::{BTreeMap, HashMap};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

use crate::base::hex;
use crate::base::ids::PackName;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::derive::random_bytes;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::delete;
use crate::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience, EvidenceError, NewEvidence};
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

const KEY_PATH: [&str; 2] = ["checks", "verified"];
/// Maximum packs per list: about 11 MiB, which is below the record size limit.
const PACKS_MAX: usize = 1 << 19;

/// Whether `key` is one of these lists, which checks merge and delete.
pub(crate) fn is_list(key: &str) -> bool {
    key.strip_prefix(ObjectKind::Evidence.prefix()).is_some_and(|rest| rest.split('/').take(2).eq(KEY_PATH))
}

/// All packs that restorers have verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifiedPacks {
    /// When each pack was last read completely and found intact.
    packs: HashMap<PackName, Timestamp>,
    lists: Vec<ObjectKey>,
}

/// The body of a list.
#[derive(Serialize, Deserialize)]
struct VerifiedList {
    read: Vec<VerifiedBatch>,
}

/// Packs that were read in one run.
#[derive(Serialize, Deserialize)]
struct VerifiedBatch {
    time: Timestamp,
    /// The concatenated 16-byte pack names, in base64.
    packs: String,
}

impl VerifiedPacks {
    /// Reads all lists, except damaged ones and those not signed by a restorer.
    pub(crate) fn load(client: &Client, keyring: &Keyring) -> Result<Self, EvidenceError> {
        let mut verified = Self::default();
        for key in evidence::list(client, &format!("{EVIDENCE_PREFIX}{}/", KEY_PATH.join("/")))? {
            match evidence::get::<VerifiedList>(client, keyring, &key) {
                Ok(found) if evidence::require_signer(&found, Role::Restorer).is_ok() => {
                    found.record.body.read.iter().for_each(|read| verified.add_batch(read));
                    verified.lists.push(key);
                }
                Err(error @ EvidenceError::Store { .. }) => return Err(error),
                // Skip lists that are damaged, merged away or not from a restorer. At worst, a pack is reread
                // early.
                _ => {}
            }
        }
        Ok(verified)
    }

    fn add_batch(&mut self, batch: &VerifiedBatch) {
        let Ok(bytes) = BASE64.decode(&batch.packs) else { return };
        bytes.as_chunks::<16>().0.iter().for_each(|name| self.add(PackName(*name), batch.time));
    }

    /// Records that `pack` was verified at `time`, unless a later time is known.
    pub(crate) fn add(&mut self, pack: PackName, time: Timestamp) {
        let verified_at = self.packs.entry(pack).or_insert(time);
        *verified_at = time.max(*verified_at);
    }

    pub(crate) fn extend(&mut self, others: &VerifiedPacks) {
        others.packs.iter().for_each(|(pack, time)| self.add(*pack, *time));
    }

    pub(crate) fn get(&self, pack: &PackName) -> Option<Timestamp> {
        self.packs.get(pack).copied()
    }

    pub fn is_empty(&self) -> bool {
        self.packs.is_empty()
    }

    /// The number of lists read.
    pub fn list_count(&self) -> usize {
        self.lists.len()
    }

    /// Forgets packs for which `is_wanted` returns false, such as deleted ones.
    pub(crate) fn retain(&mut self, is_wanted: impl Fn(&PackName) -> bool) {
        self.packs.retain(|pack, _| is_wanted(pack));
    }

    /// Writes all entries as new lists.
    pub fn save(
        &self,
        client: &Client,
        keyring: &Keyring,
        host: &str,
        time: Timestamp,
    ) -> Result<(), EvidenceError> {
        keyring.require_role(Role::Restorer, "recording verified packs")?;
        let mut packs: Vec<(Timestamp, PackName)> =
            self.packs.iter().map(|(name, time)| (*time, *name)).collect();
        packs.sort_unstable();
        for part in packs.chunks(PACKS_MAX) {
            let mut by_time: BTreeMap<Timestamp, Vec<u8>> = BTreeMap::new();
            for (time, name) in part {
                by_time.entry(*time).or_default().extend_from_slice(&name.0);
            }
            let batches =
                by_time.into_iter().map(|(time, packs)| VerifiedBatch { time, packs: BASE64.encode(packs) });
            let name = hex::encode(&random_bytes::<16>());
            let key = evidence::key(EVIDENCE_PREFIX, &[KEY_PATH[0], KEY_PATH[1], &name])?;
            let new = NewEvidence { key: &key, audience: EvidenceAudience::Everyone, host, time };
            evidence::put(client, keyring, &new, &VerifiedList { read: batches.collect() })?;
        }
        Ok(())
    }

    /// Consolidates the loaded lists: saves all entries again, then deletes the old lists.
    pub fn merge(
        &self,
        client: &Client,
        keyring: &Keyring,
        host: &str,
        time: Timestamp,
    ) -> Result<(), EvidenceError> {
        self.save(client, keyring, host, time)?;
        // Delete the old lists only after saving their entries. A list left behind does no harm.
        self.lists.iter().all(|key| delete::one(client, key).is_ok());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{KEY_PATH, VerifiedPacks};
    use crate::base::error_kind::ErrorKind;
    use crate::base::ids::PackName;
    use crate::base::role::Role;
    use crate::base::time::Timestamp;
    use crate::repo::config::{ChunkerSpec, Config};
    use crate::repo::keys::keyring::Keyring;
    use crate::repo::keys::slots::NewSlot;
    use crate::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience, NewEvidence};
    use crate::store::client::Client;
    use crate::store::memory::MemoryStore;

    fn made() -> (Client, Config, Keyring) {
        let chunker = ChunkerSpec { algorithm: "mincdc".into(), parameters: Default::default() };
        let (config, owner) = Keyring::create(chunker, "owner", Timestamp::default());
        (Client::new(Arc::new(MemoryStore::new())).unwrap(), config, owner)
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp { seconds, nanos: 0 }
    }

    fn read(packs: &[(u8, i64)]) -> VerifiedPacks {
        let mut verified = VerifiedPacks::default();
        for (name, seconds) in packs {
            verified.add(PackName([*name; 16]), at(*seconds));
        }
        verified
    }

    #[test]
    fn the_lists_of_several_checks_count_together_and_the_latest_reading_of_each_pack() {
        let (client, _, owner) = made();
        read(&[(1, 10), (2, 10)]).save(&client, &owner, "a", at(11)).unwrap();
        read(&[(2, 20), (3, 5)]).save(&client, &owner, "b", at(21)).unwrap();
        for lists in [2, 1] {
            let all = VerifiedPacks::load(&client, &owner).unwrap();
            let times = [1, 2, 3, 4].map(|name| all.get(&PackName([name; 16])).map(|time| time.seconds));
            assert_eq!((times, all.list_count()), ([Some(10), Some(20), Some(5), None], lists));
            all.merge(&client, &owner, "c", at(30)).unwrap();
        }
    }

    #[test]
    fn nobody_but_a_restorer_vouches_for_packs() {
        let (client, config, owner) = made();
        let new = NewSlot { role: Role::Maintainer, label: "m", host: "*", group: None, created: at(0) };
        let contents = owner.contents_for(&new).unwrap();
        let maintainer = Keyring::from_contents(contents, &config, "m").unwrap();
        let error = read(&[(1, 10)]).save(&client, &maintainer, "a", at(11)).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Key);
        // A list that such a key has stored does not count.
        let key = evidence::key(EVIDENCE_PREFIX, &[KEY_PATH[0], KEY_PATH[1], "forged"]).unwrap();
        let new = NewEvidence { key: &key, audience: EvidenceAudience::Everyone, host: "a", time: at(11) };
        let body = serde_json::json!({ "read": [{ "time": [1, 0], "packs": "A".repeat(22) }] });
        evidence::put(&client, &maintainer, &new, &body).unwrap();
        assert!(VerifiedPacks::load(&client, &owner).unwrap().is_empty());
        evidence::get::<serde_json::Value>(&client, &owner, &key).unwrap();
    }
}
