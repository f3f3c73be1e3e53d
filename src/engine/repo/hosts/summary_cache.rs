//! Caches the fields of each snapshot that the status computation and the host list need, so that a record is fetched
//! only once.
//!
//! A cached record is trusted as long as the listing shows the same size and time. `check` finds damage that changes
//! neither.
//!
//! A bucket lists 1,000 objects per round trip, sequentially. If it is faster, the folders of the known hosts are
//! listed in parallel instead. A host that has neither its own key nor a host report is then only found by the full
//! listing, which still runs once a day.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};

use crate::base::ids::{ObjectHash, SnapshotId};
use crate::base::time::Timestamp;
use crate::repo::keys::certificate::Certificate;
use crate::repo::open::Repository;
use crate::repo::open::cache::{read_cache_file, write_cache_file};
use crate::repo::snapshot::dates::DateClaims;
use crate::repo::snapshot::{
    self, RootChunks, Snapshot, SnapshotError, SnapshotStats, StoredSnapshot, parse_key,
};
use crate::repo::wal::base::has_window;
use crate::store::ObjectMeta;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::kind::ObjectKind;
use crate::sys::parallel;

pub(super) const FILE: &str = "snapshot-briefs";
const OBJECTS_PER_PAGE: usize = 1000;
const FULL_LISTING_INTERVAL_SECONDS: i64 = 86_400;

/// An object's size, and the second at which it was written.
type ObjectStamp = (u64, i64);

/// The fields that many snapshots of a host share.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct CommonFields {
    /// A record without its tree, its sources, and the fields of a [`CachedSnapshot`].
    record: Snapshot,
    signer: Option<Certificate>,
}

/// One snapshot. Tuples keep the file at half the size.
#[derive(Debug, Serialize, Deserialize)]
struct CachedSnapshot(
    (SnapshotId, ObjectHash, ObjectStamp),
    /// `sequence`, `previous`, `parent`, `epoch`.
    (u64, Option<ObjectHash>, Option<SnapshotId>, u64),
    /// `time`, `finished`, `faults`, the length of all files.
    (Timestamp, Timestamp, u64, u64),
    /// The machine's `sequence`, and its backup count.
    (Option<u64>, u64),
);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct SummaryCache {
    /// When all of `snapshots/` was last listed.
    listed_whole: Timestamp,
    /// Keyed by the host name as it appears in object keys.
    hosts: BTreeMap<String, Vec<(CommonFields, Vec<CachedSnapshot>)>>,
    #[serde(skip)]
    stamps: HashMap<SnapshotId, ObjectStamp>,
    #[serde(skip)]
    is_changed: bool,
}

impl SummaryCache {
    pub(crate) fn load(repository: &Repository) -> Self {
        read_cache_file(repository, FILE)
    }

    /// Like `listing::list_all`. `hosts` may have snapshots that the cache does not know.
    pub(crate) fn list(
        &mut self,
        repository: &Repository,
        mut hosts: BTreeSet<String>,
        now: Timestamp,
    ) -> Result<Vec<StoredSnapshot>, SnapshotError> {
        let client = repository.client();
        let cached_count: usize = self.hosts.values().flatten().map(|(_, rows)| rows.len()).sum();
        hosts.extend(self.hosts.keys().cloned());
        let is_full_listing_due = !(0..FULL_LISTING_INTERVAL_SECONDS)
            .contains(&now.seconds.saturating_sub(self.listed_whole.seconds));
        let rounds = hosts.len().div_ceil(client.concurrency(hosts.len()).max(1));
        let listed = if client.is_remote() && !is_full_listing_due && rounds < cached_count / OBJECTS_PER_PAGE
        {
            list_by_host(client, hosts)
        } else {
            (self.listed_whole, self.is_changed) = (now, is_full_listing_due);
            snapshot::spares::list(client, repository.keyring(), ObjectKind::Snapshot.prefix())
        };
        let listed = listed.map_err(SnapshotError::Store)?;
        let stamp = |meta: &ObjectMeta| {
            Some((parse_key(meta.key.as_str())?.1, (meta.size, meta.modified.unwrap_or_default().seconds)))
        };
        self.stamps = listed.iter().filter_map(stamp).collect();
        let mut cached = Vec::with_capacity(cached_count);
        for (host, groups) in std::mem::take(&mut self.hosts) {
            for (common, rows) in &groups {
                let unchanged = rows
                    .iter()
                    .filter(|CachedSnapshot((id, _, stamp), ..)| self.stamps.get(id) == Some(stamp));
                cached.extend(unchanged.map(|row| row.to_stored_snapshot(&host, common)));
            }
        }
        self.is_changed |= cached.len() != cached_count || self.stamps.len() != cached_count;
        snapshot::read_listed(client, repository.keyring(), listed, cached)
    }

