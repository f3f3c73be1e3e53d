//! Determines when a snapshot was made from all available evidence. The dates in its record are only claims.
//!
//! A writer chooses `--time`, and may have a wrong clock. It cannot choose the date at which the store received the
//! record. That date is meaningless once a repository has been moved, so it counts only for a snapshot that claims to
//! be newer than the config in the same store. Other snapshots get a lower bound from what preceded them: the
//! repository itself, the epoch record that they used, and their parent.
//!
//! An import has the date of its source. A copy carries the evidence that was found for its original. So does a
//! rewritten snapshot, unless the snapshot that it replaces still exists; then it dates from the rewrite.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::config::{Config, config_key};
use crate::repo::keys::keyring::Keyring;
use crate::repo::snapshot::{Snapshot, parse_key};
use crate::repo::validity::epoch_store;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::sidecar;
use crate::sys::parallel;
use crate::text::format;

/// Stores round their dates, and a record takes a moment to arrive.
const ROUNDING: Duration = Duration::from_secs(1);
/// How far a store's clock may be ahead before a backup's start time is considered wrong.
const SKEW: Duration = Duration::from_secs(300);

/// A record's claims about when it was made, in addition to `time` and `finished`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DateClaims {
    /// When the backup really began, if its `time` was overridden.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began: Option<Timestamp>,
    /// For a snapshot made from another: the earliest completion time of the original, if it was later than `finished`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Timestamp>,
}

impl DateClaims {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The source of the lower bound on a snapshot's completion time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateSource {
    Record,
    Store,
    Epoch,
    Parent,
    Original,
    Rewrite,
}

/// The earliest time at which a snapshot can have been complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarliestCompletion {
    pub time: Timestamp,
    pub source: DateSource,
}

impl EarliestCompletion {
    /// A clause for messages.
    pub(crate) fn describe(self) -> String {
        let what = match self.source {
            DateSource::Record => "it was finished at",
            DateSource::Store => "the store received it at",
            DateSource::Epoch => "it is newer than a repository record written at",
            DateSource::Parent => "it is newer than a snapshot that was finished at",
            DateSource::Original => "its original was stored at",
            DateSource::Rewrite => "it is a rewritten version, which the store received at",
        };
        format!("{what} {}", format::timestamp(self.time))
    }
}

/// The evidence outside the records. The default has none.
#[derive(Clone, Debug, Default)]
pub struct DateEvidence {
    /// The earliest date that any store has for a record, with that store's date for the config.
    stored: HashMap<SnapshotId, (Timestamp, Option<Timestamp>)>,
    /// When epoch records were written. Number 0 is the repository's creation.
    epochs: HashMap<u64, Timestamp>,
    finished: HashMap<SnapshotId, Timestamp>,
}

impl DateEvidence {
    /// Reads the evidence for `snapshots`, whose records must all be in `folders`.
    pub(crate) fn read_in(
        client: &Client,
        keyring: &Keyring,
        snapshots: &[Snapshot],
        folders: &BTreeSet<String>,
    ) -> Result<Self, StoreError> {
        let finished = snapshots.iter().map(|one| (one.id, one.finished)).collect();
        let mut dates = Self { finished, ..Self::default() };
        match client.store().replicas() {
            None => dates.add_store(client, folders)?,
            Some(replicas) => {
                for store in replicas.set().members().iter().filter_map(|member| member.store()) {
                    // The other replicas have dates too, and an unreachable one is reported elsewhere.
                    let _ = Client::new(store).and_then(|one| dates.add_store(&one, folders));
                }
            }
        }
        let numbers: BTreeSet<u64> =
            snapshots.iter().map(|one| one.epoch).filter(|number| *number > 0).collect();
        let numbers: Vec<u64> = numbers.into_iter().collect();
        let time = |number: &u64| Some((*number, epoch_store::time_of(client, keyring, *number)?));
        dates.epochs =
            parallel::map(client.concurrency(numbers.len()), &numbers, time).into_iter().flatten().collect();
        dates.epochs.extend(Config::load(client).ok().map(|config| (0, config.created)));
        Ok(dates)
    }

