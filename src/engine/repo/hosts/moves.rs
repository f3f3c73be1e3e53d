//! Notes that a host leaves in a store when it moves to another.
//!
//! The old store still looks like an intact repository, and old copies of the kit lead to it. A machine without state learns
//! only from such a note that newer snapshots exist elsewhere. The new store gets one for each host that is still on the old.

use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::repo::hosts::HostsError;
use crate::repo::hosts::notes::{self, HostNoteBody};
use crate::repo::keys::keyring::Keyring;
use crate::repo::open::Repository;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::choose::SnapshotList;
use crate::repo::status::freshness;
use crate::store::client::Client;
use crate::store::location;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostMove {
    /// The address of the store that the host uses.
    pub to: String,
    /// True if that is the old store, which the host has yet to leave.
    pub is_pending: bool,
    pub time: Timestamp,
}

/// Records in `store` that `host` backs up to the store at `url`; if that is empty, that it stays.
pub fn record(
    (store, keyring): (&Client, &Keyring),
    (host, url): (&str, &str),
    is_pending: bool,
    now: Timestamp,
) -> Result<(), HostsError> {
    let earlier = notes::list(store, Some(host))?;
    let body = HostNoteBody::Move { to: location::without_options(url).to_owned(), is_pending };
    notes::write(store, keyring, (host, &earlier), &body, now)?;
    Ok(())
}

/// The move of `host`, if that is the last thing that the host has done in this store. A later snapshot
/// overrules the note: the host may have moved back, and the move of another host copies the note to the new store.
pub fn last(repository: &Repository, host: &str) -> Option<HostMove> {
    // The mirrors have followed the host, and have its later snapshots and notes.
    let first = repository.client().replica_members().first().and_then(|one| Client::new(one.store()?).ok());
    let (client, keyring) = (first.as_ref().unwrap_or(repository.client()), repository.keyring());
    let newest = notes::list(client, Some(host)).ok()?.into_iter().max()?;
    let note = notes::read(client, keyring, &[newest]).ok()?.notes.pop()?;
    let HostNoteBody::Move { to, is_pending } = note.body else { return None };
    let is_later = |one: &Snapshot| one.host == host && one.finished > note.time;
    let has_continued = to.is_empty()
        || SnapshotList::read_hosts(client, keyring, &[host.to_owned()])
            .is_ok_and(|list| list.snapshots.iter().any(is_later));
    (!has_continued).then_some(HostMove { to, is_pending, time: note.time })
}

/// The move of `host` away from this store at `url`, if this machine does not know of it: it was rolled back, or set up
/// from an old kit.
pub fn missed(repository: &Repository, host: &str, url: &str) -> Option<HostMove> {
    let can_read_notes = repository.keyring().role() >= Role::Maintainer;
    can_read_notes.then(|| last(repository, host))?.filter(|moved| {
        let here = location::without_options(url);
        let is_elsewhere = !moved.is_pending && moved.to != here && !location::is_same(&moved.to, here);
        is_elsewhere && freshness::last_backup(repository, host).flatten() < Some(moved.time)
    })
}