    /// Keeps the intact records among `listed` for the next time.
    pub(crate) fn save(mut self, repository: &Repository, listed: &[StoredSnapshot]) {
        if !self.is_changed {
            return;
        }
        for entry in listed {
            let (Ok(snapshot), Some(stamp)) = (&entry.snapshot, self.stamps.get(&entry.id)) else { continue };
            let row = CachedSnapshot(
                (entry.id, entry.hash, *stamp),
                (snapshot.sequence, snapshot.previous, snapshot.parent, snapshot.epoch),
                (snapshot.time, snapshot.finished, snapshot.faults, snapshot.statistics.total_bytes),
                snapshot.machine.as_ref().map_or((None, 0), |one| {
                    (one.sequence, one.tally.as_ref().map_or(0, |tally| tally.count))
                }),
            );
            let (groups, common) =
                (self.hosts.entry(entry.host.clone()).or_default(), CommonFields::of(snapshot));
            match groups.iter_mut().rfind(|(other, _)| *other == common) {
                Some((_, rows)) => rows.push(row),
                None => groups.push((common, vec![row])),
            }
        }
        write_cache_file(repository, FILE, &self);
    }
}

fn list_by_host(client: &Client, hosts: BTreeSet<String>) -> Result<Vec<ObjectMeta>, StoreError> {
    let prefixes: Vec<String> =
        hosts.iter().map(|host| format!("{}{host}/", ObjectKind::Snapshot.prefix())).collect();
    let listed =
        parallel::try_map(client.concurrency(prefixes.len()), &prefixes, |folder| client.list(folder))?;
    Ok(listed.into_iter().flatten().collect())
}

impl CommonFields {
    fn of(snapshot: &Snapshot) -> Self {
        let mut record = Snapshot {
            root: RootChunks::default(),
            sources: Vec::new(),
            tags: Vec::new(),
            segments: 0,
            last_segment: None,
            origin: None,
            replaces: None,
            dating: DateClaims::default(),
            ..CachedSnapshot::EMPTY.apply_to(snapshot)
        };
        record.attachments.retain(|dump| dump.fault.is_some() || has_window(dump));

        Self { signer: record.signer.take(), record }
    }
}

impl CachedSnapshot {
    const EMPTY: Self = {
        let time = Timestamp { seconds: 0, nanos: 0 };
        Self(
            (SnapshotId([0; 16]), ObjectHash([0; 32]), (0, 0)),
            (0, None, None, 0),
            (time, time, 0, 0),
            (None, 0),
        )
    };

    /// `record` with the values of this row.
    fn apply_to(&self, record: &Snapshot) -> Snapshot {
        let CachedSnapshot(
            (id, ..),
            (sequence, previous, parent, epoch),
            (time, finished, faults, total_bytes),
            counts,
        ) = *self;
        let mut machine = record.machine.clone();
        if let Some(machine) = &mut machine {
            machine.sequence = counts.0;
            machine.tally.iter_mut().for_each(|tally| tally.count = counts.1);
        }
        let statistics = SnapshotStats { total_bytes, ..SnapshotStats::default() };
        Snapshot {
            id,
            sequence,
            previous,
            parent,
            epoch,
            time,
            finished,
            faults,
            statistics,
            machine,
            ..record.clone()
        }
    }

    fn to_stored_snapshot(&self, host: &str, common: &CommonFields) -> StoredSnapshot {
        let (id, hash, _) = self.0;
        let snapshot = Snapshot { signer: common.signer.clone(), ..self.apply_to(&common.record) };
        StoredSnapshot { id, host: host.to_owned(), hash, snapshot: Ok(snapshot) }
    }
}
