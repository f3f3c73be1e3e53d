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
const ROUNDING_MARGIN: Duration = Duration::from_secs(1);
/// How far a store's clock may be ahead before a backup's start time is considered wrong.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(300);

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
        let source_text = match self.source {
            DateSource::Record => "it was finished at",
            DateSource::Store => "the store received it at",
            DateSource::Epoch => "it is newer than a repository record written at",
            DateSource::Parent => "it is newer than a snapshot that was finished at",
            DateSource::Original => "its original was stored at",
            DateSource::Rewrite => "it is a rewritten version, which the store received at",
        };
        format!("{source_text} {}", format::timestamp(self.time))
    }
}

/// The evidence outside the records. The default has none.
#[derive(Clone, Debug, Default)]
pub struct DateEvidence {
    /// The earliest date that any store has for a record, with that store's date for the config.
    store_times: HashMap<SnapshotId, (Timestamp, Option<Timestamp>)>,
    /// When epoch records were written. Number 0 is the repository's creation.
    epoch_times: HashMap<u64, Timestamp>,
    finish_times: HashMap<SnapshotId, Timestamp>,
}

impl DateEvidence {
    /// Reads the evidence for `snapshots`, whose records must all be in `prefixes`.
    pub(crate) fn read_in(
        client: &Client,
        keyring: &Keyring,
        snapshots: &[Snapshot],
        prefixes: &BTreeSet<String>,
    ) -> Result<Self, StoreError> {
        let finish_times = snapshots.iter().map(|one| (one.id, one.finished)).collect();
        let mut dates = Self { finish_times, ..Self::default() };
        match client.store().replicas() {
            None => dates.add_store(client, prefixes)?,
            Some(replicas) => {
                for store in replicas.replica_set().members().iter().filter_map(|member| member.store()) {
                    // The other replicas have dates too, and an unreachable one is reported elsewhere.
                    let _ = Client::new(store).and_then(|replica| dates.add_store(&replica, prefixes));
                }
            }
        }
        let numbers: BTreeSet<u64> =
            snapshots.iter().map(|one| one.epoch).filter(|number| *number > 0).collect();
        let numbers: Vec<u64> = numbers.into_iter().collect();
        let time = |number: &u64| Some((*number, epoch_store::time_of(client, keyring, *number)?));
        dates.epoch_times =
            parallel::map(client.concurrency(numbers.len()), &numbers, time).into_iter().flatten().collect();
        dates.epoch_times.extend(Config::load(client).ok().map(|config| (0, config.created)));
        Ok(dates)
    }

    fn add_store(&mut self, client: &Client, prefixes: &BTreeSet<String>) -> Result<(), StoreError> {
        let config = config_key();
        let config_time = first_dates(client, config.as_str())?.into_iter().map(|(_, time)| time).min();
        let mut dates = Vec::new();
        for prefix in prefixes {
            // A repaired record has a new date, but its redundant copy still has the old one.
            dates.extend(first_dates(client, &format!("{}{prefix}", sidecar::PREFIX)).unwrap_or_default());
            dates.extend(first_dates(client, prefix)?);
        }
        for (key, time) in dates {
            let Some((_, id)) = parse_key(key.strip_prefix(sidecar::PREFIX).unwrap_or(&key)) else {
                continue;
            };
            let known = self.store_times.entry(id).or_insert((time, config_time));
            *known = (*known).min((time, config_time));
        }
        Ok(())
    }

    /// When `snapshot` was complete, at the earliest.
    pub fn earliest_completion(&self, snapshot: &Snapshot) -> EarliestCompletion {
        let from_record = EarliestCompletion { time: snapshot.finished, source: DateSource::Record };
        let later = |one: EarliestCompletion, other: Option<EarliestCompletion>| {
            other.filter(|other| other.time > one.time).unwrap_or(one)
        };
        let has_original = snapshot.replaces.is_some_and(|id| self.finish_times.contains_key(&id));
        if let Some(time) = self.rewrite_time(snapshot).filter(|_| has_original) {
            return later(from_record, Some(EarliestCompletion { time, source: DateSource::Rewrite }));
        }
        if snapshot.trusted_import().is_some() || snapshot.is_derived() {
            return later(
                from_record,
                snapshot
                    .dating
                    .not_before
                    .map(|time| EarliestCompletion { time, source: DateSource::Original }),
            );
        }
        let stored =
            self.store_times.get(&snapshot.id).map(|(time, config)| (time.minus(ROUNDING_MARGIN), *config));
        if let Some((time, Some(config))) = stored
            && snapshot.finished >= config.minus(ROUNDING_MARGIN)
        {
            return later(from_record, Some(EarliestCompletion { time, source: DateSource::Store }));
        }
        let epoch = self
            .epoch_times
            .get(&snapshot.epoch)
            .or(self.epoch_times.get(&0))
            .map(|time| (*time, DateSource::Epoch));
        let parent =
            snapshot.parent.and_then(|id| self.finish_times.get(&id)).map(|time| (*time, DateSource::Parent));
        // Another machine's clock may have been ahead, but nothing was made after it was stored.
        let capped = |(time, source): (Timestamp, DateSource)| EarliestCompletion {
            time: stored.map_or(time, |(at, _)| time.min(at)),
            source,
        };
        later(later(from_record, epoch.map(capped)), parent.map(capped))
    }

    /// When the store received `snapshot`, if `rewrite` removed files from it. No rounding margin is applied, because
    /// the original is the better choice when in doubt.
    pub fn rewrite_time(&self, snapshot: &Snapshot) -> Option<Timestamp> {
        snapshot.replaces.and(self.store_times.get(&snapshot.id)).map(|(time, _)| *time)
    }

    /// The evidence against `snapshot` having begun by `time`, if there is any.
    pub(crate) fn evidence_of_later_start(
        &self,
        snapshot: &Snapshot,
        time: Timestamp,
    ) -> Option<EarliestCompletion> {
        let completion = self.earliest_completion(snapshot);
        let began = snapshot.dating.began.unwrap_or(snapshot.time);
        if completion.source == DateSource::Rewrite {
            return (completion.time > time).then_some(completion);
        }
        let clock_error_seconds =
            completion.time.minus(CLOCK_SKEW_MAX).seconds.saturating_sub(snapshot.finished.seconds).max(0);
        (began.plus(Duration::from_secs(clock_error_seconds.unsigned_abs())) > time).then_some(completion)
    }

    /// Whether `snapshot` is only contradicted by the clock that has dated the repository's own records. Its key must be one
    /// that may import under any date, and so gains nothing by a forgery.
    pub(crate) fn suggests_slow_clock(&self, snapshot: &Snapshot) -> bool {
        snapshot.is_by_maintainer()
            && snapshot.dating.began.is_none()
            && self.earliest_completion(snapshot).source == DateSource::Epoch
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
            .filter(|one| !one.is_delete_marker)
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
