//! Uses the redundant copy (spare) of a snapshot record in place of a lost record.
//!
//! Older releases delete a record but leave its spare. So a spare without its record is used only if the records of
//! `prune` are readable, and show that no prune has discarded the snapshot.

use std::collections::HashSet;

use bytes::Bytes;

use crate::base::ids::ObjectHash;
use crate::base::limits::SNAPSHOT_MAX_BYTES;
use crate::repo::keys::keyring::Keyring;
use crate::repo::snapshot::{SnapshotError, StoredSnapshot, decode, parse_key};
use crate::repo::status::records::ValidityRecords;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::{ObjectMeta, sidecar};
use crate::sys::parallel;

/// Lists the records below `prefix`, including those of which only a spare is left. These can then be read.
pub(crate) fn list(client: &Client, keyring: &Keyring, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
    let (spares, listed) =
        client.join(|| client.list(&format!("{}{prefix}", sidecar::PREFIX)), || client.list(prefix));
    let mut listed = listed?;
    // If the spares cannot be listed, a lost record is reported as lost.
    let orphans = orphaned(&listed, spares.unwrap_or_default());
    let Some(Ok(records)) = (!orphans.is_empty()).then(|| ValidityRecords::read_gc_state(client, keyring))
    else {
        return Ok(listed);
    };
    let check = |meta: &ObjectMeta| replaces_record(client, keyring, &records, &meta.key).unwrap_or(false);
    let verdicts = parallel::map(client.concurrency(orphans.len()), &orphans, check);
    for (meta, _) in orphans.into_iter().zip(verdicts).filter(|(_, is_replacement)| *is_replacement) {
        client.repair_tracker().record_lost(&meta.key);
        listed.push(meta);
    }
    Ok(listed)
}

/// The `spares` whose records are not `listed`, each under its record's key.
fn orphaned(listed: &[ObjectMeta], spares: Vec<ObjectMeta>) -> Vec<ObjectMeta> {
    // A case-insensitive share may spell the two folders of a host differently.
    let lowercase_key = |meta: &ObjectMeta| meta.key.as_str().to_ascii_lowercase();
    let stored: HashSet<String> = listed.iter().map(lowercase_key).collect();
    let spare_records = spares
        .into_iter()
        .filter_map(|meta| Some(ObjectMeta { key: sidecar::object_of(&meta.key)?, ..meta }));
    spare_records.filter(|meta| !stored.contains(&lowercase_key(meta))).collect()
}

/// Whether the spare of the missing record `key` takes its place. Read `records` after finding it missing.
pub(crate) fn replaces_record(
    client: &Client,
    keyring: &Keyring,
    records: &ValidityRecords,
    key: &ObjectKey,
) -> Result<bool, StoreError> {
    let Some((host, id)) = parse_key(key.as_str()) else { return Ok(false) };
    let check = |body: &Bytes| match decode(keyring, host, &id, body) {
        Ok(snapshot) if records.would_keep(&snapshot, &hash_of(body)) => Some(true),
        // A release without spares may have missed the record, and pruned its data. The snapshot is then void, and is
        // listed only so that the loss is reported.
        Ok(snapshot) => Some(records.is_unseen_void(&StoredSnapshot {
            id,
            host: host.into(),
            hash: hash_of(body),
            snapshot: Ok(snapshot),
        })),
        Err(SnapshotError::Damaged { .. }) => None,
        // This key cannot decrypt the record, so decide by the ledger and the epoch number.
        Err(_) => Some(records.visibility.ledger.contains(&id) || records.visibility.epoch.number == 0),
    };
    Ok(client.get_repaired(key, SNAPSHOT_MAX_BYTES, check)?.unwrap_or(false))
}

/// Whether the spare of the record `key` holds the record with this `hash`.
pub(crate) fn matches_hash(client: &Client, key: &ObjectKey, hash: &ObjectHash) -> bool {
    matches!(
        client.get_repaired(key, SNAPSHOT_MAX_BYTES, |body| (hash_of(body) == *hash).then_some(())),
        Ok(Some(()))
    )
}

fn hash_of(body: &[u8]) -> ObjectHash {
    ObjectHash(*blake3::hash(body).as_bytes())
}
