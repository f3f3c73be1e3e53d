//! Reads only the records that a choice depends on, where there are many.
//!
//! Those of other hosts do not matter to a name with a host, and those that have been superseded do not matter to
//! `latest`. Whatever is unusual about the newest records of a host brings in all of them.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::name::{self, Base, Filter, SnapshotName};
use super::{SnapshotList, is_slow};
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::keys::keyring::Keyring;
use crate::repo::layout::host_for_key;
use crate::repo::snapshot::made::Dates;
use crate::repo::snapshot::newest::{MANY, NewestNote};
use crate::repo::snapshot::{
    self, Listed, Machine, Snapshot, SnapshotError, belongs, listing, parse_key, spares,
};
use crate::repo::validity::visible::Visibility;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::kind::ObjectKind;

/// Those of one host's `snapshots`, which come oldest first, that `latest` means under some [`Filter`].
pub fn may_be_latest(snapshots: &[&Snapshot]) -> BTreeSet<SnapshotId> {
    let mut newest = HashMap::new();
    for one in snapshots {
        let dumps: Vec<_> =
            one.attachments.iter().map(|dump| (&dump.kind, &dump.name, dump.fault.is_none())).collect();
        let maker = (&one.host, one.machine.as_ref().map(Machine::identity), one.believed_import().is_some());
        newest.insert((maker, &one.job, &one.sources, &one.tags, dumps), *one);
    }
    let ids: HashSet<SnapshotId> = newest.values().map(|one| one.id).collect();
    let is_later = |one: &Snapshot, last: &Snapshot| {
        is_slow(one, last) || one.origin.is_none() && one.sequence > last.sequence && one.finished < last.time
    };
    let counts = |one: &&&Snapshot| ids.contains(&one.id) || newest.values().any(|last| is_later(one, last));
    snapshots.iter().filter(counts).map(|one| one.id).collect()
}

impl SnapshotList {
    /// Like [`Self::read_for`], but may leave out what `name` cannot mean. If the choice fails, only the whole list
    /// tells why.
    pub fn read_to_choose(
        client: &Client,
        keyring: &Keyring,
        name: &SnapshotName,
        filter: &Filter,
        now: Timestamp,
    ) -> Result<Self, SnapshotError> {
        let hosts = name.host.as_ref().map_or(&filter.hosts[..], std::slice::from_ref);
        let mut reader = RecordReader::open(client, keyring, hosts)?;
        if name.base == Base::Latest && name.back == 0 {
            reader.read_newest(now)
        } else {
            reader.read(|_, _| true)
        }?;
        let folders: BTreeSet<String> = reader.listed.iter().map(|entry| folder_of(&entry.host)).collect();
        let only = folders.first().filter(|_| folders.len() == 1 && reader.lacks_hosts);
        let mut list = reader.finish();
        if matches!(name.base, Base::Time(_)) {
            let folder = only.map_or(ObjectKind::Snapshot.prefix(), String::as_str);
            list.dates =
                Dates::read_in(client, keyring, &list.snapshots, folder).map_err(SnapshotError::Store)?;
        }
        Ok(list)
    }

    /// At least the newest snapshots of every host, and all of the hosts that `select` picks by these.
    pub fn read_selected(
        client: &Client,
        keyring: &Keyring,
        now: Timestamp,
        select: impl FnOnce(Vec<Snapshot>) -> Vec<String>,
    ) -> Result<Self, SnapshotError> {
        let mut reader = RecordReader::open(client, keyring, &[])?;
        reader.read_newest(now)?;
        if !reader.unread.is_empty() {
            let hosts = select(reader.listed.iter().flat_map(|entry| &entry.snapshot).cloned().collect());
            let hosts: HashSet<String> =
                hosts.iter().map(|host| host_for_key(host).to_ascii_lowercase()).collect();
            reader.read(|host, _| hosts.contains(&host.to_ascii_lowercase()))?;
        }
        Ok(reader.finish())
    }
}

struct RecordReader<'a> {
    client: &'a Client,
    keyring: &'a Keyring,
    visibility: Visibility,
    epoch_damage: Option<String>,
    unread: Vec<ObjectMeta>,
    listed: Vec<Listed>,
    lacks_hosts: bool,
}

