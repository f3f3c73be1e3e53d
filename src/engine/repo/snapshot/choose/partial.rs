//! In a large repository, reads only the snapshot records that a choice depends on.
//!
//! A name with a host does not depend on other hosts' records, and `latest` does not depend on superseded ones. If
//! anything is unusual about a host's newest records, all of its records are read.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::name::{self, SnapshotFilter, SnapshotName, SnapshotSelector};
use super::{SnapshotList, is_backdated};
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::dates::DateEvidence;
use crate::repo::snapshot::newest::{MANY_SNAPSHOTS, NewestNote};
use crate::repo::snapshot::{
    self, Snapshot, SnapshotError, SnapshotMachine, StoredSnapshot, id_belongs_to, listing, parse_key, spares,
};
use crate::repo::validity::visible::Visibility;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::kind::ObjectKind;
use crate::sys::parallel;

/// The snapshots that `latest` can select under some [`SnapshotFilter`]. `snapshots` are one host's, oldest first.
pub(crate) fn latest_candidates(snapshots: &[&Snapshot]) -> BTreeSet<SnapshotId> {
    let mut newest = HashMap::new();
    for snapshot in snapshots {
        let dumps: Vec<_> =
            snapshot.attachments.iter().map(|dump| (&dump.kind, &dump.name, dump.fault.is_none())).collect();
        let creator = (
            &snapshot.host,
            snapshot.machine.as_ref().map(SnapshotMachine::identity),
            snapshot.trusted_import().is_some(),
        );
        newest.insert((creator, &snapshot.job, &snapshot.sources, &snapshot.tags, dumps), *snapshot);
    }
    let ids: HashSet<SnapshotId> = newest.values().map(|one| one.id).collect();
    let is_later = |one: &Snapshot, last: &Snapshot| {
        is_backdated(one, last)
            || one.origin.is_none() && one.sequence > last.sequence && one.finished < last.time
    };
    let is_candidate =
        |one: &&&Snapshot| ids.contains(&one.id) || newest.values().any(|last| is_later(one, last));
    snapshots.iter().filter(is_candidate).map(|one| one.id).collect()
}

impl SnapshotList {
    /// Like [`Self::read_for`], but may leave out snapshots that `name` cannot refer to. If the choice fails, read the
    /// full list to find out why.
    pub fn read_to_choose(
        client: &Client,
        keyring: &Keyring,
        name: &SnapshotName,
        filter: &SnapshotFilter,
        now: Timestamp,
    ) -> Result<Self, SnapshotError> {
        let hosts = name.host.as_ref().map_or(&filter.hosts[..], std::slice::from_ref);
        let mut reader = RecordReader::open(client, keyring, hosts)?;
        if name.base == SnapshotSelector::Latest && name.steps_back == 0 {
            reader.read_newest(now)
        } else {
            reader.read(|_, _| true)
        }?;
        let prefixes: BTreeSet<String> = match reader.listed_hosts {
            Some(_) => reader.listed.iter().map(|entry| folder_of(&entry.host)).collect(),
            None => [ObjectKind::Snapshot.prefix().to_owned()].into(),
        };
        let mut list = reader.finish();
        if matches!(name.base, SnapshotSelector::Time(_)) {
            list.dates = DateEvidence::read_in(client, keyring, &list.snapshots, &prefixes)
                .map_err(SnapshotError::Store)?;
        }
        Ok(list)
    }

    /// Reads at least all snapshots of `hosts`, or of every host if `hosts` is empty.
    pub fn read_hosts(client: &Client, keyring: &Keyring, hosts: &[String]) -> Result<Self, SnapshotError> {
        let mut reader = RecordReader::open(client, keyring, hosts)?;
        reader.read(|_, _| true)?;
        Ok(reader.finish())
    }

    /// Reads at least the newest snapshots of every host, passes them to `select`, and reads all snapshots of the hosts
    /// that it returns.
    pub fn read_selected(
        client: &Client,
        keyring: &Keyring,
        now: Timestamp,
        select: impl FnOnce(Vec<Snapshot>) -> Vec<String>,
    ) -> Result<Self, SnapshotError> {
        let mut reader = RecordReader::open(client, keyring, &[])?;
        reader.read_selected(now, select)?;
        Ok(reader.finish())
    }
}

