//! Polls for new and forgotten snapshots on behalf of a long-running reader.
//!
//! With a long history, only the hosts that a user has opened are read completely. For the others, the list has only
//! the newest snapshots.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use crate::base::error_kind::chain;
use crate::base::time::Clock as _;
use crate::repo::layout::host_for_key;
use crate::repo::open::Repository;
use crate::repo::reloading::{ReadFailure, ReloadingRepository};
use crate::repo::snapshot::SnapshotError;
use crate::repo::snapshot::choose::SnapshotList;
use crate::repo::snapshot::choose::outline::{HostSelection, LONG_HISTORY_MIN};
use crate::repo::snapshot::choose::partial::folder_of;
use crate::repo::snapshot::listing::stored_hosts;
use crate::repo::validity::visible::Visibility;
use crate::store::kind::ObjectKind;
use crate::sys::clock::SystemClock;
use crate::sys::parallel::{self, lock};

/// Opening another host rereads the earlier ones, so beyond this number all hosts are read.
const OPENED_MAX: usize = 8;

pub struct SnapshotWatch {
    source: Arc<ReloadingRepository>,
    /// The repository, with a cache of the snapshots' records.
    repository: Repository,
    /// `None` if all hosts are read.
    wanted: Mutex<Option<HostSelection>>,
    /// Locked for a whole poll, so that an older list never replaces a newer one.
    last: Mutex<LastPoll>,
}

/// The inputs of the last snapshot list.
#[derive(Default)]
struct LastPoll {
    wanted: Option<HostSelection>,
    names: Option<BTreeSet<String>>,
    /// The hosts whose snapshots were all read.
    complete_hosts: BTreeSet<String>,
    /// False if the other hosts may have newer snapshots than those listed.
    has_newest: bool,
}

impl SnapshotWatch {
    pub fn new(source: Arc<ReloadingRepository>, wanted: HostSelection) -> Self {
        let repository = source.repository().with_cache();
        // The first poll reports a failure.
        let collected = Visibility::read_gc_state(repository.client(), repository.keyring());
        let is_long = collected.is_ok_and(|visibility| visibility.ledger.len() >= LONG_HISTORY_MIN);
        Self { repository, source, wanted: Mutex::new(is_long.then_some(wanted)), last: Mutex::default() }
    }

    /// Adds `more` to the selection for later polls.
    pub fn extend_selection(&self, more: HostSelection) {
        let mut all = lock(&self.wanted);
        if let Some(wanted) = &mut *all {
            wanted.hosts.extend(more.hosts);
            wanted.needs_newest |= more.needs_newest;
        }
        all.take_if(|wanted| wanted.hosts.len() > OPENED_MAX);
    }

    /// Passes the snapshot list to `take`, unless it is unchanged since the last successful call.
    pub fn poll(
        &self,
        take: impl FnOnce(SnapshotList) -> Result<(), ReadFailure>,
    ) -> Result<(), ReadFailure> {
        let (client, mut last) = (self.repository.client(), lock(&self.last));
        let unread = |error: SnapshotError| ReadFailure::new(error.kind(), chain(&error));
        let wanted = lock(&self.wanted).clone();
        let names =
            self.names(wanted.as_ref().filter(|_| !last.has_newest), &last.complete_hosts).map_err(unread)?;
        if last.names.as_ref() == Some(&names) && last.wanted == wanted {
            return Ok(());
        }
        let newest = self.source.current().repository().with_newest_keys();
        let newest = newest.map_err(|error| ReadFailure::new(error.kind(), chain(&error)))?;
        let (keyring, now) = (newest.keyring(), SystemClock.now());
        let read = || match &wanted {
            None => SnapshotList::read(client, keyring),
            Some(wanted) => SnapshotList::read_wanted(client, keyring, now, |_| wanted.clone()),
        };
        // A snapshot's segments are stored before it, so the index covers every snapshot listed here.
        let (list, renewed) = client.join(read, || self.source.reload());
        let list = list.map_err(unread)?;
        renewed?;
        let whole = list.snapshots.iter().filter(|one| !list.is_abridged(one));
        let (whole, has_newest) = (whole.map(|one| host_for_key(&one.host)).collect(), !list.is_outline);
        take(list)?;
        *last = LastPoll { wanted, names: Some(names), complete_hosts: whole, has_newest };
        Ok(())
    }

    /// The objects and hosts whose addition or removal changes the list.
    fn names(
        &self,
        wanted: Option<&HostSelection>,
        whole: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, SnapshotError> {
        let client = self.repository.client();
        let outlined = wanted.filter(|wanted| !wanted.needs_newest);
        let (mut names, mut folders) = match outlined.and_then(|wanted| Some((wanted, stored_hosts(client)?)))
        {
            Some((wanted, hosts)) => {
                let opened = wanted.hosts.iter().chain(whole).map(|host| folder_of(&host_for_key(host)));
                (hosts, Vec::from_iter(opened.collect::<BTreeSet<_>>()))
            }
            None => (BTreeSet::new(), vec![ObjectKind::Snapshot.prefix().to_owned()]),
        };
        folders.push(ObjectKind::Decision.prefix().to_owned());
        let listed =
            parallel::try_map(client.concurrency(folders.len()), &folders, |folder| client.list(folder));
        names.extend(
            listed.map_err(SnapshotError::Store)?.into_iter().flatten().map(|meta| meta.key.to_string()),
        );
        Ok(names)
    }
}