impl<'a> RecordReader<'a> {
    /// Lists at least the records of `hosts`; without any, all.
    fn open(client: &'a Client, keyring: &'a Keyring, hosts: &[String]) -> Result<Self, SnapshotError> {
        keyring.meta_identities("listing snapshots")?;
        let (visibility, epoch_damage) = Visibility::read_past_damage(client, keyring)?;
        let hosts: BTreeSet<String> = hosts.iter().map(|host| host_for_key(name::plain(host))).collect();
        let own = (!hosts.is_empty() && visibility.ledger.len() >= MANY)
            .then(|| list_folders(client, keyring, &hosts));
        let (unread, lacks_hosts) = match own.flatten() {
            Some(own) => (own, true),
            None => {
                let mut all = listing::stored(client, keyring)?;
                let is_narrowed = !hosts.is_empty() && all.len() >= MANY;
                // A share that ignores case lists a folder as it was first spelled.
                let is_wanted =
                    |host: &str| !is_narrowed || hosts.iter().any(|own| own.eq_ignore_ascii_case(host));
                snapshot::keep_records(&mut all);
                all.retain(|meta| parse_key(meta.key.as_str()).is_some_and(|(host, _)| is_wanted(host)));
                (all, is_narrowed)
            }
        };
        Ok(Self { client, keyring, visibility, epoch_damage, unread, listed: Vec::new(), lacks_hosts })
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
            let Ok(one) = &entry.snapshot else { continue };
            machines
                .entry(entry.host.clone())
                .or_default()
                .extend(one.machine.as_ref().map(Machine::identity));
            if let Some(awaited) =
                hosts.get_mut(&entry.host).filter(|_| self.visibility.shows(one) && one.time <= now)
            {
                awaited.remove(&entry.id);
            }
        }
        let unread = self.unread.iter().filter_map(|meta| Some(parse_key(meta.key.as_str())?.1));
        let stored: HashSet<SnapshotId> = self.listed.iter().map(|entry| entry.id).chain(unread).collect();
        let lacking: HashSet<&[u8]> = ledger.difference(&stored).map(|id| &id.0[12..]).collect();
        // Machines that share a name are told apart by their whole histories. These also show whether a missing
        // record has a successor.
        self.read(|host, id| {
            lacking.contains(&id.0[12..])
                || hosts.get(host).is_some_and(|awaited| !awaited.is_empty())
                || machines.get(host).is_some_and(|all| all.len() > 1)
        })
    }

    fn finish(mut self) -> SnapshotList {
        snapshot::sort(&mut self.listed);
        let is_partial = self.lacks_hosts || !self.unread.is_empty();
        let unread: HashSet<SnapshotId> =
            self.unread.iter().filter_map(|meta| Some(parse_key(meta.key.as_str())?.1)).collect();
        // The ids of a host all end alike.
        let hosts: HashSet<_> = self.listed.iter().map(|entry| entry.id.0[12..].to_vec()).collect();
        let is_sought =
            |id: &SnapshotId| (!self.lacks_hosts || hosts.contains(&id.0[12..])) && !unread.contains(id);
        SnapshotList {
            is_partial,
            ..SnapshotList::of(&self.visibility, self.epoch_damage, self.listed, is_sought)
                .confirm_missing(self.client, self.keyring)
        }
    }
}

/// The records of `hosts`. `None` if an id is not its host's own: only the whole listing shows whose it is.
fn list_folders(client: &Client, keyring: &Keyring, hosts: &BTreeSet<String>) -> Option<Vec<ObjectMeta>> {
    let mut all = Vec::new();
    for host in hosts {
        all.extend(spares::list(client, keyring, &folder_of(host)).ok()?);
    }
    all.iter()
        .filter_map(|meta| parse_key(meta.key.as_str()))
        .all(|(host, id)| belongs(host, &id))
        .then_some(all)
}

fn folder_of(host: &str) -> String {
    format!("{}{host}/", ObjectKind::Snapshot.prefix())
}
