//! Refreshes the lookup table and the note of the newest snapshots, which save readers from loading the whole index and
//! all snapshot records.
//!
//! The table is rewritten in full whenever the segments have changed. That costs 8 bytes per chunk, and replaces a
//! damaged table without having to read it.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

use crate::base::error_kind::chain;
use crate::base::ids::SnapshotId;
use crate::index::fetch;
use crate::index::lookup::{LookupTable, write};
use crate::maintain::collect::live::Live;
use crate::repo::census::Census;
use crate::repo::open::Repository;
use crate::repo::snapshot::choose::partial::may_be_latest;
use crate::repo::snapshot::newest::NewestNote;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;

/// Both are optional for readers, so a failure, as with the bucket policy of an earlier release, is only a warning.
pub(super) fn renew(repository: &Repository, live: Live) {
    if let Err(error) = try_renew(repository, live) {
        repository.listener().warn(&format!(
            "the lookup table was not renewed, so a machine without a cache may read the whole index: {}",
            chain(&*error)
        ));
    }
}

fn try_renew(repository: &Repository, live: Live) -> Result<(), Box<dyn Error>> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let (segments, listed) =
        client.beside(|| repository.segments().list(), || client.list(ObjectKind::Lookup.prefix()));
    let (segments, listed) = (segments?, listed?);
    let mut spent: Vec<Key> = listed.iter().map(|meta| meta.key.clone()).collect();

    let Live { census, clearance, .. } = live;
    let visibility = census.visibility();
    if let Some(key) = NewestNote::key(&visibility.epoch, visibility.ledger.len()) {
        let stored: Vec<Key> = spent.extract_if(.., |other| *other == key).collect();
        if visibility.newest_note(client, keyring).is_none()
            && let Some(hosts) = newest_by_host(&census)
        {
            clearance.delete(client, &stored)?;
            match client.create(&key, NewestNote::encode(keyring, &visibility.epoch, hosts)?.into()) {
                // Another collector was faster.
                Err(StoreError::AlreadyExists { .. }) => {}
                created => created?,
            }
        }
    }
    drop(census);

    if fetch::is_large(&segments) {
        match LookupTable::among(client, keyring.index_identities(), &listed) {
            Some(table) if *table.segments() == segments.keys().copied().collect() => {
                spent.retain(|key| !table.owns(key))
            }
            _ => write::write(&repository.open_index()?, client, keyring.index_recipient())?,
        }
    }
    Ok(clearance.delete(client, &spent)?)
}

/// `None` unless the whole ledger has been read: otherwise a record that reappears later would be ignored.
fn newest_by_host(census: &Census) -> Option<BTreeMap<String, BTreeSet<SnapshotId>>> {
    let (ledger, mut hosts) = (&census.visibility().ledger, BTreeMap::<&str, Vec<_>>::new());
    for (entry, _) in census.stored().filter(|(entry, _)| ledger.contains(&entry.id)) {
        hosts.entry(&entry.host).or_default().extend(&entry.snapshot);
    }
    let is_whole = hosts.values().map(Vec::len).sum::<usize>() == ledger.len();
    is_whole.then(|| hosts.into_iter().map(|(host, own)| (host.to_owned(), may_be_latest(&own))).collect())
}
