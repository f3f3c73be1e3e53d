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
use crate::maintain::collect::live::LiveSnapshots;
use crate::repo::open::Repository;
use crate::repo::snapshot::choose::partial::latest_candidates;
use crate::repo::snapshot::newest::NewestNote;
use crate::repo::status::SnapshotStatuses;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;

/// The table and note are optional for readers, so a failure, as with the bucket policy of an earlier release, is only a warning.
pub(super) fn renew(repository: &Repository, live: LiveSnapshots) {
    if let Err(error) = try_renew(repository, live) {
        repository.monitor().warn(&format!(
            "the lookup table was not updated, so a machine without a cache may read the whole index: {}",
            chain(&*error)
        ));
    }
}

fn try_renew(repository: &Repository, live: LiveSnapshots) -> Result<(), Box<dyn Error>> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let (segments, listed) =
        client.join(|| repository.segment_reader().list(), || client.list(ObjectKind::Lookup.prefix()));
    let (segments, listed) = (segments?, listed?);
    let mut obsolete: Vec<ObjectKey> = listed.iter().map(|meta| meta.key.clone()).collect();

    let LiveSnapshots { statuses, permit: clearance, .. } = live;
    let visibility = statuses.visibility();
    if let Some(key) = NewestNote::key(&visibility.epoch, visibility.ledger.len()) {
        let stored: Vec<ObjectKey> = obsolete.extract_if(.., |other| *other == key).collect();
        if visibility.newest_note(client, keyring).is_none()
            && let Some(hosts) = newest_by_host(&statuses)
        {
            clearance.delete(client, &stored)?;
            match client.create(&key, NewestNote::encode(keyring, &visibility.epoch, hosts)?.into()) {
                // Another collector was faster.
                Err(StoreError::AlreadyExists { .. }) => {}
                created => created?,
            }
        }
    }
    drop(statuses);

    if fetch::is_large(&segments) {
        match LookupTable::find_in(client, keyring.index_identities(), &listed) {
            Some(table) if *table.segments() == segments.keys().copied().collect() => {
                obsolete.retain(|key| !table.owns(key))
            }
            _ => write::write(&repository.open_index()?, client, keyring.index_recipient())?,
        }
    }
    Ok(clearance.delete(client, &obsolete)?)
}

/// `None` unless the whole ledger has been read: otherwise a record that reappears later would be ignored.
fn newest_by_host(statuses: &SnapshotStatuses) -> Option<BTreeMap<String, BTreeSet<SnapshotId>>> {
    let (ledger, mut hosts) = (&statuses.visibility().ledger, BTreeMap::<&str, Vec<_>>::new());
    for (entry, _) in statuses.stored().filter(|(entry, _)| ledger.contains(&entry.id)) {
        hosts.entry(&entry.host).or_default().extend(&entry.snapshot);
    }
    let is_complete = hosts.values().map(Vec::len).sum::<usize>() == ledger.len();
    is_complete
        .then(|| hosts.into_iter().map(|(host, own)| (host.to_owned(), latest_candidates(&own))).collect())
}
