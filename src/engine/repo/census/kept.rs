//! The set of objects that must be retained: snapshots, each job's WAL, and the records that determine this.
//!
//! `prune`, object locks, the removal of old versions, replicas and `recover` all use this set. It is a pure function
//! of the snapshot statuses. The packs of these snapshots are found by `maintain::needs`, which has to read their
//! trees.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::census::clearance::{Clearance, Revoked};
use crate::repo::census::{Census, Standing};
use crate::repo::snapshot::choose::series;
use crate::repo::snapshot::mass_change::{held, is_open, onsets};
use crate::repo::snapshot::{Snapshot, parse_key, snapshot_key, twins};
use crate::repo::validity::forget::Decision;
use crate::repo::validity::visible::Visibility;
use crate::repo::wal::base::Span;
use crate::repo::wal::log::Log;
use crate::repo::wal::window;
use crate::store::ObjectMeta;
use crate::store::key::Key;

/// Whether an object is still needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    Needed,
    /// Nothing depends on it, but no rule marks it for deletion.
    Optional,
    /// It was deliberately discarded, or is obsolete.
    Garbage,
    /// The evidence is inconclusive. The object is kept, and must not be reported as resolved.
    Unknown,
}

#[derive(Clone, Debug)]
pub struct Kept {
    /// The snapshots that readers see, oldest first.
    pub shown: Vec<Snapshot>,
    /// Hidden ones that `undelete` can still bring back.
    pub returnable: Vec<Snapshot>,
    pub visibility: Visibility,
    /// `None` while a snapshot is lost or unreadable: it could need anything.
    pub clearance: Option<Clearance>,
    pub now: Timestamp,
    /// The need for each stored snapshot record, by key.
    records: BTreeMap<String, Need>,
    /// The snapshots whose decisions still matter.
    decided: HashSet<SnapshotId>,
    /// Those whose protection is lost.
    unprotected: Vec<SnapshotId>,
}

impl Kept {
    pub fn of(census: &Census, now: Timestamp) -> Self {
        let (visibility, clearance) = (census.visibility().clone(), census.clearance(Revoked::Keep).ok());
        let (mut shown, mut returnable) = (Vec::new(), Vec::new());
        let (mut records, mut decided) = (BTreeMap::new(), HashSet::new());
        for (entry, standing) in census.stored() {
            let key = snapshot_key(&entry.host, &entry.id);
            let is_needed = match (standing, &entry.snapshot) {
                (Standing::There, snapshot) => {
                    shown.extend(snapshot.as_ref().ok().cloned());
                    true
                }
                (Standing::Forgotten | Standing::Revoked, Ok(snapshot)) => {
                    returnable.push(snapshot.clone());
                    true
                }
                (Standing::Forgotten, Err(_)) => visibility.ledger.contains(&entry.id),
                (Standing::Revoked | Standing::Unreadable | Standing::Lost, _) => true,
                (Standing::Void, _) => false,
            };
            let may_go = clearance.as_ref().is_some_and(|clearance| clearance.allows(&key));
            let need = match (is_needed, may_go) {
                (true, _) => Need::Needed,
                (false, true) => Need::Garbage,
                (false, false) => Need::Unknown,
            };
            if need != Need::Garbage && standing != Standing::Void {
                decided.insert(entry.id);
            }
            records.insert(key, need);
        }
        Self {
            shown,
            returnable,
            visibility,
            clearance,
            now,
            records,
            decided,
            unprotected: census.unprotected().collect(),
        }
    }

    /// Updates the set to its state after `forgotten` are forgotten and a prune has finished.
    pub fn after_forgetting(&mut self, forgotten: &[SnapshotId]) {
        self.shown.retain(|one| !forgotten.contains(&one.id));
        self.returnable.clear();
    }

    /// Updates the set to its state after `snapshots` are valid again.
    pub fn after_reviving(&mut self, snapshots: &[Snapshot]) {
        let ids: HashSet<SnapshotId> = snapshots.iter().map(|one| one.id).collect();
        self.returnable.retain(|one| !ids.contains(&one.id));
        self.shown.retain(|one| !ids.contains(&one.id));
        self.shown.extend_from_slice(snapshots);
        self.shown.sort_by_key(|one| (one.time, one.sequence, one.id));
        for (key, need) in &mut self.records {
            if parse_key(key).is_some_and(|(_, id)| ids.contains(&id)) {
                *need = Need::Needed;
            }
        }
        self.decided.extend(ids);
    }

