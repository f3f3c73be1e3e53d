//! Lists and finds snapshots in a store.
//!
//! Listing needs the validity records, which decide whether a redundant copy without its record is valid. Those records
//! depend on the snapshot types in turn, so this module is separate from both.

use std::collections::BTreeSet;

use crate::base::ids::SnapshotId;
use crate::repo::keys::keyring::Keyring;
use crate::repo::snapshot::{self, Snapshot, SnapshotError, StoredSnapshot, read_listed, spares};
use crate::repo::validity::visible::{Visibility, filter_visible};
use crate::store::client::Client;
use crate::store::kind::ObjectKind;
use crate::store::{ObjectMeta, sidecar};

/// The objects of all snapshot records, including those of which only a redundant copy is left.
pub(in crate::repo) fn stored(client: &Client, keyring: &Keyring) -> Result<Vec<ObjectMeta>, SnapshotError> {
    spares::list(client, keyring, ObjectKind::Snapshot.prefix()).map_err(SnapshotError::Store)
}

/// All stored snapshots, including forgotten and void ones; damaged ones at the end.
pub fn list_all(client: &Client, keyring: &Keyring) -> Result<Vec<StoredSnapshot>, SnapshotError> {
    list_again(client, keyring, Vec::new())
}

/// Like [`list_all`], but reuses the intact records of an `earlier` listing that are still stored.
pub(crate) fn list_again(
    client: &Client,
    keyring: &Keyring,
    earlier: Vec<StoredSnapshot>,
) -> Result<Vec<StoredSnapshot>, SnapshotError> {
    keyring.meta_identities("listing snapshots")?;
    read_listed(client, keyring, stored(client, keyring)?, earlier)
}

/// The visible snapshots, oldest first; damaged ones at the end.
pub fn list(client: &Client, keyring: &Keyring) -> Result<Vec<StoredSnapshot>, SnapshotError> {
    keyring.meta_identities("listing snapshots")?;
    Ok(list_with_visibility(&Visibility::read(client, keyring)?, client, keyring)?.0)
}

/// Like [`list`], but also returns the host of each snapshot that is void because its key was removed.
fn list_with_visibility(
    visibility: &Visibility,
    client: &Client,
    keyring: &Keyring,
) -> Result<(Vec<StoredSnapshot>, Vec<String>), SnapshotError> {
    Ok(filter_visible(visibility, list_all(client, keyring)?))
}

/// Finds the only snapshot whose id starts with the hexadecimal digits `spec`, and reads only its record.
pub fn find(client: &Client, keyring: &Keyring, spec: &str) -> Result<Snapshot, SnapshotError> {
    Ok(find_despite_damage(client, keyring, spec)?.0)
}

/// Like [`find`], but also returns a warning if a lost epoch record makes it uncertain whether the snapshot is void.
pub(crate) fn find_despite_damage(
    client: &Client,
    keyring: &Keyring,
    spec: &str,
) -> Result<(Snapshot, Option<String>), SnapshotError> {
    keyring.meta_identities("opening a snapshot")?;
    let not_found = || SnapshotError::NotFound { spec: spec.to_owned() };
    if spec.len() < 4 || !spec.bytes().all(|b| b.is_ascii_hexdigit()) {
        return Err(not_found());
    }
    let digits = spec.to_ascii_lowercase();
    let (visibility, epoch_damage) = Visibility::read_despite_damage(client, keyring)?;
    if let Some(snapshot) = find_unlisted(client, keyring, &visibility, &digits) {
        return Ok((snapshot, epoch_damage));
    }
    let objects = snapshot::parse_objects(stored(client, keyring)?);
    let mut matches: Vec<Snapshot> = Vec::new();
    let mut damaged = None;
    for (key, host, id) in &objects {
        if !id.to_string().starts_with(&digits) {
            continue;
        }
        match snapshot::read_object(client, keyring, key, host, id).1 {
            Ok(snapshot) => matches.push(snapshot),
            Err(error) => damaged = Some((*id, error)),
        }
    }
    matches.retain(|snapshot| visibility.is_visible(snapshot));
    damaged = damaged.filter(|(id, _)| !visibility.decisions.is_forgotten(id));
    match (matches.len(), damaged) {
        (0, Some((_, error))) => Err(error),
        (0, None) => Err(not_found()),
        (1, None) => Ok((matches.remove(0), epoch_damage)),
        (count, damaged) => Err(SnapshotError::Ambiguous {
            spec: spec.to_owned(),
            count: count + usize::from(damaged.is_some()),
        }),
    }
}

/// In a repository with a large ledger, finds a snapshot without listing the records: its id identifies its host.
fn find_unlisted(
    client: &Client,
    keyring: &Keyring,
    visibility: &Visibility,
    digits: &str,
) -> Option<Snapshot> {
    let id = SnapshotId::parse(digits).or_else(|| complete_id(visibility, digits))?;
    let noted_host = visibility.newest_note(client, keyring)?.host_of(&id).map(str::to_owned);
    let host = noted_host
        .or_else(|| stored_hosts(client)?.into_iter().find(|host| snapshot::id_belongs_to(host, &id)))?;
    let read = snapshot::read_object(client, keyring, &snapshot::object_key(&host, &id).ok()?, &host, &id).1;
    read.ok().filter(|snapshot| visibility.is_visible(snapshot))
}

/// The id in the ledger that begins with `digits`. Needs at least eight digits, because a shorter prefix might also
/// match a snapshot that is not in the ledger yet.
fn complete_id(visibility: &Visibility, digits: &str) -> Option<SnapshotId> {
    let prefix = u32::from_str_radix(digits.get(..8)?, 16).ok()?.to_be_bytes();
    let mut ids =
        visibility.ledger.iter().filter(|id| id.0.starts_with(&prefix) && id.to_string().starts_with(digits));
    ids.next().filter(|_| ids.next().is_none()).copied()
}

/// The hosts that have records or redundant copies, named as in object keys; `None` if that needs a full listing.
pub(crate) fn stored_hosts(client: &Client) -> Option<BTreeSet<String>> {
    let records = ObjectKind::Snapshot.prefix();
    let (hosts_with_spares, hosts) = client.join(
        || client.list_folders(&format!("{}{records}", sidecar::PREFIX)),
        || client.list_folders(records),
    );
    Some(hosts?.ok()?.into_iter().chain(hosts_with_spares?.unwrap_or_default()).collect())
}