pub(super) struct RecordReader<'a> {
    pub client: &'a Client,
    pub keyring: &'a Keyring,
    pub visibility: Visibility,
    epoch_damage: Option<String>,
    unread: Vec<ObjectMeta>,
    pub listed: Vec<StoredSnapshot>,
    /// The hosts that were listed, unless all were.
    pub listed_hosts: Option<BTreeSet<String>>,
    /// Other hosts, for which only some records were read.
    pub outlined: BTreeSet<String>,
}

impl<'a> RecordReader<'a> {
    pub(crate) fn begin(client: &'a Client, keyring: &'a Keyring) -> Result<Self, SnapshotError> {
        keyring.meta_identities("listing snapshots")?;
        let (visibility, epoch_damage) = Visibility::read_despite_damage(client, keyring)?;
        let (unread, listed, listed_hosts, outlined) = Default::default();
        Ok(Self { client, keyring, visibility, epoch_damage, unread, listed, listed_hosts, outlined })
    }

    fn open(client: &'a Client, keyring: &'a Keyring, hosts: &[String]) -> Result<Self, SnapshotError> {
        let mut reader = Self::begin(client, keyring)?;
        reader.list(hosts)?;
        Ok(reader)
    }

    /// Lists at least the records of `hosts`, or of every host if `hosts` is empty.
    pub(crate) fn list(&mut self, hosts: &[String]) -> Result<(), SnapshotError> {
        let (client, keyring) = (self.client, self.keyring);
        let hosts: BTreeSet<String> =
            hosts.iter().map(|host| host_for_key(name::strip_machine_suffix(host))).collect();
        let host_listing = (!hosts.is_empty() && self.visibility.ledger.len() >= MANY_SNAPSHOTS)
            .then(|| list_host_records(client, keyring, &hosts));
        let (unread, omits_hosts) = match host_listing.flatten() {
            Some(own) => (own, true),
            None => {
                let mut all = listing::stored(client, keyring)?;
                let is_narrowed = !hosts.is_empty() && all.len() >= MANY_SNAPSHOTS;
                // A case-insensitive share lists a folder with the case in which it was created.
                let is_wanted =
                    |host: &str| !is_narrowed || hosts.iter().any(|own| own.eq_ignore_ascii_case(host));
                snapshot::retain_snapshot_objects(&mut all);
                all.retain(|meta| parse_key(meta.key.as_str()).is_some_and(|(host, _)| is_wanted(host)));
                (all, is_narrowed)
            }
        };
        (self.unread, self.listed_hosts) = (unread, omits_hosts.then_some(hosts));
        Ok(())
    }

    /// The intact records that were read so far.
    pub(crate) fn snapshots(&self) -> Vec<Snapshot> {
        self.listed.iter().flat_map(|entry| &entry.snapshot).cloned().collect()
    }

    pub(crate) fn read_selected(
        &mut self,
        now: Timestamp,
        select: impl FnOnce(Vec<Snapshot>) -> Vec<String>,
    ) -> Result<(), SnapshotError> {
        self.read_newest(now)?;
        if self.unread.is_empty() {
            return Ok(());
        }
        let hosts: HashSet<String> =
            select(self.snapshots()).iter().map(|host| host_for_key(host).to_ascii_lowercase()).collect();
        self.read(|host, _| hosts.contains(&host.to_ascii_lowercase()))
    }

    fn read(&mut self, is_wanted: impl Fn(&str, &SnapshotId) -> bool) -> Result<(), SnapshotError> {
        let wanted = self.unread.extract_if(.., |meta| {
            parse_key(meta.key.as_str()).is_none_or(|(host, id)| is_wanted(host, &id))
        });
        self.listed.extend(snapshot::read_listed(self.client, self.keyring, wanted.collect(), Vec::new())?);
        Ok(())
    }