    fn add_store(&mut self, client: &Client, folders: &BTreeSet<String>) -> Result<(), StoreError> {
        let config = config_key();
        let oldest = first_dates(client, config.as_str())?.into_iter().map(|(_, time)| time).min();
        let mut dates = Vec::new();
        for folder in folders {
            // A repaired record has a new date, but its redundant copy still has the old one.
            dates.extend(first_dates(client, &format!("{}{folder}", sidecar::PREFIX)).unwrap_or_default());
            dates.extend(first_dates(client, folder)?);
        }
        for (key, time) in dates {
            let Some((_, id)) = parse_key(key.strip_prefix(sidecar::PREFIX).unwrap_or(&key)) else {
                continue;
            };
            let known = self.stored.entry(id).or_insert((time, oldest));
            *known = (*known).min((time, oldest));
        }
        Ok(())
    }

    /// When `snapshot` was complete, at the earliest.
    pub fn earliest_completion(&self, snapshot: &Snapshot) -> EarliestCompletion {
        let own = EarliestCompletion { time: snapshot.finished, source: DateSource::Record };
        let later = |one: EarliestCompletion, other: Option<EarliestCompletion>| {
            other.filter(|other| other.time > one.time).unwrap_or(one)
        };
        let has_original = snapshot.replaces.is_some_and(|id| self.finished.contains_key(&id));
        if let Some(time) = self.rewrite_time(snapshot).filter(|_| has_original) {
            return later(own, Some(EarliestCompletion { time, source: DateSource::Rewrite }));
        }
        if snapshot.trusted_import().is_some() || snapshot.is_derived() {
            return later(
                own,
                snapshot
                    .dating
                    .not_before
                    .map(|time| EarliestCompletion { time, source: DateSource::Original }),
            );
        }
        let stored = self.stored.get(&snapshot.id).map(|(time, config)| (time.minus(ROUNDING), *config));
        if let Some((time, Some(config))) = stored
            && snapshot.finished >= config.minus(ROUNDING)
        {
            return later(own, Some(EarliestCompletion { time, source: DateSource::Store }));
        }
        let epoch =
            self.epochs.get(&snapshot.epoch).or(self.epochs.get(&0)).map(|time| (*time, DateSource::Epoch));
        let parent =
            snapshot.parent.and_then(|id| self.finished.get(&id)).map(|time| (*time, DateSource::Parent));
        // Another machine's clock may have been ahead, but nothing was made after it was stored.
        let capped = |(time, source): (Timestamp, DateSource)| EarliestCompletion {
            time: stored.map_or(time, |(at, _)| time.min(at)),
            source,
        };
        later(later(own, epoch.map(capped)), parent.map(capped))
    }

    /// When the store received `snapshot`, if `rewrite` removed files from it. No rounding margin is applied, because
    /// the original is the better choice when in doubt.
    pub fn rewrite_time(&self, snapshot: &Snapshot) -> Option<Timestamp> {
        snapshot.replaces.and(self.stored.get(&snapshot.id)).map(|(time, _)| *time)
    }

    /// The evidence against `snapshot` having begun by `time`, if there is any.
    pub(crate) fn begun_after(&self, snapshot: &Snapshot, time: Timestamp) -> Option<EarliestCompletion> {
        let complete = self.earliest_completion(snapshot);
        let began = snapshot.dating.began.unwrap_or(snapshot.time);
        if complete.source == DateSource::Rewrite {
            return (complete.time > time).then_some(complete);
        }
        let error = complete.time.minus(SKEW).seconds.saturating_sub(snapshot.finished.seconds).max(0);
        (began.plus(Duration::from_secs(error.unsigned_abs())) > time).then_some(complete)
    }

    /// The `dating` of a snapshot that is made from `snapshot`.
    pub(crate) fn dating_for_derived(&self, snapshot: &Snapshot) -> DateClaims {
        let not_before =
            Some(self.earliest_completion(snapshot).time).filter(|time| *time > snapshot.finished);
        DateClaims { not_before, ..snapshot.dating }
    }
}

/// The keys below `prefix`, each with the dates of all its versions, or else of the current version.
fn first_dates(client: &Client, prefix: &str) -> Result<Vec<(String, Timestamp)>, StoreError> {
    // An object that `recover` has written again keeps its first date in a version.
    if let Some(Ok(versions)) = client.store().vault().map(|vault| client.block_on(vault.versions(prefix))) {
        return Ok(versions
            .into_iter()
            .filter(|one| !one.is_marker)
            .map(|one| (one.key.to_string(), one.modified))
            .collect());
    }
    let listed = if prefix.ends_with('/') {
        client.list(prefix)?
    } else {
        client.stat(&config_key()).into_iter().collect()
    };
    Ok(listed.into_iter().filter_map(|meta| Some((meta.key.to_string(), meta.modified?))).collect())
}
