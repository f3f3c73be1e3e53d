//! Damage found by checks and restores, and damage that somebody has accepted.
//!
//! A damaged pack has the right name and often the right length, so only reading it reveals the damage.
//! Backups use this record to store the lost data again. The newest record signed by a maintainer or restorer
//! applies; otherwise any writer could force every backup to store everything again. If the repository cannot
//! be written, a file in the state directory is used instead.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::base::ids::{ChunkId, PackName, SnapshotId};
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience, EvidenceError, NewEvidence};
use crate::repo::open::Repository;
use crate::repo::read::repair_log::RepairLog;
use crate::store::client::Client;
use crate::store::key::ObjectKey;
use crate::sys::error::SysError;
use crate::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present};

/// The prefix of the records, which are numbered.
const KEY_PATH: [&str; 2] = ["checks", "damage"];
/// Maximum retries when concurrent checks take the next number first.
const RETRIES_MAX: u32 = 16;
const FILE_MAX_BYTES: u64 = 64 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BadPack {
    /// True if nothing in the pack can be read.
    #[serde(default)]
    pub is_lost: bool,
    /// Unreadable blocks, by their offsets in the pack's plaintext.
    #[serde(default)]
    pub blocks: BTreeSet<u32>,
    /// Chunks that do not match their ids.
    #[serde(default)]
    pub chunks: BTreeSet<ChunkId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownDamage {
    #[serde(default)]
    pub packs: BTreeMap<PackName, BadPack>,
    /// The snapshots that lacked data at the last check, so that retention keeps an intact one beside them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub snapshots: BTreeSet<SnapshotId>,
    /// WAL objects that cannot be read, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub log: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "RepairLog::is_empty")]
    pub mended: RepairLog,
    /// Accepted damage: maps `"<finding code> <object>"` to the parts that were damaged at the time. Further
    /// or different damage to the same object is reported as new.
    #[serde(default, rename = "accepts")]
    pub accepted: BTreeMap<String, BTreeSet<String>>,
}

/// The part name that denotes a whole object.
pub(crate) const WHOLE_OBJECT: &str = "all";

#[derive(Debug)]
pub enum DamageSavedTo {
    /// In the repository, for every host.
    Repository,
    /// Only on this machine, because writing to the repository failed with this error.
    StateDir(EvidenceError),
}

pub(in crate::repo) fn directory() -> String {
    format!("{EVIDENCE_PREFIX}{}/", KEY_PATH.join("/"))
}

fn local_path(repository: &Repository) -> PathBuf {
    repository.state_dir().join(format!("damage{}.json", repository.config().disk().suffix()))
}

/// The known damage of `repository`. Unreadable records are ignored, because backups must continue.
pub fn load(repository: &Repository) -> KnownDamage {
    let mut damage = match load_published(repository.client(), repository.keyring()) {
        Ok(known) => known,
        Err(error) => {
            let why = std::error::Error::source(&error).map_or_else(String::new, |why| format!(": {why}"));
            let text = format!("{error}{why}; damage found by earlier checks is ignored");
            repository.monitor().warn(&text);
            KnownDamage::default()
        }
    };
    let local = read_bounded(&local_path(repository), FILE_MAX_BYTES).ok();
    if let Some(local) = local.and_then(|bytes| serde_json::from_slice::<KnownDamage>(&bytes).ok()) {
        damage.packs.extend(local.packs);
        damage.snapshots.extend(local.snapshots);
        damage.log.extend(local.log);
        damage.mended.merge(&local.mended);
        damage.accepted.extend(local.accepted);
    }
    damage
}

/// Like [`load`], without the damage that is recorded only locally.
pub(crate) fn load_published(client: &Client, keyring: &Keyring) -> Result<KnownDamage, EvidenceError> {
    Ok(newest(client, keyring, &list(client)?)?.unwrap_or_default().1)
}

/// The numbered objects. Any role can write here, so any number of them may be invalid.
fn list(client: &Client) -> Result<BTreeMap<u32, ObjectKey>, EvidenceError> {
    let directory = directory();
    let numbered = |key: ObjectKey| {
        let name = key.as_str().strip_prefix(&directory)?;
        Some((name.parse().ok().filter(|number| format!("{number:08}") == name)?, key))
    };
    Ok(evidence::list(client, &directory)?.into_iter().filter_map(numbered).collect())
}

/// The newest valid record among `keys`, with its number.
fn newest(
    client: &Client,
    keyring: &Keyring,
    keys: &BTreeMap<u32, ObjectKey>,
) -> Result<Option<(u32, KnownDamage)>, EvidenceError> {
    for (&number, key) in keys.iter().rev() {
        match evidence::get::<KnownDamage>(client, keyring, key) {
            Ok(found) if evidence::require_signer(&found, Role::Maintainer).is_ok() => {
                return Ok(Some((number, found.record.body)));
            }
            Err(error @ EvidenceError::Store { .. }) => return Err(error),
            // Damaged, or signed by an unauthorised role: try the previous record.
            _ => {}
        }
    }
    Ok(None)
}

/// Saves `current` as the current damage, signed as `host`. Removes damage that is in `previous` but not in
/// `current`, and keeps what others have recorded in the meantime.
pub fn save(
    repository: &Repository,
    previous: &KnownDamage,
    current: &KnownDamage,
    host: &str,
    time: Timestamp,
) -> Result<DamageSavedTo, SysError> {
    let path = local_path(repository);
    let error = match publish(repository, previous, current, host, time) {
        Ok(()) => {
            remove_if_present(&path)?;
            return Ok(DamageSavedTo::Repository);
        }
        Err(error) => error,
    };
    create_private_dir(&repository.state_dir())?;
    atomic_write(&path, &serde_json::to_vec(current).unwrap_or_default())?;
    Ok(DamageSavedTo::StateDir(error))
}

fn publish(
    repository: &Repository,
    previous: &KnownDamage,
    current: &KnownDamage,
    host: &str,
    time: Timestamp,
) -> Result<(), EvidenceError> {
    let mut attempts = 0;
    loop {
        let keys = list(repository.client())?;
        let (number, last) = newest(repository.client(), repository.keyring(), &keys)?.unwrap_or_default();
        let merged = last.clone().updated(previous, current);
        if merged == last {
            return Ok(());
        }
        // An unauthorised role may have taken the next numbers. Retries skip ahead in case the listing lags.
        let free_number =
            (number.saturating_add(1 + attempts)..u32::MAX).find(|next| !keys.contains_key(next));
        let name = format!("{:08}", free_number.unwrap_or(u32::MAX));
        let key = evidence::key(EVIDENCE_PREFIX, &[KEY_PATH[0], KEY_PATH[1], &name])?;
        let new = NewEvidence { key: &key, audience: EvidenceAudience::Everyone, host, time };
        match evidence::put(repository.client(), repository.keyring(), &new, &merged) {
            // Another check took this number first.
            Err(EvidenceError::AlreadyExists { .. }) if attempts < RETRIES_MAX => attempts += 1,
            put => return put,
        }
    }
}

impl KnownDamage {
    /// Replaces the entries of `previous` with those of `current`, keeping all others.
    fn updated(mut self, previous: &KnownDamage, current: &KnownDamage) -> Self {
        self.packs.retain(|pack, bad| previous.packs.get(pack) != Some(bad));
        self.accepted.retain(|key, parts| previous.accepted.get(key) != Some(parts));
        self.snapshots = &(&self.snapshots - &previous.snapshots) | &current.snapshots;
        self.log.retain(|key, _| !previous.log.contains_key(key));
        self.log.extend(current.log.clone());
        self.mended.retain(|key, entry| previous.mended.get(key) != Some(entry));
        self.mended.merge(&current.mended);
        for (pack, bad) in &current.packs {
            let merged = self.packs.entry(*pack).or_default();
            merged.is_lost |= bad.is_lost;
            merged.blocks.extend(&bad.blocks);
            merged.chunks.extend(&bad.chunks);
        }
        for (key, parts) in &current.accepted {
            self.accepted.entry(key.clone()).or_default().extend(parts.iter().cloned());
        }
        self
    }

    /// True if all of `parts` have been accepted under `key`.
    pub(crate) fn has_accepted(&self, key: &str, parts: &BTreeSet<String>) -> bool {
        self.accepted.get(key).is_some_and(|known| known.contains(WHOLE_OBJECT) || parts.is_subset(known))
    }

    /// True if a finding without parts has been accepted under `key`. Releases word `description` differently, so only
    /// its numbers and ids are compared: they state the extent of the damage.
    pub(crate) fn has_accepted_description(&self, key: &str, description: &str) -> bool {
        fn numbers(text: &str) -> impl Iterator<Item = &str> {
            text.split(|c: char| !c.is_alphanumeric()).filter(|word| word.contains(char::is_numeric))
        }
        let covers =
            |accepted: &String| accepted == WHOLE_OBJECT || numbers(accepted).eq(numbers(description));
        self.accepted.get(key).is_some_and(|known| known.iter().any(covers))
    }
}

impl BadPack {
    /// The damaged parts of the pack.
    pub(crate) fn parts(&self) -> BTreeSet<String> {
        let blocks = self.blocks.iter().map(|offset| part_of_block(*offset));
        let chunks = self.chunks.iter().map(part_of_chunk);
        self.is_lost.then(|| WHOLE_OBJECT.to_owned()).into_iter().chain(blocks).chain(chunks).collect()
    }
}

pub(crate) fn part_of_block(offset: u32) -> String {
    format!("block {offset}")
}

pub(crate) fn part_of_chunk(chunk: &ChunkId) -> String {
    format!("chunk {chunk}")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{BadPack, KnownDamage, WHOLE_OBJECT};
    use crate::base::ids::PackName;

    fn known(packs: &[u8], accepted: &[&str]) -> KnownDamage {
        let bad = |name: &u8| (PackName([*name; 16]), BadPack { is_lost: true, ..BadPack::default() });
        KnownDamage {
            packs: packs.iter().map(bad).collect(),
            accepted: accepted.iter().map(|key| ((*key).to_owned(), BTreeSet::new())).collect(),
            ..KnownDamage::default()
        }
    }

    #[test]
    fn checks_that_run_at_the_same_time_lose_nothing_of_each_other() {
        // This one began with 1 and 2, found 2 sound and 3 damaged; another one has found 4 since.
        let recorded = known(&[1, 2, 4], &["a", "b"]);
        let all = recorded.updated(&known(&[1, 2], &["a"]), &known(&[1, 3], &["c"]));
        assert_eq!(all, known(&[1, 3, 4], &["b", "c"]));
    }
    #[test]
    fn an_acceptance_outlasts_new_wording_but_not_more_damage() {
        let stored = "the WAL lacks 2 of its segments from here on; no recovery passes them";
        let known = KnownDamage {
            accepted: [("wal-gap wal/1".to_owned(), [stored.to_owned()].into())].into(),
            ..KnownDamage::default()
        };
        assert!(known.has_accepted_description("wal-gap wal/1", "2 WAL segments are missing"));
        assert!(!known.has_accepted_description("wal-gap wal/1", "3 WAL segments are missing"));
        assert!(!known.has_accepted_description("wal-gap wal/1", "another server wrote the WAL"));
        assert!(!known.has_accepted_description("wal-gap wal/2", stored));
    }

    #[test]
    fn what_was_accepted_covers_no_more_than_was_damaged_then() {
        let parts = |all: &[&str]| all.iter().map(|part| (*part).to_owned()).collect::<BTreeSet<String>>();
        let of = |all: &[&str]| KnownDamage {
            accepted: [("pack-damaged packs/00".to_owned(), parts(all))].into(),
            ..KnownDamage::default()
        };
        let has =
            |known: &KnownDamage, all: &[&str]| known.has_accepted("pack-damaged packs/00", &parts(all));
        let two = of(&["block 0", "block 9"]);
        assert!(
            has(&two, &["block 9"]) && !has(&two, &["block 9", "block 10"]) && !has(&two, &[WHOLE_OBJECT])
        );
        assert!(has(&of(&[WHOLE_OBJECT]), &["block 10"]));
        assert!(!two.has_accepted("pack-missing packs/00", &parts(&["block 0"])));
    }
}