    fn read_newest(&mut self, now: Timestamp) -> Result<(), SnapshotError> {
        let Some(NewestNote { mut hosts, .. }) = self.visibility.newest_note(self.client, self.keyring)
        else {
            return self.read(|_, _| true);
        };
        let ledger = self.visibility.ledger.clone();
        self.read(|host, id| {
            !ledger.contains(id) || hosts.get(host).is_none_or(|newest| newest.contains(id))
        })?;

        let mut machines: HashMap<String, HashSet<String>> = HashMap::new();
        for entry in &self.listed {
            let Ok(snapshot) = &entry.snapshot else { continue };
            machines
                .entry(entry.host.clone())
                .or_default()
                .extend(snapshot.machine.as_ref().map(SnapshotMachine::identity));
            if let Some(awaited) = hosts
                .get_mut(&entry.host)
                .filter(|_| self.visibility.is_visible(snapshot) && snapshot.time <= now)
            {
                awaited.remove(&entry.id);
            }
        }
        let unread = self.unread.iter().filter_map(|meta| Some(parse_key(meta.key.as_str())?.1));
        let stored: HashSet<SnapshotId> = self.listed.iter().map(|entry| entry.id).chain(unread).collect();
        let missing_host_hashes: HashSet<&[u8]> = ledger.difference(&stored).map(|id| &id.0[12..]).collect();
        // Machines that share a name are told apart by their whole histories. These also show whether a missing
        // record has a successor.
        self.read(|host, id| {
            missing_host_hashes.contains(&id.0[12..])
                || hosts.get(host).is_some_and(|awaited| !awaited.is_empty())
                || machines.get(host).is_some_and(|all| all.len() > 1)
        })
    }

    pub(crate) fn finish(mut self) -> SnapshotList {
        snapshot::sort(&mut self.listed);
        let unread_keys = || self.unread.iter().filter_map(|meta| parse_key(meta.key.as_str()));
        let unread: HashSet<SnapshotId> = unread_keys().map(|(_, id)| id).collect();
        let unread_hosts: BTreeSet<&str> = unread_keys().map(|(host, _)| host).collect();
        // All ids of one host have the same last four bytes.
        let listed =
            self.listed.iter().filter(|entry| !self.outlined.contains(&entry.host)).map(|entry| entry.id);
        let hosts = self.listed_hosts.iter().flatten().map(|host| snapshot::id_of(host, [0; 12]));
        let host_hashes: HashSet<_> = listed.chain(hosts).map(|id| id.0[12..].to_vec()).collect();
        let is_expected = |id: &SnapshotId| {
            (self.listed_hosts.is_none() || host_hashes.contains(&id.0[12..])) && !unread.contains(id)
        };
        SnapshotList {
            is_partial: self.listed_hosts.is_some() || !unread.is_empty(),
            is_outline: !self.outlined.is_empty(),
            partially_read_hosts: unread_hosts
                .into_iter()
                .map(str::to_owned)
                .chain(self.outlined.iter().cloned())
                .collect(),
            ..SnapshotList::of(&self.visibility, self.epoch_damage, self.listed, is_expected)
                .confirm_missing(self.client, self.keyring)
        }
    }
}

/// The records of `hosts`. `None` if an id lacks its host's hash, because only a full listing shows which host it
/// belongs to.
pub(super) fn list_host_records(
    client: &Client,
    keyring: &Keyring,
    hosts: &BTreeSet<String>,
) -> Option<Vec<ObjectMeta>> {
    let prefixes: Vec<String> = hosts.iter().map(|host| folder_of(host)).collect();
    let list = |prefix: &String| spares::list(client, keyring, prefix);
    let all = parallel::try_map(client.concurrency(prefixes.len()), &prefixes, list).ok()?.concat();
    all.iter()
        .filter_map(|meta| parse_key(meta.key.as_str()))
        .all(|(host, id)| id_belongs_to(host, &id))
        .then_some(all)
}

pub(in crate::repo) fn folder_of(host: &str) -> String {
    format!("{}{host}/", ObjectKind::Snapshot.prefix())
}
