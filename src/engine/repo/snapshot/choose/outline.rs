//! Reads the snapshots of a few hosts without listing those of all the others.
//!
//! A bucket lists 1,000 records per request. With a long history, the other hosts are therefore only *outlined*: the
//! note written by `prune` names their newest records, and any that they have stored since are not seen.

use std::collections::{BTreeSet, HashSet};

use super::SnapshotList;
use super::partial::{RecordReader, list_host_records};
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::listing::stored_hosts;
use crate::repo::snapshot::newest::NewestNote;
use crate::repo::snapshot::{self, Snapshot, SnapshotError, SnapshotMachine, StoredSnapshot};
use crate::store::ObjectMeta;
use crate::store::client::Client;

/// Minimum number of snapshots in a long history, whose listing takes more than one request.
pub(crate) const LONG_HISTORY_MIN: usize = 1000;

/// The hosts whose snapshots a reader needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostSelection {
    /// The hosts whose records are all needed.
    pub hosts: BTreeSet<String>,
    /// True if the newest snapshots of the other hosts are needed too, so that an outline is not enough.
    pub needs_newest: bool,
}

impl SnapshotList {
    /// Like [`Self::read_selected`], but may give only an outline of the other hosts.
    pub fn read_wanted(
        client: &Client,
        keyring: &Keyring,
        now: Timestamp,
        select: impl Fn(Vec<Snapshot>) -> HostSelection,
    ) -> Result<Self, SnapshotError> {
        let mut reader = RecordReader::begin(client, keyring)?;
        if !reader.outline(now, &select)? {
            reader.listed.clear();
            reader.list(&[])?;
            reader.read_selected(now, |newest| Vec::from_iter(select(newest).hosts))?;
        }
        Ok(reader.finish())
    }

    /// This list with the newest snapshots of the hosts that it only outlines.
    pub fn with_newest(
        &self,
        client: &Client,
        keyring: &Keyring,
        now: Timestamp,
    ) -> Result<Self, SnapshotError> {
        let (mut list, newest) = (self.clone(), Self::read_selected(client, keyring, now, |_| Vec::new())?);
        list.snapshots.retain(|one| !self.is_abridged(one));
        list.snapshots.extend(newest.snapshots.into_iter().filter(|one| self.is_abridged(one)));
        list.snapshots.sort_by_key(|one| (one.time, one.sequence, one.id));
        Ok(Self { is_outline: false, ..list })
    }

    /// True if the list may lack other snapshots of the same host.
    pub fn is_abridged(&self, snapshot: &Snapshot) -> bool {
        !self.partially_read_hosts.is_empty()
            && self.partially_read_hosts.contains(&host_for_key(&snapshot.host))
    }
}

impl RecordReader<'_> {
    /// Returns false if an outline is not possible, or not enough.
    fn outline(
        &mut self,
        now: Timestamp,
        select: impl Fn(Vec<Snapshot>) -> HostSelection,
    ) -> Result<bool, SnapshotError> {
        let (client, keyring, visibility) = (self.client, self.keyring, &self.visibility);
        let Some(stored) =
            (visibility.ledger.len() >= LONG_HISTORY_MIN).then(|| stored_hosts(client)).flatten()
        else {
            return Ok(false);
        };
        let Some(NewestNote { hosts: noted_hosts, .. }) = visibility.newest_note(client, keyring) else {
            return Ok(false);
        };
        let keys = noted_hosts
            .iter()
            .flat_map(|(host, ids)| ids.iter().flat_map(|id| snapshot::object_key(host, id)));
        let metas = keys.map(|key| ObjectMeta { key, size: 0, modified: None }).collect();
        self.listed = snapshot::read_listed(client, keyring, metas, Vec::new())?;

        let can_outline = |host: &&String| {
            let host_records: Vec<&StoredSnapshot> =
                self.listed.iter().filter(|entry| entry.host == **host).collect();
            let intact: Vec<&Snapshot> = host_records.iter().flat_map(|entry| &entry.snapshot).collect();
            let machines: HashSet<String> =
                intact.iter().flat_map(|one| &one.machine).map(SnapshotMachine::identity).collect();
            intact.len() == noted_hosts[*host].len()
                && machines.len() <= 1
                && intact.iter().any(|one| visibility.is_visible(one) && one.time <= now)
        };
        let outlined: BTreeSet<String> = noted_hosts.keys().filter(can_outline).cloned().collect();
        let mut complete_hosts: BTreeSet<String> =
            stored.into_iter().chain(noted_hosts.into_keys()).collect();
        complete_hosts.retain(|host| !outlined.contains(host));
        if !self.read_hosts(&complete_hosts)? {
            return Ok(false);
        }
        let HostSelection { hosts, needs_newest } = select(self.snapshots());
        let hosts: HashSet<String> =
            hosts.iter().map(|host| host_for_key(host).to_ascii_lowercase()).collect();
        let (selected, outlined) =
            outlined.into_iter().partition(|host| hosts.contains(&host.to_ascii_lowercase()));
        if needs_newest || !self.read_hosts(&selected)? {
            return Ok(false);
        }
        complete_hosts.extend(selected);
        (self.outlined, self.listed_hosts) = (outlined, Some(complete_hosts));
        Ok(true)
    }

    /// Lists and reads all records of `hosts`. Returns false if that takes the whole listing.
    fn read_hosts(&mut self, hosts: &BTreeSet<String>) -> Result<bool, SnapshotError> {
        let Some(metas) = list_host_records(self.client, self.keyring, hosts) else { return Ok(false) };
        let already_read = self.listed.extract_if(.., |entry| hosts.contains(&entry.host)).collect();
        self.listed.extend(snapshot::read_listed(self.client, self.keyring, metas, already_read)?);
        Ok(true)
    }
}