    /// Whether everything that these snapshots do not need is garbage. False if there are no records at all, because
    /// all of them may be lost.
    pub fn is_complete(&self) -> bool {
        self.clearance.is_some() && !(self.records.is_empty() && self.visibility.ledger.is_empty())
    }

    /// The snapshots whose data has to stay.
    pub fn snapshots(&self) -> impl Iterator<Item = &Snapshot> {
        self.shown.iter().chain(&self.returnable)
    }

    /// The need for the record of a snapshot.
    pub fn of_record(&self, key: &str) -> Need {
        self.records.get(key).copied().unwrap_or(Need::Unknown)
    }

    /// The decisions that no longer have any effect.
    pub fn spent_decisions(&self) -> Vec<&Decision> {
        self.visibility.decisions.spent(&self.decided)
    }

    /// The files of `logs` that no recovery window needs.
    pub fn expired_log(&self, logs: Vec<Log>) -> Vec<ObjectMeta> {
        let (shown, all) = (Span::all(&self.shown), Span::all(self.snapshots()));
        let mut found = Vec::new();
        for log in logs.into_iter().filter(|_| self.clearance.is_some()).map(|log| log.with_lines_of(&all)) {
            // A forgotten backup may extend the retained WAL, but must never shorten it.
            let also: HashSet<_> =
                window::expired(&log, &all, self.now).into_iter().map(|(one, _)| &one.key).collect();
            let expired = window::expired(&log, &shown, self.now).into_iter();
            found.extend(expired.filter(|(one, _)| also.contains(&one.key)).map(|(_, meta)| meta.clone()));
        }
        found
    }

    /// The files of `logs` that a recovery window is known to need.
    pub fn needed_log(&self, mut logs: Vec<Log>) -> HashSet<Key> {
        let bases = Span::all(&self.shown);
        logs.retain(|log| self.clearance.is_some() && bases.iter().any(|base| base.system == log.system));
        let mut needed = HashSet::new();
        for log in logs.into_iter().map(|log| log.with_lines_of(&bases)) {
            needed.extend(log.files.iter().map(|(one, _)| one.key.clone()));
            for (one, _) in window::expired(&log, &bases, self.now) {
                needed.remove(&one.key);
            }
        }
        needed
    }

    /// The snapshots whose locks are renewed, oldest first: those younger than `young`, and, regardless of age,
    /// protected ones, the base backups of each recovery window, and the last good ones of each job.
    pub fn to_lock(&self, young: Duration) -> Vec<Snapshot> {
        let mut all = self.shown.clone();
        twins::distinguish(all.iter_mut());
        let mut chosen: HashSet<SnapshotId> =
            self.visibility.decisions.protected(self.now).into_keys().collect();
        chosen.extend(&self.unprotected);
        chosen.extend(window::starts(&all, self.now));
        let mut jobs: BTreeMap<String, Vec<&Snapshot>> = BTreeMap::new();
        all.iter().for_each(|one| jobs.entry(series(one)).or_default().push(one));
        chosen.extend(jobs.values().flat_map(|own| last_good(own, self.now)));
        let begin = self.now.minus(young);
        all.retain(|one| one.time >= begin || chosen.contains(&one.id));
        all
    }
}

/// The snapshots of one job (given oldest first) that stay locked even if nobody notices that the job has stopped, is
/// failing, has a wrong clock, or is backing up data that an attacker encrypted.
fn last_good(own: &[&Snapshot], now: Timestamp) -> Vec<SnapshotId> {
    let chosen = [
        own.iter().rfind(|one| one.time <= now),
        own.iter().max_by_key(|one| one.sequence),
        own.iter().rfind(|one| one.faults == 0 && one.missing.is_empty()),
    ];
    let mut onsets = onsets(own);
    let last = onsets.pop();
    onsets.retain(|[_, marked]| is_open(own, marked));
    let sound = onsets.into_iter().chain(last).map(|[sound, _]| sound).chain(held(own));
    chosen.into_iter().flatten().copied().chain(sound).map(|one| one.id).collect()
}
