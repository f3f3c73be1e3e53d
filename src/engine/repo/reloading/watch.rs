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
const SELECTED_HOSTS_MAX: usize = 8;

pub struct SnapshotWatch {
    source: Arc<ReloadingRepository>,
    /// The repository, with a cache of the snapshots' records.
    repository: Repository,
    /// `None` if all hosts are read.
    selection: Mutex<Option<HostSelection>>,
    /// Locked for a whole poll, so that an older list never replaces a newer one.
    last_poll: Mutex<LastPoll>,
}

/// The inputs of the last snapshot list.
#[derive(Default)]
struct LastPoll {
    selection: Option<HostSelection>,
    names: Option<BTreeSet<String>>,
    /// The hosts whose snapshots were all read.
    complete_hosts: BTreeSet<String>,
    /// False if the other hosts may have newer snapshots than those listed.
    has_newest: bool,
}

impl SnapshotWatch {
    pub fn new(source: Arc<ReloadingRepository>, selection: HostSelection) -> Self {
        let repository = source.repository().with_cache();
        // The first poll reports a failure.
        let gc_state = Visibility::read_gc_state(repository.client(), repository.keyring());
        let is_long_history = gc_state.is_ok_and(|visibility| visibility.ledger.len() >= LONG_HISTORY_MIN);
        Self {
            repository,
            source,
            selection: Mutex::new(is_long_history.then_some(selection)),
            last_poll: Mutex::default(),
        }
    }

    /// Adds `additional` to the selection for later polls.
    pub fn extend_selection(&self, additional: HostSelection) {
        let mut guard = lock(&self.selection);
        if let Some(selection) = &mut *guard {
            selection.hosts.extend(additional.hosts);
            selection.needs_newest |= additional.needs_newest;
        }
        guard.take_if(|wanted| wanted.hosts.len() > SELECTED_HOSTS_MAX);
    }

    /// Passes the snapshot list to `on_change`, unless it is unchanged since the last successful call.
    pub fn poll(
        &self,
        on_change: impl FnOnce(SnapshotList) -> Result<(), ReadFailure>,
    ) -> Result<(), ReadFailure> {
        let (client, mut last_poll) = (self.repository.client(), lock(&self.last_poll));
        let to_failure = |error: SnapshotError| ReadFailure::new(error.kind(), chain(&error));
        let selection = lock(&self.selection).clone();
        let names = self
            .watched_names(selection.as_ref().filter(|_| !last_poll.has_newest), &last_poll.complete_hosts)
            .map_err(to_failure)?;
        if last_poll.names.as_ref() == Some(&names) && last_poll.selection == selection {
            return Ok(());
        }
        let newest = self.source.current().repository().with_newest_keys();
        let newest = newest.map_err(|error| ReadFailure::new(error.kind(), chain(&error)))?;
        let (keyring, now) = (newest.keyring(), SystemClock.now());
        let read = || match &selection {
            None => SnapshotList::read(client, keyring),
            Some(wanted) => SnapshotList::read_wanted(client, keyring, now, |_| wanted.clone()),
        };
        // A snapshot's segments are stored before it, so the index covers every snapshot listed here.
        let (list, reloaded) = client.join(read, || self.source.reload());
        let list = list.map_err(to_failure)?;
        reloaded?;
        let unabridged = list.snapshots.iter().filter(|one| !list.is_abridged(one));
        let (complete_hosts, has_newest) =
            (unabridged.map(|one| host_for_key(&one.host)).collect(), !list.is_outline);
        on_change(list)?;
        *last_poll = LastPoll { selection, names: Some(names), complete_hosts, has_newest };
        Ok(())
    }

    /// The objects and hosts whose addition or removal changes the list.
    fn watched_names(
        &self,
        selection: Option<&HostSelection>,
        complete_hosts: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, SnapshotError> {
        let client = self.repository.client();
        let outlined = selection.filter(|wanted| !wanted.needs_newest);
        let (mut names, mut prefixes) =
            match outlined.and_then(|wanted| Some((wanted, stored_hosts(client)?))) {
                Some((wanted, hosts)) => {
                    let host_prefixes =
                        wanted.hosts.iter().chain(complete_hosts).map(|host| folder_of(&host_for_key(host)));
                    (hosts, Vec::from_iter(host_prefixes.collect::<BTreeSet<_>>()))
                }
                None => (BTreeSet::new(), vec![ObjectKind::Snapshot.prefix().to_owned()]),
            };
        prefixes.push(ObjectKind::Decision.prefix().to_owned());
        let listed =
            parallel::try_map(client.concurrency(prefixes.len()), &prefixes, |folder| client.list(folder));
        names.extend(
            listed.map_err(SnapshotError::Store)?.into_iter().flatten().map(|meta| meta.key.to_string()),
        );
        Ok(names)
    }
}
